//! Reverting or editing the source after an operation that has relabelled, renamed or moved, and was interrupted (INV-36).

use crate::effects::with;
use crate::safeguards::{plugins, shop, table, world};
use crate::world::{Cloud, World, open};
use crate::{MINUTE, Paused};
use formwork_core_model::generator::PASSWORD;
use formwork_core_model::{ErrorCode, Json, OperationStatus};
use formwork_plugin::Operation;
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

/// Gives the first resource an alias.
fn aliased(forma: Json, alias: &str) -> Json {
    with(forma, "/Resources/0/Alias", alias.into())
}

impl World {
    /// Applies a forma with one more table, whose create fails.
    async fn fails_beside(&self, mut forma: Json) {
        forma["Resources"].as_array_mut().unwrap().push(shop("bad=bad")["Resources"][0].clone());
        self.refuse_next(Operation::Create, "bad");
        let applied = self.control.formae.apply(&self.admin, self.request(forma)).await.unwrap();
        assert_eq!(self.ended(&applied.operation.unwrap()).await, OperationStatus::Failed);
    }

    async fn plans_delete(&self, forma: Json) -> bool {
        let planned = self.control.formae.plan(&self.admin, &self.request(forma)).await.unwrap();
        planned.changes.iter().any(|change| change.action == "delete")
    }

    /// Asserts that the first table is the only one.
    #[track_caller]
    fn assert_kept_as(&self, name: &str) {
        assert_eq!(self.tables("name"), json!([name]));
        assert_eq!((self.provider.created(), self.provider.calls(Operation::Delete)), (1, 0), "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_killed_rename_is_taken_back_after_it_was_resumed() {
    for how in [How::Hang, How::DoneAndHang] {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let provider = ScriptedPlugin::new("SQL", Cloud::default());
        let (control, admin, project) =
            open("tables", store.clone(), clock.clone(), plugins(&provider)).await;
        let mut world = World { control, admin, project, provider };
        world.apply(shop("a=x")).await.unwrap();
        world.provider.next(Operation::Update, "b", how);
        let request = world.request(aliased(shop("b=y"), "a"));
        let killed = world.control.formae.apply(&world.admin, request).await.unwrap().operation.unwrap();
        world.provider.saw(Operation::Update, "b").await;
        world.control.instance.shutdown(Duration::ZERO).await;
        tokio::time::sleep(MINUTE).await;

        world.control = open("later", store, clock, plugins(&world.provider)).await.0;
        assert!(!world.plans_delete(shop("c=x")).await);
        world.control.instance.recover(&|_| true).await.unwrap();
        world.succeeds(&killed).await;
        world.assert_kept_as("y");
        world.apply(shop("a=x")).await.unwrap();
        world.assert_kept_as("x");
    }
}

#[tokio::test(start_paused = true)]
async fn the_old_label_name_and_alias_lead_to_an_object_that_a_failed_apply_has_renamed() {
    let both = || aliased(shop("b=y"), "a");
    for (failed, next, name) in [
        (both(), shop("a=x"), "x"),
        (both(), shop("a=z"), "z"),
        (both(), shop("c=x"), "x"),
        (both(), aliased(shop("c=z"), "a"), "z"),
        (both(), aliased(shop("c=z"), "shop/a"), "z"),
        (both(), with(shop("a=x"), "/Selection", json!({ "Only": ["a"] })), "x"),
        (shop("b=x"), shop("a=z"), "z"),
        (shop("a=y"), shop("c=x"), "x"),
    ] {
        let world = world().await;
        world.apply(shop("a=x")).await.unwrap();
        world.fails_beside(failed).await;
        world.apply(next).await.unwrap();
        world.assert_kept_as(name);
    }
}

#[tokio::test(start_paused = true)]
async fn neither_another_failure_nor_auto_reconcile_confirms_a_rename() {
    let policies = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    let reconciled = |forma| with(forma, "/Stacks/0/Policies", policies.clone());
    let world = world().await;
    world.apply(reconciled(shop("a=x"))).await.unwrap();
    world.fails_beside(reconciled(aliased(shop("b=y"), "a"))).await;
    world.fails_beside(reconciled(aliased(shop("c=z"), "b"))).await;
    world.cloud().objects.values_mut().for_each(|table| table["comment"] = json!("by hand"));
    let operation = world.control.stack_policies.reconcile(&world.admin, None, "shop").await.unwrap();
    world.succeeds(&operation.unwrap()).await;
    world.apply(shop("a=x")).await.unwrap();
    world.assert_kept_as("x");
}

#[tokio::test(start_paused = true)]
async fn only_the_old_identity_leads_to_the_object_and_only_until_an_apply_succeeds() {
    let world = world().await;
    world.apply(shop("a=x")).await.unwrap();
    world.fails_beside(aliased(shop("b=y"), "a")).await;
    assert!(world.plans_delete(shop("c=z")).await);
    world.apply(shop("b=y other=other")).await.unwrap();
    assert!(world.plans_delete(shop("a=z other=other")).await);
}

#[tokio::test(start_paused = true)]
async fn a_failed_move_to_another_stack_is_taken_back() {
    let in_both = |tables: &str, stack: &str| {
        let mut forma = with(shop(tables), "/Stacks", json!([{ "Label": "shop" }, { "Label": "store" }]));
        forma["Resources"][0]["Stack"] = stack.into();
        forma["Resources"][1]["Stack"] = "store".into();
        forma
    };
    let world = world().await;
    world.apply(in_both("a=x other=other", "shop")).await.unwrap();
    let before = world.tables("name");
    world.fails_beside(aliased(in_both("b=y other=other", "store"), "shop/a")).await;
    world.apply(in_both("a=x other=other", "shop")).await.unwrap();
    assert_eq!(world.tables("name"), before);
    assert_eq!((world.provider.created(), world.provider.calls(Operation::Delete)), (2, 0));
}

#[tokio::test(start_paused = true)]
async fn a_failed_move_to_a_stack_that_the_source_has_dropped_is_taken_back_only_by_an_alias() {
    let world = world().await;
    world.apply(shop("a=x")).await.unwrap();
    let stacks = json!([{ "Label": "shop" }, { "Label": "store" }]);
    let moved = with(with(shop("b=y"), "/Stacks", stacks), "/Resources/0/Stack", "store".into());
    world.fails_beside(aliased(moved, "shop/a")).await;
    let refused = world.apply(shop("a=x")).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));
    assert!(!world.plans_delete(shop("c=x")).await);
    world.apply(aliased(shop("a=x"), "store/b")).await.unwrap();
    world.assert_kept_as("x");
}

