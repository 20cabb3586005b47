//! Checks that the generated C headers match the Rust types that they were generated from.
//!
//! bindgen parses the headers as a C compiler would. Each struct must have the size, alignment and field offsets of its
//! Rust type. Each constant must have its Rust value, but those of the SA Forum headers are not compared. Corosync's
//! own headers must pass the same check if they are installed, because clients are compiled with them.

use std::collections::BTreeMap;
use std::mem::{align_of, offset_of, size_of};
use std::path::Path;

use c_tests::{corosync, stage};

#[allow(dead_code, non_camel_case_types, non_snake_case)]
#[path = "../../ffi/saf/shared/src/ckpt/types.rs"]
mod ckpt;
#[allow(dead_code, non_camel_case_types, non_snake_case)]
#[path = "../../ffi/saf/shared/src/clm/types.rs"]
mod clm;
#[allow(dead_code, non_camel_case_types)]
#[path = "../../ffi/cmap/so4/src/types.rs"]
mod cmap;
#[allow(dead_code, non_camel_case_types)]
#[path = "../../ffi/cpg/so4/src/types.rs"]
mod cpg;
#[allow(dead_code, non_camel_case_types)]
#[path = "../../ffi/evs/so4/src/types.rs"]
mod evs;
#[allow(dead_code, non_camel_case_types, non_snake_case)]
#[path = "../../ffi/saf/shared/src/evt/types.rs"]
mod evt;
#[allow(dead_code, non_camel_case_types, non_snake_case)]
#[path = "../../ffi/saf/shared/src/lck/types.rs"]
mod lck;
#[allow(dead_code, non_camel_case_types, non_snake_case)]
#[path = "../../ffi/saf/shared/src/msg/types.rs"]
mod msg;
#[allow(dead_code, non_camel_case_types, non_snake_case)]
#[path = "../../ffi/saf/shared/src/tmr/types.rs"]
mod tmr;
#[allow(dead_code, non_camel_case_types)]
#[path = "../../ffi/votequorum/so8/src/model.rs"]
mod votequorum_model;
mod quorum {
    pub use evensong_quorum::model::*;
    pub use evensong_quorum::types::*;
}
mod votequorum {
    pub use evensong_votequorum::callbacks::*;
    pub use evensong_votequorum::info::*;
    pub use evensong_votequorum::ring::*;
    pub use evensong_votequorum::types::*;
}

use evensong_types::{corodefs, corotypes, saais};

/// Maps `Size of X`, `Alignment of X`, `Offset of field: X::y` and `const X` to their values.
type Layout = BTreeMap<String, i64>;

macro_rules! structs {
    ($layout:ident: $($module:ident::$name:ident { $($field:ident),* })*) => {$(
        $layout.insert(format!("Size of {}", stringify!($name)), size_of::<$module::$name>() as i64);
        $layout.insert(format!("Alignment of {}", stringify!($name)), align_of::<$module::$name>() as i64);
        $($layout.insert(
            // bindgen renames a field `type`, which is a Rust keyword, to `type_`.
            format!("Offset of field: {}::{}", stringify!($name), stringify!($field).replace("r#type", "type_")),
            offset_of!($module::$name, $field) as i64,
        );)*
    )*};
}

macro_rules! enums {
    ($layout:ident: $($module:ident::$name:ident { $($value:ident),* })*) => {$($(
        $layout.insert(concat!("const ", stringify!($value)).to_owned(), $module::$name::$value as i64);
    )*)*};
}

macro_rules! constants {
    ($layout:ident: $($module:ident::$name:ident)*) => {$(
        $layout.insert(concat!("const ", stringify!($name)).to_owned(), $module::$name as i64);
    )*};
}

