//! Resolves the placeholders for parts of a secret that is stored as a whole, such as the keys of an imported map.
//!
//! The planner has only the digest of such a secret, and cannot look inside it.

use crate::prepare::{Preparer, open_row_slot};
use crate::shared::secrets::kept_secrecy::rewritten;
use formwork_core_model::{Desired, Expr, ExprLeaf, Json, Path, Row, Secret, StoredLeaf, Tree};
use formwork_planner::is_placeholder;
use formwork_services::error::ControlError;
use std::convert::Infallible;

/// Whether a declaration has a placeholder inside one of its properties.
pub fn has_kept_parts(desired: &Desired) -> bool {
    let mut found = false;
    for resource in desired.resources() {
        resource
            .properties
            .for_each_leaf(&mut |path, leaf| found |= path.segments().len() > 1 && is_placeholder(leaf));
    }
    found
}

impl Preparer {
    /// Gives each such placeholder its part of the stored secret. The planner rejects those that have none. `matched` has
    /// the index in `rows` for each declaration. Returns the rows whose secrets it has used.
    ///
    /// # Errors
    /// `SECRET_NOT_DECRYPTABLE`; the store fails.
    pub async fn fill_kept_parts<'r>(
        &self,
        desired: &mut Desired,
        rows: &'r [Row],
        matched: Vec<Option<usize>>,
    ) -> Result<Vec<&'r Row>, ControlError> {
        let mut sources = Vec::new();
        let resources = desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources);
        for (resource, row) in resources.zip(matched) {
            // A target's placeholders stay, since the checks of who may redirect its credentials look for them.
            let Some(row) = row.map(|row| &rows[row]).filter(|row| !row.is_target()) else { continue };
            let Some(object) = row.current.as_ref().filter(|object| object.type_name == resource.type_name)
            else {
                continue;
            };
            let mut wanted = Vec::new();
            object.sent.for_each_leaf(&mut |path, leaf| {
                if let StoredLeaf::Sealed { slot, .. } = leaf
                    && resource.properties.at(path).is_some_and(|declared| keeps_parts(&declared))
                {
                    wanted.push((path.clone(), slot.clone()));
                }
            });
            if wanted.is_empty() {
                continue;
            }
            sources.push(row);
            let slots = self.services.reader.row_slots(&row.id).await?;
            for (at, slot) in wanted {
                let Some((_, sealed)) = slots.iter().find(|(name, _)| *name == slot) else { continue };
                let whole = open_row_slot(&self.services.key, &row.id, &slot, sealed)?;
                resource.properties =
                    rewritten(&resource.properties, &Path::root(), &mut |path, declared| {
                        (*path == at).then(|| filled(declared, whole.expose()))
                    });
                // This splits the secret again along its ignored paths.
                resource.set_lifecycle(resource.metadata.lifecycle().clone(), None);
            }
        }
        Ok(sources)
    }
}

/// Whether a value has a placeholder for one of its parts.
fn keeps_parts(declared: &Expr) -> bool {
    let mut found = false;
    declared.for_each_leaf(&mut |path, leaf| found |= !path.is_root() && is_placeholder(leaf));
    found
}

/// A declared value with the parts of `whole` in place of its placeholders. If all of it is then known, it is one secret
/// again, so that an unchanged one has the stored digest.
fn filled(declared: &Expr, whole: &Json) -> Expr {
    let secret = |value: Json| Expr::Leaf(ExprLeaf::Secret(Secret::new(value)));
    let filled = rewritten(declared, &Path::root(), &mut |path, value| match value {
        Expr::Leaf(leaf) if is_placeholder(leaf) => path.get(whole).cloned().map(secret),
        // Elements are paired by position. The plan of a secret would not show that one gets another's value.
        Expr::Array(items) if path.index(items.len()).get(whole).is_some() => Some(value.clone()),
        _ => None,
    });
    let known = filled.try_map::<Infallible, ()>(&mut |_, leaf| match leaf {
        ExprLeaf::Secret(part) => Ok(Some(Tree::Plain(part.expose().clone()))),
        _ => Err(()),
    });
    known.ok().flatten().and_then(Tree::into_plain).map_or(filled, secret)
}
