//! Shows the progress of an operation on stderr: live on a terminal, one line per event elsewhere.

mod already_exists;
mod bar;
mod run_log;
mod screen;
mod unknown_outcome;
mod waiting_deletes;

use crate::args;
use crate::ui::style::Styles;
use crate::ui::{object_id, text};
use bar::Bar;
use formwork_api::{OperationEnd, OperationEvent, PlannedStep, WaitingFor};
use formwork_core_model::{EventAction, EventStatus, OperationStatus, ProjectId};
use formwork_diagnostics::clean;
use indexmap::IndexMap;
use screen::{Line, Screen};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::io::{IsTerminal as _, stderr};
use std::time::{Duration, Instant};

/// How often the ages of active steps are redrawn.
const REDRAW: Duration = Duration::from_millis(100);
/// How long plain output may be silent before it prints a heartbeat.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(15);
/// The maximum number of active steps that are drawn.
const MAX_ACTIVE: usize = 12;

/// The progress mode, with `auto` resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Live,
    Plain,
    Json,
    /// No progress, but failed steps and the summary of a failed operation.
    Failures,
    None,
}

/// An operation's progress.
pub(crate) struct Progress {
    mode: Mode,
    style: Styles,
    screen: Screen,
    started: Instant,
    last_printed: Instant,
    /// The running steps, by [`active_key`].
    active: IndexMap<String, RunningStep>,
    bar: Bar,
    failures: Vec<String>,
    /// The creates whose outcome stayed unknown, by the names that `--adopt` and `--discard` take.
    unknown: Vec<String>,
    existing: already_exists::ExistingObjects,
    waiting: waiting_deletes::WaitingDeletes,
    /// Where the resources are declared, by type and label; read at the first failure.
    places: Option<HashMap<(String, String), String>>,
    /// The resources that are only removed from the state, for the steps that fail or are skipped; read with `places`.
    forgets: HashSet<(String, String)>,
    /// The labels of the stacks that are shown with their resources, by id.
    stacks: HashMap<String, String>,
    ticker: tokio::time::Interval,
}

/// A step that has started and not ended.
struct RunningStep {
    line: String,
    since: Instant,
    attempt: u32,
    note: Option<String>,
}

