//! A server that knows the type `channel`, and the example handler of that type.

use super::api::{Api, SECRET};
use formwork_core_model::Json;
use formwork_example_handler::{Deed, Fault, Options, Seen, Service, router};
use formwork_test_server::RouterServer;
use serde_json::json;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use tokio::net::TcpSocket;

/// How long the handler may take. Only a hanging handler takes that long.
pub(super) const TIMEOUT_SECONDS: u32 = 120;

pub(super) struct World {
    pub(super) api: Api,
    pub(super) handler: Arc<Service>,
    handler_server: RouterServer,
}

impl World {
    pub(super) async fn new() -> Self {
        Self::with(|_| {}).await
    }

    /// A world in which the registration is another one.
    pub(super) async fn with(change: impl FnOnce(&mut Json)) -> Self {
        let handler = Service::new(Options {
            secret: SECRET.to_owned(),
            max_age_seconds: 300,
            path: "/v1/resources".to_owned(),
            state: None,
            control: false,
        })
        .expect("a handler");
        let handler_server = RouterServer::start(router(handler.clone()));
        let mut entry = registration(handler_server.address());
        change(&mut entry);
        let api = Api::start(&json!({ "resource_types": [entry] }).to_string()).await;
        Self { api, handler, handler_server }
    }

    /// Starts the server again, with the usual registration and this timeout.
    pub(super) async fn restart_with_timeout(&mut self, seconds: u32) {
        let mut entry = registration(self.handler_server.address());
        entry["handler"]["timeout_seconds"] = json!(seconds);
        self.api.restart(&json!({ "resource_types": [entry] }).to_string()).await;
    }

    /// Tells the handler to misbehave once.
    pub(super) fn misbehave(&self, on: &str, act: bool, deed: Deed) {
        self.handler.misbehave(Fault { on: on.to_owned(), of: None, times: 1, act, deed });
    }

    /// Tells the handler not to let an object go, once.
    pub(super) fn hold(&self, id: &str) {
        let deed = Deed::Fail { status: 409, message: Some("it is still in use".to_owned()) };
        let on = "delete".to_owned();
        let of = Some(id.to_owned());
        self.handler.misbehave(Fault { on, of, times: 1, act: false, deed });
    }

    /// The operations that the handler was asked for, and of what.
    pub(super) fn asked(&self) -> Vec<String> {
        let asked = self.handler.seen().into_iter();
        asked.map(|Seen { operation, id, .. }| format!("{operation} {id}").trim_end().to_owned()).collect()
    }

    /// Those that change something.
    pub(super) fn changes_asked(&self) -> Vec<String> {
        let changes = |asked: &String| !asked.starts_with("read") && !asked.starts_with("validate");
        self.asked().into_iter().filter(changes).collect()
    }

    /// The channels that exist.
    pub(super) fn channels(&self) -> Vec<String> {
        self.handler.channels().into_keys().collect()
    }
}

/// A port that refuses connections. It is bound, so that no other test can take it.
pub(super) struct ClosedPort(TcpSocket);

impl ClosedPort {
    pub(super) fn new() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a free port");
        Self(socket)
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}/", self.0.local_addr().expect("an address"))
    }
}

/// The registration of the type `channel`.
fn registration(address: SocketAddr) -> Json {
    json!({
        "name": "channel",
        "description": "A messaging channel.",
        "handler": {
            "url": format!("http://{address}/v1/resources"),
            "secret_env": "CHANNEL_HANDLER_SECRET",
            "timeout_seconds": TIMEOUT_SECONDS,
        },
        "capabilities": ["validate", "read"],
        "write_only_properties": ["access_token"],
        "schema": {
            "type": "object",
            "properties": {
                "name": { "type": "string", "minLength": 1 },
                "kind": { "type": "string" },
                "agent_id": { "type": "string" },
                "access_token": { "type": "string" },
                "hours": {
                    "type": "object",
                    "properties": { "from": { "type": "integer", "maximum": 23 } },
                    "required": ["from"],
                    "additionalProperties": false,
                },
            },
            "required": ["name", "kind"],
        },
    })
}

/// A template with one channel.
pub(super) fn one(name: &str, kind: &str) -> Json {
    json!({ "resources": { "Chan": { "type": "channel", "properties": { "name": name, "kind": kind } } } })
}

/// Several lines, ids of channels in the order of their appearance and random ids as such.
pub(super) fn scrubbed(text: &str) -> String {
    let mut seen: Vec<String> = Vec::new();
    let mut scrubbed = String::new();
    let mut rest = text;
    while let Some(at) = rest.find("chan_") {
        let digits = rest[at + 5..].chars().take_while(char::is_ascii_digit).count();
        let id = &rest[at..at + 5 + digits];
        let number = seen.iter().position(|known| known == id).unwrap_or_else(|| {
            seen.push(id.to_owned());
            seen.len() - 1
        });
        scrubbed += &rest[..at];
        scrubbed += &format!("chan#{}", number + 1);
        rest = &rest[at + 5 + digits..];
    }
    scrubbed + rest
}
