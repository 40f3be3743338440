//! `configure`: writes a connection profile to the configuration file.

use crate::args::{Configure, Global};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::json;
use formwork_api::ServerUrl;
use formwork_client::error::SessionError;
use formwork_config::{ConfigError, ConfirmedDatabases, Environment, Profiles, SharedDatabase, name};
use formwork_diagnostics::text;
use formwork_files::{Flush, Mode};
use serde_json::{Map, Value, json};
use std::fs;
use std::io::{self, BufRead as _, Read as _, Write as _};
use std::path::{Path, PathBuf};

/// The size limit of a token on standard input, in bytes.
const MAX_TOKEN: u64 = 64 << 10;

/// Writes one profile and preserves the others. The token is never printed.
pub(crate) fn run(global: &Global, arguments: &Configure) -> Result<Exit, CommandError> {
    let environment = Environment::from_process();
    if let Some(url) = &arguments.database {
        return confirm_database(url.expose(), &environment);
    }
    let profile = global.profile.as_deref().unwrap_or("default");
    let (base_url, given) = if arguments.interactive {
        (Some(ask("Base URL")?), Some(formwork_secret::Secret::new(ask("Token")?)))
    } else {
        (arguments.base_url.clone(), arguments.token.clone())
    };
    if let Some(url) = &base_url {
        url.parse::<ServerUrl>().map_err(SessionError::Endpoint)?;
    }
    let given = given.as_ref().map(formwork_secret::Secret::expose);
    let token = given.map(|token| resolve_token(token, &environment)).transpose()?;
    let ca_cert = arguments.ca_cert.as_deref().map(ca_cert_path).transpose()?;
    let path = file(&environment)?;
    let mut profiles = read(&path)?;
    // Settings that were not given keep their stored values.
    let entry = profiles.entry(profile).or_insert_with(|| json!({}));
    for (key, value) in [("baseUrl", base_url), ("token", token), ("caCert", ca_cert)] {
        if let Some(value) = value {
            entry[key] = Value::from(value);
        }
    }
    if entry["baseUrl"].as_str().is_none() {
        let message = format!("the profile `{profile}` has no server yet: pass `--base-url` too");
        return Err(CommandError::Argument(message));
    }
    let mut answer = json!({
        "profile": profile,
        "base_url": entry["baseUrl"],
        "token": if entry["token"].is_string() { "set" } else { "none" },
        "file": path,
    });
    if let Some(ca_cert) = entry.get("caCert") {
        answer["ca_cert"] = ca_cert.clone();
    }
    write(&path, &Value::Object(profiles))?;
    json::print(&answer)?;
    Ok(Exit::Done)
}

/// Asks for one line on standard input.
fn ask(what: &str) -> Result<String, CommandError> {
    write!(io::stderr(), "{what}: ")?;
    let mut line = String::new();
    io::stdin().lock().take(MAX_TOKEN).read_line(&mut line)?;
    match line.trim() {
        "" => Err(CommandError::Argument("there is no answer: pass `--base-url` and `--token`".to_owned())),
        line => Ok(line.to_owned()),
    }
}

/// Adds a database to those that a project's `formwork.json` may name.
fn confirm_database(url: &str, environment: &Environment) -> Result<Exit, CommandError> {
    let database = SharedDatabase::parse(url)
        .map_err(|problem| CommandError::Argument(format!("`--database` {problem}")))?;
    let path = ConfirmedDatabases::file(environment)
        .ok_or_else(|| CommandError::Argument("cannot save the database: `HOME` is not set".to_owned()))?;
    ConfirmedDatabases::add(&path, &database)?;
    json::print(&json!({ "database": url, "file": path }))?;
    Ok(Exit::Done)
}

/// Checks that a CA certificate file is usable, and returns its absolute path.
pub(super) fn ca_cert_path(path: &Path) -> Result<String, CommandError> {
    formwork_http::Roots::read_one(path).map_err(SessionError::Authorities)?;
    let absolute = std::path::absolute(path).ok().and_then(|path| path.into_os_string().into_string().ok());
    absolute.ok_or_else(|| CommandError::Argument("the path of `--ca-cert` must be valid UTF-8".to_owned()))
}

/// The configuration file's path with symlinks resolved, so that writing does not replace a symlink.
pub(super) fn file(environment: &Environment) -> Result<PathBuf, CommandError> {
    let path = Profiles::files(environment)
        .into_iter()
        .next()
        .ok_or_else(|| CommandError::Argument("cannot save the profile: `HOME` is not set".to_owned()))?;
    Ok(fs::canonicalize(&path).unwrap_or(path))
}

/// Returns the flag's token. For `-`, reads it from the environment, or else from standard input.
fn resolve_token(flag: &str, environment: &Environment) -> Result<String, CommandError> {
    let token = if flag != "-" {
        flag.to_owned()
    } else if let Some(token) = environment.text(name::TOKEN)? {
        token.to_owned()
    } else {
        text::read_from(io::stdin().lock(), MAX_TOKEN).map_err(|error| {
            CommandError::Argument(format!("cannot read the token from standard input: {error}"))
        })?
    };
    let token = token.trim();
    if token.is_empty() || token.contains(|letter: char| letter.is_control() || letter.is_whitespace()) {
        let message = "the token must be one non-empty line without spaces".to_owned();
        return Err(CommandError::Argument(message));
    }
    Ok(token.to_owned())
}

/// Reads and validates the existing profiles, so that an invalid file is never overwritten.
pub(super) fn read(path: &Path) -> Result<Map<String, Value>, CommandError> {
    let text = match text::read(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Map::new()),
        Err(source) => return Err(ConfigError::Io { action: "read", path: path.to_owned(), source }.into()),
    };
    Profiles::default().add(path, &text)?;
    match serde_json::from_str(&text) {
        Ok(Value::Object(profiles)) => Ok(profiles),
        // `add` has already rejected anything but an object.
        _ => Ok(Map::new()),
    }
}

/// Replaces the file atomically. Only its owner can read it.
pub(super) fn write(path: &Path, profiles: &Value) -> Result<(), CommandError> {
    let failed = |action, path: &Path| {
        let path = path.to_owned();
        move |source| CommandError::from(ConfigError::Io { action, path, source })
    };
    let directory = path.parent().unwrap_or(path);
    fs::create_dir_all(directory).map_err(failed("create", directory))?;
    let text = format!("{profiles:#}\n");
    formwork_files::write(path, text.as_bytes(), Mode::Private, Flush::Contents)
        .map_err(failed("write", path))?;
    // Syncing the directory makes the rename durable. If that fails, the system still flushes it later.
    let _ = formwork_files::flush_name(path);
    Ok(())
}
