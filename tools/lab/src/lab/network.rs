//! The network of a lab: a bridge with one veth pair to each node, and the faults that tests inject.
//!
//! A cut is silent: the bridge drops the packets, and the sender gets no error. All cuts change atomically, however
//! busy the machine is, so that no ring forms in an unintended partition. The random loss of `Lab::loss` is an nftables
//! rule on the receiving node. That loss and traffic shaping apply only to link 0.
//!
//! The kernel passes a GSO batch of datagrams through this network as one packet, and drops it as a whole.
//! `Lab::disable_gso` makes it segment each batch first, as a real network would carry it.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use evensong_contract::{Packet, Passage};

use super::node::Node;
use super::place::{self, Place};
use super::switch::{self, PacketSocket, PathLosses, Port, Switch};
use super::{config, Lab, Link};
use crate::process::Program;

/// The initial nftables rules of every node.
const LOSS: &str = "table netdev lab {\n  chain loss { }\n  chain in {\n\
    type filter hook ingress device \"eth0\" priority 0\n    jump loss\n  }\n}\n";
/// The nftables rules of the bridge. The set `cuts` holds the pairs of ports between which packets are dropped.
const CUTS: &str = "table bridge lab {\n  set cuts { type ifname . ifname; }\n  chain paths { }\n  chain between {\n\
    type filter hook forward priority 0\n    iifname . oifname @cuts drop\n    jump paths\n  }\n}\n";

/// The sender, the receiver and the link of a cut. If the link is `None`, all links from the sender to the receiver are
/// cut.
type Cut = (usize, usize, Option<u8>);

/// One bridge per link, in a network namespace of their own.
pub(super) struct Network {
    place: Arc<Place>,
    mtu: u32,
    links: Mutex<BTreeSet<u8>>,
    cuts: Mutex<BTreeSet<Cut>>,
    /// The losses of `Lab::set_path_losses`, for a switch that has replaced the bridges.
    losses: PathLosses,
}

impl Network {
    pub(super) fn new(nodes: &[Node], mtu: u32) -> Result<Network, String> {
        let place = Arc::new(Place::new("wires", place::enter_network)?);
        let network =
            Network { place, mtu, links: Mutex::new([0].into()), cuts: Mutex::default(), losses: Arc::default() };
        network.connect(nodes, 0)?;
        // Load the rules after the ports exist, because rules that are loaded earlier never match.
        network.nft(CUTS)?;
        for node in nodes {
            feed(node.program("nft").args(["-f", "-"]), LOSS)?;
        }
        Ok(network)
    }

    /// Creates a link unless it exists. Cuts between nodes apply to it too.
    pub(super) fn add_link(&self, nodes: &[Node], link: u8) {
        if self.links.lock().expect("the mutex must not be poisoned").insert(link) {
            self.connect(nodes, link).unwrap_or_else(|why| panic!("{why}"));
            self.cut(|_| ());
        }
    }

    fn connect(&self, nodes: &[Node], link: u8) -> Result<(), String> {
        let mtu = self.mtu;
        let mut text =
            format!("link add name bridge{link} type bridge mcast_snooping 0\nlink set bridge{link} mtu {mtu} up\n");
        for node in nodes {
            let (port, pid, mac) = (port(node.number(), link), node.init_pid(), mac(node.number(), link));
            let _written = writeln!(
                text,
                "link add name {port} mtu {mtu} type veth peer name eth{link} mtu {mtu} address {mac} netns {pid}\n\
                 link set {port} master bridge{link} up"
            );
        }
        self.ip(&text)?;
        for node in nodes {
            let (v4, v6) = (config::link_address(node.number(), link), config::link_address_v6(node.number(), link));
            let mut text = format!(
                "link set lo up\naddr add {v4}/24 broadcast + dev eth{link}\naddr add {v6}/64 dev eth{link} nodad\n\
                 link set eth{link} up\n"
            );
            if nodes.len() > 254 {
                text.extend([88, 89].map(|net| format!("route replace 10.{net}.{link}.0/24 dev eth{link}\n")));
            }
            feed(node.program("ip").args(["-batch", "-"]), &text)?;
        }
        Ok(())
    }

    fn links(&self) -> BTreeSet<u8> {
        self.links.lock().expect("the mutex must not be poisoned").clone()
    }

    fn ip(&self, text: &str) -> Result<(), String> {
        feed(Program::new("ip").args(["-batch", "-"]).at(&self.place), text)
    }

    fn nft(&self, text: &str) -> Result<(), String> {
        feed(Program::new("nft").args(["-f", "-"]).at(&self.place), text)
    }

