//! Decides whether a target may reach the server's own machine: its files, programs, sockets and credentials.
//!
//! No target may name Formwork's own files. Beyond that an admin may configure anything, and any other caller only the
//! parts that the operator lists, or that the stored target reaches already.

use super::host_config::{Config, Opaque};
use crate::{HostAccess, Principal};
use formwork_core_model::module_call::NAMESPACE as MODULES;
use formwork_core_model::{InstanceKey, Json, Tree};
use std::path::{Component, Path, PathBuf};

const LOCAL_ROOTS: &str = "FORMWORK_ALLOWED_LOCAL_ROOTS";
const KUBECONFIGS: &str = "FORMWORK_ALLOWED_KUBECONFIGS";
const POSTGRES_SOCKETS: &str = "FORMWORK_ALLOWED_POSTGRES_SOCKETS";
const PROVIDERS: &str = "FORMWORK_ALLOWED_PROVIDERS";

/// A target as a request would make it, and as it is stored.
pub(crate) struct TargetChange<'a> {
    pub(crate) after: Config,
    pub(crate) before: Option<Config>,
    pub(crate) key: &'a InstanceKey,
}

/// The decision on a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Allowed,
    /// It depends on a value that is known only during the run.
    Later,
    Refused(Refusal),
}

/// Why a target is refused. It quotes no value, since any may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    /// The end of a sentence about the target.
    pub(crate) reason: String,
    /// The variable that could allow it.
    pub(crate) setting: Option<&'static str>,
}

/// Whether a caller is limited to the listed parts of the machine.
pub(crate) fn is_limited(p: &Principal) -> bool {
    !(p.is_admin() && p.is_unlimited())
}

impl HostAccess {
    /// The refusal of a new or changed target that names one of Formwork's own files. The plugins check that again with
    /// each call.
    pub(crate) fn private(&self, change: &TargetChange<'_>) -> Option<Refusal> {
        let key: &[&str] = match change.namespace()?.as_str() {
            "LOCAL" => &["config", "Root"],
            "K8S" => &["config", "Auth", "Kubeconfig"],
            _ => return None,
        };
        let path = change.after.text(key).filter(|path| path.starts_with('/') && !change.keeps(&[key]))?;
        self.paths.is_private(Path::new(&path)).then(|| Refusal {
            reason: format!(
                "has its `{}` in Formwork's own data directory, keys or configuration, which no target can reach. \
                 Choose another path",
                key[1..].join(".")
            ),
            setting: None,
        })
    }

    /// The decision for a [limited](is_limited) caller.
    pub(crate) fn judge(&self, change: &TargetChange<'_>) -> Verdict {
        match change.namespace().as_deref() {
            Some("LOCAL") => self.local(change),
            Some("K8S") => self.kubernetes(change),
            Some("POSTGRES") => self.postgres(change),
            Some(namespace) => self.provider(namespace, change),
            None => Verdict::Refused(Refusal {
                reason: "has a `namespace` that is not a plain string. Write it out".to_owned(),
                setting: None,
            }),
        }
    }

    fn local(&self, change: &TargetChange<'_>) -> Verdict {
        let key: &[&str] = &["config", "Root"];
        let is_listed = |root: String| {
            is_within(&root, &self.paths.shared) && self.paths.escaped_by(Path::new(&root)).is_none()
        };
        if change.after.text(key).is_some_and(is_listed) {
            return Verdict::Allowed;
        }
        change.unless_kept(
            &[key],
            "has its `Root` in a directory on the server",
            "the directory",
            LOCAL_ROOTS,
        )
    }

    fn kubernetes(&self, change: &TargetChange<'_>) -> Verdict {
        let [kind, file, context] = ["Type", "Kubeconfig", "Context"].map(|key| ["config", "Auth", key]);
        // The plugin treats an empty string as unset.
        let value = |key: &[&str]| match change.after.at(key) {
            Tree::Plain(Json::Null) => Some(String::new()),
            _ => change.after.text(key),
        };
        let (kind_value, file_value) = (value(&kind), value(&file));
        let (entry, uses, listing) = match (kind_value.as_deref(), file_value.as_deref()) {
            (Some("Endpoint"), _) => return Verdict::Allowed,
            (Some("EKS" | "GKE" | "AKS" | "OCI" | "OVH"), _) => return change.cloud_login(),
            (Some("InCluster"), _) => {
                (Some("in-cluster"), "uses the server's service account", "`in-cluster`")
            }
            (Some("" | "Kubeconfig"), Some("")) => {
                (Some("default"), "uses the server's own kubeconfig", "`default`")
            }
            (Some("" | "Kubeconfig"), Some(file)) if file.starts_with('/') => {
                (Some(file), "uses a kubeconfig file on the server", "the file")
            }
            _ => (None, "uses a kubeconfig file on the server", "its absolute path"),
        };
        if entry.is_some_and(|entry| self.kubeconfigs.iter().any(|listed| listed == Path::new(entry))) {
            return Verdict::Allowed;
        }
        // Another context has other credentials, and runs another program.
        change.unless_kept(&[&kind, &file, &context], uses, listing, KUBECONFIGS)
    }

