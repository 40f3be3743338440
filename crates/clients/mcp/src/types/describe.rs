//! The MCP tool `describe_type`: the import, the properties and an example of a resource type, or of a block in one.

use crate::{Failure, limit};
use formwork_core_model::shortened;
use formwork_type_catalog::{
    Catalog, DescribeError, DescribedPart, Description, Nesting, Note, PropertyDescription,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// The most characters of a property's documentation in a list. Its `path` gives all.
const DOC: usize = 140;
/// The properties that providers' classes repeat from the base class. The guide explains them.
const COMMON: [&str; 2] = ["dependsOn", "ignoreChanges"];

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Describe {
    #[serde(rename = "type")]
    name: String,
    #[serde(default)]
    path: String,
    #[serde(default)]
    offset: usize,
}

/// Describes the type or class `name`, or its part at `path`, with a page of its properties.
pub(crate) fn describe(
    catalog: &Catalog,
    Describe { name, path, offset }: &Describe,
) -> Result<Value, Failure> {
    let mut found =
        catalog.describe(name, path, Nesting::Closed).map_err(|error| failure(catalog, name, error))?;
    if found.subject == DescribedPart::Property {
        let properties: Vec<Value> = found.properties.iter().map(|only| property(only, 2_000)).collect();
        return Ok(json!({ "properties": properties }));
    }
    let entry = if found.subject == DescribedPart::Class { found.entry } else { None };
    if entry.is_some() {
        found.properties.retain(|property| !COMMON.contains(&property.name.as_str()));
    }
    let mut head = json!({
        "type": entry.map(|entry| &entry.name),
        "import": found.import,
        "class": found.class,
        "doc": shortened(&found.doc, 600),
        "subclasses": found.subclasses,
    });
    // Only the first page of a whole type has the example and the other details.
    if let (Some(entry), 0) = (entry, *offset) {
        head["terraform"] = json!(entry.terraform);
        head["about_properties"] = json!(entry.terraform.as_ref().map(|name| format!(
            "They are those of Terraform's `{name}`, in camel case; its documentation covers any without a `doc`. A \
             provider's schema does not say which changes replace a resource; `plan` does."
        )));
        head["example"] = json!(found.example);
        let settings = found.target_config.map(|config| &config.module);
        head["target"] =
            json!(settings.map(|uri| format!("Its settings: `describe_type` of `{uri}#Config`.")));
        head["other_versions"] = json!(found.other_versions);
        add_references(&mut head, &found);
    }
    let item = |listed: &PropertyDescription| {
        if found.subject == DescribedPart::Attributes {
            limit::without_empty(json!({ "name": listed.name, "doc": shortened(&listed.doc, DOC) }))
        } else {
            property(listed, DOC)
        }
    };
    Ok(limit::page_of(
        limit::without_empty(head),
        "properties",
        found.properties.iter().map(item).collect(),
        *offset,
    ))
}

/// Converts the catalog's error to the tool's, with the names that may be meant.
fn failure(catalog: &Catalog, name: &str, error: DescribeError) -> Failure {
    match error {
        DescribeError::UnknownType => {
            let matches = catalog.search(name);
            let near: Vec<&str> = matches.entries.iter().take(5).map(|entry| entry.name.as_str()).collect();
            let hint = if near.is_empty() {
                "call `search_types`".to_owned()
            } else {
                format!("did you mean `{}`?", near.join("`, `"))
            };
            Failure::not_found(format!("The project has no type `{}`.", shortened(name, 100))).hint(hint)
        }
        DescribeError::UnknownProperty { class, name, near } => {
            let hint = near.map_or_else(
                || "leave out `path` to list the properties".to_owned(),
                |near| format!("did you mean `{near}`?"),
            );
            Failure::not_found(format!("`{class}` has no property `{}`.", shortened(&name, 100))).hint(hint)
        }
        DescribeError::NotABlock { name } => {
            Failure::invalid(format!("`{name}` is not a block, so `path` must end with it."))
        }
    }
}

/// Adds the names that can follow `.res`, with which another resource refers to this one's values.
fn add_references(head: &mut Value, found: &Description<'_>) {
    let Description { attributes, properties, .. } = found;
    if attributes.is_empty() {
        return;
    }
    let mut outputs = attributes.clone();
    // If every property can be referred to, one sentence says so, and the list has only the other outputs.
    let has_all =
        !properties.is_empty() && properties.iter().all(|property| outputs.contains(&property.name));
    if has_all {
        outputs.retain(|name| properties.iter().all(|property| property.name != *name));
    }
    let which = if has_all { "an output or a property" } else { "an output" };
    head["references"] = format!(
        "`myResource.res.NAME` refers to {which}. In a string, write `formae.embed(\"…\\(ref)…\")`. For JSON text such as \
         a policy, write `formae.json(new Dynamic {{ … }})`, whose strings need no `embed`. `explain` shows both."
    )
    .into();
    head["outputs"] = outputs.into();
}

/// Converts a property's description to JSON, with its documentation cut to `doc_length` characters.
fn property(property: &PropertyDescription, doc_length: usize) -> Value {
    let words = |note: &Note| match note {
        Note::Required => "required",
        Note::Block => "block, open it with `path`",
        Note::CreateOnly => "a change replaces it",
        Note::WriteOnly => "write-only",
        Note::Secret => "secret",
        Note::NoReferences => "no references",
        Note::Deprecated => "deprecated",
    };
    let notes: Vec<&str> = property.notes.iter().map(words).collect();
    limit::without_empty(json!({
        "name": property.name,
        "type": property.type_text,
        "notes": notes.join("; "),
        "default": property.default,
        "doc": shortened(&property.doc, doc_length),
    }))
}
