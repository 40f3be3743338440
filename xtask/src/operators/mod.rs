//! `cargo xtask test --suite operators DIR`: four real operators, as Kubernetes sources, through their life cycle on an API server.
//!
//! `DIR` has a checkout of each release that [`sets::SETS`] names, such as `DIR/argo-cd/v3.2.0`. The objects must equal those
//! that Helm 3 or kubectl installs in a cluster of its own.

mod edits;
mod project;
mod sets;
mod site;

pub(crate) use edits::run as edit;

use crate::{TaskError, cargo};
use formwork_edits::kubernetes::objects;
use project::{APPLY, Project};
use sets::{Choice, Set};
use std::path::Path;
use std::time::Instant;

/// An upgrade's plan must be shorter than this.
const PLAN_LINES: usize = 500;

type Error = formwork_edits::Error;

/// Runs the life cycle of each set. Without `--bin` it builds the binary.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let [checkouts, flags @ ..] = arguments else { return Err(TaskError::Usage) };
    let mut choice = Choice::new(checkouts);
    let mut bin = None;
    for pair in flags.chunks(2) {
        match *pair {
            ["--bin", directory] => bin = Some(directory),
            [flag, value] => choice.take(flag, value).ok_or(TaskError::Usage)?,
            _ => return Err(TaskError::Usage),
        }
    }
    let formwork = cargo::formwork(bin, cargo::FAST)?;
    for set in choice.sets() {
        run_life_cycle(set, &choice, &formwork).map_err(|error| failed(set, &error))?;
    }
    Ok(())
}

/// Takes one operator through an install, an upgrade, drift and a destroy, comparing its objects at each step.
fn run_life_cycle(set: &Set, choice: &Choice<'_>, formwork: &Path) -> Result<(), Error> {
    let started = Instant::now();
    let passed = |step: &str| println!("{:>5} s  {}: {step}", started.elapsed().as_secs(), set.name);
    let references = choice.references(set)?;
    let [earlier, later] = set.releases;
    let tool = set.tool.name();
    let project = Project::new(set, choice, formwork)?;

    // Install the earlier release.
    let lines = project.declare(earlier, set.name, "")?;
    project.run(0, APPLY)?;
    let installed = project.expect(&references[0])?;
    passed(&format!(
        "{lines} lines of Pkl install {earlier}: {} objects, equal to {tool}'s",
        installed.len()
    ));
    project.run(0, "plan --detailed-exitcode")?;
    passed("an empty plan");

    // Upgrade. The plan must stay short enough to read, and exit code 10 says that it has changes.
    project.declare(later, set.name, "")?;
    let plan = project.run(10, "plan --detailed-exitcode")?;
    let lines = plan.lines().count();
    if lines >= PLAN_LINES {
        return Err(format!("{plan}\nThe upgrade's plan has {lines} lines.").into());
    }
    let said = project.run(0, APPLY)?;
    let upgraded = project.expect(&references[1])?;
    objects::expect_kept(&installed, &upgraded, &said)?;
    passed(&format!(
        "a plan of {lines} lines upgrades to {later}: {} objects, equal to {tool}'s",
        upgraded.len()
    ));
    project.run(0, "plan --detailed-exitcode")?;
    passed("an empty plan");

    // An edit by hand must show as drift, stop a plain apply (exit code 3), and be reverted by `--force`.
    let deployment = upgraded.keys().find(|key| key.kind == "Deployment").ok_or("there is no Deployment")?;
    project.edit_by_hand(deployment)?;
    let drift = project.run(10, "drift --detailed-exitcode")?;
    if !["1 changed", deployment.name.as_str(), project::BY_HAND].iter().all(|text| drift.contains(text)) {
        return Err(format!("{drift}\nThat is not the drift of {deployment} alone.").into());
    }
    project.run(3, APPLY)?;
    project.run(0, "apply --yes --force")?;
    project.expect(&references[1])?;
    passed(&format!("a hand edit of {deployment} is drift, and --force reverts it"));

    project.run(0, "destroy --yes")?;
    let left = project.expect(&set.staying(&references[1]))?;
    passed(&format!("destroy leaves only the {} objects that are marked to stay", left.len()));
    Ok(())
}

fn failed(set: &Set, error: &Error) -> TaskError {
    TaskError::Failed { command: set.name.to_owned(), stderr: error.to_string() }
}
