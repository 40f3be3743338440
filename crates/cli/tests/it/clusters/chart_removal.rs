//! The data that stays when a chart is removed.

use super::assert_shows;
use super::charts::Shop;

const DATABASE: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: {{ .Values.replicas }}
  persistentVolumeClaimRetentionPolicy: {whenDeleted: {{ .Values.policy }}, whenScaled: {{ .Values.policy }} }
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: db}]}}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: hook, annotations: {helm.sh/hook: pre-install}}}
";

/// A project with this template, whose namespace does not exist yet.
fn with_new_namespace(template: &str) -> Option<Shop> {
    let mut shop = Shop::new(3)?;
    shop.project.namespace.push_str("-new");
    shop.write_own(template);
    Some(shop)
}

fn declare_database(shop: &Shop, policy: &str, replicas: u8) {
    shop.declare(&format!(
        r#"chart = "./own"; createNamespace = true; values {{ policy = "{policy}"; replicas = {replicas} }}
rules {{ new {{ kind = "StatefulSet"; waitForReady = false }} }}"#
    ));
}

/// The last lines of the plan of a destroy.
fn summary(shop: &Shop) -> String {
    let shown = shop.project.run("destroy --query stack:s --simulate").ok().stderr;
    shown[shown.find("Summary").unwrap()..].replace(&shop.project.namespace, "shop")
}

#[test]
fn a_removed_chart_leaves_its_claim_to_the_next_installation() {
    let Some(shop) = with_new_namespace(DATABASE) else { return };
    let project = &shop.project;
    declare_database(&shop, "Retain", 1);
    project.apply().ok();
    project.kubectl("wait --for=create pod/db-0 --timeout=120s");
    let claim = project.get("pvc/data-db-0");
    insta::assert_snapshot!("claim_stays", summary(&shop));
    let reason = format!("since it holds PersistentVolumeClaim `{}/data-db-0`\n", project.namespace);
    assert_shows(&project.run("destroy --yes").ok(), &[&reason]);
    project.apply().ok();
    project.assert_plans_nothing();
    assert_eq!(project.get("pvc/data-db-0"), claim);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_the_summary_names_a_claim_that_goes_with_its_set() {
    let Some(shop) = with_new_namespace(DATABASE) else { return };
    let project = &shop.project;
    declare_database(&shop, "Delete", 1);
    project.apply().ok();
    project.kubectl("wait --for=create pod/db-0 --timeout=120s");
    project
        .kubectl("wait --for=jsonpath={.metadata.ownerReferences[0].name}=db pvc/data-db-0 --timeout=120s");
    insta::assert_snapshot!("claim_goes", summary(&shop));
    declare_database(&shop, "Delete", 0);
    assert_shows(&project.run("plan").ok(), &["/db   deletes its claims data-db-0"]);
    project.run("destroy --yes").ok();
    assert_eq!(
        project.kubectl(&format!("get namespace {} --ignore-not-found", project.namespace)).trim(),
        ""
    );
}

#[test]
fn a_kept_object_and_the_secret_of_a_hook_keep_the_namespace() {
    for annotation in ["helm.sh/resource-policy: keep", "helm.sh/hook: pre-install"] {
        let template = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: key, annotations: {{{annotation}}}}}}}"
        );
        let Some(shop) = with_new_namespace(&template) else { return };
        let project = &shop.project;
        shop.declare("chart = \"./own\"; createNamespace = true");
        project.apply().ok();
        let key = project.get("secret/key");
        assert_shows(&project.run("destroy --yes").ok(), &["since it holds Secret"]);
        assert_eq!(project.get("secret/key"), key);
        project.apply().ok();
    }
}

#[test]
fn a_namespace_that_existed_is_never_shown_as_deleted() {
    let Some(shop) = Shop::new(3) else { return };
    shop.write_own("{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}");
    shop.declare("chart = \"./own\"; createNamespace = true");
    shop.project.apply().ok();
    shop.declare("chart = \"./own\"; createNamespace = true; labelPrefix = \"eu-\"");
    let shown = shop.project.apply().ok().shown();
    assert!(!shown.contains("to delete"), "{shown}");
    assert!(summary(&shop).contains("forget  K8S::Core::Namespace  eu-shop"));
}
