//! A simulated client that uses all SA Forum services at random. All clients share one event channel and one lock, and
//! each host has a message queue. Other objects are created and deleted only to vary the replicated state.

use evensong_proto::saf::evt::{Delivery, EventRef};
use evensong_proto::saf::lck::LockStatus;
use evensong_proto::saf::{ckpt, evt, lck, msg, Answer, Blob, Kind, Op, Request, FOREVER};
use evensong_proto::Status;

use super::check::{Holder, Observations};
use super::MILLI;
use crate::check::{wrong, Checked, Property};
use crate::options::Options;
use crate::rng::Rng;

/// The handles under which each program opens its objects.
const CHANNEL: u64 = 1;
const RESOURCE: u64 = 2;
const QUEUE: u64 = 3;
const CHECKPOINT: u64 = 4;
const SCRATCH_QUEUE: u64 = 5;

/// The state of the program's node when a reply comes.
#[derive(Clone, Copy, Debug)]
pub struct Situation {
    /// The node's configuration, as an index of the checker's `configs`.
    pub config: Option<usize>,
    /// Whether the node has had quorum at any time in that configuration. Always true without a quorum provider.
    pub quorate: bool,
}

#[derive(Debug)]
pub struct Program {
    index: usize,
    pub host: usize,
    pub life: u32,
    hosts: u64,
    pub rng: Rng,
    pub exited: bool,
    pub has_events: bool,
    /// The requests that await a reply, oldest first. `Request::Publish` gets none, and is not listed.
    unanswered: Vec<Request>,
    subscribed: bool,
    /// Whether the lock that it holds is exclusive; `None` if it holds no lock.
    holds: Option<bool>,
    sent: u32,
    /// The number of events that the program has published and not yet received itself.
    unechoed: u32,
}

fn name(number: u64) -> Blob {
    Blob(number.to_string().into())
}

fn submit(op: impl Into<Op>) -> Request {
    Request::Submit { tag: None, op: op.into() }
}

fn call(op: impl Into<Op>) -> Request {
    Request::Call { op: op.into() }
}

fn open_queue(handle: u64, name: Blob, retention: u64) -> msg::Op {
    let attributes = msg::Attributes { persistent: retention == FOREVER, sizes: vec![4000; 4], retention };
    msg::Op::Open { handle, name, create: Some(attributes), notify: true, empty: false }
}

impl Program {
    pub fn new(index: usize, host: usize, life: u32, options: &Options) -> Program {
        Program {
            index,
            host,
            life,
            hosts: options.ids.len() as u64,
            rng: Rng::new(options.seed, 1000 + index as u64),
            exited: false,
            has_events: false,
            unanswered: Vec::new(),
            subscribed: false,
            holds: None,
            sent: 0,
            unechoed: 0,
        }
    }

    /// Describes the replies and events that it still waits for, if any.
    pub fn missing(&self) -> Option<String> {
        let Program { index, unanswered, unechoed, .. } = self;
        (!unanswered.is_empty() || *unechoed > 0)
            .then(|| format!("client {index} waits for {unechoed} of its own events and for replies to {unanswered:?}"))
    }

    /// Its next requests, of which only the last may block. There are none while it awaits a reply. If `quiet` is set,
    /// it only fetches pending events.
    pub fn act(&mut self, quiet: bool, seen: &mut Observations) -> Vec<Request> {
        let mut requests = Vec::new();
        if !self.unanswered.is_empty() {
            return requests;
        }
        if std::mem::take(&mut self.has_events) {
            requests.push(Request::TakeEvents { count: self.rng.pick(&[3, u32::MAX]) });
        }
        match self.rng.below(6) {
            _ if quiet => {}
            _ if !self.subscribed => requests.extend([
                submit(evt::Op::Open { handle: CHANNEL, name: name(0), publish: true, subscribe: true, create: true }),
                call(evt::Op::Subscribe { handle: CHANNEL, subscription: 1, filters: Vec::new() }),
            ]),
            0 => (0..3).for_each(|_| requests.push(self.publish())),
            1 => {
                let to = name(self.rng.below(self.hosts));
                requests.push(submit(msg::Op::Send { to, message: self.message() }));
            }
            2 => requests.extend([
                submit(open_queue(QUEUE, name(self.host as u64), FOREVER)),
                call(msg::Op::Get { handle: QUEUE, capacity: u64::MAX, timeout: self.rng.below(50) * MILLI }),
            ]),
            3 => self.lock(&mut requests, seen),
            4 => (0..3).for_each(|_| requests.push(submit(self.checkpoint_op()))),
            _ => requests.push(submit(self.group_op())),
        }
        self.unanswered.extend(requests.iter().filter(|request| !matches!(request, Request::Publish { .. })).cloned());
        requests
    }

    fn publish(&mut self) -> Request {
        self.sent += 1;
        self.unechoed += 1;
        // For the checker, the event id has the sender in its high half and the event's number in its low half.
        let (id, mut event) = ((self.index as u64) << 32 | u64::from(self.sent), Blob::default());
        let retention = if self.rng.one_in(8) { self.rng.between(1, 5000) * MILLI } else { 0 };
        EventRef { id, retention, ..EventRef::default() }.encode(&mut event.0);
        match retention {
            0 => Request::Publish { handle: CHANNEL, event },
            _ => submit(evt::Op::Publish { handle: CHANNEL, event }),
        }
    }

