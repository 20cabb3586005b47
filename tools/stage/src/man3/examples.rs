//! The parts of the manual pages that do not come from the headers: example programs and introductions.

/// Programs in `examples/`, and the pages that show each.
const EXAMPLES: [(&str, &[&str]); 8] = [
    ("hello.c", &["cpg_overview", "cpg_initialize", "cpg_join", "cpg_mcast_joined", "cpg_dispatch", "cpg_finalize"]),
    ("evs.c", &["evs_overview"]),
    ("supervised.c", &["sam_overview"]),
    ("table.c", &["evensong_replica_overview"]),
    ("leader.c", &["evensong_election_initialize"]),
    ("chat.c", &["cpg_fd_get"]),
    (
        "quorum.c",
        &["quorum_overview", "quorum_initialize", "quorum_trackstart", "quorum_dispatch", "quorum_getquorate"],
    ),
    (
        "keys.c",
        &["cmap_overview", "cmap_initialize", "cmap_get_uint32", "cmap_set_string", "cmap_iter_init", "cmap_iter_next"],
    ),
];

/// The example of a page.
pub fn file(page: &str) -> Option<&'static str> {
    EXAMPLES.iter().find(|(_, pages)| pages.contains(&page)).map(|(file, _)| *file)
}

/// Returns the introduction of an overview page, which precedes the list of functions. It is Markdown in which `# `
/// starts a subsection.
pub fn introduction(page: &str) -> Option<&'static str> {
    match page {
        "cpg_overview" => Some(include_str!("cpg_overview.md")),
        "evensong_replica_overview" => Some(include_str!("evensong_replica_overview.md")),
        "evs_overview" => Some(include_str!("evs_overview.md")),
        "sam_overview" => Some(include_str!("sam_overview.md")),
        _ => None,
    }
}
