//! Random sequences of changes behind our back. `FORMWORK_DRIFTS=1000` tries that many, from `FORMWORK_SEED` on.

use super::{ENOUGH, life, number};
use formwork_metamorphic::{Stage, Tally, drift_sequence};

/// Among so many sequences, some drift is settled, and some outlasts a forced apply.
const MANY: u64 = 10;

#[test]
fn all_drift_is_seen_none_is_invented_and_absorbing_leaves_nothing_to_do() {
    let first = number("FORMWORK_SEED").unwrap_or(1);
    let count = number("FORMWORK_DRIFTS").unwrap_or(1);
    let stage = Stage::set(life).expect("a stage");
    let mut tally = Tally::default();
    let broken = |seed| {
        drift_sequence(&stage, seed, &mut tally).err().map(|violation| format!("seed {seed}: {violation}"))
    };
    let broken: Vec<String> = (first..first + count).filter_map(broken).take(ENOUGH).collect();
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    println!("{count} sequences: {tally:?}");
    assert!(count < MANY || tally.settled > 0 && tally.outlasted > 0, "nothing was tried");
}
