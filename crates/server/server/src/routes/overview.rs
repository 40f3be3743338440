//! `/overview` and `/stacks/{stack}/graph`: views of the state that call no provider.

use super::formae::PROJECT;
use super::{Admitted, Id, RouteResult, drift, ok, page};
use crate::endpoint::{Endpoint, PAGING};
use crate::failure::ApiFailure;
use crate::parameter::Parameter;
use crate::routing::get;
use formwork_api as wire;
use formwork_control as control;

/// The parameters of the list of stacks. Without any, it has all stacks.
const OF_STACKS: [Parameter; 7] = [
    Parameter::string("stack", "Only those with this name, or the formation with this id."),
    Parameter::string("search", "Only those whose name contains this text, in any case."),
    Parameter::string("environment", "Only those of this environment."),
    Parameter::string("status", "Only those that are `failed`, `running`, `drifted` or `behind`."),
    Parameter::integer("limit", "How many items: 1 to 100. All if neither this nor `offset` is given."),
    PAGING[1],
    Parameter::boolean("names", "List only the names of all, and the types of their resources."),
];

const SEARCH: Parameter =
    Parameter::string("search", "Only resources whose label, type or id contains this text, in any case.");

const STACK: Parameter = Parameter::string(
    "stack",
    "Only resources of the stack or formation with this name, or of the formation with this id.",
);

const TYPE: Parameter = Parameter::string("type", "Only resources of this type.");

const OBJECTS: Parameter = Parameter::boolean(
    "objects",
    "Also list the objects of Terraform roots and module calls, in the stacks that the caller may plan.",
);
const DRIFTED: Parameter = Parameter::boolean(
    "drifted",
    "Only resources that had drifted at their last sync. Covers the stacks that the caller may plan.",
);

const AROUND: Parameter = Parameter::string(
    "around",
    "Only this resource and its neighbours: `LABEL`, `STACK/LABEL` or `STACK/TYPE/LABEL`.",
);

const ALL: Parameter = Parameter::boolean(
    "all",
    "Whether each resource has a node. Otherwise there are at most 200 nodes, and a larger stack has one for each type.",
);

pub(crate) fn endpoints() -> Vec<Endpoint> {
    let view = |path: &str, id: &str, summary: &str, handler| {
        Endpoint::new(path, id, summary, handler)
            .permission("stacks:ListStacks")
            .query([PROJECT])
            .refuses(&[400, 401, 403])
    };
    vec![
        view("/overview", "getOverview", "Summarise the stacks and formations of a project", get(stacks))
            .query(OF_STACKS)
            .returns::<wire::Overview>(200),
        view("/overview/resources", "searchResources", "Search the resources in the state", get(resources))
            .query([SEARCH, STACK, TYPE, DRIFTED, OBJECTS])
            .returns_page::<wire::ResourceOverview>(),
        view("/stacks/{stack}/graph", "getStackGraph", "Show the references in a stack's state", get(graph))
            .query([AROUND, ALL])
            .returns::<wire::StateGraph>(200)
            .refuses(&[404]),
    ]
}

/// Summarises the stacks and formations of a project.
async fn stacks(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let text = |parameter| query.text(parameter).map(str::to_owned);
    let filter = control::StackFilter {
        project_id: query.project(),
        stack: text("stack"),
        search: text("search"),
        environment: text("environment"),
        status: query.text("status").map(status).transpose()?,
    };
    let mut overview = wire::Overview::default();
    if query.flag("names", false)? {
        let control::StackNames { stacks, types } =
            app.control.overview.names(&principal, filter.project_id.as_ref()).await?;
        overview.names = stacks.into_iter().map(name).collect();
        overview.types = types.iter().map(ToString::to_string).collect();
        return ok(&overview);
    }
    let is_paged = query.text("limit").or(query.text("offset")).is_some();
    let slice = query.slice()?;
    let limit = if is_paged { slice.limit } else { usize::MAX };
    let found = app.control.overview.stack_page(&principal, &filter, limit, slice.offset).await?;
    overview.limit = is_paged.then_some(limit as u64);
    overview.total = is_paged.then_some(found.total as u64);
    overview.stacks = found.items;
    ok(&overview)
}

fn status(text: &str) -> Result<control::StackStatus, ApiFailure> {
    let all = control::StackStatus::NAMED;
    all.iter().find(|(name, _)| *name == text).map(|(_, status)| *status).ok_or_else(|| {
        let names = all.map(|(name, _)| format!("`{name}`")).join(", ");
        ApiFailure::validation(format!("`status` must be one of {names}"))
    })
}

fn name(stack: control::VisibleStack) -> wire::StackName {
    wire::StackName {
        formation_id: stack.is_formation.then(|| stack.id.to_string()),
        name: stack.name,
        may_plan: stack.may_plan,
    }
}

/// Searches the resources in the state, each with the drift that the last sync found.
async fn resources(Admitted { app, principal, query }: Admitted) -> RouteResult {
    let slice = query.slice()?;
    let filter = control::ResourceFilter {
        project_id: query.project(),
        search: query.text(SEARCH.name).map(str::to_owned),
        stack: query.text(STACK.name).map(str::to_owned),
        type_name: query.text(TYPE.name).map(str::to_owned),
        drifted: query.flag(DRIFTED.name, false)?,
        objects: query.flag(OBJECTS.name, false)?,
    };
    let found = app.control.overview.resources(&principal, &filter, slice.limit, slice.offset).await?;
    page(found.items, found.total, slice, |(entry, found)| wire::ResourceOverview {
        entry,
        drift: found.map(drift::resource),
    })
}

/// Returns the graph of references in a stack's state.
async fn graph(Admitted { app, principal, query }: Admitted, Id(stack): Id) -> RouteResult {
    let project = query.project();
    let asked = control::GraphQuery {
        project_id: project.as_ref(),
        stack: &stack,
        around: query.text(AROUND.name),
        all: query.flag(ALL.name, false)?,
    };
    let graph = app.control.overview.graph(&principal, asked).await?;
    // A node without a label stands for all resources of its type.
    let id = |node: &control::StateNode| match &node.label {
        Some(label) => format!("{}/{}/{label}", node.stack, node.type_name),
        None => format!("{}/{}", node.stack, node.type_name),
    };
    let node = |node: &control::StateNode| wire::StateGraphNode {
        node: wire::GraphNode {
            id: Some(id(node)),
            stack: Some(node.stack.clone()),
            logical_id: node.label.as_ref().unwrap_or(&node.type_name).clone(),
            resource_type: node.type_name.clone(),
        },
        count: node.label.is_none().then_some(node.count as u64),
        drift: node.drift.as_ref().map(|found| match found {
            control::DriftFound::Changed(_) => wire::DriftStatus::Changed,
            control::DriftFound::Gone => wire::DriftStatus::Gone,
            control::DriftFound::Unreadable(_) => wire::DriftStatus::Unreadable,
        }),
        failed: node.failed,
    };
    let edge = |&(from, to): &(usize, usize)| wire::GraphEdge {
        from: id(&graph.nodes[from]),
        to: id(&graph.nodes[to]),
        kind: None,
    };
    let view = wire::StateGraph {
        nodes: graph.nodes.iter().map(node).collect(),
        edges: graph.edges.iter().map(edge).collect(),
        omitted: graph.omitted as u64,
    };
    ok(&view)
}
