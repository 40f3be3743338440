//! Ensures that a target still leads to the place where its resources were created.
//!
//! An operation asks for a target's scope before its first call there, and again while it runs. It thus notices a
//! context that was switched after the plan was made, or between a crash and the recovery. A scope that is not
//! recorded yet is stored before that call.
//!
//! A place is closed to an operation if it belongs to a stack that requires an approval which the operation lacks.

use crate::calls::Calls;
use crate::calls::answer::CallNotMade;
use crate::reads::observe::Observer;
use crate::reads::scope::{TIMEOUT_MILLIS, ask, plugin_of};
use crate::targets::{Config, StoredTarget, TargetLocation, target_row};
use crate::{ClosedScope, ClosedScopes, ObserveRequest, ScopeRecord, Standing};
use formwork_core_model::{
    ErrorCode, Failure, Json, OperationErrorCode, RowId, StackId, TargetAddress, TargetName,
};
use formwork_plugin::Scope;
use formwork_rules::Law;
use formwork_store_core::{AuditRecord, DomainTx};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// How long the calls of an operation rely on one check.
const VALID_FOR: Duration = Duration::from_secs(1);

/// Why a target must not be used.
#[derive(Clone, Debug, PartialEq)]
pub enum Misplaced {
    /// It does not lead to the recorded place.
    Elsewhere(Failure),
    /// Its scope could not be fetched.
    Unverified(Failure),
}

impl Misplaced {
    /// A target that leads to the scope `now`, which is not its recorded one.
    pub fn elsewhere(target: &str, now: &Scope) -> Self {
        let code = ErrorCode::WrongCluster.as_str().to_owned();
        let message = format!("the target `{target}` {}; see `formwork explain {code}`", Self::words(now));
        Self::Elsewhere(Failure { code, message, meta: None })
    }

    /// The end of a sentence about such a target.
    pub fn words(now: &Scope) -> &'static str {
        if now.is_empty() {
            "may lead to another cluster or server: its credentials are not allowed to read which one it is"
        } else {
            "now leads to another cluster, server or account than the one where its resources were created"
        }
    }

    /// The failure to report.
    pub fn into_failure(self) -> Failure {
        let (Self::Elsewhere(failure) | Self::Unverified(failure)) = self;
        failure
    }

    /// Whether waiting does not help.
    pub(crate) fn is_permanent(&self) -> bool {
        let passing = [ErrorCode::PluginUnavailable, ErrorCode::RequestTimeout, ErrorCode::InternalError];
        match self {
            Self::Elsewhere(_) => true,
            Self::Unverified(failure) => passing.iter().all(|code| code.as_str() != failure.code),
        }
    }

    /// The outcome of a create, update or delete. A rejection would also settle the earlier attempts, whose outcome
    /// may be unknown, so only the first attempt gets one.
    pub(crate) fn of_attempt(self, attempt: u32) -> CallNotMade {
        if attempt <= 1 && self.is_permanent() {
            CallNotMade::Refused(self.into_failure())
        } else {
            CallNotMade::Unsent(self.into_failure())
        }
    }

    /// A scope request that a target rejected is reported with the code that the call itself would have got.
    fn unverified(mut failure: Failure) -> Self {
        if failure.code == ErrorCode::Forbidden.as_str() {
            OperationErrorCode::AccessDenied.as_str().clone_into(&mut failure.code);
        } else if failure.code == ErrorCode::RequestRejected.as_str() {
            OperationErrorCode::InvalidRequest.as_str().clone_into(&mut failure.code);
        }
        Self::Unverified(failure)
    }

    /// Logs a failure of the store, and reports the target as unverified.
    fn unstored(error: &dyn std::error::Error) -> Self {
        tracing::warn!(%error, "cannot read or write the scope of a target");
        Self::Unverified(Failure::new(ErrorCode::InternalError, "the target's recorded scope can't be read"))
    }
}

/// An operation's latest check of each target. Calls that need one at the same time share it.
#[derive(Debug, Default)]
pub(crate) struct PlaceChecks(Mutex<BTreeMap<RowId, Arc<LatestCheck>>>);

type LatestCheck = tokio::sync::Mutex<Option<PlaceCheck>>;

