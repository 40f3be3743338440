//! The error for drift that a request does not allow its plan to overwrite.

use super::forced::names_in_flags;
use formwork_core_model::group::inner_path;
use formwork_core_model::{
    Diagnostic, Diagnostics, ErrorCode, Json, Label, Path, Plan, Row, RowRef, StackId, TypeName, as_text,
    same,
};
use formwork_deploy::assess::overwrite::Overwrite;
use formwork_deploy::observe::drift::{DriftChange, DriftFound, ResourceDrift};
use formwork_deploy::prepare::PreparedPlan;
use formwork_forma_model::{Forma, stack_id};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use std::collections::{HashMap, HashSet};
use std::iter::repeat;

/// The most resources for which the message spells out `--force`.
const MAX_FLAGS: usize = 5;

/// The error for a source that would overwrite drift. It reports each change at its source location.
pub(super) fn drift_error(forma: &Forma, prepared: &PreparedPlan, unforced: &[&Overwrite]) -> ControlError {
    let mut error = error_with_hints(forma, prepared, unforced, |_, name, edit| {
        format!("{edit}, `--force={name}` overwrites it")
    });
    if let Some(last) = error.diagnostics.last_mut() {
        last.notes.extend(note_on_keeping(forma, &prepared.plan, unforced).map(str::to_owned));
    }
    error
}

/// Says why `--on-drift keep` has not helped, or that it would.
fn note_on_keeping(forma: &Forma, plan: &Plan, unforced: &[&Overwrite]) -> Option<&'static str> {
    if unforced.iter().any(|overwrite| matches!(overwrite.drift.found, DriftFound::Unreadable(_))) {
        return None;
    }
    if forma.selection.keep_drift && unforced.iter().any(|overwrite| overwrite.drift.patch.is_some()) {
        return Some(
            "`--on-drift keep` keeps no patched secret, and no resource that your edit changes or needs; `--exclude LABEL` does",
        );
    }
    if forma.selection.keep_drift {
        return Some("`--on-drift keep` keeps no resource that your edit changes or needs");
    }
    let drifted: HashSet<_> = unforced.iter().map(|overwrite| &overwrite.drift.row).collect();
    let is_drifted = |row: &RowRef| row.existing().is_some_and(|id| drifted.contains(id));
    let mut others = plan.steps.iter().filter(|step| step.action.has_effect() && !is_drifted(&step.row));
    let has_own_change = others.any(|step| !step.references.iter().any(is_drifted));
    // A resource with mixed parts may have to cover what the other changes add.
    let may_stay = |overwrite: &&Overwrite| !overwrite.is_edited && overwrite.mixed_parts.is_empty();
    let is_unedited = !forma.resources.is_empty() && unforced.iter().all(may_stay);
    (has_own_change && is_unedited)
        .then_some("`--on-drift keep` applies your other changes, and leaves the drift for later")
}

