//! Slow and stalled readers (`docs/concepts/FLOW-CONTROL.md`). In every test, the flow-control checker also verifies
//! that backlogs stay bounded and that each disconnect is justified.
//!
//! When a reader's backlog exceeds the soft limit, its node announces a *hold*, which blocks the group's heavy senders
//! on all nodes. An `incapable` host runs a release that ignores holds.

use evensong_core::config::ReaderLimits;
use evensong_core::input::Input;
use evensong_core::time::Span;
use evensong_sim::knet::{over_knet, KnetOptions};
use evensong_sim::options::Options;
use evensong_sim::scenario::Scenario;
use evensong_sim::workload::{End, Spec, FLOOD};

const MILLI: u64 = 1_000_000;
const SMALL: ReaderLimits = ReaderLimits {
    soft: 1 << 20,
    hard: 4 << 20,
    slack: 1 << 20,
    timeout: Span::from_millis(1000),
    ..ReaderLimits::DEFAULT
};

fn with_defaults(programs: &[Spec]) -> Options {
    let mut options = Options::with_programs(3, programs.to_vec());
    options.link.delay = MILLI / 4;
    options
}

fn with_small_limits(programs: &[Spec]) -> Options {
    Options { readers: SMALL, ..with_defaults(programs) }
}

/// A reader on host 1 that does not read for the first `ms` of the load.
fn stalled(ms: u64) -> Spec {
    Spec { stall: (Spec::START, Spec::START + ms * MILLI), ..Spec::reader(1, 1) }
}

/// A reader on host 1 that takes 200 messages per second.
fn slow() -> Spec {
    Spec { read_time: 5 * MILLI, ..Spec::reader(1, 1) }
}

