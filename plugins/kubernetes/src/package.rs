//! The plugin as a program: its identity, its files and its `main`.

use crate::{KubernetesPlugin, NAMESPACE, schema};
use formwork_core_model::Json;
use formwork_plugin::About;
use formwork_plugin::wire::{Announcement, Description};
use serde_json::json;
use std::fmt::Write as _;
use std::process::ExitCode;

/// The name and the version in `formae-plugin.pkl`.
pub const ABOUT: About = About { name: "k8s", version: env!("CARGO_PKG_VERSION") };

/// The properties of `formae-plugin.pkl`.
pub fn manifest() -> Json {
    json!({
        "name": ABOUT.name,
        "version": ABOUT.version,
        "namespace": NAMESPACE,
        "license": "Apache-2.0",
        "minFormaeVersion": "0.84.0",
        "summary": "Objects in Kubernetes clusters, with a schema for each API version",
        "category": "containers",
        "hostSettings": [kubeconfig_setting()],
    })
}

/// Declares what each kind of `Auth` uses on the machine of a Formwork server: a file, an account, or nothing.
fn kubeconfig_setting() -> Json {
    json!({
        "key": "Auth.Kubeconfig",
        "kind": "file",
        "summary": "uses a kubeconfig file on the server",
        // Another context has other credentials, and runs another program.
        "keptWith": ["Auth.Type", "Auth.Context"],
        "modeKey": "Auth.Type",
        "cases": [
            { "modes": ["Endpoint"], "uses": "nothing" },
            // These send a token of the server's cloud account to their endpoint.
            {
                "modes": ["EKS", "GKE", "AKS", "OCI", "OVH"],
                "uses": "account",
                "keptWith": [
                    "Auth.Endpoint", "Auth.CertificateAuthority", "Auth.ClusterName", "Auth.ClusterOcid",
                    "Auth.Region", "Auth.ServiceName", "Auth.ClusterId", "Auth.Profile", "Auth.RoleArn",
                ],
            },
            { "modes": ["InCluster"], "entry": "in-cluster", "summary": "uses the server's service account" },
            {
                "modes": ["", "Kubeconfig"],
                "whenUnset": true,
                "entry": "default",
                "summary": "uses the server's own kubeconfig",
            },
            { "modes": ["", "Kubeconfig"] },
        ],
    })
}

/// A value of the manifest in Pkl.
fn in_pkl(value: &Json) -> String {
    let members: Vec<String> = match value {
        Json::Array(items) => items.iter().map(in_pkl).collect(),
        Json::Object(members) => {
            members.iter().map(|(name, value)| format!("{name} = {}", in_pkl(value))).collect()
        }
        scalar => return scalar.to_string(),
    };
    format!("new {{ {} }}", members.join("; "))
}

/// The manifest and the schema: each file's path in the plugin's directory, and its text.
pub fn files() -> Vec<(String, String)> {
    let mut text = "amends \"@formae/plugin-manifest.pkl\"\n\n".to_owned();
    for (name, value) in manifest().as_object().into_iter().flatten() {
        _ = writeln!(text, "{name} = {}", in_pkl(value));
    }
    let schema = schema::files().into_iter().map(|(path, text)| (format!("schema/pkl/{path}"), text));
    std::iter::once(("formae-plugin.pkl".to_owned(), text)).chain(schema).collect()
}

/// The announcement of the plugin's process, and the optional calls that it supports.
pub fn announcement() -> (Announcement, Description) {
    let plugin = KubernetesPlugin::new();
    (Announcement::of(&plugin, ABOUT.name, ABOUT.version), Description::of(&plugin))
}

/// Serves the plugin until the host ends the process.
pub fn serve() -> ExitCode {
    formwork_plugin::run(ABOUT, KubernetesPlugin::new())
}
