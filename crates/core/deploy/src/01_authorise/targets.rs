//! Finds out who a shared target belongs to: the stacks that have resources there or, if there are none, the credential
//! that last configured it. Guests do not count.

use super::address::TargetAddress;
use super::guests::guests;
use super::keeper::TargetOwner;
use crate::authorise::EffectAuthoriser;
use crate::shared::targets::is_target_named;
use formwork_core_model::target::config_path;
use formwork_core_model::{
    Action, Patch, Plan, ProjectId, Row, StackId, Step, is_target_stack, sha256_hex, target_stack,
};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Record as _};
use std::collections::{BTreeMap, BTreeSet};

/// How many operations are searched for the owner of a target that has no owner record.
const MAX_SEARCHED_OPERATIONS: usize = 64;

/// The use that a project's stacks and formations make of targets. Finding it costs one read for each of them.
#[derive(Debug, Default)]
pub(super) struct TargetUsage {
    /// For each shared target, the stacks that have, or may have, an object there, apart from its guests.
    pub(super) users: BTreeMap<String, BTreeSet<String>>,
    /// For each shared target, its guests.
    pub(super) guests: BTreeMap<String, BTreeSet<String>>,
    /// The addresses of the targets that formations declare for themselves.
    pub(super) of_formations: Vec<(StackId, TargetAddress)>,
}

/// A stored, shared target.
#[derive(Debug)]
pub(super) struct SharedTarget {
    pub(super) address: TargetAddress,
    /// The credential that last configured it. Only looked up if no stack uses it.
    pub(super) keeper: Option<TargetOwner>,
}

impl EffectAuthoriser {
    /// Reads all stacks and formations of a project, to find which targets each one uses.
    pub(super) async fn usage(&self, project: &ProjectId) -> Result<TargetUsage, ControlError> {
        let mut usage = TargetUsage::default();
        let guests = guests(&*self.reader, project).await?;
        for (stack, name) in self.conventions.stack_names(&*self.reader, project).await? {
            let rows = self.reader.rows(&stack).await?;
            if !self.conventions.shares_targets(&stack) {
                usage
                    .of_formations
                    .extend(self.addresses(&rows).map(|(_, address)| (stack.clone(), address)));
                continue;
            }
            let objects = rows.iter().flat_map(|row| row.current.iter().chain(&row.deposed));
            let intents = rows.iter().filter_map(|row| Some(&row.intent.as_ref()?.target.name));
            let used: BTreeSet<_> = objects.map(|object| &object.target.name).chain(intents).collect();
            for target in used {
                let is_guest = guests.get(&stack).is_some_and(|targets| targets.contains(target.as_str()));
                let stacks = if is_guest { &mut usage.guests } else { &mut usage.users };
                stacks.entry(target.to_string()).or_default().insert(name.clone());
            }
        }
        Ok(usage)
    }

    /// The shared targets of a project, by label. Owners are looked up for the unused ones that `matters` selects.
    pub(super) async fn shared_targets(
        &self,
        project: &ProjectId,
        usage: &TargetUsage,
        matters: &(dyn Fn(&str, &TargetAddress) -> bool + Sync),
    ) -> Result<BTreeMap<String, SharedTarget>, ControlError> {
        let rows = self.reader.rows(&target_stack(project)).await?;
        let stored: Vec<_> = self.addresses(&rows).collect();
        let mut targets = BTreeMap::new();
        for (label, address) in stored {
            let is_asked = !usage.users.contains_key(&label) && matters(&label, &address);
            let keeper = if is_asked { self.target_owner(project, &label).await? } else { None };
            targets.insert(label, SharedTarget { address, keeper });
        }
        Ok(targets)
    }

    /// The label and the address of each stored target among these state records.
    fn addresses<'r>(&'r self, rows: &'r [Row]) -> impl Iterator<Item = (String, TargetAddress)> + 'r {
        rows.iter().filter(|row| is_target_named(row, row.label.as_str())).filter_map(|row| {
            Some((row.label.to_string(), TargetAddress::stored(&row.current.as_ref()?.sent, &*self.catalog)))
        })
    }

    /// The credential that last configured a target. For a target without an owner record, the history decides.
    async fn target_owner(
        &self,
        project: &ProjectId,
        label: &str,
    ) -> Result<Option<TargetOwner>, ControlError> {
        if let Some(record) = TargetOwner::load(&*self.reader, &owner_record_id(project, label)).await? {
            return Ok(Some(record.doc.checked(&self.authenticator, self.clock.now()).await?));
        }
        let stack = target_stack(project);
        // Search the latest operations on targets, newest first, for one that configured this target.
        let total = self.reader.operations(&stack, 1, 0).await?.total;
        let latest = self
            .reader
            .operations(&stack, MAX_SEARCHED_OPERATIONS, total.saturating_sub(MAX_SEARCHED_OPERATIONS))
            .await?
            .items;
        for operation in latest.into_iter().rev() {
            let Some(plan) = self.reader.plan_outline(&operation.id).await? else { continue };
            if plan.steps.iter().any(|step| configures(step) && step.label.as_str() == label) {
                return Ok(Some(TargetOwner::of_actor(operation.actor)));
            }
        }
        Ok(None)
    }
}

/// The writes that record a caller for the shared targets that a plan configures. A change counts as much as a
/// creation: otherwise whoever first took a label would get the credentials that somebody else stored under it later.
pub(crate) fn target_owner_writes(plan: &Plan, principal: &Principal) -> Vec<ObjectWrite> {
    let record = |step: &Step| {
        // Nothing is kept of an earlier record: it describes another credential.
        let object = TargetOwner::of(principal)
            .new_object(&owner_record_id(&plan.project, step.label.as_str()), Some(&plan.project));
        [forgotten_keeper(&plan.project, step.label.as_str()), ObjectWrite::Insert(object)]
    };
    plan.steps.iter().filter(|step| configures(step)).flat_map(record).collect()
}

/// The write that deletes a target's record.
pub fn forgotten_keeper(project: &ProjectId, label: &str) -> ObjectWrite {
    ObjectWrite::Delete { id: owner_record_id(project, label) }
}

/// Whether a step gives a shared target a new configuration.
pub(super) fn configures(step: &Step) -> bool {
    is_target_stack(&step.stack)
        && match (&step.action, &step.patch) {
            (Action::Update, Patch::Final(patch)) => {
                patch.iter().any(|change| config_path().contains(&change.path))
            }
            _ => step.configures_target(),
        }
}

fn owner_record_id(project: &ProjectId, label: &str) -> String {
    format!("tkp_{}", &sha256_hex(format!("{project}\n{label}").as_bytes())[..24])
}
