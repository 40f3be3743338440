//! The environments of a `formwork.json`, and the advice for a clone without state, through the binary.

use crate::common::{Home, Ran, finish};
use crate::golden;
use std::fs;

const FORMA: &str = r#"extends "@formae/forma.pkl"
import "@formae/ext/paths.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
class Settings { env: String = "main"; text: String = "text" }
properties: Settings
forma {
  new formae.Stack { label = "site-\(properties.env)" }
  new formae.Target { label = "t"; config = new target.Config { root = paths.directoryOf(read("PklProject")) + "/out" } }
  new fs.File { label = "a"; path = "\(properties.env).txt"; content = properties.text }
}
outputs { text = properties.text }
"#;

const TEMPLATE: &str = "parameters:\n  env: { type: string }\n  text: { type: string, default: none }\n\
    resources:\n  Notes: { type: memory, properties: { name: { param: env } } }\n";

const ENVIRONMENTS: &str = r#"{"id": "site-1", "environments": {
    "dev": {"varFiles": ["vars/dev.yaml"]},
    "prod": {"varFiles": ["vars/dev.yaml", "vars/prod.yaml"]},
    "copy": {"varFiles": ["vars/dev.yaml"]}}}"#;

/// A home with a project in `site`, whose `formwork.json` is this.
pub(crate) fn project(file: &str) -> Home {
    let home = Home::new();
    home.run(&["init", "site"]).ok();
    for directory in ["site/out", "site/vars"] {
        fs::create_dir(home.path().join(directory)).expect("created");
    }
    home.write("site/main.pkl", FORMA);
    home.write("site/notes.yaml", TEMPLATE);
    home.write("site/vars/dev.yaml", "env: dev\ntext: small\n");
    home.write("site/vars/prod.yaml", "env: prod\ntext: large\n");
    home.write("site/formwork.json", file);
    home
}

/// Runs a line in the project. Its first words may set variables, as in a shell.
pub(crate) fn run(home: &Home, line: &str) -> Ran {
    let words: Vec<&str> = line.split(' ').collect();
    let variables: Vec<_> = words.iter().map_while(|word| word.split_once('=')).collect();
    let mut command = home.command(&words[variables.len()..]);
    finish(command.envs(variables).current_dir(home.path().join("site")).spawn().expect("it starts"))
}

/// Runs a line that must end with this code, and say this.
#[track_caller]
pub(crate) fn says(home: &Home, line: &str, code: i32, text: &str) {
    let ran = run(home, line).exits(code);
    assert!(
        ran.stderr.contains(text) || ran.stdout.contains(text),
        "`{line}` lacks `{text}`:\n{}",
        ran.shown()
    );
}

#[test]
fn each_environment_has_its_own_variables_stack_and_plans() {
    let home = project(ENVIRONMENTS);
    run(&home, "apply --environment dev --yes").ok();
    says(
        &home,
        "plan --environment prod --out prod.plan",
        0,
        "`formwork --environment prod apply --plan prod.plan`",
    );
    let errors = [
        "plan",
        "inventory stacks --environment prd",
        "apply --plan prod.plan --environment dev --yes",
        "apply --environment copy -p text=other --yes",
    ];
    golden!(
        "environment errors",
        errors.map(|line| format!("$ {line}\n{}", run(&home, line).shown())).concat()
    );
    for line in ["apply --mode patch -p text=other --yes", "destroy --yes", "state rm a --yes"] {
        says(&home, &format!("FORMWORK_ENVIRONMENT=copy {line}"), 1, "belongs to the environment `dev`");
    }
    run(&home, "FORMWORK_ENVIRONMENT=dev apply --plan prod.plan --environment prod --yes").ok();
    let read = |name: &str| fs::read_to_string(home.path().join("site/out").join(name)).expect("written");
    assert_eq!([read("dev.txt"), read("prod.txt")], ["small", "large"]);
    assert_eq!(run(&home, "output text --environment prod").ok().stdout, "large\n");

    // From outside the project, and from a directory in it.
    home.run(&["plan", "site/main.pkl", "--environment", "prod", "--detailed-exitcode"]).ok();
    let mut below = home.command(&["eval", "../main.pkl", "--environment", "prod", "-p", "text=given"]);
    let evaluated = finish(below.current_dir(home.path().join("site/vars")).spawn().expect("it starts")).ok();
    assert!(
        evaluated.stdout.contains("site-prod") && evaluated.stdout.contains("given"),
        "{}",
        evaluated.stdout
    );

    run(&home, "apply --environment copy --take-over --yes").ok();
    says(&home, "plan --environment dev", 1, "belongs to the environment `copy`");
}

