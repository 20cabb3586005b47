//! Generates the C headers in `include` from the libraries' Rust sources, with cbindgen. The current headers go to
//! `corosync`, `evensong` and `openais`. Those of each older upstream ABI go to their own directory under `legacy`.
//! Identical headers are stored once, as the module `store` describes.
//!
//! Without arguments, the tool writes the files. With `--check`, it writes nothing and fails if a committed file is out
//! of date; a test makes the same check.
//!
//! Some headers are written by hand instead: those that consist of inline C, such as `hdb.h`, and those that declare
//! functions that no evensong library has.

mod saf;
mod store;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use store::{Generated, Mode};

/// One header: its path below `include`, its cbindgen configuration, and the Rust files that it is generated from.
struct Header {
    file: &'static str,
    config: &'static str,
    sources: &'static [&'static str],
}

const fn header(file: &'static str, config: &'static str, sources: &'static [&'static str]) -> Header {
    Header { file, config, sources }
}

const COROTYPES: &[&str] = &["ffi/types/src/corotypes.rs", "ffi/corosync_common/shared/src/lib.rs"];
const CPG4: &[&str] = &["ffi/cpg/shared/src/types.rs", "ffi/cpg/so4/src/types.rs", "ffi/cpg/so4/src/lib.rs"];
const EVS4: &[&str] = &["ffi/evs/shared/src/types.rs", "ffi/evs/so4/src/types.rs", "ffi/evs/so4/src/lib.rs"];

const SAM4: &[&str] = &["ffi/sam/so4/src/types.rs", "ffi/sam/so4/src/lib.rs"];

const CFG_TYPES: &str = "ffi/cfg/shared/src/types.rs";
const CFG_CALLBACKS: &str = "ffi/cfg/shared/src/callbacks.rs";
const CFG_ENTRIES: &str = "ffi/cfg/shared/src/entries.rs";

const VOTEQUORUM8: &[&str] = &[
    "ffi/votequorum/shared/src/info.rs",
    "ffi/votequorum/shared/src/types.rs",
    "ffi/votequorum/shared/src/ring.rs",
    "ffi/votequorum/shared/src/callbacks.rs",
    "ffi/votequorum/so8/src/lib.rs",
    "ffi/votequorum/shared/src/entries.rs",
    "ffi/votequorum/shared/src/devices.rs",
    "ffi/votequorum/shared/src/poll.rs",
];
/// The header of corosync 2.3.4 to 2.3.6. It declares the older callbacks, while `libvotequorum.so.7` by default
/// expects those of corosync 2.4.
const VOTEQUORUM7_EARLY: &[&str] = &[
    "ffi/votequorum/shared/src/info.rs",
    "ffi/votequorum/shared/src/types.rs",
    "ffi/votequorum/shared/src/ring.rs",
    "ffi/votequorum/so7/src/early.rs",
    "ffi/votequorum/so7/src/lib.rs",
    "ffi/votequorum/shared/src/entries.rs",
    "ffi/votequorum/shared/src/devices.rs",
    "ffi/votequorum/shared/src/poll.rs",
];
const VOTEQUORUM6: &[&str] = &[
    "ffi/votequorum/shared/src/info.rs",
    "ffi/votequorum/shared/src/types.rs",
    "ffi/votequorum/shared/src/early.rs",
    "ffi/votequorum/so6/src/lib.rs",
    "ffi/votequorum/shared/src/entries.rs",
    "ffi/votequorum/shared/src/devices.rs",
];
const VOTEQUORUM5: &[&str] = &[
    "ffi/votequorum/so5/src/types.rs",
    "ffi/votequorum/shared/src/types.rs",
    "ffi/votequorum/shared/src/early.rs",
    "ffi/votequorum/so5/src/lib.rs",
    "ffi/votequorum/shared/src/entries.rs",
];
const VOTEQUORUM4: &[&str] = &[
    "ffi/votequorum/so4/src/types.rs",
    "ffi/votequorum/shared/src/types.rs",
    "ffi/votequorum/shared/src/early.rs",
    "ffi/votequorum/so4/src/lib.rs",
    "ffi/votequorum/shared/src/entries.rs",
];
const CFG6: &[&str] = &[CFG_TYPES, CFG_CALLBACKS, CFG_ENTRIES, "ffi/cfg/so6/src/lib.rs"];

