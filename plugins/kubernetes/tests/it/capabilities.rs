//! The version and the APIs that the real `helm` shows a chart, for each kind of answer of its cluster.

use formwork_core_model::{ErrorCode, Expr, Json, Path, Severity};
use formwork_forma_model::expansion::{
    Expander as _, Expansion, ExpansionContext, SourceCall, StoredResource, TargetAnswer, TargetReader,
};
use formwork_plugin_kubernetes::helm::{Charts, Helm, Pin, Pins, Remote, Store};
use formwork_plugin_kubernetes::sources::Sources;
use formwork_rig::{Part, close_environment, or_skip, output_of};
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Mutex;

struct NoPins;

impl Pins for NoPins {
    fn get(&self, _: &Remote) -> Result<Option<Pin>, String> {
        Ok(None)
    }

    fn put(&self, _: &Remote, _: &Pin) -> Result<(), String> {
        Err("a local chart is not locked".to_owned())
    }
}

/// The server's side of a lookup.
#[derive(Debug)]
struct Server {
    answer: TargetAnswer,
    applied: Option<Json>,
    stored: Option<Vec<Json>>,
    /// The values that were recorded, and whether they were a guess.
    recorded: Mutex<Option<(Json, bool)>>,
    relied_on: Mutex<Vec<String>>,
}

impl Server {
    fn new(answer: TargetAnswer) -> Self {
        Self {
            answer,
            applied: None,
            stored: Some(Vec::new()),
            recorded: Mutex::default(),
            relied_on: Mutex::default(),
        }
    }

    fn serving(apis: &Json) -> Self {
        Self::new(TargetAnswer::Values(discovery(apis)))
    }

    fn has_guessed(&self) -> bool {
        self.recorded.lock().unwrap().as_ref().is_some_and(|(_, is_guess)| *is_guess)
    }
}

impl TargetReader for Server {
    fn capabilities(&self, _: &SourceCall<'_>, _: &str) -> TargetAnswer {
        self.answer.clone()
    }

    fn applied_capabilities(&self, _: &SourceCall<'_>, _: &str) -> Option<Json> {
        self.applied.clone()
    }

    fn record(&self, _: &SourceCall<'_>, _: &str, values: Json, is_guess: bool) {
        *self.recorded.lock().unwrap() = Some((values, is_guess));
    }

    fn rely_on(&self, _: &SourceCall<'_>, _: &str, native_id: &str) {
        self.relied_on.lock().unwrap().push(native_id.to_owned());
    }

    fn stored(&self, _: &SourceCall<'_>, _: &str, _: &str) -> Option<Vec<Json>> {
        self.stored.clone()
    }

    fn own_resources(&self, _: &SourceCall<'_>) -> Option<Vec<StoredResource>> {
        None
    }

    fn look_up(&self, _: &SourceCall<'_>, _: &str, _: Json) -> TargetAnswer {
        TargetAnswer::Unsupported
    }

    fn is_repeating(&self) -> bool {
        false
    }
}

fn discovery(apis: &Json) -> Json {
    json!({ "version": "v1.31.4-eks-1", "minor": "31+", "apis": apis })
}

/// A directory with the chart `own`.
struct Site {
    directory: tempfile::TempDir,
    helm: PathBuf,
}

impl Site {
    fn new(major: u8) -> Option<Self> {
        let helm = or_skip(Part::Helm(major).locate())?.join("bin/helm");
        let site = Self { directory: tempfile::tempdir().unwrap(), helm };
        site.write("Chart.yaml", "{apiVersion: v2, name: own, version: 1.0.0}");
        Some(site)
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.directory.path().join("own").join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn expand(&self, settings: Json, server: Option<&Server>, planned: &[Expr]) -> Expansion {
        let store = Store { directory: self.directory.path().join("store"), helm: Helm(self.helm.clone()) };
        let charts = Box::new(Charts { store, pins: Box::new(NoPins) });
        let reader = server.map(|server| server as &dyn TargetReader);
        Sources::new(self.directory.path(), "apply").with("helm", charts).expand(&SourceCall {
            renderer: "helm",
            label: "shop",
            stack: "s",
            settings: &settings.into(),
            target_config: Some(&json!({ "Type": "K8S", "ApiVersion": "v1.34" }).into()),
            expansion_context: ExpansionContext {
                target: "cluster",
                planned,
                reader,
                ..ExpansionContext::default()
            },
        })
    }

    fn expand_own(&self, server: &Server) -> Expansion {
        self.expand(json!({ "chart": "./own" }), Some(server), &[])
    }
}

/// A ConfigMap that shows some text.
fn showing(name: &str, text: &str) -> String {
    format!("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}}}\ndata:\n  seen: x {text}\n")
}

fn has(entry: &str) -> String {
    format!("{{{{ .Capabilities.APIVersions.Has \"{entry}\" }}}}")
}

/// The texts of the ConfigMaps.
#[track_caller]
fn seen(expansion: &Expansion) -> Vec<String> {
    assert!(expansion.found.iter().all(|found| found.severity != Severity::Error), "{:?}", expansion.found);
    let text = |properties: &Expr| {
        Some(properties.at(&Path::of(["data", "seen"]))?.as_plain()?.as_str()?.strip_prefix("x ")?.to_owned())
    };
    expansion.resources.iter().filter_map(|resource| text(&resource.properties)).collect()
}

fn codes(expansion: &Expansion) -> Vec<ErrorCode> {
    expansion.found.iter().filter_map(|found| found.precise_code).collect()
}

fn definition(group: &str) -> Json {
    let schema = json!({ "openAPIV3Schema": { "type": "object" } });
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": { "name": format!("carts.{group}") },
        "spec": {
            "group": group, "scope": "Namespaced", "names": { "kind": "Cart", "plural": "carts" },
            "versions": [{ "name": "v1", "served": true, "storage": true, "schema": schema }],
        },
    })
}

