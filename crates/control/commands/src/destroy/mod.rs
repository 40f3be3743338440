//! Destroying the resources of a forma, a query or a stack.
//!
//! `saved_destroy.rs` keeps a destroy for a plan file or a review.

mod dropped;
mod empty_stacks;
pub mod saved_destroy;

use crate::formae::Formae;
use crate::planning::common::{lower_forma, resource_of_step, unusable_types};
use crate::planning::left_behind::{FormaRun, left_by_destroy, left_resources};
use crate::planning::notes::notes;
use crate::planning::only::OnlySelection;
use crate::planning::takeovers::{Confirmation, marked_rows, put_back, unconfirmed_deletes};
use crate::planning::targets::check_destroyed_targets;
use crate::records::effects::{PolicyEdits, confine_policy_run, cover_expiry, cover_policies};
use crate::records::misspelt_stacks::{QueryUse, check_named_stacks, hidden_names};
use crate::records::reaped::reaped_targets;
use crate::records::stacks::origin::{Origin, check_plan_deletes};
use crate::records::stacks::policies::policy_deletions;
use crate::records::stacks::upstreams::order_as_applied;
use crate::records::stacks::{
    NamedStack, RecordChanges, StackRecord, all_stacks, known_stack, stack_labels, stack_rows,
};
use crate::start::{AppliedForma, show_or_start};
use async_trait::async_trait;
use dropped::AppliedRows;
use formwork_access::actors::EXPIRER;
use formwork_access::projects::check_project_known;
use formwork_core_model::{
    Diagnostic, ErrorCode, Json, Label, Mode, OperationKind, Path, ProjectId, Row, RowId, SecretSlots,
    StackId, TARGET_STACK, TypeName, is_target_stack, references_in,
};
use formwork_deploy::assess::assessment::{Assessment, RefusalKind};
use formwork_deploy::assess::guards::modules::check_declared_protection;
use formwork_deploy::assess::{AssessRequest, FrontEndChecks, GuardContext};
use formwork_deploy::authorise::{AuthorisedCaller, Effect, Effects, Purpose};
use formwork_deploy::locate::places::Places;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::request::Intent;
use formwork_deploy::shared::request::options::RequestOptions;
use formwork_forma_model::{Forma, Resource, stack_id};
use formwork_identity::{EnvironmentSelection, Principal};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::query::{DESTROYABLE, Query, SearchableRow};
use formwork_services::services::{Services, loaded};
use futures_util::future::try_join;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A request to destroy resources.
#[derive(Clone, Debug)]
pub struct DestroyForma {
    /// The project.
    pub project_id: Option<ProjectId>,
    /// The resources to destroy.
    pub what: DestroySelector,
    /// Whether only to plan.
    pub simulate: bool,
    /// The options.
    pub options: RequestOptions,
}

/// Selects the resources to destroy.
#[derive(Clone, Debug)]
pub enum DestroySelector {
    /// The resources that a forma declares, and those that its file has dropped since its last apply.
    Declared(Arc<Forma>),
    /// The resources that match a query.
    Found(String),
    /// All resources of a stack.
    Stack(String),
}

