//! The votequorum state of the local node that outlives a ring. Both ways of deciding quorum, `ballot` and `counter`,
//! work on it.
//!
//! The *verdict* is whether the ring is quorate, and the *threshold* is the number of votes needed for that. The
//! *basis* is the number of votes of which the threshold is a majority. A *primary* is a ring that was quorate.

use evensong_proto::ids::{NodeId, RingId};
use evensong_proto::votequorum::{Event, NodeState};
use evensong_proto::Value;

use super::device::Device;
use super::extra::ExtraInfo;
use super::history::{Epoch, History, Primary};
use super::nodes::{flag, Nodes, Presence, Votes, DEVICE_ID};
use super::report::{claim, Report};
use super::settings::{Conflict, Remark, Settings, TieBreaker};
use super::subscribers::Subscribers;
use super::wire::Message;
use super::{send, set_key};
use crate::config::quorum::QuorumOptions;
use crate::config::{NodeConfig, QuorumMemory};
use crate::output::{LogLevel, Output};
use crate::service::context::{Context, Verdict};

/// How a recount may move the threshold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recount {
    /// The threshold can only rise.
    RaiseOnly,
    /// The threshold follows the expected votes up or down.
    Exact,
    /// Absent nodes are no longer expected.
    DropAbsent,
}

/// The latest regular configuration.
#[derive(Clone, Debug, Default, Hash)]
pub struct View {
    pub ring: RingId,
    pub members: Vec<NodeId>,
    /// Whether service synchronization is still running. Until it ends, the previous ring's verdict applies.
    pub synchronizing: bool,
}

/// The votes needed for quorum, and the lower bounds on the expected votes.
#[derive(Clone, Debug, Default, Hash)]
pub struct Threshold {
    /// Votes needed without a tie-breaker.
    pub needed: u32,
    /// The basis, if `allow_downscale` keeps it above the expected votes; else 0.
    pub held_basis: u32,
    /// The lowest basis that `allow_downscale` permits.
    pub floor: u32,
    /// The highest expected votes ever, for `expected_votes_tracking`.
    pub tracked: u32,
}

/// Whether the membership protocol has suspended this node's quorum because the node may be cut off. This affects only
/// the state that clients see, and not the members' count of votes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Suspension {
    #[default]
    None,
    Active,
    /// The suspension will end when the current synchronization reaches its verdict.
    Ending,
}

/// Whether the node's history is its own experience, or only what an earlier daemon has stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Standing {
    /// The node has not been quorate since its start.
    Fresh {
        /// The basis to which `last_man_standing` had lowered the earlier daemon's. It goes only into reports, so a
        /// node that counts the votes by itself starts from the configured value, as corosync does.
        restored_basis: Option<u32>,
    },
    /// The node has been quorate since its start.
    Proven,
}

#[derive(Clone, Debug)]
pub struct LocalState {
    pub options: QuorumOptions,
    pub settings: Settings,
    pub view: View,
    /// The ring to which the verdict applies: the last one that has completed synchronization.
    pub shown: View,
    pub suspension: Suspension,
    pub nodes: Nodes,
    pub device: Device,
    pub subscribers: Subscribers,
    pub extra: ExtraInfo,
    pub threshold: Threshold,
    pub history: History,
    pub standing: Standing,
    pub quorate: bool,
    /// Whether `wait_for_all` withholds quorum.
    pub waiting: bool,
    /// The lowest and highest id of the latest ring that was quorate without a tie-breaker or `master_wins`.
    pub id_range: Option<(NodeId, NodeId)>,
    /// Whether `two_node` is suspended because a ring had more than two members.
    pub outgrown: bool,
    /// The verdict that is withheld until the node has bound a local address. It is `None` once the node has an
    /// address. Without an address the node must not be quorate, because its peers may be running without any way to
    /// reach it.
    pub withheld: Option<bool>,
}

