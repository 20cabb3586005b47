//! Runs C clients under valgrind, AddressSanitizer or ThreadSanitizer. As for a user, the libraries are the installed
//! ones, which are not instrumented, and there are no suppressions.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::compile::{self, compile_as, source, Against};
use crate::process::find_in_path;
use crate::{stage, Daemon, Finished, Program};

const TIMEOUT: Duration = Duration::from_secs(120);

/// A tool that checks a running program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Checker {
    /// Memcheck, which also looks for leaks.
    Valgrind,
    /// AddressSanitizer, which also looks for leaks.
    Address,
    /// ThreadSanitizer.
    Thread,
}

impl Checker {
    /// Whether the tool works on this host. If not, this reports a skip.
    pub fn is_available(self) -> bool {
        let Err(why) = self.probe() else { return true };
        crate::skipped(&why);
        false
    }

    fn probe(self) -> Result<(), String> {
        let Some(option) = self.compiler_option() else {
            return find_in_path("valgrind").map(drop).ok_or("valgrind is not installed (make deps)".to_owned());
        };
        let directory = tempfile::tempdir().expect("a directory");
        let (source, program) = (source("harness/nothing.c"), directory.path().join("nothing"));
        let mut cc = compile::compiler(false);
        cc.arg(option).arg(&source).arg("-o").arg(&program);
        compile::try_run(cc, &source)?;
        let done = Program::new(program).under(self.wrapper()).run();
        if done.code() != Some(0) {
            return Err(format!("programs with {option} do not run on this host: {}", done.stderr));
        }
        Ok(())
    }

    /// Compiles a file below `c-tests/c`, and prepares it to run under the tool as a client of `daemon`.
    pub fn client(self, daemon: &Daemon, name: &str) -> Program {
        daemon.client(&self.compile(&source(name))).under(self.wrapper()).timeout(TIMEOUT)
    }

    fn compile(self, source: &Path) -> PathBuf {
        compile_as(source, &format!("checked-{self:?}"), |cc| {
            cc.args(self.compiler_option());
            Against::Staged.arguments(&stage::usr(), cc);
            cc.arg("-levensong_replica");
        })
    }

    fn compiler_option(self) -> Option<&'static str> {
        match self {
            Checker::Valgrind => None,
            Checker::Address => Some("-fsanitize=address"),
            Checker::Thread => Some("-fsanitize=thread"),
        }
    }

    fn wrapper(self) -> &'static [&'static str] {
        if self == Checker::Valgrind {
            return &["valgrind", "--quiet", "--error-exitcode=99", "--leak-check=full"];
        }
        // The sanitizers of GCC 12 fail at random if the kernel randomizes more than 28 bits of an address. Containers
        // may forbid turning that off.
        const FIXED_ADDRESSES: &[&str] = &["setarch", "--addr-no-randomize"];
        if Program::new("true").under(FIXED_ADDRESSES).run().code() == Some(0) {
            return FIXED_ADDRESSES;
        }
        &[]
    }
}

/// Asserts that a program has succeeded, and that no tool has reported anything, not even in a child process.
#[track_caller]
pub fn expect_clean(done: &Finished) -> &Finished {
    // All three tools begin a report with such a line.
    assert!(!done.stderr.lines().any(|line| line.starts_with("==")), "{}", done.stderr);
    done.expect_success()
}
