//! Prints the quorum status and the member table, in corosync's format or as JSON.

use std::fmt::Write;

use evensong_command::output::quorum as json;
use evensong_command::quorum::{flag, Cluster, Partition, FLAGS};
use evensong_command::{code_name, complain, print, print_json, printable, Failure};
use evensong_proto::votequorum::Info;

use crate::Order;

/// The output options.
#[derive(Clone, Copy)]
pub struct Style {
    /// Addresses instead of names.
    pub addresses: bool,
    /// All addresses of each node.
    pub all: bool,
    /// Show the Qdevice column even if no device is registered.
    pub devices: bool,
    /// Ids in hexadecimal.
    pub hexadecimal: bool,
    /// Order of the nodes.
    pub order: Order,
    /// Print JSON instead of text.
    pub json: bool,
}

/// A member as it is shown.
struct Member {
    node: u32,
    name: String,
    info: Option<Info>,
}

impl Member {
    fn has(&self, flag: u32) -> bool {
        self.info.as_ref().is_some_and(|info| info.flags & flag != 0)
    }
}

/// Prints the quorum status and the members (`-s`).
pub fn all(cluster: &Cluster, partition: &Partition, style: Style) -> Result<(), Failure> {
    let info = match cluster.info(cluster.own) {
        Some(Ok(info)) => info,
        Some(Err(error)) => return Err(Failure::new(format!("Unable to get node info: {}", code_name(error)))),
        // Corosync queries votequorum even without a provider and fails with this error, which is reproduced here.
        None => {
            let text = "Unable to start votequorum status tracking: CS_ERR_BAD_HANDLE\n\
                        No quorum provider is configured: every partition is quorate";
            return Err(Failure::new(text));
        }
    };
    let ring = format!("{}.{:x}", partition.ring.rep.0, partition.ring.seq);
    let flags: Vec<&str> = FLAGS.iter().filter(|(flag, _)| info.flags & flag != 0).map(|(_, word)| *word).collect();
    let listed = list(cluster, partition, style);
    if style.json {
        return print_json(&json::Votes {
            provider: &cluster.provider,
            node: cluster.own,
            ring,
            quorate: partition.quorate,
            expected_votes: info.expected,
            highest_expected: info.highest_expected,
            total_votes: info.total,
            quorum: info.quorum,
            flags,
            members: listed.iter().map(|member| shown(cluster, member)).collect(),
        });
    }
    let ring = json::ring_text(&ring);
    let own = if style.hexadecimal { format!("{:#010x}", cluster.own) } else { cluster.own.to_string() };
    let blocked = if info.flags & flag::QUORATE != 0 { " " } else { "Activity blocked" };
    let text = format!(
        "Quorum information\n------------------\nDate:             {}\nQuorum provider:  {}\nNodes:            {}\n\
         Node ID:          {own}\nRing ID:          {ring}\nQuorate:          {}\n\n\
         Votequorum information\n----------------------\nExpected votes:   {}\nHighest expected: {}\n\
         Total votes:      {}\nQuorum:           {} {blocked}\nFlags:            {}\n",
        chrono::Local::now().format("%a %b %e %H:%M:%S %Y"),
        printable(&cluster.provider),
        partition.members.len(),
        if partition.quorate { "Yes" } else { "No" },
        info.expected,
        info.highest_expected,
        info.total,
        info.quorum,
        flags.iter().map(|word| format!("{word} ")).collect::<String>(),
    );
    print(&(text + &table(cluster, &listed, style)));
    Ok(())
}

/// Prints only the members (`-l`).
pub fn members(cluster: &Cluster, partition: &Partition, style: Style) -> Result<(), Failure> {
    let listed = list(cluster, partition, style);
    if style.json {
        return print_json(&listed.iter().map(|member| shown(cluster, member)).collect::<Vec<_>>());
    }
    print(&table(cluster, &listed, style));
    Ok(())
}

fn shown<'a>(cluster: &Cluster, member: &'a Member) -> json::Member<'a> {
    let device = |info: &Info| json::Device {
        name: String::from_utf8_lossy(&info.device).into_owned(),
        votes: info.device_votes,
        alive: info.flags & flag::DEVICE_ALIVE != 0,
        casts_vote: info.flags & flag::DEVICE_VOTES != 0,
        master_wins: info.flags & flag::DEVICE_WINS != 0,
    };
    let Member { node, name, info } = member;
    json::Member {
        node: *node,
        name,
        local: *node == cluster.own,
        votes: info.as_ref().map(|info| info.votes),
        device: info.as_ref().filter(|info| info.flags & flag::DEVICE != 0).map(device),
    }
}

