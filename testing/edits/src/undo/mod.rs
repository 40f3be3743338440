//! Sequences of restores and rollbacks, in which nothing is predicted. Each *trial* lists the back end, makes a change, undoes it,
//! and lists it again. The differences must be exactly those that Formwork names.

mod fixtures;
mod judge;

use crate::Error;
use crate::backend::Site;
use crate::edit::{Edit, Editor};
use crate::model::{Context, Environment, STACKS, Source};
use crate::play::{Player, RESTORE_SUFFIX, Report};
use crate::project::{Interruption, Project, Ran};
use crate::restore_judge::false_verdict;
use crate::restore_report::{planned_labels, reports, warned_labels};
use crate::sequence::{MOST_LINES_BEFORE_A_KILL, Step, Writer};
use fixtures::{DATA, FED, Fixtures, GENERATOR, HOTFIXED, LOOKED_UP, TUNED, USERS};
use judge::Comparison;
use std::fs;

/// The stack that is rolled back. It has all resources but one.
const STACK: &str = STACKS[0];
/// The edits that a rollback takes back. It refuses moves and exchanged labels, and leaves targets as they are.
const REVERSIBLE: [Edit; 8] = [
    Edit::Change,
    Edit::Relabel,
    Edit::RelabelAndChange,
    Edit::RespellValue,
    Edit::Rename,
    Edit::Add,
    Edit::AddContainer,
    Edit::Drop,
];

/// The numbers of trials in one sequence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Undos {
    /// The applies that fail under `--on-failure restore`.
    pub restores: usize,
    /// The applies that succeed, and that `rollback` takes back.
    pub rollbacks: usize,
}

/// Plays a seed's trials in a random order, until they end or one has a fault.
pub(crate) fn play(
    report: Report,
    undos: Undos,
    project: &Project<'_>,
    site: &dyn Site,
) -> Result<Report, Error> {
    let mut editor = Editor::new(report.backend, report.seed);
    for resource in editor.world.source.resources.iter_mut().skip(STACKS.len()) {
        resource.stack = STACK;
    }
    editor.world.applied = editor.world.source.clone();
    let mut trials = Trials {
        fixtures: Fixtures::new(&mut editor),
        writer: Writer { editor, steps: Vec::new() },
        player: Player::new(report, project, site)?,
        scratch: tempfile::tempdir()?,
    };
    trials
        .play(undos)
        .map_err(|error| format!("{}\nThe test itself failed: {error}", trials.player.report))?;
    Ok(trials.player.report)
}

struct Trials<'a> {
    player: Player<'a>,
    /// Its applied forma is the one that every trial starts from.
    writer: Writer,
    fixtures: Fixtures,
    /// The directory of the other stack and of the data source.
    scratch: tempfile::TempDir,
}

/// The circumstances of one change.
struct Circumstances {
    /// The fixtures as the change declares them.
    fixtures: Fixtures,
    /// The command that applies it.
    apply: &'static str,
    /// The labels that the earlier forma may change after a complete undo.
    outdated: Vec<&'static str>,
}

