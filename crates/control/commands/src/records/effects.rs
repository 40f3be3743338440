//! Authorises the effects of a forma that its desired state does not show: its outputs, and the later actions of its
//! stack policies.

use super::stacks::guests::{policies_in, policy_change, version_as_guest, version_for_guests};
use super::stacks::policies::{POLICY_ID_PREFIX, PolicyDoc, effective, named_policies, policy_docs};
use super::stacks::settings::SettingChange;
use super::stacks::{StackDoc, known_stack, name_of_stack, stacks_with};
use formwork_access::actors::{EXPIRER, RECONCILER};
use formwork_core_model::{Json, Mode, ProjectId, Row, StackId, is_target_stack, same};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects, Purpose, TargetOwner};
use formwork_deploy::pipeline::Pipeline;
use formwork_forma_model::{Forma, PolicyView, is_forma_stack, stack_id};
use formwork_identity::{IdentityError, Principal, Role};
use formwork_services::error::ControlError;
use formwork_services::services::{Services, loaded};
use formwork_store_core::{NewObject, ObjectChange, ObjectWrite, Record as _, StackFacet, encode_over};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The caller who last changed a policy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Author {
    #[serde(flatten)]
    pub(super) owning_credential: TargetOwner,
    /// Whether there were stacks that they could not destroy. The policy then cascades only as far as they may.
    is_limited: bool,
}

/// The policies that a request declares.
#[derive(Default)]
pub(crate) struct PolicyEdits {
    /// Named policies by label; `None` deletes one.
    named: BTreeMap<String, Option<Json>>,
    /// The policies of stacks, by the stack's label.
    attached: BTreeMap<String, Vec<Json>>,
    /// Whether the stacks keep resources that the request does not declare.
    is_patch: bool,
}

impl PolicyEdits {
    pub(crate) fn from_forma(forma: &Forma, mode: Mode) -> Self {
        let named =
            forma.policies.iter().map(|policy| (policy.label.to_string(), Some(policy.config.clone())));
        let attached =
            forma.stacks.iter().filter_map(|stack| Some((stack.label.to_string(), stack.policies.clone()?)));
        Self { named: named.collect(), attached: attached.collect(), is_patch: mode == Mode::Patch }
    }

    /// The edits of a destroy that deletes these named policies.
    pub(crate) fn deleting(policies: &[SettingChange]) -> Self {
        Self { named: policies.iter().map(|change| (change.name.clone(), None)).collect(), ..Self::default() }
    }
}

/// Authorises changes to policies, for every stack that they will act on.
///
/// # Errors
/// `FORBIDDEN`.
pub(crate) async fn cover_policies(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    edits: PolicyEdits,
) -> Result<(), ControlError> {
    if caller.is_unlimited() || edits.named.is_empty() && edits.attached.values().all(Vec::is_empty) {
        return Ok(());
    }
    let stored = policies_in(services, project).await?;
    let stacks = stacks_with(&*services.reader, project, StackFacet::HasPolicies).await?;
    let mut named = named_policies(services, project).await?;
    let mut effects = Effects::default();
    for (label, after) in edits.named {
        // An unchanged policy needs no permission.
        if stored.get(&label).zip(after.as_ref()).is_some_and(|(before, after)| same(&before.policy, after)) {
            continue;
        }
        let destroys = after.as_ref().is_some_and(|policy| PolicyView(policy).is_ttl());
        effects.add(policy_change(services, &label, &stored, &stacks, destroys).await?);
        named.extend(after.map(|after| (label, after)));
    }
    for (label, mut policies) in edits.attached {
        let before =
            stacks.iter().find(|stack| stack.doc.label == label).map_or(&[][..], |stack| &stack.doc.policies);
        // Only newly attached policies count. A TTL needs the right to destroy all that it will destroy.
        policies.retain(|policy| !before.iter().any(|existing| same(existing, policy)));
        let id = stack_id(project, &label);
        let added = effective(&policies, &named);
        if added.iter().any(|policy| PolicyView(policy).is_ttl()) {
            effects.add(Effect::Expire(label.clone()));
        }
        if added.iter().any(|policy| PolicyView(policy).cascades()) {
            for stack in dependent_stacks(services, &id).await? {
                effects.add(Effect::Expire(stack));
            }
        }
        // Auto-reconcile also applies the stored resources that a patch does not declare.
        if edits.is_patch && added.iter().any(|policy| PolicyView(policy).is_auto_reconcile()) {
            effects.add_stored(&label, &services.reader.rows(&id).await?);
        }
    }
    caller.authorise(effects).await
}

/// The labels of the stacks that refer to a stack's resources.
async fn dependent_stacks(services: &Services, stack: &StackId) -> Result<BTreeSet<String>, ControlError> {
    let mut ids = BTreeSet::new();
    for (referrer, _) in services.reader.inbound(stack).await? {
        ids.extend(services.reader.row(&referrer).await?.filter(Row::is_live).map(|row| row.stack));
    }
    ids.retain(|id| !is_target_stack(id));
    let mut labels = BTreeSet::new();
    for id in &ids {
        labels.insert(name_of_stack(services, id).await?);
    }
    Ok(labels)
}

