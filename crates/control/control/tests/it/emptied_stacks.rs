//! The file that a stack was applied from: it can remove the stack's last resource, and it can be renamed.

use crate::world::{Cloud, World, forma};
use formwork_control::{
    ApplyForma, ControlError, DestroySelector, InventoryQuery, PlannedForma, RequestOptions, RequestSource,
    Requirement,
};
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;

async fn apply_from(world: &World, file: &str, forma: Json) -> Result<PlannedForma, ControlError> {
    let source = RequestSource::new(Some("shop".to_owned()), Some(file.to_owned())).unwrap();
    let options = RequestOptions { source, ..RequestOptions::default() };
    let applied =
        world.control.formae.apply(&world.admin, ApplyForma { options, ..world.request(forma) }).await?;
    if let Some(operation) = &applied.operation {
        world.succeeds(operation).await;
    }
    Ok(applied.planned)
}

async fn with_one_resource() -> World {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    apply_from(&world, "main.pkl", forma("a", 1)).await.unwrap();
    world
}

#[tokio::test(start_paused = true)]
async fn the_last_resource_is_deleted_like_any_other() {
    let world = with_one_resource().await;
    let planned = apply_from(&world, "main.pkl", forma("a", 0)).await.unwrap();
    assert!(planned.changes_anything() && planned.warnings.is_empty(), "{planned:?}");
    assert!(world.cloud().objects.is_empty());
    assert!(!apply_from(&world, "main.pkl", forma("a", 0)).await.unwrap().changes_anything());
}

#[tokio::test(start_paused = true)]
async fn a_file_with_only_settings_never_deletes() {
    let world = with_one_resource().await;
    let mut settings = forma("a", 0);
    settings["Stacks"][0]["Description"] = json!("The shop");
    for _ in 0..2 {
        let planned = apply_from(&world, "settings.pkl", settings.clone()).await.unwrap();
        assert!(planned.warnings.iter().any(|warning| warning.precise_code == Some(ErrorCode::EmptyStack)));
    }
    let in_doubt = apply_from(&world, "main.pkl", forma("a", 0)).await.unwrap_err();
    assert_eq!(in_doubt.diagnostics[0].code, ErrorCode::BlockedDeletion);
    assert_eq!(world.cloud().objects.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_renamed_file_is_recorded_by_an_apply_that_changes_nothing() {
    let world = with_one_resource().await;
    let first = apply_from(&world, "shop.pkl", forma("a", 1)).await.unwrap();
    assert_eq!(first.warnings[0].precise_code, Some(ErrorCode::StackAppliedElsewhere));
    assert!(!first.changes_anything());
    assert!(apply_from(&world, "shop.pkl", forma("a", 1)).await.unwrap().warnings.is_empty());
    apply_from(&world, "shop.pkl", forma("a", 0)).await.unwrap();
    assert!(world.cloud().objects.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_stack_that_requires_approval_keeps_its_file_through_an_apply_that_changes_nothing() {
    let world = with_one_resource().await;
    world.control.reviews.require(&world.admin, None, "a", Requirement::default()).await.unwrap();
    apply_from(&world, "shop.pkl", forma("a", 1)).await.unwrap();
    assert!(apply_from(&world, "main.pkl", forma("a", 1)).await.unwrap().warnings.is_empty());
    assert!(!apply_from(&world, "shop.pkl", forma("a", 0)).await.unwrap().changes_anything());
}

#[tokio::test(start_paused = true)]
async fn a_file_that_fills_one_of_its_stacks_at_a_time_never_empties_the_other() {
    let world = with_one_resource().await;
    let mut other = forma("b", 1);
    other["Stacks"] = json!([{ "Label": "a" }, { "Label": "b" }]);
    let in_doubt = apply_from(&world, "main.pkl", other.clone()).await.unwrap_err();
    assert!(in_doubt.diagnostics[0].hint.as_ref().unwrap().contains("destroy --query stack:a"));
    assert_eq!(world.cloud().objects.len(), 1);

    let mut both = other.clone();
    both["Resources"].as_array_mut().unwrap().push(forma("a", 1)["Resources"][0].take());
    apply_from(&world, "main.pkl", both).await.unwrap();
    apply_from(&world, "main.pkl", other).await.unwrap();
    assert_eq!(world.cloud().objects.len(), 1);
}

/// The stack `a` with some resources and the output `region`.
fn publishing(resources: usize) -> Json {
    let mut declared = forma("a", resources);
    declared["Stacks"][0]["Outputs"] = json!({ "region": "eu" });
    declared
}

async fn stack_count(world: &World) -> usize {
    world.control.inventory.stacks(&world.admin, &InventoryQuery::default()).await.unwrap().len()
}

/// Asserts that `a` publishes its output, has not drifted, and has nothing left to apply.
async fn assert_settled(world: &World) {
    let stack = world.control.state.outputs(&world.admin, None).await.unwrap().remove(0);
    assert_eq!(stack.outputs.into_iter().collect::<Json>(), json!({ "region": "eu" }));
    assert!(!world.control.drift_reports.stack(&world.admin, None, "a").await.unwrap().has_drifted());
    assert!(!apply_from(world, "main.pkl", publishing(0)).await.unwrap().changes_anything());
}

#[tokio::test(start_paused = true)]
async fn an_emptied_stack_keeps_its_outputs_until_it_is_destroyed() {
    let world = with_one_resource().await;
    apply_from(&world, "main.pkl", publishing(1)).await.unwrap();
    apply_from(&world, "main.pkl", publishing(0)).await.unwrap();
    assert!(world.cloud().objects.is_empty());
    assert_settled(&world).await;

    world.destroy(DestroySelector::Declared(world.request(publishing(0)).forma)).await;
    assert_eq!(stack_count(&world).await, 0);
}

#[tokio::test(start_paused = true)]
async fn an_emptied_stack_stays_for_a_policy_and_goes_with_it() {
    let world = with_one_resource().await;
    let mut expiring = forma("a", 0);
    expiring["Stacks"][0]["Policies"] = json!([crate::effects::ttl(3600, "abort")]);
    apply_from(&world, "main.pkl", expiring).await.unwrap();
    assert_eq!(stack_count(&world).await, 1);
    assert!(world.cloud().objects.is_empty());

    apply_from(&world, "main.pkl", forma("a", 0)).await.unwrap();
    assert_eq!(stack_count(&world).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_stack_with_only_outputs_is_created_and_can_be_renamed_with_its_first_resource() {
    let world = World::with(Cloud::default(), forma("a", 0)).await;
    assert_eq!(stack_count(&world).await, 0);
    assert!(apply_from(&world, "main.pkl", publishing(0)).await.unwrap().changes_anything());
    assert_settled(&world).await;

    let mut renamed = forma("b", 1);
    renamed["Stacks"][0]["Alias"] = json!("a");
    apply_from(&world, "main.pkl", renamed).await.unwrap();
    assert_eq!(stack_count(&world).await, 1);
}