impl LocalState {
    pub fn new(config: &NodeConfig, memory: Option<&QuorumMemory>) -> LocalState {
        LocalState {
            options: config.quorum.clone(),
            settings: Settings::default(),
            view: View::default(),
            shown: View::default(),
            suspension: Suspension::None,
            nodes: Nodes::new(config.node),
            device: Device::default(),
            subscribers: Subscribers::default(),
            extra: ExtraInfo::default(),
            threshold: Threshold { tracked: config.quorum.tracked_votes, ..Threshold::default() },
            history: memory.map(History::from_memory).unwrap_or_default(),
            standing: Standing::Fresh { restored_basis: memory.and_then(|memory| memory.lowered_votes) },
            quorate: false,
            waiting: false,
            id_range: None,
            outgrown: false,
            withheld: None,
        }
    }

    /// Derives the initial settings from the options.
    pub fn start(&mut self, context: &mut Context<'_>) -> Result<(), Conflict> {
        let (settings, remarks) = Settings::at_start(context.config.node, &self.options)?;
        log_remarks(&remarks, context);
        self.settings = settings;
        self.withheld = lacks_address(context).then_some(false);
        set_key(context, "this_node_id", Value::U32(context.config.node.0));
        self.apply_settings(context);
        if self.options.auto_tie_breaker {
            self.set_tie_breaker_key(context);
        }
        if self.settings.wait_for_all {
            self.set_waiting(true, context);
        }
        Ok(())
    }

    /// Derives the settings from changed options, and sends the result to the ring.
    pub fn reload(&mut self, context: &mut Context<'_>) {
        let (me, tracked, had_two_node) = (*self.nodes.me(), self.threshold.tracked, self.two_node());
        // A higher value from `expected_votes_tracking` must not raise the expected votes of a quorate ring.
        let tracked = if self.quorate { tracked.min(me.expected) } else { tracked };
        let remarks = self.settings.renew(me.node, &self.options, tracked, self.device.is_registered());
        log_remarks(&remarks, context);
        if remarks.iter().any(|remark| remark.is_fatal()) {
            return;
        }
        self.outgrown &= self.view.members.len() > 2;
        self.apply_settings(context);
        self.set_tie_breaker_key(context);
        if !self.settings.wait_for_all && self.settings.wait_for_all_is_default && self.waiting {
            self.set_waiting(false, context);
        }
        // Quorum is recounted after each message. If the reload both disables `two_node` and lowers the expected votes,
        // the new expected votes must therefore be sent before the nodeinfo message, which disables `two_node`. In the
        // other order, a node that is alone would briefly lose quorum.
        let expects_first = had_two_node && !self.two_node() && self.settings.expected < me.expected;
        let expect = Message::Expect { node: me.node, votes: self.settings.expected };
        if expects_first {
            send(context, expect.clone());
        }
        self.send_nodeinfo(0, context);
        self.send_device_votes(context);
        if self.settings.votes != me.votes {
            send(context, Message::Votes { node: me.node, votes: self.settings.votes });
        }
        if self.settings.expected != me.expected && !expects_first {
            send(context, expect);
        }
    }

    fn apply_settings(&mut self, context: &mut Context<'_>) {
        let me = self.nodes.me_mut();
        (me.votes, me.expected) = (self.settings.votes, self.settings.expected);
        self.nodes.device_votes = self.settings.device.votes.unwrap_or(self.nodes.device_votes);
        self.set_floor(self.settings.expected, context);
        self.set_outgrown(self.outgrown, context);
        if self.options.device.is_some() {
            set_key(context, "qdevice_can_operate", Value::U8(u8::from(self.settings.device.may_vote)));
        }
    }

    fn set_tie_breaker_key(&self, context: &mut Context<'_>) {
        set_key(context, "atb_type", Value::U32(self.settings.tie_breaker.as_ref().map_or(0, TieBreaker::number)));
    }

    pub fn two_node(&self) -> bool {
        self.settings.two_node && !self.outgrown
    }

    pub fn set_outgrown(&mut self, outgrown: bool, context: &mut Context<'_>) {
        if outgrown && self.two_node() {
            log_remarks(&[Remark::TwoNodeOutgrown], context);
        }
        self.outgrown = outgrown && self.settings.two_node;
        set_key(context, "two_node", Value::U8(u8::from(self.two_node())));
    }

