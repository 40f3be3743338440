//! Checks the types of declared properties without a server. Pkl does that for a forma, but not for a template.

use crate::failure::Failure;
use crate::kinds::Kind;
use formwork_model::{Json, Path};
use formwork_plugin::PropertyProblem;

/// How serde begins its message about a value that is present and wrong.
const WRONG_VALUE: [&str; 4] = ["invalid type", "invalid value", "unknown variant", "unknown field"];

/// The first value of a declaration that has the wrong type.
///
/// Values that are not known yet are left out of `declared`, so rules about missing values cannot be judged here.
pub(crate) fn wrong_value(kind: &dyn Kind, declared: &Json) -> Option<PropertyProblem> {
    let Err(Failure::Refused { message, .. }) = kind.check(declared) else { return None };
    let (at, problem) = message.strip_prefix('`')?.split_once("`: ")?;
    let is_wrong = WRONG_VALUE.iter().any(|start| problem.starts_with(start));
    is_wrong.then(|| PropertyProblem { path: path(at), message: message.clone() })
}

/// Parses a path such as `columns[0].type`.
fn path(text: &str) -> Path {
    text.split(['.', '[']).fold(Path::root(), |path, part| match part.strip_suffix(']').map(str::parse) {
        Some(Ok(index)) => path.index(index),
        _ => path.key(part),
    })
}
