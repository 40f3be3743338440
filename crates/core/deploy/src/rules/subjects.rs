//! The changes of a plan as rules see them: its resources, the objects in its groups, and the objects of its hooks.
//!
//! A *hook* is an object, such as a Kubernetes job, that a step runs besides its own change.

use super::known_types::KnownTypes;
use super::properties::{Properties, secret};
use super::sides::{Sides, patched};
use crate::assess::prepared::PreparedPlan;
use crate::conventions::StackConventions;
use crate::describe::attributes::shown_inner_attributes;
use crate::describe::changes::wire_action;
use crate::describe::details::arguments;
use crate::describe::details::provider::planned;
use formwork_core_model::group::{
    Declaration, GroupChanges, InnerAction, RESOURCES, data_type_in, destroyed_objects, type_in,
};
use formwork_core_model::{
    Action, EditRole, Hook, Json, Path, Plan, Planned, PluginHints, Segment, Step, Stored, TARGET_TYPE, Tree,
    mask,
};
use formwork_rules::Wildcards;
use formwork_services::services::rule_engine::{FindingKind, RuleChange, RuleSettings};
use std::collections::HashMap;

/// The actions of a rule that names none.
const DECLARING: [&str; 4] = ["create", "update", "replace", "adopt"];

/// One change that rules may judge, called a *subject*, with its step.
pub(super) struct JudgedChange<'a> {
    pub(super) step: &'a Step,
    /// The change without its properties, which differ between rules.
    pub(super) change: RuleChange,
    pub(super) before: Properties,
    pub(super) after: Properties,
    /// Whether it is an object of a group or of a hook.
    pub(super) is_inner: bool,
    /// Where its group's code declares it.
    pub(super) declaration: Option<Declaration>,
    /// The reason why the objects of its group are not known, if they are not.
    unlisted: Option<Unlisted>,
}

#[derive(Clone, Copy)]
enum Unlisted {
    /// They are planned during the apply.
    Unplanned,
    /// They were in the group's row, which a past plan does not have.
    Unrecorded,
}

/// The change of an object that is not a resource of its own.
#[derive(Debug, PartialEq)]
struct InnerObject {
    /// Its name within its resource.
    address: String,
    action: &'static str,
    before: Properties,
    after: Properties,
}

impl JudgedChange<'_> {
    /// Whether a rule's types and actions select this change.
    pub(super) fn is_judged_by(&self, rule: &RuleSettings) -> bool {
        let RuleChange { action, type_name, .. } = &self.change;
        let has_type = rule.types.iter().any(|pattern| Wildcards::Star.matches(pattern, type_name));
        // A rule for all of a provider's types, such as one that asks for tags, is not meant for its data sources.
        if *action == "read" && rule.actions.is_empty() {
            let selects =
                |pattern: &String| names_data_sources(pattern) && Wildcards::Star.matches(pattern, type_name);
            return rule.types.contains(type_name) || rule.types.iter().any(selects);
        }
        judges_action(rule, action) && (has_type || rule.types.is_empty() && type_name != TARGET_TYPE)
    }

    /// The finding for a group whose objects are not known, if the rule might judge one of them.
    pub(super) fn hidden_objects(&self, rule: &RuleSettings) -> Option<FindingKind> {
        let (action, finding) = match self.unlisted? {
            Unlisted::Unplanned => ("create", FindingKind::Unknown(RESOURCES.to_owned())),
            Unlisted::Unrecorded if self.change.action == "replace" => ("delete", FindingKind::Unrecorded),
            Unlisted::Unrecorded => (self.change.action, FindingKind::Unrecorded),
        };
        // The type of a group's object is a part of its address, which has no `::`.
        let is_inner = |pattern: &String| !pattern.contains("::") && pattern != TARGET_TYPE;
        let has_type = rule.types.is_empty() || rule.types.iter().any(is_inner);
        let judges_reads = action == "create" && judges_action(rule, "read");
        (has_type && (judges_action(rule, action) || judges_reads)).then_some(finding)
    }
}

/// Whether a pattern of types selects only data sources.
fn names_data_sources(pattern: &str) -> bool {
    pattern.starts_with("data.") || pattern.contains("::DataSource::")
}

/// Whether a rule applies to an action. A rule that names none applies to those in [`DECLARING`].
fn judges_action(rule: &RuleSettings, action: &str) -> bool {
    if rule.actions.is_empty() {
        DECLARING.contains(&action)
    } else {
        rule.actions.iter().any(|judged| judged == action)
    }
}

