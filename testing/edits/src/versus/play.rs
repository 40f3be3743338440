//! Plays one sequence with both tools, and tells its story.

use super::config::Kind;
use super::edit::Editor;
use super::judge::{self, ACCEPTED_REFUSALS, Effect, Listing};
use super::plans::{self, PrintedPlan};
use super::report::Report;
use super::site::Site;
use super::tofu::{Outcome, Tofu};
use super::{has_aws, hcl, pkl, providers};
use crate::Error;
use crate::model::SECRET;
use crate::oracle::CHANGES;
use crate::play::differing_parts;
use crate::project::{Project, Ran};
use formwork_rig::Moto;
use std::ops::ControlFlow;

const ROUNDS: usize = 5;

/// Plays a seed's sequence until it ends, has a fault, or the tools have gone different ways.
pub(super) fn play(seed: u64, project: &Project<'_>, emulators: Option<&[Moto; 2]>) -> Result<Report, Error> {
    project.reset()?;

    let mut player = Player {
        project,
        tofu: Tofu::new(providers(has_aws(seed)))?,
        ours: Site::new(emulators.map(|[ours, _]| ours))?,
        theirs: Site::new(emulators.map(|[_, theirs]| theirs))?,
        editor: Editor::new(seed, has_aws(seed)),
        forma: String::new(),
        report: Report { seed, ..Report::default() },
    };
    player.sequence().map_err(|error| format!("{}\nThe test itself failed: {error}", player.report))?;
    Ok(player.report)
}

struct Player<'a> {
    project: &'a Project<'a>,
    tofu: Tofu,
    /// Formwork's back end.
    ours: Site,
    /// OpenTofu's back end.
    theirs: Site,
    editor: Editor,
    /// The text of `main.pkl`.
    forma: String,
    report: Report,
}

