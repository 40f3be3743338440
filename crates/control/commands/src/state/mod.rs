//! Listing the state of formae, and removing resources from it without calling a provider.
//!
//! The submodules move and compare rows, show outputs, and do the same for the single objects of a group.

pub mod objects;
pub mod outputs;
pub mod resource_diffs;
pub mod state_move;

use crate::formae::State;
use crate::records::address::{Address, find};
use crate::records::formations::names::formation_named;
use crate::records::from_rows::ordering_references;
use crate::records::stacks::origin::Origin;
use crate::records::stacks::settings::planned_stack;
use crate::records::stacks::{
    NamedStack, StackRecord, listable, stack_rows, stacks_labelled, stacks_named, stacks_with_rows,
    visible_stacks,
};
use crate::start::{AppliedForma, show_or_start};
use formwork_access::authorise;
use formwork_access::stacks::{DESTROY, PLAN, stack_request};
use formwork_api::StateEntry;
use formwork_core_model::{
    Cause, Certainty, DeletionPolicy, Diagnostic, ErrorCode, Mode, NativeId, Object, OperationKind, Path,
    PluginHints, ProjectId, Row, RowId, Stored, TARGET_STACK, as_text,
};
use formwork_deploy::assess::{AssessRequest, FrontEndWarnings};
use formwork_deploy::authorise::{AuthorisedCaller, HIDDEN_RESOURCE, Purpose};
use formwork_deploy::shared::history::state_edit::StateEdit;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_deploy::shared::secrets::attributes::shown_attributes;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::query::Query;
use futures_util::future::BoxFuture;
use objects::{entry_of, find_objects, find_shown_objects, objects_of};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Resources to remove from the state.
#[derive(Clone, Debug)]
pub struct ForgetResources {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// Their addresses.
    pub resources: Vec<String>,
    /// Whether only to plan.
    pub simulate: bool,
    /// The options.
    pub options: RequestOptions,
}

/// A live row with the label of its stack.
pub type ListedRow = (String, Row);

/// The stack, type and label of a listed row.
pub(crate) fn address((stack, row): &ListedRow) -> Address<'_> {
    Address::from_row(stack, row)
}

/// The row that an address matches. It may end with `@TARGET`, since a move between targets that stopped halfway leaves
/// two rows with one address.
pub fn find_row<'r>(
    name: &str,
    rows: impl IntoIterator<Item = &'r ListedRow> + Clone,
) -> Result<&'r ListedRow, ControlError> {
    let among = |name: &str, rows: Vec<&'r ListedRow>| -> Result<&'r ListedRow, ControlError> {
        Ok(rows[find(name, &rows.iter().copied().map(address).collect::<Vec<_>>(), "in the state")?])
    };
    among(name, rows.clone().into_iter().collect()).or_else(|error| {
        let Some((name, target)) = name.rsplit_once('@') else { return Err(error) };
        let is_there = |(_, row): &&ListedRow| row.is_at(target);
        among(name, rows.into_iter().filter(is_there).collect()).map_err(|_| error)
    })
}

/// The rows with a label that an address ends with.
fn candidates<'r>(address: &str, by_label: &BTreeMap<&str, Vec<&'r ListedRow>>) -> Vec<&'r ListedRow> {
    let labels = address.match_indices('/').map(|(at, _)| &address[at + 1..]).chain([address]);
    labels.filter_map(|label| by_label.get(label)).flatten().copied().collect()
}

/// Whether an address begins with a stack.
fn is_within(address: &str, stack: &str) -> bool {
    address.strip_prefix(stack).is_some_and(|rest| rest.starts_with('/'))
}

/// A listed row as an entry of the state, without its properties.
pub fn entry(listed @ (stack, row): &ListedRow) -> StateEntry {
    let object = row.current.as_ref();
    StateEntry {
        address: address(listed).full(),
        stack: stack.clone(),
        type_name: row.type_name.to_string(),
        label: row.label.to_string(),
        target: row.target().map_or_default(ToString::to_string),
        id: object.map(|object| object.native_id.to_string()),
        status: as_text(&json!(row.status)),
        deletion_policy: as_text(&json!(object.map_or_default(|object| object.deletion_policy))),
        ..StateEntry::default()
    }
}

