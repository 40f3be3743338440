//! `dependsOn` and `ignoreChanges`: the options that any resource can have.
//!
//! They are part of the declaration's [`Metadata`], so a step and a row have them too.

use crate::{
    Expr, ExprLeaf, Json, Path, PathPattern, RefTarget, ResourceDesired, Secret, Selector, TypeRules,
};
use std::sync::Arc;

/// The options of one resource.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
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

    /// Whether a type's provider is sent the ignored paths, and leaves them alone itself.
    pub fn is_left_to_provider(rules: &dyn TypeRules) -> bool {
        rules.abilities().plans && rules.schema().property(Self::PROPERTY).is_some()
    }

    /// Whether it has no option.
    pub fn is_empty(&self) -> bool {
        self.depends_on.is_empty() && self.ignore_changes.is_empty()
    }

    /// Sorts both lists, and removes repetitions.
    pub(crate) fn sort(&mut self) {
        self.depends_on.sort_by_cached_key(Self::address);
        self.depends_on.dedup();
        self.ignore_changes.sort_by_cached_key(ToString::to_string);
        self.ignore_changes.dedup();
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
        self.metadata = self.metadata.with_lifecycle(lifecycle);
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
        by_label.chain(self.metadata.lifecycle().depends_on.iter().map(|on| {
            let path = self.path.key("DependsOn").key(Lifecycle::address(on));
            (on.clone(), path)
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
