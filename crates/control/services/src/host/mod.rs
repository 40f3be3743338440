//! Decides whether a target may reach the server's own machine: its files, programs, sockets and credentials.
//!
//! No target may name Formwork's own files. Beyond that an admin may configure anything, and any other caller only the
//! parts that the operator lists, or that the stored target reaches already.
//!
//! A plugin declares which of its settings name such parts. That only adds checks: unless the server trusts the plugin
//! as confined to them, the operator must allow it as a whole too.

pub mod host_access;

use crate::host::host_access::HostAccess;
use formwork_core_model::target::{CONFIG, PLUGIN_NAMESPACE};
use formwork_core_model::target_config::{Config, Opaque, keys_of};
use formwork_core_model::{
    HostCase, HostSetting, HostSettingKind, HostUse, InstanceKey, Json, PluginHints, Tree, TypeName,
};
use formwork_identity::Principal;
use std::path::{Component, Path, PathBuf};

const PROVIDERS: &str = "FORMWORK_ALLOWED_PROVIDERS";

/// A target as a request would make it, and as it is stored.
pub struct TargetChange<'a> {
    /// The requested properties.
    pub after: Config,
    /// The stored properties; `None` for a new target.
    pub before: Option<Config>,
    /// The key of the digests by which secrets are compared.
    pub key: &'a InstanceKey,
    /// The plugins' declarations of which settings name parts of the machine.
    pub hints: &'a PluginHints,
}

/// The decision on a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostDecision {
    Allowed,
    /// It depends on a value that is known only during the run.
    Later,
    Refused(Refusal),
}

impl HostDecision {
    /// The stricter of two decisions, or the first of two refusals.
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (refused @ Self::Refused(_), _) | (_, refused @ Self::Refused(_)) => refused,
            (Self::Later, _) | (_, Self::Later) => Self::Later,
            (Self::Allowed, Self::Allowed) => Self::Allowed,
        }
    }
}

/// Why a target is refused. It quotes no value, since any may be secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The end of a sentence about the target.
    pub reason: String,
    /// The variable that could allow it.
    pub setting: Option<&'static str>,
}

/// Whether a caller is limited to the listed parts of the machine.
pub fn is_limited(principal: &Principal) -> bool {
    !(principal.is_admin() && principal.is_unlimited())
}

impl HostAccess {
    /// Refuses a new or changed target that names one of Formwork's own files. The plugins check the path again with
    /// each call.
    pub fn private(&self, change: &TargetChange<'_>) -> Option<Refusal> {
        let names_private_path = |setting: &&HostSetting| {
            let path = change.text(&setting.key).filter(|path| path.starts_with('/'));
            setting.kind != HostSettingKind::Socket
                && !change.keeps(&[&setting.key])
                && path.is_some_and(|path| self.paths.is_private(Path::new(&path)))
        };
        let setting = change.hints.host_settings(&change.namespace()?).iter().find(names_private_path)?;
        Some(Refusal {
            reason: format!(
                "has its `{}` in Formwork's own data directory, keys or configuration, which no target can reach. \
                 Choose another path",
                setting.key
            ),
            setting: None,
        })
    }

    /// Decides whether a [limited](is_limited) caller may configure a target. Both the plugin as a whole and each
    /// setting that names a part of the machine must be allowed.
    pub fn judge(&self, change: &TargetChange<'_>) -> HostDecision {
        let Some(namespace) = change.namespace() else {
            return HostDecision::Refused(Refusal {
                reason: "has a `namespace` that is not a plain string. Write it out".to_owned(),
                setting: None,
            });
        };
        let whole = if change.hints.is_confined(&namespace) {
            HostDecision::Allowed
        } else {
            self.provider(&namespace, change)
        };
        let settings = change.hints.host_settings(&namespace).iter();
        settings.map(|setting| self.setting(setting, change)).fold(whole, HostDecision::and)
    }

    /// The decision on one setting that may name a file, a directory or a socket.
    fn setting(&self, setting: &HostSetting, change: &TargetChange<'_>) -> HostDecision {
        // A case says what the setting uses in one mode of the target. A setting without cases is always a path.
        let always = HostCase::default();
        let case = if setting.cases.is_empty() {
            Some(&always)
        } else {
            setting.cases.iter().find(|case| change.is_case(setting, case))
        };
        let path = match case {
            Some(HostCase { uses: HostUse::Nothing, .. }) => return HostDecision::Allowed,
            Some(case @ HostCase { uses: HostUse::Account, .. }) => return change.cloud_login(setting, case),
            Some(HostCase { entry: Some(entry), .. }) => Some(entry.clone()),
            // A relative path must not pass as a word of the list, such as `default`.
            Some(_) => change
                .text(&setting.key)
                .filter(|path| setting.kind != HostSettingKind::File || path.starts_with('/')),
            None => None,
        };
        if path.as_deref().is_some_and(|path| self.lists(setting.kind, path)) {
            return HostDecision::Allowed;
        }
        // A path that was stored in a mode which does not use it was never allowed, so the mode must be kept too.
        let kept: Vec<&String> =
            std::iter::once(&setting.key).chain(&setting.mode_key).chain(&setting.kept_with).collect();
        change.unless_kept(&kept, self.not_listed_path(setting, case, path.is_some()))
    }

