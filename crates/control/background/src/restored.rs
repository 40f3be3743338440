//! Pauses the work that a restored backup holds, until an operator resumes or discards it.
//!
//! A restore only records that it took place. [`pause_restored`] runs before any use case exists, so no process acts on
//! a restored store before its work is paused.

use crate::health::forget_outages;
use formwork_access::Authoriser;
use formwork_access::authorise::AccessRequest;
use formwork_commands::records::stacks::{StackDoc, paused as stacks};
use formwork_core_model::{ActorId, ErrorCode, InstanceKey, Json, ProjectId, Timestamp};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_platform::work::restored as records;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::{
    DomainError, DomainTx, Record as _, RestoreRecord, RestoreStage, Store, StoredObject, StoredRecord,
};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use serde_json::{Map, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The members of a platform record that show an operator what it would do.
const SHOWN_MEMBERS: [&str; 18] = [
    "name",
    "status",
    "url",
    "events",
    "paused_events",
    "event_pattern",
    "cron",
    "target_type",
    "target_id",
    "orchestration_id",
    "eval_id",
    "trigger_id",
    "webhook_id",
    "event_type",
    "agent_id",
    "expires_at",
    "workflow_id",
    "state",
];

/// A stack's policies, a schedule, a run, a task, a firing, a delivery or an approval that a restore has paused.
/// A migration pauses triggers, webhooks and workflows in the same way.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PausedWork {
    /// `stack_policy`, or the type of the platform's record.
    #[serde(rename = "type")]
    pub kind: String,
    /// The id of the stack or record.
    pub id: String,
    /// Its project.
    pub project_id: Option<ProjectId>,
    /// The facts that describe it, such as its `name`.
    #[serde(flatten)]
    pub details: Map<String, Json>,
}

impl PausedWork {
    /// The kind of a stack's policies.
    pub const STACK_POLICY: &str = "stack_policy";

    fn of_stack(StoredRecord { id, project, doc, .. }: StoredRecord<StackDoc>) -> Self {
        let mut details =
            vec![("name".to_owned(), json!(doc.label)), ("policies".to_owned(), json!(doc.policies))];
        if doc.rotations_paused {
            details.push(("rotations".to_owned(), true.into()));
        }
        Self {
            kind: Self::STACK_POLICY.to_owned(),
            id,
            project_id: project,
            details: details.into_iter().collect(),
        }
    }

    fn of_record(object: StoredObject) -> Self {
        let shown = formwork_platform::records::shown(&object).unwrap_or_else(|error| {
            // It is listed without details, so that an operator learns of it.
            tracing::warn!("{error}");
            Json::Null
        });
        let member = |name: &&str| {
            Some(((*name).to_owned(), shown.get(name).filter(|value| !value.is_null())?.clone()))
        };
        let details = SHOWN_MEMBERS.iter().filter_map(member).collect();
        Self { kind: object.type_name, id: object.id, project_id: object.project, details }
    }
}

/// An operator's decision on paused work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestoreDecision {
    /// It goes on.
    Resume,
    /// It ends without running. A stack loses its policies, a generator waits for its next draw, and a schedule becomes
    /// inactive.
    Discard,
}

/// Lists, resumes and discards the work that a restore has paused.
pub struct RestoredWork {
    services: Arc<Services>,
    authoriser: Arc<Authoriser>,
    store: Arc<dyn Store>,
}

impl RestoredWork {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, authoriser: &Arc<Authoriser>) -> Self {
        Self { services: services.clone(), authoriser: authoriser.clone(), store: store.clone() }
    }

    /// The paused work of all projects. No permission is checked, so show it only to an admin.
    ///
    /// # Errors
    /// The store fails.
    pub fn paused(&self) -> BoxFuture<'_, Result<Vec<PausedWork>, ControlError>> {
        Box::pin(async move {
            let job = Box::new(|tx: &mut dyn DomainTx| Ok(json!(resumable(tx)?)));
            decoded(self.store.dry_run(job).await?)
        })
    }

    /// Resumes or discards the paused work with these ids, or else all of it, in one transaction. Admins only.
    ///
    /// # Errors
    /// `FORBIDDEN`; `RESOURCE_NOT_FOUND` if an id is not that of paused work.
    pub fn decide<'a>(
        &'a self,
        principal: &'a Principal,
        verdict: RestoreDecision,
        ids: Option<BTreeSet<String>>,
    ) -> BoxFuture<'a, Result<Vec<PausedWork>, ControlError>> {
        Box::pin(async move {
            let action = match verdict {
                RestoreDecision::Resume => "admin:ResumeAutomation",
                RestoreDecision::Discard => "admin:DiscardAutomation",
            };
            let request = AccessRequest::global(action, Srn::any_global("automation"));
            let permit = self.authoriser.permit(principal, &request, "").await?;
            let key = self.services.key.clone();
            let actor = principal.actor.clone();
            let now = self.services.clock.now();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                let all = match verdict {
                    RestoreDecision::Resume => resumable(tx)?,
                    RestoreDecision::Discard => paused(tx)?,
                };
                let chosen = chosen(all, ids.as_ref())?;
                let audited = permit.record("", json!({}));
                for work in &chosen {
                    apply_decision(tx, &key, verdict, &actor, work, now)?;
                    let mut record = audited.clone();
                    record.subject.clone_from(&work.id);
                    record.project.clone_from(&work.project_id);
                    tx.audit(record)?;
                }
                if paused(tx)?.is_empty() {
                    advance(tx, RestoreStage::Paused, RestoreStage::Settled)?;
                }
                Ok(json!(chosen))
            });
            decoded(self.store.domain(None, None, job).await?)
        })
    }
}

