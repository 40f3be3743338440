//! The project that a command runs in, and the environment that it was asked for.
//!
//! An *environment*, such as `dev` or `prod`, is a named set of variable files, and may have its own state and tenant.

mod formae;
mod parse;

pub use parse::Environment;
pub(crate) use parse::{MAX_BYTES, ProjectFile};

use crate::error::{FileError, ProjectError};
use crate::files;
use crate::named_state::NamedState;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The file with a project's id, its environments and the place of its state.
pub const FILE: &str = "formwork.json";

/// Whether a directory is the root of a Pkl project. A broken link counts as a `PklProject`.
pub fn is_project(directory: &Path) -> bool {
    directory.join(pkl_project::PROJECT_FILE).symlink_metadata().is_ok()
}

/// The nearest directory from here upwards that has a project.
pub fn nearest_project(directory: &Path) -> Option<PathBuf> {
    directory.ancestors().find(|at| at.join(pkl_project::PROJECT_FILE).is_file()).map(Path::to_owned)
}

/// A project's `formwork.json`, with one of its environments or none.
#[derive(Clone, Debug)]
pub struct Project {
    path: PathBuf,
    file: ProjectFile,
    environment: Option<String>,
    var_files: Vec<PathBuf>,
}

impl Project {
    /// The project of a command: that of the nearest `formwork.json` at or above the file or directory that it names. A
    /// path outside any project, or none, stands for the working directory.
    ///
    /// # Errors
    /// The file is invalid, or there is no such environment.
    pub fn select(named: Option<&Path>, environment: Option<&str>) -> Result<Option<Self>, ProjectError> {
        let named = named.and_then(directory_of);
        let mut found = named.as_deref().map(Self::nearest).transpose()?.flatten();
        // Fall back to the working directory, unless the named path is in a Pkl project without a `formwork.json`.
        if found.is_none() && !named.is_some_and(|directory| directory.ancestors().any(is_project)) {
            // A directory that was deleted is in no project.
            found = std::env::current_dir().map_or(Ok(None), |directory| Self::nearest(&directory))?;
        }
        let default = found.as_ref().and_then(|project| project.file.default_environment.clone());
        match (found, environment.or(default.as_deref())) {
            (found, None) => Ok(found),
            (Some(project), Some(name)) => project.with_environment(name).map(Some),
            (None, Some(name)) => Err(ProjectError::NoProject { environment: name.to_owned() }),
        }
    }

    /// The path of the nearest `formwork.json` above a forma that lists formae. An imported root has a nearer one, which
    /// lists none. `None` also if one of them is invalid.
    pub fn listing(forma: &Path) -> Option<PathBuf> {
        let mut found = Self::nearest(&directory_of(forma)?).ok()??;
        while found.file.formae.is_empty() {
            found = Self::nearest(found.directory().parent()?).ok()??;
        }
        Some(found.path)
    }

    /// Reads the nearest `formwork.json` at or above a directory.
    fn nearest(directory: &Path) -> Result<Option<Self>, ProjectError> {
        for directory in directory.ancestors() {
            let path = directory.join(FILE);
            // A broken link counts, so that it is reported.
            if path.symlink_metadata().is_err() {
                continue;
            }
            let invalid = |problem: String| ProjectError::Invalid { path: path.clone(), problem };
            // Opening a pipe would block.
            if !path.is_file() {
                return Err(invalid("it is not a regular file".to_owned()));
            }
            let text = files::text(&path).map_err(|error| match error {
                FileError::Read { source, .. } => invalid(source.to_string()),
                other => invalid(other.to_string()),
            })?;
            // Outside a Pkl project, an unrelated document may happen to have this name.
            if !is_project(directory) && ProjectFile::is_other_document(&text) {
                continue;
            }
            if text.len() as u64 > MAX_BYTES {
                return Err(invalid(format!("it is larger than the limit of {MAX_BYTES} bytes")));
            }
            let file = ProjectFile::parse(&text).map_err(invalid)?;
            return Ok(Some(Self { path, file, environment: None, var_files: Vec::new() }));
        }
        Ok(None)
    }

    /// Selects an environment, and resolves the paths of its variable files.
    fn with_environment(mut self, name: &str) -> Result<Self, ProjectError> {
        let Some(environment) = self.file.environments.get(name) else {
            let name = name.to_owned();
            let known = self.environments();
            return Err(ProjectError::UnknownEnvironment { name, path: self.path, known });
        };
        let root = self.path.parent().unwrap_or(&self.path);
        let here = std::env::current_dir().unwrap_or_default();
        for relative in &environment.var_files {
            let path = files::normal(&root.join(relative));
            // A missing file is reported when it is read. It may hold secrets, and not be in every clone.
            if path.canonicalize().is_ok_and(|real| !real.starts_with(root)) {
                let problem =
                    format!("the variable file `{}` is a link out of the project", relative.display());
                return Err(ProjectError::Invalid { path: self.path.clone(), problem });
            }
            self.var_files.push(path.strip_prefix(&here).unwrap_or(&path).to_owned());
        }
        self.environment = Some(name.to_owned());
        Ok(self)
    }

