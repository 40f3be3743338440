//! The program's connections to a proxy. It makes one for each instance of a provider that it would have started.
//!
//! The proxy answers some gRPC calls itself, and forwards the others to a provider.

use super::peers::Peers;
use super::processes::Processes;
use super::schemas::Schemas;
use super::upstreams::{Upstream, Upstreams};
use crate::module::reads::{self, Recorder};
use crate::provider::pool::{Key, digest};
use crate::provider::usage::send;
use crate::provider::{Launch, Process};
use crate::schema::Capabilities;
use crate::wire::opaque::Opaque;
use crate::wire::{Method, STDIO_PATH};
use formwork_secret::hex;
use prost::bytes::Bytes;
use std::convert::Infallible;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::net::UnixListener;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tonic::transport::Server;

/// The calls that reach a provider's service. They must never go to a process that another connection has configured.
const CONFIGURED_CALLS: [&str; 8] = [
    "ApplyResourceChange",
    "ImportResourceState",
    "InvokeAction",
    "OpenEphemeralResource",
    "PlanAction",
    "PlanResourceChange",
    "ReadDataSource",
    "ReadResource",
];

const NOT_CONFIGURED: &str = "the provider was not configured on this connection";

/// The way from one run to the processes of one provider.
pub(super) struct Route {
    pub(super) processes: Arc<Processes>,
    pub(super) upstreams: Arc<Upstreams>,
    pub(super) launch: Launch,
    pub(super) capabilities: Capabilities,
    /// The part of its processes' keys that all configurations have in common.
    pub(super) family: Key,
    /// The provider's block in the root module, if it has only one.
    pub(super) sole_configuration: Option<String>,
    /// Whether the run may configure the provider in several ways.
    pub(super) may_have_several: bool,
    pub(super) schemas: Schemas,
    pub(super) has_failed: Arc<AtomicBool>,
    pub(super) recorder: Option<Arc<Recorder>>,
    /// The provider's address, without a default host.
    pub(super) provider: String,
}

/// One connection.
struct Attachment {
    route: Arc<Route>,
    /// The process with the configuration that it has sent.
    configured: OnceLock<Upstream>,
    /// That configuration, if the run has several of the provider.
    configuration: OnceLock<Bytes>,
}

impl Route {
    /// Accepts the program's connections. Each is served until the program closes it.
    pub(super) async fn listen(self: Arc<Self>, listener: UnixListener, peers: Arc<Peers>) {
        while let Ok((stream, _)) = listener.accept().await {
            if !peers.accepts(&stream) {
                tracing::warn!(
                    provider = self.provider.as_str(),
                    "refused a connection from a process that the module's run did not start"
                );
                continue;
            }
            let attachment = Arc::new(Attachment {
                route: Arc::clone(&self),
                configured: OnceLock::new(),
                configuration: OnceLock::new(),
            });
            let service =
                tower::service_fn(move |request: Request<Body>| Arc::clone(&attachment).answer(request));
            let only = futures_util::stream::iter([Ok::<_, Infallible>(stream)]);
            tokio::spawn(Server::builder().serve_with_incoming(service, only));
        }
        // The listener is closed, so the program fails at its next connection.
        self.note_failure();
    }

    /// The provider process for a configuration, which is started if necessary.
    async fn running(&self, configuration: &[u8]) -> Result<Arc<Process>, Status> {
        let key = digest(&[self.family.as_slice(), configuration]);
        let found = self.processes.get(key, &self.launch, self.capabilities).await;
        found.map_err(|failure| Status::unknown(failure.to_string()))
    }

    /// The process for calls without a configuration, such as a validation. With one block it is the process that gets that
    /// block, which saves another. With several it is never configured, since a call does not say which it is meant for.
    async fn first(&self) -> Result<Arc<Process>, Status> {
        self.running(self.sole_configuration.as_deref().unwrap_or_default().as_bytes()).await
    }

    /// Records that a call of this run went unanswered.
    fn note_failure(&self) {
        self.has_failed.store(true, Ordering::SeqCst);
    }
}

impl Attachment {
    /// Handles one gRPC request. The stream of the provider's output is left open for ever.
    fn answer(self: Arc<Self>, request: Request<Body>) -> BoxFuture<Response<Body>, Infallible> {
        // Without an open call, Go's client would drop the connection after half an hour, and with it the configuration.
        if request.uri().path() == STDIO_PATH {
            return Box::pin(std::future::pending());
        }
        Box::pin(async move { Ok(self.dispatch(request).await) })
    }

    /// Answers one gRPC call itself, or passes it on to a provider.
    async fn dispatch(self: Arc<Self>, request: Request<Body>) -> Response<Body> {
        let route = Arc::clone(&self.route);
        let path = request.uri().path().to_owned();
        let is = |method: Method| path == method.path(route.schemas.protocol());
        if is(Method::GetSchema) {
            reply_with(request, route.schemas.provider.clone()).await
        } else if is(Method::GetIdentitySchemas) {
            match route.schemas.identities.clone() {
                Some(identities) => reply_with(request, identities).await,
                None => Status::unimplemented("the provider has no identities").into_http(),
            }
        } else if is(Method::Configure) {
            reply(request, move |message| Box::pin(Arc::clone(&self).configure(message))).await
        } else if is(Method::ReadDataSource) && route.recorder.is_some() {
            reply(request, move |message| Box::pin(Arc::clone(&self).read_data(message))).await
        } else if is(Method::Stop) {
            route.upstreams.stop().await;
            reply_with(request, Bytes::new()).await
        } else if path.starts_with("/tfplugin") {
            self.forward(request).await.unwrap_or_else(|status| {
                route.note_failure();
                status.into_http()
            })
        } else {
            Status::unimplemented("only the provider's own calls are passed on").into_http()
        }
    }

