//! Frees the entries of deleted SA Forum objects gradually. Freeing half a million at once would block the event loop
//! and delay the token.

use super::entries::Entries;

/// The total [`Entry::cost`](super::entries::Entry::cost) that is freed in one event loop iteration.
const COST_PER_ITERATION: u64 = 4 << 20;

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

    /// Frees entries until their total cost reaches [`COST_PER_ITERATION`] or none are left. The last entry may take
    /// the total above that limit.
    pub fn collect(&mut self) {
        let mut freed = 0;
        while let Some(entries) = self.0.last_mut().filter(|_| freed < COST_PER_ITERATION) {
            match entries.pop() {
                Some((_, entry)) => freed += entry.cost(),
                None => drop(self.0.pop()),
            }
        }
    }
}
