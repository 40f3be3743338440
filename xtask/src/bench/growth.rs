//! How the state database (the ledger) grows with small changes to a large stack, and what large values cost in memory
//! and on disk.
//!
//! Goals: a growth of under 5 MB.

use super::providers::peak_memory;
use super::{Options, home, run_in};
use crate::TaskError;
use crate::webapp::world::file_error;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

const APPLY: [&str; 3] = ["apply", "main.pkl", "--yes"];
const LARGE_FILES: usize = 40;

/// A project whose files are in its own home directory.
pub(super) struct Project<'a> {
    binary: &'a Path,
    pub(super) home: tempfile::TempDir,
}

impl<'a> Project<'a> {
    pub(super) fn new(binary: &'a Path) -> Result<Self, TaskError> {
        let project = Self { binary, home: home()? };
        project.run(&["project", "init", ".", "--include", "local"])?;
        Ok(project)
    }

    /// Runs a `formwork` command that must succeed.
    pub(super) fn run(&self, arguments: &[&str]) -> Result<(), TaskError> {
        run_in(self.binary, arguments, self.home.path(), self.home.path()).map(drop)
    }

    pub(super) fn write(&self, name: &str, text: &str) -> Result<(), TaskError> {
        let path = self.home.path().join(name);
        fs::write(&path, text).map_err(file_error(&path))
    }

    /// Declares `count` files, whose content is this expression of their number `n`.
    pub(super) fn declare(&self, count: usize, content: &str) -> Result<(), TaskError> {
        let forma = format!(
            r#"amends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {{
  new formae.Stack {{ label = "files" }}
  new formae.Target {{ label = "here"; config = new target.Config {{ root = read("env:HOME") }} }}
  for (n in IntSeq(1, {count})) {{ new fs.File {{ label = "f\(n)"; path = "f\(n)"; content = {content} }} }}
}}
"#
        );
        self.write("main.pkl", &forma)
    }

    /// The bytes of the ledger and its write-ahead log.
    fn ledger_bytes(&self) -> u64 {
        let data = self.home.path().join(".local/share/formwork");
        let size = |name| fs::metadata(data.join(name)).map_or(0, |file| file.len());
        size("formwork.db") + size("formwork.db-wal")
    }
}

/// Measures and prints the figures; `--write` puts them into the document.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--files", "--changes", "--kilobytes"])?;
    let files = options.number("--files", 10_000)?;
    let changes = options.number("--changes", 100)?;
    let kilobytes = options.number("--kilobytes", 1_000)?;
    let binary = options.formwork()?;
    let mut report = "| work | measure | result |\n|---|---|---|\n".to_owned();
    if files > 0 && changes > 0 {
        small_changes(&mut report, &binary, files, changes)?;
    }
    if kilobytes > 0 {
        large_values(&mut report, &binary, kilobytes)?;
    }
    options.publish("growth", &report)
}

/// Reports how much the database grows over many applies. Each changes one more file, and the changed files are spread
/// over the stack.
fn small_changes(report: &mut String, binary: &Path, files: usize, changes: usize) -> Result<(), TaskError> {
    eprintln!("xtask: {changes} changes of one of {files} files");
    let project = Project::new(binary)?;
    let apart = (files / changes).max(1);
    // Applies the stack with `changed` files in their new state, and returns the database's size.
    let apply = |changed: usize| {
        let last = changed * apart;
        project
            .declare(files, &format!(r#"if (n % {apart} == 0 && n <= {last}) "new \(n)" else "old \(n)""#))?;
        project.run(&APPLY).map(|()| project.ledger_bytes())
    };
    let created = apply(0)?;
    let changed = (1..=changes).try_fold(created, |_, changed| apply(changed))?;
    let _ = writeln!(report, "| create {files} files | database | {} |", megabytes(created));
    let grown = megabytes(changed.saturating_sub(created));
    let _ = writeln!(
        report,
        "| then {changes} applies that each change one | growth of the database | {grown} |"
    );
    Ok(())
}

/// Reports the peak memory and the database size for creating large files.
fn large_values(report: &mut String, binary: &Path, kilobytes: usize) -> Result<(), TaskError> {
    eprintln!("xtask: {LARGE_FILES} files of {kilobytes} kB");
    let project = Project::new(binary)?;
    for file in 1..=LARGE_FILES {
        // Each line has 100 bytes, and no two are the same.
        let line = |at| format!("{:099}\n", file * 1_000_000_007 + at);
        project.write(&format!("source{file}.txt"), &(0..kilobytes * 10).map(line).collect::<String>())?;
    }
    project.declare(LARGE_FILES, r#"read("source\(n).txt").text"#)?;
    let mut command = Command::new(binary);
    command.args(APPLY).current_dir(project.home.path()).env_clear().env("HOME", project.home.path());
    let [own, plugin] = peak_memory(command)?;
    // The figure counts only if the apply has created every file.
    for file in 1..=LARGE_FILES {
        let path = project.home.path().join(format!("f{file}"));
        fs::metadata(&path).map_err(file_error(&path))?;
    }
    let work = format!("create {LARGE_FILES} files of {kilobytes} kB");
    let _ =
        writeln!(report, "| {work} | peak memory of `formwork`, and of its plugin | {own} MB, {plugin} MB |");
    let _ = writeln!(report, "| {work} | database | {} |", megabytes(project.ledger_bytes()));
    Ok(())
}

fn megabytes(bytes: u64) -> String {
    format!("{}.{:02} MB", bytes / 1_000_000, bytes / 10_000 % 100)
}
