//! Checks generated Pkl: finds the differences between an evaluated declaration (`written`) and the values of the
//! existing resource that it was written from (`source`).

use super::objects::is_null;
use super::{Observed, ObservedLeaf, ObservedPart, UNMANAGED, from_declared};
use crate::extract::{FieldHint, Fields};
use formwork_core_model::{Expr, Json, Ref, RefPath, RefTarget, same};
use formwork_forma_model::references::dotted;
use indexmap::IndexMap;

/// One difference.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Difference {
    /// Keys and indices, dotted.
    pub(super) path: String,
    /// Keys only, dotted, as a schema names its fields.
    pub(super) field: String,
    pub(super) kind: Kind,
}

/// The kind of a difference. It includes no value, since that may be a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Missing,
    Added,
    Changed,
}

impl Kind {
    pub(super) fn message(self) -> &'static str {
        match self {
            Self::Missing => "the extract lacks this value",
            Self::Added => "the extract sets a value here, and the source has none",
            Self::Changed => "the extract evaluates to another value here",
        }
    }
}

/// Compares the values of one resource or target.
pub(super) struct Comparison<'a> {
    /// The fields and hints of its type; `None` for a target's configuration.
    pub(super) schema: Option<(&'a Fields, &'a IndexMap<String, FieldHint>)>,
    /// Whether the source was read from a provider, and so may have outputs at any depth.
    pub(super) is_read: bool,
}

impl Comparison<'_> {
    pub(super) fn differences(&self, source: &Observed, written: &Expr) -> Vec<Difference> {
        let or_empty = |value: Observed| if is_null(&value) { Observed::empty_object() } else { value };
        self.compare(&or_empty(source.clone()), &or_empty(from_declared(written)), "", "")
    }

    /// The differences between two values. `field` is `path` without its indices.
    fn compare(&self, source: &Observed, written: &Observed, path: &str, field: &str) -> Vec<Difference> {
        let source = without_once(source);
        let written = without_once(written);
        let kind = match (source, written) {
            (Observed::Plain(source), Observed::Plain(written)) if self.is_same(source, written, field) => {
                return Vec::new();
            }
            _ if is_null(source) => Kind::Added,
            _ if is_null(written) => Kind::Missing,
            // A secret's placeholder matches any value.
            (Observed::Leaf(ObservedLeaf::Secret), _) | (_, Observed::Leaf(ObservedLeaf::Secret)) => {
                return Vec::new();
            }
            (Observed::Leaf(leaf), written) if is_same_leaf(leaf, written) => return Vec::new(),
            _ => {
                if let (Some(source), Some(written)) = (source.members(), written.members()) {
                    return self.members(Object::from_iter(source), Object::from_iter(written), path, field);
                }
                if let (Some(source), Some(written)) = (source.items(), written.items())
                    && source.len() == written.len()
                {
                    let item = |index: usize| {
                        let path = Fields::within(path, &index.to_string());
                        self.compare(&source[index], &written[index], &path, field)
                    };
                    return (0..source.len()).flat_map(item).collect();
                }
                Kind::Changed
            }
        };
        vec![Difference { path: path.to_owned(), field: field.to_owned(), kind }]
    }

    /// Compares two objects key by key, ignoring the keys that only one side can have.
    fn members(&self, source: Object, mut written: Object, path: &str, field: &str) -> Vec<Difference> {
        let mut found = Vec::new();
        let mut pairs: Vec<_> =
            source.into_iter().map(|(key, value)| (written.shift_remove(&key), Some(value), key)).collect();
        pairs.extend(written.into_iter().map(|(key, value)| (Some(value), None, key)));
        for (written, source, key) in pairs {
            let inner = Fields::within(field, &key);
            // A key that the schema does not list as settable is an output, which no declaration has.
            let is_output = self.schema.is_some_and(|(fields, _)| {
                (self.is_read || field.is_empty()) && fields.is_object(field) && !fields.contains(&inner)
            });
            // A provider never returns a write-only value, so one that the class requires becomes an input of
            // the forma.
            let is_unread =
                self.is_read && self.hint(&inner).is_some_and(|hint| hint.write_only || hint.opaque);
            let is_expected_gap = is_output && written.is_none() || is_unread && source.is_none();
            if !is_expected_gap {
                let source = source.unwrap_or_default();
                let written = written.unwrap_or_default();
                found.extend(self.compare(&source, &written, &Fields::within(path, &key), &inner));
            }
        }
        found
    }

    fn hint(&self, field: &str) -> Option<&FieldHint> {
        self.schema.and_then(|(_, hints)| hints.get(field))
    }

    /// Whether two plain values are equal. In a field with the format `json`, strings are compared after parsing.
    fn is_same(&self, source: &Json, written: &Json, field: &str) -> bool {
        let parsed = |value: &Json| match value.as_str() {
            Some(text) => serde_json::from_str::<Json>(text).ok(),
            None => Some(value.clone()),
        };
        same(source, written)
            || self.hint(field).is_some_and(|hint| hint.format == "json")
                && parsed(source).zip(parsed(written)).is_some_and(|(left, right)| same(&left, &right))
    }
}

