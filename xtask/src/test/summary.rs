//! Reads the output of test programs.

use std::collections::BTreeSet;
use std::fmt;

/// Numbers of tests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counts {
    passed: u64,
    failed: u64,
}

impl Counts {
    /// The sum of the `test result:` lines.
    pub(super) fn of_output(output: &str) -> Self {
        let of_line = |line: &str| {
            let before = |word: &str| line.split_once(word)?.0.rsplit(' ').next()?.parse().ok();
            Some(Self { passed: before(" passed;")?, failed: before(" failed;")? })
        };
        output.lines().filter(|line| is_result(line)).filter_map(of_line).sum()
    }
}

impl std::iter::Sum for Counts {
    fn sum<I: Iterator<Item = Self>>(counts: I) -> Self {
        let add = |a: Self, b: Self| Self { passed: a.passed + b.passed, failed: a.failed + b.failed };
        counts.fold(Self::default(), add)
    }
}

impl fmt::Display for Counts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} passed, {} failed", self.passed, self.failed)
    }
}

/// The distinct reasons that tests gave for being skipped.
pub(super) fn skip_notices(output: &str) -> impl Iterator<Item = &str> {
    output.lines().filter(|line| line.starts_with("skipped: ")).collect::<BTreeSet<_>>().into_iter()
}

/// The output without the lines and the captured output of the tests that passed.
pub(super) fn without_successes(output: &str) -> String {
    let mut in_successes = false;
    let is_kept = |line: &&str| {
        in_successes = *line == "successes:" || in_successes && *line != "failures:" && !is_result(line);
        !in_successes && !line.ends_with(" ... ok")
    };
    output.lines().filter(is_kept).collect::<Vec<_>>().join("\n")
}

fn is_result(line: &str) -> bool {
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