/// A parsed [`DestroySelector`].
enum RowFilter<'a> {
    Declared {
        resources: BTreeSet<(&'a str, &'a TypeName, &'a Label)>,
        /// The targets whose configuration refers to resources, which they must not outlive. If the forma declares
        /// no resources, all of its targets.
        targets: BTreeSet<&'a str>,
        /// The stacks of the files that could not be evaluated. All of their resources are selected.
        unevaluated: BTreeSet<&'a str>,
    },
    Found(Query),
    Stack(&'a str),
}

impl RowFilter<'_> {
    /// The stacks outside the request's environment, which a query searches only if it names them.
    fn unsearched<'s>(&self, options: &RequestOptions, stacks: &'s [StackRecord]) -> BTreeSet<&'s str> {
        let (Self::Found(query), Some(environment)) = (self, &options.environment) else {
            return BTreeSet::new();
        };
        let selection = EnvironmentSelection {
            project: options.source.project.clone(),
            environment: environment.to_string(),
            named: None,
        };
        let named = query.only("stack").unwrap_or_default();
        let others = stacks.iter().filter(|stack| !stack.doc.owner().is_in(&selection));
        others.map(|stack| stack.doc.label.as_str()).filter(|label| !named.contains(label)).collect()
    }

    /// Rejects taking a stack's resources from the state unless the file that last applied it has declared them.
    fn check_unevaluated(&self, stacks: &[StackRecord]) -> Result<(), ControlError> {
        let Self::Declared { unevaluated, .. } = self else { return Ok(()) };
        let mut own =
            stacks.iter().map(|stack| &stack.doc).filter(|doc| unevaluated.contains(doc.label.as_str()));
        let Some(doc) = own.find(|doc| doc.resources_file != doc.source_file) else { return Ok(()) };
        let label = &doc.label;
        Err(ControlError::validation(format!(
            "The forma of the stack `{label}` cannot be evaluated, and its resources may be from another file; nothing was \
             destroyed. To delete all of them, run `formwork destroy --stack {label}`."
        )))
    }

    /// Whether a row in the stack with this label is selected.
    fn has(&self, stack: &str, row: &Row) -> bool {
        match self {
            Self::Declared { targets, .. } if stack == TARGET_STACK => targets.contains(row.label.as_str()),
            Self::Declared { resources, unevaluated, .. } => {
                unevaluated.contains(stack) || resources.contains(&(stack, &row.type_name, &row.label))
            }
            Self::Found(_) | Self::Stack(_) if stack == TARGET_STACK => false,
            Self::Stack(wanted) => *wanted == stack,
            Self::Found(query) => query.passes(&SearchableRow { stack, row }),
        }
    }
}

impl DestroySelector {
    /// Parses the selector. Rejects an empty query, which would match everything.
    fn row_filter(&self) -> Result<RowFilter<'_>, ControlError> {
        match self {
            Self::Declared(forma) if !forma.selection.only.is_empty() => {
                let named =
                    OnlySelection::from_forma(forma)?.whole.into_iter().map(|at| &forma.resources[at]);
                Ok(RowFilter::Declared {
                    resources: named
                        .map(|resource| (&*resource.stack, &resource.type_name, &resource.label))
                        .collect(),
                    targets: BTreeSet::new(),
                    unevaluated: BTreeSet::new(),
                })
            }
            Self::Declared(forma) => {
                let resources = forma.resources.iter();
                let parts = forma.parts.iter().filter(|part| part.is_unevaluated);
                let is_deleted = |target: &&formwork_forma_model::Target| {
                    forma.is_declared_without_resources(&target.label)
                        || references_in(&target.config).next().is_some()
                };
                Ok(RowFilter::Declared {
                    resources: resources
                        .map(|resource| (&*resource.stack, &resource.type_name, &resource.label))
                        .collect(),
                    targets: forma
                        .targets
                        .iter()
                        .filter(is_deleted)
                        .map(|target| target.label.as_str())
                        .collect(),
                    unevaluated: parts.flat_map(|part| &part.stacks).map(|label| &**label).collect(),
                })
            }
            Self::Found(text) => {
                let query = Query::parse(text, &DESTROYABLE)?;
                if query.is_empty() {
                    let message = "The query has no filter, so everything would be destroyed. Specify \
                         what to destroy: `stack:NAME`.";
                    return Err(ControlError::validation(message));
                }
                Ok(RowFilter::Found(query))
            }
            Self::Stack(label) => Ok(RowFilter::Stack(label)),
        }
    }

    /// Whether it selects a row by its very label, and not as one of many.
    fn names_label(&self, row: &Row) -> bool {
        match self {
            Self::Declared(forma) => forma.selection.only.iter().any(|name| name == row.label.as_str()),
            Self::Found(text) => Query::parse(text, &DESTROYABLE)
                .is_ok_and(|query| query.only("label").unwrap_or_default().contains(&row.label.as_str())),
            Self::Stack(_) => false,
        }
    }

    pub(crate) fn forma(&self) -> Option<&Forma> {
        if let Self::Declared(forma) = self { Some(&**forma) } else { None }
    }

    /// The forma, if all of it is destroyed.
    fn whole_forma(&self) -> Option<&Forma> {
        self.forma().filter(|forma| forma.selection.only.is_empty())
    }

    /// The stacks that the selector names, whether or not any of their resources is destroyed.
    fn named(&self) -> BTreeSet<String> {
        match self {
            Self::Declared(forma) => stack_labels(forma),
            Self::Found(_) => BTreeSet::new(),
            Self::Stack(label) => BTreeSet::from([label.clone()]),
        }
    }
}

