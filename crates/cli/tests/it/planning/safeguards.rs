//! Protection, retention, imports, `--replace`, `--only`, `state` and outputs of formae, through the binary.

use crate::common::{Home, Ran};
use crate::formae::{apply, bucket, forma, names, project};
use crate::plugins::deployed::effects;
use crate::plugins::processes::SCHEMA;
use serde_json::{Value, json};

const PROTECT: &str = "formwork { protect = true }";

fn applied(home: &Home, resources: &str, more: &[&str]) -> Ran {
    home.write("main.pkl", forma(resources));
    apply(home, more)
}

fn state(home: &Home, field: &str) -> Vec<String> {
    let entries = home.json(&["state", "list", "--output-consumer", "machine"]);
    let text = |entry: &Value| entry[field].as_str().unwrap_or_default().to_owned();
    entries.as_array().expect("a list").iter().map(text).collect()
}

fn says(ran: &Ran, text: &str) {
    assert!(ran.stderr.contains(text), "no `{text}` in:\n{}", ran.stderr);
}

fn name_of(label: &str) -> String {
    format!("(new storage.BucketResolvable {{ label = \"{label}\" }}).name")
}

/// A bucket whose name is made of another one's.
fn child(label: &str, parent: &str) -> String {
    let name = format!("name = formae.embed(\"\\({})-{label}\")", name_of(parent));
    bucket(label, "").replace(&format!("name = \"{label}\""), &name)
}

