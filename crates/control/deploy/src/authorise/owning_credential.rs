//! Identifies the credential that owns a target or a named policy while no stack uses it, and decides which callers
//! count as that credential.

use formwork_core_model::{ActorId, Timestamp};
use formwork_identity::{Authenticator, IdentityError, Principal, Role};
use formwork_services::error::ControlError;
use formwork_store_core::Record;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The credential that last configured a target or a named policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct TargetOwner {
    pub actor: ActorId,
    /// The user or service account that it acted for, if that is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<ActorId>,
    /// The policy ids of each key in the chain from the credential to its owner. They limit its permissions.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    ceilings: BTreeSet<BTreeSet<String>>,
    /// Whether the credential has stopped working. Only [`checked`](Self::checked) sets this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_gone: bool,
}

/// A target's owner is stored as a record of its own.
impl Record for TargetOwner {
    const TYPE: &'static str = "target_keeper";
    const REMEDY: &'static str = "have an admin change or destroy its target";
}

impl TargetOwner {
    /// The caller's credential, as an owner.
    pub fn from_principal(principal: &Principal) -> Self {
        let actor = principal.actor.clone();
        let owner = Some(principal.owner.clone());
        Self { actor, owner, ceilings: principal.subject.ceilings(), is_gone: false }
    }

    /// An owner of which only the credential's id is known.
    pub(super) fn of_actor(actor: ActorId) -> Self {
        Self { actor, owner: None, ceilings: BTreeSet::new(), is_gone: false }
    }

    /// Finds out whether the credential still works.
    pub async fn checked(self, authenticator: &Authenticator, now: Timestamp) -> Result<Self, ControlError> {
        let is_gone = match authenticator.resume(&self.actor, now).await {
            Ok(_) => false,
            Err(IdentityError::InvalidToken) => true,
            Err(error) => return Err(error.into()),
        };
        Ok(Self { is_gone, ..self })
    }

    /// Whether a caller is this credential or its successor. A successor acts for the same user, and is limited by the
    /// same sets of policies or by fewer. An additional policy in a set does not qualify, since it could be a denial.
    ///
    /// An admin creates keys for different people, so one such key succeeds another only after that has stopped
    /// working.
    pub(super) fn matches_caller(&self, principal: &Principal) -> bool {
        if self.actor == principal.actor {
            return true;
        }
        self.owner.as_ref() == Some(&principal.owner)
            && principal.subject.ceilings().is_subset(&self.ceilings)
            && (principal.role == Role::User || self.is_gone)
    }
}
