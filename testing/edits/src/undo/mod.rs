//! Sequences of restores and rollbacks, in which nothing is predicted. Each trial lists the back end, makes a change, undoes it,
//! and lists it again. The differences must be exactly those that Formwork names, and an apply of the earlier forma must remove them.

mod extras;
mod fixtures;
mod grants;
mod judge;

use crate::Error;
use crate::backend::Site;
use crate::edit::{Edit, Editor};
use crate::judge::Listing;
use crate::model::{Context, Environment, SECRET, STACKS, Source};
use crate::play::{Operation, Player, RESTORE_SUFFIX, Report};
use crate::project::{Interruption, Project, Ran};
use crate::restore_judge::false_verdict;
use crate::restore_report::{Fate, labels_not_rolled_back, planned_labels, reports, warned_labels};
use crate::sequence::{MOST_LINES_BEFORE_A_KILL, Step, Writer};
use extras::{UPLOADED, URLS, Upload};
use fixtures::{DATA, FED, Fixtures, GENERATOR, HOTFIXED, LOOKED_UP, TUNED, USERS};
use grants::{Change, Grants, OVERLAPPING};
use judge::Comparison;
use std::fs;

/// The stack that is rolled back, by its first label. It has all resources but one.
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
    let scratch = tempfile::tempdir()?;
    let directory = scratch.path().join("extras");
    fs::create_dir(&directory)?;
    let grants = site.database()?.map(|(client, schema)| Grants::create(client, schema)).transpose()?;
    let schema = grants.as_ref().map(|grants| grants.schema.clone());
    let mut trials = Trials {
        fixtures: Fixtures::new(&mut editor, &directory, schema),
        grants,
        baseline: Listing::new(),
        writer: Writer { editor, steps: Vec::new() },
        player: Player::new(report, project, site)?,
        scratch,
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
    grants: Option<Grants>,
    /// The listing after the last apply of the earlier forma.
    baseline: Listing,
    /// The directory of the other stack, the data source and the extras.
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
    /// The labels whose earlier inputs are no longer at hand. A rollback may leave these alone, and no others.
    irreversible: Vec<&'static str>,
}

