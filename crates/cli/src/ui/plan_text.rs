//! Lays out the changes of a plan. Each has a title with its symbol, followed by its causes, its properties and its
//! warnings.

use super::condensed::SharedDifferences;
use super::excerpt::{self, Extent};
use super::plan_change::{Change, CondensedUpdate};
use super::plan_summary::{ACTIONS, INVOKE, Summary, TargetChange};
use super::plan_targets::TargetsInUse;
use super::value_diff::{self, Entry, Space, Tone};
use super::{literal, object_id, output_references, releases, wrap};
use crate::error::SourceText;
use crate::ui::style::Styles;
use crate::ui::text::{columns, listed};
use formwork_api::view::Plan;
use formwork_api::{InnerChange, PropertyChange, SettingChange, ShownAction, SourcePlace};
use formwork_diagnostics::clean;
use owo_colors::{OwoColorize as _, Style};
use serde_json::Value;
use std::fmt::Write as _;

/// With more creates than this, their properties are left out.
const MAX_DETAILED_CREATES: usize = 50;
/// The column of source locations.
const PLACE_COLUMN: usize = 61;
/// The indentation of everything below a change.
const INDENT: usize = 6;
/// The columns for the names of the attributes that are known only after the apply.
const UNKNOWN_NAMES_WIDTH: usize = 60;
/// The columns that the rest of their line takes.
const UNKNOWN_LINE_REST: usize = INDENT + " and 99 more  (known after apply)".len();
/// The further indentation of the changes inside a module.
const INNER_INDENT: usize = 4;
/// The least space before a source location.
const PLACE_GAP: usize = 3;

/// How to show a plan.
#[derive(Clone, Copy, Default)]
pub(crate) struct Options<'a> {
    /// The template, if its locations do not name a file.
    pub(crate) source: Option<&'a SourceText>,
    /// Whether the properties of creates are shown however many there are, and values however long they are.
    pub(crate) all_properties: bool,
}

/// The changes of a plan as text.
pub(super) struct ListedChanges {
    pub(super) text: String,
    /// The notes that say what the text leaves out.
    pub(super) omissions: String,
}

/// Lists the changes of a plan below `heading`. `drain` may take the text so far after each change.
pub(super) fn list_changes(
    planned: &Plan,
    summary: &Summary<'_>,
    heading: &str,
    options: Options<'_>,
    style: Styles,
    screen: Option<usize>,
    drain: impl Fn(&mut String),
) -> ListedChanges {
    let all: Vec<Change<'_>> =
        super::plan_order::by_module(&planned.changes).into_iter().map(Change).collect();
    let is_listed = |change: &&Change<'_>| {
        change.action() != ShownAction::NoOp && (options.all_properties || !releases::is_summed_up(change.0))
    };
    let shown: Vec<&Change<'_>> = all.iter().filter(is_listed).collect();
    let creates = shown.iter().filter(|change| change.action() == ShownAction::Create).count();
    let mut page = PlanText {
        text: wrap::lines(heading, screen),
        source: options.source,
        style,
        names_stacks: summary.stacks.len() > 1,
        targets: TargetsInUse::from_plan(planned),
        screen,
        margin: 0,
        lists_creates: options.all_properties || creates <= MAX_DETAILED_CREATES,
        extent: if options.all_properties { Extent::Whole } else { Extent::Excerpt },
        is_cut: false,
        is_spaced: true,
    };
    // Many long updates of Kubernetes objects are condensed. `shared` is `None` if the plan is short enough without.
    let briefs: Vec<Option<CondensedUpdate<'_>>> =
        shown.iter().map(|change| if options.all_properties { None } else { change.brief(INDENT) }).collect();
    let shared = SharedDifferences::among(
        &briefs.iter().flatten().map(|brief| brief.fields.as_slice()).collect::<Vec<_>>(),
    );
    for (change, brief) in shown.iter().zip(&briefs) {
        match brief.as_ref().zip(shared.as_ref()) {
            Some((brief, shared)) => page.write_condensed(change, brief, shared),
            None => page.write_change(change, summary.target_change(change.0)),
        }
        drain(&mut page.text);
    }
    if let Some(shared) = &shared {
        page.text.push_str(&shared.legend());
        page.is_spaced = true;
    }
    for setting in &summary.settings {
        page.write_setting(setting);
    }
    let mut omissions = String::new();
    if !page.lists_creates {
        let _ = writeln!(
            omissions,
            "\nThe properties of {creates} new resources are left out; `--all-properties` shows them."
        );
    }
    if page.is_cut {
        omissions
            .push_str("\nParts of long values are left out; a plan with `--all-properties` shows them.\n");
    }
    ListedChanges { text: page.text, omissions }
}

