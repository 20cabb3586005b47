//! How the loop ends. A clean stop first *drains*: it sends the messages that clients have queued, because their
//! libraries have already reported them as sent. The services then announce that this node leaves, and finally the ring
//! does. The loop runs as usual meanwhile, so the node keeps its quorum and feeds the watchdog.
//!
//! No timer ends the drain. It passes slow readers, and a stall ends by the protocol's own timeouts, so the daemon asks
//! the service manager for that much time whenever the drain has advanced. A drain that is stuck for longer is left to
//! be killed.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use evensong_core::config::NodeConfig;
use evensong_core::input::Input;
use evensong_core::node::Sender;
use evensong_core::output::LogLevel;
use evensong_core::service::votequorum::settings::device_sync_timeout;
use evensong_core::time::Span;

use super::{Environment, EventLoop};
use crate::effects::Stop;
use crate::history::{event, Record};
use crate::log;

// Docker kills a process 10 s after SIGTERM, so a stop with an ordinary drain must end within 9 s.

/// The length of an ordinary drain. A longer one is logged, and postpones the next two limits.
const ORDINARY_DRAIN: Duration = Duration::from_secs(6);
/// The end of the wait for the leave messages, counted from the end of such a drain. The history and the state directory
/// may then take 0.5 s each.
const LEAVE_END: Duration = Duration::from_millis(1500);
/// The end of the wait for the log, which is the last step before the exit. It counts from the same time.
const LOG_END: Duration = Duration::from_millis(2700);
/// The least time between two requests to the service manager.
const EXTENSION_INTERVAL: Duration = Duration::from_secs(1);

/// How long a shutdown waits for the services' leave messages to be delivered. The wait needs a limit because the ring
/// may be broken.
const LEAVE_MAX: Duration = Duration::from_secs(2);

impl<S: Environment> EventLoop<S> {
    pub(super) fn stop_on_signal(&mut self, name: &str) {
        self.env.log(LogLevel::Notice, "MAIN", &format!("Node was shut down by a signal ({name})"));
        self.request_stop(Stop { status: 0, drains: true }, format!("Stopping on {name}"));
    }

    /// Requests a shutdown. A kill overrides a clean stop, but not the other way round. A second signal does not
    /// shorten the drain, because systemd sends one.
    pub(super) fn request_stop(&mut self, stop: Stop, text: String) {
        if self.stop.is_none() {
            self.outputs.health.history().add(Record::new(event::STOP, text));
        }
        if !self.is_killed() {
            self.stop = Some(stop);
        }
    }

    /// Whether a stop has been requested that does not drain.
    fn is_killed(&self) -> bool {
        self.stop.is_some_and(|stop| !stop.drains)
    }

    /// Carries out the requested shutdown, and returns the exit status.
    pub(super) fn finish(&mut self) -> io::Result<u8> {
        let ordinary_end = Instant::now() + ORDINARY_DRAIN;
        self.drain(ordinary_end)?;
        let drained = ordinary_end.max(Instant::now());
        log::set_exit_deadline(drained + LOG_END);
        let status = self.stop.map_or(0, |stop| stop.status);
        self.leave_services(drained + LEAVE_END)?;
        self.log_undelivered();
        // This input also sends the frames that announce that this node leaves the ring.
        self.input(Input::Stop);
        self.ipc.clients.flush();
        // Only a clean exit disarms the watchdog. It stays armed if another node has killed this one.
        if let Some(watchdog) = self.watchdog.take() {
            if status == 0 {
                watchdog.disarm();
            }
        }
        Ok(status)
    }

    /// Runs the loop until the services' leave messages are delivered, for at most [`LEAVE_MAX`] and not beyond `end`.
    fn leave_services(&mut self, end: Instant) -> io::Result<()> {
        // Pacemaker's cts-lab waits for this line.
        self.env.log(LogLevel::Notice, "SERV", "Unloading all Corosync service engines.");
        self.input(Input::Leave);
        let until = end.min(Instant::now() + LEAVE_MAX);
        while !self.node.is_leave_delivered() && Instant::now() < until {
            self.step()?;
        }
        Ok(())
    }

