//! Templates as people write and save them.

use crate::common::{catalog, checked, errors, warnings};
use formwork_core_model::Json;
use formwork_formation::{Limits, lost_digits, parse};
use serde_json::json;

fn value(text: &str) -> Json {
    parse("t", text.as_bytes(), &Limits::default()).unwrap_or_else(|found| panic!("{text}: {found:?}")).value
}

/// The first error's message and line.
fn error(text: &str) -> (String, u32) {
    let found = parse("t", text.as_bytes(), &Limits::default()).expect_err(text);
    let first = found.errors().next().expect("an error");
    (first.message.clone(), first.place.as_ref().expect("a location").line)
}

#[test]
fn empty_yaml_documents_are_skipped() {
    for text in [
        "---\n# licence\n---\na: 1\n",
        "---\na: 1\n---\n",
        "a: 1\n...\n---\n# end\n---\n",
        "---\n---\n---\na: 1",
    ] {
        assert_eq!(value(text), json!({"a": 1}), "{text}");
    }
    assert_eq!(error("a: 1\n---\n---\nb: 2\n").1, 3);
    assert_eq!(error("a: 1\n---\n''\n").1, 2);
}

#[test]
fn a_tab_after_a_colon_separates_and_strings_keep_theirs() {
    let text = "é:\tb\nn:\t\t-1\nq:\t\"x:\ty\"\n's:\tt':\tu\nl:\t|\n  k:\tv\n  z:\t\nf: {g:\th}\nm:\t>-\n  o:\tp\nlast:\tone";
    let expected = json!({
        "é": "b", "n": -1, "q": "x:\ty", "s:\tt": "u", "l": "k:\tv\nz:\t\n", "f": {"g": "h"}, "m": "o:\tp", "last": "one"
    });
    assert_eq!(value(text), expected);
}

#[test]
fn json_that_begins_with_a_comment_is_reported_as_json() {
    for text in ["// production\n{\n  \"resources\": {}\n}", "/* a\n b */ // c\n{\"resources\": {}}"] {
        let (message, line) = error(text);
        assert!(message.contains("comments") && line == 1, "{message}, line {line}");
    }
    assert_eq!(value("//a: 1"), json!({"//a": 1}));
}

#[test]
fn a_schema_key_is_ignored() {
    assert_eq!(errors(&checked(r#"{"$schema": "./formation.schema.json", "resources": {}}"#).found), []);
    assert_eq!(errors(&checked(r#"{"$schema": 1, "resources": {}}"#).found).len(), 1);
}

#[test]
fn a_number_that_loses_its_spelling_is_kept_with_a_warning() {
    let text = "resources: {}\nmetadata: {version: 1.10, zip: 01234, phone: [+4930], a: 1.0, b: 0, c: '0755', d: 0.5, e: 10}";
    assert_eq!(value(text)["metadata"]["zip"], 1234);
    let lost = |path: &str, what: &str| {
        (path.to_owned(), format!("This value is read as a decimal number, and loses its {what}"))
    };
    let expected = [
        lost("metadata.version", "trailing zero"),
        lost("metadata.zip", "leading zero"),
        lost("metadata.phone[0]", "plus sign"),
    ];
    assert_eq!(warnings(&lost_digits("t", text, &catalog())), expected);
}

#[test]
fn a_typed_property_or_a_json_number_gets_no_warning() {
    for text in ["resources: {A: {type: agent, properties: {model: 1.10}}}", r#"{"metadata": {"a": 1.10}}"#] {
        assert_eq!(warnings(&lost_digits("t", text, &catalog())), [], "{text}");
    }
}

#[test]
fn a_syntax_error_names_what_pasting_left_behind() {
    for (text, cause) in
        [("```yaml\na: 1\n```", "Markdown"), ("a:\n  b:\u{a0}c\n  d: e\n", "line 2 has a no-break space")]
    {
        let found = parse("t", text.as_bytes(), &Limits::default()).expect_err(text);
        assert!(
            found.errors().any(|error| error.hint.as_ref().is_some_and(|hint| hint.contains(cause))),
            "{found:?}"
        );
    }
}
