//! Dependency graphs: Mermaid, Graphviz, JSON.

use crate::args::GraphFormat;
use formwork_api::{Graph, GraphEdge, GraphNode};
use formwork_diagnostics::clean;
use std::fmt::Write as _;

/// The graph as text.
pub(crate) fn render(graph: &Graph, format: GraphFormat) -> String {
    match format {
        GraphFormat::Mermaid => mermaid(graph),
        GraphFormat::Dot => dot(graph),
        GraphFormat::Json => format!("{}\n", super::json::pretty(&serde_json::json!(graph))),
    }
}

/// The name by which edges refer to a node.
fn name(node: &GraphNode) -> &str {
    node.id.as_deref().unwrap_or(&node.logical_id)
}

/// The index of the node that an edge refers to as `called`.
fn number(graph: &Graph, called: &str) -> usize {
    graph.nodes.iter().position(|node| name(node) == called).unwrap_or_default()
}

/// The kind of an edge, unless it is a plain dependency.
fn kind(edge: &GraphEdge) -> Option<&str> {
    edge.kind.as_deref().filter(|kind| *kind != "dependency")
}

fn mermaid(graph: &Graph) -> String {
    let mut text = String::from("flowchart LR\n");
    for (index, node) in graph.nodes.iter().enumerate() {
        let label = escaped(&node.logical_id);
        let kind = escaped(&node.resource_type);
        let _ = writeln!(text, "  n{index}[\"{label}<br/><small>{kind}</small>\"]");
    }
    for edge in &graph.edges {
        let from = number(graph, &edge.from);
        let to = number(graph, &edge.to);
        let arrow = kind(edge).map_or_else(|| "-->".to_owned(), |kind| format!("-->|{}|", escaped(kind)));
        let _ = writeln!(text, "  n{from} {arrow} n{to}");
    }
    text
}

/// Replaces the characters that would end a label or begin markup with Mermaid's entities.
fn escaped(label: &str) -> String {
    clean(label).replace('#', "#35;").replace('"', "#quot;").replace('<', "#lt;").replace('>', "#gt;")
}

fn dot(graph: &Graph) -> String {
    let escaped = |text: &str| clean(text).replace('\\', "\\\\").replace('"', "\\\"");
    let quoted = |text: &str| format!("\"{}\"", escaped(text));
    let mut text = String::from("digraph formation {\n  rankdir=LR;\n  node [shape=box];\n");
    for node in &graph.nodes {
        let label = format!("{}\\n{}", escaped(&node.logical_id), escaped(&node.resource_type));
        let _ = writeln!(text, "  {} [label=\"{label}\"];", quoted(name(node)));
    }
    for edge in &graph.edges {
        let label = kind(edge).map_or_default(|kind| format!(" [label={}]", quoted(kind)));
        let _ = writeln!(text, "  {} -> {}{label};", quoted(&edge.from), quoted(&edge.to));
    }
    text.push_str("}\n");
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph() -> Graph {
        let node = |label: &str, resource_type: &str| GraphNode {
            logical_id: label.to_owned(),
            resource_type: resource_type.to_owned(),
            id: None,
            stack: None,
        };
        Graph {
            nodes: vec![node("Key", "secret"), node("A \"b\"", "agent")],
            edges: vec![GraphEdge { from: "A \"b\"".to_owned(), to: "Key".to_owned(), kind: None }],
        }
    }

    #[test]
    fn mermaid_names_every_node_and_edge() {
        let expected = "flowchart LR\n  n0[\"Key<br/><small>secret</small>\"]\n  n1[\"A #quot;b#quot;<br/><small>agent</small>\"]\n  n1 --> n0\n";
        assert_eq!(render(&graph(), GraphFormat::Mermaid), expected);
    }

    #[test]
    fn dot_escapes_what_it_must() {
        let text = render(&graph(), GraphFormat::Dot);
        assert!(text.contains(r#""A \"b\"" -> "Key";"#), "{text}");
    }
}
