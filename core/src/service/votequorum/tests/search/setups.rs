//! The configurations ("setups") that the exhaustive quorum search covers, and the steps that are possible in each.

use super::super::*;
use super::model::{Action, Exception};
use super::{indexes, Set, Step};

/// Each setup is a list of words that select options; `Setup::new` maps most words to settings in the file. `majority`
/// selects the defaults, `resize` allows reloads that remove or add the last node, `operator` allows an administrator's
/// commands, and `master_wins` is requested by the quorum device.
const SETUPS: &[&str] = &[
    "majority",
    "weighted",
    "resize",
    "wait",
    "wait operator",
    "tracking operator",
    "tracking resize",
    "two_node",
    "two_node nowait",
    "two_node resize",
    "two_node nolist low",
    "lowest",
    "lowest wait",
    "lowest wait weighted",
    "lowest nolist",
    "lowest resize",
    "highest wait",
    "single",
    "single wait",
    "list",
    "list wait",
    "lms",
    "lms wait",
    "lms wait lowest",
    "lms wait list tracking",
    "downscale",
    "downscale nolist low",
    "downscale lms wait lowest",
    "device",
    "device one_vote",
    "device one_vote wait",
    "device one_vote master_wins",
    "device resize",
];

pub struct Setup {
    pub name: &'static str,
    pub nodes: usize,
    /// The initial configuration file and, with `resize`, a second one without the last node.
    pub files: Vec<QuorumOptions>,
}

/// The setups for a cluster size, without those whose tie-breaker is disabled at that size. Setups with `resize` are
/// always included.
pub fn all(nodes: usize) -> Vec<Setup> {
    let is_effective = |setup: &Setup| {
        let (_, remarks) = Settings::at_start(NodeId(1), &setup.files[0]).expect("valid options");
        !remarks.contains(&settings::Remark::TieBreakerOff) || setup.has("resize")
    };
    SETUPS.iter().map(|name| Setup::new(name, nodes)).filter(is_effective).collect()
}

impl Setup {
    fn new(name: &'static str, nodes: usize) -> Setup {
        let mut file = listed(1..=nodes as u32);
        for word in name.split(' ') {
            match word {
                "weighted" => file.nodes[1].votes = 2,
                "wait" | "nowait" => file.wait_for_all = Some(word == "wait"),
                "tracking" => file.expected_votes_tracking = true,
                "two_node" => file.two_node = true,
                "nolist" => (file.nodes, file.expected_votes) = (Vec::new(), Some(nodes as u32)),
                "low" => file.expected_votes = Some(2),
                "lowest" | "highest" => file.auto_tie_breaker_node = Some(word.to_owned()),
                "single" => file.auto_tie_breaker_node = Some("2".to_owned()),
                "list" => file.auto_tie_breaker_node = Some(format!("1 {}", nodes.min(3))),
                "lms" => file.last_man_standing = true,
                "downscale" => file.allow_downscale = true,
                "device" => file.device = Some(DeviceOptions::default()),
                "one_vote" => file.device = Some(DeviceOptions { votes: Some(1), ..DeviceOptions::default() }),
                "majority" | "resize" | "operator" | "master_wins" => {}
                _ => panic!("unknown word {word}"),
            }
        }
        file.auto_tie_breaker = file.auto_tie_breaker_node.is_some();
        let mut setup = Setup { name, nodes, files: vec![file.clone()] };
        if setup.has("resize") {
            file.nodes.pop();
            setup.files.push(file);
        }
        setup
    }

    pub fn has(&self, word: &str) -> bool {
        self.name.split(' ').any(|part| part == word)
    }

    /// The set of all nodes.
    pub fn all(&self) -> Set {
        (1 << self.nodes) - 1
    }

    /// The documented exception that allows two quorate rings from the start, if any.
    pub fn exception(&self) -> Option<Exception> {
        if self.has("two_node") && self.nodes == 2 {
            Some(Exception::TwoNode)
        } else {
            self.has("master_wins").then_some(Exception::MasterWins)
        }
    }

    /// Whether this ring must be quorate regardless of the preceding rings. The search requires that only while
    /// `Host::is_ordinary` holds for all nodes.
    pub fn must_be_quorate(&self, ring: Set) -> bool {
        let file = &self.files[0];
        let votes = |set| indexes(set).map(|at| file.nodes.get(at).map_or(1, |node| node.votes)).sum::<u32>();
        let may_wait = file.wait_for_all.unwrap_or(file.two_node && file.nodes.len() <= 2);
        // Two kinds of ring must be quorate. One is the ring of all nodes, unless `wait_for_all` may still be waiting
        // for the device. The other is a ring with a majority, if the setup has neither `wait_for_all` nor a device.
        ring == self.all() && !(may_wait && file.device.is_some())
            || !may_wait && file.device.is_none() && 2 * votes(ring) > votes(self.all())
    }

    pub fn ways_to_form(&self) -> &'static [Action] {
        if self.files[0].device.is_some() {
            &[Action::Form, Action::FormWithVote]
        } else {
            &[Action::Form]
        }
    }

    /// The steps that are possible in a state. `rings` are its intact rings: those that no member has left. With
    /// `interruptions`, there are also steps in which synchronization does not complete on all members.
    pub fn steps(&self, rings: &[Set], interruptions: bool) -> Vec<Step> {
        let file = &self.files[0];
        let mut steps = Vec::new();
        for set in 1..=self.all() {
            steps.extend(self.ways_to_form().iter().map(|action| (*action, set)));
            if file.last_man_standing {
                steps.push((Action::FormAndExpire, set));
            }
            if interruptions && set.count_ones() > 1 {
                steps.extend([(Action::AbortUnreported, set), (Action::AbortAtBarrier, set)]);
                steps.extend((0..set).filter(|part| part & !set == 0).map(|part| (Action::CompleteOn(part), set)));
            }
        }
        for at in 0..self.nodes {
            let intact = rings.iter().copied().find(|ring| ring >> at & 1 == 1);
            let ring = intact.unwrap_or(1 << at);
            steps.push((Action::Restart, 1 << at));
            if file.needs_memory() {
                steps.extend([(Action::PowerCut, 1 << at), (Action::LoseMemory, 1 << at)]);
            }
            // The last node never reloads the second file, because a node rejects a file that does not list it.
            let files = if at + 1 == self.nodes { 1 } else { self.files.len() };
            steps.extend((0..files).map(|file| (Action::Reload(at as u8, file as u8), ring)));
            let at = at as u8;
            let operator = self.has("operator");
            let optional = [
                (file.last_man_standing || file.device.is_some(), Action::Timeout(at)),
                (file.device.is_some() && intact.is_some(), Action::CastVote(at)),
                (file.allow_downscale, Action::Leave(at)),
                (operator, Action::ExpectPresent(at)),
                (operator, Action::DoubleVotes(at)),
                (operator, Action::CancelWait(at)),
            ];
            steps.extend(optional.into_iter().filter(|(possible, _)| *possible).map(|(_, action)| (action, ring)));
        }
        steps
    }
}
