//! Builds the SA Forum test clients with the pkg-config files of a library generation, and sends them steps to run. A
//! step is a command on the client's standard input (see `c/saf/saf.h`).

use std::path::PathBuf;
use std::time::Duration;

use c_tests::compile::{compile_as, source};
use c_tests::lab::Lab;
use c_tests::{stage, Program, Running};

/// Builds `c/saf/PROGRAM.c` for the libraries in `usr/LIB`. `generation` is an openais release, such as 5 for that of
/// 2005, 80 for 0.80, or 114 for 1.1.4. `libraries` are pkg-config package names or linker options.
pub fn build(lib: &str, program: &str, generation: u32, libraries: &str) -> PathBuf {
    let directory = match generation {
        5 => "evensong/legacy/openais-2005".to_owned(),
        ..100 => format!("evensong/legacy/openais-0.{generation}"),
        _ => String::new(),
    };
    let (options, packages): (Vec<_>, Vec<_>) = libraries.split(' ').partition(|word| word.starts_with('-'));
    let libdir = stage::usr().join(lib);
    compile_as(&source(&format!("saf/{program}.c")), &format!("saf-{lib}-{generation}-{libraries}"), |cc| {
        let query =
            Program::new("pkg-config").args(["--cflags", "--libs"]).args(&packages).env_remove("PKG_CONFIG_PATH");
        let flags = query.env("PKG_CONFIG_LIBDIR", libdir.join(&directory).join("pkgconfig")).run();
        cc.args(["-O0", "-rdynamic", "-pthread", "-Wl,--as-needed", &format!("-DGENERATION={generation}")]);
        cc.args((lib == "lib32").then_some("-m32")).args(&options);
        cc.args(flags.expect_success().stdout.split_whitespace()).arg("-L").arg(&libdir);
    })
}

/// A running client. Dropping it kills the process.
pub struct Client(Running);

impl Client {
    pub fn spawn(program: Program) -> Client {
        Client(program.timeout(Duration::from_secs(180)).spawn())
    }

    /// Starts a client of the newest libraries on a node, and runs its first steps.
    pub fn on(lab: &Lab, node: usize, program: &str, steps: &str) -> Client {
        let path = build("lib", program, 114, "libSaCkpt libSaClm libSaEvt libSaLck libSaMsg libcpg");
        let mut client = Client::spawn(lab.node(node).client(path));
        client.run(steps);
        client
    }

    /// Runs steps that are separated by a comma and a space.
    pub fn run(&mut self, steps: &str) {
        steps.split(", ").for_each(|step| self.during(step, || ()));
    }

    /// Starts a step, calls `action`, and waits until the step is done. This is for a step that waits for the effect of
    /// `action`.
    pub fn during(&mut self, step: &str, action: impl FnOnce()) {
        println!("process {}: {step}", self.0.pid());
        self.0.say(step);
        action();
        self.0.expect_line("done");
    }
}
