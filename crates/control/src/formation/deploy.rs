//! Deploys: create and update.

use super::ObservePolicy;
use super::plan::{FormationPlanInput, PreparedPlan, UNNAMED, rebind};
use super::record::{FormationDoc, FormationRecord, FormationStatus, PendingDeploy, seal_template};
use crate::access::authorise::AccessRequest;
use crate::deploy::authorise::PermittedPlan;
use crate::deploy::decisions::decided_steps;
use crate::input::{check_metadata, check_name, supplied};
use crate::{Control, ControlError, Parameters, Principal, TemplateInput, ids};
use formwork_engine::{BeginError, BeginRequest};
use formwork_forma::is_forma_stack;
use formwork_formation::resolved_parameters;
use formwork_iam::Srn;
use formwork_model::{
    Json, NativeId, OnFailure, OperationId, OperationKind, PlanHash, ProjectId, RowRef, StackId, StackKey,
    WireCode,
};
use formwork_store_core::{DomainError, ObjectWrite, StoreError, UniqueKey};
use indexmap::IndexMap;
use std::sync::Arc;

/// How often a deploy is planned again because somebody else's was quicker.
const ATTEMPTS: u32 = 4;

/// A formation to be made.
#[derive(Clone, Debug)]
pub struct CreateFormation {
    /// In which project.
    pub project_id: Option<ProjectId>,
    /// Its name, unique in the project.
    pub name: String,
    /// Its template.
    pub template: TemplateInput,
    /// Static annotations.
    pub metadata: Option<Json>,
    /// The parameters.
    pub parameters: Option<Parameters>,
    /// The plan that was approved; another one is refused.
    pub plan_hash: Option<PlanHash>,
    /// What a failure means for the rest.
    pub on_failure: OnFailure,
}

/// A further deploy of a formation.
#[derive(Clone, Debug, Default)]
pub struct UpdateFormation {
    /// The template; `None` applies the stored one again.
    pub template: Option<TemplateInput>,
    /// The revision to apply in place of a template.
    pub revision: Option<u64>,
    /// Static annotations: `None` leaves them, `Some(None)` clears them.
    pub metadata: Option<Option<Json>>,
    /// The parameters.
    pub parameters: Option<Parameters>,
    /// The plan that was approved; another one is refused.
    pub plan_hash: Option<PlanHash>,
    /// What a failure means for the rest.
    pub on_failure: OnFailure,
    /// What a person decided about earlier creates whose outcome is not known.
    pub decisions: Decisions,
}

/// For each resource whose create has no known outcome: the object that it made, or `None` if it made none. A
/// resource is named by `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.
pub type Decisions = IndexMap<String, Option<NativeId>>;

/// A deploy that has begun: durable, and running whatever the caller does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deploy {
    /// The formation.
    pub formation: StackId,
    /// The operation to follow.
    pub operation: OperationId,
}

/// Inputs for starting an operation, other than its plan.
pub(crate) struct StartOperation<'a> {
    pub(crate) principal: &'a Principal,
    pub(crate) project: &'a ProjectId,
    pub(crate) stack: StackId,
    pub(crate) operation: OperationId,
    pub(crate) kind: OperationKind,
    pub(crate) records: Vec<ObjectWrite>,
    pub(crate) permitted: PermittedPlan,
    pub(crate) decisions: &'a Decisions,
}

impl Control {
    /// Begins a formation's first deploy.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`, `FORMATION_MISSING_PARAMETERS`,
    /// `FORMATION_INVALID_METADATA`, `NAME_CONFLICT`, `PLAN_OUTDATED`. Nothing is stored then, but
    /// for a refusal in the audit.
    pub async fn create_formation(
        &self,
        p: &Principal,
        request: CreateFormation,
    ) -> Result<Deploy, ControlError> {
        let project =
            self.project_to_write(p, request.project_id.as_ref(), "formations:CreateFormation").await?;
        let permit = self.permit(p, &Self::creating(&project), &request.name).await?;
        self.demand_project(&project).await?;
        check_name(&request.name)?;
        let mut checked = self.prepare(&request.template).await?;
        let supplied = supplied(request.parameters.as_ref(), false);
        let plan_input = FormationPlanInput {
            principal: p,
            project: &project,
            name: UNNAMED,
            existing: None,
            supplied: &supplied,
            strict: true,
            observe: ObservePolicy::Off,
            on_failure: request.on_failure,
        };
        let mut prepared = self.prepare_formation(&mut checked, &plan_input).await?;
        check_metadata(request.metadata.as_ref())?;
        let decisions = Decisions::new();
        let permitted = self.permit_plan(p, permit, &request.name, &project, &prepared, &decisions).await?;
        self.demand_hash(&prepared, request.plan_hash).await?;
        self.demand_free_name(&project, &request.name).await?;
        let stack = StackId::from(ids::mint("form"));
        let operation = OperationId::from(ids::mint("form_op"));
        rebind(
            Arc::make_mut(&mut prepared.plan),
            &stack,
            &StackKey::new(project.clone(), request.name.as_str()),
        );
        let sealed = seal_template(&self.key, &stack, checked.template.raw());
        let pending = PendingDeploy {
            operation: operation.clone(),
            kind: OperationKind::Create,
            template: Some(sealed),
            resolved_parameters: resolved_parameters(&checked.template, &supplied),
        };
        let doc = FormationDoc::creating(&request.name, request.metadata, pending);
        let record = doc.insert(&stack, &project);
        let start = StartOperation {
            principal: p,
            project: &project,
            stack,
            operation,
            kind: OperationKind::Create,
            records: vec![record],
            permitted,
            decisions: &decisions,
        };
        self.begin(prepared, start).await
    }

