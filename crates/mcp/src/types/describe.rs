//! `describe_type`.

use super::catalog::{Catalog, Entry};
use super::example::{self, Import};
use super::resolve::{Field, Located, Resolver};
use super::search::{self, key};
use crate::{Failure, limit};
use formwork_model::Suggest;
use serde::Deserialize;
use serde_json::{Value, json};

/// The most characters of a property's documentation in a list. Its `path` gives all.
const DOC: usize = 140;
/// The property that holds a resource's references.
const RES: &str = "res";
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

pub(crate) fn describe(
    catalog: &Catalog,
    Describe { name, path, offset }: &Describe,
) -> Result<Value, Failure> {
    let resolver = Resolver::new(catalog);
    let (mut class, entry) = find(catalog, &resolver, name)?;
    let mut opened = None;
    for step in path.split('.').filter(|it| !it.is_empty()) {
        if let Some(field) = opened.take() {
            class = block_of(&field)?;
        }
        opened = Some(field_of(resolver.fields(&class), step, &class)?);
    }
    if let Some(field) = &opened {
        let Some(block) = field.shape.block() else {
            return Ok(json!({ "properties": [property(field, 2_000)] }));
        };
        class = block.clone();
    }
    let mut fields = resolver.fields(&class);
    let res = fields.iter().position(|it| it.property.name == RES).map(|at| fields.remove(at));
    let is_references = opened.as_ref().is_some_and(|it| it.property.name == RES);
    fields.retain(|it| !(COMMON.contains(&it.property.name.as_str()) && entry.is_some() && opened.is_none()));
    fields.sort_by_key(|it| (!it.is_required(), it.property.deprecated.is_some()));

    let import = Import::of(&class.uri);
    let mut head = json!({
        "type": entry.filter(|_| opened.is_none()).map(|it| &it.name),
        "import": import.line(),
        "class": import.class(&class.class().name),
        "doc": limit::cut(&class.class().doc, 600),
        "subclasses": class.subclasses().iter().map(|it| format!("{}#{it}", class.uri)).collect::<Vec<_>>(),
    });
    if let Some(entry) = entry.filter(|_| opened.is_none() && *offset == 0) {
        let config = config_of(catalog, &resolver, &class);
        head["terraform"] = json!(entry.terraform);
        head["about_properties"] = json!(entry.terraform.as_ref().map(|name| format!(
            "They are those of Terraform's `{name}`, in camel case; its documentation covers any without a `doc`. A \
             provider's schema does not say which changes replace a resource; `plan` does."
        )));
        head["example"] = example::forma(&resolver, entry, &class, config.as_ref()).into();
        head["target"] =
            json!(config.map(|it| format!("Its settings: `describe_type` of `{}#Config`.", it.uri)));
        head["other_versions"] =
            json!(entry.older_modules.iter().filter(|it| **it != class.uri).collect::<Vec<_>>());
        add_references(&mut head, &resolver, res.as_ref(), &fields);
    }
    let properties = if is_references {
        let output =
            |it: &Field| json!({ "name": it.property.name, "doc": limit::cut(&it.property.doc, DOC) });
        fields.iter().filter(|it| it.property.name != "type").map(output).map(limit::without_empty).collect()
    } else {
        fields.iter().map(|it| property(it, DOC)).collect()
    };
    Ok(limit::page_of(limit::without_empty(head), "properties", properties, *offset))
}

