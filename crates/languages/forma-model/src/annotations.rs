//! Details of a declaration that the values sent to the provider do not show. They are stored in the metadata of the
//! resource's row (its record in the state), so that `extract` can reproduce them.
//!
//! The metadata holds nothing that the row does not already hold in the clear. The literal parts of a secret string
//! count as secret.

use crate::extract::{Observed, ObservedLeaf, ObservedPart, from_declared, from_stored};
use crate::{frames, references};
use formwork_core_model::{
    Expr, ExprLeaf, Json, Lifecycle, Metadata, Part, Path, ProjectId, ReplaceOrder, ResourceDesired, Row,
    Schema, Segment, Stored, Visibility,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The metadata of a row that a forma declares.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
pub struct Annotations {
    /// The name of the group that the author put the resource in.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Arc<str>>,
    /// The replacement order, if the declaration sets one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub replace_order: Option<ReplaceOrder>,
    /// The objects that a rotation may replace, if the declaration says so.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holds_only_secret: Option<crate::SecretHolders>,
    /// See [`Metadata::is_distinct`].
    #[serde(rename = "$distinct", skip_serializing_if = "std::ops::Not::not")]
    pub is_distinct: bool,
    /// The mark of earlier patches, which only a declaration from the stack's source removes.
    #[serde(rename = "$patch", skip_serializing_if = "Option::is_none")]
    pub(crate) patch_mark: Option<Json>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) values: Vec<(Vec<Step>, Form)>,
}

/// How a value was declared.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Form {
    SetOnce,
    /// A string with embedded references, in wire format.
    Embed(String),
}

/// One step towards a value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Step {
    Key(Arc<str>),
    /// An array index with the element's scalar members. A reordered set is not sent again, so the index alone may
    /// point to another element of the sent value.
    Element(usize, BTreeMap<Arc<str>, Json>),
}

impl Annotations {
    /// Returns the annotations of a row, or empty ones if its metadata has another shape.
    pub fn of_row(row: &Row) -> Self {
        Self::from_metadata(row.declared_metadata())
    }

    /// Parses the annotations in some metadata; empty ones if there are none, or they have another shape.
    pub fn from_metadata(metadata: &Metadata) -> Self {
        metadata.annotations().and_then(|annotations| Self::deserialize(annotations).ok()).unwrap_or_default()
    }

    /// Collects the annotations of declared properties, whose type has this schema.
    pub(crate) fn of_properties(properties: &Expr, schema: Option<&Schema>) -> Self {
        let mut values = BTreeMap::new();
        properties.for_each_leaf(&mut |path, leaf| {
            let is_public = || schema.is_some_and(|schema| !is_private(schema, path));
            let form = match leaf {
                ExprLeaf::Once(_) => Form::SetOnce,
                _ if is_public()
                    && let Some(text) = clear_text(leaf) =>
                {
                    Form::Embed(text)
                }
                _ => return,
            };
            values.insert(path.clone(), (steps(is_public().then_some(properties), path), form));
        });
        Self { values: values.into_values().collect(), ..Self::default() }
    }

    /// Copies into a patch (a partial declaration) the annotations of every property that the patch does not set.
    pub fn patch(mut self, patch: &mut ResourceDesired) {
        let own = Self::from_metadata(&patch.metadata);
        let is_named = |key: &Arc<str>| patch.properties.child(&Segment::Key(Arc::clone(key))).is_some();
        self.values.retain(|(steps, _)| !matches!(steps.first(), Some(Step::Key(key)) if is_named(key)));
        self.values.extend(own.values);
        let group = own.group.or(self.group.take());
        let replace_order = own.replace_order.or(self.replace_order);
        let is_distinct = own.is_distinct || self.is_distinct;
        patch.handling.order = replace_order;
        let holds_only_secret = own.holds_only_secret.or(self.holds_only_secret.take());
        patch.metadata =
            Self { group, replace_order, holds_only_secret, is_distinct, ..self }.into_metadata();
    }

    /// Removes the text of each string with references that a declaration, rebuilt from a row, has made secret since.
    pub fn drop_secret_texts(resource: &mut ResourceDesired) {
        let public: Vec<String> = resource.properties.leaves().filter_map(clear_text).collect();
        let mut annotations = Self::from_metadata(&resource.metadata);
        annotations.values.retain(|(_, form)| !matches!(form, Form::Embed(text) if !public.contains(text)));
        let lifecycle = resource.metadata.lifecycle().clone();
        resource.metadata = Metadata::new(annotations.into_metadata().annotations().cloned(), lifecycle);
    }

