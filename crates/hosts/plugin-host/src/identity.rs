//! Finds the properties that identify the objects of a type.

use formwork_core_model::Path;
use formwork_forma::extract::ResourceDescriptor;

/// Returns the paths that become part of the native id or the label: the identifier, the properties that
/// refer to the parent, and the target of the label query. Queries that select among elements are omitted,
/// because their path depends on the value.
pub(crate) fn identifying_paths(descriptor: &ResourceDescriptor, label: Option<&str>) -> Vec<Path> {
    let parents = descriptor.schema.parent_mappings.iter().map(|mapping| mapping.child_property.as_str());
    let queries = std::iter::once(descriptor.schema.identifier.as_str()).chain(parents).chain(label);
    let mut found = Vec::new();
    for path in queries.filter_map(|query| path(descriptor, query)) {
        if !found.contains(&path) {
            found.push(path);
        }
    }
    found
}

/// Resolves a query to the path of a declared field. The query may use the field's key or its Pkl name.
pub(crate) fn path(descriptor: &ResourceDescriptor, query: &str) -> Option<Path> {
    let query = query.strip_prefix('$').unwrap_or(query);
    let query = query.strip_prefix('.').unwrap_or(query);
    if query.contains(['[', '*', '?']) {
        return None;
    }
    let mut parts = query.split('.');
    let first = parts.next().filter(|part| !part.is_empty())?;
    // `names` maps each field's key to its Pkl name. A key takes precedence.
    let is_key = descriptor.names.contains_key(first).then_some(first);
    let named = || descriptor.names.iter().find(|(_, name)| *name == first).map(|(key, _)| key.as_str());
    let key = is_key.or_else(named)?;
    let is_declared = descriptor.schema.fields.iter().any(|field| field == key);
    is_declared.then(|| parts.fold(Path::root().key(key), |path, part| path.key(part)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn paths(identifier: &str, label: Option<&str>) -> Vec<String> {
        let described = json!({
            "Type": "T::Test::Thing", "Module": "thing.pkl", "Class": "Thing",
            "Schema": {
                "Identifier": identifier, "Fields": ["Name", "Meta", "Database"],
                "Hints": {}, "Discoverable": true, "Extractable": true, "Portable": false,
                "Parent": "T::Test::Database",
                "ParentMappings": [{ "parentProperty": "Name", "childProperty": "Database" }],
            },
            "MemberHints": {}, "Descriptions": {}, "Defaults": [],
            "Names": { "Name": "name", "Meta": "meta", "Database": "database" },
        });
        let descriptor = serde_json::from_value(described).expect("the descriptor is sound");
        identifying_paths(&descriptor, label).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn what_is_known_by_is_the_identifier_the_parent_and_the_label() {
        assert_eq!(paths("name", None), ["Name", "Database"]);
        assert_eq!(paths("$.Meta.uid", Some("$.Name")), ["Meta.uid", "Database", "Name"]);
        assert_eq!(paths("Arn", Some("$.Tags[?(@.Key=='Name')].Value")), ["Database"], "an output, a choice");
    }
}
