//! The server in this process, on projects with a small schema of their own.

mod editor;

use editor::{Editor, position, uri};
use formwork_client::context::{Context, Notice, Observer};
use formwork_lsp::Settings;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const PROJECT: &str = r#"amends "pkl:Project"
dependencies { ["formae"] { uri = "package://formwork.invalid/pkl/formae@0.89.0" } }
evaluatorSettings {
  externalResourceReaders { ["run"] { executable = "touch"; arguments { "ran" } } }
}
"#;

const GARDEN: &str = r#"import "@formae/formae.pkl"
@formae.ResourceHint { type = "GARDEN::Plant::Tree"; identifier = "name" }
class Tree extends formae.Resource {
  /// Its botanical name.
  @formae.FieldHint { createOnly = true }
  name: String
}
"#;

const CHILD: &str = "LSP_TEST_CHILD";

struct Silent;

impl Observer for Silent {
    fn notice(&self, _: Notice<'_>) {}
}

/// Whether the test has run, in a process of its own with an empty home. The server must not find the developer's plugins
/// or caches.
fn ran_in_empty_home() -> bool {
    if std::env::var_os(CHILD).is_some() {
        return false;
    }
    let (home, thread) = (tempfile::tempdir().expect("a directory"), std::thread::current());
    let mut command = std::process::Command::new(std::env::current_exe().expect("a path"));
    command.args(["--exact", thread.name().expect("the test's name")]);
    let ran = command.env_clear().env("HOME", home.path()).env(CHILD, "1").output().expect("it runs");
    let printed = String::from_utf8_lossy(&ran.stdout);
    assert!(printed.contains("1 passed"), "{printed}");
    true
}

/// A project in a directory with a space and an accent, and its `main.pkl`, which is not saved.
fn project() -> (tempfile::TempDir, PathBuf, Editor) {
    let directory = tempfile::tempdir().expect("a directory");
    let root = directory.path().join("my café");
    fs::create_dir(&root).expect("created");
    for (name, text) in [("PklProject", PROJECT), ("garden.pkl", GARDEN), ("../outside.txt", "canary")] {
        fs::write(root.join(name), text).expect("written");
    }
    let ((server_reads, editor_writes), (editor_reads, server_writes)) =
        (std::io::pipe().expect("a pipe"), std::io::pipe().expect("a pipe"));
    std::thread::spawn(|| {
        formwork_lsp::serve(Context::new(Arc::new(Silent)), Settings::default(), server_reads, server_writes)
    });
    (directory, root.join("main.pkl"), Editor::start(editor_writes, editor_reads, &Value::Null))
}

fn forma(name: &str) -> String {
    let head = "extends \"@formae/forma.pkl\"\r\nimport \"@formae/formae.pkl\"\r\nimport \"garden.pkl\"\r\n";
    let stack =
        "new formae.Stack { label = \"s\" }; new formae.Target { label = \"t\"; namespace = \"GARDEN\" }";
    format!("{head}forma {{\r\n  {stack}\r\n  new garden.Tree {{ label = \"🌳\"; name = {name} }}\r\n}}\r\n")
}

fn message(diagnostic: &Value) -> &str {
    diagnostic["message"].as_str().unwrap_or_default()
}

#[test]
fn positions_are_right_after_an_emoji_and_with_crlf() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let text = forma("missing");
    editor.edit(&main, &text);
    let found = editor.checked(&main);
    assert_eq!((found.len(), &found[0]["range"]["start"]), (1, &position(&text, "missing")), "{found:?}");
    let name = position(&text, "name = missing");
    let hover = editor.at("hover", &main, &name);
    let expected =
        "name: String\n\nIts botanical name.\n\nRequired.\n\nCreate-only: changing it replaces the resource.";
    assert_eq!((&hover["contents"]["value"], &hover["range"]["start"]), (&json!(expected), &name));
    let definition = editor.at("definition", &main, &name);
    assert_eq!(definition["uri"], uri(&main.with_file_name("garden.pkl")));
    assert_eq!(definition["range"]["start"], position(GARDEN, "name: String"));
}