/// INV-7.
#[test]
fn a_protected_resource_is_neither_deleted_nor_replaced_until_that_is_lifted() {
    let (home, cloud) = project();
    let other = bucket("other", "");
    applied(&home, &(bucket("db", PROTECT) + &other), &[]).ok();
    says(&apply(&home, &["--replace", "db"]).exits(1), "`db` is protected");
    says(&home.run(&["destroy", "main.pkl", "--yes"]).exits(1), "`protect = false`");
    says(&applied(&home, &other, &[]).exits(1), "`db` is protected");
    let renamed = bucket("db", "").replace("name = \"db\"", "name = \"new\"");
    says(
        &applied(&home, &(renamed + &other), &[]).exits(1),
        "`db` is protected and would have to be replaced",
    );

    home.write("patch.pkl", forma(&bucket("db", "size = 2")));
    home.run(&["apply", "patch.pkl", "--mode", "patch", "--yes"]).ok();
    assert_eq!(state(&home, "deletion_policy"), ["protect", "delete"], "a patch lifts nothing silently");
    assert_eq!(names(&cloud), ["db", "other"]);

    let lifted = applied(&home, &(bucket("db", "size = 2") + &other), &[]).ok();
    says(&lifted, r#"(deletion policy)  "protect" → "delete""#);
    applied(&home, &other, &[]).ok();
    assert_eq!(names(&cloud), ["other"]);
}

/// INV-7.
#[test]
fn a_stack_passes_its_safeguards_on_and_a_resource_can_override_them() {
    let (home, cloud) = project();
    let resources = bucket("kept", "") + &bucket("scratch", "formwork { retain = false }");
    home.write("main.pkl", forma(&resources).replace("label = \"site\"", "label = \"site\"; retain = true"));
    apply(&home, &[]).ok();
    home.write("more.pkl", forma(&bucket("added", "")).replace("formae.Stack", "formae.StackResolvable"));
    home.run(&["apply", "more.pkl", "--mode", "patch", "--yes"]).ok();
    assert_eq!(state(&home, "deletion_policy"), ["retain", "retain", "delete"]);

    says(&home.run(&["destroy", "--query", "stack:site", "--yes"]).ok(), "1 to delete · 2 to forget");
    assert_eq!(names(&cloud), ["added", "kept"]);
    assert_eq!(state(&home, "label"), [""; 0]);
}

#[test]
fn a_forgotten_resource_is_imported_again_without_a_call_that_changes_it() {
    let (home, cloud) = project();
    applied(&home, &(bucket("db", &format!("size = 3; {PROTECT}")) + &child("logs", "db")), &[]).ok();
    let ids = state(&home, "id");
    let shown = home.run(&["state", "show", "site/db"]).ok().stdout;
    assert!(shown.contains("deletion policy  protect") && shown.contains("size  3"), "{shown}");

    says(&home.run(&["state", "rm", "db", "--yes"]).exits(1), "`site/FAKE::Storage::Bucket/logs`");
    says(&home.run(&["state", "rm", "bd", "--yes"]).exits(1), "There is no resource `bd`");
    home.run(&["state", "rm", "db", "logs", "--simulate"]).ok();
    assert_eq!(state(&home, "label"), ["db", "logs"]);
    says(&home.run(&["state", "rm", "db", "logs", "--yes"]).ok(), "2 to forget");
    assert_eq!(state(&home, "label"), [""; 0]);

    // Without its target, as in a new project.
    applied(&home, "", &[]).ok();
    home.run(&["destroy", "main.pkl", "--yes"]).ok();
    let importing = |id: &str| bucket("db", &format!("size = 3; formwork {{ importId = \"{id}\" }}"));
    says(&applied(&home, &importing("missing"), &[]).exits(1), "cannot import `missing`");
    says(&applied(&home, &importing(&ids[0]), &[]).ok(), "1 to adopt");
    apply(&home, &["--simulate", "--detailed-exitcode"]).ok();
    assert_eq!((state(&home, "id"), effects(&cloud)), (vec![ids[0].clone()], 2));
}

#[test]
fn one_command_forgets_more_than_a_thousand_resources() {
    let (home, cloud) = project();
    let labels: Vec<String> = (0..1001).map(|number| format!("b{number}")).collect();
    applied(&home, &labels.iter().map(|label| bucket(label, "")).collect::<String>(), &[]).ok();
    let addresses = state(&home, "address");
    let mut words = vec!["state", "rm", "--yes"];
    words.extend(addresses.iter().map(String::as_str));
    home.run(&words).ok();
    assert_eq!((state(&home, "label").len(), names(&cloud).len()), (0, 1001));
}

#[test]
fn only_applies_a_resource_with_its_dependencies_and_nothing_else() {
    let (home, cloud) = project();
    applied(&home, &bucket("old", ""), &[]).ok();
    let resources = [bucket("db", ""), child("logs", "db"), bucket("other", "")].concat();
    home.write(
        "main.pkl",
        forma(&resources).replace("label = \"site\"", "label = \"site\"; description = \"New\""),
    );
    says(&apply(&home, &["--only", "logs"]).ok(), "Plan for stack site   2 to create\n");
    assert_eq!(names(&cloud), ["db", "db-logs", "old"]);
    says(&apply(&home, &[]).ok(), "1 to create · 1 to delete · 1 setting to change · 2 unchanged");
}

#[test]
fn outputs_are_planned_and_read_back_without_secrets() {
    let (home, _cloud) = project();
    let outputs = format!(
        "outputs {{\n  name = {0}\n  url = formae.embed(\"s3://\\({0})\")\n  sizes = List(1, 2)\n  \
         password = formae.value(\"canary\").opaque\n}}\n",
        name_of("one")
    );
    home.write("main.pkl", forma(&bucket("one", "")) + &outputs);
    let first = apply(&home, &[]).ok();
    says(&first, "+ output url");
    says(&first, "+ output password");
    assert!(!first.stderr.contains("canary"), "{}", first.stderr);
    apply(&home, &["--simulate", "--detailed-exitcode"]).ok();

    assert_eq!(home.run(&["output", "url"]).ok().stdout, "s3://one\n");
    assert_eq!(
        home.run(&["output"]).ok().stdout,
        "name      \"one\"\nurl       \"s3://one\"\nsizes     [1, 2]\npassword  (secret)\n"
    );
    let machine = home.json(&["output", "--stack", "site", "--output-consumer", "machine"]);
    assert_eq!(machine, json!({ "name": "one", "url": "s3://one", "sizes": [1, 2] }));
    says(&home.run(&["output", "password"]).exits(1), "the output `password` is secret");

    says(&applied(&home, &bucket("one", ""), &[]).ok(), "- output url");
    assert_eq!(home.json(&["output", "--output-consumer", "machine"]), json!({}));
}

#[test]
fn a_schema_keeps_its_own_properties_named_like_safeguards() {
    let (home, cloud) = project();
    let own = [
        "retain: Boolean",
        "protect: String",
        "importId: Int",
        "outputs: Listing<String>",
        "formwork: Dynamic",
        "keepStored: Listing<Int>",
    ];
    let own: String = own.map(|property| format!("  @formae.FieldHint\n  {property}\n")).concat();
    home.write("storage.pkl", SCHEMA.replace("  size: Int?\n", &format!("  size: Int?\n{own}")));
    home.write(
        "main.pkl",
        forma(&bucket("one", r#"retain = true; protect = "x"; importId = 7; outputs { "a" }; formwork { protect = true }; keepStored { 1 }"#)),
    );
    let resource = &home.json(&["eval", "main.pkl", "--output-consumer", "machine"])["Resources"][0];
    let expected = json!({ "name": "one", "retain": true, "protect": "x", "importId": 7, "outputs": ["a"], "formwork": { "protect": true }, "keepStored": [1] });
    assert_eq!(resource["Properties"], expected);
    assert!(["Retain", "Protect", "ImportId"].iter().all(|key| resource.get(key).is_none()), "{resource}");
    assert_eq!(effects(&cloud), 0);
}

#[test]
fn an_unknown_top_level_member_gets_a_warning() {
    let (home, _cloud) = project();
    home.write("main.pkl", forma(&bucket("one", "")) + "outptus { a = 1 }\nlocal a = 1\nhidden b = 2\n");
    let evaluated = home.run(&["eval", "main.pkl"]).ok();
    says(&evaluated, "Formwork does not read the top-level member `outptus`");
    says(&evaluated, "did you mean `outputs`?");
    assert_eq!(evaluated.stderr.matches("warning").count(), 1, "{}", evaluated.stderr);
}

#[test]
fn an_extract_keeps_safeguards_and_the_outputs_of_every_stack() {
    let (home, _cloud) = project();
    // An extract imports the plugin's schema, which must be a package for that.
    let package = std::fs::read_to_string(home.path().join("PklProject")).expect("a project")
        + "package { name = \"fake\"; baseUri = \"package://fake.invalid/fake\"; version = \"0.1.0\"; \
           packageZipUrl = \"https://fake.invalid/fake.zip\" }\n";
    std::fs::write(home.data().join("plugins/fake/v0.1.0/schema/pkl/PklProject"), package).expect("written");
    let in_data = "stack = new formae.StackResolvable { label = \"data\" }";
    let data = format!(
        "  new formae.Stack {{ label = \"data\"; protect = true; outputs {{ db = {}; sizes = List(1, 2) }} }}\n",
        name_of("db")
    );
    let resources = [
        data,
        bucket("db", in_data),
        bucket("scratch", &format!("{in_data}; formwork {{ protect = false; retain = true }}")),
        bucket("web", PROTECT),
    ];
    let outputs = format!("outputs {{ url = formae.embed(\"s3://\\({})\") }}\n", name_of("web"));
    home.write("main.pkl", forma(&resources.concat()) + &outputs);
    apply(&home, &[]).ok();
    assert_eq!(home.run(&["output", "db", "--stack", "data"]).ok().stdout, "db\n");

    for (directory, split) in [("whole", &[][..]), ("stacks", &["--split", "stack"])] {
        let file = format!("{directory}/main.pkl");
        let place = if split.is_empty() { &file } else { directory };
        let written = home.run(&[&["extract", place], split].concat()).ok();
        assert!(!written.stderr.contains("differs"), "{}", written.stderr);
        home.run(&["apply", &file, "--mode", "reconcile", "--simulate", "--detailed-exitcode"]).ok();
    }
    let text = std::fs::read_to_string(home.path().join("whole/main.pkl")).expect("it was written");
    insta::assert_snapshot!("extract_with_safeguards", text);
    let document = home.json(&["extract", "--output-schema", "json"]);
    assert_eq!(document["Stacks"][0]["Outputs"]["sizes"], json!([1, 2]));
    let flags = |at: &Value| json!([at["Protect"], at["Retain"]]);
    let flags: Value = document["Resources"].as_array().expect("a list").iter().map(flags).collect();
    assert_eq!(flags, json!([[null, null], [false, true], [true, null]]));
}

#[test]
fn a_top_level_outputs_with_a_type_or_a_modifier_is_the_formas_own() {
    let (home, _cloud) = project();
    for own in [
        "const outputs = new Dynamic { wait = 5.s }",
        "fixed outputs: Mapping<String, Int> = new { [\"a\"] = 1 }",
        "hidden outputs { wait = 5.s }",
        "outputs: Sizes",
        "outputs: String",
        "outputs = List(1)",
    ] {
        home.write("main.pkl", forma(&bucket("one", "")) + own);
        let evaluated = home.run(&["eval", "main.pkl", "--output-consumer", "machine"]).ok();
        assert_eq!(evaluated.json().get("Outputs"), None, "{own}");
        assert_eq!(evaluated.stderr.contains("member `outputs`"), !own.starts_with("hidden"), "{own}");
    }
}

#[test]
fn a_mistake_in_outputs_or_in_the_syntax_is_an_error_without_a_false_warning() {
    let (home, cloud) = project();
    home.write("dev.yaml", "env: dev\n");
    home.write("unclosed.pkl", "first {\n  size = 1\nsecond {\n}\n");
    let valid = forma(&bucket("one", ""));
    for (outputs, expected) in [
        ("name = mistyped", "Cannot find property `mistyped`"),
        (r#"key { value = "canary"; sensitive = true }"#, "formae.value(…).opaque"),
        (r#"key = formae.value("canary").opaque; wait = 5.s"#, "`Duration` can't be sent"),
        ("name = [1]", "syntax-error"),
        (r#"size = import("unclosed.pkl").first.size"#, "unclosed.pkl:1:7"),
    ] {
        home.write("main.pkl", format!("{valid}outputs {{ env = read(\"prop:env\"); {outputs} }}"));
        let failed = apply(&home, &["--var-file", "dev.yaml"]).exits(1);
        says(&failed, expected);
        assert!(!failed.stderr.contains("warning") && !failed.stderr.contains("canary"), "{}", failed.stderr);
    }
    assert_eq!(names(&cloud), [""; 0]);
}

#[test]
fn an_extracted_output_is_not_taken_for_one_of_terraform() {
    let home = Home::new();
    home.run(&["init"]).ok();
    let main = std::fs::read_to_string(home.path().join("main.pkl")).expect("it was written");
    home.write(
        "main.pkl",
        main + r#"outputs { a { value = 1; ["description"] = "x" }; ["sensitive"] = true }"#,
    );
    home.run(&["apply", "--yes"]).ok();
    home.run(&["extract", "copy.pkl"]).ok();
    let copy = home.json(&["eval", "copy.pkl", "--output-consumer", "machine"]);
    assert_eq!(
        copy["Stacks"][0]["Outputs"],
        json!({ "a": { "value": 1, "description": "x" }, "sensitive": true })
    );
}

#[test]
fn a_syntax_error_is_shown_when_it_makes_the_flag_of_a_variable_unknown() {
    let (home, _cloud) = project();
    home.write("main.pkl", format!("{}outputs {{", forma(&bucket("one", ""))));
    says(&apply(&home, &["--size", "3"]).exits(2), "syntax-error");
}

#[test]
fn a_changed_description_needs_confirmation_too() {
    let (home, _cloud) = project();
    applied(&home, &bucket("one", ""), &[]).ok();
    let described = "label = \"site\"; description = \"New\"";
    home.write("main.pkl", forma(&bucket("one", "")).replace("label = \"site\"", described));
    says(&home.run(&["apply", "main.pkl", "--mode", "reconcile"]).exits(2), "cannot ask for confirmation");
    apply(&home, &[]).ok();
    apply(&home, &["--simulate", "--detailed-exitcode"]).ok();
}
