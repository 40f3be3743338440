//! Checks a workflow's state machine: the names of states and transitions, and where they lead.

use super::{INVALID, states};
use crate::findings::Findings;
use crate::json_logic;
use crate::node::Node;
use crate::types::{check_known_as, task::unknown_reads};
use formwork_core_model::{ErrorCode, Path};
use std::collections::BTreeSet;

/// The most bytes of a guard.
const MOST_OF_GUARD: usize = 4096;

/// The names of a list's entries.
pub(super) struct Names<'a> {
    known: BTreeSet<&'a str>,
    /// Whether an expression stands for one of them, so that no name can be called unknown.
    open: bool,
}

impl<'a> Names<'a> {
    /// Reads the names of a list; `None` is a list that is not known.
    fn from_list(list: Option<Node<'a>>) -> Self {
        let mut names = Self { known: BTreeSet::new(), open: list.is_none_or(|list| !list.is_array()) };
        for entry in list.map_or_default(Node::items) {
            match entry.member("name").and_then(Node::text) {
                Some(name) => {
                    names.known.insert(name);
                }
                None => names.open = true,
            }
        }
        names
    }

    /// Whether a name is certainly not in the list.
    pub(super) fn lack(&self, name: &str) -> bool {
        !self.open && !self.known.contains(name)
    }
}

/// Checks all states and transitions, and the names by which they refer to each other.
pub(super) fn check(properties: Node<'_>, findings: &mut Findings) {
    let states = properties.member("states");
    let transitions = properties.member("transitions");
    let state_names = Names::from_list(states);
    let transition_names = Names::from_list(transitions);
    if let Some(states) = states.filter(|states| states.is_array()) {
        check_initial(states, findings);
        each_named(states, "State", "states", findings, &mut |state, name, at, findings| {
            states::check(state, name, at, &transition_names, findings);
        });
    }
    if let Some(transitions) = transitions.filter(|transitions| transitions.is_array()) {
        each_named(
            transitions,
            "Transition",
            "transitions",
            findings,
            &mut |transition, name, at, findings| {
                check_transition(transition, name, at, &state_names, findings);
            },
        );
    }
}

pub(super) fn report(findings: &mut Findings, code: ErrorCode, path: Path, message: impl Into<String>) {
    findings.coded(INVALID, code, path, message);
}

/// Reports unknown members of an object.
pub(super) fn known(properties: Node<'_>, fields: &[&str], at: &Path, findings: &mut Findings) {
    check_known_as(INVALID, properties, fields, at, findings);
}

/// Checks that there is exactly one initial state, unless an expression leaves that open.
fn check_initial(states: Node<'_>, findings: &mut Findings) {
    let states = states.items();
    if states.is_empty() {
        let message = "A workflow must define at least one state.";
        return report(findings, ErrorCode::InvalidValue, Path::of(["states"]), message);
    }
    let is_open =
        |state: &Node<'_>| state.is_expression() || state.member("initial").is_some_and(Node::is_expression);
    if states.iter().any(is_open) {
        return;
    }
    let is_initial = |state: &&Node<'_>| {
        state.member("initial").and_then(Node::json).and_then(formwork_core_model::Json::as_bool)
            == Some(true)
    };
    let count = states.iter().filter(is_initial).count();
    if count != 1 {
        let message = format!("A workflow must have exactly one initial state (found {count}).");
        report(findings, ErrorCode::InvalidValue, Path::of(["states"]), message);
    }
}

/// Visits each entry of a list with its name and path, and reports missing and duplicate names.
fn each_named<'a>(
    list: Node<'a>,
    noun: &str,
    property: &str,
    findings: &mut Findings,
    visit: &mut dyn FnMut(Node<'a>, &str, &Path, &mut Findings),
) {
    let mut seen = BTreeSet::new();
    for (index, entry) in list.items().into_iter().enumerate() {
        let at = Path::of([property]).index(index);
        if entry.is_expression() {
            continue;
        }
        let name = entry.member("name");
        let known = name.and_then(Node::text).filter(|name| !name.is_empty());
        if !name.is_some_and(Node::may_be_text) {
            let message = format!("{noun} at index {index} must be an object with a name.");
            report(findings, ErrorCode::MissingProperty, at.key("name"), message);
            continue;
        }
        if known.is_some_and(|name| !seen.insert(name)) {
            let message = format!("Duplicate {} name '{}'.", noun.to_lowercase(), known.unwrap_or_default());
            report(findings, ErrorCode::DuplicateKey, at.key("name"), message);
        }
        visit(entry, known.unwrap_or("?"), &at, findings);
    }
}

