//! Who the other nodes are and at which addresses: what of packets is theirs, what goes to whom.

use std::collections::BTreeMap;
use std::net::IpAddr;

use evensong_proto::ids::NodeId;

use crate::net::plan::{IpVersion, NetConfig, Peer};
use crate::net::port::socket_address;
use crate::net::port::Destination;

/// A node of the list, this one or another.
#[derive(Debug)]
pub struct Listed {
    /// Its id; 0 for this node.
    pub node: NodeId,
    /// Its address or name.
    pub host: String,
    /// Its address, once known.
    pub address: Option<IpAddr>,
    /// Where its frames go, while there is a socket to send from.
    pub to: Option<Destination>,
    /// Why the name has no address, so that it is said once.
    trouble: String,
}

/// All of them.
#[derive(Debug)]
pub struct Peers {
    own: Listed,
    /// The loopback address of a local name that has no other. It is used only if the peers are on this host too.
    own_loopback: Option<IpAddr>,
    list: Vec<Listed>,
    ip_version: IpVersion,
}

impl Peers {
    /// Addresses are known at once, names are not.
    pub fn new(config: &NetConfig) -> Peers {
        Peers::of_link(&config.own, &config.peers, config.ip_version)
    }

    /// The same for one of several links.
    pub fn of_link(own: &str, peers: &[Peer], ip_version: IpVersion) -> Peers {
        let listed = |node: NodeId, host: &str| Listed {
            node,
            host: host.to_owned(),
            address: host.parse().ok(),
            to: None,
            trouble: String::new(),
        };
        Peers {
            own: listed(NodeId(0), own),
            own_loopback: None,
            list: peers.iter().map(|peer| listed(peer.node, &peer.host)).collect(),
            ip_version,
        }
    }

    /// Those of another configuration; addresses that are known stay known.
    pub fn renewed(&self, config: &NetConfig) -> Peers {
        self.carried_over(Peers::new(config))
    }

    /// Gives `new` the addresses that are resolved already.
    pub fn carried_over(&self, mut new: Peers) -> Peers {
        for listed in new.list.iter_mut().chain([&mut new.own]) {
            let known = self.list.iter().chain([&self.own]).find(|known| known.host == listed.host);
            listed.address = listed.address.or(known.and_then(|known| known.address));
        }
        new
    }

    /// The address of this node.
    pub fn own(&self) -> Option<IpAddr> {
        self.own.address
    }

