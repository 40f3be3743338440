//! The resources that name an object which is replaced under the same name.

use super::{Scene, forma, to};
use crate::world::{Sealed as _, World};
use formwork_control::{ApplyForma, ApplyPlanFile, RequestOptions};
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;
use std::sync::Arc;

/// `b` names `a` in a create-only property, and `c` names `b`. `e` names `a` in an updatable one, and `f` copies a value.
fn declared(zone: &str) -> Json {
    json!({
        "a": { "name": "outer", "value": "copied", "zone": zone },
        "b": { "name": "middle", "zone": to("a", "name") },
        "c": { "name": "inner", "zone": to("b", "name"), "value": to("b", "id") },
        "e": { "name": "member", "value": to("a", "name") },
        "f": { "name": "copy", "zone": to("a", "value") },
    })
}

fn call(zone: &str) -> Json {
    json!({ "call": { "name": "outer", "zone": zone } })
}

impl Scene {
    /// A group, and a resource `b` of another stack with one of its outputs in a create-only property.
    async fn with_user_of(output: &str) -> Self {
        let scene = Self::with(&call("north")).await;
        let mut other = forma(&json!({ "b": { "name": "inside", "zone": to("call", output) } }));
        other["Stacks"][0]["Label"] = json!("other");
        other["Resources"][0]["Stack"] = json!("other");
        let other = formwork_forma_model::wire::from_json(other, &scene.project).unwrap();
        scene.succeeds_with(World::reconciling(other)).await;
        assert_eq!(scene.writes(), ["create b"]);
        scene
    }

    async fn succeeds_with(&self, request: ApplyForma) {
        let operation = self.control.formae.apply(&self.admin, request).await.unwrap().operation.unwrap();
        self.control.operations.wait(&operation).await.unwrap();
        assert_eq!(self.control.operations.record(&self.admin, &operation).await.unwrap().failure, None);
    }

    async fn cascading() -> Self {
        let scene = Self::with(&declared("north")).await;
        scene.provider.cloud().cascades = true;
        scene
    }

    fn sorted_writes(&self) -> Vec<String> {
        let mut writes = self.writes();
        writes.sort();
        writes
    }

    fn with_safeguard(&self, resources: &Json, index: usize, safeguard: &str) -> ApplyForma {
        let mut forma = forma(resources);
        forma["Resources"][index][safeguard] = json!(true);
        World::reconciling(formwork_forma_model::wire::from_json(forma, &self.project).unwrap())
    }
}

#[tokio::test(start_paused = true)]
async fn the_plan_shows_each_possible_repair_as_conditional() {
    let scene = Scene::with(&declared("north")).await;
    let mut changes = scene.changes(&declared("south")).await;
    changes.sort();
    assert_eq!(changes, ["replace a", "replace b", "replace c", "update c", "update e"]);
    let planned = scene.plan(&declared("south")).await.unwrap();
    assert_eq!(formwork_planner::check(&planned.plan), Ok(()));
    for change in planned.changes.iter().filter(|change| change.action != "no-op") {
        assert_eq!(change.details.is_conditional, change.logical_id != "a");
    }
}

#[tokio::test(start_paused = true)]
async fn an_object_that_survives_is_not_written() {
    let scene = Scene::with(&declared("north")).await;
    assert_eq!(scene.apply(&declared("south")).await, None);
    assert_eq!(scene.writes(), ["delete a", "create a"]);
    assert!(scene.plan(&declared("south")).await.unwrap().plan.is_no_op());
}

#[tokio::test(start_paused = true)]
async fn the_same_apply_creates_the_lost_objects_and_updates_the_changed_ones() {
    let scene = Scene::cascading().await;
    assert_eq!(scene.apply(&declared("south")).await, None);
    assert_eq!(scene.sorted_writes(), ["create a", "create b", "create c", "delete a", "update e"]);
    assert_eq!(scene.object("inner")["value"], scene.object("middle")["id"]);
    assert!(scene.plan(&declared("south")).await.unwrap().plan.is_no_op());
}

#[tokio::test(start_paused = true)]
async fn an_edit_reaches_its_object_whether_that_is_lost_or_not() {
    for cascades in [false, true] {
        let scene = Scene::with(&declared("north")).await;
        scene.provider.cloud().cascades = cascades;
        let mut edited = declared("south");
        edited["b"]["value"] = json!("new");
        assert_eq!(scene.apply(&edited).await, None);
        assert_eq!(scene.object("middle")["value"], "new");
        assert_eq!(scene.writes().contains(&"create b".to_owned()), cascades);
    }
}

