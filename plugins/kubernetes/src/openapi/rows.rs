//! Writes a table of kinds and fields, whose format `crate::table` describes, from OpenAPI documents.

use super::{KIND_KEY, OpenApi, ServedKind, is_quantity, members, referred};
use crate::object::{items, text};
use crate::table::{self, Table};
use formwork_core_model::Json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::ops::RangeInclusive;

const NOTICE: &str = "\
#
# Names and descriptions: Copyright The Kubernetes Authors. Licensed under the Apache License, Version 2.0
# (https://www.apache.org/licenses/LICENSE-2.0). Changes: a selection of kinds and fields, with shortened descriptions.
";

/// The fields of `metadata` that clients set.
const METADATA: [&str; 6] = ["name", "namespace", "labels", "annotations", "finalizers", "ownerReferences"];
/// How many lists, maps and aliases a field's type may go through.
const MAX_DEPTH: usize = 8;

/// The rows of some minor versions.
#[derive(Debug, Default)]
pub struct Rows {
    /// The columns before the minors, with the minors and the class.
    kinds: BTreeMap<String, (RangeInclusive<u32>, String)>,
    classes: BTreeMap<String, Class>,
}

#[derive(Debug, Default)]
struct Class {
    description: String,
    fields: BTreeMap<String, Vec<Field>>,
}

#[derive(Debug)]
struct Field {
    minors: RangeInclusive<u32>,
    shape: String,
    required: bool,
    description: String,
}

impl Rows {
    /// The rows that a table's text has for the versions before `minor`.
    ///
    /// # Errors
    /// The text is not a valid table.
    pub fn before(text: &str, minor: u32) -> Result<Self, String> {
        let Table { kinds, classes } = table::of_text(text)?;
        // The part of a range of versions that is before `minor`.
        let earlier = |minors: &RangeInclusive<u32>| {
            (*minors.start() < minor).then(|| *minors.start()..=(*minors.end()).min(minor - 1))
        };
        let mut rows = Self::default();
        for row in kinds {
            let key = columns(row.api_version, row.kind, row.plural, row.namespaced);
            rows.kinds.extend(earlier(&row.minors).map(|minors| (key, (minors, row.class.to_owned()))));
        }
        for (name, class) in classes {
            for field in &class.fields {
                let Some(minors) = earlier(&field.minors) else { continue };
                let kept = rows.classes.entry((*name).to_owned()).or_default();
                class.description.clone_into(&mut kept.description);
                let shape = field.shape.to_string();
                let description = field.description.to_owned();
                let row = Field { minors, shape, required: field.required, description };
                kept.fields.entry(field.name.to_owned()).or_default().push(row);
            }
        }
        Ok(rows)
    }

    /// Adds the stable kinds of a version that is later than all so far.
    pub fn add(&mut self, minor: u32, api: &OpenApi) {
        self.add_kinds(minor, api, api.kinds().filter(|kind| kind.is_stable()));
    }

    /// Adds these kinds of a version, and every class that their fields lead to.
    pub(crate) fn add_kinds<'a>(
        &mut self,
        minor: u32,
        api: &'a OpenApi,
        kinds: impl Iterator<Item = &'a ServedKind>,
    ) {
        let mut seen = BTreeSet::new();
        let mut waiting = Vec::new();
        for ServedKind { api_version, kind, plural, namespaced, schema } in kinds {
            let row = self.kinds.entry(columns(api_version, kind, plural, *namespaced));
            let (minors, _) = row.or_insert_with(|| (minor..=minor, class_name(schema)));
            *minors = *minors.start()..=minor;
            waiting.push(schema.as_str());
        }
        while let Some(id) = waiting.pop() {
            if seen.insert(class_name(id)) {
                self.add_class(minor, id, api, &mut waiting);
            }
        }
    }

    /// Adds a class, and puts the classes of its fields into `waiting`.
    fn add_class<'a>(&mut self, minor: u32, id: &str, api: &'a OpenApi, waiting: &mut Vec<&'a str>) {
        let schema = api.schema(id);
        let name = class_name(id);
        let is_kind = !schema[KIND_KEY].is_null();
        let is_metadata = name == "meta.ObjectMeta";
        let class = self.classes.entry(name).or_default();
        class.description = summary(schema);
        for (name, property) in members(&schema["properties"]) {
            if is_kind && name == "status" || is_metadata && !METADATA.contains(&name.as_str()) {
                continue;
            }
            let required = items(&schema["required"]).iter().any(|required| required == name);
            let shape = shape(property, api, waiting, 0);
            let rows = class.fields.entry(name.clone()).or_default();
            // If the field is the same as in the previous version, that row is extended.
            let earlier = rows.pop_if(|last| {
                last.shape == shape && last.required == required && last.minors.end() + 1 == minor
            });
            let first = earlier.map_or(minor, |earlier| *earlier.minors.start());
            rows.push(Field { minors: first..=minor, shape, required, description: summary(property) });
        }
    }

    /// The table, without the first line that says what wrote it.
    pub fn text(&self) -> String {
        let span = |minors: &RangeInclusive<u32>| format!("{}-{}", minors.start(), minors.end());
        let mut text = format!("{NOTICE}\n");
        for (columns, (minors, class)) in &self.kinds {
            _ = writeln!(text, "kind\t{columns}\t{}\t{class}", span(minors));
        }
        for (name, class) in &self.classes {
            _ = writeln!(text, "\n{}", format!("class\t{name}\t{}", class.description).trim_end());
            for (name, rows) in &class.fields {
                for Field { minors, shape, required, description } in rows {
                    let need = if *required { "required" } else { "optional" };
                    let row = format!("field\t{name}\t{}\t{shape}\t{need}\t{description}", span(minors));
                    _ = writeln!(text, "{}", row.trim_end());
                }
            }
        }
        text
    }
}

