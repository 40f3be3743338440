//! Recovery after the process died during a call.

use crate::doubts::certainty;
use crate::support::{Provider, Reply, Run, World};
use formwork_core_model::{
    Certainty, Entry, ImmutableRule, Json, LookupRule, OperationStatus, Path, Planned, Replacement,
};
use formwork_engine_core::TypeLimits;
use serde_json::json;

const TIMEOUT_MILLIS: u64 = 30_000;

fn world() -> World {
    World::new().with(|found| found.lookup = LookupRule::ByUnique(vec![Path::of(["name"])]))
}

/// Kills a run after its first call is sent, and recovers it with a provider whose object `a-0` is `there`.
fn recovered(world: &World, there: Option<Json>, orphan_millis: Option<u64>, caller_died: bool) -> Run {
    let run = world.run(Provider::from_world(world));
    let intent = run.journal.iter().position(|entry| matches!(entry.entry, Entry::Intent { .. }));
    let mut provider = Provider::from_world(world);
    provider.objects.extend(there.map(|properties| ("a-0".to_owned(), properties)));
    let mut recovered =
        Run::recovered_with(world, &run, intent.expect("a call") + 1, provider, |operation| {
            operation.set_type_limits("thing".into(), TypeLimits { orphan_millis, ..TypeLimits::default() });
            if caller_died {
                operation.note_caller_died();
            }
        });
    recovered.finish();
    recovered
}

fn took(run: &Run) -> u64 {
    run.now.since(run.journal[0].at)
}

fn updating() -> World {
    let mut world = world();
    let row = world.existing("a", json!({"name": "a", "size": 1, "ref0": "x"}));
    world.update("a", &row, json!({"name": "a", "size": 2, "ref0": "y"}), &[]);
    world
}

#[test]
fn a_call_of_a_process_that_may_live_is_not_repeated_before_its_deadline() {
    let mut world = world();
    let row = world.existing("a", json!({"name": "a"}));
    world.delete("a", &row, &[]);
    let run = world.run(Provider::from_world(&world));
    let intent = run.journal.iter().position(|entry| matches!(entry.entry, Entry::Intent { .. }));
    for may_live in [false, true] {
        let cut = intent.expect("a call") + 1;
        let mut recovered =
            Run::recovered_with(&world, &run, cut, Provider::from_world(&world), |operation| {
                if may_live {
                    operation.note_caller_may_live();
                }
            });
        recovered.finish();
        assert_eq!(recovered.status(), (OperationStatus::Succeeded, None));
        assert_eq!(took(&recovered) >= TIMEOUT_MILLIS, may_live, "{} ms", took(&recovered));
    }
}

#[test]
fn nothing_waits_for_the_deadline_of_a_call_that_is_known_to_be_over() {
    let mut creating = world();
    creating.create("a", &[]);
    let mut deleting = world().with(|found| found.lookup = LookupRule::ByNativeId(Path::of(["name"])));
    let row = deleting.existing("a", json!({"name": "a"}));
    deleting.delete("a", &row, &[]);
    for world in [creating, updating(), deleting] {
        let run = recovered(&world, None, Some(2_000), true);
        assert_eq!(run.status(), (OperationStatus::Succeeded, None));
        assert!((2_000..5_000).contains(&took(&run)), "{} ms", took(&run));
        for (orphan_millis, caller_died) in [(None, true), (Some(2_000), false)] {
            assert!(took(&recovered(&world, None, orphan_millis, caller_died)) >= TIMEOUT_MILLIS);
        }
    }
}

#[test]
fn steps_that_were_not_in_flight_go_on_at_once() {
    let mut world = world();
    world.create("a", &[]);
    world.create("b", &[]);
    let run = recovered(&world, None, None, true);
    let (first, at) = &run.provider.attempts[0];
    assert_eq!(first, "create b");
    assert!(at.since(run.journal[0].at) < 100);
}

#[test]
fn an_update_that_took_effect_is_recorded_and_not_sent_again() {
    let there = json!({"name": "a", "size": 2, "ref0": "y", "etag": 2});
    let run = recovered(&updating(), Some(there.clone()), Some(0), true);
    assert_eq!((run.status().0, run.provider.attempts.len()), (OperationStatus::Succeeded, 0));
    let object = run.row("a").current.as_ref().expect("its object");
    assert_eq!((object.echo.comparable(), object.certainty), (there, Certainty::Certain));
    assert_eq!(object.sent.comparable()["size"], 2);
}

#[test]
fn an_update_that_took_effect_in_part_is_finished() {
    let run = recovered(&updating(), Some(json!({"name": "a", "size": 2, "ref0": "x"})), Some(0), true);
    assert_eq!(run.status(), (OperationStatus::Succeeded, None));
    assert_eq!(run.provider.objects["a-0"], json!({"name": "a", "size": 2, "ref0": "y"}));
}

#[test]
fn a_change_that_the_plan_does_not_have_is_not_overwritten() {
    let run = recovered(&updating(), Some(json!({"name": "edited", "size": 1, "ref0": "x"})), Some(0), true);
    assert_eq!((run.status().0, run.provider.attempts.len()), (OperationStatus::Failed, 0));
    assert_eq!(certainty(&run, "a"), Some(Certainty::Uncertain));
}

#[test]
fn an_answer_that_still_has_what_was_to_be_removed_is_a_failure_and_not_the_baseline() {
    let mut world = world();
    let before = json!({"ref0": {"members": ["a", "b"]}});
    let row = world.existing("a", before.clone());
    world.update("a", &row, json!({"ref0": {"members": ["a"]}}), &[]);
    let run = world.run(Provider::from_world(&world).on("a", "update", &[Reply::Ignored]));
    assert_eq!(
        run.status().1.expect("it failed").message,
        "The provider reported success, but `a.ref0.members` still has an element that the update was to remove."
    );
    assert_eq!(run.row("a").current.as_ref().expect("its object").sent.comparable(), before);
}

#[test]
fn an_interrupted_rename_is_found_under_its_new_name_and_deposes_nothing() {
    let mut world = world().with(|found| {
        found.replacement = Replacement::Discovered;
        found.on_immutable = ImmutableRule::Refuse { message: "no".into() };
    });
    let row = world.existing("a", json!({"name": "a"}));
    world.update("a", &row, json!({"name": "b"}), &[]).after = Some(Planned::Plain(json!({"name": "b"})));
    let run = world.run(Provider::from_world(&world));
    let intent = run.journal.iter().position(|entry| matches!(entry.entry, Entry::Intent { .. }));
    let mut provider = Provider::from_world(&world);
    provider.objects.clear();
    provider.objects.insert("b-0".to_owned(), json!({"name": "b"}));
    let mut recovered = Run::recovered(&world, &run, intent.expect("a call") + 1, provider);
    recovered.finish();
    assert_eq!(recovered.status(), (OperationStatus::Succeeded, None));
    let row = recovered.row("a");
    assert_eq!(
        (row.current.as_ref().map(|object| object.native_id.as_str()), row.deposed.len()),
        (Some("b-0"), 0)
    );
}
