//! Formats a plan, the list of changes that an apply would make, and prints it on stderr.
//!
//! Each change has a title with its symbol, followed by its causes, its properties and its warnings.
//!
//! A `screen` is the width of the terminal that shows the plan. A pipe or a file has none, and gets unbroken lines.

use super::condensed::{self, FieldDifference, SharedDifferences};
use super::excerpt::{self, Extent};
use super::plan_summary::{self, Coverage, Summary, TargetChange};
use super::plan_targets::TargetsInUse;
use super::value_diff::{self, Entry, Space, Tone};
use super::{literal, object_id, output_references, partial_text, releases, wrap};
use crate::error::SourceText;
use crate::ui::style::Styles;
use crate::ui::text::{columns, listed, terminal_width};
use formwork_api::view::{self, Plan};
use formwork_api::{
    CauseKind, InnerChange, PlanDiff, PropertyChange, SettingChange, ShownAction, SourcePlace,
};
use formwork_core_model::TARGET_STACK;
use formwork_diagnostics::clean;
use formwork_model::MODULE_TYPE;
use formwork_rules::ObjectAddress;
use owo_colors::{OwoColorize as _, Style};
use serde_json::Value;
use std::collections::HashMap;
use std::fmt::Write as _;
use std::io::stderr;

/// With more creates than this, their properties are left out.
const MAX_DETAILED_CREATES: usize = 50;
/// The size in bytes above which a plan is printed in parts.
const LONG_TEXT: usize = 1 << 20;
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

/// The keys of the metadata of a forma's resource, and the properties that set them.
const ANNOTATIONS: [(&str, &str); 3] =
    [("Group", "group"), ("ReplaceOrder", "replaceOrder"), ("HoldsOnlySecret", "holdsOnlySecret")];

/// The action of a change in a module that runs one of its provider's actions.
pub(super) const INVOKE: &str = "invoke";

/// Each action with its symbol and its words in the summary.
pub(super) static ACTIONS: [(ShownAction, &str, &str); 11] = [
    (ShownAction::Create, "+", "to create"),
    (ShownAction::Adopt, "«", "to adopt"),
    (ShownAction::Update, "~", "to update"),
    (ShownAction::Replace, "±", "to replace"),
    (ShownAction::Move, ">", "to move"),
    (ShownAction::Delete, "-", "to delete"),
    (ShownAction::Forget, "-", "to forget"),
    (ShownAction::ReplaceCleanup, "-", "to clean up"),
    (ShownAction::ReplaceRetained, "-", "to let go"),
    (ShownAction::Read, "<=", "to read"),
    (ShownAction::NoOp, " ", "unchanged"),
];

/// How to show a plan.
#[derive(Clone, Copy, Default)]
pub(crate) struct Options<'a> {
    /// The template, if its locations do not name a file.
    pub(crate) source: Option<&'a SourceText>,
    /// Whether the properties of creates are shown however many there are, and values however long they are.
    pub(crate) all_properties: bool,
}

/// The parts of a plan's text that depend on its command and its reader.
#[derive(Clone, Copy)]
struct Frame {
    coverage: Coverage,
    screen: Option<usize>,
    shows_hash: bool,
}

