//! Checks the types of declared properties without a server. Pkl does that for a forma, but not for a template.

use crate::failure::{Cause, Failure};
use crate::kinds::Kind;
use formwork_model::Json;
use formwork_plugin::PropertyProblem;

/// The first value of a declaration that has the wrong type.
///
/// Values that are not known yet are left out of `declared`, so rules about missing values cannot be judged here.
pub(crate) fn wrong_value(kind: &dyn Kind, declared: &Json) -> Option<PropertyProblem> {
    match kind.check(declared) {
        Err(Failure::Refused { message, cause: Some(Cause::WrongValue(path)), .. }) => {
            Some(PropertyProblem { path, message })
        }
        _ => None,
    }
}
