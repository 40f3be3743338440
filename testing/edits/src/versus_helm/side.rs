//! The part of a cluster in which one tool installs a chart.

use crate::Error;
use crate::kubernetes::Kubelet;
use crate::kubernetes::objects::{self, Key, Objects, remove};
use base64::Engine as _;
use formwork_rig::Cluster;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The kinds that are listed in a shared cluster, whose other kinds come and go.
const SHARED_KINDS: &str =
    "configmaps,secrets,services,persistentvolumeclaims,deployments,jobs,poddisruptionbudgets";
/// The kinds that only the control plane creates, by the start of their names.
const UNLISTED_KINDS: [&str; 6] =
    ["events", "replicasets", "controllerrevisions", "ipaddresses", "flowschemas", "prioritylevel"];
/// Leaves out the largest objects that no chart has: the cluster's own roles, and Helm's records.
const SELECTOR: &str = "--selector=kubernetes.io/bootstrapping!=rbac-defaults,owner!=helm";

/// The uid of each claim, by its name.
pub(super) type Claims = BTreeMap<String, String>;

pub(super) struct Side<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) namespace: &'static str,
    /// Whether the rest of the cluster belongs to other tests.
    is_shared: bool,
    /// The kinds that are listed, separated by commas.
    kinds: String,
    /// The objects that were there before the chart.
    initial: BTreeSet<Key>,
    _kubelet: Kubelet,
}

impl<'a> Side<'a> {
    /// A whole cluster.
    pub(super) fn own(cluster: &'a Cluster) -> Result<Self, Error> {
        let mut side = Self {
            cluster,
            namespace: "versus",
            is_shared: false,
            kinds: String::new(),
            initial: BTreeSet::new(),
            _kubelet: Kubelet::start(cluster, None)?,
        };
        side.discover()?;
        side.initial = side.list()?.into_keys().collect();
        Ok(side)
    }

    /// One namespace.
    pub(super) fn shared(cluster: &'a Cluster, namespace: &'static str) -> Result<Self, Error> {
        Ok(Self {
            cluster,
            namespace,
            is_shared: true,
            kinds: SHARED_KINDS.to_owned(),
            initial: BTreeSet::new(),
            _kubelet: Kubelet::start(cluster, Some(namespace))?,
        })
    }

    /// Reads the cluster's kinds, which a chart's CRDs change.
    pub(super) fn discover(&mut self) -> Result<(), Error> {
        if !self.is_shared {
            let all = self.cluster.kubectl(&["api-resources", "--verbs=list,create", "--output=name"])?;
            let listed =
                all.lines().filter(|kind| !UNLISTED_KINDS.iter().any(|start| kind.starts_with(*start)));
            self.kinds = listed.collect::<Vec<_>>().join(",");
        }
        Ok(())
    }

    /// The objects that were installed, in the form in which they are compared.
    pub(super) fn objects(&self) -> Result<Objects, Error> {
        let mut objects = self.list()?;
        // Only Helm labels the namespace that it creates, and leaves it behind when it is empty.
        objects.retain(|key, _| key.kind != "Namespace" || key.name != self.namespace);
        objects.retain(|key, _| key.name != self.neighbour());
        Ok(normalised(objects.into_values(), self.namespace))
    }

    /// The name of a ConfigMap in `default`, which keeps Formwork's stack from being empty without the chart.
    pub(super) fn neighbour(&self) -> String {
        format!("{}-neighbour", self.namespace)
    }

    /// Whether an object is in this part of the cluster.
    pub(super) fn contains(&self, object: &Value) -> bool {
        !self.is_shared || object["metadata"]["namespace"] == self.namespace
    }

    /// The claims that are not being deleted, including those that StatefulSets have created.
    pub(super) fn claims(&self) -> Result<Claims, Error> {
        let is_ending = |object: &Value| object["metadata"]["deletionTimestamp"].is_string();
        let list = self.cluster.get(self.namespace, "persistentvolumeclaims")?;
        let mut claims = objects::keyed(list["items"].as_array().cloned().unwrap_or_default());
        claims.retain(|_, claim| !is_ending(claim));
        let namespace = format!("namespace/{}", self.namespace);
        if !claims.is_empty() && is_ending(&self.cluster.get(self.namespace, &namespace)?) {
            claims.clear();
        }
        Ok(claims.into_iter().map(|(key, claim)| (key.name, claim["metadata"]["uid"].to_string())).collect())
    }