/// The class that a name stands for, and its entry if it is a resource type.
fn find<'c>(
    catalog: &'c Catalog,
    resolver: &Resolver<'_>,
    name: &str,
) -> Result<(Located, Option<&'c Entry>), Failure> {
    let wanted = key(name);
    let (uri, class) = name.split_once('#').map_or((name, None), |(uri, class)| (uri, Some(class)));
    let entries = || catalog.types.values();
    let in_module = |it: &&Entry| {
        (it.module == uri || it.older_modules.iter().any(|older| older == uri))
            && class.is_none_or(|class| class == it.class)
    };
    let (entry, located) = if name.starts_with('@') {
        let entry = entries().find(in_module);
        (entry, class.or(entry.map(|it| it.class.as_str())).and_then(|class| resolver.class(uri, class)))
    } else {
        // A resource and a data source may share their name in Terraform.
        let of_terraform = || {
            entries().filter(|it| it.terraform.as_deref() == Some(name)).min_by_key(|it| it.is_data_source)
        };
        let entry = catalog
            .types
            .get(name)
            .or_else(of_terraform)
            .or_else(|| entries().find(|it| key(&it.name) == wanted));
        (entry, entry.and_then(|it| resolver.class(&it.module, &it.class)))
    };
    located.map(|it| (it, entry)).ok_or_else(|| {
        let near: Vec<&str> =
            search::matches(catalog, name).iter().take(5).map(|it| it.name.as_str()).collect();
        let hint = if near.is_empty() {
            "call `search_types`".to_owned()
        } else {
            format!("did you mean `{}`?", near.join("`, `"))
        };
        Failure::not_found(format!("The project has no type `{}`.", limit::cut(name, 100))).hint(hint)
    })
}

fn config_of(catalog: &Catalog, resolver: &Resolver<'_>, class: &Located) -> Option<Located> {
    let (package, _) = class.uri.strip_prefix('@')?.split_once('/')?;
    resolver.class(catalog.packages.get(package)?.config.as_ref()?, "Config")
}

/// The property with a name, which may also be spelt as in Terraform.
fn field_of(mut fields: Vec<Field>, name: &str, class: &Located) -> Result<Field, Failure> {
    let exact = fields.iter().position(|it| it.property.name == name);
    if let Some(at) = exact.or_else(|| fields.iter().position(|it| key(&it.property.name) == key(name))) {
        return Ok(fields.swap_remove(at));
    }
    let near = Suggest::default().nearest(name, fields.iter().map(|it| it.property.name.as_str()));
    let hint = near.map_or_else(
        || "leave out `path` to list the properties".to_owned(),
        |it| format!("did you mean `{it}`?"),
    );
    Err(Failure::not_found(format!("`{}` has no property `{}`.", class.class().name, limit::cut(name, 100)))
        .hint(hint))
}

fn block_of(field: &Field) -> Result<Located, Failure> {
    let flat =
        || Failure::invalid(format!("`{}` is not a block, so `path` must end with it.", field.property.name));
    field.shape.block().cloned().ok_or_else(flat)
}

/// Adds the names that follow `.res`.
fn add_references(head: &mut Value, resolver: &Resolver<'_>, res: Option<&Field>, fields: &[Field]) {
    let Some(class) = res.and_then(|it| it.shape.block()) else { return };
    let mut outputs: Vec<String> =
        resolver.fields(class).into_iter().map(|it| it.property.name).filter(|it| it != "type").collect();
    let has_all = !fields.is_empty() && fields.iter().all(|it| outputs.contains(&it.property.name));
    if has_all {
        outputs.retain(|name| fields.iter().all(|it| it.property.name != *name));
    }
    let which = if has_all { "an output or a property" } else { "an output" };
    head["references"] = format!(
        "`myResource.res.NAME` refers to {which}. In a string, write `formae.embed(\"…\\(ref)…\")`. For JSON text such as \
         a policy, write `formae.json(new Dynamic {{ … }})`, whose strings need no `embed`. `explain` shows both."
    )
    .into();
    head["outputs"] = outputs.into();
}

fn property(field: &Field, doc_length: usize) -> Value {
    let Field { property, shape } = field;
    let is_block = shape.block().is_some();
    let notes = [
        (field.is_required(), "required"),
        (is_block, "block, open it with `path`"),
        (field.has_hint("createOnly"), "a change replaces it"),
        (field.has_hint("writeOnly"), "write-only"),
        (shape.is_secret || field.has_hint("opaque"), "secret"),
        (!shape.takes_references && !is_block && !shape.text().contains('<'), "no references"),
        (property.deprecated.is_some(), "deprecated"),
    ];
    let notes: Vec<&str> = notes.into_iter().filter_map(|(holds, note)| holds.then_some(note)).collect();
    let doc = [property.deprecated.as_deref().unwrap_or_default(), &property.doc, &shape.doc].join(" ");
    limit::without_empty(json!({
        "name": property.name,
        "type": shape.text(),
        "notes": notes.join("; "),
        "default": property.default,
        "doc": limit::cut(doc.trim(), doc_length),
    }))
}
