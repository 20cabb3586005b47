//! Calls every function of every SA Forum library, in every soname, with valid and invalid arguments. AMF is the
//! exception: evensong does not implement it, so its client only checks for `SA_AIS_ERR_NOT_SUPPORTED`.

use std::collections::BTreeSet;
use std::path::Path;

use c_tests::{stage, Program};

use crate::client::{build, Client};

/// The client program, its libraries, and the generations to build it for (see `client::build`).
const BUILDS: [(&str, &str, &[u32]); 13] = [
    ("ckpt", "libSaCkpt", &[114, 80, 78, 5]),
    ("clm", "libSaClm", &[114, 80, 74]),
    ("evt", "libSaEvt", &[114, 80, 5]),
    ("lck", "libSaLck", &[114, 80, 78]),
    ("lck", "-l:libSaLCK.so.1 libSaLck", &[74]),
    ("msg", "libSaMsg", &[114, 80, 78]),
    ("msg", "-l:libSaMsg.so.3 libSaMsg", &[110]),
    ("tmr", "libSaTmr", &[114]),
    ("amf", "libSaAmf", &[114, 80, 78]),
    ("ckpt", "libais", &[80, 74]),
    ("clm", "libais", &[80, 5]),
    ("evt", "libais", &[80, 78]),
    ("amf", "libais", &[80, 5]),
];

/// The SA Forum sonames that a program needs.
fn needed(program: &Path) -> Vec<String> {
    let dynamic = Program::new("readelf").arg("-d").arg(program).run().stdout;
    dynamic.split(['[', ']']).filter(|word| is_saf(word)).map(str::to_owned).collect()
}

fn is_saf(soname: &str) -> bool {
    soname.starts_with("libSa") || soname.starts_with("libais.")
}

/// The functions of a service that a file exports or imports, in lower case.
fn functions(file: &Path, service: &str) -> BTreeSet<String> {
    let symbols = Program::new("nm").arg("-D").arg(file).run().stdout.to_lowercase();
    symbols
        .split([' ', '\n', '@'])
        .filter(|word| word.starts_with(&format!("sa{service}")))
        .map(str::to_owned)
        .collect()
}

fn exercise(lib: &str) {
    let Some(lab) = crate::stable_cluster() else { return };
    let (libdir, mut used) = (stage::usr().join(lib), BTreeSet::new());
    for (service, libraries, generations) in BUILDS {
        for (generation, node) in generations.iter().zip((1..=3).cycle()) {
            let program = build(lib, service, *generation, libraries);
            let [soname] = needed(&program).try_into().expect("one library");
            if service != "amf" {
                assert_eq!(functions(&program, service), functions(&libdir.join(&soname), service), "{soname}");
            }
            used.insert(soname);
            Client::spawn(lab.node(node).client(program).env("LD_LIBRARY_PATH", &libdir))
                .run(&format!("life_cycle, calls {node}"));
        }
    }
    let table = std::fs::read_to_string(stage::root().join("ffi/abi/libraries.tsv")).expect("the table");
    let sonames = table.lines().filter_map(|row| row.split('\t').nth(3)).filter(|soname| is_saf(soname));
    assert_eq!(used, sonames.map(str::to_owned).collect());
}

/// The results include those for released lock ids, invalid flags and invalid versions.
#[test]
fn every_function_of_every_soname() {
    exercise("lib");
}

#[test]
#[ignore = "needs the 32-bit libraries: make test-lib32"]
fn every_function_with_32_bit_clients() {
    exercise("lib32");
}

#[test]
fn sonames_share_checkpoints() {
    let Some(lab) = crate::stable_cluster() else { return };
    let [mut old, mut new] = [(1, 5), (2, 114)]
        .map(|(node, generation)| Client::spawn(lab.node(node).client(build("lib", "ckpt", generation, "libSaCkpt"))));
    old.run("share 0");
    new.run("share 1, share 0");
    old.run("share 1");
    new.run("collocated 0");
    old.run("collocated 0, activate");
    new.run("collocated 1");
}

#[test]
fn an_unlock_that_overtakes_its_lock_request_leaves_the_lock_id_valid() {
    let Some(lab) = crate::stable_cluster() else { return };
    Client::on(&lab, 1, "lck", "overtake");
}

#[test]
fn timers_need_no_daemon() {
    let empty = tempfile::tempdir().expect("a temporary directory");
    let program = Program::new(build("lib", "tmr", 114, "libSaTmr")).env("EVENSONG_RUN_DIR", empty.path());
    Client::spawn(program.env("LD_LIBRARY_PATH", stage::lib())).run("life_cycle, calls");
}
