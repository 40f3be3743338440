//! The flags that select resources, such as `--only` and `--force=LABEL`: sends them, and repeats them in hints.

use crate::args::FormaApply;
use crate::context::context;
use crate::error::CommandError;
use crate::ui::text::{lines, shell_word};
use formwork_api::view::FormaResult;
use formwork_api::{ApiError, ErrorDetail, FormaCommand};
use formwork_client::project::Project;
use formwork_forma::Selection;
use std::sync::Arc;

/// The path of the warning with which the server accepts a plan's drift without a plain `--force`.
pub(super) const FORCED: &str = "Force";

/// The most resources for which a hint spells out `--force`.
const MAX_FLAGS: usize = 5;

/// Collects the selecting flags of an apply.
pub(super) fn from_arguments(arguments: &FormaApply) -> Result<Selection, CommandError> {
    let keeps_by_default = context().project()?.is_some_and(Project::keeps_drift);
    Ok(Selection {
        only: arguments.only.clone(),
        exclude: arguments.exclude.clone(),
        replace: arguments.replace.clone(),
        delete_first: arguments.delete_first.clone(),
        force: arguments.forced().to_vec(),
        update_adopted: arguments.update_adopted,
        readdress: arguments.readdress.clone(),
        keep_drift: arguments.keeps_drift().unwrap_or(keeps_by_default),
        ..Selection::default()
    })
}

/// Removes the flags that the first plan of a command has carried out.
pub(super) fn drop_spent(selection: &mut Selection) {
    selection.replace.clear();
    selection.delete_first.clear();
    selection.readdress.clear();
}

/// The flags for a retry. `--replace` is left out, or the same resources would be replaced again.
pub(super) fn retry_flags(arguments: &FormaApply) -> String {
    let lists = [
        (" --only ", &arguments.only[..]),
        (" --exclude ", &arguments.exclude),
        (" --force=", arguments.forced()),
    ];
    let flags = lists
        .into_iter()
        .flat_map(|(flag, names)| names.iter().map(move |name| flag.to_owned() + &shell_word(name)));
    let on_drift =
        arguments.keeps_drift().map(|keeps| format!(" --on-drift {}", if keeps { "keep" } else { "stop" }));
    let refresh = arguments.refresh().map(|mode| format!(" --refresh {}", mode.name()));
    flags
        .chain(arguments.update_adopted.then(|| " --update-adopted".to_owned()))
        .chain(refresh)
        .chain(on_drift)
        .collect()
}

/// The names that `--force` takes for a plan's drift. Those in a module call or a root are the addresses of objects.
pub(super) fn names_to_force(planned: &FormaResult) -> Vec<String> {
    let mut names = Vec::new();
    for (drifted, name) in planned.drift.iter().zip(crate::ui::plan::drift_names(planned)) {
        let addresses = drifted
            .changes
            .iter()
            .filter_map(|change| change.path.strip_prefix("/resources/")?.split('/').next());
        let objects: Vec<String> = addresses
            .map(|address| format!("{name}/{}", address.replace("~1", "/").replace("~0", "~")))
            .collect();
        if drifted.resource_type == formwork_model::MODULE_TYPE && !objects.is_empty() {
            names.extend(objects);
        } else {
            names.push(name);
        }
    }
    names.dedup();
    names
}

/// The flags that allow overwriting the drift of these resources.
pub(in crate::commands) fn force_flags(labels: &[&str]) -> String {
    if labels.len() > MAX_FLAGS {
        return "`--force=LABEL` for each".to_owned();
    }
    let flags: Vec<String> = labels.iter().map(|label| format!("--force={}", shell_word(label))).collect();
    format!("`{}`", lines(&flags.join(" ")))
}

/// Whether an apply of this plan would be rejected for drift.
pub(super) fn is_stopped_by_drift(request: &FormaCommand, planned: &FormaResult) -> bool {
    !planned.drift.is_empty()
        && !request.force
        && planned.plan.warnings.iter().all(|warning| warning.path != FORCED)
}

/// The error with which a server refuses to overwrite drift.
pub(in crate::commands) fn drift_error(message: String) -> CommandError {
    let body = ErrorDetail { code: "DRIFTED".to_owned(), message, meta: None };
    CommandError::Refused { error: Box::new(ApiError { status: 409, body }), map: Arc::default() }
}

/// Whether the user has forced every overwrite of this plan: with a plain `--force`, or by naming resources.
pub(super) fn is_forced(request: &FormaCommand, planned: &FormaResult) -> bool {
    let names_some = request.forma.as_ref().is_some_and(|forma| forma["Selection"].get("Force").is_some());
    request.force || names_some && planned.plan.warnings.iter().any(|warning| warning.path == FORCED)
}

/// Rejects `--force NAME`, which takes the name for a file, if there is no such file.
///
/// # Errors
/// A usage error.
pub(super) fn reject_label_as_file(arguments: &FormaApply) -> Result<(), CommandError> {
    match &arguments.forma.file {
        Some(file) if arguments.forces_all() && file.extension().is_none() && !file.exists() => {
            let name = shell_word(&file.display().to_string());
            Err(CommandError::Argument(format!(
                "there is no file {name}. To name a resource, write `--force={name}`"
            )))
        }
        _ => Ok(()),
    }
}
