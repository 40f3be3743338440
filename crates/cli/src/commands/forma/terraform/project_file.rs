//! Edits the `formwork.json` of an imported project, and the variable files that an import writes for its environments.

use crate::context::context;
use crate::error::CommandError;
use formwork_client::project::id;
use formwork_diagnostics::text;
use serde_json::{Map, Value, json};
use std::path::{Path, PathBuf};

const DEFAULT_KEY: &str = "defaultEnvironment";

/// The `formwork.json` of a directory.
pub(super) struct ProjectFile {
    directory: PathBuf,
    document: Value,
}

/// The members of the JSON object in a file; none if there is no such file.
fn read_object(path: &Path) -> Result<Map<String, Value>, CommandError> {
    if !path.exists() {
        return Ok(Map::new());
    }
    let text = text::read(path).map_err(CommandError::reading(path))?;
    serde_json::from_str(&text).map_err(|_| {
        CommandError::Unavailable(format!("`{}` is not a JSON object; nothing was imported", path.display()))
    })
}

fn write_json(path: PathBuf, document: &Value) -> Result<(), CommandError> {
    std::fs::create_dir_all(path.parent().unwrap_or(&path))
        .and_then(|()| formwork_files::rewrite(&path, format!("{document:#}\n").as_bytes()))
        .map_err(CommandError::writing(path))
}

/// The path of an environment's variable file in the project.
pub(super) fn values_file(environment: &str) -> String {
    format!("environments/{environment}.json")
}

/// The settings of the command's project that say where its state is.
fn place_of_state() -> Result<Map<String, Value>, CommandError> {
    let context = context();
    let mut place = Map::new();
    let Some(project) = context.project()? else { return Ok(place) };
    project.require_environment()?;
    let shared = Value::Object(read_object(project.path())?);
    let own = &shared["environments"][project.environment().unwrap_or_default()];
    let state = if own["server"].is_null() && own["database"].is_null() { &shared } else { own };
    for (key, holder) in [("server", state), ("database", state), ("tenant", &shared), ("tenant", own)] {
        if let Some(value) = holder.get(key) {
            place.insert(key.to_owned(), value.clone());
        }
    }
    Ok(place)
}

impl ProjectFile {
    /// Reads the file, or prepares a new one. That names the state which this command uses, so that later commands in
    /// the directory find the same stacks.
    pub(super) fn from_directory(directory: &Path) -> Result<Self, CommandError> {
        let mut members = read_object(&directory.join(id::FILE))?;
        if members.is_empty() {
            let new: Value =
                serde_json::from_str(&id::new_file(&id::name_of_new(directory)?)).unwrap_or_default();
            members = place_of_state()?;
            let key = if members.is_empty() { "id" } else { "project" };
            members.insert(key.to_owned(), new["id"].clone());
        }
        Ok(Self { directory: directory.to_owned(), document: members.into() })
    }

    /// Writes the file, unless it has this content.
    pub(super) fn write(&self) -> Result<(), CommandError> {
        let path = self.directory.join(id::FILE);
        if self.document.as_object() == Some(&read_object(&path)?) {
            return Ok(());
        }
        write_json(path, &self.document)
    }

    pub(super) fn environments(&self) -> Vec<String> {
        self.document["environments"].as_object().into_iter().flat_map(Map::keys).cloned().collect()
    }

    /// Whether an environment has its own state or tenant.
    pub(super) fn has_separate_states(&self) -> bool {
        let mut entries = self.document["environments"].as_object().into_iter().flat_map(Map::values);
        entries.any(|entry| ["server", "database", "tenant"].iter().any(|key| entry.get(key).is_some()))
    }

    /// Adds an environment, or only its variable file, which any others override. The first environment is the default.
    pub(super) fn add_environment(&mut self, name: &str) {
        if self.environments().is_empty() {
            self.document[DEFAULT_KEY] = name.into();
        }
        let own = Value::from(values_file(name));
        match &mut self.document["environments"][name]["varFiles"] {
            Value::Array(files) if files.contains(&own) => {}
            Value::Array(files) => files.insert(0, own),
            missing => *missing = json!([own]),
        }
    }

    /// Makes commands name their environment. Returns whether there was a default.
    pub(super) fn remove_default(&mut self) -> bool {
        self.document.as_object_mut().is_some_and(|members| members.shift_remove(DEFAULT_KEY).is_some())
    }

    pub(super) fn values(&self, environment: &str) -> Result<Map<String, Value>, CommandError> {
        read_object(&self.directory.join(values_file(environment)))
    }

    pub(super) fn write_values(
        &self,
        environment: &str,
        values: Map<String, Value>,
    ) -> Result<(), CommandError> {
        write_json(self.directory.join(values_file(environment)), &values.into())
    }
}
