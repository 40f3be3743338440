//! Rules of a project and stored rules, through the binary.

use crate::common::{Home, Ran};
use crate::formae::{bucket, forma, names, project};

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn rule(body: &str) -> String {
    format!("amends \"@formae/rule.pkl\"\ndescription = \"Keep it small.\"\n{body}\n")
}

#[test]
fn a_rule_is_tested_on_the_past_and_then_stops_plans_from_the_project_and_from_the_server() {
    let (home, cloud) = project();
    let first = bucket("one", "size = 9");
    home.write("main.pkl", forma(&first));
    run(&home, "apply main.pkl --mode reconcile --yes").ok();

    let small =
        rule(r#"check = (it) -> if ((it.get("size") ?? 0) > 5) it.problemAt("size", "too large") else null"#);
    home.write("rules/small.pkl", &small);
    let tested = run(&home, "rules test").ok().stdout;
    assert!(tested.starts_with("small: would have stopped 1 of 1 operation\n"), "{tested}");

    let source = forma(&(first + &bucket("two", "\n    size = 7\n")));
    let line = source.lines().position(|line| line.contains("size = 7")).expect("it is there") + 1;
    home.write("main.pkl", source);
    let is_stopped = |command: &str, origin: &str| {
        let stderr = run(&home, command).exits(1).stderr;
        for expected in ["`small` rejects `two`: too large", &format!("main.pkl:{line}:"), origin] {
            assert!(stderr.contains(expected), "{expected}: {stderr}");
        }
    };
    is_stopped("plan main.pkl", "`rules` folder");
    is_stopped("apply main.pkl --mode reconcile --yes", "`rules` folder");

    run(&home, "rules add rules/small.pkl").ok();
    home.write("rules/small.pkl", small + "level = \"warn\"\n");
    is_stopped("apply main.pkl --mode reconcile --yes", "stored on the server");
    assert_eq!(names(&cloud), ["one"]);

    run(&home, "rules remove small").ok();
    let stderr = run(&home, "apply main.pkl --mode reconcile --yes").ok().stderr;
    assert!(stderr.contains("`small` warns of `two`"), "{stderr}");
}

#[test]
fn a_rule_whose_names_match_nothing_does_not_pass_in_silence() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 9")));
    assert!(!run(&home, "plan main.pkl").ok().stdout.contains("checked"));
    let write = |settings: &str, read: &str| {
        home.write(
            "rules/small.pkl",
            rule(&format!("{settings}\ncheck = (c) -> if ({read} == 9) \"no\" else null")),
        );
    };

    write(r#"types { "*::Bucket"; "NOWHERE::Storage::Bucket" }"#, r#"c.get("size")"#);
    let stderr = run(&home, "plan main.pkl").exits(1).stderr;
    assert!(stderr.contains("`NOWHERE::Storage::Bucket`, which no plugin has"), "{stderr}");
    assert!(stderr.contains("`small` rejects `one`"), "{stderr}");

    // The name is far from every real one, and the rule has no `types`.
    write("", r#"c.get("gigabytes_held")"#);
    let stderr = run(&home, "plan main.pkl").exits(1).stderr;
    assert!(stderr.contains("reads `gigabytes_held`, which no type has"), "{stderr}");
    write("", r#"(if (c.type == "NOWHERE::Storage::Bucket") c.get("acl") else c.get("size") + 100)"#);
    run(&home, "plan main.pkl").ok();

    for read in [r#"c.before.getOrNull("szie")"#, r#"c.get("sz" + "ie")"#] {
        write(r#"types { "*::Bucket"; "not_installed" }"#, read);
        for (command, code) in [("plan main.pkl", 1), ("rules test", 0)] {
            let stderr = run(&home, command).exits(code).stderr;
            assert!(stderr.contains("reads `szie`") && stderr.contains("did you mean `size`?"), "{stderr}");
        }
    }

    assert!(run(&home, "rules add rules/small.pkl").ok().stderr.contains("will stop every plan"));

    write("types { \"*::Bucket\" }\nlevel = \"warn\"", r#"c.get("szie")"#);
    let stderr = run(&home, "rules add rules/small.pkl").ok().stderr;
    assert!(stderr.contains("reads `szie`") && !stderr.contains("stop every plan"), "{stderr}");
    let planned = run(&home, "plan main.pkl --format markdown").ok().stdout;
    assert!(planned.contains("1 rule checked 1 change.") && planned.contains("reads `szie`"), "{planned}");
}

#[test]
fn the_dry_run_of_a_state_edit_checks_the_projects_rules_as_its_run_does() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 9")));
    run(&home, "apply main.pkl --mode reconcile --yes").ok();
    home.write("rules/kept.pkl", rule("actions { \"forget\"; \"move\" }\ncheck = (it) -> \"it stays\""));
    for command in ["state rm one", "state mv one two"] {
        for flag in ["--dry-run", "--yes"] {
            let stderr = run(&home, &format!("{command} {flag}")).exits(1).stderr;
            assert!(stderr.contains("`kept` rejects"), "{command} {flag}: {stderr}");
        }
    }
}

#[test]
fn a_formation_is_judged_with_its_name_and_an_unknown_value_does_not_pass() {
    let home = Home::new();
    home.write("PklProject", "amends \"pkl:Project\"\n");
    let check = r#"check = (it) -> if (it.stack == "prod" && it.get("name") == "scratch") "no" else null"#;
    home.write("rules/names.pkl", rule(check));
    home.write(
        "t.yaml",
        "resources:\n  A: { type: memory, properties: { name: a } }\n  B: { type: memory, properties: { name: { ref: A } } }\n",
    );
    let stderr = run(&home, "apply t.yaml --stack prod --yes").exits(1).stderr;
    assert!(
        stderr.contains("`after.name` is not known until the apply") && stderr.contains("t.yaml:3:"),
        "{stderr}"
    );
    run(&home, "plan t.yaml --stack dev --plan-out dev.plan").ok();
    home.write("newer.pkl", rule("check = (it) -> \"not yet\""));
    run(&home, "rules add newer.pkl").ok();
    let stderr = run(&home, "apply --plan dev.plan --dry-run").exits(1).stderr;
    assert!(stderr.contains("`newer` rejects"), "{stderr}");
    run(&home, "rules remove newer").ok();
    home.write("rules/names.pkl", rule(r#"check = (it) -> "not in " + it.stack"#));
    let stderr = run(&home, "apply --plan dev.plan --dry-run").exits(1).stderr;
    assert!(stderr.contains("`names` rejects `A`: not in dev"), "{stderr}");
    home.write("rules/names.pkl", rule(check));
    run(&home, "apply t.yaml --stack dev --yes").ok();

    home.write("rules/names.pkl", rule("actions { \"delete\" }\ncheck = (it) -> \"it stays\""));
    let stderr = run(&home, "destroy --stack dev --yes").exits(1).stderr;
    assert!(stderr.contains("`names` rejects `A`: it stays"), "{stderr}");
}
