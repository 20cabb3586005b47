//! Orders the records of nodes whose clocks disagree, as after the pause of a virtual machine.
//!
//! All members install a ring at almost the same time, so their records of it show how far their clocks were apart.

use std::collections::BTreeMap;

use super::{event, Record};

/// The members of a healthy ring install it closer together than this.
const TOLERANCE_MS: u64 = 1000;

/// The id of the ring whose installation this is.
fn ring(record: &Record) -> Option<&str> {
    let text = record.text.strip_prefix("Ring ").filter(|_| record.event == event::MEMBERSHIP)?;
    text.split(',').next()
}

/// The time of each ring that several nodes have recorded, by the clock of most. Of two, the later one counts, because
/// a pause makes a clock lag.
#[derive(Debug)]
pub struct RingTimes(BTreeMap<String, u64>);

impl RingTimes {
    pub fn new<'a>(records: impl Iterator<Item = &'a Record>) -> RingTimes {
        let mut seen = BTreeMap::<&str, Vec<(u64, u32)>>::new();
        for record in records {
            ring(record).into_iter().for_each(|id| seen.entry(id).or_default().push((record.time_ms, record.node)));
        }
        let median = |(id, mut times): (&str, Vec<(u64, u32)>)| {
            times.sort_unstable_by_key(|(_, node)| *node);
            // After the loss of a state file, one id can stand for several rings.
            let is_unique = times.is_sorted_by(|one, next| one.1 < next.1);
            times.sort_unstable();
            (is_unique && times.len() > 1).then(|| (id.to_owned(), times[times.len() / 2].0))
        };
        RingTimes(seen.into_iter().filter_map(median).collect())
    }

    /// What to add to the time of a record that installs a shared ring.
    fn measure(&self, record: &Record) -> Option<i64> {
        let time = *self.0.get(ring(record)?)?;
        Some(if time.abs_diff(record.time_ms) < TOLERANCE_MS { 0 } else { time.wrapping_sub(record.time_ms) as i64 })
    }

    /// What to add to the time of each record of one node.
    ///
    /// A pause is followed by what matters, so the next shared ring of the same run gives the correction, or else the last.
    pub fn corrections(&self, records: &[Record]) -> Vec<i64> {
        let mut corrections = Vec::with_capacity(records.len());
        for run in records.chunk_by(|_, next| next.event != event::START) {
            let (start, mut last) = (corrections.len(), 0);
            for (index, record) in run.iter().enumerate() {
                if let Some(correction) = self.measure(record) {
                    corrections.resize(start + index + 1, correction);
                    last = correction;
                }
            }
            corrections.resize(start + run.len(), last);
        }
        corrections
    }
}
