//! The command line, the editor and the MCP server say the same about the formae that the hints are tested with.

#[path = "../../../../languages/forma/tests/it/hint_cases.rs"]
mod hint_cases;

use super::lsp::editor::{Editor, position};
use super::mcp::Client;
use crate::common::{Agent, Home, finish};
use serde_json::{Value, json};
use std::io::BufReader;
use std::path::{Path, PathBuf};
use std::process::Stdio;

/// One case in this many is compared, unless `HINTS=all` is set: each costs two processes.
const STEP: usize = 12;

fn forma_tests() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../languages/forma/tests")
}

fn in_project(text: &str) -> String {
    text.replace("formae:/", "@formae/")
}

/// A project `p` with the cases' modules, and an editor.
fn project() -> (Home, Agent, Editor) {
    let home = Home::new();
    home.run(&["init", "p"]).ok();
    let fixtures = home.path().join("p/fixtures");
    std::fs::create_dir(&fixtures).expect("created");
    for entry in std::fs::read_dir(forma_tests().join("mistakes/fixtures")).expect("a folder") {
        let entry = entry.expect("an entry");
        let text = std::fs::read_to_string(entry.path()).expect("a text");
        std::fs::write(fixtures.join(entry.file_name()), in_project(&text)).expect("written");
    }
    let mut child = home.command(&["lsp"]).stdin(Stdio::piped()).spawn().expect("it starts");
    let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("pipes");
    (home, Agent::from(child), Editor::start(input, output, &Value::Null))
}

#[test]
fn the_editor_and_an_assistant_get_the_hints_of_the_command_line() {
    let (home, _server, mut editor) = project();
    let mut child = home.command(&["mcp", "p"]).stdin(Stdio::piped()).spawn().expect("it starts");
    let (input, output) = child.stdin.take().zip(child.stdout.take()).expect("pipes");
    let _assistant = Agent::from(child);
    let mut client = Client { input, output: BufReader::new(output) };
    let about = json!({ "name": "editor", "version": "1" });
    let handshake = json!({ "protocolVersion": "2025-11-25", "capabilities": {}, "clientInfo": about });
    client.exchange(json!({ "id": 0, "method": "initialize", "params": handshake }));

    let step = if std::env::var("HINTS").is_ok_and(|which| which == "all") { 1 } else { STEP };
    let main = home.path().join("p/main.pkl");
    let mut wrong = Vec::new();
    for case in hint_cases::cases(&forma_tests()).iter().step_by(step) {
        let source = in_project(&case.source);
        home.write("p/main.pkl", &source);
        let mut command = home.command(&["validate"]);
        let printed = finish(command.current_dir(home.path().join("p")).spawn().expect("it starts")).stderr;
        editor.edit(&main, &source);
        let shown = editor.checked(&main);
        let answer = client.call("validate", &json!({}), &Value::Null);

        // The editor names files by their whole paths or from its own directory, and repeats an error of another file after a lead-in.
        let folder = format!("{}/", home.path().join("p").display());
        let messages = shown.iter().filter_map(|found| found["message"].as_str());
        let messages: Vec<String> =
            messages.map(|message| message.replace(&folder, "").replace("at: p/", "at: ")).collect();
        let expected = &case.steps[0].1;
        let mut problems =
            ["errors", "warnings"].into_iter().filter_map(|kind| answer[kind].as_array()).flatten();
        let is_same = problems.any(|problem| {
            let notes = problem["notes"].as_array().into_iter().flatten();
            let mut lines: Vec<String> = (std::iter::once(&problem["message"]).chain(notes))
                .filter_map(|line| line.as_str().map(str::to_owned))
                .collect();
            let hint = problem["hint"].as_str();
            let is_printed = lines.iter().map(String::as_str).chain(hint).all(|line| printed.contains(line));
            lines.extend(hint.map(|hint| format!("hint: {hint}")));
            let text = lines.join("\n");
            is_printed && text.contains(expected) && messages.iter().any(|message| message.ends_with(&text))
        });
        if !is_same {
            wrong.push(format!("{source}{printed}\neditor: {}\nassistant: {answer}", json!(shown)));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n\n"));
}

#[test]
fn a_misspelt_name_has_a_quick_fix() {
    let (home, _server, mut editor) = project();
    let main = home.path().join("p/main.pkl");
    for (case, wrong, meant) in [
        ("|>> GATE{ingress { new { from_port = 80 } } }", "from_port", "fromPort"),
        ("NOTE_B |>> b; NOTE{path = b.res.arnn }", "arnn", "arn"),
        ("|>> new vault.Nott { label = \"a\" }", "Nott", "Note"),
        ("local region = \"eu\" |>> NOTE{path = regoin }", "regoin", "region"),
    ] {
        let source = in_project(&hint_cases::source("extends", case));
        editor.edit(&main, &source);
        assert!(!editor.checked(&main).is_empty(), "{case}");
        let fixes = editor.at("codeAction", &main, &position(&source, wrong));
        let edit = &fixes[0]["edit"]["documentChanges"][0]["edits"][0];
        let number = |end: &str, unit: &str| {
            usize::try_from(edit["range"][end][unit].as_u64().expect("a position")).expect("a small number")
        };
        let line = source.lines().nth(number("start", "line")).expect("a line");
        let mut edited = line.to_owned();
        let new = edit["newText"].as_str().expect("a text");
        edited.replace_range(number("start", "character")..number("end", "character"), new);
        assert_eq!(edited, line.replace(wrong, meant), "{fixes}");
    }
}
