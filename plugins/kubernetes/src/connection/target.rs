//! A target's configuration, and the client configuration that it leads to.

use super::program::is_bearer_token;
use super::{cloud, oidc, ovh};
use crate::failure::{Cause, Failure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_core_model::{Json, Secret};
use formwork_plugin::HostPaths;
use kube::Config;
use kube::config::{Context, KubeConfigOptions, Kubeconfig, KubeconfigError};
use serde_json::json;
use std::path::{Path, PathBuf};

/// How a target finds its cluster.
pub(super) enum Target {
    /// A context of some kubeconfig files, of which the first that sets a value wins.
    Kubeconfig { files: Vec<PathBuf>, context: Option<String> },
    /// The service account of this pod.
    InCluster,
    /// A kubeconfig that consists of the target's own values.
    Endpoint(Secret<Json>),
    /// Such a kubeconfig, whose user is at this path of the API of OVHcloud.
    Ovh(Secret<Json>, String),
}

impl Target {
    /// Reads a target's configuration, whose `Auth.Type` selects how the cluster is found.
    pub(super) fn parse(config: &Json) -> Result<Self, Failure> {
        let auth = &config["Auth"];
        if !config.is_object() || !(auth.is_object() || auth.is_null()) {
            return Err(unusable("the target's configuration and its `Auth` must be objects"));
        }
        match text(auth, "Type")? {
            None | Some("Kubeconfig") => Self::kubeconfig(text(auth, "Kubeconfig")?, text(auth, "Context")?),
            Some("InCluster") => Ok(Self::InCluster),
            Some("Endpoint") => Self::endpoint(auth),
            Some(kind @ ("EKS" | "GKE" | "AKS" | "OCI" | "OVH")) => Self::cloud(kind, auth),
            Some(other) => Err(cloud::unsupported(other)),
        }
    }

    /// A target that uses a kubeconfig file, whose path must be absolute.
    fn kubeconfig(named: Option<&str>, context: Option<&str>) -> Result<Self, Failure> {
        let target = Self::located(named.map(Path::new), context);
        // The plugin does not run in the user's directory, and with an agent not even on the user's machine.
        if let Some(relative) = target.files().iter().find(|file| file.is_relative()) {
            let path = relative.display();
            return Err(unusable(format!(
                "the kubeconfig path `{path}` must be absolute or begin with `~/`"
            )));
        }
        Ok(target)
    }

    /// A context of the user's own kubeconfig, whose path may be relative to the working directory.
    pub(super) fn of_user(named: Option<&Path>, context: Option<&str>) -> Self {
        let mut target = Self::located(named, context);
        if let Self::Kubeconfig { files, .. } = &mut target {
            for file in files {
                *file = std::path::absolute(&*file).unwrap_or_else(|_| file.clone());
            }
        }
        target
    }

    /// Like kubectl: the named file, else `KUBECONFIG`, else `~/.kube/config`, else this pod's service account.
    fn located(named: Option<&Path>, context: Option<&str>) -> Self {
        let home = PathBuf::from(std::env::var_os("HOME").unwrap_or_default());
        let listed = std::env::var_os("KUBECONFIG").filter(|value| !value.is_empty());
        let files = match (named, listed) {
            (Some(path), _) => {
                vec![path.strip_prefix("~").map_or_else(|_| path.into(), |rest| home.join(rest))]
            }
            (None, Some(listed)) => {
                std::env::split_paths(&listed).filter(|path| path != Path::new("")).collect()
            }
            (None, None) => {
                let file = home.join(".kube/config");
                if context.is_none()
                    && !file.exists()
                    && std::env::var_os("KUBERNETES_SERVICE_HOST").is_some()
                {
                    return Self::InCluster;
                }
                vec![file]
            }
        };
        Self::Kubeconfig { files, context: context.map(str::to_owned) }
    }

    /// A target with an explicit server, and a token or a client certificate.
    fn endpoint(auth: &Json) -> Result<Self, Failure> {
        let server = server(auth)?;
        let certificate = pem(auth, "ClientCertificate")?;
        let key = pem(auth, "ClientKey")?;
        if certificate.is_some() != key.is_some() {
            return Err(unusable("the target needs both `clientCertificate` and `clientKey`, or neither"));
        }
        let user = json!({"token": text(auth, "Token")?, "client-certificate-data": certificate, "client-key-data": key});
        Self::values(&server, auth, &user).map(Self::Endpoint)
    }

    /// A target in a managed cluster, whose credentials come from the cloud `kind`.
    fn cloud(kind: &str, auth: &Json) -> Result<Self, Failure> {
        let server = server(auth)?;
        if !server.starts_with("https://") {
            return Err(unusable(
                "the target's `endpoint` must be an `https:` URL, since it gets the cloud's token",
            ));
        }
        if kind == "OVH" {
            return Ok(Self::Ovh(Self::values(&server, auth, &Json::Null)?, ovh::path(auth)?));
        }
        Self::values(&server, auth, &json!({"exec": cloud::exec(kind, auth, &server)?})).map(Self::Endpoint)
    }

    /// Builds a kubeconfig with one cluster and one user.
    fn values(server: &str, auth: &Json, user: &Json) -> Result<Secret<Json>, Failure> {
        let cluster =
            json!({"server": server, "certificate-authority-data": pem(auth, "CertificateAuthority")?});
        Ok(Secret::new(json!({
            "current-context": "target",
            "contexts": [{"name": "target", "context": {"cluster": "target", "user": "target"}}],
            "clusters": [{"name": "target", "cluster": cluster}],
            "users": [{"name": "target", "user": user}],
        })))
    }

    /// The files whose change makes a client obsolete.
    pub(super) fn files(&self) -> &[PathBuf] {
        match self {
            Self::Kubeconfig { files, .. } => files,
            Self::InCluster | Self::Endpoint(_) | Self::Ovh(..) => &[],
        }
    }

    /// Loads the configuration of a client.
    pub(super) async fn config(&self) -> Result<Config, Failure> {
        match self {
            Self::InCluster => Config::incluster()
                .map_err(|error| unusable(format!("cannot use this pod's service account: {error}"))),
            Self::Kubeconfig { files, context } => {
                let host = HostPaths::of_this_process();
                let config = load(merged(files, &host)?, context.clone()).await?;
                if !oidc::is_due(&config.auth_info) {
                    return Ok(config);
                }
                // kubectl renews the OIDC token and rewrites the kubeconfig, which is then read again.
                let failure = oidc::renew(files, context.as_deref()).await;
                let config = load(merged(files, &host)?, context.clone()).await?;
                if oidc::is_due(&config.auth_info) { Err(failure) } else { Ok(config) }
            }
            Self::Endpoint(values) => load_values(values.expose().clone()).await,
            Self::Ovh(values, path) => {
                let mut values = values.expose().clone();
                values["users"][0]["user"] = ovh::user(path).await?.into_exposed();
                load_values(values).await
            }
        }
    }
}

/// [`load`] for a kubeconfig that was built from the target's own values.
async fn load_values(values: Json) -> Result<Config, Failure> {
    let kubeconfig = serde_json::from_value(values);
    load(kubeconfig.map_err(|_| unusable("the target's credentials are malformed"))?, None).await
}

/// The URL of the target's API server.
fn server(auth: &Json) -> Result<String, Failure> {
    let endpoint = text(auth, "Endpoint")?.ok_or_else(|| unusable("the target has no `endpoint`"))?;
    // Some clouds report a bare host.
    Ok(if endpoint.contains("://") { endpoint.to_owned() } else { format!("https://{endpoint}") })
}

/// Reads and merges kubeconfig files. As for kubectl, a file that does not exist is skipped if there are others.
fn merged(files: &[PathBuf], host: &HostPaths) -> Result<Kubeconfig, Failure> {
    let any_exists = files.iter().any(|file| file.exists());
    let mut merged = Kubeconfig::default();
    for file in files.iter().filter(|file| file.exists() || !any_exists) {
        check_not_private(file, host)?;
        let unreadable = |error| {
            let reason = match error {
                KubeconfigError::ReadConfig(source, _) => source.to_string(),
                // The parser's message quotes the file, which has credentials.
                KubeconfigError::Parse(source) => {
                    let part =
                        source.location().map_or_else(|| "it".to_owned(), |at| format!("line {}", at.line()));
                    let text = std::fs::read_to_string(file).unwrap_or_default();
                    let hint = formwork_rules::pasted_text_hint(&text).map(|hint| format!("; {hint}"));
                    format!("{part} is malformed{}", hint.unwrap_or_default())
                }
                other => other.to_string(),
            };
            unusable(format!("cannot read the kubeconfig `{}`: {reason}", file.display()))
        };
        merged = Kubeconfig::read_from(file).and_then(|next| merged.merge(next)).map_err(unreadable)?;
    }
    // The files that the kubeconfig names must not be Formwork's own either. Reading has made their paths absolute.
    let clusters = merged.clusters.iter().filter_map(|entry| entry.cluster.as_ref());
    let users = merged.auth_infos.iter().filter_map(|entry| entry.auth_info.as_ref());
    let of_users = users.flat_map(|user| [&user.token_file, &user.client_key, &user.client_certificate]);
    for file in of_users.chain(clusters.map(|cluster| &cluster.certificate_authority)).flatten() {
        check_not_private(Path::new(file), host)?;
    }
    Ok(merged)
}

/// Rejects a file that belongs to Formwork itself.
fn check_not_private(file: &Path, host: &HostPaths) -> Result<(), Failure> {
    if !host.is_private(file) {
        return Ok(());
    }
    Err(unusable(format!(
        "`{}` belongs to Formwork's own data directory, keys or configuration, which no target can reach",
        file.display()
    )))
}

/// Turns a kubeconfig into the client configuration of the named context, or else of the current one.
async fn load(mut kubeconfig: Kubeconfig, context: Option<String>) -> Result<Config, Failure> {
    let known: Vec<String> = kubeconfig.contexts.iter().map(|entry| format!("`{}`", entry.name)).collect();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    check_token(&mut kubeconfig, context.as_deref())?;
    let has_proxy = has_own_proxy(&kubeconfig, context.as_deref());
    let options = KubeConfigOptions { context, ..KubeConfigOptions::default() };
    let mut config = Config::from_custom_kubeconfig(kubeconfig, &options).await.map_err(|error| {
        unusable(match error {
            KubeconfigError::LoadContext(name) => {
                format!("the kubeconfig has no context `{name}`; it has {known}")
            }
            KubeconfigError::CurrentContextNotSet => {
                format!("the kubeconfig has no current context: set the target's `context`; it has {known}")
            }
            other => format!("cannot use the cluster's configuration: {other}"),
        })
    })?;
    // `kube` falls back to `HTTPS_PROXY`, and ignores `NO_PROXY`.
    if !has_proxy {
        config.proxy_url = None;
    }
    Ok(config)
}

/// The named context, or else the current one.
fn context_of<'a>(kubeconfig: &'a Kubeconfig, name: Option<&str>) -> Option<&'a Context> {
    let name = name.or(kubeconfig.current_context.as_deref());
    kubeconfig.contexts.iter().find(|entry| Some(entry.name.as_str()) == name)?.context.as_ref()
}

