//! The dependency graph of a forma.
//!
//! The graph is read from a plan that creates everything.

use formwork_access::authorise;
use formwork_access::projects::check_project_exists;
use formwork_api::{Graph, GraphEdge, GraphNode};
use formwork_commands::planning::{FormaPlanInput, FormaPlanner, lower_forma, referred};
use formwork_core_model::{
    Action, Desired, EdgeKind, Mode, Plan, ProjectId, RefTarget, Row, RowRef, Step, StepId, is_target_stack,
    target_stack,
};
use formwork_deploy::authorise::Purpose;
use formwork_forma_model::{Forma, stack_id};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The kind of a dependency between two resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum FormaEdgeKind {
    /// The dependent refers to the other resource.
    Dependency,
    /// The dependent is reached through the other resource.
    AttachesTo,
    /// The dependent uses the other resource, or its parent, at run time.
    RuntimeDependency,
    /// The dependent is deployed to this target.
    Target,
}

impl FormaEdgeKind {
    /// Its name on the wire.
    fn as_str(self) -> &'static str {
        match self {
            Self::Dependency => "dependency",
            Self::AttachesTo => "attachesTo",
            Self::RuntimeDependency => "runtimeDependency",
            Self::Target => "target",
        }
    }
}

impl From<EdgeKind> for FormaEdgeKind {
    fn from(kind: EdgeKind) -> Self {
        match kind {
            EdgeKind::Dependency => Self::Dependency,
            EdgeKind::AttachesTo => Self::AttachesTo,
            EdgeKind::RuntimeDependency => Self::RuntimeDependency,
        }
    }
}

/// Builds the dependency graph of a forma.
pub struct FormaGraphs {
    services: Arc<Services>,
    planner: Arc<FormaPlanner>,
}

impl FormaGraphs {
    pub(crate) fn new(services: &Arc<Services>, planner: &Arc<FormaPlanner>) -> Self {
        Self { services: services.clone(), planner: planner.clone() }
    }

    /// Builds the dependency graph of a forma, in the order of a first apply. Anything that the forma refers to but does
    /// not declare must exist.
    ///
    /// # Errors
    /// `FORBIDDEN`, `VALIDATION_FAILED`.
    pub fn graph<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        forma: &'a Forma,
    ) -> BoxFuture<'a, Result<Graph, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            let caller = self.planner.authorise(principal, &project, Purpose::Plan, forma).await?;
            check_project_exists(&self.services, &project).await?;
            let mut desired = lower_forma(forma, &project, Mode::Reconcile, &self.services.catalog);
            caller
                .authorise_declared(&desired, &self.services.reader.rows(&target_stack(&project)).await?)
                .await?;
            // No object is read, so an imported resource is drawn like a new one.
            for resource in desired.stacks.iter_mut().flat_map(|stack| &mut stack.resources) {
                resource.import = None;
            }
            let rows = self.referenced_rows(&desired).await?;
            let known = referred(&desired);
            let input = FormaPlanInput { rows, known, ..FormaPlanInput::new(desired) };
            let error = match self.planner.forma_plan(&input) {
                Ok(planning) => return Ok(graph(&planning.plan)),
                Err(error) => error,
            };
            Err(self.planner.with_stack_hints(&caller, &input, error).await)
        })
    }

    /// The rows of the stacks and targets that the forma may refer to but does not declare.
    async fn referenced_rows(&self, desired: &Desired) -> Result<Vec<Row>, ControlError> {
        let targets = target_stack(&desired.project);
        let mut rows = Vec::new();
        for id in referred(desired).values().filter(|id| **id != targets) {
            rows.extend(self.services.reader.rows(id).await?);
        }
        let declared = desired.stacks.iter().filter(|stack| stack.id == targets);
        let declared: BTreeSet<_> =
            declared.flat_map(|stack| &stack.resources).map(|target| &target.label).collect();
        let known = self.services.reader.rows(&targets).await?;
        rows.extend(known.into_iter().filter(|row| !declared.contains(&row.label)));
        Ok(rows)
    }
}

