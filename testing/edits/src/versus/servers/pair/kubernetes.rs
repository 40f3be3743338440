//! The objects in the test's namespaces of a cluster.

use super::Server;
use crate::Error;
use crate::backend::Variables;
use crate::versus::judge::{Listing, Object};
use crate::versus::servers::config::{Attributes, text};
use crate::versus::servers::kinds::NAMESPACES;
use formwork_rig::Cluster;
use serde_json::{Value, json};

const MINOR: u8 = 34;
const KINDS: &str = "secrets,configmaps,roles,rolebindings";
/// Leaves out the cluster's own objects.
const SELECTOR: &str = "--field-selector=metadata.name!=kube-root-ca.crt,metadata.namespace!=kube-system,metadata.namespace!=kube-public";

pub(super) fn start() -> Result<Cluster, Error> {
    let cluster = Cluster::start(MINOR)?;
    for namespace in NAMESPACES {
        cluster.kubectl(&["create", "namespace", namespace])?;
    }
    Ok(cluster)
}

impl Server for Cluster {
    fn variables(&self) -> Variables {
        vec![("KUBE_CONFIG_PATH", self.kubeconfig().display().to_string())]
    }

    fn settings(&self) -> Attributes {
        vec![("config_path", text(self.kubeconfig().display().to_string()))]
    }

    fn list(&self) -> Result<Listing, Error> {
        let shown = self.kubectl(&["get", KINDS, "--all-namespaces", SELECTOR, "--output=json"])?;
        let list: Value = serde_json::from_str(&shown)?;
        let mut listing = Listing::new();
        for item in list["items"].as_array().into_iter().flatten() {
            let metadata = &item["metadata"];
            let name = [&item["kind"], &metadata["namespace"], &metadata["name"]];
            let name = name.map(|part| part.as_str().unwrap_or_default()).join("/");
            let value =
                json!([metadata["labels"], item["data"], item["rules"], item["roleRef"], item["subjects"]]);
            listing.insert(name, Object { value: value.to_string(), identity: metadata["uid"].to_string() });
        }
        Ok(listing)
    }

    fn wipe(&mut self) -> Result<(), Error> {
        self.kubectl(&["delete", KINDS, "--all-namespaces", SELECTOR])?;
        Ok(())
    }
}
