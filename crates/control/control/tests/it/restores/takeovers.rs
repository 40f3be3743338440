//! An object that existed is put back or kept, unless it is a part of a new one.

use super::{Bench, THING, Thing, resource, things};
use crate::generators::rollback_to;
use formwork_control::{DestroyForma, DestroySelector, OutsideTypes, PluginTypes, RequestOptions, RollBack};
use formwork_core_model::{
    Catalog, ImmutableRule, Json, Kind, LookupRule, Path, PropertySchema, Schema, Step, TypeCapabilities,
    TypeName, TypeRules,
};
use formwork_plugin::{EXISTED, Operation, REPLACED};
use formwork_scripted_plugin::{How, ScriptedPlugin};
use serde_json::json;
use std::sync::Arc;

/// The type on whose objects a thing is a grant.
const SCHEMA: &str = "MEM::Test::Schema";
const UNRELATED: &str = "MEM::Events::Schema";

struct Types;

impl Catalog for Types {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let fields = ["name", "database", "schema"];
        let properties = fields.map(|field| {
            let mut property = PropertySchema::new(Kind::Any, "");
            property.hint.create_only = true;
            (field.into(), property)
        });
        let schema = Schema { type_name: name.clone(), doc: "".into(), properties: properties.into() };
        let capabilities = TypeCapabilities {
            on_immutable: ImmutableRule::Replace,
            lookup: LookupRule::ByUnique(fields.map(|field| Path::of([field])).into()),
            ..TypeCapabilities::of_plugin()
        };
        self.names().contains(name).then(|| Arc::new(Thing(Arc::new(schema), capabilities)) as _)
    }

    fn names(&self) -> Vec<TypeName> {
        vec![THING.into(), SCHEMA.into(), UNRELATED.into()]
    }
}

fn types(provider: &Arc<ScriptedPlugin>) -> OutsideTypes {
    let served = vec![(provider.clone() as _, Types.names())];
    let plugins = PluginTypes { catalog: Some(Arc::new(Types)), served, ..PluginTypes::default() };
    OutsideTypes { plugins, ..OutsideTypes::default() }
}

fn schema(type_name: &str, label: &str, database: &str, name: &str) -> Json {
    let mut schema = resource("app", label, &json!({ "name": name, "database": database }));
    schema["Type"] = type_name.into();
    schema
}

fn forma(resources: &[Json]) -> Json {
    let mut forma = things("");
    for type_name in [SCHEMA, UNRELATED] {
        forma["Schemas"][type_name] = forma["Schemas"][THING].clone();
    }
    forma["Resources"] = resources.into();
    forma
}

/// Replaces the schema `first` by `declared`, and adds a grant on `shop/sales` that existed. Returns whether a rollback may
/// delete that.
async fn counts_as_new(declared: Json) -> bool {
    let bench = Bench::with_types(types).await;
    let good = bench.succeed(forma(&[schema(SCHEMA, "first", "shop", "old")])).await;
    let mut properties = json!({ "name": "grant", "database": "shop", "schema": "sales" });
    let grant = resource("app", "grant", &properties);
    properties[EXISTED] = true.into();
    bench.world.provider.next(Operation::Create, "grant", How::Answer(properties));
    bench.succeed(forma(&[declared, grant])).await;

    let request = RollBack { stack: "app".to_owned(), simulate: true, ..rollback_to(good) };
    let planned = bench.world.control.formae.roll_back(&bench.world.admin, &request).await.unwrap().planned;
    let is_named = planned.warnings.iter().any(|warning| warning.message.contains("its create took over"));
    let is_deleted =
        planned.plan.steps.iter().any(|step| step.label.as_str() == "grant" && step.deletes_object());
    assert_ne!(is_named, is_deleted, "{:?}", planned.warnings);
    is_deleted
}

