//! The order between the stacks of a plan.

use crate::common::notation::Written;
use formwork_core_model::restore::{LastSteps, RestoreRole};
use formwork_core_model::{Json, OperationKind, Plan, PlanAttachments, Secret, StackId, StepId};
use formwork_planner::{Upstreams, order_stacks};
use serde_json::json;

/// A plan with one step for each label, in the stack that the label's first word names. A label that ends with `-old` is a late
/// delete. Each pair of `waits` is a step and one that it waits for.
fn plan(labels: &[&str], waits: &[(usize, u32)]) -> Plan {
    let resource = |label: &&str| json!({ "label": label, "properties": { "name": label } });
    let resources: Vec<Json> = labels.iter().map(resource).collect();
    let written = json!({ "about": "", "kind": "update", "resources": resources });
    let written: Written = serde_json::from_value(written).expect("the notation is sound");
    let mut plan = written.request().plan().expect("it has a plan").plan;
    for step in &mut plan.steps {
        step.stack = step.label.as_str().split('-').next().expect("a first word").into();
        step.wave = u32::from(step.label.as_str().ends_with("-old"));
    }
    for (step, on) in waits {
        plan.steps[*step].after_steps.push(StepId(*on));
    }
    plan
}

/// Each stack comes after the one before it.
fn chain(stacks: &[&str]) -> Upstreams {
    let mut upstreams = Upstreams::new();
    for (at, stack) in stacks.iter().enumerate() {
        let before = stacks[..at].last().map(|upstream| StackId::from(*upstream));
        upstreams.insert((*stack).into(), before.into_iter().collect());
    }
    upstreams
}

fn ordered(mut plan: Plan, upstreams: &Upstreams) -> Plan {
    order_stacks(&mut plan, &mut PlanAttachments::default(), upstreams);
    plan
}

/// Each step with those that it waits for at barriers.
fn waits(plan: &Plan) -> Vec<String> {
    let order = plan.order.as_ref().expect("it has an order");
    let mut lines = Vec::new();
    for step in &plan.steps {
        let mut awaited = order.awaited_by(step.id);
        awaited.sort_unstable();
        assert!(awaited.iter().all(|on| *on < step.id), "steps are sorted by their waits");
        let labels: Vec<&str> = awaited.iter().map(|on| plan.steps[on.index()].label.as_str()).collect();
        lines.push(format!("{} < {}", step.label, labels.join(" ")).trim_end_matches([' ', '<']).to_owned());
    }
    lines
}

#[test]
fn writes_flow_downstream_and_deletes_upstream_also_through_an_unchanged_stack() {
    let plan = ordered(plan(&["app", "net", "other", "net-old"], &[]), &chain(&["net", "db", "app"]));
    assert_eq!(waits(&plan), ["net", "other", "app < net", "net-old < net app"]);
}

#[test]
fn a_step_that_an_upstream_write_needs_is_not_held_back() {
    let plan = ordered(plan(&["app-early", "db", "app"], &[(1, 0)]), &chain(&["db", "app"]));
    assert_eq!(waits(&plan), ["app-early", "db", "app < db"]);
}

#[test]
fn stacks_that_have_looked_each_other_up_are_still_destroyed() {
    let mut upstreams = chain(&["a", "b"]);
    upstreams.insert("a".into(), ["b".into()].into());
    let destroy = Plan { kind: OperationKind::Delete, ..plan(&["a", "b"], &[]) };
    assert_eq!(waits(&ordered(destroy, &upstreams)), ["a", "b < a"]);
}

#[test]
fn a_destroy_of_independent_stacks_keeps_its_hash() {
    let destroy = Plan { kind: OperationKind::Delete, ..plan(&["a", "b"], &[]) };
    let upstreams = [chain(&["a"]), chain(&["b"])].into_iter().flatten().collect();
    assert_eq!(ordered(destroy.clone(), &upstreams).hash(), destroy.hash());
}

#[test]
fn the_facts_of_a_step_follow_it_to_its_new_place() {
    let mut attachments = PlanAttachments::default();
    attachments.private_bytes.insert(StepId(0), Secret::new(vec![7]));
    order_stacks(&mut plan(&["app", "db"], &[]), &mut attachments, &chain(&["db", "app"]));
    assert_eq!(attachments.private_bytes.keys().collect::<Vec<_>>(), [&StepId(1)]);
}

#[test]
fn the_order_is_linear_in_size() {
    let labels: Vec<String> = (0..200).flat_map(|at| [format!("app-{at}"), format!("db-{at}")]).collect();
    let labels: Vec<&str> = labels.iter().map(String::as_str).collect();
    let order = ordered(plan(&labels, &[]), &chain(&["db", "app"])).order.expect("it has an order");
    let size: usize =
        order.barriers.iter().map(|barrier| barrier.after_steps.len() + barrier.holds.len()).sum();
    assert_eq!(size, 600);
}

#[test]
fn a_delete_that_an_upstream_delete_needs_does_not_wait_for_all_other_steps() {
    let labels = ["db-old", "db-second-old", "other", "app-old", "job-old"];
    let mut plan = ordered(plan(&labels, &[(2, 0)]), &chain(&["db", "app"]));
    plan.restore = Some(RestoreRole::Apply);
    let template = plan.stacks[0].clone();
    for name in ["db", "other", "app", "job"] {
        let mut stack = template.clone();
        stack.id = name.into();
        plan.stacks.push(stack);
    }
    let last = LastSteps::from_plan(&plan);
    let last = plan.steps.iter().filter(|step| last.contains(step));
    assert_eq!(last.map(|step| step.label.as_str()).collect::<Vec<_>>(), ["job-old"]);
}