impl Frame {
    /// The frame of a whole plan. A script may read its hash, but a person has no use for it.
    fn new(screen: Option<usize>) -> Self {
        Self { coverage: Coverage::Everything, screen, shows_hash: screen.is_none() }
    }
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

/// Prints a plan with its summary.
pub(crate) fn print(planned: &Plan, options: Options<'_>) {
    print_changes(planned, options);
    print_summary(planned);
}

/// Prints a plan that has not compared the outputs, with its summary and the hash that `--plan-hash` and `apply-plan`
/// take. Returns whether it changes anything.
pub(crate) fn print_of_resources(planned: &Plan, options: Options<'_>) -> bool {
    let frame = Frame { coverage: Coverage::Resources, screen: terminal_width(stderr()), shows_hash: true };
    let changed = print_in_parts(planned, options, frame);
    print_summary(planned);
    changed
}

/// Prints a plan without its summary, and returns whether it changes anything.
pub(crate) fn print_changes(planned: &Plan, options: Options<'_>) -> bool {
    print_in_parts(planned, options, Frame::new(terminal_width(stderr())))
}

/// Prints the counts of a plan, and names the objects that it deletes or replaces.
pub(crate) fn print_summary(planned: &Plan) {
    let closing = Summary::from_plan(planned).closing(Styles::new());
    super::write(format_args!("{}", wrap::lines(&closing, terminal_width(stderr()))));
}

/// Prints a plan without its summary, flushing the text whenever it grows long. Returns whether it changes anything.
fn print_in_parts(planned: &Plan, options: Options<'_>, frame: Frame) -> bool {
    let write_if_long = |text: &mut String| {
        if text.len() > LONG_TEXT {
            super::write(format_args!("{}", std::mem::take(text)));
        }
    };
    let (text, changed) = render_in_parts(planned, options, frame, Styles::new(), write_if_long);
    super::write(format_args!("{text}"));
    changed
}

/// The action that a change is listed under. An overwrite needs no symbol, since its properties follow its title.
pub(super) fn listed_action(change: &view::Change) -> ShownAction {
    match &change.effect.shown_action {
        ShownAction::Overwrite => ShownAction::Adopt,
        ShownAction::Record => ShownAction::NoOp,
        action => action.clone(),
    }
}

/// Prints the notes on the updates that count as no change: of a target that was applied from another checkout, and of a
/// module call whose edit changes no object.
pub(crate) fn print_unlisted_notes(planned: &Plan) {
    let unlisted = planned.changes.iter().filter(|change| change.effect.shown_action.is_unchanged());
    let has_notes = |change: &&view::Change| {
        change.stack.as_deref() == Some(TARGET_STACK) || change.resource_type == MODULE_TYPE
    };
    for change in unlisted.filter(has_notes) {
        for note in &change.details.warnings {
            super::write(format_args!("{}\n", clean(note)));
        }
    }
}

/// One change of a plan.
struct Change<'a>(&'a view::Change);

/// The part of an update that a condensed plan shows.
struct CondensedUpdate<'a> {
    causes: Vec<&'a str>,
    fields: Vec<FieldDifference>,
    /// The line that stands for the schemas of a CRD.
    summary: Option<String>,
}