#[tokio::test(start_paused = true)]
async fn a_safeguard_refuses_only_if_its_object_may_be_lost() {
    let scene = Scene::with(&declared("north")).await;
    let formae = &scene.control.formae;
    for safeguard in ["Protect", "Retain"] {
        for (index, may_be_lost) in [(1, true), (2, true), (3, false), (4, false)] {
            let planned =
                formae.plan(&scene.admin, &scene.with_safeguard(&declared("south"), index, safeguard)).await;
            let code = planned.err().map(|error| error.diagnostics[0].code);
            assert_eq!(code, may_be_lost.then_some(ErrorCode::ProtectedResource), "{safeguard} {index}");
        }
    }
    let mut as_text = declared("south");
    as_text["b"]["zone"] = json!("outer");
    assert!(formae.plan(&scene.admin, &scene.with_safeguard(&as_text, 1, "Protect")).await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_loss_in_a_failed_apply_is_no_drift() {
    let declared = |zone: &str, value: &str| json!({ "a": { "name": "outer", "zone": zone, "value": value }, "b": { "name": "in", "zone": to("a", "name") } });
    let scene = Scene::with(&declared("north", "works")).await;
    scene.provider.cloud().cascades = true;
    assert!(scene.apply(&declared("south", "fails")).await.is_some());
    assert_eq!(scene.apply(&declared("south", "works")).await, None);
    assert_eq!(scene.object("in")["zone"], "outer");

    scene.provider.cloud().objects.retain(|_, object| object["name"] != "in");
    assert_eq!(scene.plan(&declared("south", "works")).await.unwrap().drift.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_saved_plan_does_not_take_a_later_change_for_its_own() {
    let scene = Scene::with(&declared("north")).await;
    let formae = &scene.control.formae;
    let (_, text) = formae.seal_plan(&scene.admin, &scene.request(&declared("south"))).await.sealed();
    scene.provider.cloud().objects.values_mut().find(|object| object["name"] == "member").unwrap()["value"] =
        json!("hotfix");

    let file = ApplyPlanFile { project_id: None, text, simulate: false, options: RequestOptions::default() };
    assert_eq!(formae.apply_plan_file(&scene.admin, file).await.unwrap_err().code, ErrorCode::Drifted);
    assert_eq!(scene.writes(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_repair_overwrites_no_other_change_that_is_made_meanwhile() {
    let declared = |zone: &str| json!({ "a": { "name": "outer", "zone": zone }, "e": { "name": "member", "value": to("a", "name") } });
    let scene = Scene::with(&declared("north")).await;
    let operation = scene.start(&declared("south")).await.unwrap();
    scene.provider.cloud().objects.values_mut().find(|object| object["name"] == "member").unwrap()["name"] =
        json!("hotfix");
    scene.control.operations.wait(&operation).await.unwrap();
    assert_eq!(scene.writes(), ["delete a", "create a"]);
}

#[tokio::test(start_paused = true)]
async fn a_replacement_in_a_group_stops_for_its_user_in_another_stack() {
    for output in ["outputs.name", "outputs.arn", "outputs.nested", "outputs.path"] {
        let scene = Scene::with_user_of(output).await;
        let applied = scene.control.formae.apply(&scene.admin, scene.request(&call("south"))).await;
        assert_eq!(applied.err().map(|error| error.code), Some(ErrorCode::StillReferenced), "{output}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_cascade_from_a_group_creates_only_a_lost_object_again() {
    for (cascades, writes) in [(false, "update call"), (true, "update call, create b")] {
        let scene = Scene::with_user_of("outputs.name").await;
        scene.provider.cloud().cascades = cascades;
        let mut request = scene.request(&call("south"));
        request.options.cascade = true;
        scene.succeeds_with(request).await;
        assert_eq!(scene.writes().join(", "), writes);
    }
}

#[tokio::test(start_paused = true)]
async fn the_user_of_an_unrelated_output_is_not_even_read() {
    let scene = Scene::with_user_of("outputs.note").await;
    assert_eq!(scene.apply(&call("south")).await, None);
    assert!(!scene.calls().contains(&"read b".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn the_user_of_a_replaced_object_in_a_group_cannot_be_excluded() {
    let mut resources = call("north");
    resources["b"] = json!({ "name": "inside", "zone": to("call", "outputs.name") });
    let scene = Scene::with(&resources).await;
    resources["call"]["zone"] = json!("south");
    let mut request = scene.request(&resources);
    Arc::get_mut(&mut request.forma).unwrap().selection.exclude.push("b".to_owned());
    let error = scene.control.formae.plan(&scene.admin, &request).await.map(drop).unwrap_err();
    assert!(error.message.starts_with("Cannot exclude `b`"), "{error}");
}