/// Whether the context's cluster sets `proxy-url`.
fn has_own_proxy(kubeconfig: &Kubeconfig, context: Option<&str>) -> bool {
    let name = context_of(kubeconfig, context).map(|selected| &selected.cluster);
    let cluster = kubeconfig.clusters.iter().find(|entry| Some(&entry.name) == name);
    cluster.and_then(|entry| entry.cluster.as_ref()?.proxy_url.as_ref()).is_some_and(|url| !url.is_empty())
}

/// Loads the token of a context's user, trims it as kubectl does, and rejects one that cannot be a bearer token.
fn check_token(kubeconfig: &mut Kubeconfig, context: Option<&str>) -> Result<(), Failure> {
    let user = context_of(kubeconfig, context).and_then(|selected| selected.user.clone());
    let named = kubeconfig.auth_infos.iter_mut().find(|entry| Some(&entry.name) == user.as_ref());
    let Some(auth) = named.and_then(|entry| entry.auth_info.as_mut()) else { return Ok(()) };
    let written = Secret::new(serde_json::to_value(&*auth).unwrap_or_default());
    let token = Secret::new(match (written.expose()["token"].as_str(), &auth.token_file) {
        (Some(token), _) => token.to_owned(),
        (None, Some(file)) => std::fs::read_to_string(file)
            .map_err(|error| unusable(format!("cannot read the token file `{file}`: {error}")))?,
        (None, None) => return Ok(()),
    });
    let token = token.expose().trim();
    if !is_bearer_token(token) {
        return Err(Failure::new(
            Cause::Credentials,
            "the token has characters that a bearer token cannot have",
        ));
    }
    auth.token = Some(token.into());
    Ok(())
}

