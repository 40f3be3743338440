//! Documents with references, and operations on references, through the real binary.

use crate::common::{Home, Ran, canary};
use crate::formae::round_trips::assert_unchanged;
use crate::planning::reach::World;
use formwork_core_model::OperationErrorCode;
use formwork_plugin_fake_cloud::{Rule, Script};
use serde_json::{Value, json};
use std::fs;

fn run(home: &Home, line: &str) -> Ran {
    home.run(&line.split(' ').collect::<Vec<_>>())
}

fn project() -> Home {
    let home = Home::new();
    run(&home, "init . --include local").ok();
    fs::create_dir_all(home.path().join("files")).expect("it can be created");
    home
}

/// Writes a forma with the file `a`, which has this content, and some resources that refer to it.
fn write(home: &Home, content: &str, resources: &str) {
    let forma = format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
import "@local/random.pkl"
import "@local/target.pkl"
local a = new fs.File {{ label = "a"; path = "a.txt"; content = "{content}" }}
local absent = (a.res) {{ property = "nothing" }}
outputs {{ parts = a.res.content.split(","); fallback = absent.orElse(7) }}
forma {{
  new formae.Stack {{ label = "s" }}
  new formae.Target {{ label = "t"; config = new target.Config {{ root = "{}" }} }}
  a
{resources}
}}
"#,
        home.path().join("files").display()
    );
    home.write("main.pkl", &forma);
}

fn read(home: &Home, file: &str) -> String {
    fs::read_to_string(home.path().join("files").join(file)).expect("it is there")
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).expect("it is JSON")
}

