//! Deletes in stacks and formations that another project or file owns, or that another stack uses.

use super::all_formae::{forma, output};
use super::named_environments::{project, run, says};
use crate::common::{Home, Ran, finish};
use std::fs;

const SITE: &str = r#"{"id": "site-1", "formae": ["*.pkl"]}"#;

/// The project `site-1` without a forma.
fn site() -> Home {
    let home = project(SITE);
    fs::remove_file(home.path().join("site/main.pkl")).expect("removed");
    home
}

/// The same with a second project, in `blog`. `id` is its `formwork.json`, if it has one.
fn with_blog(id: Option<&str>) -> Home {
    let home = site();
    home.run(&["init", "blog"]).ok();
    fs::remove_file(home.path().join("blog/main.pkl")).expect("removed");
    match id {
        Some(id) => home.write("blog/formwork.json", id),
        None => fs::remove_file(home.path().join("blog/formwork.json")).expect("removed"),
    }
    home
}

fn in_blog(home: &Home, line: &str) -> Ran {
    let mut command = home.command(&line.split(' ').collect::<Vec<_>>());
    finish(command.current_dir(home.path().join("blog")).spawn().expect("it starts"))
}

/// Writes a forma with one stack, and a file for each of these names.
fn declare(home: &Home, path: &str, stack: &str, files: &[&str]) {
    let file = |name: &&str| {
        format!(r#"new fs.File {{ label = "{name}"; path = "{name}"; content = "{name} of {stack}" }}"#)
    };
    let text = format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"
forma {{
  new formae.Stack {{ label = "{stack}" }}
  new formae.Target {{ label = "files"; config = new target.Config {{ root = "{}" }} }}
  {}
}}
"#,
        home.path().join("site/out").display(),
        files.iter().map(file).collect::<Vec<_>>().join("\n")
    );
    home.write(path, text);
}

fn edit(home: &Home, path: &str, old: &str, new: &str) {
    let text = fs::read_to_string(home.path().join(path)).expect("there");
    assert!(text.contains(old), "{text}");
    home.write(path, text.replace(old, new));
}

/// Writes a template with a file for each of these names.
fn template(home: &Home, path: &str, files: &[&str]) {
    let root = home.path().join("site/out");
    let mut lines = vec![format!(
        "resources:\n  Disk: {{ type: target, properties: {{ namespace: LOCAL, config: {{ Root: {} }} }} }}",
        root.display()
    )];
    lines.extend(files.iter().map(|name| {
        format!("  {name}: {{ type: LOCAL::FS::File, target: Disk, properties: {{ path: {name}, content: {name} }} }}")
    }));
    home.write(path, lines.join("\n"));
}

/// The names of the files that exist, sorted.
fn files(home: &Home) -> Vec<String> {
    let entries = fs::read_dir(home.path().join("site/out")).expect("a directory");
    let mut names: Vec<String> =
        entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()).collect();
    names.retain(|name| !name.starts_with('.'));
    names.sort();
    names
}

#[track_caller]
fn assert_owned_by_site(ran: Ran) {
    let stderr = ran.exits(1).stderr;
    assert!(stderr.contains("belongs to the project `site-1`") && stderr.contains("--take-over"), "{stderr}");
}