/// An error with a diagnostic for each change. `hint` gets the resource's name, that of the changed object, and the edit
/// that would keep the change.
pub(crate) fn error_with_hints(
    forma: &Forma,
    prepared: &PreparedPlan,
    unforced: &[&Overwrite],
    hint: fn(&str, &str, &str) -> String,
) -> ControlError {
    let names = names_in_flags(&forma.resources, &prepared.plan, unforced);
    let described: Vec<String> = unforced
        .iter()
        .map(|blocked| format!("{} ({})", blocked.drift.logical_id, blocked.drift.resource_type))
        .collect();
    // A change in a group is named by its object.
    let word = |name: &str, drift: &ResourceDrift, path: Option<&Path>| match path
        .and_then(inner_path)
        .filter(|_| prepared.plan.is_group(&drift.resource_type))
    {
        Some((address, _)) => shell_word(&format!("{name}/{address}")),
        None => shell_word(name),
    };
    let mut flags = Vec::new();
    for (Overwrite { drift, .. }, name) in unforced.iter().copied().zip(&names) {
        let paths = drift_messages(drift, false).into_iter().map(|(path, _)| path);
        let own: Vec<String> = paths.map(|path| format!("--force={}", word(name, drift, path))).collect();
        if own.is_empty() {
            flags.push(format!("--force={}", shell_word(name)));
        }
        flags.extend(own);
    }
    flags.dedup();
    let flags = if flags.len() > MAX_FLAGS { "--force=LABEL for each".to_owned() } else { flags.join(" ") };
    let message = format!(
        "{} resource(s) changed since they were last applied: {}. Copy the changes into the forma, or \
         overwrite them with {flags}.",
        described.len(),
        described.join(", "),
    );
    let declared = declarations(forma, &prepared.plan);
    let rows: HashMap<_, _> =
        prepared.rows.iter().rev().flat_map(|row| row.objects().zip(repeat(row))).collect();
    let mut found = Diagnostics::default();
    for (overwrite, name) in unforced.iter().zip(&names) {
        let drift = &overwrite.drift;
        let row = rows.get(&(&drift.resource_type, &drift.physical_resource_id));
        // It is the root if the resource is no longer declared.
        let at = row.and_then(|row| declared.get(&(row.stack.clone(), &row.type_name, &row.label)).copied());
        let at = at.cloned().unwrap_or_default();
        for (path, message) in drift_messages(drift, at.is_root()) {
            let resource = shell_word(name);
            let name = &word(name, drift, path);
            let is_omitted = row.zip(path).is_some_and(|(row, path)| is_unset(row, path));
            let patches = drift.patch.as_ref().filter(|origin| {
                path.is_none_or(|path| origin.properties.iter().any(|name| Path::of([name]).contains(path)))
            });
            let path = path.map_or_else(|| at.clone(), |path| at.key("Properties").join(path));
            let place = forma.source_map.place(&path);
            let mut error = Diagnostic::error(ErrorCode::DriftedDiagnostic, path, message).at(place);
            if !at.is_root() {
                error.notes.extend(notes_on_renaming(&prepared.plan, overwrite, name));
            }
            for patch in patches.iter().flat_map(|origin| &origin.applied) {
                error.notes.push(format!("patched by {} in `{}`", patch.author, patch.operation));
            }
            if overwrite.may_be_stale {
                let note = "this checkout's copy may only be older than the last apply: overwrite it unless you edited it";
                error.notes.push(note.to_owned());
            }
            let excluding = format!("`--exclude {name}` keeps the change");
            // Only the client has the source, and can tell whether `drift --absorb` could make the edit.
            let edit = if matches!(drift.found, DriftFound::Unreadable(_)) {
                "try again once it can be read"
            } else if prepared.plan.is_group(&drift.resource_type) {
                "an edit of the module's inputs keeps the change"
            } else if !overwrite.mixed_parts.is_empty() {
                error.notes.push(format!("it differs only on `{}`", overwrite.mixed_parts.join("`, `")));
                // `--on-drift keep` is refused if the edit gives the resource more to cover.
                excluding.as_str()
            } else if is_omitted {
                "setting the value in the forma keeps it, `ignoreChanges` leaves it to others"
            } else {
                "an edit of the forma keeps the change"
            };
            found.push(error.hint(hint(&resource, name, edit)));
        }
    }
    ControlError::new(ErrorCode::Drifted, message).with_diagnostics(found.errors().cloned())
}

/// The way to follow an object that is gone while its declaration has changed, as after a rename by hand.
fn notes_on_renaming(plan: &Plan, overwrite: &Overwrite, name: &str) -> Vec<String> {
    let drift = &overwrite.drift;
    if !overwrite.is_edited || !matches!(drift.found, DriftFound::Gone) {
        return Vec::new();
    }
    let import = r#"if it was renamed, add `formwork { importId = "…" }` with its new id"#;
    // Such a plugin's ids do not show whether an `importId` names the old object.
    let detail = if plan.abilities(&drift.resource_type).imports {
        format!("and run `formwork state rm {name}`")
    } else {
        format!("its old id is `{}`", drift.physical_resource_id)
    };
    vec![import.to_owned(), detail]
}

/// Whether a drifted property is one that the last reconcile omitted.
fn is_unset(row: &Row, path: &Path) -> bool {
    row.current.as_ref().is_some_and(|object| object.unset.iter().any(|name| Path::of([name]) == *path))
}

