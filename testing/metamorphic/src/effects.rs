//! What a plan says will be done, and what was.

use formwork_core_model::{Action, Condition, Plan};
use formwork_plugin::Operation;
use formwork_plugin_fake_cloud::{Event, Line};
use std::collections::BTreeMap;

/// What is done to a resource, by type and label.
pub(crate) type Effect = (&'static str, String, String);

/// How often each is done.
pub(crate) type Effects = BTreeMap<Effect, usize>;

fn name(action: &Action) -> Option<&'static str> {
    match action {
        Action::Create | Action::Replace => Some("create"),
        Action::Update => Some("update"),
        Action::Delete { .. } | Action::Cleanup { .. } => Some("delete"),
        Action::Forget
        | Action::Adopt { .. }
        | Action::Rename { .. }
        | Action::Edit { .. }
        | Action::Read
        | Action::Record
        | Action::Resolve
        | Action::NoOp => None,
    }
}

/// What a plan does for certain, and what it may do besides.
pub(crate) fn planned(plan: &Plan) -> (Effects, Effects) {
    let mut certain = Effects::new();
    let mut possible = Effects::new();
    for step in &plan.steps {
        let Some(name) = name(&step.action) else { continue };
        if step.type_name.as_str() == formwork_core_model::TARGET_TYPE {
            continue;
        }
        let into = if step.when == Condition::Always { &mut certain } else { &mut possible };
        let effect = (name, step.type_name.to_string(), step.label.to_string());
        *into.entry(effect).or_default() += 1;
    }
    (certain, possible)
}

/// What was done to objects by these lines.
pub(crate) fn done(lines: &[Line]) -> Effects {
    let mut done = Effects::new();
    for line in lines {
        let (name, type_name) = match &line.event {
            Event::Created { type_name, .. } => ("create", type_name),
            Event::Updated { type_name, .. } => ("update", type_name),
            Event::Deleted { type_name, .. } => ("delete", type_name),
            _ => continue,
        };
        let label = line.event.effect_for().and_then(|caller| caller.label.clone()).unwrap_or_default();
        *done.entry((name, type_name.clone(), label)).or_default() += 1;
    }
    done
}

/// How what was done is not what was planned.
pub(crate) fn difference(plan: &Plan, lines: &[Line]) -> Option<String> {
    let (certain, possible) = planned(plan);
    let done = done(lines);
    let count = |of: &Effects, effect: &Effect| of.get(effect).copied().unwrap_or(0);
    let wrong = certain.keys().chain(possible.keys()).chain(done.keys()).find(|effect| {
        let least = count(&certain, effect);
        !(least..=least + count(&possible, effect)).contains(&count(&done, effect))
    })?;
    Some(format!(
        "{wrong:?} was done {} times; planned: {certain:?}, possible: {possible:?}, done: {done:?}",
        count(&done, wrong)
    ))
}

/// Whether these lines have a call that might change something.
pub(crate) fn has_write(lines: &[Line]) -> bool {
    let writes = [Operation::Create, Operation::Update, Operation::Delete];
    lines.iter().any(|line| match &line.event {
        Event::Received { operation: Some(operation), .. } => writes.contains(operation),
        _ => false,
    })
}
