//! The handler protocol's messages and the registration file, byte for byte, against a server that shares no code with
//! Formwork except the signature check.

use super::api::{Api, SECRET};
use super::text;
use super::world::ClosedPort;
use crate::world::Reply;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::routing::post;
use formwork_core_model::Json;
use formwork_example_handler::verify;
use formwork_test_server::RouterServer;
use serde_json::json;
use std::sync::{Arc, Mutex};
use std::time::{SystemTime, UNIX_EPOCH};

/// The example registration file.
const CONFIGURATION: &str = include_str!("../../../../../hosts/handler/tests/examples/resource-types.json");

const CHANNEL: &str = r#"{"resources": {"SupportChannel": {
  "type": "channel", "properties": {"name": "Support WhatsApp", "kind": "whatsapp"}
}}}"#;

/// The raw requests that were received.
#[derive(Default)]
struct Recorder {
    calls: Mutex<Vec<(HeaderMap, Bytes)>>,
    /// The properties that were last sent, which a read returns.
    properties: Mutex<Json>,
}

async fn answer(State(recorder): State<Arc<Recorder>>, headers: HeaderMap, body: Bytes) -> axum::Json<Json> {
    let request: Json = serde_json::from_slice(&body).expect("a JSON body");
    recorder.calls.lock().expect("no panic").push((headers, body));
    let mut properties = recorder.properties.lock().expect("no panic");
    let outputs = json!({ "address": "+55 11 5550 1234", "seats": 3 });
    axum::Json(match text(&request, "request_type") {
        "validate" => json!({ "errors": [] }),
        "create" | "update" => {
            *properties = request["properties"].clone();
            json!({ "physical_resource_id": "chn_1", "outputs": outputs })
        }
        "read" => json!({
            "exists": true, "physical_resource_id": "chn_1", "properties": *properties, "outputs": outputs,
        }),
        _ => json!({}),
    })
}

/// The exact text of the example file, with the address of this handler.
fn configuration(handler: &RouterServer) -> String {
    CONFIGURATION.replace("https://platform.internal", &handler.url())
}

struct Wire {
    api: Api,
    recorder: Arc<Recorder>,
    server: RouterServer,
}

impl Wire {
    async fn new() -> Self {
        let recorder = Arc::new(Recorder::default());
        let router =
            Router::new().route("/v1/formation-resources", post(answer)).with_state(recorder.clone());
        let server = RouterServer::start(router);
        let api = Api::start(&configuration(&server)).await;
        Self { api, recorder, server }
    }

    /// Starts the server again, with something changed in the registration.
    async fn register(&mut self, change: impl FnOnce(&mut Json)) {
        let mut changed: Json = serde_json::from_str(&configuration(&self.server)).expect("JSON");
        change(&mut changed);
        self.api.restart(&changed.to_string()).await;
    }

    async fn deployed(&self) -> Json {
        self.api.post("/formations", json!({ "name": "support", "template": CHANNEL })).await.active()
    }

    /// Deploys the channel again, under the name `Sales`.
    async fn rename(&self, id: &str) -> Reply {
        self.api.put(id, json!({ "template": CHANNEL.replace("Support WhatsApp", "Sales") })).await
    }

    /// The bodies of one kind.
    fn bodies(&self, kind: &str) -> Vec<String> {
        let calls = self.recorder.calls.lock().expect("no panic");
        let bodies = calls.iter().map(|(_, body)| String::from_utf8(body.to_vec()).expect("text"));
        bodies.filter(|body| body.starts_with(&format!("{{\"request_type\":\"{kind}\""))).collect()
    }

    fn count(&self) -> usize {
        self.recorder.calls.lock().expect("no panic").len()
    }
}

