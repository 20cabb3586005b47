//! The profile `hard`, which injects a fault when a node enters a [hard state](HardState).
//!
//! A run is a series of *episodes*. Each begins with one fault, which starts a membership change, and lays *ambushes*
//! for some hard states. The first nodes that enter such a state then cause further faults. Faults end independently
//! of each other, and many outlast their episode, so that later ones hit a cluster that is already divided.
//!
//! - `draw`: the options of a run
//! - `blow`: the kinds of faults, and the steps of which each consists
//! - `step`: carries out those steps

mod blow;
mod draw;
mod step;

use evensong_core::marks::HardState;

pub use self::blow::Blow;
use self::blow::Script;
pub(crate) use self::draw::draw;
pub use self::step::Step;
use crate::queue::Event;
use crate::reached::Reached;
use crate::world::World;

const MILLI: u64 = 1_000_000;
/// When the first episode begins at the latest. The first ring has usually formed by half of this time.
const FIRST_EPISODE: u64 = 2000 * MILLI;

/// The options that only this profile has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HardOptions {
    /// The faults that can begin an episode. One that is listed twice is twice as likely.
    pub openings: Vec<Blow>,
    /// The faults of the ambushes.
    pub follow_ups: Vec<Blow>,
    /// A host that is far from the others until the faults end, and its additional delay in each direction.
    pub distant: Option<(usize, u64)>,
    /// The probability per million that an episode begins in a burst of messages, some of which are lost.
    pub bursts: u32,
    /// The least time for which a cut lasts.
    pub shortest_cut: u64,
}

impl HardOptions {
    /// The time that the distant host adds to a rotation of the token.
    pub fn detour(&self) -> u64 {
        self.distant.map_or(0, |(_, delay)| 2 * delay)
    }
}

/// The ambushes of the current episode.
#[derive(Debug, Default)]
pub struct Ambushes {
    /// A state that is listed twice causes faults twice.
    awaited: Vec<HardState>,
}

impl Ambushes {
    /// Makes the distant host distant, and schedules the first episode, if the run has this profile.
    pub(crate) fn start(world: &mut World) {
        let Some(options) = &world.options.hard else { return };
        if let Some((host, delay)) = options.distant {
            for other in 0..world.hosts.len() {
                world.network.link_mut(host, other).delay += delay;
                world.network.link_mut(other, host).delay += delay;
            }
        }
        let at = world.faults_rng.between(FIRST_EPISODE / 3, FIRST_EPISODE);
        world.queue.push(at, Event::Hard(Box::new(Step::Episode)));
    }

    /// Gives the distant host the delay of the others, when the faults end.
    pub(crate) fn end(world: &mut World) {
        if world.options.hard.is_some() {
            let delay = world.options.link.delay;
            world.network.for_all(|link| link.delay = delay);
        }
    }

    /// Injects the first fault of an episode, lays its ambushes, and schedules the next episode.
    fn begin_episode(world: &mut World) {
        let Some(options) = &world.options.hard else { return };
        let rng = &mut world.faults_rng;
        let blow = rng.pick(&options.openings);
        let has_burst = rng.chance(options.bursts);
        let victim = rng.index(world.hosts.len());

        world.ambushes.awaited.clear();
        for state in HardState::ALL {
            for _ in 0..2 {
                if rng.chance(ambush_chance(state)) {
                    world.ambushes.awaited.push(state);
                }
            }
        }
        let next = world.now + rng.between(world.options.fault_every / 2, world.options.fault_every * 3 / 2);
        world.queue.push(next, Event::Hard(Box::new(Step::Episode)));

        let mut script = Script::new(world);
        if has_burst {
            script.lossy_burst(victim);
        }
        script.strike(blow, victim);
    }

    /// Springs the ambushes for the states that a host has just `entered`.
    pub(crate) fn on_entry(world: &mut World, host: usize, entered: Reached) {
        if world.calm {
            return;
        }
        for state in HardState::ALL.into_iter().filter(|state| entered.count(*state) > 0) {
            let Some(index) = world.ambushes.awaited.iter().position(|awaited| *awaited == state) else { continue };
            // Sparing some nodes lets others than the first to enter the state be hit.
            if world.faults_rng.one_in(4) {
                continue;
            }
            world.ambushes.awaited.swap_remove(index);
            Ambushes::spring(world, host, state);
        }
    }

    fn spring(world: &mut World, host: usize, state: HardState) {
        world.note(&format!("ambush: node {} enters {state:?}", world.hosts[host].id.0));
        let mut script = Script::new(world);
        for _ in 0..script.number_of_follow_ups() {
            script.follow_up(host, state);
        }
    }
}

/// The probability per million of each of an episode's two ambushes for a state. Every membership change passes through
/// the common states. If each were disturbed, few changes would get as far as the rare ones.
fn ambush_chance(state: HardState) -> u32 {
    match state {
        HardState::Gather | HardState::Commit | HardState::Synchronization | HardState::Merge => 60_000,
        HardState::PendingAdmission | HardState::RestartWithPromises => 120_000,
        HardState::InterruptedRecovery => 300_000,
        HardState::RecoveryWithCopies | HardState::WithheldQuorum => 550_000,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::{Options, Profile};

    #[test]
    fn a_few_seeds_reach_every_hard_state() {
        let mut reached = Reached::default();
        for seed in 1..=60 {
            reached.add(crate::run::run(Options::draw(seed, Profile::Hard, None), 0).reached);
            if reached.iter().all(|(_, count)| count > 0) {
                return;
            }
        }
        panic!("some state was never reached: {reached:?}");
    }
}
