//! The client against a scripted server: what it sends and how it takes answers.

use super::*;
use crate::ErrorDetail;
use HttpMethod::{Delete, Get, Patch, Post, Put};
use formwork_test_server::Server;
use std::convert::Infallible;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;

/// Answers each request with the next answer, and keeps what it was sent.
#[derive(Clone, Default)]
struct Script {
    answers: Arc<Mutex<Vec<(u16, String)>>>,
    seen: Arc<Mutex<Vec<String>>>,
}

impl Script {
    fn from_answers(answers: &[(u16, &str)]) -> Self {
        let answers = answers.iter().rev().map(|(status, body)| (*status, (*body).to_owned())).collect();
        Self { answers: Arc::new(Mutex::new(answers)), seen: Arc::default() }
    }

    fn client(&self) -> Client {
        let script = self.clone();
        Client::in_process(tower::service_fn(move |request: Request<Full<Bytes>>| {
            let script = script.clone();
            async move {
                let mut seen = format!("{} {}", request.method(), request.uri());
                for name in ["authorization", "last-event-id", "content-type", crate::EPHEMERAL_HEADER] {
                    if let Some(value) = request.headers().get(name) {
                        let _ = write!(seen, " {name}={}", value.to_str().unwrap_or("?"));
                    }
                }
                script.seen.lock().expect("no panic").push(seen);
                let (status, body) =
                    script.answers.lock().expect("no panic").pop().unwrap_or((500, String::new()));
                let response = Response::builder().status(status).body(Full::new(Bytes::from(body)));
                Ok::<_, Infallible>(response.expect("a valid status"))
            }
        }))
    }

    fn seen(&self) -> Vec<String> {
        self.seen.lock().expect("no panic").clone()
    }
}

/// The body of the answer to a `GET`.
async fn get(client: &Client, path: &str) -> Result<formwork_model::Json, ClientError> {
    Ok(client.request(Get, path, &[], None).await?.body.unwrap_or_default())
}

const PROJECT: &str = r#"{"id":"proj_1","name":"p","created_at":"2026-01-01T00:00:00.000Z","updated_at":"2026-01-01T00:00:00.000Z"}"#;

#[tokio::test]
async fn requests_name_method_path_and_token() {
    let script = Script::from_answers(&[(200, PROJECT), (201, PROJECT), (204, "")]);
    let client = script.client().with_bearer(Some(Secret::new("t0ken".to_owned())));
    assert_eq!(
        get(&client, &format!("/projects/{}", Client::segment("a/b"))).await.expect("answered")["id"],
        "proj_1"
    );
    client
        .request(Post, "/projects", &[], Some(&serde_json::json!({ "name": "p" })))
        .await
        .expect("answered");
    client.request(Delete, "/agents/agent_1", &[("force", "true")], None).await.expect("answered");
    assert_eq!(
        script.seen(),
        [
            "GET /api/v1/projects/a%2Fb authorization=Bearer t0ken",
            "POST /api/v1/projects authorization=Bearer t0ken content-type=application/json",
            "DELETE /api/v1/agents/agent_1?force=true authorization=Bearer t0ken",
        ]
    );
    assert!(!format!("{client:?}").contains("t0ken"));
}

#[tokio::test]
async fn an_error_answer_is_data() {
    let body = r#"{"error":{"code":"NAME_CONFLICT","message":"taken","meta":{"by":"x"}}}"#;
    let error = Script::from_answers(&[(409, body)]).client().get_operation("op").await.expect_err("refused");
    let expected = ErrorDetail {
        code: "NAME_CONFLICT".to_owned(),
        message: "taken".to_owned(),
        meta: Some(serde_json::json!({"by": "x"})),
    };
    assert_eq!(error.api(), Some(&ApiError { status: 409, body: expected }));
}

