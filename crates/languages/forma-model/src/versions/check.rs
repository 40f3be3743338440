//! Checks that a forma uses only types and fields that exist in the API versions of its targets.

use super::resolve::manifest_of;
use super::{
    Configs, Narrowing, SchemaManifest, VERSION_KEYS, VersionError, VersionedTarget, target_version,
};
use crate::desire::properties_path;
use crate::extract::Fields;
use crate::{Forma, Resource, Schemas};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Expr, Json, Path, TargetName};
use std::collections::BTreeMap;

/// Reports the types and fields that the version of a resource's target lacks, and versions without a schema.
/// `existing` has the known targets besides the forma's own. Resources on any other target are skipped.
///
/// If the forma's project has its own package, that package's versions count. The client has then checked the resources
/// on declared targets; those on other targets are checked if the plugin's schema has their version too.
///
/// # Errors
/// A message if a schema cannot be read.
pub fn check(forma: &Forma, existing: Configs, schemas: &dyn Schemas) -> Result<Diagnostics, String> {
    let installed = schemas.versions();
    let is_own =
        |namespace: &str| forma.package_versions.keys().any(|own| own.eq_ignore_ascii_case(namespace));
    // The versions of the project's own packages replace those of the installed ones.
    let mut manifests = installed.clone();
    manifests.retain(|namespace, _| !is_own(namespace));
    for (namespace, versions) in &forma.package_versions {
        manifests.extend(
            SchemaManifest::from_directories(versions.iter().map(String::as_str))
                .map(|manifest| (namespace.clone(), manifest)),
        );
    }
    // Check the known targets that the forma uses, and all that it declares.
    let mut configs = existing;
    configs.retain(|target, _| forma.resources.iter().any(|resource| resource.target == *target));
    let declared = forma.targets.iter();
    configs.extend(
        declared.map(|target| (target.label.clone(), (target.namespace.to_string(), target.config.clone()))),
    );
    let mut known = FieldCache { schemas, fields: BTreeMap::new() };
    let mut found = Vec::new();
    for (target, (namespace, config)) in &configs {
        match target_version(&VersionedTarget { target, namespace, config }, &manifests) {
            Ok(Some((_, version))) => {
                let is_checked =
                    is_own(namespace) && forma.targets.iter().any(|declared| declared.label == *target);
                let manifest = manifest_of(namespace, &installed)
                    .filter(|manifest| manifest.versions.contains(&version));
                let Some(manifest) = manifest else { continue };
                if is_checked || schemas.has_all_classes(&version) {
                    continue;
                }
                let api = Api { namespace, manifest, version };
                for resource in forma.resources.iter().filter(|resource| resource.target == *target) {
                    found.extend(known.check_resource(&api, resource)?);
                }
            }
            Ok(None) => {}
            Err(error) => {
                found.push(unknown_version_error(forma, target, &error, schemas.adding_command(namespace)));
            }
        }
    }
    let mut placed = Diagnostics::default();
    for diagnostic in found {
        let place = forma.source_map.place(&diagnostic.path);
        placed.push(diagnostic.at(place));
    }
    Ok(placed)
}

/// The error for a target that uses a version for which there is no schema.
fn unknown_version_error(
    forma: &Forma,
    target: &TargetName,
    error: &VersionError,
    adding: Option<String>,
) -> Diagnostic {
    let path = forma.targets.iter().find(|declared| declared.label == *target).and_then(|target| {
        let key = VERSION_KEYS.into_iter().find(|key| target.config.at(&Path::of([key])).is_some())?;
        Some(target.path.key("Config").key(key))
    });
    let adding = adding.map_or_default(|command| format!("; `{command}` adds another"));
    Diagnostic::error(ErrorCode::InvalidValue, path.unwrap_or_default(), error.to_string())
        .refined(ErrorCode::UnknownApiVersion)
        .hint(error.hint() + &adding)
}

/// The API version that one target uses.
struct Api<'a> {
    namespace: &'a str,
    manifest: &'a SchemaManifest,
    version: String,
}

/// The fields of each type, by namespace and version, loaded on demand.
struct FieldCache<'s> {
    schemas: &'s dyn Schemas,
    fields: BTreeMap<(String, String), BTreeMap<String, Fields>>,
}