/// Fails an apply that adds `old`, whose create reports this output. Returns the outcomes of its restore.
async fn fail_after_create(bench: &Bench, output: &str, value: Json) -> String {
    let mut answer = json!({ "name": "old", "value": "1" });
    answer[output] = value;
    bench.world.provider.next(Operation::Create, "old", How::Answer(answer));
    bench.fail(things("web=1 old=1")).await
}

#[tokio::test(start_paused = true)]
async fn an_overwritten_object_is_kept_until_its_label_confirms_the_delete() {
    let bench = Bench::with(things("web=1")).await;
    assert_eq!(fail_after_create(&bench, EXISTED, json!(true)).await, "old=Kept");

    let mut request = bench.world.request(things("web=1"));
    request.options.force = true;
    let error = bench.world.control.formae.apply(&bench.world.admin, request).await.unwrap_err();
    assert_eq!(
        error.diagnostics[0].hint.as_deref(),
        Some("run `formwork state rm old` to forget the object, or pass `--force=old` to delete it")
    );
    let mut confirmed = things("web=1");
    confirmed["Selection"] = json!({ "Force": ["old"] });
    bench.succeed(confirmed).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_kept_object_that_only_may_have_existed_is_deleted_by_the_next_apply() {
    let bench = Bench::with(things("web=1")).await;
    assert_eq!(fail_after_create(&bench, REPLACED, json!("unknown")).await, "old=Kept");
    bench.succeed(things("web=1")).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_destroy_deletes_a_kept_object_only_if_it_names_its_label() {
    let bench = Bench::with(things("web=1")).await;
    assert_eq!(fail_after_create(&bench, EXISTED, json!(true)).await, "old=Kept");

    let formae = &bench.world.control.formae;
    let destroy =
        |what| DestroyForma { project_id: None, what, simulate: false, options: RequestOptions::default() };
    let query = "stack:app type:MEM::Test::Thing label:old";
    for what in [
        DestroySelector::Stack("app".to_owned()),
        DestroySelector::Found("label:o*".to_owned()),
        DestroySelector::Declared(bench.world.request(things("web=1 old=1")).forma),
    ] {
        let error = formae.destroy(&bench.world.admin, &destroy(what)).await.unwrap_err();
        let hint = error.diagnostics[0].hint.as_deref().unwrap();
        assert!(hint.contains(&format!("`formwork destroy --query '{query}'`")), "{hint}");
    }
    let confirmed = destroy(DestroySelector::Found(query.to_owned()));
    let destroyed = formae.destroy(&bench.world.admin, &confirmed).await.unwrap();
    bench.world.succeeds(&destroyed.operation.unwrap()).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_destroy_of_some_resources_does_not_take_a_kept_object_along() {
    let bench = Bench::with(things("web=1")).await;
    let mut declared = things("web=1 old=1");
    declared["Resources"][1]["Properties"]["value"] =
        json!({ "$res": true, "$label": "web", "$type": THING, "$stack": "app", "$property": "value" });
    let answer = json!({ "name": "old", "value": "1", EXISTED: true });
    bench.world.provider.next(Operation::Create, "old", How::Answer(answer));
    assert_eq!(bench.fail(declared.clone()).await, "old=Kept");

    let formae = &bench.world.control.formae;
    let only = |name: &str| {
        let mut forma = declared.clone();
        forma["Selection"] = json!({ "Only": [name], "Destroy": true });
        let what = DestroySelector::Declared(bench.world.request(forma).forma);
        let options = RequestOptions { cascade: true, ..RequestOptions::default() };
        DestroyForma { project_id: None, what, simulate: false, options }
    };
    let error = formae.destroy(&bench.world.admin, &only("web")).await.unwrap_err();
    assert!(error.diagnostics[0].message.contains("`old`, which an undo has kept"), "{error:?}");
    let destroyed = formae.destroy(&bench.world.admin, &only("old")).await.unwrap();
    bench.world.succeeds(&destroyed.operation.unwrap()).await;
    assert_eq!(bench.objects(), "web=1");
}

#[tokio::test(start_paused = true)]
async fn a_create_that_may_replace_something_is_undone_only_if_it_has_reported_on_that() {
    for report in [None, Some(false)] {
        let bench = Bench::with_types(|provider| {
            let mut types = types(provider);
            Arc::make_mut(&mut types.plugins.hints).add_replacing_create(THING.into());
            types
        })
        .await;
        let mut answer = json!({ "name": "old" });
        let grant = resource("app", "old", &answer);
        if let Some(report) = report {
            answer[REPLACED] = report.into();
        }
        bench.world.provider.next(Operation::Create, "old", How::Answer(answer));
        let good = bench.succeed(forma(&[schema(SCHEMA, "first", "shop", "sales")])).await;
        bench.succeed(forma(&[schema(SCHEMA, "first", "shop", "sales"), grant])).await;

        let request = RollBack { stack: "app".to_owned(), simulate: true, ..rollback_to(good) };
        let undo = bench.world.control.formae.roll_back(&bench.world.admin, &request).await.unwrap().planned;
        let is_deleted = undo.plan.steps.iter().any(Step::deletes_object);
        assert_eq!(is_deleted, report.is_some(), "{:?}", undo.warnings);
    }
}

#[tokio::test(start_paused = true)]
async fn a_rollback_names_a_resource_that_has_replaced_something_on_its_way_back_to_the_same_properties() {
    let bench = Bench::with(things("web=1")).await;
    let good = bench.succeed(things("web=2")).await;
    for value in ["3", "2"] {
        let answer = json!({ "name": "web", "value": value, REPLACED: { "lost": "a privilege" } });
        bench.world.provider.next(Operation::Update, "web", How::Answer(answer));
        bench.succeed(things(&format!("web={value}"))).await;
    }
    let request = RollBack { stack: "app".to_owned(), simulate: true, ..rollback_to(good) };
    let undo = bench.world.control.formae.roll_back(&bench.world.admin, &request).await.unwrap().planned;
    assert!(undo.warnings[0].message.contains("That is not put back"), "{:?}", undo.warnings);
}

#[tokio::test(start_paused = true)]
async fn the_delete_of_an_undo_gets_the_record_of_what_its_create_replaced() {
    let bench = Bench::with(things("web=1")).await;
    let good = bench.succeed(things("web=2")).await;
    let answer = json!({ "name": "old", "value": "1", REPLACED: { "value": "0" } });
    bench.world.provider.next(Operation::Create, "old", How::Answer(answer.clone()));
    bench.succeed(things("web=2 old=1")).await;

    let formae = &bench.world.control.formae;
    let request = RollBack { stack: "app".to_owned(), simulate: true, ..rollback_to(good) };
    let undo = formae.roll_back(&bench.world.admin, &request).await.unwrap().planned;
    let removal = formae.plan(&bench.world.admin, &bench.world.request(things("web=2"))).await.unwrap();
    let [undone, removed] = [undo, removal].map(|planned| {
        planned.plan.steps.iter().find(|step| step.deletes_object()).unwrap().puts_back.clone()
    });
    assert_eq!(undone.as_deref(), Some(&answer));
    assert_eq!(removed, None);
}

#[tokio::test(start_paused = true)]
async fn a_part_of_a_new_object_is_new() {
    assert!(counts_as_new(schema(SCHEMA, "second", "shop", "sales")).await);
}

#[tokio::test(start_paused = true)]
async fn a_new_namesake_in_another_database_is_no_parent() {
    assert!(!counts_as_new(schema(SCHEMA, "second", "other", "sales")).await);
}

#[tokio::test(start_paused = true)]
async fn a_new_namesake_of_another_service_is_no_parent() {
    assert!(!counts_as_new(schema(UNRELATED, "second", "shop", "sales")).await);
}

#[tokio::test(start_paused = true)]
async fn a_new_id_does_not_show_that_a_parent_is_new() {
    assert!(!counts_as_new(schema(SCHEMA, "first", "shop", "sales")).await);
}
