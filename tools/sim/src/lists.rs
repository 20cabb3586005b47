//! Node lists that change at run time: hosts are taken out of the file and put back, and daemons read it
//! again, each in its own time.
//!
//! A daemon sends to the hosts of its list and takes nothing from others, as `udpu` does. Votes stay as
//! they are, as if `expected_votes` were set in the file, except in a scenario.

use evensong_core::config::{DataPath, NodeConfig, TotemConfig, TotemOptions};
use evensong_core::input::Input;
use evensong_proto::ids::NodeId;

use crate::knet::Configuration;
use crate::queue::Event;
use crate::quorum_options::Rule;
use crate::world::World;

/// Latest time at which a daemon reads its file after a change, in nanoseconds.
pub(crate) const READS_WITHIN: u64 = 50_000_000;

impl World {
    /// What a host's file says now.
    pub fn config_of(&self, at: usize) -> NodeConfig {
        let host = &self.hosts[at];
        let mut all: Vec<NodeId> = self.options.ids.iter().copied().map(NodeId).collect();
        all.sort_unstable();
        let on_list = self.options.ids.iter().zip(&self.lists[at]).filter(|(_, on)| **on);
        let mut nodes: Vec<NodeId> = on_list.map(|(id, _)| NodeId(*id)).collect();
        nodes.sort_unstable();
        let voters = if matches!(self.options.quorum, Rule::Given(_)) { &nodes } else { &all };
        let fast_membership = if host.is_capable() { self.options.totem.fast_membership } else { Some(false) };
        let relay = if host.is_capable() && !self.options.multicast { self.options.totem.relay } else { Some(false) };
        NodeConfig {
            data_path: if self.options.knet.is_some() { DataPath::Probed } else { DataPath::Unicast },
            node: host.id,
            cluster_name: "sim".to_owned(),
            last_ring_seq: host.stored,
            inherited: Default::default(),
            frame_size: self.options.frame_size,
            honour_safe: self.options.honour_safe,
            always_frame: self.options.always_frame,
            config_version: host.config_version,
            quorum: self.options.quorum.options(voters, host.votes),
            seed: crate::rng::mix(self.options.seed ^ u64::from(host.life) << 32 ^ at as u64),
            totem: TotemConfig::derive(&TotemOptions { fast_membership, relay, ..self.options.totem }, nodes.len()),
            readers: self.options.readers,
            saf: Default::default(),
            nodes,
            discovery: false,
            inline_key: None,
        }
    }

    /// What its file says about knet, if the run uses it.
    pub(crate) fn knet_config(&self, at: usize) -> Option<Configuration> {
        let (knet, token_timeout) = (self.knet.as_ref()?, self.config_of(at).totem.token);
        let settings = knet.file.settings(&self.options, &self.lists[at], token_timeout);
        Some(Configuration { settings, key: knet.rollout.file(at), token_timeout })
    }

    /// Takes a host out of the list, or puts it back; one stays at least. All daemons whose host is on
    /// the list read it; the one that was taken out goes on as before, if it still runs.
    pub fn relist(&mut self, at: usize) {
        let on = !self.listed[at];
        if !on && self.listed.iter().filter(|on| **on).count() == 1 {
            return;
        }
        self.listed[at] = on;
        self.note(&format!("node {} is {} the list", self.hosts[at].id.0, if on { "back on" } else { "taken off" }));
        if !on && self.faults_rng.one_in(2) {
            self.stop(at);
        }
        for host in 0..self.hosts.len() {
            if self.listed[host] {
                let wait = self.faults_rng.below(READS_WITHIN);
                self.queue.push(self.now + wait, Event::Reread { host });
            }
        }
        if on && self.hosts[at].daemon.is_none() {
            self.start_later(at, READS_WITHIN);
        }
    }

    /// All hosts are on everyone's list again.
    pub fn list_all(&mut self) {
        self.listed.fill(true);
        for at in 0..self.hosts.len() {
            self.reread(at);
        }
    }

    /// A host gets the present list; its daemon takes it over, unless it stands still.
    pub fn reread(&mut self, at: usize) {
        if self.hosts[at].busy_until > self.now {
            let look = self.hosts[at].next_look(self.now);
            return self.queue.push(look, Event::Reread { host: at });
        }
        if self.lists[at] != self.listed && self.listed[at] {
            self.lists[at] = self.listed.clone();
            let config = self.config_of(at);
            self.feed(at, Input::Reconfigure(Box::new(config)));
        }
        let now = self.local(at);
        if let (Some(config), Some(endpoint)) = (self.knet_config(at), self.hosts[at].endpoint()) {
            endpoint.reconfigure(config, now);
            self.poll_knet(at);
        }
    }
}
