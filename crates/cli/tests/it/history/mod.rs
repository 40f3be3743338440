//! History, blame, rollbacks and reviews, with files of the LOCAL plugin.

mod random;
mod reviews;

use crate::common::{Home, Ran, canary};
use formwork_rig::has_programs;
use serde_json::{Value, json};
use std::fs;
use std::process::Command;

const PASSWORD: &str = "Hq4HiStOrYcAnArY8vN";

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn machine(home: &Home, line: &str) -> Value {
    run(home, &format!("{line} --output-consumer machine")).ok().json()
}

fn fails(home: &Home, line: &str, code: i32, reason: &str) {
    let stderr = run(home, line).exits(code).stderr;
    assert!(stderr.contains(reason), "{line}: {stderr}");
}

fn project() -> Home {
    let mut home = Home::new();
    home.set("USER", "ada");
    run(&home, "project init . --include local").ok();
    fs::create_dir(home.path().join("out")).expect("created");
    home
}

/// Writes `main.pkl`. The resources begin on line 10.
fn declare(home: &Home, top: &str, resources: &str) {
    let root = home.path().join("out");
    let forma = format!(
        "extends \"@formae/forma.pkl\"\nimport \"@formae/formae.pkl\"\nimport \"@local/fs.pkl\"\n\
         import \"@local/target.pkl\"\n{top}\n\nforma {{\nnew formae.Stack {{ label = \"site\" }}\n\
         new formae.Target {{ label = \"t\"; config = new target.Config {{ root = \"{}\" }} }}\n{resources}\n}}\n",
        root.display()
    );
    home.write("main.pkl", forma);
}

/// A declaration of two lines; the content is on the second.
fn file(label: &str, content: &str) -> String {
    format!("new fs.File {{ label = \"{label}\"; path = \"{label}\"\ncontent = \"{content}\" }}\n")
}

fn content(home: &Home, name: &str) -> Option<String> {
    fs::read_to_string(home.path().join("out").join(name)).ok()
}

/// Applies with more flags, and returns the operation's id.
fn apply(home: &Home, flags: &str) -> String {
    machine(home, format!("apply --yes {flags}").trim_end())["id"].as_str().expect("an operation").to_owned()
}

fn ids(home: &Home, flags: &str) -> Vec<String> {
    let listed = machine(home, format!("history {flags}").trim_end());
    listed["Commands"]
        .as_array()
        .expect("a list")
        .iter()
        .map(|command| crate::common::text(command, "CommandId").to_owned())
        .collect()
}

fn blamed(home: &Home, label: &str, path: &str) -> Value {
    let blame = machine(home, &format!("blame {label}"));
    blame["properties"]
        .as_array()
        .expect("a list")
        .iter()
        .find(|property| property["path"] == path)
        .expect(path)
        .clone()
}

fn golden(name: &str, ran: &Ran) {
    let mut settings = crate::common::scrubbed();
    settings.add_filter(r"\b(op|review|user)_[A-Za-z0-9]{16}\b", "${1}_[id]");
    settings.add_filter(r"\b[0-9a-f]{40}\b|\b[0-9a-f]{8}\b", "[commit]");
    settings.add_filter(r"(?m)^(host +).*", "${1}[host]");
    settings.bind(|| insta::assert_snapshot!(name, ran.stdout));
}

fn commit(home: &Home) {
    home.write(".gitignore", "*\n!main.pkl\n");
    for line in ["init -q", "add main.pkl", "-c user.name=a -c user.email=a@example.com commit -qm change"] {
        let mut git = Command::new("git");
        assert!(
            git.args(line.split(' '))
                .current_dir(home.path())
                .env("HOME", home.path())
                .status()
                .expect("git")
                .success()
        );
    }
}

