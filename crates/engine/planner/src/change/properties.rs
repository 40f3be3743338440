//! The declared properties of one resource, resolved as far as possible. Literals are borrowed.

use super::view::View;
use formwork_core_model::{Json, Planned, PlannedLeaf, Ref, same};
use indexmap::IndexMap;
use std::borrow::Cow;

/// The references whose values a planned value waits for, in order.
pub(crate) fn awaited_by(value: &Planned) -> impl Iterator<Item = &Ref> {
    value.leaves().flat_map(|leaf| if let PlannedLeaf::Unknown { from, .. } = leaf { &from[..] } else { &[] })
}

/// One declared property.
#[derive(Clone, Debug)]
pub(crate) enum Member<'a> {
    /// A literal, as declared.
    Json(&'a Json),
    /// A value with resolved references or secrets.
    Planned(Cow<'a, Planned>),
}

/// The declared properties in the order of their declaration.
#[derive(Clone, Debug, Default)]
pub(crate) struct DeclaredProperties<'a>(pub(crate) Vec<(Cow<'a, str>, Member<'a>)>);

impl Member<'_> {
    pub(crate) fn view(&self) -> View<'_, PlannedLeaf> {
        match self {
            Self::Json(value) => View::Json(value),
            Self::Planned(value) => View::of(value),
        }
    }

    pub(crate) fn to_planned(&self) -> Planned {
        match self {
            Self::Json(value) => Planned::Plain((*value).clone()),
            Self::Planned(value) => value.clone().into_owned(),
        }
    }

    /// Whether the provider's own copy is kept, so that nothing is sent.
    pub(crate) fn is_kept(&self) -> bool {
        matches!(self, Self::Planned(value) if matches!(**value, Planned::Leaf(PlannedLeaf::Kept(_))))
    }

    /// Appends the unresolved references in this value to `into`, without duplicates.
    pub(crate) fn collect_waits(&self, into: &mut Vec<Ref>) {
        let Self::Planned(value) = self else { return };
        for reference in awaited_by(value) {
            if !into.contains(reference) {
                into.push(reference.clone());
            }
        }
    }
}

impl<'a> DeclaredProperties<'a> {
    /// The members of a value; empty if it is not an object.
    pub(crate) fn from_properties(properties: &'a Planned) -> Self {
        match properties {
            Planned::Plain(Json::Object(members)) => {
                Self(members.iter().map(|(name, value)| (name.into(), Member::Json(value))).collect())
            }
            Planned::Object(members) => Self(
                members
                    .iter()
                    .map(|(name, value)| ((&**name).into(), Member::Planned(Cow::Borrowed(value))))
                    .collect(),
            ),
            _ => Self::default(),
        }
    }

    /// [`from_properties`](Self::from_properties), without borrowing.
    pub(crate) fn owning(properties: &Planned) -> Self {
        let members = properties.members().unwrap_or_default().into_iter();
        Self(
            members
                .map(|(name, value)| (name.to_string().into(), Member::Planned(Cow::Owned(value))))
                .collect(),
        )
    }

    /// Whether these are all literals, and the same as the members of `other`. Nothing is copied.
    pub(crate) fn are_literals_of(&self, other: &Json) -> bool {
        let Some(other) = other.as_object() else { return false };
        self.0.len() == other.len()
            && self.0.iter().all(|(name, member)| match (member, other.get(&**name)) {
                (Member::Json(declared), Some(other)) => same(declared, other),
                _ => false,
            })
    }

    /// The properties as one owned value.
    pub(crate) fn to_planned(&self) -> Planned {
        let members: IndexMap<_, _> =
            self.0.iter().map(|(name, member)| ((&**name).into(), member.to_planned())).collect();
        Planned::object(members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn literals_match_only_an_object_with_the_same_members() {
        let properties = Planned::Plain(json!({ "a": 1, "b": null }));
        let declared = DeclaredProperties::from_properties(&properties);
        assert!(declared.are_literals_of(&json!({ "b": null, "a": 1.0 })));
        assert!(!declared.are_literals_of(&json!({ "a": 2, "b": null })));
        assert!(!declared.are_literals_of(&json!({ "a": 1, "c": null })));
        assert!(!declared.are_literals_of(&json!({ "a": 1, "b": null, "c": 3 })));
    }
}
