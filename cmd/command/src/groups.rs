//! Lists the CPG groups and their members.

use std::fmt::Write;

use evensong_connection::Session;
use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::{reply, request, IterationKind, Status};

/// A process in a group.
#[derive(Clone, Debug)]
pub struct Member {
    /// The group.
    pub group: GroupName,
    /// The node on which the process runs.
    pub node: NodeId,
    /// The process id on that node.
    pub pid: u32,
}

/// All members of all groups, ordered by group. `session` must be connected to the CPG service. With `NameOnly`, there
/// is one entry per group instead, whose node and pid are 0.
pub fn members(session: &Session, kind: IterationKind) -> Result<Vec<Member>, Status> {
    use request::kind::{CPG_ITERATION_END, CPG_ITERATION_NEXT, CPG_ITERATION_START};
    let library = |_| Status::Library;
    let any = GroupName::new(b"").ok_or(Status::Library)?;
    let begun = session.call(CPG_ITERATION_START, &request::cpg_iteration_start(kind, &any))?;
    let iteration = request::cpg_iteration(reply::decode_iteration(&begun).map_err(library)?);
    let mut members = Vec::new();
    loop {
        match session.call(CPG_ITERATION_NEXT, &iteration) {
            Ok(item) => {
                let (group, node, pid) = reply::decode_iteration_item(&item).map_err(library)?;
                members.push(Member { group, node, pid });
            }
            Err(Status::NoSections) => break,
            Err(error) => return Err(error),
        }
    }
    session.call(CPG_ITERATION_END, &iteration)?;
    Ok(members)
}

/// A group name with backslashes doubled, and all bytes other than printable ASCII escaped as `\xNN`.
pub fn escaped(group: &GroupName) -> String {
    let mut text = String::new();
    for byte in group.bytes() {
        match byte {
            b'\\' => text.push_str("\\\\"),
            b' '..=b'~' => text.push(char::from(*byte)),
            other => {
                let _infallible = write!(text, "\\x{other:02X}");
            }
        }
    }
    text
}
