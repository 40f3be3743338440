//! The runs of the real `helm` that rendering a chart takes, and the fields that they find to be random.

use formwork_core_model::{Diagnostic, Expr, ExprLeaf, Json, Path};
use formwork_plugin_kubernetes::Capabilities;
use formwork_plugin_kubernetes::helm::{Charts, Helm, Pin, Pins, Remote, RenderContext, Store};
use formwork_plugin_kubernetes::sources::{Rendered, Renderer as _, Request};
use formwork_rig::{Part, close_environment, or_skip, output_of};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

struct NoPins;

impl Pins for NoPins {
    fn get(&self, _: &Remote) -> Result<Option<Pin>, String> {
        Ok(None)
    }

    fn put(&self, _: &Remote, _: &Pin) -> Result<(), String> {
        Err("a local chart is not locked".to_owned())
    }
}

/// A directory with the chart `own`, and a `helm` that notes its commands before it runs the real one.
struct Site {
    directory: tempfile::TempDir,
    helm: PathBuf,
}

impl Site {
    fn new(major: u8) -> Option<Self> {
        let real = or_skip(Part::Helm(major).locate())?.join("bin/helm");
        let directory = tempfile::tempdir().unwrap();
        let script = format!("#!/bin/sh\necho \"$1\" >> \"$0.log\"\nexec '{}' \"$@\"\n", real.display());
        let helm = directory.path().join("helm");
        // A file that this process writes can be open in another test's child, and then cannot be run.
        let write = r#"printf %s "$1" > "$0" && chmod +x "$0""#;
        output_of(Command::new("sh").args(["-c", write]).arg(&helm).arg(script)).unwrap();
        fs::create_dir_all(directory.path().join("own/templates")).unwrap();
        let site = Self { directory, helm };
        site.write("Chart.yaml", "{apiVersion: v2, name: own, version: 1.2.3}");
        Some(site)
    }

    fn write(&self, file: &str, text: &str) {
        fs::write(self.directory.path().join("own").join(file), text).unwrap();
    }

    /// Gives the chart one ConfigMap, with these lines as its data.
    fn declare(&self, data: &[&str]) {
        let head = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:";
        self.write("templates/a.yaml", &format!("{head}\n  {}\n", data.join("\n  ")));
    }

    /// The outcome, and the commands that Helm was given.
    fn render(&self, chart: &str) -> (Result<Rendered, Vec<Diagnostic>>, Vec<String>) {
        self.render_with(json!({ "chart": chart }))
    }

    fn render_with(&self, settings: Json) -> (Result<Rendered, Vec<Diagnostic>>, Vec<String>) {
        let log = self.directory.path().join("helm.log");
        fs::write(&log, "").unwrap();
        let store = Store { directory: self.directory.path().join("store"), helm: Helm(self.helm.clone()) };
        let settings = Expr::from(settings);
        let request = Request {
            label: "shop",
            stack: "s",
            settings: &settings,
            secret_settings: &[],
            namespace: None,
            minor: 34,
            directory: self.directory.path(),
            command: "apply",
            target_config: None,
        };
        let charts = Charts { store, pins: Box::new(NoPins) };
        let rendered =
            charts.render(&request, &Capabilities::assumed(request.minor), &RenderContext::default());
        (rendered, fs::read_to_string(log).unwrap().lines().map(str::to_owned).collect())
    }
}

/// The fields of the first object that refer to generated values.
fn generated(rendered: &Rendered) -> Vec<String> {
    let mut paths = Vec::new();
    rendered.documents[0].object.for_each_leaf(&mut |path, leaf| {
        if matches!(leaf, ExprLeaf::Ref(_)) {
            paths.push(path.to_string());
        }
    });
    paths
}