/// A string member. An empty one counts as unset.
pub(super) fn text<'a>(auth: &'a Json, key: &str) -> Result<Option<&'a str>, Failure> {
    match &auth[key] {
        Json::Null => Ok(None),
        Json::String(text) => Ok(Some(text.as_str()).filter(|text| !text.is_empty())),
        _ => Err(unusable(format!("the target's `Auth.{key}` must be a string"))),
    }
}

/// A member in PEM or in base64 of PEM, as base64.
fn pem(auth: &Json, key: &str) -> Result<Option<String>, Failure> {
    let Some(value) = text(auth, key)? else { return Ok(None) };
    let decoded = STANDARD.decode(value.split_whitespace().collect::<String>());
    let pem = decoded.unwrap_or_else(|_| value.into());
    if !String::from_utf8_lossy(&pem).contains("-----BEGIN ") {
        return Err(unusable(format!("the target's `Auth.{key}` must be PEM, or base64 of PEM")));
    }
    Ok(Some(STANDARD.encode(pem)))
}

/// The failure for a target configuration that cannot be used.
pub(super) fn unusable(message: impl Into<String>) -> Failure {
    Failure::new(Cause::Target, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kubeconfig_neither_is_nor_names_a_private_file() {
        let home = tempfile::tempdir().expect("a directory");
        let data = home.path().join("data");
        std::fs::create_dir(&data).expect("made");
        let host = HostPaths::new(vec![data], Vec::new());
        let refusal = |name: &str, user: Json| {
            let file = home.path().join(name);
            std::fs::write(&file, json!({ "users": [{ "name": "u", "user": user }] }).to_string())
                .expect("written");
            merged(&[file], &host).err().map_or_default(|failure| failure.to_string())
        };
        assert_eq!(refusal("kubeconfig", json!({ "tokenFile": "token" })), "");
        for (name, user) in [
            ("data/kubeconfig", json!({})),
            ("kubeconfig", json!({ "tokenFile": "data/admin.token" })),
            ("kubeconfig", json!({ "client-key": "data/instance.key" })),
        ] {
            assert!(refusal(name, user.clone()).contains("no target can reach"), "{name} {user}");
        }
    }
}
