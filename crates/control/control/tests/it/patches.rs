//! A patch changes only what it writes, and is drift until the stack's source has it.

use crate::generators::rollback_to;
use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, Migration, PlannedForma, Proposal, RequestOptions, ResourceDrift, RollBack, Submission,
};
use formwork_core_model::{ErrorCode, InstanceKey, Json, Mode, NativeId, OperationRecord};
use formwork_planner::PatchMark;
use formwork_store::backend::{Backend as _, RowPlacement, StoreResult, Tables, Write};
use formwork_store::{Conversion as _, ListQuery, MemOptions, MemStore, STACK_TYPE};
use serde_json::json;
use std::sync::Arc;

/// The stack `a`, with this value in its first resource.
fn valued(count: usize, value: &str) -> Json {
    let mut declared = forma("a", count);
    declared["Resources"][0]["Properties"]["value"] = value.into();
    declared
}

fn selecting(mut declared: Json, selection: Json) -> Json {
    declared["Selection"] = selection;
    declared
}

async fn patch(world: &World, declared: Json) -> PlannedForma {
    let request = ApplyForma { mode: Mode::Patch, ..world.request(declared) };
    let applied = world.control.formae.apply(&world.admin, request).await.unwrap();
    world.succeeds(&applied.operation.unwrap()).await;
    applied.planned
}

/// A stack with one resource, to which this patch was applied.
async fn patched(declared: Json) -> World {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    patch(&world, declared).await;
    world
}

async fn drift(world: &World) -> Vec<ResourceDrift> {
    world.control.drift_reports.stack(&world.admin, None, "a").await.unwrap().resources
}

fn live(world: &World, name: &str) -> Json {
    world.cloud().objects[&NativeId::from(name)]["value"].clone()
}

#[tokio::test(start_paused = true)]
async fn a_default_applies_only_to_a_new_object() {
    let mut declared = forma("a", 2);
    for resource in declared["Resources"].as_array_mut().unwrap() {
        resource["Properties"]["value"] = "default".into();
        resource["Defaults"] = json!([["value"]]);
    }
    let world = patched(declared).await;
    assert_eq!([live(&world, "a0"), live(&world, "a1")], ["declared", "default"]);
}

