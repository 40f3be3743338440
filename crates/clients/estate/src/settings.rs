//! The workspace, variables and backend settings of one environment.

use crate::{Failure, at_path, invalid};
use formwork_client::context::Context;
use formwork_client::files::is_pipe;
use formwork_client::project::Project;
use formwork_client::variable_text;
use formwork_hcl::{Inputs, literal, parse_file};
use formwork_secret::Secret;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// The text in a backend setting that stands for the root's path.
const ROOT: &str = "{root}";

/// The flags of a command. A plan file has all but the values, which may be secret.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Settings {
    /// The workspace of all roots.
    pub workspace: Option<String>,
    /// The variable files.
    pub var_files: Vec<PathBuf>,
    /// The files with backend settings.
    pub backend_files: Vec<PathBuf>,
    /// The variables, by name.
    #[serde(skip)]
    pub variables: Vec<(String, Secret<String>)>,
    /// The backend settings, by name.
    #[serde(skip)]
    pub backend_values: Vec<(String, Secret<String>)>,
}

/// A file that the program gets a private copy of, since a pipe can be read only once.
pub(crate) struct InputFile {
    pub(crate) path: PathBuf,
    pub(crate) text: Secret<String>,
}

impl Settings {
    /// Adds a backend setting, which is `NAME=VALUE` or a file.
    pub fn add_backend(&mut self, setting: &str) {
        match setting.split_once('=') {
            Some((name, value)) => self.backend_values.push((name.to_owned(), Secret::new(value.to_owned()))),
            None => self.backend_files.push(setting.into()),
        }
    }

    /// The settings of a project's selected environment.
    pub(crate) fn from_project(project: &Project) -> Self {
        let Some(environment) = project.selected() else { return Self::default() };
        let mut settings = Self {
            workspace: environment.workspace.clone(),
            var_files: environment.var_files.clone(),
            ..Self::default()
        };
        environment.backend_config.iter().for_each(|setting| settings.add_backend(setting));
        settings
    }
}

/// The settings of all sources, each with the directory at which its paths start. Later ones win.
pub(crate) struct Sources<'a> {
    pub(crate) context: &'a Context,
    pub(crate) layers: Vec<(PathBuf, Settings)>,
}

impl Sources<'_> {
    pub(crate) fn workspace(&self) -> Option<&str> {
        self.layers.iter().rev().find_map(|(_, settings)| settings.workspace.as_deref())
    }

    /// Reads some of the named files for a root. Each may be shared, in the root's directory, or both.
    pub(crate) fn files(
        &self,
        root: &Path,
        names: fn(&Settings) -> &[PathBuf],
    ) -> Result<Vec<InputFile>, Failure> {
        let mut paths = Vec::new();
        for (start, settings) in &self.layers {
            paths.extend(names(settings).iter().flat_map(|name| existing(name, [start.as_path(), root])));
        }
        paths.dedup();
        paths.into_iter().map(|path| self.read(path)).collect()
    }

    pub(crate) fn read(&self, path: PathBuf) -> Result<InputFile, Failure> {
        let text = variable_text::read(self.context, &path)
            .map_err(|error| invalid(formwork_http::with_causes(&error)))?;
        Ok(InputFile { path, text: Secret::new(text) })
    }

    /// The backend settings of a root that are not in files.
    pub(crate) fn backend_values(&self, root: &str) -> Vec<(String, Secret<String>)> {
        let values = self.layers.iter().flat_map(|(_, settings)| &settings.backend_values);
        values.map(|(name, value)| (name.clone(), Secret::new(value.expose().replace(ROOT, root)))).collect()
    }

    pub(crate) fn names_backend_file(&self) -> bool {
        self.layers.iter().any(|(_, settings)| !settings.backend_files.is_empty())
    }

    pub(crate) fn variables(&self) -> impl Iterator<Item = &(String, Secret<String>)> {
        self.layers.iter().flat_map(|(_, settings)| &settings.variables)
    }

    /// Fails for a file that is neither shared nor in any of these directories.
    pub(crate) fn check_files(&self, roots: &[&Path]) -> Result<(), Failure> {
        for (start, settings) in &self.layers {
            let is_missing =
                |name: &&PathBuf| existing(name, roots.iter().copied().chain([start.as_path()])).is_empty();
            if let Some(name) = settings.var_files.iter().chain(&settings.backend_files).find(is_missing) {
                let (name, start) = (name.display(), start.display());
                return Err(invalid(format!("there is no file `{name}` in `{start}` or in any root")));
            }
        }
        Ok(())
    }
}

/// The files that a name leads to from some directories.
fn existing<'d>(name: &Path, directories: impl IntoIterator<Item = &'d Path>) -> Vec<PathBuf> {
    if is_pipe(name) {
        return vec![name.to_owned()];
    }
    directories.into_iter().filter_map(|directory| directory.join(name).canonicalize().ok()).collect()
}

impl InputFile {
    pub(crate) fn is_json(&self) -> bool {
        self.text.expose().trim_start().starts_with('{')
    }

    /// The settings in a backend's file.
    pub(crate) fn settings(&self) -> Result<Inputs, Failure> {
        let text = self.text.expose();
        // A parser's message may quote a secret.
        let unreadable = || at_path(&self.path)("it is not a valid file of backend settings");
        if self.is_json() {
            return serde_json::from_str(text).map_err(|_| unreadable());
        }
        let body = parse_file(text).map_err(|_| unreadable())?;
        Ok(body.attributes().map(|own| (own.key.as_str().to_owned(), literal(&own.value))).collect())
    }
}
