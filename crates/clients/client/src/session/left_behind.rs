//! Detects stacks and formations (deployments of templates) that stayed in this machine's own state when their project
//! began to name a server or a database. A plan against the new state would create their resources again.

use super::{Need, Session};
use crate::context::{BoxFuture, Context};
use crate::error::{LocalFiles, ProjectError, SessionError};
use crate::project_file::Project;
use crate::reads::get;
use formwork_api::{Client, StackOutputs};
use formwork_config::{ConfigError, DataDir, Database, Environment, Settings};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

/// The stacks or the formation that a command is about to plan.
#[derive(Clone, Copy, Debug)]
pub enum Planned<'a> {
    /// Stacks.
    Stacks {
        /// Their labels.
        labels: &'a BTreeSet<&'a str>,
        /// The earlier label of each one that is being renamed.
        former: &'a BTreeMap<&'a str, &'a str>,
    },
    /// The formation with this name.
    Formation(&'a str),
}

/// The paths of the database and the key of this machine's own state.
pub(super) fn local_files(data_dir: &DataDir) -> LocalFiles {
    let own = DataDir::at(data_dir.root());
    LocalFiles { database: own.database(), key: own.instance_key() }
}

/// The file whose existence turns the check off.
fn marker(data_dir: &DataDir, project: &Project) -> PathBuf {
    data_dir.moved_projects().join(format!("{}@{}", project.id(), project.environment().unwrap_or_default()))
}

/// Records that this machine's own state no longer counts for a project's selected environment.
///
/// # Errors
/// The data directory cannot be written.
pub fn ignore_local_state(project: &Project) -> Result<(), SessionError> {
    let data_dir = DataDir::locate(&Environment::from_process())?;
    data_dir.prepare()?;
    let path = marker(&data_dir, project);
    let written = fs::create_dir_all(data_dir.moved_projects()).and_then(|()| fs::write(&path, ""));
    Ok(written.map_err(|source| ConfigError::Io { action: "create", path, source })?)
}

impl Session {
    /// Checks that a plan against the project's state will not create resources that this machine's own state already
    /// has. The local state is opened only if a planned stack or formation is missing from the project's.
    ///
    /// # Errors
    /// [`ProjectError::LeftBehind`], or this machine's state cannot be opened.
    pub fn check_nothing_left_behind<'a>(
        &'a self,
        context: &'a Context,
        planned: Planned<'a>,
        project_id: Option<&'a str>,
    ) -> BoxFuture<'a, Result<(), SessionError>> {
        Box::pin(async move {
            let Some(project) = context.project()? else { return Ok(()) };
            if !self.is_project_state {
                return Ok(());
            }
            let Some(state) = project.state()? else { return Ok(()) };
            // A machine without a home has no state of its own.
            let Ok(mut settings) = Settings::from_environment(&Environment::from_process()) else {
                return Ok(());
            };
            let local = local_files(&settings.data_dir);
            if !local.database.exists() || marker(&settings.data_dir, project).exists() {
                return Ok(());
            }
            // First, find out whether anything that is planned is missing from the project's state.
            let mut missing = Vec::new();
            if let Planned::Stacks { labels, former } = planned {
                // If the list cannot be read, the plan says why, or the caller may only apply.
                let Ok(known) = get::<Vec<StackOutputs>>(self.client(), "/outputs", &[], project_id).await
                else {
                    return Ok(());
                };
                for label in labels {
                    let names = [*label, former.get(label).copied().unwrap_or(*label)];
                    if known.iter().all(|outputs| !names.contains(&outputs.stack.as_str())) {
                        missing.extend(names);
                    }
                }
                if missing.is_empty() {
                    return Ok(());
                }
            }
            if let Planned::Formation(name) = planned
                && has_formation(self.client(), name, project_id).await != Some(false)
            {
                return Ok(());
            }
            // Then look for the missing stacks or formation in the local state.
            settings.database = Database::Sqlite(local.database.clone());
            // With a local key file, `FORMWORK_INSTANCE_KEY` is ignored: it holds the key of the project's state.
            settings.instance_key.take_if(|_| local.key.exists());
            let own = Self::of_store(context, settings, None, Need::Read).await?;
            let found = match planned {
                Planned::Stacks { .. } => own_stack(own.client(), project, &missing).await,
                Planned::Formation(name) => (has_formation(own.client(), name, None).await == Some(true))
                    .then(|| format!("the formation `{name}`")),
            };
            own.leave().await;
            let Some(name) = found else { return Ok(()) };
            Err(ProjectError::LeftBehind { name, state: Box::new(state.clone()), local }.into())
        })
    }
}

/// The first of these stacks that a state has, unless it is another project's or another environment's.
async fn own_stack(client: &Client, project: &Project, labels: &[&str]) -> Option<String> {
    let is_own = |outputs: &StackOutputs| {
        labels.contains(&outputs.stack.as_str())
            && outputs.source_project.as_deref().is_none_or(|id| id == project.id())
            && outputs.source_environment.as_deref().is_none_or(|name| Some(name) == project.environment())
    };
    let stacks: Vec<StackOutputs> = get(client, "/outputs", &[], None).await.ok()?;
    stacks.into_iter().find(is_own).map(|outputs| format!("the stack `{}`", outputs.stack))
}

/// Whether a state has a formation with this name. `None` if the request fails.
async fn has_formation(client: &Client, name: &str, project_id: Option<&str>) -> Option<bool> {
    let page: Value = get(client, "/formations", &[("name", name)], project_id).await.ok()?;
    Some(page["data"].as_array()?.iter().any(|formation| formation["name"] == name))
}
