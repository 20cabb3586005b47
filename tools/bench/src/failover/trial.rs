//! One trial of the `failover` section: applies one fault to a formed ring and measures the effect. An *observer*
//! client on each node records the memberships, quorum and test messages (probes) that it receives.

use std::time::Duration;

use evensong_contract::{Scenario, Step};
use evensong_lab::lab::Lab;
use evensong_lab::observer::{now, Observer, PROBES_PER_SECOND};
use evensong_lab::scenario::Injector;

use super::case::{Case, Extra, Ring, VICTIM};
use super::verdict::{Histories, TIMELY};
use crate::interrupt::Interrupt;
use crate::process::CpuMeter;

/// nftables rules that answer incoming datagrams with ICMP errors, and drop outgoing ones.
const FIREWALL: &str = "table inet firewall {\n\
    chain in { type filter hook input priority 0; iifname eth0 meta l4proto udp reject; }\n\
    chain out { type filter hook output priority 0; oifname eth0 meta l4proto udp drop; }\n}\n";
/// Seconds for which a ring is watched after the last change that is expected.
const AFTERMATH: f64 = 2.0;

/// The results of a trial.
pub struct Outcome {
    /// The main result, in the unit of the case's row.
    pub figure: Result<f64, String>,
    /// Additional results, in seconds.
    pub extras: Vec<(Extra, f64)>,
    /// The observers' records at the end of the main measurement. They do not cover the repair of the network that
    /// follows it to measure `Extra::Return`.
    pub histories: Histories,
}

/// A ring with an observer on each node.
pub struct Trial<'a> {
    case: Case,
    ring: Ring,
    observers: Vec<Observer>,
    lab: Lab,
    injector: Injector,
    /// When the fault began, and its steps.
    fault: (f64, Vec<Step>),
    /// The nodes whose logs are shown, each with the length of its log before the fault.
    logged: [(usize, usize); 2],
    interrupt: &'a Interrupt,
}

