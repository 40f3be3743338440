//! Charts that the server rejects, and the restores of failed upgrades.

use super::assert_shows;
use super::charts::Shop;

const FAILING_HOOK: &str = "
{{- if .Values.fails }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: NOT_VALID, annotations: {helm.sh/hook: post-upgrade}}}
{{- end }}
";

/// A workload whose container has these members.
fn workload(kind: &str, replicas: u8, container: &str) -> String {
    format!(
        "apiVersion: apps/v1
kind: {kind}
metadata: {{name: web}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: web}}}}
  template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, {container}}}]}}}}
"
    )
}

/// The rule that a message suggests.
fn rule_in(shown: &str) -> &str {
    shown.split_once("the rule `").unwrap().1.split('`').next().unwrap()
}

#[test]
fn a_restore_returns_the_objects_of_hooks() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let hooks = r#"
{{- range $kind, $field := dict "ConfigMap" "data" "Secret" "stringData" }}
---
apiVersion: v1
kind: {{ $kind }}
metadata: {name: settings, annotations: {helm.sh/hook: "pre-install,pre-upgrade"}}
immutable: {{ eq $kind "Secret" }}
{{ $field }}: {database: {{ if $.Values.fails }}wrong{{ else }}good{{ end }} }
{{- end }}"#;
    shop.write_own(&format!("{hooks}{FAILING_HOOK}"));
    shop.declare("chart = \"./own\"");
    project.apply().ok();
    let settings = || ["configmap/settings", "secret/settings"].map(|what| project.get(what)["data"].clone());
    let installed = settings();
    shop.declare("chart = \"./own\"; values { fails = true }");
    let shown = project.run("apply --yes --on-failure restore").exits(1).shown();
    assert!(shown.contains("everything is restored") && !shown.contains("hook `settings`"), "{shown}");
    assert_eq!(settings(), installed);

    project.run("apply --yes --on-failure rollback").exits(1);
    shop.declare("chart = \"./own\"");
    project.apply().ok();
    assert_eq!(settings(), installed);
}

#[test]
fn a_restore_names_the_pod_that_a_stateful_set_does_not_replace() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let write = |image: &str| {
        let set = workload("StatefulSet", 1, &format!("image: {image}"));
        shop.write_own(&set.replace("{name: web}", "{name: web, annotations: {formwork/timeout: 8s}}"));
    };
    write("good");
    shop.declare("chart = \"./own\"");
    let mut installing = project.start("apply");
    project.kubectl("wait --for=create pod/web-0 --timeout=120s");
    let ready = r#"{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}"#;
    project.kubectl(&format!("patch pod web-0 --subresource=status --patch={ready}"));
    assert!(installing.wait().unwrap().success());
    write("broken");
    let command = format!("`kubectl delete pod web-0 -n {}`", project.namespace);
    assert_shows(&project.run("apply --yes --on-failure restore").exits(1), &[&command, "not restored"]);
}

#[test]
fn a_claim_that_cannot_shrink_is_announced_and_holds_back_no_other_return() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let class = &project.namespace;
    let storage = format!(
        "---
{{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {{name: {class}}}, provisioner: none, allowVolumeExpansion: true}}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{name: data}}
spec: {{storageClassName: {class}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: SIZE}}}}}}"
    );
    let write = |size: &str| {
        shop.write_own(
            &(workload("Deployment", 0, "image: SIZE") + &storage + FAILING_HOOK).replace("SIZE", size),
        );
    };
    write("1Gi");
    shop.declare("chart = \"./own\"");
    project.apply().ok();
    project.kubectl(r#"patch pvc data --subresource=status --patch={"status":{"phase":"Bound","capacity":{"storage":"1Gi"}}}"#);
    write("2Gi");
    shop.declare("chart = \"./own\"; values { fails = true }");
    let warning = "it grows from 1Gi to 2Gi, and a claim cannot shrink";
    let failed = project.run("apply --yes --on-failure restore").exits(1);
    assert_shows(&failed, &[warning, "restore: 1 resource is not restored"]);
    assert_eq!(super::container(&project.get("deployment/web"))["image"], "1Gi");
    write("1Gi");
    shop.declare("chart = \"./own\"");
    assert_shows(&project.run("plan").exits(1), &["declare its size as 2Gi"]);
}

#[test]
fn a_field_that_helm_3_drops_is_left_out_with_a_warning_that_its_rule_ends() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    shop.write_own(&workload(
        "Deployment",
        0,
        "image: web, securityContext: {runAsUser: 1, fsGroup: 1}, a.io/b: c",
    ));
    shop.helm(&["install", "shop", "./own"]).unwrap();
    let installed = project.get("deployment/web")["spec"].clone();
    shop.declare("chart = \"./own\"; adopt = true");
    let taken = project.apply().ok();
    assert_shows(&taken, &["warning[unknown-property]", "securityContext.fsGroup`", "label = \"shop\""]);
    assert_eq!(project.get("deployment/web")["spec"], installed);
    shop.declare(&format!("chart = \"./own\"; rules {{ {} }}", rule_in(&taken.shown())));
    assert!(!project.apply().ok().shown().contains("unknown-property"));
}

#[test]
fn a_new_field_of_a_definition_gets_the_rule_and_the_setting_that_pass_it() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let write = |fields: &[&str]| {
        let members =
            |value: &str| fields.iter().map(|name| format!("{name}: {value}")).collect::<Vec<_>>().join(", ");
        let definition = "apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: boxes.fields.test}
spec:
  group: fields.test
  scope: Namespaced
  names: {kind: Box, plural: boxes}
  versions:
  - name: v1
    served: true
    storage: true
    schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {FIELDS}}}}}";
        project.home.write("own/crds/boxes.yaml", definition.replace("FIELDS", &members("{type: integer}")));
        shop.write_own(&format!(
            "apiVersion: fields.test/v1\nkind: Box\nmetadata: {{name: b}}\nspec: {{{}}}",
            members("1")
        ));
    };
    write(&["width"]);
    shop.declare("chart = \"./own\"");
    project.apply().ok();
    write(&["width", "depth"]);
    let refused = project.apply().exits(1);
    assert_shows(&refused, &["`spec.depth`", "`crds = \"update\"`"]);
    shop.declare(&format!("chart = \"./own\"; rules {{ {} }}", rule_in(&refused.shown())));
    project.apply().ok();
    shop.declare("chart = \"./own\"; crds = \"update\"");
    project.apply().ok();
    assert_eq!(project.get("boxes.fields.test/b")["spec"]["depth"], 1);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_rejected_update_after_a_takeover_leaves_no_drift() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let write = |port: &str, memory: &str| {
        let resources = format!("resources: {{requests: {{memory: {memory}}}, limits: {{memory: 2Gi}}}}");
        shop.write_own(&workload(
            "Deployment",
            0,
            &format!("image: web, ports: [{{containerPort: {port}}}], {resources}"),
        ));
    };
    write("80, name: http", "1Gi");
    shop.helm(&["install", "shop", "./own"]).unwrap();
    shop.declare("chart = \"./own\"; adopt = true");
    project.apply().ok();
    write("8080", "4Gi");
    assert_shows(&project.run("plan").exits(1), &["memory limit"]);
    // The dry run has both ports under one name, so only the update itself finds the mistake.
    write("8080, name: http", "4Gi");
    project.run("plan").ok();
    assert_shows(&project.apply().exits(1), &["memory limit"]);
    write("8080, name: http", "2Gi");
    project.apply().ok();
    assert_eq!(super::container(&project.get("deployment/web"))["ports"].as_array().unwrap().len(), 1);
}
