//! The versioned schema of K8S, `schema from-crd` and `import manifests`, through the binary and on real servers.
#![cfg(feature = "kubernetes")]

use crate::common::{Home, Ran};
use crate::manual;
use formwork_edits::kubernetes::Kubelet;
use formwork_rig::Cluster;
use serde_json::{Value, json};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

pub(super) fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

pub(super) fn read(home: &Home, path: &str) -> String {
    std::fs::read_to_string(home.path().join(path)).expect("it was written")
}

#[track_caller]
pub(super) fn has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
}

pub(super) fn home_with(cluster: &Cluster) -> Home {
    let mut home = Home::new();
    home.set("KUBECONFIG", cluster.kubeconfig().display().to_string());
    home
}

fn kubectl_apply(cluster: &Cluster, file: &Path) {
    cluster.kubectl(&["apply", "-f", &file.display().to_string()]).expect("kubectl applies it");
}

/// A forma with a 1.30 target and these resources, from line 8 on.
fn forma(imports: &str, resources: &str) -> String {
    format!(
        "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@k8s/v1.30/k8s.pkl\"\n{imports}\n\
         forma {{\n  new formae.Stack {{ label = \"base\" }}\n  \
         new formae.Target {{ label = \"old\"; config = new k8s.Config {{ kubernetesVersion = \"1.30\" }} }}\n\
         {resources}\n}}\n"
    )
}

const POD: &str = r#"  new pod.Pod {
    label = "p"
    metadata { name = "p"; namespace = "default" }
    spec {
      containers { new { name = "c"; image = "i" } }
      hostnameOverride = "h"
    }
  }"#;

const APP: &str = "
apiVersion: v1
kind: Namespace
metadata: { name: SPACE }
---
apiVersion: v1
kind: List
items:
- { apiVersion: v1, kind: ConfigMap, metadata: { name: app, namespace: SPACE }, data: { a.conf: \"x\\ny\\n\" } }
- { apiVersion: v1, kind: Secret, metadata: { name: app, namespace: SPACE }, stringData: { key: canary-value } }
- apiVersion: v1
  kind: Service
  metadata: { name: app, namespace: SPACE }
  spec: { selector: { app: a }, ports: [{ name: t, port: 53 }, { name: u, port: 53, protocol: UDP, targetPort: dns }] }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: app, namespace: SPACE }
spec:
  replicas: 0
  serviceName: app
  selector: { matchLabels: { app: a } }
  template:
    metadata: { labels: { app: a } }
    spec:
      containers: [{ name: c, image: i, args: [b, a], resources: { limits: { cpu: 0.5, memory: 1024Mi } } }]
  volumeClaimTemplates:
  - { metadata: { name: v }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 1Gi } } } }
";

pub(super) const CRD: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: gauges.schema.example }
spec:
  group: schema.example
  scope: Namespaced
  names: { kind: Gauge, plural: gauges }
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          note: { type: string }
          spec:
            type: object
            description: \"What to measure.\\n\\nMore.\"
            required: [unit]
            properties:
              unit: { type: string, enum: [m, '\\(s)'] }
              local: { type: object, x-kubernetes-preserve-unknown-fields: true }
              max-value: { x-kubernetes-int-or-string: true }
              values: { type: array, items: { type: object, properties: { at: { type: number } } } }
              string: { type: object, additionalProperties: { type: object, properties: { a: { type: boolean } } } }
";

#[test]
fn a_field_of_1_34_at_a_1_30_target_is_rejected_at_its_line() {
    let Some(cluster) = Cluster::shared(30) else { return };
    let home = home_with(cluster);
    run(&home, "init app --include k8s").ok();
    home.write("app/main.pkl", forma("import \"@k8s/v1.34/core/Pod.pkl\" as pod", POD));
    for command in ["validate app/main.pkl", "apply app/main.pkl --yes"] {
        let message = "`spec.hostnameOverride` needs v1.34 or later; target `old` uses v1.30";
        has(&run(&home, command).exits(1).stderr, &[message, "main.pkl:13:"]);
    }
    assert_eq!(cluster.kubectl(&["get", "pod", "p", "--ignore-not-found"]).expect("it answers"), "");
    home.write("app/main.pkl", forma("import \"@k8s/v1.30/core/Pod.pkl\" as pod", POD));
    has(&run(&home, "validate app/main.pkl").exits(1).stderr, &["hostnameOverride", "main.pkl:13:"]);
}

