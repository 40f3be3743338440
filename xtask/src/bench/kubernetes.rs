//! Formwork beside OpenTofu with its Kubernetes provider: the same ConfigMaps in one cluster, each tool with its defaults.
//!
//! Goals: 3 for the apply and 10 for the plan.

use super::{Options, seconds};
use crate::TaskError;
use crate::k8s_project::{Project, file_error};
use formwork_rig::{Terraform, output_of};
use std::fmt::Write as _;
use std::process::Command;
use std::time::{Duration, Instant};

/// How many unchanged plans are timed. The median counts.
const PLANS: usize = 3;

const FORMA: &str = r#"for (i in IntSeq(0, COUNT - 1)) {
  new ConfigMap.ConfigMap {
    label = "config-\(i)"
    metadata { name = "config-\(i)"; namespace = "formwork" }
    data { ["number"] = "\(i)"; ["greeting"] = "hello" }
  }
}"#;

const CONFIGURATION: &str = r#"terraform {
  required_providers {
    kubernetes = { source = "registry.terraform.io/hashicorp/kubernetes" }
  }
}

provider "kubernetes" {
  config_path = "KUBECONFIG"
}

resource "kubernetes_config_map_v1" "config" {
  count = COUNT
  metadata {
    name      = "config-${count.index}"
    namespace = "tofu"
  }
  data = { number = count.index, greeting = "hello" }
}
"#;

/// Measures both tools, and prints a table.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let options = Options::parse(arguments, &["--objects"])?;
    let count: usize = options.number("--objects", 500)?;
    let terraform = Terraform::locate()?;
    let project = Project::new(options.bin, "release")?;
    project.declare(&["core/ConfigMap"], &FORMA.replace("COUNT", &count.to_string()))?;
    let directory = tempfile::tempdir().map_err(|source| file_error(&std::env::temp_dir(), source))?;
    let file = directory.path().join("main.tf");
    let kubeconfig = project.cluster.kubeconfig();
    let configuration = CONFIGURATION
        .replace("COUNT", &count.to_string())
        .replace("KUBECONFIG", &kubeconfig.to_string_lossy());
    std::fs::write(&file, configuration).map_err(|source| file_error(&file, source))?;
    let tofu = |line: &str| -> Result<Command, TaskError> {
        let mut command = terraform.tofu(directory.path())?;
        command.args(line.split(' '));
        Ok(command)
    };
    output_of(&mut tofu("init")?)?;

    // Each tool has a namespace of its own in the same cluster.
    let ours = measure(
        &project,
        "formwork",
        count,
        project.command("apply --yes"),
        project.command("plan --detailed-exitcode"),
    )?;
    let theirs =
        measure(&project, "tofu", count, tofu("apply -auto-approve")?, tofu("plan -detailed-exitcode")?)?;
    let mut report =
        format!("| {count} ConfigMaps | `formwork` | `tofu` | times as fast |\n|---|---|---|---|\n");
    for ((title, ours), theirs) in ["apply", "unchanged plan"].into_iter().zip(ours).zip(theirs) {
        let _ = writeln!(
            report,
            "| {title} | {} | {} | {:.1} |",
            seconds(ours),
            seconds(theirs),
            theirs.div_duration_f64(ours)
        );
    }
    options.publish("kubernetes", &report)
}

/// The times of a tool's apply and of its plan, which must find no change.
fn measure(
    project: &Project,
    namespace: &str,
    count: usize,
    mut apply: Command,
    mut plan: Command,
) -> Result<[Duration; 2], TaskError> {
    let timed = |command: &mut Command| {
        let began = Instant::now();
        output_of(command).map(|_| began.elapsed())
    };
    project.cluster.kubectl(&["create", "namespace", namespace])?;
    let applied = timed(&mut apply)?;
    // A time counts only if the apply created every object.
    let listed =
        project.cluster.kubectl(&["get", "configmaps", "--namespace", namespace, "--output=name"])?;
    let made = listed.lines().filter(|line| line.starts_with("configmap/config-")).count();
    if made != count {
        let stderr = format!("it created {made} of {count} ConfigMaps");
        return Err(TaskError::Failed { command: format!("{namespace} apply"), stderr });
    }
    let mut plans = (0..PLANS).map(|_| timed(&mut plan)).collect::<Result<Vec<_>, _>>()?;
    plans.sort_unstable();
    Ok([applied, plans[PLANS / 2]])
}
