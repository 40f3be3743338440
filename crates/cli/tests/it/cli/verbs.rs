//! The everyday commands on templates, through the binary.

use crate::common::{Home, Ran, finish, text};
use crate::golden;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use serde_json::json;
use std::fs::{self, File, OpenOptions};
use std::io::{Read as _, Write as _};

const SITE: &str = "\
parameters:
  Title: { type: string }
resources:
  Notes:
    type: memory
    properties:
      name: { param: Title }
outputs:
  notes: { ref: Notes }
";

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn site() -> Home {
    let home = Home::new();
    home.write("site.yaml", SITE);
    home
}

fn deployed() -> Home {
    let home = site();
    run(&home, "apply site.yaml --stack site -p Title=one --yes").ok();
    home
}

fn memories(home: &Home) -> Vec<String> {
    home.all(&["list-memories"]).iter().map(|memory| text(memory, "name").to_owned()).collect()
}

/// Runs a command on a terminal. When it asks, calls `meanwhile` and types the answer. Returns the exit code.
fn answering(home: &Home, line: &str, answer: &str, meanwhile: impl FnOnce()) -> Option<i32> {
    answering_to(home, line, answer, |_| meanwhile())
}

/// Starts a command on a terminal, and returns it with the terminal's other end.
fn on_terminal(home: &Home, line: &str) -> (std::process::Child, File) {
    let master = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).expect("a terminal");
    grantpt(&master).expect("granted");
    unlockpt(&master).expect("unlocked");
    let name = ptsname(&master, Vec::new()).expect("it has a name").into_string().expect("text");
    let slave = || OpenOptions::new().read(true).write(true).open(&name).expect("it opens");
    let words: Vec<_> = line.split(' ').collect();
    let child = home.command(&words).stdin(slave()).stderr(slave()).spawn().expect("it starts");
    (child, File::from(master))
}

/// Like [`answering`], but `meanwhile` gets the text up to the question.
fn answering_to(home: &Home, line: &str, answer: &str, meanwhile: impl FnOnce(&str)) -> Option<i32> {
    let (child, mut terminal) = on_terminal(home, line);
    let mut seen = Vec::new();
    while !seen.ends_with(b"[y/N] ") {
        let mut byte = [0];
        let read = terminal.read_exact(&mut byte);
        assert!(read.is_ok(), "it did not ask: {}", String::from_utf8_lossy(&seen));
        seen.extend(byte);
    }
    meanwhile(&String::from_utf8_lossy(&seen));
    writeln!(terminal, "{answer}").expect("typed");
    // Reading ends with an error when the command has left the terminal.
    std::thread::spawn(move || terminal.read_to_end(&mut seen));
    finish(child).code
}

#[test]
fn a_template_is_planned_created_updated_and_destroyed_by_name() {
    let home = site();
    let planned = run(&home, "plan site.yaml --stack site -p Title=one --detailed-exitcode").exits(10);
    golden!("plan of a new template", planned.shown());
    assert!(!home.data().exists(), "planning stores nothing");
    let unasked = run(&home, "apply site.yaml --stack site -p Title=one").exits(2);
    let (plan, summary) = planned.stdout.split_once("\nSummary").expect("a plan ends with its summary");
    assert!(unasked.stderr.starts_with(plan), "the same plan: {}", unasked.stderr);
    assert!(unasked.stderr.contains(summary), "the same summary: {}", unasked.stderr);
    assert!(unasked.stderr.contains("--yes") && memories(&home).is_empty());

    run(&home, "apply site.yaml --stack site -p Title=one --yes").ok();
    run(&home, "plan site.yaml --stack site -p Title=one --detailed-exitcode").ok();
    golden!("plan of a changed template", run(&home, "plan site.yaml --stack site -p Title=two").shown());
    let applied = run(&home, "apply site.yaml --stack site -p Title=two --yes --output-consumer machine");
    assert_eq!(applied.ok().json()["status"], "succeeded");
    assert_eq!(memories(&home), ["two"]);

    let state = run(&home, "state show Notes --stack site --output-consumer machine").ok().json();
    assert_eq!(state["properties"]["name"], "two");
    assert!(run(&home, "state list --stack site").ok().stdout.contains(text(&state, "id")));
    assert_eq!(run(&home, "output notes --stack site").ok().stdout.trim(), text(&state, "id"));
    let history = |name: &str| run(&home, &format!("history {name} --output-consumer machine")).ok().json();
    assert_eq!(history("site")["Commands"].as_array().map(Vec::len), Some(2));
    assert_eq!(history("other")["Commands"], json!([]));

    golden!("plan of destroying a formation", run(&home, "destroy --stack site --simulate").shown());
    run(&home, "destroy site.yaml --stack site").exits(2);
    home.write("kept.yaml", SITE.replace("type: memory", "type: memory\n    deletion_policy: protect"));
    for flag in ["--simulate", "--yes"] {
        let refused = run(&home, &format!("destroy kept.yaml --stack site {flag}")).exits(1);
        assert!(refused.stderr.contains("would delete `Notes`"), "{}", refused.stderr);
    }
    run(&home, "destroy --stack site --yes").ok();
    assert!(memories(&home).is_empty());
    run(&home, "destroy --stack site --yes").ok();
    run(&home, "apply site.yaml --stack site -p Title=again --yes").ok();
}

