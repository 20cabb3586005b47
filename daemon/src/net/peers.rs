//! The addresses of the nodes on one link.
//!
//! The configuration file and the resolver offer candidate addresses, and [`AddressBook`] chooses among them. The local
//! and the remote address of a working link never change, because switching to a wrong address from `/etc/hosts` would
//! expel a member. Callers pass the peers with a working link as `working`.
//!
//! A name may be outdated when the daemon starts, so a link follows its names until it first works. After that, only a
//! reload moves it, and only while it is down.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_core::output::LogLevel;
use evensong_proto::ids::NodeId;

use crate::net::names::{Answer, Answers, Occasion};
use crate::net::plan::{IpVersion, NetConfig, Peer};
use crate::net::port::socket_address;
use crate::net::port::Destination;
use crate::net::reports::Reports;

/// A node of the nodelist: the local node or a peer.
#[derive(Debug)]
pub struct Listed {
    /// Its id; 0 for the local node, and for a peer whose id has not been discovered yet.
    pub node: NodeId,
    /// Its address or name.
    pub host: String,
    /// Its address, once known.
    pub address: Option<IpAddr>,
    /// Where its frames go: its address and the link's port, as of the last call of `set_destinations`.
    pub to: Option<Destination>,
    /// The last lookup error, kept so that it is logged only once.
    lookup_error: String,
    /// The addresses to choose from; empty until a name is resolved.
    offered: Vec<IpAddr>,
    /// Whether it was reported that its address family differs from the local one.
    mismatched: bool,
    /// Whether the link to it has worked since the daemon started. For the local node, the link to any peer counts.
    has_worked: bool,
}

impl Listed {
    /// Returns true if an address is known for this node, and also if a lookup of its name has failed.
    fn is_answered(&self) -> bool {
        self.address.is_some() || !self.offered.is_empty() || !self.lookup_error.is_empty()
    }

    /// Records a lookup. A failed one leaves the addresses as they are.
    fn record(&mut self, answer: &Result<Vec<IpAddr>, String>, version: IpVersion, reports: &mut Reports) {
        let why = match answer {
            Ok(found) if version.choose(found).is_some() => {
                self.offered = found.iter().copied().filter(|address| version.choose(&[*address]).is_some()).collect();
                return self.lookup_error.clear();
            }
            Ok(_) => "no address matches totem.ip_version",
            Err(why) => why,
        };
        if why != self.lookup_error {
            reports.log(LogLevel::Warning, format!("Cannot resolve {}: {why}", self.host));
            why.clone_into(&mut self.lookup_error);
        }
    }

    /// Records a lookup that no operator has requested, for a name that has an address. Loopback addresses and those that
    /// are `taken` by other nodes are ignored: they are the typical results of a wrong `/etc/hosts` or of a wildcard.
    fn follow(&mut self, found: &[IpAddr], taken: &[IpAddr], version: IpVersion) {
        let is_free =
            |address: &IpAddr| !address.is_loopback() && !address.is_unspecified() && !taken.contains(address);
        let is_usable = |address: &IpAddr| {
            Some(*address) == self.address || is_free(address) && version.choose(&[*address]).is_some()
        };
        let usable: Vec<IpAddr> = found.iter().copied().filter(is_usable).collect();
        if !usable.is_empty() {
            self.offered = usable;
        }
    }

    /// Keeps the address in use. If it is no longer among the candidates, logs a warning and makes it the only
    /// candidate.
    fn pin(&mut self, version: IpVersion, reports: &mut Reports) {
        let (Some(used), Some(other)) = (self.address, version.choose(&self.offered)) else { return };
        if self.offered.contains(&used) {
            return;
        }
        let (node, remedy) = match self.node {
            NodeId(0) => ("this node".to_owned(), "restart the daemon"),
            NodeId(id) => (format!("node {id}"), "stop that node and reload"),
        };
        let source = match self.host.parse::<IpAddr>() {
            Ok(_) => "the nodelist now has".to_owned(),
            Err(_) => format!("{} now resolves to", self.host),
        };
        let text = format!(
            "Keeping the address {used} of {node}, whose link works, although {source} {other}. \
             Correct the entry before the next restart, or {remedy} to use the new address"
        );
        reports.log(LogLevel::Warning, text);
        self.offered = vec![used];
    }

