//! Helm charts as sources, with the real `helm`. The chart is `tests/charts/shop`.

use super::{Project, assert_shows, config_map};
use formwork_rig::{Part, close_environment, or_skip, output_of};
use formwork_test_server::{Response, Server};
use serde_json::Value;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex};

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/charts/shop");

/// A project with a major version of Helm on its `PATH`.
pub(super) struct Shop {
    pub(super) project: Project,
    helm: PathBuf,
}

impl Shop {
    pub(super) fn new(major: u8) -> Option<Self> {
        let programs = or_skip(Part::Helm(major).locate())?.join("bin");
        let mut project = Project::new(34)?;
        project.home.set("PATH", programs.to_str().unwrap());
        Some(Self { project, helm: programs.join("helm") })
    }

    /// Declares the release `shop` with these members, and the local chart unless they name one.
    pub(super) fn declare(&self, members: &str) {
        let chart = if members.contains("chart =") { String::new() } else { format!("chart = \"{CHART}\"") };
        self.project.declare(&format!(
            "new helm.Chart {{ label = \"shop\"; namespace = \"<NS>\"\n{chart}\n{members}\n}}"
        ));
    }

    /// Writes the chart `./own` with one template.
    pub(super) fn write_own(&self, template: &str) {
        self.project.home.write("own/Chart.yaml", "{apiVersion: v2, name: own, version: 1.0.0}");
        self.project.home.write("own/templates/all.yaml", template);
    }

    /// Runs Helm in the namespace, and returns its output or its error.
    pub(super) fn helm(&self, arguments: &[&str]) -> Result<String, String> {
        let mut command = Command::new(&self.helm);
        close_environment(&mut command, self.project.home.path())
            .current_dir(self.project.home.path())
            .env("KUBECONFIG", self.project.cluster.kubeconfig())
            .args(arguments)
            .args(["--namespace", &self.project.namespace]);
        output_of(&mut command).map_err(|error| error.to_string())
    }

    /// Whether each of these objects exists.
    pub(super) fn has<const N: usize>(&self, objects: [&str; N]) -> [bool; N] {
        let all =
            self.project.kubectl("get secrets,configmaps,serviceaccounts,jobs,deployments --output=name");
        objects.map(|object| all.lines().any(|line| line.ends_with(&format!("/{object}"))))
    }

    /// The generated values, in each place that has one.
    fn generated(&self) -> [Value; 3] {
        let web = self.project.get("deployment/web");
        [
            self.project.get("secret/login")["data"].clone(),
            self.project.get("configmap/settings")["data"]["ca"].clone(),
            web["spec"]["template"]["metadata"]["annotations"].clone(),
        ]
    }

    /// The hooks that a command would run, each as its event and name.
    fn hooks(&self, command: &str) -> Vec<String> {
        let answer = self.project.run(&format!("{command} --json")).ok().json();
        let hooks = answer["plan"]["hooks"].as_array().into_iter().flatten();
        hooks.map(|hook| ["event", "name"].map(|key| hook[key].as_str().unwrap()).join(" ")).collect()
    }

    /// The position of an object's last change among those of the cluster.
    fn written(&self, what: &str) -> u64 {
        self.project.get(what)["metadata"]["resourceVersion"].as_str().unwrap().parse().unwrap()
    }
}

