//! `dependsOn` and `ignoreChanges`: the options that any resource can have.
//!
//! They are reserved members of the declaration's metadata, so a step and a row have them too.

use crate::{
    Expr, ExprLeaf, Json, Path, PathPattern, RefTarget, ResourceDesired, Secret, Selector, TypeRules,
};
use serde::Deserialize as _;
use std::sync::Arc;

const DEPENDS_ON: &str = "$depends_on";
const IGNORE_CHANGES: &str = "$ignore_changes";

/// The options of one resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Lifecycle {
    /// The resources that must exist first, each with its stack and type. A row keeps the names that they had when it was
    /// last written.
    pub depends_on: Vec<RefTarget>,
    /// The paths, by the provider's keys, whose changes are ignored once the object exists.
    pub ignore_changes: Vec<PathPattern>,
}

impl Lifecycle {
    /// The property in which a provider that plans is sent the ignored paths, if its type has it. Only that provider
    /// knows the object's whole state.
    pub const PROPERTY: &'static str = "lifecycle";

    /// Options with these dependencies and paths.
    pub fn new(depends_on: Vec<RefTarget>, ignore_changes: Vec<PathPattern>) -> Self {
        Self { depends_on, ignore_changes }
    }

    /// The options in the metadata of a declaration, a step or a row.
    pub fn of(metadata: Option<&Json>) -> Self {
        Self::new(Self::dependencies_in(metadata), Self::ignored_in(metadata))
    }

    /// Only the dependencies in some metadata.
    pub fn dependencies_in(metadata: Option<&Json>) -> Vec<RefTarget> {
        let listed = metadata.and_then(|members| members.get(DEPENDS_ON));
        listed.and_then(|list| Vec::<RefTarget>::deserialize(list).ok()).unwrap_or_default()
    }

    /// Only the ignored paths in some metadata.
    pub fn ignored_in(metadata: Option<&Json>) -> Vec<PathPattern> {
        let listed = metadata.and_then(|members| members.get(IGNORE_CHANGES)?.as_array());
        listed.into_iter().flatten().filter_map(|text| text.as_str()?.parse().ok()).collect()
    }

    /// Whether a type's provider is sent the ignored paths, and leaves them alone itself.
    pub fn is_left_to_provider(rules: &dyn TypeRules) -> bool {
        rules.abilities().plans && rules.schema().property(Self::PROPERTY).is_some()
    }

    /// Whether it has no option.
    pub fn is_empty(&self) -> bool {
        self.depends_on.is_empty() && self.ignore_changes.is_empty()
    }

    /// The metadata with these options in place of its own. Metadata that is not an object stays as it is.
    pub fn put_into(&self, metadata: Option<Json>) -> Option<Json> {
        let mut members = match metadata {
            None | Some(Json::Null) if !self.is_empty() => serde_json::Map::new(),
            Some(Json::Object(members)) => members,
            other => return other,
        };
        let was_empty = members.is_empty();
        members.retain(|key, _| key != DEPENDS_ON && key != IGNORE_CHANGES);
        if !self.depends_on.is_empty() {
            let mut sorted = self.depends_on.clone();
            sorted.sort_by_cached_key(Self::address);
            sorted.dedup();
            members.insert(DEPENDS_ON.to_owned(), serde_json::json!(sorted));
        }
        if !self.ignore_changes.is_empty() {
            members.insert(IGNORE_CHANGES.to_owned(), texts(&self.ignore_changes).into());
        }
        (was_empty || !members.is_empty()).then_some(Json::Object(members))
    }

    /// The metadata as its author wrote it, without the options.
    pub fn taken_from(metadata: Option<Json>) -> Option<Json> {
        Self::default().put_into(metadata)
    }

    /// The key of a dependency below `DependsOn` in a source map.
    pub fn address(on: &RefTarget) -> String {
        let RefTarget::Resource { stack, type_name, label } = on else { return String::new() };
        let stack = stack.as_ref().map_or("", |key| &*key.name);
        format!("{stack}/{}/{label}", type_name.as_ref().map_or("", |name| name.as_str()))
    }
}

/// The patterns as sorted texts, each once.
fn texts(patterns: &[PathPattern]) -> Vec<String> {
    let mut texts: Vec<String> = patterns.iter().map(ToString::to_string).collect();
    texts.sort_unstable();
    texts.dedup();
    texts
}

