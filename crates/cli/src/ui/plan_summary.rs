//! The first line of a plan, and its last ones, which repeat the counts and name the objects that are at risk.

use super::style::Styles;
use super::text::{self, fitted};
use super::{plan_stacks, releases};
use formwork_api::view::{Change, Plan};
use formwork_api::{SettingChange, ShownAction, WaitingForma};
use formwork_core_model::{ErrorCode, TARGET_STACK};
use formwork_diagnostics::clean;
use indexmap::IndexMap;
use owo_colors::{OwoColorize as _, Style};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fmt::Write as _;

/// The maximum number of lines that name objects. With the counts and the question, they fit a terminal of 24 rows.
const MAX_RISK_LINES: usize = 16;
/// The columns for the labels of one type, and for a plugin's warnings.
const DETAIL_WIDTH: usize = 60;
/// The kind of a Kubernetes claim, which is also the end of its type.
const CLAIM: &str = "PersistentVolumeClaim";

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

/// The parts of a stack that a plan has compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    Everything,
    /// Only its resources, so its outputs may change although the plan is empty.
    Resources,
}

/// The way in which a change puts an object at risk, in the order of the summary.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Risk {
    Replace,
    Delete,
    /// An unmanaged object is deleted with the one that contains or owns it.
    DeleteAlong,
    /// An adoption changes the object.
    Overwrite,
    /// The object stays, but the state loses its record and any generated secret.
    Forget,
    /// The object is changed in place, and its plugin warns of that, as when a column is dropped.
    Warning,
}

impl Risk {
    fn from_action(action: &ShownAction) -> Option<Self> {
        match action {
            ShownAction::Replace => Some(Self::Replace),
            ShownAction::Delete | ShownAction::ReplaceCleanup => Some(Self::Delete),
            ShownAction::Overwrite => Some(Self::Overwrite),
            ShownAction::Forget | ShownAction::ReplaceRetained => Some(Self::Forget),
            _ => None,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Replace => "replace",
            Self::Delete | Self::DeleteAlong => "delete",
            Self::Overwrite => "overwrite",
            Self::Forget => "forget",
            Self::Warning => "warning",
        }
    }

    fn deletes(self) -> bool {
        matches!(self, Self::Replace | Self::Delete | Self::DeleteAlong)
    }
}

/// An object that a plan puts at risk.
struct ObjectAtRisk<'a> {
    type_name: &'a str,
    name: String,
    /// Its plugin's warnings, or the resource that it goes with.
    note: String,
}

/// A line of the summary that names objects.
pub(super) struct RiskLine {
    /// The text, which is safe for a terminal.
    pub(super) text: String,
    /// Whether the objects are deleted or replaced.
    pub(super) deletes: bool,
}

/// The facts about a whole plan that its heading and its closing lines show.
pub(super) struct Summary<'a> {
    planned: &'a Plan,
    /// The settings that are shown and counted.
    pub(super) settings: Vec<&'a SettingChange>,
    /// The stacks with a change that is shown.
    pub(super) stacks: BTreeSet<&'a str>,
    /// The target of each resource that is created.
    created_at: HashMap<Address<'a>, &'a str>,
}

/// The stack, the type and the label of a resource.
type Address<'a> = (&'a str, &'a str, &'a str);

/// The change of a resource's target, which a plan has as a create and a removal.
#[derive(Clone, Copy)]
pub(super) struct TargetChange<'a> {
    pub(super) old: &'a str,
    pub(super) new: &'a str,
}