#[derive(Debug)]
struct PlaceCheck {
    target: StoredTarget,
    ended_at: Instant,
    /// Whether the target has a scope that could change.
    result: Result<bool, Misplaced>,
}

impl PlaceCheck {
    /// Whether this check is recent enough, and about the same target, for a call that asked at `asked_at`.
    fn is_valid_for(&self, target: &StoredTarget, asked_at: Instant) -> bool {
        let is_current = match self.result {
            Ok(has_scope) => !has_scope || asked_at < self.ended_at + VALID_FOR,
            Err(_) => asked_at <= self.ended_at,
        };
        is_current && self.target.is(target)
    }
}

impl Calls {
    /// Fails unless a target leads to the place that has its resources.
    pub(crate) async fn ensure_expected_place(
        &self,
        location: &TargetLocation,
        config: &Config,
    ) -> Result<(), Misplaced> {
        if !Law::Place.is_enforced() {
            return Ok(());
        }
        let TargetLocation::Target(target) = location else { return Ok(()) };
        let latest = {
            let mut all = self.places.0.lock();
            Arc::clone(all.entry(target.row.clone()).or_default())
        };
        let asked_at = Instant::now();
        // The lock is held during the check, so that concurrent calls to one target share its result.
        let mut latest = latest.lock().await;
        if let Some(check) = latest.as_ref().filter(|check| check.is_valid_for(target, asked_at)) {
            return check.result.clone().map(drop);
        }
        let result = Box::pin(self.check_place(target, config)).await;
        let target = StoredTarget::clone(target);
        *latest = Some(PlaceCheck { target, ended_at: Instant::now(), result: result.clone() });
        result.map(drop)
    }

    /// [`Self::ensure_expected_place`] for a poll. If the target rejects the check, the poll is sent, and reports
    /// that rejection itself.
    pub(crate) async fn ensure_expected_place_to_poll(
        &self,
        location: &TargetLocation,
        config: &Config,
    ) -> Result<(), CallNotMade> {
        match self.ensure_expected_place(location, config).await {
            Err(Misplaced::Elsewhere(failure)) => Err(CallNotMade::Unsent(failure)),
            Err(unverified) if !unverified.is_permanent() => {
                Err(CallNotMade::Unasked(unverified.into_failure()))
            }
            _ => Ok(()),
        }
    }

