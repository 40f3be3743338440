//! Plays one sequence with OpenTofu and then with Formwork, and compares the servers' listings after each step.

use super::config::{Stack, Target};
use super::pair::{Pair, is_on};
use super::sequence::{Command, Step, generate};
use super::{Provider, hcl, pkl};
use crate::Error;
use crate::model::SECRET;
use crate::play::differing_parts;
use crate::project::Project;
use crate::versus::Report;
use crate::versus::judge::{self, Effect, Listing};
use crate::versus::tofu::{Outcome, Tofu};
use formwork_rig::Terraform;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs;

/// Plays a seed's sequence on empty servers, until it ends or has a fault.
pub(super) fn play(
    provider: Provider,
    seed: u64,
    project: &Project<'_>,
    pair: &mut Pair,
) -> Result<Report, Error> {
    project.reset()?;
    let mut player = Player {
        provider: provider.name(),
        project,
        pair,
        modules: BTreeMap::new(),
        formae: BTreeMap::new(),
        listing: Listing::new(),
        report: Report { seed, provider: Some(provider), ..Report::default() },
    };
    let steps = generate(provider, seed);
    player.sequence(&steps).map_err(|error| format!("{}\nThe test itself failed: {error}", player.report))?;
    Ok(player.report)
}

/// OpenTofu's result of a step.
struct Precedent {
    /// `None` if it need not run: a plan changes nothing, and a destroy leaves nothing.
    outcome: Option<Outcome>,
    before: Listing,
    after: Listing,
}

struct Player<'a> {
    provider: &'static str,
    project: &'a Project<'a>,
    pair: &'a mut Pair,
    /// Each stack's root module.
    modules: BTreeMap<&'static str, Tofu>,
    /// The text of each stack's forma.
    formae: BTreeMap<&'static str, String>,
    /// The objects of both servers at the last look.
    listing: Listing,
    report: Report,
}