/// The rows that a destroy removes: the selected ones and their dependents.
struct DestroySet {
    /// The selected rows and their transitive dependents.
    to_delete: BTreeSet<RowId>,
    /// The selected rows.
    selected: BTreeSet<RowId>,
    /// The dependents, as an error lists them.
    dependents: Vec<Json>,
}

impl DestroySet {
    /// Selects the live rows of a request in `all`, the rows by stack label, and follows the references to them.
    fn from_request(
        request: &DestroyForma,
        stacks: &[StackRecord],
        all: &[(String, Vec<Row>)],
        applied: &AppliedRows,
    ) -> Result<Self, ControlError> {
        let wanted = request.what.row_filter()?;
        wanted.check_unevaluated(stacks)?;
        let unsearched = wanted.unsearched(&request.options, stacks);
        let is_selected = |label: &str, row: &Row| {
            applied.certain.contains(&row.id) || wanted.has(label, row) && !unsearched.contains(label)
        };
        Ok(Self::selecting(all, is_selected))
    }

    /// Like [`Self::from_request`], for the rows that `is_selected` accepts with the label of their stack.
    fn selecting(all: &[(String, Vec<Row>)], is_selected: impl Fn(&str, &Row) -> bool) -> Self {
        let live = || {
            let rows = all.iter().flat_map(|(label, rows)| rows.iter().map(move |row| (label, row)));
            rows.filter(|(_, row)| row.is_live())
        };
        let selected: BTreeSet<RowId> =
            live().filter(|(label, row)| is_selected(label, row)).map(|(_, row)| row.id.clone()).collect();
        let mut referrers: BTreeMap<&RowId, Vec<(&String, &Row)>> = BTreeMap::new();
        for (label, row) in live() {
            for reference in &row.references {
                referrers.entry(reference).or_default().push((label, row));
            }
        }
        let mut to_delete = selected.clone();
        let mut dependents = Vec::new();
        let mut waiting: Vec<RowId> = to_delete.iter().cloned().collect();
        while let Some(row) = waiting.pop() {
            for (label, dependent) in referrers.get(&row).into_iter().flatten() {
                if to_delete.insert(dependent.id.clone()) {
                    dependents.push(serde_json::json!({
                        "stack": label,
                        "type": dependent.type_name,
                        "label": dependent.label,
                    }));
                    waiting.push(dependent.id.clone());
                }
            }
        }
        dependents.sort_by_key(ToString::to_string);
        Self { to_delete, selected, dependents }
    }
}

/// The error for a destroy that has dependents and may not cascade.
fn still_referenced(
    caller: &AuthorisedCaller,
    what: &DestroySelector,
    dependents: Vec<Json>,
) -> ControlError {
    let others = match what {
        DestroySelector::Declared(_) if what.whole_forma().is_none() => "depend on those of `--only`",
        DestroySelector::Declared(_) => "outside the forma depend on resources that it declares",
        DestroySelector::Stack(_) => "in other stacks depend on resources in this stack",
        DestroySelector::Found(_) => "outside the query depend on resources that it matches",
    };
    let message = format!(
        "{} resource(s) {others}; nothing was destroyed. Destroy them too with --on-dependents cascade.",
        dependents.len()
    );
    listing_dependents(caller, message, dependents)
}

