//! The libraries that have manual pages.

/// The facts about a library that its header does not state.
pub struct Library {
    /// Its name for pkg-config.
    pub name: &'static str,
    /// Its header, below `include`.
    pub header: &'static str,
    /// The page that lists its functions.
    pub overview: &'static str,
    /// The text of the RETURN VALUE section, for functions whose comment has no `# Returns`.
    pub returns: &'static str,
    /// Pages for SEE ALSO.
    pub related: &'static [&'static str],
}

const fn library(
    name: &'static str,
    header: &'static str,
    overview: &'static str,
    returns: &'static str,
    related: &'static [&'static str],
) -> Library {
    Library { name, header, overview, returns, related }
}

const CLIENT: &str = "`CS_OK` on success, otherwise an error code that cs_strerror(3) names. Throughout this library, \
    an invalid handle gives `CS_ERR_BAD_HANDLE`, a required pointer that is NULL `CS_ERR_INVALID_PARAM`, and a lost \
    connection to the daemon `CS_ERR_LIBRARY`. After `CS_ERR_TRY_AGAIN`, repeat the call.";
const SAM: &str = "`CS_OK` on success, otherwise an error code that cs_strerror(3) names. Throughout this library, \
    a required pointer that is NULL gives `CS_ERR_INVALID_PARAM`, and an unreachable supervisor or daemon \
    `CS_ERR_LIBRARY`.";
const REPLICA: &str = "`CS_OK` on success, otherwise an error code, whose cause evensong_replica_last_error(3) \
    describes. evensong_replica_overview(3) lists the codes that all functions share.";
const SAF: &str = "`SA_AIS_OK` on success. Throughout this library, an invalid handle gives `SA_AIS_ERR_BAD_HANDLE`, \
    an invalid pointer, length or value `SA_AIS_ERR_INVALID_PARAM`, and an unreachable daemon `SA_AIS_ERR_LIBRARY`. \
    After `SA_AIS_ERR_TRY_AGAIN`, repeat the call.";
const TMR: &str = "`SA_AIS_OK` on success. Throughout this library, an invalid handle gives `SA_AIS_ERR_BAD_HANDLE`, \
    and an invalid pointer or value `SA_AIS_ERR_INVALID_PARAM`.";

/// One row per library.
pub const LIBRARIES: &[Library] = &[
    library("libcpg", "corosync/cpg.h", "cpg_overview", CLIENT, &["corosync-cpgtool(8)"]),
    library("libevs", "corosync/evs.h", "evs_overview", CLIENT, &["evensongd(8)"]),
    library("libcmap", "corosync/cmap.h", "cmap_overview", CLIENT, &["cmap_keys(7)", "corosync-cmapctl(8)"]),
    library("libcfg", "corosync/cfg.h", "corosync_cfg_overview", CLIENT, &["corosync-cfgtool(8)"]),
    library("libquorum", "corosync/quorum.h", "quorum_overview", CLIENT, &["votequorum(5)"]),
    library("libvotequorum", "corosync/votequorum.h", "votequorum_overview", CLIENT, &["votequorum(5)"]),
    library("libsam", "corosync/sam.h", "sam_overview", SAM, &["cmap_keys(7)"]),
    library("libcorosync_common", "corosync/corotypes.h", "corosync_common_overview", "", &["corosync(8)"]),
    library("libevensong_replica", "evensong/replica.h", "evensong_replica_overview", REPLICA, &["evensong(8)"]),
    library("libSaAmf", "openais/saAmf.h", "saAmf_overview", "Always `SA_AIS_ERR_NOT_SUPPORTED`.", &["evensongd(8)"]),
    library("libSaCkpt", "openais/saCkpt.h", "saCkpt_overview", SAF, &["evensongd(8)"]),
    library("libSaClm", "openais/saClm.h", "saClm_overview", SAF, &["evensongd(8)"]),
    library("libSaEvt", "openais/saEvt.h", "saEvt_overview", SAF, &["evensongd(8)"]),
    library("libSaLck", "openais/saLck.h", "saLck_overview", SAF, &["evensongd(8)"]),
    library("libSaMsg", "openais/saMsg.h", "saMsg_overview", SAF, &["evensongd(8)"]),
    library("libSaTmr", "openais/saTmr.h", "saTmr_overview", TMR, &["time(7)"]),
];