    fn set_floor(&mut self, votes: u32, context: &mut Context<'_>) {
        self.threshold.floor = votes;
        set_key(context, "ev_barrier", Value::U32(votes));
    }

    pub fn set_waiting(&mut self, waiting: bool, context: &mut Context<'_>) {
        self.waiting = waiting;
        set_key(context, "wait_for_all_status", Value::U8(u8::from(waiting)));
    }

    /// Starts the synchronization of a ring. Returns true if a member of the previous ring is absent.
    pub fn start_ring(&mut self, ring: RingId, members: &[NodeId], context: &mut Context<'_>) -> bool {
        if members.len() > 2 && self.two_node() {
            self.set_outgrown(true, context);
        }
        if members.len() > 1 {
            self.nodes.me_mut().flags &= !flag::FIRST;
        }
        let mut absent = std::mem::take(&mut self.view.members);
        absent.retain(|node| !members.contains(node));
        self.nodes.mark_dead(&absent);
        self.view = View { ring, members: members.to_vec(), synchronizing: true };
        self.device.on_ring(context.now.after(self.settings.device.sync_timeout));
        !absent.is_empty()
    }

    /// Ends synchronization. From now on, the verdict applies to the current ring.
    pub fn end_synchronization(&mut self) {
        self.view.synchronizing = false;
        self.shown.clone_from(&self.view);
        if self.suspension == Suspension::Ending {
            self.suspension = Suspension::None;
        }
    }

    /// Begins or ends the suspension, and announces the result if it changes the verdict that clients see.
    pub fn suspend(&mut self, suspends: bool, context: &mut Context<'_>) {
        let before = self.shows_quorum();
        self.suspension = match (suspends, self.suspension) {
            (true, _) => Suspension::Active,
            (false, Suspension::Active | Suspension::Ending) if self.view.synchronizing => Suspension::Ending,
            (false, _) => Suspension::None,
        };
        if self.shows_quorum() != before {
            self.announce(context);
        }
    }

    /// Tells all members that the ring need not withhold quorum any longer, if it does.
    pub fn end_withholding(&self, context: &mut Context<'_>) {
        if self.suspension == Suspension::Active {
            send(context, Message::EndWithholding { node: context.config.node, ring: self.view.ring.seq as u32 });
        }
    }

    /// The verdict that is reported to clients.
    pub fn shows_quorum(&self) -> bool {
        self.quorate && self.suspension == Suspension::None
    }

    /// The tie-breaker node of each ring that is or may be the latest primary. Returns `None` if no tie-breaker is
    /// configured. Otherwise the list is empty if this node remembers no primary.
    pub fn tie_holders(&self) -> Option<Vec<NodeId>> {
        let tie_breaker = Some(self.settings.tie_breaker.as_ref()?);
        let forming = self.view.synchronizing.then(|| self.as_primary());
        let holders = self.history.candidates().chain(&forming).filter_map(|primary| primary.holder(tie_breaker));
        Some(holders.filter(|_| self.history.primary().epoch > Epoch::START).collect())
    }

    /// The members and their votes for each ring that is or may be the latest primary, if a tie-breaker is configured.
    pub fn tie_rings(&self) -> Vec<Vec<(NodeId, u32)>> {
        if self.settings.tie_breaker.is_none() {
            return Vec::new();
        }
        let mut rings = Vec::from_iter(self.history.candidates().map(|primary| primary.members.clone()));
        rings.retain(|ring| !ring.is_empty());
        if self.view.synchronizing {
            rings.push(self.as_primary().members);
        }
        rings
    }

    /// Whether the new ring starts `last_man_standing_window`. `shrank` is true if a member of the previous ring is
    /// absent.
    pub fn starts_lms_window(&self, shrank: bool) -> bool {
        let (members, needed) = (self.view.members.len(), self.threshold.needed as usize);
        let lowest = self.id_range.and_then(|(lowest, _)| self.nodes.get(lowest));
        let may_win_tie =
            self.settings.tie_breaker.is_some() && lowest.is_some_and(|voter| voter.presence == Presence::Member);
        self.settings.last_man_standing && (members >= needed && shrank || members <= needed && may_win_tie)
    }

