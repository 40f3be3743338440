//! The reference page of the agent platform's resource types.

use formwork_core_model::{Catalog as _, ImmutableRule, Json, Kind, PropertySchema, TypeRules};
use formwork_platform::{Platform, rest_routes};
use std::fmt::Write as _;

const HEAD: &str = "\
# Resource types

The built-in types of the AI agent platform, generated from the code (`cargo xtask docs`). In a template, every value may be
an expression. A type's route takes `POST` and `GET`, and with an id `GET`, `DELETE` and any update; the
[OpenAPI document](../../../crates/server/server/openapi.json) has the details.
";

/// The page's path in the workspace, and its text.
pub(crate) fn page() -> (String, String) {
    let catalog = Platform::catalog();
    let types = catalog.names().into_iter().filter_map(|name| catalog.get(&name));
    let page = types.fold(HEAD.to_owned(), |page, rules| page + &type_section(&*rules));
    ("docs/reference/types/README.md".to_owned(), page)
}

/// The reference section of one built-in type: its properties, immutability, permissions and route.
fn type_section(rules: &dyn TypeRules) -> String {
    let schema = rules.schema();
    let name = &schema.type_name;
    let mut page = format!("\n## `{name}`\n\n{}\n\n", schema.doc);
    for (property, definition) in &schema.properties {
        let is_required = definition.hint.required || definition.hint.required_on_create;
        let required = if is_required { ", required" } else { "" };
        let _ = writeln!(page, "- `{property}` ({}{required}): {}", kind(definition), notes(definition));
    }
    let capabilities = rules.capabilities();
    if schema.properties.values().any(|property| property.hint.create_only) {
        let what = match &capabilities.on_immutable {
            ImmutableRule::Refuse { .. } => "is rejected",
            ImmutableRule::Replace => {
                "replaces the resource: a new one is created, then the old one is deleted"
            }
            ImmutableRule::ReplaceDeleteFirst => {
                "replaces the resource: the old one is deleted, then a new one is created"
            }
        };
        let _ = writeln!(page, "\nChanging an immutable property {what}.");
    }
    if let Some(iam) = &capabilities.iam {
        let update = iam.update.as_deref().unwrap_or("none");
        let _ = writeln!(
            page,
            "\nPermissions: create `{}`, update `{update}`, delete `{}`; SRN type `{}`.",
            iam.create, iam.delete, iam.srn_type
        );
    }
    if let Some(route) = rest_routes().iter().find(|route| name.as_str() == route.type_name) {
        let _ = writeln!(page, "\nRoute: `/api/v1{}`.", route.path);
    }
    page
}

/// The name of a property's type, such as "nullable string".
fn kind(property: &PropertySchema) -> String {
    let kind = match property.kind {
        Kind::String => "string",
        Kind::Boolean => "boolean",
        Kind::Integer => "integer",
        Kind::Number => "number",
        Kind::Array => "array",
        Kind::Object => "object",
        Kind::Any => "any",
    };
    if property.nullable { format!("nullable {kind}") } else { kind.to_owned() }
}

/// A property's description, followed by its constraints and its default.
fn notes(property: &PropertySchema) -> String {
    let mut notes = vec![property.doc.replace('\n', " ")];
    if !property.allowed.is_empty() {
        let allowed: Vec<_> = property.allowed.iter().map(|value| format!("`{}`", plain(value))).collect();
        notes.push(format!("One of {}.", allowed.join(", ")));
    }
    if !property.refers_to.is_empty() {
        let types: Vec<_> = property.refers_to.iter().map(|name| format!("`{name}`")).collect();
        notes.push(format!("Refers to {}.", types.join(", ")));
    }
    if let Some(default) = &property.default {
        notes.push(format!("Default `{}`.", plain(default)));
    }
    if property.hint.create_only {
        notes.push("Immutable.".to_owned());
    }
    if property.hint.write_only {
        notes.push("Write-only, secret.".to_owned());
    }
    notes.retain(|note| !note.is_empty());
    notes.join(" ")
}

/// A value as JSON, but a string without its quotes.
fn plain(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}
