//! The secret values that `lookup` finds: a chart gives Helm's result, or is refused, and no plan shows them.

use super::assert_shows;
use super::chart_upgrades::{DATABASE, apply, secret, with_chart};
use super::charts::Shop;
use crate::common::{Ran, text};
use serde_json::json;

/// A chart whose ConfigMap `web` has the result of a pipeline, in which `$value` is from the Secret `their-login`.
fn using_their_value(pipeline: &str) -> String {
    let template = r#"
{{- $value := lookup "v1" "Secret" .Release.Namespace "their-login" | dig "data" "word" "" | b64dec }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {result: {{ PIPELINE | quote }} }}"#;
    template.replace("PIPELINE", pipeline)
}

fn set_their_value(shop: &Shop, value: &str) {
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "their-login"}, "stringData": {"word": value}});
    shop.project.home.write("theirs.json", secret.to_string());
    shop.project
        .kubectl(&format!("apply --filename={}", shop.project.home.path().join("theirs.json").display()));
}

#[track_caller]
fn refusal(shop: &Shop, members: &str) -> Ran {
    shop.declare(&format!("chart = \"./own\"\n{members}"));
    shop.project.apply().exits(1)
}

/// Runs the `kubectl` command of a message that sets this annotation.
#[track_caller]
fn follow(shop: &Shop, ran: &Ran, annotation: &str) {
    let shown = ran.shown();
    let command = shown.split('`').find(|part| part.contains(annotation)).expect(&shown);
    shop.project.kubectl(command.strip_prefix("kubectl ").unwrap());
}

#[track_caller]
fn assert_result_is_helms(shop: &Shop) {
    let printed = shop.helm(&["template", "shop", "./own", "--dry-run=server", "--take-ownership"]).unwrap();
    let ours = shop.project.get("configmap/web")["data"]["result"].to_string();
    assert!(printed.contains(&ours), "{ours} is not in {printed}");
}

/// The callers of a running server: an admin, and a key that may only plan.
struct Team<'a> {
    shop: &'a Shop,
    admin: String,
    planner: String,
    /// The flag that names their project.
    project: String,
}

impl<'a> Team<'a> {
    fn from_shop(shop: &'a Shop) -> Self {
        let home = &shop.project.home;
        // Nobody approves the review of their own key.
        let [owner, admin] = ["ada", "bob"].map(|name| {
            home.run_fed(&["create-user", "--username", name, "--role", "admin"], b"a long password").ok();
            let login = home.run_fed(&["login", "--username", name], b"a long password").ok().json();
            text(&login, "token").to_owned()
        });
        let project = format!("--project-id {}", text(&home.json(&["list-projects"])["data"][0], "id"));
        let document =
            r#"{"statement":[{"effect":"Allow","action":["stacks:PlanStack","stacks:ListStacks"]}]}"#;
        let policy = home.json(&["create-policy", "--name", "plan", "--document", document]);
        let create = format!("create-api-key --name ci {project} --policy-ids [{}]", policy["id"]);
        let team = Self { shop, admin, planner: String::new(), project };
        let key = team.run(&owner, &create).ok().json();
        Self { planner: text(&key, "key").to_owned(), ..team }
    }

    fn run(&self, token: &str, line: &str) -> Ran {
        self.shop.project.home.run_with(&line.split(' ').collect::<Vec<_>>(), &[("FORMWORK_TOKEN", token)])
    }

    fn admin(&self, line: &str) -> Ran {
        self.run(&self.admin, line)
    }

    fn plan(&self, flags: &str) -> Ran {
        self.run(&self.planner, &format!("plan {} {flags}", self.project))
    }

    fn apply_review(&self, submitted: &Ran) {
        for verb in ["approve", "apply"] {
            self.admin(&format!("review {verb} {}", text(&submitted.json(), "id"))).ok();
        }
    }
}

