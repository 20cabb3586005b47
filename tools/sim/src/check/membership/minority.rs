//! Minority first: when a ring with a majority of the votes is installed, no node outside it is still quorate in an
//! earlier ring. Without a quorum provider, a node is quorate in a ring with a majority of the nodelist.
//!
//! With a tie-breaker, a ring with half of the votes, rounded down, can be quorate too. Whether it wins the tie depends
//! on earlier rings, so it counts as a majority once it reports quorum.
//!
//! A *promise* is a node's timed commitment not to be quorate without another node. A restarted daemon does not know
//! what its predecessor promised to absent nodes. Instead of waiting for those promises to expire, its ring may form at
//! once and withhold quorum. With a quorum provider, such a ring therefore counts as a majority only once it reports
//! quorum.
//!
//! The exceptions, for a node that is quorate in the ring *R*:
//!
//! 1. `two_node` or `master_wins` is set, or *R* shares no node with the majority's ring (docs/concepts/QUORUM.md).
//!    With `last_man_standing` and without `wait_for_all`, the same holds if that ring only extends such a majority.
//! 2. *R* or a later ring of the node has a member without fast membership.
//! 3. The node's daemon is paused, or has resumed from any pause within the time that the contract allows for it.
//! 4. The node has installed a later ring, and waits for its quorum device.
//! 5. A member of the majority's ring, or of a ring since *R* from which it comes, has just booted. The same holds if it
//!    has just restarted, and the majority cannot withhold quorum: there is no quorum provider, or a member lacks fast
//!    membership.
//! 6. The part of *R* that the majority has left behind can stay quorate by an option, and the majority need not wait for
//!    it: `last_man_standing` is set without `wait_for_all`, or the majority has a corosync node (docs/concepts/QUORUM.md).
//! 7. The majority's ring only extends one that the quorum device has made quorate since *R*. The arbiter has then
//!    decided between the sides (docs/concepts/GUARANTEES.md).

use std::time::Duration;

use evensong_contract::exceptions::restart_without_provider;
use evensong_contract::Bounds;
use evensong_core::service::votequorum::settings::Settings;
use evensong_proto::ids::NodeId;

use crate::check::config::Config;
use crate::check::{wrong, Checked, Checker, Property};
use crate::host::Host;
use crate::nanos;
use crate::options::Options;

#[derive(Debug)]
pub struct MinorityFirst {
    bounds: Bounds,
    votes: Vec<(NodeId, u32)>,
    expected: u32,
    has_provider: bool,
    has_device: bool,
    has_tie_breaker: bool,
    has_last_man_standing: bool,
    waits_for_all: bool,
    /// The number of configurations examined so far.
    seen: usize,
    /// For each host, the latest majority ring. The entry is `None` if the host is a member of that ring, or if there
    /// has been no majority ring yet.
    omitted_by: Vec<Option<Majority>>,
    /// The configurations of all majority rings so far.
    majorities: Vec<usize>,
    /// The rings that have a majority of the votes but withhold quorum, and those that may win a tie. Such a ring
    /// counts as a majority only after it has reported quorum.
    suspended: Vec<usize>,
    /// The rings that have been quorate only through the votes of the quorum device.
    chosen_by_device: Vec<usize>,
}

/// A ring with a majority of the votes, or the winner of a tie.
#[derive(Clone, Copy, Debug)]
struct Majority {
    config: usize,
    installed_at: u64,
}

impl MinorityFirst {
    /// Returns `None` with `two_node` or `master_wins`, which allow a minority to be quorate.
    pub fn new(options: &Options, bounds: Bounds) -> Option<MinorityFirst> {
        let mut ids: Vec<NodeId> = options.ids.iter().copied().map(NodeId).collect();
        ids.sort_unstable();
        let quorum = options.quorum.options(&ids, 0);
        let mut checker = MinorityFirst {
            bounds,
            votes: ids.iter().map(|id| (*id, 1)).collect(),
            expected: ids.len() as u32,
            has_provider: quorum.votequorum,
            has_device: quorum.device.is_some(),
            has_tie_breaker: false,
            has_last_man_standing: false,
            waits_for_all: false,
            seen: 0,
            omitted_by: vec![None; ids.len()],
            majorities: Vec::new(),
            suspended: Vec::new(),
            chosen_by_device: Vec::new(),
        };
        if !quorum.votequorum {
            return Some(checker);
        }
        let (settings, _) = Settings::at_start(ids[0], &quorum).expect("drawn options must be valid");
        checker.votes = quorum.nodes.iter().map(|node| (node.node, node.votes)).collect();
        let listed: u32 = quorum.nodes.iter().map(|node| node.votes).sum();
        checker.expected = settings.expected.max(listed + settings.device.votes.unwrap_or(0));
        checker.has_tie_breaker = settings.tie_breaker.is_some();
        checker.has_last_man_standing = settings.last_man_standing;
        checker.waits_for_all = settings.wait_for_all;
        let master_wins = checker.has_device && options.quorum.master_wins();
        (!settings.two_node && !master_wins).then_some(checker)
    }

