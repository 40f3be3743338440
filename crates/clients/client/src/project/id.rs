//! A project's id, in `formwork.json` beside its `PklProject`. A stack remembers the id of the project that applied it.

use super::definition::is_project;
use crate::error::FileError;
use crate::files;
use crate::named_state::NamedState;
use crate::project_file::{MAX_BYTES, Project, ProjectFile};
use serde_json::json;
use std::path::{Path, PathBuf};

pub use crate::project_file::FILE;

/// The maximum length, in characters, of a name that is derived from a directory.
const MAX_NAME: usize = 60;

/// Where a command was run from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Source {
    /// The id of the project, if it has one.
    pub project: Option<String>,
    /// The forma, or without one the directory of a project that has no id. It is relative to a project that has an id, so that all its clones agree, and otherwise absolute.
    pub file: Option<String>,
}

impl Source {
    /// The source of a forma.
    ///
    /// # Errors
    /// Its project's id cannot be read.
    pub fn of_file(file: &Path) -> Result<Self, FileError> {
        let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty());
        let directory = resolved(directory.unwrap_or(Path::new(".")))?;
        let path = directory.join(file.file_name().unwrap_or_default());
        let found = find(&directory)?;
        let shown = found.as_ref().and_then(|(root, _)| path.strip_prefix(root).ok()).unwrap_or(&path);
        Ok(Self { file: Some(shown.display().to_string()), project: found.map(|(_, id)| id) })
    }

    /// The source of a command that names no forma.
    ///
    /// # Errors
    /// The id of the working directory's project cannot be read.
    pub fn of_working_directory() -> Result<Self, FileError> {
        // A directory that was deleted is in no project.
        let Ok(directory) = std::env::current_dir() else { return Ok(Self::default()) };
        let project = find(&directory)?.map(|(_, id)| id);
        let root = directory.ancestors().find(|at| project.is_none() && is_project(at));
        Ok(Self { project, file: root.map(|root| root.display().to_string()) })
    }
}

/// The canonical path of a directory.
fn resolved(directory: &Path) -> Result<PathBuf, FileError> {
    directory.canonicalize().map_err(|source| FileError::Read { path: directory.to_owned(), source })
}

/// The directory and the id of the nearest project, unless that has no id.
fn find(directory: &Path) -> Result<Option<(&Path, String)>, FileError> {
    let Some(root) = directory.ancestors().find(|at| is_project(at)) else { return Ok(None) };
    let path = root.join(FILE);
    let text = match files::read_text(&path, MAX_BYTES) {
        Err(FileError::Read { source, .. }) if source.kind() == std::io::ErrorKind::NotFound => {
            return Ok(None);
        }
        read => read?,
    };
    let file = ProjectFile::parse(&text).map_err(|problem| FileError::ProjectId { path, problem })?;
    Ok(Some((root, file.id)))
}

/// The name of a new project, from its directory. It needs no quoting in Pkl, a shell or a query.
///
/// # Errors
/// The directory does not exist.
pub fn name_of(directory: &Path) -> Result<String, FileError> {
    Ok(plain_name(&resolved(directory)?.file_name().unwrap_or_default().to_string_lossy()))
}

/// Like [`name_of`], for a directory that may not exist yet.
pub fn name_of_new(directory: &Path) -> Result<String, FileError> {
    match directory.file_name() {
        Some(name) if !directory.exists() => Ok(plain_name(&name.to_string_lossy())),
        _ => name_of(directory),
    }
}

/// Reduces a name to letters, digits, `_`, `.` and `-`, and shortens it. An empty result becomes `main`.
fn plain_name(name: &str) -> String {
    let words = name.split(|letter: char| !letter.is_alphanumeric() && !"_.".contains(letter));
    let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
    let name: String = name.trim_start_matches(['.', '-']).chars().take(MAX_NAME).collect();
    if name.is_empty() { "main".to_owned() } else { name }
}

/// The content of [`FILE`] for a new project.
pub fn new_file(name: &str) -> String {
    format!("{:#}\n", json!({ "id": new_id(name) }))
}

