//! Changes to settings: the descriptions, policies, safeguards and outputs of stacks, and shared policies.
//!
//! They are written into the plan as the metadata of its stacks, which formae use for nothing else. So they count for
//! the plan's hash and travel in a plan file, and a plan without any is unchanged.

use super::StackDoc;
use formwork_core_model::{
    Inputs, Json, OnFailure, Ownership, Plan, PlannedStack, SourceRange, StackKey, TARGET_STACK,
    TargetAddress, same, target_stack,
};
use formwork_deploy::locate::places::Places;
use formwork_forma_model::{Forma, Lifetime, Part, PolicyView, stack_id};
use formwork_planner::ReferenceNames;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const USED_BY: &str = "; used by ";

/// A setting that a plan adds, changes or removes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SettingChange {
    /// `label`, `description`, `project`, `policy`, `safeguard`, `output`, `place`, `stack` or `state`.
    pub kind: String,
    /// Its stack; `None` for a shared policy.
    pub stack: Option<String>,
    /// Its name: a policy's label, or its type if it has none; empty for a description or a project.
    pub name: String,
    /// The old value; `None` if it is added.
    pub before: Option<Json>,
    /// The new value; `None` if it is removed.
    pub after: Option<Json>,
    /// A description of the policy's effect, or of the effect that its removal ends.
    pub effect: Option<String>,
    /// The source location of its declaration.
    pub place: Option<SourceRange>,
}

impl SettingChange {
    /// The change of a policy; `None` if it stays the same. `shared` resolves references to shared policies.
    pub(crate) fn policy(
        stack: Option<&str>,
        [before, after]: [Option<&Json>; 2],
        shared: &BTreeMap<String, Json>,
        place: Option<SourceRange>,
    ) -> Option<Self> {
        if before.zip(after).is_some_and(|(before, after)| same(before, after)) {
            return None;
        }
        let policy = after.or(before)?;
        let resolved = super::policies::effective(std::slice::from_ref(policy), shared);
        let effect = resolved.first().and_then(|policy| effect(PolicyView(policy), stack));
        Some(Self {
            kind: "policy".to_owned(),
            stack: stack.map(str::to_owned),
            name: name(policy).to_owned(),
            before: before.cloned(),
            after: after.cloned(),
            effect: effect.map(|text| if after.is_some() { text } else { format!("no longer {text}") }),
            place: if after.is_some() { place } else { None },
        })
    }

    /// The takeovers of places, as changes that a review can show. Each is attached to the first stack of a file that
    /// declares its target, or else to the plan's first.
    pub(crate) fn of_takeovers(forma: &Forma, plan: &Plan, places: &Places) -> Vec<Self> {
        let change = |(target, scopes): (&str, [Option<&str>; 2])| {
            let stack =
                first_stack(forma, plan, |part| part.targets.iter().any(|own| own.as_str() == target))
                    .or_else(|| plan.stacks.first().map(|stack| stack.key.name.to_string()));
            let is_address = scopes[1].and_then(TargetAddress::in_scope).is_some();
            let scopes =
                if is_address { [Some("the earlier address"), Some("another address")] } else { scopes };
            let [before, after] = scopes.map(|scope| Some(scope.unwrap_or("unknown").into()));
            let effect = Some("holds for every stack that uses this target".to_owned());
            let name = target.to_owned();
            Self { kind: "place".to_owned(), stack, name, before, after, effect, place: None }
        };
        places.takeovers().map(change).collect()
    }

    /// Adds the stacks that already use a shared policy to the description of its effect.
    pub(crate) fn name_users(&mut self, stacks: &[&str]) {
        if !stacks.is_empty()
            && let Some(effect) = &mut self.effect
        {
            *effect = format!("{effect}{USED_BY}{}", stacks.join(", "));
        }
    }

    /// Removes those stacks again, for a plan that is shown to people who may not know them.
    pub fn hide_users(&mut self) {
        if let Some(effect) = &mut self.effect {
            effect.truncate(effect.rfind(USED_BY).unwrap_or(effect.len()));
        }
    }

