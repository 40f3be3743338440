//! The commands that apply the source of an earlier operation.

use super::RollBack;
use formwork_core_model::ProjectId;
use formwork_deploy::shared::history::{HistorySubject, Provenance, read_entry};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use formwork_store_core::Reader;

/// The hint that leads to the state after an operation by way of its source.
pub(super) async fn hint(
    reader: &dyn Reader,
    project: &ProjectId,
    request: &RollBack,
) -> Result<String, ControlError> {
    let mut operation = request.to.clone();
    let about = loop {
        let entry = reader.history_of(&operation, &HistorySubject::About(project).key()).await?;
        let about: Provenance = entry.map(read_entry).transpose()?.unwrap_or_default();
        // The commit of a rollback is the one that it has undone.
        match about.rollback_to {
            Some(earlier) => operation = earlier,
            None => break about,
        }
    };
    let report = &about.report;
    let apply = apply_command(&about, &request.stack, request.project_id.as_ref());
    // A client may report any text.
    let commit =
        report.commit.as_deref().filter(|commit| commit.bytes().all(|byte| byte.is_ascii_hexdigit()));
    let mut hint = match commit {
        Some(commit) => {
            format!(
                "apply the source of that operation: `git checkout {commit}`, build its files, then `{apply}`"
            )
        }
        None => format!(
            "that operation has recorded no commit: revert the source and its files, then run `{apply}`"
        ),
    };
    if report.dirty == Some(true) {
        hint.push_str(". Its checkout had uncommitted changes too");
    }
    if !about.variables.is_empty() {
        hint = format!("{hint}. `formwork history {operation}` shows its variables");
    }
    Ok(hint)
}

/// The apply of a stack's file in an operation, with the flags that select its stacks. `project` is the one that the rollback names.
fn apply_command(about: &Provenance, stack: &str, project: Option<&ProjectId>) -> String {
    // The usual flag would clash with a variable of the same name.
    let has_name_conflict = about.variables.contains_key("environment");
    let arguments = [
        (" ", about.files.get(stack).or(about.report.file.as_ref()).map(String::as_str)),
        (
            if has_name_conflict { " --formwork-environment " } else { " --environment " },
            about.report.environment.as_deref(),
        ),
        (" --project-id ", project.map(ProjectId::as_str)),
    ];
    let given =
        arguments.into_iter().filter_map(|(flag, value)| Some(format!("{flag}{}", shell_word(value?))));
    format!("formwork apply{}", given.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_apply_selects_the_environment_and_the_project() {
        let mut about = Provenance::default();
        about.report.file = Some("main.pkl".to_owned());
        assert_eq!(apply_command(&about, "web", None), "formwork apply main.pkl");
        about.report.environment = Some("prod".to_owned());
        assert_eq!(
            apply_command(&about, "web", Some(&"shop".into())),
            "formwork apply main.pkl --environment prod --project-id shop"
        );
        about.variables.insert("environment".to_owned(), "live".into());
        assert_eq!(apply_command(&about, "web", None), "formwork apply main.pkl --formwork-environment prod");
    }

    #[test]
    fn the_apply_of_a_stack_among_several_names_its_own_file() {
        let mut about = Provenance::default();
        about.files.insert("web".to_owned(), "apps/web.pkl".to_owned());
        assert_eq!(apply_command(&about, "web", None), "formwork apply apps/web.pkl");
    }
}
