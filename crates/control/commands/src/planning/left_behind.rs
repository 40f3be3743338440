//! Warnings about resources that a request leaves in the state although its forma does not declare them.

use crate::records::stacks::origin::Origin;
use crate::records::stacks::{inputs_digest, stack_labels, stacks_named};
use formwork_access::authorise;
use formwork_access::stacks::stack_request;
use formwork_core_model::wording::counted;
use formwork_core_model::{Diagnostic, ErrorCode, Path, Plan, ProjectId, Row, RowId};
use formwork_deploy::shared::restore::RestoredResource;
use formwork_forma_model::{Forma, Stack};
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeSet;

/// The most resources that a warning names.
const MAX_NAMED: usize = 20;

/// An apply or a destroy of a whole forma.
#[derive(Clone, Copy)]
pub(crate) struct FormaRun<'a> {
    pub(crate) forma: &'a Forma,
    pub(crate) origin: &'a Origin,
    /// The project that the request names. A suggested command must name it too.
    pub(crate) project_id: Option<&'a ProjectId>,
    pub(crate) destroys: bool,
}

/// A warning for each stack that a destroy names and does not empty, and for those that its file no longer names.
/// `all` holds the rows of each stack. The destroy is incomplete if one of the `own` rows stays, which its file has applied.
pub(crate) async fn left_by_destroy(
    services: &Services,
    principal: &Principal,
    run: FormaRun<'_>,
    all: &[(String, Vec<Row>)],
    own: &BTreeSet<RowId>,
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    let named = stack_labels(run.forma);
    let mut warnings = Vec::new();
    for (label, rows) in all.iter().filter(|(label, _)| named.contains(label)) {
        let staying = untouched(rows, plan);
        if staying.is_empty() {
            continue;
        }
        let message = format!(
            "The stack `{label}` keeps {} that this forma does not declare: {}",
            resources(staying.len()),
            names(&staying)
        );
        let declared = run.forma.stacks.iter().find(|stack| *stack.label == **label);
        let command = destroy_command(label, run.project_id);
        let is_incomplete = staying.iter().any(|row| own.contains(&row.id));
        warnings.push(
            warning(ErrorCode::BlockedDeletion, run.forma, declared, message)
                .refined(if is_incomplete {
                    ErrorCode::DestroyIncomplete
                } else {
                    ErrorCode::ResourcesRemain
                })
                .hint(format!("to delete the whole stack, run `{command}`")),
        );
    }
    // Only the client can tell that a stack's file is gone. It excludes such a stack.
    for (label, rows) in all.iter().filter(|(label, _)| !named.contains(label)) {
        if !run.forma.selection.exclude.contains(&format!("{label}/*")) || !may_list(principal, plan, label) {
            continue;
        }
        let count = untouched(rows, plan).len();
        if count > 0 {
            let message =
                format!("The forma of the stack `{label}` is gone. It keeps its {}", resources(count));
            warnings.push(
                warning(ErrorCode::BlockedDeletion, run.forma, None, message)
                    .refined(ErrorCode::DestroyIncomplete)
                    .hint(format!("to delete it, run `{}`", destroy_command(label, run.project_id))),
            );
        }
    }
    warnings.extend(undeclared_by_files(services, principal, run, plan).await?);
    Ok(warnings)
}

/// The `own` rows that stay in the stacks of a destroy's plan.
pub(crate) fn left_resources(
    all: &[(String, Vec<Row>)],
    own: &BTreeSet<RowId>,
    plan: &Plan,
) -> Vec<RestoredResource> {
    let mut left = Vec::new();
    for (label, rows) in
        all.iter().filter(|(label, _)| plan.stacks.iter().any(|stack| *stack.key.name == **label))
    {
        let staying = untouched(rows, plan).into_iter().filter(|row| own.contains(&row.id));
        left.extend(staying.map(|row| {
            RestoredResource::left(label, row, "another forma or other variables may declare it")
        }));
    }
    left
}

fn may_list(principal: &Principal, plan: &Plan, label: &str) -> bool {
    authorise::may(principal, &stack_request("stacks:ListStacks", &plan.project, label))
}

/// [`undeclared_stacks`] for each file of a forma. A stack that has moved from one of them
/// to another is not left behind.
pub(crate) async fn undeclared_by_files(
    services: &Services,
    principal: &Principal,
    run: FormaRun<'_>,
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    let mut declared = stack_labels(run.forma);
    declared.extend(run.forma.composition().stacks());
    let files: Vec<_> = run.forma.files().collect();
    let mut warnings = Vec::new();
    for forma in &files {
        let origin = run.origin.of_part(forma.parts.first());
        let of_file = FormaRun { forma, origin: &origin, ..run };
        warnings.extend(undeclared_stacks(services, principal, of_file, &declared, plan).await?);
    }
    Ok(warnings)
}

