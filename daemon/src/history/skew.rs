//! Orders the records of nodes whose clocks disagree, as after the pause of a virtual machine.
//!
//! All members install a ring at almost the same time, so their records of it show how far their clocks were apart.

use std::collections::BTreeMap;

use super::{event, Record};

/// The members of a healthy ring install it within this time of each other, so a smaller difference is not corrected.
const TOLERANCE_MS: u64 = 1000;

/// The reference time of each ring that several nodes recorded: the median of their timestamps. Of two middle values
/// the later one is used, because a pause makes a clock lag.
#[derive(Debug)]
pub struct RingTimes(BTreeMap<String, u64>);

impl RingTimes {
    pub fn new<'a>(records: impl Iterator<Item = &'a Record>) -> RingTimes {
        let mut seen = BTreeMap::<&str, Vec<(u64, u32)>>::new();
        for record in records {
            record.ring().into_iter().for_each(|id| seen.entry(id).or_default().push((record.time_ms, record.node)));
        }
        let median = |(id, mut times): (&str, Vec<(u64, u32)>)| {
            times.sort_unstable_by_key(|(_, node)| *node);
            // After the loss of a state file, one id can stand for several rings. An id that a node has recorded twice
            // therefore gets no reference time.
            let is_unique = times.is_sorted_by(|one, next| one.1 < next.1);
            times.sort_unstable();
            (is_unique && times.len() > 1).then(|| (id.to_owned(), times[times.len() / 2].0))
        };
        RingTimes(seen.into_iter().filter_map(median).collect())
    }

    /// The milliseconds to add to the record's time, if the record is that of a ring with a reference time. The result
    /// is 0 if the difference is below `TOLERANCE_MS`.
    fn measure(&self, record: &Record) -> Option<i64> {
        let time = *self.0.get(record.ring()?)?;
        Some(if time.abs_diff(record.time_ms) < TOLERANCE_MS { 0 } else { time.wrapping_sub(record.time_ms) as i64 })
    }

    /// The clock correction for each record of one node.
    ///
    /// A record gets the correction of the next ring with a reference time in the same run of the daemon. If a pause
    /// has shifted the clock, that correction fits the records between the pause and that ring, which matter most.
    /// Records after the last such ring get the correction of that ring.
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
