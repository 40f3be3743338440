//! `plan --terraform-json`: writes the plan in the format of `terraform show -json`.

use crate::args::{Command, Static};
use crate::error::CommandError;
use crate::ui::text::lines;
use crate::ui::{notice, say};
use formwork_api::TransportError;
use serde_json::Value;
use std::fs;
use std::path::Path;

/// The query parameter that asks for the document, and the member of the response that has it.
pub(super) const PARAMETER: &str = "terraform_plan";

/// Removes the file of an earlier run, which a pipeline would check if this plan failed. A link or a mounted file is emptied.
pub(in crate::commands) fn remove_earlier(command: &Command) -> Result<(), CommandError> {
    let Command::Static(Static::Apply(arguments)) = command else { return Ok(()) };
    let Some(path) = arguments.output.terraform_json.as_ref().filter(|path| path.is_file()) else {
        return Ok(());
    };
    if path.extension().is_some_and(|extension| extension == "pkl") {
        return Err(CommandError::Argument(format!(
            "`--terraform-json` would overwrite `{}`. Give it the file to write, such as `plan.json`",
            path.display()
        )));
    }
    if !path.is_symlink() && fs::remove_file(path).is_ok() {
        return Ok(());
    }
    formwork_files::overwrite(path, b"").map_err(CommandError::writing(&path))
}

/// Moves the document from a response to a file, and says what it leaves out.
pub(super) fn write(path: &Path, response: &mut Value) -> Result<(), CommandError> {
    let document = response.as_object_mut().and_then(|members| members.shift_remove(PARAMETER));
    let document = document.ok_or(TransportError::Unexpected { status: 200, source: None })?;
    // Tools quote the lines of a finding, which one long line would make useless.
    formwork_files::overwrite(path, format!("{document:#}\n").as_bytes())
        .map_err(CommandError::writing(path))?;
    let file = lines(&path.display().to_string());
    for note in document["formwork"]["notes"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        notice::warn(&format!("in {file}, {}", lines(note)));
    }
    say(format_args!(
        "plan: wrote {file} in Terraform's format; its member `formwork` lists the withheld secrets and the missing parts"
    ));
    Ok(())
}
