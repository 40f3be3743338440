//! `cargo xtask release slow-tests`: runs the tests that `.ci/run` has no time for, and records the sources that passed.

use crate::sources::{self, Hashes, without_prose};
use crate::{TaskError, cargo, output, process, test};

const RECORD: &str = "slow-tests";

/// The filters of the ignored tests that a release needs. The others are helper processes, or left to sweeps and trials.
const FILTERS: [&str; 2] = ["slow_", "::v1_30::"];

/// Runs the slow tests. One that is skipped fails the run.
pub(crate) fn run() -> Result<(), TaskError> {
    // Hashed first, so that an edit during the run does not count as tested.
    let tested = without_prose(sources::hashes()?);
    // One run for each filter, since a run fails if it finds no test.
    for filter in FILTERS {
        let mut command = cargo::command(&["xtask", "test", "--ignored", filter]);
        process::run(command.env(test::runner::REQUIRE_ALL, "1"))?;
    }
    sources::write_record(RECORD, &tested)
}

/// Fails unless the slow tests have passed with the sources of the last commit.
pub(super) fn require_passed() -> Result<(), TaskError> {
    compare(sources::read_record(RECORD).as_ref(), &without_prose(sources::hashes()?))?;
    let uncommitted = output("git", &["status", "--porcelain", "--", ".", ":!*.md"])?;
    if uncommitted.is_empty() { Ok(()) } else { Err(TaskError::Uncommitted(uncommitted)) }
}

fn compare(tested: Option<&Hashes>, now: &Hashes) -> Result<(), TaskError> {
    let tested = tested.ok_or(TaskError::SlowTestsNotPassed)?;
    match sources::first_difference(tested, now) {
        Some(file) => Err(TaskError::ChangedSinceSlowTests(file.to_owned())),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hashes(files: &[(&str, &str)]) -> Hashes {
        files.iter().map(|(file, hash)| ((*file).to_owned(), (*hash).to_owned())).collect()
    }

    #[test]
    fn a_release_needs_a_run_of_the_slow_tests() {
        let now = hashes(&[("a.rs", "1")]);
        assert_eq!(
            compare(None, &now).unwrap_err().to_string(),
            "the slow tests have not passed in this checkout: run `cargo xtask release slow-tests`"
        );
        assert!(compare(Some(&now), &now).is_ok());
    }

    #[test]
    fn a_file_that_was_edited_added_or_removed_needs_another_run() {
        let tested = hashes(&[("a.rs", "1"), ("b.rs", "1")]);
        for (now, file) in [
            (hashes(&[("a.rs", "1"), ("b.rs", "2")]), "b.rs"),
            (hashes(&[("a.rs", "1"), ("b.rs", "1"), ("c.rs", "1")]), "c.rs"),
            (hashes(&[("b.rs", "1")]), "a.rs"),
        ] {
            assert_eq!(
                compare(Some(&tested), &now).unwrap_err().to_string(),
                format!(
                    "`{file}` has changed since the slow tests passed: run `cargo xtask release slow-tests`"
                )
            );
        }
    }
}
