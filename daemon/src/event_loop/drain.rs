//! The first stage of a clean stop: sends the messages that clients have queued, because their libraries have already
//! reported them as sent. The loop runs as usual meanwhile, so the node keeps its quorum and feeds the watchdog.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use evensong_core::node::Sender;
use evensong_core::output::LogLevel;

use super::{Environment, EventLoop};

/// The longest drain. It is well below the time after which service managers kill a daemon that does not stop.
const DRAIN_MAX: Duration = Duration::from_secs(10);

impl<S: Environment> EventLoop<S> {
    /// Runs the loop until the other nodes have all accepted messages. It gives up after [`DRAIN_MAX`], when the ring
    /// has made no progress for the token timeout, or when another node kills this one.
    pub(super) fn drain(&mut self, turns: &mut (u32, Instant)) -> io::Result<()> {
        self.ipc.stop_accepting();
        let until = Instant::now() + DRAIN_MAX;
        while self.ipc.has_messages() || !self.node.is_flushed() {
            let is_stalled = self.node.since_progress() >= self.node.config().totem.token;
            if is_stalled || Instant::now() >= until || self.stop.is_some_and(|stop| !stop.drains) {
                break;
            }
            self.step(turns)?;
        }
        Ok(())
    }

    /// Logs the accepted messages that the stop leaves unsent.
    pub(super) fn log_undelivered(&mut self) {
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
