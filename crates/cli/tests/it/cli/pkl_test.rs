//! `formwork pkl test`.

use crate::common::{Home, Ran};
use std::fs;

fn test(home: &Home, arguments: &[&str]) -> Ran {
    home.run(&[&["pkl", "test"], arguments].concat())
}

#[test]
fn exit_codes_tell_what_came_of_the_tests() {
    let home = Home::new();
    home.write("good.pkl", "amends \"pkl:test\"\nfacts { [\"f\"] { true } }\n");
    home.write("bad.pkl", "amends \"pkl:test\"\nfacts { [\"f\"] { 1 == 2 } }\n");
    home.write("cut.pkl", "amends \"pkl:test\"\nfacts {\n");
    home.write("shown.pkl", "amends \"pkl:test\"\nexamples { [\"e\"] { 1; \"two\" } }\n");
    let summary = "100.0% tests pass [1 passed], 100.0% asserts pass [1 passed]\n";
    let ran = test(&home, &["good.pkl"]).ok();
    assert_eq!(ran.stdout, format!("module good\n  facts\n    ✔ f\n\n{summary}"));
    let ran = test(&home, &["good.pkl", "bad.pkl"]).exits(1);
    assert!(ran.stdout.contains("\n    ✘ f\n       1 == 2 (file://"), "{}", ran.stdout);
    assert!(ran.stdout.ends_with("50.0% tests pass [1/2 failed], 50.0% asserts pass [1/2 failed]\n"));
    let ran = test(&home, &["good.pkl", "cut.pkl"]).exits(10);
    assert!(ran.stderr.starts_with("Error evaluating module ") && ran.stdout.ends_with(summary));
    let ran = test(&home, &["shown.pkl"]).exits(10);
    assert!(ran.stdout.ends_with("1 examples written\n"), "{}", ran.stdout);
    test(&home, &["shown.pkl"]).ok();
    let kept = fs::read_to_string(home.path().join("shown.pkl-expected.pcf")).expect("written");
    assert_eq!(kept, "examples {\n  [\"e\"] {\n    1\n    \"two\"\n  }\n}\n");
    home.write("shown.pkl", "amends \"pkl:test\"\nexamples { [\"e\"] { 1; \"three\" } }\n");
    test(&home, &["shown.pkl"]).exits(1);
    assert!(home.path().join("shown.pkl-actual.pcf").is_file());
    test(&home, &["shown.pkl", "--overwrite"]).exits(10);
    assert!(!home.path().join("shown.pkl-actual.pcf").exists());
    test(&home, &["shown.pkl"]).ok();
    test(&home, &[]).exits(1);
}

#[test]
fn the_tests_of_a_project_run_by_themselves() {
    let home = Home::new();
    home.write("PklProject", "amends \"pkl:Project\"\ntests { ...import*(\"**.test.pkl\").keys }\n");
    home.write("a.test.pkl", "amends \"pkl:test\"\nfacts { [\"f\"] { true } }\n");
    let ran = test(&home, &["--junit-reports", "reports"]).ok();
    assert!(ran.stdout.starts_with("module a.test\n"), "{}", ran.stdout);
    let report = fs::read_to_string(home.path().join("reports/a.test.xml")).expect("written");
    assert!(report.contains("<testsuite name=\"a.test\" tests=\"1\" failures=\"0\">"), "{report}");
    let all =
        ["--junit-reports", "all", "--junit-aggregate-reports", "--junit-aggregate-suite-name", "birds"];
    test(&home, &all).ok();
    let report = fs::read_to_string(home.path().join("all/birds.xml")).expect("written");
    assert!(report.contains("<testsuites name=\"birds\" tests=\"1\" failures=\"0\">"), "{report}");
}

#[test]
fn examples_of_a_module_are_written_however_its_file_is_named() {
    let home = Home::new();
    home.write("two eggs.pkl", "amends \"pkl:test\"\nexamples { [\"e\"] { 1 } }\n");
    let kept = home.path().join("two eggs.pkl-expected.pcf");
    let path = home.path().join("two eggs.pkl").display().to_string().replace(' ', "%20");
    for start in ["file:", "file://", "file://localhost"] {
        test(&home, &[&format!("{start}{path}")]).exits(10);
        assert!(kept.is_file(), "{start}");
        fs::remove_file(&kept).expect("removed");
    }
}