#[test]
fn a_chart_is_installed_upgraded_and_destroyed_by_helms_conventions() {
    let Some(shop) = Shop::new(4) else { return };
    let project = &shop.project;
    let token = "values { token = formae.value(\"canary\").opaque }";
    shop.declare("values { migrationFails = true }");
    project
        .home
        .write("rules/pinned-images.pkl", include_str!("../../../../../examples/rules/pinned-images.pkl"));
    assert_shows(&project.apply().exits(1), &["/Job/migrate`: the image `migrate` is not pinned"]);
    std::fs::remove_dir_all(project.home.path().join("rules")).unwrap();
    assert_shows(&project.apply().exits(1), &["the pre-install hook Job", "DeadlineExceeded"]);
    assert_eq!(shop.has(["migrate", "migrator", "settings"]), [true, false, false]);
    assert_eq!(shop.hooks("destroy --dry-run"), [""; 0], "nothing is installed");

    shop.declare(token);
    let shown = project.apply().ok().shown();
    // The second is the token in the ConfigMap.
    assert!(!shown.contains("canary") && !shown.contains("QmVhcmVyIGNhbmFyeQ"), "{shown}");
    let settings = project.get("configmap/settings");
    assert!(settings["data"]["header"] == "QmVhcmVyIGNhbmFyeQ==" && settings["data"]["kubernetes"] == "34");
    assert!(
        ["job/migrate", "secret/login", "secret/post-install"].map(|object| shop.written(object)).is_sorted()
    );
    assert_eq!(shop.has(["migrator", "post-upgrade", "pre-delete", "test"]), [false; 4]);
    project.assert_plans_nothing();

    let first = shop.generated();
    let job = project.get("job/migrate")["metadata"]["uid"].clone();
    let other_host = token.replace('{', "{ host = \"other\";");
    shop.declare(&other_host);
    assert_eq!(shop.hooks("plan").len(), 3);
    shop.declare("values { greeting = \"hi\" }");
    assert_eq!(
        shop.hooks("plan"),
        ["pre-upgrade migrator", "pre-upgrade migrate", "post-upgrade post-upgrade"]
    );
    project.apply().ok();
    let second = shop.generated();
    assert_eq!(first[..2], second[..2]);
    let password = project.kubectl("get secret login --output=go-template={{.data.password|base64decode}}");
    assert_eq!(second[2]["checksum/login"], formwork_core_model::sha256_hex(password.as_bytes()));
    assert!(shop.has(["post-upgrade"])[0] && project.get("job/migrate")["metadata"]["uid"] != job);

    shop.declare("releaseName = \"store\"; values { greeting = \"hi\" }");
    assert_shows(&project.apply().exits(1), &["the release `shop` would become `store`"]);
    assert_eq!(shop.has(["login", "pre-delete"]), [true, false]);

    shop.declare("values { greeting = \"hi\" }");
    assert_shows(&project.run("destroy --yes").ok(), &["! pre-delete   Secret pre-delete"]);
    assert_eq!(shop.has(["archive", "pre-delete", "post-delete"]), [true; 3]);
    assert_eq!(shop.has(["login", "web", "migrate", "formwork.helm.shop.before"]), [false; 4]);
    assert!(project.get("crd/carts.shop.test").is_object());
}

#[test]
fn an_edit_beside_a_generated_value_is_applied_or_refused_and_the_others_stay_out_of_the_plan() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    shop.write_own(
        r#"apiVersion: v1
kind: ConfigMap
metadata: {name: ci-access}
data:
  url: https://ci.test/{{ .Values.stage }}/{{ randAlphaNum (int .Values.length) }}
  login: {{ htpasswd "ci" .Values.stage }}
---
apiVersion: v1
kind: Service
metadata: {name: bystander}
spec: {clusterIP: None, ports: [{port: {{ randInt 1000 9000 }} }]}
"#,
    );
    let declare = |values: &str| shop.declare(&format!("chart = \"./own\"; values {{ {values} }}"));
    let data = |key: &str| project.get("configmap/ci-access")["data"][key].as_str().unwrap().to_owned();
    declare("stage = \"staging\"; [\"length\"] = 20");
    project.apply().ok();
    let before = [data("url"), data("login")];
    declare("stage = \"production\"; [\"length\"] = 21");
    assert_shows(
        &project.run("plan").exits(1),
        &["`data.url` of ConfigMap `ci-access` has a generated part"],
    );
    declare("stage = \"production\"; [\"length\"] = 20");
    let shown = project.apply().ok().shown();
    assert!(!shown.contains("bystander"), "{shown}");
    assert_eq!(data("url"), before[0].replace("staging", "production"));
    assert_ne!(data("login"), before[1]);
    project.assert_plans_nothing();

    let hook =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: hook, annotations: {helm.sh/hook: pre-upgrade}}}";
    project.home.write("own/templates/hook.yaml", hook);
    project.apply().ok();
    declare("stage = \"staging\"; [\"length\"] = 20");
    assert_shows(&project.run("plan").exits(1), &["would not run the chart's upgrade hooks", "`rerun`"]);
}

