//! `cargo xtask sweep all`: the random campaigns that need no checkout of another project.
//!
//! It records each batch that passes, so the same command resumes after an interruption, and repeats what failed.

mod batches;

use crate::sources::{self, Hashes, without_prose};
use crate::{TaskError, cargo, process};
use batches::Batch;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::Path;
use std::time::{Duration, Instant};

const RECORD: &str = "sweep";
/// Without `--rounds`, it runs this many, or fewer if they would take longer than [`TIME_LIMIT`].
const MAX_ROUNDS: u64 = 8;
const TIME_LIMIT: Duration = Duration::from_hours(4);
/// The programs that the batches expect in `--bin`.
const PROGRAMS: [&str; 6] = ["formwork", "fake-cloud", "blackbox", "bucket", "fleet", "postgres"];

#[derive(Debug, PartialEq, Eq)]
struct Options<'a> {
    first_round: u64,
    rounds: Option<u64>,
    restart: bool,
    bin: Option<&'a Path>,
}

/// The batches that have passed with one version of the sources and programs.
#[derive(Debug, Default, Deserialize, Serialize)]
struct Progress {
    inputs: Hashes,
    passed: BTreeSet<String>,
}

/// Runs the batches that have not passed yet. A failure does not stop the others.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments).ok_or(TaskError::Usage)?;
    // This fails before the long build.
    for part in formwork_rig::Part::FOR_TESTS {
        part.locate()?;
    }
    let mut inputs = without_prose(sources::hashes()?);
    let bin = cargo::programs(options.bin, cargo::FAST, &PROGRAMS)?;
    inputs.extend(program_versions(&bin)?);
    let recorded = if options.restart { None } else { sources::read_record(RECORD) };
    let mut progress = Progress::resume(recorded, inputs);
    sources::write_record(RECORD, &progress)?;
    if !progress.passed.is_empty() {
        println!("resuming after {} passed batches; `--restart` runs them again", progress.passed.len());
    }

    let started = Instant::now();
    let mut rounds = 0;
    let mut round_started = started;
    let batches = (options.first_round..)
        .take_while(|_| {
            let last_round = std::mem::replace(&mut round_started, Instant::now()).elapsed();
            let goes_on = options.allows_another_round(rounds, started.elapsed(), last_round);
            rounds += u64::from(goes_on);
            goes_on
        })
        .flat_map(batches::of_round);
    let save = |progress: &Progress| {
        // A batch of tests builds the sources as they are when it starts.
        let mut now = without_prose(sources::hashes()?);
        now.extend(program_versions(&bin)?);
        if let Some(file) = sources::first_difference(&progress.inputs, &now) {
            return Err(failure(format!(
                "`{file}` changed during the run: start again in a checkout to which nothing writes"
            )));
        }
        sources::write_record(RECORD, progress)
    };
    let failed = progress.complete(batches, |batch| passes(batch, &bin), save)?;
    if !failed.is_empty() {
        return Err(failure(format!(
            "{} batch(es) did not pass. To repeat one, set {}=1, and give a sweep `--bin {}`:\n{}",
            failed.len(),
            crate::test::runner::REQUIRE_ALL,
            bin.display(),
            failed.join("\n")
        )));
    }
    println!("{rounds} round(s) pass; this run took {} s", started.elapsed().as_secs());
    Ok(())
}

fn failure(reason: String) -> TaskError {
    TaskError::Failed { command: "sweep all".to_owned(), stderr: reason }
}

/// Identifies each program by its size and time, since hashing an unoptimised one takes seconds.
fn program_versions(bin: &Path) -> Result<Hashes, TaskError> {
    let mut versions = Hashes::new();
    for program in PROGRAMS.map(|name| bin.join(name)) {
        let metadata = program.metadata().map_err(TaskError::file(&program))?;
        versions
            .insert(program.display().to_string(), format!("{} {:?}", metadata.len(), metadata.modified()));
    }
    Ok(versions)
}

/// Runs a batch in a process of its own, and prints its result.
fn passes(batch: &Batch, bin: &Path) -> bool {
    println!("\n$ {batch}");
    let started = Instant::now();
    let mut command = cargo::command(&["xtask"]);
    command.args(batch.line.split(' ')).envs(batch.variables.iter().cloned());
    command.env(crate::test::runner::REQUIRE_ALL, "1");
    if batch.takes_programs() {
        command.arg("--bin").arg(bin);
    }
    let result = process::run(&mut command).inspect_err(|error| eprintln!("xtask: {error}"));
    let verdict = if result.is_ok() { "passed" } else { "FAILED" };
    println!("batch {verdict} in {} s: {batch}", started.elapsed().as_secs());
    result.is_ok()
}