/// A row as the planner must see it to forget it: every object is retained, and no earlier call is left to settle.
fn retained(mut row: Row) -> Row {
    // An intent records a provider call whose outcome is unknown. If the row has no object yet, assume that the call
    // created one.
    if let Some(intent) = row.intent.take() {
        row.current.get_or_insert_with(|| Object {
            native_id: intent.native_id.unwrap_or_else(|| NativeId::new("")),
            type_name: intent.type_name,
            target: intent.target,
            deletion_policy: DeletionPolicy::Retain,
            // No response (`echo`) was recorded, so the properties that were sent stand in for it.
            echo: intent.sent.clone(),
            sent: intent.sent,
            // The object has never been read, so it has no drift, and no digests of earlier secrets (`kept_marks`).
            observed: None,
            drifted_since: None,
            kept_marks: BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Uncertain,
        });
    }
    for object in row.current.iter_mut().chain(&mut row.deposed) {
        object.deletion_policy = DeletionPolicy::Retain;
    }
    row
}

/// Warns if forgetting a row would expose a secret in its object's content, such as the text of a file.
///
/// The plugin got the content as plain text, so only this row records that it is secret. Without the row, discovery in any
/// project stores its checksum, and `extract` writes it. There is no warning if the object's Unix permissions keep others out.
fn exposed_content(row: &Row, hints: &PluginHints) -> Option<Diagnostic> {
    let object = row.current.as_ref()?;
    let is_secret =
        |path: &Path| matches!(object.sent.at(path), Some(Stored::Leaf(leaf)) if leaf.digest().is_some());
    // A content hint names the properties that hold an object's content. `echo` is the provider's last response.
    let content = hints.contents(&object.type_name).iter().find(|content| {
        content.property_paths().iter().any(is_secret) && !content.is_private(&object.echo)
    })?;
    let noun = object.type_name.as_str().rsplit("::").next().unwrap_or_default().to_lowercase();
    let message = format!(
        "`{}` has secret content, which discovery can show as a checksum, and `extract` in full, in any other project or state that reaches the {noun}",
        row.label
    );
    let mut remedies = Vec::new();
    if content.mode.is_some() {
        remedies.push(format!("run `chmod 600` on `{}`", object.native_id));
    }
    if let Some(secret) = &content.secret_property {
        remedies.push(format!("apply it with `{secret}` first"));
    }
    let warning = Diagnostic::warning(ErrorCode::ExposedCredential, Path::root(), message);
    Some(if remedies.is_empty() { warning } else { warning.hint(remedies.join(", or ")) })
}

impl State {
    /// The live rows of the stacks that the caller may list, by stack, label and type.
    pub(crate) async fn listed_rows(
        &self,
        principal: &Principal,
        project: &ProjectId,
    ) -> Result<Vec<ListedRow>, ControlError> {
        let stacks = visible_stacks(&self.services, principal, project, &Query::default(), "stack").await?;
        self.live_rows(stacks).await
    }

    /// The live rows of some stacks, by stack, label and type.
    async fn live_rows(&self, stacks: Vec<StackRecord>) -> Result<Vec<ListedRow>, ControlError> {
        let mut all = Vec::new();
        for (label, mut rows) in stacks_with_rows(&self.services, stacks).await? {
            rows.sort_by(|left, right| (&left.label, &left.type_name).cmp(&(&right.label, &right.type_name)));
            all.extend(rows.into_iter().filter(Row::is_live).map(|row| (label.clone(), row)));
        }
        Ok(all)
    }

