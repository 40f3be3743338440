//! Following an operation: pages and server-sent events.

use crate::people::{allow, deny};
use crate::world::{World, failing, memories};
use axum::body::Body;
use formwork_api::StreamItem;
use formwork_core_model::OperationStatus;
use formwork_server::{ServerOptions, Shutdown};
use formwork_store::Store as _;
use http_body_util::BodyExt;
use serde_json::json;
use std::time::Duration;
use tower::ServiceExt;

async fn finished(world: &World, template: formwork_core_model::Json) -> String {
    let id = world.made("/formations", json!({ "name": "s", "template": template })).await;
    let operations = world.get(&format!("/formations/{id}/events")).await.body;
    operations["data"][0]["id"].as_str().expect("an id").to_owned()
}

/// The id of a formation's running operation.
async fn running(world: &World, formation: &str) -> String {
    let formation = world.get(&format!("/formations/{formation}")).await.body;
    formation["operation_id"].as_str().expect("running").to_owned()
}

#[tokio::test]
async fn pages_follow_a_cursor_to_the_end() {
    let world = World::new().await;
    let operation = finished(&world, memories(3)).await;
    let all = world.client().list_operation_events(&operation, 0, None).await.expect("a page");
    assert!(all.complete && all.data.len() > 3);
    let mut after = 0;
    let mut seen = Vec::new();
    loop {
        let page = world.client().list_operation_events(&operation, after, Some(2)).await.expect("a page");
        seen.extend(page.data);
        after = page.next_after;
        if page.complete {
            break;
        }
    }
    assert_eq!(seen, all.data);
    let beyond = world.client().list_operation_events(&operation, after, None).await.expect("a page");
    assert_eq!((beyond.data.len(), beyond.next_after, beyond.complete), (0, after, true));
}

#[tokio::test]
async fn a_stream_tells_everything_once_and_ends() {
    let world = World::new().await;
    let operation = finished(&world, failing()).await;
    let listed = world.client().list_operation_events(&operation, 0, None).await.expect("a page").data;
    let mut stream = world.client().follow_operation(&operation, 0);
    let mut events = Vec::new();
    let mut end = None;
    while let Some(item) = stream.next().await.expect("it goes on") {
        match item {
            StreamItem::Event(event) => events.push(event),
            StreamItem::Waiting(_) => {}
            StreamItem::End(last) => end = Some(last),
        }
    }
    assert_eq!(events, listed);
    let end = end.expect("an end");
    assert_eq!(end.status, OperationStatus::Failed);
    assert_eq!(end.error.expect("a reason").meta.expect("facts")["logical_id"], "Prov");
}

#[tokio::test]
async fn a_stream_begins_after_the_last_event_that_was_heard() {
    let world = World::new().await;
    let operation = finished(&world, memories(2)).await;
    let listed = world.client().list_operation_events(&operation, 0, None).await.expect("a page").data;
    let middle = listed[1].sequence;
    let request = world
        .request("GET", &format!("/operations/{operation}/events?after=0"))
        .header("accept", "text/event-stream")
        .header("last-event-id", middle.to_string());
    let reply = world.answer(request.body(Body::empty()).expect("a request")).await;
    assert_eq!(reply.headers["content-type"], "text/event-stream");
    let ids: Vec<_> = reply.text.lines().filter_map(|line| line.strip_prefix("id: ")).collect();
    let expected: Vec<_> = listed[2..].iter().map(|event| event.sequence.to_string()).collect();
    assert_eq!(ids, expected);
    assert!(reply.text.trim_end().lines().any(|line| line == "event: end"), "{}", reply.text);
}

#[tokio::test]
async fn a_malformed_cursor_is_refused() {
    let world = World::new().await;
    let request = world.request("GET", "/operations/x/events").header("last-event-id", "x");
    let reply = world.answer(request.body(Body::empty()).expect("a request")).await;
    assert_eq!(reply.message(), "`Last-Event-ID` must be a sequence number");
}

#[tokio::test]
async fn a_stream_of_an_unknown_operation_is_404() {
    let error = World::new().await.client().follow_operation("nothing", 0).next().await.expect_err("refused");
    assert_eq!(error.api().map(|error| error.status), Some(404));
}

fn quick() -> ServerOptions {
    ServerOptions {
        heartbeat: Duration::from_millis(20),
        poll: Duration::from_millis(5),
        ..ServerOptions::default()
    }
}