    /// Applies an operator's command to the vote table. Returns false for other messages and for unknown nodes.
    pub fn apply_command(&mut self, message: &Message, context: &mut Context<'_>) -> bool {
        match *message {
            Message::Expect { votes, .. } => {
                if let Standing::Fresh { restored_basis } = &mut self.standing {
                    *restored_basis = None;
                }
                self.nodes.expect(votes);
                self.notify_expected(context);
                self.set_floor(votes, context);
            }
            Message::Votes { node, votes } => return self.nodes.replace_votes(node, votes).is_some(),
            Message::CancelWait { node } => {
                self.set_waiting(false, context);
                context.log(LogLevel::Notice, "VOTEQ", format!("wait_for_all was cancelled on node {}", node.0));
            }
            _ => return false,
        }
        true
    }

    /// The votes of the members, with those of the device if it votes on this node.
    pub fn present(&self) -> Votes {
        self.nodes.votes(self.device.casts_vote())
    }

    /// Raises the expected votes to at least the total of the members and the device, and returns that total.
    pub fn raise_expected(&mut self, context: &mut Context<'_>) -> Votes {
        // The device's votes belong to the cluster whether or not they are cast for this ring.
        let all = self.nodes.votes(self.nodes.device_votes > 0);
        if all.total > self.nodes.me().expected {
            self.nodes.me_mut().expected = all.total;
            self.notify_expected(context);
        }
        self.track_expected(context);
        all
    }

    /// With tracking, stores the highest expected votes for the next start.
    pub fn track_expected(&mut self, context: &mut Context<'_>) {
        if !self.settings.tracking {
            return;
        }
        let expected = self.nodes.me().expected;
        if expected > self.threshold.tracked {
            self.threshold.tracked = expected;
            context.outputs.push_back(Output::StoreExpectedVotes { votes: expected });
        }
        set_key(context, "ev_tracking_barrier", Value::U32(self.threshold.tracked));
    }

    /// Computes the threshold from the vote table.
    pub fn update_threshold(&mut self, recount: Recount, context: &mut Context<'_>) {
        let all = self.raise_expected(context);
        // `expecting` and `expect` treat 0 as "keep the expected votes".
        let voters = if recount == Recount::DropAbsent { all.voters } else { 0 };
        let floor = if self.settings.allow_downscale && voters > 0 { self.threshold.floor } else { 0 };
        let least = if recount == Recount::RaiseOnly { self.threshold.needed } else { 0 };
        self.threshold.needed = self.present().expecting(voters.max(floor)).needed(least, self.two_node());
        if recount != Recount::RaiseOnly {
            self.threshold.held_basis = if floor > voters { floor } else { 0 };
        }
        self.nodes.expect(voters);
    }

    pub fn record_id_range(&mut self, context: &mut Context<'_>) {
        let (lowest, highest) = self.nodes.id_range();
        self.id_range = Some((lowest, highest));
        set_key(context, "lowest_node_id", Value::U32(lowest.0));
        set_key(context, "highest_node_id", Value::U32(highest.0));
    }

    /// Sets the verdict, and returns true if it has changed. Every verdict must pass through here. While the node has
    /// no address, the verdict is only stored in `withheld`, and this function returns false.
    pub fn set_verdict(&mut self, quorate: bool, context: &mut Context<'_>) -> bool {
        if let Some(withheld) = &mut self.withheld {
            *withheld = quorate;
            return false;
        }
        if quorate {
            self.history = History::starting_at(self.as_primary());
            self.standing = Standing::Proven;
        }
        if self.settings.wait_for_all {
            self.set_waiting(!quorate, context);
        }
        std::mem::replace(&mut self.quorate, quorate) != quorate
    }

    /// Releases a withheld verdict once the node has an address.
    pub fn on_links(&mut self, context: &mut Context<'_>) {
        let released = self.withheld.take_if(|_| !lacks_address(context));
        if released == Some(true) && !self.view.synchronizing && self.set_verdict(true, context) {
            self.announce(context);
        }
    }