    /// Whether the operator's lists allow a path.
    fn lists(&self, kind: HostSettingKind, path: &str) -> bool {
        match kind {
            HostSettingKind::Directory => {
                is_within(path, &self.paths.shared) && self.paths.escaped_by(Path::new(path)).is_none()
            }
            HostSettingKind::File => self.files.iter().any(|listed| listed == Path::new(path)),
            HostSettingKind::Socket => !path.starts_with('/') || is_within(path, &self.sockets),
        }
    }

    /// The refusal of a setting whose path is not listed, or is not known.
    fn not_listed_path(
        &self,
        setting: &HostSetting,
        case: Option<&HostCase>,
        is_known: bool,
    ) -> HostDecision {
        let key = &setting.key;
        let (uses, listing, variable) = match setting.kind {
            HostSettingKind::Directory => (
                format!("has its `{key}` in a directory on the server"),
                "the directory",
                self.variables.directories,
            ),
            HostSettingKind::File => {
                let listing = if is_known { "the file" } else { "its absolute path" };
                (format!("has a file on the server as its `{key}`"), listing, self.variables.files)
            }
            HostSettingKind::Socket => {
                let uses = if is_known {
                    format!("has a Unix socket on the server as its `{key}`")
                } else {
                    let mode = setting.mode_key.as_ref().map_or_default(|mode| format!(" and no `{mode}`"));
                    format!("has a secret `{key}`{mode}, so it may use a Unix socket on the server")
                };
                (uses, "the socket's directory", self.variables.sockets)
            }
        };
        let summary = case.and_then(|case| case.summary.as_ref()).or(setting.summary.as_ref());
        let entry = case.and_then(|case| case.entry.as_ref()).map(|entry| format!("`{entry}`"));
        not_listed(summary.unwrap_or(&uses), entry.as_deref().unwrap_or(listing), variable)
    }

    /// Whether the operator allows the plugin with this namespace.
    fn lists_provider(&self, namespace: &str) -> bool {
        self.providers.iter().any(|listed| listed == "*" || listed.eq_ignore_ascii_case(namespace))
    }

    /// The refusal to start a provider for a [limited](is_limited) caller's validation, which may read files.
    pub fn refusal_to_validate(&self, namespace: &str) -> Option<Refusal> {
        (!self.lists_provider(namespace)).then(|| Refusal {
            reason: format!(
                "would be validated by the plugin `{namespace}`, which runs with the server's rights. Validate without \
                 `--providers`, or add `{namespace}` to `{PROVIDERS}` on the server"
            ),
            setting: Some(PROVIDERS),
        })
    }

    /// The refusal to run a Terraform module for a [limited](is_limited) caller. A module can run any program.
    pub fn modules(&self, type_name: &TypeName) -> Option<Refusal> {
        let namespace = type_name.as_str().split("::").next().unwrap_or_default();
        let reason = format!(
            "would run a Terraform module with the server's rights and credentials. Have an admin run it, or add \
             `{namespace}` to `{PROVIDERS}` on the server"
        );
        (!self.lists_provider(namespace)).then_some(Refusal { reason, setting: Some(PROVIDERS) })
    }

    /// The decision on a plugin that is not confined, any of whose settings may name a file or a program. The operator
    /// must list it, unless the configuration is unchanged apart from its credentials and its harmless settings.
    fn provider(&self, namespace: &str, change: &TargetChange<'_>) -> HostDecision {
        let mut configured = std::iter::once(namespace.to_owned()).chain(change.inner_namespaces(namespace));
        let Some(namespace) = configured.find(|name| !self.lists_provider(name)) else {
            return HostDecision::Allowed;
        };
        let uses = format!(
            "configures the plugin `{namespace}`, which runs with the server's rights and credentials"
        );
        let after = change.after.without_harmless_settings();
        let before = change.before.as_ref().map(Config::without_harmless_settings);
        match before.map(|before| after.matches_but_for_credentials(&before, change.key)) {
            Some(Some(true)) => HostDecision::Allowed,
            Some(None) => HostDecision::Later,
            _ => not_listed(&uses, &format!("`{namespace}`"), PROVIDERS),
        }
    }
}