/// A CRD as a document of a template, which must not have two braces in a row.
fn document(group: &str) -> String {
    format!("\n---\n{:#}\n", definition(group))
}

#[test]
fn a_chart_and_its_subcharts_see_exactly_the_cluster() {
    for major in [3, 4] {
        let Some(site) = Site::new(major) else { return };
        let version = "{{ .Capabilities.KubeVersion }} {{ .Capabilities.KubeVersion.GitVersion }} \
                       {{ .Capabilities.KubeVersion.Minor }}";
        let text =
            format!("{version} {} {{{{ join \",\" .Capabilities.APIVersions }}}}", has("policy/v1beta1"));
        site.write("templates/a.yaml", &showing("a", &text));
        site.write("charts/sub/Chart.yaml", "{apiVersion: v2, name: sub, version: 1.0.0}");
        site.write("charts/sub/templates/b.yaml", &showing("b", &text));
        let mut package = Command::new(&site.helm);
        close_environment(&mut package, site.directory.path()).current_dir(site.directory.path());
        output_of(package.args(["package", "own"])).unwrap();
        let server = Server::serving(&json!({ "a.test/v1": ["Cart"] }));
        for chart in ["./own", "./own-1.0.0.tgz"] {
            let expansion =
                site.expand(json!({ "chart": chart, "apiVersions": ["b.test/v1"] }), Some(&server), &[]);
            let expected = "v1.31.4-eks-1 v1.31.4-eks-1 31+ false a.test/v1,a.test/v1/Cart,b.test/v1";
            assert_eq!(seen(&expansion), [expected; 2], "{chart} with Helm {major}");
            assert!(expansion.found.is_empty() && !server.has_guessed());
        }
    }
}

#[test]
fn a_template_that_prints_the_version_whole_gets_its_text() {
    let template = [
        r#"{{ define "v" }}{{ .Capabilities.KubeVersion }}{{ end }}"#,
        r#"{{ define "w" }}{{ $v := $.Capabilities.KubeVersion }} {{- $v -}} {{ end }}"#,
        "\n",
        &showing(
            "a",
            r#"{{ semverCompare ">=1.20-0" (include "v" .) }} {{ include "w" . | b64enc | b64dec | len }}"#,
        ),
        &showing("b", &format!("{{{{ kindOf .Capabilities.KubeVersion }}}} {}", has("policy/v1beta1"))),
    ];
    for major in [3, 4] {
        let Some(site) = Site::new(major) else { return };
        site.write("charts/sub/Chart.yaml", "{apiVersion: v2, name: sub, version: 1.0.0}");
        site.write("charts/sub/templates/a.yaml", &template.concat());
        let mut package = Command::new(&site.helm);
        close_environment(&mut package, site.directory.path()).current_dir(site.directory.path());
        output_of(package.args(["package", "own"])).unwrap();
        let server = Server::serving(&json!({}));
        let hosted = site.expand(json!({ "chart": "./own-1.0.0.tgz" }), Some(&server), &[]);
        assert_eq!(seen(&hosted), ["true 13", "map false"]);
        let plain = site.expand(json!({ "chart": "./own", "kubeVersion": "1.34.2" }), Some(&server), &[]);
        assert_eq!(seen(&plain), ["true 7", "struct false"]);
    }
}

