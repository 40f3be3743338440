//! Adds the resources and data sources inside roots and module calls to a forma's graph.
//!
//! They come from the installed code, so the graph needs no state, no credentials and no upload to a server.

use crate::error::CommandError;
use crate::ui::notice;
use formwork_api::{Graph, GraphEdge, GraphNode};
use formwork_client::project::modules;
use formwork_core_model::group::{CallView, data_type_in, type_in};
use formwork_forma::{Forma, Resource};
use formwork_hcl::{Configuration, Dialect, HclError};
use formwork_model::module_call::is_module;
use formwork_module_install::{Bundle, Store};
use std::collections::{BTreeMap, BTreeSet};

/// The graph with each call's blocks before the call. A call whose module is not installed here stays one node.
pub(super) fn with_objects(mut graph: Graph, forma: &Forma) -> Result<Graph, CommandError> {
    for call in forma.resources.iter().filter(|resource| is_module(&resource.type_name)) {
        let store = Store::new(modules::store()?, modules::CLASS_FILE);
        let Some(bundle) =
            CallView::new(&call.properties).checksum().and_then(|checksum| store.intact(checksum))
        else {
            continue;
        };
        add(&mut graph, call, &blocks_of(call.label.as_str(), &bundle));
    }
    Ok(graph)
}

/// The blocks of a call's module with their dependencies; none, with a warning, if its code cannot be parsed.
fn blocks_of(label: &str, bundle: &Bundle) -> Vec<(String, BTreeSet<String>)> {
    match configurations(bundle) {
        Ok(modules) => formwork_hcl::dependencies(&modules),
        Err(error) => {
            notice::warn(&format!(
                "`{label}` is drawn without its objects, since its code cannot be read: {error}"
            ));
            Vec::new()
        }
    }
}

/// The configurations of a module and of those that it calls, by the keys of the calls.
fn configurations(bundle: &Bundle) -> Result<BTreeMap<String, Configuration>, HclError> {
    let called = bundle.manifest.calls.iter().map(|call| (call.key.as_str(), call.directory.as_str()));
    let mut all = BTreeMap::new();
    for (key, directory) in called.chain([("", bundle.manifest.directory.as_str())]) {
        let configuration = bundle.files.configuration(directory, Dialect::OpenTofu)?;
        all.insert(key.to_owned(), configuration.unwrap_or_default());
    }
    Ok(all)
}

/// Adds the blocks of one call. The call gets an edge to each that no other depends on, and so reaches them all.
fn add(graph: &mut Graph, call: &Resource, blocks: &[(String, BTreeSet<String>)]) {
    let is_call = |node: &GraphNode| {
        node.stack.as_deref() == Some(&*call.stack)
            && node.resource_type == call.type_name.as_str()
            && node.logical_id == call.label.as_str()
    };
    let Some(at) = graph.nodes.iter().position(is_call) else { return };
    let call_id = graph.nodes[at].id.clone().unwrap_or_else(|| call.label.to_string());
    let id = |address: &str| format!("{call_id}/{address}");
    let edge =
        |from: String, to: &str, kind: &str| GraphEdge { from, to: id(to), kind: Some(kind.to_owned()) };
    let used: BTreeSet<&String> = blocks.iter().flat_map(|(_, dependencies)| dependencies).collect();
    let mut nodes = Vec::new();
    for (address, dependencies) in blocks {
        nodes.push(GraphNode {
            id: Some(id(address)),
            stack: Some(call.stack.to_string()),
            logical_id: format!("{}/{address}", call.label),
            resource_type: data_type_in(address).unwrap_or_else(|| type_in(address).to_owned()),
        });
        graph.edges.extend(dependencies.iter().map(|to| edge(id(address), to, "dependency")));
        if !used.contains(address) {
            graph.edges.push(edge(call_id.clone(), address, "contains"));
        }
    }
    graph.nodes.splice(at..at, nodes);
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_hcl::File;

    #[test]
    fn a_module_that_cannot_be_parsed_has_no_blocks() {
        let count = |code: &str| {
            let mut bundle = Bundle::default();
            bundle.manifest.directory.push_str("main");
            bundle
                .files
                .files
                .insert("main/main.tf".to_owned(), File { content: code.into(), is_program: false });
            blocks_of("web", &bundle).len()
        };
        assert_eq!(count(r#"resource "a_b" "c" {}"#), 1);
        assert_eq!(count(r#"resource "a_b" "c" {"#), 0);
    }
}
