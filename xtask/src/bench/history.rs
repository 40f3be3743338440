//! How long `history` and `blame` take with many resources, and how that grows with ten times the operations.
//!
//! Goals: under a second at 1,000 operations, and at most twice that time at 10,000.

use super::growth::Project;
use super::{Options, millis};
use crate::TaskError;
use std::fmt::Write as _;
use std::time::{Duration, Instant};

const FILES: usize = 10_000;
const RUNS: usize = 5;
/// The large stack has only the oldest operation, so a search through all later ones would show.
const COMMANDS: [&str; 6] = [
    "history",
    "history files",
    "history --resource files/f5000",
    "history --resource counter/count",
    "blame files/f5000",
    "blame counter/count",
];

/// Applies the operations, and prints the median time of each command.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--operations"])?;
    let operations: usize = options.number("--operations", 1_000)?;
    let binary = options.formwork()?;
    let project = Project::new(&binary)?;
    project.declare(FILES, r#""file \(n)""#)?;
    project.run(&["apply", "main.pkl", "--yes"])?;
    let mut rows = COMMANDS.map(|command| format!("| `{command}` |"));
    let mut done = 1;
    // The same history grows to each total in turn, and each adds a column.
    for total in [operations, 10 * operations] {
        while done < total {
            count(&project, done)?;
            done += 1;
        }
        for (row, command) in rows.iter_mut().zip(COMMANDS) {
            let _ = write!(row, " {} |", millis(median(&project, command)?));
        }
    }
    let heading =
        format!("| command | {operations} operations | {} operations |\n|---|---|---|", 10 * operations);
    options.publish("history", &format!("{heading}\n{}\n", rows.join("\n")))
}

/// Adds one operation to the history, by applying a stack of one file with this number in it.
fn count(project: &Project<'_>, number: usize) -> Result<(), TaskError> {
    let forma = format!(
        r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {{
  new formae.Stack {{ label = "counter" }}
  new formae.Target {{ label = "here"; config = new target.Config {{ root = read("env:HOME") }} }}
  new fs.File {{ label = "count"; path = "count"; content = "{number}" }}
}}
"#
    );
    project.write("counter.pkl", &forma)?;
    project.run(&["apply", "counter.pkl", "--yes"])
}

/// The median time of a command.
fn median(project: &Project<'_>, command: &str) -> Result<Duration, TaskError> {
    let arguments: Vec<&str> = command.split(' ').collect();
    let once = |_| {
        let started = Instant::now();
        project.run(&arguments).map(|()| started.elapsed())
    };
    let mut times = (0..RUNS).map(once).collect::<Result<Vec<_>, _>>()?;
    times.sort_unstable();
    Ok(times[RUNS / 2])
}