#[tokio::test]
async fn a_stream_without_events_says_that_it_is_alive_and_goes_on_after_recovery() {
    let (world, id) = World::interrupted(quick()).await;
    let operation = running(&world, &id).await;
    let mut stream = world.client().follow_operation(&operation, 0);
    loop {
        match stream.next().await.expect("it goes on").expect("no end yet") {
            StreamItem::Waiting(_) => break,
            StreamItem::Event(_) => {}
            StreamItem::End(end) => panic!("{end:?}"),
        }
    }
    world.control.instance.recover(&|_| true).await.expect("recovered");
    let mut last = None;
    while let Some(item) = stream.next().await.expect("it goes on") {
        last = Some(item);
    }
    let Some(StreamItem::End(end)) = last else { panic!("{last:?}") };
    assert_eq!(end.status, OperationStatus::Succeeded);
    assert_eq!(world.get(&format!("/formations/{id}")).await.body["status"], "active");
}

#[tokio::test]
async fn streams_end_when_the_server_stops_and_are_bounded_in_number_and_time() {
    let shutdown = Shutdown::new();
    let options = ServerOptions { max_streams: 1, shutdown: shutdown.clone(), ..quick() };
    let (world, id) = World::interrupted(options).await;
    let operation = running(&world, &id).await;
    let path = format!("/operations/{operation}/events");
    let request = || {
        let request = world.request("GET", &path).header("accept", "text/event-stream");
        request.body(Body::empty()).expect("a request")
    };
    let mut first = world.router.clone().oneshot(request()).await.expect("infallible").into_body();
    assert_eq!(world.answer(request()).await.outcome(), (503, "REQUEST_TIMEOUT"));
    let mut text = String::new();
    while !text.contains(": heartbeat") {
        text.push_str(&next_text(&mut first).await.expect("it goes on"));
    }
    shutdown.trigger();
    while let Some(more) = next_text(&mut first).await {
        text.push_str(&more);
    }
    assert!(!text.contains("event: end"), "{text}");
}

/// The next piece of a stream; `None` at its end.
async fn next_text(body: &mut Body) -> Option<String> {
    let frame = tokio::time::timeout(Duration::from_secs(120), body.frame()).await.expect("not silent");
    let bytes = frame?.expect("whole").into_data().expect("data");
    Some(String::from_utf8(bytes.to_vec()).expect("text"))
}

#[tokio::test]
async fn the_cancel_of_an_operation_of_another_process_is_stored_for_it() {
    let (world, id) = World::interrupted(quick()).await;
    let operation = running(&world, &id).await;
    world.client().cancel_operation(&operation, false).await.expect("accepted");
    let stored = world.store.reader().cancel_request(&operation.as_str().into()).await.expect("readable");
    assert_eq!(stored, Some(false));
}

/// Reads a stream until it says that it is alive; `false` if it breaks off first.
async fn beats(body: &mut Body) -> bool {
    loop {
        let frame = tokio::time::timeout(Duration::from_secs(120), body.frame()).await.expect("not silent");
        let Ok(frame) = frame.expect("it does not end cleanly") else { return false };
        if frame.into_data().expect("data").starts_with(b": heartbeat") {
            return true;
        }
    }
}

/// INV-29.
#[tokio::test]
async fn a_stream_breaks_off_when_its_credential_loses_a_permission_or_is_revoked_elsewhere() {
    let (world, id) = World::interrupted(quick()).await;
    let other = World::over(world.store.clone(), quick()).await;
    let operation = running(&world, &id).await;
    let open = async |caller: &World| {
        let request = caller.request("GET", &format!("/operations/{operation}/events"));
        let request = request.header("accept", "text/event-stream").body(Body::empty()).expect("a request");
        let mut body = caller.router.clone().oneshot(request).await.expect("infallible").into_body();
        assert!(beats(&mut body).await);
        body
    };
    let follows = allow(&["formations:*"], &["*"]);
    let person = world.person("ada", std::slice::from_ref(&follows)).await;
    let mut body = open(&person.world).await;
    person.may(&[follows.clone(), allow(&["memories:*"], &["*"])]).await;
    assert!(beats(&mut body).await && beats(&mut body).await, "a further permission cuts nothing");
    person.may(&[follows, deny(&["formations:ListFormationEvents"])]).await;
    assert!(!(beats(&mut body).await && beats(&mut body).await));

    let token = world.post("/tokens", json!({ "name": "t" })).await;
    let mut body = open(&world.bearing(token.body["token"].as_str().expect("the plaintext"))).await;
    other.send("DELETE", &format!("/tokens/{}", token.id()), None).await;
    assert!(!(beats(&mut body).await && beats(&mut body).await));
}