    /// The row that an address matches, for a command that edits the state.
    pub(crate) async fn row_to_edit<'r>(
        &self,
        principal: &Principal,
        project: &ProjectId,
        name: &str,
        rows: &'r [ListedRow],
    ) -> Result<&'r ListedRow, ControlError> {
        let found = find_row(name, rows);
        if found.is_err() && !rows.iter().any(|(stack, _)| is_within(name, stack)) {
            self.check_no_formation(principal, project, name).await?;
        }
        found
    }

    /// Rejects an address that begins with the name or the id of a formation that the caller may read.
    pub(crate) async fn check_no_formation(
        &self,
        principal: &Principal,
        project: &ProjectId,
        address: &str,
    ) -> Result<(), ControlError> {
        let is_named = |name: &str| is_within(address, name);
        let Some(name) = formation_named(&self.services, principal, project, &is_named).await? else {
            return Ok(());
        };
        Err(ControlError::validation(format!(
            "`{name}` is a formation, whose state only its template changes. Use `alias` there to rename a resource, or `deletion_policy: retain` and `import` to move it."
        )))
    }

    /// The resources in the state; or the one at an address, with its properties. If `stack` is given, no other
    /// stack is read.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `VALIDATION_FAILED` for an address that does not match exactly one resource.
    pub fn entries<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: Option<&'a str>,
        address: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Vec<StateEntry>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let mut rows = match stack {
                Some(label) => {
                    let named = stacks_named(&self.services, &project, vec![label]).await?;
                    self.live_rows(listable(principal, &project, named, &[])?).await?
                }
                None => self.listed_rows(principal, &project).await?,
            };
            let may_plan = |stack: &str| authorise::may(principal, &stack_request(PLAN, &project, stack));
            let Some(name) = address else {
                let mut entries = Vec::with_capacity(rows.len());
                for listed in &mut rows {
                    let mut shown = entry(listed);
                    if may_plan(&shown.stack) {
                        // A list must not fail for one call, whose status then shows that its objects may be out of date.
                        let _ = self.add_objects_of_failed_run(principal, &project, listed).await;
                        shown.objects = objects_of(&listed.1, &self.services.catalog);
                    }
                    entries.push(shown);
                }
                return Ok(entries);
            };
            let id = match find_shown_objects(name, &rows, &self.services.catalog, &may_plan)? {
                Some(named) => named.group.1.id.clone(),
                None => find_row(name, &rows)?.1.id.clone(),
            };
            if let Some(at) = rows.iter().position(|(_, row)| row.id == id) {
                self.add_objects_of_failed_run(principal, &project, &mut rows[at]).await?;
            }
            if let Some(named) = find_shown_objects(name, &rows, &self.services.catalog, &may_plan)? {
                return Ok(vec![entry_of(&named, may_plan(&named.group.0), &self.services.catalog)?]);
            }
            let listed @ (stack, row) = find_row(name, &rows)?;
            let object = row.current.as_ref();
            let mut shown = StateEntry {
                properties: object.map(|object| object.sent.masked()),
                attributes: if may_plan(stack) {
                    object.map(|object| shown_attributes(object, &self.services.catalog))
                } else {
                    None
                },
                ..entry(listed)
            };
            let values = shown.properties.iter_mut().chain(&mut shown.attributes).collect();
            self.pipeline.observer.conceal_recorded(principal, &project, row, values).await?;
            Ok(vec![shown])
        })
    }

    /// Removes resources from the state and leaves their objects as they are.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `STILL_REFERENCED`, `PLAN_OUTDATED`, `OPERATION_IN_PROGRESS`.
    pub fn forget_resources<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ForgetResources,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(self.forget_for(principal, request, Intent::of_simulation(request.simulate)))
    }

    /// [`forget_resources`](Self::forget_resources), with `intent` in place of the request's `simulate`.
    pub fn forget_for<'a>(
        &'a self,
        principal: &'a Principal,
        request: &'a ForgetResources,
        intent: Intent,
    ) -> BoxFuture<'a, Result<AppliedForma, ControlError>> {
        Box::pin(async move {
            let project =
                self.authoriser.project_to_write(principal, request.project_id.as_ref(), DESTROY).await?;
            let listed = self.listed_rows(principal, &project).await?;
            // A name means a whole resource, or single objects inside a group such as a module call.
            let mut chosen = Vec::new();
            let mut objects = Vec::new();
            let mut by_label: BTreeMap<&str, Vec<&ListedRow>> = BTreeMap::new();
            for row in &listed {
                by_label.entry(row.1.label.as_str()).or_default().push(row);
            }
            for name in &request.resources {
                if let Ok(row) = find_row(name, candidates(name, &by_label)) {
                    chosen.push(row);
                    continue;
                }
                match find_objects(name, &listed, &self.services.catalog)? {
                    Some(named) => objects.push(named),
                    None => chosen.push(self.row_to_edit(principal, &project, name, &listed).await?),
                }
            }
            let edited = chosen.iter().copied().chain(objects.iter().map(|named| named.group));
            let stacks: BTreeSet<String> = edited.map(|(stack, _)| stack.clone()).collect();
            let purpose = Purpose::Destroy.before_review(intent, principal, &project, &stacks);
            let caller = &self.planner.authorise_stacks(principal, &project, purpose, stacks.clone()).await?;
            let known = stacks_labelled(&self.services, &project, &stacks).await?;
            // Use the plugin versions that these stacks were last applied with.
            self.pipeline.versions.follow(known.iter().map(|stack| stack.id.clone()).collect()).await?;
            // Reject stacks that were applied from another project directory or environment, unless the request takes them
            // over. A removal is checked like a reconcile; `None`, because it has no forma (Pkl source).
            let mut warnings = Origin::from_options(&request.options).check(
                Mode::Reconcile,
                &NamedStack::docs(&known),
                None,
            )?;
            let going: BTreeSet<RowId> = chosen.iter().map(|(_, row)| row.id.clone()).collect();
            let all = stack_rows(&self.services, &project).await?;
            let dependents = self.dependents(caller, &project, &all, &going).await?;

            // Plan a destroy in which every object is retained, so that only the rows go.
            let to_plan = |(stack, rows): &(String, Vec<Row>)| {
                (
                    stack.clone(),
                    rows.iter().filter(|row| going.contains(&row.id)).cloned().map(retained).collect(),
                )
            };
            let planned_from: Vec<(String, Vec<Row>)> = all.iter().map(to_plan).collect();
            let mut prepared = self.planner.plan_destroy(&project, &planned_from, &going, &going).await?;
            warnings.extend(
                chosen.iter().filter_map(|(_, row)| exposed_content(row, self.services.catalog.hints())),
            );
            for step in &mut Arc::make_mut(&mut prepared.plan).steps {
                step.cause =
                    Cause::new(format!("`{}` is removed from the state; its object stays", step.label), None);
            }
            for (stack, row) in dependents {
                // The store lets a row go only if the operation holds the stacks that name it.
                planned_stack(Arc::make_mut(&mut prepared.plan), stack);
                let message = format!("`{stack}/{}` names a removed resource in its `dependsOn`", row.label);
                let warning = Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::root(), message);
                warnings.push(warning.hint("when you remove that from the source, remove it there too"));
            }
            // The engine needs the stored rows, not the retained copies that the planner saw.
            prepared.rows.retain(|row| !going.contains(&row.id));
            prepared
                .rows
                .extend(all.into_iter().flat_map(|(_, rows)| rows).filter(|row| going.contains(&row.id)));
            // Add the removals of single objects, except from groups that are removed as a whole.
            objects.retain(|named| !going.contains(&named.group.1.id));
            Box::pin(self.add_removals(caller, &objects, &mut prepared)).await?;
            prepared.hash = prepared.plan.hash();

            prepared.state_edit = Some(StateEdit::Remove);
            let request = AssessRequest { caller, options: &request.options, intent };
            let assessed =
                self.pipeline.assessor.assess(prepared, request, &FrontEndWarnings(warnings)).await?;
            show_or_start(&self.pipeline, assessed, OperationKind::Delete).await
        })
    }

    /// The resources that stay and have one of the `going` rows in their `dependsOn`, each with the label of its stack.
    ///
    /// # Errors
    /// `STILL_REFERENCED` if a resource that stays takes a value from one, or is of a stack that the caller may not see.
    async fn dependents<'r>(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        all: &'r [(String, Vec<Row>)],
        going: &BTreeSet<RowId>,
    ) -> Result<Vec<(&'r str, &'r Row)>, ControlError> {
        let mut dependents = Vec::new();
        let mut referrers = Vec::new();
        for (stack, rows) in all {
            for row in rows.iter().filter(|row| row.is_live() && !going.contains(&row.id)) {
                if !row.references.iter().any(|id| going.contains(id)) {
                    continue;
                }
                let ordering = ordering_references(&self.services, project, row).await?;
                if stack != TARGET_STACK && !caller.sees_stack(stack) {
                    referrers.push(HIDDEN_RESOURCE.to_owned());
                } else if row.references.iter().any(|id| going.contains(id) && !ordering.contains(id)) {
                    let address = Address::from_row(stack, row);
                    referrers.push(format!("`{}`", address.full()));
                } else {
                    dependents.push((stack.as_str(), row));
                }
            }
        }
        if referrers.is_empty() { Ok(dependents) } else { Err(still_referenced(referrers)) }
    }
}

/// The error for forgetting a resource that these others refer to.
fn still_referenced(mut referrers: Vec<String>) -> ControlError {
    referrers.sort();
    let more = if referrers.len() > 10 { ", and more" } else { "" };
    referrers.truncate(10);
    let message = format!(
        "Nothing was removed, because other resources refer to it: {}{more}. Name them too, or apply them without the reference first.",
        referrers.join(", ")
    );
    ControlError::new(ErrorCode::StillReferenced, message)
}