impl Trials<'_> {
    fn play(&mut self, mut left: Undos) -> Result<(), Error> {
        self.change_feed()?;
        self.change_data()?;
        self.apply_earlier()?;
        while left != Undos::default() && self.player.report.faults.is_empty() {
            let outdated =
                if self.writer.editor.dice.between(1, left.restores + left.rollbacks) <= left.restores {
                    left.restores -= 1;
                    self.restore()?
                } else {
                    left.rollbacks -= 1;
                    self.roll_back()?
                };
            if self.player.report.faults.is_empty() {
                let unexplained =
                    self.apply_earlier()?.into_iter().filter(|label| !outdated.contains(&label.as_str()));
                self.player
                    .report
                    .faults
                    .extend(unexplained.map(|label| format!("the earlier forma changes `{label}`")));
            }
        }
        Ok(())
    }

    /// Plays an apply that fails. Returns the labels that the earlier forma may change afterwards.
    fn restore(&mut self) -> Result<Vec<&'static str>, Error> {
        let Circumstances { mut fixtures, apply, outdated } = self.circumstances()?;
        let (flawed, is_taken) = self.writer.failing_edits();
        let flawed = self.writer.resource(flawed);
        // It fails between the two users of the generator, and after the other fixtures.
        fixtures.get(USERS[1]).depends_on.push(flawed.name);
        let earlier = fixtures.resources.iter().filter(|resource| resource.label != USERS[1]);
        flawed.depends_on.extend(earlier.map(|resource| resource.name));
        let address = flawed.address();
        if is_taken {
            self.player.step(&Step::Occupy(address))?;
        }
        let failing = self.declare(&fixtures)?;
        let lines = self.fail(apply, is_taken)?;
        self.judge_restore(&failing, &lines)?;
        if is_taken {
            self.player.step(&Step::ByHand(address, None))?;
        }
        Ok(outdated)
    }

    /// Runs an apply until its restore has ended, also across a kill. Returns all that was printed.
    fn fail(&mut self, apply: &str, is_taken: bool) -> Result<Vec<String>, Error> {
        let dice = &mut self.writer.editor.dice;
        let lines = dice.between(1, MOST_LINES_BEFORE_A_KILL);
        let kill = match dice.between(1, 6) {
            // Only the user could say whose object a killed create has found.
            1 if !is_taken => Some(Interruption::Kill(2 * lines)),
            1 | 2 => Some(Interruption::KillAfterFailure(lines - 1)),
            _ => None,
        };
        let mut ran = self.run(&format!("{apply} --on-failure restore"), kill)?;
        self.player.report.restores.all += 1;
        if kill.is_none() || ran.exit_code.is_some() {
            self.player.expect_exit_code(&ran, 1);
            return Ok(ran.lines);
        }
        let last = self.player.operations(STACK)?.into_iter().next().ok_or("the history is empty")?;
        let apply = last.id.trim_end_matches(RESTORE_SUFFIX);
        let counts = &mut self.player.report.restores;
        if last.is_open && apply == last.id {
            counts.killed_in_apply += 1;
        } else {
            counts.killed_in_restore += 1;
        }
        ran.lines.extend(self.run(&format!("cancel --yes {apply}"), None)?.lines);
        // The kill came between the restore's end and its report.
        if reports(&ran.lines).is_empty() {
            ran.lines.extend(report_lines(&self.run(&format!("get-operation {apply}"), None)?)?);
        }
        Ok(ran.lines)
    }

    fn judge_restore(&mut self, failing: &Source, lines: &[String]) -> Result<(), Error> {
        let after = self.player.list()?;
        let earlier = self.fixtures.added_to(&self.writer.editor.world.applied);
        let comparison =
            Comparison { before: &self.player.listing, after: &after, sources: [&earlier, failing] };
        let Report { faults, restores, .. } = &mut self.player.report;
        let Some(report) = reports(lines).pop() else {
            faults.push("no command said what is restored".to_owned());
            return Ok(());
        };
        let left = report.claims.iter().filter(|claim| !claim.fate.is_complete());
        let mut named: Vec<&str> = left.map(|claim| claim.label.as_str()).collect();
        restores.incomplete += usize::from(!named.is_empty());
        // A kill during the delete of a new target leaves it in the state. No listing has targets.
        if lines.iter().any(|line| line.contains("`$targets`: its delete failed (OUTCOME_UNKNOWN)")) {
            named.retain(|label| !report.claims.iter().any(|claim| claim.is_target && claim.label == *label));
        }
        // An honest report is not enough: only that may stay of which the plan has warned.
        let warned = warned_labels(lines);
        for label in &named {
            let cause = if USERS.contains(label) { GENERATOR } else { label };
            let is_cause = |other: &String| {
                other == cause || !comparison.objects_of(other).is_disjoint(&comparison.objects_of(cause))
            };
            if !warned.iter().any(is_cause) {
                faults.push(format!("`{label}` is not restored, and the plan did not warn of that"));
            }
        }
        // No listing has the generator.
        named.retain(|label| *label != GENERATOR);
        faults.extend(false_verdict(&report));
        faults.extend(comparison.faults(&named));
        if !comparison.agree(&USERS) {
            faults.push("the users of the generator have different values".to_owned());
        }
        Ok(())
    }

    /// Plays an apply and its rollback. Returns the labels that the earlier forma may change afterwards.
    fn roll_back(&mut self) -> Result<Vec<&'static str>, Error> {
        let good = self.player.operations(STACK)?.into_iter().next().ok_or("the history is empty")?.id;
        let mut before = self.player.listing.clone();
        let earlier = self.fixtures.added_to(&self.writer.editor.world.applied);
        let Circumstances { fixtures, apply, outdated } = self.circumstances()?;
        self.reversible_edits();
        let bad = self.declare(&fixtures)?;
        let applied = self.run(apply, None)?;
        self.player.expect_exit_code(&applied, 0);

        let line = format!("rollback --yes --stack {STACK} --to {good}");
        let dice = &mut self.writer.editor.dice;
        let kill = dice.one_in(5).then(|| Interruption::Kill(dice.between(1, MOST_LINES_BEFORE_A_KILL)));
        let mut ran = self.run(&line, kill)?;
        if ran.exit_code.is_none() {
            ran = self.run(&line, None)?;
        }
        self.player.expect_exit_code(&ran, 0);

        // A rollback brings no data back, so an object that the apply has deleted has no marker.
        for address in earlier.objects().into_keys().filter(|address| bad.at(*address).is_none()) {
            before.entry(address.to_string()).and_modify(|found| found.marker = None);
        }
        let after = self.player.list()?;
        let comparison = Comparison { before: &before, after: &after, sources: [&earlier, &bad] };
        let named = if ran.printed(&format!("`{GENERATOR}` is not rolled back")) { &USERS[..] } else { &[] };
        let Report { faults, restores, .. } = &mut self.player.report;
        faults.extend(comparison.faults(named));
        if !comparison.agree(&USERS) {
            faults.push("the users of the generator have different values".to_owned());
        }
        restores.rollbacks += 1;
        restores.incomplete_rollbacks += usize::from(!named.is_empty());
        Ok(outdated)
    }

    /// Makes edits that stay within the stack which is rolled back.
    fn reversible_edits(&mut self) {
        let others = |source: &Source| {
            source.resources.iter().filter(|resource| resource.stack != STACK).cloned().collect::<Vec<_>>()
        };
        loop {
            self.writer.edits(|edit| REVERSIBLE.contains(&edit));
            let world = &mut self.writer.editor.world;
            if others(&world.source) == others(&world.applied) {
                return;
            }
            world.source = world.applied.clone();
            self.writer.steps.clear();
        }
    }

    /// Draws the circumstances of a change, and brings those about that lie outside the forma.
    fn circumstances(&mut self) -> Result<Circumstances, Error> {
        let mut drawn =
            Circumstances { fixtures: self.fixtures.clone(), apply: "apply --yes", outdated: Vec::new() };
        if self.writer.editor.dice.one_in(2) {
            let value = self.writer.editor.number().to_string();
            let hotfixed = drawn.fixtures.get(HOTFIXED);
            self.player.step(&Step::ByHand(hotfixed.address(), Some(value.clone())))?;
            if self.writer.editor.dice.one_in(2) {
                hotfixed.value = value;
            } else {
                drawn.apply = "apply --yes --force";
            }
            drawn.outdated.push(HOTFIXED);
        }
        if self.writer.editor.dice.one_in(3) {
            self.change_feed()?;
            drawn.outdated.push(FED);
        }
        if self.writer.editor.dice.one_in(3) {
            self.change_data()?;
            drawn.outdated.extend([DATA, LOOKED_UP]);
        }
        let dice = &mut self.writer.editor.dice;
        drawn.fixtures.get(TUNED).overrides_default = dice.one_in(3);
        drawn.fixtures.rotation_days += u32::from(dice.one_in(4));
        if dice.one_in(6) {
            drawn.fixtures.password_length += 1;
            drawn.outdated.extend([GENERATOR, USERS[0], USERS[1]]);
        }
        Ok(drawn)
    }

    fn referred_value(&mut self) -> Result<u32, Error> {
        let value = self.writer.editor.number();
        self.player.site.admit(value)?;
        Ok(value)
    }

    fn change_feed(&mut self) -> Result<(), Error> {
        let value = self.referred_value()?;
        let forma = fixtures::feed(self.scratch.path(), value);
        fs::write(self.player.project.file("feed.pkl"), forma)?;
        let ran = self.run("apply --yes feed.pkl", None)?;
        self.player.expect_exit_code(&ran, 0);
        Ok(())
    }

    fn change_data(&mut self) -> Result<(), Error> {
        let value = self.referred_value()?.to_string();
        self.player.report.story.push(format!("by hand: put {value} in the data source"));
        Ok(fs::write(self.scratch.path().join(DATA), value)?)
    }

    /// Applies the forma that every trial starts from, and returns the labels that this has changed.
    fn apply_earlier(&mut self) -> Result<Vec<String>, Error> {
        let world = &mut self.writer.editor.world;
        world.source = world.applied.clone();
        let source = self.declare(&self.fixtures.clone())?;
        let ran = self.run("apply --yes --force", None)?;
        self.player.expect_exit_code(&ran, 0);
        self.player.listing = self.player.list()?;
        self.player.mark(source.objects().into_keys())?;
        Ok(planned_labels(&ran.lines))
    }

    /// Writes the edited forma with these fixtures, and returns it.
    fn declare(&mut self, fixtures: &Fixtures) -> Result<Source, Error> {
        for edit in std::mem::take(&mut self.writer.steps) {
            self.player.step(&edit)?;
        }
        let whole = fixtures.added_to(&self.writer.editor.world.source);
        let text = fixtures.render(&whole, self.player.site, &self.scratch.path().join(DATA));
        self.player.declare(Environment::Prod, &text)?;
        Ok(whole)
    }

    fn run(&mut self, line: &str, kill: Option<Interruption>) -> Result<Ran, Error> {
        let ran = self.player.project.run(line, &self.player.site.enter(Context::Normal)?, kill)?;
        let report = &mut self.player.report;
        report.story.push(format!("$ formwork {line}"));
        report.story.extend(ran.transcript());
        report.commands += 1;
        report.kills += usize::from(ran.exit_code.is_none());
        Ok(ran)
    }
}

/// The report in the JSON of an operation, as the lines that an apply prints.
fn report_lines(operation: &Ran) -> Result<Vec<String>, Error> {
    let operation: serde_json::Value = serde_json::from_str(&operation.lines.concat())?;
    let report = &operation["restore"];
    let mut lines = Vec::new();
    let mut left = 0;
    for resource in report["resources"].as_array().into_iter().flatten() {
        let [outcome, label, kind] =
            ["outcome", "label", "type"].map(|key| resource[key].as_str().unwrap_or_default());
        left += usize::from(!["restored", "deleted"].contains(&outcome));
        lines.push(format!("  {} `{label}` ({kind})", outcome.replace('_', " ")));
    }
    let verdict = if report["status"] == "restored" {
        "everything is restored".to_owned()
    } else {
        format!("{left} not restored")
    };
    lines.insert(0, format!("restore: {verdict}"));
    Ok(lines)
}