#[test]
fn a_copied_value_is_printed_as_by_helm_and_the_plan_names_its_secret() {
    let pipeline = r#"printf "a=\"%s\" %s %s %s %v %v %s" $value (quote $value) (dict "p" $value | toJson)
        (sha256sum $value | trunc 9) (ne $value "") (b64enc $value | quote | trimAll "\"") (dig "a" $value dict | trim)"#;
    for major in [3, 4] {
        let Some(shop) = with_chart(major, &using_their_value(pipeline)) else { return };
        set_their_value(&shop, r#"a #"canary\c"#);
        let shown = apply(&shop, "");
        let warning = format!("copies `data.word` of Secret `{}/their-login` into", shop.project.namespace);
        assert!(shown.contains(&warning) && !shown.contains("canary"), "{shown}");
        assert_result_is_helms(&shop);
    }
}

#[test]
fn a_machine_that_has_only_read_a_shared_state_may_inspect_a_value() {
    let Some(postgres) = formwork_rig::TestPostgres::shared() else { return };
    let Some(shop) = with_chart(4, &using_their_value("upper $value")) else { return };
    set_their_value(&shop, "canary");
    shop.declare("chart = \"./own\"");
    let planned = shop.project.home.run_with(&["plan"], &[("FORMWORK_DATABASE_URL", &postgres.fresh_url())]);
    assert!(!planned.ok().shown().to_lowercase().contains("canary"));
}

#[test]
fn a_chart_inspects_anothers_value_and_the_result_is_secret() {
    let Some(shop) = Shop::new(4) else { return };
    set_their_value(&shop, "user:canary@db");
    let pipelines = [
        r#"printf "%.9s" $value"#,
        r#"has $value (list "user:canary@db")"#,
        "tpl `{{ upper .value }}` (dict `value` $value)",
        r#"index (splitList ":" $value) 1"#,
    ];
    for pipeline in pipelines {
        shop.write_own(&using_their_value(pipeline));
        let shown = apply(&shop, "");
        assert!(!shown.to_lowercase().contains("cana"), "{shown}");
        assert_result_is_helms(&shop);
    }
    // The value happens to contain the name of another object that the chart looks up.
    set_their_value(&shop, "canary@shop-db");
    let other =
        r#"print (upper $value) (lookup "v1" "Secret" .Release.Namespace (print .Release.Name "-db"))"#;
    shop.write_own(&using_their_value(other));
    shop.project.run("plan").ok();
    set_their_value(&shop, "db:\n  host: canary");
    shop.write_own(&using_their_value("($value | fromYaml).db.host"));
    apply(&shop, "");
    set_their_value(&shop, "db:\n  host: rotated");
    let stale = shop.project.run("drift --detailed-exitcode").exits(10);
    assert_shows(&stale, &["/their-login`, which has changed `data.word`"]);
    apply(&shop, "");
    shop.project.run("drift --detailed-exitcode").ok();
    assert_eq!(shop.project.get("configmap/web")["data"]["result"], "rotated");
    set_their_value(&shop, "db:\n  host: passing");
    shop.project.run("plan --plan-out old.plan").ok();
    set_their_value(&shop, "db:\n  host: rotated-again");
    assert_shows(&shop.project.run("apply --plan old.plan --yes"), &["the plan is outdated"]);
    assert_eq!(shop.project.get("configmap/web")["data"]["result"], "rotated");

    // Only the real value leads to the use of an object that appears later.
    let later = r#"and (not (empty (lookup "v1" "ConfigMap" .Release.Namespace "later"))) (contains "rotated" $value)"#;
    shop.write_own(&using_their_value(&format!("print (len $value) ({later})")));
    apply(&shop, "");
    shop.project.kubectl("create configmap later");
    apply(&shop, "");
    assert_result_is_helms(&shop);

    // The same holds for its contents, and for a listing.
    let listed = r#"(lookup "v1" "ConfigMap" .Release.Namespace "").items"#;
    let template = using_their_value("print (len $value) $modes").replace(
        "\n{apiVersion",
        &[
            r#"{{ $modes := "" }}{{ if contains "rotated" $value }}{{ range "#,
            listed,
            r#" }}{{ $modes = print $modes (dig "data" "mode" "" .) }}{{ end }}{{ end }}"#,
            "\n{apiVersion",
        ]
        .concat(),
    );
    shop.write_own(&template);
    apply(&shop, "");
    shop.project.kubectl(r#"patch configmap later --patch={"data":{"mode":"fast"}}"#);
    apply(&shop, "");
    assert_result_is_helms(&shop);

    shop.write_own(&using_their_value(r#"lookup "v1" "Secret" .Release.Namespace (upper $value) | len"#));
    assert_shows(&refusal(&shop, ""), &["names an object that it looks up"]);
    shop.write_own(&using_their_value("fail (upper $value)"));
    assert!(!refusal(&shop, "").shown().contains("ROTATED"));
    shop.write_own(&using_their_value("1").replace("name: web", "name: a{{ len $value }}"));
    assert_shows(&refusal(&shop, ""), &["cannot be kept secret"]);
    shop.project.kubectl("annotate secret their-login formwork/lookup-shows=word");
    apply(&shop, "");
}

#[test]
fn a_value_is_not_put_into_yaml_without_the_quotes_that_it_needs() {
    let Some(shop) = with_chart(3, &using_their_value(r#"dict "p" $value | toYaml"#)) else { return };
    set_their_value(&shop, "p@ss-word");
    apply(&shop, "");
    assert_result_is_helms(&shop);
    set_their_value(&shop, "a #b");
    apply(&shop, "");
    assert_result_is_helms(&shop);
    shop.project.kubectl("annotate secret their-login formwork/lookup-hides=true");
    apply(&shop, "rerun = \"1\"");
    assert_eq!(shop.project.get("configmap/web")["data"]["result"], "p: \"\"");
}

#[test]
fn a_value_is_copied_before_the_same_apply_overwrites_it() {
    let template = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "key" | dig "data" "word" "" }}
{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {word: {{ .Values.word }} }}
---
{apiVersion: v1, kind: Secret, metadata: {name: previous}, data: {word: "{{ $old }}"}}"#;
    let Some(shop) = with_chart(3, template) else { return };
    for word in ["one", "two", "three"] {
        apply(&shop, &format!("values {{ word = \"{word}\" }}"));
    }
    assert_eq!(["previous", "key"].map(|name| secret(&shop, name, "word")), ["two", "three"]);
}

#[test]
fn a_charts_guard_holds_even_if_it_needs_a_real_value() {
    let template = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "db" }}
{{- $word := dig "data" "word" (randAlpha 16 | b64enc) $old | b64dec | FUNCTION }}
{{- if and $old (ne $old.metadata.labels.major .Values.major) }}{{ fail "dump the data first" }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: db, labels: {major: {{ .Values.major }} }}, stringData: {word: {{ $word }} }}"#;
    for function in ["print", "upper"] {
        let Some(shop) = with_chart(3, &template.replace("FUNCTION", function)) else { return };
        apply(&shop, "values { major = \"v14\" }");
        assert_shows(&refusal(&shop, "values { major = \"v16\" }"), &["dump the data first"]);
        apply(&shop, "values { major = \"v14\" }; rerun = \"1\"");
    }
}

#[test]
fn a_given_password_stays_if_the_chart_parses_it_out_of_its_secret() {
    let template = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "db" | dig "data" "file" "e30=" | b64dec | fromJson }}
{{- $word := .Values.word | default $old.word | default FALLBACK }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {file: {{ dict "word" $word | toJson | b64enc }} }}"#;
    for fallback in ["`changeme`", "(randAlpha 16)"] {
        let Some(shop) = with_chart(3, &template.replace("FALLBACK", fallback)) else { return };
        apply(&shop, "values { word = \"given\" }");
        apply(&shop, "");
        assert!(secret(&shop, "db", "file").contains("given"));
    }
}

