//! Plays one sequence, and tells its story.

use crate::backend::{MARKERS, Site, Variables};
use crate::failing::Recovery;
use crate::judge::{Listing, Outcome, faults};
use crate::model::{Address, Backend, Context, Environment, Place, SECRET, STACKS};
use crate::oracle::{CHANGES, Command, Expected};
use crate::project::{Interruption, Project, Ran};
use crate::restore_judge::Restoration;
use crate::restore_report::{planned_labels, reports, warned_labels};
use crate::sequence::{Manner, Run, Step};
use crate::{Error, Undos, forma};
use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::{fmt, fs};

/// The end of a restore's id, after the id of its apply.
pub(crate) const RESTORE_SUFFIX: &str = "_restore";

/// The result of one sequence. It displays as the whole story, up to the first command with a fault.
#[derive(Debug)]
pub struct Report {
    /// The back end that it ran against.
    pub backend: Backend,
    /// The seed that generated it.
    pub seed: u64,
    /// The differences from the prediction; empty if it passed.
    pub faults: Vec<String>,
    /// How many commands ran.
    pub commands: usize,
    /// How many of them had to be refused.
    pub refusals: usize,
    /// How many of them were killed.
    pub kills: usize,
    /// Its applies that failed under `--on-failure restore`.
    pub restores: RestoreCounts,
    /// A sign for each trial of undoing: `+` if it was complete, `-` if it named a difference, and `!` if it had a fault.
    pub trials: String,
    only_undos: Option<Undos>,
    pub(crate) story: Vec<String>,
}

/// The numbers of failing applies. A kill counts only if the restore that a later command finished was judged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RestoreCounts {
    /// All of them.
    pub all: usize,
    /// Those that were killed before the apply had ended.
    pub killed_in_apply: usize,
    /// Those that were killed while the restore was planned or ran.
    pub killed_in_restore: usize,
    /// Those whose report names something that is not restored, or is false.
    pub incomplete: usize,
    /// The rollbacks that were judged beside them.
    pub rollbacks: usize,
    /// Those of them after which a value differs.
    pub incomplete_rollbacks: usize,
}

impl AddAssign for RestoreCounts {
    fn add_assign(&mut self, other: Self) {
        self.all += other.all;
        self.killed_in_apply += other.killed_in_apply;
        self.killed_in_restore += other.killed_in_restore;
        self.incomplete += other.incomplete;
        self.rollbacks += other.rollbacks;
        self.incomplete_rollbacks += other.incomplete_rollbacks;
    }
}

impl fmt::Display for RestoreCounts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { all, killed_in_apply, killed_in_restore, incomplete, rollbacks, incomplete_rollbacks } =
            self;
        write!(
            formatter,
            "{all} restores ({killed_in_apply} killed in the apply, {killed_in_restore} killed in the restore, {}), \
             {rollbacks} rollbacks ({})",
            complete_share(*all, *incomplete),
            complete_share(*rollbacks, *incomplete_rollbacks)
        )
    }
}

fn complete_share(all: usize, incomplete: usize) -> String {
    let complete = all - incomplete;
    match (100 * complete).checked_div(all) {
        Some(percent) => format!("{complete} complete: {percent} %"),
        None => "0 complete".to_owned(),
    }
}

impl Report {
    /// The report of a sequence that has yet to be played.
    pub(crate) fn new(backend: Backend, seed: u64, only_undos: Option<Undos>) -> Self {
        Self {
            backend,
            seed,
            faults: Vec::new(),
            commands: 0,
            refusals: 0,
            kills: 0,
            restores: RestoreCounts::default(),
            trials: String::new(),
            only_undos,
            story: Vec::new(),
        }
    }

    /// The command that plays this sequence again.
    pub fn reproduction(&self) -> String {
        let restores = self.only_undos.map_or_default(|undos| {
            format!(" --restores {} --rollbacks {}", undos.restores, undos.rollbacks)
        });
        format!(
            "cargo xtask sweep edits --backend {} --seed {} --sequences 1{restores}",
            self.backend.name(),
            self.seed
        )
    }
}

impl fmt::Display for Report {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "=== {}, seed {}", self.backend.name(), self.seed)?;
        self.story.iter().try_for_each(|line| writeln!(formatter, "{line}"))?;
        self.faults.iter().try_for_each(|fault| writeln!(formatter, "FAULT: {fault}"))?;
        write!(formatter, "To reproduce: {}", self.reproduction())
    }
}

