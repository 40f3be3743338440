//! Sources from their settings to their resources.

use super::*;
use formwork_core_model::{DeletionPolicy, ExprLeaf, Secret, Severity};
use formwork_forma_model::expansion::{Expanded, ExpansionContext, Sharing};

const WEB: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {tier: front}}
spec:
  replicas: 1
  template:
    spec:
      containers:
      - {name: web, image: a, args: [x], ports: [{containerPort: 80}]}
      - {name: side, image: b}
";
const WIDGET: &str = "apiVersion: a.io/v1\nkind: Widget\nmetadata: {name: w}\nsize: 1\n";

fn expanded_with(
    files: &[(&str, &str)],
    settings: &Expr,
    version: &str,
) -> Result<Vec<Expanded>, Vec<String>> {
    let directory = tempfile::tempdir().expect("a directory");
    for (name, text) in files {
        let path = directory.path().join("in").join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        std::fs::write(path, text).expect("written");
    }
    let config = Expr::Plain(json!({ "Type": "K8S", "ApiVersion": version }));
    let call = SourceCall {
        renderer: "manifests",
        label: "s",
        stack: "s",
        settings,
        target_config: Some(&config),
        expansion_context: ExpansionContext::default(),
    };
    let Expansion { resources, found, .. } = Sources::new(directory.path(), "apply").expand(&call);
    let shown = |diagnostic: &Diagnostic| {
        let place = diagnostic
            .place
            .as_ref()
            .map_or_else(|| diagnostic.path.to_string(), |at| format!("{}:{}", at.file, at.line));
        format!("{place}: {}", diagnostic.message).replace(&format!("{}/", directory.path().display()), "")
    };
    let errors: Vec<String> =
        found.iter().filter(|diagnostic| diagnostic.severity == Severity::Error).map(shown).collect();
    if errors.is_empty() { Ok(resources) } else { Err(errors) }
}

fn expanded(files: &[(&str, &str)], mut settings: Json) -> Result<Vec<Expanded>, Vec<String>> {
    let members = settings.as_object_mut().expect("an object");
    members.entry("path").or_insert("in".into());
    members.insert("recursive".to_owned(), true.into());
    expanded_with(files, &settings.into(), "v1.34")
}

fn with_rule(rule: &Json) -> Result<Vec<Expanded>, Vec<String>> {
    expanded(&[("a.yaml", WEB), ("b.yaml", WIDGET)], json!({ "rules": [rule] }))
}

fn labels(resources: &[Expanded]) -> Vec<&str> {
    resources.iter().map(|resource| resource.label.as_str()).collect()
}

fn plain(resource: &Expanded) -> &Json {
    resource.properties.as_plain().expect("it has no secret")
}

#[test]
fn a_folder_is_read_with_its_subfolders_and_gets_its_namespace() {
    let role = "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: r}}";
    let files =
        [("a.yaml", WEB), ("deep/b.yml", WIDGET), ("r.yaml", role), ("x/values.yaml", "a: 1"), ("z.md", "#")];
    let settings = json!({ "namespace": "shop", "createNamespace": true, "exclude": ["x/*"], "adopt": true });
    let resources = expanded(&files, settings).expect("valid");
    assert_eq!(labels(&resources), ["shop/web", "Widget.a.io/shop/w", "r", "shop"]);
    assert_eq!(resources[1].import_id, Some("a.io/v1/Widget/shop/w".into()));
    assert_eq!(resources[3].import_id, None);
    assert_eq!(plain(&resources[1])["extraFields"], json!({ "size": 1 }));
}

#[test]
fn another_api_version_is_the_same_resource() {
    let scaler = |version: &str, spec: &str| {
        format!(
            "{{apiVersion: autoscaling/{version}, kind: HorizontalPodAutoscaler, metadata: {{name: h}}, spec: {{{spec}}}}}"
        )
    };
    let metrics = "metrics: [{type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 50}}}]";
    let old = [("a.yaml", WIDGET), ("h.yaml", &scaler("v1", "targetCPUUtilizationPercentage: 50"))];
    let new = [("a.yaml", &*WIDGET.replace("v1", "v2")), ("h.yaml", &scaler("v2", metrics))];
    let [old, new] = [old, new].map(|files| expanded(&files, json!({})).expect("valid"));
    assert_eq!(labels(&old), labels(&new));
    assert_eq!((&old[1].schema.type_name, plain(&old[1])), (&new[1].schema.type_name, plain(&new[1])));
}

