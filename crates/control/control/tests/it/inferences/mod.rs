//! An inference about ids, names and places neither skips work nor overrules the source.

mod addresses;
mod provider;

use crate::Paused;
use crate::world::{Cloud, World, open};
use formwork_control::PluginTypes;
use formwork_core_model::{Catalog as _, Json, PluginHints};
use formwork_scripted_plugin::ScriptedPlugin;
use formwork_store::{MemOptions, MemStore};
use provider::{Directory, FIELDS, MEMBERS, Types};
use serde_json::json;
use std::sync::Arc;

struct Scene {
    world: World,
    directory: Arc<Directory>,
}

impl Scene {
    async fn new() -> Self {
        Self::with(PluginHints::default()).await
    }

    async fn with(hints: PluginHints) -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let directory = Arc::new(Directory::default());
        let plugins = PluginTypes {
            catalog: Some(Arc::new(Types)),
            hints: Arc::new(hints),
            served: vec![(directory.clone(), Types.names())],
            ..PluginTypes::default()
        };
        let (control, admin, project) = open("groups", store, clock, plugins).await;
        Self {
            world: World { control, admin, project, provider: ScriptedPlugin::new("MEM", Cloud::default()) },
            directory,
        }
    }

    /// Applies a forma, and returns its writing calls.
    async fn apply(&self, forma: Json) -> Vec<String> {
        let earlier = self.directory.state().calls.len();
        self.world.apply(forma).await.unwrap();
        self.directory.state().calls[earlier..].to_vec()
    }

    async fn refusal(&self, forma: Json) -> String {
        format!("{:?}", self.world.apply(forma).await.unwrap_err())
    }

    fn members(&self) -> Vec<String> {
        self.directory.state().members.iter().filter(|entry| !entry.ends_with("/anchor")).cloned().collect()
    }
}

/// A stack at a target with the same label. `resources` has the properties by label; one more keeps it from being empty.
fn site(stack: &str, config: &Json, resources: &Json) -> Json {
    let anchor = json!({ "group": stack, "members": ["anchor"] });
    let all = resources.as_object().unwrap().iter().map(|(label, properties)| (&**label, properties));
    let resources = all.chain([("anchor", &anchor)]).map(|(label, properties)| {
        json!({ "Label": label, "Type": MEMBERS, "Stack": stack, "Target": stack, "Properties": properties })
    });
    json!({
        "Stacks": [{ "Label": stack }],
        "Targets": [{ "Label": stack, "Namespace": "DIR", "Config": config }],
        "Schemas": { MEMBERS: {
            "Identifier": "id", "Fields": FIELDS, "Hints": {}, "Discoverable": false, "Extractable": true,
            "Portable": false, "Parent": "", "ParentMappings": [],
        } },
        "Resources": resources.collect::<Json>(),
    })
}

fn shop(resources: &Json) -> Json {
    site("shop", &json!({ "address": "one" }), resources)
}

fn admins() -> Json {
    json!({ "admins": { "group": "admins", "members": ["a"] } })
}

fn reference(label: &str, property: &str) -> Json {
    json!({ "$res": true, "$label": label, "$type": MEMBERS, "$stack": "shop", "$property": property })
}

#[tokio::test(start_paused = true)]
async fn different_addresses_in_settings_or_variables_are_different_places() {
    for is_variable in [false, true] {
        let scene = Scene::new().await;
        for (stack, resources) in [("dev", admins()), ("prod", admins()), ("prod", json!({}))] {
            scene.directory.state().variable = is_variable.then_some(stack);
            let config = if is_variable { json!({}) } else { json!({ "address": stack }) };
            scene.apply(site(stack, &config, &resources)).await;
        }
        assert_eq!(scene.members(), ["dev/admins/a"]);
    }
}

#[tokio::test(start_paused = true)]
async fn an_equal_address_is_one_place_whatever_the_login_is() {
    let scene = Scene::new().await;
    scene.apply(shop(&admins())).await;
    let refusal = scene.refusal(site("dev", &json!({ "address": "one", "user": "other" }), &admins())).await;
    assert!(refusal.contains("would overwrite") && refusal.contains("distinct = true"), "{refusal}");
}

