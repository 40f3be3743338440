//! A plugin, and a namespace of its own in a shared cluster.

use formwork_core_model::{Json, NativeId, OperationErrorCode, Secret, Timestamp, TypeName};
use formwork_plugin::{
    CallContext, CreateRequest, OperationStatus, Opinion, PlanChangeRequest, ProgressResult, ReadRequest,
    ResourcePlugin as _, StatusRequest, UpdateRequest,
};
use formwork_plugin_conformance::Calls;
use formwork_plugin_kubernetes::{KubernetesPlugin, kinds};
use formwork_rig::Cluster;
use serde_json::json;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Only a hang takes this long.
pub(crate) const PATIENCE: Duration = Duration::from_secs(240);
pub(crate) const POLL: Duration = Duration::from_millis(100);

/// Makes a test of each function for each tested version.
macro_rules! on_each_version {
    ($($test:ident),* $(,)?) => {
        $crate::support::on_each_version!(@version v1_30 30 $($test)*);
        $crate::support::on_each_version!(@version v1_34 34 $($test)*);
    };
    (@version $module:ident $minor:literal $($test:ident)*) => {
        mod $module {
            $(#[tokio::test]
            async fn $test() {
                let Some(fixture) = $crate::support::Fixture::new($minor).await else { return };
                super::$test(&fixture).await;
            })*
        }
    };
}
pub(crate) use on_each_version;

pub(crate) struct Fixture {
    pub(crate) cluster: &'static Cluster,
    pub(crate) plugin: KubernetesPlugin,
    pub(crate) target: Json,
    pub(crate) namespace: String,
}

/// An object with the properties that were last answered.
pub(crate) struct Made {
    pub(crate) type_name: TypeName,
    pub(crate) id: NativeId,
    pub(crate) answer: Json,
}

