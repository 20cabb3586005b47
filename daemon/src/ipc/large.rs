//! Large messages on their way to clients. They come in pieces, and nobody is to be woken for a piece: the
//! daemon has the pieces until a message is whole. All clients that get it share them.
//!
//! A message may never become whole: its sender stopped, or was told to send it again. One that sends anew, or
//! leaves, takes it along. Otherwise its pieces are let go after a while, if the members of the group have
//! changed since (then no more of them can come) or the memory is needed.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use evensong_core::node::Node;
use evensong_proto::ids::{ClientId, GroupName, NodeId};
use evensong_proto::{event, CpgConfchg, Part, Payload, Status};
use evensong_shm::Body;

use super::backlog::Bundle;
use super::clients::{Clients, Fault};

/// How long a message may stand still before its pieces can be let go.
const STALE: Duration = Duration::from_secs(10);

/// Bytes that a member may have left unread behind its ring when the next message begins, as long as it reads on,
/// and how long ago that may be.
const AHEAD: u64 = 8 << 20;
const READS_ON: Duration = Duration::from_millis(5);

/// How long memory is held free for a message of which no more comes: a little less than its sender tries again.
const PROMISED: Duration = Duration::from_millis(500);

/// Memory that is held free for the rest of a message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Promise {
    bytes: u64,
    /// When a piece of it was last taken.
    at: Instant,
}

/// Node and process.
pub(super) type Sender = (NodeId, u32);

/// A piece as it comes in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Piece {
    pub from: Sender,
    pub part: Part,
    /// Length of the whole message.
    pub total: u32,
    pub payload: Payload,
}

/// A piece with its event, which all members share; `None`: there is no memory for it.
#[derive(Clone, Debug)]
pub(super) struct Shared {
    piece: Piece,
    event: Option<Rc<Bundle>>,
}

#[derive(Debug)]
struct Message {
    total: u32,
    len: u64,
    pieces: Vec<Rc<Bundle>>,
    /// When it last grew, or the members changed.
    grown: Instant,
    /// The members have changed: its sender is told to send it again, unless all of it was under way.
    doubtful: bool,
    /// Pieces of it are gone.
    lost: bool,
}

/// What is on its way to one client.
#[derive(Debug, Default)]
pub(super) struct Unfinished {
    group: Option<GroupName>,
    messages: BTreeMap<Sender, Message>,
}

/// What a piece led to.
#[derive(Debug)]
enum Outcome {
    /// More has to come, or it belongs to nothing that the client heard the beginning of.
    Kept,
    Whole(Vec<Rc<Bundle>>),
    /// The message would be whole, had there been memory for it.
    Lost,
}

impl Unfinished {
    fn piece(&mut self, piece: Piece, event: Option<Rc<Bundle>>, now: Instant) -> Outcome {
        let Piece { from, part, total, payload } = piece;
        if part == Part::First {
            let message = Message { total, len: 0, pieces: Vec::new(), grown: now, doubtful: false, lost: false };
            self.messages.insert(from, message);
        }
        let Some(message) = self.messages.get_mut(&from) else { return Outcome::Kept };
        message.len += u64::from(payload.len());
        message.grown = now;
        match event {
            Some(event) if !message.lost => message.pieces.push(event),
            _ => message.lose(),
        }
        let sum = message.len.cmp(&u64::from(total));
        if message.total != total || sum.is_gt() || (part == Part::Last && sum.is_ne()) {
            // What does not add up is no message.
            self.messages.remove(&from);
            return Outcome::Kept;
        }
        if part != Part::Last {
            return Outcome::Kept;
        }
        match self.messages.remove(&from) {
            Some(message) if !message.lost => Outcome::Whole(message.pieces),
            _ => Outcome::Lost,
        }
    }

    /// The group of the client has changed, or it is in another one.
    fn follow(&mut self, change: &CpgConfchg, now: Instant) {
        if self.group != Some(change.group) {
            self.messages.clear();
            self.group = Some(change.group);
        }
        change.left.iter().for_each(|member| drop(self.messages.remove(&(member.node, member.pid))));
        self.messages.values_mut().for_each(|message| (message.doubtful, message.grown) = (true, now));
    }

