//! The pload service, a load test: every node multicasts a given number of messages. Each node logs how long it took to
//! receive that many, counting the messages of all senders together.
//!
//! corosync's pload messages make a corosync daemon exit at the end of the test, so evensong uses messages of its own.
//! corosync ignores those, so the test starts only on a ring of evensong nodes.

pub mod wire;

use std::sync::Arc;

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::cursor::DecodeError;
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::pload::Request;
use evensong_proto::{Status, TotemConfchg};

use self::wire::LoadExec;
use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::output::LogLevel;
use crate::time::Instant;
use crate::wire::service::Incoming;

/// The maximum message size, as in corosync.
const SIZE_MAX: u32 = 1_000_000;
/// The maximum number of bytes that a node has in flight, unless a single message is larger.
const IN_FLIGHT_BYTES_MAX: u32 = 256 * 1024;
/// The maximum number of messages that a node has in flight.
const IN_FLIGHT_MAX: u32 = 64;
const LOG: &str = "PLOAD";

/// The service.
#[derive(Debug, Default)]
pub struct Pload {
    load: Option<LoadTest>,
}

/// A running test.
#[derive(Debug)]
struct LoadTest {
    /// The number of messages that each node sends.
    count: u32,
    size: u32,
    /// Messages that this node has not sent yet.
    left: u32,
    /// Messages that this node has sent and the ring has not delivered yet.
    in_flight: u32,
    /// Messages received from all nodes.
    received: u32,
    /// When the first load message arrived. Before that, it holds the start of the test.
    since: Instant,
    /// When to send more messages.
    due: Option<Instant>,
}

impl Pload {
    /// Handles a client's request. The reply is sent at once, and does not wait for the test.
    fn request(&mut self, request: Request, context: &mut Context<'_>) -> Outcome<ControlAnswer> {
        let Request::Start { count, size } = request;
        if count == 0 || size > SIZE_MAX {
            return Outcome::Refused(Status::InvalidParam);
        }
        if !context.all_evensong {
            return Outcome::Refused(Status::NotSupported);
        }
        context.sends.push(Outgoing::new(|out| LoadExec::Start { count, size }.encode(out)));
        Outcome::Done(None)
    }
}

impl LoadTest {
    /// The number of messages that this node may send now.
    fn sendable(&self) -> u32 {
        let in_flight_limit = (IN_FLIGHT_BYTES_MAX / self.size.max(1)).clamp(1, IN_FLIGHT_MAX);
        in_flight_limit.saturating_sub(self.in_flight).min(self.left)
    }

    fn result(&self, now: Instant) -> String {
        // A short test may end within one clock reading, so avoid a division by zero.
        let seconds = (now.since(self.since).0.max(1)) as f64 / 1e9;
        let (count, size) = (f64::from(self.count), f64::from(self.size));
        format!(
            "{:5} Writes {} bytes per write {seconds:7.3} seconds runtime, {:9.3} TP/S, {:9.3} MB/S.",
            self.count,
            self.size,
            count / seconds,
            count * size / seconds / 1_048_576.0
        )
    }
}

impl ControlService for Pload {
    fn on_request(
        &mut self,
        _: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Pload(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        self.request(request, context)
    }

    fn on_config(&mut self, change: &Arc<TotemConfchg>, context: &mut Context<'_>) {
        if let Some(load) = self.load.as_mut().filter(|_| !change.transitional) {
            // Messages in flight may have been lost with the old ring.
            load.in_flight = 0;
            load.due = Some(context.now);
        }
    }

    fn deliver(
        &mut self,
        origin: NodeId,
        message: &Incoming<'_>,
        context: &mut Context<'_>,
    ) -> Result<(), DecodeError> {
        let now = context.now;
        match (LoadExec::decode(message.function, message.bytes, message.order)?, &mut self.load) {
            (Some(LoadExec::Start { count, size }), _) => {
                let size = size.min(SIZE_MAX);
                let text = format!("Node {} started a load test: {count} messages of {size} bytes", origin.0);
                context.log(LogLevel::Notice, LOG, text);
                let due = Some(now);
                self.load = Some(LoadTest { count, size, left: count, in_flight: 0, received: 0, since: now, due });
            }
            (Some(LoadExec::Load(_)), Some(load)) => {
                if load.received == 0 {
                    load.since = now;
                }
                load.received = load.received.saturating_add(1);
                if load.received == load.count {
                    context.log(LogLevel::Notice, LOG, load.result(now));
                }
                if origin == context.config.node {
                    load.in_flight = load.in_flight.saturating_sub(1);
                    load.due = (load.left > 0).then_some(now);
                }
                if load.received >= load.count && load.left == 0 && load.in_flight == 0 {
                    self.load = None;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn deadline(&self) -> Option<Instant> {
        self.load.as_ref()?.due
    }

    fn tick(&mut self, context: &mut Context<'_>) {
        let Some(load) = &mut self.load else { return };
        load.due = None;
        for _ in 0..load.sendable() {
            context.sends.push(Outgoing::new(|out| LoadExec::Load(load.size).encode(out)));
            load.left -= 1;
            load.in_flight += 1;
        }
    }
}