    /// The plugin takes nothing else from the machine: no password file, service, certificate file or `PG*` variable.
    fn postgres(&self, change: &TargetChange<'_>) -> Verdict {
        let [host, port, user, tls] = ["Host", "Port", "User", "SslMode"].map(|key| ["config", key]);
        let is_fine = |host: String| !host.starts_with('/') || is_within(&host, &self.postgres_sockets);
        // The plugin rejects a socket with TLS.
        if change.after.text(&host).is_some_and(is_fine)
            || change.after.text(&tls).is_some_and(|it| it != "disable")
        {
            return Verdict::Allowed;
        }
        let uses = match change.after.text(&host) {
            Some(_) => "has a Unix socket on the server as its `Host`",
            None => "has a secret `Host` and no `SslMode`, so it may use a Unix socket on the server",
        };
        match change.unless_kept(&[&host, &port, &user], uses, "the socket's directory", POSTGRES_SOCKETS) {
            Verdict::Refused(_) if change.after.at(&host) == Tree::Leaf(Opaque::Unknown) => Verdict::Later,
            verdict => verdict,
        }
    }

    fn lists_provider(&self, namespace: &str) -> bool {
        self.providers.iter().any(|listed| listed == "*" || listed.eq_ignore_ascii_case(namespace))
    }

    /// The refusal to start a provider for a [limited](is_limited) caller's validation, which may read files.
    pub(crate) fn refusal_to_validate(&self, namespace: &str) -> Option<Refusal> {
        (!self.lists_provider(namespace)).then(|| Refusal {
            reason: format!(
                "would be validated by the plugin `{namespace}`, which runs with the server's rights. Validate without \
                 `--providers`, or add `{namespace}` to `{PROVIDERS}` on the server"
            ),
            setting: Some(PROVIDERS),
        })
    }

    /// The refusal to run a Terraform module for a [limited](is_limited) caller. A module can run any program.
    pub(crate) fn modules(&self) -> Option<Refusal> {
        let reason = format!(
            "would run a Terraform module with the server's rights and credentials. Have an admin run it, or add \
             `{MODULES}` to `{PROVIDERS}` on the server"
        );
        (!self.lists_provider(MODULES)).then_some(Refusal { reason, setting: Some(PROVIDERS) })
    }

    /// Any setting of another plugin may name a file or a program.
    fn provider(&self, namespace: &str, change: &TargetChange<'_>) -> Verdict {
        let mut configured = std::iter::once(namespace.to_owned()).chain(change.inner_namespaces(namespace));
        let Some(namespace) = configured.find(|it| !self.lists_provider(it)) else { return Verdict::Allowed };
        let uses = format!(
            "configures the plugin `{namespace}`, which runs with the server's rights and credentials"
        );
        match change
            .before
            .as_ref()
            .map(|before| change.after.matches_but_for_credentials(before, change.key))
        {
            Some(Some(true)) => Verdict::Allowed,
            Some(None) => Verdict::Later,
            _ => not_listed(&uses, &format!("`{namespace}`"), PROVIDERS),
        }
    }
}

