//! Checks that a node is deterministic: replaying its recorded calls gives the same outputs. Also checks that the
//! simulator covers the direct delivery paths of a single-node ring.

use evensong_core::config::ReaderLimits;
use evensong_core::input::Input;
use evensong_core::output::Output;
use evensong_core::submit::{Decision, Wait};
use evensong_core::time::Span;
use evensong_proto::Payload;
use evensong_sim::options::{Options, Profile};
use evensong_sim::recorder::{Call, Polled, Recording};
use evensong_sim::run::{self, Outcome};
use evensong_sim::scenario::Scenario;
use evensong_sim::workload::{Spec, FLOOD};
use evensong_sim::world::World;

const MILLI: u64 = 1_000_000;

/// Plays a run with all its checks, and replays the recording of each daemon that ran on its first host.
fn record_and_replay(options: Options) -> World {
    let mut world = World::new(options, 0);
    world.recorded_host = Some(0);
    assert_eq!(run::play(&mut world), Outcome::Ok);
    // A daemon's recording is collected only when the daemon ends.
    world.crash(0);
    for recording in &world.recordings {
        if let Err(at) = recording.replay() {
            panic!("the replay of call {at} differs from the recorded {:?}", recording.calls[at]);
        }
    }
    world
}

fn count(recordings: &[Recording], is: impl Fn(&Call) -> bool) -> usize {
    recordings.iter().flat_map(|recording| &recording.calls).filter(|call| is(call)).count()
}

fn outputs(recordings: &[Recording], is: impl Fn(&Output) -> bool) -> usize {
    count(recordings, |call| matches!(call, Call::Poll(Polled { output: Some(output), .. }) if is(output)))
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_node_under_faults_replays_to_the_same_outputs() {
    for profile in [Profile::Mixed, Profile::ReaderFaults, Profile::Saf] {
        let runs = Vec::from_iter((1..=8).map(|seed| record_and_replay(Options::draw(seed, profile, Some(3)))));
        // Without faults, a daemon installs only two or three rings. Chance decides which runs have faults that hit it.
        let rings = |world: &World| outputs(&world.recordings, |output| matches!(output, Output::StoreRingSeq { .. }));
        let rings = Vec::from_iter(runs.iter().map(rings));
        assert!(rings.iter().filter(|count| **count > 3).count() >= 2, "{profile:?}: {rings:?}");
        let recordings: Vec<Recording> = runs.into_iter().flat_map(|world| world.recordings).collect();
        assert!(count(&recordings, |call| matches!(call, Call::Submit { .. })) > 100, "{profile:?}");
        assert!(outputs(&recordings, |output| matches!(output, Output::Send { .. })) > 1000, "{profile:?}");
    }
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_single_node_delivers_bursts_and_large_messages_in_place() {
    let world = record_and_replay(Options { fault_time: 3000 * MILLI, ..Scenario::options(1) });
    let seen = |is: fn(&Output) -> bool| outputs(&world.recordings, is);
    assert!(seen(|output| matches!(output, Output::BurstDeliver { pid: Some(_), own: true, .. })) > 10);
    assert!(seen(|output| matches!(output, Output::BurstDeliver { pid: None, own: false, .. })) > 10);
    assert!(
        seen(|output| matches!(output, Output::CpgDeliver { payload: Payload::Caller { len: 4096.., .. }, .. })) > 0
    );
    assert_eq!(seen(|output| matches!(output, Output::CpgDeliver { payload: Payload::Frame { .. }, .. })), 0);
    let bursts = seen(|output| matches!(output, Output::BurstDeliver { .. }));
    assert!(world.burst_deliveries > bursts as u64, "{bursts} bursts had {} messages", world.burst_deliveries);
}

#[test]
#[cfg_attr(unoptimized, ignore = "needs an optimized build: make sim-check")]
fn a_single_node_replays_bursts_that_flow_control_cuts_short() {
    let stalled = Spec { stall: (Spec::START, Spec::START + 300 * MILLI), ..Spec::reader(0, 1) };
    let mut options =
        Options::with_programs(1, vec![Spec { count: 20_000, ..Spec::sender(0, 1, FLOOD, 500) }, stalled]);
    options.readers = ReaderLimits {
        soft: 1 << 20,
        hard: 4 << 20,
        slack: 1 << 20,
        timeout: Span::from_millis(1000),
        ..ReaderLimits::DEFAULT
    };
    options.fault_time = Spec::START + 1000 * MILLI;
    let mut world = record_and_replay(options);
    assert_eq!(world.burst_deliveries, 2 * 20_000);
    // Counts the submissions that had to wait for the reason `wait`. `partly` says whether the node had executed some
    // of their requests.
    let decided = |wait, partly| {
        let is = |call: &Call| {
            matches!(call, Call::Submit { admission, .. }
                if admission.decision == Decision::Wait(wait) && (admission.executed > 0) == partly)
        };
        count(&world.recordings, is)
    };
    assert!(decided(Wait::Turn, true) > 0 && decided(Wait::Blocked, false) > 0);

    // The replay notices a call that the recording lacks.
    let recording = &mut world.recordings[0];
    recording.calls.retain(|call| !matches!(call, Call::Handle(Input::EndOfPass { .. }, _)));
    assert!(recording.replay().is_err());
}