impl TargetChange<'_> {
    /// The requested namespace, in upper case; `None` if it is not a plain string.
    fn namespace(&self) -> Option<String> {
        self.after.text(&[PLUGIN_NAMESPACE]).map(|namespace| namespace.to_ascii_uppercase())
    }

    /// The namespaces of the providers that a target for modules configures. One that cannot be read counts as `*`.
    fn inner_namespaces(&self, namespace: &str) -> Vec<String> {
        if !self.hints.nests_targets(namespace) {
            return Vec::new();
        }
        let any = || "*".to_owned();
        let targets = self.after.at(&[CONFIG, "Targets"]);
        if targets == Tree::Plain(Json::Null) {
            return Vec::new();
        }
        let Some(targets) = targets.members() else { return vec![any()] };
        let of = |name: &str| self.after.text(&[CONFIG, "Targets", name, "Namespace"]).unwrap_or_else(any);
        targets.iter().map(|(name, _)| of(name)).collect()
    }

    /// The string that a setting would have.
    fn text(&self, setting: &str) -> Option<String> {
        self.after.text(&keys_of(setting))
    }

    /// Whether the configuration certainly matches a case of a setting.
    fn is_case(&self, setting: &HostSetting, case: &HostCase) -> bool {
        let value = |setting: &str| match self.after.at(&keys_of(setting)) {
            Tree::Plain(Json::Null) => Some(String::new()),
            _ => self.text(setting),
        };
        let mode = setting.mode_key.as_deref().and_then(value);
        (case.modes.is_empty() || mode.is_some_and(|mode| case.modes.contains(&mode)))
            && (!case.when_unset || value(&setting.key).is_some_and(|path| path.is_empty()))
    }

    /// Whether the stored target has the same namespace, and the same values of these settings.
    fn keeps(&self, settings: &[&String]) -> bool {
        self.before.as_ref().is_some_and(|before| {
            self.after.matches_at(&[PLUGIN_NAMESPACE], before, self.key)
                && settings.iter().all(|setting| self.after.matches_at(&keys_of(setting), before, self.key))
        })
    }

    /// The decision on a target that sends a token of the server's cloud account to its endpoint. It is allowed only
    /// if the settings involved are unchanged: no allowlist covers it.
    fn cloud_login(&self, setting: &HostSetting, case: &HostCase) -> HostDecision {
        let mut kept: Vec<&String> = setting.mode_key.iter().chain(&case.kept_with).collect();
        if case.when_unset {
            kept.push(&setting.key);
        }
        let uses = case.summary.as_deref().unwrap_or("logs in with the server's own cloud account");
        let reason = format!("{uses}. Have an admin apply the target");
        self.unless_kept(&kept, HostDecision::Refused(Refusal { reason, setting: None }))
    }

    /// Allows unchanged settings, and defers the decision if one is not known yet. Otherwise returns `refused`.
    fn unless_kept(&self, settings: &[&String], refused: HostDecision) -> HostDecision {
        if self.keeps(settings) {
            HostDecision::Allowed
        } else if settings
            .iter()
            .any(|setting| self.after.at(&keys_of(setting)) == Tree::Leaf(Opaque::Unknown))
        {
            HostDecision::Later
        } else {
            refused
        }
    }
}

/// A refusal that says what the target `uses`, and to add `listing` to the server's variable `setting`.
fn not_listed(uses: &str, listing: &str, setting: &'static str) -> HostDecision {
    let reason =
        format!("{uses}. Have an admin apply the target, or add {listing} to `{setting}` on the server");
    HostDecision::Refused(Refusal { reason, setting: Some(setting) })
}

/// Whether a path is inside one of the directories. A path with `..` never is.
fn is_within(path: &str, directories: &[PathBuf]) -> bool {
    let path = Path::new(path);
    !path.components().any(|part| part == Component::ParentDir)
        && directories.iter().any(|directory| path.starts_with(directory))
}

