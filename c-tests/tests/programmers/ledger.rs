//! The replicated state of the histories: a list of values, which can be made to panic in each of its methods.

use std::io;
use std::sync::{Arc, Mutex};

use evensong_client::{ReplicaId, Stamp, StateMachine, Update};

/// The parts of an application that a replica's thread calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Callback {
    Execute,
    SetMembers,
    Save,
    Load,
    OnLoss,
}

/// Makes the next call of a callback panic, in the first of the replicas that share it.
#[derive(Clone, Default)]
pub struct Trap(Arc<Mutex<Option<Callback>>>);

impl Trap {
    pub fn set(&self, callback: Callback) {
        *self.0.lock().expect("no panic") = Some(callback);
    }

    pub fn pass(&self, callback: Callback) {
        let is_caught = self.0.lock().expect("no panic").take_if(|set| *set == callback).is_some();
        assert!(!is_caught, "a panic that the test requested");
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The number of updates and member lists. Each method changes it before it can panic, and `values` afterwards.
    changes: u32,
    pub values: Vec<u32>,
}

pub struct Ledger {
    pub contents: Contents,
    pub trap: Trap,
}

impl StateMachine for Ledger {
    type Output = Stamp;

    fn execute(&mut self, update: Update<'_>) -> Stamp {
        self.contents.changes += 1;
        self.trap.pass(Callback::Execute);
        self.contents.values.push(u32::from_le_bytes(update.data.try_into().expect("four bytes")));
        update.stamp
    }

    fn set_members(&mut self, _: &[ReplicaId], _: Stamp) {
        self.contents.changes += 1;
        self.trap.pass(Callback::SetMembers);
    }

    fn save(&self) -> io::Result<Vec<u8>> {
        self.trap.pass(Callback::Save);
        let Contents { changes, values } = &self.contents;
        Ok(values.iter().chain([changes]).flat_map(|word| word.to_le_bytes()).collect())
    }

    fn load(&mut self, snapshot: Vec<u8>) -> io::Result<()> {
        let mut words = Vec::from_iter(snapshot.as_chunks().0.iter().copied().map(u32::from_le_bytes));
        self.contents.changes = words.pop().ok_or(io::ErrorKind::InvalidData)?;
        self.trap.pass(Callback::Load);
        self.contents.values = words;
        Ok(())
    }
}
