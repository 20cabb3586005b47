//! Random packet loss, of single datagrams or of whole GSO batches.

use super::loaded_ring;

/// Every node loses this percentage of its incoming packets. With `single`, batching is off, so each loss is one
/// datagram.
fn lossy(percent: u32, single: bool) {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    if single {
        lab.disable_gso();
    }
    (1..=3).for_each(|number| lab.loss(number, percent));
    group.talk(&[0, 1, 2], 500, 0);
    group.wait_for_messages(&[0, 1, 2], 4000);
    (1..=3).for_each(|number| lab.loss(number, 0));
    group.wait_for_members(&[0, 1, 2]);
    group.settle(&[0, 1, 2]);
    group.check();
}

#[test]
fn one_percent() {
    lossy(1, true);
}

#[test]
fn five_percent() {
    lossy(5, true);
}

#[test]
fn twenty_percent() {
    lossy(20, true);
}

#[test]
fn five_percent_of_whole_batches() {
    lossy(5, false);
}
