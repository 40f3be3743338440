//! A kind's schema without references, as a CRD has it.

use super::{OpenApi, ServedKind, is_quantity, members, referred};
use formwork_core_model::Json;
use serde_json::{Map, json};

/// How deep a schema is followed, and how many parts and bytes of one kind's. Beyond any, a value is untyped.
const MAX_DEPTH: usize = 64;
const MAX_PARTS: usize = 200_000;
const MAX_BYTES: usize = 32 << 20;

impl OpenApi {
    /// The schema of a kind, without `metadata` and `status`. A recursive part is untyped.
    pub(crate) fn inlined(&self, kind: &ServedKind) -> Json {
        let mut root = self.schema(&kind.schema).clone();
        if let Some(Json::Object(properties)) = root.get_mut("properties") {
            properties.retain(|name, _| name != "metadata" && name != "status");
        }
        Inliner { api: self, within: Vec::new(), left: MAX_PARTS, bytes: 0 }.part(&root, 0)
    }
}

struct Inliner<'a> {
    api: &'a OpenApi,
    /// The references that lead to the current part.
    within: Vec<&'a str>,
    left: usize,
    /// The size of what has been copied.
    bytes: usize,
}

impl<'a> Inliner<'a> {
    /// Copies a schema, with its references replaced by their schemas. Beyond a limit it returns the untyped `{}`.
    fn part(&mut self, schema: &'a Json, depth: usize) -> Json {
        self.left = self.left.saturating_sub(1);
        if self.left == 0 || self.bytes > MAX_BYTES || depth > MAX_DEPTH {
            return json!({});
        }
        if let Some(name) = referred(schema) {
            // The field's own description takes precedence over that of the schema that it refers to.
            let mut part = self.referred(name, depth);
            if let Some(description) = schema.get("description") {
                part["description"] = self.copy(description);
            }
            return part;
        }
        let mut part = Map::new();
        for (key, value) in members(schema) {
            let value = match key.as_str() {
                "properties" => {
                    self.bytes += members(value).map(|(name, _)| name.len()).sum::<usize>();
                    members(value)
                        .map(|(name, property)| (name.clone(), self.part(property, depth + 1)))
                        .collect()
                }
                "items" | "additionalProperties" if value.is_object() => self.part(value, depth + 1),
                _ => self.copy(value),
            };
            self.bytes += key.len();
            part.insert(key.clone(), value);
        }
        // A CRD marks such a field with an extension instead of a format.
        if schema["format"] == "int-or-string" {
            part.insert("x-kubernetes-int-or-string".to_owned(), true.into());
        }
        part.into()
    }

    /// Clones a value, and counts its size against [`MAX_BYTES`].
    fn copy(&mut self, value: &Json) -> Json {
        self.bytes += value.as_str().map_or_else(|| value.to_string().len(), str::len);
        value.clone()
    }

    /// Inlines the schema that a reference names; the untyped `{}` if the reference is recursive.
    fn referred(&mut self, name: &'a str, depth: usize) -> Json {
        if is_quantity(name) {
            return json!({ "x-kubernetes-int-or-string": true, "pattern": "" });
        }
        if self.within.contains(&name) {
            return json!({});
        }
        self.within.push(name);
        let part = self.part(self.api.schema(name), depth + 1);
        self.within.pop();
        part
    }
}
