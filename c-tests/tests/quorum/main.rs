//! Quorum in labs: the same on our nodes, on the original's, and where both are on one ring.

mod agreement;
mod cases;
mod extra_info;
mod news;
mod stall;
mod table;

use std::time::{Duration, Instant};

use c_tests::compile::{compile, source, Against};
use c_tests::lab::{Config, Engine, Lab};

const PATIENCE: Duration = Duration::from_secs(30);

fn config(more: &str) -> Config {
    Config::default().section(&format!("quorum {{\n  provider: corosync_votequorum\n{more}\n}}"))
}

/// What a program prints on a fresh node of its own.
fn alone(engine: Engine, program: &str) -> Option<String> {
    let lab = Lab::new(1)?;
    lab.configure(config(""));
    lab.start(&[1], engine);
    // Before that the original refuses connections now and then.
    lab.wait_for_ring(&[1]);
    let program = compile(&source(&format!("lab/{program}.c")), Against::Staged);
    Some(lab.node(1).client(&program).run().expect_success().stdout.clone())
}

#[test]
fn votes_change_as_on_the_original() {
    let Some(ours) = alone(Engine::Evensong, "votes") else { return };
    assert!(ours.contains("== votes of a device"), "{ours}");
    if Engine::Corosync.is_here() {
        assert_eq!(Some(ours), alone(Engine::Corosync, "votes"));
    }
}

/// Waits until these nodes are a ring and see the cluster alike; returns how.
fn view(lab: &Lab, numbers: &[usize]) -> String {
    view_unless(lab, numbers, || false).expect("it never gives up")
}

/// The same, or `None` if they disagree and `give_up` holds.
fn view_unless(lab: &Lab, numbers: &[usize], give_up: impl Fn() -> bool) -> Option<String> {
    lab.wait_for_ring(numbers);
    let program = compile(&source("lab/view.c"), Against::Staged);
    let all = lab.nodes().len().to_string();
    let look = |number: &usize| lab.node(*number).client(&program).arg(&all).run().stdout.trim_end().to_owned();
    let deadline = Instant::now() + PATIENCE;
    loop {
        // Verdicts come a little later than rings.
        let seen: Vec<String> = numbers.iter().map(look).collect();
        let members = seen[0].matches(':').count();
        if members == numbers.len()
            && seen.iter().all(|line| *line == seen[0])
            && seen == numbers.iter().map(look).collect::<Vec<_>>()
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

/// Has all nodes read a file with other votes; `number` is asked.
fn reload(lab: &Lab, number: usize, more: &str) -> String {
    lab.configure(config(more));
    lab.node(number).client("/usr/sbin/corosync-cfgtool").arg("-R").run().expect_success();
    view(lab, &[1, 2, 3])
}

/// Three nodes die, come back, and are replaced by the other kind one after another, and both kinds are asked
/// to have all read their files; all members agree in every step. The last one to be replaced is asked to shut
/// down. Returns what they said.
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

const WHOLE: &str = "quorate 1, expected 3, total 3, quorum 2, flags 0x2, nodes 1:1/3 2:1/3 3:1/3";

#[test]
fn nodes_agree_in_every_step() {
    let Some(ours) = steps([Engine::Evensong; 3], Engine::Evensong) else { return };
    assert_eq!(ours[0], WHOLE);
    assert_eq!(ours[1], "quorate 1, expected 3, total 2, quorum 2, flags 0x2, nodes - 2:1/3 3:1/3");
    assert_eq!(ours[7], "quorate 0, expected 3, total 1, quorum 2, flags 0, nodes 1:1/3 - -");
    assert_eq!(ours[9], WHOLE);
    if Engine::Corosync.is_here() {
        use Engine::{Corosync, Evensong};
        assert_eq!(ours[10], "quorate 1, expected 5, total 3, quorum 3, flags 0x2, nodes 1:1/5 2:1/5 3:1/5");
        assert_eq!(ours[11], WHOLE);
        assert_eq!(steps([Corosync; 3], Corosync).as_ref(), Some(&ours), "the original alone");
        assert_eq!(steps([Corosync; 3], Evensong).as_ref(), Some(&ours), "the original, replaced by ours");
        assert_eq!(steps([Evensong, Corosync, Evensong], Corosync).as_ref(), Some(&ours), "ours, replaced");
    }
}