impl TargetChange<'_> {
    fn namespace(&self) -> Option<String> {
        self.after.text(&["namespace"]).map(|namespace| namespace.to_ascii_uppercase())
    }

    /// The namespaces of the providers that a target for modules configures. One that cannot be read counts as `*`.
    fn inner_namespaces(&self, namespace: &str) -> Vec<String> {
        if namespace != MODULES {
            return Vec::new();
        }
        let any = || "*".to_owned();
        let targets = self.after.at(&["config", "Targets"]);
        if targets == Tree::Plain(Json::Null) {
            return Vec::new();
        }
        let Some(targets) = targets.members() else { return vec![any()] };
        let of = |name: &str| self.after.text(&["config", "Targets", name, "Namespace"]).unwrap_or_else(any);
        targets.iter().map(|(name, _)| of(name)).collect()
    }

    /// Whether the stored target has the same namespace, and the same values at these keys.
    fn keeps(&self, keys: &[&[&str]]) -> bool {
        let namespace: &[&str] = &["namespace"];
        self.before.as_ref().is_some_and(|before| {
            keys.iter().chain([&namespace]).all(|key| self.after.matches_at(key, before, self.key))
        })
    }

    /// A K8S target that sends a token of the server's cloud account to its endpoint. No setting allows a new one.
    fn cloud_login(&self) -> Verdict {
        let keys = [
            "Type",
            "Endpoint",
            "CertificateAuthority",
            "ClusterName",
            "ClusterOcid",
            "Region",
            "ServiceName",
            "ClusterId",
        ]
        .map(|key| ["config", "Auth", key]);
        let keys: Vec<&[&str]> = keys.iter().map(<[&str; 3]>::as_slice).collect();
        match self.unless_kept(&keys, "", "", KUBECONFIGS) {
            Verdict::Refused(_) => Verdict::Refused(Refusal {
                reason: "logs in with the server's own cloud account. Have an admin apply the target"
                    .to_owned(),
                setting: None,
            }),
            verdict => verdict,
        }
    }

    fn unless_kept(&self, keys: &[&[&str]], uses: &str, listing: &str, setting: &'static str) -> Verdict {
        if self.keeps(keys) {
            Verdict::Allowed
        } else if keys.iter().any(|key| self.after.at(key) == Tree::Leaf(Opaque::Unknown)) {
            Verdict::Later
        } else {
            not_listed(uses, listing, setting)
        }
    }
}

fn not_listed(uses: &str, listing: &str, setting: &'static str) -> Verdict {
    let reason =
        format!("{uses}. Have an admin apply the target, or add {listing} to `{setting}` on the server");
    Verdict::Refused(Refusal { reason, setting: Some(setting) })
}

