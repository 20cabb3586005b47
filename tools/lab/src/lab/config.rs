//! The `corosync.conf` of a lab: one file that both evensong and corosync read.

use std::collections::BTreeMap;
use std::fmt::Write;

use crate::dice::Dice;

/// A builder for the file. The defaults are udpu over IPv4, a token timeout of one second, no real-time scheduling
/// (tests share a machine), and all nodes of the lab in the nodelist.
#[derive(Clone, Debug)]
pub struct Config {
    transport: String,
    token_ms: u32,
    realtime: bool,
    ipv6: bool,
    debug: bool,
    totem: String,
    sections: String,
    members: Option<Vec<usize>>,
    ids: Vec<(usize, u32)>,
    votes: BTreeMap<usize, u32>,
    cipher: String,
    hash: String,
    key_seed: u64,
    links: Vec<u8>,
    ipv6_links: Vec<u8>,
    /// Lines of each link's `interface` section.
    interfaces: BTreeMap<u8, String>,
    fast_pings: bool,
}

impl Default for Config {
    fn default() -> Config {
        Config {
            transport: "udpu".to_owned(),
            token_ms: 1000,
            realtime: false,
            ipv6: false,
            debug: false,
            totem: String::new(),
            sections: String::new(),
            members: None,
            ids: Vec::new(),
            votes: BTreeMap::new(),
            cipher: "none".to_owned(),
            hash: "none".to_owned(),
            key_seed: 0,
            links: vec![0],
            ipv6_links: Vec::new(),
            interfaces: BTreeMap::new(),
            fast_pings: false,
        }
    }
}

impl Config {
    /// `udpu`, `udp` or `knet`.
    pub fn transport(mut self, name: &str) -> Config {
        self.transport = name.to_owned();
        self
    }

    /// Whether the transport is `udp`.
    pub(super) fn is_udp(&self) -> bool {
        self.transport == "udp"
    }

    /// Selects knet with a ping every 200 ms, so that links come up quickly whatever the token timeout. The ping
    /// timeout is half the token timeout, and at least 400 ms. Lines from `interface` override both values.
    pub fn knet(mut self) -> Config {
        self.fast_pings = true;
        self.transport("knet")
    }

    /// `crypto_cipher` and `crypto_hash`.
    pub fn crypto(mut self, cipher: &str, hash: &str) -> Config {
        (self.cipher, self.hash) = (cipher.to_owned(), hash.to_owned());
        self
    }

    /// Selects the key. Equal seeds give equal keys.
    pub fn key(mut self, seed: u64) -> Config {
        self.key_seed = seed;
        self
    }

    /// The contents of the key file.
    pub fn authkey(&self) -> Vec<u8> {
        let mut dice = Dice(self.key_seed);
        (0..256).map(|_| dice.below(256) as u8).collect()
    }

    /// Whether the daemons need the key file.
    pub(super) fn has_crypto(&self) -> bool {
        self.hash != "none"
    }

    /// The links of every node. Each has its own switch, and the interface `ethN`.
    pub fn links(mut self, links: &[u8]) -> Config {
        self.links = links.to_vec();
        self
    }

    /// The configured links.
    pub fn link_numbers(&self) -> &[u8] {
        &self.links
    }

    /// IPv6 addresses on one link.
    pub fn link_ipv6(mut self, link: u8) -> Config {
        self.ipv6_links.push(link);
        self
    }

    /// One more line in a link's `interface` section.
    pub fn interface(mut self, link: u8, line: &str) -> Config {
        let _written = writeln!(self.interfaces.entry(link).or_default(), "    {line}");
        self
    }

    fn interface_section(&self, link: u8) -> Option<String> {
        let mut lines = self.interfaces.get(&link).cloned().unwrap_or_default();
        if self.fast_pings {
            for (key, value) in [("knet_ping_interval", 200), ("knet_ping_timeout", (self.token_ms / 2).max(400))] {
                if !lines.contains(key) {
                    let _written = writeln!(lines, "    {key}: {value}");
                }
            }
        }
        (!lines.is_empty()).then(|| format!("  interface {{\n    linknumber: {link}\n{lines}  }}\n"))
    }

