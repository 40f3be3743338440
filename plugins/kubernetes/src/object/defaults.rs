//! The defaults that the server fills in, which its OpenAPI documents do not state.
//!
//! They are left out where ownership cannot tell them from declared values: inside atomic values, and in objects that
//! were not written by server-side apply. A missing row only makes an extract longer.

use super::text;
use formwork_core_model::Json;
use serde_json::Map;

const CONTAINERS: &str = "containers initContainers";
const PROBES: &str = "livenessProbe readinessProbe startupProbe";

/// The names of the parent, the field's name, and its default as JSON.
const DEFAULTS: &[(&str, &str, &str)] = &[
    (CONTAINERS, "resources", "{}"),
    (CONTAINERS, "terminationMessagePath", r#""/dev/termination-log""#),
    (CONTAINERS, "terminationMessagePolicy", r#""File""#),
    (PROBES, "failureThreshold", "3"),
    (PROBES, "periodSeconds", "10"),
    (PROBES, "successThreshold", "1"),
    (PROBES, "timeoutSeconds", "1"),
    ("httpGet", "path", r#""/""#),
    ("httpGet", "scheme", r#""HTTP""#),
    ("grpc", "service", r#""""#),
    ("ports", "protocol", r#""TCP""#),
    ("fieldRef", "apiVersion", r#""v1""#),
    ("resourceFieldRef", "divisor", r#""0""#),
    ("configMap secret projected downwardAPI", "defaultMode", "420"),
    ("hostPath", "type", r#""""#),
    ("template jobTemplate volumeClaimTemplate", "metadata", r#"{"creationTimestamp":null}"#),
    ("template jobTemplate volumeClaimTemplate", "metadata", "{}"),
    ("spec", "dnsPolicy", r#""ClusterFirst""#),
    ("spec", "enableServiceLinks", "true"),
    ("spec", "restartPolicy", r#""Always""#),
    ("spec", "schedulerName", r#""default-scheduler""#),
    ("spec", "securityContext", "{}"),
    ("spec", "terminationGracePeriodSeconds", "30"),
    // Workloads
    ("spec", "progressDeadlineSeconds", "600"),
    ("spec", "revisionHistoryLimit", "10"),
    ("spec", "podManagementPolicy", r#""OrderedReady""#),
    (
        "spec",
        "strategy",
        r#"{"rollingUpdate":{"maxSurge":"25%","maxUnavailable":"25%"},"type":"RollingUpdate"}"#,
    ),
    ("spec", "updateStrategy", r#"{"rollingUpdate":{"partition":0},"type":"RollingUpdate"}"#),
    (
        "spec",
        "updateStrategy",
        r#"{"rollingUpdate":{"maxSurge":0,"maxUnavailable":1},"type":"RollingUpdate"}"#,
    ),
    ("spec", "persistentVolumeClaimRetentionPolicy", r#"{"whenDeleted":"Retain","whenScaled":"Retain"}"#),
    ("volumeClaimTemplates", "apiVersion", r#""v1""#),
    ("volumeClaimTemplates", "kind", r#""PersistentVolumeClaim""#),
    ("volumeClaimTemplates", "status", r#"{"phase":"Pending"}"#),
    ("spec", "volumeMode", r#""Filesystem""#),
    // Jobs
    ("spec", "backoffLimit", "6"),
    ("spec", "completionMode", r#""NonIndexed""#),
    ("spec", "manualSelector", "false"),
    ("spec", "podReplacementPolicy", r#""TerminatingOrFailed""#),
    ("spec", "suspend", "false"),
    ("spec", "concurrencyPolicy", r#""Allow""#),
    ("spec", "failedJobsHistoryLimit", "1"),
    ("spec", "successfulJobsHistoryLimit", "3"),
    // Services
    ("spec", "allocateLoadBalancerNodePorts", "true"),
    ("spec", "externalTrafficPolicy", r#""Cluster""#),
    ("spec", "internalTrafficPolicy", r#""Cluster""#),
    ("spec", "sessionAffinity", r#""None""#),
    ("spec", "type", r#""ClusterIP""#),
    // Others
    ("subjects", "apiGroup", r#""rbac.authorization.k8s.io""#),
    ("rules resourceRules excludeResourceRules", "scope", r#""*""#),
    ("webhooks matchConstraints matchResources", "matchPolicy", r#""Equivalent""#),
    ("webhooks matchConstraints matchResources", "namespaceSelector", "{}"),
    ("webhooks matchConstraints matchResources", "objectSelector", "{}"),
    ("webhooks", "reinvocationPolicy", r#""Never""#),
    ("webhooks", "timeoutSeconds", "10"),
    ("spec", "conversion", r#"{"strategy":"None"}"#),
];

/// Whether the member of `parent` at a path has the value that the server gives it.
pub(super) fn is_default(path: &[&str], value: &Json, parent: &Map<String, Json>) -> bool {
    let [.., within, name] = *path else { return false };
    match (within, name) {
        // Inside a CRD's schema, these names are the user's own.
        _ if path.contains(&"openAPIV3Schema") => false,
        ("labels", "kubernetes.io/metadata.name") => true,
        ("ports", "targetPort") => parent.get("port") == Some(value),
        ("spec", "serviceAccount") => parent.get("serviceAccountName") == Some(value),
        // Both are 1 only if neither was set, or that means the same.
        ("spec", "completions" | "parallelism") => {
            ["completions", "parallelism"].iter().all(|key| parent.get(*key).is_some_and(|count| count == 1))
        }
        (_, "imagePullPolicy") => value == pull_policy(parent.get("image").map_or_default(text)),
        _ => DEFAULTS.iter().any(|(parents, field, default)| {
            *field == name
                && parents.split(' ').any(|candidate| candidate == within)
                && serde_json::from_str::<Json>(default).is_ok_and(|default| default == *value)
        }),
    }
}

/// The default `imagePullPolicy` of an image: `Always` for the tag `latest`, or with neither a tag nor a digest.
fn pull_policy(image: &str) -> &'static str {
    let name = image.rsplit('/').next().unwrap_or(image);
    let (tagged, has_digest) = name.split_once('@').map_or((name, false), |(tagged, _)| (tagged, true));
    if tagged.ends_with(":latest") || !tagged.contains(':') && !has_digest {
        "Always"
    } else {
        "IfNotPresent"
    }
}
