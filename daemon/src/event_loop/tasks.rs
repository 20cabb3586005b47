//! The part of the event loop that carries out the node's requests to the rest of the daemon: configuration reloads,
//! key changes, statistics and background tasks.

use std::time::Instant;

use evensong_core::input::{Input, Reload};
use evensong_core::output::{LogLevel, RuntimeSetting, Salt};

use super::explain::ReloadedKeys;
use super::key::Key;
use super::network::Network;
use super::{statistics, Environment, EventLoop};
use crate::config::{self, DaemonConfig};
use crate::failures::Operation;
use crate::health::{Health, Setup};
use crate::ipc::Router;
use crate::log;
use crate::net;
use crate::tasks::{Task, TaskResult};
use crate::{readings, watchdog};

/// The state of a configuration reload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ReloadState {
    /// No reload is running.
    #[default]
    None,
    /// A reload is running.
    Once,
    /// A reload is running, and another was requested after it began.
    Again,
}

impl<S: Environment> EventLoop<S> {
    /// Carries out or starts the work that the node's outputs have requested, which is collected in `outputs.effects`.
    pub(super) fn start_tasks(&mut self) {
        if std::mem::take(&mut self.outputs.effects.reload) {
            self.read_configuration();
        }
        let offers_session = || self.network.as_ref().is_some_and(|network| network.net.offers_session());
        if std::mem::take(&mut self.outputs.effects.wants_salt) && offers_session() {
            let mut salt = Salt::default();
            // Without random bytes there are no session keys, and the ring keeps using knet's standard encryption.
            if log::ok_or_report(Operation::Random, getrandom::fill(&mut salt)).is_some() {
                self.node.handle(Input::Salt(Box::new(salt)), self.now().core);
                self.route();
            }
        }
        for phase in self.outputs.effects.crypto.drain(..) {
            if let Some(network) = &mut self.network {
                network.net.confirm_crypto(phase, Instant::now());
            }
        }
        for follower in std::mem::take(&mut self.outputs.effects.followers) {
            match follower {
                RuntimeSetting::Log => {
                    self.env.apply_log_settings(self.node.map());
                    self.switch_debug_topics();
                }
                RuntimeSetting::Network => {
                    if let Some(network) = &mut self.network {
                        network.net.apply_map(self.node.map());
                    }
                }
                RuntimeSetting::Watchdog => {
                    if let Some(watchdog) = &self.watchdog {
                        watchdog.follow(self.node.map());
                    }
                }
            }
        }
        if std::mem::take(&mut self.outputs.effects.clear_schedmiss) {
            self.delays.clear();
        }
        self.outputs.router(&mut self.network).apply_clear();
        for key in std::mem::take(&mut self.outputs.effects.stats_keys) {
            let now = self.now().core;
            let update = self.outputs.router(&mut self.network).refresh_stats(&key, &mut self.node, &mut self.ipc, now);
            self.input(update);
        }
        if let Some(summary) = self.outputs.health.take_outgoing() {
            self.input(Input::Summary(summary));
        }
        for reading in std::mem::take(&mut self.outputs.effects.readings) {
            self.input(Input::Map(readings::measure(reading)));
        }
        for recovery in std::mem::take(&mut self.outputs.effects.recoveries) {
            watchdog::recover(recovery, self.watchdog.as_ref());
        }
        if std::mem::take(&mut self.outputs.effects.log_stats) {
            self.log_statistics();
        }
        for ticket in self.outputs.effects.dump.drain(..) {
            self.tasks.begin(Task::Dump(ticket, self.env.state_dir()));
        }
        for ticket in self.outputs.effects.reopen.drain(..) {
            self.tasks.reopen_logs(ticket);
        }
    }

    /// Logs one line each for the ring, the transport and IPC.
    pub(super) fn log_statistics(&mut self) {
        self.env.log(LogLevel::Notice, "TOTEM", &statistics::ring_summary(&self.node));
        if let Some(network) = &self.network {
            self.env.log(LogLevel::Notice, "TOTEM", &statistics::transport_summary(network.net.as_ref()));
        }
        self.env.log(LogLevel::Notice, "MAIN", &statistics::client_summary(&self.ipc));
    }

