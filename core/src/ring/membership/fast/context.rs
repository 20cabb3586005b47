//! What the steps of fast membership get from outside for one input.

use std::ops::Deref;

use evensong_proto::ids::NodeId;

use crate::marks::Marks;
use crate::ring::env::{Call, Env, Outputs};
use crate::ring::membership::explain::Explained;
use crate::ring::membership::totem::Totem;
use crate::seq::Seq;

/// Totem, lent to fast membership. The borrower can read all of it, but cannot change its state.
#[derive(Debug)]
pub struct LentTotem<'a>(&'a mut Totem);

impl LentTotem<'_> {
    /// Earlier joins of other nodes no longer count as agreement.
    pub fn forget_joins(&mut self) {
        self.0.round_mut().forget_joins();
    }
}

impl Deref for LentTotem<'_> {
    type Target = Totem;

    fn deref(&self) -> &Totem {
        self.0
    }
}

/// The surroundings of one step.
#[derive(Debug)]
pub struct Context<'a> {
    pub env: &'a Env,
    pub outputs: &'a mut Outputs,
    pub totem: LentTotem<'a>,
    pub explained: &'a mut Explained,
    pub marks: &'a mut Marks,
    /// The sequence number of the ring's newest frame, and that frame's sender.
    pub high: (Seq, NodeId),
    /// Bytes of a full data frame.
    pub full_frame: usize,
}

impl<'a> Context<'a> {
    pub fn new(
        totem: &'a mut Totem,
        explained: &'a mut Explained,
        marks: &'a mut Marks,
        call: &'a mut Call<'_>,
    ) -> Context<'a> {
        let Call { env, high, full_frame, .. } = *call;
        Context { env, outputs: call.outputs, totem: LentTotem(totem), explained, marks, high, full_frame }
    }

    /// Lends the context to another step.
    pub fn reborrow(&mut self) -> Context<'_> {
        let Context { env, high, full_frame, .. } = *self;
        let totem = LentTotem(self.totem.0);
        Context { env, outputs: self.outputs, totem, explained: self.explained, marks: self.marks, high, full_frame }
    }
}