impl<'a> Summary<'a> {
    /// Collects the settings, the stacks and the creates that the summary needs from a plan.
    pub(super) fn from_plan(planned: &'a Plan) -> Self {
        let changed = || planned.changes.iter().filter(|change| !change.effect.shown_action.is_unchanged());
        let mut settings: Vec<&SettingChange> =
            planned.settings.iter().filter(|setting| !is_bookkeeping(setting)).collect();
        // A plan that needs confirmation must show a reason.
        if settings.is_empty() && changed().next().is_none() {
            settings = planned.settings.iter().collect();
        }
        let is_listed =
            |stack: &&str| planned.parts.iter().flat_map(|part| &part.stacks).any(|own| own == *stack);
        let stacks = changed()
            .filter_map(stack_of)
            .chain(settings.iter().filter_map(|setting| setting.stack.as_deref()))
            .chain(changed().filter_map(former_stack).filter(is_listed))
            .collect();
        let created_at = changed()
            .filter(|change| change.effect.shown_action == ShownAction::Create)
            .filter_map(|change| address(change).zip(change.details.target.as_deref()))
            .collect();
        Self { planned, settings, stacks, created_at }
    }

    /// The two targets, if the change removes a resource that the plan creates at another target.
    pub(super) fn target_change(&self, change: &'a Change) -> Option<TargetChange<'a>> {
        if !matches!(change.effect.shown_action, ShownAction::Delete | ShownAction::Forget) {
            return None;
        }
        let old = change.details.target.as_deref()?;
        let new = *self.created_at.get(&address(change)?)?;
        (old != new).then_some(TargetChange { old, new })
    }

    /// Whether the plan changes a resource or a setting.
    pub(super) fn changes_anything(&self) -> bool {
        !self.settings.is_empty()
            || self.planned.changes.iter().any(|change| !change.effect.shown_action.is_unchanged())
    }

    /// Whether applying the plan writes to the state, even if that counts as no change.
    fn records(&self) -> bool {
        let takeover = Some(ErrorCode::WrongCluster.as_str());
        self.planned.changes.iter().any(|change| change.effect.shown_action == ShownAction::Record)
            || self.planned.warnings.iter().any(|warning| warning.precise_code() == takeover)
    }

    /// Whether applying the plan would succeed and do nothing.
    pub(super) fn is_empty(&self) -> bool {
        !self.changes_anything()
            && !self.records()
            && self.planned.refusals.is_empty()
            && self.planned.waiting.is_empty()
    }

    /// The plan's first line, and a second if that needs explaining.
    pub(super) fn heading(&self, coverage: Coverage, style: Styles) -> String {
        let title = match coverage {
            _ if !self.is_empty() => self.title("Plan"),
            Coverage::Everything => "No changes".to_owned(),
            Coverage::Resources => "No changes to resources".to_owned(),
        };
        let mut text = self.line(&title, style);
        text.extend(self.note_on_targets());
        if !self.changes_anything() && self.records() {
            text.push_str("\nNo object changes, but the apply updates the state.\n");
        }
        text
    }

    /// The line that says why the counts are higher than those of `state list` and `history`, which have no targets.
    fn note_on_targets(&self) -> Option<String> {
        let changed = self.planned.changes.iter().filter(|change| !change.effect.shown_action.is_unchanged());
        match changed.filter(|change| change.stack.as_deref() == Some(TARGET_STACK)).count() {
            0 => None,
            1 => Some("The counts include 1 target.\n".to_owned()),
            count => Some(format!("The counts include {count} targets.\n")),
        }
    }

    /// The plan's last lines, after an empty one; nothing if it is of a single forma and changes nothing.
    pub(super) fn closing(&self, style: Styles) -> String {
        let has_only_charts =
            self.planned.parts.is_empty() && self.planned.waiting.iter().all(|own| own.chart.is_some());
        let heading = if has_only_charts { "Planned afterwards" } else { "Stacks" };
        let mut text = plan_stacks::render(heading, &plan_stacks::lines(self.planned, self, style), style);
        if !self.changes_anything() {
            return text;
        }
        let _ = write!(text, "\n{}", self.line(&self.title("Summary"), style));
        // The lines of the stacks above count no targets.
        if !self.planned.parts.is_empty() {
            text.extend(self.note_on_targets());
        }
        for line in self.risk_lines() {
            let tone = if line.deletes { style.error } else { style.warning };
            let _ = writeln!(text, "  {}", line.text.style(tone));
        }
        text
    }

    /// `noun`, followed by the stack's name if the plan changes only one. Several are named at each change instead.
    fn title(&self, noun: &str) -> String {
        match self.stacks.first() {
            Some(stack) if self.stacks.len() == 1 => format!("{noun} for stack {}", clean(stack)),
            _ => noun.to_owned(),
        }
    }

    /// A title followed by the counts of changes.
    fn line(&self, title: &str, style: Styles) -> String {
        let counts = self.counts(style.error);
        let gap = if counts.is_empty() { "" } else { "   " };
        format!("{}{gap}{counts}\n", title.style(style.strong))
    }

    /// The number of changes for each action. Those that delete objects have the style `danger`.
    pub(super) fn counts(&self, danger: Style) -> String {
        let changes: Vec<&Change> = self.planned.changes.iter().collect();
        let counts = count(&changes, &self.settings, danger);
        let mut parts = Vec::from_iter((!counts.is_empty()).then_some(counts));
        // A Terraform root on its own backend has the name of its directory.
        let kind = |own: &WaitingForma| match own.chart {
            Some(_) => "chart",
            None if own.stacks == [own.source.as_str()] => "root",
            None => "forma",
        };
        for (one, several) in [("forma", "formae"), ("root", "roots"), ("chart", "charts")] {
            match self.planned.waiting.iter().filter(|own| kind(own) == one).count() {
                0 => {}
                1 => parts.push(format!("1 {one} waiting")),
                count => parts.push(format!("{count} {several} waiting")),
            }
        }
        parts.join(" · ")
    }

    /// The lines that name the objects at risk. Each risk has its share of them, so that many deletes cannot hide a
    /// replacement.
    pub(super) fn risk_lines(&self) -> Vec<RiskLine> {
        let by_risk = self.objects_at_risk();
        let needs: Vec<usize> = by_risk.values().map(Vec::len).collect();
        let width = by_risk.keys().map(|risk| risk.word().len()).max().unwrap_or(0);
        let mut lines = Vec::new();
        for ((risk, objects), share) in by_risk.iter().zip(shares(&needs, MAX_RISK_LINES)) {
            let texts: Vec<String> = if objects.len() <= share {
                objects.iter().map(named).collect()
            } else {
                by_type(objects, share)
            };
            for text in texts {
                let text = format!("{:width$}  {}", risk.word(), clean(&text));
                lines.push(RiskLine { text, deletes: risk.deletes() });
            }
        }
        lines
    }

    /// The objects that the plan puts at risk, including those inside modules, grouped by risk and sorted by name.
    fn objects_at_risk(&self) -> BTreeMap<Risk, Vec<ObjectAtRisk<'a>>> {
        let mut found: BTreeMap<Risk, Vec<ObjectAtRisk<'a>>> = BTreeMap::new();
        for change in &self.planned.changes {
            let type_name = change.resource_type.as_str();
            let label = match stack_of(change) {
                Some(stack) if self.stacks.len() > 1 => format!("{stack}/{}", change.logical_id),
                _ => change.logical_id.clone(),
            };
            let action = &change.effect.shown_action;
            let warnings = change.details.warnings.as_slice();
            let is_warned_of = *action == ShownAction::Update && !warnings.is_empty();
            if let Some(release) = releases::of_bookkeeping(change).filter(|_| releases::is_summed_up(change))
            {
                let note = warnings.join("; ");
                if *action != ShownAction::Create && !note.is_empty() {
                    let object = ObjectAtRisk { type_name: "Helm release", name: release, note };
                    found.entry(Risk::Warning).or_default().push(object);
                }
            } else if let Some(risk) = Risk::from_action(action).or(is_warned_of.then_some(Risk::Warning)) {
                // The label belongs to the replacement, which stays.
                let is_old = matches!(action, ShownAction::ReplaceCleanup | ShownAction::ReplaceRetained);
                let name = match self.target_change(change) {
                    Some(TargetChange { old, new }) => {
                        format!(
                            "{label} (its target changed from `{old}` to `{new}`; set `target` to keep it)"
                        )
                    }
                    None if is_old => format!("{label} (its old object)"),
                    None if change.details.conditional
                        && change.details.properties.as_ref().is_none_or(Vec::is_empty) =>
                    {
                        format!("{label} (only if it is lost with an object that it names)")
                    }
                    None if change.details.conditional => {
                        format!("{label} (only if a value that it refers to changes)")
                    }
                    None => label.clone(),
                };
                let all = warnings.join("; ");
                // The word `forget` says that the object stays, which leaves the room to the reason.
                let note = match all.split_once(", since ") {
                    Some((_, reason)) if risk == Risk::Forget => reason.to_owned(),
                    _ => all,
                };
                found.entry(risk).or_default().push(ObjectAtRisk { type_name, name, note });
            }
            for object in deleted_along(change, &label) {
                found.entry(Risk::DeleteAlong).or_default().push(object);
            }
            for inner in &change.details.inner_changes {
                let action = match ShownAction::from(inner.action.as_str()) {
                    ShownAction::Adopt if inner.destroys => ShownAction::Overwrite,
                    action => action,
                };
                if let Some(risk) = Risk::from_action(&action) {
                    let name = format!("{label}/{}", inner.address);
                    found.entry(risk).or_default().push(ObjectAtRisk {
                        type_name,
                        name,
                        note: String::new(),
                    });
                }
            }
        }
        for objects in found.values_mut() {
            objects.sort_by(|left, right| sort_key(&left.name).cmp(&sort_key(&right.name)));
        }
        found
    }
}

