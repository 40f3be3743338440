//! Finds a resource of the same plan that may have a deleted object under another type, or through another plugin.
//!
//! It has the object's id, and a type of a similar name. That is no proof, so the delete is only refused.

use super::evidence::provider_id;
use super::{ObjectToDelete, OwnerSearch, RowObject};
use formwork_core_model::{Evidence, Object, OperationKind, ResourceKind, TypeName};
use formwork_engine_core::{OtherOwner, namespace_of};
use formwork_store_core::StoreError;

impl OwnerSearch {
    /// The first such resource. Within one provider, many objects have the same id, so only a successor counts.
    pub(super) async fn retyped_owner(
        &self,
        deleted: &ObjectToDelete<'_>,
    ) -> Result<Option<OtherOwner>, StoreError> {
        let own = deleted.held;
        let own_type = &own.object.type_name;
        let similar = self.plan.types.iter().filter(|(name, pinned)| {
            let kinds = [pinned.kind(), deleted.pinned.kind()];
            *name != own_type
                && kinds.contains(&ResourceKind::ProviderPlanned)
                && !pinned.kind().only_passes_values()
                && (ends_like(name, own_type) || ends_like(own_type, name))
                && (namespace_of(name) != namespace_of(own_type)
                    || own.row.failure.is_some()
                    || self.changes().creates_any(name))
        });
        let similar: Vec<&TypeName> = similar.map(|(name, _)| name).collect();
        let id = self.bare_id(own.object);
        if similar.is_empty() || id.is_empty() || self.plan.kind == OperationKind::Delete {
            return Ok(None);
        }
        for row in &self.shared.store.reader().rows(&own.row.stack).await? {
            let is_suspect =
                |object: &&Object| similar.contains(&&object.type_name) && self.bare_id(object) == id;
            let Some(object) = row.current.as_ref().filter(is_suspect) else { continue };
            let other = RowObject { row, object };
            let is_near = if namespace_of(&object.type_name) == namespace_of(own_type) {
                object.target.name == own.object.target.name
                    && self.may_succeed(own, other)
                    && repeats(object, own.object)
            } else {
                self.may_share_server(own, other).await?
            };
            if is_near && !self.is_declared_distinct(self.is_distinct(own.row), other).await? {
                return Ok(Some(OtherOwner {
                    is_one_place: true,
                    ..self.other_owner(own, other, None, false)
                }));
            }
        }
        Ok(None)
    }

    /// An object's id, with one spelling of the separators between its parts.
    fn bare_id(&self, object: &Object) -> String {
        let id = if self.plan.abilities(&object.type_name).plans {
            provider_id(object)
        } else {
            object.native_id.to_string()
        };
        id.replace('.', "/")
    }

    /// Whether the targets of two plugins may lead to one server.
    async fn may_share_server(&self, own: RowObject<'_>, other: RowObject<'_>) -> Result<bool, StoreError> {
        let mut places = Vec::new();
        for held in [own, other] {
            let Some(target) = self.target_of(held, &self.plan.project).await? else { return Ok(false) };
            places.push(self.place_of(&target, held, false).await?);
        }
        let found = places[0].compare(&places[1], &|_, _| false);
        Ok(found.may_be_same() && found.evidence != Evidence::Part)
    }
}

/// Whether a declaration has all texts and lists of an earlier one, apart from secrets. The records of one DNS name have
/// one id too, and differ in those.
fn repeats(new: &Object, old: &Object) -> bool {
    let [new, old] = [new, old].map(|object| object.sent.comparable());
    let mut declared = old.as_object().into_iter().flatten();
    declared.all(|(key, value)| !(value.is_string() || value.is_array()) || new[key] == *value)
}

/// Whether the name of a type ends with the last part of another's, apart from a version.
fn ends_like(one: &TypeName, other: &TypeName) -> bool {
    let last = other.as_str().rsplit("::").next().unwrap_or_default();
    let name = one.as_str().trim_end_matches("V1");
    if namespace_of(one) == namespace_of(other) {
        // A type of one word and a version has only that version as its last part.
        let is_version = last.strip_prefix('V').is_some_and(|number| number.parse::<u8>().is_ok());
        !is_version && one.as_str().rsplit("::").next() == Some(last)
    } else {
        name.replace("::", "").ends_with(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_alone_makes_no_two_types_similar() {
        assert!(!ends_like(&"P::Secret::V1".into(), &"P::Role::V1".into()));
        assert!(ends_like(&"P::Kv::Secret".into(), &"P::Generic::Secret".into()));
    }
}