/// The way in which the properties of a change are listed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Listing {
    /// Each old value with its new one.
    Differences,
    /// The values of a new object.
    New,
    /// The arguments of a read or of an action.
    Arguments,
}

impl Listing {
    fn from_action(action: &ShownAction) -> Self {
        match action {
            ShownAction::Create => Self::New,
            _ if action.as_str() == INVOKE => Self::Arguments,
            _ => Self::Differences,
        }
    }
}

/// The text of a plan while it is written.
#[expect(clippy::struct_excessive_bools, reason = "independent facts, not states")]
struct PlanText<'a> {
    text: String,
    source: Option<&'a SourceText>,
    style: Styles,
    /// Whether each change names its stack, because the plan changes several.
    names_stacks: bool,
    targets: TargetsInUse<'a>,
    screen: Option<usize>,
    /// The indentation that is added to the lines afterwards.
    margin: usize,
    /// Whether the properties of new resources are shown.
    lists_creates: bool,
    extent: Extent,
    /// Whether any part of a difference was left out.
    is_cut: bool,
    /// Whether a blank line comes before the next change.
    is_spaced: bool,
}

impl PlanText<'_> {
    /// The type and label of a change, with its stack if the plan has several.
    fn name_of(&self, change: &Change<'_>) -> String {
        let mut title = format!("{}  {}", change.0.resource_type, change.0.logical_id);
        if self.names_stacks
            && let Some(stack) = change.stack()
        {
            let _ = write!(title, "   in stack {stack}");
        }
        title
    }

    /// The end of a change's title: its target, unless that is obvious, and the id of the object that it removes. The
    /// label cannot be relied on for either, since the author chooses it.
    fn target_and_id(&self, change: &Change<'_>) -> String {
        let action = change.action();
        let details = &change.0.details;
        let mut text = String::new();
        if let Some(target) = &details.target
            && self.targets.is_ambiguous(change.0)
        {
            let _ = write!(text, "   at target {target}");
        }
        if let Some(target) = &details.new_target {
            let _ = write!(text, " → {target}");
        }
        if matches!(action, ShownAction::Delete | ShownAction::Forget)
            && let Some(id) = &change.0.physical_resource_id
            && *id != change.0.logical_id
            && details.inner_changes.is_empty()
        {
            let _ = write!(text, "   id {}", object_id::short(id));
        }
        text
    }

    /// Writes an update in its short form, with numbered marks for the differences that it shares with others.
    fn write_condensed(
        &mut self,
        change: &Change<'_>,
        brief: &CondensedUpdate<'_>,
        shared: &SharedDifferences,
    ) {
        let (marks, lines) = shared.split(&brief.fields, INDENT);
        let title = format!("{}{}   {marks}", self.name_of(change), self.target_and_id(change));
        self.write_title(&ShownAction::Update, title.trim_end(), change.0.place.as_ref());
        for cause in &brief.causes {
            self.write_note(&object_id::shortened_in(cause), self.style.quiet);
        }
        self.is_cut |= brief.summary.is_some() || lines.iter().any(excerpt::is_cut);
        for line in lines {
            let _ = writeln!(self.text, "{}", line.styled(self.style));
        }
        if let Some(summary) = &brief.summary {
            self.write_note(summary, Style::new());
        }
        let settings = change.settings();
        let settings = settings.iter().map(|setting| (format!("({})", clean(&setting.name)), setting));
        self.write_properties(&settings.collect::<Vec<_>>(), Listing::Differences);
        for warning in &change.0.details.warnings {
            self.write_note(&format!("warning: {warning}"), self.style.warning);
        }
        self.is_spaced = false;
    }

    /// Writes a change in its full form.
    fn write_change(&mut self, change: &Change<'_>, target_change: Option<TargetChange<'_>>) {
        let action = change.action();
        let mut title = self.name_of(change);
        if action == ShownAction::Move {
            let _ = write!(title, "   from {}; nothing changes at the provider", change.origin());
            self.write_title(&action, &title, None);
            self.is_spaced = false;
            return;
        }
        title += &self.target_and_id(change);
        self.write_title(&action, &title, change.0.place.as_ref());
        let length = self.text.len();
        if matches!(action, ShownAction::ReplaceCleanup | ShownAction::ReplaceRetained) {
            // The label refers to the replacement, so the old object is identified by its id.
            let id = object_id::short(change.0.physical_resource_id.as_deref().unwrap_or_default());
            self.write_note(&id, self.style.quiet);
        }
        let mut properties = Vec::new();
        if action != ShownAction::Create || self.lists_creates {
            properties = change.properties();
            properties.extend(change.0.details.defaults.iter().cloned());
            properties.extend(change.outputs());
        }
        let mut causes = change.causes(&properties);
        let dependencies = change.take_dependencies(&mut properties);
        if let Some(TargetChange { old, new }) = target_change {
            let label = &change.0.logical_id;
            // The planner sees the resource at its old target as no longer declared, which would mislead. That cause is
            // matched by its text: it is a part of the plan's hash, and has no kind of its own.
            let undeclared = format!("`{label}` is no longer declared");
            causes.retain(|cause| *cause != undeclared);
            self.write_note(
                &format!("the target of `{label}` changed from `{old}` to `{new}`"),
                self.style.warning,
            );
            self.write_note(
                &format!("to keep it, set its `target` to `{old}`; a resource without `target` gets the first target"),
                self.style.warning,
            );
        }
        for cause in causes.into_iter().chain(dependencies.as_deref()) {
            self.write_note(&object_id::shortened_in(cause), self.style.quiet);
        }
        let summary = match self.extent {
            Extent::Excerpt => super::crd::summarise(&change.0.resource_type, &mut properties),
            Extent::Whole => None,
        };
        let named = properties.iter().map(|property| (literal::name(&property.name), property));
        let settings = change.settings();
        let settings = settings.iter().map(|setting| (format!("({})", clean(&setting.name)), setting));
        let named: Vec<_> = named.chain(settings).collect();
        if action == ShownAction::Read {
            self.write_arguments(named);
        } else {
            self.write_properties(&named, Listing::from_action(&action));
        }
        if let Some(summary) = summary {
            self.write_note(&summary, Style::new());
            self.is_cut = true;
        }
        for inner in &change.0.details.inner_changes {
            self.write_inner_change(inner);
        }
        for warning in &change.0.details.warnings {
            self.write_note(&format!("warning: {warning}"), self.style.warning);
        }
        self.is_spaced = self.text.len() > length;
    }

    /// Writes all arguments of a data source, and then their differences from those of its last read.
    fn write_arguments(&mut self, mut arguments: Vec<(String, &PropertyChange)>) {
        let declared: Vec<_> =
            arguments.iter().filter(|(_, argument)| argument.after.is_some()).cloned().collect();
        self.write_properties(&declared, Listing::Arguments);
        let was_read = arguments.iter().any(|(_, argument)| argument.before.is_some());
        arguments.retain(|(_, argument)| argument.before != argument.after && !is_computed(argument));
        if was_read && !arguments.is_empty() {
            self.write_note("changed since the last read:", self.style.strong);
            self.write_properties(&arguments, Listing::Differences);
        }
    }

    /// Writes the change of an object inside a Terraform module, like any other change but further indented.
    fn write_inner_change(&mut self, change: &InnerChange) {
        let mut title = change.address.clone();
        if let Some(old) = &change.moved_from {
            let _ = write!(title, "   from {old}");
        }
        if let Some(id) = &change.id {
            let _ = write!(title, "   id {id}");
        }
        // Write into an empty buffer, so that the lines can be indented afterwards.
        let outer = std::mem::take(&mut self.text);
        self.margin = INNER_INDENT;
        self.is_spaced = false;
        let action = ShownAction::from(change.action.as_str());
        if action == ShownAction::Forget {
            title.push_str("   leaves the state; the object is kept");
        }
        self.write_title(&action, &title, change.place.as_ref());
        let named: Vec<_> =
            change.properties.iter().map(|property| (literal::name(&property.name), property)).collect();
        if action == ShownAction::Read {
            self.write_arguments(named);
        } else if action == ShownAction::Delete {
            self.write_old_values(&named);
        } else if action != ShownAction::Create || self.lists_creates {
            self.write_properties(&named, Listing::from_action(&action));
        }
        self.margin = 0;
        let inner = std::mem::replace(&mut self.text, outer);
        for line in inner.lines() {
            let _ = writeln!(self.text, "{:INNER_INDENT$}{line}", "");
        }
    }

    /// Writes the attributes of an object that is deleted.
    fn write_old_values(&mut self, attributes: &[(String, &PropertyChange)]) {
        let width = value_diff::name_width(attributes.iter().map(|(name, _)| name.as_str()));
        for (name, attribute) in attributes {
            let Some(value) = &attribute.before else { continue };
            for line in self.whole_value(name, value, width, Tone::Removed) {
                self.is_cut |= excerpt::is_cut(&line);
                let _ = writeln!(self.text, "{}", line.styled(self.style));
            }
        }
    }

    /// The lines of a value that is shown without another. Those of a document, below its name, have the `tone`.
    fn whole_value(&self, name: &str, value: &Value, width: usize, tone: Tone) -> Vec<value_diff::Line> {
        let mut lines = value_diff::added(name, value, INDENT, width, self.space());
        for line in lines.iter_mut().skip(1) {
            line.tone = tone;
        }
        lines
    }

    /// Writes a change to something other than a resource, such as a stack's description or policy.
    fn write_setting(&mut self, setting: &SettingChange) {
        let SettingChange { kind, stack, effect, change, .. } = setting;
        let action = match (&change.before, &change.after) {
            (None, _) => ShownAction::Create,
            (_, None) => ShownAction::Delete,
            _ => ShownAction::Update,
        };
        let mut title = format!("{kind} {}", change.name).trim_end().to_owned();
        let _ = match (effect, stack) {
            (Some(effect), _) => write!(title, "   {effect}"),
            (None, Some(stack)) if kind == "project" => write!(title, " that owns stack {stack}"),
            // A stack has one label, description and environment, so they have no name.
            (None, Some(stack)) if change.name.is_empty() => write!(title, " of stack {stack}"),
            (None, Some(stack)) => write!(title, "   of stack {stack}"),
            (None, None) => Ok(()),
        };
        self.write_title(&action, &title, change.place.as_ref());
        // For a policy that is added or removed, the effect makes the value redundant.
        self.is_spaced = effect.is_none() || action == ShownAction::Update;
        if self.is_spaced {
            let mut change = output_references::marked(setting);
            change.place = None;
            self.write_properties(&[("value".to_owned(), &change)], Listing::from_action(&action));
        }
    }

    /// Writes the first line of a change: the action's symbol, the title and the source location.
    fn write_title(&mut self, action: &ShownAction, title: &str, place: Option<&SourcePlace>) {
        let other = if action.as_str() == INVOKE { "!" } else { "?" };
        let symbol =
            ACTIONS.iter().find(|(known, ..)| known == action).map_or(other, |(_, symbol, _)| *symbol);
        let tone = match symbol {
            "+" => self.style.done,
            "<=" => self.style.active,
            "-" | "±" => self.style.error,
            _ => self.style.warning,
        };
        if self.is_spaced {
            self.text.push('\n');
        }
        let indent = 3 - symbol.chars().count();
        let line = format!("{:indent$}{} {}", "", symbol.style(tone), clean(title));
        let line = self.with_place(wrap::lines(&line, self.room()), place);
        let _ = writeln!(self.text, "{line}");
    }

    /// Writes an indented line below a title.
    fn write_note(&mut self, note: &str, tone: Style) {
        let line = format!("{:INDENT$}{}", "", clean(note).style(tone));
        let line = wrap::lines(&line, self.room());
        let _ = writeln!(self.text, "{line}");
    }

    /// Writes the differences of properties. If several are only known after the apply, they share one line.
    fn write_properties(&mut self, properties: &[(String, &PropertyChange)], listing: Listing) {
        let unknown: Vec<&str> = properties
            .iter()
            .filter(|(_, property)| is_computed(property))
            .map(|(name, _)| name.as_str())
            .collect();
        let shares_line = unknown.len() > 1;
        let properties: Vec<_> =
            properties.iter().filter(|(_, property)| !(shares_line && is_computed(property))).collect();
        let width = value_diff::name_width(properties.iter().map(|(name, _)| name.as_str()));
        for (name, property) in properties {
            let before = property.before.as_ref();
            let after = property.after.as_ref();
            // An attachment is replaced with its object, although the name that it has stays the same.
            let only_follows = before == after && !property.forces_replacement.is_empty();
            let lines = match after {
                Some(value) if listing == Listing::New => self.whole_value(name, value, width, Tone::Added),
                Some(value) if listing == Listing::Arguments || only_follows => {
                    self.whole_value(name, value, width, Tone::Plain)
                }
                _ => value_diff::changed(
                    Entry { name, before, after, unordered: property.unordered },
                    INDENT,
                    width,
                    self.space(),
                ),
            };
            self.is_cut |= lines.iter().any(excerpt::is_cut);
            for (at, line) in lines.iter().enumerate() {
                let mut line = line.styled(self.style);
                if at == 0 {
                    line = self.with_place(self.with_replacement(line, property), property.place.as_ref());
                }
                let _ = writeln!(self.text, "{line}");
            }
        }
        if shares_line {
            let room = self.room().map_or(usize::MAX, |room| room.saturating_sub(UNKNOWN_LINE_REST));
            let names = match self.extent {
                Extent::Whole => unknown.join(", "),
                Extent::Excerpt => listed(&unknown, room.min(UNKNOWN_NAMES_WIDTH)),
            };
            self.write_note(&format!("{names}  (known after apply)"), Style::new());
        }
    }

    /// The columns that a line may take on the screen.
    fn room(&self) -> Option<usize> {
        self.screen.map(|screen| screen.saturating_sub(self.margin))
    }

    fn space(&self) -> Space {
        let columns = self.room().map_or(literal::WIDTH, |room| room.min(literal::WIDTH));
        Space { extent: self.extent, columns }
    }

    /// A property's first line, with the note that its change replaces the object. Only the note is ever broken.
    fn with_replacement(&self, line: String, property: &PropertyChange) -> String {
        let Some(note) = forces_replacement(property) else { return line };
        let joined = format!("{line}   {note}");
        if self.room().is_none_or(|room| wrap::visible_columns(&joined) <= room) {
            return joined;
        }
        format!("{line}\n{}", wrap::lines(&format!("{:INDENT$}  {note}", ""), self.room()))
    }

    /// A text with a source location in its column. To fit the screen, that moves left, or else to the next line.
    fn with_place(&self, text: String, place: Option<&SourcePlace>) -> String {
        let Some(place) = place else { return text };
        let Some(file) = self.source.map(|source| source.name.as_str()).or(place.file.as_deref()) else {
            return text;
        };
        let place = format!("{}:{}", clean(file), place.line);
        let used = wrap::visible_columns(text.rsplit('\n').next().unwrap_or_default());
        let last_column = self.room().map_or(usize::MAX, |room| room.saturating_sub(columns(&place)));
        let column = last_column.min(PLACE_COLUMN - self.margin);
        if used + PLACE_GAP > last_column {
            return format!("{text}\n{:column$}{place}", "");
        }
        let padding = column.saturating_sub(used).max(PLACE_GAP);
        format!("{text}{:padding$}{place}", "")
    }
}

/// Whether all that can be said of a property is that the apply will give it a value.
fn is_computed(property: &PropertyChange) -> bool {
    let is_bare = |after: &Value| {
        after.as_object().is_some_and(|members| members.len() == 1)
            && after[PropertyChange::UNKNOWN].as_array().is_some_and(Vec::is_empty)
    };
    property.before.is_none()
        && property.forces_replacement.is_empty()
        && property.after.as_ref().is_some_and(is_bare)
}

/// The note on a property whose change replaces the object.
fn forces_replacement(property: &PropertyChange) -> Option<String> {
    match property.forces_replacement.as_slice() {
        [] => None,
        [path] if *path == property.name => Some("forces replacement".to_owned()),
        paths => Some(format!("forces replacement: {}", clean(&paths.join(", ")))),
    }
}