    /// Lets go of messages that have stood still for long: doubtful ones, or all.
    fn let_go(&mut self, now: Instant, all: bool) {
        let is_stale = |message: &&mut Message| now.saturating_duration_since(message.grown) >= STALE;
        let stale = self.messages.values_mut().filter(is_stale);
        stale.filter(|message| all || message.doubtful).for_each(Message::lose);
    }
}

impl Message {
    fn lose(&mut self) {
        self.lost = true;
        self.pieces = Vec::new();
    }
}

impl Clients {
    /// Most bytes that unfinished messages may bring what is kept to: ordinary events need some, too.
    fn unfinished_max(&self) -> u64 {
        self.kept_max() / 4 * 3
    }

    /// Whether a piece of `len` bytes can be kept.
    pub(super) fn has_memory_for(&mut self, len: u64) -> bool {
        let max = self.unfinished_max();
        if self.kept() + len > max {
            self.let_go_of_unfinished(true);
        }
        self.kept() + len <= max
    }

    /// Makes room for a piece that comes from the ring and cannot be refused. Who has left much unread has to go for it:
    /// else all who get the message would lose it.
    fn make_room_for(&mut self, len: u64) -> bool {
        while !self.has_memory_for(len) {
            if !self.close_the_fullest(AHEAD) {
                return false;
            }
        }
        true
    }

    /// Whether a piece of a sender here can be taken; the error is what its call is answered with.
    pub(super) fn admit(&mut self, id: ClientId, from: Sender, piece: (Part, u32, u32)) -> Result<(), Status> {
        let ((part, total, len), now) = (piece, self.looked);
        let rest = u64::from(total.saturating_sub(len));
        if part != Part::First {
            let own = self.get(id).and_then(|client| client.unfinished.messages.get(&from));
            if own.is_some_and(|message| message.lost) {
                return Err(Status::Interrupt);
            }
            if !self.has_memory_for(len.into()) {
                return Err(Status::TryAgain);
            }
            if part == Part::Last {
                self.promised.remove(&id);
            } else if let Some(promise) = self.promised.get_mut(&id) {
                *promise = Promise { bytes: promise.bytes.saturating_sub(len.into()), at: now };
            }
            return Ok(());
        }
        if u64::from(total) > self.unfinished_max() {
            return Err(Status::TooBig);
        }
        // For all of it, and for the rest of those that others have begun, so that nobody sends half for nothing: they
        // would wait for each other's memory, give up at the same time and begin anew.
        self.promised.retain(|client, promise| *client != id && now.duration_since(promise.at) < PROMISED);
        let others = self.promised.values().map(|promise| promise.bytes).sum::<u64>();
        if !self.has_memory_for(others.saturating_add(total.into())) {
            return Err(Status::TryAgain);
        }
        self.promised.insert(id, Promise { bytes: rest, at: now });
        Ok(())
    }

    /// The piece as it goes into rings, the same for all members; `None` when it cannot be kept.
    fn event_of(&mut self, piece: Piece, node: &Node, body: Body<'_>) -> Option<Rc<Bundle>> {
        if let Some(shared) = self.piece.take().filter(|shared| shared.piece == piece) {
            self.piece = Some(shared.clone());
            return shared.event;
        }
        let Piece { from: (from, pid), part, total, payload } = piece;
        let event = self.make_room_for(payload.len().into()).then(|| {
            let header = event::cpg_partial_deliver(from, pid, part, payload.len());
            let prefix = event::partial_prefix(total);
            let caller = matches!(payload, Payload::Caller { .. }).then_some(body);
            let pieces = caller.into_iter().chain(node.payload_pieces(payload).map(Body::of_slice));
            Bundle::of(header, std::iter::once(Body::of_slice(&prefix)).chain(pieces), &self.account)
        });
        self.piece = Some(Shared { piece, event: event.flatten() });
        self.piece.as_ref()?.event.clone()
    }

