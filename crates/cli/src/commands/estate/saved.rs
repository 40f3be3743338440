//! The plan file of roots. It has their changes as they were shown, and the names of their input files.

use super::request::Request;
use super::rounds::{Job, Round};
use crate::commands::forma::plan_file;
use crate::context::{self, context};
use crate::error::CommandError;
use crate::ui::say;
use formwork_client::files::is_pipe;
use formwork_estate::{Purpose, Settings};
use serde::{Deserialize, Serialize};
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The start of such a file.
const MARK: &[u8] = br#"{"formwork_roots":"#;
const FORMAT: u32 = 1;

#[derive(Serialize, Deserialize)]
pub(super) struct SavedPlan {
    /// The file's format.
    formwork_roots: u32,
    /// The working directory of the plan, in the repository.
    directory: PathBuf,
    environment: Option<String>,
    is_destroy: bool,
    settings: Settings,
    round: Round,
}

impl SavedPlan {
    pub(super) fn write(path: &Path, job: &Job<'_>, mut round: Round) -> Result<(), CommandError> {
        round.plans.iter_mut().try_for_each(|plan| job.estate.seal(plan))?;
        let mut settings = job.request.settings.clone();
        settings.var_files.retain(|file| !is_pipe(file));
        settings.backend_files.retain(|file| !is_pipe(file));
        let saved = Self {
            formwork_roots: FORMAT,
            directory: job.directory.to_owned(),
            environment: context().environment().map(str::to_owned),
            is_destroy: job.request.purpose == Purpose::Destroy,
            settings,
            round,
        };
        plan_file::save(
            job.request.verb(),
            path,
            &serde_json::to_string(&saved).map_err(std::io::Error::from)?,
        )?;
        let Settings { variables, backend_values, var_files, .. } = &job.request.settings;
        if !variables.is_empty() || !backend_values.is_empty() || *var_files != saved.settings.var_files {
            say(format_args!(
                "note: it has no value of `-p`, `--backend-config` or a pipe, so pass those again"
            ));
        }
        Ok(())
    }

    /// Reads a plan file; `None` if it is of another kind.
    pub(super) fn read(path: &Path) -> Result<Option<Self>, CommandError> {
        let mut start = [0; MARK.len()];
        if !path.is_file()
            || std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut start)).is_err()
            || start != MARK
        {
            return Ok(None);
        }
        let saved = serde_json::from_str::<Self>(&plan_file::read(path)?)
            .ok()
            .filter(|own| own.formwork_roots == FORMAT);
        let problem =
            || format!("`{}` is damaged, or is from another version of Formwork. Plan again", path.display());
        saved.map(Some).ok_or_else(|| CommandError::Unavailable(problem()))
    }

    /// Gives a command the plan's directory, environment and settings. The command's own files and values come after those.
    pub(super) fn restore(
        self,
        top: &Path,
        here: &mut PathBuf,
        request: &mut Request<'_>,
    ) -> Result<Round, CommandError> {
        let Settings { workspace, var_files, backend_files, .. } = self.settings;
        let given = &mut request.settings;
        if context().environment().is_some_and(|name| Some(name) != self.environment.as_deref())
            || given.workspace.is_some() && given.workspace != workspace
        {
            let name = self.environment.or(workspace).map_or_default(|name| format!(", `{name}`"));
            return Err(CommandError::Argument(format!(
                "the plan is for another environment or workspace{name}. Pass that one"
            )));
        }
        *here = top.join(self.directory).components().collect();
        context::set_project(Some(here), self.environment.as_deref());
        context().project()?;
        given.workspace = workspace;
        given.var_files.splice(..0, var_files);
        given.backend_files.splice(..0, backend_files);
        if self.is_destroy {
            request.purpose = Purpose::Destroy;
        }
        Ok(self.round)
    }
}
