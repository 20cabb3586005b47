//! The entries of deleted objects. Freeing half a million at once would keep the token waiting.

use super::entries::Entries;

/// What one loop iteration frees, by [`Entry::cost`](super::entries::Entry::cost).
const PORTION: u64 = 4 << 20;

#[derive(Debug, Default)]
pub struct Garbage(Vec<Entries>);

impl Garbage {
    pub fn push(&mut self, entries: Entries) {
        if entries.len() > 0 {
            self.0.push(entries);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Frees a portion, and at least one entry.
    pub fn collect(&mut self) {
        let mut freed = 0;
        while let Some(entries) = self.0.last_mut().filter(|_| freed < PORTION) {
            match entries.pop() {
                Some((_, entry)) => freed += entry.cost(),
                None => drop(self.0.pop()),
            }
        }
    }
}