/// A `STILL_REFERENCED` error that names the dependents, except in stacks that the caller may not see.
fn listing_dependents(caller: &AuthorisedCaller, message: String, mut dependents: Vec<Json>) -> ControlError {
    let is_hidden = |dependent: &&mut Json| {
        dependent["stack"].as_str().is_some_and(|stack| stack != TARGET_STACK && !caller.sees_stack(stack))
    };
    for hidden in dependents.iter_mut().filter(is_hidden) {
        *hidden = serde_json::json!({ "stack": "(hidden)", "type": "(hidden)", "label": "(hidden)" });
    }
    ControlError::new(ErrorCode::StillReferenced, message)
        .with_meta(serde_json::json!({ "dependents": dependents }))
}

/// Rejects the destroy if other resources depend on the call, since any object may feed its outputs. `all` has the rows by
/// stack label.
pub(crate) fn check_no_dependents(
    caller: &AuthorisedCaller,
    call: &Resource,
    all: &[(String, Vec<Row>)],
) -> Result<(), ControlError> {
    let is_call = |stack: &str, row: &Row| {
        stack == &*call.stack && row.type_name == call.type_name && row.label == call.label
    };
    let dependents = DestroySet::selecting(all, is_call).dependents;
    if dependents.is_empty() {
        return Ok(());
    }
    let message = format!(
        "{} resource(s) depend on `{}`; nothing was destroyed. Destroy them first, or remove the objects from the code and \
         apply it.",
        dependents.len(),
        call.label
    );
    Err(listing_dependents(caller, message, dependents))
}

/// The warning of a simulation whose destroy would fail with [`still_referenced`].
fn would_cascade(dependents: usize) -> Diagnostic {
    let message = format!(
        "The destroy would fail: this plan includes {dependents} resource(s) that were not selected, but depend on selected ones"
    );
    Diagnostic::warning(ErrorCode::DependentNotDeclared, Path::root(), message)
        .hint("destroy them too with `--on-dependents cascade`")
}

/// The checks of a destroy that wait until its plan has passed the safety laws.
struct DestroyChecks<'a> {
    services: &'a Services,
    what: &'a DestroySelector,
    warnings: Vec<Diagnostic>,
    /// The rows that an earlier undo has marked, and that the request does not select by their labels.
    marked: BTreeSet<RowId>,
}

#[async_trait]
impl FrontEndChecks for DestroyChecks<'_> {
    /// Rejects the deletion of a resource that the forma declares as protected, and adds the collected warnings.
    async fn check_request(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        if let DestroySelector::Declared(forma) = self.what {
            check_declared_protection(context.prepared, |step| {
                resource_of_step(forma, context.plan, step).map(|resource| &resource.properties)
            })?;
        }
        assessment.warn(self.warnings.iter().cloned());
        Ok(())
    }

    async fn check_environments(
        &self,
        context: &GuardContext<'_>,
        _: &mut Assessment,
    ) -> Result<(), ControlError> {
        check_plan_deletes(self.services, context, self.what.forma()).await
    }

    /// Refuses to delete an object that an undo has kept, or whose type cannot be used.
    async fn check_blockers(
        &self,
        context: &GuardContext<'_>,
        assessment: &mut Assessment,
    ) -> Result<(), ControlError> {
        if let Some((step, reason)) = unusable_types(&self.services.catalog, context.plan).first() {
            let message = format!(
                "Cannot delete `{}`: {reason}. Nothing was destroyed. To keep its object, remove it with `formwork state rm LABEL`.",
                step.label
            );
            assessment.refuse(RefusalKind::Blocked, ControlError::validation(message));
        }
        if let Some(error) =
            unconfirmed_deletes(context.prepared, &self.marked, &self.services.catalog, Confirmation::Query)
        {
            assessment.refuse(RefusalKind::Rejected, error);
        }
        Ok(())
    }
}

