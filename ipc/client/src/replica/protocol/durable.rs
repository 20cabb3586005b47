//! What a view with a charter has besides the parts of every view.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::speakers::Speakers;
use crate::replica::model::charter::Charter;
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
    /// `nodes` are those that may return.
    pub fn new(charter: Charter, speakers: Speakers, overruled: BTreeSet<Member>, nodes: &BTreeSet<u32>) -> Durable {
        let mut register = Register::new(charter.lineage());
        register.merge(speakers.register());
        register.retain(nodes);
        Durable { charter: Arc::new(charter), register, speakers, overruled }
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