/// The suggested next step after a failed operation.
#[derive(Clone, Copy, Debug)]
pub(crate) enum NextStep<'a> {
    /// Run this.
    Command(&'a str),
    /// Run this, which writes a plan file, and apply that.
    Replan(&'a str),
    /// Save a new plan file and apply that. The command that saved the old one is not known.
    SaveAgain,
    /// Run the same command again. It is not quoted, because it may contain secrets.
    Same,
}

/// How the view ends.
pub(crate) enum Ending<'a> {
    /// The operation has ended. `is_success` and `counts` are from its record of outcomes. `next` is suggested if it failed.
    Over {
        end: &'a OperationEnd,
        is_success: bool,
        counts: &'a BTreeMap<String, usize>,
        next: Option<NextStep<'a>>,
    },
    /// The user stopped following the operation, which continues in the server.
    Detached { operation: &'a str, program: &'a str },
    /// The user ended the process that was running the operation.
    Interrupted { operation: &'a str },
}

impl Progress {
    pub(crate) fn new(how: args::Progress) -> Self {
        let mode = match how {
            args::Progress::Auto if stderr().is_terminal() => Mode::Live,
            args::Progress::Auto | args::Progress::Plain => Mode::Plain,
            args::Progress::Json => Mode::Json,
            args::Progress::None => Mode::Failures,
        };
        let mut ticker = tokio::time::interval(REDRAW);
        ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Skip);
        Self {
            mode,
            style: Styles::new(),
            screen: Screen::default(),
            started: Instant::now(),
            last_printed: Instant::now(),
            active: IndexMap::new(),
            bar: Bar::default(),
            failures: Vec::new(),
            unknown: Vec::new(),
            existing: already_exists::ExistingObjects::default(),
            waiting: waiting_deletes::WaitingDeletes::default(),
            places: None,
            forgets: HashSet::new(),
            stacks: HashMap::new(),
            ticker,
        }
    }

    /// For a command that reports a failure itself: without progress, nothing is printed at all.
    pub(crate) fn without_own_failures(self) -> Self {
        Self { mode: if self.mode == Mode::Failures { Mode::None } else { self.mode }, ..self }
    }

    /// Whether the view is drawn on a terminal, where it has a bar.
    pub(crate) fn is_live(&self) -> bool {
        self.mode == Mode::Live
    }

    /// Records whether the state is this machine's own, which the advice after a failure may mention.
    pub(crate) fn set_local(&mut self, is_local: bool) {
        self.existing.is_local = is_local;
    }

    /// Shows the resources of these stacks as `STACK/LABEL`.
    pub(crate) fn name_stacks(&mut self, project: &ProjectId, labels: &[String]) {
        let id = |label: &str| formwork_forma::stack_id(project, label).as_str().to_owned();
        self.stacks = labels.iter().map(|label| (id(label), label.clone())).collect();
    }

    /// The name by which an event's resource is shown.
    fn name_of(&self, event: &OperationEvent) -> String {
        let label = event.logical_id.as_deref().unwrap_or_default();
        self.stacks
            .get(&event.formation_id)
            .map_or_else(|| label.to_owned(), |stack| format!("{stack}/{label}"))
    }

    /// Sets the steps that the bar counts. Call it before the first event.
    pub(crate) fn expect_steps(&mut self, steps: &[PlannedStep]) {
        self.bar = Bar::new(steps);
    }

    /// Whether [`Self::locate`] should be called before an event.
    pub(crate) fn needs_places(&self, event: &OperationEvent) -> bool {
        let is_shown = !matches!(self.mode, Mode::Json | Mode::None);
        is_shown && self.places.is_none() && event.status == EventStatus::Failed && event.logical_id.is_some()
    }

    /// Sets the steps whose source locations are shown with their failures.
    pub(crate) fn locate(&mut self, steps: Vec<PlannedStep>) {
        self.existing.note_plan(&steps);
        self.waiting.note_plan(&steps);
        // To forget a resource is to remove it only from the state. Labels are unique only within a stack, so one label
        // may have both steps. It then counts as a delete, since calling a delete a forget would be the worse mistake.
        let named = |action: &str| -> HashSet<_> {
            let steps = steps.iter().filter(|step| step.action == action);
            steps.map(|step| (step.resource_type.clone(), step.logical_id.clone())).collect()
        };
        self.forgets = &named("forget") - &named("delete");
        self.places = Some(places(steps));
    }

    /// Waits for the next tick, then redraws or prints a heartbeat if one is due. It never returns in the JSON and
    /// silent modes.
    pub(crate) async fn tick(&mut self) {
        if !matches!(self.mode, Mode::Live | Mode::Plain) {
            return std::future::pending().await;
        }
        self.ticker.tick().await;
        if self.mode == Mode::Plain && self.last_printed.elapsed() >= HEARTBEAT_INTERVAL {
            self.say(&Line::plain(still_running(&self.active, self.started.elapsed())));
        }
        self.redraw();
    }

    /// Shows an event of the operation.
    pub(crate) fn event(&mut self, event: &OperationEvent) {
        match self.mode {
            Mode::None => return,
            Mode::Json => {
                if let Ok(line) = serde_json::to_string(event) {
                    crate::ui::say(format_args!("{}", text::json(line)));
                }
                return;
            }
            Mode::Plain | Mode::Live | Mode::Failures => {}
        }
        let Some(label) = &event.logical_id else { return };
        let name = self.name_of(event);
        if let Some(line) = run_log::line_of(event) {
            // The next tick redraws, since a script may print thousands of lines at once.
            return self.log_line(event, &name, &line);
        }
        let kind = event.resource_type.as_deref().unwrap_or_default();
        let subject = |action: &str| clean(&format!("{action} {kind} {name}"));
        let planned = subject(action_name(event));
        match event.status {
            EventStatus::Started => self.step_started(event, planned),
            EventStatus::Waiting => self.step_waiting(event, &planned),
            EventStatus::Succeeded | EventStatus::Failed | EventStatus::Skipped => {
                let age = self
                    .active
                    .shift_remove(&active_key(event, &planned))
                    .map(|active| active.since.elapsed());
                self.end_log(event, &name);
                self.bar.finish(event);
                let forgets = event.is_forget()
                    || event.action == EventAction::Delete
                        && self.forgets.contains(&(kind.to_owned(), label.clone()));
                self.step_ended(event, &if forgets { subject("forget") } else { planned }, age);
            }
        }
        self.redraw();
    }

    /// Records a step as running. Plain output also gets a line, for the first attempt only.
    fn step_started(&mut self, event: &OperationEvent, subject: String) {
        let attempt = event.attempt.unwrap_or(1);
        if self.mode == Mode::Plain && attempt <= 1 {
            self.print_marked("…", self.style.active, &subject);
        }
        let key = active_key(event, &subject);
        self.active.insert(key, RunningStep { line: subject, since: Instant::now(), attempt, note: None });
    }

    /// Shows why a running step is waiting.
    fn step_waiting(&mut self, event: &OperationEvent, subject: &str) {
        let note = clean(event.note.as_deref().unwrap_or("waiting"));
        if self.mode == Mode::Plain {
            self.print_marked("…", self.style.active, &format!("{subject}: {note}"));
        }
        if let Some(active) = self.active.get_mut(&active_key(event, subject)) {
            active.note = Some(note);
        }
    }

    /// Prints the line of a step that succeeded, was skipped or failed. `age` is how long it ran.
    fn step_ended(&mut self, event: &OperationEvent, subject: &str, age: Option<Duration>) {
        let took =
            age.filter(|age| age.as_millis() >= 100).map_or_default(|age| format!("  {}", seconds(age)));
        match (event.status, event.action) {
            (EventStatus::Succeeded, EventAction::NoOp) => {}
            (EventStatus::Succeeded, _) => {
                let id = clean(&object_id::short(event.physical_resource_id.as_deref().unwrap_or_default()));
                let why = event.unsent_delete_note().map_or_default(|note| format!("  {}", clean(note)));
                self.print_progress_line("✓", self.style.done, &format!("{subject}  {id}{took}{why}"));
            }
            (EventStatus::Skipped, _) => {
                self.waiting.note(event);
                let why = event.note.as_deref().or(event.error.as_ref().map(|error| error.message.as_str()));
                let why = clean(why.unwrap_or("a step before it failed"));
                // The action's name, "rollback-skipped", already has the word.
                let skipped = if event.action == EventAction::RollbackSkipped { "" } else { " skipped" };
                self.print_progress_line("-", self.style.quiet, &format!("{subject}{skipped}: {why}"));
            }
            _ => {
                let why = event.error.as_ref().map_or_else(
                    || "failed".to_owned(),
                    |error| format!("{}: {}", error.code, error.message),
                );
                let resource = event.resource_type.clone().zip(event.logical_id.clone());
                let place =
                    resource.and_then(|key| self.places.as_ref()?.get(&key)).map_or("", String::as_str);
                let why = clean(&format!("{why}{place}"));
                self.print_marked("✗", self.style.error, &format!("{subject}{took}  {why}"));
                self.failures.push(subject.to_owned());
                let name = self.name_of(event);
                self.existing.note_failure(event, name);
                self.waiting.note(event);
                self.unknown.extend(event.error.as_ref().and_then(unknown_outcome::name));
            }
        }
    }

    /// Prints the waiting steps from a server's heartbeat. Only plain output needs this, since it is otherwise silent.
    pub(crate) fn waiting(&mut self, waiting: &[WaitingFor]) {
        if self.mode != Mode::Plain || waiting.is_empty() {
            return;
        }
        let named: Vec<_> =
            waiting.iter().take(3).map(|step| format!("{} ({})", step.logical_id, step.on)).collect();
        let text = format!(
            "waiting for {}{}, {} in all",
            clean(&named.join(", ")),
            and_more(waiting.len().saturating_sub(named.len())),
            seconds(self.started.elapsed())
        );
        self.print_marked("…", self.style.active, &text);
    }

    /// Prints a message between the events.
    pub(crate) fn note(&mut self, text: &str) {
        if matches!(self.mode, Mode::Plain | Mode::Live) {
            self.say(&Line::plain(text));
            self.redraw();
        }
    }

    /// Prints the summary: the counts of outcomes, and the next step.
    pub(crate) fn end(&mut self, ending: &Ending<'_>) {
        self.screen.draw(&[]);
        let has_failed = matches!(ending, Ending::Over { is_success: false, .. });
        if matches!(self.mode, Mode::None | Mode::Json) || self.mode == Mode::Failures && !has_failed {
            return;
        }
        match ending {
            Ending::Over { end, is_success, counts, next } => {
                self.print_summary(end, *is_success, &tally(counts), *next);
            }
            Ending::Interrupted { operation } => self.say(&Line::plain(format!(
                "exiting: operation {operation} is interrupted; to end it, repeat the command or run `cancel`"
            ))),
            Ending::Detached { operation, program } => {
                self.say(&Line::plain(format!("detached: operation {operation} continues in the server")));
                self.say(&Line::plain(format!("  follow it:  {program} watch-operation {operation}")));
                self.say(&Line::plain(format!("  stop it:    {program} cancel-operation {operation}")));
            }
        }
    }

    /// Prints an ended operation's duration and counts. After a failure, the failed steps and the advice follow.
    fn print_summary(
        &mut self,
        end: &OperationEnd,
        is_success: bool,
        counts: &str,
        next: Option<NextStep<'_>>,
    ) {
        let took = seconds(self.started.elapsed());
        if end.status == OperationStatus::Succeeded {
            if is_success {
                self.print_marked("done", self.style.done, &format!("in {took}   {counts}"));
            } else {
                self.print_marked("incomplete", self.style.error, &format!("after {took}   {counts}"));
            }
            if let Some(left) = &end.error {
                self.say(&Line::plain(clean(&format!("  {}: {}", left.code, left.message))));
            }
            return;
        }
        let canceled = end.error.as_ref().is_some_and(|error| error.code == "CANCELED");
        let word = if canceled { "canceled" } else { "failed" };
        self.print_marked(word, self.style.error, &format!("after {took}   {counts}"));
        if !self.failures.is_empty() {
            self.say(&Line::plain(format!("  failed: {}", self.failures.join(", "))));
        } else if let Some(error) = end
            .error
            .as_ref()
            .filter(|error| error.code == formwork_core_model::ErrorCode::SharedObject.as_str())
        {
            // No step has failed, so nothing above says why. The message names the next command.
            return self.say(&Line::plain(clean(&format!("  {}: {}", error.code, error.message))));
        } else if self.mode == Mode::Failures
            && !canceled
            && let Some(error) = &end.error
        {
            self.say(&Line::plain(clean(&format!("  {}: {}", error.code, error.message))));
        }
        // A create with an unknown outcome must be settled first, so its advice replaces any other.
        let advice = if self.unknown.is_empty() {
            [self.waiting.advice(), self.existing.advice()].concat()
        } else {
            Vec::new()
        };
        for line in advice {
            self.say(&Line::plain(clean(&line)));
        }
        if !self.unknown.is_empty()
            && let Some(next) = next
        {
            for line in unknown_outcome::advice(&self.unknown, next) {
                self.say(&Line::plain(clean(&line)));
            }
        } else if let Some(next) = next {
            let cause = if canceled { "" } else { "fix the cause, then " };
            let next = match next {
                NextStep::Command(command) => format!("`{command}`"),
                NextStep::Replan(command) => {
                    format!("`{command}` with the same variables, project and options as before")
                }
                NextStep::SaveAgain => {
                    "run the same `--plan-out` command again, and apply the new plan".to_owned()
                }
                NextStep::Same => "run the same command again".to_owned(),
            };
            self.say(&Line::plain(format!("  next: {cause}{next}")));
        }
    }

    /// Prints a marked line, unless only failures are shown.
    fn print_progress_line(&mut self, mark: &'static str, style: owo_colors::Style, text: &str) {
        if self.mode != Mode::Failures {
            self.print_marked(mark, style, text);
        }
    }

    /// Prints a permanent line that begins with a styled mark, such as `✓`.
    fn print_marked(&mut self, mark: &'static str, style: owo_colors::Style, text: &str) {
        self.say(&Line { mark, style, text: text.to_owned() });
    }

    fn say(&mut self, line: &Line) {
        self.last_printed = Instant::now();
        self.screen.say(line);
    }

    /// Redraws the running steps and the bar, on a terminal only.
    fn redraw(&mut self) {
        if self.mode != Mode::Live {
            return;
        }
        let mut lines: Vec<_> =
            self.active.values().take(MAX_ACTIVE).map(|active| self.active_line(active)).collect();
        if self.active.len() > MAX_ACTIVE {
            lines.push(Line::plain(format!("  … and {} more", self.active.len() - MAX_ACTIVE)));
        }
        let elapsed = seconds(self.started.elapsed());
        lines.extend(self.bar.line().map(|bar| Line::plain(format!("{bar}  {elapsed}"))));
        self.screen.draw(&lines);
    }

    fn active_line(&self, active: &RunningStep) -> Line {
        let attempt =
            if active.attempt > 1 { format!("  attempt {}", active.attempt) } else { String::new() };
        let note = active.note.as_ref().map_or_default(|note| format!("  {note}"));
        let text = format!("{}  {}{attempt}{note}", active.line, seconds(active.since.elapsed()));
        Line { mark: "…", style: self.style.active, text }
    }
}