/// The number of these changes and settings for each action. Those that delete objects have the style `danger`.
pub(super) fn count(changes: &[&Change], settings: &[&SettingChange], danger: Style) -> String {
    let counted = |count: usize, action: &ShownAction, words: &str| {
        let tone = if deletes(action) { danger } else { Style::new() };
        (count > 0).then(|| format!("{count} {words}").style(tone).to_string())
    };
    let count_inner = |action: &str| {
        let all = changes.iter().flat_map(|change| &change.details.inner_changes);
        all.filter(|inner| inner.action == action).count()
    };
    let mut parts = Vec::new();
    let mut inner = Vec::new();
    for (action, _, words) in &ACTIONS {
        let total = settings.len();
        if *action == ShownAction::NoOp && total > 0 {
            let noun =
                if settings.iter().all(|setting| setting.kind == "output") { "output" } else { "setting" };
            parts.push(format!("{} to change", text::counted(total, noun)));
        }
        let listed = changes
            .iter()
            .filter(|change| listed_action(change) == *action && !releases::is_summed_up(change));
        // A data source is no resource, so a new stack has nothing that is unchanged.
        let count = listed
            .filter(|change| *action != ShownAction::NoOp || !super::is_data_source(&change.resource_type))
            .count();
        parts.extend(counted(count, action, words));
        inner.extend(counted(count_inner(action.as_str()), action, words));
    }
    inner.extend(counted(count_inner(INVOKE), &ShownAction::from(INVOKE), "to invoke"));
    if !inner.is_empty() {
        parts.push(format!("in modules: {}", inner.join(", ")));
    }
    parts.join(" · ")
}

