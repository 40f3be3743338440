//! Moving one resource to another stack or label in the state, without calling a provider.
//!
//! Rows refer to each other by id, and a row holds its own secrets and deletion policy, so all of these follow it.
//! Outputs refer to resources by name and are rewritten.

use super::{ListedRow, address};
use crate::formae::State;
use crate::records::address::{Address, destination};
use crate::records::stacks::origin::Origin;
use crate::records::stacks::policies::named_policies;
use crate::records::stacks::secret_outputs::{follow_outputs, moved_output};
use crate::records::stacks::settings::{self, SettingChange};
use crate::records::stacks::{
    NamedStack, RecordChanges, StackDoc, known_stack, stack_records, stacks_labelled,
};
use crate::start::{AppliedForma, show_or_start};
use formwork_access::authorise;
use formwork_access::stacks::{APPLY, stack_request};
use formwork_core_model::{
    Catalog as _, ErrorCode, Label, Mode, OperationKind, ProjectId, Row, StackKey, target_stack,
};
use formwork_deploy::assess::{AssessRequest, FrontEndWarnings};
use formwork_deploy::authorise::reviews::may_apply_own_review;
use formwork_deploy::authorise::{AuthorisedCaller, Purpose};
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::history::state_edit::StateEdit;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_forma_model::stack_id;
use formwork_identity::Principal;
use formwork_planner::{ReferenceNames, RowMove, plan_move};
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};

/// A resource to move in the state.
#[derive(Clone, Debug)]
pub struct MoveResource {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// Its address.
    pub source: String,
    /// Its new address: `LABEL`, `STACK/`, `STACK/LABEL` or `STACK/TYPE/LABEL`. Either may be `CALL/ADDRESS` too.
    pub destination: String,
    /// Whether only to plan.
    pub simulate: bool,
    /// The options.
    pub options: RequestOptions,
}

