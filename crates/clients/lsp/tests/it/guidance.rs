//! The editor says where a fault is and which setting corrects it.

use crate::editor::{Editor, position, uri};
use crate::{GARDEN, forma, message, project, ran_in_empty_home};
use serde_json::{Value, json};
use std::fs;
use std::time::{Duration, Instant};

fn configure(editor: &mut Editor, settings: &Value) {
    let params = json!({ "settings": { "formwork": settings } });
    editor.send(&json!({ "method": "workspace/didChangeConfiguration", "params": params }).to_string());
}

#[test]
fn a_forma_points_to_its_errors_in_other_files() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let garden = main.with_file_name("garden.pkl");
    fs::write(&garden, format!("{GARDEN}class Bed {{ kind: String; tree: String = kind }}"))
        .expect("written");
    let text = forma("new garden.Bed { kind = throw(\"no\") }.tree");
    editor.edit(&main, &text);
    let found = editor.checked(&main);
    assert!(matches!(&found[..], [only] if only["severity"] == 1), "{found:?}");
    editor.edit(&garden, &format!("{GARDEN}oak: String = throw(\"no\")"));
    editor.edit(&main, &forma("garden.oak"));
    let found = editor.checked(&main);
    assert_eq!((found.len(), &found[0]["severity"]), (1, &json!(3)), "{found:?}");
    assert_eq!(found[0]["range"]["start"], position(&text, "\"garden.pkl\""));
    assert_eq!(found[0]["relatedInformation"][0]["location"]["uri"], uri(&garden));
    assert_eq!(editor.checked(&garden)[0]["severity"], 1);
}

#[test]
fn a_missing_entry_is_reported_once() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    configure(&mut editor, &json!({ "entries": ["mian.pkl", "garden.pkl"] }));
    for _ in 0..2 {
        editor.edit(&main, "a = 1");
        editor.checked(&main);
    }
    assert!(matches!(&editor.shown[..], [only] if only.contains("`mian.pkl`")), "{:?}", editor.shown);
}

#[test]
fn without_the_setting_the_first_environment_of_the_file_is_used() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let file = r#"{"project": "garden", "environments": {"test": {"varFiles": ["test.env"]}, "live": {}}}"#;
    fs::write(main.with_file_name("formwork.json"), file).expect("written");
    fs::write(main.with_file_name("test.env"), "kind=oak\n").expect("written");
    let text = forma("properties.kind.length") + "class Input { kind: String }\nproperties: Input\n";
    fs::write(&main, &text).expect("written");
    editor.edit(&main, &text);
    let found = editor.checked(&main);
    assert!(message(&found[0]).starts_with("Expected value of type `String`"), "{found:?}");
}

#[test]
fn a_missing_value_names_the_environment_and_its_file_is_watched() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let file = r#"{"project": "garden", "environments": {"empty": {}, "dev": {"varFiles": ["dev.env"]}}}"#;
    fs::write(main.with_file_name("formwork.json"), file).expect("written");
    let variables = main.with_file_name("dev.env");
    fs::write(&variables, "kind=weed\n").expect("written");
    let text = forma("properties.kind") + "class Input { kind: \"oak\" | \"elm\" }\nproperties: Input\n";
    fs::write(&main, &text).expect("written");
    editor.edit(&main, &text);
    let found = editor.checked(&main);
    let has = |text: &str| found.iter().any(|finding| message(finding).contains(text));
    assert!(has("the setting `environment`"), "{found:?}");
    assert!(!has("has stopped"), "{found:?}");
    editor.edit(&main, &text.replace("properties.kind", "throw(properties.kind)"));
    let found = editor.checked(&main);
    let stopped = "Checking with the environment `empty` has stopped";
    assert!(found.iter().any(|finding| message(finding).contains(stopped)), "{found:?}");
    editor.edit(&main, &text);
    configure(&mut editor, &json!({ "environment": "dev" }));
    assert_eq!(editor.checked(&variables).len(), 1);
    fs::write(&variables, "kind=oak\n").expect("written");
    let began = Instant::now();
    while !editor.checked(&variables).is_empty() {
        assert!(began.elapsed() < Duration::from_secs(60), "the change was not noticed");
        std::thread::sleep(Duration::from_millis(100));
    }
}

#[test]
fn another_language_is_not_parsed_as_pkl() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    for (name, is_pkl) in [("dev.yaml", false), ("dev.pkl", true)] {
        let path = main.with_file_name(name);
        let document = json!({ "uri": uri(&path), "languageId": "yaml", "version": 1, "text": "- a" });
        let open = json!({ "method": "textDocument/didOpen", "params": { "textDocument": document } });
        editor.send(&open.to_string());
        assert_eq!(editor.checked(&path).is_empty(), !is_pkl, "{name}");
    }
}

#[test]
fn a_reference_shows_the_properties_of_its_resource() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let reference = r#"class Reference extends formae.Resolvable {
  hidden type = "GARDEN::Plant::Tree"
  hidden name: Reference = (this) { property = "name" }
}
"#;
    let garden = GARDEN.replace("  name: String", "  name: String\n  hidden res: Reference = new {}");
    let text = format!("{garden}{reference}local oak = new Tree {{}}\na = oak.res.name // here");
    editor.edit(&main, &text);
    let name = position(&text, "name // here");
    assert_eq!(
        editor.at("hover", &main, &name)["contents"]["value"],
        "name: Reference\n\nIts botanical name."
    );
    assert_eq!(editor.at("completion", &main, &name)["items"][0]["label"], "name");
}