#[test]
fn the_history_has_people_commits_variables_and_values() {
    if !has_programs(&["git"]) {
        return;
    }
    let home = project();
    let top = "class Settings { text: String = \"one\"; key: String = \"\" }; properties: Settings";
    let secret = "new fs.File { label = \"k\"; path = \"k\"; secretContent = formae.value(properties.key.base64).opaque }";
    declare(&home, top, &(file("a", "\\(properties.text)") + secret));
    commit(&home);
    let first = apply(&home, &format!("-p key={PASSWORD}"));
    declare(&home, top, &(file("b", "new") + &file("a", "\\(properties.text)") + secret));
    let second = apply(&home, &format!("-p key={PASSWORD} -p text=two -m Reword"));
    home.write("out/a", "by hand");

    golden("history_list", &run(&home, "history").ok());
    golden("history_of_one", &run(&home, &format!("history {second}")).ok());
    golden("blame", &run(&home, "blame a").ok());
    assert_eq!(canary::in_files(&[PASSWORD], &home.data()), [""; 0]);
    let both = [second.clone(), first.clone()];
    assert_eq!(
        (ids(&home, "site --since 1h"), ids(&home, "--resource site/a")),
        (both.to_vec(), both.to_vec())
    );
    assert_eq!([ids(&home, "--resource b"), ids(&home, &format!("--before {second}"))].concat(), both);
    assert_eq!([ids(&home, "--until 1h"), ids(&home, "other")].concat(), [""; 0]);
    fails(&home, "history --resource nothing", 1, "no resource `nothing`");
}

#[test]
fn watching_an_operation_exits_with_its_result() {
    let home = project();
    declare(&home, "", &file("a", "one"));
    let applied = apply(&home, "");
    assert_eq!(machine(&home, &format!("history {applied} --watch"))["Commands"][0]["State"], "Success");
    fs::write(home.path().join("out/b"), "in the way").expect("written");
    declare(&home, "", &(file("a", "one") + &file("b", "two")));
    run(&home, "apply --yes").exits(1);
    let show = format!("history {}", ids(&home, "")[0]);
    run(&home, &show).ok();
    run(&home, &format!("{show} --watch")).exits(1);
    fails(&home, "history site --watch", 2, "follows one operation");
}

#[test]
fn properties_named_like_the_flags_for_messages_and_reviews_are_set_with_p() {
    let home = project();
    let top = "class Settings { message: String; submit: String }; properties: Settings";
    declare(&home, top, &file("a", "\\(properties.message) \\(properties.submit)"));
    apply(&home, "-p message=one -p submit=two --formwork-message Own");
    assert_eq!(content(&home, "a").as_deref(), Some("one two"));
    assert_eq!(machine(&home, "history")["Commands"][0]["Provenance"]["message"], "Own");
}

#[test]
fn an_outdated_plan_file_is_shown_and_not_applied() {
    let home = project();
    declare(&home, "", &file("a", "one"));
    apply(&home, "");
    declare(&home, "", &file("a", "two"));
    run(&home, "plan --out next.plan -m Planned").ok();
    let id = apply(&home, "--plan next.plan");
    assert_eq!(machine(&home, &format!("history {id}"))["Commands"][0]["Provenance"]["message"], "Planned");
    assert_eq!(blamed(&home, "a", "content")["line"], 11);
    let shown = run(&home, "plan --plan next.plan").ok();
    assert!(shown.stdout.contains("\"one\" → \"two\"") && shown.stderr.contains("outdated"), "{shown:?}");
    run(&home, "plan --plan next.plan --detailed-exitcode").exits(3);
    run(&home, "apply --plan next.plan --yes").exits(3);
}

