//! The stored form of a diagnostic.

use crate::released::round_trip;
use formwork_core_model::{Diagnostic, ErrorCode, Path, SourceRange, read_stored};
use serde_json::json;

fn place() -> SourceRange {
    SourceRange { file: "main.pkl".into(), line: 1, column: 2, end_line: 3, end_column: 4 }
}

fn plain() -> Diagnostic {
    Diagnostic::warning(ErrorCode::AmbiguousName, Path::of(["a"]), "elsewhere")
        .at(Some(place()))
        .hint("a hint")
        .note("a fact")
        .related("here too", Some(place()))
}

/// The stored text of [`plain`], with these notes.
fn stored(notes: &[&str]) -> String {
    let stored = json!({
        "severity": "warning",
        "code": "ambiguous-name",
        "message": "elsewhere",
        "path": Path::of(["a"]),
        "place": place(),
        "hint": "a hint",
        "notes": notes,
        "related": [{ "message": "here too", "place": place() }],
    });
    stored.to_string()
}

#[test]
fn a_precise_code_is_stored_as_a_field() {
    assert_eq!(round_trip::<Diagnostic>(&stored(&["a fact"])), plain());
    let refined = plain().refined(ErrorCode::WrongCluster);
    let written = json!(refined);
    assert_eq!((&written["precise_code"], &written["notes"]), (&json!("wrong-cluster"), &json!(["a fact"])));
    assert_eq!(round_trip::<Diagnostic>(&written.to_string()), refined);
}

#[test]
fn empty_members_are_not_stored() {
    let stored = json!({ "severity": "error", "code": "drifted", "message": "m", "path": Path::root() });
    let expected = Diagnostic::error(ErrorCode::DriftedDiagnostic, Path::root(), "m");
    assert_eq!(round_trip::<Diagnostic>(&stored.to_string()), expected);
}

#[test]
fn the_precise_code_of_an_earlier_release_is_found_among_the_notes() {
    for notes in [["precise code: wrong-cluster", "a fact"], ["a fact", "precise code: wrong-cluster"]] {
        let diagnostic: Diagnostic = read_stored(&stored(&notes)).expect("it is read");
        assert_eq!(diagnostic, plain().refined(ErrorCode::WrongCluster));
    }
}

#[test]
fn an_unknown_precise_code_is_dropped() {
    let diagnostic: Diagnostic =
        read_stored(&stored(&["a fact", "precise code: newer"])).expect("it is read");
    assert_eq!(diagnostic, plain());
}
