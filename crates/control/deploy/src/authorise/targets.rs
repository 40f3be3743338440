//! Finds out who a shared target belongs to: the stacks that have resources there or, if there are none, the credential
//! that last configured it. Guests do not count.

use super::address::Connection;
use super::guests::guests_among;
use super::list::Effect;
use super::owning_credential::TargetOwner;
use crate::authorise::EffectAuthoriser;
use crate::shared::targets::is_target_named;
use formwork_core_model::target::{config_path, is_target};
use formwork_core_model::{
    Action, Patch, Plan, ProjectId, Row, StackId, Step, is_target_stack, sha256_hex, target_stack,
};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Record as _, TypeAtTarget, UseFilter};
use std::collections::{BTreeMap, BTreeSet};

/// How many operations are searched for the owner of a target that has no owner record.
const MAX_SEARCHED_OPERATIONS: usize = 64;

/// The use that a project's stacks and formations make of the targets that a request has asked about so far.
#[derive(Debug, Default)]
pub(super) struct TargetUsage {
    /// The labels of the shared targets that were looked up.
    known: BTreeSet<String>,
    /// For each of them, the stacks that have, or may have, an object there, apart from its guests.
    pub(super) users: BTreeMap<String, BTreeSet<String>>,
    /// For each of them, its guests.
    pub(super) guests: BTreeMap<String, BTreeSet<String>>,
    /// The addresses of the targets that formations declare for themselves, once an address had to be compared.
    pub(super) of_formations: Option<Vec<(StackId, Connection)>>,
}

/// A stored, shared target.
#[derive(Debug)]
pub(super) struct SharedTarget {
    pub(super) address: Connection,
    /// The credential that last configured it. Only looked up if no stack uses it.
    pub(super) owning_credential: Option<TargetOwner>,
}

impl EffectAuthoriser {
    /// The shared targets of a project, by label. `usage` gets all that the decisions on `effects` depend on, and owners are
    /// looked up for the unused targets that they concern.
    pub(super) async fn shared_targets(
        &self,
        project: &ProjectId,
        usage: &mut TargetUsage,
        effects: &[&Effect],
    ) -> Result<BTreeMap<String, SharedTarget>, ControlError> {
        let shared = self.services.targets(project).await?;
        let stored: BTreeMap<_, _> = self.addresses(&shared.rows).collect();
        let mut labels = BTreeSet::new();
        let mut addresses = Vec::new();
        for effect in effects {
            note_subjects(effect, &stored, &mut labels, &mut addresses);
        }
        let reached = stored.iter().filter(|(_, other)| addresses.iter().any(|own| own.leads_to(other)));
        labels.extend(reached.map(|(label, _)| label.clone()));
        self.find_usage(project, usage, labels).await?;
        if !addresses.is_empty() && usage.of_formations.is_none() {
            usage.of_formations = Some(self.addresses_of_formations(project).await?);
        }
        let mut targets = BTreeMap::new();
        for (label, address) in stored {
            let is_asked = !usage.users.contains_key(&label)
                && effects.iter().any(|effect| concerns(effect, &label, &address));
            let owning_credential = if is_asked { self.target_owner(project, &label).await? } else { None };
            targets.insert(label, SharedTarget { address, owning_credential });
        }
        Ok(targets)
    }

    /// Adds the stacks at the shared targets with these labels to `usage`, unless it has them.
    pub(super) async fn find_usage(
        &self,
        project: &ProjectId,
        usage: &mut TargetUsage,
        mut labels: BTreeSet<String>,
    ) -> Result<(), ControlError> {
        let reader = &self.services.reader;
        labels.retain(|label| !usage.known.contains(label));
        if labels.is_empty() {
            return Ok(());
        }
        let filter = UseFilter::Targets(labels.iter().map(|label| label.as_str().into()).collect());
        let mut found = BTreeSet::new();
        for used in reader.target_uses(project, filter).await? {
            let Some(name) = used.label.clone() else { continue };
            let mut entries = vec![used.at.clone()];
            if used.is_unknown() {
                entries = reader.rows(&used.stack).await?.iter().flat_map(TypeAtTarget::of_row).collect();
            }
            for at in entries.into_iter().filter(|at| labels.contains(at.target.as_str())) {
                found.insert((used.stack.clone(), name.clone(), at.target));
            }
        }
        let stacks: Vec<&StackId> = found.iter().map(|(stack, ..)| stack).collect();
        let guests = guests_among(&*self.services.reader, &stacks).await?;
        for (stack, name, target) in found {
            let is_guest = guests.get(&stack).is_some_and(|targets| targets.contains(target.as_str()));
            let stacks = if is_guest { &mut usage.guests } else { &mut usage.users };
            stacks.entry(target.to_string()).or_default().insert(name);
        }
        usage.known.append(&mut labels);
        Ok(())
    }

