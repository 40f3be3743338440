//! `lsp` with live state, through the binary.

#[path = "../../../../clients/lsp/tests/it/editor.rs"]
pub(super) mod editor;

use crate::common::Home;
use editor::{Editor, position};
use serde_json::{Value, json};

const SITE: &str = r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/target.pkl"

forma {
  new formae.Stack { label = "site" }
  new formae.Target { label = "here"; config = new target.Config { root = "ROOT" } }
  new fs.File { label = "page"; path = "page.txt"; content = "one" }
}
"#;

#[test]
fn drift_has_a_quick_fix_and_a_replacement_is_marked() {
    let home = Home::new();
    let main = home.path().join("main.pkl");
    let text = SITE.replace("ROOT", &home.path().display().to_string());
    home.write("main.pkl", &text);
    home.run(&["init", "--include", "local"]).ok();
    home.run(&["apply", "--yes"]).ok();
    home.write("page.txt", "two");
    home.run(&["sync"]).ok();
    // Only a call of the plugin could see this.
    home.write("page.txt", "three");

    let mut child = home.command(&["lsp"]).stdin(std::process::Stdio::piped()).spawn().expect("it starts");
    let input = child.stdin.take().expect("piped");
    let output = child.stdout.take().expect("piped");
    let mut editor = Editor::start(input, output, &json!({ "liveState": true }));
    editor.edit(&main, &text);
    let found = editor.checked(&main);
    let content = position(&text, "content");
    assert_eq!(found[0]["message"], "`content` of `page` was changed outside Formwork\nit is now \"two\"");
    assert_eq!((found.len(), &found[0]["range"]["start"]), (1, &content));
    let fixes = editor.at("codeAction", &main, &content);
    let range = json!({ "start": position(&text, "one\""), "end": position(&text, "\" }\n}") });
    assert_eq!(
        fixes[0]["edit"]["documentChanges"][0]["edits"],
        json!([{ "range": range, "newText": "two" }])
    );

    editor.edit(&main, &text.replace("\"one\"", "\"two\"").replace("page.txt", "other.txt"));
    assert_eq!(editor.at("codeAction", &main, &content), json!([]));
    let found = editor.checked(&main);
    assert_eq!(found[0]["message"], "An apply would replace `page`: `path` cannot change in place");
    assert_eq!(found.len(), 1, "{found:?}");

    let lock = std::fs::File::open(home.data().join("agent.lock")).expect("it exists");
    lock.try_lock().expect("the data directory is free between checks");
    editor.request("shutdown", &Value::Null);
    editor.send(r#"{"method": "exit"}"#);
    assert!(child.wait().expect("it ends").success());
}

#[test]
fn drift_with_a_secret_of_the_source_is_masked_and_has_no_quick_fix() {
    let home = Home::new();
    let main = home.path().join("main.pkl");
    let text = SITE.replace("ROOT", &home.path().display().to_string());
    home.write("main.pkl", &text);
    home.run(&["init", "--include", "local"]).ok();
    home.run(&["apply", "--yes"]).ok();
    home.write("page.txt", "key=canary-token-4711");
    home.run(&["sync"]).ok();

    let mut child = home.command(&["lsp"]).stdin(std::process::Stdio::piped()).spawn().expect("it starts");
    let input = child.stdin.take().expect("piped");
    let output = child.stdout.take().expect("piped");
    let mut editor = Editor::start(input, output, &json!({ "liveState": true }));
    // The state does not know this secret yet.
    let key = r#"new fs.File { label = "key"; path = "key.txt"; secretContent = formae.value("canary-token-4711").opaque }"#;
    let text = text.replace("new fs.File", &format!("{key}\n  new fs.File"));
    editor.edit(&main, &text);
    let found = json!(editor.checked(&main)).to_string();
    assert!(found.contains("it is now a secret value") && !found.contains("canary"), "{found}");
    assert_eq!(editor.at("codeAction", &main, &position(&text, "content = ")), json!([]));
    editor.request("shutdown", &Value::Null);
    editor.send(r#"{"method": "exit"}"#);
    assert!(child.wait().expect("it ends").success());
}

#[test]
fn a_fix_warns_until_the_stacks_of_the_other_environments_are_visible() {
    let home = Home::new();
    let other = "  new fs.File { label = \"more\"; path = \"more.txt\"; content = \"one\" }\n  new fs.File";
    let site = SITE.replace("ROOT", &home.path().display().to_string());
    let main = home.path().join("main.pkl");
    let text = site.replace("  new fs.File", other);
    home.write("main.pkl", &text);
    home.write("prod.pkl", site.replace("site", "prod").replace("here", "there").replace("page", "own"));
    home.run(&["init", "--include", "local"]).ok();
    home.write("formwork.json", r#"{"project": "site", "environments": {"dev": {}, "prod": {}}}"#);
    home.run(&["apply", "--environment", "dev", "--yes"]).ok();
    home.write("page.txt", "two");
    home.write("more.txt", "two");
    home.run(&["sync", "--environment", "dev"]).ok();

    let mut child = home.command(&["lsp"]).stdin(std::process::Stdio::piped()).spawn().expect("it starts");
    let input = child.stdin.take().expect("piped");
    let output = child.stdout.take().expect("piped");
    let mut editor = Editor::start(input, output, &json!({ "liveState": true, "environment": "dev" }));
    let mut titles = || -> Vec<Value> {
        editor.edit(&main, &text);
        editor.checked(&main);
        let fixes = editor.at("codeAction", &main, &position(&text, "more.txt"));
        fixes.as_array().expect("a list").iter().map(|fix| fix["title"].clone()).collect()
    };
    assert_eq!(titles(), ["Absorb this change of `more` (other environments may share this code: `prod`)"]);
    home.run(&["apply", "prod.pkl", "--environment", "prod", "--yes"]).ok();
    assert_eq!(titles(), ["Absorb this change of `more`", "Absorb all 2 changes that can be absorbed"]);
    drop(editor);
    child.wait().expect("it ends");
}
