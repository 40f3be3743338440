//! Charts that tell an upgrade from an installation, or that look objects up.

use super::assert_shows;
use super::charts::Shop;
use formwork_core_model::sha256_hex;

/// Keeps a root password and a list of further ones, and refuses an upgrade that does not find them.
pub(super) const DATABASE: &str = r#"
{{- $live := (lookup "v1" "Secret" .Release.Namespace "db").data | default dict }}
{{- if and .Release.IsUpgrade (not $live.root) }}{{ fail "the password is missing" }}{{ end }}
{{- $root := $live.root | default "" | b64dec | default (randAlpha (int (.Values.size | default 12))) }}
{{- $users := $live.users | default "" | b64dec | splitList "," | compact }}
{{- range until (int (sub (.Values.users | default 1) (len $users))) }}{{ $users = append $users (randAlpha 10) }}{{ end }}
apiVersion: v1
kind: Secret
metadata: {name: db}
data: {root: {{ b64enc $root }}, users: {{ join "," $users | b64enc }} }
---
apiVersion: v1
kind: ConfigMap
metadata: {name: client}
data:
  url: db://root:{{ urlquery $root }}@db
  checksum: "{{ sha256sum $root }}"
"#;

const BY_REVISION: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata:
  name: migrate
  annotations: {helm.sh/hook: {{ ternary "post-install" "pre-upgrade" .Release.IsInstall }} }
data: {tag: "{{ .Values.tag }}"}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: run-{{ .Release.Revision }} }}
"#;

pub(super) fn with_chart(major: u8, template: &str) -> Option<Shop> {
    let shop = Shop::new(major)?;
    shop.write_own(template);
    Some(shop)
}

/// Applies the chart with these members, checks that the next plan is empty, and returns the apply's output.
#[track_caller]
pub(super) fn apply(shop: &Shop, members: &str) -> String {
    shop.declare(&format!("chart = \"./own\"\n{members}"));
    let shown = shop.project.apply().ok().shown();
    shop.project.assert_plans_nothing();
    shown
}

pub(super) fn secret(shop: &Shop, name: &str, key: &str) -> String {
    shop.project.kubectl(&format!("get secret {name} --output=go-template={{{{.data.{key}|base64decode}}}}"))
}

#[test]
fn an_upgrade_is_the_next_revision_and_runs_its_own_hooks() {
    let Some(shop) = with_chart(4, BY_REVISION) else { return };
    assert!(apply(&shop, "values { tag = 1 }").contains("! post-install"));
    assert!(apply(&shop, "values { tag = 2 }").contains("! pre-upgrade"));
    assert_eq!(shop.project.get("configmap/migrate")["data"]["tag"], "2");
    assert_eq!(shop.has(["run-1", "run-2"]), [false, true]);
    shop.project.run("destroy --yes").ok();
    assert_eq!(shop.has(["run-2"]), [false]);
}

#[test]
fn a_takeover_continues_helms_revisions_and_overwrites_nothing() {
    let Some(shop) = with_chart(3, &format!("{DATABASE}---{BY_REVISION}")) else { return };
    shop.helm(&["install", "shop", "./own"]).unwrap();
    shop.helm(&["upgrade", "shop", "./own"]).unwrap();
    let before = shop.project.get("secret/db")["data"].clone();
    let shown = apply(&shop, "adopt = true");
    assert!(!shown.lines().any(|line| line.contains("overwrite") && line.contains("Secret")), "{shown}");
    assert_eq!(shop.has(["run-1", "run-2"]), [false, true]);
    apply(&shop, "values { tag = 3 }");
    assert_eq!(shop.has(["run-2", "run-3"]), [false, true]);
    assert_eq!(shop.project.get("secret/db")["data"], before);
}

