//! Kubernetes: containers are Namespaces with ConfigMaps and CRDs with custom resources, and loose objects are
//! Deployments without pods. A marker is an annotation that `kubectl` owns.

use super::{Share, Site, Variables, found};
use crate::Error;
use crate::judge::{Found, TERMINATING};
use crate::model::{Address, Context, Name, Place, Resource};
use formwork_rig::Cluster;
use serde_json::{Value, json};

const MARKER: &str = "example.com/marker";

pub(super) struct Kubernetes<'a> {
    pub(super) share: Share,
    pub(super) clusters: [&'a Cluster; 2],
}

impl Kubernetes<'_> {
    /// The value of the label `edits`, which all of the share's objects have.
    fn label(&self) -> &str {
        self.share.prefix.trim_end_matches('-')
    }

    /// The API group of a CRD.
    fn group(&self, container: u32) -> String {
        format!("{}.example.com", self.share.name(Name::Container(container)))
    }

    fn kubeconfig(&self) -> String {
        self.share.path("kubeconfig").display().to_string()
    }

    fn write_kubeconfig(&self, path: String, context: Context) -> Result<Variables, Error> {
        let entries = |key: &str, value: &dyn Fn(&str, &Cluster) -> Value| {
            Place::BOTH.map(|place| json!({ "name": place.name(), key: value(place.name(), place.choose(self.clusters)) }))
        };
        let server = |_: &str, cluster: &Cluster| json!({ "server": cluster.endpoint(), "certificate-authority": cluster.directory().join("ca.crt") });
        let user = |_: &str, cluster: &Cluster| json!({ "token": if context == Context::Unreadable { "expired" } else { cluster.token() } });
        let kubeconfig = json!({
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": context.place().name(),
            "clusters": entries("cluster", &server),
            "users": entries("user", &user),
            "contexts": entries("context", &|name, _| json!({ "cluster": name, "user": name })),
        });
        std::fs::write(&path, kubeconfig.to_string())?;
        Ok(vec![("KUBECONFIG", path)])
    }

    /// Runs `kubectl` with arguments that are separated by spaces.
    fn kubectl(&self, place: Place, line: &str) -> Result<String, Error> {
        Ok(place.choose(self.clusters).kubectl(&line.split(' ').collect::<Vec<_>>())?)
    }

    fn items(&self, place: Place, line: &str) -> Result<Vec<Value>, Error> {
        let mut list: Value = serde_json::from_str(&self.kubectl(place, line)?)?;
        Ok(serde_json::from_value(list["items"].take())?)
    }

    /// The arguments by which `kubectl` finds an object.
    fn locate(&self, name: Name) -> String {
        match name {
            Name::Container(number) if is_namespace(number) => format!("namespace {}", self.share.name(name)),
            Name::Container(number) => format!("crd boxes.{}", self.group(number)),
            Name::Item { container, .. } if is_namespace(container) => {
                format!(
                    "configmap {} --namespace {}",
                    name.own(),
                    self.share.name(Name::Container(container))
                )
            }
            Name::Item { container, .. } => format!("boxes.{} {}", self.group(container), name.own()),
            Name::Loose(_) => format!("deployment {} --namespace default", self.share.name(name)),
        }
    }

    /// An object's entry in a listing.
    fn entry(&self, object: &Value) -> (String, Found) {
        let metadata = &object["metadata"];
        let spec = &object["spec"];
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        // The first part of a group is its container's name.
        let short =
            |value: &Value| text(value).split('.').next().unwrap_or_default().replace(&self.share.prefix, "");
        let inside = |container: &Value| format!("{}/{}", short(container), text(&metadata["name"]));
        let (name, value) = match object["kind"].as_str() {
            Some("ConfigMap") => (inside(&metadata["namespace"]), text(&object["data"]["value"])),
            Some("Box") => (inside(&object["apiVersion"]), text(&spec["value"])),
            Some("CustomResourceDefinition") => (short(&spec["group"]), String::new()),
            Some("Deployment") if spec["replicas"] != 0 => (short(&metadata["name"]), "unready".to_owned()),
            Some("Deployment") if spec["revisionHistoryLimit"] != 10 => {
                (short(&metadata["name"]), "short history".to_owned())
            }
            Some("Deployment") => (short(&metadata["name"]), spec["minReadySeconds"].to_string()),
            _ => (short(&metadata["name"]), String::new()),
        };
        let value = if metadata["deletionTimestamp"].is_null() { value.as_str() } else { TERMINATING };
        (name, found(value, &text(&metadata["annotations"][MARKER])))
    }
}

