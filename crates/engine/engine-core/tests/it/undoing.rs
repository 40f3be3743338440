//! Undos that fail or are skipped, against a scripted provider.

use crate::support;

use formwork_core_model::{OnFailure, OperationErrorCode as Code};
use serde_json::json;
use support::{Provider, Reply, World};

fn chain() -> World {
    let mut world = World::new();
    world.create("a", &[]);
    world.create("b", &[0]);
    world.create("c", &[1]);
    world
}

#[test]
fn what_an_object_refers_to_stays_if_its_own_undo_failed() {
    let world = chain();
    let provider = Provider::default().on("c", "create", &[Reply::Fail(Code::InvalidRequest)]).on(
        "b",
        "undo",
        &[Reply::Fail(Code::AccessDenied)],
    );
    let run = world.run(provider);
    assert_eq!(
        run.ends()[2..],
        ["c create failed", "b rollback failed", "a rollback-skipped skipped", "operation failed"]
    );
    assert!(run.row("a").current.is_some(), "`b` still refers to it");
    let skipped = run.events.iter().rfind(|event| event.note.is_some()).expect("a skipped undo");
    assert_eq!(
        skipped.note.as_deref(),
        Some("kept, because `b` could not be rolled back: provider says ACCESS_DENIED")
    );
    assert_eq!(run.row("b").current.as_ref().map(|object| object.native_id.as_str()), Some("b-1"));
    assert_eq!(run.status().1.map(|failure| failure.code).as_deref(), Some("INVALID_REQUEST"));
}

#[test]
fn what_a_failed_undo_holds_is_kept_all_the_way_down() {
    let mut world = World::new();
    world.create("a", &[]);
    world.create("b", &[0]);
    let row = world.existing("between", json!({"size": 1}));
    world.update("between", &row, json!({"size": 2}), &[1]);
    world.create("top", &[2]);
    world.create("free", &[]);
    world.create("bad", &[3, 4]);
    let provider = Provider::from_world(&world).on("bad", "create", &[Reply::Fail(Code::InvalidRequest)]).on(
        "top",
        "undo",
        &[Reply::Fail(Code::AccessDenied)],
    );
    let run = world.run(provider);
    let kept = |label: &str| run.row(label).current.is_some();
    assert!(kept("b") && kept("a"), "`top` builds on them through what is not undone");
    assert!(!kept("free"), "nothing builds on it");
    let notes: Vec<_> = run.events.iter().filter_map(|event| event.note.as_deref()).collect();
    let why = "kept, because `top` could not be rolled back: provider says ACCESS_DENIED";
    assert_eq!(notes.iter().filter(|note| **note == why).count(), 2, "{notes:?}");
}

fn two_stacks(on_failure: OnFailure) -> World {
    let mut world = World::new().on_failure(on_failure);
    world.stacks.push(("form_2".into(), on_failure));
    world
}

#[test]
fn stacks_are_undone_in_the_reverse_order_of_their_dependencies() {
    let mut world = two_stacks(OnFailure::RollBack);
    world.create("a", &[]);
    world.create("b", &[0]).stack = "form_2".into();
    world.create("c", &[1]);
    world.create("bad", &[2]);
    let run = world.run(Provider::default().on("bad", "create", &[Reply::Fail(Code::InvalidRequest)]));
    assert_eq!(run.ends()[4..7], ["c rollback succeeded", "b rollback succeeded", "a rollback succeeded"]);
}

#[test]
fn a_failure_in_one_stack_keeps_the_other_from_deleting() {
    let mut world = two_stacks(OnFailure::RollBack);
    let row = world.existing("data", json!({}));
    world.create("made", &[]);
    world.create("first", &[]).stack = "form_2".into();
    world.create("bad", &[1]).stack = "form_2".into();
    world.delete("data", &row, &[]).wave = 1;
    let run =
        world.run(Provider::from_world(&world).on("bad", "create", &[Reply::Fail(Code::InvalidRequest)]));
    assert_eq!(run.provider.objects.keys().collect::<Vec<_>>(), ["data-0"]);
}

#[test]
fn a_removal_waits_for_creates_of_its_type_in_other_stacks_and_needs_them_to_succeed() {
    for failure in [None, Some(Code::AlreadyExists), Some(Code::AccessDenied)] {
        let mut world = two_stacks(OnFailure::Continue);
        let row = world.existing("data", json!({}));
        world.create("first", &[]).stack = "form_2".into();
        world.create("second", &[0]).stack = "form_2".into();
        world.create("moved", &[1]).stack = "form_2".into();
        world.delete("data", &row, &[]).wave = 1;
        let replies: Vec<Reply> = failure.into_iter().map(Reply::Fail).collect();
        let run = world.run(Provider::from_world(&world).on("moved", "create", &replies));
        assert_eq!(run.row("data").current.is_some(), failure.is_some(), "{failure:?}");
    }
}

#[test]
fn an_early_delete_is_skipped_only_after_already_exists() {
    for (code, stays) in [(Code::AlreadyExists, true), (Code::AccessDenied, false)] {
        let mut world = two_stacks(OnFailure::Continue);
        let row = world.existing("data", json!({}));
        world.create("moved", &[]).stack = "form_2".into();
        world.create("first", &[]);
        world.create("second", &[1]);
        world.delete("data", &row, &[2]);
        let run = world.run(Provider::from_world(&world).on("moved", "create", &[Reply::Fail(code)]));
        assert_eq!(run.row("data").current.is_some(), stays, "{code:?}");
    }
}
