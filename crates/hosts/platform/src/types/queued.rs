//! The parts that runs and deliveries share: a status in the system part, and cancelling.

use crate::automation::{queue, runs};
use crate::caller::CallerKind;
use crate::definition::{Act, Env, Extra};
use crate::draft::CHANGED_BY;
use crate::findings::Refusal;
use crate::rewrite::rewrite;
use crate::view::{iso, representation};
use formwork_core_model::{ActorId, ErrorCode, Json};
use formwork_store_core::{DomainError, DomainTx, Link, StoredObject};
use serde_json::{Map, json};

pub(super) const STATUS: &str = "status";
const QUEUED: &str = "queued";
/// The statuses of a run that has not ended.
const OPEN: [&str; 4] = [QUEUED, "running", "sleeping", "awaiting_input"];
/// Names, in the system part and as a link, the run whose node started a run.
pub(super) const PARENT: &str = "parent_run_id";
/// More children than the nodes of one run can start.
const MOST_CHILDREN: usize = 1_000_000;

/// The status as answers show it.
pub(super) const SHOWN: Extra = Extra::new(STATUS, "string").never_null();

/// A member of the system part.
pub(super) fn system_member(system: &Map<String, Json>, name: &str) -> Json {
    system.get(name).cloned().unwrap_or_default()
}

/// A link for each of these members of the system part that is a string.
pub(super) fn links(system: &Map<String, Json>, members: &[&str]) -> Vec<Link> {
    let link =
        |name: &&str| Some(Link { field: (*name).to_owned(), to: system.get(*name)?.as_str()?.to_owned() });
    members.iter().filter_map(link).collect()
}

/// Gives a new run its first status.
pub(super) fn queue(system: &mut Map<String, Json>) {
    system.insert(STATUS.to_owned(), json!(QUEUED));
}

/// How a type of run spells a cancellation.
pub(super) struct CancelSpelling {
    pub(super) status: &'static str,
    /// The member that holds the time at which a run ended.
    pub(super) ended_at: &'static str,
    /// The code for a run that has ended already.
    pub(super) refusal: ErrorCode,
}

/// Whether a system part has the status of a run that has not ended.
pub(super) fn has_open_status(system: &Map<String, Json>) -> bool {
    system.get(STATUS).and_then(Json::as_str).is_some_and(|status| OPEN.contains(&status))
}

fn is_open(run: &StoredObject) -> bool {
    run.doc["system"].as_object().is_some_and(has_open_status)
}

/// Whether a run is under way. One that a server without a runtime recorded has no caller, and never starts by itself.
pub(crate) fn is_unfinished_run(run: &StoredObject) -> bool {
    is_open(run) && !run.doc["system"]["caller"].is_null()
}

/// `POST …/cancel`: ends a run and the runs that it started. A process that works on one loses its claim.
pub(super) fn cancel(
    tx: &mut dyn DomainTx,
    act: &Act<'_>,
    how: &CancelSpelling,
) -> Result<Json, DomainError> {
    if !is_open(&act.object) {
        let status = act.object.doc["system"][STATUS].as_str().unwrap_or_default();
        let message = format!("Run '{}' is {status} and cannot be cancelled.", act.object.id);
        return Err(Refusal::new(how.refusal, message).into());
    }
    let cancelled = end(tx, act, how, &act.object)?;
    // Child runs are cancelled at any depth.
    let mut parents = vec![cancelled.id.clone()];
    while let Some(parent) = parents.pop() {
        for (id, _, field) in tx.links_to(&parent, MOST_CHILDREN)? {
            if field == PARENT
                && let Some(child) = tx.get(&id)?.filter(is_open)
            {
                parents.push(end(tx, act, how, &child)?.id);
            }
        }
    }
    // The parent may be waiting for this run.
    if let Some(parent) = cancelled.doc["system"][PARENT].as_str() {
        runs::wake(tx, act.env, parent)?;
    }
    representation(act.entry, &cancelled)
}

/// Ends one run as cancelled, and withdraws its queue entry and its approvals.
fn end(
    tx: &mut dyn DomainTx,
    act: &Act<'_>,
    how: &CancelSpelling,
    run: &StoredObject,
) -> Result<StoredObject, DomainError> {
    queue::remove(tx, &run.id)?;
    runs::withdraw_approvals(tx, act.env, run)?;
    let now = iso(tx.now()?);
    rewrite(tx, act.env, run, |document| {
        let system = &mut document.system;
        system.insert(STATUS.to_owned(), json!(how.status));
        system.insert(how.ended_at.to_owned(), json!(now));
        system.insert(CHANGED_BY.to_owned(), act.actor.as_str().into());
        system.retain(|name, _| !["required_action", "active_nodes"].contains(&name.as_str()));
    })
}

/// Cancels a run of either type as its route does, on behalf of `actor`.
pub(crate) fn cancel_as(
    tx: &mut dyn DomainTx,
    env: Env<'_>,
    object: StoredObject,
    actor: &ActorId,
) -> Result<(), DomainError> {
    let entry = env.catalog.require(&object.type_name)?;
    let body = &Map::new();
    let cancel =
        Act { operation: "CancelRun", env, entry, object, actor, actor_kind: CallerKind::User, body };
    entry.kind().run_action(tx, cancel).map(drop)
}