impl Trials<'_> {
    fn play(&mut self, mut left: Undos) -> Result<(), Error> {
        self.change_feed()?;
        self.change_data()?;
        self.apply_earlier()?;
        while left != Undos::default() && self.player.report.faults.is_empty() {
            if self.writer.editor.dice.one_in(4) {
                self.rename()?;
            }
            if self.writer.editor.dice.between(1, left.restores + left.rollbacks) <= left.restores {
                left.restores -= 1;
                let is_complete = self.trial(Self::restore)?;
                self.player.report.restores.incomplete += usize::from(!is_complete);
            } else {
                left.rollbacks -= 1;
                let is_complete = self.trial(Self::roll_back)?;
                self.player.report.restores.rollbacks += 1;
                self.player.report.restores.incomplete_rollbacks += usize::from(!is_complete);
            }
        }
        Ok(())
    }

    /// Plays a change, its undo, and an apply of the earlier forma. Returns whether the undo was complete.
    fn trial(
        &mut self,
        undo: fn(&mut Self, &Circumstances) -> Result<Vec<String>, Error>,
    ) -> Result<bool, Error> {
        let circumstances = self.circumstances()?;
        let named = undo(self, &circumstances)?;
        if self.player.report.faults.is_empty() {
            self.return_to_earlier(&circumstances.outdated, &named)?;
        }
        let report = &mut self.player.report;
        let sign = match (report.faults.is_empty(), named.is_empty()) {
            (true, true) => '+',
            (true, false) => '-',
            (false, _) => '!',
        };
        report.trials.push(sign);
        Ok(sign == '+')
    }

    /// Applies the earlier forma after an undo that has `named` some labels. The back end must then be as before the trial.
    fn return_to_earlier(&mut self, outdated: &[&str], named: &[String]) -> Result<(), Error> {
        let before = self.baseline.clone();
        let is_named = |label: &str| named.iter().any(|other| other == label);
        for label in self.apply_earlier()? {
            let is_generated = label == GENERATOR || USERS.contains(&label.as_str());
            let is_outdated = outdated.contains(&label.as_str()) && (!is_generated || is_named(GENERATOR));
            if !is_outdated && !is_named(&label) {
                self.player.report.faults.push(format!("the earlier forma changes `{label}`"));
            }
        }
        // No forma has the values from outside, the generated ones, an omitted property or an overwritten object.
        let mut excused: Vec<&str> = outdated.iter().copied().filter(|label| *label != HOTFIXED).collect();
        excused.extend([TUNED, OVERLAPPING].into_iter().filter(|label| is_named(label)));
        let earlier = self.earlier();
        let comparison = Comparison { before: &before, after: &self.baseline, sources: [&earlier; 2] };
        self.player.report.faults.extend(comparison.lasting_faults(&excused));
        Ok(())
    }

    /// Applies a rename, which becomes a part of the earlier forma and may change no object.
    fn rename(&mut self) -> Result<(), Error> {
        let described = self.fixtures.rename(&mut self.writer.editor);
        self.player.step(&Step::Edit(described))?;
        let before = self.baseline.clone();
        self.apply_earlier()?;
        let earlier = self.earlier();
        let comparison = Comparison { before: &before, after: &self.baseline, sources: [&earlier; 2] };
        self.player.report.faults.extend(comparison.faults(&[]));
        Ok(())
    }

    /// Plays an apply that fails. Returns the labels that its report names as not restored.
    fn restore(&mut self, circumstances: &Circumstances) -> Result<Vec<String>, Error> {
        let mut fixtures = circumstances.fixtures.clone();
        let (flawed, is_taken) = self.writer.failing_edits();
        let flawed = self.writer.resource(flawed);
        // It fails between the two users of the generator, and after the other fixtures.
        fixtures.get(USERS[1]).depends_on.push(flawed.name);
        let earlier = fixtures.resources.iter().filter(|resource| resource.label != USERS[1]);
        flawed.depends_on.extend(earlier.map(|resource| resource.name));
        flawed.depends_on.extend(fixtures.extras.names());
        let address = flawed.address();
        if is_taken {
            self.player.step(&Step::Occupy(address))?;
        }
        let failing = self.declare(&fixtures)?;
        let before = self.with_extras(self.player.listing.clone())?;
        let lines = self.fail(circumstances.apply, is_taken)?;
        let named = self.judge_restore(&before, &failing, &lines, circumstances)?;
        if is_taken {
            self.player.step(&Step::ByHand(address, None))?;
        }
        Ok(named)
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
        let last = self.last_operation()?;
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

    fn judge_restore(
        &mut self,
        before: &Listing,
        failing: &Source,
        lines: &[String],
        circumstances: &Circumstances,
    ) -> Result<Vec<String>, Error> {
        let after = self.with_extras(self.player.list()?)?;
        let earlier = self.earlier();
        let comparison = Comparison { before, after: &after, sources: [&earlier, failing] };
        let faults = &mut self.player.report.faults;
        let Some(report) = reports(lines).pop() else {
            faults.push("no command said what is restored".to_owned());
            return Ok(Vec::new());
        };
        let left = report.claims.iter().filter(|claim| !claim.fate.is_complete());
        let mut named: Vec<&str> = left.map(|claim| claim.label.as_str()).collect();
        let all_named = named.iter().map(ToString::to_string).collect();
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
        // A password that is set again gets another salt, so only the other back ends show that it is the earlier one.
        if circumstances.outdated.contains(&GENERATOR) && !named.contains(&GENERATOR) {
            named.extend(USERS.into_iter().filter(|label| comparison.has_other_salt(label)));
        }
        // No listing has the generator.
        named.retain(|label| *label != GENERATOR);
        // The upload has no marker to lose, so it is as before once it is recreated.
        if report.claims.iter().any(|claim| claim.label == UPLOADED && claim.fate == Fate::Recreated) {
            named.retain(|label| *label != UPLOADED);
        }
        faults.extend(false_verdict(&report));
        faults.extend(comparison.faults(&named));
        if !comparison.agree(&USERS) {
            faults.push("the users of the generator have different values".to_owned());
        }
        Ok(all_named)
    }

    /// Plays an apply and its rollback. Returns the labels that this names as not rolled back.
    fn roll_back(&mut self, circumstances: &Circumstances) -> Result<Vec<String>, Error> {
        let good = self.last_operation()?.id;
        let mut before = self.baseline.clone();
        let earlier = self.earlier();
        self.reversible_edits();
        let bad = self.declare(&circumstances.fixtures)?;
        let applied = self.run(circumstances.apply, None)?;
        self.player.expect_exit_code(&applied, 0);

        let line = format!("rollback --yes --stack {} --to {good}", self.fixtures.stack.present);
        let dice = &mut self.writer.editor.dice;
        let kill = dice.one_in(5).then(|| Interruption::Kill(dice.between(1, MOST_LINES_BEFORE_A_KILL)));
        let mut ran = self.run(&line, kill)?;
        if ran.exit_code.is_none() {
            ran = self.run(&line, None)?;
        }
        let all_named = labels_not_rolled_back(&ran.lines);
        let mut named: Vec<&str> =
            all_named.iter().map(String::as_str).filter(|label| *label != GENERATOR).collect();
        self.player.expect_exit_code(&ran, i32::from(!named.is_empty()));
        for label in named.iter().filter(|label| !circumstances.irreversible.contains(label)) {
            self.player
                .report
                .faults
                .push(format!("`{label}` is not rolled back, though its inputs are at hand"));
        }
        // The apply has retired the earlier password, so the users must have another, whatever became of the generator's settings.
        if circumstances.outdated.contains(&GENERATOR) {
            named.extend(USERS);
        }

        // A rollback brings no data back, so an object that the apply has deleted has no marker.
        for address in earlier.objects().into_keys().filter(|address| bad.at(*address).is_none()) {
            before.entry(address.to_string()).and_modify(|found| found.marker = None);
        }
        let after = self.with_extras(self.player.list()?)?;
        let comparison = Comparison { before: &before, after: &after, sources: [&earlier, &bad] };
        let faults = &mut self.player.report.faults;
        faults.extend(comparison.faults(&named));
        if !comparison.agree(&USERS) {
            faults.push("the users of the generator have different values".to_owned());
        }
        Ok(all_named)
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
        let mut drawn = Circumstances {
            fixtures: self.fixtures.clone(),
            apply: "apply --yes",
            outdated: Vec::new(),
            irreversible: Vec::new(),
        };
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
        let extras = &mut drawn.fixtures.extras;
        if dice.one_in(3) {
            let uploads = [Upload::Edited, Upload::Edited, Upload::Renamed, Upload::Dropped];
            extras.upload = dice.pick(uploads).unwrap_or(Upload::Earlier);
        }
        if extras.upload == Upload::Edited {
            drawn.irreversible.push(UPLOADED);
        }
        if dice.one_in(5) {
            let url = dice.between(0, 1);
            extras.hosts[url] = "bad.test";
            drawn.irreversible.push(URLS[url]);
        }
        if dice.one_in(2) {
            extras.grant_change = dice.pick(Change::ALL);
        }
        Ok(drawn)
    }

    /// The forma that every trial starts from.
    fn earlier(&self) -> Source {
        self.fixtures.added_to(&self.writer.editor.world.applied)
    }

    fn last_operation(&self) -> Result<Operation, Error> {
        let operations = self.player.operations(&self.fixtures.stack.present)?;
        Ok(operations.into_iter().next().ok_or("the history is empty")?)
    }

    /// Adds the contents and the effective privileges of the extras to a listing.
    fn with_extras(&mut self, mut listing: Listing) -> Result<Listing, Error> {
        listing.extend(self.fixtures.extras.list()?);
        if let Some(grants) = &mut self.grants {
            listing.extend(grants.list()?);
        }
        Ok(listing)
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
        self.baseline = self.with_extras(self.player.listing.clone())?;
        Ok(planned_labels(&ran.lines))
    }

    /// Writes the edited forma with these fixtures and their upload, and returns it.
    fn declare(&mut self, fixtures: &Fixtures) -> Result<Source, Error> {
        for edit in std::mem::take(&mut self.writer.steps) {
            self.player.step(&edit)?;
        }
        let (file, content) = fixtures.extras.upload.file();
        fs::write(self.player.project.file(file), content)?;
        let whole = fixtures.added_to(&self.writer.editor.world.source);
        let text = fixtures.render(&whole, self.player.site, &self.scratch.path().join(DATA));
        self.player.declare(Environment::Prod, &text)?;
        Ok(whole)
    }

    fn run(&mut self, line: &str, kill: Option<Interruption>) -> Result<Ran, Error> {
        let mut variables = self.player.site.enter(Context::Normal)?;
        variables.push(("FORMWORK_VAR_token", SECRET.to_owned()));
        let ran = self.player.project.run(line, &variables, kill)?;
        let report = &mut self.player.report;
        if ran.printed(SECRET) {
            report.faults.push("the command printed the secret".to_owned());
        }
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