fn has_holds(scenario: &Scenario, host: usize) -> bool {
    scenario.world.hosts[host].daemon.as_ref().is_some_and(|daemon| daemon.node.has_holds())
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn nobody_waits_for_a_stalled_reader_below_the_soft_limit() {
    for (host, incapable) in [(1, None), (0, None), (0, Some(0))] {
        let programs = [stalled(15_000), Spec { count: 3000, ..Spec::sender(host, 1, 200, 10_000) }];
        let scenario = Scenario::loaded(Options { incapable, ..with_defaults(&programs) }, 15_100);
        let (reader, sender) = (scenario.program(0), &scenario.program(1).stats);
        assert!(reader.stats.peak_backlog > 20_000_000);
        assert_eq!(reader.unread.level().read, 30_000_000);
        assert!(!sender.blocked && sender.latency_ms(100) < 5.0, "{} ms", sender.latency_ms(100));
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_transfer_of_128_mib_passes_a_member_that_stalls_for_30_s() {
    let transfer = Spec { count: 1343, ..Spec::sender(0, 1, 300, 100_000) };
    let scenario = Scenario::loaded(with_defaults(&[stalled(30_000), transfer, Spec::sender(2, 1, 5, 100)]), 30_100);
    let (reader, sender, light) = (scenario.program(0), &scenario.program(1).stats, &scenario.program(2).stats);
    assert!(!reader.evicted && reader.unread.level().read > 128 << 20);
    assert!(!sender.blocked && !light.blocked);
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_member_that_blocks_a_sender_for_30_s_stays_connected() {
    let readers = ReaderLimits { timeout: ReaderLimits::default().timeout, ..SMALL };
    let programs = [stalled(31_000), Spec { count: 500, ..Spec::sender(0, 1, 1000, 10_000) }];
    let scenario = Scenario::loaded(Options { readers, ..with_defaults(&programs) }, 32_000);
    assert!(!scenario.program(0).evicted && scenario.program(1).stats.blocked);
    assert_eq!(scenario.program(0).unread.level().read, 5_000_000);
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_slow_member_blocks_only_the_heavy_sender_of_its_group() {
    for (host, evs) in [(0, false), (1, false), (2, true)] {
        let reader = Spec { read_time: 500 * MILLI, ..slow() };
        let programs = [reader, Spec::sender(0, 1, 1000, 10_000), Spec::sender(host, 1, 20, 1000)];
        let scenario = Scenario::loaded(with_small_limits(&programs.map(|spec| Spec { evs, ..spec })), 4990);
        let (heavy, light) = (&scenario.program(1).stats, &scenario.program(2).stats);
        assert!(heavy.blocked && heavy.sent < 120, "{} messages", heavy.sent);
        assert!(!light.blocked && light.sent == 100 && light.latency_ms(100) < 5.0, "{} messages", light.sent);
        assert!(!scenario.program(0).evicted);
        scenario.end();
    }
}

/// At 90 kB/s, the backlog passes the soft limit of 1 MiB after about 12 s, and the hard limit of 4 MiB after 47 s.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_light_sender_does_not_start_the_reader_timeout_and_sends_up_to_the_hard_limit() {
    let mut scenario = Scenario::loaded(with_small_limits(&[stalled(90_000), Spec::sender(0, 1, 9, 10_000)]), 45_000);
    assert!(has_holds(&scenario, 0) && !scenario.program(0).evicted);
    scenario.run(15_000);
    assert!(scenario.program(0).evicted && !scenario.program(1).stats.blocked);
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_slow_reader_does_not_delay_other_groups() {
    let default = ReaderLimits::default();
    for (readers, incapable) in [(default, None), (default, Some(0)), (SMALL, None), (SMALL, Some(2))] {
        let programs = [slow(), Spec::sender(0, 1, 500, 10_000), Spec::sender(2, 2, 20, 100)];
        let scenario = Scenario::loaded(Options { readers, incapable, ..with_defaults(&programs) }, 4990);
        assert!(scenario.program(0).unread.level().read > 9_900_000, "the reader must be kept busy");
        assert_eq!(scenario.program(1).stats.blocked, readers == SMALL);
        let light = &scenario.program(2).stats;
        assert!(light.sent == 100 && light.latency_ms(100) < 5.0, "{} ms", light.latency_ms(100));
        scenario.end();
    }
}

/// At 10 MB/s, the backlog reaches the soft limit after about 0.1 s, which blocks the sender. The reader's timeout of
/// 1 s starts then, so it expires about 1.1 s into the stall.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_blocking_reader_is_disconnected_only_after_the_timeout() {
    for (host, evs) in [(0, false), (1, false), (0, true)] {
        for (ms, evicted) in [(1000, false), (1500, true)] {
            let programs = [stalled(ms), Spec { count: 1000, ..Spec::sender(host, 1, 1000, 10_000) }];
            let scenario = Scenario::loaded(with_small_limits(&programs.map(|spec| Spec { evs, ..spec })), 2000);
            let sender = &scenario.program(1).stats;
            assert_eq!((scenario.program(0).evicted, sender.blocked, sender.sent), (evicted, true, 1000));
            scenario.end();
        }
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_fast_reader_paces_a_flood() {
    let programs = [Spec { read_time: MILLI / 10, ..Spec::reader(0, 1) }, Spec::sender(0, 1, FLOOD, 10_000)];
    let scenario = Scenario::loaded(Options::with_programs(1, programs.to_vec()), 300);
    let (reader, sender) = (scenario.program(0), &scenario.program(1).stats);
    assert!(sender.paced && !sender.blocked);
    assert!(reader.unread.level().read > 29_000_000 && reader.stats.peak_backlog < 8 << 20);
    scenario.end();
}

/// The rates at which a reader counts as fast (50 MB/s) and a sender as flooding (10 MB/s) are lower when many clients
/// compete. Here a reader at 20 MB/s must count as fast, and a sender at 5 MB/s as flooding. With fixed thresholds, no
/// client would be fast enough for pacing, and the floods would take the reader to its soft limit.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn many_senders_are_paced_at_lower_rates() {
    for (rate, read_time) in [(FLOOD, MILLI / 2), (500, MILLI / 10)] {
        let mut programs = vec![Spec { read_time, ..Spec::reader(0, 1) }];
        programs.extend([Spec::sender(0, 1, rate, 10_000); 32]);
        let scenario = Scenario::loaded(Options::with_programs(1, programs), 300);
        let reader = scenario.program(0);
        assert!(reader.unread.level().read >= 290 * MILLI / read_time * 10_000, "the reader must never idle");
        assert!(reader.stats.peak_backlog < 4 << 20, "{} bytes", reader.stats.peak_backlog);
    }
}

/// The hard limit of 4 MiB holds about 420 messages of 10 kB.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn clients_send_from_their_callbacks_up_to_the_hard_limit() {
    for (senders, count, sent) in [(1, 400, 400..=400), (2, 200, 200..=200), (1, 1000, 420..=430)] {
        let sender = |host| Spec { in_callback: true, count, ..Spec::sender(host, 1, 1000, 10_000) };
        let scenario = Scenario::loaded(with_small_limits(&(0..senders).map(sender).collect::<Vec<_>>()), 3000);
        for program in &scenario.world.workload.programs {
            assert!(!program.evicted && sent.contains(&program.stats.sent), "{} of {count}", program.stats.sent);
        }
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn senders_that_bypass_a_hold_from_their_callbacks_do_not_evict_its_reader() {
    let sender = |host| Spec { in_callback: true, count: 1000, ..Spec::sender(host, 1, 5000, 10_000) };
    let scenario = Scenario::loaded(with_small_limits(&[slow(), sender(0), sender(2)]), 3000);
    let reader = scenario.program(0);
    assert!(!reader.evicted && reader.stats.peak_backlog > SMALL.soft + SMALL.slack, "{}", reader.stats.peak_backlog);
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_sender_that_ignores_holds_neither_evicts_a_slow_reader_nor_starves_its_group() {
    for size in [10_000, 300_000] {
        let reader = Spec { read_time: 500 * u64::from(size), ..slow() };
        let programs = [reader, Spec::sender(0, 1, 10_000_000 / u64::from(size), size), Spec::sender(2, 1, 20, 100)];
        let scenario = Scenario::loaded(Options { incapable: Some(0), ..with_small_limits(&programs) }, 8000);
        let (reader, light) = (scenario.program(0), &scenario.program(2).stats);
        assert!(!reader.evicted && reader.stats.peak_backlog > SMALL.hard / 2, "{size} bytes");
        assert!(light.sent > 140, "{} of 160 messages", light.sent);
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_backlog_from_a_light_sender_does_not_delay_the_token_in_a_mixed_ring() {
    let programs = [stalled(90_000), Spec::sender(2, 1, 9, 10_000), Spec::sender(2, 2, 5, 100)];
    let scenario = Scenario::loaded(Options { incapable: Some(0), ..with_small_limits(&programs) }, 40_000);
    let (reader, other) = (scenario.program(0), &scenario.program(2).stats);
    assert!(!reader.evicted && reader.stats.peak_backlog > SMALL.hard / 4 * 3);
    assert!(other.latency_ms(100) < 5.0, "{} ms", other.latency_ms(100));
    scenario.end();
}

/// corosync ignores holds, so the reader's node can slow it down only by delaying the token. With 64 KiB frames,
/// corosync sends more in one token visit than the reader consumes during the longest such delay.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_corosync_sender_over_knet_does_not_evict_a_slow_reader() {
    let programs = [Spec { read_time: 20 * MILLI, ..slow() }, Spec::sender(0, 1, FLOOD, 10_000)];
    let options = Options { plain_hosts: 1, ..with_small_limits(&programs) };
    assert_eq!(options.corosync_hosts(), [0]);
    let scenario = Scenario::loaded(over_knet(options, KnetOptions::new(1)), 8000);
    let (evicted, peak) = (scenario.program(0).evicted, scenario.program(0).stats.peak_backlog);
    assert!(!evicted && peak > SMALL.hard / 2, "{peak} bytes");
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_hold_ends_when_its_reader_exits_or_leaves() {
    for end in [End::Exit, End::Leave] {
        let reader = Spec { end: Some((Spec::START + 400 * MILLI, end)), ..stalled(60_000) };
        let mut scenario = Scenario::loaded(with_small_limits(&[reader, Spec::sender(0, 1, 500, 10_000)]), 390);
        assert!(has_holds(&scenario, 0));
        scenario.run(300);
        assert!(!has_holds(&scenario, 0) && !scenario.program(0).evicted, "{end:?}");
        scenario.end();
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn only_the_messages_of_a_stopping_node_pass_a_hold() {
    let sender = |host| Spec { count: 100, ..Spec::sender(host, 1, 500, 10_000) };
    let options = Options { steady: false, ..with_small_limits(&[stalled(900), sender(0), sender(2)]) };
    let mut scenario = Scenario::loaded(options, 400);
    let stopping_sent = scenario.program(1).stats.sent;
    let staying_sent = scenario.program(2).stats.sent;
    assert!(stopping_sent < 100 && staying_sent < 100, "the hold must block both senders");

    scenario.world.feed(0, Input::Drain);
    scenario.run(50);
    assert!(has_holds(&scenario, 0));
    assert_eq!(scenario.program(1).stats.sent, 100);
    assert_eq!(scenario.program(2).stats.sent, staying_sent);
    assert!(scenario.world.hosts[0].daemon.as_ref().is_some_and(|daemon| daemon.node.is_flushed()));

    scenario.stop(0);
    scenario.run(1000);
    assert_eq!(scenario.program(0).unread.level().read, 2_000_000, "the reader must get every message");
    scenario.end();
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_hold_ends_with_a_partition_and_returns_with_the_merge() {
    let mut options = with_small_limits(&[stalled(60_000), Spec::sender(0, 1, 200, 10_000)]);
    options.steady = false;
    options.readers.timeout = Span::from_millis(60_000);
    let mut scenario = Scenario::loaded(options, 1000);
    assert!(has_holds(&scenario, 0));
    scenario.part(&[&[0, 2], &[1]]);
    scenario.run(3000);
    assert!(!has_holds(&scenario, 0));
    scenario.heal();
    scenario.wait_for_one_ring(scenario.settle_ms());
    scenario.run(10);
    assert!(has_holds(&scenario, 0));
    scenario.end();
}

/// The test varies the time of the restart to reach this case: the hold waits behind a safe message, and is then
/// delivered in a transitional configuration that no longer has the reader's node.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_hold_does_not_survive_a_quick_restart_of_its_node() {
    for delay in (0..12).map(|step| step * MILLI / 4) {
        let programs = [
            stalled(60_000),
            Spec { count: 120, ..Spec::sender(0, 1, 2000, 10_000) },
            Spec { safe: true, count: 500, ..Spec::sender(2, 2, 5000, 100) },
        ];
        let mut scenario = Scenario::loaded(Options { steady: false, ..with_small_limits(&programs) }, 50);
        while scenario.program(0).unread.foreign() <= SMALL.soft {
            assert!(scenario.world.now < 2 * Spec::START, "the backlog must pass the soft limit within 1 s");
            scenario.run(1);
        }
        scenario.world.run_until(scenario.world.now + delay);
        scenario.kill(1);
        scenario.start(1);
        scenario.end();
    }
}
