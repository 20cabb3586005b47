//! A hash of all that the simulated replicas do, which a pure restructuring keeps.
//!
//! It covers the messages that they send, their operations on the disks, their calls of the application, the results
//! of its calls, and what their status says. It contains no name from the source. `make sim-hashes` prints it.

use std::cell::Cell;
use std::fmt::Display;
use std::ops::Range;
use std::time::Duration;

use super::hosts::Directories;
use super::older::Release;
use super::seed_range;
use super::world::World;
use crate::replica::LeaseRequest;
use crate::Wait;

const STEPS: usize = 2000;
/// The constants of FNV-1a. Unlike the hasher of the standard library, it is the same with every compiler.
const FNV_OFFSET: u64 = 0xcbf2_9ce4_8422_2325;
const FNV_PRIME: u64 = 0x100_0000_01b3;

thread_local! {
    /// `None` unless this thread is tracing.
    static HASH: Cell<Option<u64>> = const { Cell::new(None) };
}

pub fn record(event: &str, numbers: &[u64], bytes: &[u8]) {
    let Some(mut hash) = HASH.get() else { return };
    let numbers = numbers.iter().copied().chain([bytes.len() as u64]).flat_map(u64::to_le_bytes);
    for byte in event.bytes().chain(numbers).chain(bytes.iter().copied()) {
        hash = (hash ^ u64::from(byte)).wrapping_mul(FNV_PRIME);
    }
    HASH.set(Some(hash));
}

/// Records a name, or a text that users see.
pub fn record_text(event: &str, numbers: &[u64], text: impl Display) {
    if HASH.get().is_some() {
        record(event, numbers, text.to_string().as_bytes());
    }
}

/// What happens besides the faults of `World::step`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extra {
    Nothing,
    Losses,
    NodeChanges,
    Leases,
    Releases,
}

const PROFILES: [(&str, Directories, Extra); 9] = [
    ("memory", Directories::None, Extra::Nothing),
    ("memory-losses", Directories::None, Extra::Losses),
    ("memory-nodes", Directories::None, Extra::NodeChanges),
    ("leases", Directories::None, Extra::Leases),
    ("directories", Directories::All, Extra::Nothing),
    ("directories-losses", Directories::All, Extra::Losses),
    ("directories-nodes", Directories::All, Extra::NodeChanges),
    ("some-directories", Directories::Some, Extra::Losses),
    ("releases", Directories::All, Extra::Releases),
];

fn play(seed: u64, directories: Directories, extra: Extra) {
    let mut world = World::vacant(seed, 2 + seed as usize % 4, directories);
    if extra == Extra::Leases {
        world.lease = Some(Duration::from_secs(2));
    }
    world.start_for_the_first_time();
    world.allows_loss = matches!(extra, Extra::Losses | Extra::NodeChanges);
    world.hosts.is_attended = true;
    for _ in 0..STEPS {
        if world.dice.below(50) == 0 {
            intervene(&mut world, extra);
        }
        world.step();
    }
    world.complete_change();
}

fn intervene(world: &mut World, extra: Extra) {
    let member = world.any();
    match extra {
        Extra::Nothing => {}
        Extra::Losses => {
            let protocol = &mut world.process(member).protocol;
            if let Wait::AbsentNodes(absent) = protocol.obstacle() {
                protocol.stop_waiting(&absent);
            }
        }
        Extra::NodeChanges => match world.dice.below(6) {
            0 => world.change_one_node(1, true),
            _ => world.reload(member.node),
        },
        Extra::Leases => {
            let request = *world.dice.of(&[LeaseRequest::Renew, LeaseRequest::End]);
            let now = world.now;
            world.process(member).protocol.request_lease(request, now);
        }
        Extra::Releases => {
            let release = *world.dice.of(&[Release::V0_6, Release::V0_7, Release::V0_7, Release::Current]);
            world.releases.insert(member.node, release);
        }
    }
}

fn hash_of(seeds: Range<u64>, directories: Directories, extra: Extra) -> u64 {
    HASH.set(Some(FNV_OFFSET));
    for seed in seeds {
        play(seed, directories, extra);
    }
    HASH.take().expect("the thread is tracing")
}

#[test]
fn a_seed_determines_its_trace_hash() {
    for (name, directories, extra) in PROFILES {
        let [first, again, other] = [1..2, 1..2, 5..6].map(|seeds| hash_of(seeds, directories, extra));
        assert_eq!(first, again, "{name}");
        assert_ne!(first, other, "{name}");
    }
}

#[test]
#[ignore = "prints the hashes for `make sim-hashes`"]
fn print_hashes() {
    for (name, directories, extra) in PROFILES {
        println!("replica {name}: trace hash {:016x}", hash_of(seed_range(), directories, extra));
    }
}
