//! An empty plan of five of terraform-aws-modules against the emulator, beside OpenTofu with the same calls in one root.
//!
//! Goals: at most 1.25 times OpenTofu's wall time, and 1.5 times its memory.

use super::process_tree::cost_of;
use super::providers::Pair;
use super::{Options, home, seconds};
use crate::TaskError;
use crate::import_examples::link_providers;
use crate::webapp::world::{expect, file_error};
use formwork_rig::{Moto, Project, Terraform};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const FORMA: &str = include_str!("main.pkl");
const CONFIGURATION: &str = include_str!("main.tf");
const RUNS: usize = 3;
/// The modules, below the directory of checkouts.
const SOURCES: [&str; 5] = [
    "terraform-aws-vpc",
    "terraform-aws-security-group",
    "terraform-aws-s3-bucket",
    "terraform-aws-iam//modules/iam-role",
    "terraform-aws-sqs",
];

/// OpenTofu's root module, with an account of its own.
struct Root<'a> {
    terraform: &'a Terraform,
    moto: Moto,
    directory: tempfile::TempDir,
}

/// Measures the modules that are checked out in a directory.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse_with_operands(arguments, &[])?;
    let [checkouts] = options.operands[..] else { return Err(TaskError::Usage) };
    let checkouts = Path::new(checkouts).canonicalize().map_err(file_error(Path::new(checkouts)))?;
    let terraform = Terraform::locate()?;
    let moto = Moto::start()?;
    let mut variables = moto.variables().to_vec();
    variables.push(("FORMWORK_TERRAFORM", terraform.program().display().to_string()));
    let project = Project::new(&options.formwork()?, &[], &variables)?;
    let root = Root { terraform: &terraform, moto: Moto::start()?, directory: home()? };
    eprintln!("xtask: applying the modules twice");
    std::thread::scope(|scope| {
        let tofu = scope.spawn(|| root.apply(&checkouts));
        let applied = apply_forma(&project, &terraform, &checkouts);
        applied.and(tofu.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;

    let our_plan = || project.command("plan --detailed-exitcode");
    let their_plan = || root.tofu("plan -detailed-exitcode");
    let mut plans = Pair::default();
    for run in 1..=RUNS {
        eprintln!("xtask: run {run} of {RUNS}");
        plans.run([our_plan(), their_plan()?])?;
    }
    let [our_time, their_time] = plans.medians();
    // Sampling processes takes processor time, so it has runs of its own, apart from those for the wall time.
    let ours = cost_of(our_plan())?;
    let theirs = cost_of(their_plan()?)?;
    let report = [
        "| empty plan of five modules | `formwork` | `tofu` | ratio |\n|---|---|---|---|\n".to_owned(),
        time_row("wall time", our_time, their_time),
        time_row("processor time", ours.processor, theirs.processor),
        memory_row("peak memory (RSS)", ours.resident, theirs.resident),
        memory_row("the same, with shared pages counted once (PSS)", ours.proportional, theirs.proportional),
        format!("| provider starts | {} | {} | |\n", ours.provider_starts, theirs.provider_starts),
    ];
    options.publish("module", &report.concat())
}

/// Installs the modules in the Formwork project, and applies the Pkl file that calls them.
fn apply_forma(project: &Project, terraform: &Terraform, checkouts: &Path) -> Result<(), TaskError> {
    for source in SOURCES {
        expect(
            0,
            project.command("module add --mirror").arg(terraform.mirror()).arg(checkouts.join(source)),
        )?;
    }
    project.declare(FORMA)?;
    expect(0, &mut project.command("apply --yes")).map(drop)
}

impl Root<'_> {
    /// Writes the root module, links the checkouts and the provider, and applies it.
    fn apply(&self, checkouts: &Path) -> Result<(), TaskError> {
        let file = self.directory.path().join("main.tf");
        std::fs::write(&file, CONFIGURATION).map_err(file_error(&file))?;
        let link = self.directory.path().join("modules");
        std::os::unix::fs::symlink(checkouts, &link).map_err(file_error(&link))?;
        let mirror = self.directory.path().join("mirror");
        link_providers(self.terraform, &["aws"], &mirror)?;
        expect(0, self.tofu("init")?.arg("-plugin-dir").arg(&mirror))?;
        expect(0, &mut self.tofu("apply -auto-approve")?).map(drop)
    }

    /// A `tofu` command that uses this root's emulator.
    fn tofu(&self, line: &str) -> Result<Command, TaskError> {
        let mut command = self.terraform.tofu(self.directory.path())?;
        command.envs(self.moto.variables()).args(line.split(' ')).arg("-no-color");
        Ok(command)
    }
}

fn time_row(title: &str, ours: Duration, theirs: Duration) -> String {
    format!("| {title} | {} | {} | {:.2} |\n", seconds(ours), seconds(theirs), ours.div_duration_f64(theirs))
}

#[expect(clippy::cast_precision_loss, reason = "there are thousands of megabytes")]
fn memory_row(title: &str, ours: u64, theirs: u64) -> String {
    format!("| {title} | {ours} MB | {theirs} MB | {:.2} |\n", ours as f64 / theirs as f64)
}