#[test]
fn two_modules_do_not_write_one_report() {
    let home = Home::new();
    for (file, name) in [("1.pkl", "`a/b`"), ("2.pkl", "a_b")] {
        let text = format!("module {name}\namends \"pkl:test\"\nfacts {{ [\"f\"] {{ true }} }}\n");
        home.write(file, text);
    }
    let ran = test(&home, &["--junit-reports", "reports", "1.pkl", "2.pkl"]).exits(10);
    assert!(ran.stderr.contains("A report with the same name was already generated."), "{}", ran.stderr);
    let report = fs::read_to_string(home.path().join("reports/a_b.xml")).expect("written");
    assert!(report.contains("<testsuite name=\"a/b\""), "{report}");
}

#[test]
fn the_minimal_reporter_lists_only_failures() {
    let home = Home::new();
    home.write("t.pkl", "amends \"pkl:test\"\nfacts { [\"right\"] { true }; [\"wrong\"] { false } }\n");
    let report = test(&home, &["--test-reporter", "minimal", "t.pkl"]).exits(1).stdout;
    assert!(report.contains("✘ wrong") && !report.contains("right"), "{report}");
}

#[test]
fn a_failed_fact_shows_the_values_that_decide_it() {
    let home = Home::new();
    let facts = [
        "ports.length == 2 && ports.first == 443",
        "for (port in List(22)) { ports.contains(port) }",
        "let (rest = ports.drop(1)) rest.isEmpty || !(rest is List)",
    ];
    let module = format!(
        "amends \"pkl:test\"\nlocal ports = List(80, 443)\nfacts {{ [\"f\"] {{\n{}\n}} }}\n",
        facts.join("\n")
    );
    home.write("t.pkl", module);
    let values = |flags: &[&str]| -> Vec<String> {
        let report = test(&home, flags).exits(1).stdout;
        report.lines().filter_map(|line| line.strip_prefix("         ")).map(str::to_owned).collect()
    };
    assert_eq!(
        values(&["t.pkl"]),
        ["ports.first = 80", "ports = List(80, 443)", "port = 22", "rest = List(443)"]
    );
    assert!(values(&["t.pkl", "--no-power-assertions"]).is_empty());
}