    /// Changes the cuts, all in one step.
    fn cut(&self, change: impl FnOnce(&mut BTreeSet<Cut>)) {
        let mut cuts = self.cuts.lock().expect("the mutex must not be poisoned");
        change(&mut cuts);
        let mut text = "flush set bridge lab cuts\n".to_owned();
        if !cuts.is_empty() {
            let mut list = Vec::new();
            for link in self.links.lock().expect("the mutex must not be poisoned").iter() {
                let cut = cuts.iter().filter(|(.., only)| only.is_none_or(|only| only == *link));
                list.extend(cut.map(|(from, to, _)| format!("{} . {}", port(*from, *link), port(*to, *link))));
            }
            let _written = writeln!(text, "add element bridge lab cuts {{ {} }}", list.join(", "));
        }
        self.nft(&text).unwrap_or_else(|why| panic!("{why}"));
    }
}

/// Runs a program with a text on its standard input.
fn feed(program: Program, text: &str) -> Result<(), String> {
    let mut running = program.spawn();
    running.say(text);
    let done = running.finish();
    match done.code() {
        Some(0) => Ok(()),
        _ => Err(format!("{program:?}\n{text}{}{}", done.stdout, done.stderr)),
    }
}

fn port(number: usize, link: u8) -> String {
    format!("port{number}_{link}")
}

fn ethernet_address(number: usize, link: u8) -> [u8; 6] {
    [2, 0, 0, (number >> 8) as u8, link, number as u8]
}

fn mac(number: usize, link: u8) -> String {
    ethernet_address(number, link).map(|byte| format!("{byte:02x}")).join(":")
}

impl Lab {
    /// Nothing passes between two nodes, either way.
    pub fn cut(&self, one: usize, other: usize) {
        self.network.cut(|cuts| cuts.extend([(one, other, None), (other, one, None)]));
    }

    /// Silently cuts one link of a node, in both directions.
    pub fn cut_link(&self, number: usize, link: u8) {
        let both = |other| [(number, other, Some(link)), (other, number, Some(link))];
        self.network.cut(|cuts| cuts.extend((1..=self.nodes.len()).flat_map(both)));
    }

    /// Nothing that `from` sends reaches `to`.
    pub fn cut_one_way(&self, from: usize, to: usize) {
        self.network.cut(|cuts| _ = cuts.insert((from, to, None)));
    }

    /// Cuts the network into parts: `lab.split(&[&[1], &[2, 3]])`. Cuts within a part are removed, except those of
    /// `cut_link`. Nodes that are not named stay as they are.
    pub fn split(&self, parts: &[&[usize]]) {
        let part_of = |node: usize| parts.iter().position(|part| part.contains(&node));
        let named: Vec<usize> = parts.concat();
        self.network.cut(|cuts| {
            for from in &named {
                for to in &named {
                    if part_of(*from) == part_of(*to) {
                        cuts.remove(&(*from, *to, None));
                    } else {
                        cuts.insert((*from, *to, None));
                    }
                }
            }
        });
    }

    /// Removes all cuts made by `cut`, `cut_link`, `cut_one_way` and `split`.
    pub fn heal(&self) {
        self.network.cut(BTreeSet::clear);
    }

    /// Makes a node lose this percentage of its incoming packets; 0 ends the loss. Every call removes earlier rules in
    /// the chain `loss`, such as those of `drop_above`. Call `disable_gso` first, or whole GSO batches are lost.
    pub fn loss(&self, number: usize, percent: u32) {
        let mut text = "flush chain netdev lab loss\n".to_owned();
        if percent > 0 {
            let _written = writeln!(text, "add rule netdev lab loss numgen random mod 100 < {percent} drop");
        }
        self.rules(number, &text);
    }

    /// Replaces all per-path packet loss in one step. Each entry is a sender, a receiver, a link, and the percentage
    /// of packets lost in that direction. Call `disable_gso` first.
    pub fn set_path_losses(&self, losses: &[(usize, usize, u8, u8)]) {
        *self.network.losses.lock().expect("the mutex must not be poisoned") =
            losses.iter().map(|&(from, to, link, percent)| ((from, to, link), percent)).collect();
        let mut text = "flush chain bridge lab paths\n".to_owned();
        for (from, to, link, percent) in losses {
            let path = format!("ether saddr {} oifname {}", mac(*from, *link), port(*to, *link));
            let chance = if *percent < 100 { format!("numgen random mod 100 < {percent}") } else { String::new() };
            text += &format!("add rule bridge lab paths {path} {chance} drop\n");
        }
        self.network.nft(&text).unwrap_or_else(|why| panic!("{why}"));
    }

