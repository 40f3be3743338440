//! Benchmarks Terraform providers through Formwork's bridge (the plugin that runs them), against OpenTofu with the same
//! providers. The two take turns, so both see the same load.
//!
//! Goals: 3.3 for the web application, 4.5 and 3.5 for the files, 200 MB, and 10 % for an unused provider.

use super::{Options, millis, seconds};
use crate::TaskError;
use crate::process::Process;
use crate::webapp::world::{World, expect};
use std::fmt::Write as _;
use std::process::Command;
use std::time::Duration;

const RUNS: usize = 3;
const RUNS_OF_SHORT_COMMANDS: usize = 15;
const FILES_PKL: &str = r#"amends "@formae/forma.pkl"

import "@formae/ext/paths.pkl"
import "@formae/formae.pkl"
import "@tflocal/file/file.pkl"
import "@tflocal/tflocal.pkl"

forma {
  new formae.Stack { label = "files" }
  new formae.Target {
    label = "files"
    config = new tflocal.Config { workingDirectory = paths.directoryOf(read("main.pkl")) }
  }
  for (n in IntSeq(0, COUNT - 1)) {
    new file.File { label = "f\(n)"; filename = "pkl/\(n).txt"; content = "file \(n)" }
  }
}
"#;
const FILES_HCL: &str = r#"terraform {
  required_providers {
    local = { source = "registry.terraform.io/hashicorp/local" }
  }
}

resource "local_file" "f" {
  count    = COUNT
  filename = "hcl/${count.index}.txt"
  content  = "file ${count.index}"
}
"#;

/// The times of one piece of work in two ways.
#[derive(Default)]
pub(super) struct Pair([Vec<Duration>; 2]);

impl Pair {
    /// Runs each of the two commands once, and records their times.
    pub(super) fn run(&mut self, commands: [Command; 2]) -> Result<(), TaskError> {
        commands.into_iter().enumerate().try_for_each(|(way, command)| self.run_one(way, command))
    }

    /// Runs the command of the first or the second way, and records its time.
    pub(super) fn run_one(&mut self, way: usize, mut command: Command) -> Result<(), TaskError> {
        self.0[way].push(expect(0, &mut command)?.took);
        Ok(())
    }

    pub(super) fn medians(self) -> [Duration; 2] {
        self.0.map(|mut times| {
            times.sort_unstable();
            times[times.len() / 2]
        })
    }

    /// A table row with both medians and their ratio.
    fn row(self, title: &str) -> String {
        let [ours, theirs] = self.medians();
        format!(
            "| {title} | {} | {} | {:.1} |\n",
            seconds(ours),
            seconds(theirs),
            theirs.div_duration_f64(ours)
        )
    }
}

/// The value of `--files`.
pub(super) fn file_count(options: &Options<'_>) -> Result<usize, TaskError> {
    match options.number("--files", 1000)? {
        0 => Err(TaskError::Usage),
        count => Ok(count),
    }
}

