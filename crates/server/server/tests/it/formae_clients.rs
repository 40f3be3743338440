//! Requests as formae's clients send them.

use crate::people::allow;
use crate::world::{Reply, World};
use axum::body::Body;
use formwork_server::ServerOptions;
use serde_json::json;
use std::fmt::Write as _;

const FORMA: &str = r#"{"Targets": [{"Label": "here", "Namespace": "FAKE", "Config": {"Region": "eu"}}]}"#;
const FORM: &str = "multipart/form-data; boundary=cut";

fn form(parts: &[(&str, &str)]) -> String {
    let mut body = String::new();
    for (name, content) in parts {
        let file = if *name == "file" { "; filename=\"forma.json\"" } else { "" };
        let _ = write!(
            body,
            "--cut\r\nContent-Disposition: form-data; name=\"{name}\"{file}\r\n\r\n{content}\r\n"
        );
    }
    body + "--cut--\r\n"
}

async fn post(world: &World, path: &str, content_type: &str, body: String) -> Reply {
    let request = world.request("POST", path).header("content-type", content_type).header("client-id", "ci");
    world.answer(request.body(Body::from(body)).expect("a request")).await
}

async fn submit(world: &World, parts: &[(&str, &str)]) -> Reply {
    post(world, "/commands", FORM, form(parts)).await
}

#[tokio::test]
async fn health_is_open_below_the_api_too() {
    let world = World::new().await.bearing("");
    let reply = world.get("/api/v1/health").await;
    assert_eq!((reply.status, reply.body), (200, world.get("/health").await.body));
}

#[tokio::test]
async fn a_form_is_simulated_applied_found_by_id_and_destroyed() {
    let world = World::new().await;
    let apply =
        |simulate| [("command", "apply"), ("mode", "reconcile"), ("simulate", simulate), ("file", FORMA)];
    let simulated = submit(&world, &apply("true")).await;
    assert_eq!(simulated.status, 200, "{}", simulated.text);
    assert_eq!(simulated.body["Simulation"]["ChangesRequired"], true);
    assert!(!simulated.headers.contains_key("location"));
    assert_eq!(world.get("/targets").await.body, json!([]));

    let begun = submit(&world, &apply("false")).await;
    assert_eq!(begun.status, 202, "{}", begun.text);
    let id = begun.body["CommandId"].as_str().expect("an id");
    world.control.operations.wait(&id.into()).await.expect("it ends");
    let status = world.get(begun.headers["location"].to_str().expect("text")).await.body;
    assert_eq!(status["Commands"][0]["State"], "Success");
    assert_eq!(world.get(&format!("/commands/status?id={id}")).await.body, status);
    assert_eq!(world.get("/commands/status?id=op_none").await.status, 404);
    assert_eq!(world.get(&format!("/commands/status?id={id}&query=stack:a")).await.status, 400);
    let outsider = world.person("ada", &[allow(&["formations:*"], &["*"])]).await.world;
    assert_eq!(outsider.get(&format!("/commands/status?id={id}")).await.status, 404);

    let parts = [("command", "destroy"), ("query", ""), ("on-dependents", "cascade"), ("file", FORMA)];
    let begun = submit(&world, &parts).await;
    assert_eq!(begun.status, 202, "{}", begun.text);
    world
        .control
        .operations
        .wait(&begun.body["CommandId"].as_str().expect("an id").into())
        .await
        .expect("it ends");
    assert_eq!(world.get("/targets").await.body, json!([]));
}

#[tokio::test]
async fn a_bad_or_unauthorised_form_changes_nothing() {
    let world = World::new().await;
    let outsider = world.person("ada", &[allow(&["formations:*"], &["*"])]).await.world;
    let good = [("command", "apply"), ("mode", "reconcile"), ("file", FORMA)];
    let with = |extra| form(&[&good[..], &[extra]].concat());
    for (body, expected) in [
        (with(("simulat", "true")), "Unknown field(s): simulat"),
        (with(("simulate", "yes")), "`simulate` must be `true` or `false`"),
        (with(("mode", "patch")), "The form has `mode` twice"),
        (form(&[("file", FORMA)]), "Missing required field(s): command"),
        (form(&[("command", "apply"), ("file", "amends \"forma.pkl\"")]), "not acceptable JSON"),
        (with(("simulate", "true")).replace("true\r\n--cut--\r\n", ""), "The form is malformed"),
    ] {
        let refused = post(&world, "/commands", FORM, body).await;
        assert!(
            refused.status == 400 && refused.message().contains(expected),
            "{expected}: {}",
            refused.text
        );
    }
    assert_eq!(post(&world, "/commands", "multipart/form-data", form(&good)).await.status, 400);
    let project = world.default_project().await;
    for parts in [&good[..], &good[1..]] {
        let parts = [parts, &[("project-id", &project)]].concat();
        assert_eq!(submit(&outsider, &parts).await.status, 403, "{parts:?}");
    }
    assert_eq!(submit(&world.bearing(""), &good).await.status, 401);
    assert_eq!(world.get("/targets").await.body, json!([]));
    let small = World::with(ServerOptions { forma_body: 100, ..ServerOptions::default() }).await;
    assert_eq!(submit(&small, &good).await.status, 413);
}

#[tokio::test]
async fn only_a_plan_file_may_be_larger_than_a_forma_and_only_with_a_credential() {
    let world = World::with(ServerOptions { forma_body: 1000, ..ServerOptions::default() }).await;
    let large = "x".repeat(2000);
    let cases = [
        (json!({ "command": "apply", "forma": { "Description": large } }), 413),
        (json!({ "command": "apply", "plan": "x", "forma": { "Description": large } }), 413),
        (json!({ "command": "apply", "plan": "x".repeat(5000) }), 413),
        // It is read, and found to be no plan.
        (json!({ "command": "apply", "plan": large }), 400),
    ];
    for (mut body, status) in cases {
        assert_eq!(world.bearing("").post("/commands", body.clone()).await.status, 401);
        assert_eq!(world.post("/commands", body.clone()).await.status, status);
        body["project_rules"] = json!({});
        assert_eq!(world.post("/commands?project_rules=true", body).await.status, status);
    }
}

#[tokio::test]
async fn the_admin_routes_accept_an_empty_body() {
    let world = World::new().await;
    for route in ["synchronize", "discover", "check-ttl", "reap"] {
        let path = format!("/admin/{route}");
        let expected = world.post(&path, json!({})).await.body;
        // `curl -d ''` sends the second type.
        let typed = post(&world, &path, "application/x-www-form-urlencoded", String::new()).await;
        for reply in [world.send("POST", &path, None).await, typed] {
            assert_eq!((reply.status, &reply.body), (200, &expected), "{path}");
        }
    }
}
