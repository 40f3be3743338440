//! Parses the JSON file that registers custom resource types, each with a schema and an HTTP handler.
//!
//! The file is read once at start-up and rejected as a whole if it has any error, because a partial
//! registration would publish a type whose deploys all fail.

use crate::CustomTypes;
use crate::custom_type::{Capability, CustomType, Handler};
use crate::endpoint::Endpoint;
use crate::shape::Shape;
use crate::transport::Transport;
use formwork_core_model::{Json, Secret, TypeName};
use formwork_http::Proxies;
use serde_json::Map;
use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

const FILE_KEYS: [&str; 1] = ["resource_types"];
const ENTRY_KEYS: [&str; 6] =
    ["name", "description", "handler", "capabilities", "write_only_properties", "schema"];
const HANDLER_KEYS: [&str; 3] = ["url", "secret_env", "timeout_seconds"];

/// A handler's timeout if its registration sets none.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);
/// The upper limit of a handler's timeout. There must be one, because a lease is held for as long as a call may take.
const LONGEST_TIMEOUT_SECONDS: f64 = 86_400.0;

/// Why a registration file can't be used.
#[derive(Debug, thiserror::Error)]
pub enum RegistrationError {
    /// It can't be read.
    #[error("Could not read formation resource type config ({}): {reason}", file.display())]
    Unreadable {
        /// The file.
        file: PathBuf,
        /// The operating system's error.
        reason: std::io::Error,
    },
    /// It is not JSON.
    #[error("Could not parse formation resource type config ({}): {reason}{}", file.display(), mistake.map_or_default(|cause| format!("; {cause}")))]
    Unparsable {
        /// The cause, if it is a common one.
        mistake: Option<&'static str>,
        /// The file.
        file: PathBuf,
        /// The syntax error, with line and column.
        reason: serde_json::Error,
    },
    /// It is not a registration file, or some of its entries are wrong. All that is wrong is here.
    #[error("{}", problem_lines(file, problems))]
    Invalid {
        /// The file.
        file: PathBuf,
        /// The problems, in the order of the entries.
        problems: Vec<Problem>,
    },
}

/// One thing that is wrong with a registration file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The entry it is about, counted from 0; `None` for the file as such.
    pub entry: Option<usize>,
    /// The description of the problem.
    pub message: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.entry {
            Some(index) => write!(f, "resource_types[{index}]: {}", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// One line for each problem, which names the file.
fn problem_lines(file: &Path, problems: &[Problem]) -> String {
    let line = |problem| format!("Invalid formation resource type config ({}): {problem}", file.display());
    problems.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// The built-in types and the environment that a registration file is checked against.
pub struct RegistrationContext<'a> {
    /// The types that exist already.
    pub built_in: &'a [TypeName],
    /// Looks up an environment variable: the secret of a handler, or a proxy variable.
    pub variable: &'a dyn Fn(&str) -> Option<Secret<String>>,
}

impl fmt::Debug for RegistrationContext<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RegistrationContext").field("built_in", &self.built_in).finish_non_exhaustive()
    }
}

impl CustomTypes {
    /// Reads a registration file.
    ///
    /// # Errors
    /// Everything that is wrong with it, at once.
    pub fn load(
        file: &Path,
        registration_context: &RegistrationContext<'_>,
    ) -> Result<Self, RegistrationError> {
        let text = formwork_diagnostics::text::read(file)
            .map_err(|reason| RegistrationError::Unreadable { file: file.to_owned(), reason })?;
        Self::parse(file, &text, registration_context)
    }

    /// Reads the text of a registration file.
    ///
    /// # Errors
    /// Everything that is wrong with it, at once.
    pub fn parse(
        file: &Path,
        text: &str,
        registration_context: &RegistrationContext<'_>,
    ) -> Result<Self, RegistrationError> {
        let value: Json = serde_json::from_str(text).map_err(|reason| {
            let mistake = formwork_diagnostics::json_mistake(text, reason.line(), reason.column());
            RegistrationError::Unparsable { mistake, file: file.to_owned(), reason }
        })?;
        let mut parser = RegistrationParser { registration_context, entry: None, problems: Vec::new() };
        let types = parser.file(value);
        if parser.problems.is_empty() {
            let variable =
                |name: &str| (registration_context.variable)(name).map(|value| value.expose().clone());
            return Ok(Self::from_types(types, Transport::new(Proxies::from_variables(variable))));
        }
        Err(RegistrationError::Invalid { file: file.to_owned(), problems: parser.problems })
    }
}