/// Authorises the policies that record writes change, and records the caller as their author. This comes last, because
/// a plan file may be applied by somebody else, and after more stacks have begun to use a policy.
///
/// # Errors
/// `FORBIDDEN`.
pub(crate) async fn sign_policies(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    records: &mut [ObjectWrite],
) -> Result<(), ControlError> {
    let author = Author {
        owning_credential: TargetOwner::from_principal(caller),
        is_limited: !caller.may_destroy_all(),
    };
    let mut edits = PolicyEdits::default();
    for write in &mut *records {
        let (ObjectWrite::Insert(NewObject { id, doc, .. })
        | ObjectWrite::Update(ObjectChange { id, doc, .. })) = write
        else {
            continue;
        };
        if id.starts_with(POLICY_ID_PREFIX) {
            let policy = PolicyDoc::from_document(id, doc)?;
            edits.named.insert(policy.label.clone(), Some(policy.policy.clone()));
            *doc = encode_over(&PolicyDoc { author: Some(author.clone()), ..policy }, doc);
            continue;
        }
        if !is_forma_stack(&StackId::from(id.as_str())) {
            continue;
        }
        let stack = StackDoc::from_document(id, doc)?;
        let before = loaded::record::<StackDoc>(&*services.reader, id).await?.map(|record| record.doc);
        if before.unwrap_or_default().policies != stack.policies {
            edits.attached.insert(stack.label.clone(), stack.policies.clone());
            let policy_author = author.is_limited.then(|| author.clone());
            *doc = encode_over(&StackDoc { policy_author, ..stack }, doc);
        }
    }
    if !(edits.named.is_empty() && edits.attached.is_empty()) {
        note_guests(services, caller, project, &edits, records).await?;
    }
    cover_policies(services, caller, project, edits).await
}

/// Updates record writes with the stacks that become [guests](super::stacks::guests) of named policies, and with the version
/// of each changed policy that applies to its guests.
async fn note_guests(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    edits: &PolicyEdits,
    records: &mut [ObjectWrite],
) -> Result<(), ControlError> {
    let named = policies_in(services, project).await?;
    let stacks = stacks_with(&*services.reader, project, StackFacet::HasPolicies).await?;
    for write in records {
        let (ObjectWrite::Insert(NewObject { id, doc, .. })
        | ObjectWrite::Update(ObjectChange { id, doc, .. })) = write
        else {
            continue;
        };
        if id.starts_with(POLICY_ID_PREFIX) {
            let policy = PolicyDoc::from_document(id, doc)?;
            let for_guests = version_for_guests(caller, &policy, &named, &stacks).await?;
            *doc = encode_over(&PolicyDoc { for_guests, ..policy }, doc);
            continue;
        }
        if !is_forma_stack(&StackId::from(id.as_str())) {
            continue;
        }
        let mut stack = StackDoc::from_document(id, doc)?;
        let before = stacks.iter().find(|record| record.doc.label == stack.label);
        let mut labels: BTreeSet<String> = stack.shared_policies().map(str::to_owned).collect();
        stack.guest_of.retain(|label, _| labels.contains(label));
        // Keep the named policies that the stack begins to use, unless this request also declares them.
        labels.retain(|label| {
            !(stack.guest_of.contains_key(label)
                || edits.named.contains_key(label)
                || before.is_some_and(|stack| stack.doc.shared_policies().any(|known| known == label)))
        });
        for label in labels {
            let version = version_as_guest(services, caller, &label, &named, &stacks).await?;
            stack.guest_of.extend(version.map(|version| (label, version)));
        }
        *doc = encode_over(&stack, doc);
    }
    Ok(())
}

/// Keeps the run of a stack's policy from reading other stacks, if a limited caller has set one of its policies.
pub async fn confine_policy_run(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    stack: &str,
) -> Result<(), ControlError> {
    if [EXPIRER, RECONCILER].contains(&caller.actor.as_str())
        && !limited_authors(services, project, stack, |_| true).await?.is_empty()
    {
        caller.confine();
    }
    Ok(())
}

/// The limited callers who last changed a stack's policies, or those of its named ones that `counts` selects.
async fn limited_authors(
    services: &Services,
    project: &ProjectId,
    stack: &str,
    counts: fn(&Json) -> bool,
) -> Result<Vec<Author>, ControlError> {
    let Some(record) = known_stack(services, project, stack).await?.record else { return Ok(Vec::new()) };
    let doc = record.doc;
    let mut named = policy_docs(services, project).await?;
    named.retain(|policy| counts(&policy.policy) && doc.shared_policies().any(|label| label == policy.label));
    let mut authors: Vec<Author> = named.into_iter().filter_map(|policy| policy.author).collect();
    authors.extend(doc.policy_author);
    authors.retain(|author| author.is_limited);
    Ok(authors)
}

/// Authorises the cascade of an expired stack into `others` with the permissions that the authors of its TTL have now.
/// Those stacks may have begun to refer to it after the TTL was set.
///
/// # Errors
/// `FORBIDDEN`, also if an author's credential is no longer valid.
pub(crate) async fn cover_expiry(
    services: &Services,
    pipeline: &Arc<Pipeline>,
    expirer: &Principal,
    project: &ProjectId,
    stack: &str,
    others: &[String],
) -> Result<(), ControlError> {
    if others.is_empty() {
        return Ok(());
    }
    let cascades = |policy: &Json| PolicyView(policy).cascades();
    for Author { owning_credential, .. } in limited_authors(services, project, stack, cascades).await? {
        let actor = owning_credential.actor;
        let author = match services.authenticator.resume(&actor, services.clock.now()).await {
            Err(IdentityError::InvalidToken) => {
                // The author's credential is no longer valid, so check as a user without permissions.
                Principal { actor, role: Role::User, subject: Arc::default(), ..expirer.clone() }
            }
            found => found?,
        };
        let effects = others.iter().cloned().map(Effect::Expire).collect();
        pipeline.authoriser.authorise(&author, project, Purpose::Destroy, effects).await?;
    }
    Ok(())
}
