//! Adds the resources and data sources inside roots and module calls to a forma's graph.
//!
//! They come from the installed code, so the graph needs no state, no credentials and no upload to a server.

use crate::error::CommandError;
use formwork_api::{Graph, GraphEdge, GraphNode};
use formwork_client::project::modules;
use formwork_core_model::group::{CallView, data_type_in, type_in};
use formwork_forma::{Forma, Resource};
use formwork_hcl::{Configuration, HclError};
use formwork_model::module_call::is_module;
use formwork_module_install::{Bundle, Store};
use std::collections::{BTreeMap, BTreeSet};

/// The graph with each call's blocks before the call. A call whose module is not installed here stays one node.
pub(super) fn with_objects(mut graph: Graph, forma: &Forma) -> Result<Graph, CommandError> {
    for call in forma.resources.iter().filter(|resource| is_module(&resource.type_name)) {
        let store = Store::new(modules::store()?, modules::CLASS_FILE);
        let Some(bundle) =
            CallView::of(&call.properties).checksum().and_then(|checksum| store.intact(checksum))
        else {
            continue;
        };
        let modules = configurations(&bundle).map_err(|error| {
            CommandError::Unavailable(format!("cannot read the code of `{}`: {error}", call.label))
        })?;
        add(&mut graph, call, &formwork_hcl::dependencies(&modules));
    }
    Ok(graph)
}

/// The configurations of a module and of those that it calls, by the keys of the calls.
fn configurations(bundle: &Bundle) -> Result<BTreeMap<String, Configuration>, HclError> {
    let called = bundle.manifest.calls.iter().map(|call| (call.key.as_str(), call.directory.as_str()));
    let mut all = BTreeMap::new();
    for (key, directory) in called.chain([("", bundle.manifest.directory.as_str())]) {
        let mut texts = BTreeMap::new();
        for (path, file) in &bundle.files.files {
            let (parent, name) = path.rsplit_once('/').unwrap_or(("", path.as_str()));
            if parent == directory && Configuration::is_file(name) {
                texts.insert(name.to_owned(), String::from_utf8_lossy(&file.content).into_owned());
            }
        }
        all.insert(key.to_owned(), Configuration::parse(&texts)?);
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
