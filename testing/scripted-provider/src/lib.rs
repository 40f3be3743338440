//! A model provider for tests, on a loopback port of its own.
//!
//! | path | protocol |
//! |---|---|
//! | `/v1/chat/completions` | OpenAI's chat completions, whole or streamed |
//! | `/v1/messages` | Anthropic's Messages, whole or streamed |
//! | `/v1/embeddings`, `/api/embed` | OpenAI's and Ollama's embeddings: texts that share words are close |
//! | any other | a tool or webhook: what [`Provider::serve`] says, else an echo of the request |
//!
//! Like the real ones, it answers 400 to a request that breaks its protocol's rules. It runs on a thread of its own, so
//! tests may be synchronous or not.

mod anthropic;
mod openai;
mod script;

pub use script::{Reply, Seen};

use axum::body::{Body, Bytes};
use axum::extract::{Request, State};
use axum::response::Response;
use futures_util::StreamExt as _;
use serde_json::{Value, json};
use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::oneshot;

/// How many numbers an embedding has.
pub const DIMENSIONS: usize = 256;

type Responder = Arc<dyn Fn(&Seen) -> Reply + Send + Sync>;

#[derive(Default)]
struct Script {
    queue: VecDeque<Reply>,
    responder: Option<Responder>,
    paths: BTreeMap<String, Responder>,
    delay: Duration,
    log: Vec<Seen>,
}

#[derive(Clone, Default)]
struct Shared(Arc<Mutex<Script>>);

impl Shared {
    fn lock(&self) -> MutexGuard<'_, Script> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A running provider. It stops when it is dropped.
pub struct Provider {
    address: SocketAddr,
    shared: Shared,
    _stop: oneshot::Sender<()>,
}

impl Provider {
    /// Starts one. Unscripted, it makes a call that the request forces, and otherwise says `You said: …`.
    pub fn start() -> Self {
        let shared = Shared::default();
        let (stop, stopped) = oneshot::channel::<()>();
        let router = axum::Router::new().fallback(answer).with_state(shared.clone());
        let (tell, told) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime").block_on(async move {
                let socket = tokio::net::TcpSocket::new_v4().expect("a socket");
                socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
                // Hundreds of clients may connect at once.
                let listener = socket.listen(4096).expect("it listens");
                tell.send(listener.local_addr().expect("an address")).expect("the starter waits");
                tokio::select! {
                    _ = axum::serve(listener, router).into_future() => {}
                    _ = stopped => {}
                }
            });
        });
        Self { address: told.recv().expect("it started"), shared, _stop: stop }
    }

    /// `127.0.0.1:port`, for `TOOL_EGRESS_ALLOWED_HOSTS`.
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// `http://127.0.0.1:port`: the `base_url` of an `ollama` provider, and the start of a tool's URL.
    pub fn origin(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The `base_url` of any other provider.
    pub fn base_url(&self) -> String {
        format!("{}/v1", self.origin())
    }

    /// Queues answers for the next model calls, in order.
    pub fn script(&self, replies: impl IntoIterator<Item = Reply>) {
        self.shared.lock().queue.extend(replies);
    }

    /// Answers model calls for which nothing is queued.
    pub fn respond(&self, responder: impl Fn(&Seen) -> Reply + Send + Sync + 'static) {
        self.shared.lock().responder = Some(Arc::new(responder));
    }

    /// Answers requests for a path, with [`Reply::json`] or [`Reply::raw`].
    pub fn serve(&self, path: &str, responder: impl Fn(&Seen) -> Reply + Send + Sync + 'static) {
        self.shared.lock().paths.insert(path.to_owned(), Arc::new(responder));
    }

    /// Makes every model call take this long.
    pub fn delay(&self, delay: Duration) {
        self.shared.lock().delay = delay;
    }

    /// All requests so far, in order of arrival.
    pub fn requests(&self) -> Vec<Seen> {
        self.shared.lock().log.clone()
    }

    /// The requests for one path.
    pub fn requests_to(&self, path: &str) -> Vec<Seen> {
        self.shared.lock().log.iter().filter(|seen| seen.path == path).cloned().collect()
    }

    /// The requests that were model calls.
    pub fn model_calls(&self) -> Vec<Seen> {
        self.shared.lock().log.iter().filter(|seen| seen.is_model_call()).cloned().collect()
    }
}