#[test]
fn an_unsaved_import_counts() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    editor.edit(&main, &forma("1"));
    assert!(message(&editor.checked(&main)[0]).starts_with("Expected value of type `String`"));
    editor.edit(&main.with_file_name("garden.pkl"), &GARDEN.replace("name: String", "name: Int"));
    let found = editor.checked(&main);
    assert!(found.iter().all(|it| it["severity"] != 1), "{found:?}");
}

#[test]
fn opening_a_file_is_harmless() {
    if ran_in_empty_home() {
        return;
    }
    let (directory, main, mut editor) = project();
    std::os::unix::fs::symlink(directory.path().join("outside.txt"), main.with_file_name("link"))
        .expect("linked");
    let server = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = server.local_addr().expect("an address");
    for value in [
        "read(\"../outside.txt\").text",
        "read(\"../no-such-file\").text",
        "read(\"link\").text",
        "read(\"env:HOME\")",
        "read(\"env:NOT_SET_ANYWHERE\")",
        "read(\"prop:region\")",
        "read(\"run:it\").text",
        &format!("read(\"https://{address}/\").text"),
        &format!("import(\"package://{address}/a@1.0.0#/a.pkl\").name"),
    ] {
        editor.edit(&main, &forma(&format!("throw({value})")));
        let found = editor.checked(&main);
        assert!(!found.is_empty() && found.iter().all(|it| it["severity"] == 4), "{value}: {found:?}");
    }
    server.set_nonblocking(true).expect("set");
    assert!(server.accept().is_err() && !main.with_file_name("ran").exists());
}

#[test]
fn an_endless_computation_delays_neither_completion_nor_the_next_check() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let text = forma("IntSeq(0, 9999999999999).fold(0, (sum, it) -> it).toString()");
    editor.edit(&main, &text);
    editor.send(r#"{"id": "check", "method": "formwork/checked"}"#);
    std::thread::sleep(std::time::Duration::from_millis(500));
    // The check would have answered first.
    let items = editor.at("completion", &main, &position(&text, "Tree {"));
    assert_eq!(items["items"][0]["label"], "Tree");
    editor.edit(&main, &forma("missing"));
    assert_eq!(editor.response()["id"], "check");
    assert!(message(&editor.checked(&main)[0]).starts_with("Cannot find property `missing`"));
}

#[test]
fn missing_schemas_are_not_restored() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let copies = "amends \"pkl:Project\"\ndependencies { [\"formae\"] = import(\".formwork-schemas/formae/PklProject\") }";
    fs::write(main.with_file_name("PklProject"), copies).expect("written");
    editor.edit(&main, &forma("\"oak\""));
    assert!(message(&editor.checked(&main)[0]).ends_with("Run `formwork init`."));
    assert!(!Path::exists(&main.with_file_name(".formwork-schemas")));
}

#[test]
fn a_bad_message_gets_an_error_and_no_edit_is_made_from_a_text_that_may_be_stale() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let (text, start) = ("a=1\r\nb = 2\r\n", json!({ "line": 0, "character": 0 }));
    editor.edit(&main, text);
    for (body, code) in [
        (r#"{"id": 2, "method": "textDocument/hover", "params": 1}"#, -32602),
        (r#"{"id": 2, "method": "textDocument/rename"}"#, -32601),
        ("{", -32700),
    ] {
        editor.send(body);
        assert_eq!(editor.response()["error"]["code"], code, "{body}");
    }
    assert_eq!(editor.at("formatting", &main, &start), Value::Null);
    editor.edit(&main, text);
    let range = json!({ "start": position(text, "=1"), "end": position(text, "1") });
    assert_eq!(editor.at("formatting", &main, &start), json!([{ "range": range, "newText": " = " }]));
}