    /// Converts them to a row's metadata.
    pub(crate) fn into_metadata(self) -> Metadata {
        let annotations = (self != Self::default()).then(|| serde_json::json!(self));
        Metadata::new(annotations, Lifecycle::default())
    }

    /// Returns the sent properties with their declared forms (`setOnce`, embedded references) restored.
    pub fn restored(&self, sent: &Stored, project: &ProjectId) -> Observed {
        let mut properties = from_stored(sent);
        for (steps, form) in &self.values {
            restore(&mut properties, steps, form, project);
        }
        properties
    }
}

/// Whether the value at `path` is in a secret or write-only property, or under a write-only key. The root counts too.
fn is_private(schema: &Schema, path: &Path) -> bool {
    let hints = schema.hints_along(path);
    path.keys().next().is_none()
        || hints.first().is_some_and(|hint| hint.opaque)
        || hints.iter().any(|hint| hint.write_only)
}

/// Whether a part of a string is neither a secret nor a reference to one.
fn is_clear(part: &Part) -> bool {
    match part {
        Part::Text(_) => true,
        Part::Ref(reference) => reference.visibility == Visibility::Clear,
        Part::Secret(_) => false,
    }
}

/// The wire form of a template or a formula that has no secret part.
fn clear_text(leaf: &ExprLeaf) -> Option<String> {
    match leaf {
        _ if !leaf.parts().iter().all(is_clear) => None,
        ExprLeaf::Template(parts) => Some(frames::template(parts)),
        ExprLeaf::Formula(formula, operands) => Some(frames::formula(formula, operands)),
        _ => None,
    }
}

/// The steps of a path. Without the properties, elements are known by their index alone.
fn steps(mut within: Option<&Expr>, path: &Path) -> Vec<Step> {
    let step = |segment: &Segment| {
        within = match (within, segment) {
            (Some(Expr::Object(members)), Segment::Key(key)) => members.get(key),
            (Some(Expr::Array(items)), Segment::Index(index)) => items.get(*index),
            _ => None,
        };
        match segment {
            Segment::Key(key) => Step::Key(Arc::clone(key)),
            Segment::Index(index) => Step::Element(*index, within.map_or_default(scalars)),
        }
    };
    path.segments().iter().map(step).collect()
}

/// The plain scalar members of an array element, which identify it if the array is reordered.
fn scalars(element: &Expr) -> BTreeMap<Arc<str>, Json> {
    let members = element.members().unwrap_or_default().into_iter();
    let plain = members.filter_map(|(key, member)| Some((key, member.into_plain()?)));
    plain.filter(|(_, value)| !value.is_array() && !value.is_object()).collect()
}

/// Restores the declared form of the value at `steps`. Returns whether a matching value was found.
fn restore(value: &mut Observed, steps: &[Step], form: &Form, project: &ProjectId) -> bool {
    let restored = match steps {
        [] => form.convert(value, project).map(Observed::Leaf),
        [Step::Key(key), rest @ ..] => value.members().and_then(|mut members| {
            let (_, member) = members.iter_mut().find(|(name, _)| name == key)?;
            restore(member, rest, form, project).then(|| Observed::object(members.into_iter().collect()))
        }),
        [Step::Element(index, scalars), rest @ ..] => {
            let mut items = value.items().unwrap_or_default();
            // Try the recorded index first, and then every element.
            let is_restored = std::iter::once(*index).chain(0..items.len()).any(|at| {
                items
                    .get_mut(at)
                    .is_some_and(|item| has_scalars(item, scalars) && restore(item, rest, form, project))
            });
            is_restored.then(|| Observed::array(items))
        }
    };
    let Some(restored) = restored else { return false };
    *value = restored;
    true
}

/// Whether an element has all these members, with equal values.
fn has_scalars(element: &Observed, scalars: &BTreeMap<Arc<str>, Json>) -> bool {
    scalars.iter().all(|(key, value)| {
        element.child(&Segment::Key(Arc::clone(key))).is_some_and(|member| member.as_plain() == Some(value))
    })
}