    /// Runs the loop until the members have all accepted messages, or another node kills this one.
    fn drain(&mut self, ordinary_end: Instant) -> io::Result<()> {
        self.ipc.stop_accepting();
        self.input(Input::Drain);
        let mut extension = Extension::default();
        let mut is_logged = false;
        while self.has_unsent_messages() && !self.is_killed() {
            let now = Instant::now();
            let hold_up = longest_hold_up(self.node.config());
            if let Some(time) = extension.take_due(self.ipc.drain_progress(), hold_up, now) {
                self.env.extend_stop_timeout(time);
            }
            if now >= ordinary_end && !is_logged {
                is_logged = true;
                let text = "The stop is still sending accepted messages. Killing the daemon now would lose them";
                self.env.log(LogLevel::Warning, "IPC", text);
            }
            self.step()?;
        }
        Ok(())
    }

    fn has_unsent_messages(&mut self) -> bool {
        self.ipc.has_messages() || !self.node.is_flushed()
    }

    /// Logs the accepted messages that a kill leaves unsent.
    fn log_undelivered(&mut self) {
        let mut counts: BTreeMap<Sender, u64> = self.node.unsent_messages();
        for (pid, count) in self.ipc.queued_messages() {
            *counts.entry(Sender::Process(pid)).or_default() += count;
        }
        for (sender, count) in &counts {
            let client = match sender {
                Sender::Process(pid) => format!("process {pid}"),
                Sender::Evs => "evs clients".to_owned(),
                Sender::Publisher => "the SA Forum event service".to_owned(),
            };
            let text = format!("The daemon stops without having sent {count} accepted messages of {client}");
            self.env.log(LogLevel::Warning, "IPC", &text);
        }
    }
}

/// The longest time for which the protocol's timeouts can hold up a drain. A stall lasts until its limit, and the
/// membership change that follows may wait for a member once more, and then for a quorum device.
fn longest_hold_up(config: &NodeConfig) -> Duration {
    let totem = &config.totem;
    let classic = totem.token + totem.consensus;
    let stall = totem.failure.map_or(classic, |failure| failure.stall_limit.max(classic));
    let device = config.quorum.device.as_ref().map_or(Span::ZERO, device_sync_timeout);
    Duration::from_nanos((stall * 2 + device).0)
}

/// Decides how much time to ask of the service manager. The request is repeated, because systemd restarts its timer when
/// the unit's stop command has ended.
#[derive(Debug, Default)]
struct Extension {
    /// The latest progress, and the time by which the next is due.
    deadline: Option<(u64, Instant)>,
    asked_at: Option<Instant>,
}

impl Extension {
    /// Returns the time to ask for, if a request is due. `progress` is a count that grows as the drain advances.
    fn take_due(&mut self, progress: u64, hold_up: Duration, now: Instant) -> Option<Duration> {
        if self.asked_at.is_some_and(|at| now - at < EXTENSION_INTERVAL) {
            return None;
        }
        self.asked_at = Some(now);
        let deadline = match self.deadline {
            Some((before, deadline)) if before == progress => deadline,
            _ => now + hold_up,
        };
        self.deadline = Some((progress, deadline));
        (deadline > now).then(|| deadline - now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_progress_postpones_the_kill() {
        let start = Instant::now();
        let mut extension = Extension::default();
        let mut asked = |progress, ms| {
            let time = extension.take_due(progress, Duration::from_secs(50), start + Duration::from_millis(ms));
            time.map(|time| time.as_secs())
        };
        assert_eq!(asked(0, 0), Some(50));
        assert_eq!(asked(1, 500), None);
        assert_eq!(asked(1, 1000), Some(50));
        assert_eq!(asked(1, 21_000), Some(30));
        assert_eq!(asked(1, 51_000), None);
        assert_eq!(asked(2, 600_000), Some(50));
    }
}