    fn votes_of(&self, config: &Config) -> u32 {
        let present = self.votes.iter().filter(|(node, _)| config.members.contains(node));
        present.map(|(_, votes)| votes).sum()
    }

    fn is_majority(&self, config: &Config) -> bool {
        2 * self.votes_of(config) > self.expected
    }

    fn may_win_tie(&self, config: &Config) -> bool {
        self.has_tie_breaker && self.votes_of(config) == self.expected / 2
    }

    /// Exception 1, for the configurations of the ring *R* and of the majority. A node that moves from *R* to a side
    /// which is quorate already begins no new split, and must not cost that side its quorum.
    fn is_separate(&self, checker: &Checker, ring: usize, majority: usize) -> bool {
        let members_of = |config: usize| &checker.configs[config].members;
        let is_disjoint = |config: usize| !members_of(config).iter().any(|node| members_of(ring).contains(node));
        let is_extended = |config: usize| members_of(config).iter().all(|node| members_of(majority).contains(node));
        if !self.has_last_man_standing || self.waits_for_all {
            return is_disjoint(majority);
        }
        self.majorities.iter().any(|config| *config > ring && is_disjoint(*config) && is_extended(*config))
    }

    /// Exception 6.
    fn may_split(&self, ring: &Config, majority: &Config, hosts: &[Host]) -> bool {
        let stays = |node: &NodeId| ring.members.contains(node) && !majority.members.contains(node);
        let staying: u32 = self.votes.iter().filter(|(node, _)| stays(node)).map(|(_, votes)| votes).sum();
        let all = self.votes_of(ring);
        let is_successor = 2 * staying > all || 2 * staying == all && self.has_tie_breaker;

        let has_corosync = hosts.iter().any(|host| host.plain && majority.members.contains(&host.id));
        let is_unprotected = if has_corosync {
            self.has_last_man_standing || self.has_tie_breaker
        } else {
            self.has_last_man_standing && !self.waits_for_all
        };
        is_successor && is_unprotected
    }

    /// Exception 7, for the configurations of the ring *R* and of the majority.
    fn extends_devices_choice(&self, checker: &Checker, ring: usize, majority: usize) -> bool {
        let members_of = |config: usize| &checker.configs[config].members;
        let is_extended = |config: usize| members_of(config).iter().all(|node| members_of(majority).contains(node));
        self.chosen_by_device.iter().any(|config| (ring..majority).contains(config) && is_extended(*config))
    }

    fn note_devices_choice(&mut self, checker: &Checker, at: usize) {
        let Some(config) = checker.quorate_in(at) else { return };
        let needs_device = self.has_device && !self.is_majority(&checker.configs[config]);
        if needs_device && !self.chosen_by_device.contains(&config) {
            self.chosen_by_device.push(config);
        }
    }

    pub fn check(&mut self, checker: &Checker, hosts: &[Host], at: usize, now: u64) -> Checked {
        self.note_devices_choice(checker, at);
        for index in std::mem::replace(&mut self.seen, checker.configs.len())..checker.configs.len() {
            let config = &checker.configs[index];
            if config.transitional {
                continue;
            }
            if self.may_win_tie(config) {
                self.suspended.push(index);
            }
            if !self.is_majority(config) {
                continue;
            }
            let is_member = |host: &Host| config.members.contains(&host.id);
            let last_exit = hosts.iter().filter(|host| is_member(host)).filter_map(|host| host.ended_at).max();
            let follows_restart = last_exit.is_some_and(|ended| now < ended + nanos(self.bounds.expiry()));
            // With a quorum provider, a ring is suspended if a member has restarted recently, or lacks quorum. A node
            // without quorum may merge before its promises expire. The whole ring then withholds quorum, even if
            // another member was quorate until then.
            let lacks_quorum = |(at, host): (usize, &Host)| is_member(host) && !checker.is_quorate(at);
            if self.has_provider && (follows_restart || hosts.iter().enumerate().any(lacks_quorum)) {
                self.suspended.push(index);
            } else {
                self.add_majority(checker, hosts, Majority { config: index, installed_at: now })?;
            }
        }
        if let Some(config) = checker.quorate_in(at).filter(|config| self.suspended.contains(config)) {
            self.suspended.retain(|other| *other != config);
            self.add_majority(checker, hosts, Majority { config, installed_at: now })?;
        }
        self.check_host(checker, hosts, at, now)
    }