#[test]
fn the_question_follows_the_counts_and_the_deletes_and_an_apply_ends_with_its_outputs() {
    let home = deployed();
    home.write("other.yaml", SITE.replace("Notes", "Diary"));
    let apply = "apply other.yaml --stack site -p Title=two --color never";
    let ends_with_summary = |shown: &str| {
        let last: Vec<&str> = shown.lines().skip_while(|line| !line.starts_with("Summary")).collect();
        let counts = "Summary for stack site   1 to create · 1 to delete · 1 output to change";
        assert_eq!(last, [counts, "  delete  memory  Notes", "", "Apply this plan? [y/N] "], "{shown}");
    };
    assert_eq!(answering_to(&home, apply, "n", ends_with_summary), Some(1));

    let applied = run(&home, &format!("{apply} --yes")).ok();
    let id = run(&home, "output notes --stack site").ok().stdout;
    let outputs = format!("\nOutputs of stack site\n  notes  \"{}\"\n", id.trim());
    assert!(applied.stderr.ends_with(&outputs), "{}", applied.stderr);
    let again = run(&home, &format!("{apply} --yes")).ok().stderr;
    assert!(again.starts_with("No changes   1 unchanged\n") && again.ends_with(&outputs), "{again}");
}

#[test]
fn drift_during_the_question_stops_only_an_apply_that_would_overwrite_it() {
    let home = Home::new();
    run(&home, "init . --include local").ok();
    let declare = |text: &str| {
        let forma = format!(
            r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {{
  new formae.Stack {{ label = "s" }}
  new formae.Target {{ label = "t"; config = new target.Config {{ root = "{}" }} }}
  new fs.File {{ label = "edited"; path = "edited"; content = "{text}" }}
  new fs.File {{ label = "other"; path = "other"; content = "declared" }}
}}
"#,
            home.path().display()
        );
        home.write("main.pkl", forma);
    };
    let content = |name: &str| fs::read_to_string(home.path().join(name)).expect("it exists");
    let tamper = |name: &str, text: &str| fs::write(home.path().join(name), text).expect("it is written");
    declare("one");
    run(&home, "apply --yes").ok();
    declare("two");
    assert_eq!(answering(&home, "apply", "y", || tamper("edited", "by hand")), Some(3));
    assert_eq!(content("edited"), "by hand");

    // Drift that the plan already shows stops it without a question.
    let (child, mut terminal) = on_terminal(&home, "apply");
    writeln!(terminal, "n").expect("typed");
    let mut seen = Vec::new();
    // Reading ends with an error when the command has left the terminal.
    let _ = terminal.read_to_end(&mut seen);
    let seen = String::from_utf8_lossy(&seen);
    assert!(seen.contains("`--force=edited`") && !seen.contains("[y/N]"), "{seen}");
    assert_eq!(finish(child).code, Some(3));
    let warns =
        |shown: &str| assert!(shown.contains("the drift of 1 resource") && !shown.contains("(s)"), "{shown}");
    assert_eq!(answering_to(&home, "apply --force=edited", "n", warns), Some(1));

    tamper("edited", "one");
    assert_eq!(answering(&home, "apply", "y", || tamper("other", "by hand")), Some(0));
    assert_eq!([content("edited"), content("other")], ["two", "by hand"]);
    run(&home, "apply --yes").exits(3);
}

