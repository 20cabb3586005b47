//! The kernel's segmentation offload (GSO), and the drivers and paths that mishandle its batches.
//!
//! A batch is a series of datagrams of one size for one address, and may end with a shorter one. A fault hits a batch
//! as a whole, and spares single datagrams. The datagrams of all other batches travel one by one, so the random loss
//! of the [network](crate::network) hits each on its own.

use evensong_core::transport::RUN_BYTES;

use super::stack::{by_path, Outgoing};
use crate::rng::Rng;

/// The most datagrams in a batch.
const SEGMENTS_MAX: usize = 64;

/// What a fault does to a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Harm {
    /// No datagram arrives.
    Drop,
    /// Each datagram arrives without its second half.
    Truncate,
}

/// A fault that hits only batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchFault {
    /// The host whose path is faulty, or `None` for all paths. A multicast for that host is hit for all its receivers.
    pub to: Option<usize>,
    /// The batches that are hit, per million.
    pub chance: u32,
    /// What happens to them.
    pub harm: Harm,
}

/// The offload of one host.
#[derive(Debug)]
pub struct Offload {
    /// Its fault, if it has one.
    pub fault: Option<BatchFault>,
    /// The batches that the host has sent.
    pub batches: u64,
    rng: Rng,
}

impl Offload {
    pub(super) fn new(rng: Rng) -> Offload {
        Offload { fault: None, batches: 0, rng }
    }

    /// Forms batches from the datagrams of one send, and applies the fault to them. Returns the number of batches.
    pub(super) fn batch(&mut self, datagrams: &mut Vec<Outgoing>) -> u64 {
        let mut harms = vec![None; datagrams.len()];
        let mut batches = 0;
        for path in by_path(datagrams) {
            let sizes: Vec<usize> = path.iter().map(|index| datagrams[*index].packet.frame.len()).collect();
            let mut start = 0;
            while start < path.len() {
                let end = start + first_batch_len(&sizes[start..]);
                if end - start > 1 {
                    batches += 1;
                    let harm = self.draw_harm(&datagrams[path[start]].packet.to);
                    for index in &path[start..end] {
                        harms[*index] = harm;
                    }
                }
                start = end;
            }
        }
        for (mut datagram, harm) in std::mem::take(datagrams).into_iter().zip(harms) {
            let frame = &mut datagram.packet.frame;
            match harm {
                Some(Harm::Drop) => continue,
                Some(Harm::Truncate) => frame.truncate(frame.len() / 2),
                None => {}
            }
            datagrams.push(datagram);
        }
        self.batches += batches;
        batches
    }

    fn draw_harm(&mut self, receivers: &[usize]) -> Option<Harm> {
        let fault = self.fault?;
        if fault.to.is_some_and(|host| !receivers.contains(&host)) {
            return None;
        }
        let is_hit = self.rng.chance(fault.chance);
        if !is_hit {
            return None;
        }
        Some(fault.harm)
    }
}

/// How many of the leading datagrams with these `sizes` leave together. There must be at least one.
fn first_batch_len(sizes: &[usize]) -> usize {
    let segment = sizes[0];
    let mut bytes = segment;
    let mut len = 1;
    for &size in sizes[1..].iter().take(SEGMENTS_MAX - 1) {
        if size > segment || bytes + size > RUN_BYTES {
            break;
        }
        bytes += size;
        len += 1;
        if size < segment {
            break;
        }
    }
    len
}