/// Plays a seed's sequence until it ends or a command has a fault.
pub(crate) fn play(
    report: Report,
    steps: &[Step],
    project: &Project<'_>,
    site: &dyn Site,
) -> Result<Report, Error> {
    let mut player = Player::new(report, project, site)?;
    for step in steps {
        player.step(step).map_err(|error| format!("{}\nThe test itself failed: {error}", player.report))?;
        if !player.report.faults.is_empty() {
            break;
        }
    }
    Ok(player.report)
}

/// A line of a stack's history.
pub(crate) struct Operation {
    pub(crate) id: String,
    /// Whether it has not ended.
    pub(crate) is_open: bool,
}

pub(crate) struct Player<'a> {
    pub(crate) project: &'a Project<'a>,
    pub(crate) site: &'a dyn Site,
    pub(crate) report: Report,
    /// The back end's objects before the next command.
    pub(crate) listing: Listing,
    /// The text of each environment's forma.
    formae: BTreeMap<Environment, String>,
    /// How many markers were given out.
    marked: u32,
    /// Whether the last run failed, and left everything as it was.
    has_nothing_to_undo: bool,
}

impl<'a> Player<'a> {
    /// Starts with an empty state.
    pub(crate) fn new(report: Report, project: &'a Project<'a>, site: &'a dyn Site) -> Result<Self, Error> {
        project.reset()?;
        Ok(Self {
            project,
            site,
            report,
            listing: Listing::new(),
            formae: BTreeMap::new(),
            marked: 0,
            has_nothing_to_undo: false,
        })
    }

    pub(crate) fn step(&mut self, step: &Step) -> Result<(), Error> {
        match step {
            Step::Edit(described) => self.report.story.push(format!("edit: {described}")),
            Step::ByHand(address, value) => {
                let change =
                    value.as_ref().map_or_else(|| "delete".to_owned(), |value| format!("put {value} in"));
                self.report.story.push(format!("by hand: {change} {address}"));
                self.site.change(*address, value.as_deref())?;
                self.listing = self.list()?;
            }
            Step::Occupy(address) => {
                self.report.story.push(format!("by hand: create {address}"));
                self.site.occupy(*address)?;
                self.listing = self.list()?;
                self.mark([*address])?;
            }
            Step::Undo(_) if self.has_nothing_to_undo => {}
            Step::Run(run) if run.expected == Expected::Restores => self.fail_and_restore(run)?,
            Step::Run(run) | Step::Undo(run) => self.run(run)?,
        }
        Ok(())
    }