    /// The differences between two records of a stack. `place` finds where a member of the stack is declared.
    pub(crate) fn of_stack(
        before: &StackDoc,
        after: &StackDoc,
        shared: &BTreeMap<String, Json>,
        references: &ReferenceNames<'_>,
        place: impl Fn(&str) -> Option<SourceRange>,
    ) -> Vec<Self> {
        let mut changes = Vec::new();
        let stack = Some(after.label.as_str());
        let mut value = |kind: &str, name: &str, [old, new]: [Option<Json>; 2], place| {
            let kind = kind.to_owned();
            let name = name.to_owned();
            let stack = Some(after.label.clone());
            changes.push(Self { kind, stack, name, before: old, after: new, effect: None, place });
        };
        if before.label != after.label && !before.label.is_empty() {
            value("label", "", [before, after].map(|doc| Some(doc.label.as_str().into())), place("Alias"));
        }
        if before.description != after.description {
            let texts = [before, after].map(|doc| doc.description.clone().map(Json::from));
            value("description", "", texts, place("Description"));
        }
        if before.source_project != after.source_project {
            value("project", "", [before, after].map(|doc| doc.source_project.clone().map(Json::from)), None);
        }
        if before.source_environment != after.source_environment {
            let names =
                [before, after].map(|doc| doc.source_environment.as_ref().map(|name| name.as_str().into()));
            value("environment", "", names, None);
        }
        let old = before.safeguards;
        let new = after.safeguards;
        for (name, flags) in [("protect", [old.protect, new.protect]), ("retain", [old.retain, new.retain])] {
            if flags[0] != flags[1] {
                value("safeguard", name, flags.map(|flag| flag.map(Json::from)), place(name));
            }
        }
        let removed = before.outputs.keys().filter(|name| !after.outputs.contains_key(*name));
        for name in after.outputs.keys().chain(removed) {
            let values = [before, after].map(|doc| doc.outputs.get(name));
            if !matches!(values, [Some(old), Some(new)] if same(old, new)) {
                let shown = values.map(|stored| Some(super::outputs::readable(stored?, references)));
                value("output", name, shown, None);
            }
        }
        let mut removed: Vec<&Json> = before.policies.iter().collect();
        let mut take = |is_match: &dyn Fn(&Json) -> bool| {
            removed.iter().position(|old| is_match(old)).map(|at| removed.remove(at))
        };
        // Pair identical policies first, so that reordering is not a change. Then pair the rest by type.
        let added: Vec<&Json> =
            after.policies.iter().filter(|new| take(&|old| same(old, new)).is_none()).collect();
        for new in added {
            let old = take(&|old| old["Type"] == new["Type"] && old["$ref"] == new["$ref"]);
            changes.extend(Self::policy(stack, [old, Some(new)], shared, place("Policies")));
        }
        changes.extend(
            removed.into_iter().filter_map(|old| Self::policy(stack, [Some(old), None], shared, None)),
        );
        changes
    }

    /// The changes that a plan carries.
    pub(crate) fn of_plan(plan: &Plan) -> Vec<Self> {
        // A formation's metadata is its author's.
        let stacks = plan.stacks.iter().filter(|stack| formwork_forma_model::is_forma_stack(&stack.id));
        let lists = stacks.filter_map(|stack| stack.metadata.as_ref()?.as_plain());
        lists.flat_map(|list| Vec::<Self>::deserialize(list).unwrap_or_default()).collect()
    }
}

/// Writes changes into a plan. A stack whose settings alone change joins the plan, and so is locked with the others.
pub(crate) fn attach(plan: &mut Plan, changes: Vec<SettingChange>) {
    attach_declared(&Forma::default(), plan, changes);
}

/// [`attach`] for the changes that a forma declares. In a merged one, a shared policy involves no other file's stack.
pub(crate) fn attach_declared(forma: &Forma, plan: &mut Plan, changes: Vec<SettingChange>) {
    let mut by_stack: BTreeMap<String, Vec<SettingChange>> = BTreeMap::new();
    // A shared policy has no stack, so its change is attached to one that is in the plan anyway, if any. It needs no
    // lock: its record is written when the operation begins, if it is still as it was planned.
    let any_stack = changes.iter().find_map(|change| change.stack.clone());
    let any_stack = any_stack.or_else(|| plan.stacks.first().map(|stack| stack.key.name.to_string()));
    for change in changes {
        let stack = match &change.stack {
            Some(stack) => Some(stack.clone()),
            None if forma.is_merged() => {
                first_stack(forma, plan, |part| part.policies.iter().any(|label| **label == *change.name))
            }
            None => any_stack.clone(),
        };
        by_stack.entry(stack.unwrap_or_else(|| TARGET_STACK.to_owned())).or_default().push(change);
    }
    for (label, changes) in by_stack {
        planned_stack(plan, &label).metadata = Some(Inputs::Plain(serde_json::json!(changes)));
    }
}

