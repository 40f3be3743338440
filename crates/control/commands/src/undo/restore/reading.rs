//! Completes the report of a restore that has ended, by reading the objects. The first to ask for the report does that, so no crash
//! can leave it undone.

use super::Restorer;
use super::comparison::{After, Baseline, Expectation};
use crate::operations::{RestoreReports, announce_restore};
use crate::records::stacks::labels_of;
use async_trait::async_trait;
use formwork_core_model::restore::restore_id;
use formwork_core_model::{
    Catalog as _, Observation, OperationRecord, OperationStatus, Plan, Row, RowId, is_target_stack,
    target_stack,
};
use formwork_deploy::authorise::{Effects, Purpose};
use formwork_deploy::shared::restore::{
    ReportDoc, RestoreOutcome, RestoreReport, RestoredResource, report_of,
};
use formwork_engine::versions::VersionChoice;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The pause while another task reads the objects.
const POLL: Duration = Duration::from_millis(20);

/// The objects of a baseline after the restore.
struct Reads {
    /// The apply's plan.
    plan: Arc<Plan>,
    /// The present row of each resource that has an object, by its earlier one.
    rows: BTreeMap<RowId, Row>,
    observed: BTreeMap<RowId, Observation>,
}

#[async_trait]
impl RestoreReports for Restorer {
    async fn corrected(&self, apply: &OperationRecord) -> Result<Option<RestoreReport>, ControlError> {
        self.report(apply).await
    }
}

impl Restorer {
    /// The report on an apply's restore; `None` unless the apply has failed with `--on-failure restore`.
    ///
    /// # Errors
    /// The store fails.
    pub fn report<'a>(
        &'a self,
        apply: &'a OperationRecord,
    ) -> BoxFuture<'a, Result<Option<RestoreReport>, ControlError>> {
        Box::pin(async move {
            if apply.status != OperationStatus::Failed {
                return Ok(None);
            }
            loop {
                let claim = self.services.pending_restores.claim(&restore_id(&apply.id));
                let Some(mut report) = report_of(&*self.services.reader, apply).await? else {
                    return Ok(None);
                };
                let Some(sealed) = report.baseline.take() else { return Ok(Some(report)) };
                if claim.is_none() {
                    tokio::time::sleep(POLL).await;
                    continue;
                }
                if let Some(baseline) = Baseline::open(&sealed, &self.services.key, &apply.id) {
                    let reads =
                        VersionChoice::default().scope(Box::pin(self.read_again(apply, &baseline))).await;
                    for expectation in &baseline.0 {
                        self.correct(&mut report.resources, expectation, reads.as_ref());
                    }
                } else {
                    for resource in &mut report.resources {
                        resource.demote(RestoreOutcome::NotChecked, "its earlier state cannot be decrypted");
                    }
                }
                report
                    .resources
                    .sort_by(|left, right| (&left.stack, &left.label).cmp(&(&right.stack, &right.label)));
                let deliveries = announce_restore(&self.services, &apply.id, &report.resources).await?;
                ReportDoc::complete(&*self.store, &apply.id, report.resources, deliveries).await?;
            }
        })
    }

    /// Reads the objects of a baseline, as the caller of the apply.
    async fn read_again(&self, apply: &OperationRecord, baseline: &Baseline) -> Result<Reads, ControlError> {
        let plan = self.services.reader.plan(&apply.id).await?;
        let plan = plan.ok_or_else(|| ControlError::not_found("Plan", apply.id.as_str()))?;
        let principal = self.caller_of(apply).await?;
        let effects = Effects::on_stacks(labels_of(&plan));
        let caller =
            self.pipeline.authoriser.authorise(&principal, &plan.project, Purpose::Apply, effects).await?;
        let stacks: BTreeSet<_> =
            apply.stacks.iter().filter(|stack| !is_target_stack(stack)).cloned().collect();
        if let Some(reason) = self.later_operation(&apply.id, &plan, &stacks).await? {
            return Err(ControlError::validation(reason));
        }
        let mut all = self.services.reader.rows(&target_stack(&plan.project)).await?;
        for stack in &stacks {
            all.extend(self.services.reader.rows(stack).await?);
        }
        self.pipeline.versions.follow(stacks).await?;
        let rows = present_rows(baseline, &all);
        let readable: Vec<Row> = rows.values().filter(|row| self.is_readable(row)).cloned().collect();
        let observed = self.pipeline.observer.observe(&caller, &plan.project, &readable, &all).await?;
        Ok(Reads { plan, rows, observed })
    }

    fn is_readable(&self, row: &Row) -> bool {
        self.services.catalog.get(&row.type_name).is_some_and(|rules| rules.capabilities().read)
    }

    /// Corrects the line of one resource, or adds one if it has none and differs.
    fn correct(
        &self,
        resources: &mut Vec<RestoredResource>,
        expectation: &Expectation,
        reads: Result<&Reads, &ControlError>,
    ) {
        let mut unlisted = expectation.resource.clone();
        let resource = expectation.entry.and_then(|entry| resources.get_mut(entry)).unwrap_or(&mut unlisted);
        match reads {
            Ok(reads) => self.compare(resource, expectation, reads),
            Err(error) => resource.demote(RestoreOutcome::NotChecked, &error.message),
        }
        if unlisted != expectation.resource {
            resources.push(unlisted);
        }
    }

    fn compare(&self, resource: &mut RestoredResource, expectation: &Expectation, reads: &Reads) {
        let present = reads.rows.get(&expectation.row).and_then(|row| Some((row, row.current.as_ref()?)));
        let seen = present.and_then(|(row, _)| reads.observed.get(&row.id));
        match (present, seen) {
            (None, _) | (_, Some(Observation::Gone { .. })) if expectation.before.live.is_none() => {}
            (None, _) => resource.demote(RestoreOutcome::NotRestored, "the state has no object for it"),
            (_, Some(Observation::Gone { .. })) => {
                resource.demote(RestoreOutcome::NotRestored, "its object is gone");
            }
            (_, Some(Observation::Failed { .. })) => {
                resource.demote(RestoreOutcome::NotChecked, "its read has failed");
            }
            (Some((row, object)), seen) => {
                let live = seen.and_then(Observation::properties);
                let write = expectation.write.and_then(|step| reads.plan.step(step));
                expectation.judge(
                    resource,
                    &After { row, object, live, write },
                    &self.services.catalog,
                    &self.services.key,
                );
            }
        }
    }
}

/// Pairs the resources of a baseline with the rows that have their objects. One that was created again may have a new row.
fn present_rows(baseline: &Baseline, all: &[Row]) -> BTreeMap<RowId, Row> {
    let with_object: BTreeMap<&RowId, &Row> =
        all.iter().filter(|row| row.current.is_some()).map(|row| (&row.id, row)).collect();
    let mut rows = BTreeMap::new();
    for Expectation { row, stack, resource, earlier, .. } in &baseline.0 {
        let is_successor = |other: &&&Row| {
            other.stack == *stack
                && other.label.as_str() == resource.label
                && other.type_name == earlier.type_name
                && other.target() == Some(&earlier.target.name)
        };
        if let Some(present) = with_object.get(row).or_else(|| with_object.values().find(is_successor)) {
            rows.insert(row.clone(), Row::clone(present));
        }
    }
    rows
}