#[test]
fn a_command_reads_and_edits_only_the_stacks_of_its_environment() {
    let home = project(ENVIRONMENTS);
    run(&home, "apply --environment prod --yes").ok();
    run(&home, "create-formation --name notes-prod --template-file notes.yaml --environment prod").ok();
    says(&home, "state show a --environment dev", 1, "There is no resource `a`");
    for line in ["state rm a", "state mv a b"] {
        says(&home, &format!("{line} --environment dev --take-over --yes"), 1, "write `site-prod/a`");
    }
    says(&home, "drift --environment dev", 0, "no stack of the environment `dev` was found");
    run(&home, "apply --environment dev --yes").ok();
    let history = run(&home, "history site-prod --json").ok().json();
    let operation = crate::common::text(&history["Commands"][0], "CommandId");
    home.write("site/out/prod.txt", "edited");
    // The state says whose a stack is.
    home.write("site/main.pkl", "not a forma");

    for line in [
        "state list",
        "state show a",
        "blame a",
        "inventory resources",
        "inventory stacks",
        "history",
        "command status",
        "drift --detailed-exitcode",
        "extract",
    ] {
        let shown = run(&home, &format!("FORMWORK_ENVIRONMENT=dev {line}")).ok().stdout;
        assert!(shown.contains("dev") && !shown.contains("prod"), "`{line}`:\n{shown}");
    }
    for line in [
        "state list --stack site-prod",
        "state show site-prod/a",
        "inventory resources --query stack:site-prod",
        "history site-prod",
        "drift site-prod",
        "cancel --stack site-prod",
        "review list --stack site-prod",
        "get-formation notes-prod",
        &format!("command status {operation}"),
    ] {
        says(
            &home,
            &format!("{line} --environment dev"),
            1,
            "belongs to the environment `prod`, not to `dev`",
        );
    }
    says(&home, "output text --stack site-prod --environment dev", 0, "belongs to the environment `prod`");
    run(&home, "drift --detailed-exitcode").exits(10);

    run(&home, "state mv a b --environment dev --yes").ok();
    run(&home, "destroy --query type:LOCAL::FS::File --environment dev --yes").ok();
    assert!(!home.path().join("site/out/dev.txt").exists());
    says(
        &home,
        "destroy --query type:LOCAL::FS::File --environment dev --yes",
        0,
        "no resource in the environment `dev`",
    );
    says(&home, "state show a --environment prod", 0, "site-prod");
}

