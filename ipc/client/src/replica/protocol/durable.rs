//! What a view with a charter has besides the parts of every view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::lineage::Admission;
use super::speakers::Speakers;
use super::view::View;
use crate::replica::model::charter::{Charter, Step};
use crate::replica::model::nodes::NodeSet;
use crate::replica::model::register::Register;
use crate::Member;

#[derive(Debug)]
pub struct Durable {
    /// The charter of a log that has the view's first entry.
    charter: Arc<Charter>,
    /// The register with which each participant begins.
    register: Register,
    speakers: Speakers,
    /// The participants that have applied updates which the base lacks.
    overruled: BTreeSet<Member>,
}

impl Durable {
    pub fn new(
        view: &View,
        admission: &Admission,
        speakers: Speakers,
        lineage: u64,
        overruled: BTreeSet<Member>,
    ) -> Durable {
        let mut nodes = view.learners().clone();
        nodes.extend(view.first_sets().iter().flat_map(NodeSet::named));
        let charter_of = |member: Member| admission.reports[&member].charter().map(Arc::as_ref);
        let step = Step {
            lineage,
            history: view.history(),
            first: view.base().position.after(view.unique_id()),
            speakers: BTreeMap::from_iter(speakers.members().map(|member| (member.node, charter_of(member)))),
            nodes: &nodes,
            voters: view.voters().size(),
            learners: view.learners(),
            descent: if view.starts_family() { None } else { admission.reports[&view.donor()].descent() },
        };
        let charter = Arc::new(Charter::after(view.base_charter().map(Arc::as_ref), &step));
        let mut register = Register::new(lineage);
        register.merge(speakers.register());
        register.retain(&nodes);
        Durable { charter, register, speakers, overruled }
    }

    pub fn charter(&self) -> &Arc<Charter> {
        &self.charter
    }

    pub fn register(&self) -> &Register {
        &self.register
    }

    pub fn speakers(&self) -> &Speakers {
        &self.speakers
    }

    pub fn is_overruled(&self, member: Member) -> bool {
        self.overruled.contains(&member)
    }
}