    /// The addresses of the targets that a project's formations declare. Only those that have one are read.
    async fn addresses_of_formations(
        &self,
        project: &ProjectId,
    ) -> Result<Vec<(StackId, Connection)>, ControlError> {
        let reader = &self.services.reader;
        let formations = self.services.conventions.formation_names(&*self.services.reader, project).await?;
        let mut uses =
            reader.target_uses(project, UseFilter::Stacks(formations.into_keys().collect())).await?;
        uses.retain(|used| is_target(&used.at.type_name) || used.is_unknown());
        let stacks: Vec<StackId> = uses.into_iter().map(|used| used.stack).collect();
        let rows = reader.rows_of_stacks(&stacks).await?;
        let mut found = Vec::new();
        for own in rows.chunk_by(|one, other| one.stack == other.stack) {
            found.extend(self.addresses(own).map(|(_, address)| (own[0].stack.clone(), address)));
        }
        Ok(found)
    }

    /// The label and the address of each stored target among these state records.
    fn addresses<'r>(&'r self, rows: &'r [Row]) -> impl Iterator<Item = (String, Connection)> + 'r {
        rows.iter().filter(|row| is_target_named(row, row.label.as_str())).filter_map(|row| {
            Some((
                row.label.to_string(),
                Connection::stored(&row.current.as_ref()?.sent, &*self.services.catalog),
            ))
        })
    }

    /// The credential that last configured a target. For a target without an owner record, the history decides.
    async fn target_owner(
        &self,
        project: &ProjectId,
        label: &str,
    ) -> Result<Option<TargetOwner>, ControlError> {
        let reader = &self.services.reader;
        if let Some(record) = TargetOwner::load(&**reader, &owner_record_id(project, label)).await? {
            let now = self.services.clock.now();
            return record.doc.checked(&self.services.authenticator, now).await.map(Some);
        }
        let stack = target_stack(project);
        // Search the latest operations on targets, newest first, for one that configured this target.
        let total = reader.operations(&stack, 1, 0).await?.total;
        let latest = reader
            .operations(&stack, MAX_SEARCHED_OPERATIONS, total.saturating_sub(MAX_SEARCHED_OPERATIONS))
            .await?
            .items;
        for operation in latest.into_iter().rev() {
            let Some(plan) = reader.plan_outline(&operation.id).await? else { continue };
            if plan.steps.iter().any(|step| configures(step) && step.label.as_str() == label) {
                return Ok(Some(TargetOwner::of_actor(operation.actor)));
            }
        }
        Ok(None)
    }
}

/// Notes the labels of the targets that an effect names, and the addresses that it compares with those of other targets.
fn note_subjects(
    effect: &Effect,
    stored: &BTreeMap<String, Connection>,
    labels: &mut BTreeSet<String>,
    addresses: &mut Vec<Connection>,
) {
    match effect {
        Effect::UseTarget(label) | Effect::ChangeTarget(label) => {
            labels.insert(label.clone());
            addresses.extend(stored.get(label).and_then(Connection::behind_links));
        }
        Effect::MoveSecrets(label) | Effect::AffectGuests(label) => _ = labels.insert(label.clone()),
        Effect::Place { address, .. } => addresses.push(Connection::clone(address)),
        Effect::Perhaps(effect) => note_subjects(effect, stored, labels, addresses),
        _ => {}
    }
}

/// Whether the decision on an effect may depend on who configured a stored target.
fn concerns(effect: &Effect, label: &str, stored: &Connection) -> bool {
    match effect {
        Effect::UseTarget(name) | Effect::ChangeTarget(name) => name == label,
        Effect::Place { address, .. } => address.leads_to(stored),
        Effect::Perhaps(effect) => concerns(effect, label, stored),
        _ => false,
    }
}

/// The writes that record a caller for the shared targets that a plan configures. A change counts as much as a
/// creation: otherwise whoever first took a label would get the credentials that somebody else stored under it later.
pub(crate) fn target_owner_writes(plan: &Plan, principal: &Principal) -> Vec<ObjectWrite> {
    let record = |step: &Step| {
        // Nothing is kept of an earlier record: it describes another credential.
        let object = TargetOwner::from_principal(principal)
            .new_object(&owner_record_id(&plan.project, step.label.as_str()), Some(&plan.project));
        [forgotten_owning_credential(&plan.project, step.label.as_str()), ObjectWrite::Insert(object)]
    };
    plan.steps.iter().filter(|step| configures(step)).flat_map(record).collect()
}

/// The write that deletes a target's record.
pub fn forgotten_owning_credential(project: &ProjectId, label: &str) -> ObjectWrite {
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
