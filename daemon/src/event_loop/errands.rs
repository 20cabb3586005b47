//! The loop's part about what the node wants done outside of it.

use std::time::Instant;

use evensong_core::input::{Input, Reload};
use evensong_core::output::{Follower, LogLevel, Salt};
use nix::sys::epoll::{EpollEvent, EpollFlags};

use super::network::Network;
use super::{EventLoop, Surroundings, TOKEN_NET};
use crate::config::{self, DaemonConfig};
use crate::errands::{Done, Errand};
use crate::health::Setup;
use crate::ipc::Router;
use crate::net;
use crate::{readings, watchdog};

/// Whether the configuration is being read again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Reading {
    /// It is not.
    #[default]
    None,
    /// It is.
    Once,
    /// It is, and somebody has asked for it since that began.
    Again,
}

impl<S: Surroundings> EventLoop<S> {
    /// Begins what the last inputs asked for.
    pub(super) fn begin_errands(&mut self) {
        if std::mem::take(&mut self.outputs.effects.reload) {
            self.read_configuration();
        }
        let offers_session = || self.network.as_ref().is_some_and(|network| network.net.offers_session());
        if std::mem::take(&mut self.outputs.effects.wants_salt) && offers_session() {
            let mut salt = Salt::default();
            // Without random bytes the ring keeps the envelope.
            if getrandom::fill(&mut salt).is_ok() {
                self.node.handle(Input::Salt(Box::new(salt)), self.now().core);
                self.route();
            }
        }
        for phase in self.outputs.effects.crypto.drain(..) {
            if let Some(network) = &mut self.network {
                network.net.confirm_crypto(phase, Instant::now());
            }
        }
        for follower in self.outputs.effects.followers.drain(..) {
            match follower {
                Follower::Log => self.around.follow_log(self.node.map()),
                Follower::Network => {
                    if let Some(network) = &mut self.network {
                        network.net.apply_map(self.node.map());
                    }
                }
                Follower::Watchdog => {
                    if let Some(watchdog) = &self.watchdog {
                        watchdog.follow(self.node.map());
                    }
                }
            }
        }
        if std::mem::take(&mut self.outputs.effects.forget_delays) {
            self.delays.clear();
        }
        self.outputs.router(&mut self.network).apply_clear();
        for key in std::mem::take(&mut self.outputs.effects.figures) {
            let now = self.now().core;
            let update = self.outputs.router(&mut self.network).refresh_stats(&key, &mut self.node, &mut self.ipc, now);
            self.input(update);
        }
        if let Some(summary) = self.outputs.health.outgoing.take() {
            self.input(Input::Summary(summary));
        }
        for reading in std::mem::take(&mut self.outputs.effects.readings) {
            self.input(Input::Map(readings::measure(reading)));
        }
        for recovery in std::mem::take(&mut self.outputs.effects.recoveries) {
            watchdog::recover(recovery, self.watchdog.as_ref());
        }
        if std::mem::take(&mut self.outputs.effects.tell) {
            self.tell_state();
        }
        for ticket in self.outputs.effects.dump.drain(..) {
            self.errands.begin(Errand::Dump(ticket, self.around.state_dir()));
        }
        for ticket in self.outputs.effects.reopen.drain(..) {
            self.errands.begin(Errand::ReopenLogs(ticket));
        }
    }

    /// Begins to read the configuration again. One reading at a time: a slow one must not end after another
    /// that began later, and put back what the file said before.
    pub(super) fn read_configuration(&mut self) {
        match self.reading {
            Reading::None => {
                self.set_reading(Reading::Once);
                self.outputs.health.on_reading();
                self.errands.begin(Errand::Read(self.around.source(), config::in_force(self.node.map())));
            }
            Reading::Once | Reading::Again => self.reading = Reading::Again,
        }
    }

    fn set_reading(&mut self, reading: Reading) {
        self.reading = reading;
        if let Some(network) = &mut self.network {
            network.net.set_reloading(reading != Reading::None);
        }
    }

    /// Tells the node what came of it.
    pub(super) fn end_errands(&mut self) {
        let finished = self.errands.take();
        if let Some(watchdog) = &self.watchdog {
            watchdog.answer();
        }
        for done in finished {
            match done {
                // The file may be another one by now: what comes of this is told after the next reading.
                Done::Read(_) if self.reading == Reading::Again => {
                    self.reading = Reading::None;
                    self.read_configuration();
                }
                Done::Read(config) => {
                    self.set_reading(Reading::None);
                    let result = config.and_then(|config| Ok((Setup::new(&config), self.take_on(*config)?)));
                    let (setup, reload) = match result {
                        Ok((setup, reload)) => (Ok(setup), Some(reload)),
                        Err(error) => (Err(error), None),
                    };
                    self.outputs.health.on_reloaded(setup, Instant::now());
                    self.input(Input::Reloaded(reload));
                }
                Done::Dumped(ticket, path) => {
                    let path = path.map(|path| path.to_string_lossy().into_owned()).unwrap_or_default();
                    self.input(Input::Dumped { ticket, path });
                }
                Done::RunDirRestored(result) => self.on_run_dir_restored(result),
                Done::LogsReopened(ticket, done) => self.input(Input::LogsReopened { ticket, done }),
            }
        }
        self.ipc.clients.flush();
    }

    /// Has the network go over to a configuration that was read; what is left for the node. After an
    /// error nothing changes.
    fn take_on(&mut self, config: DaemonConfig) -> Result<Box<Reload>, String> {
        if config.net.is_none() {
            self.network = None;
            self.input(Input::Links(config::standalone_links(&config)));
        }
        self.outdate_sentinel();
        if let Some(net) = config.net {
            let (now, is_new) = (Instant::now(), self.network.is_none());
            let done = match &mut self.network {
                Some(network) => network.net.reconfigure(net, now),
                None => net::open(self.node.id(), net, now).and_then(|net| {
                    self.epoll.add(&net, EpollEvent::new(EpollFlags::EPOLLIN, TOKEN_NET))?;
                    self.network = Some(Network::new(net));
                    Ok(())
                }),
            };
            if let Err(error) = done {
                let error = format!("cannot reconfigure the transport: {error}");
                self.around.log(LogLevel::Error, "TOTEM", &format!("Reload failed: {error}"));
                return Err(error);
            }
            if is_new {
                self.start_sentinel();
            }
        }
        let edits = config::edits(self.node.map(), &config.keys);
        Ok(Box::new(Reload { config: config.node, edits }))
    }
}