impl State {
    /// Gives a resource another stack or label. Its object stays as it is.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `NAME_CONFLICT`, `OUTCOME_UNKNOWN`, `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`.
    pub fn move_resource<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a MoveResource,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(self.move_for(principal, request, Intent::of_simulation(request.simulate)))
    }

    /// [`move_resource`](Self::move_resource), with `intent` in place of the request's `simulate`.
    pub fn move_for<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a MoveResource,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), APPLY).await?;
            let listed = self.listed_rows(principal, &project).await?;
            // A move into or out of a group, such as a module call, is planned with that group's plugin.
            if let Some(applied) =
                Box::pin(self.move_objects(principal, &project, request, &listed, intent)).await?
            {
                return Ok(applied);
            }
            let source = self.row_to_edit(principal, &project, &request.source, &listed).await?;
            let stacks: Vec<&str> = listed.iter().map(|(stack, _)| stack.as_str()).collect();
            let is_type =
                |name: &str| name.contains("::") || self.services.catalog.get(&name.into()).is_some();
            let to = destination(&request.destination, address(source), &stacks, is_type)?;
            let labels = BTreeSet::from([source.0.clone(), to.stack.to_owned()]);
            let purpose = Purpose::Apply.before_review(intent, principal, &project, &labels);
            let caller = &self.planner.authorise_stacks(principal, &project, purpose, labels.clone()).await?;

            let known = stacks_labelled(&self.services, &project, &labels).await?;
            self.pipeline.versions.follow(known.iter().map(|stack| stack.id.clone()).collect()).await?;
            for stack in &known {
                if stack.record.is_none() {
                    self.check_no_formation(caller, &project, &format!("{}/", stack.label)).await?;
                }
                self.pipeline.locks.ensure_idle(caller, &stack.id).await?;
            }
            let origin = Origin::from_options(&request.options);
            let warnings = origin.check(Mode::Reconcile, &NamedStack::docs(&known), None)?;
            let prepared = self.planned_move(caller, &project, source, to, &origin).await?;
            let request = AssessRequest { caller, options: &request.options, intent };
            let assessed =
                self.pipeline.assessor.assess(prepared, request, &FrontEndWarnings(warnings)).await?;
            show_or_start(&self.pipeline, assessed, OperationKind::Update).await
        })
    }

    /// The plan of a move, with its writes to the records of stacks.
    async fn planned_move(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        source: &ListedRow,
        to: Address<'_>,
        origin: &Origin,
    ) -> Result<PreparedPlan, ControlError> {
        let from = address(source);
        let row = &source.1;
        let stack = stack_id(project, to.stack);
        let mut rows = self.services.reader.rows(&stack).await?;
        check_movable(source, to, &rows)?;
        let [from_key, to_key] = [from.stack, to.stack].map(|name| StackKey::new(project.clone(), name));
        let label = Label::from(to.label);
        let request =
            RowMove { row, from: &from_key, to: (&stack, &to_key), label: &label, neighbours: &rows };
        let mut plan = plan_move(&request, &*self.services.catalog);

        let mut is_last = false;
        if stack != row.stack {
            let left = self.services.reader.rows(&row.stack).await?;
            is_last = left.iter().all(|other| other.id == row.id || !other.is_live());
            rows.extend(left);
        }
        rows.extend(self.services.reader.rows(&target_stack(project)).await?);
        let RecordChanges { writes, settings } =
            self.records_after_move(caller, project, [from, to], is_last, origin).await?;
        settings::attach(&mut plan, settings);
        let hash = plan.hash();
        Ok(PreparedPlan {
            records: writes,
            state_edit: Some(StateEdit::Move),
            ..PreparedPlan::new(plan.into(), hash, rows)
        })
    }

    /// Creates the new stack if it does not exist, and points outputs at the new address. A stack that loses its last
    /// resource is removed when the operation ends, so its outputs move with the resource.
    pub(crate) async fn records_after_move(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        [from, to]: [Address<'_>; 2],
        is_last: bool,
        origin: &Origin,
    ) -> Result<RecordChanges, ControlError> {
        // The records of both stacks, and of every stack whose outputs refer to the resource.
        let mut docs = BTreeMap::new();
        for mut record in stack_records(&self.services, project, &Query::default(), "stack").await? {
            if follow_outputs(&self.services, project, &record.id, &mut record.doc.outputs, &[[from, to]])
                || [from.stack, to.stack].contains(&record.doc.label.as_str())
            {
                docs.insert(record.doc.label.clone(), record.doc);
            }
        }
        let left = docs.get(from.stack).cloned().unwrap_or_default();
        let empty = |label: &str| StackDoc { label: label.to_owned(), ..StackDoc::default() };
        let arrived = docs.entry(to.stack.to_owned()).or_insert_with(|| StackDoc {
            source_project: origin.project().map(str::to_owned).or(left.source_project),
            source_environment: left.source_environment,
            ..empty(to.stack)
        });
        if is_last {
            let stacks = [from.stack, to.stack].map(|label| stack_id(project, label));
            for (name, value) in left.outputs {
                let value = moved_output(&self.services, &name, value, stacks.each_ref());
                arrived.outputs.entry(name).or_insert(value);
            }
            docs.insert(from.stack.to_owned(), empty(from.stack));
        }

        let shared = named_policies(&self.services, project).await?;
        let mut changes = RecordChanges::default();
        for (label, after) in &docs {
            let stack = known_stack(&self.services, project, label).await?;
            let before = stack.doc().cloned();
            if before.as_ref() != Some(after) && !(is_last && label == from.stack) {
                changes.writes.push(stack.write(project, after));
            }
            // A stack joins the plan with its settings. An output that only follows must not make the move need more rights.
            let is_reviewed = !caller.is_for_change() && may_apply_own_review(caller, project, label);
            if !is_reviewed && !authorise::may(caller, &stack_request(APPLY, project, label)) {
                continue;
            }
            changes.settings.extend(SettingChange::of_stack(
                &before.unwrap_or_default(),
                after,
                &shared,
                &ReferenceNames::default(),
                |_| None,
            ));
        }
        Ok(changes)
    }
}

/// Rejects a move if the outcome of the resource's last call is unknown, or the destination is taken.
fn check_movable(source: &ListedRow, to: Address<'_>, neighbours: &[Row]) -> Result<(), ControlError> {
    let from = address(source).full();
    let row = &source.1;
    if row.intent.is_some() {
        let message = format!(
            "Cannot move `{from}`: the outcome of its last call is unknown. Apply its forma first, with `--adopt` or `--discard` if that asks for it."
        );
        return Err(ControlError::new(ErrorCode::OutcomeUnknown, message));
    }
    let is_there = |other: &&Row| {
        other.is_live() && other.type_name == row.type_name && other.label.as_str() == to.label
    };
    match neighbours.iter().find(is_there) {
        None => Ok(()),
        Some(other) if other.id == row.id => Err(ControlError::validation(format!(
            "Cannot move `{from}` to itself. Name another stack or label."
        ))),
        Some(_) => {
            let message = format!(
                "Cannot move `{from}`: `{}` is already in the state. Choose another label, or move that resource first.",
                to.full()
            );
            Err(ControlError::new(ErrorCode::NameConflict, message))
        }
    }
}