/// The paths of a forma's declarations by stack, type, and label or alias. The first of several counts.
fn declarations<'f>(forma: &'f Forma, plan: &Plan) -> HashMap<(StackId, &'f TypeName, &'f Label), &'f Path> {
    let mut paths = HashMap::new();
    for resource in forma.resources.iter().rev() {
        for label in std::iter::once(&resource.label).chain(&resource.alias) {
            paths.insert(
                (stack_id(&plan.project, &resource.stack), &resource.type_name, label),
                &resource.path,
            );
        }
    }
    paths
}

/// The messages for an object's drift, each with its property's path if it has one.
fn drift_messages(drift: &ResourceDrift, is_undeclared: bool) -> Vec<(Option<&Path>, String)> {
    let label = &drift.logical_id;
    if is_undeclared && drift.patch.as_ref().is_some_and(|origin| origin.is_created) {
        return vec![(None, format!("`{label}` was added by a patch, and the forma does not declare it"))];
    }
    match &drift.found {
        DriftFound::Changed(changes) => changes.iter().map(|change| change_message(label, change)).collect(),
        DriftFound::Gone => vec![(None, format!("`{label}` was deleted since it was last applied"))],
        DriftFound::Unreadable(why) => {
            vec![(
                None,
                format!("cannot tell whether `{label}` was changed since it was last applied: {why}"),
            )]
        }
    }
}

fn change_message<'d>(
    label: &str,
    DriftChange { path, was, is }: &'d DriftChange,
) -> (Option<&'d Path>, String) {
    let mut parts = Vec::new();
    describe_difference(path, was.as_ref(), is.as_ref(), &mut parts);
    if let [(only, change)] = &parts[..] {
        return (Some(path), format!("`{label}.{only}` was changed since it was last applied: {change}"));
    }
    let changes: Vec<String> = parts.iter().map(|(part, change)| format!("`{part}` {change}")).collect();
    (Some(path), format!("`{label}.{path}` was changed since it was last applied: {}", changes.join(", ")))
}

/// Adds the innermost parts in which two values differ, each with its change in words.
fn describe_difference(path: &Path, was: Option<&Json>, is: Option<&Json>, parts: &mut Vec<(Path, String)>) {
    let inner: Vec<(Path, Option<&Json>, Option<&Json>)> = match (was, is) {
        _ if [was, is].contains(&Some(&formwork_core_model::mask())) => Vec::new(),
        (Some(Json::Object(old)), Some(Json::Object(new))) => {
            let keys = old.keys().chain(new.keys().filter(|key| !old.contains_key(*key)));
            keys.map(|key| (path.key(key.as_str()), old.get(key), new.get(key))).collect()
        }
        (Some(Json::Array(old)), Some(Json::Array(new))) if old.len() == new.len() => {
            (0..old.len()).map(|at| (path.index(at), old.get(at), new.get(at))).collect()
        }
        _ => Vec::new(),
    };
    let known = parts.len();
    for (part, old, new) in inner {
        if !old.zip(new).is_some_and(|(old, new)| same(old, new)) {
            describe_difference(&part, old, new, parts);
        }
    }
    // A secret may differ behind equal masks.
    if parts.len() == known {
        parts.push((path.clone(), format!("{} → {}", describe_value(was), describe_value(is))));
    }
}

fn describe_value(value: Option<&Json>) -> String {
    match value {
        None => "nothing".to_owned(),
        Some(Json::String(text)) => format!("\"{text}\""),
        Some(value) if *value == formwork_core_model::mask() => "(secret)".to_owned(),
        Some(value) => as_text(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_message_names_only_the_parts_that_differ() {
        let message = |is: Json| {
            let was = json!({"replicas": 2, "ports": [{"port": 80}]});
            change_message("web", &DriftChange { path: Path::of(["spec"]), was: Some(was), is: Some(is) }).1
        };
        assert_eq!(
            message(json!({"replicas": 5, "ports": [{"port": 80}]})),
            "`web.spec.replicas` was changed since it was last applied: 2 → 5"
        );
        assert_eq!(
            message(json!({"ports": [{"port": 81}]})),
            "`web.spec` was changed since it was last applied: `spec.replicas` 2 → nothing, `spec.ports[0].port` 80 → 81"
        );
    }
}
