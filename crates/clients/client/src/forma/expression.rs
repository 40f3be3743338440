//! Evaluates one expression in a forma, as an apply would see it.

use super::absorb::secrets_of;
use super::load::{FormaInput, evaluate};
use crate::context::Context;
use crate::error::LoadError;
use formwork_secret::Redactor;

/// The value of an expression in the forma's module, as text. References are placeholders, and secrets are masked.
///
/// # Errors
/// The forma or the expression cannot be evaluated.
pub fn expression(context: &Context, input: &FormaInput<'_>, expression: &str) -> Result<String, LoadError> {
    // Only the whole forma shows which plain strings end up in secret properties.
    let (host, evaluated) = evaluate(context, input)?;
    let text = host.expression(expression)?;
    let mut redactor = Redactor::new();
    for secret in secrets_of(&host, &evaluated.forma) {
        redactor.add(&secret);
    }
    Ok(redactor.redact(&text).into_owned())
}
