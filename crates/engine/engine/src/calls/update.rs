//! Describes an update's change to its plugin, with the write-only values that the object was last sent.

use crate::calls::Calls;
use crate::calls::patch_document::Patcher;
use crate::calls::write_only::{PLACEHOLDER, WriteOnly, is_unread, write_only_hints};
use crate::secrets::inject::without_secrets;
use formwork_core_model::{
    Json, Path, PinnedType, RowId, Schema, Secret, StepId, Stored, StoredLeaf, Tree, digest_of,
};
use formwork_plugin::ResourcePlugin;
use std::convert::Infallible;

/// The states of an updated object. Most are those of [`CallKind::Update`](formwork_engine_core::CallKind::Update).
#[derive(Clone, Copy)]
pub(crate) struct Update<'a> {
    pub(crate) schema: &'a Schema,
    pub(crate) prior: &'a Stored,
    pub(crate) sent: &'a Stored,
    pub(crate) written: &'a Stored,
    pub(crate) is_certain: bool,
    pub(crate) desired: &'a Stored,
    /// The desired properties, with their secrets in plaintext.
    pub(crate) filled: &'a Json,
    pub(crate) kept: &'a [Path],
}

impl Calls {
    /// The prior properties and the patch of an update.
    pub(crate) async fn prior_and_patch(
        &self,
        plugin: &dyn ResourcePlugin,
        step: StepId,
        row: &RowId,
        update: Update<'_>,
    ) -> (Json, Secret<Json>) {
        let Update { schema, prior, sent, written, is_certain, desired, filled, kept } = update;
        let earlier = self.earlier_values(plugin, step, row, update).await;
        let write_only = WriteOnly { schema, earlier: earlier.expose(), desired: filled, is_certain };
        let patch =
            Patcher { schema, sent, filled, kept }.document(prior, desired, write_only.removals(prior));
        let mut properties = without_secrets(prior);
        write_only.add_to(&mut properties);
        // A content that becomes secret is concealed already. Its plugin must learn that it was public, to tighten its mode.
        let contents = self.shared.registry.hints().contents(&schema.type_name);
        let follows_hints = self.plan.types.get(&schema.type_name).is_some_and(PinnedType::follows_hints);
        for content in contents.iter().filter(|content| follows_hints && content.mode.is_some()) {
            for name in &content.properties {
                let path = Path::of([name]);
                let is_concealed =
                    matches!(prior.at(&path), Some(Stored::Leaf(leaf)) if leaf.digest().is_some());
                if is_concealed
                    && written.at(&path).is_some_and(|value| without_secrets(&value).is_string())
                    && let Some(members) = properties.as_object_mut()
                {
                    members.insert(name.to_owned(), PLACEHOLDER.into());
                }
            }
        }
        (properties, Secret::new(patch))
    }

    /// The last sent properties that have write-only values, with those in plaintext and without other secrets. A secret
    /// whose plaintext is unavailable gets a placeholder, so that the update can still replace it.
    async fn earlier_values(
        &self,
        plugin: &dyn ResourcePlugin,
        step: StepId,
        row: &RowId,
        update: Update<'_>,
    ) -> Secret<Json> {
        let Update { schema, written, desired, filled, kept, .. } = update;
        let follows_hints = self.plan.types.get(&schema.type_name).is_some_and(PinnedType::follows_hints);
        // Each spelling of a content replaces the others.
        let contents = self.shared.registry.hints().contents(&schema.type_name);
        let mut members = if follows_hints { written.members().unwrap_or_default() } else { Vec::new() };
        members.retain(|(name, _)| {
            write_only_hints(schema, name).is_some()
                && contents.iter().all(|content| content.secret_property.as_deref() != Some(&**name))
        });
        let written = Stored::object(members.into_iter().collect());
        let is_unchanged = |path: &Path, leaf: &StoredLeaf| matches!(desired.at(path), Some(Stored::Leaf(other)) if other.digest() == leaf.digest());

        // Decrypt only the secrets that change. The plaintext of an unchanged one is in the desired properties.
        let mut wanted = Vec::new();
        written.for_each_leaf(&mut |path, leaf| {
            if let StoredLeaf::Sealed { slot, .. } = leaf
                && is_unread(schema, path)
                && !is_unchanged(path, leaf)
            {
                wanted.push(slot.clone());
            }
        });
        let mut opened = formwork_core_model::SecretSlots::new();
        if !wanted.is_empty() {
            let slots = self.shared.row_slots(row, |slot| wanted.contains(slot)).await;
            opened = slots.unwrap_or_default();
            for secret in opened.values() {
                plugin.conceal(secret);
            }
            self.secrets.learn_for(step, &opened);
        }

        let Ok(plain) = written.try_map::<Infallible, Infallible>(&mut |path, leaf| {
            let stored = match leaf {
                StoredLeaf::Resolved { sent, .. } => return Ok(Some(Tree::Plain(sent.clone()))),
                _ if !is_unread(schema, path) || kept.iter().any(|kept| kept.contains(path)) => {
                    return Ok(None);
                }
                _ if is_unchanged(path, leaf) => path.get(filled),
                StoredLeaf::Sealed { slot, digest } => opened
                    .get(slot)
                    .map(Secret::expose)
                    .filter(|value| digest_of(&self.shared.key, value) == *digest),
                StoredLeaf::Digest(_) | StoredLeaf::Held { .. } => None,
            };
            // A plugin could not parse a string in place of an object.
            let placeholder = || path.get(filled).is_none_or(Json::is_string).then(|| PLACEHOLDER.into());
            Ok(stored.cloned().or_else(placeholder).map(Tree::Plain))
        });
        Secret::new(plain.and_then(Tree::into_plain).unwrap_or_default())
    }
}