/// Signs certificates with the authority that it finds, or else with a new one.
const AUTHORITY: &str = r#"
{{- $ca := "" }}
{{- with (lookup "v1" "Secret" .Release.Namespace "ca").data }}{{ $ca = buildCustomCert .crt .key }}
{{- else }}{{ $ca = genCA "ca" 9 }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: ca}, data: {crt: {{ b64enc $ca.Cert }}, key: {{ b64enc $ca.Key }} }}
---
{apiVersion: v1, kind: Secret, metadata: {name: web}, data: {crt: {{ (genSignedCert "web" nil nil 9 $ca).Cert | b64enc }} }}
{{- if .Values.relay }}
---
{apiVersion: v1, kind: Secret, metadata: {name: relay}, data: {crt: {{ (genSignedCert "relay" nil nil 9 $ca).Cert | b64enc }} }}
{{- end }}"#;

#[test]
fn certificates_stay_if_the_chart_signs_with_a_key_that_it_looks_up() {
    let Some(shop) = with_chart(3, AUTHORITY) else { return };
    let certificates = || ["ca", "web"].map(|name| secret(&shop, name, "crt"));
    apply(&shop, "");
    let before = certificates();
    apply(&shop, "values { relay = true }");
    assert_eq!(certificates(), before);
    assert!(secret(&shop, "relay", "crt").starts_with("-----BEGIN CERTIFICATE"));
}

