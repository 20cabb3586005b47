//! Starts, kills, stops and pauses simulated daemons, and ends the fault phase of a run.
//!
//! Each daemon has a [sentinel](crate::sentinel) process that reports its crash or hang to the peers. A fault can hit
//! the daemon alone, or the whole host with the sentinel.

use evensong_contract::Transport;
use evensong_core::config::Inherited;
use evensong_core::input::Input;
use evensong_core::marks::Marks;
use evensong_core::ring::number;

use crate::contract::Libknet;
use crate::faults::Trap;
use crate::hard::Ambushes;
use crate::host::{Daemon, Host, NEVER};
use crate::knet::Endpoint;
use crate::queue::Event;
use crate::quorum_device::Device;
use crate::recorder::{Recorder, Setup};
use crate::sentinel::Sentinel;
use crate::world::World;

impl World {
    /// Starts a daemon, if none runs.
    pub fn start(&mut self, at: usize) {
        if self.hosts[at].daemon.is_some() {
            return;
        }
        self.lives += 1;
        let wiped = self.faults_rng.chance(self.options.wiped) && self.is_forgotten(at);
        let host = &mut self.hosts[at];
        if wiped {
            host.stored = 0;
            host.votes = 0;
            host.quorum_memory = None;
        }
        // Corosync remembers no quorate ring across a restart.
        if host.plain {
            host.quorum_memory = None;
        }
        if !number::may_be_stored(host.stored) {
            host.stored = 0;
        }
        host.life += 1;
        (host.busy_until, host.paused_until, host.frozen_until) = (self.now, None, 0);
        host.earlier_pauses.clear();
        host.trap = None;
        host.returns = true;
        let text = format!("node {} starts, stored ring sequence number {}", host.id.0, host.stored);
        if self.listed[at] {
            self.lists[at] = self.listed.clone();
        }
        let mut config = self.config_of(at);
        config.inherited = self.inheritance(at);
        let knet = self.open_knet(at, config.seed);
        let (first_seq, rule_off) = (self.options.start(), self.options.rule_off);
        let slow_delivery = self.options.slow_delivery.filter(|_| at.is_multiple_of(2));
        let (corosync, reference) = (self.hosts[at].plain, self.options.reference.is_some());
        let setup = Setup { config, first_seq, corosync, reference, slow_delivery, rule_off };
        let libknet = (self.options.reference == Some(Transport::Knet)).then(|| Libknet::start(self, at));
        let node = Recorder::new(setup, self.recorded_host == Some(at));
        let host = &mut self.hosts[at];
        host.daemon = Some(Box::new(Daemon {
            node,
            knet,
            libknet,
            device: None,
            sentinel: Sentinel::default(),
            marks: Marks::default(),
            tick_at: NEVER,
            clients: Vec::new(),
            waiting: Vec::new(),
        }));
        self.checker.start(at, host.life, host.stored);
        // corosync and the first release do not store their latest quorate ring.
        if wiped || !host.is_capable() {
            self.checker.on_lost_memory(at);
        }
        self.note(&text);
        self.connect_observers(at);
        if !self.options.programs.is_empty() {
            // Imitate the kernel, which reports twice the usable size of a socket buffer.
            let size = u32::try_from(self.options.socket_buffer).unwrap_or(u32::MAX).saturating_mul(2);
            self.feed(at, Input::SocketBuffers { receive: size, send: size });
        }
        self.feed(at, Input::Start);
        self.poll_knet(at);
        self.connect_clients(at);
        Device::start(self, at);
        crate::saf::Programs::start(self, at);
    }

    /// The promises that a starting daemon inherits from the previous daemon on its host. A promise binds a node not to
    /// be quorate without a peer for a certain time.
    fn inheritance(&self, at: usize) -> Inherited {
        let saved = self.hosts[at].saved_promises.as_ref();
        saved.map(|(stored, promises)| promises.after(self.local(at).since(*stored))).unwrap_or_default()
    }

    fn open_knet(&mut self, at: usize, nonce: u64) -> Option<Endpoint> {
        let knet = self.knet.as_mut()?;
        knet.injector.on_start(at);
        let seq = knet.file.first_seq.filter(|_| self.hosts[at].life == 1);
        // The knet `Engine` takes its first sequence number from the top 16 bits of the nonce.
        let nonce = seq.map_or(nonce, |seq| u64::from(seq) << 48 | nonce >> 16);
        Some(Endpoint::new(self.knet_config(at)?, nonce, at, &self.options, self.local(at)))
    }

    /// The longest time for which a frame is on its way.
    pub fn frame_lifetime(&self) -> u64 {
        let link = self.options.link;
        // The duplicate of a reordered frame is delayed a second time.
        let held_up = link.held_up * (u64::from(link.reorder > 0) + u64::from(link.duplicate > 0));
        // Over knet, faults have effects until the next ping: a stale packet can displace a new one with the same
        // sequence number, and a link that has lost a ping stays suspect. One token timeout covers that interval.
        let ping = if self.knet.is_some() { self.totem.token.0 } else { 0 };
        link.delay + 2 * link.jitter + held_up + ping + 1
    }

