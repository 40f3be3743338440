//! No undo deletes an object that has gained data, and no apply undoes a rollback unasked.

use super::{Bench, THING, things, types, with_bad};
use crate::effects::with;
use crate::generators::rollback_to;
use formwork_control::{OutsideTypes, RestoreStatus, RollBack};
use formwork_core_model::{Diagnostic, ErrorCode, Json, OperationId, PluginHints};
use formwork_plugin::Operation;
use formwork_scripted_plugin::ScriptedPlugin;
use serde_json::json;
use std::sync::Arc;

impl Bench {
    /// Rolls the stack `app` back with `--force` for some labels, and returns the warnings.
    async fn roll_back_forcing(&self, to: &OperationId, labels: &[&str]) -> Vec<Diagnostic> {
        let force = labels.iter().map(ToString::to_string).collect();
        let request = RollBack { stack: "app".to_owned(), force, ..rollback_to(to.clone()) };
        let applied = self.world.control.formae.roll_back(&self.world.admin, &request).await.unwrap();
        if let Some(operation) = &applied.operation {
            self.world.succeeds(operation).await;
        }
        applied.planned.warnings
    }

    /// Applies `good` and `bad`, and rolls back to `good`.
    async fn after_rollback(good: &str, bad: &str) -> Self {
        let bench = Self::new().await;
        let operation = bench.succeed(things(good)).await;
        bench.succeed(things(bad)).await;
        bench.roll_back_forcing(&operation, &[]).await;
        bench
    }

    /// The messages with which an apply stops.
    async fn stops(&self, forma: Json) -> Vec<String> {
        let error = self.world.apply(forma).await.unwrap_err();
        assert_eq!(error.code, ErrorCode::Drifted);
        error.diagnostics.iter().map(|diagnostic| diagnostic.message.clone()).collect()
    }
}

fn is_incomplete(warnings: &[Diagnostic]) -> bool {
    warnings.iter().any(|warning| warning.precise_code == Some(ErrorCode::CannotRollBack))
}

/// A release in which `box`, which has contents, names the new `shelf`.
fn with_box() -> Json {
    with(things("web=2 box=1 shelf=1 plain=1"), "/Resources/1/Properties/uses", "shelf".into())
}