#[test]
fn a_release_of_helm_is_taken_over_as_it_is() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    shop.helm(&["install", "shop", CHART, "--skip-crds"]).unwrap();
    let uids = || project.kubectl("get secret/login deployment/web job/migrate --output=jsonpath={..uid}");
    let before = (shop.generated(), uids());
    shop.declare("crds = \"skip\"");
    assert_shows(&project.apply().exits(1), &["Helm's release `shop`", "`adopt = true`"]);

    shop.declare("crds = \"skip\"; adopt = true");
    assert!(!project.apply().ok().shown().contains("Hooks that run"));
    project.assert_plans_nothing();
    assert!(shop.helm(&["uninstall", "shop"]).unwrap_err().contains("not found"));
    assert!(
        shop.helm(&["upgrade", "--install", "shop", CHART, "--skip-crds"]).unwrap_err().contains("exists")
    );
    assert_eq!((shop.generated(), uids()), before);
}

#[test]
fn a_takeover_removes_only_helms_undeclared_fields_and_helm_4_can_have_the_release_back() {
    let Some(shop) = Shop::new(4) else { return };
    let project = &shop.project;
    shop.write_own(
        "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: web:{{ .Values.tag | default 1 }}
        {{- if .Values.open }}
        env: [{name: SKIP_LOGIN, value: 'true'}]
        {{- end }}
",
    );
    let container = || project.get("deployment/web")["spec"]["template"]["spec"]["containers"][0].clone();
    shop.helm(&["install", "shop", "./own", "--set", "open=true"]).unwrap();
    project.kubectl("set env deployment/web OTHER=1");
    shop.declare("chart = \"./own\"; adopt = true; values { tag = 2 }; rules { new { retain = true } }");
    assert_shows(&project.apply().ok(), &["SKIP_LOGIN"]);
    assert_eq!(container()["env"], serde_json::json!([{"name": "OTHER", "value": "1"}]));

    project.run("destroy --query stack:s --yes").ok();
    project.kubectl("label secret -l owner=formwork,name=shop owner=helm --overwrite");
    shop.helm(&["upgrade", "shop", "./own", "--set", "tag=3"]).unwrap();
    assert_eq!(container()["image"], "web:3");
}

#[test]
fn a_secret_variable_never_reaches_helms_command_line() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    // Only `--set` makes an integer, so the type shows the way that each value took.
    shop.write_own(
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, \
         data: {ways: '{{ kindOf .Values.pin }} {{ kindOf .Values.size }}'}}",
    );
    shop.declare("chart = \"./own\"; values { pin = properties.pin; size = 5000000 }");
    let variable = "class Settings {\n  @formae.Sensitive\n  pin: Int\n}\n\nproperties: Settings\n\nforma {";
    let source = std::fs::read_to_string(project.home.path().join("main.pkl")).unwrap();
    project.home.write("main.pkl", source.replace("amends ", "extends ").replace("forma {", variable));
    assert_shows(&project.run("eval main.pkl -p pin=73619284").ok(), &["float64 int64"]);
}

#[test]
fn no_takeover_changes_a_password_unseen_or_leaves_the_release_with_helm() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    shop.write_own(
        r#"{{- $unused := lookup "v1" "Secret" .Release.Namespace "other" }}
apiVersion: v1
kind: Secret
metadata: {name: login}
stringData: {user: shop, pin: {{ .Values.pin | default "changeme" }}, token: t{{ randAlphaNum 16 }} }
"#,
    );
    let declare = |members: &str| shop.declare(&format!("chart = \"./own\"; adopt = true; {members}"));
    let values = || project.get("secret/login")["data"].clone();
    let refusal = ["would overwrite the live value of the key `pin`.", "formwork/overwrite"];
    shop.helm(&["install", "shop", "./own", "--set", "pin=canary"]).unwrap();
    let installed = values();
    declare("");
    let refused = project.apply().exits(1);
    assert_shows(&refused, &refusal);
    assert!(!refused.shown().contains("canary") && !refused.shown().contains("Y2FuYXJ5"));
    declare("values { pin = \"canary\" }; rules { new { retain = true } }");
    assert_shows(&project.apply().ok(), &["takes over Helm's release `shop`"]);
    assert_eq!(values(), installed);

    let handed_back = project.run("destroy --query stack:s --yes").ok().shown();
    assert!(handed_back.contains("is retained") && !handed_back.contains("is destroyed"), "{handed_back}");
    project.kubectl("label secret -l owner=formwork,name=shop owner=helm --overwrite");
    shop.helm(&["upgrade", "shop", "./own"]).unwrap();
    let upgraded = values();
    assert_ne!(upgraded["token"], installed["token"]);
    declare("");
    assert_shows(&project.apply().exits(1), &refusal);
    declare(
        r#"rules { new { name = "login"; merge { metadata { annotations { ["formwork/overwrite"] = "true" } } } } }"#,
    );
    assert_shows(&project.apply().ok(), &["overwrites the live value of the key `pin`"]);
    assert!(values()["token"] == upgraded["token"] && values()["pin"] == "Y2hhbmdlbWU=");
    assert!(shop.helm(&["uninstall", "shop"]).unwrap_err().contains("not found"));
    project.assert_plans_nothing();
}

