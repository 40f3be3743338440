//! A chart that looks up an object which the same forma declares.

use super::assert_shows;
use super::chart_upgrades::{secret, with_chart};

const TEMPLATE: &str = r#"
{{- $word := (lookup "v1" "Secret" .Release.Namespace "login").data.word }}
{apiVersion: v1, kind: Secret, metadata: {name: copy}, data: {word: {{ $word }} }}"#;

#[test]
fn a_chart_waits_for_the_secret_that_it_copies() {
    let Some(shop) = with_chart(3, TEMPLATE) else { return };
    let project = &shop.project;
    shop.declare("chart = \"./own\"");
    let missed = "`lookup` at own/templates/all.yaml:2 found nothing for Secret `login`";
    assert_shows(&project.run("plan").exits(1), &[missed]);
    assert_shows(&project.run("validate").ok(), &[missed]);

    project.home.write("login/Chart.yaml", "{apiVersion: v2, name: login, version: 1.0.0}");
    for word in ["first", "second"] {
        let login = format!(
            "{{apiVersion: v1, kind: Secret, metadata: {{name: login}}, stringData: {{word: {word}}}}}"
        );
        project.home.write("login/templates/all.yaml", login);
        project.declare(
            r#"new helm.Chart { label = "login"; namespace = "<NS>"; chart = "./login" }
            new helm.Chart { label = "shop"; namespace = "<NS>"; chart = "./own" }"#,
        );
        assert_shows(&project.run("plan").ok(), &["1 chart waiting", "chart s/shop   waits for"]);
        project.apply().ok();
        assert_eq!(secret(&shop, "copy", "word"), word);
        project.assert_plans_nothing();
    }

    // An upgrade that fails before its first `lookup` has nothing to wait for.
    shop.write_own(&[r#"{{- if .Release.IsUpgrade }}{{ fail "no upgrades" }}{{ end }}"#, TEMPLATE].concat());
    assert_shows(&project.run("plan").exits(1), &["no upgrades"]);
}

#[test]
fn a_chart_that_cannot_ask_its_cluster_waits_for_a_declared_secret_and_looks_again_for_others() {
    let template = r#"
{{- $word := lookup "v1" "Secret" .Release.Namespace .Release.Name | dig "data" "word" "" }}
{apiVersion: v1, kind: Secret, metadata: {name: copy-{{ .Release.Name }} }, data: {word: "{{ $word }}"}}"#;
    let Some(shop) = with_chart(3, template) else { return };
    let (project, home) = (&shop.project, &shop.project.home);
    project.kubectl("create secret generic given --from-literal=word=theirs");
    home.write("login/Chart.yaml", "{apiVersion: v2, name: login, version: 1.0.0}");
    let login = "{apiVersion: v1, kind: Secret, metadata: {name: declared}, stringData: {word: ours}}";
    home.write("login/templates/all.yaml", login);
    let source = || std::fs::read_to_string(home.path().join("main.pkl")).unwrap();
    project.declare(r#"new helm.Chart { label = "login"; namespace = "<NS>"; chart = "./login" }"#);
    home.write("base.pkl", source().replace(r#"label = "s""#, r#"label = "base""#));
    project.declare_all(
        r#"new formae.TargetResolvable { label = "cluster" }
        new helm.Chart { label = "declared"; namespace = "<NS>"; chart = "./own" }
        new helm.Chart { label = "given"; namespace = "<NS>"; chart = "./own" }"#,
    );
    home.write("formwork.json", r#"{"id": "shop-7c2e91d04b6a", "formae": ["base.pkl", "main.pkl"]}"#);
    assert_shows(&project.run("apply --all --yes").ok(), &["cannot see its release", "1 chart waiting"]);
    assert_eq!(secret(&shop, "copy-declared", "word"), "ours");
    project.run("apply --all --yes").ok();
    assert_eq!(secret(&shop, "copy-given", "word"), "theirs");
}
