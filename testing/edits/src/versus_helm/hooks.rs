//! The hooks that ran, read from the API server's history. It also has those that were deleted at once.

use super::side::{Side, normalised};
use crate::Error;
use crate::kubernetes::objects::Key;
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Stdio;

/// The kinds among which hooks are looked for.
const COLLECTIONS: [&str; 9] = [
    "/apis/batch/v1/jobs",
    "/api/v1/pods",
    "/api/v1/configmaps",
    "/api/v1/secrets",
    "/api/v1/serviceaccounts",
    "/apis/rbac.authorization.k8s.io/v1/roles",
    "/apis/rbac.authorization.k8s.io/v1/rolebindings",
    "/apis/rbac.authorization.k8s.io/v1/clusterroles",
    "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
];

/// A moment in a cluster's history. The rig keeps all kinds in one etcd, so their versions share one order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment(u64);

impl Moment {
    pub(super) fn now(side: &Side<'_>) -> Result<Self, Error> {
        let list = side.cluster.kubectl(&["get", "--raw", "/api/v1/namespaces?limit=1"])?;
        Self::from_object(&serde_json::from_str(&list)?)
    }

    fn from_object(object: &Value) -> Result<Self, Error> {
        let version = object["metadata"]["resourceVersion"].as_str().ok_or("an object has no version")?;
        Ok(Self(version.parse()?))
    }
}

pub(super) fn is_hook(object: &Value) -> bool {
    object["metadata"]["annotations"]["helm.sh/hook"].is_string()
}

/// The hooks that were created after a moment, in that order.
pub(super) fn created_since(side: &Side<'_>, moment: Moment) -> Result<Vec<(Key, Value)>, Error> {
    let mut watches = Vec::new();
    for collection in COLLECTIONS {
        let path = format!("{collection}?watch=true&resourceVersion={}&timeoutSeconds=2", moment.0);
        let mut kubectl = side.cluster.kubectl_command();
        kubectl.args(["get", "--raw", &path]).stdin(Stdio::null());
        watches.push(std::thread::spawn(move || formwork_rig::output_of(&mut kubectl)));
    }
    let mut created = BTreeMap::new();
    for watch in watches {
        let events = watch.join().map_err(|_| "a watch panicked")??;
        for line in events.lines() {
            let mut event: Value = serde_json::from_str(line)?;
            let object = event["object"].take();
            if event["type"] == "ERROR" {
                return Err(format!("cannot read the cluster's history: {}", object["message"]).into());
            }
            // Some charts give a Job's pods the Job's annotations.
            let has_owner = object["metadata"]["ownerReferences"].is_array();
            if event["type"] == "ADDED" && is_hook(&object) && !has_owner && side.contains(&object) {
                created.insert(Moment::from_object(&object)?, object);
            }
        }
    }
    Ok(created.into_values().flat_map(|hook| normalised(std::iter::once(hook), side.namespace)).collect())
}
