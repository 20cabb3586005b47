//! The replication protocol. It does no I/O and reads no clock.
//!
//! It is viewstamped replication with the group's order in place of a leader. Every change of the group or the ring
//! starts a view, in which each member reports the rank of its log. All then continue the latest log (`view`), and
//! those that lack it get a snapshot (`transfer`). Members acknowledge the entries that they hold, and apply those
//! that a majority has acknowledged. Two properties of the group make that safe:
//!
//! - A member's messages keep their order, and a view forms only from the reports of all. So whatever a member sent in
//!   an earlier view arrives before this one has formed, and is ignored. Messages need no view number.
//! - When a ring breaks, members may miss different messages just before they are told. But a message that is sent
//!   after such a gap arrives only in the next view. So a rank covers only what some member has acknowledged in the
//!   same view: that prefix has no gap anywhere.

use std::collections::BTreeMap;
use std::time::Instant;

use super::log::{Entry, Log, Position};
use super::queue::{Call, Queue};
use super::transfer::{Donation, Reception};
use super::view::{Epoch, Rank, Report, View};
use super::wire::Frame;
use super::State;
use crate::{Error, Member, Result};

/// What a replica collects while it waits for a snapshot.
const RECEPTION_MAX: usize = 256 << 20;
/// No entries are sent while this much is not committed. With the next limit, that bounds every member's log.
const UNCOMMITTED_MAX: usize = 64 << 20;
/// The updates that all members together have sent and not received back.
const IN_FLIGHT_MAX: usize = 128 << 20;

/// What a replica knows of the others.
#[derive(Clone, Debug, Default)]
pub struct Cluster {
    /// The group, sorted.
    pub members: Vec<Member>,
    /// The ring's number.
    pub ring: u64,
    /// How many nodes are configured.
    pub nodes: u64,
}

/// A state, and how often it was replaced by a snapshot.
pub struct Current<S> {
    pub state: S,
    pub restores: u64,
}

/// How a call has ended.
pub enum Outcome<O> {
    Applied(O),
    /// A barrier has passed, after this many restores.
    Passed(u64),
    Failed(Error),
}

enum Phase {
    /// Collecting the members' reports.
    Forming(BTreeMap<Member, Report>),
    /// The members are too few.
    Blocked,
    Active(Box<Active>),
}

struct Active {
    view: View,
    /// Until this replica holds the view's log.
    reception: Option<Reception>,
    donation: Donation,
    /// One acknowledgement is in flight at a time, so they cover more entries as the load rises.
    sent_ack: Option<u64>,
}

/// One replica. `T` is how the caller of an update or read is told its outcome.
pub struct Protocol<T> {
    me: Member,
    cluster: Cluster,
    quorate: bool,
    phase: Phase,
    /// A report counts in the view that delivers it: its sender's rank cannot change until then.
    report_in_flight: bool,
    /// The size of the cluster has changed, and the others are to be told.
    restart_is_due: bool,
    /// Bytes of its own updates.
    in_flight: usize,
    rank: Rank,
    witnessed: Option<Rank>,
    /// Starts at the applied state, and includes `rank.position`.
    log: Log,
    queue: Queue<T>,
    frame: Vec<u8>,
}

impl<T> Protocol<T> {
    /// `seed` must be random.
    pub fn new(me: Member, seed: u64) -> Protocol<T> {
        let position = Position { index: 0, digest: seed };
        Protocol {
            me,
            cluster: Cluster::default(),
            quorate: true,
            phase: Phase::Forming(BTreeMap::new()),
            report_in_flight: false,
            restart_is_due: false,
            in_flight: 0,
            rank: Rank { epoch: Epoch::default(), position },
            witnessed: None,
            log: Log::new(position),
            queue: Queue::new(seed),
            frame: Vec::new(),
        }
    }

    /// Queues an update or, without one, a barrier.
    pub fn submit(&mut self, update: Option<Vec<u8>>, deadline: Option<Instant>, caller: T) {
        self.queue.push(update, deadline, caller);
    }

    pub fn set_quorate(&mut self, quorate: bool) {
        self.quorate = quorate;
    }