impl<'a> Trial<'a> {
    /// Starts the observers, and waits until all report a quorate ring of all nodes.
    pub fn prepare(case: Case, ring: Ring, lab: Lab, interrupt: &'a Interrupt) -> Trial<'a> {
        let mut observers = Vec::from_iter(lab.nodes().iter().map(Observer::start));
        let whole = |observer: &mut Observer| {
            observer.history().views.last().is_some_and(|view| view.quorate && view.members.len() == ring.nodes)
        };
        lab.wait_until("all nodes are in one ring", || observers.iter_mut().all(whole));
        crate::knet::ENCRYPTED.wait_for_mtu(&lab);
        let injector =
            Injector::new(&ring.cluster(), lab.node(1).engine().expect("the daemons must have been started"));
        Trial {
            case,
            ring,
            lab,
            injector,
            fault: (now(), Vec::new()),
            observers,
            logged: [(1, 0), (VICTIM, 0)],
            interrupt,
        }
    }

    /// Applies the fault after `delay` seconds. `window` is the usual number of seconds for which timely probes are
    /// counted; the flapping case measures for longer, and the idle case for less.
    pub fn run(&mut self, delay: f64, window: f64) -> Result<Outcome, String> {
        self.interrupt.sleep(delay)?;
        self.observers.iter_mut().for_each(Observer::forget);
        if self.histories().nodes.iter().any(|history| !history.has_members(&Vec::from_iter(1..=self.ring.nodes))) {
            return Err("the ring broke before the fault".to_owned());
        }
        self.logged = self.logged.map(|(node, _)| (node, self.lab.node(node).log().len()));
        let (start, window) = (now(), self.case.window(window));
        let steps = self.case.steps(self.ring, window);
        self.fault = (start, steps.clone());
        let figure = match self.case {
            Case::Killed | Case::Silent | Case::Rejecting | Case::TwoSilent => self.recovery(&steps),
            Case::ShortCut | Case::Stopped => self.count_removals(&steps),
            Case::Flapping | Case::Lossy | Case::Deaf => self.service(&steps, window),
            Case::Idle => self.idle(window / 6.0),
        };
        let killed = (self.case == Case::Killed).then_some(VICTIM);
        match (1..)
            .zip(&mut self.observers)
            .find_map(|(node, observer)| (Some(node) != killed && !observer.is_running()).then_some(node))
        {
            Some(node) => Err(format!("the client on node {node} lost its daemon")),
            None => {
                let (histories, mut extras) = (self.histories(), Vec::new());
                if matches!(self.case, Case::Flapping | Case::Lossy | Case::Deaf) {
                    extras.push((Extra::Gap, histories.longest_gap(window)));
                }
                if matches!(self.case, Case::Silent | Case::Flapping) && figure.is_ok() {
                    extras.push((Extra::Return, self.repair()?));
                }
                Ok(Outcome { figure, extras, histories })
            }
        }
    }

    /// The logs of a healthy node and of the victim, from the fault on.
    pub fn logs(&self) -> String {
        let since_fault = |(node, skipped): (usize, usize)| {
            format!("log of node {node}:\n{}", self.lab.node(node).log().get(skipped..).unwrap_or_default())
        };
        self.logged.map(since_fault).concat()
    }

    fn histories(&mut self) -> Histories {
        let nodes = self.observers.iter_mut().map(|observer| observer.history().clone()).collect();
        let (start, steps) = self.fault.clone();
        let scenario = Scenario::new(self.ring.cluster(), steps, Duration::from_secs_f64((now() - start).max(0.0)));
        Histories { case: self.case, scenario, start, nodes }
    }

    fn sleep_until(&self, time: f64) -> Result<(), String> {
        self.interrupt.sleep((time - now()).max(0.0))
    }

    /// Takes each step at its time after `start`.
    fn play(&mut self, start: f64, steps: &[Step]) -> Result<(), String> {
        for step in steps {
            self.sleep_until(start + step.at.as_secs_f64())?;
            self.injector.take(&self.lab, &[*step]);
        }
        Ok(())
    }

    /// Seconds from the fault to the new membership on all healthy nodes.
    fn recovery(&mut self, steps: &[Step]) -> Result<f64, String> {
        let start = now();
        if self.case == Case::Rejecting {
            self.lab.rules(VICTIM, FIREWALL);
        }
        self.play(start, steps)?;
        let limit = 2.0 * self.ring.token_and_consensus() + 10.0;
        while now() < start + limit {
            if let Some(time) = self.histories().recovered() {
                self.sleep_until(time + AFTERMATH)?;
                return Ok(time - start);
            }
            self.interrupt.sleep(0.2)?;
        }
        Err(format!("no membership of the healthy nodes within {limit:.0} s"))
    }

    /// Seconds from the repair of the network until all nodes are in one quorate ring.
    fn repair(&mut self) -> Result<f64, String> {
        let (start, limit) = (now(), 2.0 * self.ring.token_and_consensus() + 20.0);
        self.lab.set_path_losses(&[]);
        while now() < start + limit {
            if let Some(time) = self.histories().reunited() {
                return Ok((time - start).max(0.0));
            }
            self.interrupt.sleep(0.2)?;
        }
        Err(format!("the node is not back within {limit:.0} s"))
    }

    /// Counts the node removals that a brief fault causes.
    fn count_removals(&mut self, steps: &[Step]) -> Result<f64, String> {
        let start = now();
        self.play(start, steps)?;
        // A hung ring would not remove any node either, so check that it delivers again.
        self.observers[0].send(1);
        self.sleep_until(start + self.ring.token_and_consensus() + AFTERMATH)?;
        let histories = self.histories();
        if histories.removals() == 0 && histories.nodes.iter().any(|history| history.delays.is_empty()) {
            return Err("delivery did not resume".to_owned());
        }
        Ok(histories.removals() as f64)
    }

    /// The percentage of timely probes while the fault lasts.
    fn service(&mut self, steps: &[Step], window: f64) -> Result<f64, String> {
        // The fault begins before the first probe.
        self.play(now(), &steps[..1])?;
        let (start, probes) = (now(), (window * PROBES_PER_SECOND).ceil() as usize);
        self.observers[0].send(probes);
        self.play(start, &steps[1..])?;
        self.sleep_until(start + window + TIMELY)?;
        Ok(self.histories().service(probes))
    }

    /// Milliseconds of CPU time per second and daemon, including its helper process (the sentinel).
    fn idle(&self, seconds: f64) -> Result<f64, String> {
        let cpu = CpuMeter::start(&self.lab);
        self.interrupt.sleep(seconds)?;
        Ok(cpu.per_daemon())
    }
}
