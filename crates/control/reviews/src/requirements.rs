//! Makes a stack require approval, and lifts (removes or weakens) that requirement. Only a lift needs a review.

use crate::Reviews;
use crate::proposal::Request;
use formwork_access::stacks::{APPLY, APPROVE, PLAN, stack_request};
use formwork_access::{authorise, projects};
use formwork_commands::records::stacks::settings::SettingChange;
use formwork_commands::start::PlannedForma;
use formwork_core_model::wording::name_few;
use formwork_core_model::{ErrorCode, Json, OperationKind, PLAN_FORMAT, Plan, ProjectId};
use formwork_deploy::approval::{Coverage, RefusedChange, Requirement, Requirements, ReviewRecord, may_name};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_store_core::ReviewStatus;
use futures_util::future::BoxFuture;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The most approvers that a stack can require.
pub(crate) const MAX_APPROVERS: u32 = 10;
/// The most targets, and the most stacks, that a warning names. It must fit into a header.
const MAX_NAMED: usize = 5;

/// The number of approvers that a request states, or else the present one.
fn approvers_of(asked: Requirement, present: Option<Requirement>) -> Result<u32, ControlError> {
    match asked.approvers {
        None => Ok(present.map_or(1, Requirement::approvers)),
        Some(approvers @ 1..=MAX_APPROVERS) => Ok(approvers),
        Some(_) => Err(ControlError::validation(format!("`approvers` must be from 1 to {MAX_APPROVERS}"))),
    }
}

/// The requirement that remains of `from` when a lift relaxes only its parts in `asked`.
fn relaxed(stack: &str, from: Requirement, asked: Requirement) -> Result<Requirement, ControlError> {
    let approvers = approvers_of(asked, Some(from))?;
    if approvers > from.approvers() {
        return Err(ControlError::validation(format!(
            "Raising the number of approvers needs no review. Run `formwork review require --stack {} --approvers {approvers}`.",
            formwork_rules::shell_word(stack)
        )));
    }
    if asked.covers == Some(Coverage::Place) {
        return Err(ControlError::validation(format!(
            "Covering the place needs no review. Run `formwork review require --stack {} --covers place`.",
            formwork_rules::shell_word(stack)
        )));
    }
    let covers = asked.covers.or(from.covers);
    let allow_self = from.allow_self || asked.allow_self;
    let allow_own_updates = (from.allows_own_updates() || asked.allows_own_updates()).then_some(true);
    Ok(Requirement { allow_self, covers, allow_own_updates, ..from }.with_approvers(approvers))
}

/// The first way in which `new` is weaker than `old`, and the flag of `formwork review lift` that asks for it.
fn weakening(old: Requirement, new: Requirement) -> Option<(&'static str, String)> {
    if new.approvers() < old.approvers() {
        Some(("Lowering the number of approvers", format!("--approvers {}", new.approvers())))
    } else if new.allow_self && !old.allow_self {
        Some(("Allowing self-approval", "--allow-self".to_owned()))
    } else if new.is_narrow() && !old.is_narrow() {
        Some(("Narrowing a requirement", "--covers objects".to_owned()))
    } else if new.allows_own_updates() && !old.allows_own_updates() {
        Some(("Leaving updates to other stacks", "--allow-own-updates".to_owned()))
    } else {
        None
    }
}

/// Describes a requirement as a JSON string, such as "by 2 other people".
fn in_words(requirement: Requirement) -> Json {
    let people = match (requirement.approvers(), requirement.allow_self) {
        (1, true) => "a person".to_owned(),
        (1, false) => "another person".to_owned(),
        (approvers, true) => format!("{approvers} people"),
        (approvers, false) => format!("{approvers} other people"),
    };
    let extent = if requirement.is_narrow() { ", for its own objects only" } else { "" };
    let updates =
        if requirement.allows_own_updates() { "" } else { ", also for other guarded stacks' updates" };
    format!("by {people}{extent}{updates}").into()
}

/// The effect of a lift, as the words before the name of its stack.
fn effect_of(from: Requirement, to: Option<Requirement>) -> String {
    let Some(to) = to else { return "allows changes without approval to".to_owned() };
    let mut effects = Vec::new();
    if to.allow_self != from.allow_self {
        effects.push("allows self-approval".to_owned());
    }
    if to.approvers() != from.approvers() {
        effects.push(format!("lowers the approvers from {} to {}", from.approvers(), to.approvers()));
    }
    if to.covers != from.covers {
        effects.push("stops guarding the whole place".to_owned());
    }
    if to.allow_own_updates != from.allow_own_updates {
        effects.push("leaves other guarded stacks' updates to their own approvers".to_owned());
    }
    format!("{} for", effects.join(" and "))
}

