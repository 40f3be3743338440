//! An interrupted operation that nobody has asked to go on with (INV-35).

use crate::support::{Provider, Reply, Run, World};
use formwork_core_model::{
    Entry, IntentKind, LookupRule, OnFailure, OperationErrorCode, OperationStatus, Outcome, StepId,
};
use serde_json::json;
use std::collections::BTreeSet;

/// Resumes a run after some of its journal's entries, over the objects that a provider has.
fn resumed(world: &World, original: &Run, entries: usize, provider: &Provider, undos: &[u32]) -> Run {
    let mut provider = provider.clone();
    provider.attempts.clear();
    let undos: BTreeSet<StepId> = undos.iter().copied().map(StepId).collect();
    let mut run = Run::recovered_with(world, original, entries, provider, |operation| {
        operation.wind_down(undos, None);
    });
    run.finish();
    run
}

fn calls(run: &Run) -> Vec<&str> {
    run.provider.attempts.iter().map(|(call, _)| call.as_str()).collect()
}

/// The number of journal entries up to the first that fits.
fn entries_until(run: &Run, fits: impl Fn(&Entry) -> bool) -> usize {
    run.journal.iter().position(|entry| fits(&entry.entry)).expect("there is such an entry") + 1
}

fn is_intent(entry: &Entry, kind: IntentKind) -> bool {
    matches!(entry, Entry::Intent { intent, .. } if intent.kind == kind)
}

fn assert_left_to_next_plan(run: &Run) {
    let (status, failure) = run.status();
    assert_eq!(status, OperationStatus::Failed);
    assert_eq!(failure.expect("a failure").code, "CANCELED");
}

#[test]
fn after_any_crash_no_step_starts_and_the_state_knows_every_object() {
    let mut world =
        World::new().on_failure(OnFailure::RollBack).with(|found| found.lookup = LookupRule::Token);
    world.create("new", &[]);
    let front = world.existing("front", json!({"name": "front"}));
    world.delete("front", &front, &[0]);
    let orders = world.existing("orders", json!({"name": "orders"}));
    world.delete("orders", &orders, &[1]);
    let original = world.run(Provider::from_world(&world));
    // At each commit, the calls that it records may or may not have reached the provider.
    for pair in original.units.windows(2) {
        let (entries, after_calls) = &pair[1];
        for provider in [&pair[0].1, after_calls] {
            let run = resumed(&world, &original, *entries, provider, &[]);
            assert!(calls(&run).iter().all(|call| *call == "create new"), "{:?}", calls(&run));
            let was_sent = *entries >= entries_until(&original, |entry| is_intent(entry, IntentKind::Create));
            assert_eq!(run.row("new").current.is_some(), was_sent, "after {entries} entries");
            for label in ["front", "orders"] {
                let exists = provider.objects.contains_key(&format!("{label}-0"));
                assert_eq!(run.row(label).current.is_some(), exists, "`{label}` after {entries} entries");
            }
            if provider.objects.contains_key("orders-0") {
                assert_left_to_next_plan(&run);
            } else {
                assert_eq!(run.status(), (OperationStatus::Succeeded, None));
            }
        }
    }
}

#[test]
fn an_update_is_neither_started_nor_sent_again() {
    let mut world = World::new().with(|found| found.lookup = LookupRule::Token);
    let row = world.existing("a", json!({"superuser": false}));
    world.update("a", &row, json!({"superuser": true}), &[]);
    let original = world.run(Provider::from_world(&world));
    for entries in [1, entries_until(&original, |entry| is_intent(entry, IntentKind::Update))] {
        let run = resumed(&world, &original, entries, &Provider::from_world(&world), &[]);
        assert_eq!(calls(&run), Vec::<&str>::new());
        assert_left_to_next_plan(&run);
    }
}

#[test]
fn an_import_that_has_not_been_recorded_is_left_to_the_next_plan() {
    let mut world = World::new();
    world.adopt("old", "old-0", &json!({"size": 1}), json!({"size": 2}));
    let mut provider = Provider::default();
    provider.objects.insert("old-0".to_owned(), json!({"size": 1}));
    let original = world.run(provider.clone());
    assert_eq!(original.status(), (OperationStatus::Succeeded, None));

    let run = resumed(&world, &original, 1, &provider, &[]);
    let has_object =
        |entry: &Entry| matches!(entry, Entry::Settled { outcome: Outcome::Recorded { .. }, .. });
    assert!(!run.journal.iter().any(|entry| has_object(&entry.entry)));
    assert_eq!(calls(&run), Vec::<&str>::new());
    assert_left_to_next_plan(&run);
}

#[test]
fn a_rollback_deletes_only_with_confirmation() {
    let mut world = World::new().on_failure(OnFailure::RollBack);
    world.create("a", &[]);
    world.create("b", &[0]);
    world.create("bad", &[1]);
    let failing =
        Provider::from_world(&world).on("bad", "create", &[Reply::Fail(OperationErrorCode::InvalidRequest)]);
    let original = world.run(failing);
    // The delete of `b` is in flight, and never arrives.
    let entries = entries_until(&original, |entry| is_intent(entry, IntentKind::Undo));
    let mut providers = original.units.iter().map(|(_, provider)| provider);
    let provider = providers.find(|provider| provider.objects.len() == 2).expect("both existed");

    let mut pending = Vec::new();
    Run::recovered_with(&world, &original, entries, provider.clone(), |operation| {
        pending = operation.pending_undos(false);
    });
    assert_eq!(pending.iter().map(|undo| undo.step.0).collect::<Vec<_>>(), [0, 1]);

    let kept = resumed(&world, &original, entries, provider, &[]);
    assert_eq!(calls(&kept), Vec::<&str>::new());
    assert!(kept.row("a").current.is_some() && kept.row("b").current.is_some());
    assert!(kept.status().1.expect("a failure").message.contains("It was not rolled back"));

    let confirmed = resumed(&world, &original, entries, provider, &[0, 1]);
    assert_eq!(calls(&confirmed), ["undo b", "undo a"]);
}

#[test]
fn a_cancel_makes_a_rollback_due_that_includes_the_creates_in_flight() {
    let mut world = World::new().on_failure(OnFailure::RollBack);
    world.create("a", &[]);
    world.create("b", &[0]);
    let original = world.run(Provider::from_world(&world));
    let entries = entries_until(&original, |entry| is_intent(entry, IntentKind::Create));
    Run::recovered_with(&world, &original, entries, Provider::from_world(&world), |operation| {
        assert_eq!(operation.pending_undos(false), []);
        let pending = operation.pending_undos(true);
        assert_eq!(pending.len(), 1);
        assert_eq!((pending[0].step, &pending[0].native_id), (StepId(0), &None));
    });
}
