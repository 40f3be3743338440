//! The editor checks a forma whose variables have no values, and blames it for nothing that a dummy value causes.

use crate::editor::Editor;
use crate::{forma, message, project, ran_in_empty_home};
use std::path::Path;

/// The errors of a forma with these variables and further items.
fn errors(editor: &mut Editor, main: &Path, variables: &str, items: &str) -> Vec<String> {
    let text = forma("\"oak\"").replace("forma {", &format!("forma {{\n{items}\n"));
    let classes = "class Bed { size: Int(this > 9); kind: String }";
    editor.edit(main, &format!("{text}{classes}\nclass Input {{\n{variables}\n}}\nproperties: Input\n"));
    let found = editor.checked(main);
    found.iter().filter(|finding| finding["severity"] == 1).map(|error| message(error).to_owned()).collect()
}

#[test]
fn a_mistake_behind_a_variable_without_a_value_is_marked() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    for (variable, value) in [
        ("@formae.Sensitive\nv: String(length >= 40)", "properties.v"),
        (r#"v: String(startsWith("sk-"))"#, "properties.v"),
        (r#"v: "dev" | "prod""#, "properties.v"),
        ("v: Int(isBetween(1024, 2048))", "properties.v"),
        ("v: Boolean", "properties.v"),
        ("v: Duration", "properties.v"),
        ("v: Listing<String>(!isEmpty)", "properties.v[0]"),
        ("v: Listing<String>", "properties.v[0]"),
        ("v: Mapping<String, Bed>", "properties.v.toMap().values.first.size"),
        ("v: Bed", "properties.v.size"),
        (r#"v: String = read("env:HOME")"#, "properties.v"),
        ("", r#"read("env:NOT_SET").toInt()"#),
        ("", r#"read("prop:region")"#),
    ] {
        let items =
            format!(r#"when ({value} != null) {{ new garden.Tree {{ label = "b"; nmae = "elm" }} }}"#);
        let found = errors(&mut editor, &main, variable, &items);
        assert!(matches!(&found[..], [only] if only.contains("`nmae`")), "{variable} {value}: {found:?}");
    }
    for (members, expected) in [
        ("name = 1", "Expected value"),
        ("name = properties.v.length", "Expected value"),
        ("", "`name` is required"),
    ] {
        let items = format!("new garden.Tree {{ label = properties.v; {members} }}");
        let found = errors(&mut editor, &main, "v: String", &items);
        assert!(matches!(&found[..], [only] if only.contains(expected)), "{members}: {found:?}");
    }
}

#[test]
fn a_variable_that_accepts_no_dummy_value_hides_only_its_own_uses() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let items = r#"new garden.Tree { label = "a"; name = properties.v }; new garden.Tree { label = "b"; name = throw("no") }"#;
    assert_eq!(errors(&mut editor, &main, "@formae.Sensitive\nv: String(sha1 == md5)", items), ["no"]);
}

#[test]
fn a_dummy_value_causes_no_error() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    for members in [
        r#"name = VALUE as "oak" | "elm""#,
        "name = VALUE as String(length == 7)",
        "name = VALUE as String(length == 7) | Int",
        r#"name = Map("dev", "oak")[VALUE]"#,
        r#"name = Map("dev", "oak").getOrNull(VALUE)"#,
        r#"name = new Dynamic { dev = "oak" }.getProperty(VALUE)"#,
        r#"name = new Dynamic { when (VALUE == "dev") { kind = "oak" } }.kind"#,
        r#"name = VALUE.split(":")[1]"#,
        r#"name = if (VALUE == "dev") "oak" else throw("unknown")"#,
        r#"when (VALUE == "dev") { name = "oak" }"#,
        r#"name = "elm"; stack = new formae.StackResolvable { label = VALUE }"#,
    ] {
        for value in ["properties.v", "properties.secret", r#"read("env:HOME")"#] {
            let items = format!("new garden.Tree {{ label = \"b\"; {} }}", members.replace("VALUE", value));
            let found = errors(&mut editor, &main, "v: String\n@formae.Sensitive\nsecret: String", &items);
            assert!(found.is_empty(), "{items}: {found:?}");
        }
    }
    let items = r#"new garden.Tree { label = "b"; group = properties.v; name = properties.all[0] }"#;
    assert_eq!(errors(&mut editor, &main, "v: String\nall: Listing<String>", items), [""; 0]);
}

#[test]
fn a_repeated_label_is_marked_although_a_secret_has_no_value() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let items = "new garden.Tree { label = \"b\"; name = properties.v }\n".repeat(2);
    let found = errors(&mut editor, &main, "@formae.Sensitive\nv: String", &items);
    assert!(matches!(&found[..], [only] if only.contains("more than once")), "{found:?}");
}

#[test]
fn a_mistake_is_marked_although_a_variable_file_is_missing() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let file = r#"{"project": "garden", "environments": {"dev": {"varFiles": ["secrets.env"]}}}"#;
    std::fs::write(main.with_file_name("formwork.json"), file).expect("written");
    let found = errors(&mut editor, &main, "v: String", "new garden.Tree { label = properties.v; nmae = 1 }");
    for expected in ["secrets.env", "`nmae`"] {
        assert!(found.iter().any(|error| error.contains(expected)), "{found:?}");
    }
}

#[test]
fn an_unset_collection_causes_no_error_and_hides_none() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let wrong = r#"new garden.Tree { label = "b"; name = throw("no") }"#;
    for (variable, value) in [
        ("v: Listing<String>", "properties.v[2]"),
        ("v: List<String>", "properties.v.first"),
        ("v: Mapping<String, String>", r#"properties.v["a"]"#),
    ] {
        let items = format!("new garden.Tree {{ label = \"a\"; name = {value} }}\n{wrong}");
        assert_eq!(errors(&mut editor, &main, variable, &items), ["no"], "{value}");
    }
}

#[test]
fn a_prop_without_a_value_gets_a_dummy_value() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let variables = r#"properties { v = new formae.Prop { flag = "v" } }"#;
    for (rest, expected) in [("", 0), (".toUpperCase()", 0), (".trim().lenght", 1)] {
        editor.edit(&main, &(forma(&format!("properties.v.value{rest}")) + variables));
        let found = editor.checked(&main);
        assert_eq!(found.iter().filter(|finding| finding["severity"] == 1).count(), expected, "{found:?}");
    }
}