    fn run(&mut self, run: &Run) -> Result<(), Error> {
        let forma = forma::render(&run.source, self.site);
        self.declare(run.environment, &forma)?;
        let mut replaced = Vec::new();
        let ran = match run.manner {
            Manner::Plain | Manner::KilledWhileFailing(..) => self.command(run, None)?,
            Manner::Killed(lines) => {
                replaced.extend(self.killed(run, lines)?.replaced());
                self.command(run, None)?
            }
            Manner::Terminated(lines) => self.command(run, Some(Interruption::Terminate(lines)))?,
            Manner::BesidePrompt => {
                let prompt = self.project.wait_at_prompt("destroy", &self.site.enter(Context::Normal)?)?;
                self.report.story.push("$ formwork destroy   # waits at its prompt".to_owned());
                let ran = self.command(run, None)?;
                prompt.decline()?;
                ran
            }
        };
        replaced.extend(ran.replaced());
        let after = self.list()?;
        let mut replaced = run.objects_of(&replaced);
        replaced.extend(run.retyped());
        let outcome = Outcome { exit_code: ran.exit_code, replaced, before: &self.listing, after: &after };
        let alternative = run.alternatives().iter().find(|expected| faults(expected, &outcome).is_empty());
        let expected = alternative.unwrap_or(&run.expected);
        self.report.faults.extend(faults(expected, &outcome));
        if fs::read_to_string(self.project.file(run.environment.file()))? != forma {
            self.report.faults.push("the command changed the forma".to_owned());
        }
        self.look_for_secret(run)?;
        self.listing = after;
        self.has_nothing_to_undo = ran.exit_code != Some(0);
        match expected {
            Expected::Renames { .. } if self.has_nothing_to_undo => self.report.refusals += 1,
            Expected::Refused(_) => self.report.refusals += 1,
            Expected::Leaves(objects) | Expected::Renames { objects, .. }
                if self.report.faults.is_empty() =>
            {
                self.mark(objects.keys().copied())?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Plays an apply that fails, the command that follows its kill, and a plan of the previous forma.
    fn fail_and_restore(&mut self, run: &Run) -> Result<(), Error> {
        let (kill, recovery) = match run.manner {
            Manner::KilledWhileFailing(kill, recovery) => (Some(kill), recovery),
            _ => (None, Recovery::Repeat),
        };
        let mut last = self.declare_and_run(run, kill)?;
        let mut warned = warned_labels(&last.lines);
        let is_killed = kill.is_some() && last.exit_code.is_none();
        let is_reverted = is_killed && recovery == Recovery::Revert;
        let has_failed = last.lines.iter().any(|line| line.starts_with('✗'));
        let mut lacks_report = false;
        self.report.restores.all += 1;
        if is_killed {
            self.report.kills += 1;
            let next = match recovery {
                Recovery::Repeat => run.clone(),
                Recovery::Cancel => Run { command: Command::Cancel, refresh: None, ..run.clone() },
                Recovery::Revert => {
                    Run { command: Command::Apply, source: run.applied.clone(), ..run.clone() }
                }
                Recovery::Fix => return Ok(()),
            };
            let open = self.operations(STACKS[0])?.into_iter().find(|operation| operation.is_open);
            last = self.declare_and_run(&next, None)?;
            warned.extend(warned_labels(&last.lines));
            let own_reports = usize::from(recovery == Recovery::Repeat);
            lacks_report = reports(&last.lines).len() == own_reports;
            match open {
                Some(Operation { id, .. }) if lacks_report => {
                    self.report.faults.push(format!("{id} was interrupted, and no report followed"));
                }
                Some(Operation { id, .. }) if !id.ends_with(RESTORE_SUFFIX) => {
                    self.report.restores.killed_in_apply += 1;
                }
                // The kill came when the restore had ended.
                None if lacks_report => {}
                _ => self.report.restores.killed_in_restore += 1,
            }
        }
        match recovery {
            // A cancel may find that everything has ended.
            Recovery::Cancel if lacks_report => {}
            Recovery::Cancel | Recovery::Revert if is_killed => self.expect_exit_code(&last, 0),
            _ => self.expect_exit_code(&last, 1),
        }

        let after = self.list()?;
        let before = std::mem::replace(&mut self.listing, after.clone());
        // A plain apply gives up the restore, so only the objects can be judged.
        let is_given_up = is_reverted && last.printed("nobody has confirmed the restore");
        let restoration = Restoration {
            previous: &run.applied,
            failing: &run.source,
            warned,
            reports: if is_given_up { Vec::new() } else { reports(&last.lines) },
            lacks_report: lacks_report || is_given_up,
            is_reverted,
            // The same command confirms the deletes only if a step has failed.
            is_unconfirmed: is_reverted
                || is_killed
                    && !has_failed
                    && recovery == Recovery::Repeat
                    && last.printed("nobody has confirmed"),
            before: &before,
            after: &after,
        };
        self.report.faults.extend(restoration.faults());
        self.look_for_secret(run)?;
        self.report.restores.incomplete += usize::from(restoration.is_incomplete());
        if !self.report.faults.is_empty() {
            return Ok(());
        }

        // An apply of the previous forma has shown its plan already.
        if !is_reverted {
            let plan = Run {
                command: Command::Plan,
                source: restoration.forma_to_plan(),
                refresh: None,
                ..run.clone()
            };
            last = self.declare_and_run(&plan, None)?;
            self.expect_exit_code(&last, if planned_labels(&last.lines).is_empty() { 0 } else { CHANGES });
        }
        self.report.faults.extend(restoration.faults_of_plan(&planned_labels(&last.lines)));
        self.has_nothing_to_undo = last.exit_code == Some(0);
        self.mark(run.applied.objects().into_keys())
    }

    fn declare_and_run(&mut self, run: &Run, interruption: Option<Interruption>) -> Result<Ran, Error> {
        self.declare(run.environment, &forma::render(&run.source, self.site))?;
        self.command(run, interruption)
    }

    pub(crate) fn expect_exit_code(&mut self, ran: &Ran, code: i32) {
        if ran.exit_code != Some(code) {
            self.report
                .faults
                .push(format!("the command must exit with {code}, but ended with {:?}", ran.exit_code));
        }
    }

    fn look_for_secret(&mut self, run: &Run) -> Result<(), Error> {
        if run.source.has_secret() || run.applied.has_secret() {
            let files = self.project.files_with(SECRET)?;
            self.report.faults.extend(files.iter().map(|file| format!("{} has the secret", file.display())));
        }
        Ok(())
    }

    fn killed(&mut self, run: &Run, lines: usize) -> Result<Ran, Error> {
        let ran = self.command(run, Some(Interruption::Kill(lines)))?;
        match ran.exit_code {
            None => self.report.kills += 1,
            Some(0) => {}
            Some(code) => self.report.faults.push(format!("the command exited with {code} before the kill")),
        }
        Ok(ran)
    }

    /// Writes a forma, and adds the lines that differ to the story.
    pub(crate) fn declare(&mut self, environment: Environment, forma: &str) -> Result<(), Error> {
        let old = self.formae.insert(environment, forma.to_owned()).unwrap_or_default();
        self.report.story.extend(differing_parts(&old, forma, "\nlocal "));
        Ok(fs::write(self.project.file(environment.file()), forma)?)
    }

    fn command(&mut self, run: &Run, interruption: Option<Interruption>) -> Result<Ran, Error> {
        let line = self.line(run)?;
        let ran = self.project.run(&line, &self.variables(run)?, interruption)?;
        let remark = match (run.context, run.manner) {
            (Context::Switched, _) => "   # with the context switched to the other place",
            (Context::Unreadable, _) => "   # with every target unreadable",
            (_, Manner::Terminated(_)) => "   # stopped with SIGTERM",
            (_, Manner::BesidePrompt) => "   # with the credentials of the other place",
            _ => "",
        };
        if run.context != Context::Normal {
            self.site.enter(Context::Normal)?;
        }
        self.report.story.push(format!("$ formwork {line}{remark}"));
        self.report.story.extend(ran.transcript());
        if ran.printed(SECRET) {
            self.report.faults.push("the command printed the secret".to_owned());
        }
        self.report.commands += 1;
        Ok(ran)
    }

    fn line(&self, run: &Run) -> Result<String, Error> {
        let command = &run.command;
        if let Command::Rollback(stack) = command {
            let operations = self.operations(stack)?;
            let earlier = operations.get(1).ok_or("the history has no earlier operation")?;
            return Ok(format!("{command} --to {}", earlier.id));
        }
        if *command == Command::Cancel {
            let operations = self.operations(STACKS[0])?;
            let last = operations.first().ok_or("the history is empty")?;
            return Ok(format!("{command} {}", last.id.trim_end_matches(RESTORE_SUFFIX)));
        }
        let command = match run.refresh {
            Some(refresh) => format!("{command} --refresh {}", refresh.name()),
            None => command.to_string(),
        };
        Ok(match run.environment {
            Environment::Prod => command,
            Environment::Dev => format!("{command} --environment dev {}", run.environment.file()),
        })
    }

    /// The operations of a stack, newest first.
    pub(crate) fn operations(&self, stack: &str) -> Result<Vec<Operation>, Error> {
        let history = self.project.run(&format!("history --stack {stack}"), &Variables::new(), None)?;
        let operation = |line: &String| {
            let id = line.split_whitespace().next().filter(|word| word.starts_with("op_"))?;
            Some(Operation { id: id.to_owned(), is_open: line.contains(" InProgress ") })
        };
        Ok(history.lines.iter().filter_map(operation).collect())
    }

    fn variables(&self, run: &Run) -> Result<Variables, Error> {
        let mut variables = self.site.enter(run.context)?;
        if run.manner == Manner::BesidePrompt {
            variables.extend(self.site.other_credentials()?);
        }
        if run.source.has_secret() {
            variables.push(("FORMWORK_VAR_token", SECRET.to_owned()));
        }
        Ok(variables)
    }

    pub(crate) fn list(&self) -> Result<Listing, Error> {
        let mut listing = Listing::new();
        for place in Place::BOTH {
            let found = self.site.list(place)?.into_iter();
            listing.extend(found.map(|(name, found)| (format!("{}:{name}", place.name()), found)));
        }
        Ok(listing)
    }

    /// Gives each new object a marker. The next listing shows whether that worked.
    pub(crate) fn mark(&mut self, addresses: impl IntoIterator<Item = Address>) -> Result<(), Error> {
        for address in addresses {
            if let Some(found) =
                self.listing.get_mut(&address.to_string()).filter(|object| object.marker.is_none())
            {
                let marker = 1 + self.marked % MARKERS;
                self.site.mark(address, marker)?;
                found.marker = Some(marker);
                self.marked += 1;
            }
        }
        Ok(())
    }
}

/// The lines of the parts that only one of two texts has, marked as in a diff.
pub(crate) fn differing_parts(old: &str, new: &str, separator: &str) -> Vec<String> {
    let mut lines = Vec::new();
    for (sign, text, other) in [('-', old, new), ('+', new, old)] {
        let known: Vec<&str> = other.split(separator).collect();
        let differing = text.split(separator).filter(|part| !known.contains(part));
        lines.extend(differing.flat_map(str::lines).map(|line| format!("  {sign} {line}")));
    }
    lines
}
