//! Derives the options of the profile `links` from a seed, and converts other runs to the knet transport.

use evensong_core::knet::{Overhead, Policy, FRAME_MAX};
use evensong_core::time::Span;

use super::{KnetOptions, LinkFault};
use crate::network::Link;
use crate::options::{Options, Profile};
use crate::rng::Rng;

const MICRO: u64 = 1_000;
const MILLI: u64 = 1_000_000;

const POLICIES: [Policy; 4] = [Policy::Passive, Policy::Passive, Policy::Active, Policy::RoundRobin];
pub(super) const PRIORITIES: [u8; 5] = [0, 1, 1, 5, 255];
pub(super) const OVERHEADS: [Overhead; 4] =
    [Overhead::NONE, Overhead::hmac(20), Overhead::cbc_hmac(32), Overhead::cbc_hmac(64)];

/// The same run over knet. Damaged datagrams would fail authentication, so they count as lost.
pub fn over_knet(mut options: Options, knet: KnetOptions) -> Options {
    // knet's node ids have only 16 bits.
    for id in options.ids.iter_mut().filter(|id| **id > u16::MAX.into()) {
        *id >>= 16;
    }
    let Link { loss, damage, flip, .. } = options.link;
    let link = Link { loss: loss + damage + flip, damage: 0, flip: 0, ..options.link };
    Options { knet: Some(knet), link, multicast: false, frame_size: FRAME_MAX as u32, ..options }
}

/// The options of a run of [`Profile::Links`]. The load is light, so that many ping timeouts can pass before the run
/// reaches `events_max`, which ends its faults.
pub(crate) fn draw(seed: u64, nodes: Option<usize>) -> Options {
    let rng = &mut Rng::new(seed, 20);
    let nodes = nodes.unwrap_or(rng.pick(&[2, 2, 2, 2, 3, 3, 3, 3, 4, 5]));
    let mut options = Options { profile: Profile::Links, ..Options::draw(seed, Profile::Mixed, Some(nodes)) };
    let token = rng.pick(&[1000, 1000, 3000]);
    (options.totem.token, options.totem.token_coefficient) = (Some(token), Some(rng.pick(&[0, 100])));
    options.totem.seqno_unchanged_const = Some(rng.pick(&[3, 3, 3, 30]));
    let token = u64::from(token) * MILLI;
    let knet = draw_knet(rng, token);
    (options.fault_time, options.events_max) = (rng.between(5, 12) * token, 30_000);
    (options.fault_every, options.outage) = (rng.pick(&[2, 5]) * token, rng.pick(&[1, 2, 5]) * token);
    options.link.delay = rng.pick(&[100, 500, 1000, 3000]) * MICRO;
    options.load.think = token / rng.pick(&[1, 2, 5]);
    options.load.burst = rng.pick(&[1, 3, 10]);
    (options.load.longest, options.load.long) = rng.pick(&[(3000, 300_000), (20_000, 100_000), (100_000, 20_000)]);
    options.load.life = rng.pick(&[0, 0, 3]) * token;
    if knet.redundant || rng.one_in(3) {
        options.faults.clear();
        (options.bad_links, options.store, options.late_start) = (0, 0, 0);
        options.link.held_up = options.link.held_up.min(3 * MILLI);
        (options.link.loss, options.link.damage) = (0, 0);
    }
    // A host that loses its ring sequence number can reuse a ring id, and that ring would accept replayed frames.
    if knet.faults.contains(&LinkFault::Replay) {
        options.wiped = 0;
    }
    over_knet(options, knet)
}

fn draw_knet(rng: &mut Rng, token: u64) -> KnetOptions {
    use LinkFault::{BlackHole, Congestion, Cut, Flap, Loss, Mtu, Rekey, RekeyEach, Relink, Replay, Restart, Retune};
    let count = if rng.one_in(4) { 1 + rng.index(8) } else { rng.pick(&[1, 2, 2, 2, 2, 3]) };
    let mut links = KnetOptions::new(count).links;
    rng.shuffle(&mut links);
    let (skew, mtu) = (rng.pick(&[0, 100, 2000]) * MICRO, rng.pick(&[1500, 1500, 9000]));
    for link in &mut links {
        (link.priority, link.ipv6) = (rng.pick(&PRIORITIES), rng.one_in(4));
        (link.mtu, link.delay) = (rng.pick(&[mtu, mtu, mtu, 1420]), rng.below(skew + 1));
    }
    let redundant = count > 1 && rng.one_in(2);
    let mut kinds = vec![Cut, Cut, Flap, Loss, Congestion, BlackHole, Mtu, Relink, Retune, Rekey, RekeyEach];
    if !redundant {
        kinds.extend([Replay, Restart]);
    }
    rng.shuffle(&mut kinds);
    kinds.truncate(1 + rng.index(kinds.len()));
    // A redundant run (`KnetOptions::redundant`) fails if a node cannot decrypt a datagram. Congestion can delay a
    // datagram until a key rotation has dropped its key, so such a run does not combine the two faults.
    if redundant && kinds.iter().any(|kind| matches!(kind, Rekey | RekeyEach)) {
        kinds.retain(|kind| *kind != Congestion);
    }
    KnetOptions {
        links,
        policy: rng.pick(&POLICIES),
        overhead: rng.pick(&OVERHEADS),
        pong_count: rng.pick(&[1, 2, 2, 2, 4]),
        pmtud_interval: Span(rng.pick(&[1, 3, 10]) * token),
        first_seq: rng.one_in(3).then(|| u16::MAX - rng.pick(&[10, 100, 500])),
        faults: kinds,
        fault_every: token / rng.pick(&[1, 2, 4]),
        redundant,
        reverted: None,
    }
}