    /// Replaces the bridges of the configured links with a switch that asks `route` about each packet. `cut` and
    /// `split` then have no effect; use `set_path_losses` instead.
    ///
    /// `route` gets the time at which the packet was sent, and these times never decrease. Unless `disable_gso` is
    /// called, a packet can be a GSO batch. Its size is then that of all its packets, each with its headers.
    pub fn insert_switch(&self, route: impl FnMut(Packet, Instant) -> Option<Passage> + Send + 'static) -> Switch {
        if !switch::passes_batches() {
            self.disable_gso();
        }
        let (mut ports, mut text) = (Vec::new(), String::new());
        for link in self.network.links() {
            for node in 1..=self.nodes.len() {
                let _written = writeln!(text, "link set {} nomaster", port(node, link));
                ports.push((node, link));
            }
        }
        self.network.ip(&text).unwrap_or_else(|why| panic!("{why}"));
        let open = |(node, link)| {
            let socket = self.network.place.run(move || PacketSocket::open(&port(node, link)));
            let socket = socket.unwrap_or_else(|e| panic!("no packet socket on {}: {e}", port(node, link)));
            Port { node, link, address: ethernet_address(node, link), socket }
        };
        Switch::start(ports.into_iter().map(open).collect(), self.network.losses.clone(), route)
    }

    /// Makes a node silently lose incoming IP packets above this size, as behind a tunnel that sends no ICMP. Call
    /// `disable_gso` first; `loss(number, 0)` ends it.
    pub fn drop_above(&self, number: usize, bytes: u32) {
        self.rules(number, &format!("add rule netdev lab loss meta length gt {bytes} drop\n"));
    }

    /// The cable from a node to the switch of link 0, in that direction, for traffic shaping.
    pub fn uplink(&self, number: usize) -> Link {
        Link { tc: self.node(number).program("tc"), device: "eth0".to_owned() }
    }

    /// The cable from the switch of link 0 to a node, in that direction, for traffic shaping.
    pub fn switch_port(&self, number: usize) -> Link {
        Link { tc: Program::new("tc").at(&self.network.place), device: port(number, 0) }
    }

    /// Adds permanent ARP entries on all links. By default all namespaces together may have only 1024 dynamic entries.
    /// Each node needs one for every peer, so they run out with more than 32 nodes.
    pub fn pin_neighbours(&self) {
        let links = self.network.links();
        let on_link = |peer: usize, link: u8| {
            format!("neigh replace {} lladdr {} dev eth{link}\n", config::link_address(peer, link), mac(peer, link))
        };
        let entry = |peer: usize| links.iter().map(|link| on_link(peer, *link)).collect::<String>();
        for node in &self.nodes {
            let text: String = (1..=self.nodes.len()).filter(|peer| *peer != node.number()).map(entry).collect();
            feed(node.program("ip").args(["-batch", "-"]), &text).unwrap_or_else(|why| panic!("{why}"));
        }
    }

    /// Disables GSO batches on all links, so that each datagram travels as a separate packet.
    pub fn disable_gso(&self) {
        for node in &self.nodes {
            for link in self.network.links() {
                node.shell(&format!("ip link set eth{link} gso_max_segs 1"));
            }
        }
    }

    /// Makes the CPU cost of link 0 resemble that of real hosts, whose cards merge the packets of a flow on arrival
    /// (GRO).
    ///
    /// In a lab, a sender's system call also runs the switch and the receivers' network stacks. After
    /// [`Lab::disable_gso`] they run once for each packet, which takes three times as long as the sender's own work.
    /// After this call, the sender still segments every batch, but its switch port merges the packets again, and the
    /// bridge skips the IP firewall. A loss then hits a whole batch. This call needs ethtool.
    pub fn enable_gro(&self) {
        self.disable_gso();
        let on_switch = |program: Program| _ = program.at(&self.network.place).run().expect_success();
        // The setting exists only if the kernel has br_netfilter.
        on_switch(Program::new("sysctl").args(["-q", "--ignore", "net.bridge.bridge-nf-call-iptables=0"]));
        for node in &self.nodes {
            node.shell("ethtool -K eth0 tso off");
            let features = ["gro", "on", "rx-udp-gro-forwarding", "on"];
            on_switch(Program::new("ethtool").args(["-K", &port(node.number(), 0)]).args(features));
        }
    }

    /// Takes down a node's interface on link 0.
    pub fn unplug(&self, number: usize) {
        self.node(number).shell("ip link set eth0 down");
    }

    /// Brings a node's interface up again, after `unplug`.
    pub fn plug(&self, number: usize) {
        self.node(number).shell("ip link set eth0 up");
    }

    /// Passes commands to `nft` on a node. The chain `loss` of the table `netdev lab` is free for a test's own rules.
    pub fn rules(&self, number: usize, text: &str) {
        feed(self.node(number).program("nft").args(["-f", "-"]), text).unwrap_or_else(|why| panic!("{why}"));
    }
}
