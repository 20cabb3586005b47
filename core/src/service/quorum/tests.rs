//! What clients of the quorum service are told, and in which order.

use std::collections::VecDeque;

use evensong_proto::control::ControlEvent;

use super::*;
use crate::config::quorum::QuorumOptions;
use crate::output::Output;
use crate::service::context::Maps;
use crate::time::Instant;

/// A client of each model, both of whom track.
const OLD: ClientId = ClientId(0);
const NEW: ClientId = ClientId(1);

struct One {
    service: Quorum,
    config: NodeConfig,
    outputs: VecDeque<Output>,
    seq: u64,
}

fn nodes(ids: &[u32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

impl One {
    fn new(provider: bool) -> One {
        let quorum = QuorumOptions { votequorum: provider, ..QuorumOptions::default() };
        let config = NodeConfig { quorum, ..NodeConfig::default() };
        let mut one = One { service: Quorum::new(&config), config, outputs: VecDeque::new(), seq: 0 };
        one.with(|service, context| [OLD, NEW].map(|client| service.connect(client, context)));
        for (client, model) in [(OLD, 0), (NEW, 1)] {
            let answer = one.ask(client, Request::Model { model });
            assert_eq!(answer, Ok(Some(Answer::Provider { there: provider })));
            assert_eq!(one.ask(client, Request::TrackStart { flags: 4 }), Ok(None));
        }
        one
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
            Outcome::Later => panic!("nothing here comes later"),
        }
    }

    /// A change of the ring up to the synchronization: who stayed, and who is there now.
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
fn without_a_provider_everybody_may_act() {
    assert_eq!(One::new(false).ask(OLD, Request::Quorate), Ok(Some(Answer::Quorate { quorate: true })));
    let mut one = One::new(true);
    assert_eq!(one.ask(OLD, Request::Quorate), Ok(Some(Answer::Quorate { quorate: false })));
    let verdict = Verdict { quorate: true, ring: RingId { rep: NodeId(1), seq: 4 }, members: nodes(&[1, 2]) };
    one.with(|service, context| service.announce(verdict, context));
    assert_eq!(one.ask(OLD, Request::Quorate), Ok(Some(Answer::Quorate { quorate: true })));
    let event = Event::Quorum { quorate: true, ring: RingId { rep: NodeId(1), seq: 4 }, members: nodes(&[1, 2]) };
    assert_eq!((one.events(OLD), one.events(NEW)), (vec![event.clone()], vec![event]));
}

/// Case B53: one event for each change; a node that was restarted has left and joined, also when
/// the ring changed more often than the services could follow.
#[test]
fn b53_who_came_and_went() {
    let mut one = One::new(true);
    let mut change = |steps: &[(&[u32], &[u32])], joined: &[u32], left: &[u32]| {
        let ring = steps.iter().map(|(stayed, members)| one.change(stayed, members)).last().expect("one step at least");
        let members = nodes(steps.last().expect("one step at least").1);
        one.outputs.clear();
        one.with(|service, context| service.activate(context));
        assert_eq!(one.events(OLD), [], "programs of the old model are not told of members");
        assert_eq!(one.events(NEW), [Event::Nodes { ring, members, joined: nodes(joined), left: nodes(left) }]);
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
fn tracking_starts_with_how_things_are() {
    let mut one = One::new(true);
    let ring = one.change(&[], &[1]);
    for (flags, starts) in [(1, true), (2, true), (4, false), (0, false)] {
        one.outputs.clear();
        assert_eq!(one.ask(NEW, Request::TrackStop), Ok(None));
        assert_eq!(one.ask(NEW, Request::TrackStart { flags }), Ok(None));
        let members = nodes(&[1]);
        let first = Event::Nodes { ring, members, joined: vec![], left: vec![] };
        let second = Event::Quorum { quorate: false, ring: RingId::default(), members: vec![] };
        assert_eq!(one.events(NEW), if starts { vec![first, second] } else { vec![] }, "flags {flags}");
        let again = one.ask(NEW, Request::TrackStart { flags: 4 });
        assert_eq!(again, if flags > 1 { Err(Status::Exist) } else { Ok(None) });
    }
    assert_eq!(one.ask(NEW, Request::Model { model: 2 }), Err(Status::InvalidParam));
}
