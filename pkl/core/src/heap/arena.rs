//! Arenas that grow piece by piece. A vector that grows is copied into new memory, and the kernel clears all of it:
//! for an evaluation that makes many small values that is most of the work.

use std::ops::Range;

/// About how many bytes a piece holds.
const PIECE_BYTES: usize = 1 << 13;

/// Items that are added one by one and stay where they are.
#[derive(Debug)]
pub(super) struct Arena<T> {
    pieces: Vec<Vec<T>>,
    len: usize,
}

impl<T> Default for Arena<T> {
    fn default() -> Self {
        Self { pieces: Vec::new(), len: 0 }
    }
}

impl<T> Arena<T> {
    /// A piece holds `1 << SHIFT` items, so an index splits into the piece's number and an offset (`MASK`).
    const SHIFT: u32 = (PIECE_BYTES / size_of::<T>()).ilog2();
    const MASK: usize = (1 << Self::SHIFT) - 1;

    pub(super) fn len(&self) -> usize {
        self.len
    }

    #[inline(always)]
    pub(super) fn push(&mut self, item: T) {
        if self.len & Self::MASK == 0 {
            self.grow();
        }
        self.pieces[self.len >> Self::SHIFT].push(item);
        self.len += 1;
    }

    /// Drops all items from a position on.
    #[inline]
    pub(super) fn truncate(&mut self, len: usize) {
        if len < self.len {
            self.pieces.truncate((len + Self::MASK) >> Self::SHIFT);
            if let Some(piece) = self.pieces.get_mut(len >> Self::SHIFT) {
                piece.truncate(len & Self::MASK);
            }
            self.len = len;
        }
    }

    #[cold]
    fn grow(&mut self) {
        self.pieces.push(Vec::with_capacity(1 << Self::SHIFT));
    }

    /// Appends copies of the items in `from`, and applies `change` to each copy.
    pub(super) fn extend_from_within(&mut self, mut from: Range<usize>, change: impl Fn(&mut T))
    where
        T: Copy,
    {
        while !from.is_empty() {
            let start = from.start & Self::MASK;
            let filled = self.len & Self::MASK;
            if filled == 0 {
                self.grow();
            }
            // Copy up to the end of the source piece or of the last piece, whichever comes first.
            let count = from.len().min(Self::MASK + 1 - start.max(filled));
            let (last, full) = self.pieces.split_last_mut().expect("it has grown");
            match full.get(from.start >> Self::SHIFT) {
                Some(piece) => last.extend_from_slice(&piece[start..start + count]),
                None => last.extend_from_within(start..start + count),
            }
            last[filled..].iter_mut().for_each(&change);
            self.len += count;
            from.start += count;
        }
    }

    #[inline]
    pub(super) fn get(&self, index: usize) -> &T {
        &self.pieces[index >> Self::SHIFT][index & Self::MASK]
    }

    #[inline]
    pub(super) fn get_mut(&mut self, index: usize) -> &mut T {
        &mut self.pieces[index >> Self::SHIFT][index & Self::MASK]
    }
}

/// An arena of slices ("runs"). Each is contiguous, because it lies within one piece.
#[derive(Debug)]
pub(super) struct Runs<T> {
    pieces: Vec<Vec<T>>,
}

/// Where a run is.
#[derive(Clone, Copy, Debug)]
pub(super) struct Run {
    piece: u32,
    start: u32,
    len: u32,
}

impl<T> Default for Runs<T> {
    fn default() -> Self {
        Self { pieces: Vec::new() }
    }
}

impl<T: Copy> Runs<T> {
    /// Appends a copy of `items`, in a new piece if the last one lacks room.
    pub(super) fn push(&mut self, items: &[T]) -> Run {
        let room = |piece: &Vec<T>| piece.capacity() - piece.len() >= items.len();
        if !self.pieces.last().is_some_and(room) {
            self.pieces.push(Vec::with_capacity(items.len().max(PIECE_BYTES / size_of::<T>())));
        }
        let last = self.pieces.len() - 1;
        let piece = &mut self.pieces[last];
        let start = piece.len();
        piece.extend_from_slice(items);
        let narrow = |number: usize| u32::try_from(number).expect("the memory limit is reached first");
        Run { piece: narrow(last), start: narrow(start), len: narrow(items.len()) }
    }

    /// Drops a run and all later ones.
    pub(super) fn truncate(&mut self, first: Run) {
        self.pieces.truncate(first.piece as usize + 1);
        self.pieces[first.piece as usize].truncate(first.start as usize);
    }

    #[inline]
    pub(super) fn get(&self, run: Run) -> &[T] {
        &self.pieces[run.piece as usize][run.start as usize..][..run.len as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::{Arena, Runs};

    #[test]
    fn items_stay_at_their_indices() {
        let mut arena = Arena::default();
        for number in 0..100_000_u64 {
            arena.push([number; 3]);
        }
        *arena.get_mut(70_000) = [7; 3];
        assert_eq!(arena.len(), 100_000);
        assert!((0..100_000).all(|number| {
            let expected = if number == 70_000 { 7 } else { number };
            *arena.get(usize::try_from(number).unwrap()) == [expected; 3]
        }));
    }

    #[test]
    fn items_are_copied_across_the_ends_of_pieces() {
        let mut arena = Arena::default();
        let mut expected = vec![0_u64];
        arena.push(0);
        let doubling = (0..11).map(|power| 0..1 << power);
        for from in doubling.chain([5..5, 1_000..1_030, 3..2_060, 4_100..4_130]) {
            arena.extend_from_within(from.clone(), |item| *item = *item * 3 + 1);
            let copies: Vec<u64> = expected[from].iter().map(|item| item * 3 + 1).collect();
            expected.extend(copies);
        }
        assert_eq!((0..arena.len()).map(|index| *arena.get(index)).collect::<Vec<_>>(), expected);
    }

    #[test]
    fn runs_of_any_length_lie_in_one_piece() {
        let mut runs = Runs::default();
        let lengths = [0, 1, 5, 8_000, 300, 200_000, 2, 8_192, 1];
        let all: Vec<(Vec<u64>, super::Run)> = lengths
            .into_iter()
            .map(|length| {
                let items: Vec<u64> = (0..length).map(|item| item * length).collect();
                let run = runs.push(&items);
                (items, run)
            })
            .collect();
        assert!(all.iter().all(|(items, run)| runs.get(*run) == items));
    }
}