/// The numbers of resources by state, in words.
fn tally(counts: &BTreeMap<String, usize>) -> String {
    let words = [
        ("Success", "done"),
        ("Failed", "failed"),
        ("Left", "left"),
        ("Undone", "rolled back"),
        ("Rejected", "skipped"),
        ("Canceled", "canceled"),
        ("NotStarted", "not started"),
        ("Unchanged", "unchanged"),
    ];
    let parts =
        words.into_iter().filter_map(|(state, words)| Some(format!("{} {words}", counts.get(state)?)));
    let parts: Vec<_> = parts.collect();
    if parts.is_empty() { "no resources".to_owned() } else { parts.join(" · ") }
}

/// The heartbeat line of plain output.
fn still_running(active: &IndexMap<String, RunningStep>, elapsed: Duration) -> String {
    let named: Vec<_> = active.values().take(3).map(|active| active.line.as_str()).collect();
    if named.is_empty() {
        return format!("… still running, {} in all", seconds(elapsed));
    }
    let more = and_more(active.len() - named.len());
    format!("… still running: {}{more}, {} in all", named.join(", "), seconds(elapsed))
}

fn and_more(count: usize) -> String {
    if count > 0 { format!(" and {count} more") } else { String::new() }
}

fn action_name(event: &OperationEvent) -> &'static str {
    // Events have no action for a read. One that succeeds has no event, unlike the move of a data source.
    let is_read = event.status != EventStatus::Succeeded
        && event.resource_type.as_deref().is_some_and(super::is_data_source);
    match event.action {
        EventAction::Record if is_read => "read",
        EventAction::Create => "create",
        EventAction::Update => "update",
        EventAction::Delete => "delete",
        EventAction::NoOp => "no-op",
        EventAction::Rollback => "rollback",
        EventAction::RollbackSkipped => "rollback-skipped",
        EventAction::Replace => "replace",
        EventAction::ReplaceCleanup => "delete old",
        EventAction::ReplaceRetained => "retain old",
        EventAction::Adopt => "adopt",
        EventAction::Record => "record",
        EventAction::Resolve => "resolve",
        EventAction::Decide => "decide",
        EventAction::Operation => "operation",
    }
}