impl Change<'_> {
    /// The short form, if it is an update of a Kubernetes object.
    fn brief(&self) -> Option<CondensedUpdate<'_>> {
        if self.action() != ShownAction::Update || !self.0.resource_type.starts_with("K8S::") {
            return None;
        }
        let mut properties = self.properties();
        let causes = self.causes(&properties);
        let summary = super::crd::summarise(&self.0.resource_type, &mut properties);
        Some(CondensedUpdate { causes, fields: condensed::fields(&properties, INDENT), summary })
    }

    fn action(&self) -> ShownAction {
        listed_action(self.0)
    }

    fn stack(&self) -> Option<&str> {
        plan_summary::stack_of(self.0)
    }

    /// The changes to Formwork's own settings of the resource. A forma's metadata is named as the forma writes it.
    fn settings(&self) -> Vec<PropertyChange> {
        let is_annotation = |key: &String| ANNOTATIONS.iter().any(|(known, _)| key == known);
        let is_known =
            |side: &Value| side.as_object().is_some_and(|members| members.keys().all(is_annotation));
        let mut settings = Vec::new();
        for setting in &self.0.details.settings {
            let sides = [setting.before.as_ref(), setting.after.as_ref()];
            if setting.name == "metadata"
                && self.0.stack.is_some()
                && sides.into_iter().flatten().all(is_known)
            {
                for (key, name) in ANNOTATIONS {
                    let [before, after] = sides.map(|side| side.and_then(|members| members.get(key)));
                    if before != after {
                        settings.push(PropertyChange::plain(name, before, after));
                    }
                }
            } else {
                settings.push(releases::in_plain_words(setting.clone()));
            }
        }
        settings
    }

    /// The stack, label and target that a moved resource had before, in words.
    fn origin(&self) -> String {
        let old = |what: &&str| {
            let name = self.0.details.moved_from.get(*what)?;
            let is_in_call = ObjectAddress::splits(name).any(|(_, address)| address.is_plausible());
            Some(match *what {
                _ if name.is_empty() => format!("no {what}"),
                "label" if is_in_call => name.clone(),
                _ => format!("{what} {name}"),
            })
        };
        let mut text = ["stack", "label", "target"].iter().filter_map(old).collect::<Vec<_>>().join(", ");
        if let Some(new) = self.0.details.target.as_ref()
            && self.0.details.moved_from.contains_key("target")
        {
            let _ = write!(text, " to {new}");
        }
        text
    }

    /// The properties that it sets. A create without placeholders has only `diff`.
    fn properties(&self) -> Vec<PropertyChange> {
        if let Some(properties) = &self.0.details.properties {
            return properties.iter().map(partial_text::merged).collect();
        }
        let Some(PlanDiff { desired, current }) = &self.0.diff else { return Vec::new() };
        // After a failed read the present values are unknown, which does not mean that they are not set.
        let is_unread = self.0.action == "update" && current.is_none();
        if self.0.action == "no-op" || is_unread {
            return Vec::new();
        }
        let current = current.as_ref().unwrap_or(&Value::Null);
        let members = desired.as_object().into_iter().flatten();
        let differing = members.filter(|(name, value)| current.get(*name) != Some(*value));
        differing.map(|(name, value)| PropertyChange::plain(name, current.get(name), Some(value))).collect()
    }

    /// Removes the property that only orders the steps, and returns a sentence in its place.
    fn take_dependencies(&self, properties: &mut Vec<PropertyChange>) -> Option<String> {
        let names = &self.0.details.depends_on;
        if names.is_empty() {
            return None;
        }
        properties.remove(properties.iter().position(|property| property.name == "depends_on")?);
        Some(format!("depends on `{}`", names.join("`, `")))
    }

    /// The values that the provider will set, as unknown ones.
    fn outputs(&self) -> impl Iterator<Item = PropertyChange> {
        self.0.details.outputs.iter().map(|name| {
            let mut output = PropertyChange::plain(name, None, None);
            output.after = Some(serde_json::json!({ PropertyChange::UNKNOWN: [] }));
            output
        })
    }

    /// The reasons for the change that its other lines do not give.
    fn causes(&self, properties: &[PropertyChange]) -> Vec<&str> {
        let is_shown = |kind: CauseKind| match kind {
            CauseKind::New | CauseKind::Setting => true,
            CauseKind::Replacement => {
                properties.iter().any(|property| !property.forces_replacement.is_empty())
            }
            CauseKind::Property => !properties.is_empty(),
            _ => false,
        };
        let links = self.0.cause.iter().filter(|link| !link.kind.is_some_and(is_shown));
        let causes = links.map(|link| link.text.as_str());
        // In a destroy every step has one of these causes. They are a part of the plan's hash, and have no kind of their own.
        let obvious = [format!("`{}` is destroyed", self.0.logical_id), "the stack is deleted".to_owned()];
        let causes = causes.filter(|cause| !releases::names_generated(cause));
        causes.filter(|cause| !obvious.iter().any(|text| text == cause)).collect()
    }
}

/// The plan as text without its summary, and whether it changes anything. Unchanged resources are counted, not listed.
pub(super) fn render(
    planned: &Plan,
    options: Options<'_>,
    style: Styles,
    screen: Option<usize>,
) -> (String, bool) {
    render_in_parts(planned, options, Frame::new(screen), style, |_| {})
}

