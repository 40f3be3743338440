//! Values that are secret because of their property's type or hint, and the masks that replace secrets in output.

use crate::extract::FieldHint;
use crate::forma::{Forma, Resource, Target, TypeSchema};
use crate::references;
use crate::wire::MASK;
use formwork_core_model::setting_names::is_connection_string;
use formwork_core_model::{
    Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Path, RefTarget, Secret, Segment, Stored, Visibility, mask,
    same,
};
use std::borrow::Cow;

/// Marks a value, and everything in it, as secret.
pub fn secret(value: Expr) -> Expr {
    match value {
        Expr::Plain(Json::Null) => value,
        Expr::Plain(plain) => Expr::Leaf(ExprLeaf::Secret(Secret::new(plain))),
        Expr::Leaf(ExprLeaf::Once(inner)) => Expr::Leaf(ExprLeaf::Once(Box::new(secret(*inner)))),
        Expr::Leaf(ExprLeaf::Ref(mut reference)) => {
            if matches!(reference.to, RefTarget::Resource { .. }) {
                reference.visibility = Visibility::Opaque;
            }
            Expr::Leaf(ExprLeaf::Ref(reference))
        }
        // A template keeps its literal text, because its stored digest is that of the whole text.
        Expr::Leaf(ExprLeaf::Template(parts)) => {
            Expr::Leaf(ExprLeaf::Template(parts.into_iter().map(references::secret_part).collect()))
        }
        Expr::Leaf(ExprLeaf::Formula(formula, operands)) => {
            let operands = operands.into_iter().map(references::secret_part).collect();
            Expr::Leaf(crate::literals::sealed_formula(&formula, operands))
        }
        other => children(other, &|_, child| secret(child)),
    }
}

/// The value with `change` applied at some keys: in each element of an array on the way, and at any key for `*`.
pub(crate) fn changed_at(value: Expr, keys: &[&str], change: &impl Fn(Expr) -> Expr) -> Expr {
    let Some((key, rest)) = keys.split_first() else { return change(value) };
    if *key != "*" && lacks_member(&value, key) {
        return value;
    }
    children(value, &|name, child| match name {
        None => changed_at(child, keys, change),
        Some(name) if name == *key || *key == "*" => changed_at(child, rest, change),
        Some(_) => child,
    })
}

/// Whether a value is an object without this key.
fn lacks_member(value: &Expr, key: &str) -> bool {
    match value {
        Expr::Plain(Json::Object(members)) => !members.contains_key(key),
        Expr::Object(members) => !members.contains_key(key),
        _ => false,
    }
}

/// Maps each child of an array or object. `change` gets a member's key, or `None` for an element.
pub(crate) fn children(value: Expr, change: &dyn Fn(Option<&str>, Expr) -> Expr) -> Expr {
    let member = |(name, child): (std::sync::Arc<str>, Expr)| {
        let child = change(Some(&name), child);
        (name, child)
    };
    match value {
        Expr::Plain(Json::Array(items)) => {
            Expr::array(items.into_iter().map(|item| change(None, item.into())).collect())
        }
        Expr::Array(items) => Expr::array(items.into_iter().map(|item| change(None, item)).collect()),
        Expr::Plain(Json::Object(members)) => Expr::object(
            members.into_iter().map(|(name, child)| member((name.into(), child.into()))).collect(),
        ),
        Expr::Object(members) => Expr::object(members.into_iter().map(member).collect()),
        other => other,
    }
}

/// Turns every string in a value into a secret, for display only: strings with references lose their content.
fn hidden_strings(value: Expr) -> Expr {
    match value {
        Expr::Plain(text @ Json::String(_)) => Expr::Leaf(ExprLeaf::Secret(Secret::new(text))),
        Expr::Leaf(ExprLeaf::Template(_) | ExprLeaf::Formula(..)) => {
            Expr::Leaf(ExprLeaf::Secret(Secret::new(Json::Null)))
        }
        Expr::Leaf(ExprLeaf::Once(inner)) => Expr::Leaf(ExprLeaf::Once(Box::new(hidden_strings(*inner)))),
        other => children(other, &|_, child| hidden_strings(child)),
    }
}

impl TypeSchema {
    /// Whether a key is the identifier, or names the object's parent.
    pub(crate) fn identifies(&self, key: &str) -> bool {
        let parents = self.schema.parent_mappings.iter().map(|mapping| mapping.child_property.as_str());
        std::iter::once(self.schema.identifier.as_str()).chain(parents).any(|query| {
            let query = query.strip_prefix("$.").unwrap_or(query);
            query == key || self.names.get(key).is_some_and(|name| **name == *query)
        })
    }
}

impl Resource {
    /// The properties as they may be shown: the strings of write-only and secret fields are secrets.
    pub(crate) fn shown_properties(&self) -> Cow<'_, Expr> {
        let is_hidden = |(key, hint): &(&String, &FieldHint)| {
            hint.opaque
                || hint.write_only && !self.schema.identifies(key) && !self.schema.not_secret.contains(key)
        };
        let hints = self.schema.schema.hints.iter().chain(&self.schema.member_hints).filter(is_hidden);
        hints.fold(Cow::Borrowed(&self.properties), |properties, (key, _)| {
            let keys: Vec<&str> = key.split('.').collect();
            if properties.child(&Segment::Key(keys[0].into())).is_none() {
                return properties;
            }
            Cow::Owned(changed_at(properties.into_owned(), &keys, &hidden_strings))
        })
    }
}

impl Target {
    /// The keys that lead to each secret-typed setting and each connection string.
    fn hidden_keys(&self) -> impl Iterator<Item = Vec<String>> {
        let settings = self.config.members().unwrap_or_default().into_iter();
        let connections = settings.filter(|(name, _)| is_connection_string(name));
        self.secret_keys.iter().cloned().chain(connections.map(|(name, _)| vec![name.to_string()]))
    }