/// The changes of a plan, numbered from 0. A past plan is not `prepared`.
pub(super) fn subjects<'a>(
    conventions: &dyn StackConventions,
    known: &KnownTypes<'_>,
    plan: &'a Plan,
    prepared: Option<&PreparedPlan>,
) -> Vec<JudgedChange<'a>> {
    let named = plan.stacks.iter().filter(|stack| !conventions.is_unnamed(stack));
    let names: HashMap<_, _> = named.map(|stack| (&stack.id, &*stack.key.name)).collect();
    let sides = Sides::new(plan, prepared, known.catalog());
    let mut all = Vec::new();
    for step in plan.steps.iter().filter(|step| !plan.is_covered_by_replacement(step)) {
        let Some(action) = action_of(plan, step) else { continue };
        let before = match action {
            "create" => Properties::nothing(),
            "read" => arguments::earlier(step)
                .as_ref()
                .and_then(planned)
                .map_or_else(Properties::nothing, Properties::from),
            _ => sides.before(step),
        };
        let after = match (action, sides.after(step, &before)) {
            ("delete" | "forget", _) => Properties::nothing(),
            (_, Some(after)) => after,
            ("adopt" | "move", None) => before.clone(),
            (_, None) => Properties::unknown(),
        };
        let edited_from = step.edit_source().and_then(|source| source.stack.clone());
        let moved_from = step.move_source().and_then(|source| source.stack).map(str::to_owned);
        let change = RuleChange {
            action,
            type_name: step.type_name.to_string(),
            label: step.label.to_string(),
            stack: names.get(&step.stack).map(|name| (*name).to_owned()),
            former_stack: moved_from.or(edited_from),
            target: Some(step.target.name.to_string()).filter(|name| !name.is_empty()),
            ..RuleChange::default()
        };
        let mut inner = Vec::new();
        let mut unlisted = None;
        let group = GroupChanges::of(plan, step);
        if let Some(group) = &group {
            let has_objects = |properties: &&Stored| properties.at(&Path::of([RESOURCES])).is_some();
            let existing = step.before.as_ref().filter(has_objects).or_else(|| sides.last_response(step));
            let whole = whole_group_action(step, action);
            if group.is_unplanned {
                unlisted = Some(Unlisted::Unplanned);
            } else if whole.is_some() && existing.is_none() && prepared.is_none() {
                unlisted = Some(Unlisted::Unrecorded);
            }
            let objects = objects(group, whole, existing, known.catalog().hints());
            for object in objects {
                let type_name =
                    data_type_in(&object.address).unwrap_or_else(|| type_in(&object.address).to_owned());
                inner.push((type_name, object));
            }
        }
        inner.extend(
            step.hooks.iter().flat_map(|hooks| &hooks.run).map(|hook| hook_object(known, step, hook)),
        );
        // A state edit concerns only some objects of a group, and not the group itself.
        if group.is_none() || step.edit_role().is_none() {
            all.push(JudgedChange {
                step,
                change: change.clone(),
                before,
                after,
                is_inner: false,
                declaration: None,
                unlisted,
            });
        }
        let declarations: HashMap<&str, &Declaration> = group
            .iter()
            .flat_map(|group| &group.objects)
            .filter_map(|object| Some((object.address, object.declaration.as_ref()?)))
            .collect();
        for (type_name, InnerObject { address, action, before, after }) in inner {
            let label = format!("{}/{address}", step.label);
            let change = RuleChange { action, type_name, label, ..change.clone() };
            let declaration = declarations.get(address.as_str()).copied().cloned();
            all.push(JudgedChange {
                step,
                change,
                before,
                after,
                is_inner: true,
                declaration,
                unlisted: None,
            });
        }
    }
    for (index, subject) in all.iter_mut().enumerate() {
        subject.change.index = index;
    }
    all
}

/// The action of a step as rules name it; `None` if they do not see the step.
fn action_of(plan: &Plan, step: &Step) -> Option<&'static str> {
    // Both ends of a move are judged, since its object has another type at each.
    if let Some(role) = step.edit_role() {
        return (*role != EditRole::Follows).then_some("move");
    }
    match (wire_action(plan, step)?, &step.action) {
        // A rule about arguments holds whether they are sent while planning or during the apply.
        (_, Action::Read | Action::Record)
            if plan.is_data_source(&step.type_name) && step.after.is_some() =>
        {
            Some("read")
        }
        ("no-op", _) => None,
        ("replace-cleanup", _) => Some("delete"),
        ("replace-retained", _) | (_, Action::Forget) => Some("forget"),
        (_, Action::Rename { .. }) => Some("move"),
        (action, _) => Some(action),
    }
}

