//! Runs a rule over the plans of past operations.

use super::{Rules, TEST, request, warning};
use formwork_access::authorise;
use formwork_access::operations::{may_see_values, stacks_of};
use formwork_api::{Detail, RuleTest, TestedOperation};
use formwork_core_model::{Diagnostic, OperationRecord, ProjectId, Severity};
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_deploy::shared::secrets::later_secrets::{Scan, conceal_plan};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use futures_util::future::BoxFuture;
use std::time::{Duration, Instant};

/// The most operations of one replay.
const MAX_REPLAYED: usize = 10_000;

/// The number of operations that one query reads.
const BATCH: usize = 200;

/// The most operations that are listed, and the most diagnostics of each.
const MAX_LISTED: usize = 100;
const MAX_DIAGNOSTICS: usize = 5;

/// The time after which no further plan is judged.
const TIME_LIMIT: Duration = Duration::from_secs(60);

impl Rules {
    /// Runs a rule over the newest operations of a project, at most `limit`. Nothing is changed. Only operations whose
    /// plans the caller may see are counted.
    ///
    /// # Errors
    /// `FORBIDDEN`; `VALIDATION_FAILED` for a text that is not a rule, or a limit that is out of range.
    pub fn replay<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        name: &'a str,
        source: &'a str,
        limit: usize,
    ) -> BoxFuture<'a, Result<RuleTest, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            authorise::check_allowed(principal, &request(TEST, &project, "*"))?;
            if !(1..=MAX_REPLAYED).contains(&limit) {
                return Err(ControlError::validation(format!("`limit` must be from 1 to {MAX_REPLAYED}")));
            }
            let rule = self.pipeline.rules.load_rule(name, source).await?;
            let mut replay = RuleTest { name: name.to_owned(), ..RuleTest::default() };
            let mut before = None;
            let mut spent = Duration::ZERO;
            replay.warnings =
                self.pipeline.rules.check_names(name, &*rule).await.iter().map(warning).collect();
            let known = self.pipeline.rules.known_types();
            let mut rule_context = self.pipeline.rules.rule_context(&project).await?;
            let mut scan = Scan::default();
            loop {
                let batch = self.services.reader.latest_operations(&project, before, BATCH).await?;
                let Some((last, _)) = batch.last() else { return Ok(replay) };
                before = Some(*last);
                // A damaged record does not say who may see it.
                let records = batch.into_iter().filter_map(|(_, record)| record.ok());
                for record in records.filter(|record| may_see_values(principal, record)) {
                    if replay.operations + replay.skipped == limit || spent > TIME_LIMIT {
                        return Ok(RuleTest { more: true, ..replay });
                    }
                    let began = Instant::now();
                    match self.services.reader.plan(&record.id).await? {
                        Some(mut plan) => {
                            // A rule can quote any value in its message.
                            conceal_plan(&self.services, &mut scan, &record, &mut plan).await?;
                            let about = self.provenance(&record).await?;
                            rule_context.selected_environment = about.report.environment;
                            rule_context.is_emergency = about.emergency.is_some();
                            let (changes, diagnostics) = self
                                .pipeline
                                .rules
                                .replay_rule(name, &*rule, &known, &plan, &rule_context)
                                .await;
                            count(&mut replay, &record, changes, diagnostics);
                        }
                        None => replay.skipped += 1,
                    }
                    spent += began.elapsed();
                }
            }
        })
    }

    /// How an operation was started; empty if that is not recorded, or damaged.
    async fn provenance(&self, record: &OperationRecord) -> Result<Provenance, ControlError> {
        let reader = &self.services.reader;
        let entry = reader.history_of(&record.id, &HistorySubject::About(&record.project).key()).await?;
        Ok(entry.and_then(|entry| read_entry(entry).ok()).unwrap_or_default())
    }
}

/// Counts one operation. `changes` is the number of its changes that the rule selected.
fn count(replay: &mut RuleTest, record: &OperationRecord, changes: usize, mut diagnostics: Vec<Diagnostic>) {
    replay.operations += 1;
    replay.changes += changes;
    if diagnostics.is_empty() {
        return;
    }
    let is_stopped = diagnostics.iter().any(|diagnostic| diagnostic.severity == Severity::Error);
    if is_stopped {
        replay.stopped += 1;
    } else {
        replay.warned += 1;
    }
    if replay.found.len() < MAX_LISTED {
        diagnostics.retain(|diagnostic| !is_stopped || diagnostic.severity == Severity::Error);
        diagnostics.truncate(MAX_DIAGNOSTICS);
        replay.found.push(TestedOperation {
            operation_id: record.id.to_string(),
            started_at: record.started_at.into(),
            stacks: stacks_of(record).map(str::to_owned).collect(),
            stopped: is_stopped,
            details: diagnostics.iter().map(Detail::from).collect(),
        });
    }
}
