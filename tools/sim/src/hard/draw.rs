//! Derives the options of the profile `hard` from a seed.

use evensong_contract::Quorum;
use evensong_core::config::{TotemConfig, TotemOptions};

use super::{Blow, HardOptions, FIRST_EPISODE, MILLI};
use crate::options::{ClientLoad, Options, Profile};
use crate::quorum_options::Rule;
use crate::rng::Rng;

const MICRO: u64 = 1_000;

/// The faults end after this many events, which keeps a seed cheap enough for a fifth of a campaign.
const EVENTS_MAX: u64 = 12_000;

/// The options of a run of [`Profile::Hard`].
pub(crate) fn draw(seed: u64, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 60);
    let drawn = rng.pick(&[2, 3, 3, 3, 3, 4, 4, 4, 4, 5, 5, 6, 6, 7]);
    let nodes = nodes.unwrap_or(drawn);
    let mut options = Options::quiet(seed, Profile::Hard, nodes);
    rng.shuffle(&mut options.ids);
    options.quorum = draw_quorum(rng, seed, nodes);
    options.totem = draw_totem(rng);
    options.plain_hosts = usize::from(rng.one_in(16));
    options.wrap = rng.pick(&[0, 0, 10, 200]);
    options.link.delay = rng.pick(&[100, 500, 2000]) * MICRO;
    options.link.jitter = rng.pick(&[0, 100, 1000]) * MICRO;
    options.link.loss = rng.pick(&[0, 0, 10_000, 50_000]);

    let timeout = removal_time(&TotemConfig::derive(&options.totem, nodes));
    options.load = draw_load(rng, timeout);
    options.fault_every = rng.pick(&[timeout / 2, timeout * 3 / 2, timeout * 3 / 2]);
    options.fault_time = FIRST_EPISODE + options.fault_every * rng.between(3, 8);
    options.events_max = EVENTS_MAX;
    // The distant host's last frames arrive, and renew its promises, before the cluster has to settle.
    options.calm_time = 500 * MILLI;
    let mut faults = draw_faults(rng, &options);
    if rng.one_in(3) {
        // The cluster stays divided while nodes change sides, so that each side has time to form rings of its own.
        faults.openings = vec![rng.pick(&[Blow::CutNode, Blow::Split]), Blow::ChangeOfSides, Blow::ChangeOfSides];
        faults.shortest_cut = 4 * timeout;
    }
    options.hard = Some(faults);
    options
}

/// The time after which a silent node is removed.
pub(super) fn removal_time(totem: &TotemConfig) -> u64 {
    totem.failure.map_or(totem.token.0 + totem.consensus.0, |failure| failure.timeout.0)
}

/// Half of the runs have a tie-breaker, because quorum then depends on what the nodes remember and have promised.
fn draw_quorum(rng: &mut Rng, seed: u64, nodes: usize) -> Rule {
    if rng.one_in(2) {
        return Rule::draw(seed);
    }
    let mut quorum = Quorum { auto_tie_breaker: true, ..Quorum::default() };
    if rng.one_in(6) {
        quorum.heavy = Some(1 + rng.index(nodes));
    }
    // With an odd number of votes, votequorum ignores a tie-breaker without `wait_for_all`.
    let votes: u32 = (1..=nodes).map(|node| quorum.votes(node)).sum();
    quorum.wait_for_all = rng.one_in(6) || !votes.is_multiple_of(2);
    Rule::Given(quorum)
}

/// Small windows make a recovery last for many rotations, and early retransmits can fill them.
/// The token rests early, so that an idle ring is cheap.
fn draw_totem(rng: &mut Rng) -> TotemOptions {
    let (window_size, max_messages) = rng.pick(&[(None, None), (None, Some(1)), (Some(10), Some(3))]);
    TotemOptions {
        token: Some(rng.pick(&[1000, 1000, 3000])),
        token_coefficient: Some(rng.pick(&[0, 0, 650])),
        fast_membership: rng.one_in(16).then_some(false),
        seqno_unchanged_const: Some(3),
        miss_count_const: rng.pick(&[None, Some(1)]),
        window_size,
        max_messages,
        ..TotemOptions::default()
    }
}

/// A light load. The episodes add bursts at the moments when they matter.
fn draw_load(rng: &mut Rng, timeout: u64) -> ClientLoad {
    ClientLoad {
        cpg: 1,
        evs: rng.pick(&[0, 1]),
        groups: 1,
        think: timeout / rng.pick(&[1, 2, 8]),
        burst: 4,
        longest: 5000,
        long: 100_000,
        safe: rng.pick(&[0, 100_000, 500_000]),
        partial: 0,
        life: rng.pick(&[0, 0, 2 * timeout]),
    }
}

fn draw_faults(rng: &mut Rng, options: &Options) -> HardOptions {
    use Blow::{ChangeOfSides, CutLink, CutNode, Outage, Pause, Restart, Split};
    let openings =
        few_of(rng, &[Restart, Outage, Pause, CutNode, CutNode, CutLink, Split, ChangeOfSides, ChangeOfSides]);
    let follow_ups = few_of(rng, &Blow::ALL);
    // A ring with corosync may fail to form over slow paths; see `distant`.
    let is_distant = rng.one_in(3) && options.plain_hosts == 0;
    let distant = (rng.index(options.ids.len()), rng.pick(&[10, 25, 49]) * MILLI);
    let bursts = rng.pick(&[500_000, 1_000_000, 1_000_000]);
    HardOptions { openings, follow_ups, distant: is_distant.then_some(distant), bursts, shortest_cut: 0 }
}

/// A run has only a few kinds of faults, which makes each sequence of those kinds likely in it.
fn few_of(rng: &mut Rng, blows: &[Blow]) -> Vec<Blow> {
    (0..rng.between(2, 4)).map(|_| rng.pick(blows)).collect()
}
