//! The JSON Schemas of bodies and responses, and references to them.

use formwork_core_model::Json;
use serde_json::{Map, json};
use utoipa::openapi::{RefOr, Schema};
use utoipa::{PartialSchema, ToSchema};

/// A reference to a schema by name.
pub(crate) fn reference(name: &str) -> Json {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

/// The schema of a plain array, without paging, whose items have the schema of this name.
pub(crate) fn list_of(item: &str) -> Json {
    json!({ "type": "array", "items": reference(item) })
}

/// The schema of a page of a list, whose items have the schema of this name.
pub(crate) fn page_of(item: &str) -> Json {
    page_of_schema(&reference(item))
}

/// The schema of a page of a list, whose items have this schema.
pub(crate) fn page_of_schema(item: &Json) -> Json {
    let count = || json!({ "type": "integer", "minimum": 0 });
    json!({
        "type": "object",
        "required": ["data", "total", "limit", "offset"],
        "properties": {
            "data": { "type": "array", "items": item },
            "total": count(),
            "limit": count(),
            "offset": count(),
        },
    })
}

/// Adds a type's schema and those that it refers to.
pub(crate) fn add<T: ToSchema + PartialSchema>(all: &mut Map<String, Json>) {
    let mut referred = Vec::new();
    T::schemas(&mut referred);
    referred.push((T::name().into_owned(), T::schema()));
    insert_schemas(all, referred);
}

/// Adds schemas by name. It is not generic, so that it is compiled once and not for every type.
fn insert_schemas(all: &mut Map<String, Json>, schemas: Vec<(String, RefOr<Schema>)>) {
    for (name, schema) in schemas {
        // A schema has string keys only and always serialises.
        all.insert(name, serde_json::to_value(schema).unwrap_or_default());
    }
}