    /// The current ring as an entry of the history.
    pub fn as_primary(&self) -> Primary {
        let listed =
            |node| self.options.nodes.iter().find(|listed| listed.node == node).map_or(1, |listed| listed.votes);
        let votes = |node| self.nodes.get(node).map_or_else(|| listed(node), |voter| voter.votes);
        let members = self.view.members.iter().map(|node| (*node, votes(*node))).collect();
        Primary { epoch: Epoch::of(self.view.ring), members }
    }

    /// Whether the current ring could be quorate, estimated without the reports of the other members.
    pub fn could_be_quorate(&self) -> bool {
        let (members, tie_breaker) = (&self.view.members, self.settings.tie_breaker.as_ref());
        // A threshold that `last_man_standing` has lowered applies only if the ring may hold a majority of the latest
        // primary's votes. Otherwise it lapses, and the configured expected votes apply.
        let lapsed = self.is_lowered() && !self.history.may_be_successor(members, tie_breaker);
        let half = if lapsed { self.settings.expected } else { self.basis() } / 2;
        let votes = self.as_primary().votes();
        votes > half || votes == half && self.history.may_break_tie(members, tie_breaker)
    }

    fn basis(&self) -> u32 {
        let own = self.nodes.me().expected.max(self.threshold.held_basis);
        self.restored_basis().unwrap_or(own)
    }

    /// The lowered basis of the earlier daemon, if it is still a lowered one under the present configuration.
    fn restored_basis(&self) -> Option<u32> {
        let Standing::Fresh { restored_basis: Some(basis) } = self.standing else { return None };
        if self.settings.last_man_standing && basis < self.settings.expected {
            Some(basis)
        } else {
            None
        }
    }

    /// The basis, if `last_man_standing` has lowered it.
    pub fn lowered_basis(&self) -> Option<u32> {
        if self.is_lowered() {
            Some(self.basis())
        } else {
            None
        }
    }

    /// Whether `last_man_standing` has reduced the basis below the configured expected votes.
    fn is_lowered(&self) -> bool {
        self.settings.last_man_standing && self.basis() < self.settings.expected
    }

    fn report(&self, claims: u32) -> Report {
        let settings = &self.settings;
        let tie_breaker = settings.tie_breaker.as_ref();
        let holder = tie_breaker.and_then(|_| self.as_primary().holder(tie_breaker));
        // With an odd total of votes, the tie-breaker needs `wait_for_all`. `Settings` enforces that, but takes the
        // total from the nodelist. If there is no nodelist, the check is made here instead: this node then allows a tie
        // with an odd total only with `wait_for_all` or a lowered threshold.
        let odd_ties = settings.wait_for_all || self.is_lowered() || !self.options.nodes.is_empty();
        let first_listed = tie_breaker.and_then(TieBreaker::first_listed);
        let flags = [
            (self.two_node(), claim::TWO_NODE),
            (self.outgrown, claim::OUTGROWN),
            (settings.wait_for_all, claim::WAIT_FOR_ALL),
            (tie_breaker.is_some(), claim::TIE_BREAKER),
            (odd_ties, claim::ODD_TIES),
            (holder.is_some_and(|node| self.view.members.contains(&node)), claim::KEEPS_HOLDER),
            (self.is_lowered(), claim::LOWERED),
            (true, claim::TELLS_FRESH),
            (self.standing != Standing::Proven, claim::FRESH),
            (first_listed.is_some_and(|node| self.view.members.contains(&node)), claim::HAS_FIRST_LISTED),
            (self.restored_basis().is_some(), claim::RESTORED_BASIS),
        ];
        Report {
            flags: flags.into_iter().filter(|(set, _)| *set).fold(claims, |flags, (_, bit)| flags | bit),
            ring: self.view.ring.seq,
            epoch: self.history.primary().epoch,
            objections: self.history.objections(&self.view.members, tie_breaker),
            primary_votes: self.history.primary().votes(),
            basis: self.basis(),
            configured: settings.expected,
            floor: if settings.allow_downscale { self.threshold.floor } else { 0 },
            tracked: if settings.tracking { self.threshold.tracked } else { 0 },
            device_votes: self.nodes.device_votes,
            absent_holder: self.history.absent_holder(&self.view.members, tie_breaker),
        }
    }