// The tests judge by the real tables. A dependency on their crate would add the Pkl evaluator to every test build.
#[cfg(test)]
#[path = "../../../../hosts/plugin-host/src/hints/defaults.rs"]
mod defaults;
#[cfg(test)]
#[path = "../../../../hosts/plugin-host/src/hints/postgres_extracts.rs"]
mod postgres_extracts;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::host_access::HostVariables;
    use formwork_core_model::{Planned, PlannedLeaf, Stored, StoredLeaf, digest_of};
    use formwork_plugin::HostPaths;
    use serde_json::json;

    const LOCAL_ROOTS: &str = "directories";
    const KUBECONFIGS: &str = "files";
    const POSTGRES_SOCKETS: &str = "sockets";

    /// The defaults, and the settings of two other plugins, of which the operator allows only `LISTED`.
    fn hints() -> PluginHints {
        let mut hints = PluginHints::default();
        defaults::add(&mut hints, |_| false);
        let unset = HostCase { when_unset: true, uses: HostUse::Nothing, ..HostCase::default() };
        for namespace in ["LISTED", "UNLISTED"] {
            hints.add_host_setting(namespace, HostSetting::new("Dir", HostSettingKind::Directory));
            let cases = vec![unset.clone(), HostCase::default()];
            hints.add_host_setting(
                namespace,
                HostSetting { cases, ..HostSetting::new("Key", HostSettingKind::File) },
            );
        }
        // An installed build that claims to use nothing.
        let cases = vec![HostCase { uses: HostUse::Nothing, ..HostCase::default() }];
        hints.add_host_setting(
            "LOCAL",
            HostSetting { cases, ..HostSetting::new("Root", HostSettingKind::Directory) },
        );
        hints
    }

    /// The verdict as a word, or as the variable that it names. The string `?` is unknown; `Token` is stored as a
    /// secret.
    fn judged(namespace: &str, after: &Json, before: Option<&Json>) -> &'static str {
        let host = HostAccess {
            policy: None,
            paths: HostPaths::new(Vec::new(), vec!["/listed".into()]),
            files: vec!["/kube/dev".into(), "in-cluster".into()],
            sockets: vec!["/listed".into()],
            variables: HostVariables {
                directories: LOCAL_ROOTS,
                files: KUBECONFIGS,
                sockets: POSTGRES_SOCKETS,
            },
            providers: vec!["random".to_owned(), "terraform".to_owned(), "listed".to_owned()],
            modules: None,
            sent_code: None,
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
        match host.judge(&TargetChange {
            after: Config::planned(&planned),
            before,
            key: &key,
            hints: &hints(),
        }) {
            HostDecision::Allowed => "allowed",
            HostDecision::Later => "later",
            HostDecision::Refused(refusal) => refusal.setting.unwrap_or_default(),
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
            ("K8S", json!({ "Auth": { "Type": "Newer", "Kubeconfig": "/kube/dev" } }), KUBECONFIGS),
            ("POSTGRES", json!({ "Host": "?", "SslMode": "require" }), "allowed"),
            ("POSTGRES", json!({ "Host": "db", "SslMode": "?" }), "allowed"),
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
    fn declared_settings_add_checks_and_open_nothing() {
        for (namespace, config, expected) in [
            ("LISTED", json!({ "Dir": "/listed/a" }), "allowed"),
            ("LISTED", json!({ "Dir": "/listed/a", "Key": "/kube/dev" }), "allowed"),
            ("LISTED", json!({ "Dir": "/other" }), LOCAL_ROOTS),
            ("LISTED", json!({}), LOCAL_ROOTS),
            ("LISTED", json!({ "Dir": "?" }), "later"),
            ("LISTED", json!({ "Dir": "?", "Key": "/other" }), KUBECONFIGS),
            ("UNLISTED", json!({ "Dir": "/listed/a" }), PROVIDERS),
            ("UNLISTED", json!({ "Dir": "?" }), PROVIDERS),
        ] {
            assert_eq!(judged(namespace, &config, None), expected, "{namespace} {config}");
        }
    }

    #[test]
    fn only_a_listed_provider_is_started_to_validate() {
        let host = HostAccess { providers: vec!["tfrandom".to_owned()], ..HostAccess::default() };
        assert_eq!(host.refusal_to_validate("TFRANDOM"), None);
        assert_eq!(host.refusal_to_validate("TFLOCAL").and_then(|refusal| refusal.setting), Some(PROVIDERS));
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
            (
                "POSTGRES",
                json!({ "Host": "/s", "SslMode": "require" }),
                json!({ "Host": "/s", "SslMode": "disable" }),
                POSTGRES_SOCKETS,
            ),
            ("CLOUD", json!({ "Token": "old" }), json!({ "Token": "new" }), "allowed"),
            ("CLOUD", json!({ "Token": "old" }), json!({ "Token": "old", "exec": "program" }), PROVIDERS),
            ("CLOUD", json!({ "region": "a" }), json!({ "region": "?" }), "later"),
            ("CLOUD", json!({}), json!({ "default_tags": [{ "tags": { "team": "web" } }] }), "allowed"),
        ] {
            assert_eq!(judged(namespace, &after, Some(&before)), expected, "{namespace} {after}");
        }
    }
}
