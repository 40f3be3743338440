//! Parses `formwork.json`. A pull request can edit it, so it holds no credential and names nothing outside the project.

use super::formae;
use crate::files;
use crate::named_state::NamedState;
use formwork_api::json;
use formwork_control::{EnvironmentName, Refresh, RequestSource};
use formwork_core_model::{Suggest, name_problem};
use indexmap::IndexMap;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};

/// The maximum size of the file.
pub(crate) const MAX_BYTES: u64 = 64 << 10;

const KEYS: [&str; 11] = [
    formae::KEY,
    "id",
    "refresh",
    "onDrift",
    "project",
    "server",
    "database",
    "tenant",
    "environments",
    "defaultEnvironment",
    "after",
];
const ENVIRONMENT_KEYS: [&str; 6] =
    ["varFiles", "server", "database", "tenant", "workspace", "backendConfig"];
/// Parts of keys that were probably meant to name the state or its credentials.
const MEANT_FOR_STATE: [&str; 11] =
    ["server", "database", "backend", "state", "url", "db", "env", "var", "profile", "token", "password"];

/// The content of a `formwork.json`.
#[derive(Clone, Debug)]
pub(crate) struct ProjectFile {
    pub(crate) id: String,
    pub(super) state: Option<NamedState>,
    /// The name or id of the tenant.
    pub(super) tenant: Option<String>,
    /// The default of `--refresh`.
    pub(super) refresh: Refresh,
    /// Whether the default of `--on-drift` is `keep`.
    pub(super) keeps_drift: bool,
    pub(super) environments: IndexMap<String, Environment>,
    /// The environment of a command that names none.
    pub(super) default_environment: Option<String>,
    pub(super) formae: Vec<formae::Entry>,
    /// The declared order of Terraform roots.
    pub(super) after: BTreeMap<String, Vec<String>>,
    /// The unknown keys of a file that has nothing but an id and defaults. Such a file has always been allowed to have them.
    pub(super) ignored: Vec<String>,
}

/// An entry of `environments`.
#[derive(Clone, Debug)]
pub struct Environment {
    /// Relative to the project.
    pub var_files: Vec<PathBuf>,
    /// The workspace of Terraform roots that keep their own backends.
    pub workspace: Option<String>,
    /// Their backends' settings: files, and `NAME=VALUE`.
    pub backend_config: Vec<String>,
    /// Its own state, or else the project's.
    pub(super) state: Option<NamedState>,
    /// Its own tenant.
    pub(super) tenant: Option<String>,
}