    /// Handles SIGHUP: reopens the log files and reloads the configuration, on this node only.
    pub(super) fn on_sighup(&mut self) {
        self.env.reopen_logs();
        self.read_configuration();
        if let Some(network) = &mut self.network {
            network.net.refresh(Instant::now());
        }
    }

    /// Starts a reload, or schedules another one if a reload is running. Only one runs at a time: a slow one could
    /// otherwise finish after a later one, and restore the file's previous contents.
    fn read_configuration(&mut self) {
        match self.reading {
            ReloadState::None => {
                self.set_reading(ReloadState::Once);
                self.outputs.health.with(Health::on_reload_started);
                self.tasks.begin(Task::Read(self.env.source(), config::active_keys(self.node.map())));
            }
            ReloadState::Once | ReloadState::Again => self.reading = ReloadState::Again,
        }
    }

    fn set_reading(&mut self, reading: ReloadState) {
        self.reading = reading;
        if let Some(network) = &mut self.network {
            network.net.set_reloading(reading != ReloadState::None);
        }
    }

    /// Passes the results of finished background tasks to the node, and answers the watchdog's probe.
    pub(super) fn finish_tasks(&mut self) {
        let finished = self.tasks.take();
        if let Some(watchdog) = &self.watchdog {
            watchdog.answer();
        }
        for done in finished {
            match done {
                // The file may have changed since it was read, so this result is discarded and the file is read again.
                TaskResult::Read(_) if self.reading == ReloadState::Again => {
                    self.reading = ReloadState::None;
                    self.read_configuration();
                }
                TaskResult::Read(config) => {
                    self.set_reading(ReloadState::None);
                    let result = config.and_then(|config| Ok((Setup::new(&config), self.apply_config(*config)?)));
                    let (setup, reload) = match result {
                        Ok((setup, reload)) => (Ok(setup), Some(reload)),
                        Err(error) => (Err(error), None),
                    };
                    self.outputs.health.with(|health| health.on_reloaded(setup, Instant::now()));
                    let keys = reload.as_ref().map(|reload| ReloadedKeys::before(reload, self.node.map()));
                    self.input(Input::Reloaded(reload));
                    keys.unwrap_or_default().report(self.node.map());
                    self.outputs.effects.review = true;
                }
                TaskResult::Dumped(ticket, path) => {
                    let path = path.map(|path| path.to_string_lossy().into_owned()).unwrap_or_default();
                    self.input(Input::Dumped { ticket, path });
                }
                TaskResult::RunDirRestored(result) => {
                    self.run_dir.on_restored(result, &mut self.acceptor, &self.epoll, &mut self.env)
                }
                TaskResult::LogsReopened(ticket, status) => self.input(Input::LogsReopened { ticket, status }),
            }
        }
        self.ipc.clients.flush();
    }

    /// Applies a reloaded configuration to the transport, and returns the part that the node must apply. After an
    /// error, the previous configuration stays active.
    fn apply_config(&mut self, config: DaemonConfig) -> Result<Box<Reload>, String> {
        // The checks of the file find the active id in the nodelist, which a single node need not have.
        let (old, new) = (self.node.id().0, config.node.node.0);
        if old != new {
            let error = format!("a reload cannot change the local nodeid from {old} to {new} (restart the daemon)");
            self.env.log(LogLevel::Error, "CFG", &format!("Reload failed: {error}"));
            return Err(error);
        }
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
                    self.epoll.add(&net, Key::Transport.readable())?;
                    self.network = Some(Network::new(net));
                    Ok(())
                }),
            };
            if let Err(error) = done {
                let error = format!("cannot reconfigure the transport: {error}");
                self.env.log(LogLevel::Error, "TOTEM", &format!("Reload failed: {error}"));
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
