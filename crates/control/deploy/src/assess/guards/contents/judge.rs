//! Decides which contained objects a plan would lose with the containers that it deletes, and words the errors and warnings. No
//! I/O.

use super::DeletionSite;
use super::inventory::{Deletion, Lifetime, ObjectState};
use crate::authorise::HIDDEN_RESOURCE;
use formwork_core_model::wording::counted;
use formwork_core_model::{
    Action, Condition, DeletionPolicy, Diagnostic, Diagnostics, ErrorCode, OperationKind, Plan, Sameness,
    StackId, Step,
};
use formwork_plugin::Contents;
use std::collections::{BTreeMap, BTreeSet};

/// The fact that a contained object would go with a deletion. Both are indices into a [`DeletionSite`].
pub(super) struct Containment {
    pub(super) deletion: usize,
    pub(super) contained_object: usize,
    /// The verb between the two, such as "contains".
    pub(super) relation: String,
}

/// A resource that a delete would take along although it must remain.
pub(super) struct Loss<'a> {
    pub(super) deletion: &'a Deletion<'a>,
    pub(super) contained_object: &'a ObjectState<'a>,
    pub(super) same_scope: Sameness,
    relation: &'a str,
}

/// The losses at a site, one for each resource.
pub(super) fn losses<'a>(plan: &Plan, site: &DeletionSite<'a>, inside: &'a [Containment]) -> Vec<Loss<'a>> {
    let mut reported = BTreeSet::new();
    let mut losses = Vec::new();
    for Containment { deletion, contained_object, relation } in inside {
        let deletion = site.deletions[*deletion];
        let (contained_object, same_scope) = site.contained_objects[*contained_object];
        // A container that moves to another target is created there again, and its contents with it.
        let is_moved = same_scope == Sameness::Unknown
            && contained_object.native_id.is_none()
            && plan.steps.iter().any(|step| creates_successor(step, deletion.step, contained_object));
        let ObjectState { stack, type_name, label, target, lifetime, .. } = *contained_object;
        if !is_moved
            && is_lost(plan, lifetime, deletion.step)
            && reported.insert((stack, type_name, label, target))
        {
            losses.push(Loss { deletion, contained_object, same_scope, relation });
        }
    }
    losses
}

/// Whether a step creates a deleted container again, at the target of a new object. With another label, that must refer to it.
fn creates_successor(step: &Step, delete: &Step, new: &ObjectState<'_>) -> bool {
    let is_referred = matches!(new.lifetime, Lifetime::From(own) if own.references.contains(&step.row));
    matches!(step.action, Action::Create | Action::Replace)
        && step.target.name == *new.target
        && (step.row == delete.row
            || step.type_name == delete.type_name && (step.label == delete.label || is_referred))
}

/// Whether an object is in its container, and has to be, when `delete` runs.
fn is_lost(plan: &Plan, lifetime: Lifetime<'_>, delete: &Step) -> bool {
    match lifetime {
        Lifetime::Ends => false,
        Lifetime::Lasts => true,
        Lifetime::Until(update) => !runs_after(plan, delete, update),
        Lifetime::From(step) => {
            // A new object that refers to a replaced container is created in its successor.
            let is_in_successor = step.action != Action::Update && step.references.contains(&delete.row);
            !is_in_successor && !runs_after(plan, step, delete)
        }
    }
}

/// Whether a step starts only after another one has ended, through its waits, the waves of a stack or the order of stacks.
fn runs_after(plan: &Plan, later: &Step, earlier: &Step) -> bool {
    let mut seen = BTreeSet::new();
    let mut open = vec![later];
    while let Some(step) = open.pop() {
        let mut waits = plan.order.as_ref().map_or_default(|order| order.awaited_by(step.id));
        waits.extend(&step.after_steps);
        if waits.contains(&earlier.id) || step.stack == earlier.stack && step.wave > earlier.wave {
            return true;
        }
        let awaited = waits.iter().filter(|id| **id > earlier.id && seen.insert(**id));
        open.extend(awaited.filter_map(|id| plan.step(*id)));
    }
    false
}

