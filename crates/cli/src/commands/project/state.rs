//! `init --create-state` and `init --ignore-local-state`: the decisions about a project's state that no other command
//! makes by itself.

use crate::args::Init;
use crate::context::context;
use crate::error::CommandError;
use formwork_client::project::{NamedState, Project};
use formwork_client::session::destination::Destination;
use formwork_client::session::{ignore_local_state, keys, stores};

/// Carries out the flags, and returns the message for the user.
pub(super) async fn prepare(arguments: &Init) -> Result<String, CommandError> {
    let context = context();
    let project = context.project()?;
    let Some((project, state)) = project.zip(project.map(Project::state).transpose()?.flatten()) else {
        return Err(CommandError::Argument(
            "the project's state is on this machine. To keep it elsewhere, set `server` or `database` in `formwork.json`"
                .to_owned(),
        ));
    };
    let mut lines = Vec::new();
    if arguments.create_state {
        lines.push(create(state).await?);
    }
    if arguments.ignore_local_state {
        ignore_local_state(project)?;
        lines.push(format!(
            "Plans against {state} now ignore this machine's own state, which is left as it is."
        ));
    }
    Ok(lines.join("\n") + "\n")
}

/// Creates an empty state in the project's database, unless it has one. Returns the message for the user.
async fn create(state: &NamedState) -> Result<String, CommandError> {
    let context = context();
    let destination = match (Destination::from_context(&context), state) {
        (Ok(store @ Destination::Store { .. }), _) => store,
        (_, NamedState::Server(_)) => return Ok(format!("Nothing to create: {state} has its own state.")),
        (Err(error), _) => return Err(error.into()),
        (Ok(_), _) => {
            return Err(CommandError::Argument(format!(
                "cannot create the state in {state}: `FORMWORK_URL` or a profile names a server. Unset it, or confirm \
                 the database with `formwork configure --database URL`"
            )));
        }
    };
    let settings = destination.settings()?;
    let state = if destination.is(state) { state.to_string() } else { stores::place(&settings.database) };
    if !stores::create(&context, &settings).await? {
        return Ok(format!("Nothing to create: {state} has a state already."));
    }
    Ok(format!(
        "Created an empty state in {state}.\nIts instance key is in {}. Back the key up, and give it to everybody who \
         works on the project: the state cannot be opened without it.",
        keys::place(&settings)
    ))
}
