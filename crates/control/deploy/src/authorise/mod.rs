//! Authorises the effects of a request: everything that it reads, connects to, changes or schedules.
//!
//! `list.rs` names the effects, `derive.rs` finds them in a desired state and in a plan, and `rules.rs` says which
//! permission each needs. [`AuthorisedCaller::authorise`] is the one place that checks them.
//!
//! **Architecture invariant:** the functions of the pipeline that connect to a target, finish a plan or start one take
//! an [`AuthorisedCaller`], which only [`EffectAuthoriser::authorise`] creates. The first guard derives the effects again from
//! the plan.

mod address;
mod derive;
mod guests;
pub mod host;
mod list;
mod lookups;
mod owning_credential;
mod reach;
pub mod reviews;
mod rules;
mod targets;
mod visibility;

pub use guests::forgotten_guest;
pub use list::{Effect, Effects};
pub use owning_credential::TargetOwner;
pub use reach::{forgotten_reach, stored_reach};
pub use rules::Purpose;
pub use targets::forgotten_owning_credential;
pub(super) use targets::target_owner_writes;
pub use visibility::HIDDEN_RESOURCE;

use crate::authorise::host::HostChecker;
use crate::shared::provisional_rows::is_provisional;
use formwork_access::authorise::{Permit, Permits, audit_record, forbidden_all};
use formwork_access::stacks::{
    APPLY, CHANGE_TARGET, DESTROY, READ_SECRETS, STACK_SRN_TYPE, TARGET_SRN_TYPE, stack_request,
};
use formwork_core_model::{Desired, Expr, Json, Plan, ProjectId, Row, TypeName};
use formwork_iam::{Context, Srn};
use formwork_identity::Principal;
use formwork_rules::Law;
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::services::Services;
use formwork_store_core::{AuditRecord, Store};
use parking_lot::{Mutex, MutexGuard};
use rules::{EffectChecker, MissingPermission, may_all, with_reason};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use targets::TargetUsage;

/// The most missing permissions that one refusal lists and audits, and the most references in one audit entry.
const MAX_LISTED: usize = 20;

/// A caller, with the effects of its request that have been authorised so far. Planning adds more as it finds them.
pub struct AuthorisedCaller {
    principal: Principal,
    project: ProjectId,
    purpose: Purpose,
    authoriser: Arc<EffectAuthoriser>,
    usage: tokio::sync::Mutex<TargetUsage>,
    covered: Mutex<CoveredEffects>,
    /// For a formation: the decision on the request as a whole, and the id or name that a denial is audited with.
    formation_permit: Option<(Permit, String)>,
}

/// An action that the caller is not permitted to perform.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct DeniedAction {
    /// The resource's logical id.
    pub logical_id: String,
    /// The resource's type.
    pub resource_type: TypeName,
    /// The denied action.
    pub action: String,
}

/// The effects that an [`AuthorisedCaller`] has authorised so far, and the limits that it found on the way.
#[derive(Default)]
struct CoveredEffects {
    effects: Effects,
    /// The permissions that the caller of a preview would lack for its run.
    lacks_to_run: BTreeSet<MissingPermission>,
    /// Whether the caller lacks the permission for an effect that is not certain yet.
    is_doubtful: bool,
    /// Whether it may read no stack that it does not change.
    is_confined: bool,
    /// The secret references that are in the audit log already.
    audited: BTreeSet<String>,
}

/// The permissions that a caller lacks for some effects.
#[derive(Default)]
struct AccessVerdict {
    lacks: BTreeSet<MissingPermission>,
    lacks_to_run: BTreeSet<MissingPermission>,
    is_doubtful: bool,
    /// The effects that `lacks` is about.
    refused: BTreeSet<Effect>,
}

impl std::ops::Deref for AuthorisedCaller {
    type Target = Principal;

    fn deref(&self) -> &Principal {
        &self.principal
    }
}

/// Authorises the effects of a request, and gives it the [`AuthorisedCaller`] that the other stages need.
pub struct EffectAuthoriser {
    pub(crate) services: Arc<Services>,
    pub(crate) host: Arc<HostChecker>,
    pub(crate) store: Arc<dyn Store>,
}