#[test]
fn only_the_plan_that_was_approved_is_applied() {
    let home = deployed();
    let _agent = home.agent();
    let apply = "apply site.yaml --stack site -p Title=two";
    let change =
        |title: &str| drop(run(&home, &format!("apply site.yaml --stack site -p Title={title} -y")).ok());
    assert_eq!(answering(&home, apply, "n", || ()), Some(1));
    assert_eq!(answering(&home, apply, "y", || change("three")), Some(3));
    assert_eq!(answering(&home, "destroy --stack site", "y", || change("four")), Some(3));
    assert_eq!(memories(&home), ["four"]);
    assert_eq!(answering(&home, apply, "y", || ()), Some(0));
    assert_eq!(memories(&home), ["two"]);
}

#[test]
fn a_change_of_outputs_alone_needs_approval() {
    let home = deployed();
    home.write("site.yaml", SITE.replace("  notes:", "  id:"));
    let planned = run(&home, "plan site.yaml --stack site -p Title=one --detailed-exitcode").exits(10).stdout;
    assert!(planned.contains("+ output id") && planned.contains("- output notes"), "{planned}");
    run(&home, "apply site.yaml --stack site -p Title=one").exits(2);
    run(&home, "output notes").ok();
}

#[test]
fn drift_is_overwritten_only_with_force() {
    let home = deployed();
    let id = run(&home, "output notes").ok().stdout;
    home.json(&["update-memory", id.trim(), "--name", "edited"]);
    for line in ["drift site", "drift --stack site", "drift site --file site.yaml"] {
        run(&home, &format!("{line} --detailed-exitcode")).exits(10);
    }
    run(&home, "plan site.yaml --stack site -p Title=one --out drifted.plan").exits(3);
    golden!("apply over drift", run(&home, "apply site.yaml --stack site -p Title=one --yes").shown());
    assert_eq!(memories(&home), ["edited"]);
    run(&home, "apply site.yaml --stack site -p Title=one --yes --force").ok();
    assert_eq!(memories(&home), ["one"]);
    home.json(&["update-memory", id.trim(), "--name", "edited"]);
    run(&home, "apply site.yaml --stack site -p Title=one --yes --force=Nothing").exits(2);
    run(&home, "apply site.yaml --stack site -p Title=one --yes --force=Notes").ok();
    assert_eq!(memories(&home), ["one"]);
}

#[test]
fn a_saved_plan_is_applied_without_its_template_and_only_once() {
    let home = site();
    let planned = run(&home, "plan site.yaml --stack site -p Title=one --out first.plan").ok().stdout;
    assert_eq!(run(&home, "plan --plan first.plan").ok().stdout, planned);
    run(&home, "apply --plan first.plan --yes").ok();
    assert!(run(&home, "plan --plan first.plan").exits(1).stderr.contains("NAME_CONFLICT"));
    run(&home, "plan site.yaml --stack site -p Title=two --plan-out second.plan").ok();
    fs::remove_file(home.path().join("site.yaml")).expect("removed");
    run(&home, "apply --plan second.plan").exits(2);
    run(&home, "apply --plan second.plan --yes").ok();
    assert_eq!(memories(&home), ["two"]);
    run(&home, "apply --plan second.plan --simulate").exits(3);
    run(&home, "apply --plan second.plan --yes").exits(3);
}

