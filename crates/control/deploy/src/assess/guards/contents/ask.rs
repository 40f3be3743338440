//! Asks a plugin for the contents of the objects that a plan deletes at one target.
//!
//! A `DeletionSite` has those deletes, and the contained objects.

use super::DeletionSite;
use super::inventory::{Deletion, Lifetime, ObjectState};
use super::judge::{self, Containment};
use crate::assess::Assessor;
use crate::describe::contents::DeletedContents;
use crate::locate::places::Places;
use crate::prepare::PreparedPlan;
use crate::shared::targets::is_target_named;
use formwork_core_model::restore::RestoreRole;
use formwork_core_model::{ActorId, Diagnostic, Json, Plan, Row, Sameness, is_target_stack};
use formwork_engine::{Endpoint, Transition};
use formwork_plugin::{Fate, ManagedObject};
use std::collections::BTreeSet;

/// The actor that plugins see in the call.
const ACTOR: &str = "agent:contents";
/// The actor for a restore or a rollback. A plugin then lists plain data too, such as rows, since no undo deletes that.
const UNDO_ACTOR: &str = "agent:contents_restore";
/// How many levels of a remaining object's properties a plugin gets. They only have to show where the object is, and a
/// request has those of all new objects.
const MAX_LEVELS: usize = 4;
/// The longest string among them, in bytes.
const MAX_STRING: usize = 1024;

/// A plugin's answer about the deletes at one target.
#[derive(Default)]
pub(super) struct ContentsAnswer {
    /// The deletions that it answered for, as indices.
    pub(super) answered: BTreeSet<usize>,
    pub(super) contents: DeletedContents,
    pub(super) inside: Vec<Containment>,
    /// The unmanaged contents and the plugin's warnings, or the reason why there is no answer.
    pub(super) diagnostics: Vec<Diagnostic>,
}

impl Assessor {
    /// Asks the site's plugin which objects go with each delete. A failed call becomes a diagnostic.
    pub(super) async fn ask_for_contents(
        &self,
        prepared: &PreparedPlan,
        places: &Places,
        site: &DeletionSite<'_>,
    ) -> ContentsAnswer {
        let mut facts = ContentsAnswer::default();
        let plan = &*prepared.plan;
        let Some(&first) = site.deletions.first() else { return facts };
        // Without its plugin or its target, the delete is not sent either.
        let Some(plugin) = self.services.registry.plugin(&first.object.type_name) else { return facts };
        let Some(target) = target_of(first, &prepared.rows) else { return facts };

        let (objects, sent_contained_objects) = request(plan, site);
        // The plan may be replacing credentials that no longer work.
        let declared = places.reconfigured.get(target.label.as_str()).cloned();
        let endpoint = declared.unwrap_or_else(|| Endpoint::from(target.clone()));
        let is_restore = matches!(plan.restore, Some(RestoreRole::Restore { .. }));
        let is_rollback = prepared.notes.rollback_to.is_some() || prepared.notes.returns_to().is_some();
        let actor = ActorId::from(if is_restore || is_rollback { UNDO_ACTOR } else { ACTOR });
        match self.engine.contents(&plan.project, &actor, &*plugin, &endpoint, objects).await {
            Ok(all) => {
                for contents in all {
                    let Some(deletion) = site.deletions.get(contents.deleted) else { continue };
                    facts.answered.insert(contents.deleted);
                    facts.diagnostics.extend(judge::answer(plan, deletion, &contents));
                    // The plugin's indices are into the request, which lists the deleted objects first.
                    let contained_object =
                        |index: &usize| sent_contained_objects.get(index.checked_sub(site.deletions.len())?);
                    facts.inside.extend(contents.managed.iter().filter_map(contained_object).map(
                        |contained_object| Containment {
                            deletion: contents.deleted,
                            contained_object: *contained_object,
                            relation: contents.relation.clone(),
                        },
                    ));
                    facts
                        .contents
                        .insert((deletion.step.row.clone(), deletion.object.native_id.clone()), contents);
                }
            }
            Err(failure) => {
                let is_at_stake = |(contained_object, scope): &(&ObjectState<'_>, Sameness)| {
                    contained_object.remains() && *scope == Sameness::Same
                };
                // The objects that a rollback deletes were in use, so their data is at stake too.
                let is_at_stake = site.contained_objects.iter().any(is_at_stake)
                    || is_rollback
                        && site.deletions.iter().any(|deletion| !prepared.may_lose_data(deletion.step));
                facts.diagnostics.push(judge::unknown(&site.deletions, &failure.message, is_at_stake));
            }
        }
        facts
    }
}

