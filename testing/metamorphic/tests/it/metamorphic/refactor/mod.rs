//! Random refactorings under random failures. `FORMWORK_REFACTORINGS=2000` tries that many seeds, from `FORMWORK_SEED`.

use super::{ENOUGH, life, number};
use formwork_metamorphic::{Refactorings, Stage, refactor_sequence};

/// The first so many seeds try nearly every kind.
const MANY: u64 = 25;

/// All refactorings and edits, and the five ways in which an apply with failures ends.
const KINDS: usize = 20;

#[test]
fn no_refactoring_loses_an_object_or_hides_a_change() {
    let stage = Stage::set(life).expect("a stage");
    let first = number("FORMWORK_SEED").unwrap_or(1);
    let count = number("FORMWORK_REFACTORINGS").unwrap_or(1);
    let mut tally = Refactorings::new();
    let broken = (first..first + count).filter_map(|seed| {
        let violation = refactor_sequence(&stage, seed, &mut tally).err()?;
        Some(format!("seed {seed}: BROKEN {violation}"))
    });
    let broken: Vec<String> = broken.take(ENOUGH).collect();
    println!("{tally:#?}");
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    if first == 1 && count >= MANY {
        assert!(tally.len() + 2 >= KINDS, "these seeds try nearly everything: {tally:#?}");
    }
}
