//! The list of benchmark sections, which are the groups of tests that `--only` selects. To add one, write a module with
//! a [`Spec`], and list it here.

use clap::ValueEnum;

use crate::plan::Extent;
use crate::plot::Axis;
use crate::report::Report;
use crate::session::Session;

/// A part of the benchmark that can be chosen by name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Section {
    /// one sender: the usual deployment, 1 Gbit/s, and best cases
    Setups,
    /// transfers, serial writers and light senders on links with delay (not part of a run without options)
    Everyday,
    /// each function and command, on an idle and a busy host (not part of a run without options)
    Calls,
    /// evsbench of 2005 on four nodes, and each evs API on one
    Evs,
    /// cpg zero-copy buffers
    Zc,
    /// copy routines beside libc's memcpy, alone and end to end
    Copy,
    /// the chat-room benchmark of 2001, over cpg and TCP
    Chat,
    /// start-up time, idle wake-ups, memory
    Resources,
    /// cpg throughput over write sizes
    Cpg,
    /// the classic 100 to 1400 byte series
    Series,
    /// round trips, one message outstanding
    Lat,
    /// a plain send loop compiled with corosync's headers
    Plain,
    /// corosync's own libcpg on both daemons, on one and three nodes
    Libqb,
    /// three nodes: slow links, shallow queues, a light group beside a flood
    Network,
    /// three nodes over knet, with and without encryption
    Knet,
    /// the Rust crate beside libcpg, and replicated state beside etcd (part of --full and --publish only)
    Crate,
    /// replicated state beside libraft, with and without delay and slow syncs (part of --full and --publish only)
    Replica,
    /// 3 to 16 nodes on links of 100 Mbit/s (part of --full and --publish only)
    Shaped,
    /// 4 to 128 daemons on encrypted knet (part of --full and --publish only)
    Scale,
    /// 3 and 16 nodes, of which one fails, flaps or loses packets (part of --full and --publish only)
    Failover,
}

impl Section {
    pub fn spec(self) -> &'static Spec {
        match self {
            Section::Setups => &crate::setups::SPEC,
            Section::Everyday => &crate::everyday::SPEC,
            Section::Calls => &crate::calls::SPEC,
            Section::Evs => &crate::evs::SPEC,
            Section::Zc => &crate::zc::SPEC,
            Section::Copy => &crate::copy::SPEC,
            Section::Chat => &crate::chat::SPEC,
            Section::Resources => &crate::resources::SPEC,
            Section::Cpg => &crate::plan::CPG_SPEC,
            Section::Series => &crate::plan::SERIES_SPEC,
            Section::Lat => &crate::plan::LAT_SPEC,
            Section::Plain => &crate::plan::PLAIN_SPEC,
            Section::Libqb => &crate::libqb::SPEC,
            Section::Network => &crate::network::SPEC,
            Section::Knet => &crate::knet::SPEC,
            Section::Crate => &crate::rust::SPEC,
            Section::Replica => &crate::replica::SPEC,
            Section::Shaped => &crate::shaped::SPEC,
            Section::Scale => &crate::scale::SPEC,
            Section::Failover => &crate::failover::SPEC,
        }
    }

    /// Whether the section runs at this level without `--only`. The sections of the last match arm run only with
    /// `--quick` and `--full`, because they repeat cases of other sections or are of interest only to developers.
    pub fn runs_at(self, level: Level) -> bool {
        use Section::{Chat, Copy, Cpg, Evs, Failover, Knet, Lat, Libqb, Network, Resources, Scale, Setups, Zc};
        match self {
            Setups | Evs | Zc | Copy | Chat | Resources | Lat | Libqb | Network | Knet => true,
            Section::Crate | Section::Replica | Section::Shaped | Scale | Failover => level >= Level::Publish,
            Section::Everyday | Section::Calls => level != Level::Default,
            Cpg => level != Level::Publish,
            _ => matches!(level, Level::Quick | Level::Full),
        }
    }

    /// The key in reports.
    pub fn key(self) -> &'static str {
        self.spec().key
    }

    pub fn all() -> impl Iterator<Item = Section> {
        Section::value_variants().iter().copied()
    }
}

/// The definition of a section.
pub struct Spec {
    pub key: &'static str,
    pub title: &'static str,
    /// Its programs in `tools/bench/c`.
    pub programs: &'static [&'static str],
    /// Without these, the section is skipped.
    pub needs: &'static [Need],
    /// The number and length of the runs at each [`Level`], in the order quick, default, publish and full.
    pub run_plans: [RunPlan; 4],
    /// If false, the default level sets `Extent::quick`, as `--quick` does. The two levels can still run different
    /// cases, because a section may also choose its cases by `Extent::is_selective`.
    pub all_cases_by_default: bool,
    /// The x axis of its plot, if it has one.
    pub axis: Option<Axis>,
    /// Adds the rows. After an error or a panic, the remaining sections still run.
    pub measure: fn(&mut Session, Extent, &mut Report) -> Result<(), String>,
}

/// A requirement that not every host meets.
#[derive(Clone, Copy)]
pub enum Need {
    Namespaces,
    /// An installed file of corosync.
    File(&'static str),
}

/// Its fields are the number of runs of each test, the seconds of each run, and the typical seconds of the whole
/// section, including the runs on corosync.
#[derive(Clone, Copy)]
pub struct RunPlan(pub usize, pub f64, pub f64);

/// How thorough a run is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Quick,
    Default,
    Publish,
    Full,
}

impl Spec {
    pub fn extent(&self, level: Level) -> Extent {
        let RunPlan(runs, seconds, _) = self.run_plans[level as usize];
        let quick = level == Level::Quick || level == Level::Default && !self.all_cases_by_default;
        Extent { runs, seconds, level, quick }
    }

    /// A rough duration of the section in seconds. It scales the typical duration to the runs and seconds of `extent`,
    /// and assumes that half of the typical duration is setup, which does not depend on the seconds per run.
    pub fn estimate(&self, extent: Extent) -> f64 {
        let RunPlan(runs, seconds, total) = self.run_plans[extent.level as usize];
        total * extent.runs as f64 / runs as f64 * (1.0 + extent.seconds / seconds) / 2.0
    }
}
