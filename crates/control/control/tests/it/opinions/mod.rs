//! Types whose provider takes part in planning: opinions, private bytes, data sources, dry runs and receipts.

mod accepted;
mod content;
mod export;
mod lookups;
mod planned_outputs;
mod provider;
mod refresh;
mod rereads;
mod reviews;
mod rotations;
mod secrets;
mod shown;
mod submitters;

use crate::Paused;
use crate::world::{World, open_over};
use formwork_control::{
    Control, ControlError, DestroyForma, DestroySelector, HostAccess, MoveResource, OutsideTypes,
    PlannedForma, PluginTypes, Principal, RequestOptions,
};
use formwork_core_model::{Catalog as _, Json, OperationId, PluginHints, ProjectId, Row};
use formwork_forma_model::stack_id;
use formwork_store::{MemOptions, MemStore, Store as _};
use provider::{DATA, GROUP, Provider, THING, TRIED, Types};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

struct Scene {
    control: Arc<Control>,
    admin: Principal,
    project: ProjectId,
    provider: Arc<Provider>,
    store: Arc<MemStore>,
}

/// The resources of the stack `s`, as `{label: properties}`. The first letter of a label gives its type, and `call` is a group.
fn forma(resources: &Json) -> Json {
    let resource = |(label, properties): (&String, &Json)| json!({ "Label": label, "Type": type_of(label), "Stack": "s", "Target": "here", "Properties": properties });
    let schema = json!({
        "Identifier": "id", "Fields": ["name", "value", "zone", "key"], "Hints": {}, "Discoverable": false,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    });
    json!({
        "Stacks": [{ "Label": "s" }],
        "Targets": [{ "Label": "here", "Namespace": "TF", "Config": {} }],
        "Schemas": { THING: schema, GROUP: schema, TRIED: schema, DATA: schema },
        "Resources": resources.as_object().unwrap().iter().map(resource).collect::<Json>(),
    })
}

fn type_of(label: &str) -> &'static str {
    match &label[..1] {
        _ if label == "call" => GROUP,
        "d" => DATA,
        "t" => TRIED,
        _ => THING,
    }
}

fn to(label: &str, property: &str) -> Json {
    let visibility = if property == "token" { "Opaque" } else { "Clear" };
    json!({ "$res": true, "$label": label, "$type": type_of(label), "$stack": "s", "$property": property, "$visibility": visibility })
}

impl Scene {
    async fn with(resources: &Json) -> Self {
        Self::with_hints(resources, PluginHints::default()).await
    }

    async fn with_hints(resources: &Json, hints: PluginHints) -> Self {
        Self::on_host(resources, hints, None).await
    }

    async fn on_host(resources: &Json, hints: PluginHints, host: Option<HostAccess>) -> Self {
        let clock = Arc::new(Paused(tokio::time::Instant::now()));
        let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
        let provider = Arc::new(Provider::default());
        let plugins = PluginTypes {
            catalog: Some(Arc::new(Types)),
            served: vec![(provider.clone(), Types.names())],
            hints: Arc::new(hints),
            ..PluginTypes::default()
        };
        let outside = OutsideTypes { plugins, host, ..OutsideTypes::default() };
        let (control, admin, project) = open_over("things", store.clone(), clock, outside).await;
        let scene = Self { control, admin, project, provider, store };
        assert_eq!(scene.apply(resources).await, None);
        scene.calls();
        scene
    }

    fn request(&self, resources: &Json) -> formwork_control::ApplyForma {
        World::reconciling(formwork_forma_model::wire::from_json(forma(resources), &self.project).unwrap())
    }

    async fn plan(&self, resources: &Json) -> Result<PlannedForma, ControlError> {
        self.control.formae.plan(&self.admin, &self.request(resources)).await
    }

    /// The changes of a plan, as `action label`.
    async fn changes(&self, resources: &Json) -> Vec<String> {
        let changes = self.plan(resources).await.unwrap().changes.into_iter();
        changes
            .filter(|change| change.action != "no-op")
            .map(|change| format!("{} {}", change.action, change.logical_id))
            .collect()
    }

    async fn start(&self, resources: &Json) -> Option<OperationId> {
        self.control.formae.apply(&self.admin, self.request(resources)).await.unwrap().operation
    }