    /// Takes the size of the cluster after a reload. A new one needs a new view, at the same point for all members.
    pub fn set_nodes(&mut self, nodes: u64) {
        self.restart_is_due |= std::mem::replace(&mut self.cluster.nodes, nodes) != nodes;
    }

    /// Starts a view. After an error, here or from a message, the replica must stop.
    pub fn on_change(&mut self, change: impl FnOnce(&mut Cluster)) -> Result<()> {
        change(&mut self.cluster);
        self.phase = Phase::Forming(BTreeMap::new());
        self.cluster.members.contains(&self.me).then_some(()).ok_or(Error::Stopped("the group has too many members"))
    }

    pub fn on_message(&mut self, sender: Member, bytes: &[u8], now: Instant) -> Result<()> {
        let is_member = self.cluster.members.binary_search(&sender).is_ok();
        let Some(frame) = Frame::decode(bytes).filter(|_| is_member) else { return Ok(()) };
        if let (Frame::Entry { update: Some(update), .. }, true) = (frame, sender == self.me) {
            self.in_flight = self.in_flight.saturating_sub(update.len());
        }
        let active = match (&mut self.phase, frame) {
            (_, Frame::Restart) => return self.on_change(|_| {}),
            (_, Frame::Report(report)) => {
                self.on_report(sender, report, now);
                return Ok(());
            }
            (Phase::Active(active), _) => &mut **active,
            _ => return Ok(()),
        };
        let Active { view, reception, donation, .. } = active;
        let is_overrun = reception.as_ref().is_some_and(|reception| reception.log.bytes() > RECEPTION_MAX);
        let log = reception.as_mut().map_or(&mut self.log, |reception| &mut reception.log);
        match frame {
            Frame::Entry { .. } if is_overrun => return Err(Error::Stopped("too many updates wait for its snapshot")),
            Frame::Entry { id, update } => log.push(Entry { id, update: update.map(<[u8]>::to_vec) }),
            Frame::Ack(index) if index > log.end().index => return Err(Error::Stopped("it has missed an update")),
            Frame::Ack(index) => {
                view.on_ack(sender, index);
                self.raise_rank();
            }
            Frame::Request if view.donor == self.me => donation.request(),
            Frame::Chunk { .. } if sender == self.me => donation.on_chunk(),
            Frame::Chunk { total, offset, data } => {
                reception.iter_mut().for_each(|it| it.on_chunk(total, offset, data, now))
            }
            Frame::Failure(reason) => reception.iter_mut().for_each(|it| it.on_failure(reason, now)),
            Frame::Request | Frame::Report(_) | Frame::Restart => {}
        }
        Ok(())
    }

    fn on_report(&mut self, sender: Member, report: Report, now: Instant) {
        self.report_in_flight &= sender != self.me;
        let Phase::Forming(reports) = &mut self.phase else { return };
        reports.insert(sender, report);
        if reports.len() < self.cluster.members.len() {
            return;
        }
        let Some(view) = View::form(reports, self.cluster.ring) else { return self.phase = Phase::Blocked };
        let base = self.witnessed.insert(view.base).position;
        let reception = (!self.log.contains(base)).then(|| Reception::new(base, now));
        if reception.is_some() {
            self.queue.give_up_sent_updates();
        } else {
            self.log.truncate(base.index);
            self.queue.resend_missing(&self.log);
        }
        self.phase = Phase::Active(Box::new(Active { view, reception, donation: Donation::Idle, sent_ack: None }));
        self.raise_rank();
    }

    /// A replica that holds the view's log ranks with the view's latest acknowledgement, or else with its base.
    fn raise_rank(&mut self) {
        let Phase::Active(active) = &self.phase else { return };
        let Active { view, reception: None, .. } = &**active else { return };
        let acknowledged = view.acknowledged.and_then(|index| self.log.position(index));
        self.rank = acknowledged.map_or(view.base, |position| Rank { epoch: view.epoch, position });
    }

