//! Tests the adaptive congestion window on a modelled link with a given rate, latency and queue size.

use evensong_proto::ids::NodeId;

use super::overflow::Overflow;
use super::*;

pub const BOUNDS: Bounds = Bounds {
    frame: 1500,
    window: 3000,
    visit: 1000,
    corosync_frame: 1500,
    timeout: Span::from_millis(3650),
    receivers: 2,
    buffered: u64::MAX,
    corosync: (17, false),
};

/// One flooding sender on a link, as a receiver observes it.
struct Link {
    congestion: AdaptiveWindow,
    bounds: Bounds,
    path: Path,
    /// Whether a light sender shares the ring with the flooding one.
    shared: bool,
    now: Instant,
    base: Span,
    /// How long the node assumes that the representative has held the token.
    hold: Span,
    mbit: u64,
    /// Frames of a visit that fit into the bottleneck queue.
    queue: u32,
    loss: Loss,
    sent: u32,
    dropped: u32,
    rotations: u32,
}

impl Link {
    fn new(bounds: Bounds, mbit: u64, base: Span) -> Link {
        let bounds = bounds.draining_within(bounds.receivers, Span(bounds.timeout.0 / 3 * 2), 0, Span(0));
        let mut link = Link {
            congestion: AdaptiveWindow::new(&bounds),
            bounds,
            path: Path::default(),
            shared: false,
            now: Instant(0),
            base,
            hold: Span(0),
            mbit,
            queue: u32::MAX,
            loss: Loss::default(),
            sent: 0,
            dropped: 0,
            rotations: 0,
        };
        link.rotate(0, Span(0));
        link
    }

    fn lan(mbit: u64) -> Link {
        Link::new(BOUNDS, mbit, Span(100_000))
    }

    /// Frames per token visit that the window allows, regardless of probes.
    fn visit(&self) -> u32 {
        self.congestion.share(1, &self.bounds)
    }

    /// Runs a rotation in which `frames` frames are sent and the token is delayed by a further `stall`. Returns its
    /// duration.
    fn rotate(&mut self, frames: u32, stall: Span) -> Span {
        let lost = frames.saturating_sub(self.queue);
        let Bounds { frame, receivers, .. } = self.bounds;
        let took = Span(self.base.0 + stall.0 + u64::from(frames - lost) * frame * receivers * 8000 / self.mbit);
        self.now = self.now.after(took);
        let loss = std::mem::replace(&mut self.loss, Loss { frames: lost, burst: lost });
        let load = RotationLoad { frames, largest: frames, ..RotationLoad::default() };
        self.rotations += 1;
        let Link { hold, shared, rotations: number, .. } = *self;
        let rotation = Rotation { took, hold, number, load, loss, shared, lossless: lost == 0, ..Rotation::default() };
        self.congestion.on_rotation(&rotation, &mut self.path, &self.bounds, self.now);
        self.congestion.set_limit(self.congestion.overflow_limit().unwrap_or(u64::MAX));
        (self.sent, self.dropped) = (self.sent + frames, self.dropped + lost);
        took
    }

    /// Frames that the next token visit may send.
    fn allowance(&self) -> u32 {
        if self.path.is_probing() {
            1
        } else {
            self.visit()
        }
    }

    /// Sends `frames` frames, and returns the number of visits that this took.
    fn burst(&mut self, mut frames: u32) -> u32 {
        let before = self.rotations;
        while frames > 0 {
            let visit = self.allowance().min(frames);
            self.rotate(visit, self.hold);
            (frames, self.hold) = (frames - visit, Span(0));
        }
        self.rotations - before
    }

    /// Runs idle rotations, in which the representative holds the token. If a `burst` follows, the token is also held
    /// in its first rotation.
    fn idle(&mut self, rotations: u32) {
        self.hold = Span::from_millis(685);
        for _ in 0..rotations {
            self.rotate(0, self.hold);
        }
    }