#[test]
fn documents_apply_follow_their_references_and_are_extracted() {
    let resources = r#"
new fs.File { label = "json"; path = "d.json"; content = formae.json(new Dynamic {
  text = "<\(a.res.content)>"
  size = a.res.size
  parts = a.res.content.split(",")
  fallback = absent.orElse(List("none"))
}) }
new fs.File { label = "yaml"; path = "d.yaml"
  contentBase64 = formae.base64(formae.yaml(Map("no", formae.json(List(a.res.content.split(",").at(1))))))
}
new fs.File { label = "named"; path = formae.embed("\(a.res.path.split(".").at(0).toUpperCase()).md"); content = "x" }"#;
    let home = project();
    write(&home, r#"one,\"two\"\n"#, resources);
    run(&home, "plan --out the.plan").ok();
    run(&home, "apply --plan the.plan --yes").ok();
    assert_eq!(
        parsed(&read(&home, "d.json")),
        json!({ "text": "<one,\"two\"\n>", "size": 10, "parts": ["one", "\"two\"\n"], "fallback": ["none"] })
    );
    assert_eq!(read(&home, "d.yaml"), concat!(r#""no": "[\"\\\"two\\\"\\n\"]""#, "\n"));
    assert_eq!(read(&home, "A.md"), "x");
    run(&home, "plan --detailed-exitcode").ok();

    write(&home, "3,4", resources);
    run(&home, "apply --yes").ok();
    assert_eq!(parsed(&read(&home, "d.json"))["parts"], json!(["3", "4"]));
    assert_eq!(
        home.json(&["output", "--output-consumer", "machine"]),
        json!({ "parts": ["3", "4"], "fallback": 7 })
    );

    run(&home, "extract out").ok();
    let extracted = fs::read_to_string(home.path().join("out/main.pkl")).expect("it is there");
    for call in ["formae.json(", "formae.base64(", r#".split(",").at(1)"#, ".orElse(", ".toUpperCase()"] {
        assert!(extracted.contains(call), "{call}: {extracted}");
    }
    assert_unchanged(&home, "out/main.pkl", &[]);
    run(&home, "destroy main.pkl --yes").ok();
    for file in ["a.txt", "d.json", "d.yaml", "A.md"] {
        assert!(!home.path().join("files").join(file).exists(), "{file}");
    }
}

#[test]
fn an_operation_that_fails_stops_before_the_provider_is_called() {
    let home = project();
    write(
        &home,
        "a,b",
        r#"new fs.File { label = "b"; path = "b"; content = a.res.content.split(",").at(2) }"#,
    );
    let reason = "from `s/a.content`: `at(2)` is out of range for a list of length 2";
    // The value is unknown to the first plan, and known to the second.
    for command in ["apply --yes", "plan"] {
        let shown = run(&home, command).exits(1).shown();
        assert!(shown.split_whitespace().collect::<Vec<_>>().join(" ").contains(reason), "{shown}");
        assert!(!home.path().join("files/b").exists());
    }
    run(&home, "destroy main.pkl --yes").ok();
}

#[test]
fn a_document_with_secrets_is_secret_and_stable() {
    const LITERAL: &str = "Lk4LiTeRaLcAnArY";
    let resources = format!(
        r#"
local drawn = new random.Password {{ label = "drawn"; length = 24; specialCharacters = "\"\\"; minSpecial = 4 }}
drawn
new fs.File {{ label = "raw"; path = "raw"; secretContent = drawn.res.secretValue }}
new fs.File {{ label = "both"; path = "both"; content = formae.json(Map(
  "drawn", drawn.res.secretValue, "literal", formae.value("{LITERAL}").opaque, "size", a.res.size)) }}"#
    );
    let home = project();
    write(&home, "a,b", &resources);
    let mut shown = run(&home, "apply --yes").ok().shown();
    let drawn = read(&home, "raw");
    assert_eq!(parsed(&read(&home, "both")), json!({ "drawn": drawn, "literal": LITERAL, "size": 3 }));
    shown += &run(&home, "plan --detailed-exitcode").ok().shown();
    for command in
        ["eval main.pkl", "inventory resources --output-consumer machine", "extract --output-schema json"]
    {
        shown += &run(&home, command).ok().shown();
    }
    assert_eq!(canary::found(&[LITERAL], shown.as_bytes()), Vec::<&str>::new());
    assert!(!shown.contains(json!(drawn).to_string().trim_matches('"')), "{shown}");

    write(&home, "a,b", &resources.replace(LITERAL, "another one"));
    run(&home, "apply --yes").ok();
    assert_eq!(parsed(&read(&home, "both"))["literal"], "another one");
    run(&home, "plan --detailed-exitcode").ok();
}

#[test]
fn the_text_of_a_value_that_is_secret_as_a_whole_is_stored_encrypted() {
    const LITERAL: &str = "Wh0lEcAnArY";
    let resources = format!(
        r#"
local document = formae.json(Map("{LITERAL}", List("{LITERAL}", 5), "name", "marked", "size", a.res.size))
new fs.File {{ label = "marked"; path = "marked"; secretContent = formae.value(document).opaque }}
new fs.File {{ label = "typed"; path = "typed"; secretContent = formae.value(document) }}
new fs.File {{ label = "url"; path = "url"; content = formae.embed("u:{LITERAL}@\(a.res.path)").opaque }}"#
    );
    let home = project();
    write(&home, "a,b", &resources);
    let mut shown = run(&home, "plan --out the.plan").ok().shown();
    shown += &String::from_utf8_lossy(&fs::read(home.path().join("the.plan")).expect("it is there"));
    shown += &run(&home, "apply --plan the.plan --yes").ok().shown();
    for file in ["marked", "typed"] {
        assert_eq!(parsed(&read(&home, file)), json!({ LITERAL: [LITERAL, 5], "name": "marked", "size": 3 }));
    }
    assert_eq!(read(&home, "url"), format!("u:{LITERAL}@a.txt"));
    shown += &run(&home, "plan --detailed-exitcode").ok().shown();
    let inventory = run(&home, "inventory resources --output-consumer machine").ok().shown();
    // A literal is not redacted where it is another property's value.
    assert!(inventory.replace(' ', "").contains(r#""path":"marked""#), "{inventory}");
    assert_eq!(canary::found(&[LITERAL], (shown + &inventory).as_bytes()), Vec::<&str>::new());
    assert_eq!(canary::in_files(&[LITERAL], &home.data()), Vec::<String>::new());
}

#[test]
fn the_checksum_of_secret_content_is_secret_also_through_a_reference() {
    const CHECKSUMS: [&str; 2] = [
        "62b86f62187fd8fb495903dd40917fa3896bf1530563a78544bda6d2ef7e8028",
        "7091891852eba8b3c5d7552018b7bba220af4e56922674ce7d4d0b77cc134ad3",
    ];
    let home = project();
    let declare = |pin: &str, path: &str| {
        let resources = format!(
            r#"
local pin = new fs.File {{ label = "pin"; path = "pin"; content = formae.embed("{pin}\(a.res.path)").opaque }}
pin
new fs.File {{ label = "whole"; path = "whole"; content = pin.res.sha256 }}
new fs.File {{ label = "part"; path = {path}; content = formae.embed("sum \(pin.res.sha256)") }}"#
        );
        write(&home, "a,b", &resources);
    };
    declare("4711", "pin.res.sha256");
    let mut shown = run(&home, "plan").exits(1).shown();
    assert!(shown.contains("is a secret, but it identifies"), "{shown}");
    for (pin, checksum) in ["4711", "0815"].into_iter().zip(CHECKSUMS) {
        declare(pin, r#""part""#);
        shown += &run(&home, "apply --yes").ok().shown();
        assert_eq!(
            [read(&home, "whole"), read(&home, "part")],
            [checksum.to_owned(), format!("sum {checksum}")]
        );
        shown += &run(&home, "plan --detailed-exitcode").ok().shown();
    }
    assert_eq!(canary::found(&CHECKSUMS, shown.as_bytes()), Vec::<&str>::new());
    assert_eq!(canary::in_files(&CHECKSUMS, &home.data()), Vec::<String>::new());
}

#[test]
fn an_output_that_fails_is_reported() {
    let home = project();
    let write = |content: &str| {
        write(&home, content, "");
        let forma = fs::read_to_string(home.path().join("main.pkl")).expect("it is there");
        home.write("main.pkl", forma.replace(r#".split(",")"#, r#".split(",").at(2)"#));
    };
    write("a,b");
    let shown = run(&home, "apply --yes").ok().shown();
    assert!(shown.contains("warning: the output `parts` has no value"), "{shown}");
    let shown = run(&home, "plan").exits(1).shown();
    assert!(shown.contains("Cannot compute the output `parts`"), "{shown}");
    write("a,b,c");
    let shown = run(&home, "apply --yes").ok().shown();
    assert!(!shown.contains("has no value"), "{shown}");
}

#[test]
fn the_length_of_a_placeholder_is_a_warning_outside_constraints() {
    let home = project();
    let warns = |declaration: &str| {
        let file = r#"new fs.File { label = "b"; path = "b"; content = formae.json(List(it)) }"#;
        write(&home, "a", &format!("local it{declaration}\n{file}"));
        run(&home, "plan").ok().shown().contains("`length` counts")
    };
    assert!(warns(r#" = "x\(a.res.path)".length"#));
    assert!(!warns(r#": String(length > 0) = "x\(a.res.path)""#));
}

#[test]
fn a_subscript_into_a_placeholder_is_an_error() {
    let home = project();
    write(&home, "a", r#"new fs.File { label = "b"; path = "b"; content = "x\(a.res.path)"[3] }"#);
    let shown = run(&home, "plan").exits(1).shown();
    assert!(shown.contains("`[]` is applied to a string with a reference"), "{shown}");
}

#[test]
fn a_provider_that_decodes_a_document_cannot_show_its_secret() {
    let world = World::new();
    let forma = format!(
        r#"extends "@formae/forma.pkl"
import "@formae/formae.pkl"
import "generic.pkl"
import "target.pkl" as cloud
local secret = formae.value("Pw\"cAnArY\u{{7f}}one").opaque
forma {{
  new formae.Stack {{ label = "net" }}
{}
  new generic.Service {{ label = "s"; name = "s"
    text = formae.base64(formae.yaml(List(formae.yaml(List(formae.json(secret), formae.base64(secret).toUpperCase())))))
  }}
}}"#,
        world.target("a", "token-1")
    );
    world.home.write("net.pkl", forma);
    let message = r#"bad: Pw\\\\\\\"cAnArY\\\\u007fone or UHCIY0FUQXJZF29UZQ== here"#;
    let rules = vec![Rule::any().label("s").refuse(OperationErrorCode::InvalidRequest, message)];
    world.cloud("a").script(&Script { rules, ..Script::default() }).expect("it can be written");
    let shown = world.apply("net.pkl", &[]).exits(1).shown();
    assert!(shown.contains("bad: (secret) or (secret) here"), "{shown}");
}
