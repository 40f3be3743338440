//! Partly known, long and secret values in plans, drift reports and errors.

use crate::common::{Home, Ran};
use crate::golden;
use serde_json::json;
use std::fs;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

/// A project whose forma declares files in the directory `out`.
fn project(members: &str, resources: &str) -> (Home, String) {
    let home = Home::new();
    run(&home, "init . --include local").ok();
    let root = home.path().join("out");
    fs::create_dir(&root).expect("it can be created");
    let forma = format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
{members}
forma {{
  new formae.Stack {{ label = "s" }}
  new formae.Target {{ label = "t"; config = new target.Config {{ root = "{}" }} }}
{resources}
}}
"#,
        root.display()
    );
    home.write("main.pkl", &forma);
    (home, forma)
}

const A: &str = r#"local a = new fs.File { label = "a"; path = "a.txt"; content = "text" }"#;

#[test]
fn every_apply_ends_with_the_outputs_and_shows_no_secret() {
    let outputs = r#"outputs { path = a.res.path; token = formae.value("canary").opaque }"#;
    let (home, _) = project(&format!("{A}\n{outputs}"), "a");
    let first = run(&home, "plan --out the.plan").ok().stdout;
    assert!(!first.contains("that owns"), "{first}");
    for command in ["apply --plan the.plan --yes", "apply --yes"] {
        let shown = run(&home, command).ok().shown();
        let is_last = shown.ends_with("\nOutputs of stack s\n  path   \"a.txt\"\n  token  (secret)\n");
        assert!(is_last && !shown.contains("canary"), "{shown}");
    }
    let for_machine = run(&home, "apply --yes --json").ok();
    assert!(!for_machine.stderr.contains("Outputs"), "{}", for_machine.stderr);
    let destroyed = run(&home, "destroy --yes").ok().shown();
    assert!(destroyed.contains("\n  delete  LOCAL::FS::File  a\n"), "{destroyed}");
    assert!(!destroyed.contains("is destroyed") && !destroyed.contains("Outputs"), "{destroyed}");
}
const B: &str =
    r#"new fs.File { label = "b"; path = "b.txt"; content = formae.embed("file = \(a.res.path);") }"#;

