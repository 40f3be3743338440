//! SIGKILLs during applies that create, update, replace and delete Kubernetes objects. After each kill, the same command,
//! run once more with no flag, must succeed, leave the cluster as a run without a kill does, and then plan nothing.

use crate::TaskError;
use crate::k8s_project::Project;
use crate::process::kill_after_progress;
use serde_json::{Value, json};
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::io;
use std::process::Stdio;
use std::time::{Duration, Instant};

const FORMA: &str = include_str!("k8s_sweep.pkl");
const MODULES: [&str; 6] = [
    "apiextensions/CustomResourceDefinition",
    "apps/Deployment",
    "core/ConfigMap",
    "core/Namespace",
    "core/Secret",
    "custom/CustomResource",
];
const APPLY: &str = "apply --yes";
const VERSIONS: [&str; 2] = ["1", "2"];
/// An apply is killed after at most this many lines of progress; each prints more.
const MOST_LINES: u64 = 52;
/// A second run that takes this long has waited for a deadline.
const TOO_SLOW: Duration = Duration::from_secs(55);

/// Runs the sweep.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut kills = 30_u64;
    let mut seed = 1_u64;
    let mut bin = None;
    for pair in arguments.chunks(2) {
        match pair {
            ["--kills", number] => kills = number.parse().map_err(|_| TaskError::Usage)?,
            ["--seed", number] => seed = number.parse().map_err(|_| TaskError::Usage)?,
            ["--bin", directory] => bin = Some(*directory),
            _ => return Err(TaskError::Usage),
        }
    }
    let project = Project::new(bin, crate::cargo::FAST)?;
    // Record the contents of the cluster after each version, in a run without kills.
    let mut expected = Vec::new();
    for version in VERSIONS {
        declare(&project, "reference", version)?;
        project.run(APPLY)?;
        expected.push(contents(&project, "reference")?);
    }
    destroy(&project, "reference")?;
    let mut killed = 0;
    let mut slowest = Duration::ZERO;
    let mut round = 0;
    while killed < kills {
        round += 1;
        let name = format!("round{round}x");
        for (version, expected) in VERSIONS.iter().zip(&expected) {
            declare(&project, &name, version)?;
            // The moment of the kill depends only on the seed, the round and the version.
            let mut dice = DefaultHasher::new();
            (seed, round, version).hash(&mut dice);
            let lines = 1 + dice.finish() % MOST_LINES;
            let was_running = kill(&project, lines);
            killed += u64::from(
                was_running.map_err(|source| TaskError::Run { command: APPLY.to_owned(), source })?,
            );
            // Recover by running the same command again.
            let began = Instant::now();
            project.run(APPLY)?;
            let took = began.elapsed();
            let found = contents(&project, &name)?;
            if took > TOO_SLOW || found != *expected {
                return Err(failed(format!(
                    "the second run took {took:.1?} and left\n{found}\nin place of\n{expected}"
                )));
            }
            project.run("plan --detailed-exitcode")?;
            slowest = slowest.max(took);
            println!("{killed}: version {version} killed after {lines} lines, finished in {took:.1?}");
        }
        destroy(&project, &name)?;
    }
    println!("{killed} kills, no failure; the slowest second run took {slowest:.1?}");
    Ok(())
}

/// Writes a version of the Pkl file, with its objects in the namespace `name`.
fn declare(project: &Project, name: &str, version: &str) -> Result<(), TaskError> {
    project.declare(&MODULES, &FORMA.replace("NAME", name).replace("VERSION", version))
}

/// Kills an apply once it has printed so many lines of progress. Returns whether it was still running.
fn kill(project: &Project, lines: u64) -> io::Result<bool> {
    kill_after_progress(project.command(APPLY).stdout(Stdio::null()), lines)
}

/// The objects of a namespace, a line each, without the namespace's name and what differs between any two runs.
fn contents(project: &Project, name: &str) -> Result<String, TaskError> {
    let listed =
        project.cluster.get(name, &format!("configmaps,secrets,deployments,widgets.{name}.example.com"))?;
    let line = |object: &Value| {
        let metadata = &object["metadata"];
        json!([
            object["kind"],
            metadata["name"],
            metadata["deletionTimestamp"],
            object["type"],
            object["data"],
            object["spec"]
        ])
        .to_string()
    };
    let objects = listed["items"].as_array().into_iter().flatten();
    let lines: Vec<String> =
        objects.filter(|object| object["metadata"]["name"] != "kube-root-ca.crt").map(line).collect();
    if lines.is_empty() { Err(failed(format!("`{name}` is empty"))) } else { Ok(lines.join("\n")) }
}

/// Destroys the stack, and checks that its namespace and its custom resource definition are gone.
fn destroy(project: &Project, name: &str) -> Result<(), TaskError> {
    project.run("destroy --yes")?;
    let left = project.cluster.kubectl(&["get", "namespaces,customresourcedefinitions", "--output=name"])?;
    if left.contains(name) { Err(failed(format!("the destroy left\n{left}"))) } else { Ok(()) }
}

fn failed(stderr: String) -> TaskError {
    TaskError::Failed { command: "sweep kubernetes".to_owned(), stderr }
}
