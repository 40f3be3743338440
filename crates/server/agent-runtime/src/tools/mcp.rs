//! `mcp` tools. `rmcp` speaks the protocol; the Streamable HTTP transport is ours, so that the egress rule and the size
//! limit hold. Each listing and each call has a session of its own.

use super::definition::Definition;
use super::mcp_result::McpResult;
use super::{Arguments, Scope, http};
use crate::egress::{self, Arriving, Egress, Outbound};
use crate::models::ToolSpec;
use crate::{Code, Error, Result};
use formwork_http::header::HeaderMap;
use formwork_http::{Event, EventParser, Method, Url};
use formwork_model::Json;
use formwork_secret::Redactor;
use parking_lot::Mutex;
use rmcp::model::{CallToolRequestParams, ClientJsonRpcMessage, ServerJsonRpcMessage};
use rmcp::service::RunningService;
use rmcp::transport::Transport;
use rmcp::{RoleClient, ServiceExt as _};
use serde::Deserialize;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::Instant;

const SESSION: &str = "mcp-session-id";
/// The most pages of a server's tools.
const MOST_PAGES: usize = 20;
/// How long ending a session may take.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause before a stream is resumed, unless its server asks for another, and the shortest one.
const PAUSE: Duration = Duration::from_secs(1);
const SHORTEST_PAUSE: Duration = Duration::from_millis(50);
/// How often in a row resuming a stream may fail.
const MOST_FAILURES: u32 = 3;

/// The state that the requests of a session share.
struct Link {
    egress: Egress,
    name: String,
    url: Url,
    timeout: Duration,
    secrets: Redactor,
    /// The tool's headers, and those that the handshake adds.
    headers: Mutex<HeaderMap>,
    /// Why a request failed. `rmcp` would keep only its text.
    failure: Mutex<Option<Error>>,
}

impl Link {
    fn request(&self, method: Method, timeout: Duration) -> Outbound {
        Outbound { headers: self.headers.lock().clone(), timeout, ..Outbound::new(method, self.url.clone()) }
    }

    /// The error to report: the stored failure of the transport if there is one, and else `problem`, redacted.
    fn error(&self, problem: &dyn std::fmt::Display) -> Error {
        self.failure.lock().take().unwrap_or_else(|| {
            let problem = self.secrets.redact(&problem.to_string()).into_owned();
            let name = &self.name;
            let problem = egress::excerpt(&problem, 4096);
            Error::new(Code::McpToolError, format!("The MCP server of the tool `{name}` failed: {problem}"))
        })
    }

    /// Posts a message, and passes on what comes back until a request has its response.
    async fn post(&self, message: &Json, inbox: &mpsc::Sender<ServerJsonRpcMessage>) -> Result<()> {
        let deadline = Instant::now() + self.timeout;
        let request = self.request(Method::POST, self.timeout).json(message);
        let arriving = self.open(request.header("accept", "application/json, text/event-stream")?).await?;
        if let Some(session) = arriving.headers.get(SESSION) {
            self.headers.lock().insert(SESSION, session.clone());
        }
        // Only a JSON-RPC request gets a response; notifications and responses do not.
        if message.get("method").is_none() || message.get("id").is_none() {
            return Ok(());
        }
        let mut events = EventParser::default();
        let mut responded = self.read(arriving, &mut events, message, inbox).await;
        let mut failures = 0;
        let mut shortest = SHORTEST_PAUSE;
        let mut was_resumed = false;
        // A server may close the stream while the tool runs. Posting again would run the tool twice.
        while let Some(last_id) = events.last_id.clone() {
            let is_open = match &responded {
                Ok(has_responded) => !has_responded,
                Err(error) => error.transient,
            };
            let pause = events.retry.unwrap_or(PAUSE).max(shortest);
            let left = deadline.saturating_duration_since(Instant::now()).saturating_sub(pause);
            if !is_open || left.is_zero() || failures == MOST_FAILURES {
                break;
            }
            tokio::time::sleep(pause).await;
            shortest = PAUSE.min(shortest * 2);
            was_resumed = true;
            events.reconnect();
            let request = self.request(Method::GET, left).header("accept", "text/event-stream")?;
            responded = match self.open(request.header("last-event-id", &last_id)?).await {
                Ok(resumed) => {
                    failures = 0;
                    self.read(resumed, &mut events, message, inbox).await
                }
                Err(error) => {
                    failures += 1;
                    Err(error)
                }
            };
        }
        let problem = match responded {
            Ok(true) => return Ok(()),
            Ok(false) => "it did not respond to the request".to_owned(),
            Err(error) if was_resumed => error.message,
            Err(error) => return Err(error),
        };
        if !was_resumed {
            return Err(self.error(&problem).transient(true));
        }
        // The server had accepted the request, so a retry could repeat its effect.
        Err(self.error(&format!("its stream could not be resumed, so the tool may have run ({problem})")))
    }

    /// Sends a request, and turns a status other than 2xx into an error.
    async fn open(&self, request: Outbound) -> Result<Arriving> {
        let arriving = self.egress.open(request).await?;
        if arriving.status.is_success() {
            return Ok(arriving);
        }
        let answer = arriving.whole().await?;
        let body = String::from_utf8_lossy(&answer.body);
        Err(http::failure(&self.name, answer.status.as_u16(), &self.secrets.redact(&body)))
    }

