//! Times each command on a large forma (a Pkl file of resources) that declares local files, without a server.

use super::growth::Project;
use super::seconds;
use crate::TaskError;
use std::fmt::Write as _;
use std::path::Path;
use std::time::Instant;

/// Runs of each command. Each run of them all has a home of its own.
const RUNS: usize = 3;
const FILES: usize = 10_000;
/// The title and the arguments of each command, in the order in which they run.
const COMMANDS: [(&str, &str); 5] = [
    ("`eval`", "eval main.pkl"),
    ("`plan`, all new", "plan main.pkl"),
    ("`apply`", "apply main.pkl --yes"),
    ("`sync`", "sync"),
    ("`extract`", "extract extracted --query stack:files"),
];

/// Adds the table of the commands' times to a report.
pub(super) fn measure(report: &mut String, binary: &Path) -> Result<(), TaskError> {
    eprintln!("xtask: a forma of {FILES} files");
    let mut times = COMMANDS.map(|_| Vec::new());
    for _ in 0..RUNS {
        let project = Project::new(binary)?;
        project.declare(FILES, r#""file \(n)""#)?;
        for ((_, line), times) in COMMANDS.into_iter().zip(&mut times) {
            let started = Instant::now();
            project.run(&line.split(' ').collect::<Vec<_>>())?;
            times.push(started.elapsed());
        }
    }
    let _ = write!(report, "\n### A forma of {FILES} LOCAL files\n\n| command | median |\n|---|---|\n");
    for ((title, _), mut times) in COMMANDS.into_iter().zip(times) {
        times.sort_unstable();
        let _ = writeln!(report, "| {title} | {} |", seconds(times[RUNS / 2]));
    }
    Ok(())
}
