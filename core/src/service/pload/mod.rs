//! The load test: every node of the cluster sends a number of messages, and says in its log how long it took until
//! that many had come.
//!
//! Only rings of our nodes are tested: a node of the original would pass over these messages, and its own test
//! ends with the end of its daemon.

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

/// Largest message, as in the original.
const SIZE_MAX: u32 = 1_000_000;
/// Most bytes, and most messages, of a node that are under way at a time.
const BYTES_UNDER_WAY: u32 = 256 * 1024;
/// As above.
const UNDER_WAY: u32 = 64;
const LOG: &str = "PLOAD";

/// The service.
#[derive(Debug, Default)]
pub struct Pload {
    load: Option<LoadTest>,
}

/// A test that runs.
#[derive(Debug)]
struct LoadTest {
    /// What was asked for.
    count: u32,
    size: u32,
    /// Messages that this node has not sent yet, and those that it has sent and not got.
    left: u32,
    under_way: u32,
    /// Messages that came, of all nodes, and when the first did.
    came: u32,
    since: Instant,
    /// When more can be sent.
    due: Option<Instant>,
}

impl Pload {
    /// A request of a client. It is answered when the test begins, not when it ends.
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
    fn room(&self) -> u32 {
        let at_once = (BYTES_UNDER_WAY / self.size.max(1)).clamp(1, UNDER_WAY);
        at_once.saturating_sub(self.under_way).min(self.left)
    }

    fn result(&self, now: Instant) -> String {
        // A short test may take no time at all on a clock like this.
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
            // What was under way may have been lost with the old ring.
            load.under_way = 0;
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
                self.load = Some(LoadTest { count, size, left: count, under_way: 0, came: 0, since: now, due });
            }
            (Some(LoadExec::Load(_)), Some(load)) => {
                if load.came == 0 {
                    load.since = now;
                }
                load.came = load.came.saturating_add(1);
                if load.came == load.count {
                    context.log(LogLevel::Notice, LOG, load.result(now));
                }
                if origin == context.config.node {
                    load.under_way = load.under_way.saturating_sub(1);
                    load.due = (load.left > 0).then_some(now);
                }
                if load.came >= load.count && load.left == 0 && load.under_way == 0 {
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
        for _ in 0..load.room() {
            context.sends.push(Outgoing::new(|out| LoadExec::Load(load.size).encode(out)));
            load.left -= 1;
            load.under_way += 1;
        }
    }
}