    /// Does all that needs the state: restores it, applies committed entries, and takes a requested snapshot.
    pub fn advance<S: State>(
        &mut self,
        current: &mut Current<S>,
        now: Instant,
        mut finish: impl FnMut(Call<T>, Outcome<S::Output>),
    ) {
        if let Phase::Active(active) = &mut self.phase {
            if let Some((state, log)) = active.reception.as_mut().and_then(|reception| reception.restore(now)) {
                (*current, self.log, active.reception) = (Current { state, restores: current.restores + 1 }, log, None);
                self.raise_rank();
            }
        }
        let Phase::Active(active) = &mut self.phase else { return };
        let Active { view, reception: None, donation, .. } = &mut **active else { return };
        while let Some(entry) = self.log.pop_until(view.committed.unwrap_or(0)) {
            let output = entry.update.map(|update| current.state.apply(&update));
            if let Some(call) = self.queue.take(entry.id) {
                finish(call, output.map_or(Outcome::Passed(current.restores), Outcome::Applied));
            }
        }
        donation.prepare(&current.state, &self.log, view.base.position.index);
    }

    /// Fails the calls whose time is up.
    pub fn expire(&mut self, now: Instant) {
        self.queue.expire(now);
    }

    /// Fails all calls, because the replica stops.
    pub fn stop(&mut self, error: &Error) {
        self.queue.fail_all(error);
    }

    /// The calls that have failed or cannot be served.
    pub fn take_failed(&mut self) -> Vec<(Call<T>, Error)> {
        match self.readiness() {
            Err(error) if matches!(self.phase, Phase::Blocked) => self.queue.fail_all(&error),
            Err(error @ (Error::NoQuorum | Error::Transfer(_))) => self.queue.fail_unsent(&error),
            _ => {}
        }
        std::mem::take(&mut self.queue.failed)
    }

    /// Whether the replica is current. [`Error::Timeout`] while it is becoming so.
    pub fn readiness(&self) -> Result<()> {
        match &self.phase {
            _ if !self.quorate => Err(Error::NoQuorum),
            Phase::Blocked => Err(Error::NoQuorum),
            Phase::Forming(_) => Err(Error::Timeout),
            Phase::Active(active) => match &active.reception {
                Some(reception) => Err(reception.failure.clone().map_or(Error::Timeout, Error::Transfer)),
                None => active.view.committed.map(drop).ok_or(Error::Timeout),
            },
        }
    }

    /// Sends what is due, until `send` returns false. Returns whether all was sent.
    pub fn flush(&mut self, now: Instant, mut send: impl FnMut(&[u8]) -> Result<bool>) -> Result<bool> {
        let mut is_open = true;
        let mut offer = |frame: Frame<'_>| -> Result<bool> {
            self.frame.clear();
            frame.encode(&mut self.frame);
            is_open = is_open && send(&self.frame)?;
            Ok(is_open)
        };
        self.restart_is_due = self.restart_is_due && !offer(Frame::Restart)?;
        match &mut self.phase {
            Phase::Forming(reports) => {
                // Before the first ring event, the number of nodes is not known.
                if !self.report_in_flight && !reports.contains_key(&self.me) && self.cluster.nodes > 0 {
                    let report = Report { rank: self.rank, witnessed: self.witnessed, nodes: self.cluster.nodes };
                    self.report_in_flight = offer(Frame::Report(report))?;
                }
            }
            Phase::Blocked => {}
            Phase::Active(active) => match &mut **active {
                Active { reception: Some(reception), .. } => {
                    if reception.must_request(now) && offer(Frame::Request)? {
                        reception.mark_requested();
                    }
                }
                Active { view, donation, sent_ack, .. } => {
                    let end = self.log.end().index;
                    if *sent_ack == view.ack_of(self.me) && *sent_ack < Some(end) && offer(Frame::Ack(end))? {
                        *sent_ack = Some(end);
                    }
                    let may_send = self.quorate && self.log.bytes() < UNCOMMITTED_MAX;
                    let share = IN_FLIGHT_MAX / self.cluster.members.len().max(1);
                    while let Some(entry) = self.queue.next_unsent().filter(|_| may_send && self.in_flight < share) {
                        if !offer(Frame::Entry { id: entry.id, update: entry.update.as_deref() })? {
                            break;
                        }
                        self.in_flight += entry.len();
                        self.queue.mark_sent();
                    }
                    while donation.next_frame().map_or(Ok(false), &mut offer)? {
                        donation.mark_sent();
                    }
                }
            },
        }
        Ok(is_open)
    }
}
