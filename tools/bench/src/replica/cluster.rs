//! Three nodes for one system of the `replica` section, on links with or without delay.

use std::time::Duration;

use evensong_contract::Passage;
use evensong_lab::lab::{Config, Lab, Switch};

use crate::knet::ENCRYPTED;
use crate::session::Session;
use crate::target::{Build, Target};

pub const NODES: [usize; 3] = [1, 2, 3];

pub struct Cluster<'a> {
    nodes: Nodes<'a>,
    /// Links without delay use the kernel's bridge, because the switch would add its own time to each packet.
    switch: Option<Switch>,
}

enum Nodes<'a> {
    Ring(Target<'a>),
    /// A peer runs without daemons, whose packets would count as its own.
    Bare(Box<Lab>),
}

impl<'a> Cluster<'a> {
    /// Nodes for a peer.
    pub fn bare(session: &Session, delay: Duration) -> Result<Cluster<'a>, String> {
        let lab = Lab::build(NODES.len(), 1500)?;
        let switch = delay_links(session, &lab, delay)?;
        Ok(Cluster { nodes: Nodes::Bare(Box::new(lab)), switch })
    }

    /// Starts the daemons of a build, and does not wait for them. They measure the path while they start, so the links
    /// get their delay first.
    pub fn launch(session: &'a Session, build: Build, delay: Duration) -> Result<Cluster<'a>, String> {
        let lab = Lab::build(NODES.len(), 1500)?;
        let config = ENCRYPTED.config(Config::default());
        lab.configure(if session.realtime { config.realtime() } else { config });
        let switch = delay_links(session, &lab, delay)?;
        Ok(Cluster { nodes: Nodes::Ring(Target::launch(session, build, lab)?), switch })
    }

    /// Waits until the daemons have a ring and send packets of the full size.
    pub fn wait_until_ready(&self, session: &Session) -> Result<(), String> {
        let Nodes::Ring(target) = &self.nodes else { return Ok(()) };
        let lab = self.lab();
        for node in lab.nodes() {
            node.ready();
        }
        lab.wait_for_ring(&NODES);
        for node in NODES {
            lab.wait_until("the path MTU is known", || ENCRYPTED.knows_mtu_on(lab, node));
        }
        session.record_daemon(session.side(target.build)?, target.pid()?)?;
        match &self.switch {
            Some(switch) if session.realtime => switch.run_above(lab.nodes()),
            _ => Ok(()),
        }
    }

    pub fn lab(&self) -> &Lab {
        match &self.nodes {
            Nodes::Ring(target) => target.lab().expect("a launched target has a lab"),
            Nodes::Bare(lab) => lab,
        }
    }

    /// The packets that all nodes have sent so far, if the links have a delay.
    pub fn packets(&self) -> Option<u64> {
        self.switch.as_ref().map(Switch::packets)
    }
}

fn delay_links(session: &Session, lab: &Lab, delay: Duration) -> Result<Option<Switch>, String> {
    if delay.is_zero() {
        return Ok(None);
    }
    lab.pin_neighbours();
    let switch = lab.insert_switch(move |_, _| Some(Passage { wait: Duration::ZERO, delay, duplicate: None }));
    if session.realtime {
        switch.run_above(&[])?;
    }
    Ok(Some(switch))
}
