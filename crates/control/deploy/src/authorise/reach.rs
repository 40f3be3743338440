//! A request's reach: the stacks that it may read although it does not change them.
//!
//! Before a delete, and before some creates, the engine compares the object with those of other stacks. It may connect
//! only to the targets of stacks that the caller could plan. An operation outlasts its request, so it keeps a record of
//! those stacks.

use super::AuthorisedCaller;
use super::rules::may_all;
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::{APPLY, FORMATION_SRN_TYPE, PLAN, stack_request};
use formwork_core_model::{OperationId, Plan, StackId, Step, Undo};
use formwork_engine::{Reach, may_take_over};
use formwork_iam::Srn;
use formwork_rules::Law;
use formwork_services::error::ControlError;
use formwork_store_core::{ObjectWrite, Reader, Record, StoreError};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const PLAN_FORMATION: &str = "formations:PlanFormation";

/// The record of an operation that may not read every stack.
#[derive(Serialize, Deserialize)]
struct ReachDoc {
    stacks: BTreeSet<StackId>,
}

impl Record for ReachDoc {
    const TYPE: &'static str = "operation_reach";
    const REMEDY: &'static str = "repeat the request, since the record ends with its operation";
}

impl AuthorisedCaller {
    /// Keeps the request from reading other stacks, because it acts for a limited caller who is not present.
    pub fn confine(&self) {
        self.covered().is_confined = true;
    }

    /// The stacks and formations whose objects the request may read.
    pub(crate) async fn reach(&self) -> Result<Reach, ControlError> {
        if self.covered().is_confined && Law::Effects.is_enforced() {
            return Ok(Reach::Stacks(BTreeSet::new()));
        }
        let project = &self.project;
        let may_plan = |srn: Srn| authorise::may(self, &AccessRequest::new(PLAN_FORMATION, project, srn));
        let reads_all =
            may_all(self, project, &[PLAN, APPLY]) && may_plan(Srn::unknown(project, FORMATION_SRN_TYPE));
        if reads_all || !Law::Effects.is_enforced() {
            return Ok(Reach::Project);
        }
        let conventions = self.authoriser.services.conventions;
        let mut names = conventions.stack_names(&*self.authoriser.services.reader, project).await?;
        names.retain(|id, name| {
            if conventions.shares_targets(id) {
                [PLAN, APPLY]
                    .into_iter()
                    .any(|action| authorise::may(self, &stack_request(action, project, name)))
            } else {
                may_plan(Srn::new(project, FORMATION_SRN_TYPE, id.as_str()))
            }
        });
        Ok(Reach::Stacks(names.into_keys().collect()))
    }

    /// The write that limits the reach of an operation, if it needs one.
    pub(crate) async fn reach_write(
        &self,
        operation: &OperationId,
        plan: &Plan,
    ) -> Result<Option<ObjectWrite>, ControlError> {
        if !may_search(plan) {
            return Ok(None);
        }
        let Reach::Stacks(stacks) = self.reach().await? else { return Ok(None) };
        Ok(Some(ObjectWrite::Insert(ReachDoc { stacks }.new_object(&record_id(operation), None))))
    }
}

/// The reach that an operation was started with.
pub async fn stored_reach(reader: &dyn Reader, operation: &OperationId) -> Result<Reach, StoreError> {
    let record = ReachDoc::load(reader, &record_id(operation)).await?;
    Ok(record.map_or(Reach::Project, |record| Reach::Stacks(record.doc.stacks)))
}

/// The write that removes the record of an operation that ends, if it may have one.
pub fn forgotten_reach(operation: &OperationId, plan: &Plan) -> Option<ObjectWrite> {
    may_search(plan).then(|| ObjectWrite::Delete { id: record_id(operation) })
}

/// Whether running a plan may compare an object with those of other stacks.
fn may_search(plan: &Plan) -> bool {
    let searches =
        |step: &Step| step.deletes_object() || step.undo != Undo::Nothing || may_take_over(plan, step);
    plan.steps.iter().any(searches)
}

fn record_id(operation: &OperationId) -> String {
    format!("rch_{operation}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Json;
    use formwork_store_core::{DomainTx, MemOptions, MemStore, Store as _};

    #[tokio::test]
    async fn a_damaged_record_is_an_error() {
        let store = MemStore::new(MemOptions::default());
        let operation = OperationId::from("op");
        let mut object = ReachDoc { stacks: BTreeSet::new() }.new_object(&record_id(&operation), None);
        object.doc["stacks"] = "all".into();
        let job = Box::new(|tx: &mut dyn DomainTx| tx.insert(object).map(|_| Json::Null));
        store.domain(None, None, job).await.expect("stored");
        let error = stored_reach(&*store.reader(), &operation).await.map(drop).expect_err("damaged");
        assert!(error.to_string().contains("record `rch_op` cannot be read at `stacks`"), "{error}");
    }
}
