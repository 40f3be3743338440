//! The batches of `sweep all`. A round has one batch of each campaign, and no two rounds share a seed.

use std::fmt;

/// A campaign that is a task of its own.
struct Sweep {
    /// The words after `cargo xtask sweep`. The last is the flag for the batch's size.
    words: &'static str,
    size: u64,
}

const SWEEPS: [Sweep; 18] = [
    Sweep { words: "blackbox --jobs 4 --sequences", size: 40 },
    Sweep { words: "tenants --seeds", size: 100 },
    Sweep { words: "reviews --edits", size: 20 },
    Sweep { words: "projects --projects", size: 25 },
    Sweep { words: "roots --estates", size: 15 },
    Sweep { words: "edits --backend local --sequences", size: 5 },
    Sweep { words: "edits --backend postgres --sequences", size: 4 },
    Sweep { words: "edits --backend kubernetes --sequences", size: 2 },
    Sweep { words: "edits --backend aws --sequences", size: 1 },
    Sweep { words: "versus --sequences", size: 5 },
    Sweep { words: "versus --servers all --sequences", size: 4 },
    Sweep { words: "drift --edits", size: 100 },
    Sweep { words: "bucket --faults", size: 40 },
    Sweep { words: "postgres --kills", size: 10 },
    Sweep { words: "bridge --kills", size: 4 },
    Sweep { words: "kubernetes --kills", size: 3 },
    Sweep { words: "rotation --rotations", size: 5 },
    Sweep { words: "work --kills", size: 5 },
];

/// A campaign that is a test, which takes its first seed and its size from variables.
struct Test {
    /// One filter only, so that the batch fails when its test is renamed.
    filter: &'static str,
    size_variable: &'static str,
    size: u64,
}

const TESTS: [Test; 10] = [
    Test { filter: "no_random_forma_breaks_a_law", size_variable: "FORMWORK_FORMAS", size: 40 },
    Test { filter: "metamorphic::drift::", size_variable: "FORMWORK_DRIFTS", size: 10 },
    Test { filter: "metamorphic::refactor::", size_variable: "FORMWORK_REFACTORINGS", size: 25 },
    Test { filter: "survive_rough_weather", size_variable: "FORMWORK_SIM_RUNS", size: 300 },
    Test { filter: "tells_the_same_story", size_variable: "FORMWORK_SIM_RUNS", size: 300 },
    Test { filter: "random_templates_agree", size_variable: "FORMWORK_TEMPLATE_RUNS", size: 60 },
    Test { filter: "killed_leaves_nothing_lost", size_variable: "FORMWORK_KILLS", size: 12 },
    Test { filter: "formae::round_trips::", size_variable: "FORMWORK_WORLDS", size: 2 },
    Test { filter: "drift::storm::", size_variable: "FORMWORK_ROUNDS", size: 3 },
    Test { filter: "extract::random::", size_variable: "FORMWORK_SCHEMAS", size: 500 },
];

/// Filters for the property tests of the planner, the store and `extract`.
const PROPERTY_TESTS: [&str; 4] =
    ["properties::", "nested_hints::", "agree_on_every_history", "extract::random_"];

/// One run of `cargo xtask`. It is displayed as the command that repeats it.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) variables: Vec<(&'static str, String)>,
    /// The arguments, separated by spaces.
    pub(super) line: String,
}

impl Batch {
    fn sweep(words: &str) -> Self {
        Self { variables: Vec::new(), line: format!("sweep {words}") }
    }

    fn test(filter: &str, variables: Vec<(&'static str, String)>) -> Self {
        Self { variables, line: format!("test {filter}") }
    }

    /// Whether it takes `--bin`. A test outside a suite uses the build of the tests.
    pub(super) fn takes_programs(&self) -> bool {
        self.line.starts_with("sweep ") || self.line.starts_with("test --suite ")
    }
}

impl fmt::Display for Batch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, value) in &self.variables {
            write!(formatter, "{name}={value} ")?;
        }
        write!(formatter, "cargo xtask {}", self.line)
    }
}

/// The batches of a round, counted from 1.
pub(super) fn of_round(round: u64) -> Vec<Batch> {
    let first_seed = |size: u64| (round - 1) * size + 1;
    let mut batches = Vec::new();
    for Test { filter, size_variable, size } in TESTS {
        let variables =
            vec![("FORMWORK_SEED", first_seed(size).to_string()), (size_variable, size.to_string())];
        batches.push(Batch::test(filter, variables));
    }
    batches.push(Batch::test("history::random::", vec![("FORMWORK_TEST_HISTORY", format!("{round},12"))]));
    batches.push(Batch::test(
        "second_day::pairs::",
        vec![("FORMWORK_TEST_PAIRS", format!("{},50", first_seed(50)))],
    ));
    // This test makes its seed odd.
    batches.push(Batch::test(
        "no_kill_loses_doubles",
        vec![("FORMWORK_SIGKILL_SEED", (2 * round + 1).to_string())],
    ));
    batches.push(Batch::test("cli::network::", vec![("NETWORK_SEED", (round + 1).to_string())]));
    for filter in PROPERTY_TESTS {
        batches.push(Batch::test(filter, vec![("PROPTEST_RNG_SEED", (round + 1).to_string())]));
    }
    for Sweep { words, size } in SWEEPS {
        batches.push(Batch::sweep(&format!("{words} {size} --seed {}", first_seed(size))));
    }
    batches.push(Batch::sweep(&format!("versus-helm testing/edits/chart --edits 5 --seed {round}")));
    // These are the same in every round, so they run only once.
    batches.push(Batch { variables: Vec::new(), line: "release slow-tests".to_owned() });
    batches.push(Batch::test("thirty_previews --ignored", Vec::new()));
    // With its first seeds, this campaign also asserts that it tries nearly every kind of refactoring.
    let first_seeds = vec![("FORMWORK_SEED", "1".to_owned()), ("FORMWORK_REFACTORINGS", "25".to_owned())];
    batches.push(Batch::test("metamorphic::refactor::", first_seeds));
    for name in crate::journeys::names() {
        batches.push(Batch::test(&format!("--suite journey {name}"), Vec::new()));
    }
    batches.push(Batch::test(
        "--suite journey terraform",
        vec![("FORMWORK_TEST_PROGRAM", "terraform".to_owned())],
    ));
    batches.push(Batch::sweep("fleet"));
    batches
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commands(round: u64) -> Vec<String> {
        of_round(round).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_round_begins_with_the_seed_after_those_of_the_round_before() {
        assert!(commands(1).contains(&"cargo xtask sweep tenants --seeds 100 --seed 1".to_owned()));
        assert!(commands(2).contains(&"cargo xtask sweep tenants --seeds 100 --seed 101".to_owned()));
        assert_eq!(
            commands(2)[0],
            "FORMWORK_SEED=41 FORMWORK_FORMAS=40 cargo xtask test no_random_forma_breaks_a_law"
        );
    }

    #[test]
    fn every_sweep_of_the_usage_text_is_in_a_round() {
        let section = crate::USAGE.split("\n\n").find(|section| section.starts_with("sweep ")).unwrap();
        let names = section.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        let commands = commands(1).join("\n");
        for name in names.filter(|name| !["", "all"].contains(name)) {
            assert!(
                commands.contains(&format!("sweep {name}")) || commands.contains(&format!("test {name}::")),
                "{name}"
            );
        }
    }
}
