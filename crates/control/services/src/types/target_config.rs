//! Checks a target's configuration against its plugin's schema.

use formwork_core_model::{ConfigKey, ConfigShape, Diagnostic, ErrorCode, Expr, Json, Kind, Path, Suggest};
use formwork_forma_model::versions::VERSION_KEYS;
use std::sync::Arc;

/// The declared configuration of a target.
pub struct TargetConfig<'a> {
    pub label: &'a str,
    pub namespace: &'a str,
    pub config: &'a Expr,
    /// Its path in the source.
    pub path: Path,
}

/// The errors in a target's configuration: none if it matches one of the shapes, otherwise its differences from the
/// closest shape.
pub fn misconfigured(target: &TargetConfig<'_>, shapes: &[ConfigShape]) -> Vec<Diagnostic> {
    let Some(members) = target.config.members() else { return Vec::new() };
    let problems = shapes.iter().map(|shape| shape_mismatches(target, &members, shape));
    problems.min_by_key(Vec::len).unwrap_or_default()
}

/// The unknown keys, wrong types and missing keys of a configuration, by one shape of its schema.
fn shape_mismatches(
    target: &TargetConfig<'_>,
    members: &[(Arc<str>, Expr)],
    shape: &ConfigShape,
) -> Vec<Diagnostic> {
    let ConfigShape(keys) = shape;
    let at = &target.path;
    let names = || keys.iter().map(|(name, _)| &**name);
    let of_target = format!("of the target `{}`, by the schema of `{}`", target.label, target.namespace);
    let mut found = Vec::new();
    for (name, value) in members {
        // A key that selects the API version is allowed even if the schema lacks it.
        if VERSION_KEYS.contains(&&**name) && !names().any(|known| known == &**name) {
            continue;
        }
        let path = at.key(name.clone());
        let Some((_, key)) = keys.iter().find(|(known, _)| known == name) else {
            let message = format!("There is no `{name}` in the configuration {of_target}");
            let unknown = Diagnostic::error(ErrorCode::UnknownProperty, path, message);
            found.push(match Suggest::default().nearest(name, names()) {
                Some(near) => unknown.hint(format!("did you mean `{near}`?")),
                None => unknown.note(format!("known: {}", names().collect::<Vec<_>>().join(", "))),
            });
            continue;
        };
        if let Expr::Plain(value) = value
            && !fits(value, key)
        {
            let kinds: Vec<&str> = key.kinds.iter().map(|kind| kind.in_words()).collect();
            let message = format!("`{name}` must be {} in the configuration {of_target}", kinds.join(" or "));
            found.push(Diagnostic::error(ErrorCode::WrongType, path, message));
        }
    }
    for (name, key) in keys {
        let is_set =
            members.iter().any(|(set, value)| set == name && !matches!(value, Expr::Plain(Json::Null)));
        if key.required && !is_set {
            let message = format!("`{name}` is missing in the configuration {of_target}");
            found.push(Diagnostic::error(ErrorCode::MissingProperty, at.clone(), message));
        }
    }
    found
}

/// Whether a value has a kind that the key accepts. Null passes: a missing value is reported separately.
fn fits(value: &Json, key: &ConfigKey) -> bool {
    let is = |kind: &Kind| match kind {
        Kind::String => value.is_string(),
        Kind::Boolean => value.is_boolean(),
        Kind::Integer => value.is_i64() || value.is_u64(),
        Kind::Number => value.is_number(),
        Kind::Array => value.is_array(),
        Kind::Object => value.is_object(),
        Kind::Any => true,
    };
    value.is_null() || key.kinds.is_empty() || key.kinds.iter().any(is)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn shape(keys: &[(&str, bool, Kind)]) -> ConfigShape {
        let key = |(name, required, kind): &(&str, bool, Kind)| {
            (Arc::from(*name), ConfigKey { required: *required, kinds: vec![*kind] })
        };
        ConfigShape(keys.iter().map(key).collect())
    }

    fn problems(config: Json) -> Vec<(ErrorCode, String)> {
        let path = Path::of(["Targets"]).index(0).key("Config");
        let target = TargetConfig { label: "t", namespace: "CLOUD", config: &Expr::Plain(config), path };
        let shapes = [
            shape(&[("Region", true, Kind::String), ("Port", false, Kind::Integer)]),
            shape(&[("Socket", true, Kind::String)]),
        ];
        let found = misconfigured(&target, &shapes);
        assert_eq!(misconfigured(&target, &[]), [], "nothing is known of it");
        found.into_iter().map(|diagnostic| (diagnostic.code, diagnostic.path.to_string())).collect()
    }

    #[test]
    fn a_configuration_is_one_of_those_that_there_can_be() {
        for good in [
            json!({ "Region": "north", "Port": 1 }),
            json!({ "Region": "north", "Port": null }),
            json!({ "Region": "north", "apiVersion": "v1" }),
            json!({ "Socket": "/run" }),
        ] {
            assert_eq!(problems(good.clone()), [], "{good}");
        }
        for (bad, code, place) in [
            (json!({ "Port": 1 }), ErrorCode::MissingProperty, "Targets[0].Config"),
            (json!({ "Region": null }), ErrorCode::MissingProperty, "Targets[0].Config"),
            (json!({ "Region": "a", "region": "b" }), ErrorCode::UnknownProperty, "Targets[0].Config.region"),
            (json!({ "Region": "a", "Port": "1" }), ErrorCode::WrongType, "Targets[0].Config.Port"),
            (json!({ "Socket": 1 }), ErrorCode::WrongType, "Targets[0].Config.Socket"),
        ] {
            assert_eq!(problems(bad.clone()), [(code, place.to_owned())], "{bad}");
        }
    }
}
