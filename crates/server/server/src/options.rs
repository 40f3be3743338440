//! The server's settings: limits on sizes, times and concurrency, and its optional parts.

use crate::extension::Extensions;
use crate::listening::Listening;
use crate::monitor::RequestMonitor;
use crate::shutdown::Shutdown;
use formwork_api::PluginSchema;
use formwork_control::RelyingParty;
use formwork_forma_model::export::Exporter;
use formwork_forma_model::plan_export::PlanExporter;
use ipnet::IpNet;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

/// Reads the schemas of the installed plugins.
pub trait SchemaSource: std::fmt::Debug + Send + Sync + 'static {
    /// The schema of a plugin, if it has one; without its files if they have this digest. It is that of the `version` if
    /// that is installed. It may block.
    ///
    /// # Errors
    /// The files cannot be read, or are too large.
    fn read(
        &self,
        plugin: &str,
        version: Option<&str>,
        digest: Option<&str>,
    ) -> std::io::Result<Option<PluginSchema>>;
}

/// Returns the content of a file of the web console, by its path below `/ui/`.
pub type ConsoleFiles = fn(&str) -> Option<Cow<'static, [u8]>>;

/// How the server behaves. Every bound exists so that no client can take the server from the
/// others.
#[derive(Clone, Debug)]
pub struct ServerOptions {
    /// The most bytes of a body on formation routes: a template may be large.
    pub formation_body: usize,
    /// The most bytes of a forma, its places and its sources included.
    pub forma_body: usize,
    /// The maximum size of any other body, in bytes.
    pub body: usize,
    /// How long a body may take to arrive.
    pub body_timeout: Duration,
    /// How long a request may take that does not wait for an operation.
    pub request_timeout: Duration,
    /// How many such requests run at once; more of them wait, within their time.
    pub max_requests: usize,
    /// How many requests that strangers may write to are handled at once; more are turned away.
    pub max_strangers: usize,
    /// How long such a request may take, its body included.
    pub stranger_timeout: Duration,
    /// How many requests may wait for operations at once; more are turned away.
    pub max_waiting: usize,
    /// How many event streams may be open at once; more are turned away.
    pub max_streams: usize,
    /// How often an event stream without events says that it is alive.
    pub heartbeat: Duration,
    /// How often an event stream looks for events of another process, and a long request checks its credential again.
    pub poll: Duration,
    /// How long an event stream may live; a client opens it again where it ended.
    pub stream_lifetime: Duration,
    /// Records metrics and traces. Without one, there is no `/metrics`.
    pub monitor: Option<Arc<dyn RequestMonitor>>,
    /// The schemas that clients can download.
    pub schemas: Option<Arc<dyn SchemaSource>>,
    /// The proxies whose `Forwarded` and `X-Forwarded-For` headers are trusted. Those of other peers are ignored.
    pub trusted_proxies: Vec<IpNet>,
    /// The client of identity providers, with the public URL. Without one, there is no sign-on.
    pub sign_on: Option<Arc<RelyingParty>>,
    /// The TCP address, which [`run`](crate::run) fills in. Without it or a public URL, no cookie counts.
    pub listening: Option<Listening>,
    /// Whether code that callers send can connect to the Unix socket, which then proves nothing about a caller.
    pub has_shared_socket: bool,
    /// The files of the web console. Without them, there is no `/ui/`.
    pub console: Option<ConsoleFiles>,
    /// Writes a stack as a Terraform configuration. Without it, an export is refused.
    pub exporter: Option<Exporter>,
    /// Writes a plan in Terraform's format. Without it, a request for that is refused.
    pub plan_exporter: Option<PlanExporter>,
    /// Ends event streams when the server stops.
    pub shutdown: Shutdown,
    /// The extensions, which serve more routes.
    pub extensions: Extensions,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self {
            formation_body: 16 << 20,
            forma_body: 64 << 20,
            body: 1 << 20,
            body_timeout: Duration::from_secs(30),
            request_timeout: Duration::from_secs(30),
            max_requests: 128,
            max_strangers: 32,
            stranger_timeout: Duration::from_secs(10),
            max_waiting: 1024,
            max_streams: 256,
            heartbeat: Duration::from_secs(10),
            poll: Duration::from_secs(1),
            stream_lifetime: Duration::from_secs(3600),
            monitor: None,
            schemas: None,
            trusted_proxies: Vec::new(),
            sign_on: None,
            listening: None,
            has_shared_socket: false,
            console: None,
            exporter: None,
            plan_exporter: None,
            shutdown: Shutdown::new(),
            extensions: Extensions::default(),
        }
    }
}
