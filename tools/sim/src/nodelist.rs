//! Nodelist changes at run time. Hosts are removed from the configuration file and added back, and each daemon reloads
//! the file after its own delay.
//!
//! As with `udpu`, a daemon sends only to the hosts in its nodelist, and drops packets from others. In the scenarios of
//! the membership contract, the expected votes follow the nodelist. In all other runs they stay the same, as if the
//! file set `expected_votes`.

use evensong_core::config::{DataPath, NodeConfig, TotemConfig, TotemOptions};
use evensong_core::input::Input;
use evensong_proto::ids::NodeId;

use crate::knet::Configuration;
use crate::queue::Event;
use crate::quorum_options::Rule;
use crate::world::World;

/// The longest delay before a daemon reloads a changed file, in nanoseconds.
pub(crate) const READS_WITHIN: u64 = 50_000_000;

impl World {
    /// A host's current configuration.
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
        let failure_timeout = host.failure_timeout.or(self.options.totem.failure_timeout);
        let totem = TotemOptions { fast_membership, relay, failure_timeout, ..self.options.totem };
        NodeConfig {
            data_path: if self.options.knet.is_some() { DataPath::Probed } else { DataPath::Unicast },
            node: host.id,
            cluster_name: "sim".to_owned(),
            last_ring_seq: host.stored,
            inherited: Default::default(),
            quorum_memory: host.quorum_memory.clone(),
            frame_size: self.options.frame_size,
            honour_safe: self.options.honour_safe,
            always_frame: self.options.always_frame,
            config_version: host.config_version,
            quorum: self.options.quorum.options(voters, host.votes),
            seed: crate::rng::mix(self.options.seed ^ u64::from(host.life) << 32 ^ at as u64),
            totem: TotemConfig::derive(&totem, nodes.len()),
            readers: self.options.readers,
            saf: Default::default(),
            nodes,
            discovery: false,
            inline_key: None,
        }
    }

    /// A host's current knet configuration, if the run uses knet.
    pub(crate) fn knet_config(&self, at: usize) -> Option<Configuration> {
        let (knet, token_timeout) = (self.knet.as_ref()?, self.config_of(at).totem.token);
        let settings = knet.file.settings(&self.options, &self.lists[at], token_timeout);
        Some(Configuration { settings, key: knet.rollout.file(at), token_timeout })
    }

    /// Removes a listed host from the nodelist, or adds an unlisted one back. All listed hosts then reload. The last
    /// listed host is never removed. One time in two, a removed host is stopped; otherwise it keeps running with its
    /// old nodelist.
    pub fn relist(&mut self, at: usize) {
        let on = !self.listed[at];
        if !on && self.listed.iter().filter(|on| **on).count() == 1 {
            return;
        }
        self.listed[at] = on;
        self.note(&format!("node {} {} the nodelist", self.hosts[at].id.0, if on { "rejoins" } else { "leaves" }));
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

    /// Restores the full nodelist on all hosts.
    pub fn list_all(&mut self) {
        self.listed.fill(true);
        for at in 0..self.hosts.len() {
            self.reread(at);
        }
    }

    /// Reloads a host's nodelist and knet configuration. A paused daemon reloads when it resumes. A host that has been
    /// removed from the nodelist keeps its old list.
    pub fn reread(&mut self, at: usize) {
        if self.hosts[at].busy_until > self.now {
            let next_poll_at = self.hosts[at].next_poll(self.now);
            return self.queue.push(next_poll_at, Event::Reread { host: at });
        }
        let is_edited = std::mem::take(&mut self.hosts[at].is_file_edited);
        if (is_edited || self.lists[at] != self.listed) && self.listed[at] {
            self.lists[at] = self.listed.clone();
            let config = self.config_of(at);
            self.hosts[at].libknet().into_iter().for_each(|links| links.set_token_timeout(config.totem.token.0));
            self.feed(at, Input::Reconfigure(Box::new(config)));
        }
        let now = self.local(at);
        if let (Some(config), Some(endpoint)) = (self.knet_config(at), self.hosts[at].endpoint()) {
            endpoint.reconfigure(config, now);
            self.poll_knet(at);
        }
    }
}