impl Fixture {
    pub(crate) async fn new(minor: u8) -> Option<Self> {
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let cluster = Cluster::shared(minor)?;
        let target =
            json!({"Type": "K8S", "Auth": {"Type": "Kubeconfig", "Kubeconfig": cluster.kubeconfig()}});
        let namespace = format!("test-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let fixture = Self { cluster, plugin: KubernetesPlugin::new(), target, namespace };
        fixture
            .create(
                &json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": fixture.namespace}}),
            )
            .await;
        Some(fixture)
    }

    /// A manifest in the namespace.
    pub(crate) fn object(&self, api_version: &str, kind: &str, name: &str, mut rest: Json) -> Json {
        rest["apiVersion"] = api_version.into();
        rest["kind"] = kind.into();
        rest["metadata"]["name"] = name.into();
        rest["metadata"]["namespace"] = self.namespace.as_str().into();
        rest
    }

    pub(crate) fn config_map(&self, name: &str, data: &Json) -> Json {
        self.object("v1", "ConfigMap", name, json!({"data": data}))
    }

    /// A Deployment of no pods, whose container has these fields too.
    pub(crate) fn deployment(&self, name: &str, mut container: Json) -> Json {
        container["name"] = "app".into();
        container["image"] = "app:1".into();
        let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
        let spec = json!({"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template});
        self.object("apps/v1", "Deployment", name, json!({"spec": spec}))
    }

    /// The definition of the namespaced kind `Widget`, in a group named after the namespace.
    pub(crate) fn definition(&self, versions: &[&str]) -> Json {
        let spec = json!({"type": "object", "properties": {"size": {"type": "integer"}}});
        let schema = json!({"type": "object", "properties": {"spec": spec, "note": {"type": "string"}}});
        let version = |name: &&str| json!({"name": name, "served": true, "storage": *name == versions[0], "schema": {"openAPIV3Schema": schema}});
        json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": format!("widgets.{}", self.group())},
            "spec": {
                "group": self.group(), "scope": "Namespaced", "names": {"kind": "Widget", "plural": "widgets"},
                "versions": versions.iter().map(version).collect::<Vec<_>>(),
            },
        })
    }

    pub(crate) fn widget(&self, version: &str, rest: Json) -> Json {
        self.object(&format!("{}/{version}", self.group()), "Widget", "w", rest)
    }

    fn group(&self) -> String {
        format!("{}.example.com", self.namespace)
    }

    /// Runs `kubectl` in the namespace, with arguments that are separated by spaces.
    pub(crate) fn kubectl(&self, line: &str) -> String {
        let arguments: Vec<&str> =
            ["--namespace", &self.namespace].into_iter().chain(line.split(' ')).collect();
        self.cluster.kubectl(&arguments).unwrap()
    }

    pub(crate) fn get(&self, what: &str) -> Json {
        self.cluster.get(&self.namespace, what).unwrap()
    }

    pub(crate) fn config(&self) -> Secret<Json> {
        Secret::new(self.target.clone())
    }

    pub(crate) fn calls<'a>(&'a self, type_name: &'a TypeName) -> Calls<'a> {
        Calls {
            plugin: &self.plugin,
            type_name,
            target_config: &self.target,
            patience: PATIENCE,
            poll_every: POLL,
        }
    }

    /// The first answer of a create.
    pub(crate) async fn start(&self, properties: &Json) -> ProgressResult {
        let request = CreateRequest {
            resource_type: type_of(properties),
            properties: Secret::new(properties.clone()),
            target_config: self.config(),
            secret_paths: Vec::new(),
        };
        self.plugin.create(&context(), request).await.unwrap()
    }

    /// Polls until a result is final or `is_enough`.
    pub(crate) async fn follow(
        &self,
        type_name: &TypeName,
        mut result: ProgressResult,
        is_enough: impl Fn(&str) -> bool,
    ) -> ProgressResult {
        let until = Instant::now() + PATIENCE;
        while result.operation_status == OperationStatus::InProgress && !is_enough(message(&result)) {
            assert!(Instant::now() < until, "{result:?}");
            tokio::time::sleep(POLL).await;
            let request = StatusRequest {
                resource_type: type_name.clone(),
                request_id: result.request_id.unwrap(),
                native_id: result.native_id,
                target_config: self.config(),
            };
            result = self.plugin.status(&context(), request).await.unwrap();
        }
        result
    }

    pub(crate) async fn create(&self, properties: &Json) -> Made {
        let type_name = type_of(properties);
        let result = self.follow(&type_name, self.start(properties).await, |_| false).await;
        assert_eq!(result.operation_status, OperationStatus::Success, "{result:?}");
        Made { type_name, id: result.native_id.unwrap(), answer: result.resource_properties.unwrap() }
    }

    /// Takes over an object, as an import does.
    pub(crate) async fn adopt(&self, properties: &Json) -> Made {
        let id = format!("{}/{}", self.namespace, properties["metadata"]["name"].as_str().unwrap());
        let mut made = Made { type_name: type_of(properties), id: id.into(), answer: json!({}) };
        made.answer = self.read(&made).await;
        made
    }

    pub(crate) async fn read(&self, made: &Made) -> Json {
        let request = ReadRequest {
            resource_type: made.type_name.clone(),
            native_id: made.id.clone(),
            target_config: self.config(),
            redact_sensitive: true,
            prior_properties: Some(made.answer.clone()),
        };
        let read = self.plugin.read(&context(), request).await.unwrap();
        assert!(matches!(read.error_code, None | Some(OperationErrorCode::NotFound)), "{read:?}");
        read.resource_properties.unwrap_or_default()
    }

    /// Updates as the engine does: with a fresh read as the prior properties.
    pub(crate) async fn update(&self, made: &mut Made, properties: &Json) {
        self.update_from(self.read(made).await, made, properties).await;
    }

    pub(crate) async fn update_from(&self, prior_properties: Json, made: &mut Made, properties: &Json) {
        let request = UpdateRequest {
            resource_type: made.type_name.clone(),
            native_id: made.id.clone(),
            prior_properties,
            desired_properties: Secret::new(properties.clone()),
            patch_document: Secret::new(json!([])),
            target_config: self.config(),
            secret_paths: Vec::new(),
            kept_paths: Vec::new(),
        };
        let first = self.plugin.update(&context(), request).await.unwrap();
        let result = self.follow(&made.type_name, first, |_| false).await;
        assert_eq!(result.operation_status, OperationStatus::Success, "{result:?}");
        assert_eq!(result.native_id.as_ref(), Some(&made.id));
        made.answer = result.resource_properties.unwrap();
    }

    pub(crate) async fn dry_run(&self, made: Option<&Made>, properties: &Json) -> Opinion {
        let mut request =
            PlanChangeRequest::new(type_of(properties), self.config(), Secret::new(properties.clone()));
        request.native_id = made.map(|made| made.id.clone());
        request.prior_properties = made.map(|made| made.answer.clone());
        self.plugin.plan_change(&context(), request).await.unwrap()
    }
}

pub(crate) fn type_of(properties: &Json) -> TypeName {
    let kind =
        kinds::by_manifest(properties["apiVersion"].as_str().unwrap(), properties["kind"].as_str().unwrap());
    kind.map_or(kinds::CUSTOM_RESOURCE, |kind| &kind.type_name).into()
}

pub(crate) fn context() -> CallContext {
    let deadline = SystemTime::now().duration_since(UNIX_EPOCH).unwrap() + PATIENCE;
    CallContext::observing("test".into(), "test".into(), Timestamp(deadline.as_millis().try_into().unwrap()))
}

pub(crate) fn message(result: &ProgressResult) -> &str {
    result.status_message.as_deref().unwrap_or_default()
}

#[track_caller]
pub(crate) fn assert_fails(result: &ProgressResult, code: OperationErrorCode, words: &str) {
    assert!(result.error_code == Some(code) && message(result).contains(words), "{result:?}");
}
