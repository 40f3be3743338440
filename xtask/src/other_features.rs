//! `cargo xtask release features`: type-checks the sets of features that the tests do not have.
//!
//! From cold, that takes a pass over most third-party crates, so it is left to warm build directories and the workflows.

use crate::{TaskError, cargo};

struct FeatureSet {
    /// The arguments of Cargo, separated by spaces.
    check: &'static str,
    /// The packages whose changes can break it; `None` for all.
    packages: Option<&'static [&'static str]>,
}

const FEATURE_SETS: [FeatureSet; 2] = [
    // The first command of the README builds this. Unlike the tests, it has no feature that only a dev-dependency turns on.
    FeatureSet {
        check: "check --quiet --locked --package formwork --no-default-features --features local",
        packages: None,
    },
    FeatureSet {
        check: "clippy --quiet --locked --package pkl-gen --features mutants -- -D warnings",
        packages: Some(&["pkl-core", "pkl-gen", "pkl-parser"]),
    },
];

/// Checks each set of features that a changed package may have broken.
pub(crate) fn check(is_changed: impl Fn(&str) -> bool) -> Result<(), TaskError> {
    for set in FEATURE_SETS {
        if set.packages.is_none_or(|packages| packages.iter().copied().any(&is_changed)) {
            cargo::run(&set.check.split(' ').collect::<Vec<_>>())?;
        }
    }
    Ok(())
}