impl Site for Kubernetes<'_> {
    fn imports(&self) -> &'static [&'static str] {
        &[
            r#""@k8s/v1.30/k8s.pkl""#,
            r#""@k8s/v1.30/apiextensions/CustomResourceDefinition.pkl" as crd"#,
            r#""@k8s/v1.30/apps/Deployment.pkl""#,
            r#""@k8s/v1.30/core/ConfigMap.pkl""#,
            r#""@k8s/v1.30/core/Namespace.pkl""#,
            r#""@k8s/v1.30/custom/CustomResource.pkl""#,
        ]
    }

    fn config(&self, place: Place, respelled: bool) -> String {
        let auth = match place {
            Place::Other => r#"; auth = new k8s.KubeconfigAuth { context = "other" }"#.to_owned(),
            Place::Home if respelled => {
                format!(r#"; auth = new k8s.KubeconfigAuth {{ kubeconfig = "{}" }}"#, self.kubeconfig())
            }
            Place::Home => String::new(),
        };
        format!(r#"new k8s.Config {{ kubernetesVersion = "1.30"{auth} }}"#)
    }

    fn declaration(&self, resource: &Resource, container_is_declared: bool) -> (&'static str, String) {
        let Resource { name, value, respelled, .. } = resource;
        let metadata = |name: &str, more: &str| {
            format!(r#"metadata {{ name = "{name}"; labels {{ ["edits"] = "{}" }}{more} }}"#, self.label())
        };
        match *name {
            Name::Container(number) if is_namespace(number) => {
                ("Namespace.Namespace", metadata(&self.share.name(*name), ""))
            }
            Name::Container(number) => {
                let group = self.group(number);
                let names = r#"scope = "Cluster"; names { kind = "Box"; plural = "boxes" }"#;
                let schema =
                    r#"openAPIV3Schema { type = "object"; `x-kubernetes-preserve-unknown-fields` = true }"#;
                let version = format!(r#"name = "v1"; served = true; storage = true; schema {{ {schema} }}"#);
                let spec = format!(
                    r#"spec {{ group = "{group}"; {names}; versions = List(new Dynamic {{ {version} }}) }}"#
                );
                (
                    "crd.CustomResourceDefinition",
                    format!("{}; {spec}", metadata(&format!("boxes.{group}"), "")),
                )
            }
            Name::Item { container, .. } if is_namespace(container) => {
                let container = Name::Container(container);
                let namespace = if container_is_declared && !respelled {
                    format!("; namespace = {container}.res.name")
                } else {
                    format!(r#"; namespace = "{}""#, self.share.name(container))
                };
                let data = format!(r#"data {{ ["value"] = "{value}" }}"#);
                let metadata = metadata(&name.own(), &namespace);
                if resource.retyped {
                    let kind = r#"apiVersion = "v1"; kind = "ConfigMap""#;
                    ("CustomResource.CustomResource", format!("{kind}; {metadata}; extraFields {{ {data} }}"))
                } else {
                    ("ConfigMap.ConfigMap", format!("{metadata}; {data}"))
                }
            }
            Name::Item { container, .. } => {
                let kind = format!(r#"apiVersion = "{}/v1"; kind = "Box""#, self.group(container));
                let spec = if *respelled {
                    format!(r#"spec = Map("value", "{value}")"#)
                } else {
                    format!(r#"spec {{ value = "{value}" }}"#)
                };
                ("CustomResource.CustomResource", format!("{kind}; {}; {spec}", metadata(&name.own(), "")))
            }
            Name::Loose(_) => {
                let name = self.share.name(*name);
                let cpu = if *respelled { "0.5" } else { "500m" };
                let labels = format!(r#"{{ ["app"] = "{name}" }}"#);
                // The deadline counts only in a rollout, which neither more replicas nor an image of an earlier one start.
                let image =
                    if resource.is_rejected { format!("never-ready-{value}") } else { "web".to_owned() };
                let container = format!(
                    r#"name = "web"; image = "{image}"; resources {{ requests {{ ["cpu"] = "{cpu}" }} }}"#
                );
                let pod = format!(
                    "metadata {{ labels {labels} }}; spec {{ containers {{ new k8s.Container {{ {container} }} }} }}"
                );
                // The cluster has no nodes, so a pod never becomes ready. A short timeout would limit its delete too.
                let rollout = if resource.is_rejected {
                    "replicas = 1; minReadySeconds = 0; progressDeadlineSeconds = 1".to_owned()
                } else if resource.overrides_default {
                    format!("replicas = 0; minReadySeconds = {value}; revisionHistoryLimit = 3")
                } else {
                    format!("replicas = 0; minReadySeconds = {value}")
                };
                let spec = format!(
                    "spec {{ {rollout}; selector {{ matchLabels {labels} }}; template {{ {pod} }} }}"
                );
                (
                    "Deployment.Deployment",
                    format!("{}; {spec}", metadata(&name, r#"; namespace = "default""#)),
                )
            }
        }
    }

    fn enter(&self, context: Context) -> Result<Variables, Error> {
        self.write_kubeconfig(self.kubeconfig(), context)
    }

    fn other_credentials(&self) -> Result<Variables, Error> {
        self.write_kubeconfig(format!("{}-other", self.kubeconfig()), Context::Switched)
    }

    fn list(&self, place: Place) -> Result<Vec<(String, Found)>, Error> {
        let kinds = "namespaces,configmaps,deployments.apps,customresourcedefinitions.apiextensions.k8s.io";
        let all = format!("get {kinds} --all-namespaces --selector edits={} --output json", self.label());
        let objects = self.items(place, &all)?;
        let mut entries: Vec<_> = objects.iter().map(|object| self.entry(object)).collect();
        let defined = objects.iter().filter(|object| object["metadata"]["deletionTimestamp"].is_null());
        for group in defined.filter_map(|object| object["spec"]["group"].as_str()) {
            let boxes = self.items(place, &format!("get --raw /apis/{group}/v1/boxes"))?;
            entries.extend(boxes.iter().map(|object| self.entry(object)));
        }
        Ok(entries)
    }

    fn mark(&self, address: Address, marker: u32) -> Result<(), Error> {
        self.kubectl(address.place, &format!("annotate {} {MARKER}={marker}", self.locate(address.name)))?;
        Ok(())
    }

    fn occupy(&self, address: Address) -> Result<(), Error> {
        let deployment = self.locate(address.name);
        self.kubectl(address.place, &format!("create {deployment} --image web --replicas 0"))?;
        self.kubectl(address.place, &format!("label {deployment} edits={}", self.label()))?;
        Ok(())
    }

    fn change(&self, address: Address, value: Option<&str>) -> Result<(), Error> {
        let patch = match (address.name, value) {
            (_, None) => {
                return self
                    .kubectl(address.place, &format!("delete {}", self.locate(address.name)))
                    .map(drop);
            }
            (Name::Item { container, .. }, _) if is_namespace(container) => {
                json!({ "data": { "value": value } })
            }
            (Name::Item { .. }, _) => json!({ "spec": { "value": value } }),
            (_, Some(value)) => json!({ "spec": { "minReadySeconds": value.parse::<u32>()? } }),
        };
        self.kubectl(
            address.place,
            &format!("patch {} --type merge --patch {patch}", self.locate(address.name)),
        )?;
        Ok(())
    }
}

fn is_namespace(container: u32) -> bool {
    container.is_multiple_of(2)
}
