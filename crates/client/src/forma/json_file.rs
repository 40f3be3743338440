//! A forma that is already evaluated, in a JSON file.

use super::with_cause;
use crate::args::Assignment;
use crate::commands::{CommandError, request};
use formwork_api::json;
use formwork_forma::{Forma, wire};
use formwork_formation::Limits;
use formwork_model::ProjectId;
use std::collections::HashSet;
use std::path::Path;

/// The most bytes of the file; the server accepts no larger forma.
const MAX_BYTES: u32 = 64 << 20;

/// The members that declare something. Any JSON object without them would read as an empty forma.
pub(in crate::commands) const DECLARING: [&str; 4] = ["Stacks", "Targets", "Resources", "Policies"];

/// Reads a forma, with the source location of each value.
///
/// # Errors
/// The file cannot be read or is not a forma, or properties were given.
pub(super) fn read(path: &Path, properties: &[Assignment]) -> Result<Forma, CommandError> {
    let name = path.display().to_string();
    if let Some(Assignment { name: property, .. }) = properties.first() {
        return Err(CommandError::Argument(format!(
            "cannot set the property `{property}`: `{name}` is already evaluated. Use the Pkl module instead"
        )));
    }
    let text = request::read_text(path, MAX_BYTES.into())?;
    if text.trim().is_empty() {
        return Err(CommandError::Empty { path: path.to_owned() });
    }
    let invalid = |problem: String| CommandError::JsonForma { path: path.to_owned(), problem };
    // The line of a syntax error is not drawn, because nothing says yet which of its values are secrets.
    let value = request::json_text(&text, json::REQUEST_DEPTH - 1).map_err(invalid)?;
    if !DECLARING.iter().any(|member| value.get(member).is_some()) {
        let template = value
            .get("resources")
            .map_or("", |_| ". It looks like a template, which this command does not take");
        return Err(invalid(format!("it has none of `{}`{template}", DECLARING.join("`, `"))));
    }
    let mut forma =
        wire::from_json(value, &ProjectId::from("")).map_err(|error| invalid(with_cause(&error)))?;
    let mut seen = HashSet::new();
    let twice =
        forma.resources.iter().find(|it| !seen.insert((&it.stack, &it.type_name, &it.label, &it.target)));
    if let Some(twice) = twice {
        return Err(invalid(format!("it declares the {} `{}` twice", twice.type_name, twice.label)));
    }
    let limits = Limits { max_bytes: MAX_BYTES as usize, ..Limits::default() };
    // A forma beyond the limits of this parser is still valid; its errors lack line numbers.
    if let Ok(document) = formwork_formation::parse(&name, text.as_bytes(), &limits) {
        forma.source_map = document.source;
    }
    forma.guard_credentials(formwork_platform::Platform::catalog);
    Ok(forma)
}