/// Checks a transition's `from` and `to` states, its guard and `requires_approval`.
fn check_transition(
    transition: Node<'_>,
    name: &str,
    at: &Path,
    states: &Names<'_>,
    findings: &mut Findings,
) {
    known(transition, &["name", "from", "to", "guard", "requires_approval"], at, findings);
    let from = transition.member("from");
    if !from.is_some_and(|from| from.is_expression() || !from.items().is_empty()) {
        let message = format!("Transition '{name}' must list at least one `from` state.");
        report(findings, ErrorCode::MissingProperty, at.key("from"), message);
    }
    for (index, state) in from.map_or_default(Node::items).into_iter().enumerate() {
        check_state_name(state, "from", name, &at.key("from").index(index), states, findings);
    }
    if let Some(to) = transition.member("to") {
        check_state_name(to, "to", name, &at.key("to"), states, findings);
    } else {
        let message = format!("Transition '{name}' must name a `to` state.");
        report(findings, ErrorCode::MissingProperty, at.key("to"), message);
    }
    if let Some(guard) = transition.member("guard").filter(|guard| !guard.is_expression()) {
        if guard.is_object() {
            // A guard must be valid JSON Logic, be cheap to evaluate, and read only data that exists.
            json_logic::check(guard, &at.key("guard"), findings);
            check_costs(guard, name, &at.key("guard"), findings);
            for problem in unknown_reads(guard) {
                let message = format!("Transition '{name}' guard {problem}.");
                report(findings, ErrorCode::UnknownReference, at.key("guard"), message);
            }
        } else {
            let message = format!("Transition '{name}' guard must be a JSON Logic object.");
            report(findings, ErrorCode::WrongType, at.key("guard"), message);
        }
    }
    let approval = transition.member("requires_approval");
    let is_flag = |value: Node<'_>| {
        value.is_expression() || value.json().is_some_and(formwork_core_model::Json::is_boolean)
    };
    if approval.is_some_and(|value| !is_flag(value)) {
        let message = format!("Transition '{name}' requires_approval must be a boolean.");
        report(findings, ErrorCode::WrongType, at.key("requires_approval"), message);
    }
}

/// Rejects a guard that is long, since other requests wait while it is evaluated, or that would be misread.
fn check_costs(guard: Node<'_>, name: &str, at: &Path, findings: &mut Findings) {
    let problem = if guard.json().is_some_and(|guard| guard.to_string().len() > MOST_OF_GUARD) {
        format!("can have {MOST_OF_GUARD} bytes at most")
    } else if json_logic::holds_object(guard) {
        "cannot hold an object but an operation".to_owned()
    } else if let Some(number) = json_logic::inexact_literal(guard) {
        format!("cannot hold {number}: integers beyond 2^53 compare as their neighbours do")
    } else {
        return;
    };
    let message = format!("Transition '{name}' guard {problem}.");
    report(findings, ErrorCode::InvalidValue, at.clone(), message);
}

/// Checks that one `end` of a transition (`from` or `to`) names a state.
fn check_state_name(
    state: Node<'_>,
    end: &str,
    transition: &str,
    at: &Path,
    states: &Names<'_>,
    findings: &mut Findings,
) {
    match state.text() {
        Some(name) if states.lack(name) => {
            let message = format!("Transition '{transition}' references unknown {end}-state '{name}'.");
            report(findings, ErrorCode::UnknownReference, at.clone(), message);
        }
        None if !state.is_expression() => {
            report(findings, ErrorCode::WrongType, at.clone(), format!("`{at}` must be a string."));
        }
        _ => {}
    }
}