#[test]
fn objects_made_with_kubectl_are_extracted_in_the_targets_version_and_plan_to_nothing() {
    let Some(cluster) = Cluster::shared(30) else { return };
    let home = home_with(cluster);
    home.write("app.yaml", APP.replace("SPACE", "extracted").replace("name: app", "name: extracted"));
    kubectl_apply(cluster, &home.path().join("app.yaml"));
    run(&home, "init app --include k8s").ok();
    home.write("app/main.pkl", forma("", ""));
    run(&home, "apply app/main.pkl --yes").ok();
    run(&home, "discover --target old").ok();
    home.run(&["extract", "app/found.pkl", "--query", "managed:false label:extracted*", "--stack", "found"])
        .ok();
    let source = read(&home, "app/found.pkl");
    let imports: Vec<&str> = source.lines().filter(|line| line.starts_with("import \"@k8s/v1")).collect();
    assert!(imports.len() >= 5 && imports.iter().all(|line| line.contains("@k8s/v1.30/")), "{source}");
    assert!(source.contains(".res.name") && !source.contains("canary"), "{source}");
    let versions = || {
        let kinds = "configmaps,secrets,services,statefulsets";
        let shown = "jsonpath={.items[*].metadata['uid', 'generation']} {.items[*].data} {.items[*].spec}";
        cluster.kubectl(&["get", kinds, "-n", "extracted", "-o", shown]).expect("it answers")
    };
    let before = versions();
    has(&run(&home, "plan app/found.pkl").ok().stdout, &["5 to adopt"]);
    run(&home, "apply app/found.pkl --yes").ok();
    run(&home, "plan app/found.pkl --detailed-exitcode").ok();
    assert_eq!(versions(), before);
}

#[test]
fn imported_manifests_and_a_typed_custom_resource_apply_and_then_plan_to_nothing() {
    let Some(cluster) = Cluster::shared(34) else { return };
    let home = home_with(cluster);
    std::fs::create_dir(home.path().join("in")).expect("created");
    home.write("in/app.yaml", APP.replace("SPACE", "imported").replace('\n', "\r\n"));
    home.write("in/crd.yml", format!("\u{feff}{CRD}"));
    let told = run(&home, "import manifests in --output app --secrets-file secrets.json").ok().stdout;
    has(&told, &["declares 6 resources", "--var-file secrets.json"]);
    let values: Value = serde_json::from_str(&read(&home, "secrets.json")).expect("it is JSON");
    assert_eq!(values, json!({ "secret-imported-app-stringdata-key": "canary-value" }));
    assert_eq!(home.path().join("secrets.json").metadata().expect("it exists").mode() & 0o077, 0);
    run(&home, "schema from-crd in --kubernetes-version 1.34 --output app/crds").ok();
    insta::assert_snapshot!("class_from_a_crd", read(&home, "app/crds/schema.example/v1/Gauge.pkl"));
    let source = read(&home, "app/main.pkl");
    assert!(!source.contains("canary") && !told.contains("canary"), "{source}");
    let gauge = |spec: &str| {
        let import = "import \"crds/schema.example/v1/Gauge.pkl\"\nimport \"@formae/formae.pkl\"";
        let head = source.replace("import \"@formae/formae.pkl\"", import);
        let head = head.trim_end().trim_end_matches('}');
        let metadata = "metadata { name = \"g\"; namespace = \"default\" }; extraFields { note = \"n\" }";
        home.write(
            "app/main.pkl",
            format!("{head}new Gauge.Gauge {{ label = \"g\"; {metadata}; spec {{ {spec} }} }}\n}}"),
        );
    };
    let secret = "--var-file secrets.json";
    gauge("unit = \"km\"");
    has(&run(&home, &format!("validate app/main.pkl {secret}")).exits(1).stderr, &["\"km\"", "main.pkl:"]);
    gauge(
        "unit = \"m\"; `max-value` = 3; `local` { a = 1 }; values { new { at = 0.5 } }; string { [\"k\"] { a = true } }",
    );
    run(&home, &format!("apply app/main.pkl --yes {secret}")).ok();
    run(&home, &format!("plan app/main.pkl --detailed-exitcode {secret}")).ok();
    let live = cluster.kubectl(&["get", "gauge", "g", "-o", "json"]).expect("it exists");
    let live: Value = serde_json::from_str(&live).expect("it is JSON");
    let spec = json!({
        "unit": "m", "max-value": 3, "local": { "a": 1 }, "values": [{ "at": 0.5 }], "string": { "k": { "a": true } },
    });
    assert_eq!((&live["spec"], &live["note"]), (&spec, &json!("n")));
}

