//! Prepares the logs of modules' runs for a caller.
//!
//! A script or a warning can print any value that the module reads. Its text is therefore only in the log's events, and reaches
//! only callers who may see the values of the operation's plan.

use formwork_access::operations::may_see_values;
use formwork_core_model::group::{LogKind, LogLine};
use formwork_core_model::{Event, OperationRecord};
use formwork_identity::Principal;
use std::collections::BTreeMap;

/// The most lines of a failed script that a failure's message quotes.
const QUOTED_LINES: usize = 5;

/// Empties the lines that a principal may not see. Their events stay, since a cursor counts them.
pub(super) fn withhold(principal: &Principal, record: &OperationRecord, events: &mut [Event]) {
    if may_see_values(principal, record) {
        return;
    }
    for event in events {
        if let Some(line) = LogLine::of_event(event).filter(|line| line.kind.may_have_values()) {
            event.note = Some(LogLine::new(line.kind, "").to_note());
        }
    }
}

/// Adds the last lines of failed scripts to the failures of their steps, for clients that show no log.
pub(super) fn quote_in_failures(record: &mut OperationRecord, events: &mut [Event]) {
    let mut last_lines: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for event in events {
        let Some(step) = event.subject.as_ref().map(|subject| subject.step) else { continue };
        if let Some(LogLine { kind: LogKind::LastOutput, text }) = LogLine::of_event(event) {
            if let Some((_, printed)) = text.split_once(": ") {
                last_lines.entry(step).or_default().push(printed.to_owned());
            }
        } else if let Some(failure) = &mut event.failure
            && let Some(lines) = last_lines.remove(&step)
        {
            let end = lines[lines.len().saturating_sub(QUOTED_LINES)..].join(" ");
            let quoted = format!("{}. The script's output ends with: {end}", failure.message);
            if let Some(own) = &mut record.failure {
                own.message = own.message.replacen(&failure.message, &quoted, 1);
            }
            failure.message = quoted;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_access::actors::system_principal;
    use formwork_access::stacks::{APPLY, DESTROY, LIST, PLAN};
    use formwork_core_model::{EventStatus, EventSubject, StepId};
    use formwork_iam::{Layer, Policy, PolicyDocument, Subject};
    use formwork_identity::Role;
    use formwork_store_core::contract::given;
    use serde_json::json;
    use std::sync::Arc;

    /// The notes of a run's log, as a caller gets them who may list stacks and has one more permission.
    fn notes_for(action: &str) -> Vec<String> {
        let record = OperationRecord { names: vec!["shop".into()], ..given::operation("op", &["stk_shop"]) };
        let statement = json!({ "effect": "Allow", "action": [LIST, action], "resource": ["srn:*:stack:*"] });
        let document = PolicyDocument::parse(&json!({ "statement": [statement] })).expect("a policy");
        let layer =
            Layer::Policies(vec![Policy { id: "own".to_owned(), document: Some(Arc::new(document)) }]);
        let caller = Principal {
            role: Role::User,
            subject: Arc::new(Subject::new(layer)),
            ..system_principal("caller", &record.project)
        };
        let subject = EventSubject {
            row: "row".into(),
            label: "root".into(),
            type_name: "TERRAFORM::Module::Call".into(),
            step: StepId(0),
        };
        let mut events = ["began: create a_b.c", "output: a_b.c: printed", "warning: failed"].map(|note| {
            Event { subject: Some(subject.clone()), status: EventStatus::Waiting, ..given::event("op", note) }
        });
        withhold(&caller, &record, &mut events);
        events.into_iter().filter_map(|event| event.note).collect()
    }

    #[test]
    fn only_a_caller_who_may_plan_or_apply_gets_the_output_of_scripts() {
        for action in [PLAN, APPLY] {
            assert_eq!(
                notes_for(action),
                ["began: create a_b.c", "output: a_b.c: printed", "warning: failed"]
            );
        }
        assert_eq!(notes_for(DESTROY), ["began: create a_b.c", "output: ", "warning: "]);
    }
}
