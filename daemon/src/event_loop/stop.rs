//! How the loop ends. A clean stop first *drains*: it sends the messages that clients have queued, because their
//! libraries have already reported them as sent. The services then announce that this node leaves, and finally the ring
//! does. The loop runs as usual meanwhile, so the node keeps its quorum and feeds the watchdog.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use evensong_core::input::Input;
use evensong_core::node::Sender;
use evensong_core::output::LogLevel;

use super::{Environment, EventLoop};
use crate::effects::Stop;
use crate::history::{event, Record};
use crate::log;

// Docker kills a process 10 s after SIGTERM, so the whole stop must end within 9 s. These limits count from its start.

/// The end of the drain.
const DRAIN_END: Duration = Duration::from_secs(6);
/// The end of the wait for the leave messages. The history and the state directory may then take 0.5 s each.
const LEAVE_END: Duration = Duration::from_millis(7500);
/// The end of the wait for the log, which is the last step before the exit.
const LOG_END: Duration = Duration::from_millis(8700);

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
        let began = Instant::now();
        log::set_exit_deadline(began + LOG_END);
        self.drain(began + DRAIN_END)?;
        let status = self.stop.map_or(0, |stop| stop.status);
        self.leave_services(began + LEAVE_END)?;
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

    /// Runs the loop until the other nodes have all accepted messages. It gives up at `until`, when the ring
    /// has made no progress for the token timeout, or when another node kills this one.
    fn drain(&mut self, until: Instant) -> io::Result<()> {
        self.ipc.stop_accepting();
        while self.ipc.has_messages() || !self.node.is_flushed() {
            let is_stalled = self.node.since_progress() >= self.node.config().totem.token;
            if is_stalled || Instant::now() >= until || self.is_killed() {
                break;
            }
            self.step()?;
        }
        Ok(())
    }

    /// Logs the accepted messages that the stop leaves unsent.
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
