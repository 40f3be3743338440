//! Finds the secrets that earlier releases stored in the clear, by their places in a resource's properties.

use formwork_core_model::setting_names::is_connection_string;
use formwork_core_model::target::{CONFIG, config_path, is_target};
use formwork_core_model::{Catalog as _, Expr, Json, Path, Schema, TypeName, credentials, mask};
use formwork_planner::is_write_only;
use formwork_platform::Platform;

/// The type whose checksum releases up to 0.2.0 stored even if its content was secret.
pub(super) const FILE: &str = "LOCAL::FS::File";

/// The paths at which a string is secret in any form of these masked properties. `first_schema` is the type's schema in
/// release 0.1.0, if it was used then.
pub(super) fn find_paths(type_name: &TypeName, first_schema: Option<&Schema>, masked: &Json) -> Vec<Path> {
    if is_target(type_name) {
        let names = masked[CONFIG].as_object().into_iter().flatten().map(|(name, _)| name.as_str());
        return names
            .filter(|name| is_connection_string(name))
            .map(|name| Path::of([CONFIG, name]))
            .chain(find_in_settings(masked))
            .collect();
    }
    if type_name.as_str() == FILE {
        let is_secret =
            ["content", "contentBase64", "secretContent"].iter().any(|name| masked[*name] == mask());
        return if is_secret { vec![Path::of(["sha256"])] } else { Vec::new() };
    }
    if let Some(rules) = Platform::catalog().get(type_name) {
        return rules.sensitive(&Expr::Plain(masked.clone()));
    }
    let Some(schema) = first_schema else { return Vec::new() };
    // A write-only property was one secret. Only a write-only key inside another property was in the clear.
    find_strings(masked, &Path::root(), &|path, _| {
        let property: Path = path.segments().iter().take(1).cloned().collect();
        is_write_only(schema, path) && !is_write_only(schema, &property)
    })
}

/// The paths of the headers and other unmarked credentials in a target's masked properties.
pub(super) fn find_in_settings(masked: &Json) -> Vec<Path> {
    let paths = credentials::in_settings(&Expr::Plain(masked[CONFIG].clone()));
    paths.iter().map(|path| config_path().join(path)).collect()
}

/// The paths of the strings in the value at `at` that `is_wanted` accepts.
pub(super) fn find_strings(value: &Json, at: &Path, is_wanted: &dyn Fn(&Path, &str) -> bool) -> Vec<Path> {
    let mut found = Vec::new();
    if value.as_str().is_some_and(|text| is_wanted(at, text)) {
        found.push(at.clone());
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        found.extend(find_strings(item, &at.index(index), is_wanted));
    }
    for (name, member) in value.as_object().into_iter().flatten() {
        found.extend(find_strings(member, &at.key(name.as_str()), is_wanted));
    }
    found
}