    /// Begins a further deploy.
    ///
    /// # Errors
    /// As [`create_formation`](Self::create_formation), and `RESOURCE_NOT_FOUND`,
    /// `OPERATION_IN_PROGRESS`.
    pub async fn update_formation(
        &self,
        p: &Principal,
        id: &StackId,
        request: UpdateFormation,
    ) -> Result<Deploy, ControlError> {
        // Nobody approved a plan: one that a short operation of somebody else outran is made again.
        if request.plan_hash.is_none() {
            for _ in 1..ATTEMPTS {
                match self.update_once(p, id, request.clone()).await {
                    Err(error) if error.code == WireCode::PlanOutdated => {}
                    done => return done,
                }
            }
        }
        self.update_once(p, id, request).await
    }

    async fn update_once(
        &self,
        p: &Principal,
        id: &StackId,
        request: UpdateFormation,
    ) -> Result<Deploy, ControlError> {
        let existing = self.formation_record(p, id).await?;
        let permit = self.permit(p, &existing.question("formations:UpdateFormation"), id.as_str()).await?;
        check_metadata(request.metadata.as_ref().and_then(Option::as_ref))?;
        self.demand_idle(&existing).await?;
        let input = self.template_of(request.template, request.revision, Some(&existing)).await?;
        let mut checked = self.prepare(&input).await?;
        let supplied = supplied(request.parameters.as_ref(), true);
        let plan_input = FormationPlanInput {
            principal: p,
            project: &existing.project,
            name: &existing.doc.name,
            existing: Some(&existing),
            supplied: &supplied,
            strict: true,
            observe: ObservePolicy::Live,
            on_failure: request.on_failure,
        };
        let prepared = self.prepare_formation(&mut checked, &plan_input).await?;
        let decisions = &request.decisions;
        let permitted =
            self.permit_plan(p, permit, id.as_str(), &existing.project, &prepared, decisions).await?;
        self.demand_hash(&prepared, request.plan_hash).await?;
        let operation = OperationId::from(ids::mint("form_op"));
        let doc = FormationDoc {
            status: FormationStatus::Updating,
            metadata: request.metadata.unwrap_or_else(|| existing.doc.metadata.clone()),
            pending: Some(PendingDeploy {
                operation: operation.clone(),
                kind: OperationKind::Update,
                template: Some(seal_template(&self.key, id, checked.template.raw())),
                resolved_parameters: resolved_parameters(&checked.template, &supplied),
            }),
            ..existing.doc.clone()
        };
        let start = StartOperation {
            principal: p,
            project: &existing.project,
            stack: id.clone(),
            operation,
            kind: OperationKind::Update,
            records: vec![doc.update(id, Some(existing.version))],
            permitted,
            decisions: &request.decisions,
        };
        self.begin(prepared, start).await
    }

