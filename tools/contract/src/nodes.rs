//! A set of node numbers.

use std::fmt;
use std::ops::{BitAnd, BitOr, Sub};

/// Enough for the largest simulated ring.
const WORDS: usize = 4;
const BITS: usize = u64::BITS as usize;

/// A set of nodes, which are numbered from 1. The arbiter of a quorum device has the number after the last node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Nodes([u64; WORDS]);

impl Nodes {
    /// The empty set.
    pub const NONE: Nodes = Nodes([0; WORDS]);
    /// The maximum number of nodes in a scenario. It must stay small, because some checks try every subset of them.
    pub const MAX: usize = 9;

    /// The set of one node.
    pub fn one(node: usize) -> Nodes {
        assert!((1..=WORDS * BITS).contains(&node), "there is no node {node}");
        Nodes(std::array::from_fn(|word| u64::from(word == (node - 1) / BITS) << ((node - 1) % BITS)))
    }

    /// The nodes from 1 to `last`.
    pub fn up_to(last: usize) -> Nodes {
        (1..=last).collect()
    }

    /// All subsets of the nodes from 1 to `last`, including the empty one.
    pub fn subsets(last: usize) -> impl Iterator<Item = Nodes> + Clone {
        (0..1 << last).map(|bits: u64| Nodes([bits, 0, 0, 0]))
    }

    /// Whether the set has this node.
    pub fn contains(self, node: usize) -> bool {
        self.includes(Nodes::one(node))
    }

    /// Whether the set has all of `other`.
    pub fn includes(self, other: Nodes) -> bool {
        self & other == other
    }

    /// The number of nodes.
    pub fn len(self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    /// Whether there are none.
    pub fn is_empty(self) -> bool {
        self == Nodes::NONE
    }

    /// The nodes in ascending order.
    pub fn iter(self) -> impl Iterator<Item = usize> + Clone {
        let end = |word: usize| (word + 1) * BITS - self.0[word].leading_zeros() as usize;
        (1..=self.0.iter().rposition(|word| *word != 0).map_or(0, end)).filter(move |node| self.contains(*node))
    }

    /// All ordered pairs, including those of a node with itself.
    pub fn pairs(self) -> impl Iterator<Item = (usize, usize)> {
        self.iter().flat_map(move |one| self.iter().map(move |other| (one, other)))
    }

    /// The set without this node.
    pub fn without(self, node: usize) -> Nodes {
        self - Nodes::one(node)
    }
}

impl BitOr for Nodes {
    type Output = Nodes;

    fn bitor(self, other: Nodes) -> Nodes {
        Nodes(std::array::from_fn(|word| self.0[word] | other.0[word]))
    }
}

impl BitAnd for Nodes {
    type Output = Nodes;

    fn bitand(self, other: Nodes) -> Nodes {
        Nodes(std::array::from_fn(|word| self.0[word] & other.0[word]))
    }
}

impl Sub for Nodes {
    type Output = Nodes;

    fn sub(self, other: Nodes) -> Nodes {
        Nodes(std::array::from_fn(|word| self.0[word] & !other.0[word]))
    }
}

impl FromIterator<usize> for Nodes {
    fn from_iter<I: IntoIterator<Item = usize>>(nodes: I) -> Nodes {
        nodes.into_iter().map(Nodes::one).fold(Nodes::NONE, Nodes::bitor)
    }
}

impl fmt::Display for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&Vec::from_iter(self.iter().map(|node| node.to_string())).join(","))
    }
}