fn seconds(duration: Duration) -> String {
    format!("{:.1}s", duration.as_secs_f64())
}

/// The key of a running step. Two stacks can have the same subject.
fn active_key(event: &OperationEvent, subject: &str) -> String {
    format!("{} {subject}", event.formation_id)
}

/// The source locations to show with failures, by type and label. A step does not name its stack, so resources with the
/// same type and label that are declared in different places have none.
fn places(steps: Vec<PlannedStep>) -> HashMap<(String, String), String> {
    let mut found: HashMap<_, Option<String>> = HashMap::new();
    for step in steps.into_iter().filter(|step| step.action != "no-op") {
        let place = step.place.and_then(|place| Some(format!("  ({}:{})", place.file?, place.line)));
        // A removal without a location is of an undeclared resource. Other such steps belong to a declared one.
        if place.is_none() && !matches!(step.action.as_str(), "delete" | "forget") {
            continue;
        }
        let known = found.entry((step.resource_type, step.logical_id)).or_insert_with(|| place.clone());
        if *known != place {
            *known = None;
        }
    }
    found.into_iter().filter_map(|(resource, place)| Some((resource, place?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_api::view::decode;
    use serde_json::json;

    fn active(names: &[&str]) -> IndexMap<String, RunningStep> {
        let step = |name: &&str| {
            let line = format!("create tool {name}");
            (line.clone(), RunningStep { line, since: Instant::now(), attempt: 1, note: None })
        };
        names.iter().map(step).collect()
    }

    #[test]
    fn a_heartbeat_names_what_is_under_way() {
        let elapsed = Duration::from_millis(31_240);
        assert_eq!(still_running(&active(&[]), elapsed), "… still running, 31.2s in all");
        assert_eq!(
            still_running(&active(&["A", "B", "C", "D", "E"]), elapsed),
            "… still running: create tool A, create tool B, create tool C and 2 more, 31.2s in all"
        );
    }

    #[tokio::test]
    async fn namesakes_in_two_stacks_are_two_active_steps() {
        let event = |stack: &str, status: &str| {
            let event = json!({
                "sequence": 1, "timestamp": "2026-01-01T00:00:00.000Z", "operation_id": "op_1", "formation_id": stack,
                "logical_id": "db", "resource_type": "tool", "action": "create", "status": status,
            });
            decode::<OperationEvent>(&event).expect("an event")
        };
        let mut progress = Progress::new(args::Progress::None);
        progress.event(&event("dev", "started"));
        progress.event(&event("prod", "started"));
        progress.event(&event("dev", "succeeded"));
        assert_eq!(progress.active.len(), 1);
    }

    #[test]
    fn a_failure_is_never_located_at_a_namesake() {
        let place_of = |steps: &[(&str, Option<u32>)]| {
            let step = |(action, line): &(&str, Option<u32>)| {
                let place = line.map(|line| {
                    json!({ "file": "main.pkl", "line": line, "column": 1, "end_line": line, "end_column": 2 })
                });
                let step = json!({ "id": 0, "logical_id": "db", "resource_type": "tool", "action": action, "place": place });
                decode(&step).expect("a step")
            };
            places(steps.iter().map(step).collect()).into_values().next()
        };
        let located = Some("  (main.pkl:3)".to_owned());
        assert_eq!(place_of(&[("delete", Some(3)), ("replace", Some(3)), ("cleanup", None)]), located);
        assert_eq!(place_of(&[("update", Some(3)), ("no-op", Some(9))]), located);
        assert_eq!(place_of(&[("update", Some(3)), ("update", Some(9))]), None);
        assert_eq!(place_of(&[("update", Some(3)), ("delete", None)]), None);
    }

    #[test]
    fn what_was_rolled_back_is_not_counted_as_done() {
        let counts = [("Undone", 2), ("Success", 1), ("Failed", 1), ("NotStarted", 1)];
        let counts = counts.map(|(state, count)| (state.to_owned(), count)).into();
        assert_eq!(tally(&counts), "1 done · 1 failed · 2 rolled back · 1 not started");
    }
}