fn list(cluster: &Cluster, partition: &Partition, style: Style) -> Vec<Member> {
    let member = |node: &u32| {
        let info = cluster.info(*node).and_then(|info| {
            if info.is_err() {
                complain(&format!("Unable to get node {node} info"));
            }
            info.ok()
        });
        Member { node: *node, name: name(cluster, *node, style), info }
    };
    let mut listed: Vec<Member> = partition.members.iter().map(member).collect();
    match style.order {
        Order::A => {}
        Order::N => listed.sort_by(|one, other| one.name.cmp(&other.name)),
        Order::I => listed.sort_by_key(|member| member.node),
    }
    listed
}

/// The text for the Name column: the configured name, or else the host name of the first address. With `-a`, the host
/// names of the other addresses follow. With `-i`, addresses replace all names.
fn name(cluster: &Cluster, node: u32, style: Style) -> String {
    let configured = cluster.name(node).filter(|_| !style.addresses);
    let addresses = cluster.addresses(node).unwrap_or_else(|error| {
        complain(&format!("Unable to get node address for nodeid {node}: {}", code_name(error)));
        Vec::new()
    });
    let address_text = |address: &std::net::IpAddr| match style.addresses {
        true => address.to_string(),
        false => dns_lookup::lookup_addr(address).unwrap_or_else(|_| address.to_string()),
    };
    let max_addresses = if style.all { addresses.len() } else { 1 };
    let rest = addresses.iter().take(max_addresses).skip(usize::from(configured.is_some())).map(address_text);
    configured.map(str::to_owned).into_iter().chain(rest).collect::<Vec<_>>().join(", ")
}

fn table(cluster: &Cluster, listed: &[Member], style: Style) -> String {
    let with_votes = cluster.votes.is_some();
    let any_device = listed.iter().any(|member| member.has(flag::DEVICE));
    let with_devices = with_votes && (any_device || style.devices);
    let id = |node: u32| if style.hexadecimal { format!("{node:#010x} ") } else { format!("{node:>10} ") };
    let mut text = format!("\nMembership information\n----------------------\n{:>10} ", "Nodeid");
    text += if with_votes { "     Votes " } else { "" };
    text += if with_devices { "   Qdevice " } else { "" };
    text += "Name\n";
    for member in listed {
        text += &id(member.node);
        if with_votes {
            let votes = member.info.as_ref().map_or_else(|| "?".to_owned(), |info| info.votes.to_string());
            let _infallible = write!(text, "{votes:>10} ");
        }
        if with_devices {
            let _infallible = write!(text, "{:>10} ", device_state(member));
        }
        let _infallible =
            writeln!(text, "{}{}", printable(&member.name), if member.node == cluster.own { " (local)" } else { "" });
    }
    // The last row is the quorum device, with the node id 0.
    if let Some(info) = listed.first().and_then(|first| first.info.as_ref()).filter(|_| any_device) {
        let votes = listed.iter().any(|member| member.node == cluster.own && member.has(flag::DEVICE_VOTES));
        // A device that does not vote for the local node is shown with 0 votes, so that the column adds up to the
        // total.
        let (counted, left) =
            if votes { (info.device_votes, String::new()) } else { (0, format!(" (votes {})", info.device_votes)) };
        let name = printable(&info.device);
        let _infallible = writeln!(text, "{}{counted:>10}            {name}{left}", id(0));
    }
    text
}

/// The text for the Qdevice column: `NR` (not registered), or the flags `A` (alive), `V` (casts a vote) and `MW`
/// (master wins), each with the prefix `N` if it is not set.
fn device_state(member: &Member) -> String {
    if !member.has(flag::DEVICE) {
        return "NR".to_owned();
    }
    let word = |flag: u32, yes: &'static str, no: &'static str| if member.has(flag) { yes } else { no };
    format!(
        "{},{},{}",
        word(flag::DEVICE_ALIVE, "A", "NA"),
        word(flag::DEVICE_VOTES, "V", "NV"),
        word(flag::DEVICE_WINS, "MW", "NMW")
    )
}
