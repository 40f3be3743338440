//! The dependency graph: a topological order, or one error for each problem that prevents it.

mod acyclic;
mod csr;
mod cycle;
mod topological;

pub(crate) use acyclic::Acyclic;
pub(crate) use csr::{Csr, Stuck, components, kahn};
pub(crate) use cycle::shortest_cycle;
pub(crate) use topological::topological_order;

use formwork_core_model::{Diagnostic, Diagnostics, EdgeKind, ErrorCode, Label, Path, SourceMap, Suggest};
use rustc_hash::FxHashMap;
use std::fmt::Write as _;

/// A resource in the graph.
#[derive(Clone, Debug)]
pub struct GraphNode<'a> {
    /// Its label, unique in the graph.
    pub label: &'a Label,
    /// The path of its declaration.
    pub path: Path,
    /// Its dependencies.
    pub edges: Vec<GraphEdge<'a>>,
}

/// A dependency of one resource on another, by name.
#[derive(Clone, Debug)]
pub struct GraphEdge<'a> {
    /// The label of the resource that is depended on.
    pub to: &'a Label,
    /// The path of its declaration.
    pub path: Path,
    /// The kind of dependency. All kinds order creates in the same way.
    pub kind: EdgeKind,
}

/// An order in which dependencies come first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Order {
    /// Indices into the nodes that were ordered.
    pub order: Vec<usize>,
}

/// Orders resources by Kahn's algorithm. The queue is first-in-first-out and starts in order of declaration, so
/// independent resources keep the order in which they were written.
///
/// # Errors
/// One `unknown-reference` for each edge to an unknown label, one `self-reference` for each edge from a node
/// to itself, and one `dependency-cycle` that names a shortest cycle. An unknown label never causes a false
/// cycle.
pub fn order(nodes: &[GraphNode<'_>], source: &SourceMap) -> Result<Order, Diagnostics> {
    let index: FxHashMap<&Label, u32> =
        nodes.iter().enumerate().map(|(at, node)| (node.label, narrow(at))).collect();
    let mut found = Diagnostics::default();
    let mut edges = Vec::new();
    for (at, node) in nodes.iter().enumerate() {
        for edge in &node.edges {
            match index.get(edge.to) {
                Some(&to) if to as usize == at => found.push(self_reference(node.label, &edge.path, source)),
                Some(&to) => edges.push((narrow(at), to)),
                None => {
                    let candidates = if found.error_count() < MAX_SUGGESTIONS { nodes } else { &[] };
                    let labels = candidates.iter().map(|node| node.label.as_str());
                    found.push(unknown_reference(edge.to.as_str(), labels, &edge.path, source));
                }
            }
        }
    }
    let dependencies = Csr::new(nodes.len(), &edges);
    match kahn(&dependencies) {
        Ok(order) if !found.has_errors() => {
            Ok(Order { order: order.into_iter().map(|node| node as usize).collect() })
        }
        Ok(_) => Err(found),
        Err(stuck) => {
            let cycle = shortest_cycle(&dependencies, &stuck);
            let label = |node: u32| nodes[node as usize].label;
            let place_of = |from: u32, to: u32| {
                let edges = nodes[from as usize].edges.iter();
                edges.into_iter().find(|edge| edge.to == label(to)).map(|edge| edge.path.clone())
            };
            found.push(dependency_cycle(&cycle, label, place_of, source));
            Err(found)
        }
    }
}

/// Past this many errors no names are suggested: each suggestion looks at every label.
pub(crate) const MAX_SUGGESTIONS: usize = 20;

/// The error for a reference to an unknown resource.
pub(crate) fn unknown_reference<'a>(
    to: &str,
    labels: impl Iterator<Item = &'a str>,
    path: &Path,
    source: &SourceMap,
) -> Diagnostic {
    let is_in = |name: &str| path.segments().contains(&formwork_core_model::Segment::Key(name.into()));
    // A template spells the option `depends_on`. A forma's source map has it as `DependsOn`.
    let message = if is_in("depends_on") {
        format!("depends_on references unknown resource '{to}'")
    } else if is_in("DependsOn") && !is_in("Properties") {
        format!("`dependsOn` names `{to}`, which does not exist")
    } else if is_in("Resources") || is_in("Targets") || is_in("Stacks") || is_in("Outputs") {
        format!("Referenced resource '{to}' does not exist")
    } else {
        format!("Referenced resource '{to}' does not exist in template")
    };
    let error = Diagnostic::error(ErrorCode::UnknownReference, path.clone(), message);
    let error = error.at(source.place(path));
    match Suggest::default().hint(to, labels) {
        Some(hint) => error.hint(hint),
        None => error,
    }
}

/// The error for a resource that refers to itself.
pub(crate) fn self_reference(label: &Label, path: &Path, source: &SourceMap) -> Diagnostic {
    let message = format!("Resource '{label}' refers to itself");
    Diagnostic::error(ErrorCode::SelfReference, path.clone(), message)
        .at(source.place(path))
        .hint("remove the reference: a resource has no id before it exists")
}

/// The most resources and edges of a cycle that its error lists.
const MAX_CYCLE_SHOWN: usize = 12;

/// The error for a dependency cycle, with the source location of each listed edge.
pub(crate) fn dependency_cycle<'a>(
    cycle: &[u32],
    label: impl Fn(u32) -> &'a Label,
    path_of: impl Fn(u32, u32) -> Option<Path>,
    source: &SourceMap,
) -> Diagnostic {
    let edges = cycle.iter().copied().zip(cycle.iter().copied().cycle().skip(1)).take(MAX_CYCLE_SHOWN);
    let mut message = String::from("Circular dependency detected in resources: ");
    for node in cycle.iter().take(MAX_CYCLE_SHOWN) {
        message.push_str(label(*node).as_str());
        message.push_str(" → ");
    }
    if let Some(more) = cycle.len().checked_sub(MAX_CYCLE_SHOWN).filter(|more| *more > 0) {
        let _ = write!(message, "… {more} more → ");
    }
    message.push_str(cycle.first().map_or("", |first| label(*first).as_str()));
    let mut error = Diagnostic::error(ErrorCode::DependencyCycle, Path::of(["resources"]), message);
    for (from, to) in edges {
        let place = path_of(from, to).and_then(|path| source.place(&path));
        if error.place.is_none() {
            error.place.clone_from(&place);
        }
        error = error.related(format!("`{}` depends on `{}`", label(from), label(to)), place);
    }
    error
}

/// Converts an index to the `u32` that graphs store. Graphs of more than 2³² nodes do not fit in memory.
pub(crate) fn narrow(index: usize) -> u32 {
    u32::try_from(index).expect("a graph in memory has fewer than 2^32 nodes and edges")
}