    /// Floods the link for `ms`, and obeys the probes of `Path`. Returns the number of visits that a probe limited.
    fn flood_for(&mut self, ms: u64) -> u32 {
        let (until, mut probes) = (self.now.after(Span::from_millis(ms)), 0);
        while self.now < until {
            probes += u32::from(self.path.is_probing());
            self.rotate(self.allowance(), Span(0));
        }
        probes
    }

    /// Floods the link and ignores probes. Returns the longest rotation.
    fn flood(&mut self, rotations: u32) -> Span {
        (0..rotations).map(|_| self.rotate(self.visit(), Span(0))).max().expect("a rotation")
    }
}

#[test]
fn starts_at_corosyncs_default_and_grows_only_when_used() {
    let mut link = Link::lan(20_000);
    for _ in 0..100 {
        link.rotate(3, Span(0));
    }
    assert_eq!((link.bounds.frames(link.congestion.window()), link.visit()), (50, 17));
    link.flood(12);
    assert_eq!(link.visit(), 1000);
}

/// The two copies of a frame take 24 µs at 1000 Mbit/s, so 208 frames fit into the delay target of 5 ms.
#[test]
fn settles_at_the_delay_target_but_not_below_corosyncs_default() {
    for (mbit, visit) in [(10, 17), (100, 20), (1000, 208)] {
        let mut link = Link::lan(mbit);
        link.flood(100);
        assert_eq!(link.visit(), visit, "{mbit} Mbit/s");
    }
}

#[test]
fn shrinks_below_the_default_when_the_token_timeout_is_at_risk() {
    let mut link = Link::new(Bounds { timeout: Span::from_millis(500), ..BOUNDS }, 1, Span(100_000));
    link.flood(1);
    assert!(link.flood(50) <= Span::from_millis(126));
    link.mbit = 10;
    link.flood(10);
    assert_eq!(link.visit(), 17);
}

#[test]
fn survives_a_sudden_drop_to_ten_megabits() {
    for (ms, receivers) in [(1000, 1), (1000, 4), (3650, 2), (12_100, 15)] {
        let timeout = Span::from_millis(ms);
        let mut link = Link::new(Bounds { timeout, receivers, ..BOUNDS }, 100_000, Span(100_000));
        link.flood(50);
        assert!(link.visit() > 100);
        link.mbit = 10;
        assert!(link.flood(1).0 < timeout.0 / 4 * 3);
        assert_eq!(link.visit(), 17);
    }
}

#[test]
fn on_a_short_path_a_burst_after_idle_starts_at_the_default() {
    let mut link = Link::lan(20_000);
    link.flood(50);
    link.congestion.expire(&link.path, &link.bounds, link.now.after(Span::from_millis(50)));
    assert_eq!(link.visit(), 1000);
    link.congestion.expire(&link.path, &link.bounds, link.now.after(Span::from_millis(150)));
    assert_eq!(link.visit(), 17);
}

#[test]
fn a_shallow_queue_drops_under_one_percent_and_its_limit_is_lifted_later() {
    for queue in [10, 40, 85, 170] {
        let mut link = Link { queue, ..Link::lan(10_000) };
        link.flood(5000);
        assert!(link.dropped < link.sent / 100, "queue {queue}: {} of {}", link.dropped, link.sent);
        assert!(link.sent / 5000 > queue / 2);
        link.queue = u32::MAX;
        link.flood(600);
        assert_eq!(link.visit(), 1000);
    }
}

#[test]
fn random_loss_and_single_stalls_are_not_congestion() {
    let mut link = Link::lan(20_000);
    link.flood(50);
    for round in 0..1000 {
        link.loss = if round % 4 == 0 { Loss { frames: 44, burst: 44 } } else { Loss { frames: 50, burst: 2 } };
        link.rotate(link.visit(), Span::from_millis(if round % 10 == 0 { 20 } else { 0 }));
        assert_eq!(link.visit(), 1000);
    }
}