/// Like [`render`], but `drain` may take the text so far after each change.
fn render_in_parts(
    planned: &Plan,
    options: Options<'_>,
    frame: Frame,
    style: Styles,
    drain: impl Fn(&mut String),
) -> (String, bool) {
    let all: Vec<Change<'_>> =
        super::plan_order::by_module(&planned.changes).into_iter().map(Change).collect();
    let summary = Summary::from_plan(planned);
    let is_listed = |change: &&Change<'_>| {
        change.action() != ShownAction::NoOp && (options.all_properties || !releases::is_summed_up(change.0))
    };
    let shown: Vec<&Change<'_>> = all.iter().filter(is_listed).collect();
    let creates = shown.iter().filter(|change| change.action() == ShownAction::Create).count();
    let mut page = PlanText {
        text: wrap::lines(&summary.heading(frame.coverage, style), frame.screen),
        source: options.source,
        style,
        names_stacks: summary.stacks.len() > 1,
        targets: TargetsInUse::from_plan(planned),
        screen: frame.screen,
        margin: 0,
        lists_creates: options.all_properties || creates <= MAX_DETAILED_CREATES,
        extent: if options.all_properties { Extent::Whole } else { Extent::Excerpt },
        is_cut: false,
        is_spaced: true,
    };
    // Many long updates of Kubernetes objects are condensed. `shared` is `None` if the plan is short enough without.
    let briefs: Vec<Option<CondensedUpdate<'_>>> =
        shown.iter().map(|change| if options.all_properties { None } else { change.brief() }).collect();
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
    // The hooks and the lookups follow the changes, and then the notes on the plan as a whole.
    let mut text = releases::render(planned, style)
        + &super::hooks::render(&planned.hooks)
        + &super::lookups::render(&planned.lookups, options.all_properties);
    if !page.lists_creates {
        let _ = writeln!(
            text,
            "\nThe properties of {creates} new resources are left out; `--all-properties` shows them."
        );
    }
    if page.is_cut {
        text.push_str("\nParts of long values are left out; a plan with `--all-properties` shows them.\n");
    }
    text.push_str(&super::unread::render(planned.refresh.as_ref()));
    if let Some(checks) = rule_checks(planned) {
        let _ = writeln!(text, "\n{checks}");
    }
    if planned.restores && summary.changes_anything() {
        text.push_str("\nIf a step fails, the apply is undone (--on-failure restore).\n");
    }
    let mut text = page.text + &wrap::lines(&text, frame.screen);
    if let Some(hash) = planned.plan_hash.as_ref().filter(|_| frame.shows_hash) {
        let _ = writeln!(text, "\nplan hash: {}", hash.style(style.quiet));
    }
    for denied in &planned.unauthorized_actions {
        let _ = writeln!(text, "not permitted: {} ({})", clean(&denied.logical_id), clean(&denied.action));
    }
    (text, summary.changes_anything())
}

/// The name that `--force` takes for each entry of a plan's drift: its label, or its address if another resource of the
/// plan has that label.
pub(crate) fn drift_names(planned: &view::FormaResult) -> Vec<String> {
    let mut by_label: HashMap<&str, Vec<&view::Change>> = HashMap::new();
    for change in planned.plan.changes.iter().filter(|change| Change(change).stack().is_some()) {
        // The object of a cleanup may have had another type, but it is no resource of its own.
        if !matches!(change.effect.shown_action, ShownAction::ReplaceCleanup | ShownAction::ReplaceRetained) {
            by_label.entry(&change.logical_id).or_default().push(change);
        }
    }
    let address = |change: &view::Change| {
        format!(
            "{}/{}/{}",
            change.stack.as_deref().unwrap_or_default(),
            change.resource_type,
            change.logical_id
        )
    };
    let mut names: Vec<String> = Vec::new();
    for drifted in &planned.drift {
        let same_label = by_label.get(drifted.logical_id.as_str()).map_or(&[][..], Vec::as_slice);
        let is_ambiguous = same_label.iter().any(|change| address(change) != address(same_label[0]));
        let own = same_label
            .iter()
            .filter(|change| change.details.overwrites_drift && change.may_be_about(drifted));
        // Objects at two targets can have one id, and then each entry takes the next address.
        names.push(
            match own.map(|change| address(change)).find(|address| is_ambiguous && !names.contains(address)) {
                Some(address) => address,
                None => drifted.logical_id.clone(),
            },
        );
    }
    names
}

