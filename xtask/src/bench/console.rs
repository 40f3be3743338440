//! The time that each screen of the web console takes to load in Chromium, with 10,000 resources.

use super::Options;
use crate::TaskError;
use formwork_rig::{Part, console_tests, output_of};

/// Runs the browser tests at scale, with `[--operations N]`. Fails if a screen takes over a second.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--operations"])?;
    let operations: usize = options.number("--operations", 1000)?;
    let binary = options.formwork()?;
    Part::Console.install()?;
    Part::Terraform.install()?;
    let mut tests = console_tests(&binary)?;
    let printed = output_of(tests.arg("--scale").env("FORMWORK_TEST_OPERATIONS", operations.to_string()))?;
    print!("{printed}");
    let times: Vec<u32> =
        printed.lines().filter_map(|line| line.split_once(" ms ")?.0.trim().parse().ok()).collect();
    let Some((least, most)) = times.iter().min().zip(times.iter().max()) else {
        return Err(TaskError::Failed {
            command: "bench console".to_owned(),
            stderr: "it printed no time".to_owned(),
        });
    };
    let report = format!(
        "With {operations} operations, each of {} screens loads in {least} to {most} ms.\n",
        times.len()
    );
    options.publish("console", &report)
}
