//! Totem's recovery state: the new ring retransmits old-ring frames until all members of an old ring have the same
//! ones.
//!
//! A *copy* is an old-ring frame that is encapsulated in a frame of the new ring. The *transitional* members are those
//! that come from the same old ring as this node. The token's *retransmit flag* (`retrans`) is set while a member has
//! copies left to send.

use std::collections::{BTreeSet, VecDeque};

use bytes::Bytes;
use evensong_proto::cursor::Order;
use evensong_proto::ids::{NodeId, RingId};

use super::window::{Content, Entry, Window};
use crate::ring::env::Env;
use crate::ring::mutation::Mutation;
use crate::seq::Seq;
use crate::wire::commit::CommitEntry;
use crate::wire::frame::{FrameHeader, Mcast, MCAST_HEADER, RECOVERY};
use crate::wire::token::Token;

/// A member with copies left sends some as soon as all earlier frames are stable, which takes two rotations. This many
/// rotations without any frame in flight therefore show that no member has copies left.
const IDLE_VISITS_MAX: u32 = 10;

/// The state of one recovery.
#[derive(Debug)]
pub struct Recovery<M> {
    /// The ring whose frames are recovered, or `None` if this node has not been on a ring.
    old_ring: Option<RingId>,
    /// The highest old-ring frame that a transitional member has delivered.
    high_delivered: Seq,
    /// The frames of the new ring.
    pub window: Window<M>,
    /// The old-ring frames that this node still has to copy.
    copies: VecDeque<(Seq, Bytes)>,
    /// The sequence numbers of the old-ring frames that another member has copied.
    copied: BTreeSet<u32>,
    /// Whether this node has set the token's retransmit flag.
    set_flag: bool,
    /// The token's sequence number at the previous visit.
    last_seq: Seq,
    /// The number of consecutive visits with the flag set, although no frame was new or missing.
    idle_visits: u32,
    /// The number of consecutive visits with the flag clear.
    flag_clear: u32,
    /// The token's sequence number at the second consecutive visit with the flag clear. All copies are sent by then.
    install_seq: Seq,
    /// The number of consecutive later visits at which all members had the frames up to `install_seq`.
    complete: u32,
}

impl<M> Recovery<M> {
    /// `entries` are the commit token entries of the transitional members.
    pub fn new(old: &Window<M>, entries: &[CommitEntry], env: &Env) -> Recovery<M> {
        let low = entries.iter().map(|entry| entry.aru).fold(old.high(), Seq::earlier);
        let mut copies = VecDeque::new();
        if entries.iter().any(|entry| entry.received == 0) && env.rules.on(Mutation::RecoveryCopies) {
            for entry in old.entries().filter(|entry| matches!(entry.content, Content::Frames(_))) {
                let numbers = (0..entry.frames).map(|nth| entry.first.plus(nth)).filter(|seq| low.is_before(*seq));
                copies.extend(numbers.filter_map(|seq| Some((seq, entry.frame(seq)?))));
            }
        }
        Recovery {
            old_ring: entries.first().map(|entry| entry.ring),
            high_delivered: entries.iter().map(|entry| entry.high_delivered).fold(old.delivered(), Seq::later),
            window: Window::behind(env.rules.start()),
            copies,
            copied: BTreeSet::new(),
            set_flag: false,
            last_seq: env.rules.start(),
            idle_visits: 0,
            flag_clear: 0,
            install_seq: env.rules.start(),
            complete: 0,
        }
    }

    pub fn backlog(&self) -> usize {
        self.copies.len()
    }

    /// Another member's copy has arrived, so this node need not send its own.
    pub fn on_copy(&mut self, copy: &Bytes) {
        let Some((_, mcast)) = decapsulate(copy) else { return };
        if Some(mcast.ring) == self.old_ring {
            self.copied.insert(mcast.seq.0);
        }
    }

    fn skip_copied(&mut self) {
        while self.copies.front().is_some_and(|(seq, _)| self.copied.contains(&seq.0)) {
            self.copies.pop_front();
        }
    }

    /// The next copy to send: `header`, followed by an old-ring frame.
    pub fn next_copy(&mut self, header: Mcast) -> Option<Bytes> {
        self.skip_copied();
        let (_, old) = self.copies.pop_front()?;
        let mut copy = Vec::with_capacity(MCAST_HEADER + old.len());
        Mcast { encapsulated: RECOVERY, ..header }.encode(Order::NATIVE, &mut copy);
        copy.extend_from_slice(&old);
        Some(copy.into())
    }

    /// Unwraps the copies that have arrived in sequence, and stores their old-ring frames in the `old` window.
    pub fn unwrap_copies(&mut self, old: &mut Window<M>, env: &Env) {
        while let Some(Entry { content: Content::Copy(copy), .. }) = self.window.deliver_copy() {
            let Some((frame, mcast)) = decapsulate(&copy) else { continue };
            let is_of_old_ring = Some(mcast.ring) == self.old_ring || !env.rules.on(Mutation::RingCheck);
            if is_of_old_ring && mcast.from != NodeId(0) {
                old.insert(Entry::received(mcast, Content::Frames(frame.into()), env));
            }
        }
    }

    /// Counts a visit, and returns whether the flag stays set although no member sends copies, as after a damaged token.
    /// The recovery must then start again. Clearing the flag instead would lose messages if a member does have copies.
    pub fn is_stuck(&mut self, token: &Token) -> bool {
        let has_frames_in_flight = token.seq != self.last_seq || token.aru != token.seq;
        self.last_seq = token.seq;
        if token.retrans == 0 || has_frames_in_flight {
            self.idle_visits = 0;
        } else {
            self.idle_visits += 1;
        }
        self.idle_visits > IDLE_VISITS_MAX
    }

    /// Sets the retransmit flag while this node has copies left. Only the node that set the flag clears it.
    pub fn update_flag(&mut self, token: &mut Token) {
        if !self.copies.is_empty() && token.retrans == 0 {
            token.retrans = 1;
            self.set_flag = true;
        } else if self.copies.is_empty() && token.retrans != 0 && self.set_flag {
            token.retrans = 0;
            self.set_flag = false;
        }
    }

    /// Returns whether the ring can be installed. Two consecutive visits with the flag clear show that all copies have
    /// been sent. Two further visits must then show that all members have received them.
    pub fn end_visit(&mut self, token: &mut Token, env: &Env) -> bool {
        self.skip_copied();
        self.update_flag(token);
        self.flag_clear = if token.retrans == 0 { self.flag_clear + 1 } else { 0 };
        if self.flag_clear == 2 {
            self.install_seq = token.seq;
        }
        let all_have_copies = self.flag_clear >= 3 && self.install_seq.is_up_to(token.aru);
        self.complete = if all_have_copies { self.complete + 1 } else { 0 };
        self.complete == 2 || !env.rules.on(Mutation::InstallWait)
    }

    /// Stores the frames of the remaining copies in the `old` window. Returns the highest old-ring sequence number that
    /// a transitional member has delivered, together with the window of the new ring.
    pub fn finish(mut self, old: &mut Window<M>, env: &Env) -> (Seq, Window<M>) {
        self.unwrap_copies(old, env);
        (self.high_delivered, self.window)
    }
}

/// The old-ring frame in a copy. `check_mcast` has dropped and counted a malformed copy when it arrived.
fn decapsulate(copy: &Bytes) -> Option<(Bytes, Mcast)> {
    let frame = copy.slice(MCAST_HEADER..);
    let mcast = Mcast::decode(&frame, FrameHeader::decode(&frame).ok()?.order).ok()?;
    Some((frame, mcast))
}
