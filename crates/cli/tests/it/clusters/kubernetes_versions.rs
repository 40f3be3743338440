//! The default version of K8S, `schema add k8s`, and projects with a schema package of their own.
#![cfg(feature = "kubernetes")]

use super::kubernetes_schema::{CRD, has, home_with, read, run};
use crate::common::Home;
use formwork_rig::Cluster;

/// A forma with these imports, one target with this configuration, and these resources.
fn forma(imports: &[&str], config: &str, resources: &str) -> String {
    let imports = imports.iter().map(|uri| format!("import \"{uri}\"")).collect::<Vec<_>>().join("\n");
    format!(
        "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@k8s/target.pkl\" as cluster\n{imports}\n\
         forma {{\n  new formae.Stack {{ label = \"s\" }}\n  \
         new formae.Target {{ label = \"t\"; config = new cluster.Config {{ {config} }} }}\n{resources}\n}}\n"
    )
}

fn pod(spec: &str) -> String {
    format!(
        "new Pod.Pod {{ label = \"p\"; metadata {{ name = \"p\"; namespace = \"default\" }}; spec {{ {spec} }} }}"
    )
}

#[test]
fn a_target_without_a_version_has_the_highest() {
    let home = Home::new();
    run(&home, "project init . --include k8s").ok();
    home.write(
        "main.pkl",
        forma(&["@k8s/v1.36/core/Pod.pkl"], "", &pod("schedulingGroup { podGroupName = \"a\" }")),
    );
    run(&home, "validate main.pkl").ok();
    let removed = pod("workloadRef { name = \"a\"; podGroup = \"b\" }");
    home.write("main.pkl", forma(&["@k8s/v1.35/core/Pod.pkl"], "", &removed));
    has(&run(&home, "validate main.pkl").exits(1).stderr, &["is in v1.35 only; target `t` uses v1.36"]);
    home.write("main.pkl", forma(&[], "kubernetesVersion = \"1.37\"", ""));
    has(&run(&home, "validate main.pkl").exits(1).stderr, &["has no schema", "formwork schema add k8s"]);
}

#[test]
fn each_built_in_version_has_a_valid_example() {
    let home = Home::new();
    run(&home, "project init . --include k8s").ok();
    let examples =
        std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../examples/kubernetes/versions");
    for version in formwork_plugin_kubernetes::schema::versions() {
        let example = std::fs::read_to_string(examples.join(format!("{version}.pkl"))).expect(&version);
        home.write("main.pkl", example);
        has(&run(&home, "eval main.pkl").ok().stdout, &[&version]);
    }
}

/// The documents of a 1.30 server stand for those of a version that is not built in.
#[test]
fn an_added_version_is_imported_checked_applied_and_extracted() {
    let Some(cluster) = Cluster::shared(30) else { return };
    let home = home_with(cluster);
    home.write("swagger.json", cluster.kubectl(&["get", "--raw", "/openapi/v2"]).expect("it answers"));
    let add = "schema add k8s --openapi swagger.json --kubernetes-version 1.28 --no-crds";
    has(&run(&home, add).exits(1).stderr, &["formwork init --include k8s"]);
    run(&home, "project init . --include k8s").ok();
    let added = run(&home, add).ok();
    has(&added.stderr, &["Kubernetes 1.28 is untested"]);
    insta::assert_snapshot!("added_version", added.stdout);
    // As in a fresh clone.
    std::fs::remove_dir_all(home.path().join(".formwork-schemas")).expect("removed");

    let version = "kubernetesVersion = \"1.28\"";
    home.write("main.pkl", forma(&["@k8s/v1.34/core/Pod.pkl"], version, &pod("hostnameOverride = \"h\"")));
    has(&run(&home, "plan main.pkl").exits(1).stderr, &["needs v1.34 or later; target `t` uses v1.28"]);
    // A source's types are not among the imports.
    home.write("objects/map.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: b}}");
    let source = "new sources.Manifests { label = \"m\"; path = \"objects\" }";
    home.write("main.pkl", forma(&["@k8s/v1.34/core/Pod.pkl", "@k8s/sources.pkl"], version, source));
    run(&home, "validate main.pkl").ok();
    let map =
        "new ConfigMap.ConfigMap { label = \"c\"; metadata { name = \"added\"; namespace = \"default\" } }";
    home.write("main.pkl", forma(&["@k8s/v1.28/core/ConfigMap.pkl"], version, map));
    run(&home, "apply main.pkl --yes").ok();
    run(&home, "extract again.pkl").ok();
    has(&read(&home, "again.pkl"), &["\"@k8s/v1.29/core/ConfigMap.pkl\" as ConfigMap\n", version]);
    run(&home, "plan again.pkl --detailed-exitcode").ok();
    run(&home, "destroy main.pkl --yes").ok();

    home.write("formwork.schemas/k8s/v1.28.tsv", "<<<<<<< HEAD\n");
    has(&run(&home, "plan main.pkl").exits(1).stderr, &["v1.28.tsv`: line 1 is malformed"]);
    has(&run(&home, add).exits(1).stderr, &["nothing was written", "v1.28.tsv"]);
    run(&home, &format!("{add} --yes")).ok();
}

