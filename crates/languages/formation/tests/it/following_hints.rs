//! Following a template's hint fixes the error.

use crate::common::catalog;
use formwork_core_model::Diagnostics;
use formwork_formation::{Limits, check, parse};

/// A correct template. Each case breaks one part of it, and its hint must spell out that very part.
const CORRECT: &str = r#"
parameters:
  Team: { type: string, default: ops }
resources:
  Notes: { type: memory, deletion_policy: retain, properties: { name: { "param": "Team" } } }
  Hook: { type: webhook, depends_on: [Notes], properties: { name: { sub: "${Team}-$${other}" } } }
  Bot:
    type: agent
    properties: { name: "12", model: { "ref": "Notes" }, mode: thorough }
outputs:
  address: { ref_attr: Hook.endpoint }
"#;

/// The hint up to its code, the correct code in its context (`BEFORE«CODE»AFTER`), and the wrong code in its place.
const CASES: [(&str, &str, &str); 17] = [
    ("did you mean `", "«outputs»:", "ouputs"),
    ("did you mean `", "type: «memory»", "memroy"),
    ("did you mean `", "«deletion_policy»", "deletionPolicy"),
    ("did you mean `", "«retain»", "retian"),
    ("did you mean `", "[«Notes»]", "notes"),
    ("did you mean `", "«model»:", "modle"),
    ("did you mean `", "«thorough»", "thorogh"),
    ("did you mean `", "\"param\": \"«Team»\"", "team"),
    ("did you mean `", "\"ref\": \"«Notes»\"", "Note"),
    ("did you mean `", "${«Team»}", "Taem"),
    ("did you mean `", "Hook.«endpoint»", "endpiont"),
    ("did you mean `", "«Hook».endpoint", "Hok"),
    ("write `", "type: «string»", "text"),
    ("write `", "«${Team}»", "${ Team }"),
    ("for the literal text, write `", "«$${other}»", "${other}"),
    ("is a parameter: write ", r#"«{ "param": "Team" }»"#, "{ ref: Team }"),
    ("write ", r#"«{ "ref": "Notes" }»"#, "{ param: Notes }"),
];

/// Hints that describe their edit, or have a placeholder: the hint, the correct code, and the wrong one.
const DESCRIBED: [(&str, &str, &str); 4] = [
    ("quote it", "\"12\"", "12"),
    ("`{ param: Name }`", r#"{ "param": "Team" }"#, "!Ref Team"),
    ("`{ sub: \"… ${Name}\" }`", r#"{ sub: "${Team}-$${other}" }"#, r#"!Sub "${Team}-$${other}""#),
    ("`{ ref_attr: LogicalId.attribute }`", "{ ref_attr: Hook.endpoint }", "!GetAtt Hook.endpoint"),
];

fn found(text: &str) -> Diagnostics {
    match parse("t.yaml", text.as_bytes(), &Limits::default()) {
        Ok(document) => check(document, &catalog()).found,
        Err(found) => found,
    }
}

#[test]
fn the_edit_of_each_hint_restores_the_correct_template() {
    assert_eq!(found(CORRECT), Diagnostics::default());
    let spelt = CASES.map(|(lead, marked, wrong)| {
        let (before, rest) = marked.split_once('«').expect("a mark");
        let (code, after) = rest.split_once('»').expect("a mark");
        (format!("{lead}{code}"), [before, code, after].concat(), [before, wrong, after].concat())
    });
    let described =
        DESCRIBED.map(|(hint, correct, wrong)| (hint.to_owned(), correct.to_owned(), wrong.to_owned()));
    let mut failures = Vec::new();
    for (expected, correct, wrong) in spelt.into_iter().chain(described) {
        assert_eq!(CORRECT.matches(&correct).count(), 1, "{correct}");
        let found = found(&CORRECT.replace(&correct, &wrong));
        if !found.iter().filter_map(|found| found.hint.as_ref()).any(|hint| hint.contains(&expected)) {
            failures.push(format!("`{wrong}` lacks the hint {expected}: {found:?}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}
