//! Decides which of the agents on one store runs each periodic job.
//!
//! One record stores the holder of each job and when its lease ends, by the store's clock. The leases avoid
//! duplicate work but are not locks: a job that briefly runs twice writes by compare-and-set, or under the lease of
//! a stack.

use crate::instance::Instance;
use formwork_core_model::{OwnerId, Timestamp};
use formwork_services::error::ControlError;
use formwork_services::records::damaged::to_replace;
use formwork_services::services::Services;
use formwork_store_core::{DomainTx, Record, Store};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const ID: &str = "job_leases";

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct LeaseTable(BTreeMap<String, (OwnerId, Timestamp)>);

impl LeaseTable {
    /// Renews or acquires the wanted jobs that no other owner holds, and releases the owner's other jobs.
    fn claim(&mut self, owner: &OwnerId, wanted: &BTreeSet<String>, now: Timestamp, until: Timestamp) {
        self.0.retain(|_, (holder, ends)| holder != owner && *ends > now);
        for job in wanted {
            self.0.entry(job.clone()).or_insert_with(|| (owner.clone(), until));
        }
    }

    fn held_by(&self, owner: &OwnerId) -> BTreeSet<String> {
        self.0.iter().filter(|(_, (holder, _))| holder == owner).map(|(job, _)| job.clone()).collect()
    }
}

impl Record for LeaseTable {
    const TYPE: &'static str = ID;
    const REMEDY: &'static str = "the next claim replaces it";
}

/// Assigns each background job to one of the agents that share a store.
pub struct JobLeases {
    services: Arc<Services>,
    instance: Arc<Instance>,
    store: Arc<dyn Store>,
}

impl JobLeases {
    pub fn new(services: &Arc<Services>, store: &Arc<dyn Store>, instance: &Arc<Instance>) -> Self {
        Self { services: services.clone(), instance: instance.clone(), store: store.clone() }
    }

    /// Takes or renews the leases of periodic jobs, and releases the owner's other leases. Returns the jobs that the
    /// owner has for the next `ttl_millis`: none, if the instance key was rotated since this process started.
    ///
    /// # Errors
    /// The store fails.
    pub fn claim<'a>(
        &'a self,
        owner: &'a OwnerId,
        wanted: BTreeSet<String>,
        ttl_millis: u64,
    ) -> BoxFuture<'a, Result<BTreeSet<String>, ControlError>> {
        Box::pin(async move {
            if !self.instance.probe_store().await? {
                return Ok(BTreeSet::new());
            }
            let claimant = owner.clone();
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                let now = tx.now()?;
                let (before, original) = to_replace::<LeaseTable>(tx.get(ID)?);
                let mut leases = before.clone().unwrap_or_default();
                leases.claim(&claimant, &wanted, now, now.plus(ttl_millis));
                if before.as_ref() != Some(&leases) {
                    leases.write(ID, None, original.as_ref()).apply(tx)?;
                }
                Ok(serde_json::json!(leases))
            });
            let leases = self.store.domain(None, None, job).await?;
            Ok(LeaseTable::from_document(ID, &leases)?.held_by(owner))
        })
    }

    /// Whether a read of the store succeeds.
    pub fn reaches_store(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move { self.services.reader.object(ID).await.is_ok() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_has_one_holder_until_its_lease_ends_or_is_released() {
        let mut leases = LeaseTable::default();
        let mut claim = |owner: &str, wanted: &[&str], now: i64| {
            let owner = OwnerId::from(owner);
            let wanted = wanted.iter().map(|&job| job.to_owned()).collect();
            leases.claim(&owner, &wanted, Timestamp(now), Timestamp(now + 15));
            leases = LeaseTable::from_document(ID, &serde_json::json!(leases)).expect("leases");
            leases.held_by(&owner).into_iter().collect::<Vec<_>>().join(" ")
        };
        assert_eq!(claim("a", &["sync"], 0), "sync");
        assert_eq!(claim("b", &["sync", "reap"], 1), "reap");
        assert_eq!(claim("a", &["sync", "reap"], 10), "sync");
        assert_eq!(claim("b", &["sync", "reap"], 24), "reap", "the lease was renewed");
        assert_eq!(claim("b", &["sync", "reap"], 25), "reap sync");
        assert_eq!(claim("a", &["sync"], 26), "");
        assert_eq!(claim("b", &[], 27), "");
        assert_eq!(claim("a", &["sync"], 28), "sync");
    }
}