    fn add_majority(&mut self, checker: &Checker, hosts: &[Host], majority: Majority) -> Checked {
        self.majorities.push(majority.config);
        for (at, host) in hosts.iter().enumerate() {
            self.omitted_by[at] = (!checker.configs[majority.config].members.contains(&host.id)).then_some(majority);
            self.check_host(checker, hosts, at, majority.installed_at)?;
        }
        Ok(())
    }

    /// The regular configuration in which a running host is quorate, or `None` if the host is not quorate. With a
    /// quorum device, it is also `None` once the host has installed a later configuration (exception 4).
    fn quorate_in(&self, checker: &Checker, at: usize) -> Option<usize> {
        let current = checker.views[at].config?;
        if self.has_provider {
            return checker.quorate_in(at).filter(|ring| !self.has_device || *ring == current);
        }
        let regular = if checker.configs[current].transitional { checker.configs[current].from? } else { current };
        self.is_majority(&checker.configs[regular]).then_some(regular)
    }

    fn check_host(&self, checker: &Checker, hosts: &[Host], at: usize, now: u64) -> Checked {
        let Some(Majority { config: later, .. }) = self.omitted_by[at] else {
            return Ok(());
        };
        let Some(earlier) = self.quorate_in(checker, at).filter(|earlier| *earlier < later) else { return Ok(()) };
        let (ring, majority, host) = (&checker.configs[earlier], &checker.configs[later], &hosts[at]);
        let has_classic_member =
            |config: &Config| hosts.iter().any(|other| !other.is_capable() && config.members.contains(&other.id));
        // Exception 2: a configuration of this host has a member without fast membership.
        let is_classic = |config: &Config| config.members.contains(&host.id) && has_classic_member(config);
        // Exception 3. The scenarios check that a node which reaches a peer needs no extension.
        let is_in_grace = |(began, resumed): (u64, u64)| {
            let pause = Duration::from_nanos(resumed.saturating_sub(began));
            now < resumed + nanos(self.bounds.resume(Duration::ZERO) + self.bounds.extension(pause))
        };
        // Exception 5. The majority's ring can also owe its quorum to an earlier ring with such a member.
        let has_helped = |node: NodeId| {
            let mut rings = checker.configs[earlier..=later].iter().filter(|config| !config.members.contains(&host.id));
            let leads_to_majority = |config: &Config| config.members.iter().any(|it| majority.members.contains(it));
            rings.any(|config| config.members.contains(&node) && leads_to_majority(config))
        };
        let has_void_promises = |member: &Host| {
            let can_withhold_quorum = self.has_provider && !has_classic_member(majority);
            let (ended, time) = if can_withhold_quorum {
                (member.lost_power_at, self.bounds.expiry())
            } else {
                (member.ended_at, restart_without_provider(self.bounds))
            };
            has_helped(member.id) && ended.is_some_and(|at| now < at + nanos(time))
        };
        if ring.ring.seq >= majority.ring.seq
            || self.is_separate(checker, earlier, later)
            || checker.configs[earlier..].iter().any(is_classic)
            || host.paused_until.is_some_and(|until| is_in_grace((host.paused_at, until)))
            || host.earlier_pauses.iter().copied().any(is_in_grace)
            || hosts.iter().any(has_void_promises)
            || self.may_split(ring, majority, hosts)
            || self.extends_devices_choice(checker, earlier, later)
        {
            return Ok(());
        }
        let winner = if self.is_majority(majority) { "majority" } else { "the tie's winner" };
        let text = format!("node {} is quorate in {} despite {winner} {}", host.id.0, ring.name(), majority.name());
        wrong(Property::MinorityFirst, text)
    }
}
