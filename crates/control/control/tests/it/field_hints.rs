//! `writeOnly` and `hasProviderDefault` in the type of an installed plugin.

use crate::Paused;
use crate::world::{Cloud, World, open};
use formwork_control::{ApplyForma, ControlError, PluginTypes, PolicyTimers};
use formwork_core_model::{
    Catalog, ErrorCode, FieldHint, Json, Kind, Mode, NestedHints, OnFailure, PropertySchema, Schema,
    TypeCapabilities, TypeName, TypeRules,
};
use formwork_engine::Clock;
use formwork_plugin::Operation;
use formwork_scripted_plugin::{How, ScriptedPlugin};
use formwork_store::{MemOptions, MemStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

const BOX: &str = "MEM::Store::Box";
/// A type with the same properties.
const READER: &str = "MEM::Store::Reader";

struct BoxType(Arc<Schema>, TypeCapabilities);

impl BoxType {
    fn new() -> Self {
        let plain = FieldHint::default;
        let first = || FieldHint { write_only: true, create_only: true, ..plain() };
        let mut admin = NestedHints::default();
        admin.insert(["password"], first());
        let properties = [
            ("name", FieldHint { create_only: true, ..plain() }, NestedHints::default()),
            ("entries", FieldHint { write_only: true, ..plain() }, NestedHints::default()),
            ("first", first(), NestedHints::default()),
            ("admin", FieldHint { create_only: true, ..plain() }, admin),
            ("readers", plain(), NestedHints::default()),
            ("token", FieldHint { opaque: true, ..plain() }, NestedHints::default()),
            ("tags", plain(), NestedHints::default()),
            ("zone", FieldHint { has_provider_default: true, ..plain() }, NestedHints::default()),
        ];
        let properties = properties.into_iter().map(|(name, hint, within)| {
            let within = Some(Box::new(within));
            (name.into(), PropertySchema { hint, within, ..PropertySchema::new(Kind::Any, "") })
        });
        let limit = PropertySchema { within: Some(Box::default()), ..PropertySchema::new(Kind::Any, "") };
        let properties = properties.chain([("limit".into(), limit.default(-1))]);
        let schema = Schema { type_name: BOX.into(), doc: "".into(), properties: properties.collect() };
        Self(Arc::new(schema), TypeCapabilities::of_plugin())
    }
}

impl TypeRules for BoxType {
    fn schema(&self) -> &Arc<Schema> {
        &self.0
    }

    fn capabilities(&self) -> &TypeCapabilities {
        &self.1
    }

    fn target_namespace(&self) -> Option<&str> {
        Some("MEM")
    }
}

impl Catalog for BoxType {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let schema = Schema { type_name: name.clone(), ..Schema::clone(&self.0) };
        let rules: Arc<dyn TypeRules> = Arc::new(Self(Arc::new(schema), self.1.clone()));
        self.names().contains(name).then_some(rules)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![BOX.into(), READER.into()]
    }
}

pub(crate) async fn world() -> World {
    let clock = Arc::new(Paused(tokio::time::Instant::now()));
    let store = Arc::new(MemStore::new(MemOptions { clock: clock.clone(), ..MemOptions::default() }));
    world_over(store, clock).await
}

pub(crate) async fn world_over(store: Arc<MemStore>, clock: Arc<dyn Clock>) -> World {
    let provider = ScriptedPlugin::new("MEM", Cloud { id_property: Some("name"), ..Cloud::default() });
    let plugins = PluginTypes {
        catalog: Some(Arc::new(BoxType::new())),
        served: vec![(provider.clone(), BoxType::new().names())],
        ..PluginTypes::default()
    };
    let (control, admin, project) = open("boxes", store, clock, plugins).await;
    World { control, admin, project, provider }
}