    /// The path of its `formwork.json`.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory of that file.
    pub(crate) fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// The formae that it lists.
    ///
    /// # Errors
    /// An entry names no file, or one outside the project.
    pub(crate) fn formae(&self) -> Result<Vec<formae::ListedForma>, ProjectError> {
        formae::list(self.directory(), &self.file.formae)
            .map_err(|problem| ProjectError::Invalid { path: self.path.clone(), problem })
    }

    /// Whether it lists any formae.
    pub fn lists_formae(&self) -> bool {
        !self.file.formae.is_empty()
    }

    /// The Terraform roots that each of some others is declared to come after, by their paths in the project.
    pub fn after(&self) -> &BTreeMap<String, Vec<String>> {
        &self.file.after
    }

    /// The entry of the selected environment.
    pub fn selected(&self) -> Option<&Environment> {
        self.file.environments.get(self.environment.as_ref()?)
    }

    /// The project inside this one that a file belongs to, if there is one. It has the same environment, if it has any.
    ///
    /// # Errors
    /// It is invalid, or lacks that environment.
    pub(crate) fn inner(&self, file: &Path) -> Result<Option<Self>, ProjectError> {
        let found = directory_of(file).as_deref().map(Self::nearest).transpose()?.flatten();
        let Some(inner) = found.filter(|inner| inner.path != self.path) else { return Ok(None) };
        let name = self.environment.clone().or_else(|| inner.file.default_environment.clone());
        let inner = match name.filter(|_| !inner.file.environments.is_empty()) {
            Some(name) => inner.with_environment(&name)?,
            None => inner,
        };
        inner.require_environment()?;
        Ok(Some(inner))
    }

    /// Whether it names a state or a tenant for the selected environment.
    pub fn names_state(&self) -> bool {
        !matches!((self.state(), self.tenant()), (Ok(None), Ok(None)))
    }

    /// Its id.
    pub fn id(&self) -> &str {
        &self.file.id
    }

    /// Its default of `--refresh`.
    pub fn refresh(&self) -> formwork_control::Refresh {
        self.file.refresh
    }

    /// Whether its default of `--on-drift` is `keep`.
    pub fn keeps_drift(&self) -> bool {
        self.file.keeps_drift
    }

    /// The project with each environment that is not selected.
    pub(crate) fn other_environments(&self) -> Vec<Self> {
        let others = self.file.environments.keys().filter(|name| Some(name.as_str()) != self.environment());
        others
            .filter_map(|name| Self { var_files: Vec::new(), ..self.clone() }.with_environment(name).ok())
            .collect()
    }

    /// The other environments whose stacks a list of the selected state may lack, if it has stacks of the `listed` ones. Sharing
    /// the state in this file proves nothing: an environment's job may name another.
    pub fn unlisted_environments(&self, listed: &[String]) -> Vec<Self> {
        let is_listed = |other: &Self| {
            self.shares_state_with(other)
                && listed.iter().any(|name| Some(name.as_str()) == other.environment())
        };
        self.other_environments().into_iter().filter(|other| !is_listed(other)).collect()
    }

    /// Whether another of its environments has its stacks in the same state and tenant.
    pub(crate) fn shares_state_with(&self, other: &Self) -> bool {
        self.state().ok() == other.state().ok() && self.tenant().ok() == other.tenant().ok()
    }

    /// The keys of its file that have no effect.
    pub fn ignored_keys(&self) -> &[String] {
        &self.file.ignored
    }

    /// The names of its environments.
    pub fn environments(&self) -> Vec<String> {
        self.file.environments.keys().cloned().collect()
    }

    /// The selected environment.
    pub fn environment(&self) -> Option<&str> {
        self.environment.as_deref()
    }

    /// The variable files of the selected environment.
    pub(crate) fn var_files(&self) -> &[PathBuf] {
        &self.var_files
    }

    /// Checks that an environment is selected, if the project has any.
    ///
    /// # Errors
    /// It has environments, and none is selected.
    pub fn require_environment(&self) -> Result<(), ProjectError> {
        if self.environment.is_some() || self.file.environments.is_empty() {
            return Ok(());
        }
        Err(ProjectError::NoEnvironment { path: self.path.clone(), known: self.environments() })
    }