#[test]
fn a_plan_refuses_to_lose_the_templates_or_a_kept_object_or_to_run_a_blocked_hook() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let map = |name: &str, annotations: &str| {
        format!(
            "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, annotations: {{{annotations}}}}}\n"
        )
    };
    let definition = std::fs::read_to_string(format!("{CHART}/crds/carts.yaml")).unwrap();
    project.home.write("own/crds/carts.yaml", definition.replace("shop.test", "own.test"));
    shop.declare("chart = \"./own\"");
    shop.write_own("");
    project.apply().ok();
    shop.write_own(&(map("a", "") + &map("b", "")));
    project.apply().ok();

    std::fs::remove_dir_all(project.home.path().join("own/templates")).unwrap();
    assert_shows(&project.run("plan").exits(1), &["no objects but those in `crds/`", "destroy --query"]);
    shop.write_own(&(map("a", "") + &map("b", "helm.sh/hook: pre-upgrade")));
    assert_shows(&project.run("plan").exits(1), &["the pre-upgrade hook ConfigMap", "`omit = true`"]);

    shop.write_own(&map("a", ""));
    project.kubectl("annotate configmap b helm.sh/resource-policy=keep");
    let command = format!("`kubectl annotate ConfigMap b -n {} helm.sh/resource-policy-`", project.namespace);
    assert_shows(&project.apply().exits(1), &["`retain = true`", &command]);
    project.kubectl("annotate ConfigMap b helm.sh/resource-policy-");
    project.apply().ok();
    assert_eq!(shop.has(["a", "b"]), [true, false]);
}

#[test]
fn charts_share_their_namespace_and_it_takes_no_kept_object_along() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let name = format!("{}-shared", project.namespace);
    shop.write_own(
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}', \
         annotations: {argocd.argoproj.io/hook: PostDelete}}}",
    );
    let chart = |label: &str| {
        let settings = format!("chart = \"./own\"; namespace = \"{name}\"; createNamespace = true");
        format!("new helm.Chart {{ label = \"{label}\"; {settings} }}\n")
    };
    let kubectl = |line: &str| {
        let arguments: Vec<&str> = ["--namespace", &name].into_iter().chain(line.split(' ')).collect();
        project.cluster.kubectl(&arguments).unwrap()
    };

    // This is also the state that 0.2.0 leaves for `createNamespace`.
    let by_hand = format!(
        r#"new Namespace.Namespace {{ label = "{name}"; group = "first"; metadata {{ name = "{name}" }} }}"#
    );
    project.declare(&format!("{by_hand}\n{}", chart("first")));
    assert_shows(
        &project.apply().ok(),
        &["`argocd.argoproj.io/hook: PostDelete` of ConfigMap `first` is ignored"],
    );
    project.declare(&chart("first"));
    project.assert_plans_nothing();

    project.declare(&(chart("first") + &chart("second")));
    project.apply().ok();
    project.declare(&chart("second"));
    project.apply().ok();
    assert!(kubectl("get configmaps --output=name").contains("configmap/second"));
    kubectl("create secret generic theirs");
    kubectl("annotate secret theirs helm.sh/resource-policy=keep");
    assert_shows(&project.run("destroy --yes").exits(1), &["that would also delete Secret", "/theirs`"]);
}

