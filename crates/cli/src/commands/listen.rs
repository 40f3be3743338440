//! `listen`: prints the webhook deliveries that arrive at a local port.

use crate::args::Listen;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::ui::{json, say, text};
use formwork_agent_runtime::jobs::Listener;
use serde_json::Value;

pub(super) async fn run(arguments: Listen) -> Result<Exit, CommandError> {
    let Listen { host, port, path, secret, filter, one_line } = arguments;
    let failed = |error| CommandError::Argument(format!("cannot listen on port {port} of {host}: {error}"));
    let socket = tokio::net::TcpListener::bind((host, port)).await.map_err(failed)?;
    let address = socket.local_addr().map_err(failed)?;
    let path = format!("/{}", path.trim_start_matches('/'));
    say(format_args!("Listening for webhooks on http://{address}{path}"));
    let print: fn(&Value) = if one_line {
        |delivery| drop(json::print_text(&format!("{}\n", text::json(delivery.to_string()))))
    } else {
        |delivery| drop(json::print(delivery))
    };
    Listener { path, events: filter, secret }.serve(socket, print).await.map_err(failed)?;
    Ok(Exit::Done)
}
