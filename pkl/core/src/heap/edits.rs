//! Changes to a large map or set, kept beside it so that it is not copied. They form a persistent trie by the
//! keys' hashes: a change copies one path, and every earlier version stays as it was.

use super::arena::Arena;
use crate::value::Value;

/// The latest change to one key.
#[derive(Clone, Copy)]
pub(super) struct Edit {
    pub(super) hash: u64,
    pub(super) key: Value,
    /// `None` if the key was removed.
    pub(super) value: Option<Value>,
    /// The key's place in the order of insertion.
    pub(super) position: u32,
}

/// A trie: nothing, a branch, or a chain of the edits that have one hash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Trie(u32);

impl Trie {
    pub(super) const EMPTY: Self = Self(u32::MAX);
    /// The tag bit that marks an index into `Tries::links`, as opposed to `Tries::branches`.
    const CHAIN: u32 = 1 << 31;

    fn new(index: usize, tag: u32) -> Self {
        let index = u32::try_from(index).ok().filter(|index| *index < Self::CHAIN - 1);
        Self(index.expect("the memory limit is reached first") | tag)
    }

    /// The index of the root in `Tries::branches`, if the root is a branch.
    fn branch(self) -> Option<usize> {
        (self.0 < Self::CHAIN).then_some(self.0 as usize)
    }

    /// The index of the first link in `Tries::links`, if the root is a chain.
    fn chain(self) -> Option<usize> {
        (self.0 >= Self::CHAIN && self != Self::EMPTY).then(|| (self.0 - Self::CHAIN) as usize)
    }
}

/// The nodes of all tries.
#[derive(Default)]
pub(super) struct Tries {
    pub(super) branches: Arena<[Trie; 4]>,
    pub(super) links: Arena<(Edit, Trie)>,
}

/// Which of a branch's four children a hash selects at `depth`: each level uses two bits.
fn child_index(hash: u64, depth: u32) -> usize {
    (hash >> (depth * 2) & 3) as usize
}

impl Tries {
    pub(super) fn bytes(&self) -> usize {
        self.branches.len() * size_of::<[Trie; 4]>() + self.links.len() * size_of::<(Edit, Trie)>()
    }

    /// Iterates over the edits in a chain; empty for any other node.
    fn chain(&self, start: Trie) -> impl Iterator<Item = Edit> {
        let link = |trie: Trie| trie.chain().map(|index| *self.links.get(index));
        std::iter::successors(link(start), move |(_, next)| link(*next)).map(|(edit, _)| edit)
    }

    /// The edits of keys with this hash.
    pub(super) fn find(&self, mut trie: Trie, hash: u64) -> impl Iterator<Item = Edit> {
        let mut depth = 0;
        while let Some(index) = trie.branch() {
            trie = self.branches.get(index)[child_index(hash, depth)];
            depth += 1;
        }
        self.chain(trie).filter(move |edit| edit.hash == hash)
    }

    /// All edits, in no order.
    pub(super) fn all(&self, trie: Trie) -> Vec<Edit> {
        let mut edits = Vec::new();
        let mut pending = vec![trie];
        while let Some(trie) = pending.pop() {
            match trie.branch() {
                Some(index) => pending.extend(self.branches.get(index)),
                None => edits.extend(self.chain(trie)),
            }
        }
        edits
    }

    /// Returns a new version of `trie` in which `edits` replace all edits with this hash.
    pub(super) fn with(&mut self, trie: Trie, hash: u64, edits: &[Edit]) -> Trie {
        let mut chain = Trie::EMPTY;
        for &edit in edits {
            self.links.push((edit, chain));
            chain = Trie::new(self.links.len() - 1, Trie::CHAIN);
        }
        self.place(trie, hash, 0, chain)
    }

    /// Copies the path to the leaf for `hash`, puts `chain` there, and returns the new root.
    fn place(&mut self, trie: Trie, hash: u64, depth: u32, chain: Trie) -> Trie {
        let mut ways = [Trie::EMPTY; 4];
        if let Some(index) = trie.branch() {
            ways = *self.branches.get(index);
        } else {
            // A leaf with another hash moves down into a new branch. Any other leaf is replaced.
            match self.chain(trie).next() {
                Some(other) if other.hash != hash => ways[child_index(other.hash, depth)] = trie,
                _ => return chain,
            }
        }
        let taken = child_index(hash, depth);
        ways[taken] = self.place(ways[taken], hash, depth + 1, chain);
        self.branches.push(ways);
        Trie::new(self.branches.len() - 1, 0)
    }
}
