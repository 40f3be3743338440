//! Tools that stand in an agent's `tool_bindings`. The routes take them, and templates and formae do not.

use crate::types::{check_known, tool::Tool};
use crate::{Completeness, Findings, Node, PlatformCatalog, PlatformType as _, Reference, check_bag};
use formwork_core_model::{DiagnosticCode, Json, Path};

const BINDINGS: &str = "tool_bindings";

fn tools(agent: Node<'_>) -> impl Iterator<Item = (Path, Node<'_>)> {
    let bindings = agent.member(BINDINGS).map(Node::items).unwrap_or_default().into_iter().enumerate();
    bindings.filter_map(|(index, binding)| Some((Path::of([BINDINGS]).index(index), binding.member("tool")?)))
}

pub(super) fn refuse(agent: Node<'_>, findings: &mut Findings) {
    for (at, _) in tools(agent) {
        let message = "inline `tool` bindings are not supported in formation templates; declare a tool \
                       resource and reference it via `tool_id`";
        findings.error(DiagnosticCode::InvalidValue, at, message);
    }
}

/// Checks the binding at `at` by the rules of a tool of its own.
pub(super) fn check(binding: Node<'_>, tool: Node<'_>, at: &Path, findings: &mut Findings) {
    let mut refuse = |problem: &str| {
        findings.error(DiagnosticCode::InvalidValue, at.clone(), format!("`{at}` {problem}"));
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
    if let Some(entry) = PlatformCatalog::shared().entry("tool")
        && tool.json().is_some()
    {
        check_bag(entry, tool, Completeness::Whole, &mut own);
    }
    Tool.check(tool, &mut own);
    findings.nest(&at.key("tool"), own);
}

pub(super) fn sensitive(agent: Node<'_>) -> Vec<Path> {
    let places = |(at, tool): (Path, Node<'_>)| {
        Tool.sensitive(tool).into_iter().map(move |place| at.key("tool").join(&place))
    };
    tools(agent).flat_map(places).collect()
}

pub(super) fn references(agent: &Json, found: &mut Vec<Reference>) {
    let mut own = Vec::new();
    for tool in tools(Node::Plain(agent)).filter_map(|(_, tool)| tool.json()) {
        Tool.references(tool, &mut own);
    }
    found.extend(
        own.into_iter().map(|reference| Reference { field: format!("{BINDINGS}.tool"), ..reference }),
    );
}