/// The state record of a deleted object's target: the stack's own, or else the project's shared one.
fn target_of<'r>(deletion: &Deletion<'_>, rows: &'r [Row]) -> Option<&'r Row> {
    let named = || rows.iter().filter(|row| is_target_named(row, deletion.object.target.name.as_str()));
    let own = named().find(|row| row.stack == deletion.step.stack);
    own.or_else(|| named().find(|row| is_target_stack(&row.stack)))
}

/// The objects of the request: the deleted ones, then the others. Also returns the contained objects that the others stand for.
fn request(plan: &Plan, site: &DeletionSite<'_>) -> (Vec<ManagedObject>, Vec<usize>) {
    let mut objects = Vec::new();
    let mut deleted = BTreeSet::new();
    for Deletion { step, object, .. } in &site.deletions {
        deleted.insert((&object.type_name, Some(&object.native_id)));
        let mut managed =
            ManagedObject::new(object.type_name.clone(), Some(object.native_id.clone()), Fate::Deleted);
        if let Some(Transition { prior, desired }) = Transition::of_replaced(plan, step) {
            managed.prior_properties = prior;
            managed.desired_properties = desired;
        }
        objects.push(managed);
    }
    let mut sent_contained_objects = Vec::new();
    for (index, (contained_object, _)) in site.contained_objects.iter().enumerate() {
        if contained_object.remains()
            || !deleted.contains(&(contained_object.type_name, contained_object.native_id))
        {
            objects.push(managed_object(contained_object));
            sent_contained_objects.push(index);
        }
    }
    (objects, sent_contained_objects)
}

/// Describes a contained object to the plugin: its id, whether it remains, and an outline of its properties if it is new or
/// updated.
fn managed_object(contained_object: &ObjectState<'_>) -> ManagedObject {
    let fate = if contained_object.remains() { Fate::Remains } else { Fate::DeletedElsewhere };
    let mut object =
        ManagedObject::new(contained_object.type_name.clone(), contained_object.native_id.cloned(), fate);
    if let Lifetime::From(step) = contained_object.lifetime {
        let Transition { prior, desired } = Transition::new(contained_object.sent, step.after.as_ref());
        object.prior_properties = outline(prior, MAX_LEVELS);
        object.desired_properties = outline(desired, MAX_LEVELS);
    } else if contained_object.native_id.is_none() {
        // A create with an unknown outcome is known only by what was sent.
        object.desired_properties = outline(Transition::new(contained_object.sent, None).prior, MAX_LEVELS);
    }
    object
}

/// A value with `null` for its long strings and for everything below `levels`.
fn outline(value: Json, levels: usize) -> Json {
    match value {
        Json::String(text) if text.len() > MAX_STRING => Json::Null,
        Json::Array(_) | Json::Object(_) if levels == 0 => Json::Null,
        Json::Array(items) => items.into_iter().map(|item| outline(item, levels - 1)).collect(),
        Json::Object(members) => Json::Object(
            members.into_iter().map(|(name, member)| (name, outline(member, levels - 1))).collect(),
        ),
        scalar => scalar,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_outline_has_short_values_of_four_levels() {
        let value = json!({ "a": { "b": [{ "c": 1, "d": { "e": 2 } }] }, "long": "x".repeat(2000) });
        assert_eq!(
            outline(value, MAX_LEVELS),
            json!({ "a": { "b": [{ "c": 1, "d": null }] }, "long": null })
        );
    }
}