/// The columns of a kind's row before its minors.
fn columns(api_version: &str, kind: &str, plural: &str, namespaced: bool) -> String {
    format!("{api_version}\t{kind}\t{plural}\t{}", if namespaced { "namespaced" } else { "cluster" })
}

/// A schema's type as the table spells it. The classes in it are put into `waiting`.
fn shape<'a>(schema: &'a Json, api: &'a OpenApi, waiting: &mut Vec<&'a str>, depth: usize) -> String {
    if depth > MAX_DEPTH {
        return "any".to_owned();
    }
    match referred(schema) {
        Some(id) if is_quantity(id) => return "quantity".to_owned(),
        // It is recursive, and formae declare it without a class.
        Some(id) if id.ends_with(".CustomResourceDefinitionSpec") => return "any".to_owned(),
        Some(id) if api.schema(id)["properties"].is_object() => {
            waiting.push(id);
            return class_name(id);
        }
        Some(id) => return shape(api.schema(id), api, waiting, depth + 1),
        None => {}
    }
    match (text(&schema["type"]), text(&schema["format"])) {
        (_, "int-or-string") => "int-or-string".to_owned(),
        ("string", "byte") => "bytes".to_owned(),
        (scalar @ ("string" | "integer" | "number" | "boolean"), _) => scalar.to_owned(),
        ("array", _) => format!("{} {}", list_type(schema), shape(&schema["items"], api, waiting, depth + 1)),
        ("object", _) if schema["additionalProperties"].is_object() => {
            format!("map {}", shape(&schema["additionalProperties"], api, waiting, depth + 1))
        }
        _ => "any".to_owned(),
    }
}

/// How a list is merged. Without a list type, the server goes by the patch strategy.
fn list_type(schema: &Json) -> String {
    let merges = text(&schema["x-kubernetes-patch-strategy"]).contains("merge");
    match (schema["x-kubernetes-list-type"].as_str(), schema["x-kubernetes-patch-merge-key"].as_str()) {
        (Some("map"), _) => {
            let keys: Vec<&str> = items(&schema["x-kubernetes-list-map-keys"]).iter().map(text).collect();
            format!("keyed:{}", keys.join(","))
        }
        (Some("set"), _) => "set".to_owned(),
        (None, Some(key)) if merges => format!("keyed:{key}"),
        (None, None) if merges => "set".to_owned(),
        _ => "atomic".to_owned(),
    }
}

/// `apps.Deployment` for `io.k8s.api.apps.v1.Deployment`.
fn class_name(id: &str) -> String {
    let words: Vec<&str> = id.rsplit('.').collect();
    format!("{}.{}", words.get(2).unwrap_or(&""), words[0])
}

/// The first sentence of a schema's description, on one line.
fn summary(schema: &Json) -> String {
    let paragraph = text(&schema["description"]).split("\n\n").next().unwrap_or_default();
    let mut words = Vec::new();
    let is_gap = |character: char| character.is_whitespace() || formwork_rules::is_invisible(character);
    for word in paragraph.split(is_gap).filter(|word| !word.is_empty()) {
        words.push(word);
        if word.ends_with('.') && !["e.g.", "i.e.", "etc."].iter().any(|short| word.ends_with(short)) {
            break;
        }
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kinds::MINORS;

    #[test]
    fn the_committed_table_is_written_as_it_is_read() {
        let text = include_str!("../../table/api.tsv");
        let (_, rest) = text.split_once('\n').expect("a first line");
        assert_eq!(Rows::before(text, MINORS.end() + 1).expect("it is valid").text(), rest);
        assert!(!Rows::before(text, 36).expect("it is valid").text().contains("MutatingAdmissionPolicy"));
    }
}