#[test]
fn neither_a_rollback_nor_a_delete_hook_harms_an_object_that_stays() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    shop.write_own(
        r#"{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {login: {{ .Values.login | default "none" }} }}
---
{apiVersion: v1, kind: Secret, metadata: {name: wipe, annotations: {helm.sh/hook: "pre-delete,post-delete"}}}
{{- if .Values.login }}
---
{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {key: "{{ randAlphaNum 20 }}"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: unused}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: NOT_VALID, annotations: {helm.sh/hook: post-upgrade}}}
{{- end }}
"#,
    );
    shop.declare("chart = \"./own\"");
    project.apply().ok();
    shop.declare("chart = \"./own\"; values { login = \"key\" }");
    assert_shows(&project.run("apply --yes --on-failure rollback").exits(1), &["/web` stays and needs it"]);
    assert_eq!(shop.has(["key", "formwork.helm.shop.generated", "unused"]), [true, true, false]);

    project.declare(&config_map("web", ""));
    assert_shows(&project.apply().ok(), &["runs no delete hook, because"]);
    assert_eq!(shop.has(["web", "wipe", "formwork.helm.shop.before"]), [true, false, false]);
}

#[test]
fn a_restore_returns_a_regenerated_value_between_the_rollback_hooks() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    shop.write_own(
        r#"{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {key: "{{ randAlphaNum 20 }}"}}
{{- range list "pre-rollback" "post-rollback" }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ . }}, annotations: {helm.sh/hook: {{ . }}}}}
{{- end }}
{{- if .Values.fails }}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: NOT_VALID, annotations: {helm.sh/hook: post-upgrade}}}
{{- end }}
"#,
    );
    shop.declare("chart = \"./own\"");
    project.apply().ok();
    let installed = project.get("secret/key")["data"].clone();
    shop.declare("chart = \"./own\"; values { fails = true }; regenerate { [\"key\"] = \"1\" }");
    let failed = project.run("apply --yes --on-failure restore").exits(1);
    assert_shows(&failed, &["! post-rollback  ConfigMap post-rollback", "restore: everything is restored"]);
    assert_eq!(project.get("secret/key")["data"], installed);
    let written = ["configmap/pre-rollback", "secret/key", "configmap/post-rollback"];
    assert!(written.map(|object| shop.written(object)).is_sorted());
    shop.declare("chart = \"./own\"");
    project.assert_plans_nothing();
}

#[test]
fn a_chart_of_a_repository_stays_at_its_locked_archive() {
    let Some(shop) = Shop::new(3) else { return };
    let project = &shop.project;
    let package = |version: &str, app: &str| {
        shop.helm(&["package", CHART, "--version", version, "--app-version", app]).unwrap();
        (version.to_owned(), std::fs::read(project.home.path().join(format!("shop-{version}.tgz"))).unwrap())
    };
    let published = Arc::new(Mutex::new(vec![package("1.0.0", "a")]));
    let served = Arc::clone(&published);
    let server = Server::answering(move |request| {
        let served = served.lock().unwrap();
        let entry = |(version, _): &(String, Vec<u8>)| serde_json::json!({"apiVersion": "v2", "name": "shop", "version": version, "urls": [format!("shop-{version}.tgz")]});
        let index = serde_json::json!({"apiVersion": "v1", "entries": {"shop": served.iter().map(entry).collect::<Vec<_>>()}});
        let archive = served.iter().find(|(version, _)| request.target() == format!("/shop-{version}.tgz"));
        Response::ok(archive.map_or_else(|| index.to_string().into_bytes(), |(_, bytes)| bytes.clone()))
    });
    shop.declare(&format!("repoURL = \"{}\"; chart = \"shop\"; version = \"^1\"", server.url()));
    assert_shows(&project.run("eval main.pkl").ok(), &["web:1.0.0", "locked version 1.0.0"]);

    *published.lock().unwrap() = vec![package("1.0.0", "b"), package("1.1.0", "a")];
    std::fs::remove_dir_all(project.home.data().join("charts")).unwrap();
    assert_shows(
        &project.run("eval main.pkl").exits(1),
        &["but formwork.lock has", "chart remove shop@1.0.0"],
    );
    assert_shows(&project.run("chart upgrade").ok(), &["1.1.0 (was 1.0.0)"]);
    assert_shows(&project.run("eval main.pkl").ok(), &["web:1.1.0"]);

    let without = project.home.run_with(&["eval", "main.pkl"], &[("PATH", "/nonexistent")]);
    assert_shows(&without.exits(1), &["`helm` is not on the PATH"]);
}
