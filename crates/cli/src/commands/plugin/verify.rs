//! `plugin verify-schema`: reports every problem in a plugin's files.

use crate::args::PluginVerify;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::ui::json;
use crate::ui::text::counted;
use formwork_client::packages;
use formwork_core_model::Json;
use formwork_diagnostics::clean;
use formwork_plugin_host::{Mistake, Verified, VerifyError, verify};
use serde_json::json;
use std::fmt::Write as _;
use std::io;
use std::path::Path;

/// Checks the manifest and the schema in a plugin's directory.
pub(super) async fn check(directory: &Path) -> Result<Verified, PluginError> {
    let path = directory.to_owned();
    let verified = tokio::task::spawn_blocking(move || verify(&path, &packages::for_schemas())).await;
    let stopped = |error| VerifyError::Read { path: directory.to_owned(), source: io::Error::other(error) };
    verified.map_err(stopped).and_then(|verified| verified).map_err(PluginError::Verify)
}

pub(super) async fn run(arguments: PluginVerify) -> Result<Exit, CommandError> {
    let verified = check(&arguments.path).await?;
    json::print_either(arguments.json, &document(&verified), &page(&verified))?;
    Ok(if verified.mistakes.is_empty() { Exit::Done } else { Exit::Failed })
}

/// The result as JSON.
fn document(verified: &Verified) -> Json {
    let mistake = |mistake: &Mistake| {
        let (line, column) = mistake.place.unzip();
        json!({ "file": mistake.file, "line": line, "column": column, "message": mistake.message })
    };
    json!({
        "passed": verified.mistakes.is_empty(),
        "types": verified.types,
        "mistakes": verified.mistakes.iter().map(mistake).collect::<Vec<_>>(),
        "warnings": verified.warnings.iter().map(mistake).collect::<Vec<_>>(),
    })
}

/// The result as text: a line for each warning and error, and then their numbers.
fn page(verified: &Verified) -> String {
    let mut page = String::new();
    let warnings = verified.warnings.iter().map(|warning| ("warning: ", warning));
    for (kind, Mistake { file, place, message }) in
        warnings.chain(verified.mistakes.iter().map(|mistake| ("", mistake)))
    {
        let place = place.map_or_default(|(line, column)| format!(":{line}:{column}"));
        // Writing to a string cannot fail.
        let _ = writeln!(page, "{}{place}: {kind}{message}", clean(file));
    }
    let types = counted(verified.types.len(), "type");
    let warned = match verified.warnings.len() {
        0 => String::new(),
        count => format!("; {}", counted(count, "warning")),
    };
    let _ = match verified.mistakes.len() {
        0 => writeln!(page, "no errors in {types}{warned}"),
        count => writeln!(page, "{} in {types}{warned}", counted(count, "error")),
    };
    page
}