/// The unmanaged objects that go with the object of a change, whose resource is shown as `label`.
fn deleted_along<'a>(change: &'a Change, label: &str) -> Vec<ObjectAtRisk<'a>> {
    let object = |type_name, name| ObjectAtRisk { type_name, name, note: format!("goes with {label}") };
    let mut objects = Vec::new();
    for described in &change.details.also_deletes {
        // A plugin gives the kind, and then the name in backticks. Any other text stays whole.
        let (kind, name) = described.split_once(" `").unwrap_or(("object", described));
        objects.push(object(kind, name.replace('`', "")));
    }
    objects.extend(change.details.also_deletes_more.map(|count| object("other objects", count.to_string())));
    objects
}

fn address(change: &Change) -> Option<Address<'_>> {
    Some((stack_of(change)?, change.resource_type.as_str(), change.logical_id.as_str()))
}

/// The key that sorts names alphabetically, but `f9` before `f10` and `a[9]` before `a[10]`.
pub(super) fn sort_key(name: &str) -> (&str, usize, &str) {
    (name.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == ']'), name.len(), name)
}

/// Divides `room` lines evenly. The lines that one part does not need go to the others.
fn shares(needs: &[usize], room: usize) -> Vec<usize> {
    let mut given = vec![0_usize; needs.len()];
    for _ in 0..room {
        let wanting = given.iter_mut().zip(needs).filter(|(share, need)| **share < **need);
        if let Some((share, _)) = wanting.min_by_key(|(share, _)| **share) {
            *share += 1;
        }
    }
    given
}

