//! Dummy values for the variables that have no value, and the diagnostics that hold whatever the real values are.

use crate::lower::conditional_names;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Severity, SourceMap};
use pkl_core::{Evaluator, ModuleSource, from_tree};
use std::collections::BTreeMap;

/// The text of a dummy value for each variable without a value, by its flag. One whose type accepts none is left out.
pub fn examples(evaluator: &Evaluator, module: &ModuleSource) -> BTreeMap<String, String> {
    example_texts(evaluator, module, "exampleTexts")
}

/// The same for each collection that is empty, and each `formae.Prop` that is null, since no value was given.
pub fn examples_for_empty(evaluator: &Evaluator, module: &ModuleSource) -> BTreeMap<String, String> {
    example_texts(evaluator, module, "textsForEmpty")
}

fn example_texts(evaluator: &Evaluator, module: &ModuleSource, member: &str) -> BTreeMap<String, String> {
    let found = evaluator.session(module, |session| {
        let findings = session.property(session.module(), "$findings")?;
        let texts = session.property(findings, member)?;
        Ok(from_tree(&session.export(texts)?).ok())
    });
    found.ok().flatten().unwrap_or_default()
}

/// Whether a diagnostic of an evaluation with dummy values is about the code, so that the real values would not cure it.
pub fn holds_for_any_value(diagnostic: &Diagnostic, map: &SourceMap) -> bool {
    use DiagnosticDetail as Detail;
    use ErrorCode as Code;

    if diagnostic.severity == Severity::Warning {
        return matches!(diagnostic.code, Code::UnknownKey | Code::MisplacedExpression);
    }
    let code = code_at(diagnostic, map).unwrap_or_default();
    // A dummy value may match none of the conditions under which a property is set.
    let is_conditional =
        |name: &str| map.files.iter().any(|file| conditional_names(&file.text).iter().any(|set| set == name));
    match (diagnostic.code, &diagnostic.detail) {
        (Code::EvaluationFailed, Some(Detail::UnknownName | Detail::MisspeltName { .. })) => {
            !code.contains("getProperty(")
                && !code.rsplit_once('.').is_some_and(|(_, name)| is_conditional(name))
        }
        (_, Some(Detail::UndefinedProperty { name })) => !is_conditional(name),
        // Only Pkl's wording tells a value of another class from one that a choice or a constraint in a union rejects.
        (_, Some(Detail::WrongType)) => diagnostic.message.contains("but got type") || is_literal(&code),
        (_, Some(Detail::InvalidCode | Detail::UnknownModule { .. }))
        | (
            Code::SyntaxError
            | Code::UnknownKey
            | Code::UnknownProperty
            | Code::MisplacedExpression
            | Code::DependencyCycle,
            _,
        ) => true,
        // A constraint in the author's own files, which is then a related place, may use a variable.
        (Code::EvaluationFailed | Code::InvalidValue | Code::WrongType, _) => {
            diagnostic.related.is_empty() && is_literal(&code)
        }
        _ => false,
    }
}

/// The code that a diagnostic points at, if it is on one line.
pub fn code_at(diagnostic: &Diagnostic, map: &SourceMap) -> Option<String> {
    let place = diagnostic.place.as_ref().filter(|place| place.line == place.end_line)?;
    let line = map.file(place)?.line(place.line);
    let before_end = line.chars().take(place.end_column.saturating_sub(1) as usize);
    Some(before_end.skip(place.column.saturating_sub(1) as usize).collect())
}

/// Whether code is a number, `null`, or a string without interpolation.
pub fn is_literal(code: &str) -> bool {
    let content = code.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    code == "null" || code.parse::<i64>().is_ok() || content.is_some_and(|text| !text.contains(['"', '\\']))
}
