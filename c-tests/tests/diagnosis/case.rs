//! A *case* brings about a situation that takes more than one fault of `faults.rs`, does what it is advised to do, and
//! sees the problem end.

use c_tests::lab::Config;

use crate::remedies;
use crate::scene::{udpu, Scene};

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// `make test` runs the case.
    Always,
    /// `make test-stack` and `make verify` run it.
    Slow,
}

pub struct Case {
    pub name: &'static str,
    pub tier: Tier,
    pub nodes: usize,
    pub config: fn() -> Config,
    /// The steps. They begin with nodes that are configured but not started.
    pub steps: fn(&mut Scene),
}

/// The defaults of a case.
pub const CASE: Case = Case { name: "", tier: Tier::Slow, nodes: 3, config: udpu, steps: |_| {} };

impl Case {
    pub fn run(&self) {
        let Some(mut scene) = Scene::new(self.nodes, (self.config)()) else { return };
        (self.steps)(&mut scene);
        scene.await_health("at the end");
        remedies::assert_shown(self.name, &scene.shown());
    }
}
