//! Inline tools, which are defined within an agent's `tool_bindings`. The REST API accepts them, and source files
//! (templates and formae) do not.

use crate::definition::TypeEntry;
use crate::findings::Findings;
use crate::node::Node;
use crate::properties::{Completeness, check_properties};
use crate::references::Reference;
use crate::types::check_known;
use formwork_core_model::{ErrorCode, Json, Path};

const BINDINGS: &str = "tool_bindings";

/// An agent's inline tools, each with the path of its binding.
fn tools(agent: Node<'_>) -> impl Iterator<Item = (Path, Node<'_>)> {
    let bindings = agent.member(BINDINGS).map_or_default(Node::items).into_iter().enumerate();
    bindings.filter_map(|(index, binding)| Some((Path::of([BINDINGS]).index(index), binding.member("tool")?)))
}

/// Reports every inline tool, for a template or a forma.
pub(super) fn refuse(agent: Node<'_>, findings: &mut Findings) {
    for (at, _) in tools(agent) {
        let message = "inline `tool` bindings are not supported in formation templates; declare a tool \
                       resource and reference it via `tool_id`";
        findings.error(ErrorCode::InvalidValue, at, message);
    }
}

/// Checks the binding at `at` by the rules of a tool of its own.
pub(super) fn check(
    tool_type: &TypeEntry,
    binding: Node<'_>,
    tool: Node<'_>,
    at: &Path,
    findings: &mut Findings,
) {
    let mut refuse = |problem: &str| {
        findings.error(ErrorCode::InvalidValue, at.clone(), format!("`{at}` {problem}"));
    };
    if binding.member("tool_id").is_some() {
        return refuse("must have either `tool_id` or `tool`, not both");
    }
    if tool.is_expression() {
        return;
    }
    if !tool.is_object() {
        return refuse("must have an object as its `tool`");
    }
    if tool.member("pipeline").is_some() || tool.member("guardrail_ids").is_some() {
        return refuse("cannot hold a pipeline or guardrails; create a tool and reference it via `tool_id`");
    }
    check_known(binding, &["tool", "tool_id"], at, findings);
    let mut own = Findings::default();
    // The schema is checked only if no part of the tool is an expression.
    if tool.json().is_some() {
        check_properties(tool_type, tool, Completeness::Whole, &mut own);
    }
    tool_type.kind().check(tool, &mut own);
    findings.nest(&at.key("tool"), own);
}

/// The paths of the credentials in an agent's inline tools.
pub(super) fn sensitive(tool_type: &TypeEntry, agent: Node<'_>) -> Vec<Path> {
    let places = |(at, tool): (Path, Node<'_>)| {
        tool_type.kind().find_credentials(tool).into_iter().map(move |place| at.key("tool").join(&place))
    };
    tools(agent).flat_map(places).collect()
}

/// Adds the ids that an agent's inline tools refer to.
pub(super) fn references(tool_type: &TypeEntry, agent: &Json, found: &mut Vec<Reference>) {
    let mut own = Vec::new();
    for tool in tools(Node::Plain(agent)).filter_map(|(_, tool)| tool.json()) {
        tool_type.kind().collect_references(tool, &mut own);
    }
    found.extend(
        own.into_iter().map(|reference| Reference { field: format!("{BINDINGS}.tool"), ..reference }),
    );
}