impl Loss<'_> {
    /// An error; only a warning if the two objects may be in different scopes, since nobody could then resolve it.
    pub(super) fn diagnostic(&self, same_scope: Sameness, stacks: &BTreeMap<StackId, String>) -> Diagnostic {
        let Self { deletion, contained_object, relation, .. } = *self;
        let step = deletion.step;
        let outer = &deletion.step.label;
        let label = contained_object.label;
        let id = contained_object.native_id.map_or_default(|id| format!(" `{id}`"));
        let stack =
            if *contained_object.stack == step.stack { None } else { stacks.get(contained_object.stack) };
        let stack = stack.map_or_default(|name| format!(" of the stack `{name}`"));
        let inner = format!("`{label}` ({}{id}){stack}", contained_object.type_name);
        if same_scope != Sameness::Same {
            let message = format!(
                "`{outer}` {relation} {inner} if the targets `{}` and `{}` lead to the same place, which their plugin \
                 does not report",
                deletion.object.target.name, contained_object.target
            );
            return Diagnostic::step_warning(step, ErrorCode::ContentsUnknown, message);
        }
        let cannot =
            |state: &str| format!("Cannot delete `{outer}`: it {relation} {inner}, which is {state}");
        let safeguard = match contained_object.policy {
            DeletionPolicy::Protect => "protected",
            DeletionPolicy::Retain => "retained",
            DeletionPolicy::Delete => {
                return Diagnostic::step_error(step, ErrorCode::DeclaredContents, cannot("still declared"))
                    .hint(self.remedy());
            }
        };
        Diagnostic::step_error(step, ErrorCode::ProtectedResource, cannot(safeguard))
            .hint(format!("retain `{outer}` too, or first apply `{label}` without that safeguard"))
    }

    /// Like [`diagnostic`](Self::diagnostic), but without naming the resource, which the caller may not see.
    pub(super) fn concealed(&self, same_scope: Sameness) -> Diagnostic {
        let step = self.deletion.step;
        let outer = &self.deletion.step.label;
        let relation = self.relation;
        if same_scope != Sameness::Same {
            let message =
                format!("`{outer}` {relation} {HIDDEN_RESOURCE}, if their targets lead to the same place");
            return Diagnostic::step_warning(step, ErrorCode::ContentsUnknown, message);
        }
        Diagnostic::step_error(
            step,
            ErrorCode::DeclaredContents,
            format!("Cannot delete `{outer}`: it {relation} {HIDDEN_RESOURCE}"),
        )
        .hint(format!("keep `{outer}`, or ask an admin to plan this change"))
    }

    /// The hint that says how to avoid losing a resource that is still declared.
    fn remedy(&self) -> String {
        let outer = &self.deletion.step.label;
        let inner = self.contained_object.label;
        let is_replaced = self.deletion.step.action != (Action::Delete { replacing: false });
        match self.contained_object.lifetime {
            Lifetime::From(step) if is_replaced && step.action != Action::Update => format!(
                "let `{inner}` refer to `{outer}`, so that it is created after the replacement, or add it in a later apply"
            ),
            _ if is_replaced => {
                format!("replace it too, with `--replace {inner}`, or first move or remove `{inner}`")
            }
            _ => format!(
                "keep `{outer}`, or first move or remove `{inner}`. To stop managing `{outer}` without deleting it, \
                 retain it or run `formwork state rm {outer}`"
            ),
        }
    }
}

/// The diagnostics for a plugin's answer: its refusal, its warnings, and the unmanaged contents.
pub(super) fn answer(plan: &Plan, deletion: &Deletion<'_>, contents: &Contents) -> Vec<Diagnostic> {
    let step = deletion.step;
    let label = &deletion.step.label;
    let verb = if step.action == (Action::Delete { replacing: true }) { "Replacing" } else { "Deleting" };
    let of_plugin = |text: &String| {
        Diagnostic::step_warning(step, ErrorCode::PluginWarning, format!("{verb} `{label}` {text}"))
    };
    let mut found: Vec<Diagnostic> = contents.warnings.iter().map(of_plugin).collect();
    if let Some(reason) = &contents.refusal {
        let message = format!("Cannot delete `{label}`: {reason}");
        found.push(Diagnostic::step_error(step, ErrorCode::BlockedDeletion, message));
    }
    if contents.unmanaged.is_empty() {
        return found;
    }
    let count = contents.unmanaged.len().saturating_add(contents.unnamed);
    let objects = counted(count, "unmanaged object");
    let effect = if contents.blocks { "fails while it contains" } else { "also deletes" };
    let more = if contents.unnamed == 0 { String::new() } else { format!(", and {} more", contents.unnamed) };
    let message = format!("{verb} `{label}` {effect} {objects}: {}{more}", contents.unmanaged.join(", "));
    // The apply would delete the managed contents first, and could not create them again.
    let needs_it = |other: &Step| {
        matches!(other.action, Action::Create | Action::Replace) && other.after_steps.contains(&step.id)
    };
    // A teardown would stop halfway, unless an earlier step removes the objects. The plugin knows only its own target's.
    let may_empty = |other: &Step| other.target.name != step.target.name && runs_after(plan, step, other);
    let stops_teardown = || plan.kind == OperationKind::Delete && !plan.steps.iter().any(may_empty);
    let is_blocked = contents.blocks && step.when == Condition::Always;
    found.push(if is_blocked && (plan.steps.iter().any(needs_it) || stops_teardown()) {
        Diagnostic::step_error(step, ErrorCode::UnmanagedContents, message).hint("move or delete them first")
    } else {
        Diagnostic::step_warning(step, ErrorCode::UnmanagedContents, message)
    });
    found
}

/// The diagnostic for deletes whose contents could not be determined: an error if any resource could be among them.
pub(super) fn unknown(deletions: &[&Deletion<'_>], reason: &str, is_at_stake: bool) -> Diagnostic {
    let step = deletions[0].step;
    let more =
        if deletions.len() == 1 { String::new() } else { format!(" and {} more", deletions.len() - 1) };
    let message = format!("Cannot find out what deleting `{}`{more} would take along: {reason}", step.label);
    if !is_at_stake {
        return Diagnostic::step_warning(step, ErrorCode::ContentsUnknown, message);
    }
    Diagnostic::step_error(step, ErrorCode::ContentsUnknown, message).hint(format!(
        "fix that and try again. If this plan repairs the target, first apply it with `--exclude {}`",
        step.label
    ))
}

/// The errors of a rejected plan. Its warnings are not shown, so a delete's first error notes its unmanaged contents.
pub(super) fn errors(found: &Diagnostics) -> Vec<Diagnostic> {
    let mut errors: Vec<Diagnostic> = found.errors().cloned().collect();
    for listed in
        found.warnings().filter(|warning| warning.precise_code == Some(ErrorCode::UnmanagedContents))
    {
        if let Some(error) = errors.iter_mut().find(|error| error.subject == listed.subject) {
            error.notes.insert(0, listed.message.clone());
        }
    }
    errors
}