#[tokio::test(start_paused = true)]
async fn a_global_object_that_two_regions_own_is_deleted_only_with_the_last() {
    let mut hints = PluginHints::default();
    hints.set_global("DIR::Group", true);
    let scene = Scene::with(hints).await;
    let in_regions = |stack: &str, regions: &[&str]| {
        let admins = regions.iter().map(|region| (*region, admins()["admins"].clone())).collect();
        let mut forma = site(stack, &json!({ "address": "one" }), &admins);
        for (at, region) in regions.iter().enumerate() {
            let target = json!({ "Label": region, "Namespace": "DIR", "Config": { "address": "one", "region": region } });
            forma["Targets"].as_array_mut().unwrap().push(target);
            forma["Resources"][at]["Target"] = json!(region);
        }
        forma
    };
    scene.apply(in_regions("shop", &["east", "west"])).await;
    assert!(scene.refusal(in_regions("other", &["north"])).await.contains("would overwrite"));

    assert_eq!(scene.apply(in_regions("shop", &["east"])).await, [""; 0]);
    assert_eq!(scene.members(), ["one/admins/a"]);
    assert_eq!(scene.apply(in_regions("shop", &[])).await, ["delete admins"]);
}

#[tokio::test(start_paused = true)]
async fn a_move_stops_if_another_address_has_the_object_too() {
    let scene = Scene::new().await;
    scene.apply(shop(&admins())).await;
    let moved = |address: &str| {
        let mut forma = shop(&admins());
        let target = json!({ "Label": "new", "Namespace": "DIR", "Config": { "address": address } });
        forma["Targets"].as_array_mut().unwrap().push(target);
        forma["Resources"][0]["Target"] = json!("new");
        forma
    };
    let refusal = scene.refusal(moved("one.example")).await;
    assert!(refusal.contains("exists there"), "{refusal}");
    scene.apply(moved("two")).await;
    assert_eq!(scene.members(), ["two/admins/a"]);
}

#[tokio::test(start_paused = true)]
async fn places_in_the_source_settle_a_doubt_unless_a_safeguard_is_at_stake() {
    let scene = Scene::new().await;
    let unplaced = |stack: &str, resources: &Json| site(stack, &json!({ "profile": stack }), resources);
    let placed = |stack: &str, resources: &Json| {
        let mut forma = unplaced(stack, resources);
        forma["Targets"][0]["Place"] = json!(stack);
        forma
    };
    let mut protected = placed("prod", &admins());
    protected["Resources"][0]["Protect"] = json!(true);
    scene.apply(protected).await;
    scene.apply(unplaced("dev", &admins())).await;
    assert!(scene.refusal(placed("dev", &json!({}))).await.contains("Cannot tell"));
    scene.apply(placed("prod", &admins())).await;
    assert!(scene.refusal(unplaced("dev", &json!({}))).await.contains("different values of `place`"));
    scene.apply(placed("dev", &json!({}))).await;
    assert_eq!(scene.members(), ["prod/admins/a"]);
}

#[tokio::test(start_paused = true)]
async fn a_part_is_deleted_and_a_repetition_is_forgotten() {
    let scene = Scene::new().await;
    let part = |member: &str| json!({ "group": "g", "members": [member] });
    scene.apply(shop(&json!({ "a": part("a"), "again": part("a"), "b": part("b") }))).await;
    assert_eq!(scene.apply(shop(&json!({ "a": part("a") }))).await, ["delete g"]);
    assert_eq!(scene.members(), ["one/g/a"]);
}

#[tokio::test(start_paused = true)]
async fn a_possible_part_is_refused_until_the_source_decides() {
    let scene = Scene::new().await;
    let empty = json!({ "group": "g", "members": [] });
    scene.apply(shop(&json!({ "a": empty, "b": { "group": "g", "members": ["b"] } }))).await;
    let mut without = shop(&json!({ "a": empty }));
    let refusal = scene.refusal(without.clone()).await;
    assert!(refusal.contains("different parts") && refusal.contains("distinct = true"), "{refusal}");
    without["Resources"][0]["Distinct"] = json!(true);
    assert_eq!(scene.apply(without).await, ["delete g"]);
}

#[tokio::test(start_paused = true)]
async fn a_dependent_is_deleted_before_the_update_that_would_put_it_out_of_reach() {
    let scene = Scene::new().await;
    let parent = |note: &str| json!({ "group": "parent", "members": [], "note": note });
    let child = json!({ "group": reference("parent", "note"), "members": [] });
    scene.apply(shop(&json!({ "parent": parent("x"), "child": child }))).await;
    let renamed = scene.apply(shop(&json!({ "parent": parent("y"), "child": child }))).await;
    assert_eq!(renamed, ["delete x", "update parent", "create y"]);
    assert_eq!(scene.apply(shop(&json!({ "parent": parent("z") }))).await, ["delete y", "update parent"]);
}