    /// The configuration as it may be shown: its secret-typed values and those of its headers are secrets.
    pub(crate) fn shown_config(&self) -> Expr {
        let mut config = self.config.clone();
        for path in formwork_core_model::credentials::in_settings(&self.config) {
            config.replace_plain(&path, |value| ExprLeaf::Secret(Secret::new(value)));
        }
        self.hidden_keys().fold(config, |config, keys| {
            changed_at(config, &keys.iter().map(String::as_str).collect::<Vec<_>>(), &hidden_strings)
        })
    }

    /// Marks the secret-typed strings in this target's `config` as secret, before it is planned.
    ///
    /// A value that an earlier release `stored` in the clear stays so until it changes: as a secret it would look changed,
    /// which may replace the target. The migration cannot find all of those, because only the forma knows the settings' types.
    pub fn seal(&self, config: Expr, stored: Option<&Stored>) -> Expr {
        fn sealed(value: Expr) -> Expr {
            match value {
                Expr::Plain(Json::String(_)) => secret(value),
                other => children(other, &|_, child| sealed(child)),
            }
        }
        // The state can encrypt only whole values.
        let config = crate::frames::with_whole_secrets(config);
        self.hidden_keys().fold(config, |config, keys| {
            let mut path = Path::root();
            // The value is unchanged if it, or an object on the way to it, equals the stored plain one.
            let is_stored_clear = keys.iter().any(|key| {
                path.push(Segment::Key(key.as_str().into()));
                let before = stored.and_then(|stored| stored.at(&path)?.into_plain());
                before
                    .zip(self.config.at(&path).and_then(Expr::into_plain))
                    .is_some_and(|(a, b)| same(&a, &b))
            });
            let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
            if is_stored_clear { config } else { changed_at(config, &keys, &sealed) }
        })
    }
}

impl Forma {
    /// Returns an error for each mask in place of a secret, as happens when the output of `eval` is applied.
    pub fn masks(&self) -> Vec<Diagnostic> {
        let configs = self.targets.iter().map(|target| {
            (target.label.as_str(), Cow::Owned(target.shown_config()), target.path.key("Config"))
        });
        let properties = (self.resources.iter()).map(|resource| {
            (
                resource.label.as_str(),
                resource.shown_properties(),
                crate::desire::properties_path(&resource.path),
            )
        });
        let mut errors = Vec::new();
        for (label, value, base) in configs.chain(properties) {
            let mut found = Vec::new();
            // In a configuration a key's name alone can make its value secret.
            find_masks(
                &value,
                base.segments().last() == Some(&Segment::Key("Config".into())),
                &mut Path::root(),
                &mut found,
            );
            errors.extend(found.into_iter().map(|path| {
                let message = format!("`{label}.{path}` is the mask of a secret, not its value");
                let path = base.join(&path);
                let place = self.source_map.place(&path);
                Diagnostic::error(ErrorCode::InvalidValue, path, message)
                    .refined(ErrorCode::MaskedSecret)
                    .at(place)
                    .hint("give the real value, or apply the forma itself instead of the output of `eval`")
            }));
        }
        errors
    }
}

/// Adds to `found` the path of each mask in a value. `is_secret` says whether plain data counts as secret too.
fn find_masks(value: &Expr, is_secret: bool, path: &mut Path, found: &mut Vec<Path>) {
    let mut below = |segment: Segment, child: &Expr| {
        path.push(segment);
        find_masks(child, is_secret, path, found);
        path.pop();
    };
    match value {
        Expr::Leaf(ExprLeaf::Secret(secret)) => find_in_data(secret.expose(), true, path, found),
        Expr::Leaf(ExprLeaf::Once(inner)) => find_masks(inner, is_secret, path, found),
        Expr::Leaf(_) => {}
        Expr::Plain(data) => find_in_data(data, is_secret, path, found),
        Expr::Array(items) => items.iter().enumerate().for_each(|(at, item)| below(Segment::Index(at), item)),
        Expr::Object(members) => {
            members.iter().for_each(|(key, child)| below(Segment::Key(key.clone()), child));
        }
    }
}

/// Adds the paths of masks in plain data: the text `(secret)` in a secret, and the mask object of API responses in a
/// secret or as a whole property.
fn find_in_data(data: &Json, is_secret: bool, path: &Path, found: &mut Vec<Path>) {
    let is_property = path.segments().len() == 1;
    if is_secret && *data == MASK || (is_secret || is_property) && data.is_object() && *data == mask() {
        found.push(path.clone());
    } else if is_secret || path.is_root() {
        for (at, item) in data.as_array().into_iter().flatten().enumerate() {
            find_in_data(item, is_secret, &path.index(at), found);
        }
        for (key, member) in data.as_object().into_iter().flatten() {
            find_in_data(member, is_secret, &path.key(key.as_str()), found);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_connection_string_is_sealed_unless_it_is_stored_in_the_clear() {
        let settings = json!({ "dsn": "app:sunshine@db/shop", "region": "west" });
        let target = Target {
            label: "db".into(),
            namespace: "SQL".into(),
            config: settings.clone().into(),
            config_schema: None,
            secret_keys: Vec::new(),
            discoverable: false,
            reaping: None,
            place: None,
            path: Path::root(),
        };
        let is_clear =
            |config: &Expr, key: &str| config.at(&Path::of([key])).and_then(Expr::into_plain).is_some();
        for config in [target.seal(target.config.clone(), None), target.shown_config()] {
            assert!(!is_clear(&config, "dsn") && is_clear(&config, "region"));
        }
        assert!(is_clear(&target.seal(target.config.clone(), Some(&Stored::Plain(settings))), "dsn"));
    }
}
