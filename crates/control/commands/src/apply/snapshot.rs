//! Builds the snapshot from which a plan is written in Terraform's format.
//!
//! The plugins and the engine have masked the secrets that they know in the reports. This adds the masks that the shown plan
//! has beyond those: secrets that were pasted into live values, and checksums of secrets.

use super::ApplyForma;
use formwork_core_model::group::{destroyed_objects, inner_addresses, is_root};
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Expr, ExprLeaf, Json, Mode, ObjectAction, Observation, Path, Plan,
    Planned, PlannedLeaf, Ref, RefTarget, ResourceKind, Row, RowId, RowRef, Secret, Step, Stored, Tree, mask,
    report,
};
use formwork_deploy::pipeline::Pipeline;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::secrets::attributes::{mask_checksums, with_omitted_secrets};
use formwork_forma_model::Forma;
use formwork_forma_model::plan_export::{
    ExistingObject, Expression, Operands, PlanSnapshot, PlannedAction, PlannedResource,
};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use indexmap::IndexMap;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The snapshot of a plan; `None` unless its request asks for reports.
pub(crate) async fn plan_snapshot(
    pipeline: &Pipeline,
    catalog: &TypeCatalog,
    request: &ApplyForma,
    prepared: &PreparedPlan,
) -> Result<Option<Arc<PlanSnapshot>>, ControlError> {
    if !request.options.wants_reports {
        return Ok(None);
    }
    let mut snapshot = SnapshotBuilder::new(prepared, catalog).build(&request.forma);
    let selection = &request.forma.selection;
    snapshot.is_partial =
        request.mode == Mode::Patch || !selection.only.is_empty() || request.forma.leaves_out();
    for stack in &prepared.plan.stacks {
        let rows: Vec<Row> = prepared.rows.iter().filter(|row| row.stack == stack.id).cloned().collect();
        snapshot.provider_versions.extend(pipeline.versions.used_by(&stack.id, &rows).await?);
    }
    Ok(Some(Arc::new(snapshot)))
}

struct SnapshotBuilder<'a> {
    prepared: &'a PreparedPlan,
    catalog: &'a TypeCatalog,
    rows: HashMap<&'a RowId, &'a Row>,
    /// The steps of each resource, in the order of the snapshot.
    steps: IndexMap<&'a RowRef, Vec<&'a Step>>,
}

impl<'a> SnapshotBuilder<'a> {
    fn new(prepared: &'a PreparedPlan, catalog: &'a TypeCatalog) -> Self {
        let plan = &prepared.plan;
        let mut steps: IndexMap<&RowRef, Vec<&Step>> = IndexMap::new();
        for step in &plan.steps {
            let is_listed = match plan.kind_of(&step.type_name) {
                ResourceKind::Target | ResourceKind::Generator => false,
                ResourceKind::DataSource => step.action != Action::Forget,
                // An object of another stack is read only for the references to it.
                _ => step.action != Action::Read,
            };
            if is_listed {
                steps.entry(&step.row).or_default().push(step);
            }
        }
        Self { prepared, catalog, rows: prepared.rows.iter().map(|row| (&row.id, row)).collect(), steps }
    }

    fn build(&self, forma: &Forma) -> PlanSnapshot {
        let mut resources: Vec<PlannedResource> =
            self.steps.values().map(|steps| self.resource(steps)).collect();
        for (row, found) in &self.prepared.reports {
            if let Some((position, _, steps)) = self.steps.get_full(row) {
                let mut found = found.0.expose().clone();
                report::for_each_value(&mut found, &mut |value| self.conceal(steps[0], value));
                resources[position].reports.push(Secret::new(found));
            }
        }
        let positions = Positions::from_resources(&resources);
        for declared in &forma.resources {
            let found =
                positions.find(&declared.stack, declared.label.as_str(), Some(declared.type_name.as_str()));
            if let Some(position) = found {
                resources[position].declaration =
                    Some(positions.expression(&declared.stack, &declared.properties));
            }
        }
        let targets = forma
            .targets
            .iter()
            .map(|target| (target.label.to_string(), positions.expression("", &target.config)));
        PlanSnapshot { targets: targets.collect(), resources, ..PlanSnapshot::default() }
    }

