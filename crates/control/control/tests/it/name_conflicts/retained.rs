//! A create has the name of an object that its plan retains (INV-37).

use super::provider::{PLAIN, PRIVATE};
use super::{File, Scene, refusal, site};
use crate::world::World;
use formwork_core_model::Json;
use serde_json::json;

const KEPT: File<'static> = (PLAIN, "a", "y", "kept");

fn dev(files: &[File<'_>]) -> Json {
    site("dev", "two", files)
}

/// The stack, with `retain` on its first resource.
fn retaining(files: &[File<'_>]) -> Json {
    let mut forma = dev(files);
    forma["Resources"][0]["Retain"] = json!(true);
    forma
}

#[tokio::test(start_paused = true)]
async fn no_create_without_a_safeguard_takes_a_retained_object() {
    let scene = Scene::new().await;
    let edits: [&[File<'_>]; 5] = [
        &[(PLAIN, "b", "y", "new")],
        &[(PLAIN, "b", "y", "kept")],
        &[(PLAIN, "a", "y", "new")],
        &[(PRIVATE, "a", "y", "new")],
        &[(PLAIN, "a", "z", "kept"), (PLAIN, "b", "y", "new")],
    ];
    scene.world.apply(retaining(&[KEPT])).await.unwrap();
    for files in edits {
        let refused = refusal(scene.world.apply(dev(files)).await);
        assert!(refused.contains("retained object of `a`") && refused.contains("lift `retain`"), "{refused}");
    }
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/y": "kept" }));

    scene.world.apply(dev(&[KEPT])).await.unwrap();
    // A flag that is only declared counts too.
    refusal(scene.world.apply(retaining(edits[4])).await);
    scene.world.apply(dev(edits[2])).await.unwrap();
    assert_eq!(scene.values(), json!({ "one/x": "live", "two/y": "new" }));
}

#[tokio::test(start_paused = true)]
async fn a_name_that_only_the_run_knows_takes_no_retained_object() {
    let scene = Scene::new().await;
    scene.world.apply(retaining(&[KEPT])).await.unwrap();
    let mut edit = dev(&[(PLAIN, "pointer", "p", "y"), (PLAIN, "b", "", "new")]);
    edit["Resources"][1]["Properties"]["name"] =
        json!({ "$res": true, "$label": "pointer", "$type": PLAIN, "$stack": "dev", "$property": "copy" });
    let failure = scene.failure(&scene.start(edit).await).await;
    assert!(failure.contains("would overwrite the retained object of `a`"), "{failure}");
    assert_eq!(scene.values()["two/y"], "kept");
}

#[tokio::test(start_paused = true)]
async fn a_resource_that_stays_retained_may_change_its_object_after_a_warning() {
    let scene = Scene::new().await;
    let world = &scene.world;
    world.apply(retaining(&[KEPT])).await.unwrap();
    let edit = retaining(&[(PLAIN, "a", "y", "new")]);
    let planned = world.control.formae.plan(&world.admin, &world.request(edit.clone())).await.unwrap();
    assert!(planned.warnings[0].message.ends_with("and may overwrite it"), "{:?}", planned.warnings);
    world.apply(edit).await.unwrap();
    assert_eq!(scene.values()["two/y"], "new");
}

#[tokio::test(start_paused = true)]
async fn a_retained_object_that_is_gone_frees_its_name() {
    let scene = Scene::new().await;
    scene.world.apply(retaining(&[KEPT])).await.unwrap();
    scene.disk.files().values.remove("two/y");
    let World { control, admin, .. } = &scene.world;
    let mut request = scene.world.request(dev(&[(PLAIN, "b", "y", "new")]));
    request.options.force = true;
    let operation = control.formae.apply(admin, request).await.unwrap().operation.unwrap();
    scene.world.succeeds(&operation).await;
    assert_eq!(scene.values()["two/y"], "new");
}