#[test]
fn a_chart_is_rendered_only_as_often_as_its_random_values_need() {
    let Some(site) = Site::new(3) else { return };
    let random = "a: x{{ randAlphaNum 16 }}";
    let at_install = "b: x{{ if .Release.IsInstall }}{{ randAlphaNum 16 }}{{ end }}";
    let by_mode = "c: x{{ .Release.IsUpgrade }}";
    let refusal = "d: x{{ if .Release.IsUpgrade }}{{ fail \"no\" }}{{ end }}";
    let around = "e: x{{ .Release.IsUpgrade }}@x{{ randAlphaNum 16 }}";
    let weekday = "f: {{ now | date \"Monday\" }}";
    let cases: [(&[&str], usize, &[&str]); 7] = [
        (&["a: x"], 2, &[]),
        (&[by_mode], 2, &[]),
        (&[random], 3, &["data.a"]),
        (&[at_install], 3, &["data.b"]),
        (&[random, refusal], 3, &["data.a"]),
        (&[around], 3, &["data.e"]),
        (&[weekday], 4, &["data.f"]),
    ];
    for (data, runs, expected) in cases {
        site.declare(data);
        let (rendered, commands) = site.render("./own");
        assert_eq!(generated(&rendered.unwrap()), expected, "{data:?}");
        assert_eq!(commands, vec!["template"; runs], "{data:?}");
    }
}

/// The entries of the generated values, by the last step of their paths.
fn entries(rendered: &Rendered) -> BTreeMap<String, Json> {
    let index = rendered.documents.last().unwrap().object.at(&Path::of(["stringData", "index"]));
    let Some(Expr::Leaf(ExprLeaf::Secret(index))) = index else { panic!("there is no index") };
    let entries: Vec<Json> = serde_json::from_str(index.expose().as_str().unwrap()).unwrap();
    entries.into_iter().map(|entry| (entry["path"][1].as_str().unwrap().to_owned(), entry)).collect()
}

#[test]
fn an_entry_changes_with_exactly_the_values_that_its_field_depends_on() {
    let Some(site) = Site::new(4) else { return };
    site.declare(&[
        "between: {{ randAlpha 8 }}{{ .Values.text }}{{ randAlpha 8 }}",
        "checksum: x{{ print .Values.text (randAlpha 8) | sha256sum }}",
        "case: {{ if eq .Values.text `testing` }}{{ randAlpha 8 | lower }}{{ else }}{{ randAlpha 8 }}{{ end }}",
        "length: {{ randAlpha (int .Values.number) }}",
        "number: {{ randInt 0 (int .Values.number) }}",
        "hosts: {{ (genSelfSignedCertWithKey `a` nil (list .Values.text) 1 (genPrivateKey `ecdsa`)).Cert | b64enc }}",
        "days: {{ (genCAWithKey `a` (int .Values.number) (genPrivateKey `ecdsa`)).Cert | quote }}",
        "hash: {{ htpasswd `a` .Values.text }}",
        "shuffled: {{ shuffle .Values.text }}",
        "time: {{ .Values.text }} {{ date `Jan 2006` .Release.Time }}",
        "hidden: {{ tpl .Values.template . }}",
        "packed: {{ include `packed` .Values.text }}",
        "fixed: {{ uuidv4 }} {{ now.Unix }}",
        "sorted: {{ keys .Values.map | join `,` }} {{ tpl `{{ values .Values.map }}` . }} {{ dict `a` 1000000 | values }}",
    ]);
    let subchart = site.directory.path().join("library");
    fs::create_dir_all(subchart.join("templates")).unwrap();
    fs::write(subchart.join("Chart.yaml"), "{apiVersion: v2, name: library, version: 1.0.0}").unwrap();
    let helper = "{{ define `packed` }}{{ . }}{{ 8 | randAlpha }}{{ end }}";
    fs::write(subchart.join("templates/_helpers.tpl"), helper).unwrap();
    let mut package = Command::new(&site.helm);
    close_environment(&mut package, site.directory.path()).current_dir(site.directory.path());
    output_of(package.args(["package", "library", "--destination", "own/charts"])).unwrap();
    let render = |text: &str, number: u32| {
        let map: BTreeMap<char, u32> = ('a'..='l').zip(0..).collect();
        let template = "{{ .Values.text }}{{ randAlpha 8 }} {{ `{{ now }}` }}";
        let values = json!({"text": text, "number": number, "map": map, "template": template});
        site.render_with(json!({"chart": "./own", "values": values})).0.unwrap()
    };
    let first = render("staging", 12);
    let sorted = first.documents[0].object.at(&Path::of(["data", "sorted"])).unwrap().into_plain().unwrap();
    assert_eq!(sorted, "a,b,c,d,e,f,g,h,i,j,k,l [0 1 2 3 4 5 6 7 8 9 10 11] [1000000]");
    assert!(first.warnings.is_empty(), "{:?}", first.warnings);
    let before = entries(&first);
    let changed = |rendered: Rendered| -> Vec<String> {
        entries(&rendered)
            .into_iter()
            .filter(|(name, entry)| before[name] != *entry)
            .map(|(name, _)| name)
            .collect()
    };
    assert!(before.contains_key("fixed") && before.values().all(|entry| entry["isIrregular"].is_null()));
    assert_eq!(changed(render("staging", 13)), ["days", "length", "number"]);
    assert_eq!(
        changed(render("testing", 12)),
        ["between", "case", "checksum", "hash", "hidden", "hosts", "packed", "shuffled", "time"]
    );
}

