//! Command lines of scripts that were written for formae, through the binary.

use crate::common::{Home, Ran};
use crate::formae::{apply, bucket, forma, names, project};
use crate::plugins::deployed::effects;
use crate::plugins::real;
use serde_json::json;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

#[test]
fn a_script_applies_watches_and_inspects() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&(bucket("one", "") + &bucket("two", ""))));
    let applied =
        run(&home, "apply --mode reconcile --watch --yes --status-output-layout detailed main.pkl").ok();
    assert!(applied.stdout.contains("Success") && applied.stdout.contains("two"), "{}", applied.stdout);

    let recent = run(&home, "status command --query=client:me --watch --output-consumer machine").ok().json();
    let command = &recent["Commands"][0];
    assert_eq!(command["State"], "Success");
    assert!(command["ResourceUpdates"].to_string().contains("\"two\""), "{command}");
    for (line, is_detailed) in [
        ("command status", true),
        ("command status --output-layout summary", false),
        ("command list", false),
        ("command list --output-layout detailed", true),
        ("status command", false),
    ] {
        let shown = run(&home, line).ok().stdout;
        assert!(shown.contains("Success"), "{line}: {shown}");
        assert_eq!(shown.contains("OPERATION  TYPE"), is_detailed, "{line}: {shown}");
    }
    for (most, count) in [(0, 2), (1, 1), (2, 2)] {
        let listed =
            run(&home, &format!("inventory resources --max-results {most} --output-consumer machine")).ok();
        assert_eq!(listed.json().as_array().map(Vec::len), Some(count));
        assert_eq!(listed.stderr.contains("showing 1 of 2"), count == 1, "{}", listed.stderr);
    }
    assert_eq!(run(&home, "status agent").exits(1).json(), json!({ "running": false }));
    let status = run(&home, "agent status --output-consumer machine --output-schema yaml").exits(1);
    assert_eq!(status.stdout, "running: false\n");

    let destroyed = run(&home, "destroy --yes --watch main.pkl").ok();
    assert_eq!(destroyed.stdout, "");
    assert!(names(&cloud).is_empty());
}

#[test]
fn a_forma_keeps_the_flags_of_its_properties() {
    let (home, cloud) = project();
    let properties = "watch: String = \"no\"\n  mode: String = \"slow\"\n  demo: Boolean = false";
    let named = bucket("one", "")
        .replace("name = \"one\"", r#"name = "\(properties.watch)-\(properties.mode)-\(properties.demo)""#);
    home.write("main.pkl", forma(&named).replace("size: Int = 1", properties));
    let evaluated = run(&home, "eval -p mode=fast --demo main.pkl --output-consumer machine").ok().json();
    assert_eq!(evaluated["Resources"][0]["Properties"]["name"], "no-fast-true");
    apply(&home, &["-p", "watch=dog", "--formwork-watch"]).ok();
    assert_eq!(names(&cloud), ["dog-slow-false"]);
    let help = run(&home, "apply main.pkl --help").ok().stdout;
    assert!(help.contains("--demo <BOOLEAN>") && !help.contains("--watch"), "{help}");
}

#[test]
fn eval_tells_the_forma_its_mode() {
    let (home, _cloud) = project();
    home.write(
        "main.pkl",
        forma(&bucket("one", "").replace("name = \"one\"", "name = read(\"prop:$mode\")")),
    );
    for (flag, mode) in [("", "none"), (" --mode patch", "patch"), (" --mode reconcile", "reconcile")] {
        let evaluated = run(&home, &format!("eval main.pkl --output-consumer machine{flag}")).ok().json();
        assert_eq!(evaluated["Resources"][0]["Properties"]["name"], mode);
    }
}

#[test]
fn an_evaluated_forma_is_applied_and_destroyed_from_json() {
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    let evaluated = run(&home, "eval main.pkl --output-consumer machine").ok().stdout;
    home.write("forma.json", &evaluated);
    assert_eq!(run(&home, "eval forma.json --output-consumer machine").ok().stdout, evaluated);
    let applied = run(&home, "apply --mode reconcile --yes forma.json").ok();
    assert!(applied.stderr.contains("forma.json:"), "the plan has line numbers: {}", applied.stderr);
    apply(&home, &[]).ok();
    assert_eq!((names(&cloud), effects(&cloud)), (vec!["one".to_owned()], 1), "both say the same");

    let mut twice: serde_json::Value = serde_json::from_str(&evaluated).expect("JSON");
    twice["Resources"] = json!([twice["Resources"][0], twice["Resources"][0]]);
    for (text, expected) in [
        (twice.to_string().as_str(), "`one` twice"),
        ("{\n\"Stacks\": [canary", "syntax error at line 2"),
        ("{\"name\": \"a package\"}", "it has none of `Stacks`"),
        ("{\"Resources\": [{\"Label\": \"a\"}]}", "missing field `Type`"),
    ] {
        home.write("bad.json", text);
        let refused = run(&home, "apply --mode reconcile --yes bad.json").exits(1).stderr;
        assert!(refused.contains(expected) && !refused.contains("canary"), "{text}: {refused}");
    }
    home.write("template.json", "{\"resources\": {}}");
    assert!(run(&home, "apply --yes template.json").exits(2).stderr.contains("`--stack NAME`"));
    assert!(run(&home, "eval forma.json -p size=2").exits(2).stderr.contains("already evaluated"));
    run(&home, "destroy --yes forma.json").ok();
    assert!(names(&cloud).is_empty());
}

#[test]
fn a_project_includes_a_plugin_as_formae_names_it() {
    let (home, _root) = real::world();
    let made = run(&home, "project init site -y --include local@local --include LOCAL").ok().stdout;
    assert!(made.contains("schemas for local\n"), "{made}");
}
