//! `corosync-cpgtool`: lists the process groups and their members. The options, output and exit statuses are those of
//! corosync 3.1.7, except that `--json` is added.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::process::ExitCode;

use clap::Parser;
use evensong_command::groups::{self, escaped, Member};
use evensong_command::output::status::Process;
use evensong_command::output::Group;
use evensong_command::{print_json, Failure, Operands, Service, Session};
use evensong_proto::cfg::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::ids::{GroupName, NodeId};
use evensong_proto::IterationKind;

/// List process groups and their members
#[derive(Parser)]
#[command(name = "corosync-cpgtool", args_override_self = true)]
struct Arguments {
    /// Separate fields with this character
    #[arg(short, value_name = "DELIMITER")]
    delimiter: Option<String>,
    /// Do not escape unprintable bytes in group names
    #[arg(short)]
    exact: bool,
    /// Print group names only
    #[arg(short)]
    names: bool,
    /// Print JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    operands: Operands,
}

fn main() -> ExitCode {
    evensong_command::main(run)
}

fn run(arguments: Arguments) -> Result<u8, Failure> {
    arguments.operands.ignore();
    let open = |service, what: &str| {
        Session::open_command(service).map_err(|error| {
            Failure::connect(&format!("Could not initialize {what} API error {}", error.code()), error)
        })
    };
    let groups = open(Service::Cpg, "corosync cpg")?;
    let nodes = open(Service::Cfg, "corosync configuration")?;
    let kind = if arguments.names { IterationKind::NameOnly } else { IterationKind::All };
    let members = groups::members(&groups, kind)
        .map_err(|error| Failure::new(format!("cpg iteration error {}", error.code())))?;
    if arguments.json {
        print_json(&by_group(&members, arguments.names))?;
        return Ok(0);
    }
    let delimiter = arguments.delimiter.and_then(|text| text.bytes().next());
    let shown = |group: &GroupName| if arguments.exact { group.bytes().to_vec() } else { escaped(group).into_bytes() };
    let text = match (arguments.names, delimiter) {
        (true, delimiter) => names(&members, delimiter, shown),
        (false, Some(delimiter)) => fields(&members, delimiter, shown),
        (false, None) => table(&members, &nodes, shown),
    };
    // Group names need not be UTF-8, so this writes bytes. Errors are ignored, because the reader may have closed the
    // pipe.
    let _ignored = std::io::stdout().write_all(&text);
    Ok(0)
}

/// The groups for `--json`. If `names` is set (`-n`), their members are omitted.
fn by_group(members: &[Member], names: bool) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for run in members.chunk_by(|a, b| a.group == b.group) {
        let processes = run.iter().filter(|_| !names).map(|member| Process { node: member.node.0, pid: member.pid });
        groups.push(Group { group: escaped(&run[0].group), members: processes.collect() });
    }
    groups
}

fn names(members: &[Member], delimiter: Option<u8>, shown: impl Fn(&GroupName) -> Vec<u8>) -> Vec<u8> {
    let mut text = Vec::new();
    for member in members {
        text.extend(shown(&member.group));
        text.push(delimiter.unwrap_or(b'\n'));
    }
    text.extend(delimiter.map(|_| b'\n'));
    text
}

fn fields(members: &[Member], delimiter: u8, shown: impl Fn(&GroupName) -> Vec<u8>) -> Vec<u8> {
    let line = |fields: [&[u8]; 3]| [&fields.join(&delimiter)[..], b"\n"].concat();
    let mut text = line([b"GRP_NAME", b"PID", b"NODEID"]);
    for Member { group, node, pid } in members {
        text.extend(line([&shown(group), pid.to_string().as_bytes(), node.0.to_string().as_bytes()]));
    }
    text
}

/// The default output. `nodes` is the connection to the CFG service, which supplies the nodes' addresses.
fn table(members: &[Member], nodes: &Session, shown: impl Fn(&GroupName) -> Vec<u8>) -> Vec<u8> {
    let mut text = format!("Group Name\t{:>10}\t{:>10}\n", "PID", "Node ID").into_bytes();
    let mut known = BTreeMap::new();
    for run in members.chunk_by(|a, b| a.group == b.group) {
        text.extend(shown(&run[0].group));
        text.push(b'\n');
        for Member { node, pid, .. } in run {
            let addresses = known.entry(*node).or_insert_with(|| addresses(nodes, *node));
            text.extend(format!("\t\t{pid:>10}\t{:>10} ({addresses})\n", node.0).into_bytes());
        }
    }
    text
}

/// The addresses of a node; empty if they are unknown.
fn addresses(nodes: &Session, node: NodeId) -> String {
    match nodes.ask(Request::Addresses { node }) {
        Ok(Some(ControlAnswer::Cfg(Answer::Addresses { addresses }))) => {
            addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ")
        }
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(group: &[u8], pid: u32) -> Member {
        Member { group: GroupName::new(group).expect("the name fits"), node: NodeId(7), pid }
    }

    #[test]
    fn names_are_escaped_and_delimited() {
        let members = [member(b"a\\b\0", 1), member("é".as_bytes(), 2)];
        let exact = |group: &GroupName| group.bytes().to_vec();
        assert_eq!(names(&members[..1], None, |group| escaped(group).into_bytes()), b"a\\\\b\\x00\n");
        assert_eq!(names(&members, Some(b':'), exact), "a\\b\0:é:\n".as_bytes());
        assert_eq!(fields(&members[..1], b'|', |_| b"x".to_vec()), b"GRP_NAME|PID|NODEID\nx|1|7\n");
    }
}