#[tokio::test]
async fn answers_of_something_else_are_transport_errors() {
    let answers =
        [(200, "<html>"), (502, "Bad Gateway"), (200, "{}"), (302, PROJECT), (404, "{\"message\":\"no\"}")];
    let client = Script::from_answers(&answers).client();
    let mut shown = Vec::new();
    for _ in answers {
        shown.push(client.get_operation("op").await.expect_err("not understood").to_string());
    }
    insta::assert_snapshot!(shown.join("\n"), @r"
    the response (HTTP 200) is not JSON: is this a Formwork server?
    the response (HTTP 502) is not JSON: is this a Formwork server?
    the response (HTTP 200) does not have the expected shape
    the response (HTTP 302) does not have the expected shape
    the response (HTTP 404) does not have the expected shape
    ");
}

#[tokio::test]
async fn an_answer_beyond_the_limit_is_refused() {
    let client = Client { max_answer: PROJECT.len() - 1, ..Script::from_answers(&[(200, PROJECT)]).client() };
    let error = client.get_operation("op").await.expect_err("too large");
    assert!(matches!(error, ClientError::Transport(TransportError::TooLarge { .. })));
}

#[tokio::test]
async fn a_token_that_no_header_can_hold_is_not_sent() {
    let client = Script::default().client().with_bearer(Some(Secret::new("a\nb".to_owned())));
    let error = client.get_operation("op").await.expect_err("unsendable");
    assert!(matches!(error, ClientError::Transport(TransportError::Unsendable { .. })));
}

#[tokio::test]
async fn a_server_that_is_not_there_is_named() {
    let error =
        get(&Client::new(&Endpoint::unix("/nowhere/agent.sock")), "/health").await.expect_err("not there");
    assert_eq!(error.to_string(), "cannot connect to `unix:/nowhere/agent.sock`");
}

const RAW: &[u8] =
    b"HTTP/1.1 200 OK\r\ncontent-length: 15\r\ncontent-type: application/json\r\n\r\n{\"status\":\"ok\"}";

#[tokio::test]
async fn a_unix_socket_serves_the_same_requests() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("agent.sock");
    let listener = UnixListener::bind(&path).expect("bound");
    let server = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.expect("a client");
        let mut request = vec![0; 4096];
        let read = stream.read(&mut request).await.expect("a request");
        stream.write_all(RAW).await.expect("answered");
        String::from_utf8_lossy(&request[..read]).into_owned()
    });
    let answer = get(&Client::new(&Endpoint::unix(&path)), "/health").await.expect("answered");
    assert_eq!(answer["status"], "ok");
    let request = server.await.expect("no panic");
    assert!(request.starts_with("GET /health HTTP/1.1\r\nhost: localhost\r\n"), "{request}");
}

/// A server that breaks the first connections, each after its request came and so many bytes of the
/// answer went, and answers the next.
fn breaking(cuts: &'static [usize]) -> (Client, Server) {
    let cuts = Mutex::new(cuts.iter().copied());
    let server = Server::raw(None, move |connection| {
        let cut = cuts.lock().expect("no panic").next().unwrap_or(RAW.len());
        connection.request()?;
        connection.send(&RAW[..cut])
    });
    (Client::new(&server.url().parse().expect("an endpoint")), server)
}

#[tokio::test]
async fn a_read_whose_connection_breaks_is_sent_once_more_and_no_oftener() {
    const NEARLY_ALL: usize = RAW.len() - 1;
    for cuts in [&[0], &[NEARLY_ALL]] {
        let (client, server) = breaking(cuts);
        assert_eq!(get(&client, "/health").await.expect("the second is answered")["status"], "ok");
        assert_eq!(server.connections(), 2);
    }
    let (client, server) = breaking(&[0, 0]);
    let error = get(&client, "/health").await.expect_err("broken twice");
    assert!(matches!(error, ClientError::Transport(TransportError::Broken { .. })), "{error:?}");
    assert_eq!(server.connections(), 2);
}

#[tokio::test]
async fn what_may_have_an_effect_is_sent_once() {
    for method in [Post, Put, Patch, Delete] {
        let (client, server) = breaking(&[0]);
        let error = client.request(method, "/x", &[], None).await.expect_err("broken");
        assert!(matches!(error, ClientError::Transport(TransportError::Broken { .. })), "{error:?}");
        assert_eq!(server.connections(), 1, "{method:?}");
    }
}