#[test]
fn distance_is_not_congestion() {
    let mut link = Link::new(BOUNDS, 1000, Span::from_millis(150));
    link.flood(15);
    assert_eq!(link.visit(), 1000);
}

/// A light sender waits no longer than behind corosync's default visit over knet, which has 17 frames of 64 KiB.
#[test]
fn a_light_sender_shortens_rotations_for_a_while() {
    let on_corosync = Link::lan(20_000).rotate(MAX_MESSAGES * 65_536 / 1500, Span(0));
    let mut link = Link::lan(20_000);
    assert!(link.flood(50) > on_corosync, "the flood alone must take longer");
    link.shared = true;
    link.flood(4);
    assert!(link.flood(30) <= on_corosync);
    link.shared = false;
    link.flood(20);
    assert_eq!(link.visit(), 1000);
}

#[test]
fn bounds_hold_and_every_sender_gets_a_share() {
    for (window, visit) in [(10, 3), (300, 20), (40, 1000), (1, 1)] {
        let mut link = Link::new(Bounds { window, visit, ..BOUNDS }, 20_000, Span(100_000));
        link.flood(50);
        assert_eq!(link.visit(), visit.min(window));
        for senders in 1..100 {
            let share = link.congestion.share(senders, &link.bounds);
            assert!(1 <= share && share <= visit && share * senders <= window.max(senders));
        }
    }
}

#[test]
fn a_window_below_the_default_is_reset_when_the_load_ends() {
    let mut link = Link { queue: 0, ..Link::lan(1000) };
    link.flood(20);
    assert_eq!(link.visit(), 2);
    link.rotate(0, Span(0));
    link.rotate(0, Span(0));
    assert_eq!(link.visit(), 17);
}

#[test]
fn heavy_random_loss_keeps_the_default() {
    let mut link = Link::lan(1000);
    for _ in 0..1000 {
        link.loss = Loss { frames: link.visit() / 3, burst: 3 };
        link.flood(1);
        assert!(link.visit() >= 17);
    }
}

/// Of 191 frames, 141 have arrived. The other 50 are attributed to node 2, which has sent 100 and is the only
/// competitor.
#[test]
fn load_includes_lost_frames_and_light_nodes_do_not_compete() {
    let runs = [(1, 40), (2, 64), (2, 36), (3, 1)].map(|(node, run)| (NodeId(node), run, 0));
    assert_eq!(
        RotationLoad::of(NodeId(1), 191, runs.into_iter(), 100),
        RotationLoad { frames: 191, own: 40, largest: 150, large_visits: 2, competitors: 1, ..RotationLoad::default() }
    );
}

#[test]
fn a_longer_route_is_learned_from_unloaded_rotations() {
    let mut link = Link { base: Span::from_millis(20), ..Link::lan(1000) };
    link.flood(20);
    assert_eq!(link.visit(), 17);
    for _ in 0..30 {
        link.rotate(0, Span(0));
    }
    link.flood(15);
    assert_eq!(link.visit(), 1000);
}

const LONG: Span = Span::from_millis(60);

#[test]
fn a_long_path_carries_a_repeated_burst_in_one_visit() {
    for (mbit, frames) in [(1000, 100), (1000, 710), (100, 710), (1000, 1000)] {
        let mut link = Link::new(BOUNDS, mbit, LONG);
        assert!(link.burst(frames) <= 6);
        for _ in 0..10 {
            link.idle(100);
            assert_eq!(link.burst(frames), 1, "{frames} frames at {mbit} Mbit/s");
        }
    }
}

#[test]
fn a_remembered_window_shrinks_on_a_slower_link_and_is_reset_when_the_path_becomes_short() {
    let mut link = Link::new(BOUNDS, 1000, LONG);
    link.flood(20);
    link.idle(10);
    (link.mbit, link.hold) = (10, Span(0));
    link.flood(1);
    // The delay target is four times the base of 60 ms, and each frame takes 2.4 ms. That allows 100 frames, but
    // the window is rounded down to whole bytes, which leaves it just short of the last frame.
    assert_eq!(link.visit(), 99, "the visit must shrink to fit the delay target");
    link.base = Span(100_000);
    link.rotate(0, Span(0));
    link.idle(1);
    assert_eq!(link.visit(), 17);
}