/// The first few of some names, and the number of the others.
fn few_names<'a>(names: impl ExactSizeIterator<Item = &'a String>) -> String {
    name_few(names.map(|name| format!("`{name}`")), MAX_NAMED)
}

/// The warning about targets that a guarded stack shares with these unguarded ones, if there are any.
fn sharing_warning(
    principal: &Principal,
    project: &ProjectId,
    shared: &BTreeMap<String, BTreeSet<String>>,
) -> Option<String> {
    let targets = match shared.len() {
        0 => return None,
        1 => format!("The target {} is", few_names(shared.keys())),
        _ => format!("The targets {} are", few_names(shared.keys())),
    };
    let stacks: BTreeSet<&String> = shared.values().flatten().collect();
    let (known, hidden): (Vec<&String>, Vec<&String>) =
        stacks.into_iter().partition(|name| may_name(principal, project, name));
    let mut sharers = Vec::new();
    if !known.is_empty() {
        sharers.push(few_names(known.into_iter()));
    }
    if !hidden.is_empty() {
        sharers.push("a stack that you may not list".to_owned());
    }
    Some(format!(
        "{targets} shared with {}, so other stacks can make changes there without approval. Run \
         `formwork review require --stack NAME` for each stack there, or move its resources to another place.",
        sharers.join(" and ")
    ))
}