#[tokio::test]
async fn only_a_server_on_another_machine_is_reached_through_the_proxy() {
    let (proxy, proxied) = breaking(&[]);
    let (server, direct) = breaking(&[]);
    let proxies = Proxies::fixed(&format!("http://{}", proxy.authority), &[]).expect("a proxy");
    for (authority, expected) in [(server.authority.as_str(), (1, 0)), ("agent.invalid", (1, 1))] {
        let url = format!("http://{authority}").parse().expect("a URL");
        get(&Client::remote(&url, proxies.clone()), "/health").await.expect("answered");
        assert_eq!((direct.connections(), proxied.connections()), expected);
    }
}

#[tokio::test]
async fn ephemeral_values_go_only_with_requests_that_can_run_a_root() {
    let script = Script::from_answers(&[(204, ""); 6]);
    let client = script.client().with_ephemeral_values(|| Ok(Some(Secret::new("sesame".to_owned()))));
    for (method, path, is_sent) in [
        (Post, "/commands", true),
        (Post, "/reviews/r/apply", true),
        (Get, "/stacks/s/drift", true),
        (Get, "/commands/c/status", false),
        (Get, "/reviews", false),
        (Post, "/reviews/r/approve", false),
    ] {
        client.request(method, path, &[], None).await.expect("answered");
        assert_eq!(script.seen().pop().expect("a request").contains("sesame"), is_sent, "{path}");
    }
}

#[tokio::test]
async fn an_id_of_dots_never_reaches_another_route() {
    let (client, server) = breaking(&[]);
    for id in [".", ".."] {
        let error = client.delete_login(id).await.expect_err("not sent");
        assert!(matches!(error, ClientError::Transport(TransportError::Unsendable { .. })), "{error:?}");
    }
    assert_eq!(server.connections(), 0);
}

#[tokio::test]
async fn a_tcp_server_that_stays_silent_is_given_up() {
    let silent = Server::silent();
    let endpoint: Endpoint = silent.url().parse().expect("an endpoint");
    let client = Client::new(&endpoint).with_timeout(Some(Duration::from_millis(50)));
    let error = get(&client, "/health").await.expect_err("silent");
    assert!(matches!(error, ClientError::Transport(TransportError::Timeout { .. })), "{error:?}");
}

fn event(sequence: u64) -> String {
    let data = serde_json::json!({
        "sequence": sequence, "timestamp": "2026-01-01T00:00:00.000Z", "operation_id": "form_op_1",
        "formation_id": "form_1", "action": "create", "status": "succeeded",
    });
    format!("id: {sequence}\ndata: {data}\n\n")
}

const END: &str = "event: end\ndata: {\"operation_id\":\"form_op_1\",\"status\":\"succeeded\"}\n\n";

#[tokio::test(start_paused = true)]
async fn a_broken_stream_goes_on_where_it_broke_off() {
    let first = format!("{}{}data: {{\"cut", event(1), event(2));
    let second = format!("{}{}event: waiting\ndata: []\n\n{END}", event(2), event(3));
    let script = Script::from_answers(&[(200, &first), (502, "oops"), (200, &second)]);
    let mut stream = script.client().follow_operation("form_op_1", 0);
    let mut seen = Vec::new();
    while let Some(item) = stream.next().await.expect("it recovers") {
        seen.push(match item {
            StreamItem::Event(event) => event.sequence.to_string(),
            StreamItem::Waiting(_) => "waiting".to_owned(),
            StreamItem::End(_) => "end".to_owned(),
        });
    }
    assert_eq!(seen, ["1", "2", "3", "waiting", "end"]);
    assert_eq!(stream.after(), 3);
    let cursors: Vec<_> = script
        .seen()
        .iter()
        .filter_map(|request| request.split("last-event-id=").nth(1).map(str::to_owned))
        .collect();
    assert_eq!(cursors, ["0", "2", "2"]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_never_recovers_ends_in_an_error() {
    let mut stream = Script::default().client().follow_operation("form_op_1", 0);
    assert!(matches!(stream.next().await, Err(ClientError::Transport(_))));
}

#[tokio::test]
async fn a_refused_stream_is_the_servers_error() {
    let body = r#"{"error":{"code":"RESOURCE_NOT_FOUND","message":"no"}}"#;
    let script = Script::from_answers(&[(404, body)]);
    let error = script.client().follow_operation("x", 0).next().await.expect_err("refused");
    assert_eq!(error.api().map(|error| error.status), Some(404));
    assert_eq!(script.seen().len(), 1, "a refusal is not tried again");
}
