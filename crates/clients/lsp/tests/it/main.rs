//! The server in this process, on projects with a small schema of their own.

mod dummy_values;
mod editor;
mod guidance;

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
    let home = tempfile::tempdir().expect("a directory");
    let thread = std::thread::current();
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
    let (server_reads, editor_writes) = std::io::pipe().expect("a pipe");
    let (editor_reads, server_writes) = std::io::pipe().expect("a pipe");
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
    assert!(found.iter().all(|diagnostic| diagnostic["severity"] != 1), "{found:?}");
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
        let (notes, hints): (Vec<_>, Vec<_>) = found.iter().partition(|finding| finding["severity"] == 3);
        assert!(!hints.is_empty() && hints.iter().all(|hint| hint["severity"] == 4), "{value}: {found:?}");
        assert!(matches!(notes[..], [note] if message(note).contains("has stopped")), "{value}: {found:?}");
    }
    server.set_nonblocking(true).expect("set");
    assert!(server.accept().is_err() && !main.with_file_name("ran").exists());
}

#[test]
fn a_module_path_does_not_lead_out_of_the_project() {
    if ran_in_empty_home() {
        return;
    }
    let (directory, main, mut editor) = project();
    let outside = directory.path().join("outside.txt");
    let (pipe, _writer) = std::io::pipe().expect("a pipe");
    let pipe_path = PathBuf::from(format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&pipe)));
    for (link, target) in [
        ("plain/circle", Path::new(".")),
        ("linked/next", Path::new("../other")),
        ("other/out", outside.as_path()),
        ("piped/in", pipe_path.as_path()),
    ] {
        let link = main.with_file_name(link);
        fs::create_dir_all(link.parent().expect("a parent")).expect("created");
        std::os::unix::fs::symlink(target, link).expect("linked");
    }
    fs::write(main.with_file_name("plain/own"), "inside").expect("written");
    let settings = "evaluatorSettings {\n  modulePath { \"plain\"; \"linked\"; \"piped\" }";
    fs::write(main.with_file_name("PklProject"), PROJECT.replace("evaluatorSettings {", settings))
        .expect("written");
    let absolute = outside.display().to_string().replace('/', "%2F");
    for (path, expected) in [
        ("own", "inside"),
        ("next/out", "Cannot find"),
        ("in", "Cannot find"),
        (absolute.as_str(), "Refusing"),
    ] {
        editor.edit(&main, &forma(&format!("throw(read(\"modulepath:/{path}\").text)")));
        let found = editor.checked(&main);
        assert!(message(&found[0]).starts_with(expected), "{path}: {found:?}");
    }
}

#[test]
fn a_variable_file_is_not_read_from_a_pipe() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let (pipe, _writer) = std::io::pipe().expect("a pipe");
    let target = format!("/dev/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&pipe));
    std::os::unix::fs::symlink(target, main.with_file_name("dev.yaml")).expect("linked");
    let params = json!({ "settings": { "formwork": { "varFiles": ["dev.yaml"] } } });
    editor.send(&json!({ "method": "workspace/didChangeConfiguration", "params": params }).to_string());
    editor.edit(&main, &forma("\"oak\""));
    let found = editor.checked(&main);
    assert!(message(&found[0]).contains("not a regular file"), "{found:?}");
}

#[test]
fn a_description_has_no_secret_no_image_and_no_endless_type() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let wide = ["T"; 100].join("|");
    let text = format!(
        "/// ![logo](logo.png)\n@Sensitive\nkey: String = \"canary\"\ntypealias A<T> = {wide}\na: A<A<A<Int>>>\nwide = a\nb = a"
    );
    editor.edit(&main, &text);
    let items = editor.at("completion", &main, &json!({ "line": 6, "character": 5 }));
    let items = items["items"].as_array().expect("items");
    let item = |label: &str| items.iter().find(|item| item["label"] == label).expect(label);
    let expected = "!\u{200b}[logo](logo.png)\n\nSecret: its value is never shown.";
    assert_eq!(item("key")["documentation"]["value"], expected);
    assert!(item("wide")["detail"].as_str().is_some_and(|detail| detail.len() < 20_000));
}

#[test]
fn a_text_with_a_lone_surrogate_is_checked_and_not_edited() {
    if ran_in_empty_home() {
        return;
    }
    let (_directory, main, mut editor) = project();
    let document = json!({ "uri": uri(&main), "languageId": "pkl", "version": 1, "text": "TEXT" });
    let open =
        json!({ "method": "textDocument/didOpen", "params": { "textDocument": document } }).to_string();
    let text = r#"a=\"\ud800\ud83c\udf33\\\\ud800\udc00\""#;
    editor.send(&open.replace("TEXT", text));
    assert_eq!(editor.at("formatting", &main, &position("a", "a")), Value::Null);
    let symbols = editor.at("documentSymbol", &main, &position("a", "a"));
    assert_eq!(symbols[0]["location"]["range"]["end"]["character"], 15);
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
    let text = "a=1\r\nb = 2\r\n";
    let start = json!({ "line": 0, "character": 0 });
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