#[test]
fn a_clusters_custom_resources_get_classes_and_no_edited_file_is_overwritten() {
    let Some(cluster) = Cluster::shared(30) else { return };
    let home = home_with(cluster);
    let crd =
        CRD.replace("schema.example", "added.example").replace("What to measure.", "*/ \\\\(a)\\rb = 1");
    cluster.kubectl_on("apply", &crd).expect("kubectl applies it");
    crate::common::wait_for("the CRD's document", || {
        cluster
            .kubectl(&["get", "--raw", "/openapi/v3/apis/added.example/v1"])
            .is_ok_and(|document| document.contains("Gauge"))
    });
    run(&home, "project init . --include k8s").ok();
    let add = "schema add k8s --groups added.*";
    let class = "crds/added.example/v1/Gauge.pkl";
    has(&run(&home, add).ok().stdout, &["`@k8s/v1.30/` is built in", "1  added.example", "Wrote 1 file"]);
    let written = read(&home, class);
    has(&written, &["\n  /// */ \\(a) b = 1\n"]);
    let gauge = "new Gauge.Gauge { label = \"g\"; metadata { name = \"g\"; namespace = \"a\" }; spec { unit = \"m\" } }";
    home.write("main.pkl", forma(&[class], "", gauge));
    run(&home, "eval main.pkl").ok();

    home.write(class, written.replace('\n', "\r\n"));
    has(&run(&home, add).ok().stdout, &["No file changed"]);
    let edited = format!("{written}// mine\n");
    home.write(class, &edited);
    insta::assert_snapshot!("edited_class", run(&home, add).exits(1).stderr);
    assert_eq!(read(&home, class), edited);
    has(
        &run(&home, "schema add k8s --groups other").exits(1).stderr,
        &["no custom resources in the group `other`"],
    );
}

#[test]
fn a_project_with_its_own_package_is_judged_by_that_package() {
    let home = Home::new();
    std::fs::create_dir_all(home.path().join("own")).expect("created");
    let formae = "[\"formae\"] { uri = \"package://formwork.invalid/pkl/formae@0.89.0\" }";
    let package = "package { name = \"k8s\"; version = \"1.0.0\"; baseUri = \"package://own.example/k8s\"; \
                   packageZipUrl = \"https://own.example/k8s.zip\" }";
    home.write("own/PklProject", format!("amends \"pkl:Project\"\n{package}\ndependencies {{ {formae} }}\n"));
    home.write(
        "PklProject",
        format!(
            "amends \"pkl:Project\"\ndependencies {{ {formae}; [\"k8s\"] = import(\"own/PklProject\") }}\n"
        ),
    );
    home.write("own/target.pkl", "class Config { Type: String = \"K8S\"; ApiVersion: String }\n");
    // Unlike the built-in schema, this package has `immutable` only in 1.34.
    for (version, more) in [("v1.21", ""), ("v1.30", ""), ("v1.34", "@formae.FieldHint\nimmutable: Boolean?")]
    {
        std::fs::create_dir(home.path().join("own").join(version)).expect("created");
        let hint =
            "@formae.ResourceHint { type = \"K8S::Core::ConfigMap\"; identifier = \"$.metadata.name\" }";
        home.write(
            &format!("own/{version}/Maps.pkl"),
            format!(
                "import \"@formae/formae.pkl\"\n{hint}\nclass ConfigMap extends formae.Resource {{\n\
                 @formae.FieldHint\nmetadata: Dynamic\n{more}\n}}\n"
            ),
        );
    }
    let validate = |classes: &str, target: &str, more: &str| {
        let map = format!(
            "new Maps.ConfigMap {{ label = \"c\"; metadata {{ name = \"c\"; namespace = \"a\" }}\n{more} }}"
        );
        let import = format!("@k8s/{classes}/Maps.pkl");
        let config = format!("ApiVersion = \"{target}\"");
        home.write("main.pkl", forma(&[&import], &config, &map));
        run(&home, "validate main.pkl")
    };
    validate("v1.21", "v1.21", "").ok();
    validate("v1.34", "v1.21", "").ok();
    has(
        &validate("v1.34", "v1.30", "immutable = true").exits(1).stderr,
        &["`immutable` needs v1.34 or later"],
    );
    has(&validate("v1.34", "v1.36", "").exits(1).stderr, &["the package has v1.21, v1.30, v1.34"]);
}
