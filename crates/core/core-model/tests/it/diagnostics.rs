//! The precise code of a diagnostic, against the released encoding.

use crate::released::round_trip;
use formwork_core_model::{Diagnostic, DiagnosticCode, ErrorCode, Path, SourceRange};

#[test]
fn a_precise_code_is_stored_as_the_released_note() {
    let place = SourceRange { file: "main.pkl".into(), line: 1, column: 2, end_line: 3, end_column: 4 };
    let plain =
        formwork_model::Diagnostic::warning(DiagnosticCode::AmbiguousName, Path::of(["a"]), "elsewhere")
            .at(Some(place.clone()))
            .hint("a hint")
            .note("a fact")
            .related("here too", Some(place));
    for released in [plain.clone(), plain.refined(ErrorCode::WrongCluster)] {
        let diagnostic: Diagnostic = round_trip(&serde_json::to_string(&released).expect("JSON"));
        assert_eq!(diagnostic.precise_code, released.precise_code());
        assert_eq!(diagnostic.notes, ["a fact"]);
    }
}

#[test]
fn a_stored_precise_code_is_found_before_other_notes() {
    let released =
        formwork_model::Diagnostic::error(DiagnosticCode::AmbiguousName, Path::root(), "elsewhere");
    let diagnostic = Diagnostic::from(released.refined(ErrorCode::WrongCluster).note("a fact"));
    assert_eq!(diagnostic.precise_code, Some(ErrorCode::WrongCluster));
    assert_eq!(diagnostic.notes, ["a fact"]);
}