#[tokio::test(start_paused = true)]
async fn a_failed_move_is_noticed_although_another_type_has_the_old_label() {
    let with_generator = |mut forma: Json| {
        forma["Schemas"][PASSWORD] = forma["Schemas"]["SQL::Test::Table"].clone();
        let generator =
            json!({ "Label": "a", "Type": PASSWORD, "Stack": "shop", "Target": "", "Properties": {} });
        forma["Resources"].as_array_mut().unwrap().push(generator);
        forma
    };
    let world = world().await;
    world.apply(with_generator(shop("a=x"))).await.unwrap();
    let stacks = json!([{ "Label": "shop" }, { "Label": "store" }]);
    let moved = with(with(shop("b=y"), "/Stacks", stacks), "/Resources/0/Stack", "store".into());
    world.fails_beside(with_generator(aliased(moved, "shop/a"))).await;
    let refused = world.apply(with_generator(shop("a=x"))).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));
    world.assert_kept_as("y");
}

#[tokio::test(start_paused = true)]
async fn a_revert_is_refused_if_another_object_has_got_the_old_name() {
    let world = world().await;
    world.apply(shop("a=x")).await.unwrap();
    world.fails_beside(aliased(shop("b=y c=x"), "a")).await;
    let refused = world.apply(shop("a=x")).await.unwrap_err();
    assert_eq!(refused.diagnostics[0].precise_code, Some(ErrorCode::AmbiguousRename));
    assert_eq!(world.tables("name"), json!(["y", "x"]));
    world.apply(aliased(shop("a=x"), "c")).await.unwrap();
    assert_eq!(world.listed("stack:shop").await, ["a=object-2"]);
}

#[tokio::test(start_paused = true)]
async fn a_template_finds_an_object_by_the_name_that_a_failed_deploy_has_changed() {
    let named = |name: &str| table(json!({ "name": name, "columns": 1 }));
    let world = world().await;
    let formation = world.formation(json!({ "A": named("x") })).await;
    world.refuse_next(Operation::Create, "Bad");
    let status = world.deployed(&formation, json!({ "A": named("y"), "Bad": named("bad") })).await;
    assert_eq!(status, OperationStatus::Failed);
    world.assert_kept_as("y");
    assert_eq!(world.deployed(&formation, json!({ "C": named("x") })).await, OperationStatus::Succeeded);
    world.assert_kept_as("x");
}
