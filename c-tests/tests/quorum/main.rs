//! Quorum on real daemons. Clusters of evensong nodes, of corosync nodes and of both must reach the same decisions.

mod agreement;
mod extra_info;
mod memory;
mod notifications;
mod partitions;
mod stall;
mod table;

use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Config, Engine, Lab};

const TIMEOUT: Duration = Duration::from_secs(30);

fn config(more: &str) -> Config {
    Config::default().section(&format!("quorum {{\n  provider: corosync_votequorum\n{more}\n}}"))
}

/// The output of a program of `c/lab` on a new cluster of one node.
fn alone(engine: Engine, program: &str) -> Option<String> {
    let lab = Lab::new(1)?;
    lab.configure(config(""));
    lab.start(&[1], engine);
    // Until its first ring has formed, corosync sometimes refuses connections.
    lab.wait_for_ring(&[1]);
    let program = compile(&source(&format!("lab/{program}.c")), Against::Staged);
    Some(lab.node(1).client(&program).run().expect_success().stdout.clone())
}

#[test]
fn votes_change_as_on_corosync() {
    let Some(evensong) = alone(Engine::Evensong, "votes") else { return };
    assert!(evensong.contains("== votes of a device"), "{evensong}");
    if Engine::Corosync.is_available() {
        assert_eq!(Some(evensong), alone(Engine::Corosync, "votes"));
    }
}

/// Waits until these nodes form a ring and report the same quorum state. Returns that state, as `c/lab/view.c` prints
/// it.
fn view(lab: &Lab, numbers: &[usize]) -> String {
    view_unless(lab, numbers, || false).expect("`give_up` is never true")
}

/// Like `view`, but returns `None` if the nodes disagree and `give_up` returns true.
fn view_unless(lab: &Lab, numbers: &[usize], give_up: impl Fn() -> bool) -> Option<String> {
    lab.wait_for_ring(numbers);
    let program = compile(&source("lab/view.c"), Against::Staged);
    let all = lab.nodes().len().to_string();
    let query = |number: &usize| lab.node(*number).client(&program).arg(&all).run().stdout.trim_end().to_owned();
    let deadline = Instant::now() + TIMEOUT;
    loop {
        // The quorum state changes a little later than the ring, so require the same result twice.
        let seen: Vec<String> = numbers.iter().map(query).collect();
        let members = seen[0].matches(':').count();
        if members == numbers.len()
            && seen.iter().all(|line| *line == seen[0])
            && seen == numbers.iter().map(query).collect::<Vec<_>>()
        {
            return Some(seen[0].clone());
        }
        if give_up() {
            return None;
        }
        assert!(Instant::now() < deadline, "{numbers:?} do not agree:\n{}", seen.join("\n"));
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Writes a configuration with these quorum settings and requests a reload on node `number`. Returns the resulting
/// quorum state.
fn reload(lab: &Lab, number: usize, more: &str) -> String {
    lab.configure(config(more));
    lab.node(number).client("/usr/sbin/corosync-cfgtool").arg("-R").run().expect_success();
    view(lab, &[1, 2, 3])
}

/// Kills the daemons of three nodes one after another and replaces each with `next`. Then splits and merges the
/// cluster. If corosync is installed, its `corosync-cfgtool` requests a reload on nodes 1 and 2 after the first
/// replacement, and the last daemon is shut down with that tool instead of killed.
///
/// All members must agree after every step. Returns the quorum states of the steps, followed by those after the
/// reloads.
fn steps(engines: [Engine; 3], next: Engine) -> Option<Vec<String>> {
    let lab = Lab::new(3)?;
    lab.configure(config(""));
    for (number, engine) in (1..).zip(engines) {
        lab.node(number).launch(engine);
    }
    (1..=3).for_each(|number| lab.node(number).ready());
    let mut seen = vec![view(&lab, &[1, 2, 3])];
    let mut reloads = Vec::new();
    for (dies, left) in [(1, [2, 3]), (2, [1, 3]), (3, [1, 2])] {
        let node = lab.node(dies);
        if dies == 3 && Engine::Corosync.is_installed() {
            node.client("/usr/sbin/corosync-cfgtool").arg("-H").run().expect_success();
            assert!(node.ends().success());
        }
        node.kill();
        seen.push(view(&lab, &left));
        node.start(next);
        seen.push(view(&lab, &[1, 2, 3]));
        if dies == 1 && Engine::Corosync.is_installed() {
            reloads = vec![reload(&lab, 1, "  expected_votes: 5"), reload(&lab, 2, "")];
        }
    }
    lab.split(&[&[1], &[2, 3]]);
    seen.push(view(&lab, &[1]));
    seen.push(view(&lab, &[2, 3]));
    lab.heal();
    seen.push(view(&lab, &[1, 2, 3]));
    seen.extend(reloads);
    Some(seen)
}

const ALL_PRESENT: &str = "quorate 1, expected 3, total 3, quorum 2, flags 0x2, nodes 1:1/3 2:1/3 3:1/3";

#[test]
fn nodes_agree_in_every_step() {
    let Some(evensong) = steps([Engine::Evensong; 3], Engine::Evensong) else { return };
    assert_eq!(evensong[0], ALL_PRESENT);
    assert_eq!(evensong[1], "quorate 1, expected 3, total 2, quorum 2, flags 0x2, nodes - 2:1/3 3:1/3");
    assert_eq!(evensong[7], "quorate 0, expected 3, total 1, quorum 2, flags 0, nodes 1:1/3 - -");
    assert_eq!(evensong[9], ALL_PRESENT);
    if Engine::Corosync.is_available() {
        use Engine::{Corosync, Evensong};
        assert_eq!(evensong[10], "quorate 1, expected 5, total 3, quorum 3, flags 0x2, nodes 1:1/5 2:1/5 3:1/5");
        assert_eq!(evensong[11], ALL_PRESENT);
        assert_eq!(steps([Corosync; 3], Corosync).as_ref(), Some(&evensong), "corosync alone");
        assert_eq!(steps([Corosync; 3], Evensong).as_ref(), Some(&evensong), "corosync, replaced by evensong");
        assert_eq!(
            steps([Evensong, Corosync, Evensong], Corosync).as_ref(),
            Some(&evensong),
            "a mixed ring, replaced by corosync"
        );
    }
}
