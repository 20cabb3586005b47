//! A replicated counter: the test-only example of a service. After a merge, the highest value wins.

use evensong_proto::control::{ControlAnswer, ControlRequest};
use evensong_proto::counter::{Answer, Request};
use evensong_proto::cursor::{DecodeError, Order, Reader, Writer};
use evensong_proto::ids::{ClientId, NodeId};
use evensong_proto::{Service, Status};

use super::context::{Context, ControlService, Outcome, Outgoing};
use crate::wire::service::{begin, Incoming, SERVICE_HEADER};

const SERVICE: u32 = Service::Counter as u32;
const ADD: u32 = 0;
const STATE: u32 = 1;

#[derive(Debug, Default)]
pub struct Counter {
    total: u64,
    /// The highest value received in state transfer.
    highest: u64,
}

fn encode(function: u32, value: u64) -> Outgoing {
    Outgoing::new(|out| {
        begin(out, SERVICE, function, SERVICE_HEADER + 8);
        Writer::new(out, Order::NATIVE).u64(value);
    })
}

impl ControlService for Counter {
    fn on_request(
        &mut self,
        _: ClientId,
        request: ControlRequest,
        context: &mut Context<'_>,
    ) -> Outcome<ControlAnswer> {
        let ControlRequest::Counter(request) = request else { return Outcome::Refused(Status::InvalidParam) };
        match request {
            Request::Add { amount } => {
                context.sends.push(encode(ADD, amount));
                Outcome::Done(None)
            }
            Request::Get => Outcome::Done(Some(Answer::Total { total: self.total }.into())),
        }
    }

    fn deliver(&mut self, _: NodeId, message: &Incoming<'_>, _: &mut Context<'_>) -> Result<(), DecodeError> {
        assert_eq!(message.service, SERVICE, "a service must receive only its own messages");
        let mut reader = Reader::new(message.bytes, message.order);
        reader.skip(SERVICE_HEADER, "service header")?;
        let value = reader.u64("value")?;
        match message.function {
            ADD => self.total = self.total.saturating_add(value),
            _ => self.highest = self.highest.max(value),
        }
        Ok(())
    }

    fn in_sync(&self) -> Option<u32> {
        Some(SERVICE)
    }

    fn needs_sync(&self) -> bool {
        self.total > 0
    }

    fn process(&mut self, context: &mut Context<'_>) {
        context.sends.push(Outgoing { resent_each_sync: true, ..encode(STATE, self.total) });
    }

    fn activate(&mut self, _: &mut Context<'_>) {
        self.total = self.total.max(self.highest);
    }
}
