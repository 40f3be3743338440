//! The work that is the same in the phases of formae, templates and destroys.

use formwork_core_model::{
    Action, Catalog as _, Desired, Diagnostics, InstanceKey, Mode, Observation, OnFailure, OperationKind,
    Plan, ProjectId, ResourceDesired, Row, RowId, StackId, Step,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::{DesireRequest, Forma, Resource, desired, stack_id};
use formwork_planner::{Imports, KnownStacks, MoveFacts, PlanOutput, PlanRequest, Skips, plan};
use formwork_services::error::ControlError;
use formwork_services::log::Stage;
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

/// A request to plan an update from rows alone. A caller replaces the fields for which it has more facts.
pub(crate) fn request_from_rows<'a>(
    desired: &'a Desired,
    rows: &'a [Row],
    catalog: &'a TypeCatalog,
    key: &'a InstanceKey,
) -> PlanRequest<'a> {
    static NO_STACKS: KnownStacks = KnownStacks::new();
    static NO_ROWS: BTreeSet<RowId> = BTreeSet::new();
    static NO_SKIPS: LazyLock<Skips> = LazyLock::new(Skips::default);
    static NO_MOVES: LazyLock<MoveFacts> = LazyLock::new(MoveFacts::default);
    static NO_OBSERVATIONS: BTreeMap<RowId, Observation> = BTreeMap::new();
    static NO_IMPORTS: Imports = Imports::new();
    PlanRequest {
        kind: OperationKind::Update,
        desired,
        rows,
        known: &NO_STACKS,
        going: &NO_ROWS,
        released: &NO_ROWS,
        skips: &NO_SKIPS,
        moves: &NO_MOVES,
        observations: &NO_OBSERVATIONS,
        imports: &NO_IMPORTS,
        catalog,
        hints: catalog.hints(),
        key,
        incomplete: false,
        watched: &[],
    }
}

/// Authorises the declarations, and checks the versions of their providers. It must precede the first read of an object.
pub(crate) async fn admit_declarations(
    pipeline: &Pipeline,
    caller: &AuthorisedCaller,
    desired: &Desired,
    rows: &[Row],
) -> Result<(), ControlError> {
    caller.authorise_declared(desired, rows).await?;
    pipeline.versions.check_declared(desired).await
}

/// The phase `plan` of a destroy, which reads no object and asks no provider.
pub(crate) fn plan_deletion(request: &PlanRequest<'_>) -> Result<PlanOutput, Diagnostics> {
    let _stage = Stage::for_desired("plan", request.desired);
    plan(&PlanRequest { kind: OperationKind::Delete, ..*request })
}

/// The deletes in a plan that are certain to fail because their types cannot be used, each with the reason.
pub(crate) fn unusable_types<'p>(catalog: &TypeCatalog, plan: &'p Plan) -> Vec<(&'p Step, String)> {
    let deletes = plan.steps.iter().filter(|step| matches!(step.action, Action::Delete { .. }));
    let reason = |name| match catalog.get(name) {
        Some(rules) => Some(format!("its type `{name}` cannot be used now: {}", rules.unavailable()?)),
        None => Some(format!("its type `{name}` is not registered, or its plugin is not installed")),
    };
    deletes.filter_map(|step| Some((step, reason(&step.type_name)?))).collect()
}

/// The desired state of a forma, for a request that does not apply it.
pub fn lower_forma(forma: &Forma, project: &ProjectId, mode: Mode, catalog: &TypeCatalog) -> Desired {
    desired(forma, &DesireRequest { project, mode, on_failure: OnFailure::Continue, catalog })
}

pub(crate) fn key_of_resource(stack: &StackId, resource: &ResourceDesired) -> ResourceKey {
    (stack.clone(), resource.type_name.clone(), resource.label.clone())
}

/// Each declared resource and target, with its key.
pub(crate) fn keyed_resources(desired: &Desired) -> impl Iterator<Item = (ResourceKey, &ResourceDesired)> {
    desired.stacks.iter().flat_map(|stack| {
        stack.resources.iter().map(|resource| (key_of_resource(&stack.id, resource), resource))
    })
}

/// The resource of a forma that a step of its plan is about.
pub(crate) fn resource_of_step<'f>(forma: &'f Forma, plan: &Plan, step: &Step) -> Option<&'f Resource> {
    let mut named =
        forma.resources.iter().filter(|own| own.label == step.label && own.type_name == step.type_name);
    named.find(|own| stack_id(&plan.project, &own.stack) == step.stack)
}