/// Lists names on at most `most` lines. The last one counts those that do not fit.
fn wrapped(mut names: &[&str], most: usize) -> Vec<String> {
    let mut lines = Vec::new();
    while !names.is_empty() {
        if lines.len() + 1 >= most {
            lines.push(text::listed(names, DETAIL_WIDTH));
            break;
        }
        let (line, others) = names.split_at(text::count_fitting(names, DETAIL_WIDTH));
        lines.push(line.join(", "));
        names = others;
    }
    lines
}

/// Whether an action deletes an object. A replacement does.
fn deletes(action: &ShownAction) -> bool {
    Risk::from_action(action).is_some_and(Risk::deletes)
}

/// The stack that a change moves its resource out of.
pub(super) fn former_stack(change: &Change) -> Option<&str> {
    change.details.moved_from.get("stack").map(String::as_str)
}

/// The stack of a change; targets are in none.
pub(super) fn stack_of(change: &Change) -> Option<&str> {
    change.stack.as_deref().filter(|stack| *stack != TARGET_STACK)
}

/// Whether a setting only records the first owner of a stack, or turns off a safeguard that was not on.
fn is_bookkeeping(setting: &SettingChange) -> bool {
    setting.change.before.is_none()
        && match setting.kind.as_str() {
            "project" | "environment" => true,
            "safeguard" => setting.change.after == Some(serde_json::Value::Bool(false)),
            _ => false,
        }
}

/// One object's line: its type, its name and its note.
fn named(object: &ObjectAtRisk<'_>) -> String {
    let mut line = format!("{}  {}", object.type_name, object.name);
    if !object.note.is_empty() {
        let _ = write!(line, "   {}", fitted(&object.note, DETAIL_WIDTH));
    }
    line
}