#[test]
fn without_an_answer_a_chart_sees_the_last_one_or_a_new_cluster() {
    let Some(site) = Site::new(3) else { return };
    let tests = ["a.test/v1/Cart", "policy/v1", "policy/v1beta1"].map(has).join(" ");
    site.write(
        "templates/a.yaml",
        &showing("a", &format!("{{{{ .Capabilities.KubeVersion.Version }}}} {tests}")),
    );
    let offline = site.expand(json!({ "chart": "./own", "kubeVersion": "1.34.2" }), None, &[]);
    assert_eq!(seen(&offline), ["v1.34.2 false true false"]);
    assert!(offline.found.is_empty());

    let applied = discovery(&json!({ "a.test/v1": ["Cart"] }));
    let mut partial = discovery(&json!({ "a.test/v1": [] }));
    partial["unavailable"] = json!(["a.test/v1"]);
    let mut borrowed = applied.clone();
    borrowed["guessingSources"] = json!(["shop"]);
    let failed = TargetAnswer::Failed("it is down".to_owned());
    let partial = TargetAnswer::Values(partial);
    for (answer, applied, expected, is_guess, warns) in [
        (TargetAnswer::Unsupported, None, "v1.34.0 false true false", false, true),
        (failed.clone(), None, "v1.34.0 false true false", true, true),
        (failed.clone(), Some(borrowed), "v1.31.4-eks-1 true false false", true, true),
        (failed, Some(applied.clone()), "v1.31.4-eks-1 true false false", false, true),
        (partial.clone(), None, "v1.31.4-eks-1 false false false", true, true),
        (partial, Some(applied), "v1.31.4-eks-1 true false false", false, false),
    ] {
        let server = Server { applied, ..Server::new(answer) };
        let expansion = site.expand_own(&server);
        assert_eq!(seen(&expansion), [expected], "{server:?}");
        assert_eq!(server.has_guessed(), is_guess, "{server:?}");
        assert_eq!(codes(&expansion) == [ErrorCode::CapabilitiesAssumed], warns, "{server:?}");
    }
}

#[test]
fn the_second_plan_of_a_chart_that_tests_for_its_own_crds_is_like_the_first() {
    let Some(site) = Site::new(4) else { return };
    let unless = |entry: &str| format!("{{{{ if not (.Capabilities.APIVersions.Has \"{entry}\") }}}}");
    let template = [
        format!("{}{{{{ fail \"no CRD\" }}}}{{{{ end }}}}", unless("packaged.test/v1")),
        document("always.test"),
        format!("{}{}{{{{ end }}}}\n", unless("missing.test/v1"), document("missing.test")),
        showing("a", &["always.test/v1/Cart", "missing.test/v1"].map(has).join(" ")),
    ];
    site.write("templates/a.yaml", &template.concat());
    site.write("crds/a.yaml", &document("packaged.test"));
    let labels = |expansion: &Expansion| -> Vec<String> {
        expansion.resources.iter().map(|resource| resource.label.to_string()).collect()
    };
    let first = site.expand_own(&Server::serving(&json!({})));
    assert_eq!(seen(&first), ["true false"]);
    assert!(labels(&first).contains(&"carts.missing.test".to_owned()), "{:?}", labels(&first));

    let all =
        json!({ "packaged.test/v1": ["Cart"], "always.test/v1": ["Cart"], "missing.test/v1": ["Cart"] });
    let stored = Some(["packaged.test", "always.test", "missing.test"].map(definition).into());
    let second = site.expand_own(&Server { stored, ..Server::serving(&all) });
    assert_eq!(seen(&second), seen(&first));
    assert_eq!(labels(&second), labels(&first));

    // Somebody else has installed it.
    let server = Server::serving(&all);
    let foreign = site.expand_own(&server);
    assert_eq!(*server.relied_on.lock().unwrap(), ["carts.missing.test"]);
    assert_eq!(seen(&foreign), ["true true"]);
    assert_eq!(labels(&foreign).len() + 1, labels(&first).len());

    let unlisted = Server { stored: None, ..Server::serving(&all) };
    assert_eq!(codes(&site.expand_own(&unlisted)), [ErrorCode::CapabilitiesAssumed]);
    assert!(unlisted.has_guessed());
}

#[test]
fn only_a_chart_that_reads_its_capabilities_asks_for_them() {
    let Some(site) = Site::new(3) else { return };
    site.write("templates/a.yaml", &showing("a", "{{ tpl .Values.text . }}"));
    let server = Server::serving(&json!({}));
    let plain = site.expand(json!({ "chart": "./own", "values": { "text": "y" } }), Some(&server), &[]);
    assert_eq!(seen(&plain), ["y"]);
    assert!(plain.interest.is_none() && server.recorded.lock().unwrap().is_none());

    let settings = json!({ "chart": "./own", "values": { "text": has("a.test/v1/Cart") } });
    let planned = [Expr::from(definition("a.test"))];
    let before = site.expand(settings.clone(), Some(&server), &[]);
    assert_eq!(seen(&before), ["false"]);
    assert!(before.interest.unwrap().is_outdated_by(&planned));
    let after = site.expand(settings, Some(&server), &planned);
    assert_eq!(seen(&after), ["true"]);
    assert!(!after.interest.unwrap().is_outdated_by(&planned));
}

#[test]
fn a_lookup_that_the_server_cannot_answer_finds_nothing_with_a_warning() {
    let Some(site) = Site::new(3) else { return };
    site.write("templates/a.yaml", &showing("a", r#"{{ len (lookup "v1" "Secret" "a" "b") }}"#));
    let expansion = site.expand_own(&Server::serving(&json!({})));
    assert_eq!(seen(&expansion), ["0"]);
    assert_eq!(codes(&expansion), [ErrorCode::EmptyChartLookup]);
}