/// Like [`new_file`], for a project that uses the state, the tenant and the selected environment of `origin`. `None` if
/// that names none of them.
pub fn new_file_like(name: &str, origin: &Project) -> Option<String> {
    // Either is undecided only if a variable or a profile has chosen the state, as it will for the new project.
    let state = origin.state().ok().flatten();
    let tenant = origin.tenant().ok().flatten();
    if state.is_none() && tenant.is_none() && origin.environment().is_none() {
        return None;
    }
    let mut file = json!({ "project": new_id(name) });
    match state {
        Some(NamedState::Server(server)) => file["server"] = server.to_string().into(),
        Some(NamedState::Database(database)) => file["database"] = database.to_string().into(),
        None => {}
    }
    if let Some(tenant) = tenant {
        file["tenant"] = tenant.into();
    }
    if let Some(environment) = origin.environment() {
        file["environments"] = json!({ environment: {} });
        file["defaultEnvironment"] = environment.into();
    }
    Some(format!("{file:#}\n"))
}

/// A project's name, so that people recognise the id, and a random part.
fn new_id(name: &str) -> String {
    let name = if name.is_ascii() { name } else { "project" };
    format!("{name}-{}", formwork_secret::hex(&formwork_secret::random_bytes::<6>()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_control::RequestSource;
    use std::fs;

    #[test]
    fn any_directory_gives_a_plain_name_and_a_valid_id() {
        let long = "x".repeat(200);
        for (directory, name) in [
            ("billing", "billing"),
            ("my_site.v2-eu", "my_site.v2-eu"),
            ("a \"b\" \\(c)", "a-b-c"),
            (".hidden", "hidden"),
            ("$targets", "targets"),
            ("größe", "größe"),
            ("", "main"),
            (&long, &long[..MAX_NAME]),
        ] {
            assert_eq!(plain_name(directory), name);
            let file: serde_json::Value = serde_json::from_str(&new_file(name)).expect("JSON");
            assert_eq!(RequestSource::id_problem(file["id"].as_str().expect("an id")), None, "{name}");
        }
        assert_ne!(new_file("site"), new_file("site"));
    }

    #[test]
    fn a_project_like_another_has_its_own_id_and_the_state_of_the_selected_environment() {
        let project = |text: &str, environment: Option<&str>| {
            let root = tempfile::tempdir().expect("a directory");
            fs::write(root.path().join(FILE), text).expect("written");
            Project::select(Some(root.path()), environment).expect("valid").expect("found")
        };
        let text = r#"{"project": "shop", "tenant": "team", "environments": {
            "dev": {"database": "postgres://db/d?sslmode=require"}, "prod": {"server": "https://prod"}}}"#;
        for environment in ["dev", "prod"] {
            let origin = project(text, Some(environment));
            let new = project(&new_file_like("found", &origin).expect("a file"), None);
            assert!(new.id().starts_with("found-") && new.shares_state_with(&origin), "{new:?}");
            assert_eq!(new.environment(), Some(environment));
        }
        assert_eq!(new_file_like("found", &project(r#"{"id": "shop"}"#, None)), None);
    }

    #[test]
    fn a_forma_has_the_id_of_its_nearest_project_only() {
        let root = tempfile::tempdir().expect("a directory");
        let root = root.path().canonicalize().expect("there");
        let write = |name: &str, text: &str| {
            fs::create_dir_all(root.join(name).parent().expect("a parent")).expect("made");
            fs::write(root.join(name), text).expect("written");
        };
        for name in ["PklProject", "envs/prod.pkl", "nested/PklProject"] {
            write(name, "");
        }
        write(FILE, r#"{"id": "site-1"}"#);
        let of = |file: &str| Source::of_file(&root.join(file));
        let expected = Source { project: Some("site-1".to_owned()), file: Some("envs/prod.pkl".to_owned()) };
        assert_eq!(of("nested/../envs/prod.pkl").expect("read"), expected);
        let absolute = root.join("nested/main.pkl").display().to_string();
        assert_eq!(of("nested/main.pkl").expect("read"), Source { project: None, file: Some(absolute) });
        for broken in ["", "[]", r#"{"Id": "a"}"#, r#"{"id": "a b"}"#] {
            write(FILE, broken);
            assert!(matches!(of("envs/prod.pkl"), Err(FileError::ProjectId { .. })), "{broken}");
        }
    }
}