impl Player<'_> {
    fn sequence(&mut self, steps: &[Step]) -> Result<(), Error> {
        let mut precedents = Vec::new();
        for step in steps {
            precedents.push(self.precedent(step)?);
        }
        self.modules.clear();
        self.pair.wipe()?;
        self.look()?;
        if precedents[0].after.is_empty() || !self.listing.is_empty() {
            return Err(
                format!("OpenTofu created nothing, or the servers kept {:?}", self.listing.keys()).into()
            );
        }
        for (step, precedent) in steps.iter().zip(&precedents) {
            self.compare(step, precedent)?;
            if !self.report.faults.is_empty() {
                break;
            }
        }
        Ok(())
    }

    fn precedent(&mut self, step: &Step) -> Result<Precedent, Error> {
        let before = self.listing.clone();
        let mut outcome = None;
        match step.command {
            Command::Apply | Command::Import => {
                outcome = Some(self.tofu_apply(step)?);
                self.look()?;
            }
            Command::Plan => {}
            Command::Destroy => {
                self.listing.retain(|name, _| !step.stack.stages.iter().any(|stage| is_on(*stage, name)));
            }
        }
        Ok(Precedent { outcome, before, after: self.listing.clone() })
    }

    /// Lists the objects again, and returns the listing before.
    fn look(&mut self) -> Result<Listing, Error> {
        Ok(std::mem::replace(&mut self.listing, self.pair.list()?))
    }

    fn compare(&mut self, step: &Step, precedent: &Precedent) -> Result<(), Error> {
        let Step { command, stack, edits } = step;
        self.report.story.push(format!(
            "--- stack {}, with the variables of {}",
            stack.name,
            stack.in_variables.name()
        ));
        self.report.story.extend(edits.iter().map(|edit| format!("edit: {edit}")));
        if let Some(outcome) = &precedent.outcome {
            self.report.tell_of_tofu("apply", outcome);
        }
        self.declare(stack)?;
        let mut theirs = Effect { before: &precedent.before, after: &precedent.after };
        match command {
            Command::Apply => {
                let mut words = vec![format!("apply {}.pkl --yes", stack.name)];
                words.extend(stack.replaced_by_flag().iter().map(|address| format!("--replace {address}")));
                self.formwork(stack, &words.join(" "))?;
            }
            Command::Destroy => self.formwork(stack, &format!("destroy {}.pkl --yes", stack.name))?,
            Command::Plan => self.formwork(stack, &format!("plan {}.pkl --detailed-exitcode", stack.name))?,
            Command::Import => {
                self.tofu_apply(step)?;
                self.look()?;
                self.import(stack)?;
                // Every object exists before the import, and must stay.
                theirs.before = theirs.after;
            }
        }
        if matches!(command, Command::Apply | Command::Import) && self.report.faults.is_empty() {
            self.formwork(stack, &format!("drift --file {}.pkl --detailed-exitcode", stack.name))?;
        }
        let before = self.look()?;
        if self.report.faults.is_empty() {
            let ours = Effect { before: &before, after: &self.listing };
            self.report.faults.extend(judge::losses(theirs, ours));
            self.report.faults.extend(judge::differences(theirs, ours, &[]));
            self.report.compared += usize::from(*command != Command::Plan);
        }
        Ok(())
    }

    fn import(&mut self, stack: &Stack) -> Result<(), Error> {
        // Every import runs in the environment `prod`, and refuses to overwrite another stack's values there.
        for generated in ["main.pkl", "environments/prod.json"].map(|name| self.project.file(name)) {
            if generated.exists() {
                fs::remove_file(&generated)?;
            }
        }
        let module = self.modules[stack.name].directory().display();
        let mirror = Terraform::locate()?.mirror_with(self.provider)?;
        let line = format!(
            "import terraform {module}/terraform.tfstate --source {module} --stack {} --out . --mirror {} --yes",
            stack.name,
            mirror.display()
        );
        self.formwork(stack, &line)?;
        if self.report.faults.is_empty() {
            self.formwork(stack, "apply main.pkl --yes")?;
            // The stack's own file takes its place. A second file may delete nothing.
            fs::remove_file(self.project.file("main.pkl"))?;
        }
        Ok(())
    }

    /// Writes a stack's forma, and adds its changes to the story.
    fn declare(&mut self, stack: &Stack) -> Result<(), Error> {
        let forma = pkl::render(self.provider, stack, &self.targets(stack));
        fs::write(self.project.file(&format!("{}.pkl", stack.name)), &forma)?;
        let last = self.formae.entry(stack.name).or_default();
        self.report.story.extend(differing_parts(last, &forma, "\n"));
        *last = forma;
        Ok(())
    }

    fn targets(&self, stack: &Stack) -> Vec<Target> {
        let target = |&stage| {
            let settings =
                if stack.has_settings(stage) { self.pair.server(stage).settings() } else { Vec::new() };
            Target { stage, settings }
        };
        stack.stages.iter().map(target).collect()
    }

    /// Runs a command. OpenTofu has made every edit, so any refusal is a fault.
    fn formwork(&mut self, stack: &Stack, line: &str) -> Result<(), Error> {
        let mut variables = self.pair.server(stack.in_variables).variables();
        variables.push(("FORMWORK_VAR_token", SECRET.to_owned()));
        if self.report.run_formwork(self.project, line, &variables)?.exit_code != Some(0) {
            self.report.faults.push(format!("`formwork {line}` did not exit with 0"));
        }
        Ok(())
    }

    fn tofu_apply(&mut self, step: &Step) -> Result<Outcome, Error> {
        let stack = &step.stack;
        let source = hcl::render(self.provider, stack, &self.targets(stack));
        let tofu = match self.modules.entry(stack.name) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Tofu::new(std::iter::once(self.provider))?),
        };
        tofu.variables = self.pair.server(stack.in_variables).variables();
        tofu.variables.push(("TF_VAR_token", SECRET.to_owned()));
        // Go then collects garbage less often, which trades memory for processor time.
        tofu.variables.push(("GOGC", "400".to_owned()));
        tofu.declare(&source)?;
        tofu.replaced = stack.replaced_by_flag();
        // OpenTofu notices only in its next apply that an object was lost with a replaced one.
        let outcome = tofu.apply(|_| stack.resources.iter().any(|resource| resource.is_replaced))?;
        if !outcome.errors.is_empty() {
            return Err(format!("OpenTofu failed after {:?}: {:?}", step.edits, outcome.errors).into());
        }
        Ok(outcome)
    }
}