#[test]
fn manifests_that_kubectl_applied_are_adopted_without_replacing_anything() {
    let Some(cluster) = Cluster::shared(34) else { return };
    let home = home_with(cluster);
    home.write("app.yaml", APP.replace("SPACE", "adopted"));
    kubectl_apply(cluster, &home.path().join("app.yaml"));
    let shown = "jsonpath={.items[*].metadata.uid} {.items[*].data} {.items[*].spec}";
    let objects = || cluster.kubectl(&["get", "secrets,services,statefulsets", "-n", "adopted", "-o", shown]);
    let before = objects().expect("it answers");
    let flag = "-p secret-adopted-app-stringdata-key=";
    has(&run(&home, "import manifests app.yaml --adopt -o app").ok().stdout, &[flag]);
    run(&home, &format!("apply app/main.pkl --yes {flag}canary-value")).ok();
    run(&home, &format!("plan app/main.pkl --detailed-exitcode {flag}canary-value")).ok();
    assert_eq!(objects().expect("it answers"), before);
}

#[test]
fn nothing_is_written_after_a_mistake_or_over_a_file_of_the_user() {
    let home = Home::new();
    home.write("bad.yaml", APP.replace("replicas: 0", "replica: 0").replace("port: 53 }", "port: \"53\" }"));
    insta::assert_snapshot!(
        "mistakes_in_manifests",
        run(&home, "import manifests bad.yaml -o app").exits(1).stderr
    );
    assert!(!home.path().join("app").exists());
    has(
        &run(&home, "import manifests bad.yaml --kubernetes-version 1.99").exits(2).stderr,
        &["1.29 to 1.36"],
    );
    has(&run(&home, "schema from-crd bad.yaml").exits(1).stderr, &["found no CustomResourceDefinition"]);
    home.write("crd.yaml", CRD.replace("group: schema.example", "group: ../outside"));
    has(&run(&home, "schema from-crd crd.yaml").exits(1).stderr, &["crd.yaml:2:", "`spec.group`"]);
    home.write("crd.yaml", CRD);
    for _ in 0..2 {
        run(&home, "schema from-crd crd.yaml").ok();
    }
    for (path, command) in
        [("crds/schema.example/v1/Gauge.pkl", "schema from-crd"), ("main.pkl", "import manifests")]
    {
        home.write(path, "mine");
        has(&run(&home, &format!("{command} crd.yaml")).exits(1).stderr, &["already exists"]);
        assert_eq!(read(&home, path), "mine");
    }
}

#[test]
fn the_schema_is_written_only_for_a_project_that_imports_it() {
    let home = Home::empty();
    let is_written = || {
        let roots =
            [home.data(), home.path().join(".cache/formwork")].map(|root| root.join("built-in-plugins"));
        let mut entries = roots.iter().filter_map(|root| std::fs::read_dir(root).ok()).flatten().flatten();
        entries.any(|entry| entry.file_name().to_string_lossy().starts_with("k8s"))
    };
    for command in
        ["init files", "apply files/main.pkl --yes", "discover", "project init all", "plugin info k8s"]
    {
        run(&home, command).ok();
        assert!(!is_written(), "{command}");
    }
    has(
        &run(&home, "schema diff v1.33 v1.34 --types K8S::Core::Pod").ok().stdout,
        &["spec.hostnameOverride"],
    );
    assert!(is_written());
}

#[test]
fn every_command_of_the_tutorial_and_the_example_works() {
    let (Some(staging), Some(production)) = (Cluster::shared(34), Cluster::shared(30)) else { return };
    let home = Home::called("formwork");
    let named = [("staging", staging), ("production", production)];
    let each = |key: &str, value: &dyn Fn(&str, &Cluster) -> Value| {
        named.map(|(name, cluster)| json!({ "name": name, key: value(name, cluster) }))
    };
    let server = |_: &str, cluster: &Cluster| json!({ "server": cluster.endpoint(), "certificate-authority": cluster.directory().join("ca.crt") });
    let kubeconfig = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "staging",
        "clusters": each("cluster", &server),
        "users": each("user", &|_, cluster| json!({ "token": cluster.token() })),
        "contexts": each("context", &|name, _| json!({ "cluster": name, "user": name })),
    });
    std::fs::create_dir(home.path().join(".kube")).expect("created");
    home.write(".kube/config", kubeconfig.to_string());
    std::os::unix::fs::symlink(staging.kubectl_command().get_program(), home.path().join("kubectl"))
        .expect("linked");
    let _kubelets = [(staging, "guestbook"), (staging, "shop"), (production, "shop")]
        .map(|(cluster, namespace)| Kubelet::start(cluster, Some(namespace)).expect("it starts"));
    let failures = manual::run_kubernetes_pages(&home);
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}
