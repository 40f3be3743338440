//! Facts about a declared object that the planner needs beyond its schema: its tier (its place in the order in which
//! a cluster's objects are applied), its id and its secret fields. No I/O.

use crate::helm::phase::{self, Stage};
use crate::kinds::{self, CUSTOM_RESOURCE};
use crate::object::claims::{CLAIM_TYPE, size_path};
use crate::object::namespace_use::{CREATE_ANNOTATION, NAMESPACE_TYPE};
use crate::object::{Identity, Type, group_of, quantity};
use formwork_core_model::{Expr, NativeId, Path, TextAt, Tier, TypeName};

/// Custom resources are written once their definitions and webhooks exist, and are deleted while their operators run.
/// They do not wait for workloads, which may need them to become ready, as a pod needs its certificate.
const CUSTOM: Tier = Tier::not_awaited(6);

/// An object's place in the order of its cluster. A built-in kind has the same one in any class and version.
pub fn tier(type_name: &TypeName, properties: TextAt<'_>) -> Option<Tier> {
    let kind = if type_name.as_str() == CUSTOM_RESOURCE {
        let [api_version, kind] =
            ["apiVersion", "kind"].map(|field| properties(&Path::of([field])).unwrap_or_default());
        // The first phase of a Helm release shares the tier of Secrets. It must not wait for workloads, and the Secrets
        // that its hooks need must not wait for it.
        let name = properties(&Path::of(["metadata", "name"]));
        if api_version == phase::API_VERSION
            && name.is_some_and(|name| name.ends_with(&Stage::Before.name("")))
        {
            return Some(Tier::awaited(2));
        }
        let mut known = kinds::all().iter();
        let Some(kind) =
            known.find(|built_in| built_in.kind == kind && built_in.group == group_of(&api_version))
        else {
            return Some(CUSTOM);
        };
        kind
    } else {
        kinds::by_type(type_name.as_str())?
    };
    Some(match kind.kind {
        "CustomResourceDefinition" | "Namespace" => Tier::awaited(0),
        // An autoscaler must exist before the update of its workload that leaves the count to it.
        "ClusterRoleBinding"
        | "ConfigMap"
        | "HorizontalPodAutoscaler"
        | "PersistentVolume"
        | "PersistentVolumeClaim"
        | "ResourceClaim"
        | "ResourceClaimTemplate"
        | "RoleBinding"
        | "Secret" => Tier::awaited(2),
        "CronJob"
        | "DaemonSet"
        | "Deployment"
        | "Job"
        | "Pod"
        | "ReplicaSet"
        | "ReplicationController"
        | "StatefulSet" => Tier::not_awaited(3),
        // These lead to workloads, or have finalizers that a workload removes.
        "APIService" | "Endpoints" | "EndpointSlice" | "Ingress" | "Service" => Tier::not_awaited(4),
        // A webhook that came first could keep out its own Deployment or Service.
        _ if kind.group == "admissionregistration.k8s.io" => Tier::awaited(5),
        // Accounts, roles, classes, quotas and policies.
        _ => Tier::awaited(1),
    })
}

/// Whether an id names the declared object, in any version of its group. A namespace that is a reference is not
/// compared.
pub fn declares_id(type_name: &TypeName, native_id: &NativeId, properties: TextAt<'_>) -> bool {
    let Ok(identity) = Type::named(type_name).and_then(|of| Identity::parse(of, native_id)) else {
        return false;
    };
    let [namespace, name] = ["namespace", "name"].map(|field| properties(&Path::of(["metadata", field])));
    let [api_version, kind] = ["apiVersion", "kind"].map(|field| properties(&Path::of([field])));
    name.is_some_and(|name| name == identity.name)
        && namespace.is_none_or(|namespace| namespace == identity.namespace)
        && api_version.is_none_or(|version| group_of(&version) == group_of(&identity.api_version))
        && kind.is_none_or(|kind| kind == identity.kind)
}

/// The annotation that lets a namespace's create use an existing one.
pub fn create_option(type_name: &TypeName) -> Option<Path> {
    (type_name.as_str() == NAMESPACE_TYPE).then(|| Path::of(["metadata", "annotations", CREATE_ANNOTATION]))
}

/// The reason why an update cannot be undone: it enlarges a claim.
pub fn one_way_change(type_name: &TypeName, before: TextAt<'_>, after: TextAt<'_>) -> Option<String> {
    if type_name.as_str() != CLAIM_TYPE {
        return None;
    }
    let size = size_path();
    let (old, new) = (before(&size)?, after(&size)?);
    quantity::is_less(&old, &new).then(|| format!("it grows from {old} to {new}, and a claim cannot shrink"))
}

/// The values of a Secret that is declared as a custom resource.
pub fn sensitive(type_name: &TypeName, properties: &Expr) -> Vec<Path> {
    formwork_forma_model::kubernetes::secret_values(type_name, properties)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::Json;
    use serde_json::json;

    fn texts(properties: Json) -> impl Fn(&Path) -> Option<String> {
        move |path| Some(path.get(&properties)?.as_str()?.to_owned())
    }

    #[test]
    fn a_kind_has_its_tier_in_any_class_and_only_in_its_own_group() {
        let custom = |api_version: &str, kind: &str| {
            tier(&CUSTOM_RESOURCE.into(), &texts(json!({"apiVersion": api_version, "kind": kind})))
        };
        assert_eq!(custom("v1", "Service"), tier(&"K8S::Core::Service".into(), &texts(Json::Null)));
        assert_eq!(custom("apps/v1beta2", "Deployment"), Some(Tier::not_awaited(3)));
        assert_eq!(custom("serving.knative.dev/v1", "Service"), Some(CUSTOM));
    }

    #[test]
    fn only_the_id_of_the_declared_name_is_created() {
        let declared = texts(json!({"metadata": {"name": "a", "namespace": "shop"}}));
        let is_own = |id: &str| declares_id(&"K8S::Core::ConfigMap".into(), &id.into(), &declared);
        assert_eq!(["shop/a", "shop/b", "other/a", "a"].map(is_own), [true, false, false, false]);
    }
}
