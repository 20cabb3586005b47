//! Tests which events the clients of the quorum service receive, and in which order.

use std::collections::VecDeque;

use evensong_proto::control::ControlEvent;

use super::*;
use crate::config::quorum::QuorumOptions;
use crate::output::Output;
use crate::service::context::Maps;
use crate::time::Instant;

/// Two tracking clients: `OLD` uses model 0, and `NEW` model 1. The tracking flags in these tests are
/// `CS_TRACK_CURRENT` (1), `CS_TRACK_CHANGES` (2) and `CS_TRACK_CHANGES_ONLY` (4).
const OLD: ClientId = ClientId(0);
const NEW: ClientId = ClientId(1);

struct Fixture {
    service: Quorum,
    config: NodeConfig,
    outputs: VecDeque<Output>,
    seq: u64,
}

fn nodes(ids: &[u32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

impl Fixture {
    fn new(provider: bool) -> Fixture {
        let quorum = QuorumOptions { votequorum: provider, ..QuorumOptions::default() };
        let config = NodeConfig { quorum, ..NodeConfig::default() };
        let mut fixture = Fixture { service: Quorum::new(&config), config, outputs: VecDeque::new(), seq: 0 };
        fixture.with(|service, context| [OLD, NEW].map(|client| service.connect(client, context)));
        for (client, model) in [(OLD, 0), (NEW, 1)] {
            let answer = fixture.ask(client, Request::Model { model });
            assert_eq!(answer, Ok(Some(Answer::Provider { there: provider })));
            assert_eq!(fixture.ask(client, Request::TrackStart { flags: 4 }), Ok(None));
        }
        fixture
    }

    fn with<T>(&mut self, work: impl FnOnce(&mut Quorum, &mut Context<'_>) -> T) -> T {
        let mut context = Context {
            now: Instant(0),
            config: &self.config,
            members: &[],
            all_evensong: true,
            links: &[],
            maps: &mut Maps::default(),
            outputs: &mut self.outputs,
            sends: &mut Vec::new(),
            verdicts: &mut Vec::new(),
            adjusted: &mut None,
        };
        work(&mut self.service, &mut context)
    }

    fn ask(&mut self, client: ClientId, request: Request) -> Result<Option<Answer>, Status> {
        match self.with(|service, context| service.request(client, request, context)) {
            Outcome::Done(answer) => Ok(answer),
            Outcome::Refused(status) => Err(status),
            Outcome::Later => panic!("the quorum service deferred a reply"),
        }
    }

    /// Delivers a transitional configuration of the nodes that `stayed`, and then a regular one of `members`.
    /// Synchronization is not completed.
    fn change(&mut self, stayed: &[u32], members: &[u32]) -> RingId {
        self.seq += 4;
        let ring = RingId { rep: NodeId(1), seq: self.seq };
        for (transitional, members) in [(true, stayed), (false, members)] {
            let (left, joined) = (Vec::new(), Vec::new());
            let change = Arc::new(TotemConfchg { transitional, ring, members: nodes(members), left, joined });
            self.with(|service, context| service.on_config(&change, context));
        }
        ring
    }

    fn events(&mut self, client: ClientId) -> Vec<Event> {
        let event = |output: &Output| match output {
            Output::ControlEvent { to, event } if *to == client => match &**event {
                ControlEvent::Quorum(event) => Some(event.clone()),
                _ => None,
            },
            _ => None,
        };
        self.outputs.iter().filter_map(event).collect()
    }
}

#[test]
fn the_provider_decides_quorum_and_a_node_without_one_is_quorate() {
    assert_eq!(Fixture::new(false).ask(OLD, Request::Quorate), Ok(Some(Answer::Quorate { quorate: true })));
    let mut fixture = Fixture::new(true);
    assert_eq!(fixture.ask(OLD, Request::Quorate), Ok(Some(Answer::Quorate { quorate: false })));
    let verdict = Verdict { quorate: true, ring: RingId { rep: NodeId(1), seq: 4 }, members: nodes(&[1, 2]) };
    fixture.with(|service, context| service.announce(verdict, context));
    assert_eq!(fixture.ask(OLD, Request::Quorate), Ok(Some(Answer::Quorate { quorate: true })));
    let event = Event::Quorum { quorate: true, ring: RingId { rep: NodeId(1), seq: 4 }, members: nodes(&[1, 2]) };
    assert_eq!((fixture.events(OLD), fixture.events(NEW)), (vec![event.clone()], vec![event]));
}

/// Each completed synchronization gives one event. A restarted node appears in both the `left` and the `joined` list of
/// that event, even if the ring changed several times before synchronization completed. Users of corosync reported
/// several events for one change, and restarts without an event.
#[test]
fn joined_and_left_lists() {
    let mut fixture = Fixture::new(true);
    // Each step is the arguments of `Fixture::change`. `joined` and `left` are the lists expected after the last step.
    let mut change = |steps: &[(&[u32], &[u32])], joined: &[u32], left: &[u32]| {
        let ring =
            steps.iter().map(|(stayed, members)| fixture.change(stayed, members)).last().expect("one step at least");
        let members = nodes(steps.last().expect("one step at least").1);
        fixture.outputs.clear();
        fixture.with(|service, context| service.activate(context));
        assert_eq!(fixture.events(OLD), [], "clients of model 0 must get no node list events");
        assert_eq!(fixture.events(NEW), [Event::Nodes { ring, members, joined: nodes(joined), left: nodes(left) }]);
    };
    change(&[(&[], &[1])], &[1], &[]);
    change(&[(&[1], &[1, 2, 3])], &[2, 3], &[]);
    change(&[(&[1, 2], &[1, 2, 3])], &[3], &[3]);
    change(&[(&[1, 2], &[1, 2]), (&[1, 2], &[1, 2, 3])], &[3], &[3]);
    change(&[(&[1, 2], &[1, 2, 3]), (&[1, 2, 3], &[1, 2, 3])], &[3], &[3]);
    change(&[(&[1], &[1, 4])], &[4], &[2, 3]);
    change(&[(&[1, 4], &[1, 4])], &[], &[]);
}

#[test]
fn tracking_starts_with_the_current_state() {
    let mut fixture = Fixture::new(true);
    let ring = fixture.change(&[], &[1]);
    // `starts` is true if these flags make the client receive the current state at once.
    for (flags, starts) in [(1, true), (2, true), (4, false), (0, false)] {
        fixture.outputs.clear();
        assert_eq!(fixture.ask(NEW, Request::TrackStop), Ok(None));
        assert_eq!(fixture.ask(NEW, Request::TrackStart { flags }), Ok(None));
        let members = nodes(&[1]);
        let first = Event::Nodes { ring, members, joined: vec![], left: vec![] };
        let second = Event::Quorum { quorate: false, ring: RingId::default(), members: vec![] };
        assert_eq!(fixture.events(NEW), if starts { vec![first, second] } else { vec![] }, "flags {flags}");
        // Flags 2 and 4 have started tracking, so a second start fails. Flags 0 and 1 have not.
        let again = fixture.ask(NEW, Request::TrackStart { flags: 4 });
        assert_eq!(again, if flags > 1 { Err(Status::Exist) } else { Ok(None) });
    }
    assert_eq!(fixture.ask(NEW, Request::Model { model: 2 }), Err(Status::InvalidParam));
}
