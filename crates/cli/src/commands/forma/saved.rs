//! Checks or starts a saved plan, without showing it or following its operation.

use super::options::{RequestOptions, RequestSource};
use super::template::FormationChange;
use super::{plan_scope, template_plan};
use crate::args::FormaDecisions;
use crate::commands::answer::send_request;
use crate::error::CommandError;
use crate::session::Session;
use formwork_api::{FormaCommand, FormaCommandKind, HttpMethod};
use formwork_client::forma::request;
use serde_json::{Value, json};
use std::path::Path;
use std::sync::Arc;

/// Sends the text of a plan file to the server, which starts the plan, or with `simulate` only checks it. The response
/// has the same format for a template's plan as for a forma's (a Pkl file's).
pub(in crate::commands) async fn send(
    session: &Session,
    text: String,
    simulate: bool,
) -> Result<Value, CommandError> {
    // Fails if the plan was made for another environment or state.
    let text = plan_scope::checked(session, text)?;
    let request = FormaCommand { simulate, ..request(FormaCommandKind::Apply, None) };
    let sources = Arc::default();
    if let Some(saved) = template_plan::SavedPlan::parse(&text, Path::new("the plan"))? {
        let change = FormationChange::of_saved(saved);
        let options = RequestOptions::new(FormaDecisions::NONE, RequestSource::default(), false);
        return Box::pin(change.submit(session, &request, &options, &sources)).await;
    }
    #[cfg(feature = "terraform")]
    Box::pin(crate::commands::root::check_checkout(session, &text)).await?;
    let body = json!(FormaCommand { plan: Some(text), ..request });
    send_request(session, HttpMethod::Post, "/commands", &session.in_environment(&[]), Some(&body), &sources)
        .await
}