    /// Whether the frames of this host's last daemon have all arrived, and all running nodes are in operational,
    /// synchronized rings that do not include the host. Only then may the host lose its stored ring sequence number,
    /// because it could otherwise reuse a live ring id.
    fn is_forgotten(&self, at: usize) -> bool {
        let Host { id, ended_at, .. } = self.hosts[at];
        if ended_at.is_some_and(|ended| self.now < ended + self.frame_lifetime()) {
            return false;
        }
        let settled = |host: &Host| host.daemon.as_ref().is_none_or(|daemon| daemon.node.is_ring_operational());
        self.hosts.iter().all(settled)
            && self.checker.views.iter().filter(|view| view.alive).all(|view| {
                view.config.is_none_or(|config| !self.checker.configs[config].members.contains(&id)) && view.synced
            })
    }

    /// Kills a daemon, but not its sentinel. Returns false if the host has no daemon.
    pub fn crash(&mut self, at: usize) -> bool {
        Sentinel::on_exit(self, at);
        self.kill(at)
    }

    /// Kills a daemon and its sentinel, and empties the run directory. Returns false if the host has no daemon.
    pub fn power_off(&mut self, at: usize) -> bool {
        if self.hosts[at].daemon.is_some() {
            self.hosts[at].lost_power_at = Some(self.now);
            self.hosts[at].saved_promises = None;
        }
        self.kill(at)
    }

    fn kill(&mut self, at: usize) -> bool {
        if self.hosts[at].daemon.is_none() {
            return false;
        }
        self.note(&format!("node {} dies", self.hosts[at].id.0));
        self.end(at);
        true
    }

    /// Stops a daemon cleanly, so that it announces its leave. A paused daemon is killed instead. False if none runs.
    pub fn stop(&mut self, at: usize) -> bool {
        if self.hosts[at].daemon.is_none() || self.hosts[at].busy_until > self.now {
            return self.crash(at);
        }
        self.note(&format!("node {} stops", self.hosts[at].id.0));
        self.feed(at, Input::Stop);
        if self.hosts[at].daemon.is_some() {
            Sentinel::on_exit(self, at);
            self.end(at);
        }
        true
    }

    fn end(&mut self, at: usize) {
        let host = &mut self.hosts[at];
        self.recordings.extend(host.daemon.take().and_then(|daemon| daemon.node.recording));
        host.inbox.clear();
        host.inbox_bytes = 0;
        host.outbox.clear();
        host.run_due = false;
        host.ended_at = Some(self.now);
        host.life += 1;
        self.checker.end(at);
    }

    /// Schedules the restart of a daemon after `wait`. One time in six, it schedules none, and `end_faults` later
    /// decides at random whether the daemon starts again.
    pub fn start_later(&mut self, at: usize, wait: u64) {
        if self.faults_rng.one_in(6) {
            self.hosts[at].returns = false;
        } else {
            self.queue.push(self.now + wait, Event::Start { host: at, life: self.hosts[at].life });
        }
    }

    /// Pauses a daemon for `lasts` nanoseconds.
    pub fn pause(&mut self, at: usize, lasts: u64) {
        let until = self.now + lasts;
        let host = &self.hosts[at];
        if host.daemon.is_some() && host.busy_until < until {
            let text = format!("node {} is paused for {} ms", host.id.0, lasts / 1_000_000);
            Sentinel::block(self, at, until);
            self.note(&text);
        }
    }

    /// Pauses a daemon and its sentinel for `lasts` nanoseconds.
    pub fn freeze(&mut self, at: usize, lasts: u64) {
        self.pause(at, lasts);
        self.hosts[at].frozen_until = self.hosts[at].frozen_until.max(self.now + lasts);
    }

    /// Arms a fault. It occurs when the host's daemon produces the output that `trap` waits for.
    pub fn set_trap(&mut self, at: usize, trap: Trap) {
        if self.hosts[at].daemon.is_some() {
            self.hosts[at].trap = Some(trap);
        }
    }

    /// Ends the fault phase: repairs the network, restores the nodelist, resumes paused daemons, and starts most of
    /// those that are down. Over knet, only one link of each pair of hosts is certain to be repaired.
    pub fn end_faults(&mut self) {
        self.note("fault injection ends");
        self.calm = true;
        self.network.heal();
        Ambushes::end(self);
        if let Some(knet) = self.knet.as_deref_mut() {
            knet.injector.end(&knet.file, &mut knet.fabric, self.now);
        }
        self.network.for_all(|link| {
            *link = crate::network::Link { delay: link.delay, jitter: link.jitter, ..Default::default() };
        });
        for host in &mut self.hosts {
            host.trap = None;
            (host.busy_until, host.frozen_until) = (host.busy_until.min(self.now), 0);
            host.paused_until = host.paused_until.map(|until| until.min(self.now));
        }
        self.list_all();
        for at in 0..self.hosts.len() {
            if self.hosts[at].daemon.is_some() {
                // The `Run` event that processes the queued packets may still be scheduled for the planned end of a
                // pause that was cut short above, so schedule another one now.
                if self.hosts[at].run_due {
                    self.queue.push(self.now, Event::Run { host: at, life: self.hosts[at].life });
                }
                continue;
            }
            if self.hosts[at].returns || self.faults_rng.one_in(2) {
                self.queue.push(self.now, Event::Start { host: at, life: self.hosts[at].life });
            } else {
                // The host stays down. Changing `life` invalidates any `Start` event that is already scheduled.
                self.hosts[at].life += 1;
            }
        }
    }
}