impl<'a> Options<'a> {
    fn parse(arguments: &[&'a str]) -> Option<Self> {
        let mut options = Self { first_round: 1, rounds: None, restart: false, bin: None };
        let number = |word: &str| word.parse::<NonZero<u32>>().ok().map(|number| u64::from(number.get()));
        let mut words = arguments.iter().copied();
        while let Some(flag) = words.next() {
            match flag {
                "--first-round" => options.first_round = number(words.next()?)?,
                "--rounds" => options.rounds = Some(number(words.next()?)?),
                "--restart" => options.restart = true,
                "--bin" => options.bin = Some(Path::new(words.next()?)),
                _ => return None,
            }
        }
        Some(options)
    }

    /// Whether to start a round after `done` others. It is expected to take as long as the last one.
    fn allows_another_round(&self, done: u64, elapsed: Duration, last_round: Duration) -> bool {
        match self.rounds {
            Some(rounds) => done < rounds,
            None => done < MAX_ROUNDS && elapsed + last_round <= TIME_LIMIT,
        }
    }
}

impl Progress {
    /// The recorded progress if it has the same inputs, and otherwise none.
    fn resume(recorded: Option<Self>, inputs: Hashes) -> Self {
        match recorded {
            Some(recorded) if recorded.inputs == inputs => recorded,
            _ => Self { inputs, passed: BTreeSet::new() },
        }
    }

    /// Runs each batch that has not passed, saves after each that does, and returns the commands of the others.
    fn complete(
        &mut self,
        batches: impl Iterator<Item = Batch>,
        mut passes: impl FnMut(&Batch) -> bool,
        save: impl Fn(&Self) -> Result<(), TaskError>,
    ) -> Result<Vec<String>, TaskError> {
        let mut failed = Vec::new();
        for batch in batches {
            let command = batch.to_string();
            if self.passed.contains(&command) || failed.contains(&command) {
                continue;
            }
            if passes(&batch) {
                self.passed.insert(command);
                save(self)?;
            } else {
                failed.push(command);
            }
        }
        Ok(failed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Plays the batches `a`, `b` and `c`, of which `b` fails, and returns those that ran.
    fn play(progress: &mut Progress) -> Vec<String> {
        let batches = ["a", "b", "c"].map(|line| Batch { variables: Vec::new(), line: line.to_owned() });
        let mut ran = Vec::new();
        let passes = |batch: &Batch| {
            ran.push(batch.line.clone());
            batch.line != "b"
        };
        assert_eq!(progress.complete(batches.into_iter(), passes, |_| Ok(())).unwrap(), ["cargo xtask b"]);
        ran
    }

    fn played_again_after_writing(file: &str) -> Vec<String> {
        let mut progress = Progress::default();
        assert_eq!(play(&mut progress), ["a", "b", "c"]);
        play(&mut Progress::resume(
            Some(progress),
            without_prose([(file.to_owned(), "new".to_owned())].into()),
        ))
    }

    #[test]
    fn a_second_run_repeats_only_what_did_not_pass() {
        assert_eq!(played_again_after_writing("README.md"), ["b"]);
    }

    #[test]
    fn changed_code_starts_again() {
        assert_eq!(played_again_after_writing("src/lib.rs"), ["a", "b", "c"]);
    }

    #[test]
    fn a_sweep_of_no_round_is_rejected() {
        assert_eq!(Options::parse(&["--rounds", "0"]), None);
        assert_eq!(Options::parse(&["--first-round", "0"]), None);
        assert_eq!(Options::parse(&["--rounds", "2"]).and_then(|options| options.rounds), Some(2));
    }

    #[test]
    fn a_round_that_would_pass_the_time_limit_starts_only_if_it_was_asked_for() {
        let hours = |count: u64| Duration::from_secs(count * 3600);
        let usual = Options::parse(&[]).unwrap();
        assert!(usual.allows_another_round(3, hours(3), hours(1)));
        assert!(!usual.allows_another_round(2, hours(3), hours(2)));
        assert!(!usual.allows_another_round(MAX_ROUNDS, hours(1), hours(0)));
        let three = Options::parse(&["--rounds", "3"]).unwrap();
        assert!(three.allows_another_round(2, hours(9), hours(5)));
        assert!(!three.allows_another_round(3, hours(0), hours(0)));
    }
}