#[tokio::test(start_paused = true)]
async fn a_rollback_keeps_a_new_object_with_data_and_is_complete() {
    let bench = Bench::new().await;
    let good = bench.succeed(things("web=1")).await;
    bench.succeed(with_box()).await;

    let warnings = bench.roll_back_forcing(&good, &[]).await;
    assert_eq!(bench.objects(), "box=1 shelf=1 web=1");
    assert!(warnings[0].message.starts_with("`box` is kept") && !is_incomplete(&warnings), "{warnings:?}");
    assert!(warnings[1].message.starts_with("`shelf` is kept") && warnings[1].hint.is_none(), "{warnings:?}");

    bench.succeed(things("web=1")).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_deletes_an_object_with_data_that_is_forced_by_its_label() {
    let bench = Bench::new().await;
    let good = bench.succeed(things("web=1")).await;
    bench.succeed(with_box()).await;
    bench.roll_back_forcing(&good, &["box"]).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_does_not_replace_an_object_with_data() {
    let bench = Bench::new().await;
    let good = bench.succeed(things("disk=1 web=1")).await;
    bench.succeed(with(things("disk=1 web=2"), "/Resources/0/Properties/name", "box".into())).await;
    assert!(is_incomplete(&bench.roll_back_forcing(&good, &[]).await));
    assert_eq!(bench.objects(), "box=1 web=1");
}

#[tokio::test(start_paused = true)]
async fn a_restore_that_keeps_a_new_object_with_data_is_complete() {
    let bench = Bench::with(things("web=1")).await;
    bench.refuse(Operation::Create, "bad");
    let apply = bench.start(with_bad(with_box())).await;
    assert_eq!(bench.outcomes(&apply).await, "box=Kept plain=Deleted shelf=Kept web=Restored");
    assert_eq!(bench.report(&apply).await.status, RestoreStatus::Restored);
}

fn with_unseen_data(provider: &Arc<ScriptedPlugin>) -> OutsideTypes {
    let mut hints = PluginHints::default();
    hints.add_unseen_data(THING.to_owned());
    let mut outside = types(provider);
    outside.plugins.hints = Arc::new(hints);
    outside
}

#[tokio::test(start_paused = true)]
async fn both_undos_keep_a_new_object_whose_data_no_plugin_reports() {
    let bench = Bench::with_types(with_unseen_data).await;
    let good = bench.succeed(things("web=1")).await;
    assert_eq!(bench.fail(things("web=2 table=1")).await, "table=Kept web=Restored");
    bench.succeed(things("web=2 table=1")).await;

    let warnings = bench.roll_back_forcing(&good, &[]).await;
    assert_eq!(warnings[0].message, "`table` is kept: it may have gained data, which its plugin cannot see");
    assert!(!is_incomplete(&warnings));
    assert_eq!(bench.objects(), "table=1 web=1");

    bench.roll_back_forcing(&good, &["table"]).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_rollback_deletes_a_table_only_while_it_is_empty_unless_it_is_forced() {
    let bench = Bench::with_types(|provider| {
        let mut hints = PluginHints::default();
        hints.add_loss_consent(THING.into(), "allowDataLoss");
        let mut outside = types(provider);
        outside.plugins.hints = Arc::new(hints);
        outside
    })
    .await;
    let good = bench.succeed(things("web=1")).await;
    bench.succeed(things("web=1 table=1")).await;
    for (force, told) in [(Vec::new(), Some(json!({ "$ifEmpty": true }))), (vec!["table".to_owned()], None)] {
        let request =
            RollBack { stack: "app".to_owned(), force, simulate: true, ..rollback_to(good.clone()) };
        let planned =
            bench.world.control.formae.roll_back(&bench.world.admin, &request).await.unwrap().planned;
        let delete = planned.plan.steps.iter().find(|step| step.deletes_object()).unwrap();
        assert_eq!(delete.puts_back.as_deref(), told.as_ref());
    }
}

#[tokio::test(start_paused = true)]
async fn an_apply_that_would_undo_a_rollback_stops_until_it_is_forced() {
    let bench = Bench::after_rollback("web=1 old=1", "web=2 new=1").await;
    let mut messages = bench.stops(things("web=2 new=1 other=1")).await;
    messages.sort();
    assert_eq!(
        messages,
        [
            "The plan creates `new` as it was before a rollback deleted it",
            "The plan deletes `old`, which a rollback has brought back",
            "The plan gives `web.value` the value that a rollback has taken back",
        ]
    );
    assert_eq!(bench.objects(), "old=1 web=1");

    bench.succeed(with(things("web=2 new=1"), "/Selection", json!({ "Force": ["web", "new", "old"] }))).await;
    assert_eq!(bench.objects(), "new=1 web=2");
}

#[tokio::test(start_paused = true)]
async fn a_fix_with_other_values_goes_through_after_a_rollback() {
    let bench = Bench::after_rollback("web=1", "web=2 new=1").await;
    bench.succeed(things("web=3 new=2")).await;
    assert_eq!(bench.objects(), "new=2 web=3");
}

#[tokio::test(start_paused = true)]
async fn a_fix_may_keep_the_new_resources_of_its_release() {
    for (good, bad, fix) in [
        ("web=1", "web=2 new=1", "new=1 web=3"),
        ("web=1", "web=2 new=1", "new=1 web=1"),
        ("web=1", "web=1 new=1 two=1", "new=1 two=2 web=1"),
        ("web=1", "web=1 new=1 two=1", "new=1 web=1"),
        ("web=1 old=1", "web=1 new=1", "new=1 old=1 web=1"),
    ] {
        let bench = Bench::after_rollback(good, bad).await;
        bench.succeed(things(fix)).await;
        assert_eq!(bench.objects(), fix);
    }
}

#[tokio::test(start_paused = true)]
async fn a_fix_of_one_value_does_not_bring_back_another() {
    let bench = Bench::after_rollback("web=1 api=1", "web=2 api=2 new=1").await;
    let messages = bench.stops(things("web=3 api=2 new=1")).await;
    assert_eq!(messages, ["The plan gives `api.value` the value that a rollback has taken back"]);
}

#[tokio::test(start_paused = true)]
async fn neither_an_unrelated_edit_nor_a_selection_fixes_a_release_that_only_added_resources() {
    let bench = Bench::after_rollback("web=1", "web=1 new=1 two=1").await;
    assert_eq!(bench.stops(things("web=1 new=1 two=1")).await.len(), 2);
    assert_eq!(bench.stops(things("web=5 new=1 two=1 other=1")).await.len(), 2);
    let partial = with(things("web=1 new=1 two=1"), "/Selection", json!({ "Exclude": ["two"] }));
    assert_eq!(bench.stops(partial).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_apply_of_the_reverted_source_ends_the_protection_of_a_rollback() {
    let bench = Bench::after_rollback("web=1", "web=2").await;
    bench.world.apply(things("web=1")).await.unwrap();
    bench.succeed(things("web=2")).await;
    assert_eq!(bench.objects(), "web=2");
}

#[tokio::test(start_paused = true)]
async fn an_apply_that_excludes_a_rolled_back_resource_leaves_it_protected() {
    let bench = Bench::after_rollback("web=1", "web=2").await;
    bench.succeed(with(things("web=2 other=1"), "/Selection", json!({ "Exclude": ["web"] }))).await;
    assert_eq!(bench.stops(things("web=2 other=1")).await.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_retry_after_a_restore_goes_through() {
    let bench = Bench::with(things("web=1")).await;
    assert_eq!(bench.fail(things("web=2")).await, "web=Restored");
    bench.succeed(things("web=2")).await;
    assert_eq!(bench.objects(), "web=2");
}
