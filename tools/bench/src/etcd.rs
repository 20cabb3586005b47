//! A cluster of Debian's etcd with its default settings, on the nodes of a lab.

use std::time::Duration;

use evensong_lab::lab::{address, Lab, Node};
use evensong_lab::Running;

use crate::directories::Directories;

pub const PROGRAM: &str = "/usr/bin/etcd";
const TIMEOUT: Duration = Duration::from_secs(120);

/// The members, in the order of their nodes. Dropping this kills them.
pub struct Etcd(Vec<Running>);

/// Where the member on `node` accepts clients.
pub fn client_address(node: usize) -> String {
    format!("{}:2379", address(node))
}

fn peer_url(node: usize) -> String {
    format!("http://{}:2380", address(node))
}

impl Etcd {
    /// Starts a member on each node, and waits until all accept clients.
    pub fn start(lab: &Lab, directories: &Directories) -> Result<Etcd, String> {
        let entry = |node: &Node| format!("n{}={}", node.number(), peer_url(node.number()));
        let cluster = Vec::from_iter(lab.nodes().iter().map(entry)).join(",");
        let mut members = Vec::new();
        for node in lab.nodes() {
            let number = node.number();
            let peer = peer_url(number);
            let client = format!("http://{}", client_address(number));
            let line = format!(
                "--name n{number} --initial-cluster {cluster} \
                 --listen-peer-urls {peer} --initial-advertise-peer-urls {peer} \
                 --listen-client-urls {client} --advertise-client-urls {client}"
            );
            let program = node.program(PROGRAM).args(line.split(' ')).arg("--data-dir").arg(directories.of(number));
            members.push(program.timeout(TIMEOUT).spawn());
        }
        for member in &mut members {
            let is_ready = |member: &Running| member.stderr_text().contains("ready to serve client requests");
            lab.wait_until("etcd serves", || is_ready(member) || member.ended().is_some());
            if !is_ready(member) {
                return Err(format!("etcd has ended: {}", member.stderr_text().lines().last().unwrap_or_default()));
            }
        }
        Ok(Etcd(members))
    }

    /// The leader's node. It is an error if the leader has changed, because a client would then talk to a follower.
    pub fn leader(&self) -> Result<usize, String> {
        let mut leaders = Vec::new();
        for (index, member) in self.0.iter().enumerate() {
            if member.stderr_text().contains("became leader") {
                leaders.push(index + 1);
            }
        }
        match leaders[..] {
            [leader] => Ok(leader),
            _ => Err(format!("etcd has had {} leaders instead of one", leaders.len())),
        }
    }
}