impl Reviews {
    /// The other stacks and formations whose changes need a stack's approval: the names of those that the caller may
    /// know, and the number of the others.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`; `FORBIDDEN` without the permission to approve the stack.
    pub fn restricted_by<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: &'a str,
    ) -> BoxFuture<'a, Result<(Vec<String>, usize), ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            authorise::check_allowed(principal, &stack_request(APPROVE, &project, stack))?;
            let all = self.pipeline.assessor.restricted_by(&project, stack).await?;
            let (known, hidden): (Vec<String>, Vec<String>) =
                all.into_iter().partition(|name| may_name(principal, &project, name));
            Ok((known, hidden.len()))
        })
    }

    /// The stacks and formations that require approval, by name.
    ///
    /// # Errors
    /// `API_KEY_PROJECT_SCOPE`, `RESOURCE_NOT_FOUND`.
    pub fn requirements<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
    ) -> BoxFuture<'a, Result<BTreeMap<String, Requirement>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(principal, project)?;
            projects::check_project_known(&*self.services.reader, principal, &project).await?;
            let mut stacks = Requirements::load(&*self.services.reader, &project).await?.stacks;
            stacks.retain(|name, _| may_name(principal, &project, name));
            Ok(stacks)
        })
    }

    /// Makes an existing stack or formation require approval, or tightens its requirement. Returns a warning if it
    /// shares a target, which it then does not guard, or if too few users could approve.
    ///
    /// # Errors
    /// `FORBIDDEN`, `RESOURCE_NOT_FOUND`; `APPROVAL_REQUIRED` if that would weaken its requirement.
    pub fn require<'a>(
        &'a self,
        principal: &'a Principal,
        project: Option<&'a ProjectId>,
        stack: &'a str,
        requirement: Requirement,
    ) -> BoxFuture<'a, Result<Option<String>, ControlError>> {
        Box::pin(async move {
            let project = self.authoriser.project_to_write(principal, project, APPROVE).await?;
            let permit =
                self.authoriser.permit(principal, &stack_request(APPROVE, &project, stack), stack).await?;
            let mut required = Requirements::load(&*self.services.reader, &project).await?;
            let approvers = approvers_of(requirement, required.stacks.get(stack).copied())?;
            let covers = requirement.covers.or_else(|| required.stacks.get(stack)?.covers);
            let present = required.stacks.get(stack).is_none_or(|old| old.allows_own_updates());
            let allow_own_updates = requirement.allow_own_updates.unwrap_or(present).then_some(true);
            let requirement =
                Requirement { covers, allow_own_updates, ..requirement }.with_approvers(approvers);
            match required.stacks.insert(stack.to_owned(), requirement) {
                Some(old) if let Some((change, flag)) = weakening(old, requirement) => {
                    let stacks = BTreeSet::from([stack.to_owned()]);
                    let refused = RefusedChange {
                        project: &project,
                        action: APPROVE,
                        stacks: &stacks,
                        subjects: vec![stack],
                    };
                    self.pipeline.approvals.audit_refusal(principal, refused).await?;
                    let message = format!(
                        "{change} needs approval. Run `formwork review lift --stack {} {flag}`.",
                        formwork_rules::shell_word(stack)
                    );
                    return Err(ControlError::new(ErrorCode::ApprovalRequired, message));
                }
                // A misspelled name would protect nothing.
                None if !self.pipeline.approvals.has_stack(&project, stack).await? => {
                    let mut error = ControlError::not_found("Stack or formation", stack);
                    if stack.contains(['*', '?']) {
                        error.message.push_str(
                            " A requirement takes no pattern: run `formwork review require` for each stack.",
                        );
                    }
                    return Err(error);
                }
                _ => {}
            }
            let audit = permit.record(stack, serde_json::json!({ "requires_approval": requirement }));
            let is_short =
                approvers > 1 && !self.pipeline.approvals.has_approvers(&project, stack, approvers).await?;
            self.commit(vec![required.write()], vec![audit]).await?;
            // The requirement is stored, so the request has succeeded in any case.
            let sharing = match self.pipeline.approvals.shared_targets_of(&project, &required, stack).await {
                Ok(shared) => sharing_warning(principal, &project, &shared),
                Err(_) => Some(format!(
                    "Cannot tell whether `{stack}` shares a target, which it would not guard. Run this again."
                )),
            };
            let shortage = is_short.then(|| {
                format!(
                    "Fewer than {approvers} users can approve `{stack}`, so neither a change nor `formwork review lift` \
                     can be approved yet. Give more people `{APPROVE}` on it."
                )
            });
            Ok(match (shortage, sharing) {
                (Some(shortage), Some(sharing)) => Some(format!("{shortage} {sharing}")),
                (shortage, sharing) => shortage.or(sharing),
            })
        })
    }

    /// Plans the lift of a requirement, as a plan without steps whose only change is that setting.
    pub(crate) async fn propose_lift(
        &self,
        principal: &Principal,
        project: &ProjectId,
        stack: String,
        to: Option<Requirement>,
    ) -> Result<(PlannedForma, Request), ControlError> {
        if !authorise::may(principal, &stack_request(APPROVE, project, &stack)) {
            authorise::check_allowed(principal, &stack_request(PLAN, project, &stack))?;
        }
        let required = Requirements::load(&*self.services.reader, project).await?;
        let Some(from) = required.stacks.get(&stack).copied() else {
            return Err(ControlError::validation(format!("`{stack}` does not require approval.")));
        };
        let to = to.map(|asked| relaxed(&stack, from, asked)).transpose()?;
        let effect = effect_of(from, to);
        let setting = SettingChange {
            kind: "approval".to_owned(),
            stack: Some(stack.clone()),
            name: String::new(),
            before: Some(in_words(from)),
            after: to.map(in_words),
            effect: Some(format!("{effect} {stack}")),
            place: None,
        };
        let plan = Plan {
            format: PLAN_FORMAT,
            kind: OperationKind::Update,
            project: project.clone(),
            stacks: Vec::new(),
            steps: Vec::new(),
            bases: Vec::new(),
            types: BTreeMap::new(),
            restore: None,
            order: None,
            files: Vec::new(),
        };
        let hash = plan.hash();
        let settings = if to == Some(from) { Vec::new() } else { vec![setting] };
        let planned = PlannedForma { settings, ..PlannedForma::past(Arc::new(plan), hash, Vec::new()) };
        Ok((planned, Request::Lift { stack, from, to }))
    }

    /// Applies the approved review that lifts a requirement.
    pub(crate) async fn lift(
        &self,
        principal: &Principal,
        mut record: ReviewRecord,
        stack: &str,
        from: Requirement,
        to: Option<Requirement>,
        dry_run: bool,
    ) -> Result<(), ControlError> {
        let may_approve = authorise::may(principal, &stack_request(APPROVE, &record.project, stack));
        let action = if may_approve { APPROVE } else { APPLY };
        let permit =
            self.authoriser.permit(principal, &stack_request(action, &record.project, stack), stack).await?;
        let mut required = Requirements::load(&*self.services.reader, &record.project).await?;
        self.pipeline.approvals.tally(&mut record, &required).await?;
        record.check_approved()?;
        if required.stacks.remove(stack) != Some(from) {
            let message = "The requirement has changed since it was submitted. Submit it again.";
            return Err(ControlError::new(ErrorCode::PlanOutdated, message));
        }
        if dry_run {
            return Ok(());
        }
        required.stacks.extend(to.map(|to| (stack.to_owned(), to)));
        record.doc.status = ReviewStatus::Applied;
        let audit =
            permit.record(stack, serde_json::json!({ "requires_approval": to, "review_id": record.id }));
        self.commit([record.writes(), vec![required.write()]].concat(), vec![audit]).await
    }
}