impl Player<'_> {
    fn sequence(&mut self) -> Result<(), Error> {
        if self.apply("apply --yes")?.is_break() {
            return Ok(());
        }
        for _ in 0..ROUNDS {
            let flow = match self.editor.dice.between(1, 6) {
                1 => self.by_hand()?,
                2 => self.replace()?,
                _ => self.edit()?,
            };
            if flow.is_break() {
                return Ok(());
            }
        }
        self.finish()
    }

    fn edit(&mut self) -> Result<ControlFlow<()>, Error> {
        self.report.story.extend(self.editor.round().iter().map(|edit| format!("edit: {edit}")));
        self.apply("apply --yes")
    }

    /// Replaces an object under its name. Its dependents must stay, or be there again if they were lost with it.
    fn replace(&mut self) -> Result<ControlFlow<()>, Error> {
        let Some(resource) = self.editor.choose_replaced() else { return self.edit() };
        self.tofu.replaced.push(format!("{}.{}", resource.kind.type_name(), resource.label));
        let flow = self.apply(&format!("apply --yes --replace {}", resource.label));
        self.tofu.replaced.clear();
        flow
    }

    /// Changes the same object in both back ends. Formwork must see whatever OpenTofu sees.
    fn by_hand(&mut self) -> Result<ControlFlow<()>, Error> {
        let value = format!("by-hand-{}", self.editor.number());
        let Editor { dice, config, .. } = &mut self.editor;
        let is_read_back =
            |kind| matches!(kind, Kind::File | Kind::SensitiveFile | Kind::Parameter | Kind::Topic);
        let Some(resource) =
            dice.pick(config.resources.iter().filter(|resource| is_read_back(resource.kind)))
        else {
            return self.edit();
        };
        let name = config.listed_name(resource);
        self.report.story.push(format!("by hand: put {value} in {name}"));
        self.ours.change(resource.kind, &name, &value)?;
        self.theirs.change(resource.kind, &name, &value)?;
        self.declare()?;
        let drift = self.formwork("drift --detailed-exitcode")?;
        if drift.exit_code != Some(CHANGES) && !self.tofu_plan()?.changes.is_empty() {
            self.report
                .faults
                .push("OpenTofu would revert a change that Formwork does not report".to_owned());
            return Ok(ControlFlow::Break(()));
        }
        self.apply("apply --yes --force")
    }

    fn apply(&mut self, line: &str) -> Result<ControlFlow<()>, Error> {
        self.declare()?;
        let ran = self.formwork(line)?;
        let our_before = self.ours.look()?;
        let goes_on = if ran.exit_code == Some(0) {
            if self.formwork("drift --detailed-exitcode")?.exit_code != Some(0) {
                self.report.faults.push("`drift` is not green after a complete apply".to_owned());
            }
            self.compare_success(&ran, &our_before)?
        } else {
            self.judge_refusal(&ran, &our_before)?
        };
        Ok(if goes_on && self.report.faults.is_empty() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        })
    }

    /// Returns whether both tools have applied the edit.
    fn compare_success(&mut self, ran: &Ran, our_before: &Listing) -> Result<bool, Error> {
        let outcome = self.tofu_apply()?;
        self.compare_plans(ran, &outcome)?;
        let their_before = self.theirs.look()?;
        let ours = Effect { before: our_before, after: &self.ours.listing };
        let theirs = Effect { before: &their_before, after: &self.theirs.listing };
        if outcome.is_stopped_by_protection() {
            self.report.faults.extend(judge::protected_losses(
                &self.editor.applied,
                &self.editor.config,
                ours,
            ));
        }
        if !outcome.errors.is_empty() {
            if self.report.compared == 0 {
                return Err("OpenTofu cannot apply the first configuration".into());
            }
            return Ok(false);
        }
        self.report.faults.extend(judge::losses(theirs, ours));
        let relabelled = judge::relabelled(&self.editor.applied, &self.editor.config);
        self.report.faults.extend(judge::differences(theirs, ours, &relabelled));
        self.report.compared += 1;
        self.editor.accept();
        Ok(true)
    }

    /// Judges the plan that Formwork printed before its apply.
    fn compare_plans(&mut self, ran: &Ran, theirs: &Outcome) -> Result<(), Error> {
        let ours = PrintedPlan::read(&ran.lines);
        self.report.faults.extend(ours.idle_replacements());
        if theirs.shown.is_empty() {
            return Ok(());
        }
        let shown = theirs.shown.replace(&self.theirs.root(), &self.ours.root());
        for value in plans::changed_values(&serde_json::from_str(&shown)?) {
            if !ours.must_show(&value) {
                continue;
            }
            self.report.values += 1;
            self.report.arguments += usize::from(value.is_argument);
            if !ours.shows(&value) {
                self.report.faults.push(format!("only OpenTofu's plan shows {value}"));
            }
        }
        Ok(())
    }

    /// Returns whether both back ends are as they were, so that the edit can be reverted.
    fn judge_refusal(&mut self, ran: &Ran, our_before: &Listing) -> Result<bool, Error> {
        let plan = self.tofu_plan()?;
        let Editor { applied, config, .. } = &self.editor;
        let accepted = ACCEPTED_REFUSALS.iter().find(|(code, _)| ran.printed(&format!("error[{code}]")));
        let asks_about_label = ran.printed("under a new label");
        if asks_about_label && !judge::has_doubtful_label(applied, config) {
            self.report.faults.push("Formwork asked about a new label that is in no doubt".to_owned());
            return Ok(false);
        }
        let has_found_object = ran.printed("ALREADY_EXISTS");
        if has_found_object && !judge::declares_unmanaged(applied, config, our_before) {
            self.report.faults.push("Formwork took its own object for somebody else's".to_owned());
            return Ok(false);
        }
        let excuse = if has_found_object {
            "OpenTofu would overwrite somebody else's object"
        } else if asks_about_label {
            "an unnamed object may be new, or may have a new label"
        } else if plan.is_stopped_by_protection() {
            "OpenTofu refuses it too"
        } else if judge::tofu_loses(applied, config, &plan.destroyed) {
            "OpenTofu would destroy an object that stays declared"
        } else if let Some((_, reason)) = accepted {
            reason
        } else {
            self.report
                .faults
                .push("Formwork did not make an edit that OpenTofu makes without loss".to_owned());
            return Ok(false);
        };
        if self.ours.listing != *our_before {
            self.report.faults.push("Formwork failed halfway, where it could have refused".to_owned());
            return Ok(false);
        }
        self.report.story.push(format!("revert the edit: {excuse}"));
        self.report.refusals += 1;
        self.editor.revert();
        Ok(true)
    }

    /// After the last edit nothing is left to do, and a destroy leaves nothing.
    fn finish(&mut self) -> Result<(), Error> {
        self.declare()?;
        if self.formwork("plan --detailed-exitcode")?.exit_code != Some(0)
            && self.tofu_plan()?.changes.is_empty()
        {
            self.report.faults.push("only Formwork's plan is not empty".to_owned());
        }
        if self.editor.config.resources.iter().all(|resource| !resource.options.is_protected) {
            let destroy = self.formwork("destroy --yes")?;
            self.ours.look()?;
            if destroy.exit_code != Some(0) || !self.ours.listing.is_empty() {
                self.report
                    .faults
                    .push(format!("the destroy failed, or left {:?}", self.ours.listing.keys()));
            }
        }
        Ok(())
    }

    /// Writes both sources, and adds the forma's changes to the story.
    fn declare(&mut self) -> Result<(), Error> {
        let config = &self.editor.config;
        let uses_aws = has_aws(self.report.seed);
        let forma = pkl::render(config, &self.ours.root(), uses_aws);
        self.report.story.extend(differing_parts(&self.forma, &forma, "\n"));
        std::fs::write(self.project.file("main.pkl"), &forma)?;
        self.forma = forma;
        self.tofu.variables = self.theirs.variables();
        self.tofu.variables.push(("TF_VAR_generation", config.generation.to_string()));
        self.tofu.variables.push(("TF_VAR_token", SECRET.to_owned()));
        self.tofu.declare(&hcl::render(config, &self.theirs.root(), uses_aws))
    }

    fn formwork(&mut self, line: &str) -> Result<Ran, Error> {
        let mut variables = self.ours.variables();
        variables.push(("FORMWORK_VAR_generation", self.editor.config.generation.to_string()));
        variables.push(("FORMWORK_VAR_token", SECRET.to_owned()));
        self.report.run_formwork(self.project, line, &variables)
    }

    fn tofu_plan(&mut self) -> Result<Outcome, Error> {
        let outcome = self.tofu.plan()?;
        self.report.tell_of_tofu("plan", &outcome);
        Ok(outcome)
    }

    fn tofu_apply(&mut self) -> Result<Outcome, Error> {
        let Editor { applied, config, .. } = &self.editor;
        // A create-first replacement under the same name deletes the new object. That order spreads to dependencies.
        let creates_first = config.resources.iter().any(|resource| resource.options.creates_first);
        let outcome = self.tofu.show_and_apply(|first| {
            judge::tofu_loses(applied, config, &first.destroyed)
                || !self.tofu.replaced.is_empty()
                || (creates_first && !first.destroyed.is_empty())
        })?;
        self.report.tell_of_tofu("apply", &outcome);
        Ok(outcome)
    }
}