#[test]
fn a_longer_path_is_noticed_while_idle_or_lightly_loaded() {
    let [mut idle, mut light] = [(); 2].map(|()| Link { base: LONG, ..Link::lan(1000) });
    idle.idle(3);
    assert!(idle.burst(710) <= 7);
    for _ in 0..3 {
        light.rotate(1, Span(0));
    }
    assert!(light.burst(710) <= 6);
}

#[test]
fn a_longer_path_is_noticed_under_load() {
    for (before_us, mbit) in [(100, 1000), (100, 100), (10_000, 100)] {
        let mut link = Link::new(BOUNDS, mbit, Span(before_us * 1000));
        link.flood_for(2500);
        link.base = LONG;
        link.flood_for(3000);
        assert!(link.visit() > 900, "{} frames after {before_us} µs at {mbit} Mbit/s", link.visit());
    }
}

#[test]
fn probes_are_rare_and_do_not_mistake_a_slow_link_for_a_long_path() {
    for mbit in [1, 10, 100] {
        let mut link = Link::lan(mbit);
        let probes = link.flood_for(30_000);
        assert!((4..=120).contains(&probes), "{probes} visits at {mbit} Mbit/s");
        assert!(link.visit() <= 20, "{} frames at {mbit} Mbit/s", link.visit());
    }
}

/// Once the probes have backed off fully, one probe of four visits starts every 256 rotations. That makes 16 probing
/// visits in 1024 rotations.
#[test]
fn probes_back_off_beside_a_sender_that_ignores_them() {
    let mut link = Link::lan(10);
    link.flood(300);
    let probes = (0..1024).filter(|_| {
        link.flood(1);
        link.path.is_probing()
    });
    assert_eq!(probes.count(), 16);
}

/// The delay target is 115 ms: twice the base of 60 ms, less 5 ms. With the base, a rotation takes about 175 ms, of
/// which the load gets two thirds.
#[test]
fn a_light_sender_leaves_two_thirds_of_a_long_path_to_the_load() {
    let mut link = Link { shared: true, ..Link::new(BOUNDS, 100, LONG) };
    link.flood(20);
    assert!((170..=180).contains(&(link.flood(1).0 / 1_000_000)));
}

#[test]
fn a_window_of_one_frame_for_each_sender_can_grow() {
    let mut link = Link::lan(1000);
    link.congestion.set_limit(6 * BOUNDS.frame);
    let load = RotationLoad { frames: 6, largest: 1, ..RotationLoad::default() };
    link.congestion.on_rotation(
        &Rotation { took: link.base, load, ..Rotation::default() },
        &mut link.path,
        &BOUNDS,
        link.now,
    );
    assert_eq!(link.congestion.share(6, &BOUNDS), 2);
}

#[test]
fn a_limit_below_the_default_rises_soon_on_a_long_path() {
    let limit_after_100_rotations = |is_long: bool| {
        let mut overflow = Overflow::default();
        (0..4).for_each(|_| overflow.on_rotation(BOUNDS.initial(), 40, Loss { frames: 36, burst: 36 }, &BOUNDS));
        let low = overflow.limit().expect("an overflow");
        for _ in 0..100 {
            overflow.on_rotation(overflow.limit().unwrap_or(0), 4, Loss::default(), &BOUNDS);
            if is_long {
                overflow.on_long_path(&BOUNDS);
            }
        }
        (low, overflow.limit().unwrap_or(0))
    };
    let ((low, short), (_, long)) = (limit_after_100_rotations(false), limit_after_100_rotations(true));
    assert!(low < BOUNDS.initial() && short == low && long >= BOUNDS.initial(), "{low} {short} {long}");
}