#[tokio::test(start_paused = true)]
async fn only_a_named_delete_runs_before_a_create() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    let seated = |label: &str| shop(&json!({ label: { "group": label, "members": ["m"], "seat": "1" } }));
    scene.apply(seated("old")).await;
    let failed = control.formae.apply(admin, scene.world.request(seated("new"))).await.unwrap();
    control.operations.wait(&failed.operation.unwrap()).await.unwrap();
    assert_eq!(scene.members(), ["one/old/m"]);
    let first = |label: &str| {
        let mut forma = seated("new");
        forma["Selection"] = json!({ "DeleteFirst": [label] });
        forma
    };
    assert!(scene.refusal(first("anchor")).await.contains("among the removed resources"));
    assert_eq!(scene.apply(first("old")).await, ["delete old", "create new"]);
}

#[tokio::test(start_paused = true)]
async fn a_relabelled_resource_is_moved_if_the_match_is_unique() {
    let scene = Scene::new().await;
    let pair = |outer: &str, inner: &str| {
        shop(
            &json!({ outer: { "members": [], "note": "n" }, inner: { "members": ["m"], "note": reference(outer, "note") } }),
        )
    };
    scene.apply(pair("a", "b")).await;
    assert_eq!(scene.apply(pair("c", "d")).await, [""; 0]);
    let twins =
        |one: &str, other: &str| shop(&json!({ one: { "members": ["t"] }, other: { "members": ["t"] } }));
    scene.apply(twins("e", "f")).await;
    assert!(scene.refusal(twins("g", "h")).await.contains("several resources are alike"));
}

#[tokio::test(start_paused = true)]
async fn a_session_name_is_no_change_but_a_role_is() {
    let scene = Scene::new().await;
    let World { control, admin, .. } = &scene.world;
    let assuming = |role: &str, session: &str| {
        let mut forma = site(
            "shop",
            &json!({ "address": "one", "assume_role": [{ "role": role, "session_name": session }] }),
            &admins(),
        );
        forma["Targets"][0]["ConfigSchema"] = json!({ "Hints": { "assume_role": { "CreateOnly": false } } });
        forma
    };
    scene.apply(assuming("deploy", "first")).await;
    for (role, is_change) in [("deploy", false), ("admin", true)] {
        let planned =
            control.formae.plan(admin, &scene.world.request(assuming(role, "second"))).await.unwrap();
        assert_eq!(planned.plan.steps.iter().any(|step| step.action.has_effect()), is_change);
    }
}

#[tokio::test(start_paused = true)]
async fn one_stale_read_after_a_delete_does_not_fail_the_apply() {
    let scene = Scene::new().await;
    scene.apply(shop(&admins())).await;
    scene.directory.state().stale_reads = 1;
    assert_eq!(scene.apply(shop(&json!({}))).await, ["delete admins"]);
    assert_eq!(scene.directory.state().stale_reads, 0);
}

#[tokio::test(start_paused = true)]
async fn a_text_that_may_be_unreadable_proves_no_part() {
    let scene = Scene::new().await;
    let noted = |note: &str| json!({ "group": "g", "members": ["m"], "note": note });
    scene.apply(shop(&json!({ "a": noted("x"), "b": noted("y") }))).await;
    assert!(scene.refusal(shop(&json!({ "a": noted("x") }))).await.contains("Cannot tell"));
    assert_eq!(scene.members(), ["one/g/m"]);
}

#[tokio::test(start_paused = true)]
async fn a_distinct_resource_does_not_lose_its_object_to_an_equal_one() {
    let scene = Scene::new().await;
    let member = json!({ "group": "g", "members": ["m"] });
    scene.apply(shop(&json!({ "a": member, "b": member }))).await;
    let mut without = shop(&json!({ "a": member }));
    without["Resources"][0]["Distinct"] = json!(true);
    scene.apply(without).await;
    assert_eq!(scene.members(), ["one/g/m"]);
}

#[tokio::test(start_paused = true)]
async fn a_relabelled_map_of_secrets_equals_a_secret_map() {
    let scene = Scene::new().await;
    let secret = |value: Json| json!({ "$value": value, "$visibility": "Opaque", "$strategy": "Update" });
    scene
        .apply(shop(&json!({ "a": { "members": ["m"], "note": { "key": secret(json!("hidden")) } } })))
        .await;
    let before = scene.members();
    scene
        .apply(shop(&json!({ "b": { "members": ["m"], "note": secret(json!({ "key": "hidden" })) } })))
        .await;
    assert_eq!(scene.members(), before);
}
