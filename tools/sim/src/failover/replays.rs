//! Records the status frames of fast membership, from daemons and their [sentinels](crate::sentinel), and injects them
//! again later: unchanged, truncated, or at the wrong node.

use bytes::Bytes;
use evensong_core::input::Input;
use evensong_core::wire::status::{is_status, Body, StatusFrame};

use crate::options::Options;
use crate::rng::Rng;
use crate::world::World;

/// How many status frames of daemons are kept.
const KEPT: usize = 64;

/// A sample of the status frames that were sent, including frames that the network then lost. Each has its destination
/// host, or `None` if it was sent to all.
#[derive(Debug)]
pub struct Replays {
    is_recording: bool,
    rng: Rng,
    statuses: Vec<(Option<usize>, Bytes)>,
    /// Every distinct frame from a sentinel.
    reports: Vec<(Option<usize>, Bytes)>,
}

impl Replays {
    /// Records only if the run's plan has replays.
    pub fn new(options: &Options) -> Replays {
        let is_recording = options.plan.is_some_and(|plan| plan.replay_every > 0);
        Replays { is_recording, rng: Rng::new(options.seed, 32), statuses: Vec::new(), reports: Vec::new() }
    }

    /// Records from now on, also without a plan.
    pub(crate) fn start_recording(&mut self) {
        self.is_recording = true;
    }

    /// Records a frame that is sent to one host or to all, if it is a status frame.
    pub(crate) fn record(&mut self, to: Option<usize>, frame: &Bytes) {
        if !self.is_recording || !is_status(frame) {
            return;
        }
        let entry = (to, frame.clone());
        if StatusFrame::decode(frame).is_ok_and(|frame| !matches!(frame.body, Body::Status(_))) {
            if !self.reports.contains(&entry) {
                self.reports.push(entry);
            }
        } else if self.statuses.len() < KEPT {
            self.statuses.push(entry);
        } else {
            // The first quarter is never replaced, so some frames are very old.
            self.statuses[KEPT / 4 + self.rng.index(KEPT - KEPT / 4)] = entry;
        }
    }

    /// Passes a recorded frame directly to a node, bypassing link faults and knet's duplicate filter. The frame is
    /// dropped if that node is busy or has unread packets. Returns the time until the next replay, which is `mean` on
    /// average.
    pub(crate) fn replay(world: &mut World, mean: u64) -> u64 {
        let Replays { rng, statuses, reports, .. } = &mut world.replays;
        let (frames, wait) = (if rng.one_in(3) { reports } else { statuses }, 1 + rng.around(mean));
        let Some((to, frame)) = frames.get(rng.index(frames.len().max(1))) else { return wait };
        let to = to.filter(|_| !rng.one_in(8)).unwrap_or_else(|| rng.index(world.hosts.len()));
        let bytes = if rng.one_in(4) { frame.slice(..rng.index(frame.len())) } else { frame.clone() };
        if world.hosts[to].busy_until <= world.now && world.hosts[to].inbox.is_empty() {
            world.note("a frame is replayed");
            world.feed(to, Input::Packet { bytes });
        }
        wait
    }
}