#[test]
fn a_rollback_has_the_guards_of_an_apply_and_guesses_nothing() {
    let home = project();
    let secret = |value: &str| {
        format!(
            "new fs.File {{ label = \"k\"; path = \"k\"; secretContent = formae.value(\"{value}\").opaque }}\n"
        )
    };
    declare(&home, "", &(file("a", "one") + &file("kept", "x") + &secret("first")));
    let first = apply(&home, "");
    run(&home, "state rm kept --yes").ok();
    run(&home, "state mv a renamed --yes").ok();
    home.write("out/old", "older than the stack");
    let adopted =
        file("old", "older than the stack").replace(" }\n", "; formwork { importId = \"old\" } }\n");
    let renamed = file("a", "two").replace("label = \"a\"", "label = \"renamed\"");
    declare(&home, "", &(renamed + &adopted + &secret("second")));
    apply(&home, "");

    let rollback = format!("rollback --stack site --to {first} --yes");
    for reason in ["was adopted since", "removed from the state since"] {
        fails(&home, &rollback, 1, reason);
    }
    let rollback = rollback + " --exclude old --exclude kept";
    home.write("out/a", "by hand");
    fails(&home, &rollback, 3, "--force");
    let warnings = run(&home, &format!("{rollback} --force")).ok().stderr;
    assert!(warnings.contains("source-differs") && warnings.contains("`k.secretContent` is not rolled back"));
    let contents = ["a", "k", "old", "kept"].map(|name| content(&home, name).expect(name));
    assert_eq!(contents, ["one", "second", "older than the stack", "x"]);
    assert_eq!(blamed(&home, "site/a", "content")["before"], "by hand");
    fails(&home, &format!("rollback --stack other --to {first} --yes"), 1, "has no operation");
}

#[test]
fn a_destroy_is_rolled_back_and_pruning_leaves_no_wrong_answer() {
    let home = project();
    declare(&home, "", &file("a", "one"));
    let first = apply(&home, "");
    run(&home, "destroy --yes").ok();
    run(&home, &format!("rollback --stack site --to {first} --yes")).ok();
    run(&home, "plan --detailed-exitcode").ok();
    declare(&home, "", &file("a", "two"));
    apply(&home, "");
    declare(&home, "", &(file("a", "two") + &file("b", "x")));
    let last = apply(&home, "");

    std::thread::sleep(std::time::Duration::from_millis(1100));
    run(&home, "admin prune --older-than 1s").ok();
    // The first operation stays, because it created the target.
    assert_eq!(ids(&home, ""), [last.clone(), first.clone()]);
    assert_eq!(
        [&blamed(&home, "a", "content"), &blamed(&home, "b", "content")]
            .map(|property| property["operation_id"].clone()),
        [json!(null), json!(last)]
    );
    fails(&home, &format!("rollback --stack site --to {first} --yes"), 1, "were pruned");
}

#[test]
fn a_failed_update_is_not_blamed() {
    use crate::formae::{bucket, forma, project};
    let (home, cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "size = 1")));
    let first = apply(&home, "");
    let refusal = formwork_core_model::OperationErrorCode::InvalidRequest;
    cloud.script(
        formwork_plugin_fake_cloud::Rule::on(formwork_plugin::Operation::Update).refuse(refusal, "too large"),
    );
    home.write("main.pkl", forma(&bucket("one", "size = 2")));
    run(&home, "apply --yes").exits(1);
    let failed = ids(&home, "").remove(0);
    assert_ne!(failed, first);
    let blame = machine(&home, "blame one --no-refresh");
    assert_eq!(
        blame["operations"].as_array().map(|all| (all.len(), &all[0]["id"])),
        Some((1, &json!(first)))
    );
    assert!(run(&home, &format!("history {failed}")).ok().stdout.contains("too large"));
}

