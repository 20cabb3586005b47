//! Programs of older generations: whose headers and library they are built with, and what their
//! environment has to say.

use std::path::PathBuf;
use std::time::Duration;

use crate::compile::{compile_as, source};
use crate::{stage, Program};

/// How a program knows the interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Knows {
    /// From the generation's header.
    Header,
    /// From measured facts alone: registers with rubbish in their unused halves, memory that ends
    /// where a structure does.
    Facts,
}

/// One interface of one generation.
#[derive(Clone, Copy, Debug)]
pub struct Generation {
    /// What the programs of `c/legacy` call it.
    pub number: u32,
    /// Folder of its headers.
    pub headers: &'static str,
    /// Its library.
    pub soname: &'static str,
    /// What its environment has to say: a variable and its value.
    pub variable: Option<(&'static str, &'static str)>,
}

const fn generation(number: u32, headers: &'static str, soname: &'static str) -> Generation {
    Generation { number, headers, soname, variable: None }
}

/// They call everything there is; a busy machine needs its time for that.
const PATIENCE: Duration = Duration::from_secs(120);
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

/// Both generations of the object database.
pub const CONFDB: [Generation; 2] =
    [generation(80, "openais-0.80", "libcfg.so.2"), generation(140, "corosync-1.4", "libconfdb.so.4")];

/// The load test.
pub const PLOAD: Generation = generation(140, "corosync-1.4", "libpload.so.4");

/// Raw connections.
pub const COROIPCC: Generation = generation(140, "corosync-1.4", "libcoroipcc.so.4");

/// Watched processes as corosync 1 had them.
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
    /// Builds a program below `c-tests/c` with the generation's header or with facts alone.
    pub fn compile(&self, name: &str, knows: Knows) -> PathBuf {
        self.compile_with(name, knows, &[])
    }

    /// The same as a shared object that programs load.
    pub fn compile_plugin(&self, name: &str) -> PathBuf {
        self.compile_with(name, Knows::Header, &["-shared", "-fPIC"])
    }

    fn compile_with(&self, name: &str, knows: Knows, more: &[&str]) -> PathBuf {
        let folder = format!("{}-{}-{knows:?}", self.soname, self.number);
        compile_as(&source(name), &folder, |command| {
            command.arg(format!("-DGENERATION={}", self.number)).args(more);
            match knows {
                Knows::Header => {
                    // Its own headers first, then today's for what it does not have.
                    command.arg("-I").arg(stage::include().join("evensong/legacy").join(self.headers));
                    command.arg("-I").arg(stage::include());
                }
                Knows::Facts => {
                    command.arg("-DFACTS");
                }
            }
            command.arg("-L").arg(stage::lib()).arg(format!("-l:{}", self.soname)).arg("-lpthread");
        })
    }

    /// What the environment of such a program has to say.
    pub fn environment(&self, client: Program) -> Program {
        let client = client.env_remove(EVS1).env_remove(EVS4).env_remove(VOTEQUORUM7).timeout(PATIENCE);
        match self.variable {
            Some((name, value)) => client.env(name, value),
            None => client,
        }
    }
}