    /// The best candidate, if possible in the address family of `like`. The address in use wins if it is among those
    /// candidates, because a name server may return another order each time.
    fn choose(&self, like: Option<IpAddr>, version: IpVersion) -> Option<IpAddr> {
        let fitting: Vec<IpAddr> = like.into_iter().flat_map(|like| self.offered_like(like)).collect();
        let offered = if fitting.is_empty() { &self.offered } else { &fitting };
        self.address.filter(|used| offered.contains(used)).or_else(|| version.choose(offered))
    }

    fn offered_like(&self, like: IpAddr) -> impl Iterator<Item = IpAddr> + '_ {
        self.offered.iter().copied().filter(move |address| address.is_ipv4() == like.is_ipv4())
    }

    /// Starts to use `address`. Returns whether it differs from the previous one.
    fn adopt(&mut self, address: IpAddr, reports: &mut Reports) -> bool {
        let changed = self.address.replace(address) != Some(address);
        if changed {
            reports.log(LogLevel::Notice, format!("Resolved {} to {address}", self.host));
        }
        changed
    }
}

/// The addresses of the local node and of all peers on one link.
#[derive(Debug)]
pub struct AddressBook {
    own: Listed,
    /// The loopback address to which the local node's name resolves, if it has no other address. It is used only if the
    /// peers are on this host too.
    own_loopback: Option<IpAddr>,
    list: Vec<Listed>,
    ip_version: IpVersion,
}

impl AddressBook {
    /// Starts with the literal addresses of `config`; host names stay unresolved until [`AddressBook::found`].
    pub fn new(config: &NetConfig) -> AddressBook {
        AddressBook::of_link(&config.own, &config.peers, config.ip_version)
    }

    /// Like [`AddressBook::new`], for one knet link.
    pub fn of_link(own: &str, peers: &[Peer], ip_version: IpVersion) -> AddressBook {
        let listed = |node: NodeId, host: &str| Listed {
            node,
            host: host.to_owned(),
            address: host.parse().ok(),
            to: None,
            lookup_error: String::new(),
            offered: host.parse().into_iter().collect(),
            mismatched: false,
            has_worked: false,
        };
        AddressBook {
            own: listed(NodeId(0), own),
            own_loopback: None,
            list: peers.iter().map(|peer| listed(peer.node, &peer.host)).collect(),
            ip_version,
        }
    }

    /// After a reload, copies into `new` the addresses of working links and of names that are already resolved.
    pub fn carried_over(&self, mut new: AddressBook, working: &[NodeId], reports: &mut Reports) -> AddressBook {
        for listed in new.list.iter_mut().chain([&mut new.own]) {
            let known = self.list.iter().chain([&self.own]).find(|known| known.host == listed.host);
            if let Some(known) = known.filter(|_| listed.address.is_none()) {
                listed.address = known.address;
                listed.offered.clone_from(&known.offered);
            }
        }
        for old in self.list.iter().filter(|old| working.contains(&old.node)) {
            if let Some(peer) = new.list.iter_mut().find(|peer| peer.node == old.node) {
                peer.address = old.address.or(peer.address);
            }
        }
        for old in self.list.iter().filter(|old| old.has_worked) {
            let is_same = |peer: &&mut Listed| peer.host == old.host || peer.node == old.node && old.node != NodeId(0);
            new.list.iter_mut().filter(is_same).for_each(|peer| peer.has_worked = true);
        }
        new.own.has_worked = self.own.has_worked;
        working.iter().for_each(|node| new.mark_working(*node));
        if !working.is_empty() {
            new.own.address = self.own.address.or(new.own.address);
        }
        new.choose_addresses(working, reports);
        new
    }

