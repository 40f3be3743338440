//! Reads the output of test programs.

use std::collections::BTreeSet;
use std::fmt;

/// Numbers of tests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counts {
    passed: u64,
    failed: u64,
    /// Tests that printed `skipped: REASON` and passed. They are not in `passed`.
    pub(crate) skipped: u64,
}

impl Counts {
    /// The sum of the `test result:` lines, with the skipped tests taken out of those that passed.
    pub(super) fn of_output(output: &str) -> Self {
        let of_line = |line: &str| {
            // The number that precedes a word.
            let before = |word: &str| line.split_once(word)?.0.rsplit(' ').next()?.parse().ok();
            Some(Self { passed: before(" passed;")?, failed: before(" failed;")?, skipped: 0 })
        };
        let reported: Self = output.lines().filter(|line| is_result(line)).filter_map(of_line).sum();
        let skipped = count_skipped(output);
        Self { passed: reported.passed.saturating_sub(skipped), failed: reported.failed, skipped }
    }
}

impl std::iter::Sum for Counts {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        let add = |a: Self, b: Self| Self {
            passed: a.passed + b.passed,
            failed: a.failed + b.failed,
            skipped: a.skipped + b.skipped,
        };
        counts.fold(Self::default(), add)
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} passed, {} failed", self.passed, self.failed)?;
        if self.skipped > 0 {
            write!(formatter, ", {} skipped", self.skipped)?;
        }
        Ok(())
    }
}

/// Counts the tests that passed after printing at least one reason for being skipped.
///
/// With `--show-output`, the harness prints `successes:`, and then each test's output below `---- NAME stdout ----`.
/// With `--nocapture` there are no such headings, so no test is counted.
fn count_skipped(output: &str) -> u64 {
    let mut skipped = 0;
    let mut in_successes = false;
    let mut in_uncounted_test = false;
    for line in output.lines() {
        if line == "successes:" || line == "failures:" || is_result(line) {
            in_successes = line == "successes:";
            in_uncounted_test = false;
        } else if line.starts_with("---- ") && line.ends_with(" stdout ----") {
            in_uncounted_test = in_successes;
        } else if in_uncounted_test && is_skip_notice(line) {
            skipped += 1;
            in_uncounted_test = false;
        }
    }
    skipped
}

/// The distinct reasons that tests gave for being skipped.
pub(super) fn skip_notices(output: &str) -> impl Iterator<Item = &str> {
    output.lines().filter(|line| is_skip_notice(line)).collect::<BTreeSet<_>>().into_iter()
}

/// The output without the lines and the captured output of the tests that passed.
pub(super) fn without_successes(output: &str) -> String {
    let mut in_successes = false;
    let is_kept = |line: &&str| {
        // The section starts at `successes:`, and ends at `failures:` or at the result line.
        in_successes = *line == "successes:" || in_successes && *line != "failures:" && !is_result(line);
        !in_successes && !line.ends_with(" ... ok")
    };
    output.lines().filter(is_kept).collect::<Vec<_>>().join("\n")
}

fn is_skip_notice(line: &str) -> bool {
    line.starts_with("skipped: ")
}

pub(super) fn is_result(line: &str) -> bool {
    line.starts_with("test result:")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_result_line_is_counted() {
        let output = "test a ... ok\n\
            test result: ok. 12 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.1s\n\
            a test printed 7 passed; 7 failed;\n\
            test result: FAILED. 3 passed; 2 failed; 0 ignored; 0 measured; 0 filtered out; finished in 2s\n";
        assert_eq!(Counts::of_output(output).to_string(), "15 passed, 2 failed");
    }

    #[test]
    fn a_skipped_test_is_counted_once_and_not_as_passed() {
        let output = "successes:\n\n\
            ---- a stdout ----\nskipped: no Go\nskipped: no PostgreSQL\n\n\
            ---- b stdout ----\nnoise\nskipped: no Go\n\n\
            ---- c stdout ----\ntwo skipped: not started\n\n\
            successes:\n    a\n    b\n    c\n\n\
            failures:\n\n---- d stdout ----\nskipped: no Go\npanicked\n\n\
            test result: FAILED. 3 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out; finished in 2s\n";
        let counts = Counts::of_output(output);
        assert_eq!(counts.to_string(), "1 passed, 1 failed, 2 skipped");
        assert_eq!([counts, counts].into_iter().sum::<Counts>().to_string(), "2 passed, 2 failed, 4 skipped");
    }

    #[test]
    fn a_failure_is_shown_without_the_tests_that_passed() {
        let output = "test a ... ok\ntest b ... FAILED\nsuccesses:\nnoise\nsuccesses:\n    a\nfailures:\nwhy";
        assert_eq!(without_successes(output), "test b ... FAILED\nfailures:\nwhy");
    }

    #[test]
    fn each_reason_for_skipping_is_shown_once() {
        let output = "skipped: no Go\nskipped: no Go\ntest b ... ok\nskipped: no PostgreSQL\n";
        assert_eq!(skip_notices(output).collect::<Vec<_>>(), ["skipped: no Go", "skipped: no PostgreSQL"]);
    }
}