/// Measures and prints the figures; `--write` puts them into the document.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--files"])?;
    let count = file_count(&options)?;
    let binary = options.formwork()?;
    // Each tool has an account of its own, since the application's names are fixed.
    let ours = World::new(&binary)?;
    let theirs = World::new(&binary)?;
    eprintln!("xtask: creating the web application twice");
    std::thread::scope(|scope| {
        let hcl = scope.spawn(|| theirs.apply_hcl());
        ours.apply_forma().and(hcl.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;
    let mut plans = Pair::default();
    for _ in 0..RUNS {
        let tofu = theirs.tofu("shop/terraform", "plan -detailed-exitcode")?;
        plans.run([ours.formwork("shop", "plan --detailed-exitcode"), tofu])?;
    }
    let mut report = "| work | `formwork` | `tofu` | times as fast |\n|---|---|---|---|\n".to_owned();
    report += &plans.row("unchanged plan of the web application");
    let [own, bridges] = peak_memory(ours.formwork("shop", "plan"))?;
    // Only the first home has the AWS provider installed for Formwork.
    let unused = unused_provider(&ours, &theirs)?;
    report += &files(&theirs, count)?;
    let _ = write!(
        report,
        "\n{unused}\nWhile it plans the web application, `formwork` peaks at {own} MB of resident memory, and its bridge \
         processes at {bridges} MB together. The providers are not counted.\n"
    );
    options.publish("provider", &report)
}

/// Creates, plans and destroys many `local_file`s.
fn files(world: &World, count: usize) -> Result<String, TaskError> {
    eprintln!("xtask: {count} files");
    world.write("files/main.pkl", &FILES_PKL.replace("COUNT", &count.to_string()))?;
    world.write("files/main.tf", &FILES_HCL.replace("COUNT", &count.to_string()))?;
    world.add_provider("local")?;
    expect(0, &mut world.formwork("files", "init --include tflocal"))?;
    expect(0, &mut world.tofu("files", "init")?)?;
    let both =
        |ours, theirs| Ok::<_, TaskError>([world.formwork("files", ours), world.tofu("files", theirs)?]);
    let mut applies = Pair::default();
    let mut plans = Pair::default();
    for _ in 0..RUNS {
        applies.run(both("apply --yes", "apply -auto-approve")?)?;
        // This fails unless the apply wrote the last file.
        world.read(&format!("files/pkl/{}.txt", count - 1))?;
        plans.run(both("plan --detailed-exitcode", "plan -detailed-exitcode")?)?;
        // The destroy only resets the run, so its times are dropped.
        Pair::default().run(both("destroy --yes", "destroy -auto-approve")?)?;
    }
    Ok(plans.row(&format!("unchanged plan of {count} `local_file`s"))
        + &applies.row(&format!("apply of {count} new `local_file`s")))
}

/// Plans a new project, which uses only LOCAL, in a home that has the AWS provider and in one that has none.
fn unused_provider(with: &World, without: &World) -> Result<String, TaskError> {
    eprintln!("xtask: a provider that is not used");
    for world in [with, without] {
        expect(0, &mut world.formwork("", "init hello"))?;
        expect(0, &mut world.formwork("hello", "apply --yes"))?;
    }
    let mut plans = Pair::default();
    for _ in 0..RUNS_OF_SHORT_COMMANDS {
        plans.run([with, without].map(|world| world.formwork("hello", "plan")))?;
    }
    let [with, without] = plans.medians();
    let percent = (with.div_duration_f64(without) - 1.0) * 100.0;
    Ok(format!(
        "A plan that uses no provider takes {} with the AWS provider installed, and {} without ({percent:+.0} %).\n",
        millis(with),
        millis(without)
    ))
}

/// The peak resident memory of a command and the sum of its children's, in MB. Linux reports it while they run.
pub(super) fn peak_memory(mut command: Command) -> Result<[u64; 2], TaskError> {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    let shown = words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    let failed = |source| TaskError::Run { command: shown.clone(), source };
    let mut child = Process::start_quietly(&mut command).map_err(failed)?;
    let pid = child.id().to_string();
    let mut peaks = std::collections::BTreeMap::new();
    while child.is_running().map_err(failed)? {
        // `VmHWM` is a high-water mark, so the last sample of each process counts.
        let threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        let children: String = threads
            .filter_map(|thread| std::fs::read_to_string(thread.path().join("children")).ok())
            .collect();
        for process in children.split_whitespace().chain([pid.as_str()]) {
            let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
            let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
            let kilobytes = line.and_then(|line| line.trim_end_matches("kB").trim().parse::<u64>().ok());
            peaks.extend(kilobytes.map(|kilobytes| (process.to_owned(), kilobytes * 1024 / 1_000_000)));
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    let status = child.wait().map_err(failed)?;
    if !status.success() {
        return Err(TaskError::Failed { command: shown, stderr: status.to_string() });
    }
    let own =
        peaks.remove(&pid).ok_or_else(|| failed(std::io::Error::other("/proc has no memory figures")))?;
    Ok([own, peaks.into_values().sum()])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_command_has_no_memory_figures() {
        let mut command = Command::new("sh");
        command.args(["-c", "exit 3"]);
        let error = peak_memory(command).err().map(|error| error.to_string());
        assert_eq!(error.as_deref(), Some("`sh -c exit 3` failed: exit status: 3"));
    }
}
