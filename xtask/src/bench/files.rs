//! Benchmarks the same files with Formwork's LOCAL plugin and with OpenTofu's `local` provider. The two take turns, so
//! both see the same load.
//!
//! Goals: the four ratios at least 12, 25, 25 and 25, and a growth of at most 12.

use super::providers::{Pair, file_count};
use super::{Options, seconds};
use crate::TaskError;
use crate::webapp::world::{expect, file_error};
use formwork_rig::{Terraform, close_environment};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

const RUNS: usize = 3;
/// How many times as many files the second, larger run of Formwork has.
const GROWTH: usize = 10;
pub(super) const FORMA: &str = r#"extends "@formae/forma.pkl"

import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"

class Properties { first: String = "a" }

properties: Properties

forma {
  new formae.Stack { label = "many" }
  new formae.Target { label = "here"; config = new target.Config { root = "ROOT" } }
  for (n in IntSeq(0, COUNT - 1)) {
    new fs.File { label = "f\(n)"; path = "f\(n).txt"; content = if (n == 0) properties.first else "file \(n)" }
  }
}
"#;
pub(super) const CONFIGURATION: &str = r#"terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}

variable "first" { default = "a" }

resource "local_file" "f" {
  count    = COUNT
  filename = "ROOT/f${count.index}.txt"
  content  = count.index == 0 ? var.first : "file ${count.index}"
}
"#;
/// Each piece of work, the arguments of both tools, and whether the files exist afterwards.
pub(super) const WORK: [(&str, &str, &str, bool); 4] = [
    ("create", "apply --yes", "apply -auto-approve", true),
    ("unchanged plan", "plan --detailed-exitcode", "plan -detailed-exitcode", true),
    ("apply of one change", "apply --yes -p first=b", "apply -auto-approve -var first=b", true),
    ("destroy", "destroy --yes", "destroy -auto-approve", false),
];

/// A new home with one tool's project, whose files go into `root`.
pub(super) struct Site(tempfile::TempDir);

impl Site {
    /// Writes `source`, with its placeholders filled in, to `file` in a new home.
    pub(super) fn new(file: &str, source: &str, count: usize) -> Result<Self, TaskError> {
        let site = Self(tempfile::tempdir().map_err(file_error(&std::env::temp_dir()))?);
        let root = site.0.path().join("root");
        let path = site.0.path().join(file);
        let source = source.replace("COUNT", &count.to_string()).replace("ROOT", &root.to_string_lossy());
        std::fs::create_dir(&root).and_then(|()| std::fs::write(&path, source)).map_err(file_error(&path))?;
        Ok(site)
    }

    fn of_formwork(binary: &Path, count: usize) -> Result<Self, TaskError> {
        let site = Self::new("main.pkl", FORMA, count)?;
        expect(0, &mut site.formwork(binary, "init"))?;
        Ok(site)
    }

    /// A `formwork` command with the arguments in `line`.
    pub(super) fn formwork(&self, binary: &Path, line: &str) -> Command {
        let mut command = Command::new(binary);
        close_environment(&mut command, self.0.path()).current_dir(self.0.path()).args(line.split(' '));
        command
    }

    /// A `tofu` command with the arguments in `line`.
    pub(super) fn tofu(&self, terraform: &Terraform, line: &str) -> Result<Command, TaskError> {
        let mut command = terraform.tofu(self.0.path())?;
        command.args(line.split(' '));
        Ok(command)
    }

    /// Checks the number of files that the command `after` has left.
    pub(super) fn expect_files(&self, after: &str, expected: usize) -> Result<(), TaskError> {
        let root = self.0.path().join("root");
        let entries = std::fs::read_dir(&root).map_err(file_error(&root))?.flatten();
        let found = entries
            .filter(|entry| entry.path().extension().is_some_and(|extension| extension == "txt"))
            .count();
        if found == expected {
            return Ok(());
        }
        Err(TaskError::Failed {
            command: after.to_owned(),
            stderr: format!("it left {found} files, not {expected}"),
        })
    }
}

/// Measures and prints the figures; `--write` puts them into the document.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--files"])?;
    let count = file_count(&options)?;
    let binary = options.formwork()?;
    let terraform = Terraform::locate()?;
    let mut pairs = WORK.map(|_| Pair::default());
    let mut larger = WORK.map(|_| Vec::new());
    for run in 1..=RUNS {
        eprintln!("xtask: run {run} of {RUNS}");
        let ours = Site::of_formwork(&binary, count)?;
        let theirs = Site::new("main.tf", CONFIGURATION, count)?;
        expect(0, &mut theirs.tofu(&terraform, "init")?)?;
        for (pair, (title, our_line, their_line, exist)) in pairs.iter_mut().zip(WORK) {
            pair.run([ours.formwork(&binary, our_line), theirs.tofu(&terraform, their_line)?])?;
            [&ours, &theirs]
                .into_iter()
                .try_for_each(|tool| tool.expect_files(title, count * usize::from(exist)))?;
        }
        // Formwork alone then runs with more files, to show how its time grows.
        let large = Site::of_formwork(&binary, count * GROWTH)?;
        for (times, (title, line, _, exist)) in larger.iter_mut().zip(WORK) {
            times.push(expect(0, &mut large.formwork(&binary, line))?.took);
            large.expect_files(title, count * GROWTH * usize::from(exist))?;
        }
    }
    let mut report = format!(
        "| {count} files | `formwork` | `tofu` | times as fast | `formwork`, {} files | growth |\n|---|---|---|---|---|---|\n",
        count * GROWTH
    );
    for ((pair, mut times), (title, ..)) in pairs.into_iter().zip(larger).zip(WORK) {
        times.sort_unstable();
        let [ours, theirs] = pair.medians();
        let large = times[RUNS / 2];
        let ratio = theirs.div_duration_f64(ours);
        let growth = large.div_duration_f64(ours);
        let [ours, theirs, large] = [ours, theirs, large].map(seconds);
        let _ = writeln!(report, "| {title} | {ours} | {theirs} | {ratio:.1} | {large} | {growth:.1} |");
    }
    options.publish("file", &report)
}
