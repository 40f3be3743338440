//! The progress of a running request, and the record in its response.

use crate::people::allow;
use crate::world::{Reply, World, memories};
use axum::body::Body;
use formwork_api::{PROGRESS_HEADER, RequestProgress};
use serde_json::json;
use std::convert::Infallible;
use tokio::sync::oneshot;

const ID: &str = "0123456789abcdef0123456789abcdef";

async fn recorded(world: &World, method: &str, path: &str, id: &str, body: Body) -> Reply {
    let request = world.request(method, path).header("content-type", "application/json");
    world.answer(request.header(PROGRESS_HEADER, id).body(body).expect("a request")).await
}

fn record_of(reply: &Reply) -> Option<RequestProgress> {
    RequestProgress::from_header(reply.headers.get(PROGRESS_HEADER)?.as_bytes())
}

#[tokio::test]
async fn only_its_caller_sees_a_request_and_only_while_it_runs() {
    let world = World::new().await;
    let other = world.person("other", &[allow(&["*"], &["*"])]).await;
    let path = format!("/progress/{ID}");
    let (arrived, arrival) = oneshot::channel();
    let (release, released) = oneshot::channel();
    // The request runs for as long as its body is held back.
    let body = Body::from_stream(futures_util::stream::once(async move {
        arrived.send(()).expect("it is awaited");
        released.await.expect("it is released");
        Ok::<_, Infallible>(json!({ "template": memories(1) }).to_string())
    }));
    let meanwhile = async {
        arrival.await.expect("it arrives");
        let own = world.get(&path).await;
        assert_eq!((own.status, &own.body["phase"]), (200, &json!("other")), "{}", own.text);
        assert_eq!(other.world.get(&path).await.outcome(), (404, "RESOURCE_NOT_FOUND"));
        let twin = recorded(&world, "GET", "/projects", ID, Body::empty()).await;
        assert_eq!((twin.status, record_of(&twin)), (200, None), "the id is in use");
        assert_eq!(world.get(&path).await.status, 200, "the twin has not ended the record");
        release.send(()).expect("it is awaited");
    };
    let (reply, ()) = tokio::join!(recorded(&world, "POST", "/formations/plan", ID, body), meanwhile);
    assert_eq!(reply.status, 200, "{}", reply.text);
    assert_eq!(world.get(&path).await.status, 404);
}

#[tokio::test]
async fn a_response_has_the_record_of_work_that_other_tasks_did() {
    let world = World::new().await;
    let formation = world.deployed(&memories(3)).await;
    let path = format!("/formations/{formation}");
    let body = || Body::from(json!({ "template": memories(4) }).to_string());
    let reply = recorded(&world, "PUT", &path, ID, body()).await;
    let record = record_of(&reply).expect("a record");
    assert_eq!((record.reads.done, record.reads.total), (3, 3), "{record:?}");
    for phase in ["loading_state", "reading", "planning", "checking", "starting"] {
        assert!(record.micros.contains_key(phase), "{phase}: {record:?}");
    }

    let refused = recorded(&world, "PUT", "/formations/nothing", ID, body()).await;
    assert!(refused.status == 404 && record_of(&refused).is_some());
    let malformed = recorded(&world, "PUT", &path, "1", body()).await;
    assert_eq!((malformed.status, record_of(&malformed)), (200, None));
    let stranger = recorded(&world.bearing("sk_guess"), "PUT", &path, ID, body()).await;
    assert_eq!((stranger.status, record_of(&stranger)), (401, None));
}
