//! Decides which permission each [`Effect`] of a request needs. Neither the store nor a plugin is called.
//!
//! A caller who may act on all stacks that use a target or a policy is implicitly permitted on that target or policy.
//! Anyone else needs its specific action, such as `targets:UseTarget`. An explicit denial of that action always wins.

use super::address::Connection;
use super::list::Effect;
use super::owning_credential::TargetOwner;
use super::targets::{SharedTarget, TargetUsage};
use crate::authorise::reviews::may_apply_own_review;
use crate::shared::request::Intent;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{
    APPLY, CHANGE_POLICY, CHANGE_TARGET, DESTROY, FORMATION_SRN_TYPE, LIST, PLAN, POLICY_SRN_TYPE,
    READ_SECRETS, STACK_SRN_TYPE, TARGET_SRN_TYPE, USE_TARGET, stack_request,
};
use formwork_core_model::{ProjectId, StackId};
use formwork_iam::{Context, Srn};
use formwork_identity::Principal;
use std::collections::{BTreeMap, BTreeSet};

/// The kind of a request. It decides which action is needed on the request's own stacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// It shows stored or discovered resources.
    List,
    /// It reads objects or makes a plan, and changes nothing.
    Plan,
    Apply,
    Destroy,
}

impl Purpose {
    /// The purpose with which a destroy or a state edit is authorised. A caller who can change its stacks only through a
    /// review needs no more than the permission to plan until the run.
    #[must_use]
    pub fn before_review(
        self,
        intent: Intent,
        caller: &Principal,
        project: &ProjectId,
        stacks: &BTreeSet<String>,
    ) -> Self {
        let is_closed =
            |stack: &&String| !authorise::may(caller, &stack_request(self.action(), project, stack));
        let closed: Vec<&String> = stacks.iter().filter(is_closed).collect();
        let needs_review =
            !closed.is_empty() && closed.iter().all(|stack| may_apply_own_review(caller, project, stack));
        if needs_review && matches!(intent, Intent::Preview | Intent::Review) { Self::Plan } else { self }
    }

    /// The actions on a stack that are enough for this purpose. The first is the request's own.
    fn actions(self) -> &'static [&'static str] {
        match self {
            Self::List => &[LIST, PLAN, APPLY],
            Self::Plan => &[PLAN, APPLY],
            Self::Apply => &[APPLY],
            Self::Destroy => &[DESTROY, APPLY],
        }
    }

    /// The action that the request needs on its own stacks.
    pub(super) fn action(self) -> &'static str {
        self.actions()[0]
    }

    /// The purpose of the request that would carry out this one's plan.
    pub(super) fn carried_out(self) -> Self {
        if self.changes() { self } else { Self::Apply }
    }

    /// Whether the request changes anything, as opposed to only reading or planning.
    pub(super) fn changes(self) -> bool {
        matches!(self, Self::Apply | Self::Destroy)
    }

    /// The action that the request needs on a formation (a deployed template), which `exists` or is new.
    fn formation_action(self, exists: bool) -> &'static str {
        match self {
            Self::List | Self::Plan => "formations:PlanFormation",
            Self::Apply if exists => "formations:UpdateFormation",
            Self::Apply => "formations:CreateFormation",
            Self::Destroy => "formations:DeleteFormation",
        }
    }
}

/// An action on a resource that a request needs and its caller lacks.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MissingPermission {
    pub(super) action: &'static str,
    pub(super) srn_type: &'static str,
    pub(super) name: String,
    /// Why it is needed, as the end of a sentence. Empty if that is obvious.
    pub(super) reason: String,
}

impl MissingPermission {
    pub(super) fn new(
        action: &'static str,
        srn_type: &'static str,
        name: &str,
        reason: impl Into<String>,
    ) -> Self {
        Self { action, srn_type, name: name.to_owned(), reason: reason.into() }
    }

    /// The access request for this permission.
    pub(super) fn question<'a>(&self, project: &'a ProjectId) -> AccessRequest<'a> {
        AccessRequest::new(self.action, project, Srn::new(project, self.srn_type, &self.name))
    }

    /// Whether the caller may not even change one of the request's own stacks.
    pub(super) fn is_basic(&self) -> bool {
        self.reason.is_empty()
    }
}