/// The graph of a plan that creates everything.
fn graph(plan: &Plan) -> Graph {
    let creates: Vec<&Step> = plan.steps.iter().filter(|step| step.action == Action::Create).collect();
    let index_of_step: BTreeMap<StepId, usize> =
        creates.iter().enumerate().map(|(at, step)| (step.id, at)).collect();
    let index_of_row: BTreeMap<&RowRef, usize> =
        creates.iter().enumerate().map(|(at, step)| (&step.row, at)).collect();
    let index_of_name: BTreeMap<_, usize> =
        creates.iter().enumerate().map(|(at, step)| (step.key(), at)).collect();
    let mut edges: BTreeMap<(usize, usize), FormaEdgeKind> = BTreeMap::new();
    for (from, step) in creates.iter().enumerate() {
        for (to, kind) in references(plan, step, &index_of_row) {
            // Of several references between two nodes, the one of the highest kind is shown.
            let known = edges.entry((from, to)).or_insert(kind);
            *known = kind.max(*known);
        }
        for on in &step.metadata.lifecycle().depends_on {
            if let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = on
                && let Some(to) = index_of_name.get(&(
                    stack_id(&plan.project, &stack.name),
                    type_name.clone(),
                    label.clone(),
                ))
            {
                edges.entry((from, *to)).or_insert(FormaEdgeKind::Dependency);
            }
        }
        for to in step.after_steps.iter().filter_map(|id| index_of_step.get(id)) {
            // An ordering without a reference: the step's target, or a child of a runtime dependency.
            let is_target = creates[*to].is_target();
            // The order of a target's tiers is not a dependency, and would connect almost all of its resources.
            let pinned = plan.types.get(&step.type_name);
            if !is_target
                && !pinned.is_some_and(|pinned| pinned.schema.has_edges(EdgeKind::RuntimeDependency))
            {
                continue;
            }
            let kind = if is_target { FormaEdgeKind::Target } else { FormaEdgeKind::RuntimeDependency };
            edges.entry((from, *to)).or_insert(kind);
        }
    }
    let nodes: Vec<GraphNode> = creates.iter().map(|step| node(plan, step)).collect();
    let id = |at: usize| nodes[at].id.clone().unwrap_or_default();
    let edges = edges
        .into_iter()
        .map(|((from, to), kind)| GraphEdge {
            from: id(from),
            to: id(to),
            kind: Some(kind.as_str().to_owned()),
        })
        .collect();
    Graph { nodes, edges }
}

/// The node of a target or a resource, which is told apart by its stack and type, too.
fn node(plan: &Plan, step: &Step) -> GraphNode {
    let stack = plan.stack(&step.stack).filter(|stack| !is_target_stack(&stack.id));
    let stack = stack.map_or_default(|stack| stack.key.name.to_string());
    GraphNode {
        id: Some(format!("{stack}/{}/{}", step.type_name, step.label)),
        stack: Some(stack).filter(|stack| !stack.is_empty()),
        logical_id: step.label.to_string(),
        resource_type: step.type_name.to_string(),
    }
}

