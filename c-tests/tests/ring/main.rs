//! Rings of several real daemons under network faults and crashes.
//!
//! In most tests, group members send throughout. Afterwards their deliveries are checked for corruption, order and
//! gaps, and for virtual synchrony: members that move from one ring to the next together have received the same
//! messages.

mod addresses;
mod bad_node;
mod disturbances;
mod faults;
mod forming;
mod loss;
mod old_files;
mod partitions;
mod slow_readers;

use c_tests::lab::{Config, Engine, Group, Lab};

/// A ring of evensong nodes with short timeouts, and a member on each node that sends 300 messages a second of mixed
/// sizes.
fn loaded_ring(nodes: usize) -> Option<(Lab, Group)> {
    loaded_ring_with(nodes, Config::default().short_timeouts())
}

fn loaded_ring_with(nodes: usize, config: Config) -> Option<(Lab, Group)> {
    let lab = Lab::new(nodes)?;
    lab.configure(config);
    lab.form(&vec![Engine::Evensong; nodes]);
    let numbers: Vec<usize> = (1..=nodes).collect();
    let mut group = Group::join(&lab, "talk", &numbers);
    let members: Vec<usize> = (0..nodes).collect();
    group.talk(&members, 300, 0);
    Some((lab, group))
}