/// The same permissions, all needed for one reason.
pub(super) fn with_reason(lacks: &BTreeSet<MissingPermission>, reason: &str) -> BTreeSet<MissingPermission> {
    lacks.iter().map(|lack| MissingPermission { reason: reason.to_owned(), ..lack.clone() }).collect()
}

/// Decides the effects of one caller's request.
#[derive(Clone, Copy)]
pub(super) struct EffectChecker<'a> {
    pub(super) principal: &'a Principal,
    pub(super) project: &'a ProjectId,
    pub(super) purpose: Purpose,
    /// Both are empty for a caller who may apply all stacks.
    pub(super) usage: &'a TargetUsage,
    pub(super) targets: &'a BTreeMap<String, SharedTarget>,
}

/// Whether a caller has one of these actions on every present and future stack. Checking the name `*` would not be
/// enough, because a statement that denies `*-prod` does not match that name.
pub(super) fn may_all(principal: &Principal, project: &ProjectId, actions: &[&str]) -> bool {
    let srn = Srn::unknown(project, STACK_SRN_TYPE);
    actions.iter().any(|action| authorise::may(principal, &AccessRequest::new(*action, project, srn.clone())))
}

impl<'a> EffectChecker<'a> {
    /// The permission that the caller lacks for an effect, if any.
    pub(super) fn lack(self, effect: &Effect) -> Option<MissingPermission> {
        let own = self.purpose.action();
        let on_stack = |is_allowed: bool, action, stack: &str, reason: &str| {
            (!is_allowed).then(|| MissingPermission::new(action, STACK_SRN_TYPE, stack, reason))
        };
        match effect {
            Effect::Stack(stack) => on_stack(self.may_stack(&[own], stack), own, stack, ""),
            Effect::NoStack => {
                let srn = Srn::unknown(self.project, STACK_SRN_TYPE);
                let is_allowed = self.principal.subject.is_allowed_somewhere(own, &srn, &Context::new())
                    && !self.is_denied(own, STACK_SRN_TYPE, "*");
                on_stack(is_allowed, own, "*", "")
            }
            Effect::Formation(id) => {
                let action = self.purpose.formation_action(id.is_some());
                let name = id.as_ref().map_or("*", StackId::as_str);
                (!self.may(action, FORMATION_SRN_TYPE, name))
                    .then(|| MissingPermission::new(action, FORMATION_SRN_TYPE, name, ""))
            }
            Effect::Inspect(stack) => {
                on_stack(self.may_stack(&[PLAN, APPLY], stack), PLAN, stack, "an alias names that stack")
            }
            Effect::Refer(stack) => {
                on_stack(self.may_stack(&[LIST, PLAN, APPLY], stack), LIST, stack, "it refers to that stack")
            }
            Effect::Secret { stack, reference } => {
                let is_implied = self.may_stack(self.purpose.actions(), stack);
                let is_allowed = self.is_permitted(READ_SECRETS, STACK_SRN_TYPE, stack, [stack], is_implied);
                let why = if *reference == Effect::exported_secrets(stack) {
                    "an export has the stack's secrets"
                } else if *reference == Effect::moved_secrets(stack) {
                    "objects that move out of the stack take their secrets along"
                } else {
                    "it refers to a secret of that stack"
                };
                on_stack(is_allowed, READ_SECRETS, stack, why)
            }
            Effect::Expire(stack) => {
                let is_allowed = !self.purpose.changes() || self.may_expire(stack);
                on_stack(is_allowed, DESTROY, stack, "a TTL policy would delete resources of that stack")
            }
            Effect::UseTarget(label) if self.may_use(label) => self.missing_to_follow_links(label),
            Effect::UseTarget(label) => Some(self.missing_on_target(USE_TARGET, label)),
            // Planning a change shows no more than using the target does.
            Effect::ChangeTarget(label) if !self.purpose.changes() => {
                self.lack(&Effect::UseTarget(label.clone()))
            }
            Effect::ChangeTarget(label) => (!self.is_permitted_on_target(CHANGE_TARGET, label))
                .then(|| self.missing_on_target(CHANGE_TARGET, label)),
            Effect::MoveSecrets(label) if self.purpose.changes() => self.missing_to_move_secrets(label),
            Effect::AffectGuests(label) if self.purpose.changes() => self.missing_to_affect_guests(label),
            Effect::Place { target, address, before } if self.purpose.changes() => self.missing_for_address(
                target,
                address,
                before.as_deref().filter(|before| address.stays_within(before)),
            ),
            Effect::Policy { label, users, owning_credential, destroys } => {
                self.missing_on_policy(label, users, owning_credential.as_ref(), *destroys)
            }
            Effect::MoveSecrets(_)
            | Effect::AffectGuests(_)
            | Effect::Place { .. }
            | Effect::Import(_)
            | Effect::Perhaps(_) => None,
        }
    }

