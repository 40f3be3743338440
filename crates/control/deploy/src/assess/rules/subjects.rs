//! The changes of a plan as rules see them: its resources, the objects in its groups, and the objects of its hooks.
//!
//! A hook is an object, such as a Kubernetes job, that a step runs besides its own change.

use super::known_types::KnownTypes;
use super::properties::{Properties, secret};
use super::sides::{Sides, patched};
use crate::describe::details::arguments;
use crate::describe::details::provider::planned;
use crate::prepare::PreparedPlan;
use crate::shared::secrets::attributes::shown_inner_attributes;
use formwork_core_model::group::{Declaration, RESOURCES, is_unplanned};
use formwork_core_model::{
    Hook, Json, ObjectAction, ObjectChange, Path, Plan, Planned, PluginHints, Segment, Step, Stored,
    TARGET_TYPE, Tree, mask,
};
use formwork_rules::Wildcards;
use formwork_services::services::conventions::StackConventions;
use formwork_services::services::rule_engine::{FindingKind, RuleChange, RuleSettings};
use std::collections::HashMap;

/// The actions of a rule that names none.
const DECLARING: [&str; 4] = ["create", "update", "replace", "adopt"];

/// One change that rules may judge, called a subject, with its step.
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
    for step in &plan.steps {
        match plan.own_action(step) {
            None => continue,
            Some(ObjectAction::Forget) if plan.is_data_source(&step.type_name) => continue,
            Some(_) => {}
        }
        let edited_from = step.edit_source().and_then(|source| source.stack.as_deref());
        let former_stack = step.move_source().and_then(|source| source.stack).or(edited_from);
        let change = |action: ObjectAction, type_name: String, label: String| RuleChange {
            action: action_name(action),
            type_name,
            label,
            stack: names.get(&step.stack).map(|name| (*name).to_owned()),
            former_stack: former_stack.map(str::to_owned),
            target: Some(step.target.name.to_string()).filter(|name| !name.is_empty()),
            ..RuleChange::default()
        };
        let is_group = plan.is_group(&step.type_name);
        let has_objects = |properties: &&Stored| is_group && properties.at(&Path::of([RESOURCES])).is_some();
        let existing = step.before.as_ref().filter(has_objects).or_else(|| sides.last_response(step));
        let unlisted =
            if is_group { why_unlisted(step, existing.is_some() || prepared.is_some()) } else { None };
        for object in plan.object_changes(step, existing) {
            let is_inner = object.is_inner();
            // A state edit concerns only some objects of a group, and not the group itself.
            if is_group && !is_inner && step.edit_role().is_some() {
                continue;
            }
            let (before, after) = if is_inner {
                inner_sides(&object, existing, known.catalog().hints())
            } else {
                own_sides(&sides, step, object.action)
            };
            let judged = |action, before, after| JudgedChange {
                step,
                change: change(action, object.type_name(step), object.name(step)),
                before,
                after,
                is_inner,
                declaration: object.declaration.clone(),
                unlisted: if is_inner { None } else { unlisted },
            };
            // A resource that is moved and changed has a step for each.
            if object.moved_from.is_some()
                && matches!(object.action, ObjectAction::Update | ObjectAction::Replace)
            {
                all.push(judged(ObjectAction::Move, before.clone(), after.clone()));
            }
            all.push(judged(object.action, before, after));
        }
        for hook in step.hooks.iter().flat_map(|hooks| &hooks.run) {
            let (type_name, after) = hook_object(known, step, hook);
            let label = format!("{}/{}/{}", step.label, hook.kind, hook.name);
            all.push(JudgedChange {
                step,
                change: change(ObjectAction::Create, type_name, label),
                before: Properties::nothing(),
                after,
                is_inner: true,
                declaration: None,
                unlisted: None,
            });
        }
    }
    for (index, subject) in all.iter_mut().enumerate() {
        subject.change.index = index;
    }
    all
}

/// The name that rules have for an action.
fn action_name(action: ObjectAction) -> &'static str {
    match action {
        ObjectAction::Create => "create",
        ObjectAction::Replace => "replace",
        ObjectAction::Delete => "delete",
        ObjectAction::Forget => "forget",
        ObjectAction::Move => "move",
        ObjectAction::Invoke => "invoke",
        ObjectAction::Adopt => "adopt",
        ObjectAction::Read => "read",
        _ => "update",
    }
}