    /// Applies the resources. Returns the failure message, if any.
    async fn apply(&self, resources: &Json) -> Option<String> {
        let operation = self.start(resources).await?;
        self.control.operations.wait(&operation).await.unwrap();
        self.control
            .operations
            .record(&self.admin, &operation)
            .await
            .unwrap()
            .failure
            .map(|failure| failure.message)
    }

    async fn destroy(&self) {
        let request = DestroyForma {
            project_id: None,
            what: DestroySelector::Stack("s".to_owned()),
            simulate: false,
            options: RequestOptions::default(),
        };
        let operation = self.control.formae.destroy(&self.admin, &request).await.unwrap().operation.unwrap();
        self.control.operations.wait(&operation).await.unwrap();
    }

    /// Drains the recorded calls and returns them sorted.
    fn calls(&self) -> Vec<String> {
        let mut calls = std::mem::take(&mut self.provider.cloud().calls);
        calls.sort();
        calls
    }

    /// Drains the recorded calls and returns the writes among them, in order.
    fn writes(&self) -> Vec<String> {
        let calls = std::mem::take(&mut self.provider.cloud().calls).into_iter();
        calls
            .filter(|call| ["create", "update", "delete"].iter().any(|verb| call.starts_with(verb)))
            .collect()
    }

    fn object(&self, name: &str) -> Json {
        self.provider.cloud().objects.values().find(|object| object["name"] == name).unwrap().clone()
    }

    async fn rows(&self) -> Vec<Row> {
        self.store.reader().rows(&stack_id(&self.project, "s")).await.unwrap()
    }

    async fn slots(&self) -> usize {
        let mut count = 0;
        for row in self.rows().await {
            count += self.store.reader().row_slots(&row.id).await.unwrap().len();
        }
        count
    }
}

#[tokio::test(start_paused = true)]
async fn an_unchanged_plan_takes_one_read_and_one_question_for_each_resource() {
    let chain =
        json!({ "a": { "name": "a" }, "b": { "value": to("a", "id") }, "c": { "value": to("b", "id") } });
    let scene = Scene::with(&chain).await;
    let planned = scene.plan(&chain).await.unwrap();
    assert!(planned.plan.is_no_op());
    assert_eq!(scene.calls(), ["plan a", "plan b", "plan c", "read a", "read b", "read c"]);
    assert_eq!(
        planned.plan.types[&formwork_core_model::TypeName::from(THING)].provider_version.as_deref(),
        Some("example/tf 1.0.0")
    );
    assert!(scene.provider.cloud().receipts.is_empty());
}

#[tokio::test(start_paused = true)]
async fn the_provider_decides_between_nothing_an_update_and_a_replacement() {
    let thing = |name, value, zone| json!({ "a": { "name": name, "value": value, "zone": zone } });
    let scene = Scene::with(&thing("a", "1", "north")).await;
    for (declared, writes) in [
        (thing("A", "1", "north"), vec![]),
        (thing("A", "2", "north"), vec!["update a"]),
        (thing("A", "2", "south"), vec!["delete a", "create a"]),
    ] {
        assert_eq!(scene.apply(&declared).await, None);
        assert_eq!(scene.writes(), writes);
        assert!(scene.plan(&declared).await.unwrap().plan.is_no_op());
        assert_eq!(scene.slots().await, 1);
    }
    scene.destroy().await;
    assert_eq!((scene.slots().await, scene.provider.cloud().objects.len()), (0, 0));
}