impl FieldCache<'_> {
    /// The fields of a type in one version; `None` if that version lacks the type.
    fn fields(&mut self, namespace: &str, version: &str, type_name: &str) -> Result<Option<&Fields>, String> {
        let key = (namespace.to_owned(), version.to_owned());
        if !self.fields.contains_key(&key) {
            let types = self.schemas.types(namespace, &Narrowing::to(version))?.into_iter();
            self.fields.insert(
                key.clone(),
                types
                    .map(|descriptor| (descriptor.type_name, Fields::from_schema(&descriptor.schema)))
                    .collect(),
            );
        }
        Ok(self.fields[&key].get(type_name))
    }

    /// Reports a resource's type or fields if only other versions have them.
    fn check_resource(&mut self, api: &Api<'_>, resource: &Resource) -> Result<Vec<Diagnostic>, String> {
        let type_name = resource.type_name.as_str();
        let placed = |(field, path)| (Some(field), properties_path(&resource.path).join(&path));
        let missing = match self.fields(api.namespace, &api.version, type_name)? {
            Some(fields) => unknown_fields(&resource.properties, fields).into_iter().map(placed).collect(),
            None => vec![(None, resource.path.clone())],
        };
        let mut found = Vec::new();
        for (field, path) in missing {
            let with = self.versions_with(api, type_name, field.as_deref())?;
            if !with.is_empty() {
                let what = field.as_deref().unwrap_or(type_name);
                let when = in_words(&with, &api.manifest.versions);
                let message = format!("`{what}` {when}; target `{}` uses {}", resource.target, api.version);
                let error = Diagnostic::error(ErrorCode::UnknownProperty, path, message)
                    .refined(ErrorCode::NotInApiVersion);
                found.push(error.hint("set the target to a version that has it, or leave it out"));
            }
        }
        Ok(found)
    }

    /// The versions, lowest first, in which a type has a field; or the type itself, if none is given.
    fn versions_with(
        &mut self,
        api: &Api<'_>,
        type_name: &str,
        field: Option<&str>,
    ) -> Result<Vec<String>, String> {
        let mut with = Vec::new();
        for version in &api.manifest.versions {
            let fields = self.fields(api.namespace, version, type_name)?;
            if fields.is_some_and(|fields| field.is_none_or(|field| fields.contains(field))) {
                with.push(version.clone());
            }
        }
        Ok(with)
    }
}

/// The versions that have something, in words.
fn in_words(with: &[String], all: &[String]) -> String {
    let (Some(first), Some(last)) = (with.first(), with.last()) else {
        return "is not in any version".to_owned();
    };
    let position = |version: &String| all.iter().position(|other| other == version).unwrap_or_default();
    let from = position(first);
    let to = position(last);
    match (with.len() == to - from + 1, from, to + 1 == all.len()) {
        (true, _, true) => format!("needs {first} or later"),
        (true, 0, false) => format!("is only available up to {last}"),
        _ => format!("is in {} only", with.join(", ")),
    }
}

/// The fields that a resource sets and that are not among those of its type: outermost ones, in nested objects too.
fn unknown_fields(properties: &Expr, fields: &Fields) -> BTreeMap<String, Path> {
    let mut missing = BTreeMap::new();
    let mut waiting = vec![(Part::from_value(properties), String::new(), Path::root())];
    while let Some((value, outer, path)) = waiting.pop() {
        for (name, member) in value.members() {
            let field = Fields::within(&outer, name);
            if fields.contains(&field) {
                waiting.push((member, field, path.key(name)));
            } else if fields.is_object(&outer) {
                missing.entry(field).or_insert_with(|| path.key(name));
            }
        }
        let elements = value.elements().into_iter().enumerate();
        waiting.extend(elements.map(|(at, element)| (element, outer.clone(), path.index(at))));
    }
    missing
}

/// A borrowed part of a value. [`Expr::members`] would copy a large value once for each of its levels.
#[derive(Clone, Copy)]
enum Part<'a> {
    Plain(&'a Json),
    Mixed(&'a Expr),
}

impl<'a> Part<'a> {
    fn from_value(value: &'a Expr) -> Self {
        value.as_plain().map_or(Self::Mixed(value), Self::Plain)
    }

    fn members(self) -> Vec<(&'a str, Self)> {
        match self {
            Self::Plain(Json::Object(members)) => {
                members.iter().map(|(name, member)| (name.as_str(), Self::Plain(member))).collect()
            }
            Self::Mixed(Expr::Object(members)) => {
                members.iter().map(|(name, member)| (&**name, Self::from_value(member))).collect()
            }
            _ => Vec::new(),
        }
    }

    fn elements(self) -> Vec<Self> {
        match self {
            Self::Plain(Json::Array(items)) => items.iter().map(Self::Plain).collect(),
            Self::Mixed(Expr::Array(items)) => items.iter().map(Self::from_value).collect(),
            _ => Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn versions_are_told_in_few_words() {
        let all = ["v1.9", "v1.10", "v1.11"].map(str::to_owned);
        assert_eq!(in_words(&all[1..], &all), "needs v1.10 or later");
        assert_eq!(in_words(&all[..2], &all), "is only available up to v1.10");
        assert_eq!(in_words(&[all[0].clone(), all[2].clone()], &all), "is in v1.9, v1.11 only");
        assert_eq!(in_words(&all[1..2], &all), "is in v1.10 only");
    }

    #[test]
    fn what_a_type_has_not_is_found_in_nested_objects_and_lists_and_in_no_mapping() {
        let fields = ["name", "labels", "spec", "spec.size", "rules", "rules.id"].map(str::to_owned).into();
        let properties = Expr::Plain(json!({
            "name": "n", "labels": { "spec.mode": "x" }, "spec": { "size": 1, "mode": 2 },
            "rules": [{ "id": 1 }, { "id": 2, "port": { "from": 1 } }], "policy": { "deep": 1 },
        }));
        let missing = unknown_fields(&properties, &Fields(fields));
        let told: Vec<String> = missing.iter().map(|(field, path)| format!("{field} at {path}")).collect();
        assert_eq!(told, ["policy at policy", "rules.port at rules[1].port", "spec.mode at spec.mode"]);
    }
}
