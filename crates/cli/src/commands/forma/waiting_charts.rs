//! Finds the charts that have to wait, because the plan writes an object that they look up. `apply` plans them in a later
//! round.

use super::apply_request;
use super::work::PlanWorkflow;
use crate::args::FormaApply;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::error;
use formwork_api::view::{FormaResult, decode};
use formwork_api::{FormaCommand, ShownAction};
use formwork_client::forma::Evaluated;
use formwork_core_model::{Diagnostic, Diagnostics, Severity};
use formwork_forma::observers::{Completeness, Writes};
use formwork_forma::{Awaited, Forma, Resource, Waiting};
use std::collections::BTreeSet;

/// The rounds that a command has planned.
#[derive(Default)]
pub(super) struct ChartRounds {
    /// The addresses of the resources that they have covered.
    applied: BTreeSet<String>,
    /// The charts and formae that the last one has left waiting.
    waiting: Vec<Waiting>,
}

impl ChartRounds {
    /// Whether none has left anything for another.
    pub(super) fn is_first(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Whether a round for this forma would leave the same waiting as the last one has.
    pub(super) fn is_stuck(&self, forma: &Forma) -> bool {
        !self.is_first() && self.waiting == forma.waiting
    }

    /// These rounds, and one for this forma.
    pub(super) fn and(&self, forma: &Forma) -> Self {
        let mut applied = self.applied.clone();
        if !forma.waiting.is_empty() {
            let held: BTreeSet<&String> = forma.waiting_charts().flat_map(|chart| &chart.resources).collect();
            applied.extend(forma.resources.iter().map(Resource::address).filter(|own| !held.contains(own)));
        }
        Self { applied, waiting: forma.waiting.clone() }
    }

    /// Decides which charts wait in the next round. That takes a plan if one looks up a managed object.
    ///
    /// # Errors
    /// That plan is rejected, or a chart has failed and has nothing to wait for.
    pub(super) async fn hold(
        &self,
        session: &Session,
        arguments: &FormaApply,
        work: &PlanWorkflow<'_>,
        evaluated: &mut Evaluated,
    ) -> Result<(), CommandError> {
        let forma = &mut evaluated.forma;
        // A partial apply may not cover the chart, and says that another has to follow.
        if !forma.selection.only.is_empty() {
            forma.observers.retain(|observer| observer.seen.completeness != Completeness::Whole);
        }
        if !forma.may_wait(&self.applied) {
            return Ok(());
        }
        let writes = match planned_writes(session, arguments, work, evaluated).await {
            // The cause may be a chart that has seen an outdated object, so plan without those that could wait.
            Err(CommandError::Refused { .. }) => {
                let written = evaluated.forma.resources.iter().map(Resource::address).collect();
                evaluated.forma.hold_charts(&Writes { written, ..Writes::default() }, &self.applied);
                planned_writes(session, arguments, work, evaluated).await?
            }
            writes => writes?,
        };
        let failures = evaluated.forma.hold_charts(&writes, &self.applied);
        if !failures.fatal.is_empty() {
            let map = Box::new((*evaluated.drawn).clone());
            return Err(CommandError::Forma {
                diagnostics: with_severity(failures.fatal, Severity::Error),
                map,
            });
        }
        if !failures.doubtful.is_empty() {
            let diagnostics = with_severity(failures.doubtful, Severity::Warning);
            error::print_diagnostics(&diagnostics, &evaluated.drawn);
        }
        Ok(())
    }
}

fn with_severity(found: Vec<Diagnostic>, severity: Severity) -> Diagnostics {
    let mut all = Diagnostics::default();
    for mut diagnostic in found {
        diagnostic.severity = severity;
        all.push(diagnostic);
    }
    all
}

/// Plans a forma, for the objects that it would write.
async fn planned_writes(
    session: &Session,
    arguments: &FormaApply,
    work: &PlanWorkflow<'_>,
    Evaluated { forma, drawn }: &Evaluated,
) -> Result<Writes, CommandError> {
    let mut request = FormaCommand { plan_out: false, ..apply_request(session, arguments, forma) };
    if let Some(document) = &mut request.forma {
        if let Some(file) = &work.options.source.file {
            document["SourceFile"] = file.as_str().into();
        }
        if let Some(supervision) = session.supervision() {
            supervision.check_allowed(document)?;
        }
    }
    let planned: FormaResult = decode(&work.submit(session, &request, None, drawn).await?)?;
    let mut writes = Writes::default();
    for change in planned.plan.changes {
        let stack = change.stack.unwrap_or_default();
        match change.effect.shown_action {
            ShownAction::Create | ShownAction::Update | ShownAction::Replace | ShownAction::Overwrite => {
                writes.written.insert(format!("{stack}/{}/{}", change.resource_type, change.logical_id));
            }
            ShownAction::Delete => {
                let object = (change.resource_type, change.physical_resource_id.unwrap_or_default());
                writes
                    .deleted
                    .push((object, Awaited { stack, output: None, resource: Some(change.logical_id) }));
            }
            _ => {}
        }
    }
    Ok(writes)
}