/// The layouts and constants according to the Rust types.
fn rust_layout() -> Layout {
    let mut layout = Layout::new();
    structs! { layout:
        corotypes::cs_name_t { length, value }
        corotypes::cs_version_t { releaseCode, majorVersion, minorVersion }
        cpg::cpg_address { nodeid, pid, reason }
        cpg::cpg_name { length, value }
        cpg::cpg_iteration_description_t { group, nodeid, pid }
        cpg::cpg_ring_id { nodeid, seq }
        cpg::cpg_callbacks_t { cpg_deliver_fn, cpg_confchg_fn }
        cpg::cpg_model_data_t { model }
        cpg::cpg_model_v1_data_t { model, cpg_deliver_fn, cpg_confchg_fn, cpg_totem_confchg_fn, flags }
        evs::evs_group { key }
        evs::evs_ring_id { nodeid, seq }
        evs::evs_callbacks_t { evs_deliver_fn, evs_confchg_fn }
        cmap::cmap_notify_value { r#type, len, data }
        quorum::quorum_ring_id { nodeid, seq }
        quorum::quorum_callbacks_t { quorum_notify_fn }
        quorum::quorum_model_data_t { model }
        quorum::quorum_model_v0_data_t { model, quorum_notify_fn }
        quorum::quorum_model_v1_data_t { model, quorum_notify_fn, nodelist_notify_fn }
        votequorum::votequorum_info {
            node_id, node_state, node_votes, node_expected_votes, highest_expected, total_votes, quorum, flags,
            qdevice_votes, qdevice_name
        }
        votequorum_model::votequorum_model_v1_data_t {
            model, votequorum_quorum_notify_fn, votequorum_expectedvotes_notify_fn, votequorum_nodelist_notify_fn,
            votequorum_qdevice_extra_info_fn
        }
        votequorum::votequorum_node_t { nodeid, state }
        votequorum::votequorum_ring_id_t { nodeid, seq }
        votequorum::votequorum_callbacks_t {
            votequorum_quorum_notify_fn, votequorum_expectedvotes_notify_fn, votequorum_nodelist_notify_fn
        }
    }
    layout.extend(rust_constants());
    layout
}

fn rust_constants() -> Layout {
    let mut layout = Layout::new();
    enums! { layout:
        corotypes::cs_dispatch_flags_t {
            CS_DISPATCH_ONE, CS_DISPATCH_ALL, CS_DISPATCH_BLOCKING, CS_DISPATCH_ONE_NONBLOCKING
        }
        corotypes::cs_error_t {
            CS_OK, CS_ERR_LIBRARY, CS_ERR_VERSION, CS_ERR_INIT, CS_ERR_TIMEOUT, CS_ERR_TRY_AGAIN,
            CS_ERR_INVALID_PARAM, CS_ERR_NO_MEMORY, CS_ERR_BAD_HANDLE, CS_ERR_BUSY, CS_ERR_ACCESS,
            CS_ERR_NOT_EXIST, CS_ERR_NAME_TOO_LONG, CS_ERR_EXIST, CS_ERR_NO_SPACE, CS_ERR_INTERRUPT,
            CS_ERR_NAME_NOT_FOUND, CS_ERR_NO_RESOURCES, CS_ERR_NOT_SUPPORTED, CS_ERR_BAD_OPERATION,
            CS_ERR_FAILED_OPERATION, CS_ERR_MESSAGE_ERROR, CS_ERR_QUEUE_FULL, CS_ERR_QUEUE_NOT_AVAILABLE,
            CS_ERR_BAD_FLAGS, CS_ERR_TOO_BIG, CS_ERR_NO_SECTIONS, CS_ERR_CONTEXT_NOT_FOUND,
            CS_ERR_TOO_MANY_GROUPS, CS_ERR_SECURITY
        }
        corodefs::corosync_service_types {
            CMAP_SERVICE, CFG_SERVICE, CPG_SERVICE, QUORUM_SERVICE, PLOAD_SERVICE, VOTEQUORUM_SERVICE,
            MON_SERVICE, WD_SERVICE
        }
        cpg::cpg_guarantee_t { CPG_TYPE_UNORDERED, CPG_TYPE_FIFO, CPG_TYPE_AGREED, CPG_TYPE_SAFE }
        cpg::cpg_flow_control_state_t { CPG_FLOW_CONTROL_DISABLED, CPG_FLOW_CONTROL_ENABLED }
        cpg::cpg_reason_t {
            CPG_REASON_UNDEFINED, CPG_REASON_JOIN, CPG_REASON_LEAVE, CPG_REASON_NODEDOWN, CPG_REASON_NODEUP,
            CPG_REASON_PROCDOWN
        }
        cpg::cpg_iteration_type_t { CPG_ITERATION_NAME_ONLY, CPG_ITERATION_ONE_GROUP, CPG_ITERATION_ALL }
        cpg::cpg_model_t { CPG_MODEL_V1 }
        cmap::cmap_value_types_t {
            CMAP_VALUETYPE_INT8, CMAP_VALUETYPE_UINT8, CMAP_VALUETYPE_INT16, CMAP_VALUETYPE_UINT16,
            CMAP_VALUETYPE_INT32, CMAP_VALUETYPE_UINT32, CMAP_VALUETYPE_INT64, CMAP_VALUETYPE_UINT64,
            CMAP_VALUETYPE_FLOAT, CMAP_VALUETYPE_DOUBLE, CMAP_VALUETYPE_STRING, CMAP_VALUETYPE_BINARY
        }
        cmap::cmap_map_t { CMAP_MAP_ICMAP, CMAP_MAP_STATS }
        votequorum_model::votequorum_model_t { VOTEQUORUM_MODEL_V1 }
        quorum::quorum_model_t { QUORUM_MODEL_V0, QUORUM_MODEL_V1 }
        evs::evs_guarantee_t { EVS_TYPE_UNORDERED, EVS_TYPE_FIFO, EVS_TYPE_AGREED, EVS_TYPE_SAFE }
    }
    constants! { layout:
        corotypes::CS_MAX_NAME_LENGTH
        corotypes::CS_TRACK_CURRENT
        corotypes::CS_TRACK_CHANGES
        corotypes::CS_TRACK_CHANGES_ONLY
        cpg::CPG_MAX_NAME_LENGTH
        cpg::CPG_MEMBERS_MAX
        cpg::CPG_MODEL_V1_DELIVER_INITIAL_TOTEM_CONF
        cmap::CMAP_KEYNAME_MAXLEN
        cmap::CMAP_KEYNAME_MINLEN
        cmap::CMAP_TRACK_ADD
        cmap::CMAP_TRACK_DELETE
        cmap::CMAP_TRACK_MODIFY
        cmap::CMAP_TRACK_PREFIX
        quorum::QUORUM_FREE
        quorum::QUORUM_SET
        votequorum::VOTEQUORUM_INFO_TWONODE
        votequorum::VOTEQUORUM_INFO_QUORATE
        votequorum::VOTEQUORUM_INFO_WAIT_FOR_ALL
        votequorum::VOTEQUORUM_INFO_LAST_MAN_STANDING
        votequorum::VOTEQUORUM_INFO_AUTO_TIE_BREAKER
        votequorum::VOTEQUORUM_INFO_ALLOW_DOWNSCALE
        votequorum::VOTEQUORUM_INFO_QDEVICE_REGISTERED
        votequorum::VOTEQUORUM_INFO_QDEVICE_ALIVE
        votequorum::VOTEQUORUM_INFO_QDEVICE_CAST_VOTE
        votequorum::VOTEQUORUM_INFO_QDEVICE_MASTER_WINS
        votequorum_model::VOTEQUORUM_INFO_QDEVICE_HAS_EXTRA_INFO
        votequorum_model::VOTEQUORUM_QDEVICE_EXTRA_NODEINFO_MAXSIZE
        votequorum::VOTEQUORUM_QDEVICE_NODEID
        votequorum::VOTEQUORUM_QDEVICE_MAX_NAME_LEN
        votequorum::VOTEQUORUM_QDEVICE_DEFAULT_TIMEOUT
        votequorum::VOTEQUORUM_QDEVICE_DEFAULT_SYNC_TIMEOUT
        votequorum::VOTEQUORUM_NODESTATE_MEMBER
        votequorum::VOTEQUORUM_NODESTATE_DEAD
        votequorum::VOTEQUORUM_NODESTATE_LEAVING
    }
    layout
}

/// The layouts and constants according to these C headers. Without `include`, the system's headers are used.
fn read_back(include: Option<&Path>, directory: &str, names: &[&str]) -> Layout {
    let text: String = names.iter().map(|name| format!("#include <{directory}/{name}>\n")).collect();
    let mut builder = bindgen::builder()
        .header_contents("all.h", &text)
        .allowlist_item(
            "(CS_|cs_|CPG_|cpg_|EVS_|evs_|CMAP_|cmap_|(VOTE)?QUORUM_|(vote)?quorum_|[A-Z]+_SERVICE|corosync_service).*",
        )
        .allowlist_type("Sa(Ckpt|Clm|Evt|Lck|Msg|Tmr).*")
        .blocklist_type("iovec")
        .layout_tests(true)
        .prepend_enum_name(false)
        .derive_debug(false)
        .formatter(bindgen::Formatter::None);
    if let Some(include) = include {
        builder = builder.clang_arg("-I").clang_arg(include.display().to_string());
        builder = builder.clang_arg("-isystem").clang_arg(c_tests::decoys::include().display().to_string());
    }
    parse_bindings(&builder.generate().expect("libclang reads the headers").to_string())
}

/// Extracts the values from bindgen's output, which states layouts as `["Size of x"][ ... - 12usize]` and constants as
/// `pub const X : t = 12;`.
fn parse_bindings(text: &str) -> Layout {
    let mut layout = Layout::new();
    for part in text.split("[\"").skip(1) {
        let Some((what, rest)) = part.split_once("\"]") else { continue };
        let Some((_, number)) = rest.split_once("- ") else { continue };
        let number = number.split("usize").next().and_then(|digits| digits.trim().parse().ok());
        layout.extend(number.map(|number| (what.to_owned(), number)));
    }
    for part in text.split("pub const ").skip(1) {
        let Some((name, rest)) = part.split_once(':') else { continue };
        let Some(value) = rest.split(';').next().and_then(|item| item.split_once('=')) else { continue };
        let number = value.1.trim().parse();
        layout.extend(number.ok().map(|number| (format!("const {}", name.trim()), number)));
    }
    layout
}

/// Whether a constant has no Rust counterpart, because it is literal text in the headers.
fn is_literal(name: &str) -> bool {
    name.starts_with("const CS_TIME_")
        || ["const CS_FALSE", "const CS_IPC_TIMEOUT_MS", "const CMAP_MAP_DEFAULT"].contains(&name)
}

#[test]
fn the_generated_headers_match_the_rust_types() {
    let names = ["corotypes.h", "corodefs.h", "cpg.h", "evs.h", "cmap.h", "quorum.h", "votequorum.h"];
    let read = read_back(Some(&stage::include()), "corosync", &names);
    let rust = rust_layout();
    for (name, value) in &rust {
        assert_eq!(read.get(name), Some(value), "{name}");
    }
    for name in read.keys().filter(|name| !is_literal(name)) {
        assert!(rust.contains_key(name), "{name} is missing from the lists in this test");
    }
}

#[test]
fn the_sa_forum_headers_match_the_rust_types() {
    let mut rust = Layout::new();
    structs! { rust:
        saais::SaNameT { length, value }
        ckpt::SaCkptCheckpointCreationAttributesT {
            creationFlags, checkpointSize, retentionDuration, maxSections, maxSectionSize, maxSectionIdSize
        }
        ckpt::SaCkptSectionIdT { idLen, id }
        ckpt::SaCkptSectionCreationAttributesT { sectionId, expirationTime }
        ckpt::SaCkptSectionDescriptorT { sectionId, expirationTime, sectionSize, sectionState, lastUpdate }
        ckpt::SaCkptIOVectorElementT { sectionId, dataBuffer, dataSize, dataOffset, readSize }
        ckpt::SaCkptCheckpointDescriptorT { checkpointCreationAttributes, numberOfSections, memoryUsed }
        ckpt::SaCkptCallbacksT { saCkptCheckpointOpenCallback, saCkptCheckpointSynchronizeCallback }
        clm::SaClmNodeAddressT { family, length, value }
        clm::SaClmClusterNodeT { nodeId, nodeAddress, nodeName, member, bootTimestamp, initialViewNumber }
        clm::SaClmClusterNotificationT { clusterNode, clusterChange }
        clm::SaClmClusterNotificationBufferT { viewNumber, numberOfItems, notification }
        clm::SaClmCallbacksT { saClmClusterNodeGetCallback, saClmClusterTrackCallback }
        evt::SaEvtCallbacksT { saEvtChannelOpenCallback, saEvtEventDeliverCallback }
        evt::SaEvtEventPatternT { allocatedSize, patternSize, pattern }
        evt::SaEvtEventPatternArrayT { allocatedNumber, patternsNumber, patterns }
        evt::SaEvtEventFilterT { filterType, filter }
        evt::SaEvtEventFilterArrayT { filtersNumber, filters }
        lck::SaLckCallbacksT {
            saLckResourceOpenCallback, saLckLockGrantCallback, saLckLockWaiterCallback, saLckResourceUnlockCallback
        }
        msg::SaMsgQueueCreationAttributesT { creationFlags, size, retentionTime }
        msg::SaMsgQueueUsageT { queueSize, queueUsed, numberOfMessages }
        msg::SaMsgQueueStatusT { creationFlags, retentionTime, closeTime, saMsgQueueUsage }
        msg::SaMsgQueueGroupMemberT { queueName }
        msg::SaMsgQueueGroupNotificationT { member, change }
        msg::SaMsgQueueGroupNotificationBufferT { numberOfItems, notification, queueGroupPolicy }
        msg::SaMsgMessageT { r#type, version, size, senderName, data, priority }
        msg::SaMsgCallbacksT {
            saMsgQueueOpenCallback, saMsgQueueGroupTrackCallback, saMsgMessageDeliveredCallback,
            saMsgMessageReceivedCallback
        }
        msg::SaMsgQueueThresholdsT { capacityReached, capacityAvailable }
        tmr::SaTmrTimerAttributesT { r#type, initialExpirationTime, timerPeriodDuration }
        tmr::SaTmrCallbacksT { saTmrTimerExpiredCallback }
    }
    let names = ["saCkpt.h", "saClm.h", "saEvt.h", "saLck.h", "saMsg.h", "saTmr.h"];
    let mut read = read_back(Some(&stage::include()), "openais", &names);
    read.retain(|name, _| !name.starts_with("const "));
    assert_eq!(read, rust);
}

#[test]
fn the_headers_of_corosync_match_the_rust_types() {
    if !Path::new("/usr/include/corosync/cpg.h").exists() {
        return corosync::skip_without_corosync("corosync's headers are not installed");
    }
    let names = ["corotypes.h", "corodefs.h", "cpg.h", "cmap.h", "quorum.h", "votequorum.h"];
    let (corosync, rust) = (read_back(None, "corosync", &names), rust_layout());
    let mut compared = 0;
    for (name, value) in corosync.iter().filter(|(name, _)| !is_literal(name)) {
        if let Some(own) = rust.get(name) {
            assert_eq!(own, value, "{name}");
            compared += 1;
        } else {
            panic!("{name} = {value} is missing from the Rust types");
        }
    }
    assert!(compared > 60, "only {compared} values were compared");
}
