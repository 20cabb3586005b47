//! Builds and runs C programs for the older generations of the libraries.
//!
//! A generation is the API and ABI of one library in a range of openais or corosync releases. Evensong ships headers
//! for each generation, and a shared object for each soname. Some of the generations that share a soname must be
//! selected with an environment variable.

use std::path::PathBuf;
use std::time::Duration;

use crate::compile::{compile_as, source};
use crate::{stage, Program};

/// Where a test program gets its declarations of the library's interface from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AbiSource {
    /// From the generation's header.
    Header,
    /// From the recorded ABI of the historical library, without evensong's header (`-DFACTS`). Such a program puts
    /// garbage into the unused halves of argument registers, and places structures directly before a guard page.
    Facts,
}

/// One generation of one library.
#[derive(Clone, Copy, Debug)]
pub struct Generation {
    /// The value of the macro `GENERATION` in the programs of `c/legacy`. It abbreviates a release (80 is 0.80, 140 is
    /// 1.4, 233 is 2.3.3) or a date (2005; 904 is April 2009).
    pub number: u32,
    /// The directory of its headers, below `include/evensong/legacy`.
    pub headers: &'static str,
    /// The soname of its library.
    pub soname: &'static str,
    /// The environment variable and value that select this generation, if it needs them.
    pub variable: Option<(&'static str, &'static str)>,
}

const fn generation(number: u32, headers: &'static str, soname: &'static str) -> Generation {
    Generation { number, headers, soname, variable: None }
}

/// The programs call every function of their library, which takes a while on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);
const EVS1: &str = "EVENSONG_EVS1_RELEASE";
const EVS4: &str = "EVENSONG_EVS4_RELEASE";
const VOTEQUORUM7: &str = "EVENSONG_VOTEQUORUM7_RELEASE";

/// Every generation of evs.
pub const EVS: [Generation; 9] = [
    generation(2005, "openais-2005", "libevs.so.1"),
    Generation { variable: Some((EVS1, "0.74")), ..generation(74, "openais-0.74", "libevs.so.1") },
    Generation { variable: Some((EVS1, "0.78")), ..generation(78, "openais-0.78", "libevs.so.1") },
    generation(80, "openais-0.80", "libevs.so.2"),
    generation(140, "corosync-1.4", "libevs.so.4"),
    generation(92, "corosync-0.92", "libevs.so.2"),
    generation(95, "corosync-0.95", "libevs.so.3"),
    generation(904, "corosync-2009-04", "libevs.so.3"),
    Generation { variable: Some((EVS4, "0.97")), ..generation(97, "corosync-0.97", "libevs.so.4") },
];

/// Every generation of cpg.
pub const CPG: [Generation; 6] = [
    generation(78, "openais-0.78", "libcpg.so.1"),
    generation(80, "openais-0.80", "libcpg.so.2"),
    generation(140, "corosync-1.4", "libcpg.so.4"),
    generation(92, "corosync-0.92", "libcpg.so.2"),
    generation(95, "corosync-0.95", "libcpg.so.3"),
    generation(904, "corosync-2009-04", "libcpg.so.3"),
];

/// Older generations of cfg.
pub const CFG: [Generation; 3] = [
    generation(80, "openais-0.80", "libcfg.so.2"),
    generation(140, "corosync-1.4", "libcfg.so.4"),
    generation(240, "corosync-2.4", "libcfg.so.6"),
];

/// Both generations of confdb, the object database. In openais 0.80 its library had the soname `libcfg.so.2`.
pub const CONFDB: [Generation; 2] =
    [generation(80, "openais-0.80", "libcfg.so.2"), generation(140, "corosync-1.4", "libconfdb.so.4")];

/// libpload, the load generator of corosync 1.
pub const PLOAD: Generation = generation(140, "corosync-1.4", "libpload.so.4");

/// libcoroipcc, the IPC client library of corosync 1.
pub const COROIPCC: Generation = generation(140, "corosync-1.4", "libcoroipcc.so.4");

/// libsam, the process monitor, as in corosync 1.
pub const SAM: Generation = generation(140, "corosync-1.4", "libsam.so.4");

/// The older generation of quorum.
pub const QUORUM: [Generation; 1] = [generation(140, "corosync-1.4", "libquorum.so.4")];

/// Older generations of votequorum.
pub const VOTEQUORUM: [Generation; 5] = [
    generation(140, "corosync-1.4", "libvotequorum.so.4"),
    generation(200, "corosync-2.0", "libvotequorum.so.5"),
    generation(233, "corosync-2.3.3", "libvotequorum.so.6"),
    Generation { variable: Some((VOTEQUORUM7, "2.3.6")), ..generation(236, "corosync-2.3.6", "libvotequorum.so.7") },
    generation(241, "corosync-2.4", "libvotequorum.so.7"),
];

impl Generation {
    /// Compiles a program below `c-tests/c` for this generation, and returns the path of the executable.
    pub fn compile(&self, name: &str, abi: AbiSource) -> PathBuf {
        self.compile_with(name, abi, &[])
    }

    /// Compiles a source file for this generation into a shared object that a program can load.
    pub fn compile_plugin(&self, name: &str) -> PathBuf {
        self.compile_with(name, AbiSource::Header, &["-shared", "-fPIC"])
    }

    /// As [`Generation::compile`], with further arguments for the compiler.
    pub fn compile_with(&self, name: &str, abi: AbiSource, extra_arguments: &[&str]) -> PathBuf {
        let directory = format!("{}-{}-{abi:?}", self.soname, self.number);
        compile_as(&source(name), &directory, |command| {
            command.arg(format!("-DGENERATION={}", self.number)).args(extra_arguments);
            match abi {
                AbiSource::Header => {
                    // The current headers supply those that the generation's directory lacks.
                    command.arg("-I").arg(stage::include().join("evensong/legacy").join(self.headers));
                    command.arg("-I").arg(stage::include());
                }
                AbiSource::Facts => {
                    command.arg("-DFACTS");
                }
            }
            command.arg("-L").arg(stage::lib()).arg(format!("-l:{}", self.soname)).arg("-lpthread");
        })
    }

    /// Gives a client the environment that selects this generation, and a longer timeout.
    pub fn environment(&self, client: Program) -> Program {
        let client = client.env_remove(EVS1).env_remove(EVS4).env_remove(VOTEQUORUM7).timeout(TIMEOUT);
        match self.variable {
            Some((name, value)) => client.env(name, value),
            None => client,
        }
    }
}