#[test]
fn a_failed_fact_names_references_and_shows_no_secret() {
    let home = Home::new();
    home.run(&["init", ".", "--include", "local"]).ok();
    let module = r#"amends "pkl:test"
import "@formae/formae.pkl"
import "@local/fs.pkl"
local file = new fs.File { label = "file"; path = "a" }
local key = formae.value("canary").opaque
local url = "\(key)@\(file.res.path)"
facts { ["f"] { key == null; url == "" } }
"#;
    home.write("t.pkl", module);
    let report = test(&home, &["t.pkl"]).exits(1).stdout;
    assert!(report.contains(r#"url = "${…}@${file.path}""#) && !report.contains("canary"), "{report}");
}

#[test]
fn a_failed_fact_shows_no_typed_object_and_no_long_opaque_value() {
    let home = Home::new();
    home.run(&["init", ".", "--include", "local"]).ok();
    let module = r#"amends "pkl:test"
import "@formae/formae.pkl"
import "@local/fs.pkl"
local key = "canary".repeat(300)
local files = List(new fs.File { label = "file"; path = "a"; secretContent = key })
local opaque = new formae.Value { value = key; visibility = "Opaque" }
local data = new Dynamic { ports = new Listing { 80 } }
facts { ["f"] { files.every((it) -> it.path == "b"); opaque == null; opaque.toMap().isEmpty; data == null } }
"#;
    home.write("t.pkl", module);
    let report = test(&home, &["t.pkl"]).exits(1).stdout;
    assert!(report.contains("data = new Dynamic {") && !report.contains("canary"), "{report}");
}

#[test]
fn examples_are_saved_and_compared_without_their_opaque_values() {
    let home = Home::new();
    let module = r#"amends "pkl:test"
import "@formae/formae.pkl"
local key = formae.value("canary").opaque
examples { ["e"] { key; "copy of canary"; "url:\(key)"; formae.value("public") } }
"#;
    home.write("t.pkl", module);
    test(&home, &["t.pkl"]);
    test(&home, &["t.pkl"]).ok();
    home.write("t.pkl", module.replace("copy of", "another"));
    let mut shown = test(&home, &["t.pkl"]).exits(1).stdout;
    for file in ["t.pkl-expected.pcf", "t.pkl-actual.pcf"] {
        shown += &fs::read_to_string(home.path().join(file)).expect("written");
    }
    assert!(["another (secret)", "url:${…}", "public"].iter().all(|text| shown.contains(text)), "{shown}");
    assert!(!shown.contains("canary"), "{shown}");
}

#[test]
fn an_error_in_a_test_shows_no_opaque_value() {
    let home = Home::new();
    let module = r#"amends "pkl:test"
import "@formae/formae.pkl"
local key = formae.value("canary").opaque
local text: String = key
local number: Int = "a\(key)"
local map: String = key.toMap()
local dynamic: String = key.toDynamic()
facts { ["f"] { text == ""; number == 1; map == ""; dynamic == "" } }
examples { ["e"] { text } }
"#;
    home.write("t.pkl", module);
    let report = test(&home, &["--junit-reports", "reports", "t.pkl"]).exits(1).stdout;
    let junit = fs::read_to_string(home.path().join("reports/t.xml")).expect("written");
    home.write("whole.pkl", module.replace(r#"["f"]"#, "[text]"));
    for text in [report, junit, test(&home, &["whole.pkl"]).stderr] {
        assert!(text.contains("new SecretValue { $value = …") && !text.contains("canary"), "{text}");
        assert!(!text.contains("eyI"), "it has encoded JSON: {text}");
    }
}

#[test]
fn a_failed_fact_shows_values_only_on_request_once_a_resource_was_read() {
    let home = Home::new();
    home.write("key.txt", "canary");
    for source in [r#"read("env:KEY")"#, r#"read("prop:key")"#, r#"read("key.txt").text"#] {
        let facts = r#"facts { ["f"] { key.base64 == ""; key.take(7) == "" } }"#;
        home.write("t.pkl", format!("amends \"pkl:test\"\nlocal key = {source}\n{facts}\n"));
        let line = ["t.pkl", "--env-var", "KEY=canary", "--property", "key=canary"];
        let ran = test(&home, &line).exits(1);
        assert!(!ran.stdout.contains(" = \""), "{}", ran.stdout);
        assert!(ran.stderr.contains("pass `--power-assertions`"), "{}", ran.stderr);
        let report = test(&home, &[&line[..], &["--power-assertions"]].concat()).exits(1).stdout;
        assert!(report.contains(r#"key.take(7) = "canary""#), "{report}");
    }
}

#[test]
fn a_document_with_references_can_be_parsed_in_a_test() {
    let home = Home::new();
    home.run(&["init", ".", "--include", "local"]).ok();
    let module = r#"amends "pkl:test"
import "@formae/ext/testing.pkl"
import "@formae/formae.pkl"
import "@local/fs.pkl"
local one = new fs.File { label = "one"; path = "a" }
local two = new fs.File { label = "two"; path = "a" }
local policy = testing.parseJson(formae.json(new Dynamic {
  Action { "read"; 1 }
  Resource { one.res.path; "😀\(two.res.path)/*"; one.res.path.split(":").at(0) }
  Key = formae.value("canary").opaque
}))
facts {
  ["parsed"] {
    policy["Action"].toList() == List("read", 1)
    policy["Resource"][0] == testing.text(one.res.path)
    policy["Resource"][1] == "😀\(testing.text(two.res.path))/*"
    policy["Resource"].isDistinct && testing.text(one.res.path) != testing.text(two.res.path)
    policy["Key"] == "(secret)"
    testing.text(formae.value("canary").opaque.setOnce) == "(secret)"
  }
}
"#;
    home.write("policy.test.pkl", module);
    let report = test(&home, &["policy.test.pkl"]).ok().stdout;
    assert!(report.contains("asserts pass [6 passed]"), "{report}");
}
