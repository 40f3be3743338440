//! Deletes that would take other objects along.

use super::{Project, assert_shows, config_map, deployment};

#[test]
fn a_namespace_is_not_deleted_with_declared_contents_and_names_the_others() {
    let Some(project) = Project::new(34) else { return };
    let name = format!("{}-inner", project.namespace);
    let namespace = format!(r#"new Namespace.Namespace {{ label = "ns"; metadata {{ name = "{name}" }} }}"#);
    let settings = config_map("settings", "").replace("<NS>", &name);
    project.declare(&format!("{namespace}\n{settings}"));
    project.apply().ok();
    project.cluster.kubectl(&["--namespace", &name, "create", "secret", "generic", "theirs"]).unwrap();

    project.declare(&settings);
    let refused = project.apply().exits(1);
    insta::assert_snapshot!(refused.stderr.replace(&name, "shop"));
    assert!(project.cluster.get(&name, "configmap/settings").unwrap().is_object());
    let listed = format!("Deleting `ns` also deletes 1 unmanaged object: Secret `{name}/theirs`");
    assert_shows(&project.run("destroy --query stack:s --simulate").ok(), &[&listed]);
}

#[test]
fn a_resized_stateful_set_keeps_its_claim() {
    let Some(project) = Project::new(34) else { return };
    let apply = |size: &str| {
        let spec = format!(
            r#"serviceName = "web"; persistentVolumeClaimRetentionPolicy {{ whenDeleted = "Delete" }}
volumeClaimTemplates {{ new {{
  metadata {{ name = "data" }}
  spec {{ accessModes {{ "ReadWriteOnce" }}; resources {{ requests {{ ["storage"] = "{size}" }} }} }}
}} }}"#
        );
        let set = deployment("waitForReady = false", &spec, r#"image = "web:1""#);
        project.declare(&set.replace("Deployment", "StatefulSet"));
        project.apply().ok()
    };
    apply("1Gi");
    project.kubectl("wait --for=create pod/web-0 --timeout=120s");
    let uids = || ["pvc/data-web-0", "pod/web-0"].map(|what| project.get(what)["metadata"]["uid"].clone());
    let before = uids();
    assert_shows(&apply("2Gi"), &["Replacing `web` keeps its pods and its claims: `data-web-0`"]);
    assert_eq!(uids(), before);
    assert!(project.get("pvc/data-web-0")["metadata"]["deletionTimestamp"].is_null());
}