    /// The address of this node.
    pub fn own(&self) -> Option<IpAddr> {
        self.own.address
    }

    /// Why this node has no address: the lookup of its name failed, or gave only a loopback address. The loopback case
    /// counts only once a peer has an address or a failed lookup. Returns `None` if this node has an address, or if
    /// neither reason applies yet.
    pub fn own_fault(&self) -> Option<String> {
        let Listed { host, address: None, lookup_error, .. } = &self.own else { return None };
        match self.own_loopback {
            Some(own) => {
                self.list.iter().any(Listed::is_answered).then(|| {
                    format!("{host} resolves only to the loopback address {own}, which other hosts cannot reach")
                })
            }
            None => (!lookup_error.is_empty())
                .then(|| format!("Cannot resolve the local node's name {host}: {lookup_error}")),
        }
    }

    /// Whether one of the other nodes has the address.
    pub fn has(&self, address: IpAddr) -> bool {
        self.list.iter().any(|peer| peer.address == Some(address))
    }

    /// The other nodes.
    pub fn list(&self) -> &[Listed] {
        &self.list
    }

    /// The peer with this id.
    pub fn get(&self, node: NodeId) -> Option<&Listed> {
        self.list.iter().find(|peer| peer.node == node)
    }

    /// Replaces the peers with discovered nodes.
    pub fn replace(&mut self, nodes: &BTreeMap<NodeId, IpAddr>) {
        let peers: Vec<Peer> =
            nodes.iter().map(|(node, address)| Peer { node: *node, host: address.to_string() }).collect();
        self.list = AddressBook::of_link(&self.own.host, &peers, self.ip_version).list;
    }

    /// Gives each peer the id that was discovered at its address, or 0.
    pub fn identify(&mut self, nodes: &BTreeMap<NodeId, IpAddr>) {
        for peer in &mut self.list {
            peer.node =
                nodes.iter().find(|(_, address)| peer.address == Some(**address)).map_or(NodeId(0), |(node, _)| *node);
        }
    }

    /// Sets each peer's destination to its address with `port`. `index` is the interface for link-local addresses.
    pub fn set_destinations(&mut self, port: u16, index: u32) {
        for peer in &mut self.list {
            peer.to = peer.address.map(|address| Destination::new(socket_address(address, port, index)));
        }
    }

    /// Records that the link to the peer `node` works.
    pub fn mark_working(&mut self, node: NodeId) {
        self.own.has_worked = true;
        self.list.iter_mut().filter(|peer| peer.node == node).for_each(|peer| peer.has_worked = true);
    }

    /// The host names to resolve on this occasion.
    pub fn names(&self, occasion: Occasion) -> impl Iterator<Item = &str> {
        // Without peers, a link never works, and its local name would be looked up forever.
        let follows = |listed: &Listed| !listed.has_worked && !self.list.is_empty();
        let is_due = move |listed: &&Listed| occasion == Occasion::Load || listed.address.is_none() || follows(listed);
        let hosts = self.list.iter().chain([&self.own]).filter(is_due).map(|listed| listed.host.as_str());
        hosts.filter(|host| host.parse::<IpAddr>().is_err())
    }

