//! The tokens of private registries and mirrors, from the places where Terraform and OpenTofu keep them.

use crate::ui::say;
use formwork_config::{Environment, name};
use formwork_diagnostics::clean;
use formwork_provider_install::{CliConfig, Source};
use formwork_secret::Secret;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

/// The size limit of a file with credentials, in bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// Tokens by `HOST` or `HOST:PORT`.
type Tokens = BTreeMap<String, Secret<String>>;

/// The user's tokens, if any source is a server. A variable wins over the login file, and that over the CLI configuration.
pub(super) fn all(sources: &[Source], environment: &Environment) -> Tokens {
    let mut tokens = Tokens::new();
    if sources.iter().all(|source| matches!(source, Source::Directory(_))) {
        return tokens;
    }
    let config = super::sources::cli_config_file(environment).and_then(|path| CliConfig::read(&path).ok());
    tokens.extend(config.unwrap_or_default().tokens);
    if let Some(path) = login_file(environment) {
        if let Some(saved) = saved(&path) {
            tokens.extend(saved);
        } else {
            let path = clean(&path.to_string_lossy());
            say(format_args!("warning: cannot read `{path}` as JSON, so its tokens are not used"));
        }
    }
    // Terraform's convention for `TF_TOKEN_HOST`: `_` stands for a dot, and `__` for a hyphen.
    let variable = |name: &str| {
        let host = name.strip_prefix("TF_TOKEN_")?.replace("__", "-").replace('_', ".");
        Some((host.to_ascii_lowercase(), environment.secret(name)?))
    };
    let variables: Tokens = environment.names().filter_map(variable).collect();
    // A shell cannot put a port into a variable's name, so the variable also covers the port of a source.
    let with_port = |source: &Source| {
        let (Source::Mirror(url) | Source::Registry(url)) = source else { return None };
        let host = url.host_str()?;
        Some((format!("{host}:{}", url.port()?), variables.get(host)?.clone()))
    };
    tokens.extend(sources.iter().filter_map(with_port));
    tokens.extend(variables);
    tokens
}

/// The file that `terraform login` or `tofu login` wrote, if there is one.
fn login_file(environment: &Environment) -> Option<PathBuf> {
    let directories = [(name::HOME, ".terraform.d"), (name::XDG_CONFIG_HOME, "opentofu")].into_iter();
    directories
        .filter_map(|(variable, folder)| {
            Some(environment.path(variable)?.join(folder).join("credentials.tfrc.json"))
        })
        .find(|path| path.is_file())
}

/// The user's logins of OCI registries, if any source is one. The CLI configuration wins over the files of Podman and Docker.
pub(super) fn oci_logins(sources: &[Source], environment: &Environment) -> Tokens {
    let mut logins = Tokens::new();
    if !sources.iter().any(|source| matches!(source, Source::Oci(_))) {
        return logins;
    }
    // A later file wins.
    let files = [
        (name::HOME, ".docker/config.json"),
        (name::HOME, ".config/containers/auth.json"),
        (name::XDG_CONFIG_HOME, "containers/auth.json"),
        ("XDG_RUNTIME_DIR", "containers/auth.json"),
    ];
    for document in
        files.into_iter().filter_map(|(variable, file)| json(&environment.path(variable)?.join(file)))
    {
        for (key, entry) in document["auths"].as_object().into_iter().flatten() {
            let key = key.trim_start_matches("https://").trim_end_matches('/');
            let login = entry["auth"].as_str().filter(|auth| !auth.is_empty());
            logins.extend(login.map(|auth| (key.to_owned(), Secret::new(auth.to_owned()))));
        }
    }
    let config = super::sources::cli_config_file(environment).and_then(|path| CliConfig::read(&path).ok());
    logins.extend(config.unwrap_or_default().oci_logins);
    logins
}

/// Reads a JSON file; `None` if it is missing, too large or invalid.
fn json(path: &Path) -> Option<Value> {
    let mut content = Vec::new();
    File::open(path).ok()?.take(MAX_FILE_BYTES).read_to_end(&mut content).ok()?;
    serde_json::from_slice(&content).ok()
}

/// The tokens in the file of `terraform login`; `None` if it cannot be read as JSON.
fn saved(path: &Path) -> Option<Tokens> {
    let document = json(path)?;
    let token = |(host, entry): (&String, &Value)| {
        Some((host.to_ascii_lowercase(), Secret::new(entry["token"].as_str()?.to_owned())))
    };
    Some(document["credentials"].as_object().into_iter().flatten().filter_map(token).collect())
}