#[tokio::test(start_paused = true)]
async fn a_patch_is_drift_until_the_applied_source_has_it() {
    let world = patched(valued(1, "urgent")).await;
    let origin = drift(&world).await.remove(0).patch.unwrap();
    assert_eq!((&*origin.properties[0], origin.applied.len()), ("value", 1));
    assert_eq!(world.apply(forma("a", 1)).await.unwrap_err().code, ErrorCode::Drifted);

    world.apply(valued(1, "urgent")).await.unwrap();
    assert!(drift(&world).await.is_empty());
    world.apply(forma("a", 1)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_patch_that_is_taken_back_is_no_drift() {
    let world = patched(valued(1, "urgent")).await;
    patch(&world, forma("a", 1)).await;
    assert!(drift(&world).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_object_that_a_patch_created_is_deleted_only_by_force() {
    let world = patched(forma("a", 2)).await;
    let refused = world.apply(forma("a", 1)).await.unwrap_err();
    assert_eq!(
        refused.diagnostics[0].message,
        "`a1` was added by a patch, and the forma does not declare it"
    );
    world.apply(selecting(forma("a", 1), json!({ "Force": ["a1"] }))).await.unwrap();
    assert_eq!(world.cloud().objects.len(), 1);
}

/// Takes the marks from the only stack's last patch and from its rows, as release 0.4.0 wrote them, and migrates it.
fn migrate_without_marks(tables: &mut dyn Tables) -> StoreResult<()> {
    let stack = tables.objects(&ListQuery::of_type(STACK_TYPE))?.items.remove(0);
    let id = stack.id.as_str().into();
    let last = tables.operations(&id, 9, 0)?.items.pop().expect("a patch");
    let mut plan = Arc::unwrap_or_clone(tables.plan(&last.id)?.expect("its plan"));
    for step in &mut plan.steps {
        PatchMark::default().write_to(&mut step.metadata);
    }
    let unmarked = OperationRecord { id: "op_unmarked".into(), ..last };
    tables.insert_operation(&unmarked, &Arc::new(plan))?;
    tables.close_operation(&unmarked)?;
    for mut row in tables.rows(&id)? {
        let mut metadata = row.declared_metadata().clone();
        PatchMark::default().write_to(&mut metadata);
        row.declare_metadata(metadata);
        tables.update_row(&row, RowPlacement::Kept)?;
    }
    Migration.convert_object(tables, &InstanceKey::from_bytes([3; 32]), stack)
}

#[tokio::test]
async fn the_migration_marks_an_object_that_a_patch_created() {
    let store = Arc::new(MemStore::new(MemOptions::default()));
    let world = World::over(store.clone(), Arc::new(formwork_engine::SystemClock), Cloud::default()).await;
    world.apply(forma("a", 1)).await.unwrap();
    patch(&world, forma("a", 2)).await;
    store
        .write(Write { doing: "migrating", stacks: Vec::new(), is_dry_run: false }, migrate_without_marks)
        .await
        .unwrap();
    let refused = world.apply(forma("a", 1)).await.unwrap_err();
    let messages: Vec<_> = refused.diagnostics.iter().map(|diagnostic| diagnostic.message.as_str()).collect();
    assert_eq!(messages, ["`a1` was added by a patch, and the forma does not declare it"]);
}

#[tokio::test(start_paused = true)]
async fn a_kept_patch_stays_drift() {
    let world = patched(valued(2, "urgent")).await;
    world.apply(selecting(forma("a", 1), json!({ "KeepDrift": true }))).await.unwrap();
    assert_eq!([live(&world, "a0"), live(&world, "a1")], ["urgent", "declared"]);
    assert_eq!(drift(&world).await.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn auto_reconcile_restores_a_patch_as_its_plan_says() {
    let mut declared = forma("a", 1);
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    let world = World::with(Cloud::default(), declared).await;
    let planned = patch(&world, valued(1, "urgent")).await;
    assert!(planned.warnings.iter().any(|warning| warning.message.contains("keeps this patch")));

    world.put("a0", "by hand");
    let operation = world.control.stack_policies.reconcile(&world.admin, None, "a").await.unwrap();
    world.succeeds(&operation.unwrap()).await;
    assert_eq!(live(&world, "a0"), "urgent");
    assert!(drift(&world).await[0].patch.is_some());
}

#[tokio::test(start_paused = true)]
async fn the_overview_counts_a_patch_as_drift() {
    let world = patched(valued(2, "urgent")).await;
    assert_eq!(world.control.overview.stacks(&world.admin, None).await.unwrap()[0].drifted, Some(2));
}

#[tokio::test(start_paused = true)]
async fn a_patch_edits_the_element_that_it_names() {
    let listing = |elements: Json| {
        let mut declared = forma("a", 1);
        declared["Resources"][0]["Properties"]["value"] = elements;
        declared
    };
    let source = listing(json!([{ "name": "x", "size": 1, "on": true }, { "name": "y", "path": "/a" }]));
    let world = World::with(Cloud::default(), source.clone()).await;
    patch(&world, listing(json!([{ "name": "x", "size": 2 }, { "name": "y", "path": "/b" }]))).await;
    let elements = live(&world, "a0");
    assert_eq!(elements[0], json!({ "name": "x", "size": 2, "on": true }));
    assert_eq!([&elements[1]["path"], &elements[2]["path"]], ["/a", "/b"]);
    assert_eq!(world.apply(source).await.unwrap_err().code, ErrorCode::Drifted);
    world.apply(listing(elements)).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_rollback_of_patches_alone_does_not_warn_of_the_source() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let applied = world.control.formae.apply(&world.admin, world.request(valued(1, "good"))).await.unwrap();
    let good = applied.operation.unwrap();
    world.succeeds(&good).await;
    let request = RollBack { simulate: true, ..rollback_to(good) };
    let warns = async || {
        let planned = world.control.formae.roll_back(&world.admin, &request).await.unwrap().planned;
        planned.warnings.iter().any(|warning| warning.precise_code == Some(ErrorCode::SourceDiffers))
    };
    patch(&world, valued(1, "urgent")).await;
    assert!(!warns().await);
    world.apply(valued(1, "urgent")).await.unwrap();
    assert!(warns().await);
}

#[tokio::test(start_paused = true)]
async fn the_author_of_a_reviewed_patch_is_its_submitter() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let proposal = Proposal::Apply(ApplyForma { mode: Mode::Patch, ..world.request(valued(1, "urgent")) });
    let submission = Submission { proposal, plan_hash: None, environment: None, source: String::new() };
    let reviews = &world.control.reviews;
    let id = reviews.submit(&world.admin, submission, |_| Json::Null).await.unwrap().id;
    let approver = world.approver().await;
    reviews.approve(&approver, &id, None, None).await.unwrap();
    let review = reviews.apply(&approver, &id, &RequestOptions::default()).await.unwrap();
    world.succeeds(&review.operation.unwrap()).await;
    assert_eq!(drift(&world).await.remove(0).patch.unwrap().applied[0].author, "admin");
}

#[tokio::test(start_paused = true)]
async fn a_manual_change_that_a_patch_keeps_is_not_attributed_to_it() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    world.put("a0", "by hand");
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Properties"] = json!({ "name": "a0", "uses": "urgent" });
    patch(&world, declared).await;
    assert_eq!(drift(&world).await.remove(0).patch.unwrap().properties.join(","), "uses");
    assert_eq!(world.apply(forma("a", 1)).await.unwrap_err().code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn an_error_names_the_author_of_a_patch_only_for_its_values() {
    let mut declared = forma("a", 1);
    declared["Resources"][0]["Properties"] = json!({ "name": "a0", "uses": "urgent" });
    let world = patched(declared).await;
    world.cloud().objects.get_mut(&NativeId::from("a0")).unwrap()["value"] = json!("by hand");
    let refused = world.apply(forma("a", 1)).await.unwrap_err();
    let is_attributed = |property: &str| {
        let error = refused.diagnostics.iter().find(|error| error.message.contains(property)).unwrap();
        error.notes.iter().any(|note| note.starts_with("patched by"))
    };
    assert_eq!([is_attributed("a0.uses"), is_attributed("a0.value")], [true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_literal_in_the_place_of_a_reference_can_be_kept() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let mut declared = forma("a", 2);
    declared["Resources"][1]["Properties"]["uses"] = "pinned".into();
    patch(&world, declared).await;
    world.apply(selecting(valued(2, "edited"), json!({ "KeepDrift": true }))).await.unwrap();
    assert_eq!(live(&world, "a0"), "edited");
    assert_eq!(world.cloud().objects[&NativeId::from("a1")]["uses"], "pinned");
    assert_eq!(drift(&world).await.len(), 1);
}