/// A forma with one box.
pub(crate) fn forma(mut properties: Json) -> Json {
    properties["name"] = "box".into();
    let schema = json!({
        "Identifier": "name", "Fields": BoxType::new().0.names().collect::<Vec<_>>(), "Hints": {}, "Discoverable": true,
        "Extractable": true, "Portable": false, "Parent": "", "ParentMappings": [],
    });
    json!({
        "Stacks": [{ "Label": "site" }],
        "Targets": [{ "Label": "here", "Namespace": "MEM", "Config": {} }],
        "Schemas": { BOX: schema, READER: schema },
        "Resources": [{ "Label": "box", "Type": BOX, "Stack": "site", "Target": "here", "Properties": properties }],
    })
}

fn forcing(mut forma: Json) -> Json {
    forma["Selection"] = json!({ "Force": ["box"] });
    forma
}

pub(crate) fn set(world: &World, name: &str, value: Json) {
    world.cloud().objects.values_mut().next().unwrap()[name] = value;
}

pub(crate) fn live(world: &World) -> Json {
    world.cloud().objects.values().next().unwrap().clone()
}

/// The paths that the last update's patch removed.
fn removed(world: &World) -> Json {
    let received = world.provider.received();
    let update = received.iter().rfind(|call| call.operation == Operation::Update).unwrap();
    let operations = update.patch.as_array().unwrap().iter();
    operations
        .filter(|operation| operation["op"] == "remove")
        .map(|operation| operation["path"].clone())
        .collect()
}

