//! `export terraform`: the server writes the configuration and the state, and this command puts them into a directory.

mod directory;

use super::answer::get;
use super::stacks::note_unknown;
use crate::args::{Export, ExportTerraform};
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::text::counted;
use crate::ui::{hint, notice, say, text};
use directory::Contents;
use formwork_api::TerraformExport;
use formwork_api::view::decode;
use formwork_diagnostics::clean;

pub(super) async fn run(session: &Session, command: &Export) -> Result<Exit, CommandError> {
    let Export::Terraform(arguments) = command;
    let export = fetch(session, arguments).await?;
    let contents = Contents::from_export(&export, &arguments.out)?;
    contents.write(&arguments.out)?;
    for note in export.notes.iter().chain(&contents.notes) {
        notice::warn(note);
    }
    let out = clean(&arguments.out.to_string_lossy());
    let resources = counted(export.resources, "resource");
    say(format_args!("Exported {resources} to {out}. Its `.gitignore` lists the files with secrets."));
    if contents.has_copies() {
        say(format_args!(
            "It also lists the copies of the files that the resources name. Remove those without secrets from it."
        ));
    }
    if export.files.iter().any(|file| file.path == "original-addresses.tfstate") {
        say(format_args!(
            "To go back to the code that you imported, use `original-addresses.tfstate` as its state."
        ));
    }
    let check = match &export.files[..] {
        // A root module has only its state, and its own code.
        [state] => {
            let path = std::path::absolute(arguments.out.join(&state.path)).unwrap_or_default();
            let path = clean(&path.to_string_lossy());
            format!(
                "# In the root's directory and workspace:\n  tofu init && tofu state push {} && tofu plan",
                text::shell_word(&path)
            )
        }
        files if files.iter().all(|file| file.secret) => {
            "# In each root's directory and workspace:\n  tofu init && tofu state push STATE && tofu plan"
                .to_owned()
        }
        _ => format!("cd {} && tofu init && tofu plan", text::shell_word(&out)),
    };
    say(format_args!(
        "\nCheck that the plan is empty, with `tofu` or `terraform`:\n\n  {check}\n\n\
         Formwork still manages these objects. Before you apply with Terraform, forget them: see `{} state rm --help`.",
        hint::program()
    ));
    Ok(Exit::Done)
}

/// Requests the stack's export from the server.
async fn fetch(session: &Session, arguments: &ExportTerraform) -> Result<TerraformExport, CommandError> {
    let project = arguments.project_id.as_deref();
    let mut query = vec![("stack", arguments.stack.as_str())];
    query.extend(project.map(|id| ("project_id", id)));
    let answer = get(session, "/export/terraform", &query).await;
    if matches!(&answer, Err(CommandError::Refused { error, .. }) if error.status == 404) {
        note_unknown(session, &arguments.stack, project).await;
    }
    Ok(decode(&answer?)?)
}
