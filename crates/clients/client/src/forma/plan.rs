//! Asks the server for the plan of a forma: the changes that applying its declarations would make.

use super::load::Evaluated;
use crate::context::BoxFuture;
use formwork_api::{
    Client, ClientError, FormaCommand, FormaCommandKind, FormaMode, GraphForma, HttpMethod, OnDependents,
};
use formwork_forma::Forma;
use formwork_forma::wire::{self, Places};
use serde_json::Value;

/// Creates a request that only simulates, and has no forma, plan or query yet.
pub fn request(command: FormaCommandKind, project_id: Option<&str>) -> FormaCommand {
    FormaCommand {
        command,
        project_id: project_id.map(str::to_owned),
        forma: None,
        plan: None,
        query: None,
        places: None,
        uploads: None,
        mode: None,
        simulate: true,
        plan_out: false,
        force: false,
        on_dependents: OnDependents::Abort,
        on_failure: None,
        plan_hash: None,
    }
}

/// Returns the plan that reconciles a forma, as the server sent it. Nothing is changed.
///
/// # Errors
/// The server cannot be reached, or rejects the forma. The locations in its response refer to [`Evaluated::drawn`].
pub fn plan(
    client: &Client,
    Evaluated { forma, .. }: &Evaluated,
    project_id: Option<&str>,
) -> BoxFuture<'static, Result<Value, ClientError>> {
    let request = FormaCommand {
        forma: Some(wire::write(forma)),
        places: Some(Places::from_source_map(&forma.source_map).to_json()),
        mode: Some(FormaMode::Reconcile),
        ..request(FormaCommandKind::Apply, project_id)
    };
    let client = client.clone().with_timeout(None);
    Box::pin(async move {
        let mut answer = client.submit_command(&request).await?.body.unwrap_or_default();
        Ok(answer.get_mut("plan").map_or_default(Value::take))
    })
}

/// Reads a forma's objects, and returns the drift that its declarations lack. That works even if its plan is refused.
///
/// # Errors
/// The server cannot be reached, or cannot read the objects.
pub fn live_drift(
    client: &Client,
    forma: &Forma,
    project_id: Option<&str>,
) -> BoxFuture<'static, Result<Value, ClientError>> {
    let body = serde_json::json!(GraphForma {
        project_id: project_id.map(str::to_owned),
        forma: wire::write(forma),
        places: None
    });
    let client = client.clone().with_timeout(None);
    Box::pin(async move {
        let answer =
            client.request(HttpMethod::Post, "/commands/graph", &[("live", "true")], Some(&body)).await?;
        Ok(answer.body.unwrap_or_default())
    })
}
