//! Enforces quotas: requests when they arrive, tokens and cost before a generation starts.
//!
//! An actor is the end user that an agent talks to. A quota in `monitor` mode reports a breach, and refuses nothing.

use super::Attribution;
use super::totals::{self, Total};
use super::window::{Metric, Window};
use crate::events;
use crate::exceptions::{FailureOrigin, Kind, Occurrence};
use crate::{Code, Error, Record, Result, Runtime, Tx};
use formwork_control::Principal;
use formwork_model::{ActorId, Json, ProjectId, Timestamp};
use formwork_platform::records::iso;
use formwork_store_core::AuditRecord;
use serde::{Deserialize, Serialize};
use serde_json::{Number, json};

const TYPE: &str = "quota";

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Scope {
    Project,
    ApiKey,
    Agent,
    Actor,
}

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Mode {
    Enforce,
    Monitor,
}

#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum OnUnpriced {
    Block,
    Allow,
}

#[derive(Deserialize)]
struct Quota {
    scope: Scope,
    scope_ref: Option<String>,
    metric: Metric,
    window: Window,
    limit: Number,
    mode: Mode,
    on_unpriced: Option<OnUnpriced>,
}

/// A quota's system part.
#[derive(Deserialize)]
struct Announced {
    /// The window whose breach was announced.
    announced_window: Option<String>,
}

/// A quota, with the `subject` (a project, key, agent or actor) whose totals it limits for this request.
struct Budget {
    record: Record,
    quota: Quota,
    subject: String,
}

/// Finds the quotas that apply: those on requests if `of_requests`, and else those on tokens and cost.
///
/// `party` gives the key, agent or actor for a scope. Without a `scope_ref`, each actor has its own budget, while keys
/// and agents share the project's.
async fn budgets<'p>(
    runtime: &Runtime,
    project: &ProjectId,
    of_requests: bool,
    party: impl Fn(Scope) -> Option<&'p str>,
) -> Result<Vec<Budget>> {
    let mut budgets = Vec::new();
    for record in runtime.list(project, TYPE, None, usize::MAX).await? {
        let quota: Quota = runtime.open_as(&record)?;
        let subject = match (quota.scope, &quota.scope_ref) {
            _ if (quota.metric == Metric::Requests) != of_requests => None,
            (scope, Some(named)) => party(scope).filter(|party| *party == named.as_str()),
            (Scope::Actor, None) => party(Scope::Actor),
            _ => Some(project.as_str()),
        };
        budgets.extend(subject.map(|subject| Budget { subject: subject.to_owned(), record, quota }));
    }
    Ok(budgets)
}

impl Budget {
    fn enforces(&self) -> bool {
        self.quota.mode == Mode::Enforce
    }

    /// Whether the total has reached the limit.
    fn is_spent(&self, total: &Total) -> bool {
        self.quota.limit.as_f64().is_some_and(|limit| total.amount(self.quota.metric) >= limit)
    }

    /// The quota's details, for an error or an event.
    fn facts(&self, now: Timestamp) -> Json {
        let Quota { metric, limit, window, .. } = &self.quota;
        json!({
            "quota_id": self.record.id, "metric": metric, "limit": limit, "window": window,
            "resets_at": iso(window.resets_at(now)),
        })
    }

    /// The `QUOTA_EXCEEDED` error, with the time until the window resets.
    fn refusal(&self, now: Timestamp) -> Error {
        let Quota { metric, limit, window, .. } = &self.quota;
        let resets = window.resets_at(now);
        let [metric, window] = [json!(metric), json!(window)].map(|name| formwork_model::as_text(&name));
        let message = format!(
            "Quota '{}' is used up: {limit} {metric} per {window}. It resets at {}.",
            self.record.id,
            iso(resets)
        );
        let error = Error { meta: self.facts(now), ..Error::new(Code::QuotaExceeded, message) };
        error.with("retry_after_seconds", (resets.0 - now.0 + 999) / 1000)
    }

    /// Whether `quota.exceeded` has already been sent in the current window.
    fn is_announced(&self, record: &Record, now: Timestamp) -> Result<bool> {
        Ok(record.system_part::<Announced>()?.announced_window == Some(self.quota.window.key(now)))
    }

    /// Sends `quota.exceeded`, once in each window. A breach that refuses nothing is also written to the audit log.
    fn announce(&self, tx: &mut Tx<'_>, actor: &ActorId, total: &Total, now: Timestamp) -> Result<()> {
        // Read the quota again inside the transaction, so that concurrent requests announce a breach only once.
        let Some(record) = tx.find(&self.record.project, TYPE, &self.record.id)? else { return Ok(()) };
        if self.is_announced(&record, now)? {
            return Ok(());
        }
        let Quota { scope, scope_ref, mode, metric, window, .. } = &self.quota;
        let mut data = self.facts(now);
        data["scope"] = json!(scope);
        data["scope_ref"] = json!(scope_ref);
        data["mode"] = json!(mode);
        data["observed_value"] = json!(total.amount(*metric));
        tx.rewrite(&record, |_, system| {
            drop(system.insert("announced_window".to_owned(), json!(window.key(now))));
        })?;
        let project = &record.project;
        if !self.enforces() {
            let mut detail = data.clone();
            detail["kind"] = json!("quota_monitor_breach");
            detail["srn"] = json!(format!("srn:{project}:{TYPE}:{}", record.id));
            tx.raw.audit(AuditRecord {
                at: now,
                actor: actor.to_string(),
                project: Some(project.clone()),
                action: "quotas:MonitorBreach".to_owned(),
                subject: record.id.clone(),
                allowed: true,
                detail,
            })?;
        }
        events::emit_about(tx, &record, "quota.exceeded", &data)
    }

