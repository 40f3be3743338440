//! An operation that was running when a backup was taken, and whose original then continued.

use crate::support::{Provider, Run, World};
use formwork_core_model::{Certainty, Entry, LookupRule, OnFailure, OperationStatus, Path};
use formwork_engine_core::Operation;
use serde_json::json;

/// Creates that depend on each other, an update and a delete.
fn world() -> World {
    let mut world = World::new()
        .on_failure(OnFailure::RollBack)
        .with(|found| found.lookup = LookupRule::ByUnique(vec![Path::of(["name"])]));
    world.create("a", &[]);
    world.create("b", &[0]);
    world.create("c", &[]);
    let changed = world.existing("d", json!({"name": "d", "size": 1}));
    world.update("d", &changed, json!({"name": "d", "size": 2}), &[1]);
    let removed = world.existing("e", json!({"name": "e"}));
    world.delete("e", &removed, &[3]);
    world
}

/// Restores the first entries of a run's journal, over a provider that has these objects.
fn restored(world: &World, original: &Run, entries: usize, objects: &Provider) -> Run {
    let mut provider = Provider::from_world(world);
    provider.objects.clone_from(&objects.objects);
    let mut run = Run::recovered_with(world, original, entries, provider, Operation::note_restored);
    run.finish();
    assert_eq!(run.provider.attempts, [], "no call is made after {entries} entries");
    run
}

#[test]
fn whatever_the_original_finished_after_the_backup_is_found_by_reading() {
    let world = world();
    let original = world.run(Provider::from_world(&world));
    for entries in 1..original.journal.len() {
        let run = restored(&world, &original, entries, &original.provider);
        assert_eq!(run.status(), (OperationStatus::Succeeded, None), "after {entries} entries");
        for label in ["a", "b", "c", "d", "e"] {
            let object = |run: &Run| {
                let current = run.row(label).current.clone();
                current.map(|object| (object.native_id, object.sent, object.certainty))
            };
            assert_eq!(object(&run), object(&original), "`{label}` after {entries} entries");
        }
    }
}

#[test]
fn what_the_original_never_did_is_left_to_the_next_plan_and_nothing_is_rolled_back() {
    let world = world();
    let original = world.run(Provider::from_world(&world));
    let mut partly = Provider::from_world(&world);
    let made = original.row("c").current.as_ref().expect("its object").native_id.to_string();
    partly.objects.insert(made.clone(), original.provider.objects[&made].clone());
    let run = restored(&world, &original, 1, &partly);
    let (status, failure) = run.status();
    assert_eq!(
        (status, failure.map(|failure| failure.code).as_deref()),
        (OperationStatus::Failed, Some("CANCELED"))
    );
    assert!(!run.row("a").is_live() && !run.row("b").is_live() && run.row("c").current.is_some());
    assert_eq!(run.row("d").current.as_ref().map(|object| object.certainty), Some(Certainty::Certain));
    assert!(!run.journal.iter().any(|record| matches!(record.entry, Entry::RollbackStarted { .. })));
}

#[test]
fn a_create_that_cannot_be_looked_up_stays_unknown_even_if_it_had_not_begun() {
    let mut world = World::new().with(|found| found.lookup = LookupRule::Token);
    world.create("a", &[]);
    let original = world.run(Provider::from_world(&world));
    let run = restored(&world, &original, 1, &original.provider);
    let token = |run: &Run| {
        run.journal.iter().find_map(|record| match &record.entry {
            Entry::Intent { intent, .. } => Some(intent.token),
            _ => None,
        })
    };
    assert_eq!(run.row("a").intent.as_ref().map(|intent| intent.token), token(&original));
}