impl Formae {
    /// Plans the deletion of whole resources, and shows or starts it.
    pub(crate) async fn destroy_resources(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &DestroyForma,
        intent: Intent,
    ) -> Result<AppliedForma, ControlError> {
        let (caller, prepared, checks) =
            loaded::afresh(self.prepare_destroy(principal, project, request, intent)).await?;
        let composition = request.what.forma().map_or_default(Forma::composition);
        let request = AssessRequest { caller: &caller, options: &request.options, intent };
        let assessed = self.pipeline.assessor.assess(prepared, request, &checks).await?;
        let mut applied = show_or_start(&self.pipeline, assessed, OperationKind::Delete).await?;
        applied.planned.composition = composition;
        Ok(applied)
    }

    /// Authorises and plans the deletion of whole resources.
    async fn prepare_destroy<'a>(
        &'a self,
        principal: &Principal,
        project: &ProjectId,
        request: &'a DestroyForma,
        intent: Intent,
    ) -> Result<(AuthorisedCaller, PreparedPlan, DestroyChecks<'a>), ControlError> {
        let origin = &Origin::from_options(&request.options);
        let loading = Stage::for_names("load", || request.what.named());
        let (mut all, stacks) =
            try_join(stack_rows(&self.services, project), all_stacks(&*self.services.reader, project))
                .await?;
        drop(loading);
        crate::planning::safeguards::add_pending(request.what.forma(), &stacks, &mut all);
        let project_id = request.project_id.as_ref();
        let run =
            request.what.whole_forma().map(|forma| FormaRun { forma, origin, project_id, destroys: true });
        let applied = match run {
            Some(run) => Box::pin(AppliedRows::find(&self.services, project, run, &stacks, &all)).await?,
            None => AppliedRows::default(),
        };
        let DestroySet { to_delete, selected, dependents } =
            DestroySet::from_request(request, &stacks, &all, &applied)?;
        let empty = empty_stacks::selected(request, &stacks, &all)?;
        let query = match request.what.row_filter()? {
            RowFilter::Found(query) => query,
            _ => Query::default(),
        };
        let hidden = hidden_names(principal, project, &query);
        if to_delete.is_empty() && hidden.is_empty() {
            check_project_known(&*self.services.reader, principal, project).await?;
        }
        // A preview shows the dependents instead of failing on them.
        let may_cascade = request.options.cascade || intent == Intent::Preview;
        // Authorise every stack that is named or loses a row.
        let going = if may_cascade { &to_delete } else { &selected };
        let of_going = all.iter().filter(|(_, rows)| rows.iter().any(|row| going.contains(&row.id)));
        let mut named = request.what.named();
        named.extend(of_going.map(|(label, _)| label.clone()).filter(|label| label != TARGET_STACK));
        named.extend(empty.iter().cloned().chain(hidden));
        let authorised = self.clear_destroy(principal, project, request, named, intent).await?;
        let caller = &authorised;
        caller.authorise(target_deletions(&all, going)).await?;
        check_named_stacks(&self.services, project, &query, QueryUse::Destroy).await?;
        let mut warnings = self.check_origin(project, request, &all, &empty, &selected, &to_delete).await?;
        if let DestroySelector::Declared(forma) = &request.what {
            warnings.extend(check_destroyed_targets(&self.services, forma, origin, &all, &selected)?);
        }
        if !dependents.is_empty() && !request.options.cascade {
            if !may_cascade {
                return Err(still_referenced(caller, &request.what, dependents));
            }
            warnings.push(would_cascade(dependents.len()));
        }
        if caller.actor.as_str() == EXPIRER {
            // Objects on a reaped target may still exist, so only a user may decide to forget them.
            let rows = all.iter().flat_map(|(_, rows)| rows).filter(|row| to_delete.contains(&row.id));
            let targets: Vec<_> = rows.filter_map(Row::target).collect();
            reaped_targets(&self.services, project).await?.check_none_of(targets)?;
        }
        // The forma's named policies are deleted too, unless a remaining stack uses them.
        let RecordChanges { writes: records, mut settings } = match request.what.whole_forma() {
            Some(forma) => {
                let is_emptied = |rows: &[Row]| {
                    let mut live = rows.iter().filter(|row| row.is_live()).peekable();
                    live.peek().is_some() && live.all(|row| to_delete.contains(&row.id))
                };
                let remains = |label: &str| {
                    !empty.contains(label)
                        && !all.iter().any(|(other, rows)| other == label && is_emptied(rows))
                };
                policy_deletions(&self.services, project, forma, remains).await?
            }
            None => RecordChanges::default(),
        };
        cover_policies(&self.services, caller, project, PolicyEdits::deleting(&settings)).await?;
        settings.extend(empty.iter().map(String::as_str).map(empty_stacks::removal));
        // Plan the deletions, with the forma's credentials where the stored ones do not work.
        let mut known_places = Places::default();
        let credentials = match &request.what {
            DestroySelector::Declared(forma) => {
                self.credentials_of(caller, project, forma, &all, &to_delete, &mut known_places).await?
            }
            DestroySelector::Found(_) | DestroySelector::Stack(_) => SecretSlots::new(),
        };
        if let Some(forma) = request.what.forma() {
            let is_saved = matches!(intent, Intent::Save | Intent::Review)
                || request.options.is_saved()
                || request.options.review_id.is_some();
            let declaring =
                self.planner.destroy_roots_as_declared(caller, project, forma, &all, &to_delete, is_saved);
            warnings.extend(Box::pin(declaring).await?);
        }
        let mut prepared = PreparedPlan {
            records,
            known_places,
            ..self.planner.plan_destroy(project, &all, &to_delete, &BTreeSet::new()).await?
        };
        prepared.secrets.extend(credentials);
        let plan = Arc::make_mut(&mut prepared.plan);
        order_as_applied(&self.services, request.what.forma(), plan, &mut prepared.attachments).await?;
        if prepared.plan.order.is_some() {
            prepared.hash = prepared.plan.hash();
        }
        Box::pin(self.pipeline.preparer.complete_hooks(caller, &mut prepared, &all)).await?;
        if let Some(run) = run {
            warnings.extend(
                left_by_destroy(&self.services, caller, run, &all, &applied.doubtful, &prepared.plan).await?,
            );
        }
        if let Some(forma) = request.what.forma() {
            prepared.notes = notes(&self.services.catalog, forma, &prepared.plan);
            prepared.notes.left = left_resources(&all, &applied.doubtful, &prepared.plan);
        }
        // The deleted policies and empty stacks are part of the plan, and so of its hash.
        if !settings.is_empty() {
            crate::records::stacks::settings::attach(Arc::make_mut(&mut prepared.plan), settings);
            prepared.hash = prepared.plan.hash();
        }
        let mut marked = self.finish_undo(&mut prepared).await?;
        for row in prepared.rows.iter().filter(|row| selected.contains(&row.id)) {
            if marked.contains(&row.id) && request.what.names_label(row) {
                marked.remove(&row.id);
            }
        }
        let checks = DestroyChecks { what: &request.what, warnings, marked, services: &self.services };
        Ok((authorised, prepared, checks))
    }

    /// Makes the deletes of the rows that an earlier undo has marked put back what they have replaced. Returns all marked rows.
    async fn finish_undo(&self, prepared: &mut PreparedPlan) -> Result<BTreeSet<RowId>, ControlError> {
        let marked = marked_rows(&*self.services.reader, &prepared.plan, &prepared.rows).await?;
        if !marked.is_empty() {
            put_back(Arc::make_mut(&mut prepared.plan), &prepared.rows, &self.services.catalog, &|row| {
                marked.contains(row)
            });
            prepared.hash = prepared.plan.hash();
        }
        Ok(marked)
    }

    /// The credentials in a forma that deleting the `to_delete` rows needs, because the stored ones no longer work.
    async fn credentials_of(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        forma: &Forma,
        all: &[(String, Vec<Row>)],
        to_delete: &BTreeSet<RowId>,
        places: &mut Places,
    ) -> Result<SecretSlots, ControlError> {
        let mut declared = lower_forma(forma, project, Mode::Reconcile, &self.services.catalog);
        declared.stacks.retain(|stack| is_target_stack(&stack.id));
        let stored = || all.iter().flat_map(|(_, rows)| rows);
        let mut rows: Vec<Row> = stored().filter(|row| is_target_stack(&row.stack)).cloned().collect();
        crate::planning::secret_settings::seal(&mut declared, forma, &rows);
        // A target's configuration may refer to resources, so their rows are needed too.
        let referred: BTreeSet<RowId> = rows.iter().flat_map(|row| &row.references).cloned().collect();
        rows.extend(
            stored().filter(|row| referred.contains(&row.id) && !is_target_stack(&row.stack)).cloned(),
        );
        let going: Vec<&Row> = stored().filter(|row| to_delete.contains(&row.id)).collect();
        self.pipeline.observer.declared_credentials(caller, &declared, &rows, &going, places).await
    }

    /// Authorises a destroy in these stacks.
    async fn clear_destroy(
        &self,
        principal: &Principal,
        project: &ProjectId,
        request: &DestroyForma,
        stacks: BTreeSet<String>,
        intent: Intent,
    ) -> Result<AuthorisedCaller, ControlError> {
        // The cascade of a TTL policy reaches only the stacks that the policy's authors may destroy.
        if let (DestroySelector::Stack(expired), EXPIRER) = (&request.what, principal.actor.as_str()) {
            let others: Vec<String> = stacks.iter().filter(|stack| *stack != expired).cloned().collect();
            cover_expiry(&self.services, &self.pipeline, principal, project, expired, &others).await?;
        }
        let ids = |labels: &BTreeSet<String>| -> BTreeSet<StackId> {
            labels.iter().map(|label| stack_id(project, label)).collect()
        };
        // Choose the versions of providers before planning.
        match request.what.forma() {
            Some(forma) => {
                self.planner.pin_versions(project, forma)?;
                self.pipeline.versions.adopt(ids(&stack_labels(forma))).await?;
            }
            None => self.pipeline.versions.follow(ids(&stacks)).await?,
        }
        let purpose = Purpose::Destroy.before_review(intent, principal, project, &stacks);
        let caller = self.planner.authorise_stacks(principal, project, purpose, stacks).await?;
        if let DestroySelector::Stack(stack) = &request.what {
            confine_policy_run(&self.services, &caller, project, stack).await?;
        }
        Ok(caller)
    }

    /// Checks the request's origin against the stacks that it names, finds or cascades to.
    async fn check_origin(
        &self,
        project: &ProjectId,
        request: &DestroyForma,
        all: &[(String, Vec<Row>)],
        empty: &BTreeSet<String>,
        selected: &BTreeSet<RowId>,
        to_delete: &BTreeSet<RowId>,
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let named = &request.what.named() | empty;
        let mut stacks = Vec::new();
        let mut reached = Vec::new();
        for (label, rows) in all.iter().filter(|(label, _)| label != TARGET_STACK) {
            if named.contains(label) || rows.iter().any(|row| selected.contains(&row.id)) {
                stacks.push(known_stack(&self.services, project, label).await?);
            } else if request.options.cascade && rows.iter().any(|row| to_delete.contains(&row.id)) {
                reached.push(known_stack(&self.services, project, label).await?);
            }
        }
        let forma = request.what.forma();
        let origin = Origin::from_options(&request.options);
        let mut warnings = origin.check(Mode::Reconcile, &NamedStack::docs(&stacks), forma)?;
        warnings.extend(origin.check_reached(&NamedStack::docs(&reached))?);
        Ok(warnings)
    }
}

/// The effects of deleting the targets among the rows in `going`.
fn target_deletions(all: &[(String, Vec<Row>)], going: &BTreeSet<RowId>) -> Effects {
    let targets = all.iter().filter(|(label, _)| label == TARGET_STACK).flat_map(|(_, rows)| rows);
    let deleted = targets.filter(|row| going.contains(&row.id));
    deleted.map(|row| Effect::ChangeTarget(row.label.to_string())).collect()
}