    /// Takes a piece of a message for a client, which gets all of them once they are whole.
    #[cold]
    pub(super) fn take_piece(&mut self, to: ClientId, piece: Piece, node: &Node, body: Body<'_>) {
        if self.get(to).is_none_or(|client| client.closing || client.gone) {
            return;
        }
        let (now, event) = (self.looked, self.event_of(piece, node, body));
        self.counters.events += 1;
        self.sweep.get_or_insert(now + STALE);
        let Some(client) = self.get(to).filter(|client| !client.closing) else { return };
        client.work.events += 1;
        match client.unfinished.piece(piece, event, now) {
            Outcome::Kept => {}
            Outcome::Whole(pieces) => {
                self.fresh += u64::from(piece.total);
                self.keep_message(to, pieces);
            }
            Outcome::Lost => {
                let (NodeId(node), pid) = piece.from;
                let reason = format!(
                    "there is no memory for a message of {} bytes from process {pid} of node {node}",
                    piece.total
                );
                self.close(to, Fault::Slow, reason);
            }
        }
    }

    /// Whether a member keeps up with large messages: then the next one can be on its way while it reads.
    pub(super) fn keeps_up(&self, to: ClientId, now: Instant) -> bool {
        let client = self.slots.get(to.0 as usize).and_then(Option::as_deref);
        client.is_some_and(|client| {
            client.backlog.bytes() < AHEAD && client.lag.is_none_or(|lag| lag.stands_still(now) < READS_ON)
        })
    }

    /// A client is about to be told of a change of its group. One that does not stay misses what comes until it is back:
    /// then the end of another message could be taken for that of one which it had heard the beginning of.
    pub(super) fn follow_change(&mut self, to: ClientId, change: &CpgConfchg, stays: bool) {
        let now = self.looked;
        match self.get(to) {
            Some(client) if stays => client.unfinished.follow(change, now),
            Some(client) => *client.unfinished = Unfinished::default(),
            None => {}
        }
    }

    /// When [`Clients::sweep`] is due, if ever.
    pub fn sweep_due(&self) -> Option<Instant> {
        self.sweep
    }

    /// Lets go of what will not become whole any more, if it is time for that.
    pub fn sweep(&mut self, now: Instant) {
        if self.sweep.is_some_and(|due| now >= due) {
            self.let_go_of_unfinished(false);
            let any = self.each().any(|client| !client.unfinished.messages.is_empty());
            self.sweep = any.then(|| now + STALE);
            if !any {
                self.account.rest();
            }
        }
    }

