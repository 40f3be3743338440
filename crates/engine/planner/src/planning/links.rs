//! The dependencies between the resources of a request, by reference and by name.

use super::edges::Children;
use super::request_index::{Referent, RequestIndex};
use crate::graph::{
    Csr, MAX_SUGGESTIONS, dependency_cycle, kahn, narrow, self_reference, shortest_cycle, unknown_reference,
};
use formwork_core_model::{
    Desired, Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Expr, Path, Ref, RefTarget, references_in,
};

/// The dependencies of each declared resource.
pub(crate) struct Links {
    /// On other declared resources, once each.
    pub(crate) nodes: Csr,
    /// On rows that stay undeclared, once each.
    pub(crate) rows: Csr,
    /// An order in which dependencies come first.
    pub(crate) order: Vec<u32>,
}

/// The path of the first reference in a declared value that `wanted` is true of.
fn path_of_ref(expr: &Expr, wanted: &dyn Fn(&Ref) -> bool) -> Option<Path> {
    let mut path = None;
    expr.for_each_leaf(&mut |at, leaf| {
        if path.is_none() && leaf.references().into_iter().any(wanted) {
            path = Some(at.clone());
        }
    });
    path
}

impl Links {
    /// Builds the graph and reports invalid references. Returns `None` if there is a cycle.
    pub(crate) fn new(index: &RequestIndex<'_>, found: &mut Diagnostics) -> Option<Self> {
        let mut linker = Linker {
            index,
            found,
            nodes: Vec::new(),
            rows: Vec::new(),
            node_stamp: vec![0; index.nodes.len()],
            row_stamp: vec![0; index.request.rows.len()],
        };
        let children = Children::new(index);
        for node in 0..narrow(index.nodes.len()) {
            linker.link_dependencies(node);
            // A runtime dependency on a resource is also a dependency on its children.
            for used in children.used_by(node) {
                linker.link(node, Referent::Node(used));
            }
        }
        let nodes = Csr::new(index.nodes.len(), &linker.nodes);
        let rows = Csr::new(index.nodes.len(), &linker.rows);
        match kahn(&nodes) {
            Ok(order) => Some(Self { nodes, rows, order }),
            Err(stuck) => {
                let cycle = shortest_cycle(&nodes, &stuck);
                let label = |node: u32| &index.node(node).resource.label;
                let path_of = |from, to| dependency_path(index, from, to);
                found.push(dependency_cycle(&cycle, label, path_of, &index.request.desired.source_map));
                None
            }
        }
    }
}

/// The path at which one resource declares its dependency on another.
fn dependency_path(index: &RequestIndex<'_>, from: u32, to: u32) -> Option<Path> {
    let node = index.node(from);
    let refers_to_target = |reference: &Ref| index.find(node.stack, &reference.to) == Referent::Node(to);
    if let Some(path) = path_of_ref(&node.resource.properties, &refers_to_target) {
        return Some(node.resource.properties_path.join(&path));
    }
    let label = &index.node(to).resource.label;
    if node.resource.target.as_ref().is_some_and(|target| target.as_str() == label.as_str()) {
        return Some(node.resource.path.key("target"));
    }
    let mut dependencies = node.resource.dependencies();
    dependencies.find(|(on, _)| index.find(node.stack, on) == Referent::Node(to)).map(|(_, path)| path)
}

/// Collects the edges of the dependency graph, and reports the references that lead nowhere.
struct Linker<'w, 'a> {
    index: &'w RequestIndex<'a>,
    found: &'w mut Diagnostics,
    nodes: Vec<(u32, u32)>,
    rows: Vec<(u32, u32)>,
    /// For each node or row, the last resource that was linked to it, plus one. This deduplicates edges.
    node_stamp: Vec<u32>,
    row_stamp: Vec<u32>,
}

impl Linker<'_, '_> {
    /// Adds the edges of one resource: for its references, its target and its explicit dependencies.
    fn link_dependencies(&mut self, from: u32) {
        let index = self.index;
        let node = index.node(from);
        for reference in references_in(&node.resource.properties) {
            let found = index.find(node.stack, &reference.to);
            if !self.link(from, found) {
                self.report_reference(from, reference, found);
            }
        }
        if let Some(target) = &node.resource.target {
            let found = index.find_target(node.stack, target);
            if !self.link(from, found) {
                self.report(from, target.as_str(), None, &node.resource.path.key("target"), found);
            }
        }
        // A resource that is derived from its row also keeps the row's references, which include its dependencies.
        if node.resource.handling.follows.is_some()
            && let Some(row) = node.row
        {
            for reference in &index.request.rows[row].references {
                if let Some(row) = index.row_index.get(reference).copied() {
                    self.link(from, index.row_nodes[row].map_or(Referent::Row(row), Referent::Node));
                }
            }
            return;
        }
        for (on, path) in node.resource.dependencies() {
            let found = index.find(node.stack, &on);
            if !self.link(from, found) {
                self.report(from, &target_text(&on), missing_in_stack(&on), &path, found);
            }
        }
    }