    /// Why this node has no address; `None` if it has one, or while no lookup has failed.
    pub fn own_fault(&self) -> Option<String> {
        let Listed { host, address: None, trouble, .. } = &self.own else { return None };
        let is_answered = |peer: &Listed| peer.address.is_some() || !peer.trouble.is_empty();
        match self.own_loopback {
            Some(own) => {
                self.list.iter().any(is_answered).then(|| {
                    format!("{host} resolves only to the loopback address {own}, which other hosts cannot reach")
                })
            }
            None => (!trouble.is_empty()).then(|| format!("Cannot resolve the local node's name {host}: {trouble}")),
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

    /// Replaces the peers with discovered nodes.
    pub fn replace(&mut self, nodes: &BTreeMap<NodeId, IpAddr>) {
        let peers: Vec<Peer> =
            nodes.iter().map(|(node, address)| Peer { node: *node, host: address.to_string() }).collect();
        self.list = Peers::of_link(&self.own.host, &peers, self.ip_version).list;
    }

    /// Gives each peer the id that was discovered at its address, or 0.
    pub fn identify(&mut self, nodes: &BTreeMap<NodeId, IpAddr>) {
        for peer in &mut self.list {
            peer.node =
                nodes.iter().find(|(_, address)| peer.address == Some(**address)).map_or(NodeId(0), |(node, _)| *node);
        }
    }

    /// Says where frames go: to `port`, over interface `index`.
    pub fn aim(&mut self, port: u16, index: u32) {
        for peer in &mut self.list {
            peer.to = peer.address.map(|address| Destination::new(socket_address(address, port, index)));
        }
    }

    /// Names among the hosts; those only that have no address yet, or all.
    pub fn names(&self, all: bool) -> impl Iterator<Item = &str> {
        let listed = self.list.iter().chain([&self.own]);
        let name = |host: &str| host.parse::<IpAddr>().is_err();
        listed.filter(move |listed| name(&listed.host) && (all || listed.address.is_none())).map(|l| l.host.as_str())
    }

    /// Takes what looking names up brought; lines for the log are added to `said`. True when
    /// an address changed. One that is known stays when its name is not found any more, and as long as it is among
    /// those of the name: a name server may tell them in another order each time.
    pub fn found(
        &mut self,
        answers: &BTreeMap<String, Result<Vec<IpAddr>, String>>,
        said: &mut Vec<(bool, String)>,
    ) -> bool {
        let mut changed = false;
        for (listed, is_own) in self.list.iter_mut().map(|peer| (peer, false)).chain([(&mut self.own, true)]) {
            let Some(answer) = answers.get(&listed.host) else { continue };
            let found = answer.clone().and_then(|found| {
                let known = listed.address.filter(|known| found.contains(known));
                known
                    .or_else(|| self.ip_version.choose(&found))
                    .ok_or_else(|| "no address matches totem.ip_version".to_owned())
            });
            match found {
                Ok(address) if is_own && address.is_loopback() => self.own_loopback = Some(address),
                Ok(address) => {
                    if listed.address != Some(address) {
                        said.push((true, format!("Resolved {} to {address}", listed.host)));
                        listed.address = Some(address);
                        changed = true;
                    }
                    listed.trouble.clear();
                }
                Err(why) if why != listed.trouble => {
                    said.push((false, format!("Cannot resolve {}: {why}", listed.host)));
                    listed.trouble = why;
                }
                Err(_) => {}
            }
        }
        self.settle_for_loopback(said) || changed
    }

    fn settle_for_loopback(&mut self, said: &mut Vec<(bool, String)>) -> bool {
        let mut peers = self.list.iter().filter_map(|peer| peer.address).peekable();
        let is_one_host = peers.peek().is_some() && peers.all(|address| address.is_loopback());
        let Some(own) = self.own_loopback.filter(|_| is_one_host && self.own.address.is_none()) else { return false };
        said.push((true, format!("Resolved {} to {own}", self.own.host)));
        self.own.address = Some(own);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::udp::tests::config;

    #[test]
    fn a_local_name_falls_back_to_loopback_only_among_loopback_peers() {
        let answer = |peers: &mut Peers, name: &str, address: [u8; 4]| {
            peers.found(&BTreeMap::from([(name.to_owned(), Ok(vec![address.into()]))]), &mut Vec::new());
            (peers.own(), peers.own_fault().is_some())
        };
        let [mut local, mut remote] = [(); 2].map(|()| Peers::new(&config("a", &["b"], 5405)));
        assert_eq!(answer(&mut local, "a", [127, 0, 1, 1]), (None, false));
        assert_eq!(answer(&mut local, "b", [127, 0, 1, 2]), (Some([127, 0, 1, 1].into()), false));
        assert_eq!(answer(&mut remote, "b", [10, 0, 0, 2]), (None, false));
        assert_eq!(answer(&mut remote, "a", [127, 0, 1, 1]), (None, true));
        for address in [[10, 0, 0, 1], [127, 0, 1, 1]] {
            assert_eq!(answer(&mut remote, "a", address), (Some([10, 0, 0, 1].into()), false));
        }
    }

    #[test]
    fn names_get_their_addresses() {
        let mut peers = Peers::new(&config("10.0.0.1", &["10.0.0.2", "b.example"], 5405));
        assert_eq!(peers.names(true).collect::<Vec<_>>(), ["b.example"]);
        let answer = |answer: Result<Vec<IpAddr>, String>| BTreeMap::from([("b.example".to_owned(), answer)]);
        let mut said = Vec::new();
        assert!(!peers.found(&answer(Err("later".to_owned())), &mut said));
        assert!(!peers.found(&answer(Err("later".to_owned())), &mut said));
        assert_eq!(said.len(), 1, "said once: {said:?}");
        let address = IpAddr::from([10, 0, 0, 3]);
        assert!(peers.found(&answer(Ok(vec![address])), &mut said) && peers.has(address));
        assert_eq!(peers.names(false).count(), 0);
        assert!(!peers.found(&answer(Err("gone".to_owned())), &mut said) && peers.has(address));
        let further = IpAddr::from([192, 168, 0, 3]);
        assert!(!peers.found(&answer(Ok(vec![further, address])), &mut said) && peers.has(address));
        assert!(peers.found(&answer(Ok(vec![further])), &mut said) && peers.has(further));
    }
}