impl Form {
    /// Converts a sent value to this form; `None` if it cannot have been declared that way.
    fn convert(&self, sent: &Observed, project: &ProjectId) -> Option<ObservedLeaf> {
        let Self::Embed(template) = self else { return Some(ObservedLeaf::Once(Box::new(sent.clone()))) };
        let sent = sent.as_plain()?;
        let declared = references::parts(template, &mut |envelope| envelope.resolved(project)).ok()?;
        let parts = match from_declared(&declared) {
            Observed::Leaf(ObservedLeaf::Template { parts, .. }) => parts,
            Observed::Leaf(ObservedLeaf::Formula { formula, parts, .. }) => {
                return Some(ObservedLeaf::Formula { formula, parts, gave: Some(sent.clone()) });
            }
            _ => return None,
        };
        let text = sent.as_str()?;
        // The sent text must contain the template's literal parts, in order.
        parts.iter().try_fold(text, |rest, part| match part {
            ObservedPart::Text(literal) => rest.split_once(&**literal).map(|(_, rest)| rest),
            ObservedPart::Reference(_) => Some(rest),
        })?;
        Some(ObservedLeaf::Template { parts, gave: Some(text.into()) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Kind, PropertySchema, Ref, RefPath, RefTarget, StackKey};
    use serde_json::json;

    fn embed(literal: &str, label: &str, visibility: Visibility) -> Expr {
        let stack = Some(StackKey::new("p".into(), "main"));
        let to = RefTarget::Resource { stack, type_name: Some("A::B::C".into()), label: label.into() };
        let reference = Ref { to, path: RefPath::Property(Path::of(["id"])), json: None, visibility };
        Expr::Leaf(ExprLeaf::Template(vec![Part::Text(literal.into()), Part::Ref(reference)]))
    }

    fn object<const N: usize>(members: [(&str, Expr); N]) -> Expr {
        Expr::object(members.into_iter().map(|(key, value)| (key.into(), value)).collect())
    }

    fn metadata(properties: &Expr) -> Option<Json> {
        let mut hidden = PropertySchema::new(Kind::Any, "");
        hidden.hint.write_only = true;
        let schema = Schema {
            type_name: "A::B::C".into(),
            doc: "".into(),
            properties: [("hidden".into(), hidden)].into(),
        };
        Annotations::of_properties(properties, Some(&schema)).into_metadata().annotations().cloned()
    }

    /// Where references are restored, and to what.
    fn restored(properties: &Expr, sent: Json) -> Vec<String> {
        let annotations = Annotations::deserialize(metadata(properties).unwrap()).unwrap();
        let mut found = Vec::new();
        annotations.restored(&Stored::Plain(sent), &"p".into()).for_each_leaf(&mut |path, leaf| {
            if let ObservedLeaf::Template { parts, .. } = leaf
                && let ObservedPart::Reference(to) = &parts[1]
            {
                found.push(format!("{path}: {to}"));
            }
        });
        found
    }

    #[test]
    fn an_embed_finds_its_element_in_a_set_that_was_reordered() {
        let rule =
            |id: u8, to| object([("id", json!(id).into()), ("to", embed("x:", to, Visibility::Clear))]);
        let declared = object([("rules", Expr::array(vec![rule(1, "a"), rule(2, "b")]))]);
        let sent = json!({ "rules": [{ "id": 2, "to": "x:B" }, { "id": 1, "to": "x:A" }] });
        assert_eq!(restored(&declared, sent), ["rules[0].to: main/b.id", "rules[1].to: main/a.id"]);
    }

    #[test]
    fn a_value_that_an_embed_cannot_have_given_stays() {
        let declared = object([("to", embed("x:", "a", Visibility::Clear))]);
        for sent in [json!({ "to": "y:A" }), json!({ "to": 1 }), json!({}), json!([])] {
            assert_eq!(restored(&declared, sent), [""; 0]);
        }
    }

    /// INV-9.
    #[test]
    fn no_part_of_a_secret_is_kept() {
        assert_eq!(metadata(&object([("hidden", embed("canary", "a", Visibility::Clear))])), None);
        assert_eq!(metadata(&object([("to", embed("canary", "a", Visibility::Opaque))])), None);
        let once = Expr::Leaf(ExprLeaf::Once(Box::new(json!("canary").into())));
        let element = object([("beside", json!("canary").into()), ("once", once)]);
        let kept = metadata(&object([("hidden", Expr::array(vec![element]))]));
        assert_eq!(kept, Some(json!({ "Values": [[["hidden", [0, {}], "once"], "SetOnce"]] })));
    }
}