impl EffectAuthoriser {
    /// Authorises the effects that a request is known to have from the start.
    ///
    /// # Errors
    /// As [`AuthorisedCaller::authorise`].
    pub async fn authorise(
        self: &Arc<Self>,
        principal: &Principal,
        project: &ProjectId,
        purpose: Purpose,
        effects: Effects,
    ) -> Result<AuthorisedCaller, ControlError> {
        let caller = AuthorisedCaller {
            principal: principal.clone(),
            project: project.clone(),
            purpose,
            authoriser: Arc::clone(self),
            usage: tokio::sync::Mutex::default(),
            covered: Mutex::default(),
            formation_permit: None,
        };
        caller.authorise(effects).await?;
        Ok(caller)
    }
}

impl AuthorisedCaller {
    /// Authorises more effects.
    ///
    /// # Errors
    /// `FORBIDDEN`, naming each missing action and its resource, after auditing them.
    pub async fn authorise(&self, effects: Effects) -> Result<(), ControlError> {
        let _stage = Stage::begin("authorise");
        let AccessVerdict { mut lacks, lacks_to_run, is_doubtful, .. } =
            self.verdict(self.purpose, &effects).await?;
        {
            let mut covered = self.covered();
            covered.effects.0.extend(effects.0);
            covered.lacks_to_run.extend(lacks_to_run);
            covered.is_doubtful |= is_doubtful;
            // Planning such an import already connects to the target, so it needs the permissions of a run.
            let import = covered.effects.0.iter().find_map(|effect| match effect {
                Effect::Import(target) if lacks.is_empty() && Law::Effects.is_enforced() => Some(target),
                _ => None,
            });
            if let Some(target) = import {
                let reason =
                    format!("it imports at the target `{target}`, whose configuration is not stored yet");
                lacks = with_reason(&covered.lacks_to_run, &reason);
            }
        }
        if lacks.is_empty() { Ok(()) } else { Err(self.refusal(&lacks).await?) }
    }

    /// Whether the caller could apply an effect that the request does not have. Nothing is refused or audited.
    pub async fn would_allow(&self, effect: Effect) -> Result<bool, ControlError> {
        Ok(self.verdict(Purpose::Apply, &effect.into()).await?.lacks.is_empty())
    }

    /// Authorises planning a desired state. `rows` has the stored targets, and the rows that references may name.
    pub async fn authorise_declared(&self, desired: &Desired, rows: &[Row]) -> Result<(), ControlError> {
        if self.is_unlimited() {
            return Ok(());
        }
        self.authorise(self.authoriser.declared_effects(desired, rows)).await
    }

    /// Authorises declaring outputs, each with the label of its stack. They need what a resource with the same
    /// references needs. The stacks that they refer to are read only once that is allowed.
    pub async fn authorise_outputs(&self, outputs: &[(&str, &Expr)]) -> Result<(), ControlError> {
        let Self { authoriser, project, .. } = self;
        // Without rows, only the references that are marked as secret count as such. The second pass finds the rest.
        let marked = authoriser.output_effects(project, outputs, &[]);
        self.authorise(marked.clone()).await?;
        let mut rows = Vec::new();
        for effect in &marked.0 {
            if let Effect::Refer(stack) = effect {
                let id = authoriser.services.conventions.stack_id(project, stack);
                rows.extend(authoriser.services.reader.rows(&id).await?);
            }
        }
        if rows.is_empty() {
            return Ok(());
        }
        self.authorise(authoriser.output_effects(project, outputs, &rows)).await
    }

    /// Authorises reading the objects that a desired state imports.
    pub(crate) async fn authorise_imports(
        &self,
        desired: &Desired,
        rows: &[Row],
    ) -> Result<(), ControlError> {
        let effects = self.authoriser.import_effects(desired, rows);
        let connects = !effects.0.is_empty();
        self.authorise(effects).await?;
        if connects && !self.may_connect() {
            // The earlier check of host access assumed that nothing connects to the declared targets, so repeat it.
            let stored: Vec<Row> = rows.iter().filter(|row| !is_provisional(row)).cloned().collect();
            self.authoriser.host.check_host_access(self, desired, &stored, &[], true).await?;
        }
        Ok(())
    }

    /// Authorises a finished plan.
    pub(crate) async fn authorise_plan(&self, plan: &Plan, rows: &[Row]) -> Result<(), ControlError> {
        let effects = self.authoriser.planned_effects(plan, rows, &self.covered().effects);
        let of_moves = effects.of_moves(plan);
        // Permission to apply a stack implies permission to read its secrets, unless that is denied. The moves are
        // checked second, so that a refusal does not ask for both permissions.
        self.authorise(effects).await?;
        self.authorise(of_moves).await
    }