/// The sources that every `evs.h` of openais uses.
const EVS_COMMON: &str = "ffi/evs/shared/src/types.rs";
const EVS_OPENAIS: &str = "ffi/evs/shared/src/openais/types.rs";
/// The callbacks that take node ids.
const EVS_NODE_ID: &str = "ffi/evs/shared/src/openais/callbacks.rs";
/// The `evs_address` structure, which earlier callbacks took instead of a node id.
const EVS_ADDRESS: &str = "ffi/evs/shared/src/openais/address.rs";
const EVS2: &[&str] = &[EVS_COMMON, EVS_OPENAIS, EVS_ADDRESS, EVS_NODE_ID, "ffi/evs/so2/src/lib.rs"];
const EVS_EARLY: &[&str] = &[EVS_COMMON, EVS_ADDRESS, "ffi/evs/shared/src/early.rs", "ffi/evs/so3/src/lib.rs"];
const CPG1: &[&str] = &["ffi/cpg/shared/src/types.rs", "ffi/cpg/shared/src/openais.rs", "ffi/cpg/so1/src/lib.rs"];
const CPG2: &[&str] = &["ffi/cpg/shared/src/types.rs", "ffi/cpg/shared/src/openais.rs", "ffi/cpg/so2/src/lib.rs"];

/// The sources of `saAis.h`. Clients of openais include it for its error codes, whichever services they use.
const SAAIS: &[&str] = &["ffi/types/src/saais.rs"];
const SAAIS_CONFIG: &str = "ffi/types/cbindgen-saais.toml";

