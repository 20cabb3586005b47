//! Three nodes are partitioned in every possible way, and the partitions heal.

use std::time::Duration;

use super::loaded_ring;

const PAIRS: [(usize, usize); 3] = [(1, 2), (1, 3), (2, 3)];

#[test]
fn every_partition_forms_its_own_ring_until_the_merge() {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    let patterns: [&[&[usize]]; 4] = [&[&[1], &[2, 3]], &[&[2], &[1, 3]], &[&[3], &[1, 2]], &[&[1], &[2], &[3]]];
    for parts in patterns {
        lab.split(parts);
        for part in parts {
            let members: Vec<usize> = part.iter().map(|number| number - 1).collect();
            group.wait_for_members(&members);
        }
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
    }
    group.settle(&[0, 1, 2]);
    group.check();
}

#[test]
fn partial_and_asymmetric_connectivity_violates_no_guarantee() {
    let Some((lab, mut group)) = loaded_ring(3) else { return };
    for (one, other) in PAIRS {
        lab.cut(one, other);
        // Any rings may form during the cut. The deliveries must still be correct, and all nodes must merge afterwards.
        std::thread::sleep(Duration::from_millis(1500));
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
    }
    for (one, other) in PAIRS {
        lab.cut_one_way(one, other);
        std::thread::sleep(Duration::from_millis(1500));
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
        lab.cut_one_way(other, one);
        std::thread::sleep(Duration::from_millis(1500));
        lab.heal();
        group.wait_for_members(&[0, 1, 2]);
    }
    group.settle(&[0, 1, 2]);
    group.check();
}
