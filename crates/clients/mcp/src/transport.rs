//! JSON-RPC messages, one on each line. A line that is too long or is not a message gets an error, and reading goes on.

use parking_lot::Mutex;
use rmcp::RoleServer;
use rmcp::model::{ClientJsonRpcMessage, ErrorCode, ServerJsonRpcMessage};
use rmcp::transport::Transport;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::sync::Arc;
use tokio::sync::mpsc;

/// The most bytes of a message.
const MAX_MESSAGE: u64 = 1 << 20;

/// A connection over two blocking streams. Its clones share them.
#[derive(Clone)]
pub(crate) struct Lines {
    received: Arc<tokio::sync::Mutex<mpsc::Receiver<ClientJsonRpcMessage>>>,
    output: Output,
}

#[derive(Clone)]
struct Output(Arc<Mutex<dyn Write + Send>>);

impl Output {
    fn write(&self, message: &Value) -> io::Result<()> {
        let line = format!("{message}\n");
        let mut output = self.0.lock();
        output.write_all(line.as_bytes())?;
        output.flush()
    }
}

impl Lines {
    /// Starts the thread that reads.
    pub(crate) fn new(input: impl Read + Send + 'static, output: impl Write + Send + 'static) -> Self {
        let (sender, receiver) = mpsc::channel(16);
        let output = Output(Arc::new(Mutex::new(output)));
        let errors = output.clone();
        std::thread::spawn(move || {
            let mut input = BufReader::new(input);
            while let Ok(Some(read)) = next(&mut input) {
                let is_open = match read {
                    Ok(message) => sender.blocking_send(message).is_ok(),
                    Err(error) => errors.write(&error).is_ok(),
                };
                if !is_open {
                    return;
                }
            }
        });
        Self { received: Arc::new(receiver.into()), output }
    }
}

/// The next message, or the response to a line that is none. `None` at the end of the input.
fn next(input: &mut impl BufRead) -> io::Result<Option<Result<ClientJsonRpcMessage, Value>>> {
    let mut line = Vec::new();
    while line.trim_ascii().is_empty() {
        line.clear();
        let length = input.by_ref().take(MAX_MESSAGE + 1).read_until(b'\n', &mut line)? as u64;
        if length == 0 {
            return Ok(None);
        }
        if length > MAX_MESSAGE && !line.ends_with(b"\n") {
            input.skip_until(b'\n')?;
            let message = format!("The message is longer than the limit of {MAX_MESSAGE} bytes.");
            return Ok(Some(Err(error(None, ErrorCode::INVALID_REQUEST, &message))));
        }
    }
    Ok(Some(parse(&line)))
}

/// Parses a line as a message. The error is the response to send.
fn parse(line: &[u8]) -> Result<ClientJsonRpcMessage, Value> {
    let value: Value = serde_json::from_slice(line)
        .map_err(|_| error(None, ErrorCode::PARSE_ERROR, "The message is not JSON."))?;
    // The id of a response is one of the server's own, which no error may name.
    let id = if value.get("method").is_some() { value.get("id") } else { None };
    let usable = id.filter(|id| id.is_string() || id.is_i64());
    let message = ClientJsonRpcMessage::deserialize(&value).ok();
    // A malformed request must not pass as a notification, which gets no response.
    let is_whole =
        |message: &ClientJsonRpcMessage| id.is_none() || matches!(message, ClientJsonRpcMessage::Request(_));
    message.filter(is_whole).ok_or_else(|| {
        error(usable, ErrorCode::INVALID_REQUEST, "The message is not a valid JSON-RPC 2.0 message.")
    })
}

/// A JSON-RPC error response.
fn error(id: Option<&Value>, code: ErrorCode, message: &str) -> Value {
    let mut response = json!({ "jsonrpc": "2.0", "error": { "code": code, "message": message } });
    if let Some(id) = id {
        response["id"] = id.clone();
    }
    response
}

impl Transport<RoleServer> for Lines {
    type Error = io::Error;

    fn send(&mut self, item: ServerJsonRpcMessage) -> impl Future<Output = io::Result<()>> + Send + 'static {
        let output = self.output.clone();
        async move { tokio::task::spawn_blocking(move || output.write(&serde_json::to_value(item)?)).await? }
    }

    async fn receive(&mut self) -> Option<ClientJsonRpcMessage> {
        self.received.lock().await.recv().await
    }

    fn close(&mut self) -> impl Future<Output = io::Result<()>> + Send {
        std::future::ready(Ok(()))
    }
}