#[test]
fn passwords_that_a_chart_looks_up_stay_until_their_key_is_regenerated() {
    let Some(shop) = with_chart(4, DATABASE) else { return };
    let passwords = || ["root", "users"].map(|key| secret(&shop, "db", key));
    apply(&shop, "");
    let [root, first] = passwords();
    let values = "values { users = 2; size = 20 }";
    let shown = apply(&shop, values);
    let [kept, both] = passwords();
    assert!(kept == root && !shown.contains(&root), "{shown}");
    assert!(
        both.strip_prefix(&format!("{first},")).is_some_and(|second| second.len() == 10 && second != first)
    );

    apply(&shop, &format!("{values}; regenerate {{ [\"db/root\"] = \"1\" }}"));
    let [renewed, users] = passwords();
    assert_eq!((renewed.len(), users), (20, both));
    assert_eq!(shop.project.get("configmap/client")["data"]["url"], format!("db://root:{renewed}@db"));
}

#[test]
fn a_password_that_was_changed_by_hand_stays_and_its_copies_follow() {
    let Some(shop) = with_chart(3, DATABASE) else { return };
    apply(&shop, "");
    for (password, escaped) in [("canary@1", "canary%401"), ("canary,2", "canary%2C2")] {
        shop.project.kubectl(&format!(r#"patch secret db --patch={{"stringData":{{"root":"{password}"}}}}"#));
        assert!(!apply(&shop, "").contains("canary"));
        assert_eq!(secret(&shop, "db", "root"), password);
        let client = shop.project.get("configmap/client");
        assert_eq!(client["data"]["url"], format!("db://root:{escaped}@db"));
        assert_eq!(client["data"]["checksum"], sha256_hex(password.as_bytes()));
    }
}

#[test]
fn a_chart_reads_other_objects_and_follows_a_password_that_it_copies() {
    let template = r#"
{{- $password := dig "data" "word" (randAlpha 9 | b64enc) (lookup "v1" "Secret" .Release.Namespace "theirs") }}
{{- $mode := tpl `{{ (lookup "v1" "ConfigMap" .Release.Namespace "theirs").data.mode }}` . }}
apiVersion: v1
kind: Secret
metadata: {name: ours}
data: {word: {{ $password }}, fast: {{ eq $mode "fast" | toString | b64enc }} }
"#;
    let Some(shop) = with_chart(3, template) else { return };
    shop.project.kubectl("create configmap theirs --from-literal=mode=fast");
    apply(&shop, "");
    assert_eq!(secret(&shop, "ours", "fast"), "true");
    for password in ["first", "second"] {
        shop.project.kubectl("delete secret theirs --ignore-not-found");
        shop.project.kubectl(&format!("create secret generic theirs --from-literal=word={password}"));
        apply(&shop, "");
        assert_eq!(secret(&shop, "ours", "word"), password);
    }
}

#[test]
fn values_stay_if_the_chart_drops_what_it_finds_or_cannot_use_a_stand_in() {
    let template = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "cut" }}
{{- $word := dig "data" "word" (randAlpha 16 | b64enc) $old | b64dec }}
{apiVersion: v1, kind: Secret, metadata: {name: cut}, stringData: {word: {{ $word }}, start: {{ substr 0 9 $word }} }}
{{- if not (lookup "v1" "Secret" .Release.Namespace "once") }}
---
{apiVersion: v1, kind: Secret, metadata: {name: once}, stringData: {word: {{ randAlpha 16 }} }}
{{- end }}
"#;
    let Some(shop) = with_chart(3, template) else { return };
    let values = || ["secret/cut", "secret/once"].map(|name| shop.project.get(name)["data"].clone());
    apply(&shop, "");
    let before = values();
    apply(&shop, "rerun = \"1\"");
    assert_eq!(values(), before);
}

