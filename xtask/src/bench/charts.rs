//! An unchanged plan of Helm charts, beside one `helm template` of each: wall time, and the processor time of the whole
//! process tree.

use super::{Options, seconds};
use crate::TaskError;
use crate::k8s_project::{Project, file_error};
use formwork_rig::{Part, close_environment, output_of};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

/// How many runs are timed. The median counts. Keys take a random time to generate, so three would be too few.
const RUNS: usize = 7;
/// The unit of the times in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// No pod runs in the cluster, so nothing becomes ready and no hook would end.
const FORMA: &str = r#"new helm.Chart {
  label = "bench"
  namespace = "bench"
  createNamespace = true
  chart = CHART
  disableHooks = true
  rules { new { waitForReady = false } }
}"#;

/// Installs each chart into a cluster of its own, and prints a table.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse_with_operands(arguments, &[])?;
    if options.operands.is_empty() {
        return Err(TaskError::Usage);
    }
    let programs = Part::Helm(3).locate()?.join("bin");
    let mut report = "| chart | plan | its processor time | `helm template` | its processor time |\n|---|---|---|---|---|\n".to_owned();
    for argument in &options.operands {
        let chart = Path::new(argument);
        let chart = chart.canonicalize().map_err(|source| file_error(chart, source))?;
        let times = measure(&Project::new(options.bin, "release")?, &chart, &programs)?;
        let name = chart.file_name().unwrap_or_default().to_string_lossy();
        let _ = writeln!(report, "| {name} | {} |", times.map(seconds).join(" | "));
    }
    options.publish("chart", &report)
}

/// Installs a chart, and returns the wall and processor times of the plan, then those of `helm template`. `programs` is
/// the directory with `helm`.
fn measure(project: &Project, chart: &Path, programs: &Path) -> Result<[Duration; 4], TaskError> {
    let quoted = serde_json::Value::from(chart.to_string_lossy()).to_string();
    project.declare_with(&["@k8s/helm.pkl".to_owned()], &FORMA.replace("CHART", &quoted))?;
    output_of(project.command("apply --yes").env("PATH", programs))?;
    let plan = medians(project.command("plan --detailed-exitcode").env("PATH", programs))?;

    let mut helm = Command::new(programs.join("helm"));
    close_environment(&mut helm, project.cluster.directory());
    let template = medians(helm.args(["template", "--kube-version=v1.34.0", "bench"]).arg(chart))?;
    Ok([plan.wall, plan.processor, template.wall, template.processor])
}

struct Times {
    wall: Duration,
    processor: Duration,
}

/// Runs a command several times, and returns its median times.
fn medians(command: &mut Command) -> Result<Times, TaskError> {
    let mut wall = Vec::new();
    let mut processor = Vec::new();
    for _ in 0..RUNS {
        let before = time_of_children()?;
        let began = Instant::now();
        output_of(command)?;
        wall.push(began.elapsed());
        processor.push(time_of_children()?.saturating_sub(before));
    }
    wall.sort_unstable();
    processor.sort_unstable();
    Ok(Times { wall: wall[RUNS / 2], processor: processor[RUNS / 2] })
}

/// The processor time of this process's ended children and their descendants. The cluster's servers are still running,
/// so they are not counted.
fn time_of_children() -> Result<Duration, TaskError> {
    let path = Path::new("/proc/self/stat");
    let stat = std::fs::read_to_string(path).map_err(|source| file_error(path, source))?;
    // `cutime` and `cstime` are the fields 16 and 17. The second field is a name in parentheses, which may have spaces.
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    let ticks: u32 = fields.skip(13).take(2).filter_map(|field| field.parse::<u32>().ok()).sum();
    Ok(TICK * ticks)
}
