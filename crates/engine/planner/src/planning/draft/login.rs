//! Recognises the changes of a target that come with each login: a session's name, and renewed credentials.
//!
//! They are only recorded, so that the run uses them. Any other credential may be that of another user.

use super::PlanDraft;
use crate::planning::case::DeclaredResource;
use crate::planning::request_index::Referent;
use formwork_core_model::{
    Expr, ExprLeaf, Json, Object, Path, Planned, PlannedLeaf, SettingRole, Stored, StoredLeaf, is_digest,
    same,
};
use std::collections::BTreeSet;

impl PlanDraft<'_, '_> {
    /// Whether the planned properties of a target differ from the stored ones only by a new login.
    pub(crate) fn only_logs_in_again(
        &self,
        case: &DeclaredResource<'_, '_>,
        object: &Object,
        planned: &Planned,
    ) -> bool {
        // A part of a secret is not known while planning, and counts as changed.
        let marked = planned.map_leaves(|_, leaf| match leaf {
            PlannedLeaf::Unknown { .. } => Planned::Plain("\0unknown".into()),
            known => Planned::Leaf(known.clone()),
        });
        let Some(after) = marked.comparable() else { return false };
        let mut changed = Vec::new();
        add_differences(&Path::root(), &object.sent.comparable(), &after, &mut changed);
        let mut of_users = BTreeSet::new();
        let mut of_credentials = BTreeSet::new();
        for path in &changed {
            match (
                SettingRole::from_path(path, false),
                self.renewing_source(case, path, object.sent.at(path)),
            ) {
                (SettingRole::SessionName, _) => {}
                (SettingRole::Credential, Some(source)) => _ = of_credentials.insert(source),
                (SettingRole::User, Some(source)) if self.has_lease(source) => _ = of_users.insert(source),
                _ => return false,
            }
        }
        !changed.is_empty() && of_users.is_subset(&of_credentials)
    }

    /// Whether a data source hands out temporary users. One that only stores a login may have been given another.
    fn has_lease(&self, source: u32) -> bool {
        let lease =
            self.index.object_of(source).and_then(|(object, _)| object.echo.at(&Path::of(["lease_id"])));
        lease.map(|lease| lease.comparable()).is_some_and(|lease| !lease.is_null() && lease != "")
    }

    /// The data source that a setting comes from as before, if it is read with the same arguments at the same target.
    fn renewing_source(
        &self,
        case: &DeclaredResource<'_, '_>,
        path: &Path,
        stored: Option<Stored>,
    ) -> Option<u32> {
        let Expr::Leaf(ExprLeaf::Ref(declared)) = case.resource().properties.at(path)? else { return None };
        let Stored::Leaf(StoredLeaf::Held { reference, .. } | StoredLeaf::Resolved { reference, .. }) =
            stored?
        else {
            return None;
        };
        let Referent::Node(source) = self.index.find(case.node.stack, &declared.to) else { return None };
        let step = self.last_step(source).filter(|_| !self.is_pending(source))?;
        let earlier = self.index.request.rows[self.index.node(source).row?].current.as_ref()?;
        let has_same_arguments = step.after.is_none() || step.declares_as_sent(earlier) == Some(true);
        let is_renewed = self.index.node(source).abilities.data_source
            && (&declared.to, &declared.path, &declared.json)
                == (&reference.to, &reference.path, &reference.json)
            && step.target.name == earlier.target.name
            && !step.after_steps.iter().any(|on| self.steps[on.index()].configures_target())
            && has_same_arguments;
        is_renewed.then_some(source)
    }
}

/// Collects the paths of the innermost values that differ. The digest of a secret is one value.
fn add_differences(path: &Path, before: &Json, after: &Json, found: &mut Vec<Path>) {
    match (before, after) {
        _ if same(before, after) => {}
        (Json::Object(old), Json::Object(new)) if !is_digest(before) => {
            for key in old.keys().chain(new.keys().filter(|key| !old.contains_key(*key))) {
                add_differences(&path.key(key.as_str()), &before[key], &after[key], found);
            }
        }
        (Json::Array(old), Json::Array(new)) if old.len() == new.len() => {
            for (index, (old, new)) in old.iter().zip(new).enumerate() {
                add_differences(&path.index(index), old, new, found);
            }
        }
        _ => found.push(path.clone()),
    }
}
