//! `Cluster`: a knet ring with a cpg group member on each node. The members' messages are checked for order and gaps.

use c_tests::lab::{Config, Engine, Group, Lab, Node, RingId};

/// Makes malloc return zeroed memory in corosync. Without that, a reload to settings with a hash but no cipher often
/// makes libknet 1.25 miscalculate its MTU and give up its links. That also happens in a ring without evensong.
const ZEROED_HEAP: &str = "glibc.malloc.perturb=255:glibc.malloc.tcache_count=0";

/// A knet configuration with these links, encrypted with aes256/sha256. Link failures are detected long before the
/// token times out, even on a loaded machine and during libknet's first ten seconds, when it stretches the ping
/// timeout.
pub fn config(links: &[u8]) -> Config {
    let config = Config::default().knet().crypto("aes256", "sha256").links(links).token(10_000);
    let config = config.totem("token_coefficient: 0").totem("token_retransmit: 250").totem("hold: 180");
    links.iter().fold(config, |config, link| config.interface(*link, "knet_ping_timeout: 1000"))
}

/// A value under `stats.knet.nodePEER.linkLINK`.
pub fn link_stat(node: &Node, peer: usize, link: u8, name: &str) -> u64 {
    node.stat(&format!("stats.knet.node{peer}.link{link}.{name}"))
}

/// Creates a configured lab, and starts no daemon. If this machine cannot run a lab with corosync, reports the test as
/// skipped and returns `None`.
pub fn lab(nodes: usize, config: Config) -> Option<Lab> {
    let lab = Lab::new(nodes).filter(|_| Engine::Corosync.is_available())?;
    lab.configure(config);
    Some(lab)
}

pub struct Cluster {
    pub group: Group,
    pub lab: Lab,
    /// The members on running nodes, by their index in `group`.
    pub members: Vec<usize>,
    /// The ring after the last intended membership change.
    ring: RingId,
}

impl Cluster {
    pub fn form(engines: &[Engine], config: Config) -> Option<Cluster> {
        Some(Cluster::start(lab(engines.len(), config)?, engines))
    }

    /// Starts a daemon for each of `engines`, from node 1 on, waits for all their links, and joins the group.
    pub fn start(lab: Lab, engines: &[Engine]) -> Cluster {
        let nodes: Vec<usize> = (1..=engines.len()).collect();
        for (node, engine) in lab.nodes().iter().zip(engines) {
            match engine {
                Engine::Evensong => node.launch(*engine),
                Engine::Corosync => {
                    node.launch_program(*engine, node.program(engine.path()).env("GLIBC_TUNABLES", ZEROED_HEAP))
                }
            }
        }
        nodes.iter().for_each(|number| lab.node(*number).ready());
        lab.wait_for_ring(&nodes);
        lab.wait_for_links();
        let group = Group::join(&lab, "talk", &nodes);
        Cluster { group, ring: lab.wait_for_ring(&nodes), lab, members: (0..engines.len()).collect() }
    }

    pub fn node(&self, number: usize) -> &Node {
        self.lab.node(number)
    }

    fn current_ring(&self) -> RingId {
        self.lab.wait_for_ring(&self.members.iter().map(|member| self.group.node(*member)).collect::<Vec<_>>())
    }

    /// All members send messages of 32 bytes to 200 kB from now on.
    pub fn load(&mut self) {
        self.group.talk(&self.members, 50, 0);
    }

    /// Waits until each member has received `count` more messages from every member.
    #[track_caller]
    pub fn progress(&mut self, count: u64) {
        let Cluster { group, lab, members, .. } = self;
        let senders: Vec<_> = members.iter().map(|member| group.stream(*member).own).collect();
        let mut counts = || -> Vec<u64> {
            let pairs = members.iter().flat_map(|member| senders.iter().map(move |sender| (*member, *sender)));
            pairs.map(|(member, sender)| group.stream(member).count_of(sender)).collect()
        };
        let before = counts();
        lab.wait_until("messages arrive", || counts().iter().zip(&before).all(|(now, before)| *now >= before + count));
    }

    /// Waits until both ends agree on the state of a link.
    #[track_caller]
    pub fn wait_for_link(&self, [one, other]: [usize; 2], link: u8, connected: bool) {
        for (node, peer) in [(one, other), (other, one)] {
            self.wait_for_stat(node, peer, link, "connected", connected.into());
        }
    }

    #[track_caller]
    pub fn wait_for_stat(&self, node: usize, peer: usize, link: u8, name: &str, value: u64) {
        let what = format!("link {link} from node {node} to node {peer} has {name} {value}");
        self.lab.wait_until(&what, || link_stat(self.node(node), peer, link, name) == value);
    }

    /// Waits until the other members have noticed that the daemon of this node has ended.
    pub fn left(&mut self, number: usize) {
        self.members.retain(|member| self.group.node(*member) != number);
        self.group.wait_for_members(&self.members);
        self.ring = self.current_ring();
    }

    /// Starts a daemon and a member on a node, and puts all members under load.
    pub fn join(&mut self, number: usize, engine: Engine) {
        self.node(number).start(engine);
        self.members.push(self.group.add(self.lab.node(number)));
        self.group.wait_for_members(&self.members);
        self.ring = self.current_ring();
        self.load();
    }

    /// Reloads with other crypto settings and waits until every node has loaded them.
    #[track_caller]
    pub fn rotate(&self, config: Config) {
        let rotations = |node: &Node| node.log().matches("crypto reconfigured").count();
        let before: Vec<usize> = self.lab.nodes().iter().map(rotations).collect();
        self.lab.reload(config);
        for (node, before) in self.lab.nodes().iter().zip(before) {
            self.lab.wait_until("the new key is loaded", || rotations(node) > before);
        }
    }

    /// Ends the load. Asserts that all members got the messages in one order without gaps or duplicates, and that no
    /// unintended membership change happened.
    #[track_caller]
    pub fn assert_undisturbed(&mut self) {
        self.group.settle(&self.members);
        self.group.check();
        assert_eq!(self.current_ring(), self.ring, "the membership changed\n{}", self.lab.log_tails());
    }
}
