//! The congestion window against modelled links.

use evensong_proto::ids::NodeId;

use super::*;

const BOUNDS: Bounds =
    Bounds { frame: 1500, window: 3000, visit: 1000, timeout: Span::from_millis(3650), receivers: 2 };

/// One flooding sender on a link, as a receiver observes it.
struct Link {
    congestion: Congestion,
    now: Instant,
    base: Span,
    mbit: u64,
    /// Frames of a visit that fit into the bottleneck queue.
    queue: u32,
    loss: Loss,
    sent: u32,
    dropped: u32,
}

impl Link {
    fn new(bounds: Bounds, mbit: u64, base: Span) -> Link {
        let (congestion, now, loss) = (Congestion::new(bounds), Instant(0), Loss::default());
        let mut link = Link { congestion, now, base, mbit, queue: u32::MAX, loss, sent: 0, dropped: 0 };
        link.rotate(0, Span(0));
        link
    }

    fn lan(mbit: u64) -> Link {
        Link::new(BOUNDS, mbit, Span(100_000))
    }

    fn visit(&self) -> u32 {
        self.congestion.share(1)
    }

    fn rotate(&mut self, frames: u32, stall: Span) -> Span {
        let lost = frames.saturating_sub(self.queue);
        let Bounds { frame, receivers, .. } = self.congestion.bounds();
        let took = Span(self.base.0 + stall.0 + u64::from(frames - lost) * frame * receivers * 8000 / self.mbit);
        self.now = self.now.after(took);
        let loss = std::mem::replace(&mut self.loss, Loss { frames: lost, burst: lost });
        let load = Load { frames, largest: frames, ..Load::default() };
        self.congestion.on_rotation(Rotation { took, idle: false, load, loss }, self.now);
        self.congestion.set_limit(self.congestion.overflow_limit());
        (self.sent, self.dropped) = (self.sent + frames, self.dropped + lost);
        took
    }

    /// Returns the longest rotation.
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
    assert_eq!((link.congestion.window(), link.visit()), (50, 17));
    link.flood(12);
    assert_eq!(link.visit(), 1000);
}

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
fn a_burst_after_idle_starts_at_the_default() {
    let mut link = Link::lan(20_000);
    link.flood(50);
    link.congestion.expire(link.now.after(Span::from_millis(50)));
    assert_eq!(link.visit(), 1000);
    link.congestion.expire(link.now.after(Span::from_millis(150)));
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

#[test]
fn a_light_sender_shortens_rotations_for_a_while() {
    let mut link = Link::lan(20_000);
    link.flood(50);
    link.congestion.on_light_sender(link.now);
    link.flood(4);
    assert!(link.flood(30).0 <= link.base.0 + DELAY_TARGET_SHARED.0);
    link.flood(1000);
    assert_eq!(link.visit(), 1000);
}

#[test]
fn bounds_hold_and_every_sender_gets_a_share() {
    for (window, visit) in [(10, 3), (300, 20), (40, 1000), (1, 1)] {
        let mut link = Link::new(Bounds { window, visit, ..BOUNDS }, 20_000, Span(100_000));
        link.flood(50);
        assert_eq!(link.visit(), visit.min(window));
        for senders in 1..100 {
            let (share, extended) = (link.congestion.share(senders), link.congestion.extended_share(senders));
            assert!(1 <= share && share <= extended && extended <= visit);
            assert!(extended * senders <= window.max(senders));
        }
    }
}

#[test]
fn a_window_below_the_default_ends_with_the_load() {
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

#[test]
fn load_includes_lost_frames_and_light_nodes_do_not_compete() {
    let runs = [(1, 40), (2, 64), (2, 36), (3, 1)].map(|(node, run)| (NodeId(node), run));
    assert_eq!(
        Load::of(NodeId(1), 191, runs.into_iter(), 100),
        Load { frames: 191, own: 40, largest: 150, competitors: 1 }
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
