//! Keeps the defaults of a patch's classes from changing an object that exists.

use crate::change::CompareRules;
use crate::change::additive::{element_name, namesake, property_of};
use crate::change::compare::entity_key;
use crate::change::rule::{hint, is_private};
use crate::change::view::View;
use formwork_core_model::{Expr, Path, Schema, Stored, UpdateMethod};
use indexmap::IndexMap;
use std::collections::BTreeSet;
use std::convert::Infallible;

/// A patch's properties without the values at the paths `defaults`. A nested object that is new keeps its defaults,
/// as does the new column of a table. `sent` and `live` are the properties of the existing object.
pub fn without_defaults(
    schema: &Schema,
    patch: &Expr,
    defaults: &[Path],
    sent: &Stored,
    live: Option<&Stored>,
) -> Expr {
    let Some(members) = patch.members() else { return patch.clone() };
    let defaults = Defaults(defaults.iter().collect());
    let mut written = IndexMap::new();
    for (name, mut value) in members {
        let path = Path::of([&name]);
        if defaults.0.contains(&path) {
            continue;
        }
        let readable = live.filter(|_| !is_private(hint(schema, &name)));
        if let Some(existing) = property_of(readable.unwrap_or(sent), &name) {
            value = defaults.replaced(value, &path, &existing, CompareRules::from_schema(schema, &name));
        }
        written.insert(name, value);
    }
    Expr::object(written)
}

struct Defaults<'a>(BTreeSet<&'a Path>);

impl Defaults<'_> {
    /// A value with the existing members in place of its defaults. They are not just left out, since an atomic value
    /// is not merged later.
    fn replaced(&self, value: Expr, path: &Path, existing: &Stored, rules: CompareRules<'_>) -> Expr {
        if let (Some(members), Some(_)) = (value.members(), existing.members()) {
            let mut result = IndexMap::new();
            for (name, member) in members {
                let inner = path.key(name.clone());
                let kept = match property_of(existing, &name) {
                    old if self.0.contains(&inner) => old.and_then(Stored::into_plain).map(Expr::Plain),
                    Some(old) => Some(self.replaced(member, &inner, &old, rules.key(&name))),
                    None => Some(member),
                };
                result.extend(kept.map(|kept| (name, kept)));
            }
            return Expr::object(result);
        }
        let (Some(elements), Some(old)) = (value.items(), existing.items()) else { return value };
        let old_names: Vec<_> = old.iter().map(|item| element_name(&item.masked())).collect();
        let new_names: Vec<_> = elements.iter().map(|item| element_name(&literals(item).masked())).collect();
        let mut result = Vec::new();
        for (at, element) in elements.into_iter().enumerate() {
            // Only a key or a name can say that an element exists already.
            let found = if let UpdateMethod::EntitySet(index) = rules.method {
                let key_of = |item: &Stored| entity_key(&index.0, View::of(item));
                let key = key_of(&literals(&element));
                old.iter().find(|other| key.is_some() && key_of(other) == key)
            } else {
                namesake(&new_names, at, &old_names).map(|other| &old[other])
            };
            result.push(match found {
                Some(other) => self.replaced(element, &path.index(at), other, rules.element()),
                None => element,
            });
        }
        Expr::array(result)
    }
}

/// A declared value without its references and secrets.
fn literals(value: &Expr) -> Stored {
    let Ok(plain) = value.try_map(&mut |_, _| Ok::<Option<Stored>, Infallible>(None));
    plain.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{IndexBy, Json, Kind, PropertySchema};
    use serde_json::json;

    fn written(patch: Json, defaults: Json, existing: Json) -> Json {
        let mut columns = PropertySchema::new(Kind::Any, "");
        columns.hint.update_method = UpdateMethod::EntitySet(IndexBy(Path::of(["name"])));
        let schema = Schema {
            type_name: "A::B::C".into(),
            doc: "".into(),
            properties: [("columns".into(), columns)].into(),
        };
        let defaults: Vec<Path> = serde_json::from_value(defaults).unwrap();
        without_defaults(&schema, &Expr::Plain(patch), &defaults, &Stored::Plain(existing), None)
            .into_plain()
            .unwrap()
    }

    #[test]
    fn only_a_new_nested_object_gets_its_defaults() {
        let patch = json!({ "login": false, "old": { "on": false, "size": 2 }, "new": { "on": false } });
        let defaults = json!([["login"], ["old", "on"], ["new", "on"]]);
        let existing = json!({ "login": true, "old": { "on": true, "size": 1 } });
        assert_eq!(
            written(patch, defaults, existing),
            json!({ "old": { "on": true, "size": 2 }, "new": { "on": false } })
        );
    }

    #[test]
    fn only_an_element_with_a_new_key_gets_its_defaults() {
        let column = |name: &str, nullable: bool| json!({ "name": name, "nullable": nullable });
        let patch = json!({ "columns": [column("note", true), column("id", true)] });
        let defaults = json!([["columns", 0, "nullable"], ["columns", 1, "nullable"]]);
        let result = written(patch, defaults, json!({ "columns": [column("id", false)] }));
        assert_eq!(result["columns"], json!([column("note", true), column("id", false)]));
    }
}