#[test]
fn values_are_grouped_by_what_they_share() {
    let Some(site) = Site::new(3) else { return };
    site.declare(&[
        "{{ $password := randAlpha 12 }}{{ $ca := genCAWithKey `ca` 1 (genPrivateKey `ecdsa`) }}",
        "{{ $signed := genSignedCertWithKey `a` nil nil 1 $ca (genPrivateKey `ecdsa`) }}",
        "a: {{ $password }}",
        "b: Basic {{ print `user:` $password | b64enc }}",
        "c: {{ bcrypt $password }}",
        "d: x {{ sha256sum $password }}",
        "e: {{ randAlpha 12 }}",
        "f: {{ $ca.Cert | b64enc }}",
        "g: {{ $signed.Cert | quote }}",
        "h: {{ $signed.Key | b64enc }}",
        "i: {{ (genCAWithKey `ca` 1 (genPrivateKey `ecdsa`)).Cert | b64enc }}",
    ]);
    let entries = entries(&site.render("./own").0.unwrap());
    let groups: Vec<&Json> = entries.values().map(|entry| &entry["group"]).collect();
    assert_eq!(json!(groups), json!([0, 0, 0, 0, 4, 5, 5, 5, 8]));
}

#[test]
fn a_field_that_no_placeholder_explains_depends_on_every_value() {
    let Some(site) = Site::new(3) else { return };
    // The placeholder of a key is not PEM.
    site.declare(&[
        "a: {{ randAlpha 16 }}{{ if not (hasPrefix `---` (genPrivateKey `ecdsa`)) }}{{ fail `no` }}{{ end }}",
        "b: x{{ .Values.b }}",
    ]);
    let render = |value: u8| site.render_with(json!({"chart": "./own", "values": {"b": value}})).0.unwrap();
    let first = render(1);
    assert!(first.warnings[0].message.contains("`data.a` of ConfigMap `a` is different at each rendering"));
    assert_eq!(entries(&first), entries(&render(1)));
    assert_ne!(entries(&first)["a"]["pattern"], entries(&render(2))["a"]["pattern"]);
}

#[test]
fn a_large_integer_stays_one_unless_the_chart_needs_a_float() {
    for major in [3, 4] {
        let Some(site) = Site::new(major) else { return };
        for (template, number) in [
            ("{{ index .Values.ids 0 }}", 9_007_199_254_740_993_u64),
            (r#"{{ index .Values.ids 0 | printf "%.0f" }}"#, 123_456_789_012),
        ] {
            site.declare(&[&format!("a: '{template}'")]);
            let rendered =
                site.render_with(json!({"chart": "./own", "values": {"ids": [number]}})).0.unwrap();
            assert_eq!(rendered.documents[0].object.as_plain().unwrap()["data"]["a"], number.to_string());
        }
    }
}

#[test]
fn helm_is_asked_for_the_name_and_the_version_only_if_they_are_not_plain() {
    let Some(site) = Site::new(4) else { return };
    site.declare(&["a: x"]);
    let mut package = Command::new(&site.helm);
    close_environment(&mut package, site.directory.path()).current_dir(site.directory.path());
    output_of(package.args(["package", "own"])).unwrap();
    let (rendered, commands) = site.render("./own-1.2.3.tgz");
    assert!(format!("{:?}", rendered.unwrap().documents[1].object).contains("own 1.2.3"));
    assert_eq!(commands, ["template", "template"]);

    site.write("Chart.yaml", "{apiVersion: v2, name: own, version: 1.10}");
    assert_eq!(site.render("./own").1[0], "show");

    site.write("Chart.yaml", "{apiVersion: v2, name: own, version: 1.2.3, type: other}");
    let Err(errors) = site.render("./own").0 else { panic!("an invalid chart was rendered") };
    assert!(errors[0].message.contains("`helm show` failed"), "{errors:?}");
    assert_eq!(errors[0].path.to_string(), "chart");
}