/// Lists objects grouped by type, on at most `most` lines. Claims and the types that a plugin warns of come first, since
/// they may hold data.
fn by_type(objects: &[ObjectAtRisk<'_>], most: usize) -> Vec<String> {
    let mut ordered: Vec<&ObjectAtRisk<'_>> = objects.iter().collect();
    ordered.sort_by_key(|object| (!object.type_name.ends_with(CLAIM), object.note.is_empty()));
    let mut types: IndexMap<&str, Vec<&str>> = IndexMap::new();
    for object in ordered {
        types.entry(object.type_name).or_default().push(&object.name);
    }
    // If not every type gets a line, keep one to count the others.
    let shown = if types.len() > most { most.saturating_sub(1) } else { most };
    let needs: Vec<usize> = types.values().take(shown).map(|names| wrapped(names, shown).len()).collect();
    let mut lines = Vec::new();
    for ((type_name, names), share) in types.iter().zip(shares(&needs, shown)) {
        lines.extend(wrapped(names, share).iter().map(|line| format!("{type_name}  {line}")));
    }
    let others: usize = types.values().skip(shown).map(Vec::len).sum();
    if others > 0 {
        lines.push(format!("and {others} more of {} other types", types.len() - shown));
    }
    lines
}

/// The action that a change is listed under. An overwrite needs no symbol, since its properties follow its title.
pub(super) fn listed_action(change: &Change) -> ShownAction {
    match &change.effect.shown_action {
        ShownAction::Overwrite => ShownAction::Adopt,
        ShownAction::Record => ShownAction::NoOp,
        action => action.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use anstream::adapter::strip_str;
    use serde_json::{Value, json};

    fn change(action: &str, type_name: &str, label: &str) -> Value {
        json!({ "stack": "s", "logical_id": label, "resource_type": type_name, "action": action })
    }

    fn plan(planned: &Value) -> Plan {
        crate::ui::sample_plan(planned)
    }

    fn heading(planned: &Value) -> String {
        strip_str(&Summary::from_plan(&plan(planned)).heading(Coverage::Everything, Styles::new()))
            .to_string()
    }

    fn closing(changes: &[Value]) -> String {
        strip_str(&Summary::from_plan(&plan(&json!({ "changes": changes }))).closing(Styles::new()))
            .to_string()
    }

    #[test]
    fn the_summary_names_each_object_at_risk_also_in_a_module() {
        let mut table = change("update", "Table", "customers");
        table["warnings"] = json!(["drops the column email and its data"]);
        let mut call = change("update", "Module", "net");
        call["inner_changes"] = json!([
            { "address": "subnet.a", "action": "delete" },
            { "address": "subnet.b", "action": "create" },
        ]);
        let changes = [change("create", "File", "new"), table, call, change("replace", "File", "a\u{1b}[2J")];
        assert_eq!(
            closing(&changes).lines().collect::<Vec<_>>(),
            [
                "",
                "Summary for stack s   1 to create · 2 to update · 1 to replace · in modules: 1 to create, 1 to delete",
                "  replace  File  a␛[2J",
                "  delete   Module  net/subnet.a",
                "  warning  Table  customers   drops the column email and its data",
            ]
        );
    }

    #[test]
    fn deletes_and_replacements_are_red() {
        let planned =
            plan(&json!({ "changes": [change("replace", "File", "a"), change("update", "File", "b")] }));
        let style = Styles::new();
        let text = Summary::from_plan(&planned).closing(style);
        for red in ["1 to replace", "replace  File  a"] {
            assert!(text.contains(&red.style(style.error).to_string()), "{text:?}");
        }
        assert!(text.contains("   1 to update · "), "{text:?}");
    }

    #[test]
    fn many_deletes_hide_neither_a_replacement_nor_another_type() {
        let mut changes: Vec<Value> =
            (100..400).map(|at| change("delete", "File", &format!("page-{at}"))).collect();
        changes.extend([change("delete", "Database", "orders"), change("replace", "Key", "signing")]);
        let text = closing(&changes);
        let lines: Vec<&str> = text.lines().skip(2).collect();
        assert_eq!(lines.len(), MAX_RISK_LINES, "{text}");
        assert_eq!(lines[..2], ["  replace  Key  signing", "  delete   Database  orders"]);
        assert_eq!(
            lines[MAX_RISK_LINES - 1],
            "  delete   File  page-178, page-179, page-180, page-181, page-182, page-183 and 216 more"
        );
        let types: Vec<Value> = (0..40).map(|at| change("delete", &format!("T{at}"), "a")).collect();
        let text = closing(&types);
        assert_eq!(text.lines().count(), 2 + MAX_RISK_LINES, "{text}");
        assert!(text.ends_with("  delete  and 25 more of 25 other types\n"), "{text}");
    }

    #[test]
    fn many_deletes_do_not_hide_the_claims_that_go_with_one() {
        let mut namespace = change("delete", "Namespace", "shop");
        let mut contents: Vec<String> = (0..18).map(|at| format!("Kind{at} `shop/a`")).collect();
        contents.extend((0..2).map(|at| format!("PersistentVolumeClaim `shop/data-{at}`")));
        namespace["also_deletes"] = contents.into();
        let mut changes: Vec<Value> = (0..40).map(|at| change("delete", &format!("T{at}"), "a")).collect();
        changes.push(namespace);
        let text = closing(&changes);
        assert!(text.contains("  delete  PersistentVolumeClaim  shop/data-0, shop/data-1\n"), "{text}");
    }

    #[test]
    fn a_text_without_a_quoted_name_is_not_split() {
        let mut table = change("delete", "Table", "t");
        table["also_deletes"] = json!(["rows of table `app.t`", "its indexes"]);
        let text = closing(&[table]);
        assert!(text.contains("rows of table  app.t") && text.contains("object  its indexes"), "{text}");
    }

    #[test]
    fn names_are_sorted_and_none_is_left_out_while_there_is_room() {
        let changes: Vec<Value> =
            (1..20).rev().map(|at| change("delete", "File", &format!("f{at}"))).collect();
        assert_eq!(
            closing(&changes).lines().skip(2).collect::<Vec<_>>(),
            [
                "  delete  File  f1, f2, f3, f4, f5, f6, f7, f8, f9, f10, f11, f12, f13, f14",
                "  delete  File  f15, f16, f17, f18, f19",
            ]
        );
    }

    #[test]
    fn the_summary_says_that_a_target_changed() {
        let at = |action: &str, target: &str| {
            let mut file = change(action, "File", "f");
            file["target"] = target.into();
            file
        };
        let text = closing(&[at("create", "two"), at("delete", "t")]);
        assert!(text.contains("delete  File  f (its target changed from `t` to `two`; "), "{text}");
        assert!(closing(&[at("create", "t"), at("delete", "t")]).ends_with("delete  File  f\n"));
    }

    #[test]
    fn only_a_plan_that_does_nothing_says_no_changes() {
        let same = change("no-op", "File", "a");
        assert_eq!(heading(&json!({ "changes": [] })), "No changes\n");
        assert_eq!(heading(&json!({ "changes": [same] })), "No changes   1 unchanged\n");
        assert_eq!(closing(std::slice::from_ref(&same)), "");
        let output = json!({ "kind": "output", "stack": "s", "name": "url", "after": "a" });
        assert_eq!(
            heading(&json!({ "changes": [same], "settings": [output] })),
            "Plan for stack s   1 output to change · 1 unchanged\n"
        );
        let mut recorded = same;
        recorded["shown_action"] = "record".into();
        recorded["destroys"] = false.into();
        assert_eq!(
            heading(&json!({ "changes": [recorded] })),
            "Plan   1 unchanged\n\nNo object changes, but the apply updates the state.\n"
        );
    }

    #[test]
    fn a_safeguard_counts_unless_it_was_off_and_stays_off() {
        let counts = |safeguard: &Value| {
            heading(&json!({ "changes": [change("create", "File", "a")], "settings": [safeguard] }))
                .contains("setting")
        };
        let mut safeguard = json!({ "kind": "safeguard", "stack": "s", "name": "protect", "after": true });
        assert!(counts(&safeguard));
        safeguard["after"] = false.into();
        assert!(!counts(&safeguard));
        safeguard["before"] = true.into();
        assert!(counts(&safeguard));
    }

    #[test]
    fn the_owner_of_a_stack_counts_if_it_changes_hands_or_is_the_only_change() {
        let create = change("create", "File", "a");
        let mut owner = json!({ "kind": "project", "stack": "s", "name": "", "after": "mine" });
        assert_eq!(
            heading(&json!({ "changes": [create], "settings": [owner] })),
            "Plan for stack s   1 to create\n"
        );
        assert_eq!(
            heading(&json!({ "changes": [], "settings": [owner] })),
            "Plan for stack s   1 setting to change\n"
        );
        owner["before"] = "theirs".into();
        assert_eq!(
            heading(&json!({ "changes": [create], "settings": [owner] })),
            "Plan for stack s   1 to create · 1 setting to change\n"
        );
    }
}
