//! Chooses how each command answers the lookups of its forma.
//!
//! A lookup needs a server.

use crate::args::Global;
use crate::error::CommandError;
use crate::session::Session;
use formwork_client::forma::Evaluated;
use formwork_client::lookups::{LookupOptions, Lookups};
use formwork_client::session::Need;
use serde_json::json;
use std::sync::Arc;
use tokio::runtime::{Builder, Handle};

/// Creates lookups that are answered through the session's server.
pub(in crate::commands) fn through(
    session: &Session,
    project_id: Option<&String>,
    take_over: bool,
) -> Lookups {
    of_session(session, LookupOptions { project_id: project_id.cloned(), take_over, as_applied: false })
}

/// Creates lookups with the given options. If the command runs for a coding assistant (under supervision), each data
/// source must first pass the check that a declared resource would.
fn of_session(session: &Session, options: LookupOptions) -> Lookups {
    let lookups = Lookups::through(session.client(), Handle::current(), options);
    let Some(check) = session.supervision().map(|supervision| Arc::clone(&supervision.check)) else {
        return lookups;
    };
    lookups.checked_by(Arc::new(move |request| match request.kind.as_str() {
        "data" => check(&json!({ "Targets": [request.target], "Resources": [{ "Type": request.name }] })),
        _ => Ok(()),
    }))
}

/// Creates lookups that get the answers which stacks were last applied with.
pub(super) fn of_applied(session: &Session, project_id: Option<&String>, take_over: bool) -> Lookups {
    of_session(session, LookupOptions { project_id: project_id.cloned(), take_over, as_applied: true })
}

/// Loads a forma with the answers that its stacks were last applied with, so that it declares what was created then.
pub(super) fn as_applied(
    session: &Session,
    project_id: Option<&String>,
    take_over: bool,
    load: impl Fn(&Lookups) -> Result<Evaluated, CommandError>,
) -> Result<Evaluated, CommandError> {
    let lookups = of_applied(session, project_id, take_over);
    // Only an evaluation shows which stacks the forma has, so a second one may be needed with their answers.
    let evaluated = load(&lookups)?;
    if lookups.narrow_to(&evaluated.forma) { load(&lookups) } else { Ok(evaluated) }
}

/// Loads a forma for a command that has no session. One is opened only if the forma has a lookup.
pub(super) fn on_demand<T>(
    global: &Global,
    load: impl Fn(&Lookups) -> Result<T, CommandError>,
) -> Result<T, CommandError> {
    // Evaluate without a server first. This records the lookups that the forma asks for.
    let none = Lookups::default();
    let loaded = load(&none);
    if none.unanswered().is_empty() {
        return loaded;
    }
    let runtime = Builder::new_multi_thread().enable_all().build().map_err(CommandError::Runtime)?;
    let loaded = runtime.block_on(async {
        let session = Session::connect(global, Need::Read).await?;
        let loaded = load(&through(&session, None, false));
        session.leave().await;
        loaded
    });
    runtime.shutdown_background();
    loaded
}
