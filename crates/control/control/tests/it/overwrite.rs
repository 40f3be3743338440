//! Which objects an apply may overwrite, and leaving resources out of one.

use crate::world::{Cloud, World, forma};
use formwork_control::{ApplyForma, ControlError, Refresh, RequestOptions};
use formwork_core_model::{ErrorCode, Json};
use serde_json::json;

fn selecting(forma: &Json, selection: Json) -> Json {
    let mut forma = forma.clone();
    forma["Selection"] = selection;
    forma
}

/// Adds a resource that refers to nothing.
fn add(forma: &mut Json, label: &str, properties: Json) {
    let mut resource = forma["Resources"][0].clone();
    resource["Label"] = label.into();
    resource["Properties"] = properties;
    forma["Resources"].as_array_mut().unwrap().push(resource);
}

fn set_values(forma: &mut Json, value: &str) {
    for resource in forma["Resources"].as_array_mut().unwrap() {
        resource["Properties"]["value"] = value.into();
    }
}

impl World {
    /// The objects, as `name=value`.
    fn values(&self) -> String {
        let cloud = self.cloud();
        let all =
            cloud.objects.iter().map(|(id, object)| format!("{id}={}", object["value"].as_str().unwrap()));
        all.collect::<Vec<_>>().join(" ")
    }

    fn edit(&self, name: &str, value: &str) {
        self.cloud().objects.values_mut().find(|object| object["name"] == name).unwrap()["value"] =
            value.into();
    }

    async fn refusal(&self, forma: Json) -> ControlError {
        let before = self.values();
        let error = self.apply(forma).await.unwrap_err();
        assert_eq!(self.values(), before);
        error
    }
}

#[tokio::test(start_paused = true)]
async fn a_named_force_overwrites_only_the_drift_that_it_names() {
    let world = World::with(Cloud::default(), forma("a", 3)).await;
    world.edit("a1", "x");
    world.edit("a2", "x");
    let forcing = |names| selecting(&forma("a", 2), json!({ "Force": names }));
    let refused = world.refusal(forcing(json!(["a1"]))).await;
    assert_eq!(refused.code, ErrorCode::Drifted);
    assert!(refused.message.ends_with("overwrite them with --force=a2."), "{}", refused.message);
    assert!(world.refusal(forcing(json!(["a9"]))).await.message.contains("no resource `a9`"));
    world.apply(forcing(json!(["a0", "a1", "a/a2"]))).await.unwrap();
    assert_eq!(world.values(), "a0=declared a1=declared");
}

#[tokio::test(start_paused = true)]
async fn force_is_not_needed_where_nothing_is_lost() {
    let mut declared = forma("a", 3);
    declared["Resources"][2]["Retain"] = true.into();
    let world = World::with(Cloud::default(), declared).await;
    // The source has the live value of a replaced object, and the other one is only forgotten.
    world.edit("a1", "x");
    world.edit("a2", "x");
    let mut declared = forma("a", 2);
    declared["Resources"][1]["Properties"]["value"] = "x".into();
    let replacing = selecting(&declared, json!({ "Replace": ["a1"] }));
    let planned = world.control.formae.plan(&world.admin, &world.request(replacing.clone())).await.unwrap();
    assert!(planned.drift.is_empty(), "{:?}", planned.drift);

    world.cloud().objects.retain(|id, _| id.as_str() != "a1");
    assert_eq!(world.refusal(declared).await.code, ErrorCode::Drifted);
    world.apply(replacing).await.unwrap();
    assert_eq!(world.values(), "a0=declared a1=x a2=x");
}