#[test]
fn a_formation_belongs_to_the_project_that_applied_it() {
    let home = with_blog(Some(r#"{"id": "blog-1"}"#));
    template(&home, "site/app.yaml", &["first"]);
    template(&home, "blog/app.yaml", &["second"]);
    run(&home, "apply app.yaml --stack app --yes").ok();
    for line in [
        "apply app.yaml --stack app --yes",
        "plan app.yaml --stack app --plan-out saved",
        "destroy app.yaml --stack app --yes",
        "destroy --stack app --yes",
    ] {
        assert_owned_by_site(in_blog(&home, line));
        assert_eq!(files(&home), ["first"], "{line}");
    }
    in_blog(&home, "apply app.yaml --stack app --yes --take-over").ok();
    assert_eq!(files(&home), ["second"]);
    says(&home, "destroy --stack app --yes", 1, "belongs to the project `blog-1`");
    in_blog(&home, "destroy --stack app --yes").ok();
    assert!(files(&home).is_empty());
}

#[test]
fn a_saved_plan_gives_a_formation_its_owner_and_does_not_take_it_from_a_later_one() {
    let home = with_blog(Some(r#"{"id": "blog-1"}"#));
    for directory in ["site", "blog"] {
        template(&home, &format!("{directory}/app.yaml"), &["first"]);
    }
    run(&home, "plan app.yaml --stack app --plan-out saved").ok();
    run(&home, "apply --plan saved --yes").ok();
    assert_owned_by_site(in_blog(&home, "plan app.yaml --stack app"));

    template(&home, "site/app.yaml", &["second"]);
    run(&home, "plan app.yaml --stack app --plan-out saved").ok();
    in_blog(&home, "apply app.yaml --stack app --yes --take-over").ok();
    let refused = run(&home, "apply --plan saved --yes");
    assert!(refused.shown().contains("Another project has taken over"), "{}", refused.shown());
    assert_eq!(files(&home), ["first"]);
}

#[test]
fn a_formation_without_an_owner_gets_one_at_its_next_apply() {
    let home = with_blog(Some(r#"{"id": "blog-1"}"#));
    template(&home, "site/app.yaml", &["first"]);
    template(&home, "blog/app.yaml", &["second"]);
    in_blog(&home, "create-formation --name app --template-file ../site/app.yaml").ok();
    in_blog(&home, "plan app.yaml --stack app").ok();
    run(&home, "apply app.yaml --stack app --yes").ok();
    assert_owned_by_site(in_blog(&home, "plan app.yaml --stack app"));
}

#[test]
fn the_commands_of_formations_neither_check_nor_change_the_owner() {
    let home = with_blog(Some(r#"{"id": "blog-1"}"#));
    template(&home, "site/app.yaml", &["first"]);
    template(&home, "blog/app.yaml", &["second"]);
    run(&home, "apply app.yaml --stack app --yes").ok();
    in_blog(&home, "update-formation --formation-id app --template-file app.yaml").ok();
    assert_eq!(files(&home), ["second"]);
    assert_owned_by_site(in_blog(&home, "plan app.yaml --stack app"));
    in_blog(&home, "delete-formation --formation-id app").ok();
    assert!(files(&home).is_empty());
}

#[test]
fn a_project_without_an_id_deletes_nothing_of_another_project() {
    let home = with_blog(None);
    declare(&home, "site/web.pkl", "web", &["a"]);
    template(&home, "site/app.yaml", &["first"]);
    run(&home, "apply web.pkl --yes").ok();
    run(&home, "apply app.yaml --stack app --yes").ok();
    declare(&home, "blog/main.pkl", "web", &["b"]);
    declare(&home, "blog/copy.pkl", "web", &["a"]);
    template(&home, "blog/app.yaml", &["second"]);
    for line in [
        "apply --yes",
        "destroy copy.pkl --yes",
        "destroy --stack web --yes",
        "apply app.yaml --stack app --yes",
        "destroy --stack app --yes",
    ] {
        assert_owned_by_site(in_blog(&home, line));
        assert_eq!(files(&home), ["a", "first"], "{line}");
    }
    in_blog(&home, "apply --yes --take-over").ok();
    assert_eq!(files(&home), ["b", "first"]);
}

#[test]
fn a_project_without_an_id_may_add_to_a_stack_and_gains_no_claim_by_that() {
    let home = with_blog(None);
    declare(&home, "site/web.pkl", "web", &["a"]);
    run(&home, "apply web.pkl --yes").ok();
    declare(&home, "blog/main.pkl", "web", &["a", "b"]);
    in_blog(&home, "apply --yes").ok();
    run(&home, "apply web.pkl --yes").ok();
    assert_eq!(files(&home), ["a"]);
}

#[test]
fn a_second_file_deletes_nothing_of_the_first() {
    let home = site();
    declare(&home, "site/first.pkl", "web", &["a"]);
    run(&home, "apply first.pkl --yes").ok();
    declare(&home, "site/other.pkl", "web", &["b"]);
    declare(&home, "site/copy.pkl", "web", &["a"]);
    edit(&home, "site/copy.pkl", r#"path = "a""#, r#"path = "elsewhere""#);
    for line in ["plan other.pkl", "apply other.pkl --yes", "apply copy.pkl --yes", "destroy copy.pkl --yes"]
    {
        says(&home, line, 1, "The stack `web` is declared by `first.pkl`");
        assert_eq!(files(&home), ["a"], "{line}");
    }
    // A partial apply does not make it the stack's source.
    run(&home, "apply other.pkl --only b --yes").ok();
    says(&home, "apply other.pkl --yes", 1, "is declared by `first.pkl`");
    run(&home, "apply other.pkl --yes --take-over").ok();
    assert_eq!(files(&home), ["b"]);
}

#[test]
fn a_file_that_may_declare_the_stack_with_other_variables_is_a_first_file() {
    let home = project(SITE);
    run(&home, "apply -p env=prod --yes").ok();
    declare(&home, "site/other.pkl", "site-prod", &["b"]);
    says(&home, "apply other.pkl --yes", 1, "is declared by `main.pkl`");
    assert_eq!(files(&home), ["prod.txt"]);
}

#[test]
fn a_second_file_that_deletes_nothing_is_applied() {
    let home = site();
    declare(&home, "site/first.pkl", "web", &["a"]);
    run(&home, "apply first.pkl --yes").ok();
    declare(&home, "site/other.pkl", "web", &["a", "b"]);
    says(&home, "apply other.pkl --yes", 0, "was last applied from another file");
    assert_eq!(files(&home), ["a", "b"]);
}

#[test]
fn a_patch_destroys_what_it_has_added_but_another_project_does_not() {
    let home = with_blog(None);
    declare(&home, "site/first.pkl", "web", &["a"]);
    run(&home, "apply first.pkl --yes").ok();
    declare(&home, "site/patch.pkl", "web", &["b"]);
    run(&home, "apply patch.pkl --mode patch --yes").ok();
    declare(&home, "blog/patch.pkl", "web", &["b"]);
    assert_owned_by_site(in_blog(&home, "destroy patch.pkl --yes"));
    run(&home, "destroy patch.pkl --yes").ok();
    assert_eq!(files(&home), ["a"]);
}

#[test]
fn a_renamed_file_is_no_second_file() {
    let home = site();
    declare(&home, "site/one.pkl", "web", &["a", "b", "c", "d"]);
    run(&home, "apply one.pkl --yes").ok();
    let rename = |old: &str, new: &str, files: &[&str]| {
        fs::remove_file(home.path().join("site").join(old)).expect("removed");
        declare(&home, &format!("site/{new}"), "web", files);
    };
    rename("one.pkl", "two.pkl", &["a", "b", "c"]);
    run(&home, "apply two.pkl --yes").ok();
    rename("two.pkl", "three.pkl", &["a", "b"]);
    run(&home, "apply --all --yes").ok();
    rename("three.pkl", "four.pkl", &["a"]);
    run(&home, "plan four.pkl --plan-out saved").ok();
    run(&home, "apply --plan saved --yes").ok();
    assert_eq!(files(&home), ["a"]);
    rename("four.pkl", "five.pkl", &["a"]);
    run(&home, "destroy five.pkl --plan-out saved").ok();
    run(&home, "apply --plan saved --yes").ok();
    assert!(files(&home).is_empty());
}

#[test]
fn a_file_that_has_given_up_the_stack_is_no_first_file() {
    let home = site();
    declare(&home, "site/first.pkl", "web", &["a", "b"]);
    run(&home, "apply first.pkl --yes").ok();
    declare(&home, "site/first.pkl", "db", &["c"]);
    declare(&home, "site/web.pkl", "web", &["a"]);
    run(&home, "apply web.pkl --yes").ok();
    assert_eq!(files(&home), ["a"]);
}

#[test]
fn a_file_is_the_same_after_its_project_gets_an_id() {
    let home = with_blog(None);
    declare(&home, "blog/main.pkl", "web", &["a", "b"]);
    in_blog(&home, "apply --yes").ok();
    home.write("blog/formwork.json", r#"{"id": "blog-1"}"#);
    declare(&home, "blog/main.pkl", "web", &["a"]);
    in_blog(&home, "apply --yes").ok();
    assert_eq!(files(&home), ["a"]);
}

/// `app` has looked up the checksum of the file `db`, whose stack also has the file `spare`.
fn with_lookup() -> Home {
    let home = site();
    let root = home.path().join("site/out");
    home.write("site/db.pkl", forma(&root, "db", "5432"));
    edit(&home, "site/db.pkl", "  file\n", &format!("  file\n  {SPARE}\n"));
    home.write("site/app.pkl", forma(&root, "app", &output("db", "sum")));
    run(&home, "apply --all --yes").ok();
    home
}

const SPARE: &str = r#"new fs.File { label = "spare"; path = "spare"; content = "x" }"#;

#[test]
fn a_stack_is_not_destroyed_while_another_has_looked_up_its_outputs() {
    let home = with_lookup();
    for line in ["destroy db.pkl", "destroy --stack db --on-dependents cascade", "destroy db.pkl --only db"] {
        says(&home, &format!("{line} --yes"), 1, "of `db`, used by `app`");
        assert_eq!(files(&home), ["app", "db", "spare"], "{line}");
    }
    run(&home, "destroy --all --yes").ok();
    assert!(files(&home).is_empty());
}

#[test]
fn an_apply_does_not_delete_the_object_behind_an_output_that_was_looked_up() {
    let home = with_lookup();
    edit(&home, "site/db.pkl", "  file\n", "");
    edit(&home, "site/db.pkl", "; sum = file.res.sha256", "");
    says(&home, "apply db.pkl --yes", 1, "`sum` of `db`, used by `app`");
    assert_eq!(files(&home), ["app", "db", "spare"]);
    home.write("site/app.pkl", forma(&home.path().join("site/out"), "app", "alone"));
    run(&home, "apply --all --yes").ok();
    assert_eq!(files(&home), ["app", "spare"]);
}

#[test]
fn a_lookup_stops_no_replacement_no_other_delete_and_no_state_edit() {
    let home = with_lookup();
    edit(&home, "site/db.pkl", r#"path = "db""#, r#"path = "moved""#);
    edit(&home, "site/db.pkl", SPARE, "");
    edit(&home, "site/db.pkl", "value = text; ", "");
    run(&home, "apply db.pkl --yes").ok();
    assert_eq!(files(&home), ["app", "moved"]);
    says(&home, "state rm db/db --yes", 0, "used by `app`");
}

#[test]
fn a_formation_is_not_destroyed_while_a_stack_has_looked_up_its_outputs() {
    let home = site();
    template(&home, "site/db.yaml", &["db"]);
    edit(&home, "site/db.yaml", "resources:", "outputs: { port: \"5432\" }\nresources:");
    run(&home, "apply db.yaml --stack db --yes").ok();
    let port = r#"\(lookup.formation("db").outputs.port)"#;
    home.write("site/app.pkl", forma(&home.path().join("site/out"), "app", port));
    run(&home, "apply app.pkl --yes").ok();
    says(&home, "destroy --stack db --yes", 1, "`port` of `db`, used by `app`");
    run(&home, "destroy app.pkl --yes").ok();
    run(&home, "destroy --stack db --yes").ok();
    assert!(files(&home).is_empty());
}

#[test]
fn a_cascade_deletes_a_stack_that_refers_to_the_destroyed_one_and_looks_it_up() {
    let home = with_lookup();
    let reference = r#"new fs.FileResolvable { label = "db"; stack = "db" }"#;
    edit(&home, "site/app.pkl", "content = text", &format!("content = ({reference}).sha256"));
    run(&home, "apply app.pkl --yes").ok();
    run(&home, "destroy db.pkl --yes --on-dependents cascade").ok();
    assert!(files(&home).is_empty());
}

#[test]
fn a_retained_resource_keeps_what_it_refers_to_but_not_what_it_only_follows() {
    let home = site();
    declare(&home, "site/web.pkl", "web", &["first", "source"]);
    let of = |label: &str| format!(r#"(new fs.FileResolvable {{ label = "{label}" }})"#);
    let resources = format!(
        r#"forma {{
new fs.File {{ label = "middle"; path = "middle"; content = {}.sha256 }}
new fs.File {{ label = "kept"; path = "kept"; content = {}.sha256; dependsOn {{ {} }}; formwork {{ retain = true }} }}"#,
        of("source"),
        of("middle"),
        of("first")
    );
    edit(&home, "site/web.pkl", "forma {", &resources);
    run(&home, "apply web.pkl --yes").ok();
    let stderr = run(&home, "destroy web.pkl --yes").ok().stderr;
    assert!(stderr.contains("`middle` is kept, because `kept` stays and uses it"), "{stderr}");
    assert!(stderr.contains("`source` is kept, because `middle` stays and uses it"), "{stderr}");
    assert_eq!(files(&home), ["kept", "middle", "source"]);
    assert_eq!(run(&home, "state list --json").ok().json(), serde_json::json!([]));
}

#[test]
fn a_formation_with_a_retained_agent_is_destroyed_and_keeps_its_provider() {
    let home = site();
    let text = "resources:
  Provider: { type: ai_provider, properties: { name: p, provider: ollama, default_model: m } }
  Agent: { type: agent, deletion_policy: retain, properties: { name: a, ai_provider_id: { ref: Provider } } }
  Notes: { type: memory, properties: { name: n } }
";
    home.write("site/bot.yaml", text);
    run(&home, "apply bot.yaml --stack bot --yes").ok();
    says(&home, "destroy --stack bot --yes", 0, "`Provider` is kept, because `Agent` stays and uses it");
    let counts = ["list-agents", "list-ai-providers", "list-memories"].map(|list| home.all(&[list]).len());
    assert_eq!(counts, [1, 1, 0]);
}

#[test]
fn a_local_server_with_another_cloud_profile_is_refused() {
    let home = site();
    declare(&home, "site/web.pkl", "web", &["a"]);
    let _server = home.agent_with(&[], &[("AWS_PROFILE", "prod")]);
    for line in
        ["AWS_PROFILE=dev apply web.pkl --yes", "AWS_PROFILE=dev drift", "plan web.pkl", "review apply r"]
    {
        let stderr = run(&home, line).exits(1).stderr;
        assert!(stderr.contains("formwork server stop") && stderr.contains("`AWS_PROFILE=prod`"), "{stderr}");
    }
    assert!(files(&home).is_empty());
    // These reach no cloud.
    for line in ["AWS_PROFILE=dev state list", "AWS_PROFILE=dev validate web.pkl"] {
        run(&home, line).ok();
    }
    run(&home, "AWS_PROFILE=prod apply web.pkl --yes").ok();
    run(&home, "AWS_PROFILE=dev server stop").ok();
    run(&home, "AWS_PROFILE=dev destroy web.pkl --yes").ok();
}

#[test]
fn an_unset_profile_is_the_default_one_and_an_unset_address_is_any() {
    let home = site();
    declare(&home, "site/web.pkl", "web", &["a"]);
    let _server = home.agent_with(&[], &[("VAULT_ADDR", "http://127.0.0.1:1")]);
    run(&home, "AWS_PROFILE=default plan web.pkl").ok();
    run(&home, "VAULT_ADDR=http://127.0.0.1:1/ plan web.pkl").ok();
    says(&home, "VAULT_ADDR=http://127.0.0.1:2 plan web.pkl", 1, "its own `VAULT_ADDR`");
    says(&home, "AWS_PROFILE=dev plan web.pkl", 1, "and not this shell's `dev`");
}
