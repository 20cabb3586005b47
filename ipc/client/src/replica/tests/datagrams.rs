//! The network of the simulated group's notes, which loses, delays, reorders, repeats and misdirects them.
//!
//! Notes flow only while one member of a settled view writes alone, which random steps seldom bring about. So some
//! steps are a whole spell of that, which may end in a broken ring.

use std::collections::BTreeSet;
use std::time::Duration;

use evensong_lab::dice::Dice;

use super::world::{Delivery, World};
use crate::Member;

#[derive(Clone, Debug)]
pub struct Datagram {
    pub from: Member,
    pub to: Member,
    pub bytes: Vec<u8>,
}

/// What `World::pump` does with the notes in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Carriage {
    Reliable,
    Faulty,
    /// They stay in flight, for a script.
    Held,
}

pub struct Datagrams {
    dice: Dice,
    pub carriage: Carriage,
    pub in_flight: Vec<Datagram>,
    /// Every note so far. Any of them can arrive again, however late.
    pub sent: Vec<Datagram>,
    /// The nodes whose daemons carry no notes.
    pub older_daemons: BTreeSet<u32>,
}

impl Datagrams {
    pub fn new(seed: u64) -> Datagrams {
        let older_daemons = if seed.is_multiple_of(7) { BTreeSet::from([0]) } else { BTreeSet::new() };
        Datagrams { dice: Dice(!seed), carriage: Carriage::Reliable, in_flight: vec![], sent: vec![], older_daemons }
    }

    pub fn send(&mut self, datagram: Datagram) {
        self.sent.push(datagram.clone());
        self.in_flight.push(datagram);
    }

    pub fn end_faults(&mut self) {
        if self.carriage == Carriage::Faulty {
            self.carriage = Carriage::Reliable;
        }
    }
}

impl World {
    /// Queues a note for its addressee, in whichever partition that is by now.
    pub fn deliver_note(&mut self, Datagram { from, to, bytes }: Datagram) {
        if self.processes.contains_key(&to) {
            self.deliver(&[to], &Delivery::Note(from, bytes));
        }
    }

    /// Like `pump`, and then lets the writer's pause pass, so that the other members commit too.
    pub fn pump_with_news(&mut self) {
        self.pump();
        self.now += Duration::from_millis(1);
        self.pump();
    }

    /// Passes on the notes in flight, as `Datagrams::carriage` says. Returns whether any may have arrived.
    pub fn carry_notes(&mut self) -> bool {
        let count = self.datagrams.in_flight.len();
        match self.datagrams.carriage {
            Carriage::Held => return false,
            Carriage::Faulty => {
                for _ in 0..count {
                    self.move_note();
                }
            }
            Carriage::Reliable => {
                for datagram in std::mem::take(&mut self.datagrams.in_flight) {
                    self.deliver_note(datagram);
                }
            }
        }
        count > 0
    }

    /// Delivers or loses any note in flight, or repeats an earlier one.
    fn move_note(&mut self) {
        let Datagrams { dice, in_flight, sent, .. } = &mut self.datagrams;
        let roll = dice.below(8);
        if roll < 6 && !in_flight.is_empty() {
            let datagram = in_flight.swap_remove(dice.below(in_flight.len()));
            if roll > 0 {
                self.deliver_note(datagram);
            }
        } else if roll >= 6 && !sent.is_empty() && !self.processes.is_empty() {
            let reach = if roll == 6 { sent.len().min(8) } else { sent.len() };
            let mut datagram = sent[sent.len() - 1 - dice.below(reach)].clone();
            // A later process can have the pid of an earlier one, at either end.
            let members = Vec::from_iter(self.processes.keys().copied());
            datagram.from = members.iter().copied().find(|it| it.node == datagram.from.node).unwrap_or(datagram.from);
            datagram.to = *dice.of(&members);
            self.deliver_note(datagram);
        }
    }

    /// The part of each random step that concerns notes. Returns whether it has taken the whole step.
    pub fn step_notes(&mut self) -> bool {
        self.datagrams.carriage = Carriage::Faulty;
        match self.datagrams.dice.below(200) {
            0 => {
                self.write_alone();
                return true;
            }
            1..=40 => self.move_note(),
            _ => {}
        }
        false
    }

    fn write_alone(&mut self) {
        let writer = self.any();
        self.pump();
        for _ in 0..self.dice.below(200) {
            if !self.processes.contains_key(&writer) {
                return;
            }
            self.now += Duration::from_micros(30);
            let member = self.any();
            match self.dice.below(16) {
                0 => self.call(writer),
                1 | 2 => self.order(writer),
                3 => self.order(member),
                4..=6 => _ = self.finish_disk_work(member),
                7..=9 => self.move_note(),
                _ => {
                    let events = self.dice.below(6);
                    self.run(member, events, usize::MAX);
                }
            }
        }
        if !self.processes.contains_key(&writer) {
            return;
        }
        let member = self.any();
        match self.dice.below(8) {
            0 => self.repartition(2),
            1 => self.isolate(member),
            _ => {}
        }
    }
}
