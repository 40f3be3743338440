//! A cluster in which operators seem to run: pods start, Jobs finish, load balancers get an address, and webhooks answer.

use super::Error;
use base64::Engine as _;
use formwork_edits::kubernetes::Kubelet;
use formwork_edits::kubernetes::objects::{self, Objects};
use formwork_rig::{Cluster, Part, close_environment, output_of};
use formwork_test_server::{Certificate, Request, Response, Server};
use serde_json::{Value, json};
use std::ffi::OsString;
use std::path::Path;
use std::process::{Command, Stdio};

const MINOR: u8 = 34;

pub(super) struct Site {
    /// Simulates the nodes. It is declared first, so that it is dropped before the cluster.
    _kubelet: Kubelet,
    cluster: Cluster,
    webhook: Server,
    /// The webhook's certificate authority, as a `caBundle`.
    authority: String,
    home: tempfile::TempDir,
    /// A `PATH` with the rig's `kubectl` and `helm`.
    path: OsString,
    /// The objects of the empty cluster.
    initial: Objects,
}

impl Site {
    /// Starts a cluster, the simulated kubelet and a webhook server, and records the cluster's initial objects.
    pub(super) fn start() -> Result<Self, Error> {
        let cluster = Cluster::start(MINOR)?;
        let file = |name: &str| std::fs::read_to_string(cluster.directory().join(name));
        let webhook =
            Server::answering_tls(&Certificate::from_pem(&file("server.crt")?, &file("server.key")?), allow);
        let authority = base64::engine::general_purpose::STANDARD.encode(file("ca.crt")?);
        let mut path = Part::Kubernetes(MINOR).locate()?.join("bin:").into_os_string();
        path.push(Part::Helm(3).locate()?.join("bin:/usr/bin:/bin"));
        let kubelet = Kubelet::start(&cluster, None)?;
        let home = tempfile::tempdir()?;
        let initial = Objects::new();
        let mut site = Self { _kubelet: kubelet, cluster, webhook, authority, home, path, initial };
        site.initial = site.objects()?;
        Ok(site)
    }

    /// The home and working directory of its commands.
    pub(super) fn directory(&self) -> &Path {
        self.home.path()
    }

    /// The URL and the `caBundle` of a webhook that allows everything.
    pub(super) fn webhook(&self) -> (String, &str) {
        (format!("https://{}/", self.webhook.address()), &self.authority)
    }

    /// A program for this cluster, in a closed environment.
    pub(super) fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> Command {
        let mut command = Command::new(program);
        close_environment(&mut command, self.directory()).current_dir(self.directory()).stdin(Stdio::null());
        command.env("PATH", &self.path).env("KUBECONFIG", self.cluster.kubeconfig());
        command
    }

    /// Runs `kubectl` with arguments that are separated by spaces.
    pub(super) fn kubectl(&self, line: &str) -> Result<String, Error> {
        Ok(output_of(self.cluster.kubectl_command().args(line.split(' ')))?)
    }

    /// The objects of all kinds that have been installed since the start.
    pub(super) fn objects(&self) -> Result<Objects, Error> {
        let kinds = self.kubectl("api-resources --verbs=list,create --output=name")?;
        let kinds: Vec<&str> = kinds.lines().filter(|kind| !kind.starts_with("events")).collect();
        let all = format!("get {} --all-namespaces --show-managed-fields --output=json", kinds.join(","));
        let mut list: Value = serde_json::from_str(&self.kubectl(&all)?)?;
        let mut found = objects::keyed(serde_json::from_value(list["items"].take())?);
        found.retain(|key, object| !self.initial.contains_key(key) && objects::is_installed(object));
        // No pod runs, so no object may make the API server call anything but the test's own webhook server.
        let (url, _) = self.webhook();
        for (key, object) in &found {
            let mut webhooks = object["webhooks"].as_array().into_iter().flatten();
            if key.kind == "APIService" || webhooks.any(|webhook| webhook["clientConfig"]["url"] != url) {
                return Err(format!("{key} does not lead to the test's own server").into());
            }
        }
        Ok(found)
    }
}

/// Answers an admission review by allowing the request.
fn allow(received: &Request) -> Response {
    let review: Value = serde_json::from_slice(&received.body).unwrap_or_default();
    let response = json!({"uid": review["request"]["uid"], "allowed": true});
    Response::json(
        json!({"apiVersion": review["apiVersion"], "kind": review["kind"], "response": response}).to_string(),
    )
}