    /// A resource without its reports and its declaration. It has at least one step.
    fn resource(&self, steps: &[&Step]) -> PlannedResource {
        let plan = &self.prepared.plan;
        let is_cleanup = |step: &&Step| matches!(step.action, Action::Cleanup { .. });
        let main = steps.iter().copied().rfind(|step| !is_cleanup(step)).unwrap_or(steps[0]);
        let row = main.row.existing().and_then(|id| self.rows.get(id).copied());
        let stack = plan.stack(&main.stack);
        let actions = actions(plan, steps);
        let sent = steps.iter().rev().find_map(|step| step.after.as_ref());
        let references = steps.iter().flat_map(|step| &step.references);
        let current = row.and_then(|row| row.current.as_ref());
        let mut resource = PlannedResource {
            stack: stack.map_or_default(|stack| stack.key.name.to_string()),
            label: main.label.to_string(),
            type_name: main.type_name.to_string(),
            is_root: match sent {
                Some(sent) => is_root(&main.type_name, sent),
                None => current.is_some_and(|object| is_root(&main.type_name, &object.sent)),
            },
            target: main.target.name.to_string(),
            sent: sent.map_or_default(with_placeholders),
            references: references.filter_map(|row| self.steps.get_index_of(row)).collect(),
            ..PlannedResource::default()
        };
        let mut response = row.and_then(|row| self.last_response(row));
        for step in steps {
            match &step.action {
                Action::Rename { from } => resource.former_label = Some(from.to_string()),
                Action::Adopt { .. } => {
                    resource.is_imported = true;
                    response = step.before.as_ref();
                }
                Action::Cleanup { native_id } if plan.is_left_over(step) => {
                    let mut deposed = row.into_iter().flat_map(|row| &row.deposed);
                    let object = deposed.find(|object| Some(&object.native_id) == native_id.as_ref());
                    let stored = object.map(|object| self.shown(step, &object.echo, Some(&object.sent)));
                    let removal = Some(removal(step.deletion_policy));
                    resource.deposed.push(ExistingObject { stored: stored.unwrap_or_default(), removal });
                }
                _ => {}
            }
        }
        if let Some(response) = response {
            if plan.is_group(&main.type_name) {
                resource.members = self.members(response, &actions);
            } else {
                resource.stored = self.shown(main, response, current.map(|object| &object.sent));
            }
        }
        PlannedResource { actions, ..resource }
    }