    /// Begins an operation: from here on it is durable and goes on by itself.
    pub(crate) async fn begin(
        &self,
        prepared: PreparedPlan,
        start: StartOperation<'_>,
    ) -> Result<Deploy, ControlError> {
        let StartOperation { principal, project, stack, operation, kind, records, permitted, decisions } =
            start;
        let of_forma = is_forma_stack(&stack);
        let plan = prepared.plan;
        let decided = decided_steps(&plan, &prepared.rows, decisions)?;
        let new_rows = plan.steps.iter().filter_map(|step| match step.row {
            RowRef::New(number) => Some(number + 1),
            RowRef::Existing(_) => None,
        });
        let mut minted: Vec<_> =
            (0..new_rows.max().unwrap_or(0)).map(|_| ids::mint("form_res").into()).collect();
        // Rows that are written together are then neighbours in each index, and a commit touches few pages.
        minted.sort_unstable();
        let mut detail = serde_json::json!({ "operation_id": operation, "plan_hash": prepared.hash });
        if !decisions.is_empty() {
            detail["unknown_outcomes"] = serde_json::json!(decisions);
        }
        let elsewhere = self.owners_elsewhere(&plan, &minted, &decided).await?;
        let request = BeginRequest {
            id: operation.clone(),
            kind,
            project: project.clone(),
            actor: principal.actor.clone(),
            trace: principal.trace.clone(),
            plan: plan.clone(),
            secrets: prepared.secrets,
            rows: prepared.rows,
            minted,
            objects: records,
            requires: vec![project.to_string()],
            audit: permitted.records(stack.as_str(), &detail),
            decisions: decided,
            elsewhere,
        };
        match self.engine.begin(request).await {
            Ok(_) => Ok(Deploy { formation: stack, operation }),
            Err(BeginError::Held(holder)) => Err(ControlError::held(&holder)),
            Err(BeginError::MayLand { step, until }) => {
                Err(ControlError::may_land(step, &plan, until.since(self.clock.now())))
            }
            Err(BeginError::NotAdoptable { step, failure }) => {
                Err(ControlError::not_adoptable(step, &plan, failure.as_ref()))
            }
            Err(BeginError::Moved(step)) => Err(ControlError::moved(step, &plan)),
            Err(BeginError::TooMany { running }) => Err(ControlError::new(
                WireCode::OperationInProgress,
                format!("{running} operations are in progress, which is the most at once. Try again later."),
            )),
            Err(BeginError::ShuttingDown) => Err(ControlError::new(
                WireCode::ShuttingDown,
                "The server is shutting down; nothing was begun. Try again later.",
            )),
            // The project was deleted meanwhile, which it could be while it was empty.
            Err(BeginError::Store(StoreError::Object(DomainError::NotFound { id })))
                if id == project.as_str() =>
            {
                Err(ControlError::not_found("Project", &id))
            }
            // What a forma's plan was to make is there by now, or what it was to change is gone.
            Err(BeginError::Store(StoreError::Object(
                DomainError::KeyTaken { .. } | DomainError::NotFound { .. },
            ))) if of_forma => Err(outdated(of_forma)),
            Err(BeginError::Store(StoreError::Object(DomainError::KeyTaken { value, .. }))) => {
                Err(name_conflict(&value))
            }
            // The record changed under us: somebody else began between our read and our write.
            Err(BeginError::Store(StoreError::Object(DomainError::VersionConflict { .. }))) => {
                match self.reader.lease(&stack).await? {
                    Some(holder) => Err(ControlError::held(&holder)),
                    None => Err(outdated(of_forma)),
                }
            }
            Err(BeginError::Store(error)) => Err(error.into()),
        }
    }

    /// Refuses early what `begin` would refuse anyway, before anything is observed.
    pub(crate) async fn demand_idle(&self, record: &FormationRecord) -> Result<(), ControlError> {
        match self.reader.lease(&record.id).await? {
            Some(holder) => Err(ControlError::held(&holder)),
            None => Ok(()),
        }
    }

    /// Whether a formation may be made in a project.
    pub(crate) fn creating(project: &ProjectId) -> AccessRequest<'_> {
        AccessRequest::new("formations:CreateFormation", project, Srn::any(project, super::SRN_TYPE))
    }

    pub(super) async fn demand_free_name(&self, project: &ProjectId, name: &str) -> Result<(), ControlError> {
        let key = UniqueKey { key: "name".to_owned(), value: name.to_owned() };
        match self.reader.find_object(Some(project), super::record::TYPE, &key).await? {
            Some(_) => Err(name_conflict(name)),
            None => Ok(()),
        }
    }
}

/// The records are not any more what the plan was made with.
fn outdated(of_forma: bool) -> ControlError {
    let what = if of_forma { "A stack" } else { "The formation" };
    ControlError::new(
        WireCode::PlanOutdated,
        format!("{what} changed while the deploy was being prepared. Try again."),
    )
}

fn name_conflict(name: &str) -> ControlError {
    ControlError::new(WireCode::NameConflict, format!("A formation with the name '{name}' already exists."))
}