#[test]
fn a_rollback_neither_confuses_a_reused_label_nor_lifts_protection() {
    let home = project();
    declare(&home, "", &(file("a", "one") + &file("b", "one")));
    let first = apply(&home, "");
    run(&home, "state mv a previous --yes").ok();
    let previous = file("a", "one").replace("label = \"a\"", "label = \"previous\"");
    let reused = file("new", "two").replace("label = \"new\"", "label = \"a\"");
    let protected = file("b", "two").replace(" }\n", "; formwork { protect = true } }\n");
    declare(&home, "", &(previous + &reused + &protected));
    apply(&home, "");

    let rollback = format!("rollback --stack site --to {first} --yes");
    fails(&home, &rollback, 1, "its earlier label `a` now belongs to another resource");
    run(&home, &format!("{rollback} --exclude previous")).ok();
    let contents = ["a", "b", "new"].map(|name| content(&home, name));
    assert_eq!(contents, [Some("one".to_owned()), Some("one".to_owned()), None]);
    let refused = run(&home, "destroy --query stack:site --yes");
    assert!(refused.stderr.contains("protect"), "{}", refused.stderr);
    assert!(content(&home, "b").is_some());
}

/// INV-25.
#[test]
fn a_rollback_keeps_or_overwrites_the_drift_of_single_resources() {
    let home = project();
    let others = file("kept", "x") + &file("lost", "x");
    declare(&home, "", &(file("a", "one") + &others));
    let first = apply(&home, "");
    declare(&home, "", &(file("a", "two") + &others));
    apply(&home, "");
    home.write("out/kept", "by hand");
    home.write("out/lost", "by hand");

    let rollback = format!("rollback --stack site --to {first} --yes --exclude kept");
    fails(&home, &rollback, 3, "`--exclude lost` keeps the change, `--force=lost` overwrites it");
    run(&home, &format!("{rollback} --force=lost")).ok();
    assert_eq!(["a", "kept", "lost"].map(|name| content(&home, name).expect(name)), ["one", "by hand", "x"]);
}

#[test]
fn a_rollback_finds_its_stack_and_keeps_drift_as_the_project_says() {
    let home = project();
    declare(&home, "", &(file("a", "one") + &file("kept", "x")));
    let first = apply(&home, "");
    declare(&home, "", &(file("a", "two") + &file("kept", "x")));
    apply(&home, "");
    home.write("out/kept", "by hand");
    let settings = fs::read_to_string(home.path().join("formwork.json")).expect("the project has one");
    home.write("formwork.json", settings.replacen('{', "{\"onDrift\": \"keep\",", 1));

    run(&home, &format!("rollback --to {first} --yes --on-drift stop")).exits(3);
    run(&home, &format!("rollback --to {first} --yes")).ok();
    assert_eq!(["a", "kept"].map(|name| content(&home, name).expect(name)), ["one", "by hand"]);
}

#[test]
fn an_apply_that_would_undo_a_rollback_stops_and_shows_the_way_on() {
    let home = project();
    declare(&home, "", &file("a", "one"));
    let first = apply(&home, "");
    declare(&home, "", &file("a", "two"));
    apply(&home, "");
    run(&home, &format!("rollback --to {first} --yes")).ok();

    let stderr = run(&home, "apply --yes").exits(3).stderr;
    crate::common::scrubbed().bind(|| insta::assert_snapshot!("apply_after_rollback", stderr));
    apply(&home, "--force=a");
    assert_eq!(content(&home, "a").as_deref(), Some("two"));
}

#[test]
fn a_rollback_that_lacks_a_text_fails_and_prints_the_way_back() {
    if !has_programs(&["git"]) {
        return;
    }
    let home = project();
    let url = |host: &str| {
        let secret = format!("formae.value(\"pg://app:{PASSWORD}@{host}\").opaque");
        format!("new fs.File {{ label = \"url\"; path = \"url\"; secretContent = {secret} }}")
    };
    declare(&home, "", &url("good"));
    commit(&home);
    let first = apply(&home, "");
    declare(&home, "", &url("typo"));
    apply(&home, "");

    let stderr = run(&home, &format!("rollback --to {first} --yes")).exits(1).stderr;
    let mut settings = crate::common::scrubbed();
    settings.add_filter(r"\b[0-9a-f]{40}\b", "[commit]");
    settings.bind(|| insta::assert_snapshot!("incomplete_rollback", stderr));
}