    fn let_go_of_unfinished(&mut self, all: bool) {
        let now = self.looked;
        self.slots.iter_mut().flatten().for_each(|client| client.unfinished.let_go(now, all));
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixStream;
    use std::sync::atomic::Ordering;

    use evensong_core::config::NodeConfig;
    use evensong_core::input::Input;
    use evensong_core::time::Instant as CoreInstant;
    use evensong_proto::CpgMember;
    use evensong_proto::Request;
    use evensong_proto::{RecordHeader, Service, Welcome};
    use evensong_shm::{Control, Memory};

    use super::super::backlog::Account;
    use super::super::{Limits, Link};
    use super::*;
    use crate::effects::Effects;

    const A: Sender = (NodeId(1), 10);
    const B: Sender = (NodeId(2), 10);

    fn piece(from: Sender, part: Part, total: u32, len: u32) -> Piece {
        Piece { from, part, total, payload: Payload::Caller { key: 0, len } }
    }

    /// Number of pieces of the message that is whole now.
    fn take(all: &mut Unfinished, piece: Piece, now: Instant) -> Option<usize> {
        let event = Bundle::of(RecordHeader::default(), std::iter::empty(), &Account::default());
        match all.piece(piece, event, now) {
            Outcome::Whole(pieces) => Some(pieces.len()),
            Outcome::Kept => None,
            Outcome::Lost => Some(0),
        }
    }

    fn change(group: &str, left: &[Sender]) -> CpgConfchg {
        let left = left.iter().map(|(node, pid)| CpgMember { node: *node, pid: *pid, reason: 5 }).collect();
        let group = GroupName::new(group.as_bytes()).expect("short");
        CpgConfchg { group, members: Vec::new(), left, joined: Vec::new() }
    }

    #[test]
    fn pieces_of_two_senders_mix_and_what_does_not_add_up_is_dropped() {
        let (mut all, now) = (Unfinished::default(), Instant::now());
        assert_eq!(take(&mut all, piece(A, Part::First, 5, 2), now), None);
        assert_eq!(take(&mut all, piece(B, Part::First, 4, 2), now), None);
        assert_eq!(take(&mut all, piece(A, Part::Continued, 5, 2), now), None);
        assert_eq!(take(&mut all, piece(B, Part::Last, 4, 2), now), Some(2));
        assert_eq!(take(&mut all, piece(A, Part::Last, 5, 1), now), Some(3));
        for wrong in [piece(A, Part::Last, 5, 1), piece(A, Part::Last, 6, 3), piece(A, Part::Continued, 5, 4)] {
            take(&mut all, piece(A, Part::First, 5, 2), now);
            assert_eq!(take(&mut all, wrong, now), None);
            assert_eq!(take(&mut all, piece(A, Part::Last, 5, 3), now), None, "{wrong:?}");
        }
        assert!(all.messages.is_empty());
    }

    #[test]
    fn messages_go_with_their_sender_and_with_the_group() {
        let (mut all, now) = (Unfinished::default(), Instant::now());
        all.follow(&change("one", &[]), now);
        take(&mut all, piece(A, Part::First, 5, 2), now);
        take(&mut all, piece(B, Part::First, 5, 2), now);
        all.follow(&change("one", &[A]), now);
        assert_eq!(take(&mut all, piece(A, Part::Last, 5, 3), now), None);
        assert_eq!(take(&mut all, piece(B, Part::Last, 5, 3), now), Some(2));
        take(&mut all, piece(B, Part::First, 5, 2), now);
        all.follow(&change("two", &[]), now);
        assert_eq!(take(&mut all, piece(B, Part::Last, 5, 3), now), None);
    }

    #[test]
    fn what_stands_still_gives_way_and_is_never_taken_for_whole() {
        let (mut all, now) = (Unfinished::default(), Instant::now());
        all.follow(&change("one", &[]), now);
        take(&mut all, piece(A, Part::First, 5, 2), now);
        all.let_go(now + STALE, false);
        assert!(!all.messages[&A].lost, "its sender may go on");
        all.follow(&change("one", &[]), now + STALE);
        all.let_go(now + STALE, false);
        assert!(!all.messages[&A].lost, "the rest may be on its way");
        all.let_go(now + STALE * 2, false);
        assert!(all.messages[&A].lost && all.messages[&A].pieces.is_empty());
        assert_eq!(take(&mut all, piece(A, Part::Last, 5, 3), now), Some(0));
        take(&mut all, piece(B, Part::First, 5, 2), now);
        all.let_go(now + STALE, true);
        assert!(all.messages[&B].lost, "the memory is needed");
    }

    /// A client of which the program is this test.
    fn client(clients: &mut Clients) -> ClientId {
        let (memory, _fd) = Memory::create(Welcome::accept(clients.limits().ring_size)).expect("shared memory");
        let (socket, _peer) = UnixStream::pair().expect("two sockets");
        clients.add(Link::new(socket.into(), memory), Service::Cpg, 1)
    }

    /// The program reads all that there is for it.
    fn read_all(clients: &mut Clients, id: ClientId) {
        while clients.get(id).is_some_and(|client| client.has_backlog()) {
            let memory = clients.get(id).expect("it is there").link.memory();
            let control = Control(&memory);
            control.event_head().store(control.event_tail().load(Ordering::Relaxed), Ordering::Relaxed);
            clients.move_backlog(id);
            clients.flush();
        }
    }

    /// Another node sends messages of 2 MB to both; only one of them reads.
    fn send(clients: &mut Clients, count: u32, deaf: ClientId, keen: ClientId) {
        const LEN: u32 = 1_000_000;
        let (node, bytes) = (Node::new(NodeConfig::default()), vec![0; LEN as usize]);
        for _ in 0..count {
            for part in [Part::First, Part::Last] {
                for to in [deaf, keen] {
                    clients.take_piece(to, piece(B, part, 2 * LEN, LEN), &node, Body::of_slice(&bytes));
                }
                clients.piece = None;
            }
            clients.flush();
            read_all(clients, keen);
        }
    }

    fn is_closing(clients: &mut Clients, id: ClientId) -> bool {
        clients.get(id).is_none_or(|client| client.closing)
    }

    #[test]
    fn one_who_does_not_read_takes_nobody_along_when_the_memory_ends() {
        let mut clients = Clients::new(Limits { kept_max: 64 << 20, ..Limits::default() });
        let (deaf, keen) = (client(&mut clients), client(&mut clients));
        send(&mut clients, 100, deaf, keen);
        assert_eq!([deaf, keen].map(|id| is_closing(&mut clients, id)), [true, false]);
    }

    #[test]
    fn one_who_does_not_read_for_long_has_a_limit_for_large_messages_too() {
        let mut clients = Clients::new(Limits::default());
        let (deaf, keen) = (client(&mut clients), client(&mut clients));
        send(&mut clients, 50, deaf, keen);
        assert!(!is_closing(&mut clients, deaf), "it has time");
        clients.looked += clients.limits().reader_timeout;
        send(&mut clients, 1, deaf, keen);
        assert_eq!([deaf, keen].map(|id| is_closing(&mut clients, id)), [true, false]);
    }

    #[test]
    fn what_begins_later_leaves_room_for_what_has_begun() {
        let mut clients = Clients::new(Limits { kept_max: 64 << 20, ..Limits::default() });
        let (one, other) = (client(&mut clients), client(&mut clients));
        let (total, len) = (30_000_000, 1_000_000);
        assert_eq!(clients.admit(one, A, (Part::First, total, len)), Ok(()));
        assert_eq!(clients.admit(other, B, (Part::First, total, len)), Err(Status::TryAgain));
        assert_eq!(clients.admit(other, B, (Part::First, total / 2, len)), Ok(()));
        assert_eq!(clients.admit(one, A, (Part::Last, total, len)), Ok(()));
        assert_eq!(clients.admit(other, B, (Part::First, total, len)), Ok(()), "in place of the other one");
        assert_eq!(clients.admit(one, A, (Part::First, total, len)), Err(Status::TryAgain));
        clients.looked += PROMISED;
        assert_eq!(clients.admit(one, A, (Part::First, total, len)), Ok(()), "nothing more came of it");
    }

    #[test]
    fn who_comes_back_gets_no_message_made_of_two() {
        let mut clients = Clients::new(Limits::default());
        let id = client(&mut clients);
        let (mut node, mut effects) = (Node::new(NodeConfig::default()), Effects::default());
        let mut feed = |clients: &mut Clients, input| {
            node.handle(input, CoreInstant(1));
            clients.carry_out(&mut node, Body::of_slice(&[]), &mut effects);
        };
        let group = Box::new(GroupName::new(b"one").expect("short"));
        let join = Request::CpgJoin { pid: 1, group: group.clone(), flags: 0 };
        feed(&mut clients, Input::Start);
        feed(&mut clients, Input::Connect { client: id, service: Service::Cpg, pid: 1 });
        feed(&mut clients, Input::Request { client: id, request: join.clone() });
        let other = Node::new(NodeConfig::default());
        clients.take_piece(id, piece(B, Part::First, 5, 2), &other, Body::of_slice(b"ab"));
        clients.piece = None;
        feed(&mut clients, Input::Request { client: id, request: Request::CpgLeave { pid: 1, group } });
        // The rest of it, and the beginning of the next one.
        feed(&mut clients, Input::Request { client: id, request: join });
        let before = clients.get(id).expect("it is there").link.delivered();
        clients.take_piece(id, piece(B, Part::Last, 5, 3), &other, Body::of_slice(b"CDE"));
        assert_eq!(clients.get(id).expect("it is there").link.delivered(), before);
    }
}
