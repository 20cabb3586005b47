//! Checks that `Replica` is linearizable. Clients use replicated registers while the network is partitioned, daemons
//! are killed, the threads of replicas are stopped, and replicas leave and join. The Wing-Gong-Lowe checker then
//! verifies the recorded history.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use c_tests::dice::{seed, Dice};
use c_tests::lab::Lab;
use evensong_client::{Error, OnLoss, Replica, ReplicaOptions, State};
use todc_utils::linearizability::history::{Action, History};
use todc_utils::linearizability::WGLChecker;
use todc_utils::specifications::Specification;

use crate::{cluster, on, while_stopped, TIMEOUT};

/// The number of registers. Register 0 is written only once, at the start, so that no later write can hide a loss of
/// state.
const REGISTERS: usize = 16;
const CLIENTS_PER_NODE: usize = 2;

/// The replicated state. With `BROKEN`, a state transfer loses the first register, which the checker must detect.
#[derive(Default)]
struct Registers<const BROKEN: bool>([u8; REGISTERS]);

impl<const BROKEN: bool> State for Registers<BROKEN> {
    type Output = u8;

    /// Writes the value `update[1]` to the register `update[0]`, and returns the previous value.
    fn apply(&mut self, update: &[u8]) -> u8 {
        std::mem::replace(&mut self.0[usize::from(update[0])], update[1])
    }

    fn snapshot(&self) -> io::Result<Vec<u8>> {
        Ok(self.0.to_vec())
    }

    fn restore(snapshot: Vec<u8>) -> io::Result<Self> {
        let mut registers = Registers(snapshot[..].try_into().map_err(io::Error::other)?);
        registers.0[0] *= u8::from(!BROKEN);
        Ok(registers)
    }
}

/// An operation on a register. It wrote `new`, or it was a read if `new` is `None`. It returned `old`, which is `None`
/// if the outcome is unknown.
#[derive(Clone, Copy, Debug)]
struct Operation {
    new: Option<u8>,
    old: Option<u8>,
}

struct Register;

impl Specification for Register {
    type State = u8;
    type Operation = Operation;

    fn init() -> u8 {
        0
    }

    fn apply(operation: &Operation, value: &u8) -> (bool, u8) {
        (operation.old.is_none_or(|old| old == *value), operation.new.unwrap_or(*value))
    }
}

struct Run<const BROKEN: bool> {
    replicas: [Mutex<Option<Arc<Replica<Registers<BROKEN>>>>>; 3],
    clock: AtomicU64,
    /// For each call: the register, the operation, and the values of `clock` at the call and at its return. The
    /// time of return is `u64::MAX` if the outcome is unknown.
    records: Mutex<Vec<(u8, Operation, u64, u64)>>,
    is_over: AtomicBool,
}

impl<const BROKEN: bool> Run<BROKEN> {
    fn replica(&self, node: usize) -> Option<Arc<Replica<Registers<BROKEN>>>> {
        self.replicas[node - 1].lock().expect("no panic").clone()
    }

    fn join(&self, lab: &Lab, node: usize) {
        let options = ReplicaOptions::new(|_| OnLoss::Continue);
        let replica =
            Replica::join_with(&on(lab, node), "registers", Registers::default(), options).expect("a replica");
        *self.replicas[node - 1].lock().expect("no panic") = Some(Arc::new(replica));
    }

    fn leave(&self, lab: &Lab, node: usize) {
        let replica = self.replicas[node - 1].lock().expect("no panic").take().expect("a replica");
        lab.wait_until("its calls end", || Arc::strong_count(&replica) == 1);
    }

    /// Writes `new` to a register, or reads the register if `new` is `None`. Records the operation if it succeeded or
    /// its outcome is unknown. Returns whether the call succeeded.
    fn call(&self, node: usize, register: u8, new: Option<u8>) -> bool {
        let Some(replica) = self.replica(node) else { return false };
        let called = self.clock.fetch_add(1, Ordering::SeqCst);
        let result = match new {
            Some(new) => replica.update(&[register, new]),
            None => replica.read(|registers| registers.0[usize::from(register)]),
        };
        let returned = match result {
            Ok(_) => self.clock.fetch_add(1, Ordering::SeqCst),
            Err(Error::UnknownOutcome) => u64::MAX,
            Err(_) => return false,
        };
        let operation = Operation { new, old: result.ok() };
        self.records.lock().expect("no panic").push((register, operation, called, returned));
        operation.old.is_some()
    }

