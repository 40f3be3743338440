//! An object that existed is deleted only if it is a part of a new one.

use super::{Bench, THING, Thing, resource, things};
use crate::generators::rollback_to;
use formwork_control::{OutsideTypes, PluginTypes, RollBack};
use formwork_core_model::{
    Catalog, ImmutableRule, Json, Kind, LookupRule, Path, PropertySchema, Schema, TypeCapabilities, TypeName,
    TypeRules,
};
use formwork_plugin::{EXISTED, Operation};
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
    let Err(error) = bench.world.control.formae().roll_back(&bench.world.admin, &request).await else {
        return true;
    };
    assert!(error.diagnostics[0].message.contains("`grant`: its create took over"), "{error:?}");
    false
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
