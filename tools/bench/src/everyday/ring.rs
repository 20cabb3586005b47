//! The clusters of the `everyday` section, and single runs of a case on them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::Arc;
use std::time::{Duration, Instant};

use evensong_lab::lab::{Config, Lab, Switch};
use evensong_lab::Running;

use super::case::Case;
use super::links::{Links, Network};
use super::trace::{Member, Trace};
use crate::knet::ENCRYPTED;
use crate::session::Session;
use crate::target::{Build, Target};

/// Runs a client at a real-time priority below that of the daemons.
const REALTIME: [&str; 3] = ["chrt", "--rr", "50"];
/// A message of this size fits a packet even before path MTU discovery, which takes corosync over 25 s on 16 nodes.
const FITS_ANY_MTU: usize = 200;
/// How long the clients may take beyond the measuring time.
const GRACE: Duration = Duration::from_secs(60);

/// The daemons of one build, connected by a switch.
pub struct Ring<'a> {
    pub target: Target<'a>,
    switch: Switch,
    delay_ns: Arc<AtomicU64>,
}

impl<'a> Ring<'a> {
    /// Forms a ring for each build, on the network of the first case. The rings form in parallel, because that is
    /// mostly waiting.
    pub fn form(session: &'a Session, cases: &[Case], config: &Config) -> Result<Vec<Ring<'a>>, String> {
        let case = &cases[0];
        let needs_mtu = cases.iter().any(|case| case.size > FITS_ANY_MTU);
        // Release 0.1.0 lacks knet.
        let has_knet = |build: &Build| *build != Build::Baseline || !session.baseline_is_first_release();
        let builds = session.builds().into_iter().filter(has_knet);
        let rings: Vec<Ring> =
            builds.map(|build| Ring::launch(session, build, case, config)).collect::<Result<_, _>>()?;
        for ring in &rings {
            let lab = ring.target.lab().ok_or("no lab")?;
            lab.nodes().iter().for_each(|node| node.ready());
            lab.wait_for_ring(&Vec::from_iter(1..=case.nodes));
            for node in (1..=case.nodes).filter(|_| needs_mtu) {
                lab.wait_until("the path MTU is known", || ENCRYPTED.knows_mtu_on(lab, node));
            }
            session.record_daemon(session.side(ring.target.build)?, lab.node(1).pid())?;
            if session.realtime {
                ring.switch.run_above(lab.nodes())?;
            }
            if case.network.loss_percent > 0 {
                lab.disable_gso();
                (1..=case.nodes).for_each(|node| lab.loss(node, case.network.loss_percent));
            }
        }
        Ok(rings)
    }

    fn launch(session: &'a Session, build: Build, case: &Case, config: &Config) -> Result<Ring<'a>, String> {
        let lab = Lab::build(case.nodes, 1500)?;
        lab.configure(if session.realtime { config.clone().realtime() } else { config.clone() });
        lab.pin_neighbours();
        if case.network.mbit < Network::GIGABIT.mbit {
            // The switch forwards a batch as a whole, which would add milliseconds to each hop of relayed frames.
            lab.disable_gso();
        }
        let delay_ns = Arc::new(AtomicU64::new(nanoseconds(case)));
        let (mut links, delay) = (Links::new(case.nodes, case.network, Instant::now()), delay_ns.clone());
        let switch = lab.insert_switch(move |packet, sent| {
            links.carry(packet, sent, Duration::from_nanos(delay.load(Ordering::Relaxed)))
        });
        if session.realtime {
            // The daemons measure the path while they start, so the delay must be exact from the beginning.
            switch.run_above(&[])?;
        }
        Ok(Ring { target: Target::launch(session, build, lab)?, switch, delay_ns })
    }

    /// Runs a case with one member on each node, and returns its values.
    pub fn run(&self, session: &Session, case: &Case, seconds: f64) -> Result<Vec<f64>, String> {
        self.delay_ns.store(nanoseconds(case), Ordering::Relaxed);
        let (senders, packets_before) = (case.senders(seconds), self.switch.packets());
        let common = format!("cpgpattern -g {} -n {} -k {}", session.new_group(), case.nodes, senders.len());
        let spawn = |node: usize| {
            let options = senders.iter().find(|(sender, _)| *sender == node).map_or("", |(_, options)| options);
            let program = self.target.client(node, &format!("{common} {options}"));
            let program = if session.realtime { program.under(&REALTIME) } else { program };
            program.timeout(Duration::from_secs_f64(seconds * 2.0) + GRACE).spawn()
        };
        let mut members = Vec::from_iter((1..=case.nodes).map(spawn));
        let lines = Vec::from_iter(members.iter_mut().map(Running::line));
        let packets = self.switch.packets() - packets_before;
        let errors = String::from_iter(members.into_iter().map(|member| member.finish().stderr));
        let parse = |line: Option<String>| -> Result<Member, String> {
            let line = line.ok_or_else(|| format!("no result {}", errors.trim().replace('\n', "; ")))?;
            serde_json::from_str(&line).map_err(|e| format!("cpgpattern: {e}"))
        };
        let trace = Trace(lines.into_iter().map(parse).collect::<Result<_, _>>()?);
        trace.check()?;
        if self.switch.has_overflowed() {
            return Err("the lab's switch was full, so the result would include its losses".to_owned());
        }
        Ok(case.values(&trace, packets))
    }
}

fn nanoseconds(case: &Case) -> u64 {
    (case.delay_ms * 1e6).round() as u64
}
