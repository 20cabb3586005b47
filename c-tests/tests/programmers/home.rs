//! The home directory of a user who follows the manual.

use std::path::Path;

use c_tests::{stage, Finished, Program};
use tempfile::TempDir;

use crate::TIMEOUT;

/// A home directory with a copy of `examples`.
pub struct Home(TempDir);

impl Home {
    pub fn new() -> Home {
        // The Makefile will install this tree as it is.
        stage::usr();
        let home = Home(tempfile::tempdir().expect("a directory"));
        home.in_checkout("cp -r examples \"$HOME\"");
        home
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    fn shell(&self, directory: &Path, script: &str) -> Program {
        let shell = Program::new("sh").arg("-ec").arg(format!("cd \"$0\"\n{script}")).arg(directory);
        let inherited = "MAKEFLAGS DESTDIR PREFIX LIBDIR SBINDIR BINDIR INCLUDEDIR MANDIR UNITDIR GENERATIONS TMPDIR";
        inherited.split(' ').fold(shell, Program::env_remove).env("HOME", self.path()).timeout(2 * TIMEOUT)
    }

    /// Runs a script as the test's own user, because others may be unable to read the checkout.
    pub fn in_checkout(&self, script: &str) -> Finished {
        // With `SUDO_UID` set, the Makefile installs the staged tree and builds nothing.
        let done = self.shell(&stage::root(), script).env("SUDO_UID", "0").run();
        done.expect_success();
        done
    }

    pub fn as_ordinary_user(&self, script: &str) -> Program {
        let shell = self.shell(self.path(), script);
        if !nix::unistd::geteuid().is_root() {
            return shell;
        }
        self.in_checkout("chown -R 4001:4001 \"$HOME\"");
        shell.under(&["setpriv", "--reuid=4001", "--regid=4001", "--clear-groups", "--pdeathsig=KILL"])
    }
}