#[tokio::test]
async fn every_message_has_the_members_of_its_kind_and_no_other() {
    let wire = Wire::new().await;
    let made = wire.deployed().await;
    let id = text(&made, "id");
    let project = text(&made, "project_id");
    wire.rename(id).await.active();
    wire.api.delete(id).await.ok();
    let of = r#""resource_type":"channel","logical_id":"SupportChannel""#;
    let first = r#"{"name":"Support WhatsApp","kind":"whatsapp"}"#;
    let second = r#"{"name":"Sales","kind":"whatsapp"}"#;
    let whose = format!(r#"{of},"project_id":"{project}""#);
    assert_eq!(
        wire.bodies("create"),
        [format!(r#"{{"request_type":"create",{whose},"properties":{first}}}"#)]
    );
    assert_eq!(
        wire.bodies("update"),
        [format!(
            r#"{{"request_type":"update",{whose},"physical_resource_id":"chn_1","properties":{second}}}"#
        )]
    );
    assert_eq!(
        wire.bodies("delete"),
        [format!(r#"{{"request_type":"delete",{whose},"physical_resource_id":"chn_1"}}"#)]
    );
    let read = format!(r#"{{"request_type":"read",{whose},"physical_resource_id":"chn_1"}}"#);
    let reads = wire.bodies("read");
    assert!(!reads.is_empty() && reads.iter().all(|body| *body == read), "{reads:?}");
    let validate =
        |properties: &str| format!(r#"{{"request_type":"validate",{of},"properties":{properties}}}"#);
    assert_eq!(wire.bodies("validate"), [validate(first), validate(second)]);
}

#[tokio::test]
async fn two_headers_travel_with_every_call() {
    let wire = Wire::new().await;
    let made = wire.deployed().await;
    wire.rename(text(&made, "id")).await.active();
    wire.api.delete(text(&made, "id")).await.ok();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let now = i64::try_from(now).expect("before the end of time");
    let mut keys = Vec::new();
    for (headers, body) in wire.recorder.calls.lock().expect("no panic").iter() {
        let header = |name: &str| headers[name].to_str().expect("text").to_owned();
        assert_eq!(header("content-type"), "application/json");
        let signature = header("x-soat-signature");
        assert_eq!(verify(SECRET, &signature, body, now, 300), Ok(()), "{signature}");
        let (at, hex) =
            signature.strip_prefix("t=").and_then(|rest| rest.split_once(",v1=")).expect("its form");
        assert!(at.bytes().all(|byte| byte.is_ascii_digit()));
        assert!(
            hex.len() == 64 && hex.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f')),
            "{hex}"
        );
        let key = header("x-soat-idempotency-key");
        assert!(!key.is_empty());
        let request: Json = serde_json::from_slice(body).expect("JSON");
        if ["create", "update", "delete"].contains(&text(&request, "request_type")) {
            keys.push(key);
        }
    }
    assert_eq!(keys.len(), 3);
    keys.sort();
    keys.dedup();
    assert_eq!(keys.len(), 3, "each deed has a key of its own");
}

#[tokio::test]
async fn a_dependent_of_a_custom_type_is_made_after_it_and_the_other_way_round() {
    let wire = Wire::new().await;
    let template = "resources:
  SupportChannel:
    type: channel
    properties: { name: Support WhatsApp, kind: whatsapp, agent_id: { ref: SupportAgent } }
  SupportAgent: { type: agent, properties: { name: Support, ai_provider_id: { ref: Prov } } }
  Prov: { type: ai_provider, properties: { name: p, provider: openai, default_model: m } }
  Note: { type: memory, properties: { name: { sub: 'of ${SupportChannel}' } } }
outputs:
  channel: { ref: SupportChannel }
  address: { ref_attr: SupportChannel.address }
  seats: { ref_attr: SupportChannel.seats }
";
    let made =
        wire.api.post("/formations", json!({ "name": "support", "template": template })).await.active();
    let operation = wire.api.last_operation(text(&made, "id")).await;
    let events = operation["events"].as_array().expect("events");
    let order: Vec<_> = events.iter().map(|event| text(event, "logical_id")).collect();
    assert_eq!(order, ["Prov", "SupportAgent", "SupportChannel", "Note"]);
    let agents = wire.api.get("/agents").await;
    let expected = format!(r#""agent_id":"{}"}}}}"#, text(&agents["data"][0], "id"));
    assert!(wire.bodies("create")[0].ends_with(&expected), "{:?}", wire.bodies("create"));
    assert_eq!(wire.api.get("/memories").await["data"][0]["name"], "of chn_1");
    assert_eq!(made["outputs"], json!({ "channel": "chn_1", "address": "+55 11 5550 1234" }), "only texts");
}

#[tokio::test]
async fn a_stored_template_is_checked_against_the_types_that_there_are_by_then() {
    let mut wire = Wire::new().await;
    let made = wire.deployed().await;
    let id = text(&made, "id");
    let asked = wire.count();
    wire.register(|all| {
        let schema = &mut all["resource_types"][0]["schema"];
        schema["properties"].as_object_mut().expect("properties").remove("kind");
        schema["required"] = json!(["name"]);
    })
    .await;
    let refused = wire.api.put(id, json!({})).await;
    assert_eq!(refused.outcome(), (400, "VALIDATION_FAILED"));
    assert!(refused.text.contains("resources.SupportChannel.properties.kind"), "{}", refused.text);
    // Where the type is not known at all, nothing is lost: it can come back.
    wire.register(|all| all["resource_types"] = json!([])).await;
    let refused = wire.api.put(id, json!({})).await;
    assert_eq!(refused.outcome(), (400, "VALIDATION_FAILED"));
    assert!(refused.text.contains("Unsupported resource type: channel"), "{}", refused.text);
    let kept = wire.api.delete(id).await;
    assert_eq!(kept.outcome(), (409, "FORMATION_DELETE_FAILED"));
    assert!(kept.text.contains("channel"), "{}", kept.text);
    assert_eq!(wire.count(), asked, "nobody was asked for anything");
    wire.register(|_| {}).await;
    wire.api.put(id, json!({})).await.active();
    wire.api.delete(id).await.ok();
    assert_eq!(wire.bodies("delete").len(), 1);
}

#[tokio::test]
async fn a_host_that_cannot_be_reached_fails_each_operation_and_nothing_is_tried_twice() {
    let mut wire = Wire::new().await;
    let made = wire.deployed().await;
    let id = text(&made, "id");
    let closed = ClosedPort::new();
    let gone = |all: &mut Json| all["resource_types"][0]["handler"]["url"] = json!(closed.url());
    wire.register(gone).await;
    let refused = wire.rename(id).await;
    assert_eq!(refused.outcome(), (502, "FORMATION_HANDLER_FAILED"));
    assert!(refused.text.contains("'channel' failed on validate: request failed: "), "{}", refused.text);
    assert_eq!(wire.api.formation(id).await["status"], "active", "nothing was begun");
    wire.register(|all| {
        gone(all);
        all["resource_types"][0]["capabilities"] = json!([]);
    })
    .await;
    let failed = wire.rename(id).await.failed();
    assert_eq!(failed["error"]["code"], "FORMATION_HANDLER_FAILED");
    assert!(
        text(&failed["error"], "message").contains("'channel' failed on update: request failed: "),
        "{failed:#}"
    );
    assert_eq!(failed["error"]["meta"]["logical_id"], "SupportChannel");
    assert_eq!(wire.api.delete(id).await.outcome(), (409, "FORMATION_DELETE_FAILED"));
    let shown = wire.api.formation(id).await;
    assert_eq!(shown["status"], "delete_failed");
    assert_eq!(shown["resources"][0]["physical_resource_id"], "chn_1", "it is not forgotten");
    wire.register(|_| {}).await;
    wire.rename(id).await.active();
    assert_eq!(wire.bodies("update").len(), 1, "each call was made once, by a person");
    wire.api.delete(id).await.ok();
}