    /// Passes on the messages of one answer, and says whether the response to `request` was among them.
    async fn read(
        &self,
        mut arriving: Arriving,
        events: &mut EventParser,
        request: &Json,
        inbox: &mpsc::Sender<ServerJsonRpcMessage>,
    ) -> Result<bool> {
        if !arriving.is_event_stream() {
            return self.pass(&arriving.whole().await?.body, request, inbox).await;
        }
        while let Some(piece) = arriving.next().await? {
            for Event { data, .. } in events.feed(&piece) {
                if self.pass(data.as_bytes(), request, inbox).await? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Passes a message on, and says whether it is the response to `request`.
    async fn pass(
        &self,
        bytes: &[u8],
        request: &Json,
        inbox: &mpsc::Sender<ServerJsonRpcMessage>,
    ) -> Result<bool> {
        let json: Json = serde_json::from_slice(bytes).map_err(|_| self.error(&"its answer is not JSON"))?;
        let is_response = json.get("method").is_none() && json["id"] == request["id"];
        if request["method"] == "initialize" {
            // Nobody reads the inbox before the handshake's request is done.
            if !is_response {
                return Ok(false);
            }
            if let Some(version) =
                json["result"]["protocolVersion"].as_str().and_then(|text| text.parse().ok())
            {
                self.headers.lock().insert("mcp-protocol-version", version);
            }
        }
        let message = serde_json::from_slice(bytes).map_err(|_| self.error(&"its answer is not JSON-RPC"))?;
        Ok(inbox.send(message).await.is_err() || is_response)
    }
}

/// The `rmcp` transport. Messages from HTTP responses go into `inbox`, and `rmcp` reads them from `arrived`.
struct Http {
    link: Arc<Link>,
    inbox: mpsc::Sender<ServerJsonRpcMessage>,
    arrived: mpsc::Receiver<ServerJsonRpcMessage>,
}

impl Transport<RoleClient> for Http {
    type Error = Error;

    /// Posts a message. A failure is also stored on the link, since `rmcp` keeps only its text.
    fn send(&mut self, item: ClientJsonRpcMessage) -> impl Future<Output = Result<()>> + Send + 'static {
        let link = self.link.clone();
        let inbox = self.inbox.clone();
        let message = serde_json::to_value(item).unwrap_or_default();
        async move {
            let posted = link.post(&message, &inbox).await.map_err(|error| error.redacted(&link.secrets));
            posted.inspect_err(|error| *link.failure.lock() = Some(error.clone()))
        }
    }

    async fn receive(&mut self) -> Option<ServerJsonRpcMessage> {
        self.arrived.recv().await
    }

    /// Ends the session on the server, if it has given one an id.
    async fn close(&mut self) -> Result<()> {
        let request = self.link.request(Method::DELETE, CLOSE_TIMEOUT);
        if request.headers.contains_key(SESSION) {
            // A server need not support it, and ends idle sessions itself.
            let _ = self.link.egress.send(request).await;
        }
        Ok(())
    }
}

/// Opens a session with the tool's MCP server, and completes the handshake.
async fn connect(
    scope: &Scope<'_>,
    tool: &Definition,
    secrets: &mut Redactor,
) -> Result<(RunningService<RoleClient, ()>, Arc<Link>)> {
    let (request, _) = http::request(scope, tool, &mut Arguments::new(), secrets).await?;
    let link = Arc::new(Link {
        egress: scope.runtime.egress.clone(),
        name: tool.name.clone(),
        url: request.url,
        timeout: request.timeout,
        secrets: secrets.clone(),
        headers: Mutex::new(request.headers),
        failure: Mutex::new(None),
    });
    let (inbox, arrived) = mpsc::channel(16);
    let service = Box::pin(().serve(Http { link: link.clone(), inbox, arrived })).await;
    Ok((service.map_err(|error| link.error(&error))?, link))
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ListedTool {
    name: String,
    description: Option<String>,
    input_schema: Json,
}

/// The server's actions that the tool allows.
pub(super) async fn list(
    scope: &Scope<'_>,
    tool: &Definition,
    secrets: &mut Redactor,
) -> Result<Vec<ToolSpec>> {
    let (service, link) = connect(scope, tool, secrets).await?;
    let listed = service.list_all_tools_with_max_pages(MOST_PAGES).await.map_err(|error| link.error(&error));
    let _ = service.cancel().await;
    let mut listed = serde_json::to_value(listed?.items).unwrap_or_default();
    egress::redact(secrets, &mut listed);
    let listed =
        Vec::<ListedTool>::deserialize(listed).map_err(|_| link.error(&"its list of tools is not valid"))?;
    let specs = listed.into_iter().map(|ListedTool { name, description, input_schema }| ToolSpec {
        name,
        description: description.unwrap_or_default(),
        parameters: input_schema,
    });
    Ok(specs.filter(|spec| tool.allows(&spec.name)).collect())
}

/// Calls one action on the tool's MCP server, in a new session.
pub(super) async fn call(
    scope: &Scope<'_>,
    tool: &Definition,
    action: &str,
    arguments: Arguments,
    secrets: &mut Redactor,
) -> Result<Json> {
    let (service, link) = connect(scope, tool, secrets).await?;
    let mut params = CallToolRequestParams::new(action.to_owned());
    params.arguments = Some(arguments);
    let result = Box::pin(service.call_tool(params)).await.map_err(|error| link.error(&error));
    let _ = service.cancel().await;
    let answer = serde_json::to_value(result?).and_then(McpResult::deserialize);
    let answer = answer.map_err(|_| link.error(&"its result is not valid"))?;
    if answer.is_error == Some(true) {
        return Err(link.error(&answer.text()));
    }
    // The result goes straight to a model only if an agent made the call, with no pipeline or mapping in between.
    Ok(answer.result(scope.gate.is_of_agent() && scope.pipelines == 0 && tool.output_mapping.is_null()))
}