impl ResourceDesired {
    /// Stores `dependsOn` and `ignoreChanges` in the resource's metadata. Set its properties and metadata
    /// first.
    pub fn set_lifecycle(&mut self, mut lifecycle: Lifecycle, rules: Option<&dyn TypeRules>) {
        // A provider that ignores the paths itself gets them as a property, and the metadata does not keep them.
        if !lifecycle.ignore_changes.is_empty() && rules.is_some_and(Lifecycle::is_left_to_provider) {
            self.send_ignored(&std::mem::take(&mut lifecycle.ignore_changes));
        }
        for pattern in &lifecycle.ignore_changes {
            split_secrets(&mut self.properties, pattern.selectors());
        }
        self.metadata = lifecycle.put_into(self.metadata.take());
    }

    /// Appends ignored paths to the resource's `lifecycle` property, which is sent to its provider.
    fn send_ignored(&mut self, patterns: &[PathPattern]) {
        let Some(members) = self.properties.members() else { return };
        let mut members: indexmap::IndexMap<Arc<str>, Expr> = members.into_iter().collect();
        let mut paths = match members.get(Lifecycle::PROPERTY) {
            Some(Expr::Array(items)) => items.clone(),
            Some(Expr::Plain(Json::Array(items))) => items.iter().cloned().map(Expr::Plain).collect(),
            _ => Vec::new(),
        };
        paths.extend(texts(patterns).into_iter().map(|text| Expr::Plain(text.into())));
        members.insert(Lifecycle::PROPERTY.into(), Expr::array(paths));
        self.properties = Expr::object(members);
    }

    /// The resource's explicit dependencies, by label or by full name, each with its path in the source map.
    pub fn dependencies(&self) -> impl Iterator<Item = (RefTarget, Path)> {
        let by_label = self.depends_on.iter().map(|dependency| {
            (
                RefTarget::Resource { stack: None, type_name: None, label: dependency.on.clone() },
                dependency.path.clone(),
            )
        });
        by_label.chain(Lifecycle::dependencies_in(self.metadata.as_ref()).into_iter().map(|on| {
            let path = self.path.key("DependsOn").key(Lifecycle::address(&on));
            (on, path)
        }))
    }
}

/// Splits each secret object or array along the selectors into one secret for each member. A secret is
/// compared only as a whole, so one of its parts could not be ignored otherwise.
fn split_secrets(value: &mut Expr, selectors: &[Selector]) {
    let Some((first, rest)) = selectors.split_first() else { return };
    if let Expr::Leaf(ExprLeaf::Secret(whole)) = &*value {
        let part = |part: &Json| Expr::Leaf(ExprLeaf::Secret(Secret::new(part.clone())));
        *value = match whole.expose() {
            Json::Object(members) if !members.is_empty() => Expr::object(
                members.iter().map(|(key, member)| (key.as_str().into(), part(member))).collect(),
            ),
            Json::Array(items) if !items.is_empty() => Expr::array(items.iter().map(part).collect()),
            _ => return,
        };
    }
    match (value, first) {
        (Expr::Object(members), Selector::Name(name) | Selector::Key(name)) => {
            if let Some(member) = members.get_mut(name) {
                split_secrets(member, rest);
            }
        }
        (Expr::Object(members), Selector::Each) => {
            members.values_mut().for_each(|member| split_secrets(member, rest));
        }
        (Expr::Array(items), _) => {
            // A name applies to each element of a list. Any other selector stands for the elements themselves.
            let within = if matches!(first, Selector::Name(_)) { selectors } else { rest };
            for item in items {
                split_secrets(item, within);
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn options_join_and_leave_the_authors_metadata() {
        let on = RefTarget::Resource { stack: None, type_name: Some("A::B::C".into()), label: "a".into() };
        let options = Lifecycle::new(vec![on], vec!["tags.Owner".parse().expect("a path")]);
        for own in [None, Some(json!({ "team": "a" }))] {
            let metadata = options.put_into(own.clone());
            assert_eq!(Lifecycle::of(metadata.as_ref()), options);
            assert_eq!(Lifecycle::taken_from(metadata), own);
        }
        for own in [None, Some(json!({})), Some(json!(null)), Some(json!("text"))] {
            assert_eq!(Lifecycle::taken_from(own.clone()), own);
        }
    }
}
