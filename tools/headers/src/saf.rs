//! Generates the SA Forum headers for each ABI version (generation) of openais. All versions are generated from the
//! same Rust sources, and their differences are applied afterwards as text replacements.

use std::path::Path;

use crate::store::Generated;
use crate::{render, SAAIS, SAAIS_CONFIG};

/// A string to find in a generated header, and its replacement.
type Edit = (&'static str, &'static str);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Generation {
    June2005,
    V0_7,
    V0_80,
    V1,
}
use Generation::{June2005, V0_7, V0_80, V1};

/// The current directory comes last, so that its headers are links to identical legacy ones, and never the reverse. With
/// `-isystem`, GCC replaces the path of a link by that of its target if that is shorter, and looks there for the
/// `"saAis.h"` that the header includes. A legacy program would then get the current error codes.
const DIRECTORIES: [(&str, Generation); 5] = [
    ("legacy/openais-2005", June2005),
    ("legacy/openais-0.74/openais", V0_7),
    ("legacy/openais-0.78/openais", V0_7),
    ("legacy/openais-0.80/openais", V0_80),
    ("openais", V1),
];

/// For each service: its name, its title, and the first generation that has it.
const SERVICES: [(&str, &str, Generation); 7] = [
    ("Amf", "Availability management", V0_7),
    ("Ckpt", "Replicated checkpoints", June2005),
    ("Clm", "Cluster membership", June2005),
    ("Evt", "Event channels", June2005),
    ("Lck", "Cluster-wide locks", V0_7),
    ("Msg", "Message queues", V0_7),
    ("Tmr", "Timers", V1),
];

const SECTION_IDS: &str = "
/**
 * Initializer for the id of the default section.
 */
#define SA_CKPT_DEFAULT_SECTION_ID { 0, 0 }

/**
 * Initializer for an id that `saCkptSectionCreate` is to generate.
 */
#define SA_CKPT_GENERATED_SECTION_ID { 0, 0 }";

const LOST_EVENT: &str = "
/**
 * The pattern of the event with the id `SA_EVT_EVENTID_LOST`.
 */
#define SA_EVT_LOST_EVENT \"SA_EVT_LOST_EVENT_PATTERN\"";

/// In the header of June 2005, each version field of `SaVersionT` has two names: the earlier and the later one.
const AIS_2005: &[Edit] = &[
    ("unsigned char majorVersion;", "__extension__ union { unsigned char major, majorVersion; };"),
    ("unsigned char minorVersion;", "__extension__ union { unsigned char minor, minorVersion; };"),
    ("#define SA_TIME_END", FLAT_VERSION),
];

const FLAT_VERSION: &str = "\
/* Programs initialize SaVersionT as { 'B', 1, 1 }, without braces for its unions. */
#pragma GCC diagnostic ignored \"-Wmissing-braces\"

#define SA_TIME_END";

const AMF_0_7: &[Edit] = &[
    (" saAmfExternalComponent", " saAmfProxiedComponent"),
    ("BufferT *notificationBuffer,", "T *notificationBuffer,"),
    (
        "SaAmfProtectionGroupNotificationBufferT *notificationBuffer)",
        "const SaAmfProtectionGroupNotificationT *notificationBuffer)",
    ),
];

/// The types of `saAmf.h` that no function uses.
const AMF_TYPES: &[&str] = &[
    "SaAmfReadinessStateT",
    "SaAmfPresenceStateT",
    "SaAmfOperationalStateT",
    "SaAmfAdminStateT",
    "SaAmfAssignmentStateT",
    "SaAmfProxyStatusT",
    "SaAmfStateT",
    "saAmfCompCategoryT",
    "saAmfRedundancyModelT",
    "saAmfCompCapabilityModelT",
    "SaAmfAdditionalInfoIdT",
];

const RESULTS: &str = "Unless noted otherwise, functions return SA_AIS_OK on success, SA_AIS_ERR_BAD_HANDLE for an
 * invalid handle, and SA_AIS_ERR_INVALID_PARAM for an invalid argument.";