    fn may(self, action: &str, srn_type: &str, name: &str) -> bool {
        let srn = Srn::new(self.project, srn_type, name);
        authorise::may(self.principal, &AccessRequest::new(action, self.project, srn))
    }

    /// Whether a policy explicitly denies an action, as opposed to only not allowing it.
    fn is_denied(self, action: &str, srn_type: &str, name: &str) -> bool {
        self.principal.subject.is_denied(action, &Srn::new(self.project, srn_type, name), &Context::new())
    }

    /// Whether the caller has at least one of these actions on a stack.
    fn may_stack(self, actions: &[&str], stack: &str) -> bool {
        actions.iter().any(|action| self.may(action, STACK_SRN_TYPE, stack))
    }

    /// Whether the caller may schedule deletes in a stack. An apply can delete any resource of its stack, so that
    /// permission is enough unless destroying is explicitly denied.
    fn may_expire(self, stack: &str) -> bool {
        self.may_stack(&[DESTROY, APPLY], stack) && !self.is_denied(DESTROY, STACK_SRN_TYPE, stack)
    }

    /// Whether an action that affects `stacks` is implied or granted. A grant through a wildcard does not count if the
    /// caller is explicitly denied applying one of those stacks: such a policy is not meant to give access to them.
    fn is_permitted<'s>(
        self,
        action: &str,
        srn_type: &str,
        name: &str,
        stacks: impl IntoIterator<Item = &'s String>,
        is_implied: bool,
    ) -> bool {
        if is_implied {
            return !self.is_denied(action, srn_type, name);
        }
        let srn = Srn::new(self.project, srn_type, name);
        self.may(action, srn_type, name)
            && (self.principal.subject.is_allowed_by_name(action, &srn, &Context::new())
                || stacks.into_iter().all(|stack| !self.is_denied(APPLY, STACK_SRN_TYPE, stack)))
    }

    /// Whether the caller has an action on a target. It is implied for a caller who may act on all of the target's
    /// stacks, for the owner of an unused target, and for a new target.
    fn is_permitted_on_target(self, action: &str, label: &str) -> bool {
        let actions = self.purpose.actions();
        let users = self.usage.users.get(label);
        let is_implied = match (users, self.targets.get(label)) {
            (Some(users), _) => users.iter().all(|stack| self.may_stack(actions, stack)),
            (None, Some(target)) => {
                target.owning_credential.as_ref().is_some_and(|owner| owner.matches_caller(self.principal))
                    || may_all(self.principal, self.project, actions)
            }
            (None, None) => true,
        };
        self.is_permitted(action, TARGET_SRN_TYPE, label, self.stacks_at(label), is_implied)
    }

    /// The stacks that have resources at a target, its guests included.
    fn stacks_at(self, label: &str) -> impl Iterator<Item = &'a String> + use<'a> {
        self.usage.users.get(label).into_iter().chain(self.usage.guests.get(label)).flatten()
    }

    /// Whether the caller may use a target. The permission to change it includes that, unless its use is denied.
    fn may_use(self, label: &str) -> bool {
        self.is_permitted_on_target(USE_TARGET, label)
            || self.is_permitted_on_target(CHANGE_TARGET, label)
                && !self.is_denied(USE_TARGET, TARGET_SRN_TYPE, label)
    }

    /// The missing permission on a target, with its reason.
    ///
    /// The reason does not name the target's stacks, which the caller may not be allowed to list.
    fn missing_on_target(self, action: &'static str, label: &str) -> MissingPermission {
        let reason = if self.is_denied(action, TARGET_SRN_TYPE, label) {
            "a policy denies that"
        } else if self.usage.guests.contains_key(label) && !self.usage.users.contains_key(label) {
            "another credential configured that target"
        } else if self.usage.users.contains_key(label) {
            "that target has resources of stacks that are closed to this credential"
        } else {
            "another credential configured that target, and no stack uses it"
        };
        MissingPermission::new(action, TARGET_SRN_TYPE, label, reason)
    }

    /// Checks the permission to send a target's stored secrets to another address.
    ///
    /// Being a target's only user is not enough: somebody else may have stored its credentials.
    fn missing_to_move_secrets(self, label: &str) -> Option<MissingPermission> {
        let users = self.stacks_at(label);
        let is_implied = may_all(self.principal, self.project, &[APPLY]);
        let reason =
            "it sends that target's stored secrets to another address; state them in the forma instead";
        (!self.is_permitted(CHANGE_TARGET, TARGET_SRN_TYPE, label, users, is_implied))
            .then(|| MissingPermission::new(CHANGE_TARGET, TARGET_SRN_TYPE, label, reason))
    }

    /// Checks the permission to reconfigure a target that has guests.
    ///
    /// Owning a target is not enough: its guests would send their values and secrets with the new configuration.
    fn missing_to_affect_guests(self, label: &str) -> Option<MissingPermission> {
        let is_implied = self.usage.guests.get(label)?.iter().all(|stack| self.may_stack(&[APPLY], stack));
        let reason = "stacks that are closed to this credential use that target too";
        (!self.is_permitted(CHANGE_TARGET, TARGET_SRN_TYPE, label, self.stacks_at(label), is_implied))
            .then(|| MissingPermission::new(CHANGE_TARGET, TARGET_SRN_TYPE, label, reason))
    }

    /// Checks the place that a stored target leads to through symbolic links.
    ///
    /// A link in a stored target's path may have been pointed at somebody else's directory since it was stored.
    fn missing_to_follow_links(self, label: &str) -> Option<MissingPermission> {
        let stored = &self.targets.get(label)?.address;
        let resolved = stored.behind_links()?;
        self.missing_for_address(label, &resolved, Some(stored))
    }

    /// Checks the permission to give a target the address of another target or of a formation's.
    ///
    /// A target may stay at an address that it already shares.
    fn missing_for_address(
        self,
        target: &str,
        address: &Connection,
        before: Option<&Connection>,
    ) -> Option<MissingPermission> {
        let is_reached = |other: &Connection| {
            address.leads_to(other) && !before.is_some_and(|before| before.reaches(other))
        };
        let reason = |whose: &str| format!("the target `{target}` has the address of {whose}");
        let mut shared = self.targets.iter().filter(|(_, shared)| is_reached(&shared.address));
        if let Some((label, _)) = shared.find(|(label, _)| !self.may_use(label)) {
            let reason = format!(
                "{}; to do without this permission, use an existing target, give `{target}` its own user and \
                 password, or have an admin apply it once",
                reason("that one")
            );
            return Some(MissingPermission::new(USE_TARGET, TARGET_SRN_TYPE, label, reason));
        }
        let action = Purpose::Apply.formation_action(true);
        let mut formations = self.usage.of_formations.iter().flatten().filter(|(_, other)| is_reached(other));
        let (id, _) = formations.find(|(id, _)| !self.may(action, FORMATION_SRN_TYPE, id.as_str()))?;
        let reason = reason("one of that formation's");
        Some(MissingPermission::new(action, FORMATION_SRN_TYPE, id.as_str(), reason))
    }

    /// Checks the permission to change a named policy. It is implied for a caller who may act on all of the policy's
    /// stacks, and for the owner of an unused policy.
    fn missing_on_policy(
        self,
        label: &str,
        users: &BTreeSet<String>,
        owning_credential: Option<&TargetOwner>,
        destroys: bool,
    ) -> Option<MissingPermission> {
        let actions = self.purpose.actions();
        let may_affect = |stack: &String| {
            self.may_stack(actions, stack) && (!destroys || !self.purpose.changes() || self.may_expire(stack))
        };
        let (is_implied, reason) = if users.is_empty() {
            let is_own = owning_credential.is_none_or(|owner| owner.matches_caller(self.principal));
            (is_own || may_all(self.principal, self.project, actions), "another credential wrote that policy")
        } else {
            (users.iter().all(may_affect), "that policy acts on stacks that are closed to this credential")
        };
        (!self.is_permitted(CHANGE_POLICY, POLICY_SRN_TYPE, label, users, is_implied))
            .then(|| MissingPermission::new(CHANGE_POLICY, POLICY_SRN_TYPE, label, reason))
    }
}