type Object = IndexMap<std::sync::Arc<str>, Observed>;

/// Removes the `setOnce` wrappers around a value.
fn without_once(value: &Observed) -> &Observed {
    match value {
        Observed::Leaf(ObservedLeaf::Once(inner)) => without_once(inner),
        value => value,
    }
}

/// Whether a reference or a template is written as itself, or as its resolved value.
fn is_same_leaf(source: &ObservedLeaf, written: &Observed) -> bool {
    match (source, written) {
        (
            ObservedLeaf::Reference { gave, .. }
            | ObservedLeaf::Template { gave, .. }
            | ObservedLeaf::Formula { gave, .. },
            Observed::Plain(value),
        ) => gave.as_ref().is_some_and(|gave| same(gave, value)),
        (ObservedLeaf::Reference { to, .. }, Observed::Leaf(ObservedLeaf::Reference { to: other, .. })) => {
            is_same_reference(to, other)
        }
        (
            ObservedLeaf::Template { parts, .. },
            Observed::Leaf(ObservedLeaf::Template { parts: others, .. }),
        ) => are_same_parts(parts, others),
        (
            ObservedLeaf::Formula { formula, parts, .. },
            Observed::Leaf(ObservedLeaf::Formula { formula: other, parts: others, .. }),
        ) => formula == other && are_same_parts(parts, others),
        _ => false,
    }
}

fn are_same_parts(source: &[ObservedPart], written: &[ObservedPart]) -> bool {
    source.len() == written.len()
        && source.iter().zip(written).all(|pair| match pair {
            (ObservedPart::Reference(to), ObservedPart::Reference(other)) => is_same_reference(to, other),
            (part, other) => part == other,
        })
}

/// Whether two references select the same value. Their projects, resource types and visibility are ignored.
fn is_same_reference(source: &Ref, written: &Ref) -> bool {
    let is_same_target = match (&source.to, &written.to) {
        (
            RefTarget::Resource { stack, label, .. },
            RefTarget::Resource { stack: other_stack, label: other, .. },
        ) => {
            match stack {
                // An unmanaged resource gets a stack, and perhaps a label, from the extract.
                Some(stack) if *stack.name == *UNMANAGED => true,
                Some(stack) => {
                    label == other && other_stack.as_ref().is_some_and(|key| key.name == stack.name)
                }
                None => label == other,
            }
        }
        (RefTarget::Stack(stack), RefTarget::Stack(other)) => stack.name == other.name,
        (to, other) => to == other,
    };
    let part = |reference: &Ref| match &reference.path {
        RefPath::Property(path) => Some(dotted(path)),
        RefPath::Output(name) => Some(name.to_string()),
        RefPath::NativeId => None,
    };
    is_same_target
        && part(source) == part(written)
        && source.json.as_ref().map(dotted) == written.json.as_ref().map(dotted)
}
