//! Chooses the types that a discovery scans, and accounts for the others.

use formwork_commands::records::unmanaged::UnmanagedDoc;
use formwork_core_model::{Suggest, TypeName};
use formwork_engine::{Discoveries, Unsupported};
use formwork_rules::Wildcards;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TargetTypes;
use std::collections::BTreeMap;

/// The most types that one request may name.
const MAX_PATTERNS: usize = 256;
/// The longest name of a type in a request, in bytes.
const MAX_PATTERN_BYTES: usize = 256;

/// The extent of the scan of one target. Types that the request does not select are in no list.
#[derive(Clone, Debug, Default)]
pub struct TargetCoverage {
    /// The target's label.
    pub target: String,
    /// Its types.
    pub types: TargetTypes,
    /// The types that the discovery filters exclude.
    pub excluded: Vec<TypeName>,
    /// The types that a setting of the target hides, each with its name.
    pub hidden: BTreeMap<TypeName, String>,
    /// The objects that the plugin saw and cannot manage.
    pub unsupported: Vec<Unsupported>,
    /// How many of the found objects the cloud has created by itself.
    pub defaults: usize,
}

impl TargetCoverage {
    pub(crate) fn new(target: &str, mut types: TargetTypes, scan: &Discoveries) -> Self {
        types.unlistable.extend(types.listed.iter().filter(|name| scan.unlistable.contains(name)).cloned());
        types.listed.retain(|name| !scan.unlistable.contains(name) && !scan.excluded.contains(name));
        Self {
            target: target.to_owned(),
            types,
            excluded: scan.excluded.clone(),
            hidden: scan.hidden.clone(),
            unsupported: scan.unsupported.clone(),
            defaults: 0,
        }
    }
}

/// The types that match one of the patterns; all of them if there is none.
pub(crate) fn selected(mut types: TargetTypes, patterns: &[String]) -> TargetTypes {
    if patterns.is_empty() {
        return types;
    }
    for names in [&mut types.listed, &mut types.on_request, &mut types.unlistable] {
        names.retain(|name| patterns.iter().any(|pattern| Wildcards::Star.matches(pattern, name.as_str())));
    }
    let is_named = |name: &TypeName| patterns.iter().any(|pattern| pattern == name.as_str());
    types.listed.extend(types.on_request.iter().filter(|name| is_named(name)).cloned());
    types.on_request.retain(|name| !is_named(name));
    types
}

/// Checks that each pattern matches a type of one of the targets.
pub(crate) fn check_patterns(patterns: &[String], targets: &[TargetTypes]) -> Result<(), ControlError> {
    if patterns.len() > MAX_PATTERNS || patterns.iter().any(|pattern| pattern.len() > MAX_PATTERN_BYTES) {
        return Err(ControlError::validation(format!(
            "A discovery can name at most {MAX_PATTERNS} types of {MAX_PATTERN_BYTES} bytes. Use `*` to match several."
        )));
    }
    let lists = targets.iter().flat_map(|types| [&types.listed, &types.on_request, &types.unlistable]);
    let names: Vec<&str> = lists.flatten().map(TypeName::as_str).collect();
    for pattern in patterns {
        if !names.iter().any(|name| Wildcards::Star.matches(pattern, name)) {
            let hint = Suggest::default().hint(pattern, names.iter().copied());
            let hint = hint.as_deref().unwrap_or("find its name with `formwork types`");
            return Err(ControlError::validation(format!(
                "No scanned target has the type `{pattern}`: {hint}"
            )));
        }
    }
    Ok(())
}

/// Keeps a default object marked while it is unchanged. The evidence is often in another type, which a narrowed or
/// failed scan lacks.
pub(crate) fn keep_default_marks(docs: &mut [UnmanagedDoc], earlier: &[UnmanagedDoc]) {
    let key = |doc: &UnmanagedDoc| (doc.type_name.clone(), doc.native_id.clone());
    let defaults: BTreeMap<_, _> =
        earlier.iter().filter(|doc| doc.is_default).map(|doc| (key(doc), doc)).collect();
    for doc in docs {
        if defaults.get(&key(doc)).is_some_and(|default| default.properties == doc.properties) {
            doc.is_default = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn types() -> TargetTypes {
        TargetTypes {
            listed: vec!["C::S3::Bucket".into(), "C::Iam::Role".into()],
            on_request: vec!["C::S3::Object".into()],
            unlistable: vec!["C::Iam::Group".into()],
        }
    }

    #[test]
    fn a_wildcard_does_not_select_a_type_that_is_scanned_on_request() {
        let listed = |pattern: &str| selected(types(), &[pattern.to_owned()]).listed;
        assert_eq!(listed("C::S3::*"), [TypeName::from("C::S3::Bucket")]);
        assert_eq!(listed("C::S3::Object"), [TypeName::from("C::S3::Object")]);
    }

    #[test]
    fn a_default_object_stays_one_until_it_changes() {
        let route = |gateway: &str, is_default: bool| UnmanagedDoc {
            target: "aws".into(),
            type_name: "C::Route::Route".into(),
            native_id: "r-1".into(),
            label: "route".to_owned(),
            properties: formwork_core_model::Stored::Plain(serde_json::json!({ "gateway_id": gateway })),
            withheld: BTreeMap::new(),
            is_default,
            found_in: None,
        };
        let mut docs = [route("igw-1", false), route("igw-2", false)];
        keep_default_marks(&mut docs, &[route("igw-1", true)]);
        assert_eq!(docs.map(|doc| doc.is_default), [true, false]);
    }

    #[test]
    fn a_misspelled_type_is_rejected() {
        let error = check_patterns(&["C::Iam::Rol".to_owned()], &[types()]).expect_err("no such type");
        assert!(error.to_string().contains("did you mean `C::Iam::Role`?"), "{error}");
    }
}
