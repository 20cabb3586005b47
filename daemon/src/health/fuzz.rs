//! The fuzz target for peers' summaries: decodes them, and diagnoses the cluster that they describe. `core/fuzz` compiles
//! this file too, and the tests below run it on random input.

use serde::de::value::{Error, U32Deserializer};
use serde::Deserialize;

use super::diagnosis::{diagnose, Cluster, Layout, Listed, Member};
use super::summary::{Finding, Kind, Summary};

/// The nodelist has the nodes 1 to `LISTED`. Findings also name node 0 and nodes beyond it.
const LISTED: u32 = 5;
const RING: u64 = 8;

/// Each line of `data` is the summary of one member. A line that is no valid summary stands for a list of findings, so
/// that random input also reaches the diagnosis.
pub fn run(data: &[u8]) {
    let lines = data.split(|byte| *byte == b'\n').take(LISTED as usize + 1);
    let summaries = Vec::from_iter(lines.map(|line| Summary::decode(line).unwrap_or_else(|| summary_of(line))));
    for summary in &summaries {
        Summary::decode(&summary.encode()).expect("an encoded summary must be valid");
    }
    let listed = |id: u32| Listed { name: format!("n{id}"), hosts: [(0, format!("10.0.0.{id}"))].into() };
    let nodes = (1..=LISTED).map(|id| (id, listed(id))).collect();
    let layout =
        Layout { ports: [(0, 5405), (1, 5406)].into(), nodes, discovery: data.len() % 8 == 7, ..Layout::default() };
    let members =
        (1..).zip(&summaries).map(|(node, it)| Member { node, summary: Some(it), ..Member::default() }).collect();
    let cluster = Cluster {
        layout: &layout,
        ring: RING,
        members,
        votes: None,
        tracked_votes: 0,
        awaited_tie_breaker: None,
        withheld: None,
        has_device: false,
        observed: Vec::new(),
        replica_groups: [("g".to_owned(), vec![(1, 7), (2, 8)])].into(),
    };
    for problem in diagnose(&cluster) {
        assert!(!problem.what.chars().chain(problem.advice.chars()).any(char::is_control), "{problem:?}");
    }
}

fn summary_of(bytes: &[u8]) -> Summary {
    let finding = |&[kind, link, peers, figure]: &[u8; 4]| Finding {
        kind: Kind::deserialize(U32Deserializer::<Error>::new(u32::from(kind % 64))).unwrap_or_default(),
        link: (link % 4).checked_sub(1),
        // Nothing guarantees that a peer sorts the ids, or names each only once.
        peers: (0..8).rev().filter(|bit| peers >> bit & 1 != 0).chain((link > 200).then_some(2)).collect(),
        detail: char::from(link).to_string(),
        advice: char::from(peers).to_string(),
        figure: u64::MAX >> (figure % 64),
        edit: (figure >= 128).then(|| super::summary::Edit {
            addresses: [(link % 4, u32::from(peers % 2))].into(),
            dropped: Some(peers.into()),
            doubt: (figure >= 224).then(|| char::from(kind).to_string()),
        }),
    };
    let addresses = [(0, bytes.len() as u32 % 2)].into();
    Summary { ring: RING, addresses, findings: bytes.as_chunks().0.iter().map(finding).collect(), ..Summary::default() }
        .bounded()
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn no_findings_make_the_diagnosis_panic(lines in vec(vec(any::<u8>(), 0..40), 1..6)) {
            super::run(&lines.join(&b'\n'));
        }

        #[test]
        fn no_damage_to_a_summary_makes_the_diagnosis_panic(at in 0usize..325, byte: u8) {
            let mut text = br#"{"ring":8,"version":"1","settings":{"a":"b"},"reload":{"request":[8,1],"error":"x"},
                "findings":[{"kind":"link_down","link":1,"peers":[3],"figure":9}],
                "replicas":{"named":[{"group":"g","pid":7,"conditions":{"waiting":"x"}}],"unnamed":1},
                "roster":{"retired":{"h":1},
                "reports":["group=g\tdir=/d\tvoters=1,2\texpected=1,3\tbehind=2,9"]}}"#.to_vec();
            text.retain(|byte| !byte.is_ascii_whitespace());
            text.insert(at, byte);
            super::run(&text);
        }
    }
}
