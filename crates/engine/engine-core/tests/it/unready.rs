//! Calls that took effect, but whose objects were not seen to become ready.

use crate::support::{Provider, Reply, Run, World};
use formwork_core_model::{
    Action, Certainty, Inputs, LookupRule, OnFailure, OperationErrorCode as Code, OperationStatus, Path,
};
use formwork_engine_core::Input;
use serde_json::json;

fn create(lookup: LookupRule, reply: Reply) -> Run {
    let mut world = World::new().on_failure(OnFailure::Continue).with(|found| found.lookup = lookup);
    world.create("a", &[]);
    world.run(Provider::default().on("a", "create", &[reply]))
}

fn state(run: &Run) -> (OperationStatus, Option<Certainty>, bool) {
    let row = run.row("a");
    (run.status().0, row.current.as_ref().map(|object| object.certainty), row.is_unready())
}

const UNREADY: (OperationStatus, Option<Certainty>, bool) =
    (OperationStatus::Failed, Some(Certainty::Uncertain), true);

#[test]
fn only_a_create_that_is_known_to_have_failed_taints_its_object() {
    let polled = |code| state(&create(LookupRule::None, Reply::NamedThenFail("slow", code)));
    assert_eq!([polled(Code::NotStabilized), polled(Code::ServiceUnavailable)], [UNREADY; 2]);
    assert_eq!(polled(Code::InvalidRequest), (OperationStatus::Failed, Some(Certainty::Tainted), false));
}

#[test]
fn finding_the_object_of_a_create_that_outlasts_its_polls_is_not_a_success() {
    let by_name = LookupRule::ByUnique(vec![Path::of(["name"])]);
    assert_eq!(state(&create(by_name, Reply::Slow(100_000))), UNREADY);
}

#[test]
fn an_unready_replacement_is_kept_and_so_is_the_old_object() {
    let mut world = World::new();
    let row = world.existing("a", json!({ "name": "old" }));
    let guard = world.guard(&row, true);
    let step = world.add("a", row, Action::Replace, &[]);
    step.guard = guard;
    step.inputs = Some(Inputs::Plain(json!({ "name": "new" })));
    let slow = [Reply::NamedThenFail("new", Code::NotStabilized)];
    let run = world.run(Provider::from_world(&world).on("a", "create", &slow));
    assert_eq!(state(&run), UNREADY);
    let ids: Vec<_> = run.row("a").objects().map(|(_, id)| id.as_str()).collect();
    assert_eq!((ids, run.provider.objects.len()), (vec!["new", "a-0"], 2));
}

#[test]
fn an_update_that_is_canceled_while_it_is_polled_is_unready() {
    let mut world = World::new();
    let row = world.existing("a", json!({ "size": 1 }));
    world.update("a", &row, json!({ "size": 2 }), &[]);
    let mut run = Run::begin(&world, Provider::from_world(&world).on("a", "update", &[Reply::Slow(100_000)]));
    run.later(60_000, Input::Cancel { force: true });
    run.finish();
    assert_eq!(state(&run), UNREADY);
}