#[test]
fn absorbing_is_offered_only_where_it_works() {
    let home = project(ENVIRONMENTS);
    let refusal = || {
        home.write("site/out/dev.txt", "edited");
        run(&home, "apply --environment dev --yes").exits(3).stderr
    };
    run(&home, "apply --environment dev --yes").ok();
    let computed = refusal();
    assert!(!computed.contains("absorb"), "{computed}");

    let only_dev = r#"{"id": "site-1", "environments": {"dev": {"varFiles": ["vars/dev.yaml"]}}}"#;
    home.write("site/formwork.json", only_dev);
    home.write("site/main.pkl", FORMA.replace("content = properties.text", r#"content = "small""#));
    let literal = refusal();
    assert!(literal.contains("`formwork --environment dev drift --absorb` writes the change"), "{literal}");

    home.write("site/formwork.json", ENVIRONMENTS);
    run(&home, "apply --environment prod --yes").ok();
    let shared = refusal();
    assert!(!shared.contains("absorb"), "{shared}");
    says(&home, "drift --absorb --environment dev --yes", 3, "`site-prod`");
}

#[test]
fn a_target_at_which_another_environment_has_resources_is_changed_only_by_a_takeover() {
    let home = project(ENVIRONMENTS);
    run(&home, "apply --environment prod --yes").ok();
    says(&home, "plan --environment prod --submit", 0, "nothing was submitted");
    home.write(
        "site/main.pkl",
        FORMA.replace(r#"label = "t";"#, r#"label = "t"; reap = new formae.NeverReap {};"#),
    );
    says(
        &home,
        "apply --environment dev --yes",
        1,
        "the stack `site-prod` of the environment `prod` has resources",
    );
    run(&home, "apply --environment dev --take-over --yes").ok();
}

#[test]
fn a_review_belongs_to_its_environment() {
    let home = project(ENVIRONMENTS);
    let submitted = run(&home, "plan --submit --environment prod --json").ok();
    assert!(submitted.stderr.contains("ask an approver to run `formwork --environment prod review approve"));
    let review = submitted.json();
    let id = crate::common::text(&review, "id");
    for verb in ["approve", "reject", "apply", "apply --dry-run"] {
        says(&home, &format!("review {verb} {id} --environment dev"), 2, "pass `--environment prod`");
    }
    says(&home, &format!("review apply {id} --environment prod"), 5, "not approved yet");
    says(&home, &format!("review apply {id}"), 5, "not approved yet");
    let count =
        |stack: &str| run(&home, &format!("review list --stack {stack} --json")).ok().json()["total"].clone();
    assert_eq!([count("site-prod"), count("site-dev")], [1, 0]);
}

#[test]
fn a_stack_from_before_the_environments_is_claimed_even_if_nothing_else_changes() {
    let home = project(r#"{"id": "site-1"}"#);
    run(&home, "apply --var-file vars/dev.yaml --yes").ok();
    run(&home, "plan --var-file vars/dev.yaml --out old.plan").ok();
    home.write("site/formwork.json", ENVIRONMENTS);
    says(&home, "apply --plan old.plan --environment dev --yes", 2, "made for no environment");
    run(&home, "apply --environment dev --yes").ok();
    says(&home, "plan --environment copy", 1, "belongs to the environment `dev`");
}

#[test]
fn a_formation_belongs_to_its_environment() {
    let home = project(ENVIRONMENTS);
    let created =
        run(&home, "create-formation --name n --template-file notes.yaml --environment dev").ok().json();
    assert_eq!(created["resolved_parameters"]["text"], "small");
    for line in [
        "apply notes.yaml --stack n --yes",
        "update-formation n --template-file notes.yaml",
        "destroy --stack n --yes",
        "delete-formation n",
    ] {
        says(&home, &format!("{line} --environment prod"), 1, "belongs to the environment `dev`");
    }
    says(&home, "update-formation n --environment dev", 2, "need the template");
    let plan = run(&home, "plan-formation --template-file notes.yaml --save --environment prod").ok().json();
    let apply = format!("apply-plan {} --stack m --environment", crate::common::text(&plan, "plan_hash"));
    says(&home, &format!("{apply} dev"), 1, "made for the environment `prod`");
    run(&home, &format!("{apply} prod")).ok();
    says(&home, "plan notes.yaml --stack m --environment dev", 1, "belongs to the environment `prod`");
    run(&home, "plan notes.yaml --stack m --environment prod --detailed-exitcode").ok();
}

#[test]
fn a_property_keeps_the_flag_unless_the_project_has_environments() {
    let home = project(r#"{"id": "site-1"}"#);
    says(&home, "eval main.pkl --env qa", 0, "site-qa");
    home.write(
        "site/main.pkl",
        FORMA.replace("env: String", "environment: String").replace(".env)", ".environment)"),
    );
    says(&home, "eval main.pkl --environment qa", 0, "site-qa");
    home.write("site/formwork.json", ENVIRONMENTS);
    home.write("site/vars/dev.yaml", "environment: dev\n");
    golden!("hidden environment flag", run(&home, "apply --environment dev --yes").shown());
    says(&home, "--environment dev eval main.pkl", 0, "site-dev");
}

#[test]
fn a_clone_without_state_is_told_how_to_import() {
    let home = project(r#"{"id": "site-1"}"#);
    home.write("site/out/main.txt", "text");
    let advice = |ran: Ran| ran.exits(1).stderr.split_once("  failed: ").expect("a summary").1.to_owned();
    let forma = advice(run(&home, "apply --yes"));
    let root = home.path().join("site/out").display().to_string();
    let template = serde_json::json!({
        "resources": {
            "T": { "type": "target", "properties": { "namespace": "LOCAL", "config": { "Root": root } } },
            "A": { "type": "LOCAL::FS::File", "target": "T", "properties": { "path": "main.txt", "content": "text" } },
        },
    });
    home.write("site/file.json", template.to_string());
    golden!("already exists", forma + &advice(run(&home, "apply file.json --stack f --yes")));
    home.write(
        "site/main.pkl",
        FORMA.replace(r#"label = "a";"#, r#"label = "a"; formwork { importId = "main.txt" };"#),
    );
    run(&home, "apply --yes").ok();
}