/// The first stack in a plan of the parts that `declares` accepts.
fn first_stack(forma: &Forma, plan: &Plan, declares: impl Fn(&Part) -> bool) -> Option<String> {
    let mut labels = forma.parts.iter().filter(|part| declares(part)).flat_map(|part| &part.stacks);
    let found = labels.find(|label| plan.stacks.iter().any(|stack| *stack.key.name == ***label));
    found.map(ToString::to_string)
}

/// The plan's stack with this label, which is added if it is missing.
pub(crate) fn planned_stack<'p>(plan: &'p mut Plan, label: &str) -> &'p mut PlannedStack {
    let id = if label == TARGET_STACK { target_stack(&plan.project) } else { stack_id(&plan.project, label) };
    let at = plan.stacks.iter().position(|stack| stack.id == id).unwrap_or_else(|| {
        let at = plan.stacks.partition_point(|stack| stack.id < id);
        let key = StackKey::new(plan.project.clone(), label);
        let on_failure = OnFailure::Continue;
        let ownership = Ownership::Full;
        let outputs = indexmap::IndexMap::new();
        plan.stacks.insert(at, PlannedStack { id, key, on_failure, ownership, outputs, metadata: None });
        at
    });
    &mut plan.stacks[at]
}

/// The name under which a plan shows a policy: the label that it refers to, its own label, or its type.
fn name(policy: &Json) -> &str {
    let shared = policy["$ref"].as_str().map(|reference| reference.trim_start_matches("policy://"));
    shared.or(PolicyView(policy).label()).or(PolicyView(policy).type_name()).unwrap_or_default()
}

/// Describes a policy's effect on a stack, or on the stacks that share it.
fn effect(policy: PolicyView<'_>, stack: Option<&str>) -> Option<String> {
    let stack = stack.map_or_else(|| "each stack that uses it".to_owned(), |label| format!("stack {label}"));
    if let Some(seconds) = policy.interval_seconds() {
        return Some(format!("reverts drift in {stack} every {}", duration(seconds)));
    }
    let when = match policy.lifetime()? {
        Lifetime::Seconds(seconds) => format!("{} after its creation", duration(seconds)),
        Lifetime::Until(time) => format!("at {time}"),
    };
    let cascade = if policy.cascades() { ", with its dependents in other stacks" } else { "" };
    Some(format!("destroys {stack} {when}{cascade}"))
}

/// A duration in the largest unit that divides it.
fn duration(seconds: u64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    let unit = units.into_iter().find(|(size, _)| seconds > 0 && seconds.is_multiple_of(*size));
    let (size, unit) = unit.unwrap_or((1, "second"));
    format!("{} {unit}{}", seconds / size, if seconds == size { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn effects(before: Vec<Json>, after: Vec<Json>) -> Vec<String> {
        let doc = |policies| StackDoc { label: "site".to_owned(), policies, ..StackDoc::default() };
        let shared =
            [("nightly".to_owned(), json!({ "Type": "auto-reconcile", "IntervalSeconds": 86_400 }))].into();
        let changes =
            SettingChange::of_stack(&doc(before), &doc(after), &shared, &ReferenceNames::default(), |_| None);
        changes
            .into_iter()
            .map(|change| format!("{}: {}", change.name, change.effect.unwrap_or_default()))
            .collect()
    }

    fn ttl(seconds: u64) -> Json {
        json!({ "Type": "ttl", "TTLSeconds": seconds, "OnDependents": "abort" })
    }

    #[test]
    fn a_policy_that_is_added_changed_or_removed_says_what_it_does() {
        let nightly = json!({ "$ref": "policy://nightly" });
        assert_eq!(effects(vec![], vec![ttl(7200)]), ["ttl: destroys stack site 2 hours after its creation"]);
        assert_eq!(
            effects(vec![ttl(5)], vec![ttl(61)]),
            ["ttl: destroys stack site 61 seconds after its creation"]
        );
        assert_eq!(
            effects(vec![nightly], vec![]),
            ["nightly: no longer reverts drift in stack site every 1 day"]
        );
    }

    #[test]
    fn the_order_of_policies_is_no_change() {
        assert_eq!(effects(vec![ttl(1), ttl(2)], vec![ttl(2), ttl(1)]), [""; 0]);
    }
}