pub(crate) async fn patch(world: &World, properties: Json) -> Result<(), ControlError> {
    let request = ApplyForma { mode: Mode::Patch, ..world.request(forma(properties)) };
    if let Some(operation) = world.control.formae.apply(&world.admin, request).await?.operation {
        world.succeeds(&operation).await;
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn a_reconcile_removes_write_only_entries_and_a_patch_keeps_them() {
    let world = world().await;
    world
        .apply(forma(json!({ "entries": { "kept": "first-value", "revoked": "second-value" } })))
        .await
        .unwrap();
    patch(&world, json!({ "entries": { "added": "third-value" } })).await.unwrap();
    assert_eq!(live(&world)["entries"]["revoked"], "second-value");

    set(&world, "entries", json!({}));
    world
        .apply(forma(json!({ "entries": { "kept": "first-value", "added": "third-value" } })))
        .await
        .unwrap();
    assert_eq!(removed(&world), json!(["/entries/revoked"]));
    world.cloud().objects.insert("box".into(), json!({ "name": "box" }));
    world.apply(forma(json!({}))).await.unwrap();
    assert_eq!(removed(&world), json!(["/entries"]));
}

#[tokio::test(start_paused = true)]
async fn only_a_declared_change_of_a_first_password_replaces() {
    let declared =
        || json!({ "first": "the-password", "admin": { "user": "ada", "password": "her-password" } });
    let left_out = || json!({ "admin": { "user": "ada" } });
    for imported in [declared(), left_out()] {
        let world = world().await;
        world.cloud().objects.insert("box".into(), json!({ "name": "box", "admin": { "user": "ada" } }));
        let mut importing = forma(imported);
        importing["Resources"][0]["ImportId"] = "box".into();
        for step in [importing, forma(declared()), forma(left_out()), forma(declared())] {
            world.apply(step).await.unwrap();
        }
        assert_eq!(world.provider.created(), 0);
        assert_eq!(world.provider.calls(Operation::Update), 0);

        let mut changed = declared();
        changed["first"] = "another-password".into();
        world.apply(forma(changed)).await.unwrap();
        assert_eq!(world.provider.created(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_value_that_appears_in_an_omitted_property_is_drift() {
    let world = world().await;
    let declared = || forma(json!({ "tags": { "a": "1" } }));
    world.apply(declared()).await.unwrap();
    set(&world, "zone", json!("west"));
    set(&world, "readers", json!([]));
    set(&world, "token", json!("a-secret"));
    assert_eq!(world.sync().await.changed, 0);

    set(&world, "readers", json!(["everyone"]));
    assert_eq!(world.sync().await.changed, 1);
    assert_eq!(world.apply(declared()).await.unwrap_err().code, ErrorCode::Drifted);
    let other = forma(json!({ "tags": { "a": "1" }, "readers": ["ada"] }));
    assert_eq!(world.apply(other).await.unwrap_err().code, ErrorCode::Drifted);
    set(&world, "tags", json!({ "a": "1", "b": "2" }));
    world.apply(forcing(declared())).await.unwrap();
    assert_eq!(removed(&world), json!(["/readers", "/tags/b"]));

    set(&world, "readers", json!(["everyone"]));
    world.apply(forma(json!({ "tags": { "a": "1" }, "readers": ["everyone"] }))).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 1);
    assert_eq!(world.sync().await.changed, 0);
}

#[tokio::test(start_paused = true)]
async fn a_value_that_stops_an_apply_is_reported_even_if_its_parts_are_empty() {
    for value in [json!({ "approval": false }), json!([""]), json!(r#"{"days": 0}"#)] {
        let world = world().await;
        world.apply(forma(json!({}))).await.unwrap();
        set(&world, "readers", value.clone());
        assert_eq!(world.apply(forma(json!({}))).await.unwrap_err().code, ErrorCode::Drifted, "{value}");
        let report =
            world.control.drift_reports.stack(&world.admin, Some(&world.project), "site").await.unwrap();
        assert!(report.has_drifted(), "{value}");
        assert_eq!(world.sync().await.changed, 1, "{value}");
    }
}

/// A forma with a box, and the reader `carol` that names it.
fn with_reader(properties: Json) -> Json {
    let mut forma = forma(properties);
    let mut reader = forma["Resources"][0].clone();
    reader["Label"] = "reader".into();
    reader["Type"] = READER.into();
    reader["Properties"] = json!({ "name": "carol", "zone": "box", "tags": "read" });
    forma["Resources"].as_array_mut().unwrap().push(reader);
    forma
}

#[tokio::test(start_paused = true)]
async fn only_the_element_that_another_resource_manages_is_exempt_and_stays() {
    let grant = |name: &str| json!({ "name": name, "access": "read" });
    for (managed, mixed) in [
        (json!(["carol"]), json!(["mallory", "carol"])),
        (json!({ "carol": 1 }), json!({ "carol": 1, "mallory": 1 })),
        (json!({ "users": ["carol"] }), json!({ "users": ["carol", "mallory"] })),
        (json!([grant("carol")]), json!([grant("carol"), grant("mallory")])),
    ] {
        let world = world().await;
        world.apply(with_reader(json!({}))).await.unwrap();
        // The property is still watched after the update.
        for _ in 0..2 {
            set(&world, "readers", mixed.clone());
            assert_eq!(world.sync().await.changed, 1, "{mixed}");
            assert_eq!(world.apply(with_reader(json!({}))).await.unwrap_err().code, ErrorCode::Drifted);
            world.apply(forcing(with_reader(json!({})))).await.unwrap();
            assert_eq!(live(&world)["readers"], managed);
            assert_eq!(world.sync().await.changed, 0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_value_that_another_resource_manages_is_no_drift() {
    let world = world().await;
    world.apply(with_reader(json!({}))).await.unwrap();
    set(&world, "readers", json!(["mallory"]));
    assert_eq!(world.sync().await.changed, 1);
    set(&world, "readers", json!(["carol"]));
    assert_eq!(world.sync().await.changed, 0);
    world.apply(with_reader(json!({}))).await.unwrap();
    assert_eq!(world.provider.calls(Operation::Update), 0);
    world.apply(with_reader(json!({ "zone": "west" }))).await.unwrap();
    assert_eq!(removed(&world), json!([]));
}

#[tokio::test(start_paused = true)]
async fn a_changed_default_stays_drift_through_other_writes_until_it_is_declared() {
    let world = world().await;
    world.provider.next(Operation::Read, "box", How::Answer(json!({ "name": "box", "zone": "east" })));
    world.apply(forma(json!({}))).await.unwrap();
    set(&world, "zone", json!("west"));
    let updated = json!({ "name": "box", "zone": "west", "tags": { "a": "2" } });
    world.provider.next(Operation::Update, "box", How::Answer(updated));
    // The first apply only records the tags, which the object has already.
    set(&world, "tags", json!({ "a": "1" }));
    for tags in [json!({ "a": "1" }), json!({ "a": "2" })] {
        world.apply(forma(json!({ "tags": tags }))).await.unwrap();
        set(&world, "zone", json!("west"));
        let report =
            world.control.drift_reports.stack(&world.admin, Some(&world.project), "site").await.unwrap();
        assert!(report.has_drifted(), "{tags}");
        assert_eq!(world.sync().await.changed, 1);
    }
    world.apply(forma(json!({ "tags": { "a": "2" }, "zone": "west" }))).await.unwrap();
    assert_eq!(world.sync().await.changed, 0);
}

#[tokio::test(start_paused = true)]
async fn a_resource_of_another_stack_accounts_for_its_element() {
    let world = world().await;
    let mut both = with_reader(json!({}));
    both["Stacks"] = json!([{ "Label": "site" }, { "Label": "people" }]);
    both["Resources"][1]["Stack"] = "people".into();
    world.apply(both).await.unwrap();
    set(&world, "readers", json!(["carol"]));
    assert_eq!(world.sync().await.changed, 0);
    set(&world, "readers", json!(["carol", "mallory"]));
    assert_eq!(world.sync().await.changed, 1);
}

#[tokio::test(start_paused = true)]
async fn a_default_that_only_reads_show_is_no_drift() {
    let world = world().await;
    let read = json!({ "name": "box", "readers": ["owner"] });
    world.provider.next(Operation::Read, "box", How::Answer(read));
    world.apply(forma(json!({}))).await.unwrap();
    set(&world, "readers", json!(["owner"]));
    assert_eq!(world.sync().await.changed, 0);
}

#[tokio::test(start_paused = true)]
async fn a_patch_keeps_a_value_that_has_appeared() {
    let world = world().await;
    // A patch needs a stack that exists.
    let mut other = forma(json!({}));
    other["Resources"][0]["Label"] = "other".into();
    other["Resources"][0]["Properties"]["name"] = "other".into();
    world.apply(other).await.unwrap();
    patch(&world, json!({})).await.unwrap();
    set(&world, "readers", json!(["everyone"]));
    assert_eq!(world.sync().await.changed, 1);

    set(&world, "readers", json!([]));
    world.apply(forma(json!({ "zone": "west" }))).await.unwrap();
    set(&world, "readers", json!(["ada"]));
    patch(&world, json!({ "zone": "east" })).await.unwrap();
    assert_eq!(live(&world), json!({ "name": "box", "zone": "east", "readers": ["ada"] }));
}

#[tokio::test(start_paused = true)]
async fn a_policy_removes_a_value_that_has_appeared() {
    let world = world().await;
    let mut declared = forma(json!({}));
    declared["Stacks"][0]["Policies"] = json!([{ "Type": "auto-reconcile", "IntervalSeconds": 1 }]);
    world.apply(declared).await.unwrap();
    set(&world, "readers", json!(["everyone"]));
    tokio::time::sleep(Duration::from_secs(60)).await;
    world.control.stack_policies.act_on_policies(&mut PolicyTimers::default()).await.unwrap();
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!(live(&world), json!({ "name": "box" }));
}

#[tokio::test(start_paused = true)]
async fn an_object_that_its_plugin_forgets_gets_a_hint() {
    let world = world().await;
    world.apply(forma(json!({}))).await.unwrap();
    world.cloud().objects.clear();
    let refused = world.apply(forma(json!({}))).await.unwrap_err();
    assert!(refused.message.contains("keeps state in its process"), "{}", refused.message);
}

/// Applies a box whose create answers with `answer`, and whose reads do with `reads`. Returns the failure's message.
async fn create_answering(world: &World, declared: Json, answer: &Json, reads: &[&Json]) -> Option<String> {
    world.provider.next(Operation::Create, "box", How::Answer(answer.clone()));
    for read in reads {
        world.provider.next(Operation::Read, "box", How::Answer((*read).clone()));
    }
    let request = ApplyForma { on_failure: OnFailure::RollBack, ..world.request(declared) };
    let operation = world.control.formae.apply(&world.admin, request).await.unwrap().operation.unwrap();
    world.succeeds(&operation).await;
    let record = world.control.operations.record(&world.admin, &operation).await.unwrap();
    record.failure.map(|failure| format!("{}: {}", failure.code, failure.message))
}

/// The warnings of an apply about dropped values.
async fn dropped_warnings(world: &World, declared: Json) -> usize {
    let applied = world.control.formae.apply(&world.admin, world.request(declared)).await.unwrap();
    let warnings = applied.planned.warnings.iter();
    warnings.filter(|warning| warning.precise_code == Some(ErrorCode::ValueDropped)).count()
}

#[tokio::test(start_paused = true)]
async fn a_dropped_value_is_reported_until_it_is_ignored_and_its_object_stays() {
    let world = world().await;
    let mut declared = forma(json!({ "tags": ["a"] }));
    let bare = json!({ "name": "box", "zone": "a" });

    let failure = create_answering(&world, declared.clone(), &bare, &[&bare, &bare]).await.unwrap();
    assert!(failure.starts_with("value-dropped: "), "{failure}");
    assert!(failure.contains("`box` lacks the declared `tags`"), "{failure}");
    *world.cloud().objects.values_mut().next().unwrap() = bare;
    assert_eq!(dropped_warnings(&world, declared.clone()).await, 1);

    declared["Resources"][0]["IgnoreChanges"] = json!(["tags"]);
    assert_eq!(dropped_warnings(&world, declared).await, 0);
    assert_eq!((world.provider.created(), world.provider.calls(Operation::Delete)), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn a_dropped_value_is_no_longer_reported_once_it_is_removed() {
    let world = world().await;
    let bare = json!({ "name": "box", "zone": "a" });
    create_answering(&world, forma(json!({ "tags": ["a"] })), &bare, &[&bare, &bare]).await.unwrap();
    *world.cloud().objects.values_mut().next().unwrap() = bare;
    world.apply(forma(json!({}))).await.unwrap();
    assert_eq!(dropped_warnings(&world, forma(json!({}))).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_value_that_the_first_or_the_second_read_shows_is_not_dropped() {
    let bare = json!({ "name": "box", "zone": "a" });
    for lagging in [&[][..], &[&bare]] {
        let world = world().await;
        assert_eq!(create_answering(&world, forma(json!({ "tags": ["a"] })), &bare, lagging).await, None);
        assert_eq!(world.provider.calls(Operation::Read), lagging.len() + 1);
    }
}

#[tokio::test(start_paused = true)]
async fn write_only_empty_and_respelt_values_are_not_dropped() {
    let world = world().await;
    let declared = forma(json!({ "entries": { "a": "write-only" }, "tags": [], "zone": "EU" }));
    let answer = json!({ "name": "box", "zone": "eu" });
    assert_eq!(create_answering(&world, declared, &answer, &[&answer, &answer, &answer]).await, None);
}

#[tokio::test(start_paused = true)]
async fn a_later_change_of_a_patched_value_that_the_source_omits_is_kept_and_stays_drift() {
    let world = world().await;
    let with_default = json!({ "name": "box", "zone": "standard" });
    assert_eq!(create_answering(&world, forma(json!({})), &with_default, &[]).await, None);
    set(&world, "zone", json!("standard"));
    patch(&world, json!({ "zone": "silver" })).await.unwrap();
    set(&world, "zone", json!("gold"));
    for _ in 0..2 {
        world.apply(forma(json!({}))).await.unwrap();
        assert_eq!(live(&world)["zone"], "gold");
        let drift = world.control.drift_reports.stack(&world.admin, None, "site").await.unwrap();
        assert!(drift.has_drifted() && !drift.is_incomplete());
    }
}