/// The action of a group's step on all its existing objects, which its patch does not list.
fn whole_group_action(step: &Step, action: &'static str) -> Option<&'static str> {
    match action {
        "delete" | "replace" => Some("delete"),
        "forget" => Some("forget"),
        "move" if step.edit_role().is_none() => Some("move"),
        _ => None,
    }
}

/// The objects that a step changes inside a group. `whole` is its action on all those in `existing`.
fn objects(
    group: &GroupChanges<'_>,
    whole: Option<&'static str>,
    existing: Option<&Stored>,
    hints: &PluginHints,
) -> Vec<InnerObject> {
    let mut all = Vec::new();
    let mut add = |address: &str, action: &'static str, before: Properties, after: Properties| {
        all.push(InnerObject { address: address.to_owned(), action, before, after });
    };
    if let (Some(whole), Some(existing)) = (whole, existing) {
        for (address, on_destroy) in destroyed_objects(existing) {
            let before =
                attributes(existing, &address, hints).map_or_else(Properties::nothing, Properties::from);
            match (whole, on_destroy) {
                ("delete", InnerAction::Invoke) => add(&address, "invoke", before, Properties::unknown()),
                (_, InnerAction::Invoke) => {}
                ("move", _) => add(&address, "move", before.clone(), before),
                ("delete", InnerAction::Delete) => add(&address, "delete", before, Properties::nothing()),
                _ => add(&address, "forget", before, Properties::nothing()),
            }
        }
    }
    for object in &group.objects {
        let stored = || attributes(existing?, object.moved_from.unwrap_or(object.address), hints);
        let old = object.existing.cloned().or_else(stored);
        let changed = |old: Option<Planned>| {
            let changes = object.attributes.iter().map(|change| (change.path, change.after));
            old.and_then(|old| patched(old, changes.collect()))
                .map_or_else(Properties::unknown, Properties::from)
        };
        let before = old.clone().map_or_else(Properties::unknown, Properties::from);
        let (action, before, after) = match object.action {
            InnerAction::Create => ("create", Properties::nothing(), changed(Some(Tree::empty_object()))),
            InnerAction::Invoke => ("invoke", Properties::nothing(), changed(Some(Tree::empty_object()))),
            InnerAction::Read => ("read", Properties::nothing(), changed(Some(Tree::empty_object()))),
            InnerAction::Delete => ("delete", before, Properties::nothing()),
            InnerAction::Forget => ("forget", before, Properties::nothing()),
            InnerAction::Replace => ("replace", before, changed(old)),
            InnerAction::Move => ("move", before, changed(old)),
            InnerAction::Adopt => ("adopt", before, changed(old)),
            _ => ("update", before, changed(old)),
        };
        // A resource that is moved and changed has a step for each.
        if object.moved_from.is_some() && matches!(action, "update" | "replace") {
            add(object.address, "move", before.clone(), after.clone());
        }
        add(object.address, action, before, after);
    }
    all
}

/// The attributes of an object in a group's response. The sizes and checksums of secrets are secret too.
fn attributes(response: &Stored, address: &str, hints: &PluginHints) -> Option<Planned> {
    let shown = shown_inner_attributes(response, address, hints)?;
    let members = planned(&response.at(&Path::of([RESOURCES, address]))?)?.members()?;
    let readable = members.into_iter().map(|(name, value)| {
        let is_secret = shown[&*name] == mask();
        (name, if is_secret { secret() } else { value })
    });
    Some(Tree::object(readable.collect()))
}

/// The type of the object that a hook creates, and its change. A kind without a type of its own has that of the step.
fn hook_object(known: &KnownTypes<'_>, step: &Step, hook: &Hook) -> (String, InnerObject) {
    let namespace = step.type_name.as_str().split("::").next().unwrap_or_default();
    let type_name = known.of_kind(namespace, &hook.kind).unwrap_or(&step.type_name).to_string();
    let properties = step.after.clone().or_else(|| planned(step.before.as_ref()?));
    let declared = properties.and_then(|properties| find_hook(&properties, hook));
    let object = InnerObject {
        address: format!("{}/{}", hook.kind, hook.name),
        action: "create",
        before: Properties::nothing(),
        after: declared.map_or_else(Properties::unknown, Properties::from),
    };
    (type_name, object)
}

