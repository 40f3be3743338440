//! Random stories. `FORMWORK_SIM_RUNS` scales how many are told, `FORMWORK_SEED` says from which
//! seed on; `FORMWORK_SIM_SEED` tells one of them with its trace, of at most `FORMWORK_SIM_RESOURCES`.

use formwork_sim::{StoryOptions, Told, tell};
use std::ops::Range;

/// The size of a full run, for which [`seeds`] gives each test its share.
const RUNS: u64 = 300;

fn from_environment(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

/// The seeds of a test: one, unless the variables ask for more.
fn seeds(offset: u64, share: u64) -> Range<u64> {
    let first = offset + from_environment("FORMWORK_SEED").unwrap_or(0);
    first..first + (share * from_environment("FORMWORK_SIM_RUNS").unwrap_or(1)).div_ceil(RUNS)
}

fn all_well(told: &[Told]) {
    let broken: Vec<_> = told.iter().filter(|told| !told.violations.is_empty()).collect();
    assert!(
        broken.is_empty(),
        "{} of {} stories broke an invariant:\n{}",
        broken.len(),
        told.len(),
        broken.iter().take(10).map(ToString::to_string).collect::<String>()
    );
}

#[test]
fn small_stacks_survive_rough_weather() {
    let told: Vec<_> = seeds(0, RUNS).map(|seed| tell(&StoryOptions::new(seed))).collect();
    all_well(&told);
}

#[test]
fn large_stacks_survive_rough_weather() {
    let large = |seed| StoryOptions { most_resources: 60, ..StoryOptions::new(seed) };
    let told: Vec<_> = seeds(10_000, 15).map(|seed| tell(&large(seed))).collect();
    all_well(&told);
}

/// Seeds that found something once and must not find it again.
#[test]
fn old_findings_stay_fixed() {
    const SEEDS: [u64; 20] = [
        1, 2, 4, 11, 15, 17, 123, 192, 229, 374, 2096, 2378, 2502, 2742, 5274, 5309, 5770, 5989, 7813, 12869,
    ];
    let told: Vec<_> = SEEDS.iter().map(|seed| tell(&StoryOptions::new(*seed))).collect();
    all_well(&told);
    // Stories in which nothing happens would prove nothing.
    let lives: u32 = told.iter().map(|told| told.lives).sum();
    let operations: usize = told.iter().map(|told| told.operations).sum();
    let effects: usize = told.iter().map(|told| told.effects).sum();
    assert!(lives as usize > operations + told.len() / 2, "{lives} lives of {operations} operations");
    assert!(effects > 10 * told.len(), "{effects} effects in {} stories", told.len());
}

/// INV-10.
#[test]
fn the_same_seed_tells_the_same_story() {
    for seed in seeds(20_000, 10) {
        let first = tell(&StoryOptions::new(seed));
        let again = tell(&StoryOptions::new(seed));
        assert_eq!(first.hash, again.hash, "seed {seed}");
        assert_ne!(first.hash, tell(&StoryOptions::new(seed + 1)).hash, "seed {seed}");
    }
}

/// For a person who looks into a seed that failed.
#[test]
fn one_seed() {
    let Some(seed) = from_environment("FORMWORK_SIM_SEED") else { return };
    let resources = from_environment("FORMWORK_SIM_RESOURCES").and_then(|most| most.try_into().ok());
    let most_resources = resources.unwrap_or(StoryOptions::SMALL);
    let told = tell(&StoryOptions { keep_trace: true, most_resources, ..StoryOptions::new(seed) });
    for line in &told.trace {
        println!("{line}");
    }
    assert!(told.violations.is_empty(), "{told}");
}
