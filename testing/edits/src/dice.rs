//! The random choices of one seed.

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// A source of choices that its seed decides.
#[derive(Debug)]
pub struct Dice(ChaCha8Rng);

impl Dice {
    /// The dice of a seed.
    pub fn new(seed: u64) -> Self {
        Self(ChaCha8Rng::seed_from_u64(seed))
    }

    /// A number from `least` to `most`, both included.
    pub fn between(&mut self, least: usize, most: usize) -> usize {
        self.0.random_range(least..=most)
    }

    /// True once in `times`.
    pub fn one_in(&mut self, times: usize) -> bool {
        self.between(1, times) == 1
    }

    /// One of the choices; `None` if there are none.
    pub fn pick<T>(&mut self, choices: impl IntoIterator<Item = T>) -> Option<T> {
        self.take(&mut choices.into_iter().collect())
    }

    /// Removes one of the choices and returns it.
    pub fn take<T>(&mut self, choices: &mut Vec<T>) -> Option<T> {
        let index = self.between(0, choices.len().checked_sub(1)?);
        Some(choices.remove(index))
    }
}
