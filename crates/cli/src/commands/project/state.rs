//! `init --create-state` and `init --ignore-local-state`: the decisions about a project's state that no other command
//! makes by itself.

use crate::args::Init;
use crate::context::context;
use crate::error::CommandError;
use formwork_client::project::{NamedState, Project};
use formwork_client::session::destination::Destination;
use formwork_client::session::{ignore_local_state, keys, stores};
use formwork_config::{Environment, name};

/// Carries out the flags, and returns the message for the user.
pub(super) async fn prepare(arguments: &Init) -> Result<String, CommandError> {
    let context = context();
    let project = context.project()?;
    let state = project.map(Project::state).transpose()?.flatten();
    let is_local = || {
        CommandError::Argument(
            "the project's state is on this machine. To keep it elsewhere, set `server` or `database` in `formwork.json`"
                .to_owned(),
        )
    };
    let mut lines = Vec::new();
    if arguments.create_state {
        if state.is_none() && !Environment::from_process().is_set(name::DATABASE_URL) {
            return Err(is_local());
        }
        lines.push(create(state).await?);
    }
    if arguments.ignore_local_state {
        let (project, state) = project.zip(state).ok_or_else(is_local)?;
        ignore_local_state(project)?;
        lines.push(format!(
            "Plans against {state} now ignore this machine's own state, which is left as it is."
        ));
    }
    Ok(lines.join("\n") + "\n")
}

/// Creates an empty state in the project's database or that of the variable, unless it has one. Returns the message for the user.
async fn create(state: Option<&NamedState>) -> Result<String, CommandError> {
    let context = context();
    let destination = match (Destination::from_context(&context), state) {
        (Ok(store @ Destination::Store { .. }), _) => store,
        (_, Some(state @ NamedState::Server(_))) => {
            return Ok(format!("Nothing to create: {state} has its own state."));
        }
        (Err(error), _) => return Err(error.into()),
        (Ok(_), _) => {
            return Err(CommandError::Argument(
                "cannot create the state: `FORMWORK_URL` or a profile names a server. Unset it, or confirm the database \
                 with `formwork configure --database URL`".to_owned()
            ));
        }
    };
    let settings = destination.settings()?;
    let named = state.filter(|state| destination.is(state));
    let state = named.map_or_else(|| stores::place(&settings.database), NamedState::to_string);
    if !stores::create(&context, &settings).await? {
        return Ok(format!("Nothing to create: {state} has a state already."));
    }
    Ok(format!(
        "Created an empty state in {state}.\nIts instance key is in {}. Back the key up, and give it to everybody who \
         works on the project: the state cannot be opened without it.",
        keys::place(&settings)
    ))
}