    /// Adds an edge. Returns `false` if the referent is missing, ambiguous or the resource itself.
    fn link(&mut self, from: u32, found: Referent) -> bool {
        match found {
            Referent::Node(to) if to == from => false,
            Referent::Node(to) => {
                if std::mem::replace(&mut self.node_stamp[to as usize], from + 1) != from + 1 {
                    self.nodes.push((from, to));
                }
                true
            }
            Referent::Row(row) => {
                if std::mem::replace(&mut self.row_stamp[row], from + 1) != from + 1 {
                    self.rows.push((from, narrow(row)));
                }
                true
            }
            Referent::Nothing | Referent::Several => false,
        }
    }

    /// Reports an invalid reference at the property that contains it.
    fn report_reference(&mut self, from: u32, reference: &Ref, found: Referent) {
        let resource = self.index.node(from).resource;
        let below = path_of_ref(&resource.properties, &|other| other == reference).unwrap_or_default();
        let path = resource.properties_path.join(&below);
        self.report(from, &target_text(&reference.to), missing_in_stack(&reference.to), &path, found);
    }

    /// Reports a dependency on the resource itself, on an ambiguous label, or on nothing. `if_missing` is the
    /// detail for the last case.
    fn report(
        &mut self,
        from: u32,
        to: &str,
        if_missing: Option<DiagnosticDetail>,
        path: &Path,
        found: Referent,
    ) {
        let node = self.index.node(from);
        let source = &self.index.request.desired.source_map;
        self.found.push(match found {
            Referent::Node(_) => self_reference(&node.resource.label, path, source),
            Referent::Several => several(to, path).at(source.place(path)),
            Referent::Nothing | Referent::Row(_) => {
                let suggest = self.found.error_count() < MAX_SUGGESTIONS;
                let nodes = self.index.nodes.iter().filter(|other| suggest && other.stack == node.stack);
                let labels = nodes.map(|other| other.resource.label.as_str());
                let error = Diagnostic { detail: if_missing, ..unknown_reference(to, labels, path, source) };
                explain_undeclared(error, to, self.index.request.desired, node.stack)
            }
        });
    }
}

/// Rewords the error for the missing resource `to`, if the request declares its stack and that is not the one at `own`.
pub(crate) fn explain_undeclared(
    mut error: Diagnostic,
    to: &str,
    desired: &Desired,
    own: usize,
) -> Diagnostic {
    let Some(DiagnosticDetail::MissingInStack { stack }) = &error.detail else { return error };
    if desired.stacks.iter().position(|other| *other.key.name == **stack).is_none_or(|at| at == own) {
        return error;
    }
    error.message = format!("Referenced resource '{to}' does not exist in the forma of its stack");
    error.hint.get_or_insert_with(|| {
        "declare it there, or correct this reference. To delete the resource, remove the reference too"
            .to_owned()
    });
    error
}

/// The error for a label that several resources have.
pub(crate) fn several(to: &str, path: &Path) -> Diagnostic {
    let message = format!("'{to}' is the label of more than one resource");
    Diagnostic::error(ErrorCode::AmbiguousName, path.clone(), message).hint("name the type as well")
}

/// Formats a reference's target as the author wrote it.
pub(crate) fn target_text(target: &RefTarget) -> String {
    match target {
        RefTarget::Resource { stack: None, label, .. } => label.to_string(),
        RefTarget::Resource { stack: Some(stack), label, .. } => format!("{}/{label}", stack.name),
        RefTarget::Stack(stack) => format!("stack {}", stack.name),
        RefTarget::Target(target) => format!("target {target}"),
        RefTarget::Policy(policy) => format!("policy {policy}"),
    }
}

/// The detail of the error for a missing resource, if the reference names its stack.
pub(crate) fn missing_in_stack(target: &RefTarget) -> Option<DiagnosticDetail> {
    let RefTarget::Resource { stack: Some(stack), .. } = target else { return None };
    Some(DiagnosticDetail::MissingInStack { stack: stack.name.to_string().into() })
}
