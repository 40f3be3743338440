//! Keeps a patched resource linked to the resources that its source refers to.
//!
//! A patch file does not declare those, so it has a literal where the source has a reference, or only a part of a collection.

use crate::records::from_rows::{Rows, names, resolved_value};
use formwork_core_model::{
    Expr, ExprLeaf, Json, Label, Path, Ref, RefTarget, Row, Schema, Segment, Stored, Visibility,
};
use indexmap::IndexMap;
use std::collections::BTreeSet;

/// The resources that a row refers to.
pub(super) struct Referents<'a> {
    rows: Vec<&'a Row>,
    /// The labels that the patch declares. The values of those resources may be about to change.
    patched: &'a BTreeSet<Label>,
}

impl<'a> Referents<'a> {
    pub(super) fn new(row: &Row, known: &'a Rows<'_>, patched: &'a BTreeSet<Label>) -> Self {
        let rows = row.references.iter().filter_map(|id| Some(&**known.get(id)?));
        Self { rows: rows.filter(|referent| referent.is_live()).collect(), patched }
    }

    /// Whether a reference means one of them.
    pub(crate) fn has(&self, reference: &Ref) -> bool {
        self.rows.iter().any(|row| names(reference, row))
    }

    /// The value of a reference, if it is public and the patch leaves it as it is.
    pub(super) fn settled_value(&self, reference: &Ref) -> Option<Json> {
        let row = self.rows.iter().find(|row| names(reference, row))?;
        let is_plain = reference.json.is_none() && !matches!(reference.visibility, Visibility::Opaque);
        resolved_value(row, &reference.path).filter(|_| is_plain && !self.patched.contains(&row.label))
    }
}

/// Whether a patch has to write a property even if it does not change it.
pub(super) fn is_required(schema: &Schema, name: &str) -> bool {
    schema.property(name).is_some_and(|property| property.hint.required || property.hint.required_on_create)
}

/// Restores each reference from `before` whose value the patch only repeats. `value_of` gets the name of a property and
/// its reference, and returns the value that would repeat it.
pub(super) fn restore_repeated(
    patch: &mut Expr,
    before: &Expr,
    value_of: impl Fn(&str, &Ref) -> Option<Json>,
) {
    let Some(members) = patch.members() else { return };
    let mut members: IndexMap<_, _> = members.into_iter().collect();
    for (name, own) in &mut members {
        if let Some(Expr::Leaf(ExprLeaf::Ref(reference))) = before.child(&Segment::Key(name.clone()))
            && value_of(name, &reference).is_some_and(|value| own.as_plain() == Some(&value))
        {
            *own = Expr::Leaf(ExprLeaf::Ref(reference));
        }
    }
    *patch = Expr::object(members);
}

/// The references from `before` that a completed patch lacks, although their `sent` values stay in the object.
pub(super) fn lost_references(patch: &Expr, before: &Expr, sent: &Stored) -> Vec<Ref> {
    let kept: Vec<RefTarget> = references(patch).into_iter().map(|(_, reference)| reference.to).collect();
    let mut lost = Vec::new();
    for (path, reference) in references(before) {
        // A list keeps its elements, and those of the patch have other indices.
        let is_in_list = path.segments().iter().any(|segment| segment.position().is_some());
        let old = sent.at(&path).map(|value| value.comparable());
        let stays = is_in_list || patch.at(&path).is_none_or(|own| own.as_plain() == old.as_ref());
        if stays && !kept.contains(&reference.to) {
            lost.push(reference);
        }
    }
    lost
}

fn references(properties: &Expr) -> Vec<(Path, Ref)> {
    let mut found = Vec::new();
    properties.for_each_leaf(&mut |path, leaf| {
        if !matches!(leaf, ExprLeaf::Once(_)) {
            found.extend(leaf.references().into_iter().map(|reference| (path.clone(), reference.clone())));
        }
    });
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn stock() -> Expr {
        let to = RefTarget::Resource { stack: None, type_name: None, label: Label::new("stock") };
        Expr::Leaf(ExprLeaf::Ref(Ref::to(to)))
    }

    fn using(value: Expr) -> Expr {
        Expr::object(IndexMap::from([("uses".into(), value)]))
    }

    #[test]
    fn only_a_repeated_value_gets_its_reference_back() {
        for (written, expected) in [("stock", 1), ("other", 0)] {
            let mut patch = Expr::Plain(json!({ "uses": written }));
            restore_repeated(&mut patch, &using(stock()), |_, _| Some(json!("stock")));
            assert_eq!(references(&patch).len(), expected, "{written}");
        }
    }

    #[test]
    fn a_reference_is_lost_only_if_its_value_stays() {
        let lost = |before: Expr, sent: Json, patch: Expr| {
            lost_references(&using(patch), &using(before), &Stored::Plain(json!({ "uses": sent }))).len()
        };
        assert_eq!(lost(Expr::array(vec![stock()]), json!(["stock"]), Expr::Plain(json!(["other"]))), 1);
        assert_eq!(lost(stock(), json!("stock"), Expr::Plain(json!("stock"))), 1);
        assert_eq!(lost(stock(), json!("stock"), Expr::Plain(json!("other"))), 0);
        assert_eq!(lost(stock(), json!("stock"), stock()), 0);
    }
}
