//! Finds the other stacks or formations that share the source which `drift --absorb` edits, since an edit may change
//! them too.

use crate::args::Drift;
use crate::commands::answer::{project_query, read_as};
use crate::commands::formation_name::StoredFormation;
use crate::context::context;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::say;
use formwork_absorb::Obstacle;
use formwork_api::{Client, FormationRevision, Page, StackOutputs, StateEntry};
use formwork_client::forma::{AppliedStack, Neighbours};
use formwork_client::project::Project;
use formwork_core_model::{SourceFile, mask, same};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// The most pages of formations that are read.
const MAX_PAGES: usize = 100;
/// The number of a formation's latest revisions that are compared with other formations.
const REVISIONS: &str = "20";

/// The other users of a source.
pub(super) enum Sharing {
    Stacks(Neighbours),
    /// Formations and unlisted environments, by name. A template has no conditions, so every edit changes all of them.
    Formations(Vec<String>),
}

impl Sharing {
    /// The names of the stacks or formations that are applied from any of these files.
    pub(super) fn applied_from(&self, edited: &[SourceFile]) -> Vec<String> {
        match self {
            Self::Stacks(neighbours) => neighbours.applied_from(edited),
            Self::Formations(_) if edited.is_empty() => Vec::new(),
            Self::Formations(names) => names.clone(),
        }
    }

    /// Fails if these edited files may change other stacks or formations.
    pub(super) fn check(&self, edited: &[SourceFile]) -> Result<(), Obstacle> {
        let changed = self.changed_by(edited);
        if changed.is_empty() { Ok(()) } else { Err(Obstacle::OtherStacks(changed)) }
    }

    /// The names of the stacks or formations that these edited files may change.
    pub(super) fn changed_by(&self, edited: &[SourceFile]) -> Vec<String> {
        match self {
            Self::Stacks(neighbours) => neighbours.changed_by(edited),
            Self::Formations(_) => self.applied_from(edited),
        }
    }
}

/// The stacks of the project that the caller may list.
pub(super) async fn stacks(session: &Session, arguments: &Drift) -> Result<Vec<AppliedStack>, CommandError> {
    let query = project_query(arguments.project_id.as_deref());
    let stacks: Vec<StackOutputs> = get(session, "/outputs", &query).await?.unwrap_or_default();
    let entries: Vec<StateEntry> = get(session, "/state", &query).await?.unwrap_or_default();
    Ok(AppliedStack::from_listings(stacks, &entries))
}

/// The project's other environments of which these stacks show nothing.
pub(super) fn unlisted_environments(stacks: &[AppliedStack]) -> Vec<Project> {
    let context = context();
    let Ok(Some(project)) = context.project() else { return Vec::new() };
    project.unlisted_environments(&AppliedStack::environments(stacks, project))
}

/// The names of the other formations that are deployed from a template. The state does not know their files, so they
/// are those whose template equals this one, or a recent revision of the formation `id`.
pub(super) async fn formations(
    session: &Session,
    id: &str,
    template: &Value,
) -> Result<Vec<String>, CommandError> {
    let mut others = Vec::new();
    let limit = Page::<()>::MAX_LIMIT.to_string();
    for _ in 0..MAX_PAGES {
        let offset = others.len().to_string();
        let query = [("limit", limit.as_str()), ("offset", offset.as_str())];
        let Some(page) = get::<Page<StoredFormation>>(session, "/formations", &query).await? else { break };
        let is_last = (page.data.len() as u64) < page.limit;
        others.extend(page.data);
        if is_last {
            break;
        }
    }
    others.retain(|other| other.id != id);
    // The revisions cost a request each, so they are fetched only if some formation has a different template.
    let mut versions = vec![template.clone()];
    if others.iter().any(|other| !is_same_template(&other.template, template)) {
        let path = format!("/formations/{}/revisions", Client::segment(id));
        let page: Option<Page<FormationRevision>> = get(session, &path, &[("limit", REVISIONS)]).await?;
        for listed in page.into_iter().flat_map(|page| page.data) {
            let revision: Option<FormationRevision> =
                get(session, &format!("{path}/{}", listed.revision), &[]).await?;
            versions.extend(revision.and_then(|revision| revision.template));
        }
    }
    others.retain(|other| versions.iter().any(|version| is_same_template(&other.template, version)));
    Ok(others.into_iter().map(|other| other.name).collect())
}

/// Whether a stored template, whose credentials are masked, equals another.
fn is_same_template(stored: &Value, other: &Value) -> bool {
    match (stored, other) {
        _ if *stored == mask() => true,
        (Value::Object(members), Value::Object(others)) => {
            members.len() == others.len()
                && members
                    .iter()
                    .all(|(key, member)| others.get(key).is_some_and(|other| is_same_template(member, other)))
        }
        (Value::Array(items), Value::Array(others)) => {
            items.len() == others.len()
                && items.iter().zip(others).all(|(item, other)| is_same_template(item, other))
        }
        _ => same(stored, other),
    }
}

/// Sends a GET request and decodes the response. A 403 prints a warning and gives `None`, because absorbing requires
/// only the permission to plan.
async fn get<T: DeserializeOwned>(
    session: &Session,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Option<T>, CommandError> {
    // The source's other users are mostly in other environments.
    let client = session.client().clone().with_environment(&[]);
    match read_as(&client, path, query).await {
        Ok(answer) => Ok(Some(answer)),
        Err(CommandError::Api { error, .. }) if error.status == 403 => {
            say(format_args!(
                "warning: cannot tell which other stacks use this source: you may not read `{path}`"
            ));
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_masked_credential_equals_any_value() {
        let template =
            |name: &str, value: Value| json!({ "resources": { "S": { "name": name, "value": value } } });
        assert!(is_same_template(&template("a", mask()), &template("a", "hush".into())));
        assert!(!is_same_template(&template("a", mask()), &template("b", "hush".into())));
    }
}