    /// The latest response for a row's object: from this plan's read, or else from the state.
    fn last_response(&self, row: &'a Row) -> Option<&'a Stored> {
        match self.prepared.observed.get(&row.id) {
            Some(Observation::Present { properties, .. }) => Some(properties),
            Some(Observation::Gone { .. }) => None,
            _ => row.current.as_ref().map(|object| &object.echo),
        }
    }

    /// A response with its secrets masked. Those that it leaves out are taken from the properties that were `sent`.
    fn shown(&self, step: &Step, response: &Stored, sent: Option<&Stored>) -> Json {
        let mut shown = response.masked();
        if let (Json::Object(members), Some(Json::Object(sent))) = (&mut shown, sent.map(Stored::masked)) {
            members.extend(sent.into_iter().filter(|(_, value)| *value == mask()));
        }
        self.conceal(step, &mut shown);
        shown
    }

    /// The existing objects of a group. They share its fate if the plan removes or replaces it.
    fn members(&self, response: &Stored, actions: &[PlannedAction]) -> BTreeMap<String, ExistingObject> {
        let on_destroy: HashMap<&str, ObjectAction> = destroyed_objects(response).into_iter().collect();
        let member = |address: &str| {
            let removal = if actions.contains(&PlannedAction::Forget) {
                Some(PlannedAction::Forget)
            } else if actions.contains(&PlannedAction::Delete) {
                let stays = on_destroy.get(address) == Some(&ObjectAction::Forget);
                Some(if stays { PlannedAction::Forget } else { PlannedAction::Delete })
            } else {
                None
            };
            let mut stored =
                with_omitted_secrets(response, address, self.catalog.hints()).unwrap_or_default();
            self.prepared.stack_secrets.index.mask(&mut stored);
            (address.to_owned(), ExistingObject { stored, removal })
        };
        inner_addresses(response).into_iter().map(member).collect()
    }

    fn conceal(&self, step: &Step, object: &mut Json) {
        let hints = self.catalog.hints();
        self.prepared.stack_secrets.index.mask(object);
        mask_checksums(object, hints.contents(&step.type_name), hints);
    }
}

/// The actions of one resource's steps on its current object.
fn actions(plan: &Plan, steps: &[&Step]) -> Vec<PlannedAction> {
    let is_cleanup = |step: &&Step| matches!(step.action, Action::Cleanup { .. });
    let (cleanups, others): (Vec<&Step>, Vec<&Step>) = steps.iter().copied().partition(is_cleanup);
    let has = |wanted: ObjectAction| others.iter().any(|step| plan.own_action(step) == Some(wanted));
    if has(ObjectAction::Replace) {
        let deletes_first = |step: &&Step| {
            step.action == Action::Delete { replacing: true } && !matches!(step.when, Condition::Collided(_))
        };
        let cleanup = cleanups.iter().find(|step| !plan.is_left_over(step));
        return match cleanup.filter(|_| !others.iter().any(deletes_first)) {
            Some(cleanup) => vec![PlannedAction::Create, removal(cleanup.deletion_policy)],
            None => vec![PlannedAction::Delete, PlannedAction::Create],
        };
    }
    if others.iter().any(|step| step.action == Action::Read) {
        return vec![PlannedAction::Read];
    }
    let single = [
        (ObjectAction::Create, PlannedAction::Create),
        (ObjectAction::Delete, PlannedAction::Delete),
        (ObjectAction::Forget, PlannedAction::Forget),
        (ObjectAction::Update, PlannedAction::Update),
    ];
    single.into_iter().filter(|(own, _)| has(*own)).map(|(_, action)| action).take(1).collect()
}

/// The action of a cleanup.
fn removal(policy: DeletionPolicy) -> PlannedAction {
    if policy == DeletionPolicy::Retain { PlannedAction::Forget } else { PlannedAction::Delete }
}

fn with_placeholders(planned: &Planned) -> Json {
    planned.to_json(&|leaf| match leaf {
        PlannedLeaf::Unknown { secret, .. } => report::unknown(*secret),
        PlannedLeaf::Secret(_) | PlannedLeaf::Kept(_) => mask(),
    })
}

/// The positions and types of a snapshot's resources, by stack and label.
struct Positions(HashMap<(String, String), Vec<(usize, String)>>);

impl Positions {
    fn from_resources(resources: &[PlannedResource]) -> Self {
        let mut all: HashMap<_, Vec<_>> = HashMap::new();
        for (position, resource) in resources.iter().enumerate() {
            let key = (resource.stack.clone(), resource.label.clone());
            all.entry(key).or_default().push((position, resource.type_name.clone()));
        }
        Self(all)
    }

    fn find(&self, stack: &str, label: &str, type_name: Option<&str>) -> Option<usize> {
        let all = self.0.get(&(stack.to_owned(), label.to_owned()))?;
        all.iter()
            .find(|(_, own)| type_name.is_none_or(|wanted| wanted == own))
            .map(|(position, _)| *position)
    }

    /// A declaration in a stack, with its references resolved.
    fn expression(&self, stack: &str, declared: &Expr) -> Expression {
        declared.map_leaves(|_, leaf| {
            if let ExprLeaf::Once(inner) = leaf {
                return self.expression(stack, inner);
            }
            let operands =
                leaf.references().into_iter().filter_map(|reference| self.operand(stack, reference));
            Tree::Leaf(Operands(operands.collect()))
        })
    }

    fn operand(&self, own_stack: &str, reference: &Ref) -> Option<(usize, Path)> {
        let RefTarget::Resource { stack, type_name, label } = &reference.to else { return None };
        let stack = stack.as_ref().map_or(own_stack, |key| &*key.name);
        let type_name = type_name.as_ref().map(ToString::to_string);
        let path = reference.path.property().unwrap_or_default();
        Some((self.find(stack, label.as_str(), type_name.as_deref())?, path))
    }
}