/// Pauses the work of a store that has just been restored. Returns all work that is paused.
///
/// # Errors
/// The store fails.
pub fn pause_restored<'a>(
    store: &'a dyn Store,
    key: &'a InstanceKey,
) -> BoxFuture<'a, Result<Vec<PausedWork>, ControlError>> {
    Box::pin(async move {
        let record = RestoreRecord::load(&*store.reader(), RestoreRecord::ID).await?;
        let with_generators = match record.map(|record| record.doc.stage) {
            None | Some(RestoreStage::Settled) => return Ok(Vec::new()),
            Some(RestoreStage::Unpaused) => stacks::with_generators(&*store.reader()).await?,
            Some(RestoreStage::Paused) => return still_paused(store).await,
        };
        let key = key.clone();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            // Only the first process to get here pauses the work. The others just list it.
            if advance(tx, RestoreStage::Unpaused, RestoreStage::Paused)? {
                for stack in stacks::readable(tx)? {
                    if !stack.doc.policies.is_empty() {
                        stacks::change(tx, &stack.id, |doc| doc.policies_paused = true)?;
                    }
                }
                for stack in &with_generators {
                    stacks::change(tx, stack, |doc| doc.rotations_paused = true)?;
                }
                records::pause(tx, &key)?;
                forget_outages(tx)?;
            }
            list_or_settle(tx)
        });
        decoded(store.domain(None, None, job).await?)
    })
}

/// Lists the paused work without a write, for which this process may have no permission.
async fn still_paused(store: &dyn Store) -> Result<Vec<PausedWork>, ControlError> {
    let all: Vec<PausedWork> = decoded(store.dry_run(Box::new(list_or_settle)).await?)?;
    if all.is_empty() {
        // It only saves later processes the search, so a failure is left to the next one.
        drop(store.domain(None, None, Box::new(list_or_settle)).await);
    }
    Ok(all)
}

/// Lists the paused work, and ends the restore if there is none.
fn list_or_settle(tx: &mut dyn DomainTx) -> Result<Json, DomainError> {
    let all = paused(tx)?;
    if all.is_empty() {
        advance(tx, RestoreStage::Paused, RestoreStage::Settled)?;
    }
    Ok(json!(all))
}

/// Moves the store's restore from one stage to the next. Returns whether it was at the first.
fn advance(tx: &mut dyn DomainTx, from: RestoreStage, to: RestoreStage) -> Result<bool, DomainError> {
    let record = RestoreRecord::load_in(tx, RestoreRecord::ID)?;
    let Some(mut record) = record.filter(|record| record.doc.stage == from) else { return Ok(false) };
    record.doc.stage = to;
    record.update(tx)?;
    Ok(true)
}

/// Lists the paused work: stacks with paused policies or rotations, then the platform's paused records.
fn paused(tx: &mut dyn DomainTx) -> Result<Vec<PausedWork>, DomainError> {
    let mut stacks = stacks::readable(tx)?;
    stacks.retain(|stack| {
        stack.doc.policies_paused && !stack.doc.policies.is_empty() || stack.doc.rotations_paused
    });
    let records = records::paused(tx)?.into_iter().map(PausedWork::of_record);
    Ok(stacks.into_iter().map(PausedWork::of_stack).chain(records).collect())
}

/// The paused work, and then the webhooks and workflows that can only be resumed.
fn resumable(tx: &mut dyn DomainTx) -> Result<Vec<PausedWork>, DomainError> {
    let mut all = paused(tx)?;
    for object in records::paused_definitions(tx)? {
        // A webhook is listed already if its audit feed is paused too.
        if all.iter().all(|work| work.id != object.id) {
            all.push(PausedWork::of_record(object));
        }
    }
    Ok(all)
}

/// Narrows the paused work to the given ids, if there are any. Fails for an id that is not among it.
fn chosen(mut all: Vec<PausedWork>, ids: Option<&BTreeSet<String>>) -> Result<Vec<PausedWork>, DomainError> {
    let Some(ids) = ids else { return Ok(all) };
    all.retain(|work| ids.contains(&work.id));
    let found: BTreeSet<&String> = all.iter().map(|work| &work.id).collect();
    let Some(unknown) = ids.iter().find(|id| !found.contains(id)) else { return Ok(all) };
    Err(DomainError::Refused {
        code: ErrorCode::ResourceNotFound.as_str().to_owned(),
        message: format!(
            "'{unknown:.128}' is not paused since a restore, so nothing was changed. Run `formwork \
             list-paused-automation` for the ids."
        ),
        meta: None,
    })
}

/// Resumes or discards one piece of paused work.
fn apply_decision(
    tx: &mut dyn DomainTx,
    key: &InstanceKey,
    verdict: RestoreDecision,
    actor: &ActorId,
    work: &PausedWork,
    now: Timestamp,
) -> Result<(), DomainError> {
    match verdict {
        _ if work.kind == PausedWork::STACK_POLICY => stacks::change(tx, &work.id, |doc| {
            doc.policies_paused = false;
            if verdict == RestoreDecision::Discard {
                doc.policies.clear();
                if doc.rotations_paused {
                    doc.rotations_discarded_at = Some(now);
                }
            }
            doc.rotations_paused = false;
        }),
        RestoreDecision::Resume => records::resume(tx, key, &work.id),
        RestoreDecision::Discard => records::discard(tx, key, &work.id, actor),
    }
}

/// Decodes the list that a transaction returns as JSON.
fn decoded(list: Json) -> Result<Vec<PausedWork>, ControlError> {
    serde_json::from_value(list).map_err(|error| DomainError::Fault(Box::new(error)).into())
}