#[test]
fn a_plan_shows_the_known_text_around_references_and_none_around_secrets() {
    let resources = format!(
        r#"a
{B}
new fs.File {{ label = "sum"; path = "sum"; content = formae.embed("sum = \(a.res.sha256);") }}
new fs.File {{ label = "name"; path = "name"; content = a.res.path }}
new fs.File {{ label = "policy"; path = "p.json"; content = formae.json(new Dynamic {{
  Version = "2012-10-17"
  Statement {{ new {{ Effect = "Allow"; Action = "s3:GetObject"; Resource = "\(a.res.sha256)/*" }} }}
}}) }}
new fs.File {{ label = "script"; path = "s"; content = formae.base64("cat \(a.res.path.split(".").at(0))") }}
new fs.File {{ label = "hidden"; path = "h"; secretContent = formae.value(formae.embed("canary \(a.res.path)")) }}"#
    );
    let (home, _) = project(A, &resources);
    let planned = run(&home, "plan --out the.plan").ok().stdout;
    let files = planned.split("\n\n").filter(|change| change.contains("LOCAL::FS::File"));
    let declared = files.flat_map(str::lines).filter(|line| !line.ends_with("(known after apply)"));
    golden!("plan with partly known text", declared.collect::<Vec<_>>().join("\n"));

    let lines = [r#""file = a.txt;""#, r#""sum = (known after apply: s/a.sha256);""#, r#"content  "a.txt""#];
    for command in ["plan --format markdown", "apply --plan the.plan --simulate"] {
        let shown = run(&home, command).ok().shown();
        assert!(lines.iter().all(|line| shown.contains(line)) && !shown.contains("canary"), "{shown}");
    }
    let machine = run(&home, "plan --output-consumer machine").ok();
    assert!(!machine.stdout.contains("canary"), "{}", machine.stdout);
    let machine = machine.json();
    let changes = machine["plan"]["changes"].as_array().expect("changes");
    let properties =
        &changes.iter().find(|change| change["logical_id"] == "b").expect("it is planned")["properties"];
    let content = properties
        .as_array()
        .expect("a list")
        .iter()
        .find(|property| property["name"] == "content")
        .expect("it is set");
    assert_eq!(content["after"], json!({ "$unknown": ["s/a.path"] }));
    assert_eq!(
        content["partial_texts"],
        json!({ "": [{ "text": "file = " }, { "unknown": "s/a.path" }, { "text": ";" }] })
    );
}

#[test]
fn a_rename_shows_nothing_for_the_resources_that_refer_to_it() {
    let document = r#"new fs.File { label = "c"; path = "c.json"; content = formae.json(List(a.res.path)) }"#;
    let (home, mut forma) = project(A, &format!("a\n{B}\n{document}"));
    run(&home, "apply --yes").ok();
    let mut shown = String::new();
    for (old, new) in [
        (r#"label = "a""#, r#"label = "renamed""#),
        (r#"label = "s""#, r#"label = "other"; alias = "s""#),
        (r#"label = "t""#, r#"label = "disk""#),
        (r#"formae.embed("file = \(a.res.path);")"#, r#""file = a.txt;""#),
    ] {
        forma = forma.replace(old, new);
        home.write("main.pkl", &forma);
        shown += &run(&home, "plan").ok().stdout;
        let machine = run(&home, "apply --yes --output-consumer machine").ok().stdout;
        assert!(!machine.contains("eyIk") && !machine.contains("Embed"), "{machine}");
        run(&home, "plan --detailed-exitcode").ok();
    }
    golden!("plans of renames", shown);
}

#[test]
fn plans_and_drift_reports_show_the_part_of_a_long_value_that_differs() {
    let (home, forma) =
        project("", r#"new fs.File { label = "a"; path = "a.txt"; content = "x".repeat(50000) + "1" }"#);
    assert!(run(&home, "plan").ok().stdout.contains("`--all-properties` shows them"));
    run(&home, "apply --yes").ok();
    home.write("main.pkl", forma.replace(r#"+ "1""#, r#"+ "2""#));
    let planned = run(&home, "plan").ok().stdout;
    assert!(
        planned.len() < 1000 && planned.contains("xx2\"") && planned.contains("49970 unchanged"),
        "{planned}"
    );
    assert!(run(&home, "plan --all-properties").ok().stdout.len() > 100_000);

    home.write("out/a.txt", "x".repeat(50_000) + "1END");
    let drift = run(&home, "drift").ok().stderr;
    assert!(drift.len() < 1000 && drift.contains("xx1END\""), "{drift}");
    assert!(run(&home, "drift --diff").ok().stderr.len() > 100_000);
}

const TEMPLATE: &str = r#"parameters:
  Password: { no_echo: true, default: canary }
resources:
  Here: { type: target, properties: { namespace: LOCAL, config: { Root: ROOT } } }
  A: { type: LOCAL::FS::File, target: Here, properties: { path: a, content: Hello } }
  B: { type: LOCAL::FS::File, target: Here, properties: { path: b, content: { sub: "app:${Password}@${A}" } } }
  C: { type: LOCAL::FS::File, target: Here, properties: { path: c, secretContent: { sub: "canary ${A}" } } }
"#;

#[test]
fn a_template_shows_the_text_of_a_sub_unless_its_property_is_secret() {
    let home = Home::new();
    home.write("site.yaml", TEMPLATE.replace("ROOT", &home.path().display().to_string()));
    let planned = run(&home, "plan site.yaml --stack s").ok().shown();
    assert!(
        planned.contains(r#""app:‹secret›@(known after apply: A)""#) && !planned.contains("canary"),
        "{planned}"
    );
}

#[test]
fn a_templates_errors_mask_only_secrets() {
    let home = Home::new();
    let wrong = TEMPLATE
        .replace("Root: ROOT", "Root: /srv, Token: canary")
        .replace("path: a,", "path: a, mdoe: 644,")
        .replace("path: c,", "path: c, secretContnt: canary,");
    home.write("site.yaml", wrong);
    let validated = run(&home, "validate site.yaml").exits(1).stderr;
    assert!(validated.contains("{ path: a, mdoe: 644, content: Hello }"), "{validated}");
    golden!("errors of a template with secrets", validated);
    for line in [
        "plan site.yaml --stack s",
        "create-formation --name s --template-file site.yaml",
        "validate-formation --template-file site.yaml",
    ] {
        let shown = run(&home, line).shown();
        assert!(shown.contains("{ path: c, secretContnt: ******,") && !shown.contains("canary"), "{shown}");
    }
}