    /// Ties this connection to a process with the requested configuration, and returns that provider's response.
    async fn configure(self: Arc<Self>, request: Bytes) -> Result<Bytes, Status> {
        let configured = self.find_configured(&request).await;
        let (upstream, response) = configured.inspect_err(|_| self.route.note_failure())?;
        self.configured.set(upstream).map_err(|_| Status::internal("it is configured already"))?;
        if self.route.may_have_several {
            self.configuration.get_or_init(|| request);
        }
        Ok(response)
    }

    /// Answers a data source, and records the exchange.
    async fn read_data(self: Arc<Self>, request: Bytes) -> Result<Bytes, Status> {
        let answer = self.repeat_or_read(request.clone()).await?;
        if let Some(recorder) = &self.route.recorder {
            recorder.note_exchange(request, answer.clone());
        }
        Ok(answer)
    }

    /// Answers a data source as the plan that was shown did, or else as its provider does.
    async fn repeat_or_read(&self, request: Bytes) -> Result<Bytes, Status> {
        let recorder = match &self.route.recorder {
            Some(recorder) if reads::is_repeatable(&request) => recorder,
            _ => return self.read_from_provider(request).await,
        };
        let configuration = self.configuration.get().cloned().unwrap_or_default();
        let key = hex(&digest(&[self.route.provider.as_bytes(), &configuration[..], &request[..]]));
        let answer = match recorder.take_earlier(&key) {
            Some(earlier) if recorder.has_moved => {
                // The read may write files that the apply needs.
                self.read_from_provider(request).await?;
                earlier
            }
            Some(earlier) => earlier,
            None => self.read_from_provider(request).await?,
        };
        recorder.note(key, &answer);
        Ok(answer)
    }

    /// Reads a data source through this connection's process.
    async fn read_from_provider(&self, request: Bytes) -> Result<Bytes, Status> {
        let Some(upstream) = self.configured.get() else {
            self.route.note_failure();
            return Err(Status::failed_precondition(NOT_CONFIGURED));
        };
        let path = Method::ReadDataSource.path(self.route.schemas.protocol());
        upstream.exchange(&path, request).await.inspect_err(|_| self.route.note_failure())
    }

    /// A process with a configuration, and its response to that.
    async fn find_configured(&self, request: &Bytes) -> Result<(Upstream, Bytes), Status> {
        let upstreams = &self.route.upstreams;
        let target = upstreams.target_of(request);
        if let Some(target) = target
            && let Some(borrowed) = upstreams.borrowed(target).await
        {
            // An empty message is a response without diagnostics.
            return Ok((borrowed, Bytes::new()));
        }
        // A target's block leads to the same process whether or not the run has other blocks.
        let of_target = target.map(|target| target.block.body.to_string());
        if let Some(block) = of_target.as_ref().or(self.route.sole_configuration.as_ref()) {
            let running = self.route.running(block.as_bytes()).await?;
            if let Some(response) = running.configure(request).await? {
                return Ok((upstreams.own(running, request), response));
            }
        }
        let running = self.route.running(request).await?;
        let response = running.configure(request).await?;
        let response = response.ok_or_else(|| Status::internal("the provider has another configuration"))?;
        Ok((upstreams.own(running, request), response))
    }

    /// Passes a call to this connection's process. Before there is one, only calls that need no configuration pass.
    async fn forward(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        if let Some(upstream) = self.configured.get() {
            return upstream.forward(request).await;
        }
        let name = request.uri().path().rsplit('/').next().unwrap_or_default();
        if CONFIGURED_CALLS.contains(&name) {
            return Err(Status::failed_precondition(NOT_CONFIGURED));
        }
        if let [only] = self.route.upstreams.targets.as_slice()
            && let Some(borrowed) = self.route.upstreams.borrowed(only).await
        {
            return borrowed.forward(request).await;
        }
        let running = self.route.first().await?;
        let _login = running.login.read().await;
        send(&running, request).await
    }
}

/// Answers a call with a fixed message.
async fn reply_with(request: Request<Body>, message: Bytes) -> Response<Body> {
    reply(request, move |_| Box::pin(std::future::ready(Ok(message.clone())))).await
}

/// Answers a call that has one message in each direction.
fn reply(
    request: Request<Body>,
    answer: impl Fn(Bytes) -> BoxFuture<Bytes, Status> + Send + 'static,
) -> futures_util::future::BoxFuture<'static, Response<Body>> {
    let service = Unary(Box::new(answer));
    Box::pin(async move { tonic::server::Grpc::new(Opaque).unary(service, request).await })
}

/// The handler of such a call.
struct Unary(Box<dyn Fn(Bytes) -> BoxFuture<Bytes, Status> + Send>);

impl tonic::server::UnaryService<Bytes> for Unary {
    type Response = Bytes;
    type Future = BoxFuture<tonic::Response<Bytes>, Status>;

    fn call(&mut self, request: tonic::Request<Bytes>) -> Self::Future {
        let answering = (self.0)(request.into_inner());
        Box::pin(async move { answering.await.map(tonic::Response::new) })
    }
}