    fn message(&mut self) -> msg::Message {
        self.sent += 1;
        // For the checker, `kind` carries the sender and `version` the message's number.
        msg::Message { kind: self.index as u32, version: self.sent, data: Blob(vec![7; 200]), ..Default::default() }
    }

    fn lock(&mut self, requests: &mut Vec<Request>, seen: &mut Observations) {
        let (handle, lock, rng) = (RESOURCE, 1, &mut self.rng);
        if self.holds.is_none() {
            requests.push(submit(lck::Op::Open { handle, name: name(0), create: true }));
            requests.extend(rng.one_in(4).then(|| submit(lck::Op::Purge { handle })));
            let (exclusive, no_queue, orphan) = (!rng.one_in(3), rng.one_in(3), rng.one_in(4));
            let timeout = rng.below(100) * MILLI;
            requests.push(call(lck::Op::Lock { handle, lock, exclusive, no_queue, orphan, signal: 0, timeout }));
        } else if rng.one_in(3) {
            self.holds = None;
            seen.release(self.index);
            requests.push(call(lck::Op::Unlock { handle, lock }));
        } else {
            // Check that the program still has its lock: the reply to any call shows whether the handle is still valid.
            // A purge serves as that call, because it removes only orphaned locks and so leaves this lock alone.
            requests.push(call(lck::Op::Purge { handle }));
        }
    }

    fn checkpoint_op(&mut self) -> Op {
        let (handle, time, rng) = (CHECKPOINT, 0, &mut self.rng);
        let (id, after) = (name(rng.below(3)), rng.pick(&[0, 300 * MILLI, FOREVER, FOREVER]));
        let data = Blob(vec![rng.draw() as u8; rng.pick(&[1, 100, 6000])]);
        let limits = ckpt::Attributes { max_sections: 3, max_section_size: 6050, max_id_size: 1, ..Default::default() };
        let op = match rng.below(20) {
            0 => return Op::Unlink { kind: Kind::Checkpoint, name: id },
            1 | 2 => return Op::Close { handle },
            3..=8 => {
                let create = rng.one_in(2).then_some(ckpt::Attributes { retention: after, ..limits });
                ckpt::Op::Open { handle, name: id, read: true, write: true, create }
            }
            9..=12 => ckpt::Op::Create { handle, id: Some(id), expiry: ckpt::Expiry { time, after }, time, data },
            13 => ckpt::Op::Delete { handle, id },
            14 => ckpt::Op::SetExpiry { handle, id, expiry: ckpt::Expiry { time, after } },
            15 => ckpt::Op::Overwrite { handle, id, time, data },
            _ => ckpt::Op::Write { handle, time, elements: vec![ckpt::Write { id, offset: rng.below(99), data }] },
        };
        op.into()
    }

    fn group_op(&mut self) -> Op {
        let (group, queue, timeout) = (name(2000), name(1000 + self.rng.below(3)), 500 * MILLI);
        let op = match self.rng.below(12) {
            0 => return Op::Unlink { kind: Kind::Queue, name: queue },
            1 => return Op::Close { handle: SCRATCH_QUEUE },
            2 => msg::Op::CreateGroup { name: group, policy: self.rng.between(1, 4) as u32 },
            3 | 4 => open_queue(SCRATCH_QUEUE, queue, self.rng.pick(&[0, timeout])),
            5 | 6 => msg::Op::Insert { group, queue },
            7 => msg::Op::Get { handle: SCRATCH_QUEUE, capacity: u64::MAX, timeout },
            8 => msg::Op::SendReceive { to: group, message: self.message(), capacity: 0, timeout },
            _ => msg::Op::Send { to: group, message: self.message() },
        };
        op.into()
    }

    pub fn on_reply(
        &mut self,
        status: Status,
        answer: Option<Answer>,
        now: Situation,
        seen: &mut Observations,
    ) -> Checked {
        match (self.unanswered.remove(0), answer) {
            (_, Some(Answer::Events { records })) => {
                for delivery in Delivery::parse_all(&records) {
                    let EventRef { id, retention, .. } = EventRef::parse(delivery.event).expect("a valid event");
                    seen.event(self.index, ((id >> 32) as u32, id as u32), retention > 0)?;
                    self.unechoed -= u32::from(id >> 32 == self.index as u64);
                }
            }
            (_, Some(Answer::Message { message, .. })) => {
                seen.message((self.host, self.life), (message.kind, message.version))?;
            }
            (Request::Call { op: Op::Evt { .. } }, _) => self.subscribed = status == Status::Ok,
            (Request::Call { op: Op::Lck { op } }, answer) => {
                if let (lck::Op::Lock { exclusive, .. }, Some(Answer::Lock { status: LockStatus::Granted })) =
                    (op, answer)
                {
                    if !now.quorate {
                        return wrong(
                            Property::LockExclusion,
                            format!("client {} got a lock without quorum", self.index),
                        );
                    }
                    self.holds = Some(exclusive);
                }
                match (status, self.holds) {
                    (Status::Ok, Some(exclusive)) => seen.hold(self.index, Holder { exclusive, config: now.config })?,
                    (Status::BadHandle, _) => {
                        self.holds = None;
                        seen.release(self.index);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        Ok(())
    }
}
