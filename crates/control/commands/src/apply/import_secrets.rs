//! Hides the secrets of declared targets in the objects that a plan imports there.
//!
//! A read hides the secrets of a stored target. Those of a new or changed one are not stored while it is planned, but they
//! are when the run reads the object again. The plan must not keep them, and the two reads must agree.

use formwork_core_model::{Desired, ExprLeaf, InstanceKey, Json, Segment, Stored, StoredLeaf, digest_of};
use formwork_planner::{Import, Imports};
use formwork_secret::Redactor;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Replaces each string that contains a secret of its object's target with its digest.
pub(crate) fn conceal(imports: &mut Imports, desired: &Desired, key: &InstanceKey) {
    let mut by_target: BTreeMap<&str, Redactor> = BTreeMap::new();
    for target in
        desired.stacks.iter().flat_map(|stack| &stack.resources).filter(|resource| resource.is_target())
    {
        target.properties.for_each_leaf(&mut |_, leaf| {
            if let ExprLeaf::Secret(secret) = leaf {
                by_target.entry(target.label.as_str()).or_default().add_json(secret.expose());
            }
        });
    }
    for import in imports.values_mut() {
        let (Import::Free(row) | Import::AsItIs(row)) = import else { continue };
        let Some(object) = &mut row.current else { continue };
        let Some(secrets) = by_target.get(object.target.name.as_str()) else { continue };
        let observed = object.observed.iter_mut().map(|(seen, _)| seen);
        for properties in observed.chain([&mut object.sent, &mut object.echo]) {
            *properties = concealed(properties, secrets, key);
        }
    }
}

/// A copy of a value in which each string that contains one of the `secrets` is replaced by its digest.
fn concealed(value: &Stored, secrets: &Redactor, key: &InstanceKey) -> Stored {
    match value {
        Stored::Plain(plain @ Json::String(text)) if matches!(secrets.redact(text), Cow::Owned(_)) => {
            Stored::Leaf(StoredLeaf::Digest(digest_of(key, plain)))
        }
        Stored::Plain(Json::Array(_)) | Stored::Array(_) => {
            let items = (0..).map_while(|at| value.child(&Segment::Index(at)));
            Stored::array(items.map(|item| concealed(&item, secrets, key)).collect())
        }
        _ => match value.members() {
            Some(members) => Stored::object(
                members.into_iter().map(|(name, member)| (name, concealed(&member, secrets, key))).collect(),
            ),
            None => value.clone(),
        },
    }
}
