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
