//! Enforces `protect` and `retain` on a module call, and `prevent_destroy` inside its module. No I/O.

use crate::prepare::PreparedPlan;
use formwork_core_model::group::{CallView, GroupChanges};
use formwork_core_model::wording::first_few;
use formwork_core_model::{
    Action, DeletionPolicy, Diagnostic, Diagnostics, ErrorCode, Expr, Object, RowObject, Step,
};
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, BTreeSet};

/// The most objects that a message names.
const MAX_NAMED: usize = 5;

/// A step of an existing call.
struct ModuleCall<'p> {
    step: &'p Step,
    object: &'p Object,
    /// The addresses of the objects that the step deletes or replaces inside it.
    deleted: Vec<&'p str>,
    /// The addresses of its objects, if the step deletes all of them.
    all: Vec<&'p str>,
    /// Whether the user asks for the replacement or the deletion of some.
    is_requested: bool,
}

/// The steps that delete objects inside a resource, each with those objects.
fn calls(prepared: &PreparedPlan) -> impl Iterator<Item = ModuleCall<'_>> {
    let plan = &*prepared.plan;
    let objects: BTreeMap<_, _> =
        prepared.rows.iter().filter_map(|row| Some((&row.id, row.current.as_ref()?))).collect();
    plan.steps.iter().filter(|step| step.action.has_effect()).filter_map(move |step| {
        let id = step.row.existing()?;
        let object = *objects.get(id)?;
        let properties = prepared.live(id).unwrap_or(&object.echo);
        // A replacement may change the type, so the old objects are those of the row.
        let mut all = Vec::new();
        if matches!(step.action, Action::Delete { replacing: false } | Action::Replace) {
            let inner = plan.objects_in(object, properties).into_iter().filter(RowObject::is_inner);
            all.extend(inner.map(|inner| inner.address));
        }
        let deleted: Vec<&str> =
            GroupChanges::from_step(plan, step).iter().flat_map(GroupChanges::deleted).collect();
        let requested = prepared.attachments.requested.get(&step.id);
        let is_requested = requested.is_some_and(|flags| flags.destroy || !flags.replace.is_empty());
        let deletes_any = !all.is_empty() || !deleted.is_empty();
        deletes_any.then_some(ModuleCall { step, object, deleted, all, is_requested })
    })
}

/// An error for each call that would lose objects which are protected or retained.
pub(super) fn violations(prepared: &PreparedPlan) -> Vec<Diagnostic> {
    let mut reported = BTreeSet::new();
    let violation = |call: ModuleCall<'_>| {
        let declared =
            || call.prevent_destroy_error(&CallView::new(call.step.after.as_ref()?).protected_resources());
        let found = call
            .safeguard_error()
            .or_else(|| call.prevent_destroy_error(&CallView::new(&call.object.sent).protected_resources()))
            .or_else(declared)?;
        reported.insert(call.step.row.clone()).then_some(found)
    };
    calls(prepared).filter_map(violation).collect()
}

/// Rejects the destroy of calls whose modules have gained a `prevent_destroy` since they were applied. `declared` finds
/// the properties that the source has for a step's resource.
///
/// # Errors
/// `VALIDATION_FAILED`, with a diagnostic for each such call.
pub fn check_declared_protection<'d>(
    prepared: &PreparedPlan,
    declared: impl Fn(&Step) -> Option<&'d Expr>,
) -> Result<(), ControlError> {
    let mut found = Diagnostics::default();
    found.extend(calls(prepared).filter_map(|call| {
        call.prevent_destroy_error(&CallView::new(declared(call.step)?).protected_resources())
    }));
    if found.has_errors() { Err(ControlError::invalid_template(&found)) } else { Ok(()) }
}

/// Whether the module of a call, as it was last applied, sets `prevent_destroy` on the object at an address.
pub fn prevents_destroy(call: &Object, address: &str) -> bool {
    CallView::new(&call.sent).protected_resources().contains(&without_keys(address).as_str())
}

impl ModuleCall<'_> {
    /// The error for `protect` or `retain`, as it is declared or as it was last applied.
    fn safeguard_error(&self) -> Option<Diagnostic> {
        let Self { step, object, deleted, all, is_requested } = self;
        // An update that only lifts the safeguard is allowed. Otherwise it could never be lifted from a module that
        // deletes an object in every run, as a module does with a tainted one.
        let is_as_applied = step.action == Action::Update && step.declares_as_sent(object) == Some(true);
        let is_lifted = step.deletion_policy == DeletionPolicy::Delete;
        let policy = if is_lifted { object.deletion_policy } else { step.deletion_policy };
        let (state, setting) = match policy {
            DeletionPolicy::Delete => return None,
            _ if is_lifted && is_as_applied && !is_requested => return None,
            DeletionPolicy::Protect => ("is protected", "protect"),
            DeletionPolicy::Retain => ("retains its objects", "retain"),
        };
        let names = listed(deleted.iter().chain(all).copied())?;
        let hint = if is_lifted {
            format!(
                "`{setting} = false` takes effect once it is applied: apply it without the other change first"
            )
        } else {
            format!("revert the change, or first apply `formwork {{ {setting} = false }}` on it")
        };
        Some(self.error(&format!("{state}, and its module would delete or replace {names}"), hint))
    }

    /// The error if the step deletes the whole call, including an object of one of the protected `resources`.
    fn prevent_destroy_error(&self, resources: &[&str]) -> Option<Diagnostic> {
        let is_kept = |address: &&str| resources.contains(&without_keys(address).as_str());
        let names = listed(self.all.iter().copied().filter(is_kept))?;
        let hint = "first apply a version of the module without `prevent_destroy`, or keep the objects and run \
                    `formwork state rm LABEL`";
        Some(self.error(
            &format!("would be deleted, but its module sets `prevent_destroy` on {names}"),
            hint.to_owned(),
        ))
    }

    fn error(&self, text: &str, hint: String) -> Diagnostic {
        let message = format!("`{}` {text}", self.step.label);
        Diagnostic::step_error(self.step, ErrorCode::ProtectedResource, message).hint(hint)
    }
}

/// Some addresses for a message; `None` if there are none.
fn listed<'a>(addresses: impl Iterator<Item = &'a str>) -> Option<String> {
    let names = first_few(addresses.map(|address| format!("`{address}`")), MAX_NAMED);
    (!names.is_empty()).then(|| names.join(", "))
}

/// Removes the instance keys from an address: `module.a["x"].b_c.d[0]` becomes `module.a.b_c.d`.
fn without_keys(address: &str) -> String {
    let mut is_in_key = false;
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut kept = String::new();
    for character in address.chars() {
        let was_in_key = is_in_key;
        is_quoted ^= character == '"' && !is_escaped;
        is_escaped = character == '\\' && !is_escaped;
        // A `]` inside a quoted key does not end the key.
        is_in_key = character == '[' || is_in_key && (is_quoted || character != ']');
        if !was_in_key && !is_in_key {
            kept.push(character);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_of_an_address_are_dropped_whatever_they_contain() {
        assert_eq!(without_keys(r#"module.a["x\"].y"].b_c.d[0]"#), "module.a.b_c.d");
    }
}