#[test]
fn a_caller_who_may_only_plan_submits_an_upgrade_and_sees_no_contents() {
    let theirs = r#"(lookup "v1" "ConfigMap" .Release.Namespace "theirs")"#;
    let template = format!("{DATABASE}  found: is-{{{{ not (empty {theirs}) }}}}");
    let Some(shop) = with_chart(3, &template) else { return };
    let home = &shop.project.home;
    shop.project.kubectl("create configmap theirs --from-literal=mode=canary");
    apply(&shop, "");
    let root = secret(&shop, "db", "root");
    let _agent = home.agent();
    let team = Team::from_shop(&shop);
    let project = &team.project;
    let plan = |flag: &str| team.plan(flag);

    plan("--detailed-exitcode").ok();
    shop.declare("chart = \"./own\"; values { users = 2 }");
    let submitted = plan("--submit --output-consumer machine").ok();
    assert!(!submitted.shown().contains(&root));
    team.apply_review(&submitted);
    assert!(secret(&shop, "db", "root") == root && secret(&shop, "db", "users").contains(','));
    plan("--detailed-exitcode").ok();

    // The release records these contents, and does not show them to the planner.
    shop.write_own(&format!("{DATABASE}  size: is-{{{{ len {theirs}.data.mode }}}}"));
    apply(&shop, "");
    assert_shows(&plan("--detailed-exitcode").exits(1), &["plan with the permission to apply"]);

    // The planner repeats a rendering that had a real value, but cannot make a new one.
    shop.write_own(&format!("{DATABASE}  loud: {{{{ upper $root }}}}"));
    assert_shows(&plan("--detailed-exitcode"), &["you may not reveal", "submit the plan"]);
    team.admin(&format!("apply --yes {project}")).ok();
    assert_eq!(shop.project.get("configmap/client")["data"]["loud"], root.to_uppercase());
    plan("--detailed-exitcode").ok();
    assert_shows(&team.admin(&format!("list-audit-entries {project}")).ok(), &["ReadStackSecrets"]);
    // On a server, nobody is shown a Secret of no stack.
    set_their_value(&shop, "canary");
    shop.write_own(&using_their_value("upper $value"));
    let refused = team.admin(&format!("plan {project}")).exits(1);
    assert_shows(&refused, &["needs `data.word` of Secret", "none at this target has it"]);
    follow(&shop, &refused, "lookup-shows");
    team.admin(&format!("plan {project}")).ok();
}

#[test]
fn a_plan_without_the_authority_neither_replaces_it_nor_stays_frozen() {
    let state = r#"
---
apiVersion: v1
kind: ConfigMap
metadata: {name: mode}
data: {state: {{ empty (lookup "v1" "Secret" .Release.Namespace "ca") | ternary "new" "existing" }} }"#;
    let Some(shop) = with_chart(3, &[AUTHORITY, state].concat()) else { return };
    apply(&shop, "");
    let authority = secret(&shop, "ca", "key");
    let _agent = shop.project.home.agent();
    let team = Team::from_shop(&shop);
    shop.declare("chart = \"./own\"; regenerate { [\"web\"] = \"1\" }");
    assert_shows(&team.plan("--submit").exits(1), &["for `regenerate`, but you may not reveal it"]);
    shop.declare("chart = \"./own\"; regenerate { [\"ca\"] = \"1\" }");
    team.plan("--detailed-exitcode").exits(10);

    shop.declare("chart = \"./own\"; rerun = \"1\"");
    team.apply_review(&team.plan("--submit --output-consumer machine").ok());
    team.plan("--detailed-exitcode").ok();
    team.admin(&format!("apply --yes {}", team.project)).ok();
    assert_eq!(shop.project.get("configmap/mode")["data"]["state"], "existing");
    assert_eq!(secret(&shop, "ca", "key"), authority);
}

