//! `formwork rollback`: returns a stack's resources to their declarations after an earlier operation.
//!
//! The declarations are rebuilt from rows, so a rollback also undoes patches, partial applies and destroys. `history.rs` selects the
//! changes to undo, `scope.rs` plans them as a reconcile of the stack, and `warnings.rs` names all that does not return.

mod defaults;
mod history;
mod scope;
mod warnings;
mod way_back;

use super::change::{Applied, Change, Changes, Reason, StayCause, UndoAction};
use super::older_objects::{cannot_roll_back, keep_older_objects};
use super::secrets::EarlierSecrets;
use super::{Extent, Undoer};
use crate::formae::Formae;
use crate::records::address::{Address, find};
use crate::records::stacks::origin::Origin;
use crate::records::stacks::{NamedStack, known_stack};
use crate::start::AppliedForma;
use formwork_access::projects::check_project_exists;
use formwork_access::stacks::APPLY;
use formwork_core_model::{Mode, Object, OperationId, ProjectId, Row, RowId};
use formwork_deploy::assess::AssessRequest;
use formwork_deploy::authorise::Purpose;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::takeover::Takeover;
use formwork_deploy::start::retry_if_outdated;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use futures_util::future::BoxFuture;
use scope::RollbackScope;

/// A request to return a stack's resources to their declarations after an earlier operation.
#[derive(Clone, Debug)]
pub struct RollBack {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The stack's label.
    pub stack: String,
    /// An operation on that stack.
    pub to: OperationId,
    /// The resources to leave as they are now.
    pub exclude: Vec<String>,
    /// The resources whose drift may be overwritten, or whose objects may be deleted although they have gained data or may be
    /// older than their creates. The options can allow only the former for all.
    pub force: Vec<String>,
    /// Whether only to plan.
    pub simulate: bool,
    /// The options.
    pub options: RequestOptions,
}

impl Formae {
    /// Plans or starts a rollback, with the checks of any apply.
    ///
    /// # Errors
    /// As [`apply`](Self::apply); `RESOURCE_NOT_FOUND` for an operation that is not of the stack.
    pub fn roll_back<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a RollBack,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        let intent = Intent::of_simulation(request.simulate);
        Box::pin(retry_if_outdated(request.options.plan_hash, move || {
            self.roll_back_once(principal, request, intent)
        }))
    }

    /// Plans a rollback, and shows or starts it. `intent` takes the place of the request's `simulate`.
    pub fn roll_back_once<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a RollBack,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), APPLY).await?;
            let purpose = if intent == Intent::Run { Purpose::Apply } else { Purpose::Plan };
            let caller =
                &self.planner.authorise_stacks(principal, &project, purpose, [request.stack.clone()]).await?;
            check_project_exists(&self.services, &project).await?;
            let stack = known_stack(&self.services, &project, &request.stack).await?;
            self.pipeline.versions.follow([stack.id.clone()].into()).await?;
            let docs = NamedStack::docs(std::slice::from_ref(&stack));
            let warnings = Origin::from_options(&request.options).check(Mode::Reconcile, &docs, None)?;

            let reader = &*self.services.reader;
            let rows = reader.rows(&stack.id).await?;
            let mut changes = history::changes_since(reader, &project, &stack, &rows, &request.to).await?;
            follow_request(&mut changes, &rows, request, &self.services.catalog)?;
            defaults::find_overridden(&self.services, &mut changes, &request.to).await?;
            let scope = RollbackScope {
                formae: self,
                request,
                assess: AssessRequest { caller, options: &request.options, intent },
                project: &project,
                stack: &stack,
                rows: &rows,
                warnings,
            };
            let secrets = &EarlierSecrets::default();
            let undoer =
                Undoer { planner: &self.planner, caller, project: &project, extent: Extent::Stack, secrets };
            undoer.undo(changes, &scope).await
        })
    }
}

/// Adds the other `rows` of the stack to its changes, and applies `--force=LABEL` and `--exclude`.
///
/// # Errors
/// `VALIDATION_FAILED` for an unknown name, and for each resource that cannot be rolled back and is not excluded.
fn follow_request(
    changes: &mut Changes,
    rows: &[Row],
    request: &RollBack,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let created = created_since(changes, catalog);
    for row in rows.iter().filter(|row| row.is_live()) {
        changes.entry(row.id.clone()).or_insert_with(|| Change {
            intended: UndoAction::Unchanged,
            ..Change::new(Some(row.clone()), row.clone(), Applied::default())
        });
    }
    for name in &request.force {
        let row = named(changes, name, request).ok();
        if let Some(change) = row.and_then(|row| changes.get_mut(&row)) {
            change.is_forced = true;
        }
    }
    let excluded = request.exclude.iter().map(|name| named(changes, name, request));
    let excluded = excluded.collect::<Result<Vec<RowId>, _>>()?;
    let mut refusals = Vec::new();
    for change in changes.values().filter(|change| !excluded.contains(&change.now.id)) {
        if let UndoAction::Stay(reason) = &change.intended {
            refusals.push((&change.now, reason.text.clone()));
        }
    }
    cannot_roll_back(refusals, |row| {
        let name = warnings::name_in_flag(changes, row, request);
        format!("apply the source of that operation, or leave it as it is with `--exclude {name}`")
    })?;
    keep_older_objects(changes, &created, catalog);
    for change in changes.values_mut().filter(|change| excluded.contains(&change.now.id)) {
        change.intended = UndoAction::Stay(Reason::new(StayCause::Excluded, "it is excluded"));
    }
    Ok(())
}

/// The rows with an object that no resource had then. One that existed counts only if it may have taken its object over: it is no
/// new parent, since a rename may change the id of an object.
fn created_since(changes: &Changes, catalog: &TypeCatalog) -> Vec<Row> {
    let earlier: Vec<&Object> = changes.values().filter_map(Change::earlier).collect();
    let is_new = |object: &Object| {
        earlier.iter().all(|old| old.native_id != object.native_id || old.type_name != object.type_name)
    };
    let created = changes.values().filter(|change| {
        change.is_undone()
            && change.now.current.as_ref().is_some_and(is_new)
            && (change.then.is_none() || Takeover::from_row(&change.now, catalog).is_some())
    });
    created.map(|change| change.now.clone()).collect()
}

/// The row that a flag names. A changed resource wins over an unchanged one with the same label.
fn named(changes: &Changes, name: &str, request: &RollBack) -> Result<RowId, ControlError> {
    let find_among = |with_unchanged: bool| {
        let all =
            changes.values().filter(|change| with_unchanged || change.intended != UndoAction::Unchanged);
        let rows: Vec<&Row> = all.map(|change| &change.now).collect();
        let addresses: Vec<Address<'_>> = rows.iter().map(|row| address_of(row, request)).collect();
        find(name, &addresses, "in the stack, now or after that operation").map(|at| rows[at].id.clone())
    };
    find_among(false).or_else(|_| find_among(true))
}

fn address_of<'a>(row: &'a Row, request: &'a RollBack) -> Address<'a> {
    Address::from_row(&request.stack, row)
}