#[test]
fn a_renamed_secret_is_named_in_the_refusal_and_accepted_with_its_value() {
    let id = "{{ .Values.id | default (randAlpha 22) }}";
    let template = |name: &str, data: &str| {
        format!("{{apiVersion: v1, kind: Secret, metadata: {{name: {name}}}, stringData: {{{data} }}}}")
    };
    let Some(shop) = with_chart(3, &template("queue-quorum-cluster-id", &format!("id: {id}"))) else {
        return;
    };
    apply(&shop, "");
    let old = secret(&shop, "queue-quorum-cluster-id", "id");
    shop.write_own(&template(
        "queue-quorum",
        &format!("id: {id}, quorum-cluster-id: {{{{ randAlpha 22 }}}}"),
    ));
    assert_shows(
        &shop.project.run("plan").exits(1),
        &["`stringData.id` of Secret `queue-quorum-cluster-id` would be lost"],
    );
    apply(&shop, &format!("values {{ id = \"{old}\" }}"));
    assert_eq!(secret(&shop, "queue-quorum", "id"), old);
}

#[test]
fn a_plan_names_the_time_that_it_keeps_and_the_way_to_renew_it() {
    let template = "{apiVersion: v1, kind: Secret, metadata: {name: login}, \
        stringData: {word: {{ .Values.word }}, changed: '{{ now | date `2006-01-02 15:04:05.000` }}'}}";
    let Some(shop) = with_chart(3, template) else { return };
    apply(&shop, "values { word = \"one\" }");
    let first = secret(&shop, "login", "changed");
    let remedy = "regenerate { [\"login/changed\"] = \"1\" }";
    assert!(apply(&shop, "values { word = \"two\" }").contains(remedy));
    apply(&shop, &format!("values {{ word = \"two\" }}; {remedy}"));
    assert!(secret(&shop, "login", "changed") > first);
}

#[test]
fn a_password_stays_if_the_chart_takes_it_out_of_a_longer_value() {
    for extraction in ["($old | fromYaml).word", "$old | splitList ` ` | last"] {
        let template = r#"
{{- $word := randAlpha 16 }}
{{- with $old := lookup "v1" "Secret" .Release.Namespace "db" | dig "data" "file" "" | b64dec }}{{ $word = EXTRACTION }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {file: {{ print "word: " $word | b64enc }} }}
"#;
        let Some(shop) = with_chart(3, &template.replace("EXTRACTION", extraction)) else { return };
        apply(&shop, "");
        let before = secret(&shop, "db", "file");
        apply(&shop, "rerun = \"1\"");
        assert_eq!(secret(&shop, "db", "file"), before);
    }
}

#[test]
fn a_password_that_only_an_installation_generates_is_kept_and_can_be_regenerated() {
    let template = r#"
{{- $word := randAlpha 16 | b64enc }}
{{- if .Release.IsUpgrade }}{{ $word = lookup "v1" "Secret" .Release.Namespace "db" | dig "data" "word" "" }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {word: "{{ $word }}", other: {{ randAlpha 9 | b64enc }} }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {sum: "{{ print $word " " (randAlpha 10) | sha256sum }}"}}
    spec: {containers: [{name: web, image: web}]}
"#;
    let Some(shop) = with_chart(3, template) else { return };
    apply(&shop, "");
    let before = secret(&shop, "db", "word");
    apply(&shop, "rerun = \"1\"");
    assert_eq!(secret(&shop, "db", "word"), before);
    let web = shop.project.get("deployment/web");
    assert_eq!(web["spec"]["template"]["metadata"]["annotations"]["sum"].as_str().unwrap().len(), 64);
    assert!(apply(&shop, "regenerate { [\"db\"] = \"1\" }").contains("is rendered as an installation"));
    let renewed = secret(&shop, "db", "word");
    assert!(renewed.len() == 16 && renewed != before);
}

#[test]
fn a_restore_leaves_nothing_to_record() {
    let template = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {word: {{ randAlpha 16 }} }}\n---\n\
        {apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Values.hook }}, annotations: {helm.sh/hook: post-upgrade}}}";
    let Some(shop) = with_chart(3, template) else { return };
    apply(&shop, "values { hook = \"valid\" }");
    shop.declare("chart = \"./own\"; values { hook = \"NOT_VALID\" }");
    shop.project.run("apply --yes --on-failure restore").exits(1);
    assert!(apply(&shop, "values { hook = \"valid\" }").contains("No changes"));
}