#[test]
fn an_object_is_respelled_as_kubectl_would_have_it_stored() {
    let variables =
        "env: [{name: A, value: a}, {name: A, value: b}], resources: {limits: {cpu: 1.0, memory: }}";
    let web = WEB.replace("replicas: 1", "replicas: 1\n  replicas: 1e+06").replace("args: [x]", variables);
    let patch = json!({ "containers": [{ "name": "web", "env": [{ "name": "A", "value": "c" }] }] });
    let rules = json!([{ "merge": { "spec": { "template": { "spec": patch } } } }]);
    let resources = expanded(&[("a.yaml", &web)], json!({ "rules": rules })).expect("valid");
    let spec = &plain(&resources[0])["spec"];
    assert_eq!(spec["replicas"].as_u64(), Some(1_000_000));
    assert_eq!(spec["template"]["spec"]["containers"][0]["resources"], json!({ "limits": { "cpu": "1.0" } }));
    assert_eq!(spec["template"]["spec"]["containers"][0]["env"], json!([{ "name": "A", "value": "c" }]));
}

#[test]
fn a_workload_is_marked_if_only_its_source_knows_of_the_autoscaler() {
    let is_marked = |workload: &str, kind: &str, name: &str| {
        let target = format!("{{scaleTargetRef: {{apiVersion: apps/v1, kind: Deployment, name: {name}}}}}");
        let scaler = format!("{{apiVersion: {kind}, metadata: {{name: s}}, spec: {target}}}");
        let resources = expanded(&[("a.yaml", workload), ("b.yaml", &scaler)], json!({})).expect("valid");
        plain(&resources[0])["metadata"]["annotations"]["formwork/autoscaled"] == "true"
    };
    let built_in = "autoscaling/v2, kind: HorizontalPodAutoscaler";
    let without_count = WEB.replace("  replicas: 1\n", "");
    assert!(is_marked(WEB, built_in, "web") && !is_marked(WEB, built_in, "other"));
    assert!(!is_marked(&without_count, built_in, "web"));
    assert!(is_marked(&without_count, "keda.sh/v1alpha1, kind: ScaledObject", "web"));
}

#[test]
fn patches_remove_then_merge_then_set() {
    let containers = json!([
        { "name": "web", "args": ["y"], "ports": [{ "containerPort": 80, "protocol": "TCP" }] },
        { "name": "new", "image": "c" },
    ]);
    let resources = with_rule(&json!({
        "labels": { "tier": "fr*" },
        "remove": ["spec.template.spec.containers[\"side\"]"],
        "merge": { "spec": { "replicas": null, "template": { "spec": { "containers": containers } } } },
        "set": { "spec.template.spec.containers[*].resources.limits.cpu": 1 },
    }));
    let resources = resources.expect("valid");
    let limits = json!({ "limits": { "cpu": "1" } });
    let ports = json!([{ "containerPort": 80, "protocol": "TCP" }]);
    let containers = json!([
        { "name": "web", "image": "a", "args": ["y"], "ports": ports, "resources": limits },
        { "name": "new", "image": "c", "resources": limits },
    ]);
    assert_eq!(plain(&resources[0])["spec"], json!({ "template": { "spec": { "containers": containers } } }));
}

#[test]
fn options_reach_only_the_selected_objects() {
    let rule =
        json!({ "apiGroup": "a.io", "protect": true, "waitForReady": false, "ignoreChanges": ["size"] });
    let resources = with_rule(&rule).expect("valid");
    let policies: Vec<_> = resources.iter().map(|resource| resource.safeguards.policy()).collect();
    assert_eq!(policies, [DeletionPolicy::Delete, DeletionPolicy::Protect]);
    assert_eq!(resources[1].ignore_changes[0].to_string(), "extraFields.size");
    assert_eq!(plain(&resources[1])["waitForReady"], false);
    assert_eq!(labels(&with_rule(&json!({ "kind": "Wid*", "omit": true })).expect("valid")), ["default/web"]);
}

#[test]
fn a_rule_without_effect_is_an_error_at_that_rule() {
    for (rule, expected) in [
        (
            json!({ "kind": "Deployment", "name": "w", "protect": true }),
            "rules[0].name: This rule selects nothing",
        ),
        (
            json!({ "labels": { "tier": "back" }, "retain": true }),
            "rules[0].labels: This rule selects nothing",
        ),
        (json!({ "remove": ["spec.paused"] }), "is not in any object"),
        (json!({ "set": { "spec.template.spec.containers[\"wbe\"].image": "x" } }), "is not in any object"),
        (
            json!({ "name": "web", "merge": { "spec": { "replica": 2 } } }),
            "rules[0]: This rule breaks Deployment",
        ),
        (json!({ "name": "web", "ignoreChanges": ["spec.replica"] }), "is not a field of Deployment `web`"),
        (json!({ "name": "web", "omit": true, "retain": true }), "can do nothing else"),
        (json!({ "alias": "old" }), "must select one object, not 2"),
        (json!({ "omit": true }), "rules: The rules leave out every object"),
    ] {
        let errors = with_rule(&rule).expect_err(expected);
        assert!(errors.len() == 1 && errors[0].contains(expected), "{errors:?}");
    }
}

