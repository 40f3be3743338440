//! The objects that a rollback keeps for the sake of those that remain.

use crate::support;

use formwork_core_model::{Action, Hook, Inputs, Json, OperationErrorCode as Code, Step, StepHooks};
use serde_json::json;
use support::{Provider, Reply, Run, World};

fn declare(step: &mut Step, properties: Json) {
    step.inputs = Some(Inputs::Plain(properties.clone()));
    step.after = Some(properties.into());
}

/// The labels of the created objects that are still there.
fn kept(run: &Run) -> Vec<&str> {
    run.provider.objects.keys().filter_map(|id| id.strip_suffix("-1")).collect()
}

fn notes(run: &Run) -> Vec<&str> {
    let mut notes: Vec<_> = run.events.iter().filter_map(|event| event.note.as_deref()).collect();
    notes.retain(|note| note.starts_with("kept"));
    notes
}

/// An update of `web` that names `key` and does not become ready. `key` refers to `generated`, and names `issuer`.
fn failed_rollout() -> (World, Provider) {
    let mut world = World::new();
    world.has_tiers = true;
    for label in ["generated", "issuer", "unused"] {
        world.create(label, &[]);
    }
    let key = world.create("key", &[0]);
    key.after = Some(json!({"name": "key", "issuerRef": {"name": "issuer"}}).into());
    key.after_steps.push(formwork_core_model::StepId(2));
    let row = world.existing("web", json!({}));
    let web = world.update("web", &row, json!({}), &[0, 1, 2, 3]);
    declare(web, json!({"size": [{"secretRef": {"name": "key"}}]}));
    let provider =
        Provider::from_world(&world).on("web", "update", &[Reply::SlowThenFail(1, Code::InvalidRequest)]);
    (world, provider)
}

#[test]
fn an_unready_update_keeps_the_objects_that_it_names_and_theirs() {
    let (world, provider) = failed_rollout();
    let run = world.run(provider);
    assert_eq!(kept(&run), ["generated", "issuer", "key"]);
    assert!(notes(&run).contains(&"kept, because `web` stays and needs it."), "{:?}", notes(&run));
}

#[test]
fn a_rollback_keeps_the_same_objects_after_a_crash() {
    let (world, provider) = failed_rollout();
    let whole = world.run(provider);
    let has_failed = |entries: usize| {
        let mut journal = whole.journal[..entries].iter();
        journal.any(|entry| matches!(entry.entry, formwork_core_model::Entry::RollbackStarted { .. }))
    };
    let crashes: Vec<_> = whole.units.iter().filter(|(entries, _)| has_failed(*entries)).collect();
    assert!(!crashes.is_empty());
    for (entries, provider) in crashes {
        let mut run = Run::recovered(&world, &whole, *entries, provider.clone());
        run.finish();
        assert_eq!(kept(&run), kept(&whole), "after {entries} entries");
    }
}

#[test]
fn an_update_without_effect_keeps_nothing() {
    let (world, provider) = failed_rollout();
    let run = world.run(provider.on("web", "update", &[Reply::Fail(Code::InvalidRequest)]));
    assert_eq!(kept(&run), [""; 0]);
}

#[test]
fn a_replacement_keeps_the_objects_that_it_refers_to() {
    let mut world = World::new();
    let referred = world.create("referred", &[]).row.clone();
    let row = world.existing("old", json!({}));
    let step = world.update("old", &row, json!({"size": 2}), &[0]);
    step.action = Action::Replace;
    step.references.push(referred);
    world.create("bad", &[]).after_steps.push(formwork_core_model::StepId(1));
    let run =
        world.run(Provider::from_world(&world).on("bad", "create", &[Reply::Fail(Code::InvalidRequest)]));
    assert_eq!(kept(&run), ["old", "referred"]);
}

#[test]
fn an_unchanged_object_keeps_the_ones_that_it_names_and_their_hooks_do_not_run() {
    let mut world = World::new();
    world.has_tiers = true;
    world.existing("web", json!({"claimName": "data", "labels": {"app": "unused"}}));
    world.create("data", &[]);
    world.create("unused", &[]);
    let hook = Hook { event: "pre-delete".to_owned(), kind: "Job".to_owned(), name: "wipe".to_owned() };
    world.create("last", &[0]).hooks =
        Some(Box::new(StepHooks { on_failure: vec![hook], ..StepHooks::default() }));
    world.create("bad", &[1, 2]);
    let run =
        world.run(Provider::from_world(&world).on("bad", "create", &[Reply::Fail(Code::InvalidRequest)]));
    assert_eq!(kept(&run), ["data", "last"]);
    assert!(notes(&run).contains(&"kept, because its hooks must not run while `data` stays."));
}
