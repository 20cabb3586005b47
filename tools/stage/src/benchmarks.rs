//! Compiles `evsbench` and `cpgbench`. They are C programs, and link the shared libraries as any application does.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::build::Built;
use crate::put;

/// Each program, and cargo's name for its library.
pub const PROGRAMS: [(&str, &str); 2] = [("evsbench", "libevensong_evs4.so"), ("cpgbench", "libevensong_cpg4.so")];

/// Adds the programs to `built`. A packager's `CC`, `CPPFLAGS`, `CFLAGS` and `LDFLAGS` apply.
pub fn build(root: &Path, profile: &str, built: &mut Built) -> Result<(), String> {
    let directory: PathBuf = root.join("target/stage/benchmarks");
    put::make_dir(&directory)?;
    for (name, library) in PROGRAMS {
        let library = built.get(library).ok_or_else(|| format!("cargo did not build {library}"))?;
        let (source, program) = (root.join(format!("tools/bench/c/{name}.c")), directory.join(name));
        let mut words = words_of("CC").into_iter();
        let compiler = words.next().unwrap_or_else(|| "cc".to_owned());
        let mut command = Command::new(&compiler);
        command.args(words).args(["-O2", "-pthread", "-I"]).arg(root.join("include"));
        // A private prefix is not on the library search path. Distributions forbid such a path, and do not need it.
        command.args((profile != "packaged").then_some("-Wl,--enable-new-dtags,-rpath,$ORIGIN/../lib"));
        command.args(["CPPFLAGS", "CFLAGS", "LDFLAGS"].into_iter().flat_map(words_of));
        let status = command.arg("-o").args([&program, &source, library]).status();
        if !status.map_err(|e| format!("{compiler}: {e}; install gcc, or set CC"))?.success() {
            return Err(format!("{} does not compile; see the errors above", source.display()));
        }
        built.insert(name.to_owned(), program);
    }
    Ok(())
}

fn words_of(variable: &str) -> Vec<String> {
    env::var(variable).unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}
