//! Several daemons as one ring, through what a network and a crash can do.
//!
//! Members of a group talk all the while, and everything they get is compared afterwards: damage,
//! order, gaps, and that those who go from one ring to the next together have the same messages.

mod addresses;
mod bad_node;
mod cases;
mod faults;
mod forming;
mod loss;
mod old_files;
mod pace;
mod parts;

use c_tests::lab::{Config, Engine, Group, Lab};

/// A ring of ours with short timeouts, and a member on each node that sends a few hundred messages
/// of all sizes a second.
fn talking(nodes: usize) -> Option<(Lab, Group)> {
    let lab = Lab::new(nodes)?;
    lab.configure(Config::default().hasty());
    lab.form(&vec![Engine::Evensong; nodes]);
    let numbers: Vec<usize> = (1..=nodes).collect();
    let mut group = Group::join(&lab, "talk", &numbers);
    let members: Vec<usize> = (0..nodes).collect();
    group.talk(&members, 300, 0);
    Some((lab, group))
}
