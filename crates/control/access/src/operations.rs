//! Who may see an operation, and who may start or cancel it.
//!
//! An operation changes either the stacks of a forma or one formation, and the two require different IAM actions.

use crate::authorise::AccessRequest;
use crate::stacks::{APPLY, DESTROY, FORMATION_SRN_TYPE, LIST, PLAN, stack_request};
use formwork_core_model::{OperationKind, OperationRecord, StackId, TARGET_STACK};
use formwork_forma_model::is_forma_stack;
use formwork_iam::Srn;
use formwork_identity::Principal;

/// Whether a principal may follow an operation: it started it, could have started it, or may read its stacks.
pub fn follows(principal: &Principal, record: &OperationRecord) -> bool {
    let may = |intent| is_allowed(principal, record, intent);
    crate::authorise::sees(principal, &record.project)
        && (principal.actor == record.actor || may(Intent::Follow) || may(Intent::Start))
}

/// The stacks whose part of an operation a principal may see: all if it may follow it, and otherwise those that it may list.
/// `None` if it may not know of the operation.
pub fn shown_stacks<'a>(principal: &Principal, record: &'a OperationRecord) -> Option<Vec<&'a str>> {
    let mut stacks: Vec<&str> = stacks_of(record).collect();
    if follows(principal, record) {
        return Some(stacks);
    }
    stacks.retain(|name| crate::authorise::may(principal, &stack_request(LIST, &record.project, name)));
    let is_shown = is_of_formae(record) && crate::authorise::sees(principal, &record.project);
    (is_shown && !stacks.is_empty()).then_some(stacks)
}

/// Whether a principal may learn who runs an operation, and where: it may follow the operation, or plan all of its
/// stacks.
pub fn may_know(principal: &Principal, record: &OperationRecord) -> bool {
    let may_plan = || is_allowed(principal, record, Intent::Plan);
    follows(principal, record) || crate::authorise::sees(principal, &record.project) && may_plan()
}

/// Whether a principal may see the values in an operation's plan, which include live ones: it could have planned or
/// started the operation.
pub fn may_see_values(principal: &Principal, record: &OperationRecord) -> bool {
    let may = |intent| is_allowed(principal, record, intent);
    follows(principal, record) && (may(Intent::Plan) || may(Intent::Start))
}

fn is_allowed(principal: &Principal, record: &OperationRecord, intent: Intent) -> bool {
    access_requests(record, intent).iter().all(|request| crate::authorise::may(principal, request))
}

/// A caller's intended use of an operation.
#[derive(Clone, Copy, Debug)]
pub enum Intent {
    Follow,
    Plan,
    Start,
}

/// Whether an operation is on forma stacks rather than a formation.
pub fn is_of_formae(record: &OperationRecord) -> bool {
    record.stacks.first().is_some_and(is_forma_stack)
}

/// The action that is required to start an operation on a formation.
fn action_to_start(kind: OperationKind) -> &'static str {
    match kind {
        OperationKind::Create => "formations:CreateFormation",
        OperationKind::Update => "formations:UpdateFormation",
        OperationKind::Delete => "formations:DeleteFormation",
    }
}

/// The access requests for an operation's formation, or for each of its stacks. All must be allowed.
pub fn access_requests(record: &OperationRecord, intent: Intent) -> Vec<AccessRequest<'_>> {
    if is_of_formae(record) {
        let action = match (intent, record.kind) {
            (Intent::Follow, _) => LIST,
            (Intent::Plan, _) => PLAN,
            (Intent::Start, OperationKind::Delete) => DESTROY,
            (Intent::Start, OperationKind::Create | OperationKind::Update) => APPLY,
        };
        let of = |label: &str| stack_request(action, &record.project, label);
        let named: Vec<_> = stacks_of(record).map(of).collect();
        // An operation that names no stack is checked against `*`.
        return if named.is_empty() { vec![of("*")] } else { named };
    }
    let action = match intent {
        Intent::Follow => "formations:ListFormationEvents",
        Intent::Plan => "formations:PlanFormation",
        Intent::Start => action_to_start(record.kind),
    };
    let formation = record.stacks.first().map_or("*", StackId::as_str);
    let srn = Srn::new(&record.project, FORMATION_SRN_TYPE, formation);
    vec![AccessRequest::new(action, &record.project, srn)]
}

/// The names of an operation's stacks, except the internal stack that holds targets.
pub fn stacks_of(record: &OperationRecord) -> impl Iterator<Item = &str> {
    record.names.iter().map(|name| &**name).filter(|name| *name != TARGET_STACK)
}