    /// Compares a target's scope with its record, and returns whether it has one or may get one.
    async fn check_place(&self, target: &StoredTarget, config: &Config) -> Result<bool, Misplaced> {
        let Some(plugin) = plugin_of(&self.shared.registry, &target.sent) else { return Ok(false) };
        let context = self.context(self.shared.clock.now().plus(TIMEOUT_MILLIS));
        let now = ask(&*plugin, &context, config).await;
        let mut record = self.scope_record(target).await?;
        let now = match now {
            // Credentials may be allowed to manage objects but not to ask this, and there is nothing to compare.
            Err(denied) if record.scope.is_none() && denied.code == ErrorCode::Forbidden.as_str() => {
                return Ok(true);
            }
            now => now.map_err(Misplaced::unverified)?,
        };
        if !now.is_empty() {
            self.check_not_closed(target, &now).await?;
        }
        // The first scope that is seen becomes the target's recorded one.
        let steps = self.plan.steps.iter().filter(|step| step.target.name == target.name);
        let stacks: BTreeSet<&StackId> = steps.map(|step| &step.stack).collect();
        let is_recorded = TargetAddress::in_scope(now.as_str()).is_some()
            && stacks.iter().all(|stack| record.variables.contains_key(*stack));
        if record.scope.is_none() && !now.is_empty() && !is_recorded {
            let stacks: Vec<StackId> = stacks.iter().copied().cloned().collect();
            let project = self.observer.project.clone();
            let target_now = target.clone();
            let scope = now.clone();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                ScopeRecord::store_first(tx, &project, &target_now.row, &target_now.sent, scope, &stacks)?;
                Ok(Json::Null)
            });
            self.shared.store.domain(None, None, job).await.map_err(|error| Misplaced::unstored(&error))?;
            // Another operation may have been first.
            record = self.scope_record(target).await?;
        }
        let written = stacks.iter().filter_map(|stack| record.variables.get(*stack).cloned()).collect();
        match record.check(Ok(now), &target.sent, &written, self.shared.registry.hints()) {
            Standing::Elsewhere(now) => Err(Misplaced::elsewhere(target.name.as_str(), &now)),
            _ => Ok(record.scope.is_some()),
        }
    }

    /// Fails if a target leads to a place that is closed to the operation, and audits that.
    async fn check_not_closed(&self, target: &StoredTarget, scope: &Scope) -> Result<(), Misplaced> {
        let name = target.name.as_str();
        let reached = ClosedScopes::reached(&*self.shared.store.reader(), &self.operation, name, scope).await;
        let reached = reached.map_err(|error| Misplaced::unstored(&error))?;
        if reached.is_empty() {
            return Ok(());
        }
        for ClosedScope { action, subject, detail, .. } in reached {
            let record = AuditRecord {
                at: self.shared.clock.now(),
                actor: self.observer.actor.to_string(),
                project: Some(self.observer.project.clone()),
                action,
                subject,
                allowed: false,
                detail,
            };
            self.shared.store.audit(record).await.map_err(|error| Misplaced::unstored(&error))?;
        }
        let code = ErrorCode::ApprovalRequired.as_str().to_owned();
        let message = format!(
            "the target `{name}` leads to the place of a stack that requires approval; plan again with `--submit`"
        );
        Err(Misplaced::Elsewhere(Failure { code, message, meta: None }))
    }

    /// Whether the recorded scopes of two targets show that they share no object.
    pub(crate) async fn are_apart(&self, one: &TargetLocation, other: &TargetLocation) -> bool {
        let (TargetLocation::Target(one), TargetLocation::Target(other)) = (one, other) else { return false };
        if one.row == other.row {
            return false;
        }
        let scope = |record: Result<ScopeRecord, Misplaced>| record.ok()?.scope;
        let one = scope(self.scope_record(one).await);
        let other = scope(self.scope_record(other).await);
        one.zip(other).is_some_and(|(one, other)| one.is_apart_from(&other))
    }

    /// Reads the scope that is recorded for a target's current properties.
    async fn scope_record(&self, target: &StoredTarget) -> Result<ScopeRecord, Misplaced> {
        let record = ScopeRecord::read_stored(&*self.shared.store.reader(), &target.row).await;
        Ok(record.map_err(|error| Misplaced::unstored(&error))?.for_properties(&target.sent))
    }
}

impl Observer {
    /// The targets of a request's rows that have a recorded scope or address and are not known to lead there now.
    pub(crate) async fn misplaced(&self, request: &ObserveRequest) -> BTreeMap<TargetName, Misplaced> {
        if !Law::Place.is_enforced() {
            return BTreeMap::new();
        }
        let mut used = BTreeMap::new();
        for row in &request.rows {
            used.extend(row.current.as_ref().map(|object| (&object.target.name, &row.stack)));
        }
        let mut checks = Vec::new();
        for (name, stack) in used {
            let Some(target) = target_row(request.targets.iter(), stack, name) else { continue };
            checks.push(async move {
                let record = match ScopeRecord::read_effective(&*self.shared.store.reader(), target).await {
                    Ok(record) => record,
                    Err(error) => return Some((name.clone(), Misplaced::unstored(&error))),
                };
                let rows = request.rows.iter().filter(|row| row.target() == Some(name));
                let written = record.variables_of_rows(rows);
                if record.scope.is_none() && written.is_empty() {
                    return None;
                }
                let endpoint = target.clone().into();
                let now = self.scope(&endpoint, request.share).await?;
                let sent = &target.current.as_ref()?.sent;
                let why = match record.check(now, sent, &written, self.shared.registry.hints()) {
                    Standing::Same | Standing::Unrecorded(_) => return None,
                    Standing::Elsewhere(now) => Misplaced::elsewhere(name.as_str(), &now),
                    Standing::Unverified(failure) => Misplaced::Unverified(failure),
                };
                Some((name.clone(), why))
            });
        }
        futures_util::future::join_all(checks).await.into_iter().flatten().collect()
    }
}