#[tokio::test(start_paused = true)]
async fn an_object_is_adopted_by_its_label_only_as_it_is() {
    let declared = |value: &str| {
        let mut declared = forma("a", 1);
        add(&mut declared, "x", json!({ "name": "x", "value": value }));
        declared
    };
    let mut importing = declared("ours");
    importing["Resources"][1]["ImportId"] = "x".into();
    for (allowed, value) in [
        (declared("theirs"), "theirs"),
        (importing, "ours"),
        (selecting(&declared("ours"), json!({ "Force": ["x"] })), "ours"),
        (selecting(&declared("ours"), json!({ "UpdateAdopted": true })), "ours"),
    ] {
        let world = World::with(Cloud::default(), forma("a", 1)).await;
        world.put("x", "theirs");
        world.discover().await;
        let options = RequestOptions { force: true, ..RequestOptions::default() };
        let forced = ApplyForma { options, ..world.request(declared("ours")) };
        let refused = world.control.formae.plan(&world.admin, &forced).await.unwrap_err();
        assert_eq!(refused.diagnostics[0].code, ErrorCode::ImportRefused);
        world.refusal(declared("ours")).await;
        world.apply(allowed).await.unwrap();
        assert_eq!(world.values(), format!("a0=declared x={value}"));
    }
}

#[tokio::test(start_paused = true)]
async fn an_import_id_is_ignored_once_its_object_is_gone() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    world.put("x", "theirs");
    let mut declared = forma("a", 1);
    add(&mut declared, "found", json!({ "name": "x", "value": "theirs" }));
    declared["Resources"][1]["ImportId"] = "x".into();
    world.apply(declared.clone()).await.unwrap();
    world.cloud().objects.retain(|id, _| id.as_str() != "x");
    assert_eq!(world.refusal(declared.clone()).await.code, ErrorCode::Drifted);
    declared["Resources"][1]["Properties"]["name"] = "y".into();
    world.apply(selecting(&declared, json!({ "Force": ["found"] }))).await.unwrap();
    world.apply(declared.clone()).await.unwrap();
    assert_eq!(world.values(), "a0=declared y=theirs");
    for (label, alias) in [("renamed", "found"), ("again", "a/renamed")] {
        declared["Resources"][1]["Label"] = label.into();
        declared["Resources"][1]["Alias"] = alias.into();
        world.apply(declared.clone()).await.unwrap();
        assert_eq!(world.values(), "a0=declared y=theirs");
    }

    world.put("x", "another");
    assert!(world.refusal(declared).await.diagnostics[0].message.contains("already manages `y`"));
}

