//! Evaluates one expression in a forma, as an apply would see it.

use super::absorb::secrets_of;
use super::load::{FormaInput, evaluate};
use crate::context::Context;
use crate::error::LoadError;
use formwork_secret::{MIN_SECRET_BYTES, REDACTED, Redactor};
use serde_json::Value;

/// The value of an expression in the forma's module, as text. References are placeholders, and secrets are masked.
///
/// # Errors
/// The forma or the expression cannot be evaluated.
pub fn expression(context: &Context, input: &FormaInput<'_>, expression: &str) -> Result<String, LoadError> {
    // Only the whole forma shows which plain strings end up in secret properties.
    let (host, evaluated) = evaluate(context, input)?;
    let mut secrets = secrets_of(&host, &evaluated.forma);
    secrets.extend(evaluated.forma.hidden_texts());
    let mut redactor = Redactor::new();
    for secret in &secrets {
        redactor.add(secret);
    }
    let mut text = redactor.redact(&host.expression(expression, &redactor)?).into_owned();
    // The redactor does not search for a short secret, so that is masked where it is a whole string.
    for secret in secrets.iter().filter(|secret| (1..MIN_SECRET_BYTES).contains(&secret.expose().len())) {
        if text == *secret.expose() {
            return Ok(REDACTED.to_owned());
        }
        text = text.replace(&Value::from(secret.expose().as_str()).to_string(), &format!("\"{REDACTED}\""));
    }
    Ok(text)
}