#[test]
fn a_name_works_wherever_an_id_does_but_only_in_its_project() {
    let home = deployed();
    let project = home.json(&["create-project", "--name", "other"]);
    let elsewhere = format!("--project-id {}", text(&project, "id"));
    run(&home, &format!("apply site.yaml --stack far -p Title=far --yes {elsewhere}")).ok();
    run(&home, "get-formation far").exits(1);
    assert_eq!(run(&home, &format!("get-formation far {elsewhere}")).ok().json()["name"], "far");
    for line in [
        "update-formation site --parameter Title=two",
        "plan-formation --formation-id site --parameter Title=two",
        "list-formation-events --formation-id site",
        "list-formation-revisions site",
        "get-formation-revision site --revision 1",
        "diff-formation-revisions site --from 1 --to 2",
        "delete-formation site",
    ] {
        run(&home, line).ok();
    }
    assert_eq!(memories(&home), ["far"]);
}

#[test]
fn a_json_template_takes_its_parameters_from_a_file() {
    let home = Home::new();
    let memory = json!({ "type": "memory", "properties": { "name": { "param": "Title" } } });
    let template =
        json!({ "parameters": { "Title": { "type": "string" } }, "resources": { "Notes": memory } });
    home.write("site.json", template.to_string());
    home.write("prod.tfvars", "title = \"prod\"\ntitel = \"canary\"\n");
    assert_eq!(run(&home, "validate site.json").ok().stdout, "site.json is valid.\n");
    let applied = run(&home, "apply site.json --stack site --var-file prod.tfvars --yes").ok().stderr;
    assert!(
        applied.contains("`titel` in `prod.tfvars` is ignored") && !applied.contains("canary"),
        "{applied}"
    );
    assert_eq!(memories(&home), ["prod"]);
}

#[test]
fn what_users_wrote_stays_text_in_a_comment() {
    let home = site();
    home.write("values.yaml", "Title: \"x\\n```\\n<img src=x> @everyone\\n~~~\\n````\\n# [a](b)\"\n");
    let line = "plan site.yaml --stack <b>@all` --var-file values.yaml -p @unknown`=1 --format markdown --color always";
    // The plan foresees that the platform refuses such a name.
    golden!("plan as markdown", run(&home, line).exits(1).stdout);
}

#[test]
fn mistakes_say_what_to_type() {
    let home = site();
    home.write("typo.yaml", SITE.replace("name:", "nmae:"));
    home.write("list.yaml", "Title: [canary]\n");
    let shown = [
        "plan",
        "plan site.yaml",
        "plan site.yaml --stack site",
        "plan site.yaml --stack site --mode patch",
        "plan site.yaml --stack site --var-file values.txt",
        "plan site.yaml --stack site --var-file list.yaml",
        "validate typo.yaml",
        "destroy --stack site",
    ]
    .map(|line| format!("$ formwork {line}\n{}", run(&home, line).shown()));
    golden!("mistakes with the everyday commands", shown.join("\n"));
}

#[test]
fn fmt_formats_modules_and_templates_and_nothing_else() {
    let home = Home::new();
    fs::create_dir(home.path().join(".formwork-schemas")).expect("made");
    let others =
        [(".formwork-schemas/a.pkl", "x=1"), ("package.json", r#"{"a":1}"#), ("ci.yaml", "a:\n    b: 1")];
    for (name, content) in others {
        home.write(name, content);
    }
    home.write("main.pkl", "x=1");
    home.write("a.json", r#"{"resources":{"M":{"type":"memory"}}}"#);
    home.write("site.yaml", SITE.replace("  ", "    "));
    let read = |name: &str| fs::read_to_string(home.path().join(name)).expect("readable");
    for (line, code) in [("fmt --check", 11), ("fmt", 0)] {
        assert_eq!(run(&home, line).exits(code).stdout, "main.pkl\na.json\nsite.yaml\n");
    }
    assert_eq!((read("main.pkl").as_str(), read("site.yaml").as_str()), ("x = 1\n", SITE));
    assert!(others.iter().all(|(name, content)| read(name) == *content));
    assert_eq!(run(&home, "fmt --check").ok().stdout, "");
}

#[test]
fn version_is_a_command() {
    let home = Home::new();
    assert_eq!(run(&home, "version --color never").ok().stdout, run(&home, "--version").ok().stdout);
}