    /// Authorises recording other places for the `moved` targets, which then hold for all of their stacks.
    pub(crate) async fn authorise_places(&self, plan: &Plan, moved: &[String]) -> Result<(), ControlError> {
        if !plan.stacks.iter().any(|stack| self.authoriser.services.conventions.shares_targets(&stack.id)) {
            return Ok(());
        }
        let effects = moved
            .iter()
            .flat_map(|name| [Effect::ChangeTarget(name.clone()), Effect::AffectGuests(name.clone())]);
        let effects = effects.collect();
        self.authorise(effects).await
    }

    /// Whether planning may connect to all targets as they are declared, and send them values that were never applied. That
    /// needs the permission to carry out the plan. [`limits`](crate::consult::limits) says what any other caller may ask.
    pub fn may_connect(&self) -> bool {
        let covered = self.covered();
        covered.lacks_to_run.is_empty() && !covered.is_doubtful
    }

    /// Makes the request plan as that of a caller who [may not connect](Self::may_connect).
    pub fn forgo_connecting(&self) {
        self.covered().is_doubtful = true;
    }

    /// The audited error for a plan that has to connect to a declared target, and [may not](Self::may_connect).
    pub(crate) async fn refusal_to_connect(&self, target: &str) -> Result<ControlError, ControlError> {
        let reason = format!("its plan has to connect to the new address of the target `{target}`");
        let mut lacks = self.covered().lacks_to_run.clone();
        if lacks.is_empty() {
            lacks.insert(MissingPermission::new(CHANGE_TARGET, TARGET_SRN_TYPE, target, ""));
        }
        self.refusal(&with_reason(&lacks, &reason)).await
    }

    /// The further permissions that a caller who may apply the request's stacks would need to apply its plan.
    pub(crate) fn missing_to_run(&self) -> Vec<DeniedAction> {
        let covered = self.covered();
        if covered.lacks_to_run.iter().any(MissingPermission::is_basic) {
            return Vec::new();
        }
        let denied = |lack: &MissingPermission| DeniedAction {
            logical_id: lack.name.clone(),
            resource_type: lack.srn_type.into(),
            action: lack.action.to_owned(),
        };
        let mut missing: Vec<_> = covered.lacks_to_run.iter().map(denied).collect();
        missing.dedup();
        missing
    }

    /// Whether the caller may destroy every stack that there is or will be, by a destroy or by an apply.
    pub fn may_destroy_all(&self) -> bool {
        let any = Srn::unknown(&self.project, STACK_SRN_TYPE);
        may_all(self, &self.project, &[DESTROY, APPLY])
            && !self.subject.is_denied(DESTROY, &any, &Context::new())
    }

    /// The effects so far, for a plan file.
    pub fn effects(&self) -> Effects {
        self.covered().effects.clone()
    }

    /// Makes the decision on a formation's request the one that is audited with its operation or its denial.
    #[must_use]
    pub fn with_formation_permit(self, permit: Permit, subject: &str) -> Self {
        Self { formation_permit: Some((permit, subject.to_owned())), ..self }
    }

