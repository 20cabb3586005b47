//! Nodes that deliver slowly, so that they need several timer ticks for the messages that the ring has ordered. The
//! checkers verify order and virtual synchrony as in every run.

use evensong_core::time::Span;
use evensong_sim::measure::Totals;
use evensong_sim::options::{Options, Profile};
use evensong_sim::run::{run, Outcome};
use evensong_sim::scenario::{rounds, Scenario};
use evensong_sim::workload::{Spec, FLOOD};

/// Every second host is limited to one output per 20 µs, or to eight per 300 µs. A random fault can therefore occur
/// when a node has delivered only some of the ordered messages.
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn faults_strike_between_any_two_deliveries() {
    for profile in [Profile::Mixed, Profile::Membership, Profile::Saf] {
        for seed in 1..=u64::from(rounds(48)) {
            let slow_delivery = Some([(1, Span(20_000)), (8, Span(300_000))][seed as usize % 2]);
            let options = Options { slow_delivery, ..Options::draw(seed, profile, None) };
            assert_eq!(run(options, 0).outcome, Outcome::Ok, "{profile:?}, seed {seed}");
        }
    }
}

/// Hosts 0 and 2 deliver at most 10,000 messages per second (10 per millisecond).
#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_that_delivers_slowly_slows_the_senders_and_keeps_the_ring() {
    for loss in [0, 10_000] {
        let mut options = Options::with_programs(3, vec![Spec::sender(1, 1, FLOOD, 8), Spec::reader(0, 1)]);
        (options.slow_delivery, options.link.loss, options.steady) = (Some((10, Span::from_millis(1))), loss, false);
        let mut scenario = Scenario::loaded(options, 0);
        let rings = scenario.rings(0);
        scenario.run(8000);
        let (sent, delivered) = (scenario.program(0).stats.sent, scenario.program(1).stats.received / 8);
        assert!(delivered > 75_000 && sent - delivered < 10_000, "{delivered} of {sent}");
        assert_eq!((Totals::of(&scenario.world).token_losses, scenario.rings(0)), (0, rings));
    }
}