/// The line that says how many rules have checked how many changes, if there are rules.
pub(super) fn rule_checks(planned: &Plan) -> Option<String> {
    let checks = planned.rule_checks?;
    let counted = |count: usize, noun: &str| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
    Some(format!("{} checked {}.", counted(checks.rules, "rule"), counted(checks.changes, "change")))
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

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn text(planned: &Value, options: Options<'_>) -> String {
        let planned = crate::ui::sample_plan(planned);
        anstream::adapter::strip_str(&render(&planned, options, Styles::new(), None).0).to_string()
    }

    fn at(line: u32) -> Value {
        json!({ "file": "main.pkl", "line": line, "column": 1, "end_line": line, "end_column": 2 })
    }

    #[test]
    fn a_plan_names_one_stack_once_and_several_at_each_change() {
        let change = |stack, label| json!({"stack": stack, "logical_id": label, "resource_type": "A::B::C", "action": "delete", "target": "eu"});
        let target = json!({"stack": "$targets", "logical_id": "eu", "resource_type": "target", "action": "create", "place": at(2)});
        let plan = |changes: Value| text(&json!({ "changes": changes }), Options::default());
        insta::assert_snapshot!(plan(json!([target, change("site", "one")])));
        insta::assert_snapshot!(plan(json!([target, change("site", "one"), change("b", "two")])));
    }

    #[test]
    fn a_read_has_all_its_arguments_and_then_their_changes() {
        let get = json!({ "actions": ["s3:GetObject"], "resources": ["*"] });
        let publish = json!({ "actions": ["sns:Publish"], "resources": [{ "$unknown": ["s/orders.arn"] }] });
        let read = json!({
            "stack": "s", "logical_id": "access", "resource_type": "A::DataSource::Policy", "place": at(8),
            "action": "no-op", "shown_action": "read", "destroys": false, "depends_on": ["s/key"],
            "properties": [
                { "name": "version", "before": "1", "after": "1" },
                { "name": "statement", "before": [get], "after": [get, publish], "place": at(10) },
                { "name": "depends_on", "after": [{ "$unknown": ["s/key"] }] },
                { "name": "id", "before": "old" },
            ],
        });
        let unchanged =
            json!({ "logical_id": "me", "resource_type": "A::DataSource::Caller", "action": "no-op" });
        let topic = json!({ "stack": "s", "logical_id": "orders", "resource_type": "A::B::Topic", "action": "create" });
        insta::assert_snapshot!(text(&json!({ "changes": [unchanged, topic, read] }), Options::default()));
    }

    #[test]
    fn the_old_and_the_new_value_of_an_update_have_colours() {
        let size = json!({ "name": "size", "before": 1, "after": 2 });
        let update =
            json!({ "logical_id": "a", "resource_type": "T", "action": "update", "properties": [size] });
        let planned = crate::ui::sample_plan(&json!({ "changes": [update] }));
        let style = Styles::new();
        let (text, _) = render(&planned, Options::default(), style, None);
        assert!(
            text.contains(&format!("size  {} → {}\n", "1".style(style.error), "2".style(style.done))),
            "{text:?}"
        );
    }

    #[test]
    fn a_change_names_an_unexpected_target_and_the_object_that_it_deletes() {
        let change = |label, action, target| json!({"stack": "s", "logical_id": label, "resource_type": "T", "action": action, "target": target});
        let plan = |changes: Value| text(&json!({ "changes": changes }), Options::default());
        let mut create = change("new", "create", "us");
        assert!(plan(json!([create, change("old", "no-op", "us")])).contains("+ T  new\n"));
        assert!(plan(json!([create, change("old", "no-op", "eu")])).contains("+ T  new   at target us\n"));
        create["has_other_targets"] = true.into();
        assert!(plan(json!([create])).contains("+ T  new   at target us\n"));
        let mut replace = change("moved", "replace", "eu");
        replace["new_target"] = "us".into();
        assert!(plan(json!([replace])).contains("± T  moved   at target eu → us\n"));
        let mut delete = change("scratch", "delete", "eu");
        delete["physical_resource_id"] = "customers.csv".into();
        assert!(plan(json!([delete])).contains("- T  scratch   id customers.csv\n"));
        delete["inner_changes"] = json!([{ "address": "aws_vpc.main", "action": "delete", "id": "vpc-1" }]);
        assert!(plan(json!([delete])).contains("scratch\n      - aws_vpc.main   id vpc-1\n"));
        assert!(plan(json!([delete, change("old", "no-op", "us")])).contains("scratch   at target eu\n"));
    }

    #[test]
    fn the_targets_of_other_plugins_are_no_reason_to_name_one() {
        let change = |type_name, target| json!({"stack": "s", "logical_id": "a", "resource_type": type_name, "action": "update", "target": target, "has_other_targets": true});
        let changes =
            [change("AWS::S3::Bucket", "aws"), change("PG::Server::Role", "db"), change(MODULE_TYPE, "aws")];
        let shown = text(&json!({ "changes": changes }), Options::default());
        assert!(shown.contains("Bucket  a\n") && shown.contains("Role  a\n"), "{shown}");
        assert!(shown.contains(&format!("{MODULE_TYPE}  a   at target aws\n")), "{shown}");
    }

    #[test]
    fn a_plan_fits_80_columns() {
        let mut nested = at(94);
        nested["file"] = "modules/storage/buckets.pkl".into();
        let rule =
            json!({ "actions": ["s3:GetObject", "s3:PutObject"], "resources": ["arn:aws:s3:::assets/*"] });
        let outputs = ["arn", "bucket_domain_name", "bucket_region", "hosted_zone_id", "id", "tags_all"];
        let planned = json!({
            "changes": [
                {"stack": "shop-production", "logical_id": "assets", "resource_type": "TFAWS::S3::Bucket", "action": "create",
                 "target": "aws", "place": nested, "outputs": outputs, "properties": [{"name": "rule", "after": rule}]},
                {"stack": "shop-production", "logical_id": "assets-encryption", "action": "replace", "target": "aws", "place": nested,
                 "resource_type": "TFAWS::S3::BucketServerSideEncryptionConfiguration",
                 "properties": [{"name": "bucket", "before": "shop-production-files", "after": "shop-production-assets",
                    "forces_replacement": ["bucket"], "place": at(96)}]},
                {"stack": "shop-production", "logical_id": "customers", "resource_type": "POSTGRES::Database::Table", "action": "update",
                 "target": "db", "place": at(40),
                 "warnings": ["drops the column email and its data, which no later apply or rollback can bring back"]},
                {"stack": "shop-production", "logical_id": "network", "resource_type": MODULE_TYPE, "action": "delete", "target": "aws",
                 "inner_changes": [{"address": "aws_route_table_association.private[\"eu-central-1a\"]", "action": "delete", "id": "rtbassoc-0123456789abcdef0"}]},
                {"stack": "shop-production", "logical_id": "reader", "resource_type": "POSTGRES::Server::Role", "action": "no-op", "target": "db"},
            ],
            "plan_hash": "abc",
        });
        let planned = crate::ui::sample_plan(&planned);
        let (changes, _) = render(&planned, Options::default(), Styles::new(), Some(80));
        let shown = changes + &wrap::lines(&Summary::from_plan(&planned).closing(Styles::new()), Some(80));
        let shown = anstream::adapter::strip_str(&shown).to_string();
        assert!(shown.lines().all(|line| columns(line) <= 80) && !shown.contains("hash"), "{shown}");
        insta::assert_snapshot!(shown);
    }

    #[test]
    fn the_lines_of_a_new_document_have_the_colour_of_added_ones() {
        let create = json!({"logical_id": "a", "resource_type": "T", "action": "create", "diff": {"desired": {"policy": "one\ntwo"}}});
        let planned = crate::ui::sample_plan(&json!({ "changes": [create] }));
        let style = Styles::new();
        let (text, _) = render(&planned, Options::default(), style, None);
        assert!(text.contains(&"        two".style(style.done).to_string()), "{text:?}");
    }

    #[test]
    fn a_resource_that_is_created_at_another_target_is_still_declared() {
        let change = |label, action, target| json!({"stack": "s", "logical_id": label, "resource_type": "T", "action": action, "target": target});
        let mut delete = change("f", "delete", "t");
        delete["cause"] = json!([{ "text": "`f` is no longer declared" }]);
        let plan =
            |label| text(&json!({ "changes": [change(label, "create", "two"), delete] }), Options::default());
        let moved = plan("f");
        assert!(moved.contains("the target of `f` changed from `t` to `two`\n"), "{moved}");
        assert!(moved.contains("set its `target` to `t`") && !moved.contains("declared"), "{moved}");
        assert!(!plan("g").contains("changed from"));
    }

    #[test]
    fn a_plan_lists_changes_and_counts_the_rest() {
        let column = |name| json!({ "name": name, "type": "text" });
        let planned = json!({
            "changes": [
                {"logical_id": "kb", "resource_type": "memory", "action": "no-op"},
                {"logical_id": "index", "resource_type": "File", "action": "create", "place": at(18), "outputs": ["sha256"], "properties": [
                    {"name": "content", "after": "<h1>Hello</h1>\n"},
                    {"name": "owner", "after": {"$unknown": ["site/user.id"]}},
                    {"name": "script", "after": "set -e\nmake\n"},
                ]},
                {"logical_id": "key", "resource_type": "secret", "action": "update",
                 "properties": [{"name": "value", "before": {"$secret": 0}, "after": {"$secret": 1}}]},
                {"logical_id": "customers", "resource_type": "Table", "action": "update", "place": at(40),
                 "cause": [{"text": "`customers.columns` changed"}],
                 "properties": [{"name": "columns", "unordered": true, "place": at(44),
                    "before": [column("id"), column("email")], "after": [column("emial"), column("id")]}],
                 "warnings": ["drops the column email and its data"]},
                {"logical_id": "config", "resource_type": "File", "action": "replace", "target": "here", "place": at(30),
                 "cause": [{"text": "`config` must be replaced"}],
                 "properties": [{"name": "path", "before": "a.cfg", "after": "b.cfg", "forces_replacement": ["path"]}]},
                {"logical_id": "orders", "resource_type": "Database", "action": "no-op",
                 "settings": [{"name": "deletion policy", "before": "protect", "after": "delete"}]},
                {"logical_id": "old", "resource_type": "webhook", "action": "delete", "keeps_object": true,
                 "cause": [{"text": "`old` is retained"}]},
                {"logical_id": "kept", "resource_type": "memory", "action": "adopt",
                 "cause": [{"text": "`kept` takes over `mem_1`"}],
                 "diff": {"desired": {"name": "new"}, "current": {"name": "old"}}},
                {"logical_id": "kb", "resource_type": "memory", "action": "replace-cleanup",
                 "physical_resource_id": "mem_0", "cause": [{"text": "`kb` was replaced by an earlier operation"}]},
            ],
            "settings": [
                {"kind": "description", "stack": "site", "name": "", "before": "Old", "after": "New"},
                {"kind": "policy", "stack": "site", "name": "ttl", "after": {}, "place": at(9),
                 "effect": "destroys stack site 2 hours after its creation"},
            ],
            "plan_hash": "abc",
        });
        insta::assert_snapshot!(text(&planned, Options::default()));
    }

    #[test]
    fn a_partly_known_string_has_a_marker_for_each_other_part() {
        let arn = json!({ "unknown": "s/bucket.arn" });
        let secret = json!({ "secret": "s/db.password" });
        let unknown = json!({ "$unknown": ["s/bucket.arn"] });
        let policy = json!([
            { "text": r#"{"Statement":[{"Action":["s3:GetObject"],"Effect":"Allow","Resource":""# }, arn,
            { "text": r#"/${aws:username}/*"}],"Version":"2012-10-17"}"# },
        ]);
        let url = json!([{ "text": "pg://app:" }, secret, { "text": "@db" }]);
        let planned = json!({ "changes": [
            { "logical_id": "new", "resource_type": "t", "action": "create", "properties": [
                { "name": "policy", "after": unknown, "partial_texts": { "": policy } },
                { "name": "zone", "after": unknown, "partial_texts": { "": [{ "unknown": "s/a.zones.split(\",\").at(0)" }] } },
                { "name": "forged", "after": "(known after apply: s/bucket.arn) ‹secret›" },
            ]},
            { "logical_id": "old", "resource_type": "t", "action": "update", "properties": [
                { "name": "config", "before": "a\nb\narn = 1\n", "after": unknown,
                  "partial_texts": { "": [{ "text": "a\nb\narn = " }, arn, { "text": "\n" }] } },
                { "name": "env", "before": { "NEW": "pg://app:canary@db", "SAME": { "$secret": 0 } },
                  "after": { "NEW": { "$secret": 1 }, "SAME": { "$secret": 0 } },
                  "partial_texts": { "/NEW": url, "/SAME": url } },
            ]},
        ]});
        insta::assert_snapshot!(text(&planned, Options::default()));
    }

    #[test]
    fn the_attributes_that_are_known_after_the_apply_share_a_line() {
        let plan = |outputs: Vec<String>, all_properties| {
            let create = json!({"logical_id": "a", "resource_type": "t", "action": "create", "outputs": outputs, "properties": [
                {"name": "vpc", "after": {"$unknown": ["s/net.id"]}},
            ]});
            text(&json!({ "changes": [create] }), Options { source: None, all_properties })
        };
        let short = plan(vec!["arn".to_owned(), "id".to_owned()], false);
        assert!(
            short.ends_with("vpc  (known after apply: s/net.id)\n      arn, id  (known after apply)\n"),
            "{short}"
        );
        let many: Vec<String> = (10..40).map(|at| format!("name{at}")).collect();
        assert!(plan(many.clone(), false).ends_with("name16 and 23 more  (known after apply)\n"));
        assert!(plan(many, true).ends_with("name38, name39  (known after apply)\n"));
    }

    #[test]
    fn a_formas_metadata_is_named_as_the_forma_writes_it() {
        let update = json!({"stack": "s", "logical_id": "a", "resource_type": "t", "action": "update", "settings": [
            {"name": "metadata", "before": {"Group": "web"}, "after": {"Group": "web", "ReplaceOrder": "createFirst"}},
        ]});
        let shown = text(&json!({ "changes": [update] }), Options::default());
        assert!(shown.contains("(replaceOrder)") && shown.contains("\"createFirst\""), "{shown}");
        assert!(!shown.contains("metadata") && !shown.contains("web"), "{shown}");
    }

    #[test]
    fn a_replacement_has_the_colour_of_a_delete() {
        let planned = json!({ "changes": [{"logical_id": "a", "resource_type": "t", "action": "replace"}] });
        let style = Styles::new();
        let (text, _) = render(&crate::ui::sample_plan(&planned), Options::default(), style, None);
        assert!(text.contains(&"±".style(style.error).to_string()), "{text:?}");
    }

    #[test]
    fn many_creates_list_their_properties_only_on_request() {
        let create = json!({"logical_id": "a", "resource_type": "t", "action": "create", "diff": {"desired": {"size": 7}}});
        let plan = |count, all_properties| {
            text(&json!({ "changes": vec![&create; count] }), Options { source: None, all_properties })
        };
        assert_eq!(plan(50, false).matches("size  7").count(), 50);
        assert!(!plan(51, false).contains("size") && plan(51, false).contains("`--all-properties`"));
        assert_eq!(plan(51, true).matches("size  7").count(), 51);
    }
}