    /// The request's own action on a stack.
    pub(crate) fn action(&self) -> &'static str {
        self.purpose.action()
    }

    /// Whether the request was authorised to change something, and not only to plan.
    pub fn is_for_change(&self) -> bool {
        self.purpose.changes()
    }

    /// Audits that the request was denied after all, because of a step of its plan.
    pub(crate) async fn audit_denial(&self, detail: Json) -> Result<(), ControlError> {
        let subject = self.formation_permit.as_ref().map_or("", |(_, subject)| subject);
        formwork_access::authorise::refuse(&*self.authoriser.store, self.permits(), subject, detail).await
    }

    /// The decisions on the request's stacks or formation, to be audited with its operation.
    pub(crate) fn permits(&self) -> Permits {
        if let Some((permit, _)) = &self.formation_permit {
            return permit.clone().into();
        }

        let permit = |label: &str| Permit::implied(self.record(self.purpose.action(), label));
        let covered = self.covered();
        let mut permits = covered.effects.0.iter().filter_map(|effect| match effect {
            Effect::Stack(label) => Some(permit(label)),
            _ => None,
        });
        let first = permits.next().unwrap_or_else(|| permit("*"));
        Permits::of_named(first, permits.collect())
    }

    /// Audits the secrets of other stacks that planning may send to a provider.
    pub async fn audit_secrets(&self) -> Result<(), ControlError> {
        if self.may_connect() { self.audit_secret_reads().await } else { Ok(()) }
    }

    /// Audits the reads of stacks' secrets that have no record yet.
    pub async fn audit_secret_reads(&self) -> Result<(), ControlError> {
        for record in self.secret_records() {
            self.authoriser.store.audit(record).await?;
        }
        Ok(())
    }

    /// One record for each stack whose secrets are read, unless those reads were audited before.
    pub(crate) fn secret_records(&self) -> Vec<AuditRecord> {
        let mut covered = self.covered();
        let CoveredEffects { effects, audited, .. } = &mut *covered;
        let mut by_stack: BTreeMap<&String, Vec<&String>> = BTreeMap::new();
        for effect in &effects.0 {
            if let Effect::Secret { stack, reference } = effect
                && audited.insert(reference.clone())
            {
                by_stack.entry(stack).or_default().push(reference);
            }
        }
        let record = |(stack, references): (&String, Vec<&String>)| {
            let listed = &references[..references.len().min(MAX_LISTED)];
            let detail = serde_json::json!({ "references": listed, "count": references.len() });
            Permit::implied(self.record(READ_SECRETS, stack)).record(stack, detail)
        };
        by_stack.into_iter().map(record).collect()
    }

    /// The audit record of the decision on an action on a stack.
    fn record(&self, action: &str, stack: &str) -> AuditRecord {
        let request = stack_request(action, &self.project, stack);
        audit_record(self, &request, stack, self.authoriser.services.clock.now())
    }

    /// Finds the permissions that the caller lacks for these effects. Nothing is refused or audited.
    async fn verdict(&self, purpose: Purpose, effects: &Effects) -> Result<AccessVerdict, ControlError> {
        let mut verdict = AccessVerdict::default();
        if self.is_unlimited() {
            return Ok(verdict);
        }
        // If this safety law is switched off, only the permissions on stacks and formations are checked.
        let is_enforced = Law::Effects.is_enforced();
        let is_checked =
            |effect: &&Effect| is_enforced || matches!(effect, Effect::Stack(_) | Effect::Formation(_));
        let effects: Vec<&Effect> = effects.0.iter().filter(is_checked).collect();
        let mut targets = BTreeMap::new();
        let unused = TargetUsage::default();
        let mut usage = &unused;
        let mut found;
        if effects.iter().any(|effect| is_about_target(effect)) && !may_all(self, &self.project, &[APPLY]) {
            found = self.usage.lock().await;
            // The guards of a run read the targets again, so one that appeared meanwhile counts as somebody else's.
            targets = self.authoriser.shared_targets(&self.project, &mut found, &effects).await?;
            usage = &found;
        }
        // A preview is checked twice: for itself, and for the apply that would follow it.
        let now =
            EffectChecker { principal: self, project: &self.project, purpose, usage, targets: &targets };
        let later = EffectChecker { purpose: purpose.carried_out(), ..now };
        for effect in effects {
            if let Some(lack) = now.lack(effect) {
                verdict.lacks.insert(lack);
                verdict.refused.insert(effect.clone());
            } else if let Effect::Perhaps(effect) = effect {
                verdict.is_doubtful |= later.lack(effect).is_some();
            } else if !purpose.changes() {
                verdict.lacks_to_run.extend(later.lack(effect));
            }
        }
        Ok(verdict)
    }

    /// Audits missing permissions, and returns the error that names them.
    async fn refusal(&self, lacks: &BTreeSet<MissingPermission>) -> Result<ControlError, ControlError> {
        let mut listed: Vec<&MissingPermission> = lacks.iter().collect();
        listed.dedup_by_key(|lack| (lack.action, lack.name.clone()));
        listed.truncate(MAX_LISTED);
        let mut missing = Vec::new();
        for lack in listed {
            let question = lack.question(&self.project);
            let mut record = audit_record(self, &question, &lack.name, self.authoriser.services.clock.now());
            record.allowed = false;
            if !lack.is_basic() {
                record.detail["reason"] = lack.reason.as_str().into();
            }
            self.authoriser.store.audit(record).await?;
            missing.push((question, lack.reason.as_str()));
        }
        Ok(forbidden_all(&missing))
    }

    /// Locks the effects that are authorised so far.
    fn covered(&self) -> MutexGuard<'_, CoveredEffects> {
        self.covered.lock()
    }
}

/// Whether checking an effect may need the stored targets and their users.
fn is_about_target(effect: &Effect) -> bool {
    matches!(
        effect,
        Effect::UseTarget(_)
            | Effect::ChangeTarget(_)
            | Effect::MoveSecrets(_)
            | Effect::AffectGuests(_)
            | Effect::Place { .. }
            | Effect::Perhaps(_)
    )
}