    /// The addresses that the nodes use.
    pub fn taken(&self) -> impl Iterator<Item = IpAddr> + '_ {
        self.list.iter().chain([&self.own]).filter_map(|listed| listed.address)
    }

    /// Records the resolver's answers, and chooses the addresses again. `taken` has the addresses of all nodes on all
    /// links. Returns whether an address changed.
    pub fn found(
        &mut self,
        answers: &Answers,
        working: &[NodeId],
        taken: &mut Vec<IpAddr>,
        reports: &mut Reports,
    ) -> bool {
        let peers = self.list.iter_mut().map(|peer| (working.contains(&peer.node), peer));
        for (works, listed) in peers.chain([(!working.is_empty(), &mut self.own)]) {
            let Some(Answer { occasion, found }) = answers.get(&listed.host) else { continue };
            if *occasion == Occasion::Load || listed.address.is_none() {
                listed.record(found, self.ip_version, reports);
            } else if !works && !listed.has_worked {
                listed.follow(found.as_deref().unwrap_or_default(), taken, self.ip_version);
            }
            // Two names must not move to the same address at once.
            taken.extend(&listed.offered);
        }
        self.choose_addresses(working, reports)
    }

    /// Chooses all addresses. Returns whether one changed.
    fn choose_addresses(&mut self, working: &[NodeId], reports: &mut Reports) -> bool {
        let (version, mut changed) = (self.ip_version, false);
        if !working.is_empty() && self.own.address.is_some() {
            self.own.pin(version, reports);
        } else if let Some(own) = self.choose_own() {
            match own.is_loopback() {
                true => self.own_loopback = Some(own),
                false => changed = self.own.adopt(own, reports),
            }
        }
        for peer in &mut self.list {
            if working.contains(&peer.node) && peer.address.is_some() {
                peer.pin(version, reports);
            } else if let Some(address) = peer.choose(self.own.address, version) {
                changed |= peer.adopt(address, reports);
            }
        }
        changed |= self.fall_back_to_loopback(reports);
        self.report_mismatches(reports);
        changed
    }

    /// Chooses the local address. That is the one that `ip_version` prefers, unless all peers' lookups have finished
    /// and no peer has an address in the family of the preferred one. Then a non-loopback address in a peer's family
    /// wins, if there is one.
    fn choose_own(&self) -> Option<IpAddr> {
        let preferred = self.own.choose(None, self.ip_version)?;
        let is_shared = |own: IpAddr| self.list.iter().any(|peer| peer.offered_like(own).next().is_some());
        if is_shared(preferred) || !self.list.iter().all(Listed::is_answered) {
            return Some(preferred);
        }
        let shared: Vec<IpAddr> = self.own.offered.iter().copied().filter(|own| is_shared(*own)).collect();
        self.ip_version.choose(&shared).filter(|own| !own.is_loopback()).or(Some(preferred))
    }

    fn fall_back_to_loopback(&mut self, reports: &mut Reports) -> bool {
        let mut peers = self.list.iter().filter_map(|peer| peer.address).peekable();
        let is_one_host = peers.peek().is_some() && peers.all(|address| address.is_loopback());
        let own = self.own_loopback.filter(|_| is_one_host && self.own.address.is_none());
        own.is_some_and(|own| self.own.adopt(own, reports))
    }

    fn report_mismatches(&mut self, reports: &mut Reports) {
        let Some(own) = self.own.address.filter(|_| self.list.iter().all(Listed::is_answered)) else { return };
        for peer in &mut self.list {
            let other = peer.address.filter(|address| address.is_ipv4() != own.is_ipv4());
            if let Some(other) = other.filter(|_| !peer.mismatched) {
                let text = format!(
                    "Cannot reach {} ({other}) from {} ({own}): they mix IPv4 and IPv6 on one link. \
                     Give all names an address of one family, and select it with totem.ip_version",
                    peer.host, self.own.host
                );
                reports.log(LogLevel::Error, text);
            }
            peer.mismatched = other.is_some();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::udp::tests::config;
    use crate::net::Event;

    const PEER: &[NodeId] = &[NodeId(2)];

    fn log(mut reports: Reports) -> String {
        let text = |event| if let Event::Log(line) = event { line.text + "\n" } else { String::new() };
        std::iter::from_fn(|| reports.pop()).map(text).collect()
    }

    /// Answers one lookup, and returns the log. An empty `addresses` stands for a failed lookup.
    fn answer_on(
        occasion: Occasion,
        peers: &mut AddressBook,
        name: &str,
        addresses: &str,
        working: &[NodeId],
    ) -> String {
        let found = addresses.split(' ').map(str::parse).collect::<Result<_, _>>().map_err(|_| "unknown".to_owned());
        let (mut reports, mut taken) = (Reports::default(), peers.taken().collect());
        peers.found(&Answers::from([(name.to_owned(), Answer { occasion, found })]), working, &mut taken, &mut reports);
        log(reports)
    }

    fn answer(peers: &mut AddressBook, name: &str, addresses: &str, working: &[NodeId]) -> String {
        answer_on(Occasion::Load, peers, name, addresses, working)
    }

    /// The addresses in use, the local one first.
    fn used(peers: &AddressBook) -> String {
        let text = |listed: &Listed| listed.address.map_or("-".to_owned(), |address| address.to_string());
        [&peers.own].into_iter().chain(&peers.list).map(text).collect::<Vec<_>>().join(" ")
    }

    fn resolved(own: &str, peer: &str) -> AddressBook {
        let mut peers = AddressBook::new(&config("a", &["b"], 5405));
        answer(&mut peers, "a", own, &[]);
        answer(&mut peers, "b", peer, &[]);
        peers
    }

    #[test]
    fn a_local_name_falls_back_to_loopback_only_among_loopback_peers() {
        let answer = |peers: &mut AddressBook, name: &str, address: &str| {
            answer(peers, name, address, &[]);
            (peers.own(), peers.own_fault().is_some())
        };
        let [mut local, mut remote] = [(); 2].map(|()| AddressBook::new(&config("a", &["b"], 5405)));
        assert_eq!(answer(&mut local, "a", "127.0.1.1"), (None, false));
        assert_eq!(answer(&mut local, "b", "127.0.1.2"), (Some([127, 0, 1, 1].into()), false));
        assert_eq!(answer(&mut remote, "b", "10.0.0.2"), (None, false));
        assert_eq!(answer(&mut remote, "a", "127.0.1.1"), (None, true));
        for address in ["10.0.0.1", "127.0.1.1"] {
            assert_eq!(answer(&mut remote, "a", address), (Some([10, 0, 0, 1].into()), false));
        }
    }

    #[test]
    fn names_get_their_addresses() {
        let mut peers = AddressBook::new(&config("10.0.0.1", &["10.0.0.2", "b"], 5405));
        peers.mark_working(NodeId(3));
        assert_eq!(peers.names(Occasion::Load).collect::<Vec<_>>(), ["b"]);
        for (found, logged, address) in [
            ("", "Cannot resolve b: unknown\n", "-"),
            ("", "", "-"),
            ("10.0.0.3", "Resolved b to 10.0.0.3\n", "10.0.0.3"),
            ("", "Cannot resolve b: unknown\n", "10.0.0.3"),
            ("192.168.0.3 10.0.0.3", "", "10.0.0.3"),
            ("192.168.0.3", "Resolved b to 192.168.0.3\n", "192.168.0.3"),
        ] {
            assert_eq!(answer(&mut peers, "b", found, PEER), logged);
            assert_eq!(used(&peers), format!("10.0.0.1 10.0.0.2 {address}"));
            assert_eq!(peers.names(Occasion::Retry).count(), usize::from(address == "-"));
        }
    }

    #[test]
    fn a_link_that_has_never_worked_follows_its_names_to_free_addresses() {
        let mut peers = resolved("10.0.0.1", "127.0.1.1 10.0.0.2");
        for (name, found, expected) in [
            ("b", "127.0.1.1", "10.0.0.1 10.0.0.2"),
            ("b", "0.0.0.0", "10.0.0.1 10.0.0.2"),
            ("b", "10.0.0.1", "10.0.0.1 10.0.0.2"),
            ("a", "10.0.0.2", "10.0.0.1 10.0.0.2"),
            ("b", "", "10.0.0.1 10.0.0.2"),
            ("b", "10.0.0.9 10.0.0.2", "10.0.0.1 10.0.0.2"),
            ("b", "10.0.0.1 10.0.0.3", "10.0.0.1 10.0.0.3"),
            ("a", "10.0.0.2", "10.0.0.2 10.0.0.3"),
        ] {
            answer_on(Occasion::Retry, &mut peers, name, found, &[]);
            assert_eq!(used(&peers), expected, "{name} {found}");
            assert_eq!(peers.names(Occasion::Retry).count(), 2);
        }
    }

    #[test]
    fn only_a_reload_moves_a_link_that_has_worked() {
        let mut old = resolved("10.0.0.1", "10.0.0.2");
        old.mark_working(PEER[0]);
        let mut peers = old.carried_over(AddressBook::new(&config("a", &["b"], 5405)), &[], &mut Reports::default());
        assert_eq!(peers.names(Occasion::Retry).count(), 0);
        for (occasion, expected) in [(Occasion::Retry, "10.0.0.1 10.0.0.2"), (Occasion::Load, "10.0.1.1 10.0.1.2")] {
            answer_on(occasion, &mut peers, "a", "10.0.1.1", &[]);
            answer_on(occasion, &mut peers, "b", "10.0.1.2", &[]);
            assert_eq!(used(&peers), expected);
        }
    }

    #[test]
    fn a_lookup_changes_addresses_only_on_a_link_that_does_not_work() {
        for (name, old, moved) in [("a", "10.0.0.1", "10.0.1.9 10.0.0.2"), ("b", "10.0.0.2", "10.0.0.1 10.0.1.9")] {
            let mut peers = resolved("10.0.0.1", "10.0.0.2");
            let log = answer(&mut peers, name, "10.0.1.9", PEER);
            assert!(log.contains(old) && log.contains(&format!("{name} now resolves to 10.0.1.9")), "{log}");
            // When the link later fails, the refused address must not be applied until the name is resolved again.
            answer(&mut peers, "other", "", &[]);
            assert_eq!(used(&peers), "10.0.0.1 10.0.0.2");
            answer(&mut peers, name, "10.0.1.9", &[]);
            assert_eq!(used(&peers), moved);
        }
    }

    #[test]
    fn a_reload_changes_addresses_only_on_a_link_that_does_not_work() {
        let old = resolved("10.0.0.1", "10.0.0.2");
        // `idle` lists the addresses that are expected if the link does not work.
        for (own, peer, warnings, idle) in [
            ("a.example", "b.example", 0, "- -"),
            ("10.0.0.1", "10.0.0.2", 0, "10.0.0.1 10.0.0.2"),
            ("10.0.1.1", "10.0.1.2", 2, "10.0.1.1 10.0.1.2"),
        ] {
            let (new, mut reports) = (|| AddressBook::new(&config(own, &[peer], 5405)), Reports::default());
            assert_eq!(used(&old.carried_over(new(), PEER, &mut reports)), "10.0.0.1 10.0.0.2");
            assert_eq!(used(&old.carried_over(new(), &[], &mut reports)), idle);
            assert_eq!(log(reports).matches("Keeping the address").count(), warnings);
        }
    }

    #[test]
    fn a_link_uses_a_shared_family_or_reports_the_mismatch() {
        for (own, peer, expected, errors) in [
            ("10.0.0.1 fd00::1", "10.0.0.2", "10.0.0.1 10.0.0.2", 0),
            ("10.0.0.1", "10.0.0.2 fd00::2", "10.0.0.1 10.0.0.2", 0),
            ("10.0.0.1 fd00::1", "10.0.0.2 fd00::2", "fd00::1 fd00::2", 0),
            ("127.0.1.1 fd00::1", "10.0.0.2", "fd00::1 10.0.0.2", 1),
        ] {
            for order in [[("a", own), ("b", peer)], [("b", peer), ("a", own)]] {
                let (mut peers, mut log) = (AddressBook::new(&config("a", &["b"], 5405)), String::new());
                order.iter().chain(&order).for_each(|(name, found)| log += &answer(&mut peers, name, found, &[]));
                assert_eq!((used(&peers).as_str(), log.matches("mix IPv4 and IPv6").count()), (expected, errors));
            }
        }
    }
}