#[test]
fn an_object_that_an_earlier_rule_guards_cannot_be_left_out() {
    let with = |rules: Json| expanded(&[("a.yaml", WEB), ("b.yaml", WIDGET)], json!({ "rules": rules }));
    let omit = json!({ "name": "w", "omit": true });
    for option in ["retain", "protect"] {
        assert_eq!(
            with(json!([{ "name": "w", option: true }, omit])).expect_err(option),
            [format!("rules[1].omit: This rule leaves out Widget `w`, which an earlier rule {option}s")]
        );
        for rules in
            [json!([omit, { option: true }]), json!([{ option: true }, { "name": "w", option: false }, omit])]
        {
            assert_eq!(labels(&with(rules).expect("valid")), ["default/web"]);
        }
    }
}

#[test]
fn a_path_that_is_missing_or_has_nothing_is_an_error() {
    let files = [("a.yaml", WEB), ("gone/b.yaml", "# nothing\n---\n")];
    for (settings, expected) in [
        (json!({ "path": ["in/a.yaml", "in/gone"] }), "path: `in/gone` has no Kubernetes objects"),
        (json!({ "path": "out", "namespace": "a", "createNamespace": true }), "path: `out` does not exist"),
        (json!({ "exclude": ["c.yaml"] }), "exclude: `c.yaml` in `exclude` matches no file"),
    ] {
        assert_eq!(expanded(&files, settings).expect_err(expected), [expected]);
    }
}

#[test]
fn a_mistake_is_reported_at_its_line() {
    let list = "apiVersion: v1\nkind: List\nitems:\n- apiVersion: v1\n  kind: ConfigMap\n  metadata: {name: c}\n  \
        data:\n    a.b: 1\n";
    let wrong = format!("{WIDGET}---\n{}", WEB.replace("image: b", "imag: b"));
    let files = [("a.yaml", &*wrong), ("b.yaml", list), ("c.yaml", &WIDGET.replace("v1", "v2"))];
    assert_eq!(
        expanded(&files, json!({})).expect_err("invalid"),
        [
            "in/a.yaml:15: Deployment `web`: unknown field `spec.template.spec.containers[1].imag`: did you mean `image`?",
            "in/b.yaml:8: ConfigMap `c`: `data.a.b` must be a string: put the value in quotes",
            "in/c.yaml:1: Widget `w`: it is also declared at in/a.yaml:1",
        ]
    );
}

#[test]
fn a_version_without_a_schema_leaves_unknown_fields_to_the_cluster() {
    let files = [("a.yaml", &*WEB.replace("replicas", "future"))];
    let settings = json!({ "path": "in" }).into();
    assert!(expanded_with(&files, &settings, "v1.34").is_err());
    assert_eq!(plain(&expanded_with(&files, &settings, "v1.99").expect("valid")[0])["spec"]["future"], 1);
}

#[test]
fn the_values_of_a_secret_are_secret_in_any_class_and_in_errors() {
    for (version, kind, value) in [
        ("v1", "Secret", "canary"),
        ("v2", "Secret", "canary"),
        ("v1", "secrets", "canary"),
        ("v1", "Secret", "[canary]"),
    ] {
        let text = format!(
            "apiVersion: {version}\nkind: {kind}\nstringData: {{key: {value}}}\nmetadata:\n  name: s\n  \
             annotations: {{kubectl.kubernetes.io/last-applied-configuration: canary}}\n"
        );
        let rule = json!({ "merge": { "data": { "added": "canary" } } });
        let shown = format!("{:?}", expanded(&[("s.yaml", &text)], json!({ "rules": [rule] })));
        assert!(shown.contains("key") && !shown.contains("canary"), "{shown}");
    }
}

#[test]
fn a_kind_that_only_looks_built_in_is_no_custom_resource() {
    for (from, to, expected) in [
        ("Deployment", "\u{ff24}eployment", "`kind` has the character U+FF24"),
        ("apps/v1", "\u{430}pps/v1", "`apiVersion` has the character U+0430"),
    ] {
        let errors = expanded(&[("a.yaml", &WEB.replace(from, to))], json!({})).expect_err("refused");
        assert!(errors[0].contains(expected), "{errors:?}");
    }
}