/// The headers of all generations.
pub fn generate_all(root: &Path) -> Result<Vec<Generated>, String> {
    let mut generated = Vec::new();
    let ais = render(root, cbindgen::Config::from_file(root.join(SAAIS_CONFIG))?, SAAIS)?;
    for (directory, generation) in DIRECTORIES {
        let mut headers = vec![("Ais", ais.clone())];
        for (name, title, _) in SERVICES.into_iter().filter(|(.., first)| generation >= *first) {
            headers.push((name, service(root, name, title, generation)?));
        }
        for (name, text) in headers {
            let file = format!("{directory}/sa{name}.h");
            let edited = edits(name, generation).iter().try_fold(text, |text, (from, to)| {
                text.contains(from).then(|| text.replace(from, to)).ok_or(format!("{from:?} not found"))
            });
            let text = edited.map_err(|problem| format!("{file}: {problem}"))?;
            generated.push(Generated { file: file.into(), text });
        }
    }
    Ok(generated)
}

fn edits(name: &str, generation: Generation) -> &'static [Edit] {
    match (name, generation) {
        ("Ais", June2005) => AIS_2005,
        ("Ais", V1) => &[("SA_AIS_ERR_SECURITY = 29", "SA_AIS_ERR_SECURITY = 100")],
        (_, June2005) => &[("\"saAis.h\"", "\"ais_types.h\"")],
        ("Amf", V0_7) => AMF_0_7,
        ("Ckpt", V0_80) => &[("SaUint32T initialDataSize", "SaSizeT initialDataSize")],
        _ => &[],
    }
}

fn service(root: &Path, name: &str, title: &str, generation: Generation) -> Result<String, String> {
    let entries: &[&str] = match (name, generation) {
        ("Amf", _) => &["initialize", "entries"],
        ("Ckpt", June2005) => &["entries", "so1/entries"],
        ("Ckpt", _) => &["entries", "synchronize"],
        ("Lck", V1) => &["entries", "b03"],
        ("Msg", V1) => &["entries", "b03", "so4/entries"],
        _ => &["entries"],
    };
    let directory = name.to_lowercase();
    let mut sources = vec![format!("ffi/saf/shared/src/{directory}/types.rs")];
    sources.extend(entries.iter().map(|file| format!("ffi/saf/{directory}/{file}.rs")));

    let mut config = cbindgen::Config::from_file(root.join("ffi/saf/cbindgen.toml"))?;
    let results = match name {
        "Amf" => "AMF is not supported: every function returns SA_AIS_ERR_NOT_SUPPORTED.".to_owned(),
        "Tmr" => RESULTS.to_owned(),
        _ => format!("{RESULTS} They return\n * SA_AIS_ERR_LIBRARY if the daemon is unreachable."),
    };
    let title = format!("{title}: libSa{name}");
    config.header = config.header.map(|text| text.replace("@TITLE@", &title).replace("@RESULTS@", &results));
    config.include_guard = Some(format!("EVENSONG_SA{}_H", name.to_uppercase()));
    match (name, generation) {
        ("Amf", _) => config.export.include = AMF_TYPES.iter().map(ToString::to_string).collect(),
        ("Ckpt", _) => config.after_includes = Some(SECTION_IDS.to_owned()),
        ("Evt", _) => config.after_includes = Some(LOST_EVENT.to_owned()),
        ("Msg", V1) => config.export.include = vec!["SaMsgMessageCapacityStatusT".into(), "SaMsgStateT".into()],
        _ => {}
    }
    let text = render(root, config, &sources)?;
    // Remove the leading underscore that ignored parameters have in Rust.
    let marks_unused = |at: usize| text[..at].ends_with([' ', '*']) && text[at + 1..].starts_with(char::is_lowercase);
    Ok(text.char_indices().filter(|&(at, c)| c != '_' || !marks_unused(at)).map(|(_, c)| c).collect())
}