/// The declaration of a hook's object among the properties of its resource; `None` unless exactly one fits.
fn find_hook(properties: &Planned, hook: &Hook) -> Option<Planned> {
    let text = |object: &Planned, path: Path| match object.at(&path)?.into_plain()? {
        Json::String(text) => Some(text),
        _ => None,
    };
    let mut named = Vec::new();
    let mut unnamed = Vec::new();
    let mut open = vec![properties.clone()];
    while let Some(value) = open.pop() {
        if text(&value, Path::of(["kind"])).is_some_and(|kind| kind == hook.kind) {
            match text(&value, Path::of(["metadata", "name"])) {
                Some(name) if name == hook.name => named.push(value),
                None if value.at(&Path::of(["metadata"])).is_some() => unnamed.push(value),
                _ => {}
            }
            continue;
        }
        open.extend(value.members().unwrap_or_default().into_iter().map(|(_, member)| member));
        open.extend((0..).map_while(|index| value.child(&Segment::Index(index))));
    }
    let mut found = if named.is_empty() { unnamed } else { named };
    if found.len() == 1 { found.pop() } else { None }
}

#[cfg(test)]
mod tests {
    use super::super::properties::unknown;
    use super::*;
    use formwork_core_model::{Patch, PatchOp, TargetRev};
    use serde_json::json;

    fn call(action: &Action, patch: Vec<(&[&str], Planned)>) -> Step {
        let step = json!({
            "id": 0, "row": { "new": 0 }, "stack": "s", "label": "call", "type_name": "CLOUD::Kit::Bundle",
            "action": action, "target": TargetRev::default(), "cause": [],
        });
        let operation = |(keys, after): (&[&str], Planned)| {
            let path = keys.iter().fold(Path::of([RESOURCES]), |path, key| path.key(*key));
            PatchOp { path, before: None, after: Some(after), drift: false, immutable: false, place: None }
        };
        let patch = Patch::Final(patch.into_iter().map(operation).collect());
        Step { patch, ..serde_json::from_value(step).expect("a step") }
    }

    fn object(address: &str, action: &'static str, before: &Json, after: Planned) -> InnerObject {
        let before = Planned::Plain(before.clone()).into();
        InnerObject { address: address.to_owned(), action, before, after: after.into() }
    }

    #[test]
    fn an_object_of_a_module_has_its_unchanged_attributes_too() {
        let old = json!({ "acl": "private", "id": "1" });
        let existing = Stored::Plain(json!({ RESOURCES: { "a.old": old } }));
        let step = call(
            &Action::Update,
            vec![
                (&["a.old", "acl"], json!("public").into()),
                (&["a.old", "$action"], json!("update").into()),
                (&["a.new", "id"], unknown()),
                (&["a.new", "$action"], json!("create").into()),
            ],
        );
        let expected = [
            object("a.old", "update", &old, json!({ "acl": "public", "id": "1" }).into()),
            object("a.new", "create", &json!({}), Tree::object([("id".into(), unknown())].into())),
        ];
        assert_eq!(
            objects(&GroupChanges::decode(&step), None, Some(&existing), &PluginHints::default()),
            expected
        );
    }

    #[test]
    fn each_object_shares_the_fate_of_its_whole_module() {
        let old = json!({ "id": "1" });
        let existing = Stored::Plain(json!({ RESOURCES: { "a.old": old } }));
        for (action, name, after) in [
            (Action::Delete { replacing: false }, "delete", json!({})),
            (Action::Forget, "forget", json!({})),
            (Action::Rename { from: "former".into() }, "move", old.clone()),
        ] {
            let step = call(&action, Vec::new());
            let whole = whole_group_action(&step, name);
            let found =
                objects(&GroupChanges::decode(&step), whole, Some(&existing), &PluginHints::default());
            assert_eq!(found, [object("a.old", name, &old, after.into())]);
        }
    }

    #[test]
    fn an_unplanned_module_hides_objects_from_rules_that_could_judge_them() {
        let step = call(&Action::Create, Vec::new());
        let subject = JudgedChange {
            step: &step,
            change: RuleChange::default(),
            before: Properties::nothing(),
            after: Properties::nothing(),
            is_inner: false,
            declaration: None,
            unlisted: Some(Unlisted::Unplanned),
        };
        let of = |pattern: &str| RuleSettings { types: vec![pattern.to_owned()], ..RuleSettings::default() };
        let hides = ["cloud_*", "*", "CLOUD::Disk::File"]
            .map(|pattern| subject.hidden_objects(&of(pattern)).is_some());
        assert_eq!(hides, [true, true, false]);
    }

    #[test]
    fn the_object_of_a_hook_is_found_by_its_kind_and_name() {
        let job = |name: &str| json!({ "kind": "Job", "metadata": { "name": name } });
        let properties =
            Planned::Plain(json!({ "kind": "Phase", "spec": { "hooks": [job("a"), job("b")] } }));
        let hook = |name: &str| Hook { event: String::new(), kind: "Job".to_owned(), name: name.to_owned() };
        assert_eq!(find_hook(&properties, &hook("b")), Some(job("b").into()));
        assert_eq!(find_hook(&properties, &hook("c")), None);
    }
}
