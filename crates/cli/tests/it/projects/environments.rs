//! One source for several environments, and renames of stacks and of a template's resources, through the binary.

use crate::common::{Home, Ran};
use crate::golden;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

const SITE: &str = r#"new formae.Stack { label = "site-\(properties.env)" }"#;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn project() -> Home {
    let home = Home::new();
    run(&home, "init").ok();
    fs::create_dir(home.path().join("out")).expect("created");
    home
}

fn forma(declarations: &[&str]) -> String {
    let declarations = declarations.join("\n  ");
    format!(
        r#"extends "@formae/forma.pkl"
import "@formae/ext/paths.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/random.pkl"
import "@local/target.pkl"
class Settings {{ env: String = "dev"; token: String = "" }}
properties: Settings
forma {{
  new formae.Target {{ label = "t"; config = new target.Config {{ root = paths.directoryOf(read("PklProject")) + "/out" }} }}
  {declarations}
}}
"#
    )
}

fn file(label: &str, path: &str) -> String {
    format!(r#"new fs.File {{ label = "{label}"; path = "{path}"; content = ""; mode = "0600" }}"#)
}

fn loosen(home: &Home, name: &str) {
    fs::set_permissions(home.path().join("out").join(name), fs::Permissions::from_mode(0o666))
        .expect("changed");
}

fn edits(home: &Home, name: &str) -> usize {
    fs::read_to_string(home.path().join(name)).expect("read").matches("0666").count()
}

#[test]
fn absorb_writes_what_one_environment_owns_and_leaves_what_another_shares() {
    let home = project();
    let own = format!(r#"when (properties.env == "dev") {{ {} }}"#, file("debug", "debug"));
    home.write("main.pkl", forma(&[SITE, &file("config", r"\(properties.env)"), &own]));
    run(&home, "apply --yes -p env=dev").ok();
    let second = run(&home, "apply --yes -p env=prod").ok().stderr;
    assert!(!second.contains("site-dev"), "{second}");
    loosen(&home, "dev");
    loosen(&home, "debug");
    golden!("absorb of shared code", run(&home, "drift --absorb --yes -p env=dev").exits(3).stderr);
    assert_eq!(edits(&home, "main.pkl"), 1);
    run(&home, "plan -p env=prod --detailed-exitcode").ok();

    home.write("dev.yaml", "env: dev\n");
    let shared = run(&home, "drift --absorb --yes --include-shared --var-file dev.yaml -p token=canary").ok();
    assert_eq!((edits(&home, "main.pkl"), &shared.json()["also_changed"][0]), (2, &"site-prod".into()));
    let advice = "`formwork apply --var-file dev.yaml -p token=…` with the same variables";
    assert!(shared.stderr.contains(advice) && !shared.stderr.contains("canary"), "{}", shared.stderr);
}

#[test]
fn absorb_follows_the_imports_of_other_formae() {
    let home = project();
    let base = format!("import \"@local/fs.pkl\"\nhidden config = {}\n", file("config", "unset"));
    home.write("base.pkl", base);
    for name in ["dev", "prod"] {
        let stack = format!(r#"new formae.Stack {{ label = "{name}" }}"#);
        let shared = format!(r#"(import("base.pkl").config) {{ label = "config"; path = "{name}" }}"#);
        home.write(
            &format!("{name}.pkl"),
            forma(&[&stack, &file("own", &format!("{name}-own")), ";", &shared]),
        );
        run(&home, &format!("apply {name}.pkl --yes")).ok();
    }
    loosen(&home, "dev");
    loosen(&home, "dev-own");
    // The shared value is overridden in dev's own file.
    run(&home, "drift --absorb --yes --file dev.pkl").ok();
    assert_eq!(["dev.pkl", "base.pkl"].map(|name| edits(&home, name)), [2, 0]);
    run(&home, "plan prod.pkl --detailed-exitcode").ok();
}

#[test]
fn absorb_edits_a_variable_unless_another_forma_uses_it() {
    let home = project();
    home.write("prod.yaml", "env: '0600'\n");
    let write = |name: &str, mode: &str| {
        let stack = format!(r#"new formae.Stack {{ label = "{name}" }}"#);
        home.write(&format!("{name}.pkl"), forma(&[&stack, &file(name, name).replace(r#""0600""#, mode)]));
    };
    for name in ["a", "b"] {
        write(name, "properties.env");
        run(&home, &format!("apply {name}.pkl --var-file prod.yaml --yes")).ok();
    }
    loosen(&home, "a");
    let absorb = "drift --absorb --yes --file a.pkl --var-file prod.yaml";
    let left = run(&home, absorb).exits(3).stderr;
    assert!(left.contains("would also change `b`"), "{left}");
    // This use shows only with other variables.
    write("b", r#"if (properties.env == "other") properties.env else "0600""#);
    run(&home, absorb).exits(3);
    write("b", r#""0600""#);
    run(&home, absorb).ok();
    assert_eq!(edits(&home, "prod.yaml"), 1);
}

#[test]
fn absorb_names_the_other_formations_of_a_template() {
    let home = project();
    let template = format!(
        "parameters:\n  env: {{ type: string }}\nresources:\n  Here: {{ type: target, properties: {{ namespace: LOCAL, \
         config: {{ Root: {}/out }} }} }}\n  Config:\n    type: LOCAL::FS::File\n    target: Here\n    \
         properties: {{ path: {{ param: env }}, content: a, mode: '0600' }}\n",
        home.path().display()
    );
    home.write("site.yaml", &template);
    run(&home, "apply site.yaml --stack prod -p env=prod --yes").ok();
    // Prod is one revision behind.
    for text in [template.clone(), template.replace("content: a", "content: b")] {
        home.write("site.yaml", text);
        run(&home, "apply site.yaml --stack dev -p env=dev --yes").ok();
    }
    loosen(&home, "dev");
    let absorb = "drift --stack dev --file site.yaml --absorb --yes -p env=dev";
    let left = run(&home, absorb).exits(3).stderr;
    assert!(left.contains("may also change `prod`") && edits(&home, "site.yaml") == 0, "{left}");
    // `main.pkl` has a variable named `stack`.
    run(&home, "destroy --formwork-stack prod --yes").ok();
    let written = run(&home, absorb).ok().stderr;
    assert!(written.contains("`formwork apply site.yaml --stack dev -p env=… --project-id "), "{written}");
}

#[test]
fn a_changed_stack_label_is_reported_and_its_alias_moves_the_stack() {
    let home = project();
    let write = |stack: &str, labels: &[&str]| {
        let stack = format!("new formae.Stack {{ {stack} }}");
        let password = |label: &&str| format!(r#"new random.Password {{ label = "{label}"; length = 20 }}"#);
        home.write("main.pkl", forma(&[&stack, &labels.iter().map(password).collect::<Vec<_>>().join("; ")]));
    };
    let id = || run(&home, "state show a --output-consumer machine").ok().json()["id"].clone();
    write(r#"label = "old""#, &["a", "b"]);
    run(&home, "apply --yes -p token=1").ok();
    let before = id();
    write(r#"label = "new""#, &["a", "b"]);
    golden!("stack left behind", run(&home, "plan -p token=2").ok().stderr);
    write(r#"label = "new"; alias = "old""#, &["a", "b"]);
    golden!("stack renamed", run(&home, "plan").ok().shown());
    run(&home, "apply --yes").ok();
    assert_eq!(id(), before);
    write(r#"label = "new""#, &["a"]);
    let shown = run(&home, "destroy --simulate").ok().stderr;
    assert!(shown.contains("2 to delete") && !shown.contains("warning"), "{shown}");
}

#[test]
fn a_templates_resource_keeps_its_object_through_a_rename_and_its_rollback() {
    let home = Home::new();
    let apply = |resource: &str| {
        home.write(
            "a.yaml",
            format!("resources:\n  {resource}, type: memory, properties: {{ name: m }} }}\n"),
        );
        run(&home, "apply a.yaml --stack s --yes").ok();
    };
    let resources = || {
        let formation = home.json(&["get-formation", "s"]);
        let [resource] = &formation["resources"].as_array().expect("a list")[..] else {
            panic!("{formation}")
        };
        ["logical_id", "physical_resource_id"].map(|key| resource[key].clone())
    };
    apply("Old: { deletion_policy: protect");
    let [_, id] = resources();
    apply("New: { alias: Old");
    assert_eq!(resources(), ["New".into(), id.clone()]);
    run(&home, "update-formation s --revision 1").ok();
    assert_eq!(resources(), ["Old".into(), id]);
}