#[test]
fn a_new_host_beside_a_kept_password_is_no_change_of_generated_values() {
    let Some(shop) = with_chart(3, DATABASE) else { return };
    apply(&shop, "");
    shop.write_own(&DATABASE.replace("@db", "@replica"));
    let shown = apply(&shop, "");
    assert!(
        shown.contains("upgrade · keeps the generated values") && !shown.contains("decodedData"),
        "{shown}"
    );
}

#[test]
fn a_release_is_not_installed_again_because_its_cluster_was_unreachable() {
    let Some(shop) = with_chart(3, DATABASE) else { return };
    let project = &shop.project;
    apply(&shop, "");
    apply(&shop, "values { users = 2 }");
    let before = project.get("secret/db")["data"].clone();
    let kubeconfig = project.home.path().join("kubeconfig");
    let aside = kubeconfig.with_extension("aside");
    std::fs::rename(&kubeconfig, &aside).unwrap();
    let planned = project.run("plan --plan-out blind.plan");
    std::fs::rename(&aside, &kubeconfig).unwrap();
    assert_shows(&planned, &["cannot see its release"]);
    assert_ne!(project.run("apply --plan blind.plan --yes").code, Some(0));
    assert_eq!(project.get("secret/db")["data"], before);
    project.assert_plans_nothing();
}

#[test]
fn a_password_that_was_changed_by_hand_stays_and_is_escaped() {
    let template = format!("{DATABASE}  sql: {{{{ $root | replace `'` `''` | quote }}}}");
    let Some(shop) = with_chart(3, &template) else { return };
    apply(&shop, "");
    shop.project.kubectl(r#"patch secret db --patch={"stringData":{"root":"it's"}}"#);
    apply(&shop, "");
    assert_eq!(shop.project.get("configmap/client")["data"]["sql"], "it''s");
    assert_eq!(secret(&shop, "db", "root"), "it's");
}

#[test]
fn a_checksum_of_yaml_follows_a_value_that_needs_quotes() {
    let Some(shop) = with_chart(3, &using_their_value("dict `p` $value | toYaml | sha256sum")) else {
        return;
    };
    let [first, second] = ["a #b", "a #c"].map(|value| {
        set_their_value(&shop, value);
        apply(&shop, "");
        shop.project.get("configmap/web")["data"]["result"].clone()
    });
    assert_ne!(first, second);
}

#[test]
fn a_key_beside_one_that_the_chart_checks_can_change() {
    let template = r#"
{{- $word := lookup "v1" "Secret" .Release.Namespace "db" | dig "data" "word" "" | b64dec }}
{{- if ne (len $word) 16 }}{{ $word = randAlpha 16 }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {word: {{ $word }}, host: {{ .Values.host }} }}"#;
    let Some(shop) = with_chart(3, template) else { return };
    apply(&shop, "values { host = \"a\" }");
    let word = secret(&shop, "db", "word");
    apply(&shop, "values { host = \"b\" }");
    assert_eq!(["word", "host"].map(|key| secret(&shop, "db", key)), [word.as_str(), "b"]);
    apply(&shop, "values { host = \"b\" }; regenerate { [\"db/word\"] = \"1\" }");
    assert_ne!(secret(&shop, "db", "word"), word);
}

#[test]
#[ignore = "`cargo xtask release slow-tests` runs it"]
fn slow_a_chart_searches_a_long_listing() {
    let template = r#"
{{- range (lookup "v1" "ConfigMap" .Release.Namespace "").items }}{{ if eq .metadata.name "other-3" }}
{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {result: {{ .metadata.name }} }}
{{- end }}{{ end }}"#;
    let Some(shop) = with_chart(3, template) else { return };
    let data: serde_json::Value = (0..300).map(|key| (format!("key-{key}"), json!("value"))).collect();
    let other = |at: usize| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("other-{at}")}, "data": data});
    let items: Vec<_> = (0..20).map(other).collect();
    shop.project
        .home
        .write("all.json", json!({"apiVersion": "v1", "kind": "List", "items": items}).to_string());
    shop.project
        .kubectl(&format!("create --filename={}", shop.project.home.path().join("all.json").display()));
    apply(&shop, "");
    assert_eq!(shop.project.get("configmap/web")["data"]["result"], "other-3");
}