impl ProjectFile {
    /// Parses and validates the text of a `formwork.json`.
    ///
    /// # Errors
    /// The problem, as a clause. It quotes no value, since one may be a credential.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let Value::Object(members) = files::json_text(text, json::REQUEST_DEPTH)? else {
            return Err("it must be a JSON object".to_owned());
        };
        // Unknown keys are tolerated only beside `id`, `formae` and the defaults of flags, and only if they do not look like a setting.
        let has_only_id = KEYS[4..].iter().all(|key| !members.contains_key(*key));
        let mut ignored = Vec::new();
        for key in unknown_keys(&members, &KEYS) {
            if !has_only_id || is_meant_for_formwork(key) {
                return Err(unknown_key(key, "", &KEYS));
            }
            ignored.push(key.to_owned());
        }
        let state = state(&members, "")?;
        let environments = match members.get("environments") {
            None => IndexMap::new(),
            Some(Value::Object(entries)) => (entries.iter())
                .map(|(name, entry)| Ok((name.clone(), Environment::parse(name, entry, state.as_ref())?)))
                .collect::<Result<_, String>>()?,
            Some(_) => return Err(r#"`environments` must be an object such as `{"dev": {}}`"#.to_owned()),
        };
        let default_environment = match members.get("defaultEnvironment").map(Value::as_str) {
            None => None,
            Some(Some(name)) if environments.contains_key(name) => Some(name.to_owned()),
            Some(_) => return Err("`defaultEnvironment` must be a name in `environments`".to_owned()),
        };
        let tenant = tenant(&members, "")?;
        let refresh = match members.get("refresh") {
            None => Refresh::All,
            Some(name) => (name.as_str().and_then(Refresh::from_name))
                .ok_or(r#"`refresh` must be "all", "changed" or "none""#)?,
        };
        let keeps_drift = match members.get("onDrift").map(Value::as_str) {
            None | Some(Some("stop")) => false,
            Some(Some("keep")) => true,
            Some(_) => return Err(r#"`onDrift` must be "stop" or "keep""#.to_owned()),
        };
        let is_for_roots = |own: &Environment| own.workspace.is_some() || !own.backend_config.is_empty();
        if members.contains_key(formae::KEY)
            && (members.contains_key("after") || environments.values().any(is_for_roots))
        {
            return Err("`after`, `workspace` and `backendConfig` are for Terraform roots on their own backends, and cannot \
                        be used with `formae`"
                .to_owned());
        }
        Ok(Self {
            after: optional(&members, "after", "", r#"an object such as `{"app": ["network"]}`"#)?,
            id: id(&members)?,
            state,
            tenant,
            refresh,
            keeps_drift,
            environments,
            default_environment,
            formae: members.get(formae::KEY).map_or(Ok(Vec::new()), formae::parse)?,
            ignored,
        })
    }

    /// Whether a text is JSON with none of this file's keys, such as a template that happens to have its name.
    pub(super) fn is_other_document(text: &str) -> bool {
        let document = serde_json::from_str::<Map<String, Value>>(text);
        document.is_ok_and(|members| !members.keys().any(|key| is_meant_for_formwork(key)))
    }
}

impl Environment {
    /// Parses an entry of `environments`. `inherited` is the project's state, which applies if the entry names none.
    fn parse(name: &str, entry: &Value, inherited: Option<&NamedState>) -> Result<Self, String> {
        if let Some(problem) = EnvironmentName::problem(name) {
            return Err(format!("the name of the environment `{name}` {problem}"));
        }
        let place = format!(" of the environment `{name}`");
        let Value::Object(members) = entry else {
            return Err(format!(
                r#"the value{place} must be an object such as `{{"varFiles": ["{name}.yaml"]}}`"#
            ));
        };
        if let Some(key) = unknown_keys(members, &ENVIRONMENT_KEYS).next() {
            return Err(unknown_key(key, &place, &ENVIRONMENT_KEYS));
        }
        let paths: Vec<String> = optional(members, "varFiles", &place, "a list of paths")?;
        if let Some(path) = paths.iter().find(|path| !stays_inside(path)) {
            return Err(format!(
                "`{path}` in `varFiles`{place} must be a relative path with `/` and without `..`"
            ));
        }
        let var_files = paths.into_iter().map(PathBuf::from).collect();
        let state = state(members, &place)?.or_else(|| inherited.cloned());
        let workspace = optional(members, "workspace", &place, "a string")?;
        let backend_config: Vec<String> =
            optional(members, "backendConfig", &place, "a list of paths and `NAME=VALUE`")?;
        if !backend_config.iter().all(|setting| setting.contains('=') || stays_inside(setting)) {
            return Err(format!(
                "a file in `backendConfig`{place} must have a relative path with `/` and without `..`"
            ));
        }
        Ok(Self { var_files, workspace, backend_config, state, tenant: tenant(members, &place)? })
    }
}

/// The value of a key that may be missing. `form` says what it must be.
fn optional<T: DeserializeOwned + Default>(
    members: &Map<String, Value>,
    key: &str,
    place: &str,
    form: &str,
) -> Result<T, String> {
    let value = members.get(key).map_or_else(|| Ok(T::default()), T::deserialize);
    value.map_err(|_| format!("`{key}`{place} must be {form}"))
}

/// Whether a path is relative, uses `/`, and has no `..`.
pub(super) fn stays_inside(path: &str) -> bool {
    let is_plain = |part| matches!(part, Component::Normal(_) | Component::CurDir);
    !path.is_empty() && !path.contains('\\') && Path::new(path).components().all(is_plain)
}

/// The project's id, which has either of two keys.
fn id(members: &Map<String, Value>) -> Result<String, String> {
    let (key, value) = match (members.get("id"), members.get("project")) {
        (Some(_), Some(_)) => return Err("it has both `id` and `project`; remove `id`".to_owned()),
        (None, Some(value)) => ("project", Some(value)),
        (value, None) => ("id", value),
    };
    let id = value.and_then(Value::as_str);
    let id = id.ok_or_else(|| format!(r#"it has no string `{key}`; add `"{key}": "a-unique-name"`"#))?;
    RequestSource::id_problem(id)
        .map_or_else(|| Ok(id.to_owned()), |problem| Err(format!("`{key}` {problem}")))
}

/// Parses the `server` or `database` of the project or of an environment. `place` names the environment in errors.
fn state(members: &Map<String, Value>, place: &str) -> Result<Option<NamedState>, String> {
    let (key, parsed) = match (members.get("server"), members.get("database")) {
        (None, None) => return Ok(None),
        (Some(url), None) => ("server", NamedState::server(url.as_str().unwrap_or_default())),
        (None, Some(url)) => ("database", NamedState::database(url.as_str().unwrap_or_default())),
        (Some(_), Some(_)) => return Err(format!("`server` and `database`{place} are both set; keep one")),
    };
    parsed.map(Some).map_err(|problem| format!("`{key}`{place} {problem}"))
}

/// Parses the `tenant` of the project or of an environment. `place` names the environment in errors.
fn tenant(members: &Map<String, Value>, place: &str) -> Result<Option<String>, String> {
    let Some(value) = members.get("tenant") else { return Ok(None) };
    let name = value.as_str().filter(|name| !name.is_empty() && name_problem(name).is_none());
    name.map(|name| Some(name.to_owned()))
        .ok_or_else(|| format!("`tenant`{place} must be a tenant's name or id"))
}

/// The keys that are not in `known`. Two others are allowed: `$schema` for editors, and `//` for a comment.
pub(super) fn unknown_keys<'m>(
    members: &'m Map<String, Value>,
    known: &'m [&str],
) -> impl Iterator<Item = &'m str> {
    members.keys().map(String::as_str).filter(|key| !known.contains(key) && !["$schema", "//"].contains(key))
}

/// Whether a key is or resembles one of this file's keys, or seems to name the state or its credentials.
fn is_meant_for_formwork(key: &str) -> bool {
    let lower = key.to_ascii_lowercase();
    // Common keys of other documents, such as `format`, resemble `formae`.
    let near = Suggest::default().nearest(key, KEYS[1..].iter().copied());
    key == formae::KEY || near.is_some() || MEANT_FOR_STATE.iter().any(|part| lower.contains(part))
}

/// The message for an unknown key, with the nearest known key or else all of them.
pub(super) fn unknown_key(key: &str, place: &str, known: &[&str]) -> String {
    let advice = match Suggest::default().nearest(key, known.iter().copied()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("the keys are `{}`", known.join("`, `")),
    };
    format!("the key `{key}`{place} is unknown; {advice}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_environment_has_the_projects_state_unless_it_names_its_own() {
        let text = r#"{"//": "a comment", "project": "a", "server": "https://dev/",
            "environments": {"dev": {}, "prod": {"varFiles": ["./a.yaml"], "database": "postgres://db/d"}}}"#;
        let file = ProjectFile::parse(text).expect("valid");
        let states =
            file.environments.values().map(|entry| entry.state.as_ref().expect("a state").to_string());
        assert_eq!(
            states.collect::<Vec<_>>(),
            ["the server `https://dev`", "the database `postgres://db/d`"]
        );
    }

    #[test]
    fn the_id_has_either_key_beside_a_server_and_a_tenant() {
        for key in ["id", "project"] {
            let text = format!(r#"{{"{key}": "a", "server": "https://h", "tenant": "shop"}}"#);
            assert_eq!(ProjectFile::parse(&text).expect("valid").id, "a");
        }
    }

    #[test]
    fn a_file_with_only_an_id_may_have_keys_of_its_own() {
        assert_eq!(ProjectFile::parse(r#"{"id": "a", "owner": "ada"}"#).expect("valid").ignored, ["owner"]);
        assert!(ProjectFile::is_other_document(r#"{"resources": {}, "parameters": {}}"#));
        assert!(
            !ProjectFile::is_other_document(r#"{"sever": "https://h"}"#)
                && !ProjectFile::is_other_document("{")
        );
    }

    #[test]
    fn a_mistake_is_named_and_no_credential_is_quoted() {
        for (members, expected) in [
            (r#""id": "a", "sever": "https://h""#, "did you mean `server`?"),
            (r#""id": "a", "refesh": "changed""#, "did you mean `refresh`?"),
            (r#""id": "a", "refresh": "canary""#, "`refresh` must be"),
            (r#""id": "a", "defaultEnvironment": "canary""#, "`defaultEnvironment` must be"),
            (r#""id": "a", "onDrift": "canary""#, "`onDrift` must be"),
            (r#""id": "a", "backend": "https://h""#, "`backend` is unknown"),
            (r#""id": "a", "token": "canary""#, "`token` is unknown"),
            (r#""project": "a", "tenant": """#, "`tenant` must be"),
            (r#""id": "a", "project": "a""#, "remove `id`"),
            (r#""server": "https://h""#, "no string `id`"),
            (r#""project": "a", "owner": "ada""#, "`owner` is unknown"),
            (r#""project": "a", "server": null"#, "`server` must be a URL"),
            (r#""project": "a", "server": "https://h", "server": "https://i""#, "server"),
            (r#""project": "a", "server": "https://h", "database": "postgres://h/d""#, "keep one"),
            (r#""project": "a", "server": "https://u:canary@h""#, "without a user"),
            (r#""project": "a", "server": "https://h/?token=canary""#, "without a user"),
            (r#""project": "a", "server": "https://h/#canary""#, "without a user"),
            (r#""project": "a", "server": "https://h/'canary'""#, "must be a URL"),
            (r#""project": "a", "server": "unix:/canary.sock""#, "must be a URL"),
            (r#""project": "a", "database": "postgres://u:canary@h/d""#, "must not contain a password"),
            (r#""project": "a", "database": "canary.db""#, "must be a URL"),
            (r#""id": "a", "environments": ["dev"]"#, "must be an object"),
            (r#""id": "a", "environments": {"-x": {}}"#, "start with a letter"),
            (r#""id": "a", "environments": {"p": "p.yaml"}"#, "must be an object"),
            (r#""id": "a", "environments": {"p": {"var_files": []}}"#, "did you mean `varFiles`?"),
            (r#""id": "a", "environments": {"p": {"varFiles": "p.yaml"}}"#, "a list of paths"),
            (r#""id": "a", "environments": {"p": {"varFiles": ["a/../../b.env"]}}"#, "relative path"),
            (r#""id": "a", "environments": {"p": {"varFiles": ["/b.env"]}}"#, "relative path"),
        ] {
            let problem = ProjectFile::parse(&format!("{{{members}}}")).expect_err(members);
            assert!(problem.contains(expected) && !problem.contains("canary"), "{members}: {problem}");
        }
    }
}