    fn client(&self, node: usize, mut dice: Dice) {
        while !self.is_over.load(Ordering::Relaxed) {
            let register = dice.below(REGISTERS) as u8;
            self.call(node, register, Some(dice.below(256) as u8).filter(|_| register > 0 && dice.below(3) > 0));
            std::thread::sleep(Duration::from_millis(dice.below(16) as u64));
        }
    }

    /// Waits until each of these nodes has served a read of the first register.
    fn serve(&self, lab: &Lab, nodes: &[usize]) {
        for node in nodes {
            let readiness = self.replica(*node).map(|replica| replica.wait_until_ready(TIMEOUT));
            assert_eq!(readiness, Some(Ok(())), "node {node}\n{}", lab.log_tails());
            lab.wait_until("a read", || self.call(*node, 0, None));
        }
        std::thread::sleep(Duration::from_millis(100));
    }

    fn faults(&self, lab: &Lab, dice: &mut Dice, rounds: usize) {
        let first = dice.below(3);
        for round in 0..rounds {
            let node = 1 + (first + round) % 3;
            println!("round {round}, node {node}");
            let others = Vec::from_iter((1..=3).filter(|other| *other != node));
            match round % 4 {
                0 => {
                    self.leave(lab, node);
                    self.serve(lab, &others);
                    self.join(lab, node);
                }
                1 => {
                    lab.split(&[&others, &[node]]);
                    lab.wait_for_ring(&others);
                    self.serve(lab, &others);
                    lab.heal();
                }
                2 => while_stopped(lab, &self.replica(node).expect("a replica"), || {
                    lab.node(node).tool("corosync-cmapctl -s runtime.force_gather str yes");
                    let members = || self.replica(others[0]).map(|replica| replica.status().members.len());
                    lab.wait_until("a view without it", || members() == Some(2));
                    self.serve(lab, &others);
                }),
                _ => {
                    lab.node(node).kill();
                    self.leave(lab, node);
                    self.serve(lab, &others);
                    lab.node(node).restart();
                    self.join(lab, node);
                }
            }
            self.serve(lab, &[1, 2, 3]);
        }
    }
}

/// Sets its flag when dropped. That stops the client threads, also after a panic.
pub struct End<'a>(pub &'a AtomicBool);

impl Drop for End<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// The registers whose history is not linearizable.
fn violations<const BROKEN: bool>(lab: &Lab, rounds: usize) -> Vec<u8> {
    let (clock, records, is_over) = Default::default();
    let (run, mut dice) = (&Run::<BROKEN> { replicas: Default::default(), clock, records, is_over }, Dice(seed(1)));
    (1..=3).for_each(|node| run.join(lab, node));
    assert!((1..=3).all(|node| run.replica(node).is_some_and(|replica| replica.wait_until_ready(TIMEOUT).is_ok())));
    assert!(run.call(1, 0, Some(42)));
    std::thread::scope(|scope| {
        let _end = End(&run.is_over);
        for node in [1, 2, 3].repeat(CLIENTS_PER_NODE) {
            let dice = Dice(dice.below(1 << 30) as u64 + 1);
            scope.spawn(move || run.client(node, dice));
        }
        run.faults(lab, &mut dice, rounds);
    });
    let records = run.records.lock().expect("no panic");
    let unknown = records.iter().filter(|(_, operation, ..)| operation.old.is_none()).count();
    println!("{} operations, {unknown} with an unknown outcome", records.len());
    let is_violated = |register: &u8| {
        let own = records.iter().filter(|(of, ..)| of == register).enumerate();
        let mut actions = Vec::from_iter(own.flat_map(|(id, (_, operation, called, returned))| {
            [(*called, id, Action::Call(*operation)), (*returned, id, Action::Response(*operation))]
        }));
        actions.sort_by_key(|(time, ..)| *time);
        let actions = Vec::from_iter(actions.into_iter().map(|(_, id, action)| (id, action)));
        !actions.is_empty() && !WGLChecker::<Register>::is_linearizable(History::from_actions(actions))
    };
    assert!(records.len() > 10 * rounds, "too few operations");
    (0..REGISTERS as u8).filter(is_violated).collect()
}

#[test]
fn registers_stay_linearizable_through_partitions_kills_stops_and_joins() {
    let Some(lab) = cluster() else { return };
    assert_eq!(violations::<false>(&lab, 12), [0u8; 0]);
}

#[test]
fn the_checker_finds_a_broken_transfer() {
    let Some(lab) = cluster() else { return };
    assert_eq!(violations::<true>(&lab, 1), [0]);
}
