//! Reads a forma from a JSON file, in which it is already evaluated.

use crate::error::{FileError, LoadError, UsageError, with_cause};
use crate::files;
use crate::settings::Assignment;
use formwork_api::json;
use formwork_core_model::ProjectId;
use formwork_forma::{Forma, wire};
use formwork_formation::Limits;
use std::collections::HashSet;
use std::path::Path;

/// The maximum size of the file; the server accepts no larger forma.
const MAX_BYTES: u32 = 64 << 20;

/// The members that declare something. Any JSON object without them would read as an empty forma.
pub const DECLARING: [&str; 4] = ["Stacks", "Targets", "Resources", "Policies"];

/// Whether a file's extension marks it as an evaluated forma.
pub fn is_json(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
}

/// Reads a forma, with the source location of each value.
///
/// # Errors
/// The file cannot be read or is not a forma, or properties were given.
pub(super) fn read(path: &Path, properties: &[Assignment]) -> Result<Forma, LoadError> {
    let name = path.display().to_string();
    if let Some(property) = properties.first() {
        return Err(UsageError::PropertyForJson { name: property.name.clone(), path: path.to_owned() }.into());
    }
    let text = files::read_text(path, MAX_BYTES.into())?;
    if text.trim().is_empty() {
        return Err(FileError::Empty { path: path.to_owned() }.into());
    }
    let invalid = |problem: String| LoadError::File(FileError::JsonForma { path: path.to_owned(), problem });
    // A syntax error has no source excerpt, because it is not known yet which values are secrets.
    let value = files::json_text(&text, json::REQUEST_DEPTH - 1).map_err(invalid)?;
    if !DECLARING.iter().any(|member| value.get(member).is_some()) {
        let template = value
            .get("resources")
            .map_or("", |_| ". It looks like a template, which this command does not take");
        return Err(invalid(format!("it has none of `{}`{template}", DECLARING.join("`, `"))));
    }
    let mut forma =
        wire::from_json(value, &ProjectId::from("")).map_err(|error| invalid(with_cause(&error)))?;
    let mut seen = HashSet::new();
    let twice = forma.resources.iter().find(|resource| {
        !seen.insert((&resource.stack, &resource.type_name, &resource.label, &resource.target))
    });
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