#[test]
fn a_secret_in_a_patch_stays_one() {
    let mut settings =
        Expr::Plain(json!({ "path": "in", "rules": [{ "merge": { "spec": { "token": "t" } } }] }));
    let within = Path::of(["spec", "token"]);
    let path = Path::of(["rules"]).index(0).key("merge").join(&within);
    settings.replace_plain(&path, |value| ExprLeaf::Secret(Secret::new(value)));
    let resources = expanded_with(&[("w.yaml", WIDGET)], &settings, "v1.34").expect("valid");
    let found = resources[0].properties.at(&within);
    assert!(matches!(found, Some(Expr::Leaf(ExprLeaf::Secret(it))) if it.expose() == "t"));
}

#[test]
fn a_charts_output_keeps_what_helm_keeps_and_runs_no_delete_hook() {
    let annotated =
        |annotation: &str| WIDGET.replace("name: w", &format!("name: w, annotations: {{{annotation}}}"));
    let kept = expanded(&[("a.yaml", &annotated("helm.sh/resource-policy: keep"))], json!({}));
    assert_eq!(kept.expect("valid")[0].safeguards.policy(), DeletionPolicy::Retain);
    let hook = expanded(&[("a.yaml", &annotated("helm.sh/hook: pre-delete"))], json!({}));
    assert_eq!(
        hook.expect_err("a hook"),
        ["in/a.yaml:1: `w` is a Helm hook (pre-delete), and would run at once"]
    );
}

fn marked(kind: &str, name: &str, metadata: &str) -> String {
    format!("---\n{{apiVersion: v1, kind: {kind}, metadata: {{name: {name}, {metadata}}}}}\n")
}

#[test]
fn marks_against_pruning_guard_their_objects_unless_a_rule_overrides_them() {
    let text = [
        marked(
            "ConfigMap",
            "a",
            "annotations: {argocd.argoproj.io/sync-options: 'Prune=false,Delete=false'}",
        ),
        marked("ConfigMap", "b", "labels: {kustomize.toolkit.fluxcd.io/prune: disabled}"),
        marked("ConfigMap", "c", "annotations: {argocd.argoproj.io/sync-options: Delete=confirm}"),
    ]
    .concat();
    let treated = |rules: Json| -> Vec<(DeletionPolicy, bool)> {
        let resources = expanded(&[("a.yaml", &text)], json!({ "rules": rules })).expect("valid");
        let may_go =
            |resource: &Expanded| plain(resource)["metadata"]["annotations"]["formwork/may-delete"] == "true";
        resources.iter().map(|resource| (resource.safeguards.policy(), may_go(resource))).collect()
    };
    let retained = (DeletionPolicy::Retain, false);
    let overridden = (DeletionPolicy::Delete, true);
    assert_eq!(treated(json!([])), [retained, retained, (DeletionPolicy::Protect, false)]);
    assert_eq!(treated(json!([{ "protect": false }])), [retained, retained, overridden]);
    assert_eq!(treated(json!([{ "retain": false }])), [overridden; 3]);
    assert_eq!(treated(json!([{ "retain": true }])), [retained; 3]);
}

#[test]
fn a_delete_hook_of_argo_cd_is_left_out_unless_a_rule_removes_its_mark() {
    let hook = |name: &str, event: &str| {
        marked("Pod", name, &format!("annotations: {{argocd.argoproj.io/hook: {event}}}"))
    };
    let wipe = hook("wipe", "PostDelete");
    let both = hook("migrate", "PreSync") + &wipe;
    assert_eq!(labels(&expanded(&[("a.yaml", &both)], json!({})).expect("valid")), ["default/migrate"]);
    let errors = expanded(&[("a.yaml", &wipe)], json!({})).expect_err("nothing is left");
    assert!(errors[0].contains("`argocd.argoproj.io/hook` keeps out"), "{errors:?}");
    let rules = json!({ "rules": [{ "remove": ["metadata.annotations[\"argocd.argoproj.io/hook\"]"] }] });
    assert_eq!(labels(&expanded(&[("a.yaml", &wipe)], rules).expect("valid")), ["default/wipe"]);
}

#[test]
fn the_namespace_of_a_source_is_shared_and_never_adopted() {
    let settings = json!({ "namespace": "shop", "createNamespace": true, "rules": [{ "adopt": true }] });
    let own = marked("Namespace", "shop", "labels: {team: a}");
    for (text, sharing) in [("", Sharing::Bare), (own.as_str(), Sharing::Described)] {
        let resources = expanded(&[("a.yaml", &format!("{WEB}{text}"))], settings.clone()).expect("valid");
        assert_eq!(labels(&resources), ["shop/web", "shop"]);
        assert_eq!((resources[0].sharing, resources[0].import_id.is_some()), (Sharing::None, true));
        assert_eq!((resources[1].sharing, resources[1].import_id.is_some()), (sharing, false));
    }
}
