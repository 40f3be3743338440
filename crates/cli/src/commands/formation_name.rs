//! Finds formations by name, so that a name works wherever an id does.

use super::answer::read_as;
use crate::args::Static;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::hint;
use formwork_api::Page;
use serde::Deserialize;
use serde_json::Value;

/// The members of a formation that commands use.
#[derive(Debug, Deserialize)]
pub(super) struct StoredFormation {
    pub(super) id: String,
    pub(super) name: String,
    #[serde(default)]
    pub(super) created_at: Value,
    /// The last applied template, with its credentials masked.
    #[serde(default)]
    pub(super) template: Value,
}

/// Finds a formation by name in `project`, or in the default project if none is given.
///
/// # Errors
/// The request fails.
pub(super) async fn find(
    session: &Session,
    name: &str,
    project: Option<&str>,
) -> Result<Option<StoredFormation>, CommandError> {
    let query: Vec<_> = [("name", name)].into_iter().chain(project.map(|id| ("project_id", id))).collect();
    let page: Page<StoredFormation> = read_as(session.client(), "/formations", &query).await?;
    Ok(page.data.into_iter().find(|found| found.name == name))
}

/// Like [`find`], but the formation must exist.
///
/// # Errors
/// The request fails, or there is no such formation.
pub(super) async fn require(
    session: &Session,
    name: &str,
    project: Option<&str>,
) -> Result<StoredFormation, CommandError> {
    find(session, name, project).await?.ok_or_else(|| {
        let program = hint::program();
        CommandError::Unavailable(format!(
            "there is no formation `{name}`; `{program} list-formations` lists them"
        ))
    })
}

/// Replaces a formation's name in a command with its id. An unknown name is left for the server to reject.
///
/// # Errors
/// The server cannot be reached.
pub(super) async fn resolve(session: &Session, command: &mut Static) -> Result<(), CommandError> {
    let formation = match command {
        Static::GetFormation(formation) => formation,
        Static::UpdateFormation(arguments) => &mut arguments.formation,
        Static::DeleteFormation(arguments) => &mut arguments.formation,
        Static::ListFormationEvents(arguments) | Static::ListFormationRevisions(arguments) => {
            &mut arguments.formation
        }
        Static::GetFormationRevision(arguments) => &mut arguments.formation,
        Static::DiffFormationRevisions(arguments) => &mut arguments.formation,
        Static::PlanFormation(arguments) => {
            if let Some(given) = &mut arguments.formation_id
                && let Some(id) = id_of(session, given, arguments.project_id.as_deref()).await?
            {
                *given = id;
            }
            return Ok(());
        }
        _ => return Ok(()),
    };
    if let Some(id) = id_of(session, formation.get(), formation.project_id.as_deref()).await? {
        formation.set(id);
    }
    Ok(())
}

/// Looks up a formation's id by name. Returns `None` without a request if `text` is already an id, so using ids needs
/// no permission to list.
pub(super) async fn id_of(
    session: &Session,
    text: &str,
    project: Option<&str>,
) -> Result<Option<String>, CommandError> {
    if is_id(text) {
        return Ok(None);
    }
    match find(session, text, project).await {
        Ok(found) => Ok(found.map(|found| found.id)),
        Err(CommandError::Api { error, .. }) if error.status < 500 => Ok(None),
        Err(error) => Err(error),
    }
}

fn is_id(text: &str) -> bool {
    text.strip_prefix("form_")
        .is_some_and(|rest| rest.len() == 16 && rest.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}