/// The current headers come first, so that they are regular files even where a legacy header has the same text.
const HEADERS: &[Header] = &[
    header("corosync/corotypes.h", "ffi/types/cbindgen-corotypes.toml", COROTYPES),
    header("corosync/corodefs.h", "ffi/types/cbindgen-corodefs.toml", &["ffi/types/src/corodefs.rs"]),
    header("corosync/cpg.h", "ffi/cpg/so4/cbindgen.toml", CPG4),
    header("corosync/evs.h", "ffi/evs/so4/cbindgen.toml", EVS4),
    header("corosync/cmap.h", "ffi/cmap/so4/cbindgen.toml", &["ffi/cmap/so4/src/types.rs", "ffi/cmap/so4/src/lib.rs"]),
    header("corosync/sam.h", "ffi/sam/so4/cbindgen.toml", SAM4),
    header(
        "corosync/cfg.h",
        "ffi/cfg/so7/cbindgen.toml",
        &[CFG_TYPES, CFG_CALLBACKS, "ffi/cfg/so7/src/types.rs", CFG_ENTRIES, "ffi/cfg/so7/src/lib.rs"],
    ),
    header(
        "corosync/quorum.h",
        "ffi/quorum/so5/cbindgen.toml",
        &[
            "ffi/quorum/shared/src/types.rs",
            "ffi/quorum/shared/src/model.rs",
            "ffi/quorum/so5/src/lib.rs",
            "ffi/quorum/shared/src/entries.rs",
        ],
    ),
    header("corosync/votequorum.h", "ffi/votequorum/so8/cbindgen.toml", VOTEQUORUM8),
    header(
        "evensong/replica.h",
        "ffi/replica/so1/cbindgen.toml",
        &["ffi/replica/so1/src/types.rs", "ffi/replica/so1/src/lib.rs"],
    ),
    header(
        "legacy/corosync-1.4/corosync/corotypes.h",
        "ffi/types/cbindgen-corotypes-1.4.toml",
        &["ffi/types/src/corotypes.rs"],
    ),
    header(
        "legacy/corosync-1.4/corosync/corodefs.h",
        "ffi/types/cbindgen-corodefs-1.4.toml",
        &["ffi/types/src/corodefs1.rs"],
    ),
    header("legacy/corosync-1.4/corosync/cpg.h", "ffi/cpg/so4/cbindgen.toml", CPG4),
    header("legacy/corosync-1.4/corosync/evs.h", "ffi/evs/so4/cbindgen.toml", EVS4),
    header(
        "legacy/corosync-1.4/corosync/cfg.h",
        "ffi/cfg/so4/cbindgen.toml",
        &[CFG_TYPES, "ffi/cfg/so4/src/types.rs", CFG_ENTRIES, "ffi/cfg/so4/src/lib.rs"],
    ),
    header(
        "legacy/corosync-1.4/corosync/quorum.h",
        "ffi/quorum/so4/cbindgen.toml",
        &[
            "ffi/quorum/so4/src/types.rs",
            "ffi/quorum/shared/src/types.rs",
            "ffi/quorum/so4/src/lib.rs",
            "ffi/quorum/shared/src/entries.rs",
        ],
    ),
    header("legacy/corosync-1.4/corosync/sam.h", "ffi/sam/so4/cbindgen-1.4.toml", SAM4),
    header(
        "legacy/corosync-1.4/corosync/confdb.h",
        "ffi/confdb/so4/cbindgen.toml",
        &["ffi/confdb/shared/src/types.rs", "ffi/confdb/so4/src/lib.rs", "ffi/confdb/so4/src/keys.rs"],
    ),
    header("legacy/corosync-1.4/corosync/pload.h", "ffi/pload/so4/cbindgen.toml", &["ffi/pload/so4/src/lib.rs"]),
    header(
        "legacy/corosync-1.4/corosync/coroipcc.h",
        "ffi/coroipcc/so4/cbindgen.toml",
        &["ffi/coroipcc/so4/src/lib.rs"],
    ),
    header("legacy/corosync-1.4/corosync/votequorum.h", "ffi/votequorum/so4/cbindgen.toml", VOTEQUORUM4),
    header("legacy/corosync-2.0/corosync/cfg.h", "ffi/cfg/so6/cbindgen.toml", CFG6),
    header("legacy/corosync-2.0/corosync/votequorum.h", "ffi/votequorum/so5/cbindgen.toml", VOTEQUORUM5),
    header("legacy/corosync-2.3.3/corosync/cfg.h", "ffi/cfg/so6/cbindgen.toml", CFG6),
    header("legacy/corosync-2.3.3/corosync/votequorum.h", "ffi/votequorum/so6/cbindgen.toml", VOTEQUORUM6),
    header("legacy/corosync-2.3.6/corosync/cfg.h", "ffi/cfg/so6/cbindgen.toml", CFG6),
    header("legacy/corosync-2.3.6/corosync/votequorum.h", "ffi/votequorum/so7/cbindgen.toml", VOTEQUORUM7_EARLY),
    header("legacy/corosync-2.4/corosync/cfg.h", "ffi/cfg/so6/cbindgen.toml", CFG6),
    header("legacy/openais-0.80/openais/evs.h", "ffi/evs/so2/cbindgen.toml", EVS2),
    header("legacy/openais-0.80/openais/cpg.h", "ffi/cpg/so2/cbindgen.toml", CPG2),
    header(
        "legacy/openais-0.80/openais/cfg.h",
        "ffi/cfg/so2/cbindgen.toml",
        &["ffi/cfg/so2/src/types.rs", "ffi/cfg/so2/src/lib.rs"],
    ),
    header(
        "legacy/openais-0.80/openais/confdb.h",
        "ffi/cfg/so2/cbindgen-confdb.toml",
        &["ffi/cfg/so2/src/objects.rs", "ffi/cfg/so2/src/confdb.rs"],
    ),
    header(
        "legacy/openais-0.78/openais/evs.h",
        "ffi/evs/so1/cbindgen-0.78.toml",
        &[EVS_COMMON, EVS_OPENAIS, EVS_ADDRESS, EVS_NODE_ID, "ffi/evs/so1/src/lib.rs"],
    ),
    header("legacy/openais-0.78/openais/cpg.h", "ffi/cpg/so1/cbindgen.toml", CPG1),
    header(
        "legacy/openais-0.74/openais/evs.h",
        "ffi/evs/so1/cbindgen-0.74.toml",
        &[EVS_COMMON, EVS_OPENAIS, EVS_ADDRESS, "ffi/evs/so1/src/address.rs", "ffi/evs/so1/src/lib.rs"],
    ),
    header("legacy/openais-0.74/openais/cpg.h", "ffi/cpg/so1/cbindgen.toml", CPG1),
    header(
        "legacy/openais-2005/evs.h",
        "ffi/evs/so1/cbindgen-2005.toml",
        &[EVS_COMMON, EVS_OPENAIS, "ffi/evs/so1/src/ipv4.rs", "ffi/evs/so1/src/lib.rs"],
    ),
    header("legacy/corosync-0.92/corosync/saAis.h", SAAIS_CONFIG, SAAIS),
    header("legacy/corosync-0.92/corosync/evs.h", "ffi/evs/so2/cbindgen.toml", EVS2),
    header("legacy/corosync-0.92/corosync/cpg.h", "ffi/cpg/so2/cbindgen-0.92.toml", CPG2),
    header(
        "legacy/corosync-0.95/corosync/corotypes.h",
        "ffi/types/cbindgen-corotypes-1.4.toml",
        &["ffi/types/src/corotypes.rs"],
    ),
    header(
        "legacy/corosync-2009-04/corosync/corotypes.h",
        "ffi/types/cbindgen-corotypes-1.4.toml",
        &["ffi/types/src/corotypes.rs"],
    ),
    header(
        "legacy/corosync-0.97/corosync/corotypes.h",
        "ffi/types/cbindgen-corotypes-1.4.toml",
        &["ffi/types/src/corotypes.rs"],
    ),
    header(
        "legacy/corosync-0.95/corosync/evs.h",
        "ffi/evs/so3/cbindgen-0.95.toml",
        &[EVS_COMMON, EVS_ADDRESS, EVS_NODE_ID, "ffi/evs/so3/src/lib.rs"],
    ),
    header(
        "legacy/corosync-0.95/corosync/cpg.h",
        "ffi/cpg/so3/cbindgen-0.95.toml",
        &["ffi/cpg/shared/src/types.rs", "ffi/cpg/shared/src/openais.rs", "ffi/cpg/so3/src/lib.rs"],
    ),
    header(
        "legacy/corosync-2009-04/corosync/cpg.h",
        "ffi/cpg/so3/cbindgen-2009-04.toml",
        &["ffi/cpg/shared/src/types.rs", "ffi/cpg/so3/src/callbacks.rs", "ffi/cpg/so3/src/lib.rs"],
    ),
    header("legacy/corosync-2009-04/corosync/evs.h", "ffi/evs/so3/cbindgen-2009-04.toml", EVS_EARLY),
    header("legacy/corosync-0.97/corosync/evs.h", "ffi/evs/so3/cbindgen-2009-04.toml", EVS_EARLY),
];