#[tokio::test(start_paused = true)]
async fn an_exclusion_covers_dependents_and_the_rest_is_reconciled() {
    let mut before = forma("a", 2);
    for name in ["b", "c", "d"] {
        add(&mut before, name, json!({ "name": name, "value": "declared" }));
    }
    let world = World::with(Cloud::default(), before.clone()).await;
    world.edit("a1", "x");
    let mut after = before;
    after["Resources"].as_array_mut().unwrap().truncate(3);
    set_values(&mut after, "new");
    let excluding = |names| selecting(&after, json!({ "Exclude": names }));

    let planned =
        world.control.formae.plan(&world.admin, &world.request(excluding(json!(["a0", "c"])))).await;
    assert_eq!(planned.unwrap().warnings[0].message, "This plan leaves out `a0`, `a1`, `c`");
    world.apply(excluding(json!(["a0", "c"]))).await.unwrap();
    assert_eq!(world.values(), "a0=declared a1=x b=new c=declared");
    world.apply(excluding(json!(["a1"]))).await.unwrap();
    assert_eq!(world.values(), "a0=new a1=x b=new");

    for (selection, words) in [
        (json!({ "Exclude": ["c"] }), "no resource `c`"),
        (json!({ "Exclude": ["a1"], "Only": ["b"] }), "cannot be used together"),
        (json!({ "Exclude": ["a0"], "Replace": ["a1"] }), "Cannot replace `a1`"),
        (json!({ "Exclude": ["a1"], "Replace": ["a0"] }), "depends on `a0`, which the plan replaces"),
    ] {
        let message = world.refusal(selecting(&after, selection)).await.message;
        assert!(message.contains(words), "{message}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_excluded_resource_keeps_its_old_label_and_what_it_still_needs() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    let mut after = forma("a", 1);
    after["Resources"][0]["Label"] = "renamed".into();
    after["Resources"][0]["Alias"] = "a1".into();
    after["Resources"][0]["Properties"]["name"] = "a1".into();
    world.apply(selecting(&after, json!({ "Exclude": ["renamed"] }))).await.unwrap();
    assert_eq!(world.cloud().calls, 0, "neither is read");
    assert_eq!(world.listed("stack:a").await, ["a0=a0", "a1=a1"]);
}

#[tokio::test(start_paused = true)]
async fn excluding_a_new_label_keeps_the_object_of_the_old_one() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    let mut after = forma("a", 1);
    after["Resources"][0]["Label"] = "renamed".into();
    world.apply(selecting(&after, json!({ "Exclude": ["renamed"] }))).await.unwrap();
    assert_eq!(world.listed("stack:a").await, ["a0=a0"]);
}

#[tokio::test(start_paused = true)]
async fn kept_drift_lets_the_other_changes_through_and_remains_drift() {
    for refresh in [Refresh::All, Refresh::Changed] {
        let world = World::with(Cloud::default(), forma("a", 3)).await;
        world.edit("a0", "x");
        world.cloud().objects.retain(|id, _| id.as_str() != "a2");
        // The edited resource refers to a drifted one.
        let mut declared = forma("a", 3);
        declared["Resources"][1]["Properties"]["value"] = "new".into();
        let keeping = selecting(&declared, json!({ "KeepDrift": true }));
        let mut request = world.request(keeping.clone());
        request.options.refresh = refresh;
        let planned = world.control.formae.plan(&world.admin, &request).await.unwrap();
        assert!(planned.drift.is_empty(), "{:?}", planned.drift);
        assert!(planned.warnings[0].message.starts_with("`a0` was changed"), "{:?}", planned.warnings);
        world.apply(keeping).await.unwrap();
        assert_eq!(world.values(), "a0=x a1=new");
        let refused = world.refusal(declared).await.message;
        assert!(refused.contains("--force=a0") && refused.contains("--force=a2"), "{refused}");
    }
}

#[tokio::test(start_paused = true)]
async fn drift_is_not_kept_in_a_resource_that_is_edited_removed_or_forced() {
    let world = World::with(Cloud::default(), forma("a", 2)).await;
    world.edit("a0", "x");
    world.edit("a1", "x");
    let mut edited = forma("a", 2);
    edited["Resources"][1]["Properties"]["uses"] = "other".into();
    for declared in [edited, forma("a", 1)] {
        let refused = world.refusal(selecting(&declared, json!({ "KeepDrift": true }))).await;
        assert!(refused.message.ends_with("with --force=a1."), "{}", refused.message);
    }
    world.apply(selecting(&forma("a", 2), json!({ "KeepDrift": true, "Force": ["a1"] }))).await.unwrap();
    assert_eq!(world.values(), "a0=x a1=declared");
}

#[tokio::test(start_paused = true)]
async fn a_deleted_object_is_not_kept_deleted_if_a_new_resource_refers_to_it() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    world.cloud().objects.clear();
    let keeping = selecting(&forma("a", 2), json!({ "KeepDrift": true }));
    assert_eq!(world.refusal(keeping).await.code, ErrorCode::Drifted);
}

#[tokio::test(start_paused = true)]
async fn drift_is_not_kept_in_a_value_that_a_new_resource_refers_to() {
    let world = World::with(Cloud::default(), forma("a", 1)).await;
    world.edit("a0", "x");
    let mut keeping = selecting(&forma("a", 2), json!({ "KeepDrift": true }));
    keeping["Resources"][1]["Properties"]["uses"]["$property"] = "value".into();
    assert_eq!(world.refusal(keeping).await.code, ErrorCode::Drifted);
}