/// The created resources that a step refers to, each with the edge kind of the referring property.
fn references(
    plan: &Plan,
    step: &Step,
    index_of_row: &BTreeMap<&RowRef, usize>,
) -> Vec<(usize, FormaEdgeKind)> {
    let mut found = Vec::new();
    let Some(inputs) = &step.inputs else { return found };
    let schema = plan.types.get(&step.type_name).map(|pinned| &pinned.schema);
    inputs.for_each_leaf(&mut |path, leaf| {
        let kind = schema.map_or(EdgeKind::Dependency, |schema| schema.edge_kind(path));
        for reference in leaf.references() {
            found.extend(index_of_row.get(&reference.row).map(|to| (*to, kind.into())));
        }
    });
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{
        BoundRef, InputLeaf, InputPart, Kind, OperationKind, PLAN_FORMAT, PinnedType, PropertySchema, Ref,
        RefPath, Schema, Tree, TypeCapabilities, Visibility,
    };
    use serde_json::json;
    use std::sync::Arc;

    fn step(id: u32, type_name: &str, label: &str, after: &[u32]) -> Step {
        let step = json!({
            "id": id, "row": { "new": id }, "stack": "stk_a", "label": label, "type_name": type_name,
            "action": { "do": "create" }, "target": { "name": "", "revision": 0 }, "cause": [],
            "after_steps": after,
        });
        serde_json::from_value(step).expect("a step")
    }

    fn to(row: u32) -> BoundRef {
        let to = RefTarget::Resource { stack: None, type_name: None, label: "x".into() };
        let path = RefPath::NativeId;
        let visibility = Visibility::default();
        BoundRef { row: RowRef::New(row), reference: Ref { to, path, json: None, visibility }.into() }
    }

    /// The type `App`, with one property for each edge kind.
    fn app() -> PinnedType {
        let property = |name: &'static str, kind| {
            let mut property = PropertySchema::new(Kind::String, "");
            property.hint.edge_kind = kind;
            (Arc::from(name), property)
        };
        let properties = [
            property("through", EdgeKind::AttachesTo),
            property("runs", EdgeKind::RuntimeDependency),
            property("text", EdgeKind::Dependency),
        ];
        let schema =
            Schema { type_name: "App".into(), doc: "".into(), properties: properties.into_iter().collect() };
        PinnedType::new(Arc::new(schema), TypeCapabilities::of_plugin())
    }

    /// The strongest kind of edge is shown, and so are dependencies without a reference.
    #[test]
    fn edges_say_how_one_waits_for_another() {
        let mut steps = vec![
            step(0, formwork_core_model::TARGET_TYPE, "here", &[]),
            step(1, "Host", "host", &[0]),
            step(2, "Net", "net", &[0]),
            step(3, "Part", "part", &[2]),
            step(4, "App", "app", &[0, 1, 2, 3]),
        ];
        let text = InputLeaf::Template(vec![InputPart::Text("at ".into()), InputPart::Ref(to(1))]);
        let leaf = |leaf| Tree::Leaf(leaf);
        let members = [
            ("text", leaf(text)),
            ("through", leaf(InputLeaf::Ref(to(1)))),
            ("runs", leaf(InputLeaf::Ref(to(2)))),
        ];
        let members = members.into_iter().map(|(name, value)| (Arc::from(name), value));
        steps[4].inputs = Some(Tree::object(members.collect()));
        let plan = Plan {
            format: PLAN_FORMAT,
            kind: OperationKind::Update,
            project: "proj".into(),
            stacks: Vec::new(),
            steps,
            bases: Vec::new(),
            types: BTreeMap::from([("App".into(), app())]),
            restore: None,
            order: None,
            files: Vec::new(),
        };
        let graph = graph(&plan);
        let labels: Vec<&str> = graph.nodes.iter().map(|node| node.logical_id.as_str()).collect();
        assert_eq!(labels, ["here", "host", "net", "part", "app"]);
        let label =
            |id: &str| labels[graph.nodes.iter().position(|node| node.id.as_deref() == Some(id)).unwrap()];
        let edges = graph
            .edges
            .iter()
            .map(|edge| (label(&edge.from), label(&edge.to), edge.kind.as_deref().unwrap()));
        let edges: Vec<_> = edges.filter(|(from, ..)| *from == "app").collect();
        assert_eq!(
            edges,
            [
                ("app", "here", "target"),
                ("app", "host", "attachesTo"),
                ("app", "net", "runtimeDependency"),
                ("app", "part", "runtimeDependency"),
            ]
        );
    }
}
