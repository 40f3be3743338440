//! The version and the APIs that a chart sees of a real cluster, and of the forma's CRDs.

use super::{Project, assert_shows};
use formwork_rig::{Part, or_skip};

const TEMPLATE: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: seen}
data:
  version: {{ .Capabilities.KubeVersion.Version }}
  apis: x{{ range list "apps/v1/Scale" "policy/v1beta1" "hand.seen.test/v1/Note" }} {{ $.Capabilities.APIVersions.Has . }}{{ end }}
{{- if not (.Capabilities.APIVersions.Has "chart.seen.test/v1") }}{{ fail "the CRD is missing" }}{{ end }}
{{- if .Values.old }}
---
{apiVersion: policy/v1beta1, kind: PodDisruptionBudget, metadata: {name: old}, spec: {minAvailable: 1}}
{{- end }}
"#;

/// A CRD that the chart renders only if the cluster lacks it.
const DEFINITION: &str = r#"{{- if not (.Capabilities.APIVersions.Has "chart.seen.test/v1") }}
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: notes.chart.seen.test}
spec:
  group: chart.seen.test
  scope: Namespaced
  names: {kind: Note, plural: notes}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
{{- end }}
"#;

const SECRET: &str = "apiVersion: v1
kind: Secret
metadata: {name: kept, annotations: {argocd.argoproj.io/sync-options: Prune=false}}
";

const BY_HAND: &str = r#"new CustomResourceDefinition.CustomResourceDefinition {
  label = "notes"
  metadata { name = "notes.hand.seen.test" }
  spec {
    group = "hand.seen.test"; scope = "Namespaced"; names { kind = "Note"; plural = "notes" }
    versions { new { name = "v1"; served = true; storage = true; schema { openAPIV3Schema { type = "object" } } } }
  }
}"#;

#[test]
fn a_chart_sees_its_cluster_and_the_crds_of_the_same_plan() {
    let Some(helm) = or_skip(Part::Helm(3).locate()) else { return };
    let Some(mut project) = Project::new(34) else { return };
    project.home.set("PATH", helm.join("bin").to_str().unwrap());
    for (chart, template) in [("app", TEMPLATE), ("kinds", DEFINITION)] {
        project.home.write(
            &format!("{chart}/Chart.yaml"),
            format!("{{apiVersion: v2, name: {chart}, version: 1.0.0}}"),
        );
        project.home.write(&format!("{chart}/templates/all.yaml"), template);
    }
    let declare = |members: &str| {
        project.declare(&format!(
            r#"new helm.Chart {{ label = "app"; chart = "./app"; namespace = "<NS>"; {members} }}
new helm.Chart {{ label = "kinds"; chart = "./kinds"; namespace = "<NS>" }}
{BY_HAND}"#
        ));
    };
    declare("values { old = true }");
    assert_shows(
        &project.run("plan").exits(1),
        &["no `PodDisruptionBudget` in `policy/v1beta1`", "add a rule"],
    );

    declare(r#"values { old = true }; rules { new { name = "old"; set { ["apiVersion"] = "policy/v1" } } }"#);
    assert_shows(&project.apply().ok(), &["looked up K8S::Target::Capabilities at cluster"]);
    let version: serde_json::Value = serde_json::from_str(&project.kubectl("get --raw /version")).unwrap();
    let seen = project.get("configmap/seen");
    assert_eq!(seen["data"]["version"], version["gitVersion"]);
    assert_eq!(seen["data"]["apis"], "x true false true");
    project.assert_plans_nothing();

    // The chart finds its CRD under the stack's earlier label.
    let definition = project.get("crd/notes.chart.seen.test");
    let edit = |old: &str, new: &str| {
        let forma = std::fs::read_to_string(project.home.path().join("main.pkl")).unwrap();
        project.home.write("main.pkl", forma.replace(old, new));
    };
    edit(r#"label = "s" "#, r#"label = "t"; alias = "s" "#);
    project.apply().ok();
    assert_eq!(project.get("crd/notes.chart.seen.test")["metadata"], definition["metadata"]);
    project.assert_plans_nothing();

    // A retained object is in the way of its replacement.
    let secret = |kind: &str| project.home.write("secret.yaml", format!("{SECRET}type: {kind}"));
    let source = r#"new sources.Manifests { label = "kept"; path = "secret.yaml"; namespace = "<NS>" }"#;
    let source = source.replace("<NS>", &project.namespace);
    edit("forma {", &format!("import \"@k8s/sources.pkl\"\nforma {{\n{source}"));
    secret("a.test/first");
    project.apply().ok();
    secret("a.test/second");
    assert_shows(&project.run("plan").exits(1), &["its old object is retained", "lift `retain`"]);
    project.run("destroy --yes").ok();
    assert_eq!(project.kubectl("get crd notes.chart.seen.test --ignore-not-found"), "");
}
