//! Enforces quotas: requests when they arrive, tokens and cost before a generation starts.

use super::totals::{self, Total};
use super::{Attribution, window};
use crate::jobs::{self, Event};
use crate::{Error, Record, Result, Runtime, Tx};
use formwork_control::Principal;
use formwork_model::{Json, Timestamp};
use formwork_platform::records::iso;
use serde_json::json;

const TYPE: &str = "quota";
/// Where a quota's system part keeps the window whose breach was announced.
const ANNOUNCED: &str = "announced_window";

/// A quota, and whose totals it limits in the case at hand.
struct Budget {
    quota: Record,
    subject: String,
}

fn field<'q>(quota: &'q Record, name: &str) -> &'q str {
    quota.text(name).unwrap_or_default()
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^52")]
fn amount(quota: &Record, total: &Total) -> f64 {
    match field(quota, "metric") {
        "requests" => total.requests as f64,
        "tokens" => total.tokens as f64,
        _ => total.cost_usd,
    }
}

impl Budget {
    /// The budget of a quota for the key, agent or actor that its scope is about, if the quota applies. Without a
    /// `scope_ref` each actor has a budget, while keys and agents share the project's.
    fn of(quota: Record, party: Option<&str>) -> Option<Self> {
        let subject = match (field(&quota, "scope"), quota.text("scope_ref")) {
            (_, Some(named)) => party.filter(|party| *party == named)?,
            ("actor", None) => party?,
            _ => quota.project.as_str(),
        };
        Some(Self { subject: subject.to_owned(), quota })
    }

    fn window(&self) -> &str {
        field(&self.quota, "window")
    }

    fn enforces(&self) -> bool {
        field(&self.quota, "mode") != "monitor"
    }

    fn is_spent(&self, total: &Total) -> bool {
        self.quota.get("limit").as_f64().is_some_and(|limit| amount(&self.quota, total) >= limit)
    }

    fn facts(&self, now: Timestamp) -> Json {
        json!({
            "quota_id": self.quota.id, "metric": self.quota.get("metric"), "limit": self.quota.get("limit"),
            "window": self.window(), "resets_at": iso(window::resets_at(self.window(), now)),
        })
    }

    fn refusal(&self, now: Timestamp) -> Error {
        let (quota, resets) = (&self.quota, window::resets_at(self.window(), now));
        let message = format!(
            "Quota '{}' is used up: {} {} per {}. It resets at {}.",
            quota.id,
            quota.get("limit"),
            field(quota, "metric"),
            self.window(),
            iso(resets)
        );
        let error = Error { meta: self.facts(now), ..Error::new(429, "QUOTA_EXCEEDED", message) };
        error.with("retry_after_seconds", (resets.0 - now.0 + 999) / 1000)
    }

    fn is_announced(&self, now: Timestamp) -> bool {
        self.quota.system(ANNOUNCED).as_str() == Some(&window::key(self.window(), now))
    }

    /// Sends `quota.exceeded`, once in each window.
    fn announce(&self, tx: &mut Tx<'_>, total: &Total, now: Timestamp) -> Result<()> {
        let key = json!(window::key(self.window(), now));
        let current = tx.find(&self.quota.project, TYPE, &self.quota.id)?;
        let Some(quota) = current.filter(|quota| *quota.system(ANNOUNCED) != key) else { return Ok(()) };
        let mut data = self.facts(now);
        for name in ["scope", "scope_ref", "mode"] {
            data[name] = quota.get(name).clone();
        }
        data["observed_value"] = json!(amount(&quota, total));
        tx.rewrite(&quota, |_, system| drop(system.insert(ANNOUNCED.to_owned(), key)))?;
        let (project, resource_id) = (&quota.project, quota.id.as_str());
        jobs::emit(tx, &Event { project, name: "quota.exceeded", resource_type: TYPE, resource_id, data })
    }
}

/// Checks the quotas before a generation or a plain model call.
pub async fn admit(runtime: &Runtime, attribution: &Attribution) -> Result<()> {
    let (project, now) = (&attribution.caller.project, runtime.now());
    let mut refusal = None;
    for quota in runtime.list(project, TYPE, None, usize::MAX).await? {
        let party = match (field(&quota, "metric"), field(&quota, "scope")) {
            ("requests", _) => continue,
            (_, "actor") => attribution.actor_id.as_deref(),
            _ => attribution.agent_id.as_deref(),
        };
        let Some(budget) = Budget::of(quota, party) else { continue };
        let total = totals::read(runtime, project, &budget.subject, budget.window(), now).await?;
        if budget.is_spent(&total) {
            refusal = refusal.or(budget.enforces().then(|| budget.refusal(now)));
            if !budget.is_announced(now) {
                runtime.write(move |tx| budget.announce(tx, &total, now)).await?;
            }
        } else if total.unpriced > 0 && budget.enforces() && field(&budget.quota, "on_unpriced") == "block" {
            let message = format!(
                "Quota '{}' limits cost, but {} model calls in its window had no price. Set the model's prices and \
                 wait for the next window, or set the quota's `on_unpriced` to `allow`.",
                budget.quota.id, total.unpriced
            );
            let error = Error { meta: budget.facts(now), ..Error::new(409, "QUOTA_UNENFORCEABLE", message) };
            refusal = refusal.or(Some(error));
        }
    }
    refusal.map_or(Ok(()), Err)
}

/// Counts a request of a project's API key against the `requests` quotas. Logins are never counted, so a quota cannot
/// lock people out.
pub(crate) async fn admit_request(runtime: &Runtime, principal: &Principal) -> Result<()> {
    let Some(project) = principal.scope.clone().filter(|_| principal.actor != principal.owner) else {
        return Ok(());
    };
    let key = principal.actor.to_string();
    let quotas = runtime.list(&project, TYPE, None, usize::MAX).await?.into_iter();
    let quotas = quotas.filter(|quota| field(quota, "metric") == "requests");
    let budgets: Vec<Budget> = quotas.filter_map(|quota| Budget::of(quota, Some(&key))).collect();
    if budgets.is_empty() {
        return Ok(());
    }
    let count = move |tx: &mut Tx<'_>| {
        let (now, mut refusal) = (tx.now()?, None);
        for budget in &budgets {
            let total = totals::get(tx, &project, &budget.subject, budget.window(), now)?;
            if budget.is_spent(&total) {
                budget.announce(tx, &total, now)?;
                refusal = refusal.or(budget.enforces().then(|| budget.refusal(now)));
            }
        }
        // A refused request is not counted, so one key at its limit does not use up the project's.
        if refusal.is_none() {
            for subject in [project.as_str(), &key] {
                totals::add(tx, &project, subject, now, &Total { requests: 1, ..Total::default() })?;
            }
        }
        Ok(refusal)
    };
    runtime.write(count).await?.map_or(Ok(()), Err)
}

/// Fills in the `current_usage` of a quota as the routes show it. For a budget of each actor it is the project's.
pub(crate) async fn fill_quota(runtime: &Runtime, shown: &mut Json) -> Result<()> {
    let stored = runtime.reader.object(shown["id"].as_str().unwrap_or_default()).await?;
    let Some(quota) = stored.and_then(Record::of) else { return Ok(()) };
    let subject = quota.text("scope_ref").unwrap_or(quota.project.as_str());
    let total =
        totals::read(runtime, &quota.project, subject, field(&quota, "window"), runtime.now()).await?;
    shown["current_usage"] = match field(&quota, "metric") {
        "requests" => json!(total.requests),
        "tokens" => json!(total.tokens),
        _ => json!(total.cost_usd),
    };
    Ok(())
}