/// Parses a registration file and collects all of its problems.
struct RegistrationParser<'a> {
    registration_context: &'a RegistrationContext<'a>,
    /// The index of the entry that is being parsed.
    entry: Option<usize>,
    problems: Vec<Problem>,
}

impl RegistrationParser<'_> {
    /// Records a problem with the current entry.
    fn problem(&mut self, message: impl Into<String>) {
        self.problems.push(Problem { entry: self.entry, message: message.into() });
    }

    /// Parses the whole document, and returns the types that could be built.
    fn file(&mut self, value: Json) -> Vec<CustomType> {
        let Json::Object(mut members) = value else {
            self.problem("must be a JSON object");
            return Vec::new();
        };
        // `$schema` is allowed and ignored.
        members.retain(|key, _| key != "$schema");
        self.report_unknown_keys("", &members, &FILE_KEYS);
        let Some(Json::Array(entries)) = members.remove("resource_types") else {
            self.problem("`resource_types` must be an array");
            return Vec::new();
        };
        let mut names = BTreeSet::new();
        let mut types = Vec::with_capacity(entries.len());
        for (index, entry) in entries.into_iter().enumerate() {
            self.entry = Some(index);
            types.extend(self.entry(entry, &mut names));
        }
        self.entry = None;
        types
    }

    /// Reports each key that is not in `known`. `place` is the prefix of the key in the message.
    fn report_unknown_keys(&mut self, place: &str, members: &Map<String, Json>, known: &[&str]) {
        for key in members.keys().filter(|key| !known.contains(&key.as_str())) {
            self.problem(format!("Unknown key '{place}{key}'. Allowed: {}", known.join(", ")));
        }
    }

    /// Parses one entry and reports all its problems; `None` if no type can be built. `names` holds the names so far.
    fn entry(&mut self, entry: Json, names: &mut BTreeSet<TypeName>) -> Option<CustomType> {
        let Json::Object(mut members) = entry else {
            self.problem("must be an object");
            return None;
        };
        self.report_unknown_keys("", &members, &ENTRY_KEYS);
        let name = self.name(members.get("name"), names);
        let description = self.description(members.get("description"));
        let handler = self.handler(members.get("handler"));
        let capabilities = self.capabilities(members.get("capabilities"));
        let write_only = self.write_only(members.get("write_only_properties"), members.get("schema"));
        // A type without a valid name is rejected anyway, but a placeholder lets its schema be checked too.
        let shape_name = name.clone().unwrap_or_else(|| "?".into());
        let schema = members.remove("schema").unwrap_or_default();
        let shape = match Shape::read(&shape_name, &description, schema, &write_only) {
            Ok(shape) => shape,
            Err(unusable) => {
                self.problem(unusable.to_string());
                return None;
            }
        };
        Some(CustomType::new(name?, handler?, &capabilities?, shape))
    }

    /// Parses `name`, which must be neither built in nor among `names`, and adds it to `names`.
    fn name(&mut self, declared: Option<&Json>, names: &mut BTreeSet<TypeName>) -> Option<TypeName> {
        let Some(name) = declared.and_then(Json::as_str).filter(|name| !name.is_empty()) else {
            self.problem("`name` is required");
            return None;
        };
        if !is_type_name(name) {
            self.problem("`name` must match ^[a-z][a-z0-9_]*$ — the same spelling built-in types use");
            return None;
        }
        let type_name = TypeName::from(name);
        if self.registration_context.built_in.contains(&type_name) {
            self.problem(format!("'{name}' is a built-in formation resource type and cannot be redefined"));
            return None;
        }
        if !names.insert(type_name.clone()) {
            self.problem(format!("'{name}' is declared more than once"));
            return None;
        }
        Some(type_name)
    }

    /// Parses the optional `description`.
    fn description(&mut self, declared: Option<&Json>) -> String {
        match declared {
            None => String::new(),
            Some(Json::String(text)) => text.clone(),
            Some(_) => {
                self.problem("`description` must be a string");
                String::new()
            }
        }
    }

    /// Parses the `handler` object.
    fn handler(&mut self, declared: Option<&Json>) -> Option<Handler> {
        let Some(Json::Object(members)) = declared else {
            self.problem("`handler` must be an object");
            return None;
        };
        self.report_unknown_keys("handler.", members, &HANDLER_KEYS);
        // All three are parsed before any `?`, so that all their problems are reported.
        let endpoint = self.url(members.get("url"));
        let secret = self.secret(members.get("secret_env"));
        let timeout = self.timeout(members.get("timeout_seconds"));
        Some(Handler { endpoint: endpoint?, secret: secret?, timeout: timeout? })
    }

    /// Parses `handler.url`.
    fn url(&mut self, declared: Option<&Json>) -> Option<Endpoint> {
        let endpoint = declared.and_then(Json::as_str).and_then(Endpoint::parse);
        if endpoint.is_none() {
            self.problem("`handler.url` must be an http(s) URL");
        }
        endpoint
    }

    /// Reads the signing key from the environment variable that `handler.secret_env` names.
    fn secret(&mut self, declared: Option<&Json>) -> Option<Secret<String>> {
        let name = declared.and_then(Json::as_str).filter(|name| {
            // No environment variable can have such a name.
            !name.is_empty() && !name.contains(['=', '\0'])
        });
        let Some(name) = name else {
            self.problem("`handler.secret_env` must be a string naming an environment variable");
            return None;
        };
        let secret = (self.registration_context.variable)(name).filter(|value| !value.expose().is_empty());
        if secret.is_none() {
            self.problem(format!("environment variable `{name}` is not set or is empty"));
        }
        secret
    }

    /// Parses the optional `handler.timeout_seconds`, rounded to milliseconds.
    fn timeout(&mut self, declared: Option<&Json>) -> Option<Duration> {
        let Some(declared) = declared else { return Some(DEFAULT_TIMEOUT) };
        // A timeout that rounds to no milliseconds would let no call pass.
        let seconds = declared.as_f64().filter(|seconds| seconds.is_finite() && *seconds >= 0.0005);
        let Some(seconds) = seconds else {
            self.problem("`handler.timeout_seconds` must be a positive number");
            return None;
        };
        if seconds > LONGEST_TIMEOUT_SECONDS {
            self.problem(format!("`handler.timeout_seconds` must be at most {LONGEST_TIMEOUT_SECONDS}"));
            return None;
        }
        Some(Duration::from_secs_f64((seconds * 1000.0).round() / 1000.0))
    }

    /// Parses the optional `capabilities`; `None` if any of them is unknown.
    fn capabilities(&mut self, declared: Option<&Json>) -> Option<Vec<Capability>> {
        let Some(declared) = declared else { return Some(Vec::new()) };
        let Json::Array(entries) = declared else {
            self.problem("`capabilities` must be an array");
            return None;
        };
        let mut capabilities = Vec::with_capacity(entries.len());
        for entry in entries {
            let name = formwork_core_model::as_text(entry);
            match Capability::parse(entry) {
                Some(capability) => capabilities.push(capability),
                None => {
                    self.problem(format!("Unknown capability '{name}'. Allowed: {}", Capability::allowed()));
                }
            }
        }
        (capabilities.len() == entries.len()).then_some(capabilities)
    }

    /// Parses `write_only_properties`. A name that the schema does not declare is an error: it would protect nothing,
    /// and the credential that it was meant for would be stored unnoticed.
    fn write_only(&mut self, declared: Option<&Json>, schema: Option<&Json>) -> Vec<String> {
        let Some(declared) = declared else { return Vec::new() };
        let names: Option<Vec<String>> = declared
            .as_array()
            .and_then(|names| names.iter().map(|name| name.as_str().map(str::to_owned)).collect());
        let Some(names) = names else {
            self.problem("`write_only_properties` must be an array of strings");
            return Vec::new();
        };
        let properties = schema.and_then(|schema| schema.get("properties")).and_then(Json::as_object);
        // A schema without `properties` is reported when the schema is read, and not once for each name.
        for name in names.iter().filter(|name| properties.is_some_and(|known| !known.contains_key(*name))) {
            self.problem(format!("`write_only_properties` names '{name}', which `schema` does not declare"));
        }
        names
    }
}

/// Whether the name matches `^[a-z][a-z0-9_]*$`.
fn is_type_name(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.chars().all(|letter| matches!(letter, 'a'..='z' | '0'..='9' | '_'))
}
