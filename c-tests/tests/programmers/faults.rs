//! Restarts, changes of the nodelist and panics, each under the checks of `history`.

use std::panic::{catch_unwind, AssertUnwindSafe};

use c_tests::dice::{seed, Dice};
use c_tests::lab::{Engine, Lab};
use evensong_client::Wait;

use crate::history::History;
use crate::ledger::Callback;
use crate::losses::{cluster_with_members, isolate, wipe, ALL};
use crate::{cluster, config, while_stopped};

fn restarts(history: &History<'_>) {
    let lab = history.lab;
    println!("a rolling restart");
    for node in ALL {
        history.end(node);
        lab.node(node).restart();
        history.start(node, None);
        assert_eq!(history.lost(&ALL), 0);
    }
    let losses = history.losses();
    println!("a stopped replica");
    let stopped = history.replica(1).expect("a replica");
    while_stopped(lab, &stopped, || {
        lab.node(2).tool("corosync-cmapctl -s runtime.force_gather str yes");
        lab.wait_until("a view without it", || history.replica(2).is_some_and(|it| it.status().members.len() == 2));
        assert_eq!(history.lost(&[2, 3]), 0);
    });
    drop(stopped);
    assert_eq!((history.lost(&ALL), history.losses()), (0, losses));

    println!("a majority restarts beside a survivor");
    history.restart(&[1, 2]);
    assert_eq!(history.lost(&ALL), 0);
    println!("all restart from their saved states, without their state directories");
    let saved = ALL.map(|node| history.end(node).expect("a state"));
    wipe(lab, &ALL);
    ALL.into_iter().zip(saved).for_each(|(node, saved)| history.start(node, Some(saved)));
    assert_eq!(history.lost(&ALL), 0);

    println!("a majority loses everything while the third node is cut off");
    let others = isolate(lab, 3);
    others.iter().for_each(|node| drop(history.end(*node)));
    wipe(lab, &others);
    others.iter().for_each(|node| history.start(*node, None));
    assert!(history.lost(&others) > 0);
    lab.heal();
    assert_eq!(history.lost(&ALL), 0);
    println!("all restart with nothing");
    history.restart(&ALL);
    assert!(history.lost(&ALL) > 0);
}

#[test]
fn an_acknowledged_update_survives_or_its_loss_is_reported() {
    let Some(lab) = cluster() else { return };
    History::record(&lab, &ALL, restarts);
}

#[test]
fn an_acknowledged_update_survives_or_its_loss_is_reported_without_a_nodelist() {
    let Some(lab) = cluster_with_members() else { return };
    History::record(&lab, &ALL, restarts);
}

/// Gives the `running` nodes a file with these `members`, one after the other in random order, with a reload and
/// updates after each. So their daemons have different nodelists for a while.
fn reload_one_by_one(history: &History<'_>, running: &[usize], members: &[usize], dice: &mut Dice) {
    let mut stale = running.to_vec();
    while !stale.is_empty() {
        let node = stale.swap_remove(dice.below(stale.len()));
        history.lab.configure_node(node, &config().members(members));
        history.lab.node(node).tool("corosync-cfgtool -R");
        assert_eq!(history.lost(running), 0);
    }
}

#[test]
fn nodes_are_added_and_removed_without_a_loss() {
    let Some(lab) = Lab::new(4) else { return };
    lab.configure(config().members(&ALL));
    lab.form(&[Engine::Evensong; 3]);
    let (mut members, mut spare, mut dice) = (ALL.to_vec(), 4, Dice(seed(1)));
    History::record(&lab, &ALL, |history| {
        let losses = history.losses();
        for _ in 0..2 {
            println!("node {spare} is added");
            reload_one_by_one(history, &members, &[1, 2, 3, 4], &mut dice);
            lab.configure_node(spare, &config());
            lab.node(spare).start(Engine::Evensong);
            history.start(spare, None);
            assert_eq!(history.lost(&[1, 2, 3, 4]), 0);

            let removed = members.swap_remove(dice.below(members.len()));
            members.push(std::mem::replace(&mut spare, removed));
            println!("node {removed} is removed");
            history.end(removed);
            lab.node(removed).stop();
            reload_one_by_one(history, &members, &members, &mut dice);
        }
        assert_eq!(history.losses(), losses);
    });
}

#[test]
fn removing_the_only_node_with_the_latest_updates_is_reported() {
    let Some(lab) = cluster() else { return };
    History::record(&lab, &ALL, |history| {
        let others = isolate(&lab, 2);
        (0..3).for_each(|_| assert_eq!(history.lost(&others), 0));
        lab.node(3).kill();
        history.end(3);
        history.restart(&[1]);
        lab.heal();
        let waiting = || history.replica(2).and_then(|replica| replica.status().waiting);
        lab.wait_until("the replicas wait for node 3", || waiting() == Some(Wait::AbsentNodes(vec![3])));
        lab.reload(config().members(&[1, 2]));
        assert!(history.lost(&[1, 2]) >= 6);
    });
}

#[test]
fn a_panic_in_any_callback_leaves_no_two_states_with_one_version() {
    use Callback::{Execute, Load, OnLoss, Save, SetMembers};

    let Some(lab) = cluster() else { return };
    let mut dice = Dice(seed(1));
    History::record(&lab, &ALL, |history| {
        for callback in [Execute, SetMembers, Save, Load, OnLoss] {
            let node = *dice.of(&ALL);
            println!("a panic in {callback:?}, caused on node {node}");
            history.trap.set(callback);
            match callback {
                Execute => {}
                SetMembers => _ = lab.node(node).tool("corosync-cmapctl -s runtime.force_gather str yes"),
                Save | Load => history.restart(&[node]),
                OnLoss => history.restart(&[node, node % 3 + 1]),
            }
            let has_failed = |node: &usize| history.replica(*node).is_some_and(|it| it.status().failure.is_some());
            lab.wait_until("a replica fails", || ALL.iter().any(has_failed));
            let failed = ALL.into_iter().find(has_failed).expect("a failure is final");
            let saved = history.end(failed);
            assert_eq!(saved.is_some(), callback == OnLoss);
            history.start(failed, saved);
            // After the loss handler, all replicas have restarted. Otherwise one has kept its state throughout.
            assert!(history.lost(&ALL) == 0 || callback == OnLoss);
        }
        println!("a panic in a read");
        let replica = history.replica(1).expect("a replica");
        assert!(catch_unwind(AssertUnwindSafe(|| replica.read_local(|_| panic!("requested")))).is_err());
        assert!(catch_unwind(AssertUnwindSafe(|| replica.read_with_version(|_, _| panic!("requested")))).is_err());
        assert_eq!((history.lost(&ALL), replica.status().failure), (0, None));
    });
}