    /// The token timeout, from which the other timeouts are derived.
    pub fn token(mut self, milliseconds: u32) -> Config {
        self.token_ms = milliseconds;
        self
    }

    /// Short timeouts: a failed node is detected within half a second. On a busy machine, they occasionally cause a
    /// needless membership change.
    pub fn short_timeouts(self) -> Config {
        self.token(250).totem("token_coefficient: 0")
    }

    /// Enables real-time scheduling, which is the default of both daemons.
    pub fn realtime(mut self) -> Config {
        self.realtime = true;
        self
    }

    /// Uses IPv6 addresses in the nodelist.
    pub fn ipv6(mut self) -> Config {
        self.ipv6 = true;
        self
    }

    /// Enables debug logging.
    pub fn debug(mut self) -> Config {
        self.debug = true;
        self
    }

    /// One more line in `totem { }`.
    pub fn totem(mut self, line: &str) -> Config {
        let _written = writeln!(self.totem, "  {line}");
        self
    }

    /// Adds a section. Each setting needs its own line: `"quorum {\n  provider: …\n}"`.
    pub fn section(mut self, text: &str) -> Config {
        let _written = writeln!(self.sections, "{text}");
        self
    }

    /// Only these nodes are in the nodelist.
    pub fn members(mut self, numbers: &[usize]) -> Config {
        self.members = Some(numbers.to_vec());
        self
    }

    /// Sets the node id of a node. The default id is the node's number.
    pub fn id(mut self, number: usize, id: u32) -> Config {
        self.ids.push((number, id));
        self
    }

    /// `quorum_votes` of a node.
    pub fn votes(mut self, number: usize, votes: u32) -> Config {
        self.votes.insert(number, votes);
        self
    }

    /// The id of a node.
    pub fn id_of(&self, number: usize) -> u32 {
        self.ids.iter().rfind(|(of, _)| *of == number).map_or(number as u32, |(_, id)| *id)
    }

    /// The file, for a lab of that many nodes.
    pub fn text(&self, nodes: usize) -> String {
        let Config { transport, token_ms, totem, sections, cipher, hash, .. } = self;
        let interfaces: String = self.links.iter().filter_map(|link| self.interface_section(*link)).collect();
        let realtime = if self.realtime { "yes" } else { "no" };
        let debug = if self.debug { "on" } else { "off" };
        let mut text = format!(
            "totem {{\n  version: 2\n  cluster_name: lab\n  transport: {transport}\n  token: {token_ms}\n\
             \x20 crypto_cipher: {cipher}\n  crypto_hash: {hash}\n{totem}{interfaces}}}\n\
             system {{\n  sched_rr: {realtime}\n}}\n\
             logging {{\n  to_stderr: yes\n  to_logfile: no\n  to_syslog: no\n  timestamp: hires\n  debug: {debug}\n}}\n\
             {sections}nodelist {{\n"
        );
        let members = self.members.clone().unwrap_or_else(|| (1..=nodes).collect());
        for number in members {
            text += "  node {\n";
            for link in &self.links {
                let address = if self.ipv6 || self.ipv6_links.contains(link) { link_address_v6 } else { link_address };
                let _written = writeln!(text, "    ring{link}_addr: {}", address(number, *link));
            }
            text.extend(self.votes.get(&number).map(|votes| format!("    quorum_votes: {votes}\n")));
            let _written = writeln!(text, "    name: node{number}\n    nodeid: {}\n  }}", self.id_of(number));
        }
        text + "}\n"
    }
}

/// The IPv4 address of a node on link 0.
pub fn address(number: usize) -> String {
    link_address(number, 0)
}

/// The IPv6 address of a node on link 0.
pub fn address_v6(number: usize) -> String {
    link_address_v6(number, 0)
}

/// The IPv4 address of a node on a link.
pub fn link_address(number: usize, link: u8) -> String {
    match number {
        ..=254 => format!("10.88.{link}.{number}"),
        _ => format!("10.89.{link}.{}", number - 254),
    }
}

/// The IPv6 address of a node on a link.
pub fn link_address_v6(number: usize, link: u8) -> String {
    std::net::Ipv6Addr::new(0xfd88, link.into(), 0, 0, 0, 0, 0, number as u16).to_string()
}
