//! The outbound direction of a libqb connection: encodes events into the event ring buffer, or into the client's
//! backlog if they do not fit.

use evensong_proto::control::ControlEvent;
use evensong_shm::Body;

use super::codec::{cfg, cmap, cpg, quorum, votequorum, Message};
use super::ring::Producer;
use crate::ipc::backlog::{Backlog, Queued, SharedBody};
use crate::ipc::connection::Event;
use crate::ipc::fault::Fault;
use crate::ipc::reassembly::Fragment;

/// Events of one client.
#[derive(Debug)]
pub struct EventQueue {
    pub ring: Producer,
    /// Size of the buffer into which the library copies an event.
    event_max: u32,
    /// The group of the latest configuration change, which may still be in the backlog.
    latest_group: cpg::Group,
    /// The group of the latest configuration change that has entered the event ring buffer. Fragments use this group,
    /// because they are encoded only when they leave the backlog.
    queued_group: cpg::Group,
    message: Message,
}

impl EventQueue {
    pub fn new(ring: Producer, event_max: u32) -> EventQueue {
        let group = cpg::Group::default();
        EventQueue { ring, event_max, latest_group: group, queued_group: group, message: Message::default() }
    }

    /// Encodes an event into the ring buffer or, if that is full or `backlog` is not empty, into `backlog`.
    /// `quorum_model` selects the format of quorum events.
    #[inline]
    pub fn push(
        &mut self,
        event: &Event<'_>,
        quorum_model: u32,
        shared: SharedBody<'_>,
        backlog: &mut Backlog,
    ) -> Result<(), Fault> {
        let (out, mut body) = (&mut self.message, &[][..]);
        match *event {
            Event::CpgDeliver { node, pid, payload, data } => {
                self.latest_group.deliver(out, (node, pid), payload.len());
                body = data;
            }
            Event::CpgConfchg(change) => {
                cpg::confchg(out, change);
                self.latest_group.follow(out);
            }
            Event::CpgTotemConfchg(change) => cpg::totem_confchg(out, change),
            Event::Control(ControlEvent::Cfg(event)) => cfg::event(out, event),
            Event::Control(ControlEvent::Cmap(event)) => cmap::event(out, event),
            Event::Control(ControlEvent::Quorum(event)) => quorum::event(out, event, quorum_model),
            Event::Control(ControlEvent::Votequorum(event)) => votequorum::event(out, event),
            Event::CpgNote(_)
            | Event::EvsDeliver { .. }
            | Event::EvsConfchg(_)
            | Event::Control(ControlEvent::Saf(_)) => return Ok(()),
        }
        self.check_size(body)?;
        if backlog.may_bypass(shared) && self.ring.push(&self.message, body)? {
            self.queued_group.follow(&self.message);
            return Ok(());
        }
        backlog.push(&self.message, body, shared)
    }

    /// Writes an entry of the backlog. Returns false if the entry does not fit in the ring buffer.
    pub fn push_queued(&mut self, entry: Queued<'_>) -> Result<bool, Fault> {
        match entry {
            Queued::Record(record, rest) => {
                let written = self.ring.push(record, &[Body::of_slice(rest)])?;
                if written {
                    self.queued_group.follow(record);
                }
                Ok(written)
            }
            Queued::Fragment(Fragment { from, part, total, .. }, data) => {
                self.queued_group.deliver_fragment(&mut self.message, from, part, total, data.len() as u32);
                let body = [Body::of_slice(data)];
                self.check_size(&body)?;
                self.ring.push(&self.message, &body)
            }
        }
    }

    /// Fails if the encoded event and its `body` exceed `event_max`. The library could neither read nor skip such an
    /// event.
    #[inline]
    fn check_size(&self, body: &[Body<'_>]) -> Result<(), Fault> {
        let (len, max) = (self.message.len() as u32 + body.iter().map(|part| part.len()).sum::<u32>(), self.event_max);
        if len > max {
            return Err(Fault::slow(format!(
                "an event of {len} bytes exceeds its library's buffer of {max}; use evensong's libraries"
            )));
        }
        Ok(())
    }
}