    /// The place of the state; `None` if it is this machine's.
    ///
    /// # Errors
    /// That depends on the environment, and none is selected.
    pub fn state(&self) -> Result<Option<&NamedState>, ProjectError> {
        let Some(environment) = self.selected().or_else(|| self.file.environments.values().next()) else {
            return Ok(self.file.state.as_ref());
        };
        // No environment needs to be selected if all of them have the same state.
        if self.file.environments.values().any(|other| other.state != environment.state) {
            self.require_environment()?;
        }
        Ok(environment.state.as_ref())
    }

    /// The name or id of its tenant; `None` leaves the choice to the server.
    ///
    /// # Errors
    /// That depends on the environment, and none is selected.
    pub fn tenant(&self) -> Result<Option<&str>, ProjectError> {
        let shared = self.file.tenant.as_deref();
        if let Some(selected) = self.selected() {
            return Ok(selected.tenant.as_deref().or(shared));
        }
        let mut tenants = self.file.environments.values().map(|entry| entry.tenant.as_deref().or(shared));
        let first = tenants.next().unwrap_or(shared);
        if tenants.any(|other| other != first) {
            self.require_environment()?;
        }
        Ok(first)
    }

    /// Every server and database that it names, for any environment.
    pub(crate) fn states(&self) -> impl Iterator<Item = &NamedState> {
        self.file.state.iter().chain(self.file.environments.values().filter_map(|entry| entry.state.as_ref()))
    }
}

/// The real path of a directory, or of the nearest one that exists above a file or a new directory.
fn directory_of(path: &Path) -> Option<PathBuf> {
    std::path::absolute(path).ok()?.ancestors().find(|ancestor| ancestor.is_dir())?.canonicalize().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    const TWO_STATES: &str = r#"{"project": "outer", "server": "https://dev", "environments":
        {"dev": {"varFiles": ["vars/dev.yaml"]}, "prod": {"server": "https://prod"}}}"#;

    fn tree(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().expect("a directory");
        for (name, text) in files {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("made");
            fs::write(path, text).expect("written");
        }
        root
    }

    #[test]
    fn the_nearest_file_of_a_project_counts() {
        let root = tree(&[
            (FILE, TWO_STATES),
            ("module/PklProject", ""),
            ("templates/formwork.json", r#"{"resources": {}}"#),
            ("inner/formwork.json", r#"{"id": "inner"}"#),
        ]);
        for (path, id) in [
            ("main.pkl", "outer"),
            ("module/main.pkl", "outer"),
            ("templates/formwork.json", "outer"),
            ("not/made/yet", "outer"),
            ("inner", "inner"),
            ("inner/../main.pkl", "outer"),
        ] {
            let project = Project::select(Some(&root.path().join(path)), None).expect(path).expect(path);
            assert_eq!(project.id(), id, "{path}");
        }
    }

    #[test]
    fn the_state_needs_an_environment_only_if_it_depends_on_one() {
        let state = |text: &str, environment| {
            let project =
                Project::select(Some(tree(&[(FILE, text)]).path()), environment)?.expect("a project");
            project.state().map(|state| state.expect("a state").to_string())
        };
        assert!(matches!(state(TWO_STATES, None), Err(ProjectError::NoEnvironment { .. })));
        assert!(matches!(state(TWO_STATES, Some("qa")), Err(ProjectError::UnknownEnvironment { .. })));
        assert_eq!(state(TWO_STATES, Some("prod")).expect("known"), "the server `https://prod`");
        let same = TWO_STATES.replace("//prod", "//dev/");
        assert_eq!(state(&same, None).expect("the same for all"), "the server `https://dev`");
    }

    #[test]
    fn an_environment_has_the_projects_tenant_unless_it_names_its_own() {
        let text =
            r#"{"project": "a", "tenant": "shop", "environments": {"dev": {}, "prod": {"tenant": "live"}}}"#;
        let root = tree(&[(FILE, text)]);
        let project =
            |environment| Project::select(Some(root.path()), environment).expect("valid").expect("found");
        assert_eq!(project(Some("dev")).tenant().expect("selected"), Some("shop"));
        assert_eq!(project(Some("prod")).tenant().expect("selected"), Some("live"));
        assert!(matches!(project(None).tenant(), Err(ProjectError::NoEnvironment { .. })));
    }

    #[test]
    fn no_link_leads_to_variables_outside_the_project() {
        let root = tree(&[(FILE, TWO_STATES)]);
        let outside = tree(&[("dev.yaml", "")]);
        std::os::unix::fs::symlink(outside.path(), root.path().join("vars")).expect("linked");
        let error = Project::select(Some(root.path()), Some("dev")).expect_err("a link");
        assert!(error.to_string().contains("is a link out of the project"), "{error}");
    }
}
