//! Runs OpenTofu in a directory of its own.

use crate::Error;
use crate::backend::Variables;
use formwork_rig::Terraform;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Output;

/// Two resources with one object race in an apply, which may fail or lose it. A user would apply again.
const MOST_APPLIES: usize = 4;
const PLAN: &str = "saved.plan";
const SETTINGS: &str = "overrides.tfrc";

pub(super) struct Tofu {
    terraform: Terraform,
    directory: tempfile::TempDir,

    pub(super) variables: Variables,
    /// The addresses that a plan, or the first of several applies, must replace.
    pub(super) replaced: Vec<String>,
}

/// The result of a plan or an apply.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) errors: Vec<String>,
    /// The planned changes, as its messages.
    pub(super) changes: Vec<String>,
    /// The addresses that it deletes or replaces.
    pub(super) destroyed: BTreeSet<String>,
    /// The addresses whose objects have changed outside.
    drifted: Vec<String>,
    /// The output of `show -json` for its plan, if that was asked for.
    pub(super) shown: String,
}

impl Outcome {
    pub(super) fn is_stopped_by_protection(&self) -> bool {
        self.errors.iter().any(|error| error.contains("cannot be destroyed"))
    }
}

impl Tofu {
    pub(super) fn new(providers: impl Iterator<Item = &'static str>) -> Result<Self, Error> {
        let terraform = Terraform::locate()?;
        let directory = tempfile::tempdir()?;
        // Each command computes the checksums of installed providers, which takes a second for AWS, but not of these.
        let mut overrides = Vec::new();
        for name in providers {
            let mut path = terraform.provider(name)?;
            path.pop();
            overrides.push(format!(r#""registry.terraform.io/hashicorp/{name}" = "{}""#, path.display()));
        }
        let installation = format!("dev_overrides {{\n{}\n}}", overrides.join("\n"));
        let settings = format!("disable_checkpoint = true\nprovider_installation {{\n{installation}\n}}\n");
        std::fs::write(directory.path().join(SETTINGS), settings)?;
        Ok(Self { terraform, directory, variables: Variables::new(), replaced: Vec::new() })
    }

    /// The directory of its source and its state.
    pub(super) fn directory(&self) -> &Path {
        self.directory.path()
    }

    pub(super) fn declare(&self, hcl: &str) -> Result<(), Error> {
        Ok(std::fs::write(self.directory.path().join("main.tf"), hcl)?)
    }

    pub(super) fn plan(&self) -> Result<Outcome, Error> {
        self.run_replacing(&["plan"])
    }

    /// Runs a command with `-refresh-only`, and returns the addresses whose objects have changed.
    pub(super) fn refresh(&self, arguments: &[&str]) -> Result<Vec<String>, Error> {
        let Outcome { errors, drifted, .. } = self.run(arguments)?;
        if errors.is_empty() { Ok(drifted) } else { Err(format!("tofu failed: {errors:?}").into()) }
    }

    /// Applies once or, if objects may have changed hands or been lost with another, until nothing is left to do. Returns the first outcome.
    pub(super) fn apply(&self, may_race: impl Fn(&Outcome) -> bool) -> Result<Outcome, Error> {
        self.converge(self.run_replacing(&["apply", "-auto-approve"])?, may_race)
    }

    /// Like [`apply`](Self::apply), with the values of the first plan.
    pub(super) fn show_and_apply(&self, may_race: impl Fn(&Outcome) -> bool) -> Result<Outcome, Error> {
        let mut first = self.run_replacing(&["plan", "-out", PLAN])?;
        if first.errors.is_empty() {
            let shown = self.output(&["show", PLAN])?;
            if !shown.status.success() {
                return Err(format!("tofu failed: {}", String::from_utf8_lossy(&shown.stderr)).into());
            }
            first.shown = String::from_utf8(shown.stdout)?;
            first.errors = self.run(&["apply", PLAN])?.errors;
        }
        self.converge(first, may_race)
    }

    fn converge(&self, first: Outcome, may_race: impl Fn(&Outcome) -> bool) -> Result<Outcome, Error> {
        if first.is_stopped_by_protection() || (first.errors.is_empty() && !may_race(&first)) {
            return Ok(first);
        }
        for _ in 1..MOST_APPLIES {
            let next = self.run(&["apply", "-auto-approve"])?;
            if next.errors.is_empty() && next.destroyed.is_empty() {
                return Ok(Outcome { errors: Vec::new(), ..first });
            }
        }
        Ok(Outcome { errors: [first.errors, vec!["it did not converge".to_owned()]].concat(), ..first })
    }

    fn output(&self, arguments: &[&str]) -> Result<Output, Error> {
        let mut command = self.terraform.tofu(self.directory.path())?;
        command.env("TF_CLI_CONFIG_FILE", self.directory.path().join(SETTINGS));
        // Flags must come before the name of a plan file.
        let (verb, rest) = arguments.split_at(1);
        Ok(command.args(verb).arg("-json").args(rest).envs(self.variables.iter().cloned()).output()?)
    }

    fn run_replacing(&self, arguments: &[&str]) -> Result<Outcome, Error> {
        let mut arguments = arguments.to_vec();
        arguments.extend(self.replaced.iter().flat_map(|address| ["-replace", address]));
        self.run(&arguments)
    }

    fn run(&self, arguments: &[&str]) -> Result<Outcome, Error> {
        let output = self.output(arguments)?;
        let mut outcome = Outcome::default();
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let event: Value = serde_json::from_str(line)?;
            let message = event["@message"].as_str().unwrap_or_default().to_owned();
            if event["@level"] == "error" {
                outcome.errors.push(message);
            } else if event["type"] == "resource_drift" {
                outcome.drifted.extend(event["change"]["resource"]["addr"].as_str().map(str::to_owned));
            } else if event["type"] == "planned_change" {
                outcome.changes.push(message);
                let change = &event["change"];
                if matches!(change["action"].as_str(), Some("delete" | "replace")) {
                    let resource = change.get("previous_resource").unwrap_or(&change["resource"]);
                    outcome.destroyed.extend(resource["addr"].as_str().map(str::to_owned));
                }
            }
        }
        if !output.status.success() && outcome.errors.is_empty() {
            return Err(format!("tofu failed: {}", String::from_utf8_lossy(&output.stderr)).into());
        }
        Ok(outcome)
    }
}
