//! Tracks which version of a named policy applies to each of its guests.
//!
//! Any stack may refer to a policy, so a guest must not block the policy's owners from changing it. Nor may those owners
//! gain control of the guest. If the author of a change may not apply all guests, they keep their present version.

use super::policies::{PolicyDoc, policy_docs, users_of};
use super::{NamedStack, StackDoc, StackRecord};
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path, ProjectId};
use formwork_deploy::authorise::{AuthorisedCaller, Effect};
use formwork_forma_model::PolicyView;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A version of a named policy that acts on guests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct GuestVersion {
    /// How many changes had applied to all guests by then.
    generation: u64,
    /// `None` if the policy did not exist.
    policy: Option<Json>,
}

/// The named policies of a project.
pub struct NamedPolicies(BTreeMap<String, PolicyDoc>);

impl NamedPolicies {
    /// The policies that act on a stack.
    pub fn acting_on<'a>(&'a self, stack: &'a StackDoc) -> Vec<&'a Json> {
        let resolve = |policy: &'a Json| match policy["$ref"].as_str() {
            Some(reference) => self.version_for(stack, reference.strip_prefix("policy://")?),
            None => Some(policy),
        };
        stack.policies.iter().filter_map(resolve).collect()
    }

    /// The version of a named policy that acts on a stack: the present one or, for a guest, the latest that it
    /// accepts.
    fn version_for<'a>(&'a self, stack: &'a StackDoc, label: &str) -> Option<&'a Json> {
        let doc = self.0.get(label)?;
        let Some(own) = stack.guest_of.get(label) else { return Some(&doc.policy) };
        let later = doc.for_guests.as_ref().filter(|version| version.generation > own.generation);
        later.unwrap_or(own).policy.as_ref()
    }

    pub(crate) fn get(&self, label: &str) -> Option<&PolicyDoc> {
        self.0.get(label)
    }

    /// How many changes of a policy have applied to all of its guests.
    fn generation(&self, label: &str) -> u64 {
        self.get(label).and_then(|doc| doc.for_guests.as_ref()).map_or(0, |version| version.generation)
    }
}

/// Loads the named policies of a project.
pub async fn policies_in(services: &Services, project: &ProjectId) -> Result<NamedPolicies, ControlError> {
    let docs = policy_docs(services, project).await?;
    Ok(NamedPolicies(docs.into_iter().map(|doc| (doc.label.clone(), doc)).collect()))
}

/// The effect of changing a named policy for the stacks that are not its guests.
pub(crate) async fn policy_change(
    services: &Services,
    label: &str,
    named: &NamedPolicies,
    stacks: &[StackRecord],
    destroys: bool,
) -> Result<Effect, ControlError> {
    let is_owner = |stack: &&StackRecord| {
        stack.doc.shared_policies().any(|used| used == label) && !stack.doc.guest_of.contains_key(label)
    };
    let users = stacks.iter().filter(is_owner).map(|stack| stack.doc.label.clone()).collect();
    let owning_credential = match named.get(label).and_then(|doc| doc.author.as_ref()) {
        Some(author) => Some(
            author.owning_credential.clone().checked(&services.authenticator, services.clock.now()).await?,
        ),
        None => None,
    };
    Ok(Effect::Policy { label: label.to_owned(), users, owning_credential, destroys })
}

/// The version with which a caller's stack becomes a guest of a policy; `None` if the caller may change that policy.
pub(crate) async fn version_as_guest(
    services: &Services,
    caller: &AuthorisedCaller,
    label: &str,
    named: &NamedPolicies,
    stacks: &[StackRecord],
) -> Result<Option<GuestVersion>, ControlError> {
    let policy = named.get(label).map(|doc| doc.policy.clone());
    // A reference to a policy that does not exist must not reserve its label.
    let is_owner = match policy {
        Some(_) => caller.would_allow(policy_change(services, label, named, stacks, false).await?).await?,
        None => caller.may_destroy_all(),
    };
    Ok((!is_owner).then(|| GuestVersion { generation: named.generation(label), policy }))
}

/// A warning for each guest that still uses an earlier version of a named policy.
pub(crate) async fn earlier_versions(
    services: &Services,
    project: &ProjectId,
    stacks: &[NamedStack],
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut guests = NamedStack::docs(stacks);
    guests.retain(|stack| !stack.guest_of.is_empty());
    if guests.is_empty() {
        return Ok(Vec::new());
    }
    let named = policies_in(services, project).await?;
    let mut warnings = Vec::new();
    for stack in &guests {
        let is_behind =
            |label: &&str| named.version_for(stack, label) != named.get(label).map(|doc| &doc.policy);
        for label in stack.shared_policies().filter(is_behind) {
            let message = format!(
                "The stack `{}` does not follow the latest change to the policy `{label}`, whose author may not apply it",
                stack.label
            );
            let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["Stacks"]), message);
            warnings.push(
                warning.hint("to follow it, apply the stack once without that policy, and then with it"),
            );
        }
    }
    Ok(warnings)
}

/// The latest version of a policy that acts on all guests, once a caller has changed the policy to `changed`.
pub(crate) async fn version_for_guests(
    caller: &AuthorisedCaller,
    changed: &PolicyDoc,
    named: &NamedPolicies,
    stacks: &[StackRecord],
) -> Result<Option<GuestVersion>, ControlError> {
    let label = changed.label.as_str();
    let users = users_of(label, stacks).map(str::to_owned).collect();
    let destroys = PolicyView(&changed.policy).is_ttl();
    if caller
        .would_allow(Effect::Policy { label: label.to_owned(), users, owning_credential: None, destroys })
        .await?
    {
        let generation = named.generation(label) + 1;
        return Ok(Some(GuestVersion { generation, policy: Some(changed.policy.clone()) }));
    }
    Ok(named.get(label).and_then(|doc| doc.for_guests.clone()))
}