fn is_within(path: &str, directories: &[PathBuf]) -> bool {
    let path = Path::new(path);
    !path.components().any(|part| part == Component::ParentDir)
        && directories.iter().any(|it| path.starts_with(it))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Planned, PlannedLeaf, Stored, StoredLeaf, digest_of};
    use formwork_plugin::HostPaths;
    use serde_json::json;

    /// The verdict as a word, or as the variable that it names. The string `?` is unknown; `Token` is stored as a secret.
    fn judged(namespace: &str, after: &Json, before: Option<&Json>) -> &'static str {
        let host = HostAccess {
            paths: HostPaths::new(Vec::new(), vec!["/listed".into()]),
            kubeconfigs: vec!["/kube/dev".into(), "in-cluster".into()],
            postgres_sockets: vec!["/listed".into()],
            providers: vec!["random".to_owned(), "terraform".to_owned()],
        };
        let key = InstanceKey::from_bytes([1; 32]);
        let mut planned = Planned::Plain(json!({ "namespace": namespace, "config": after }));
        for (name, _) in after.as_object().into_iter().flatten().filter(|(_, value)| *value == "?") {
            let unknown = |_| PlannedLeaf::Unknown { from: Vec::new(), secret: false };
            planned.replace_plain(&formwork_core_model::Path::of(["config", name]), unknown);
        }
        let before = before.map(|before| {
            let mut stored = Stored::Plain(json!({ "namespace": namespace, "config": before }));
            let token = formwork_core_model::Path::of(["config", "Token"]);
            stored.replace_plain(&token, |value| StoredLeaf::Digest(digest_of(&key, &value)));
            Config::stored(&stored)
        });
        match host.judge(&TargetChange { after: Config::planned(&planned), before, key: &key }) {
            Verdict::Allowed => "allowed",
            Verdict::Later => "later",
            Verdict::Refused(refusal) => refusal.setting.unwrap_or_default(),
        }
    }

    #[test]
    fn a_new_target_reaches_only_the_listed_parts() {
        for (namespace, config, expected) in [
            ("LOCAL", json!({ "Root": "/listed/a" }), "allowed"),
            ("Local", json!({ "Root": "/listed-not" }), LOCAL_ROOTS),
            ("LOCAL", json!({ "Root": "/listed/../other" }), LOCAL_ROOTS),
            ("LOCAL", json!({ "Root": "?" }), "later"),
            ("LOCAL", json!("?"), LOCAL_ROOTS),
            ("K8S", json!({}), KUBECONFIGS),
            ("K8S", json!({ "Auth": "?" }), "later"),
            ("K8S", json!({ "Auth": { "Kubeconfig": "/kube/dev", "Context": "any" } }), "allowed"),
            ("K8S", json!({ "Auth": { "Kubeconfig": "/kube/dev/other" } }), KUBECONFIGS),
            ("K8S", json!({ "Auth": { "Kubeconfig": "in-cluster" } }), KUBECONFIGS),
            ("K8S", json!({ "Auth": { "Type": "InCluster" } }), "allowed"),
            ("K8S", json!({ "Auth": { "Type": "Endpoint", "Endpoint": "cluster" } }), "allowed"),
            ("POSTGRES", json!({ "Host": "db", "User": "?" }), "allowed"),
            ("POSTGRES", json!({ "Host": "/listed" }), "allowed"),
            ("POSTGRES", json!({ "Host": "/sockets" }), POSTGRES_SOCKETS),
            ("POSTGRES", json!({ "Host": "?" }), "later"),
            ("RANDOM", json!({}), "allowed"),
            ("TERRAFORM", json!({ "Targets": { "random": { "Namespace": "RANDOM" } } }), "allowed"),
            ("TERRAFORM", json!({ "Targets": { "random": { "Namespace": "EXTERNAL" } } }), PROVIDERS),
            ("TERRAFORM", json!({ "Targets": "?" }), PROVIDERS),
            ("EXTERNAL", json!({ "region": "?" }), PROVIDERS),
        ] {
            assert_eq!(judged(namespace, &config, None), expected, "{namespace} {config}");
        }
    }

    #[test]
    fn only_a_listed_provider_is_started_to_validate() {
        let (paths, providers) = (HostPaths::new(Vec::new(), Vec::new()), vec!["tfrandom".to_owned()]);
        let host = HostAccess { paths, kubeconfigs: Vec::new(), postgres_sockets: Vec::new(), providers };
        assert_eq!(host.refusal_to_validate("TFRANDOM"), None);
        assert_eq!(host.refusal_to_validate("TFLOCAL").and_then(|it| it.setting), Some(PROVIDERS));
    }

    #[test]
    fn the_servers_cloud_token_goes_only_to_an_endpoint_that_an_admin_chose() {
        for kind in ["EKS", "GKE", "AKS", "OCI", "OVH"] {
            let at = |endpoint: &str| json!({ "Auth": { "Type": kind, "Endpoint": endpoint } });
            assert_eq!(judged("K8S", &at("a"), None), "", "{kind}");
            assert_eq!(judged("K8S", &at("a"), Some(&at("a"))), "allowed", "{kind}");
            assert_eq!(judged("K8S", &at("b"), Some(&at("a"))), "", "{kind}");
        }
    }

    #[test]
    fn a_stored_target_stays_allowed_while_it_reaches_the_same() {
        let context = |name: &str| json!({ "Auth": { "Context": name } });
        for (namespace, before, after, expected) in [
            ("LOCAL", json!({ "Root": "/a" }), json!({ "Root": "/a" }), "allowed"),
            ("LOCAL", json!({ "Root": "/a" }), json!({ "Root": "/b" }), LOCAL_ROOTS),
            ("K8S", json!({ "Version": "1" }), json!({ "Version": "2" }), "allowed"),
            ("K8S", context("dev"), context("prod"), KUBECONFIGS),
            ("POSTGRES", json!({ "Host": "/s" }), json!({ "Host": "/s", "Database": "d" }), "allowed"),
            ("POSTGRES", json!({ "Host": "/s" }), json!({ "Host": "/s", "User": "root" }), POSTGRES_SOCKETS),
            ("CLOUD", json!({ "Token": "old" }), json!({ "Token": "new" }), "allowed"),
            ("CLOUD", json!({ "Token": "old" }), json!({ "Token": "old", "exec": "program" }), PROVIDERS),
            ("CLOUD", json!({ "region": "a" }), json!({ "region": "?" }), "later"),
        ] {
            assert_eq!(judged(namespace, &after, Some(&before)), expected, "{namespace} {after}");
        }
    }
}