    fn list(&self) -> Result<Objects, Error> {
        let scope = if self.is_shared {
            format!("--namespace={}", self.namespace)
        } else {
            "--all-namespaces".to_owned()
        };
        let arguments =
            ["get", self.kinds.as_str(), &scope, SELECTOR, "--show-managed-fields", "--output=json"];
        let mut list: Value = serde_json::from_str(&self.cluster.kubectl(&arguments)?)?;
        let Value::Array(items) = list["items"].take() else { return Err("kubectl listed no items".into()) };
        let mut found = objects::keyed(items);
        found.retain(|key, object| {
            !self.initial.contains(key)
                && objects::is_installed(object)
                && object["metadata"]["deletionTimestamp"].is_null()
        });
        Ok(found)
    }

    /// Starts to delete everything that was installed.
    pub(super) fn start_clearing(&mut self) -> Result<(), Error> {
        if !self.is_shared {
            self.discover()?;
            let mut outside = self.list()?;
            outside.retain(|key, _| key.namespace != self.namespace && key.kind != "Namespace");
            if !outside.is_empty() {
                let items: Vec<Value> = outside.into_values().collect();
                let list = json!({"apiVersion": "v1", "kind": "List", "items": items});
                self.cluster.kubectl_on("delete --ignore-not-found", &list.to_string())?;
            }
        }
        self.cluster.kubectl(&[
            "delete",
            &format!("namespace/{}", self.namespace),
            &format!("configmap/{}", self.neighbour()),
            "--namespace=default",
            "--ignore-not-found",
            "--wait=false",
        ])?;
        Ok(())
    }

    pub(super) fn finish_clearing(&self) -> Result<(), Error> {
        self.cluster.kubectl(&["wait", "--for=delete", "namespace", self.namespace, "--timeout=300s"])?;
        Ok(())
    }
}

/// Live or rendered objects in the form in which they are compared: without the release's namespace, without the values
/// that a cluster chooses, and with Secrets decoded.
pub(super) fn normalised(objects: impl Iterator<Item = Value>, namespace: &str) -> Objects {
    let mut objects: Vec<Value> = objects.map(|object| objects::comparable(&object)).collect();
    let scaled: Vec<Value> = objects.iter().map(|object| object["spec"]["scaleTargetRef"].clone()).collect();
    for object in &mut objects {
        if object["metadata"]["namespace"] == namespace {
            remove(&mut object["metadata"], &["namespace"]);
        }
        // Helm drops the replicas to 1 when an autoscaler takes them over, and Formwork deliberately does not.
        if scaled
            .iter()
            .any(|target| target["kind"] == object["kind"] && target["name"] == object["metadata"]["name"])
        {
            remove(&mut object["spec"], &["replicas"]);
        }
        if object["kind"] == "Job" {
            let uids = ["controller-uid", "batch.kubernetes.io/controller-uid"];
            remove(&mut object["metadata"]["labels"], &uids);
            remove(&mut object["spec"]["selector"]["matchLabels"], &uids);
            remove(&mut object["spec"]["template"]["metadata"]["labels"], &uids);
        } else if object["type"] == "kubernetes.io/service-account-token" {
            remove(object, &["data"]);
            remove(&mut object["metadata"]["annotations"], &["kubernetes.io/service-account.uid"]);
        } else if object["kind"] == "Secret" {
            decode(object);
        }
    }
    objects::keyed(objects)
}

fn decode(secret: &mut Value) {
    let mut data = secret["data"].as_object().cloned().unwrap_or_default();
    for value in data.values_mut() {
        let bytes = base64::engine::general_purpose::STANDARD.decode(value.as_str().unwrap_or_default());
        if let Some(text) = bytes.ok().and_then(|bytes| String::from_utf8(bytes).ok()) {
            *value = Value::String(text);
        }
    }
    data.extend(secret["stringData"].as_object().cloned().unwrap_or_default());
    remove(secret, &["stringData"]);
    secret["data"] = Value::Object(data);
}