fn main() -> ExitCode {
    let mode = match std::env::args().nth(1).as_deref() {
        Some("--check") => Mode::Check,
        _ => Mode::Write,
    };
    let root = root();
    let problems = match generate_all(&root) {
        Ok(headers) => store::bring_up_to_date(&root.join("include"), &headers, mode),
        Err(problem) => vec![problem],
    };
    for problem in &problems {
        eprintln!("{problem}");
    }
    ExitCode::from(u8::from(!problems.is_empty()))
}

/// The source tree this tool was built from.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn generate_all(root: &Path) -> Result<Vec<Generated>, String> {
    let mut headers = saf::generate_all(root)?;
    for header in HEADERS {
        let text = generate(root, header).map_err(|problem| format!("{}: {problem}", header.file))?;
        headers.push(Generated { file: header.file.into(), text });
    }
    Ok(headers)
}

fn generate(root: &Path, header: &Header) -> Result<String, String> {
    render(root, cbindgen::Config::from_file(root.join(header.config))?, header.sources)
}

fn render(root: &Path, config: cbindgen::Config, sources: &[impl AsRef<Path>]) -> Result<String, String> {
    let mut builder = cbindgen::Builder::new().with_config(config);
    for source in sources {
        builder = builder.with_src(root.join(source));
    }
    let bindings = builder.generate().map_err(|error| error.to_string())?;
    let mut text = Vec::new();
    bindings.write(&mut text);
    String::from_utf8(text).map_err(|error| error.to_string())
}