#[test]
fn an_upgrade_that_copies_its_passwords_can_be_rolled_back() {
    let Some(shop) = with_chart(3, &format!("{DATABASE}  tag: v{{{{ .Values.tag }}}}")) else { return };
    shop.declare("chart = \"./own\"; values { tag = 1 }");
    let first = shop.project.run("apply --yes --output-consumer machine").ok().json();
    let root = secret(&shop, "db", "root");
    apply(&shop, "values { tag = 2 }");
    shop.project.run(&format!("rollback --stack s --to {} --yes", first["id"].as_str().unwrap())).ok();
    assert_eq!(shop.project.get("configmap/client")["data"]["tag"], "v1");
    assert_eq!(secret(&shop, "db", "root"), root);
}

#[test]
fn a_request_to_regenerate_can_be_withdrawn_until_it_reaches_an_object() {
    let hook = "{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Values.hook }}, annotations: {helm.sh/hook: pre-upgrade}}}";
    let random =
        "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {root: {{ randAlpha 16 }} }}\n";
    let members = |hook: &str, request: u8| {
        format!(r#"values {{ hook = "{hook}" }}; regenerate {{ ["db/root"] = "{request}" }}"#)
    };
    for template in [DATABASE, random] {
        let Some(shop) = with_chart(3, &format!("{template}---\n{hook}")) else { return };
        apply(&shop, &members("valid", 1));
        let root = secret(&shop, "db", "root");
        shop.declare(&format!("chart = \"./own\"; {}", members("NOT_VALID", 2)));
        assert_shows(&shop.project.apply().exits(1), &["regenerates"]);
        for hook in ["NOT_VALID", "valid"] {
            shop.declare(&format!("chart = \"./own\"; {}", members(hook, 2)));
            assert_shows(&shop.project.run("plan"), &["regenerates"]);
        }
        apply(&shop, &members("valid", 1));
        assert_eq!(secret(&shop, "db", "root"), root);
    }
}

#[test]
fn a_refusal_names_the_deleted_secret_that_a_field_was_made_from() {
    let url = "{apiVersion: v1, kind: Secret, metadata: {name: url}, stringData: {url: '{{ $root }}@{{ .Values.host }}'}}";
    let template = format!("{DATABASE}---\n{url}").replace(".Release.IsUpgrade", "false");
    let Some(shop) = with_chart(3, &template) else { return };
    apply(&shop, "values { host = 1 }");
    apply(&shop, "values { host = 2 }");
    shop.project.kubectl("delete secret db");
    shop.declare("chart = \"./own\"; values { host = 3 }");
    assert_shows(
        &shop.project.run("apply --yes --force").exits(1),
        &["It was made from `data.root` of Secret"],
    );
}

#[test]
fn a_release_is_upgraded_after_a_failed_last_hook_and_without_its_first_record() {
    let template = r#"
{{- $event := ternary "install" "upgrade" .Release.IsInstall }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: first, annotations: {helm.sh/hook: pre-{{ $event }} }}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Values.last }}, annotations: {helm.sh/hook: post-{{ $event }} }}}"#;
    let Some(shop) = with_chart(3, template) else { return };
    let upgrade = |last: &str| {
        shop.declare(&format!("chart = \"./own\"; values {{ last = \"{last}\" }}"));
        shop.project.run("apply --yes --force")
    };
    upgrade("NOT_VALID").exits(1);
    assert_shows(&upgrade("second").ok(), &["! pre-upgrade", "! post-upgrade"]);
    shop.project.kubectl("delete secret formwork.helm.shop.before");
    assert_shows(&upgrade("third").ok(), &["! pre-upgrade", "! post-upgrade"]);
    assert_eq!(shop.has(["second", "third"]), [true, true]);
    shop.project.assert_plans_nothing();
}