#[tokio::test(start_paused = true)]
async fn an_update_reaches_only_those_that_refer_to_what_it_changes() {
    let declared = |value| {
        json!({
            "a": { "value": value },
            "by-id": { "zone": to("a", "id") },
            "by-null": { "zone": to("a", "unset") },
            "by-value": { "zone": to("a", "value") },
            "by-version": { "name": "follower", "key": to("a", "version") },
        })
    };
    let scene = Scene::with(&declared("1")).await;
    assert_eq!(scene.changes(&declared("2")).await, ["update a", "replace by-value", "update by-version"]);
    assert_eq!(scene.apply(&declared("2")).await, None);
    assert_eq!(scene.object("follower")["key"], 2);
    assert_eq!(scene.changes(&declared("2")).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_an_unchanged_argument_outlives_its_source() {
    let declared = |zone| {
        json!({
            "a": { "name": "parent", "value": "named", "zone": zone },
            "by-name": { "zone": to("a", "name") },
            "by-value": { "zone": to("a", "value") },
        })
    };
    let scene = Scene::with(&declared("north")).await;
    assert_eq!(scene.apply(&declared("south")).await, None);
    assert_eq!(scene.writes(), ["delete a", "create a"]);

    scene.provider.cloud().objects.retain(|_, object| object["name"] != "parent");
    assert_eq!(scene.changes(&declared("south")).await, ["create a"]);

    let copying = |label: &str, name: &str| json!({ label: { "name": name, "value": "copied" }, "copy": { "zone": to(label, "value") } });
    let scene = Scene::with(&copying("a", "first")).await;
    assert_eq!(scene.changes(&copying("b", "second")).await, ["create b", "delete a"]);
}

#[tokio::test(start_paused = true)]
async fn an_approved_update_never_becomes_a_replacement() {
    let scene = Scene::with(&json!({ "a": { "value": "1" } })).await;
    scene.provider.cloud().changes_its_mind = true;
    let failure = scene.apply(&json!({ "a": { "value": "2" } })).await.unwrap();
    assert!(failure.contains("now wants to replace it"), "{failure}");
    assert_eq!(scene.writes(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn drift_that_the_declaration_has_absorbed_does_not_stop_a_replacement() {
    let scene = Scene::with(&json!({ "a": { "value": "1", "zone": "north" } })).await;
    scene.provider.cloud().objects.values_mut().for_each(|object| object["value"] = json!("2"));
    let drifted = async |value| {
        scene.plan(&json!({ "a": { "value": value, "zone": "south" } })).await.unwrap().drift.len()
    };
    assert_eq!((drifted("1").await, drifted("2").await), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn private_bytes_survive_failures_and_moves() {
    let scene = Scene::with(&json!({ "a": { "value": "1" } })).await;
    let failing = json!({ "a": { "value": "fails" }, "b": { "value": "fails" } });
    assert!(scene.apply(&failing).await.is_some());
    scene.calls();

    let request = MoveResource {
        project_id: None,
        source: "s/a".to_owned(),
        destination: "moved".to_owned(),
        simulate: false,
        options: RequestOptions::default(),
    };
    let moving = scene.control.state.move_resource(&scene.admin, &request).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&moving).await.unwrap();

    let mut request = scene.request(&json!({ "moved": { "value": "2" }, "b": { "value": "2" } }));
    request.options.force = true;
    let operation = scene.control.formae.apply(&scene.admin, request).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    let mut writes = scene.writes();
    writes.sort();
    assert_eq!(writes, ["create b", "delete b", "update moved"]);
    assert_eq!((scene.slots().await, scene.provider.cloud().objects.len()), (2, 2));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_deletes_new_and_tainted_objects_with_their_private_bytes() {
    let scene = Scene::with(&json!({ "a": {} })).await;
    let mut request =
        scene.request(&json!({ "a": {}, "b": {}, "c": { "value": "fails", "key": to("b", "id") } }));
    request.on_failure = formwork_core_model::OnFailure::RollBack;
    let operation = scene.control.formae.apply(&scene.admin, request).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    assert_eq!(scene.writes(), ["create b", "create c", "delete c", "delete b"]);
    assert_eq!((scene.slots().await, scene.provider.cloud().objects.len()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn a_create_first_replacement_keeps_the_private_bytes_of_both_objects() {
    let scene = Scene::with(&json!({ "a": { "zone": "north" } })).await;
    let mut declared = forma(&json!({ "a": { "zone": "south" } }));
    declared["Resources"][0]["ReplaceOrder"] = json!("createFirst");
    let request =
        World::reconciling(formwork_forma_model::wire::from_json(declared, &scene.project).unwrap());
    let operation = scene.control.formae.apply(&scene.admin, request).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    assert_eq!(scene.writes(), ["create a", "delete a"]);
    assert_eq!((scene.slots().await, scene.provider.cloud().objects.len()), (1, 1));
}

#[tokio::test(start_paused = true)]
async fn secret_outputs_are_opened_for_the_question_and_shown_nowhere() {
    let declared = |value, key| json!({ "a": { "value": value }, "d": { "name": "x" }, "user": { "name": "user", "zone": to("a", "token"), "key": key } });
    let scene = Scene::with(&declared("1", json!("plain"))).await;
    let changed = declared("2", to("d", "token"));
    let planned = scene.plan(&changed).await.unwrap();
    assert_eq!(scene.changes(&changed).await, ["update a", "update user"]);
    assert_eq!(scene.apply(&changed).await, None);
    assert_eq!(
        [&scene.object("user")["zone"], &scene.object("user")["key"]],
        ["generated-token-1", "secret-of-the-place"]
    );
    assert_eq!(scene.changes(&changed).await, [""; 0]);
    let shown = format!("{planned:?} {:?}", scene.rows().await);
    assert!(!shown.contains("generated-token") && !shown.contains("secret-of-the-place"), "{shown}");
}

#[tokio::test(start_paused = true)]
async fn a_data_source_is_read_while_planning_unless_its_inputs_are_unknown() {
    let declared = json!({
        "a": { "name": "a", "value": to("d-early", "region") },
        "b": { "name": "b", "value": to("d-late", "name") },
        "d-early": { "name": "x" },
        "d-late": { "name": to("a", "id") },
    });
    let scene = Scene::with(&declared).await;
    assert_eq!(scene.object("b")["value"], scene.object("a")["id"]);
    assert!(scene.plan(&declared).await.unwrap().plan.is_no_op());

    scene.provider.cloud().region = "north".to_owned();
    assert_eq!(scene.apply(&declared).await, None);
    assert_eq!((scene.writes(), &scene.object("a")["value"]), (vec!["update a".to_owned()], &json!("north")));
    scene.destroy().await;
    assert_eq!(
        (scene.writes(), scene.slots().await),
        (vec!["delete b".to_owned(), "delete a".to_owned()], 0)
    );
}

#[tokio::test(start_paused = true)]
async fn a_problem_that_several_resources_share_fails_the_plan_once() {
    let scene = Scene::with(&json!({ "a": { "value": "1" } })).await;
    let error =
        scene.plan(&json!({ "a": { "value": "invalid" }, "b": { "value": "invalid" } })).await.unwrap_err();
    let shown = format!("{error:?}");
    assert!(
        shown.contains("`a.value`: it is not allowed") && shown.contains("the same holds for `b`"),
        "{shown}"
    );
    assert!(!shown.contains("`b.value`"), "{shown}");
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_checks_only_changes_and_can_ask_for_a_replacement() {
    let tried = |value, zone| json!({ "t": { "value": value, "zone": zone } });
    let scene = Scene::with(&tried("1", "north")).await;
    assert_eq!(scene.changes(&tried("1", "north")).await, [""; 0]);
    assert_eq!(scene.calls(), ["read t"]);
    assert_eq!(scene.changes(&tried("2", "north")).await, ["update t"]);
    assert_eq!(scene.changes(&tried("1", "south")).await, ["replace t"]);

    let mut missing = tried("in a missing namespace", "north");
    assert!(scene.plan(&missing).await.is_err());
    missing["namespace"] = json!({});
    assert_eq!(scene.changes(&missing).await.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_token_is_repeated_only_under_its_scope() {
    let scene = Scene::with(&json!({ "a": {} })).await;
    let lost = json!({ "a": {}, "b": { "value": "lost" } });
    assert!(scene.apply(&lost).await.is_some());
    scene.calls();
    assert!(scene.apply(&lost).await.is_some());
    assert!(scene.writes().contains(&"create b".to_owned()));

    scene.provider.cloud().scope = "another machine".to_owned();
    let failure = scene.apply(&lost).await.unwrap();
    assert!(failure.contains("another data directory"), "{failure}");
    assert_eq!(scene.writes(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn a_slow_call_shows_its_status_once_and_is_stopped_by_a_forced_cancel() {
    let scene = Scene::with(&json!({ "a": {} })).await;
    let operation = scene.start(&json!({ "a": {}, "b": { "value": "slow" } })).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    scene.control.operations.cancel(&scene.admin, &operation, true).await.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();
    tokio::time::sleep(Duration::from_secs(1)).await;

    let events =
        format!("{:?}", scene.control.operations.progress(&scene.admin, &operation, 0, 100).await.unwrap().1);
    assert_eq!(events.matches("0 of 2 replicas are ready").count(), 1, "{events}");
    assert!(scene.calls().contains(&"cancel ".to_owned()));
    assert_eq!(scene.provider.cloud().receipts.len(), 1, "the receipt stays while the outcome is unknown");
}

#[tokio::test(start_paused = true)]
async fn an_undeclared_change_is_drift_if_the_provider_would_undo_it() {
    let declared = json!({ "a": { "name": "a" }, "b": { "name": "b" } });
    let scene = Scene::with(&declared).await;
    for object in scene.provider.cloud().objects.values_mut() {
        let changed = if object["name"] == "a" { "value" } else { "version" };
        object[changed] = json!(7);
    }
    let report = scene.control.drift_reports.stack(&scene.admin, None, "s").await.unwrap();
    let [drift] = &report.resources[..] else { panic!("{report:?}") };
    assert!(drift.logical_id == "a" && report.has_drifted(), "{drift:?}");
    let request = formwork_control::Synchronize::default();
    assert_eq!(scene.control.sync.synchronize(&scene.admin, &request).await.unwrap().changed, 1);
    for mode in [formwork_core_model::Mode::Reconcile, formwork_core_model::Mode::Patch] {
        let request = formwork_control::ApplyForma { mode, ..scene.request(&declared) };
        let refused = scene.control.formae.apply(&scene.admin, request).await.unwrap_err();
        assert_eq!(
            refused.diagnostics[0].message,
            "`a.value` was changed since it was last applied: nothing → 7"
        );
    }
    assert_eq!(scene.apply(&json!({ "a": { "name": "a", "value": 7 }, "b": { "name": "b" } })).await, None);
    assert_eq!(scene.writes(), [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn drift_is_found_while_a_target_gets_another_label_or_address() {
    let declared = json!({ "a": { "name": "a", "value": "1" } });
    let scene = Scene::with(&declared).await;
    scene.provider.cloud().objects.values_mut().for_each(|object| object["value"] = json!("2"));
    let mut relabelled = forma(&declared);
    let mut respelled = forma(&declared);
    relabelled["Targets"][0]["Label"] = json!("there");
    relabelled["Resources"][0]["Target"] = json!("there");
    respelled["Targets"][0]["Config"] = json!({ "Host": "another name" });
    for edited in [relabelled, respelled] {
        let request =
            World::reconciling(formwork_forma_model::wire::from_json(edited, &scene.project).unwrap());
        let refused = scene.control.formae.apply(&scene.admin, request).await.unwrap_err();
        assert_eq!(refused.code, formwork_core_model::ErrorCode::Drifted, "{refused:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_retained_object_is_not_replaced_by_a_namesake_elsewhere() {
    let in_zone = |label: &str, zone: &str| json!({ label: { "name": "x", "value": "named", "zone": zone } });
    let scene = Scene::with(&in_zone("a", "one")).await;
    let mut retained = forma(&in_zone("a", "one"));
    retained["Resources"][0]["Retain"] = json!(true);
    let request =
        World::reconciling(formwork_forma_model::wire::from_json(retained, &scene.project).unwrap());
    let operation = scene.control.formae.apply(&scene.admin, request).await.unwrap().operation.unwrap();
    scene.control.operations.wait(&operation).await.unwrap();

    assert_eq!(scene.apply(&in_zone("b", "two")).await, None);
    assert_eq!(scene.writes(), ["create b"]);
}

#[tokio::test(start_paused = true)]
async fn a_whole_number_variable_does_not_block_a_replacement() {
    let scene = Scene::with(&json!({ "b": {} })).await;
    for zone in ["zone-3.0", "zone-3"] {
        scene.calls();
        let mut declared = forma(&json!({ "a": { "zone": zone } }));
        declared["Properties"] = json!({ "n": { "Flag": "n", "Type": "Float", "Value": 3 } });
        let declared = formwork_forma_model::wire::from_json(declared, &scene.project).unwrap();
        let applied = scene.control.formae.apply(&scene.admin, World::reconciling(declared)).await.unwrap();
        scene.control.operations.wait(&applied.operation.unwrap()).await.unwrap();
    }
    assert_eq!(scene.writes(), ["delete a", "create a"]);
}