    /// Multicasts this node's nodeinfo. `claims` are [`claim`] bits to set in addition to those of its state.
    pub fn send_nodeinfo(&mut self, claims: u32, context: &mut Context<'_>) {
        let report = Some(self.report(claims));
        let quorate = if self.quorate { flag::QUORATE } else { 0 };
        let waiting = if self.settings.wait_for_all && self.waiting { flag::WAITING } else { 0 };
        let expected = self.restored_basis().unwrap_or(self.nodes.me().expected);
        let me = self.nodes.me_mut();
        me.flags = me.flags & (flag::FIRST | flag::LEAVING) | quorate | waiting | self.device.flags();
        let (node, votes, flags) = (me.node, me.votes, me.flags);
        send(context, Message::NodeInfo { node, votes, expected, flags, report });
    }

    pub fn send_device_votes(&self, context: &mut Context<'_>) {
        let votes = self.nodes.device_votes;
        send(context, Message::NodeInfo { node: DEVICE_ID, votes, expected: 0, flags: 0, report: None });
    }

    /// Multicasts a nodeinfo message if the device's flags have changed. All members recount when it is delivered.
    pub fn publish_device(&mut self, context: &mut Context<'_>) {
        if self.nodes.me().flags & flag::OF_DEVICE != self.device.flags() {
            self.send_nodeinfo(0, context);
        }
    }

    /// A member has sent the name of its device, which may complete the local registration.
    pub fn on_device_registered(&mut self, origin: NodeId, name: &[u8], context: &mut Context<'_>) {
        let Some((client, result)) = self.device.on_registered(name, origin == context.config.node) else { return };
        if result.is_ok() {
            self.send_device_votes(context);
            self.publish_device(context);
        } else {
            let (name, used) = (name.escape_ascii(), self.device.name().escape_ascii());
            let text = format!("Registration of quorum device {name} rejected: the cluster uses device {used}");
            context.log(LogLevel::Warning, "VOTEQ", text);
        }
        context.answer(client, result.map(|()| None));
    }

    /// Passes the verdict to the quorum service and to the subscribers.
    pub fn announce(&self, context: &mut Context<'_>) {
        let (quorate, ring, members) = (self.shows_quorum(), self.shown.ring, self.shown.members.clone());
        context.verdicts.push(Verdict { quorate, ring, members });
        self.subscribers.notify(context, |cookie| self.quorum_event(cookie));
    }

    fn notify_expected(&self, context: &mut Context<'_>) {
        self.subscribers.notify(context, |cookie| Event::Expected { context: cookie, votes: self.nodes.me().expected });
    }

    pub fn quorum_event(&self, cookie: u64) -> Event {
        let nodes = self.nodes.iter().map(|voter| NodeState { node: voter.node, state: voter.presence as u32 });
        // corosync lists the device with state 0.
        let device = self.device.is_registered().then_some(NodeState { node: DEVICE_ID, state: 0 });
        let nodes = nodes.chain(device).collect();
        Event::Quorum { context: cookie, quorate: self.shows_quorum(), ring: self.view.ring, nodes }
    }

    pub fn nodelist_event(&self, cookie: u64) -> Event {
        Event::Nodes { context: cookie, ring: self.view.ring, members: self.view.members.clone() }
    }
}

fn log_remarks(remarks: &[Remark], context: &mut Context<'_>) {
    for remark in remarks {
        context.log(LogLevel::Error, "VOTEQ", format!("quorum.{}: {}", remark.key(), remark.text()));
    }
}

/// Whether the local node has links, none of which is enabled.
fn lacks_address(context: &Context<'_>) -> bool {
    crate::links::of(context.links, context.config.node).map(|link| link.enabled).max() == Some(false)
}