/// The reason why the objects of a group's step are not known, if they are not.
fn why_unlisted(step: &Step, knows_existing: bool) -> Option<Unlisted> {
    if is_unplanned(step) {
        return Some(Unlisted::Unplanned);
    }
    (step.action_on_all_objects().is_some() && !knows_existing).then_some(Unlisted::Unrecorded)
}

/// The properties of a resource's own object, before and after its step.
fn own_sides(sides: &Sides<'_>, step: &Step, action: ObjectAction) -> (Properties, Properties) {
    let before = match action {
        ObjectAction::Create => Properties::nothing(),
        ObjectAction::Read => arguments::earlier(step)
            .as_ref()
            .and_then(planned)
            .map_or_else(Properties::nothing, Properties::from),
        _ => sides.before(step),
    };
    let after = match (action, sides.after(step, &before)) {
        (ObjectAction::Delete | ObjectAction::Forget, _) => Properties::nothing(),
        (_, Some(after)) => after,
        (ObjectAction::Adopt | ObjectAction::Move, None) => before.clone(),
        (_, None) => Properties::unknown(),
    };
    (before, after)
}

/// The attributes of a group's object, before and after its change. `existing` is the group's response.
fn inner_sides(
    object: &ObjectChange<'_>,
    existing: Option<&Stored>,
    hints: &PluginHints,
) -> (Properties, Properties) {
    let stored = || attributes(existing?, object.moved_from.unwrap_or(object.address), hints);
    let old = match object.action {
        _ if object.follows_group => Some(stored().unwrap_or_else(Planned::empty_object)),
        ObjectAction::Create | ObjectAction::Invoke | ObjectAction::Read => Some(Planned::empty_object()),
        _ => object.existing.cloned().or_else(stored),
    };
    let changes = object.attributes.iter().map(|change| (change.path, change.after));
    let new = match object.action {
        ObjectAction::Delete | ObjectAction::Forget => Some(Planned::empty_object()),
        ObjectAction::Invoke if object.follows_group => None,
        _ => old.clone().and_then(|old| patched(old, changes.collect())),
    };
    let or_unknown = |side: Option<Planned>| side.map_or_else(Properties::unknown, Properties::from);
    (or_unknown(old), or_unknown(new))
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

/// The type of the object that a hook creates, and its properties. A kind without a type of its own has that of the step.
fn hook_object(known: &KnownTypes<'_>, step: &Step, hook: &Hook) -> (String, Properties) {
    let namespace = step.type_name.as_str().split("::").next().unwrap_or_default();
    let type_name = known.of_kind(namespace, &hook.kind).unwrap_or(&step.type_name).to_string();
    let properties = step.after.clone().or_else(|| planned(step.before.as_ref()?));
    let declared = properties.and_then(|properties| find_hook(&properties, hook));
    (type_name, declared.map_or_else(Properties::unknown, Properties::from))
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
    use formwork_core_model::group::GroupChanges;
    use formwork_core_model::{Action, Patch, PatchOp, TargetRev};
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

    fn sides(before: &Json, after: Planned) -> (Properties, Properties) {
        (Planned::Plain(before.clone()).into(), after.into())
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
        let objects = GroupChanges::decode(&step).objects;
        let found = |index: usize| inner_sides(&objects[index], Some(&existing), &PluginHints::default());
        assert_eq!(found(0), sides(&old, json!({ "acl": "public", "id": "1" }).into()));
        assert_eq!(found(1), sides(&json!({}), Tree::object([("id".into(), unknown())].into())));
    }

    #[test]
    fn an_object_that_follows_its_module_has_its_stored_attributes() {
        let old = json!({ "id": "1" });
        let existing = Stored::Plain(json!({ RESOURCES: { "a.old": old } }));
        for (action, after) in [
            (ObjectAction::Delete, json!({})),
            (ObjectAction::Forget, json!({})),
            (ObjectAction::Move, old.clone()),
        ] {
            let object = ObjectChange { follows_group: true, ..ObjectChange::new("a.old", action) };
            let found = inner_sides(&object, Some(&existing), &PluginHints::default());
            assert_eq!(found, sides(&old, after.into()));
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
