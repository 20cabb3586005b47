//! What a view with a charter has besides the parts of every view.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::lineage::Admission;
use super::speakers::Speakers;
use super::view::View;
use crate::replica::model::charter::{Charter, Step};
use crate::replica::model::register::Register;
use crate::replica::public::Remark;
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
    left_out: Vec<Member>,
}

impl Durable {
    pub fn new(
        view: &View,
        admission: &Admission,
        speakers: Speakers,
        lineage: u64,
        overruled: BTreeSet<Member>,
    ) -> Durable {
        let nodes = BTreeSet::from_iter(view.first_sets().iter().flat_map(|set| set.named()).copied());
        let charter_of = |member: Member| admission.reports[&member].charter().map(Arc::as_ref);
        let step = Step {
            lineage,
            history: view.history(),
            first: view.base().position.after(view.unique_id()),
            speakers: BTreeMap::from_iter(speakers.members().map(|member| (member.node, charter_of(member)))),
            nodes: &nodes,
        };
        let charter = Arc::new(Charter::after(view.base_charter().map(Arc::as_ref), &step));
        let mut register = Register::new(lineage);
        register.merge(speakers.register());
        register.retain(&nodes);
        Durable { charter, register, speakers, overruled, left_out: admission.left_out.clone() }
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

    pub fn remark(&self) -> Option<Remark> {
        if self.left_out.is_empty() {
            return None;
        }
        Some(Remark::LeftOut(self.left_out.clone()))
    }
}