    /// Raises an exception, for a person to review, because a cost quota's window has calls without a price. Returns
    /// the error to refuse with, if the quota blocks in that case.
    async fn unpriced(self, runtime: &Runtime, total: &Total, now: Timestamp) -> Result<Option<Error>> {
        let message = format!(
            "Quota '{}' limits cost, but {} model calls in its window had no price. Set the model's prices and wait for \
             the next window, or set the quota's `on_unpriced` to `allow`.",
            self.record.id, total.unpriced
        );
        let error = Error { meta: self.facts(now), ..Error::new(Code::QuotaUnenforceable, message) };
        let blocks = self.enforces() && self.quota.on_unpriced == Some(OnUnpriced::Block);
        let occurrence = Occurrence {
            kind: Kind::QuotaUnpriced,
            title: format!("Quota '{}' misses usage that has no price", self.record.id),
            detail: self.facts(now),
            guardrail_version: None,
            place: FailureOrigin::default(),
        };
        runtime.write(move |tx| events::raise(tx, &self.record.project, occurrence)).await?;
        Ok(blocks.then_some(error))
    }
}

/// Checks the quotas before a generation or a plain model call.
pub async fn admit(runtime: &Runtime, attribution: &Attribution) -> Result<()> {
    let project = &attribution.caller.project;
    let now = runtime.now();
    let agent = attribution.agent_id.as_deref();
    let actor = attribution.actor_id.as_deref();
    // Check every quota, even after a refusal, so that each breach is announced. The first refusal is returned.
    let mut refusal = None;
    for budget in
        budgets(runtime, project, false, |scope| if scope == Scope::Actor { actor } else { agent }).await?
    {
        let total = totals::read(runtime, project, &budget.subject, budget.quota.window, now).await?;
        if budget.is_spent(&total) {
            refusal = refusal.or(budget.enforces().then(|| budget.refusal(now)));
            if !budget.is_announced(&budget.record, now)? {
                let caller = attribution.caller.actor.clone();
                runtime.write(move |tx| budget.announce(tx, &caller, &total, now)).await?;
            }
        } else if total.unpriced > 0 && budget.quota.metric == Metric::CostUsd {
            refusal = refusal.or(budget.unpriced(runtime, &total, now).await?);
        }
    }
    refusal.map_or(Ok(()), Err)
}

/// Counts a request of a project's API key against the `requests` quotas. Logins are never counted, so a quota cannot
/// lock people out.
pub(crate) async fn admit_request(runtime: &Runtime, principal: &Principal) -> Result<()> {
    // The caller is its own owner unless it uses a key or token.
    if principal.actor == principal.owner {
        return Ok(());
    }
    let Some(project) = principal.scope.clone() else { return Ok(()) };
    count_request(runtime, project, principal.actor.clone()).await
}

/// Counts a request of a key, or the firing of an event trigger, against a project's `requests` quotas.
pub(crate) async fn count_request(runtime: &Runtime, project: ProjectId, key: ActorId) -> Result<()> {
    let budgets = budgets(runtime, &project, true, |_| Some(key.as_str())).await?;
    if budgets.is_empty() {
        return Ok(());
    }
    let count = move |tx: &mut Tx<'_>| {
        let now = tx.now()?;
        let mut refusal = None;
        for budget in &budgets {
            let total = totals::get(tx, &project, &budget.subject, budget.quota.window, now)?;
            if budget.is_spent(&total) {
                budget.announce(tx, &key, &total, now)?;
                refusal = refusal.or(budget.enforces().then(|| budget.refusal(now)));
            }
        }
        // A refused request is not counted, so one key at its limit does not use up the project's.
        if refusal.is_none() {
            for subject in [project.as_str(), key.as_str()] {
                totals::add(tx, &project, subject, now, &Total { requests: 1, ..Total::default() })?;
            }
        }
        // The refusal is returned as a value, because an error would roll back the announcement.
        Ok(refusal)
    };
    runtime.write(count).await?.map_or(Ok(()), Err)
}

/// Fills in the `current_usage` of a quota as the routes show it. For a budget of each actor it is the project's.
pub(crate) async fn fill_quota(runtime: &Runtime, shown: &mut Json) -> Result<()> {
    let Some(record) = runtime.record(shown["id"].as_str().unwrap_or_default()).await? else { return Ok(()) };
    let quota: Quota = runtime.open_as(&record)?;
    let subject = quota.scope_ref.as_deref().unwrap_or(record.project.as_str());
    let total = totals::read(runtime, &record.project, subject, quota.window, runtime.now()).await?;
    shown["current_usage"] = match quota.metric {
        Metric::Requests => json!(total.requests),
        Metric::Tokens => json!(total.tokens),
        Metric::CostUsd => json!(total.cost_usd),
    };
    Ok(())
}