/// A warning for each stack that was last applied from the request's file, and that the file no longer declares.
///
/// One file often serves several environments. A stack therefore counts only if it was applied with the same
/// variables, or if the forma has a new stack and the variables do not explain the difference between the labels.
async fn undeclared_stacks(
    services: &Services,
    principal: &Principal,
    run: FormaRun<'_>,
    declared: &BTreeSet<String>,
    plan: &Plan,
) -> Result<Vec<Diagnostic>, ControlError> {
    let forma = run.forma;
    let Some(inputs) = &forma.inputs else { return Ok(Vec::new()) };
    let mut named = declared.clone();
    named.extend(forma.known_stacks.iter().map(|stack| stack.label.to_string()));
    let mut records = run.origin.applied_stacks(&*services.reader, &plan.project).await?;
    records.retain(|record| !named.contains(&record.doc.label));
    if records.is_empty() {
        return Ok(Vec::new());
    }
    let labels = forma.stacks.iter().map(|stack| &*stack.label).collect();
    let existing = stacks_named(services, &plan.project, labels).await?;
    let is_new = |stack: &&Stack| {
        existing.iter().all(|record| record.doc.label != *stack.label)
            && forma.resources.iter().any(|resource| resource.stack == stack.label)
    };
    let new: Vec<&Stack> = forma.stacks.iter().filter(is_new).collect();
    let digest = inputs_digest(services, Some(inputs));
    let mut warnings = Vec::new();
    for record in &records {
        let label = record.doc.label.as_str();
        // A new stack that may be this one under another label.
        let similar = new.iter().copied().find(|stack| {
            stack
                .alias
                .as_deref()
                .map_or_else(|| inputs.could_rename(&stack.label, label), |alias| alias == label)
        });
        if (similar.is_none() && record.doc.source_inputs != digest) || !may_list(principal, plan, label) {
            continue;
        }
        let rows = services.reader.rows(&record.id).await?;
        let staying = untouched(&rows, plan);
        if !staying.is_empty() {
            let successor = similar.or_else(|| new.first().copied());
            warnings.push(undeclared_stack(run, label, &staying, successor));
        }
    }
    Ok(warnings)
}

/// The warning for a stack that its file has stopped declaring. `successor` is a new stack that may be the same
/// one under another label.
fn undeclared_stack(
    run: FormaRun<'_>,
    label: &str,
    staying: &[&Row],
    successor: Option<&Stack>,
) -> Diagnostic {
    let file =
        run.forma.parts.first().map_or_else(|| "this file".to_owned(), |part| format!("`{}`", part.source));
    let message = format!(
        "The stack `{label}` was last applied from {file}, which no longer declares it. It keeps its {}: {}",
        resources(staying.len()),
        names(staying)
    );
    let delete = format!("to delete it, run `{}`", destroy_command(label, run.project_id));
    if run.destroys {
        let warning = warning(ErrorCode::BlockedDeletion, run.forma, successor, message);
        return warning.refined(ErrorCode::DestroyIncomplete).hint(delete);
    }
    let hint = match successor {
        Some(new) => {
            format!("if `{}` is its new label, add `alias = {label:?}` to that stack; {delete}", new.label)
        }
        None => format!("{delete}; if it has moved to another file, apply that file with `--take-over` once"),
    };
    warning(ErrorCode::LooksRenamed, run.forma, successor, message)
        .refined(ErrorCode::StackLeftBehind)
        .hint(hint)
}

/// A warning at the declaration of a stack, if there is one.
fn warning(code: ErrorCode, forma: &Forma, stack: Option<&Stack>, message: String) -> Diagnostic {
    let path = stack.map_or_else(|| Path::of(["Stacks"]), |stack| stack.path.clone());
    Diagnostic::warning(code, path, message).at(stack.and_then(|stack| forma.source_map.place(&stack.path)))
}

/// The live rows that a plan has no step for, apart from retained generators, which no destroy deletes.
pub(crate) fn untouched<'r>(rows: &'r [Row], plan: &Plan) -> Vec<&'r Row> {
    let planned = plan.steps.iter().filter_map(|step| step.row.existing());
    let planned: BTreeSet<&RowId> = planned.collect();
    rows.iter()
        .filter(|row| row.is_live() && !planned.contains(&row.id) && !row.is_retained_generator())
        .collect()
}

/// A count with its noun, such as "2 resources".
pub(crate) fn resources(count: usize) -> String {
    counted(count, "resource")
}

/// The sorted labels of some rows, for a message.
fn names(rows: &[&Row]) -> String {
    let mut labels: Vec<&str> = rows.iter().map(|row| row.label.as_str()).collect();
    labels.sort_unstable();
    let more = if labels.len() > MAX_NAMED { ", …" } else { "" };
    labels.truncate(MAX_NAMED);
    format!("`{}`{more}", labels.join("`, `"))
}

/// The shell command that deletes all resources of exactly one stack.
pub(crate) fn destroy_command(label: &str, project: Option<&ProjectId>) -> String {
    let query = if label.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter)) {
        format!("stack:{label}")
    } else {
        format!("'stack:\"{}\"'", label.replace('\\', r"\\").replace('"', "\\\"").replace('\'', r"'\''"))
    };
    let project = project.map_or_default(|id| format!(" --project-id {id}"));
    format!("formwork destroy --query {query}{project}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_suggested_command_names_one_stack_of_the_same_project() {
        let project = ProjectId::from("proj_1");
        assert_eq!(
            destroy_command("a-1", Some(&project)),
            "formwork destroy --query stack:a-1 --project-id proj_1"
        );
        assert_eq!(destroy_command("it's *", None), r#"formwork destroy --query 'stack:"it'\''s *"'"#);
    }
}