async fn answer(State(shared): State<Shared>, request: Request) -> Response {
    let (parts, body) = request.into_parts();
    let bytes = axum::body::to_bytes(body, 64 << 20).await.unwrap_or_default();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let seen = Seen {
        method: parts.method.to_string(),
        path: parts.uri.path().to_owned(),
        query: parts.uri.query().unwrap_or_default().to_owned(),
        headers: parts
            .headers
            .iter()
            .map(|(name, value)| (name.to_string(), text(value.as_bytes())))
            .collect(),
        body: serde_json::from_slice(&bytes).unwrap_or_default(),
        text: text(&bytes),
    };
    let (reply, number) = pick(&shared, &seen);
    if !reply.delay.is_zero() {
        tokio::time::sleep(reply.delay).await;
    }
    if let Some((status, body)) = &reply.raw {
        return respond(*status, &reply.headers, body.clone().into());
    }
    let is_anthropic = seen.path == anthropic::PATH;
    if seen.body["stream"] != true {
        let whole = if is_anthropic { anthropic::whole } else { openai::whole };
        let body = whole(&seen, &reply, number).to_string();
        return if reply.cut {
            pieces("application/json", vec![body[..9].to_owned()], true)
        } else {
            json_of(body)
        };
    }
    let frames = if is_anthropic { anthropic::frames } else { openai::frames };
    let mut frames = frames(&seen, &reply, number);
    if reply.cut {
        // The opening frames and the first word.
        frames.truncate(if is_anthropic { 4 } else { 2 });
    }
    pieces("text/event-stream", frames, reply.cut)
}

/// Logs a request, and returns its reply and its number.
fn pick(shared: &Shared, seen: &Seen) -> (Reply, usize) {
    let (number, served, responder, delay) = {
        let mut script = shared.lock();
        script.log.push(seen.clone());
        (script.log.len(), script.paths.get(&seen.path).cloned(), script.responder.clone(), script.delay)
    };
    let reply = match (served, seen.path.as_str()) {
        (Some(served), _) => served(seen),
        (None, openai::PATH | anthropic::PATH) => {
            let check = if seen.path == openai::PATH { openai::check } else { anthropic::check };
            if let Err(message) = check(seen) {
                let error = json!({ "error": { "type": "invalid_request_error", "message": message } });
                return (Reply::json(400, &error), number);
            }
            let queued = shared.lock().queue.pop_front();
            let reply = queued.or_else(|| responder.map(|respond| respond(seen)));
            let reply = reply.unwrap_or_else(|| match seen.forced_tool() {
                Some(name) => Reply::call(name, json!({})),
                None => Reply::text(format!("You said: {}", seen.last_user_text())),
            });
            Reply { delay: reply.delay + delay, ..reply }
        }
        (None, "/v1/embeddings" | "/api/embed") => Reply::json(200, &embeddings(seen)),
        (None, path) => Reply::json(
            200,
            &json!({ "method": seen.method, "path": path, "query": seen.query, "body": seen.body }),
        ),
    };
    (reply, number)
}

fn embeddings(seen: &Seen) -> Value {
    let input = &seen.body["input"];
    let texts = input.as_array().map_or(std::slice::from_ref(input), Vec::as_slice);
    let vectors = texts.iter().map(|text| embedding(text.as_str().unwrap_or_default()));
    if seen.path == "/api/embed" {
        return json!({ "model": seen.body["model"], "embeddings": vectors.collect::<Vec<_>>() });
    }
    let data: Vec<Value> = (vectors.enumerate())
        .map(|(index, vector)| json!({ "object": "embedding", "index": index, "embedding": vector }))
        .collect();
    let usage = json!({ "prompt_tokens": data.len(), "total_tokens": data.len() });
    json!({ "object": "list", "model": seen.body["model"], "data": data, "usage": usage })
}

/// A unit vector that counts a text's words by their hash.
fn embedding(text: &str) -> Vec<f64> {
    let mut vector = vec![0.0_f64; DIMENSIONS];
    for word in text.to_lowercase().split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()) {
        let hash = word.bytes().fold(7_usize, |hash, byte| (hash * 31 + usize::from(byte)) % 1_000_003);
        vector[hash % DIMENSIONS] += 1.0;
    }
    let length = vector.iter().map(|x| x * x).sum::<f64>().sqrt().max(1.0);
    vector.iter().map(|x| x / length).collect()
}

fn respond(status: u16, headers: &[(String, String)], body: Body) -> Response {
    let response = Response::builder().status(status);
    let response = headers.iter().fold(response, |response, (name, value)| response.header(name, value));
    response.body(body).expect("a valid status and headers")
}

fn json_of(body: String) -> Response {
    respond(200, &[("content-type".to_owned(), "application/json".to_owned())], body.into())
}

/// Sends each frame in two halves, as networks may. `cut` then breaks the connection.
fn pieces(content_type: &str, frames: Vec<String>, cut: bool) -> Response {
    let halves = frames.into_iter().flat_map(|frame| {
        let mut first = Bytes::from(frame);
        let second = first.split_off(first.len() / 2);
        [Ok(first), Ok(second)]
    });
    let all: Vec<_> = halves.chain(cut.then(|| Err(std::io::Error::other("cut")))).collect();
    let paced = futures_util::stream::iter(all).then(|piece| async move {
        tokio::time::sleep(Duration::from_millis(if piece.is_ok() { 1 } else { 50 })).await;
        piece
    });
    respond(200, &[("content-type".to_owned(), content_type.to_owned())], Body::from_stream(paced))
}
