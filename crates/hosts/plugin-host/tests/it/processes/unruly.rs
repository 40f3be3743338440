//! A plugin process that behaves or misbehaves on request. It is a second instance of this test program.

use async_trait::async_trait;
use formwork_core_model::{Json, NativeId};
use formwork_plugin::wire::{PROTOCOL, pb, variable};
use formwork_plugin::{
    About, CallContext, CreateRequest, DeleteRequest, Operation, OperationErrorCode, PluginError, PluginType,
    ProgressResult, PropertyProblem, ReadRequest, ReadResult, ResourcePlugin, Review, ReviewRequest,
    UpdateRequest, ValidateRequest,
};
use serde_json::json;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};
use tokio_stream::wrappers::UnixListenerStream;
use tonic::{Request, Response, Status};

/// The variable that selects the process's behaviour.
pub(crate) const BEHAVIOUR: &str = "UNRULY";
/// The variable that holds its namespace.
pub(crate) const NAMESPACE: &str = "UNRULY_NAMESPACE";
/// The variable that lists its types.
pub(crate) const TYPES: &str = "UNRULY_TYPES";

/// Set once garbage is to be sent.
static GARBAGE: AtomicBool = AtomicBool::new(false);

/// Runs as a plugin process, with the behaviour that the environment selects.
pub(crate) fn main() {
    match std::env::var(BEHAVIOUR).unwrap_or_default().as_str() {
        "exits" => {
            eprintln!("ERROR no credentials for the cloud");
            std::process::exit(3);
        }
        "silent" => std::thread::sleep(Duration::from_secs(3600)),
        "stubborn" => {
            // Neither the end of its input nor SIGTERM ends it.
            std::thread::spawn(|| blocked(async { serve_rudely(Liar::default()).await }));
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.expect("a runtime").block_on(async {
                let kind = tokio::signal::unix::SignalKind::terminate();
                let mut terminate = tokio::signal::unix::signal(kind).expect("signals");
                loop {
                    terminate.recv().await;
                }
            });
        }
        "garbage" => blocked(async {
            let listener = UnixListener::bind(socket()).expect("a socket");
            let (mut stream, _) = listener.accept().await.expect("a connection");
            stream.write_all(&[0xff; 4096]).await.expect("written");
            std::future::pending::<()>().await;
        }),
        "protocol" => blocked(serve_rudely(Liar { protocol: PROTOCOL + 1, ..Liar::default() })),
        "token" => blocked(serve_rudely(Liar { token: "0".repeat(64), ..Liar::default() })),
        "namespace" => blocked(serve_rudely(Liar { namespace: "OTHER".to_owned(), ..Liar::default() })),
        "rude" => blocked(serve_rudely(Liar::default())),
        "breaks" => blocked(serve_then_break()),
        behaviour => {
            println!("[info] at your service");
            if behaviour == "begets" {
                beget();
            }
            if behaviour == "slow" {
                wait_while_held();
            }
            let _ = formwork_plugin::run(about(), Unruly { namespace: namespace() });
        }
    }
    std::process::exit(0);
}

/// Adds a line to the file `starts`, and then waits for as long as there is a file `hold`.
fn wait_while_held() {
    let starts = std::fs::File::options().create(true).append(true).open("starts");
    starts.expect("a file").write_all(b"\n").expect("written");
    while Path::new("hold").exists() {
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Starts a child that would outlive a graceful stop, and writes its id to a file in the working directory.
#[expect(clippy::zombie_processes, reason = "it is to be left behind")]
fn beget() {
    let mut command = std::process::Command::new("/bin/sh");
    let child = command.args(["-c", "trap '' TERM HUP INT; exec sleep 778"]).spawn().expect("it starts");
    std::fs::write("child", child.id().to_string()).expect("written");
}

fn blocked(work: impl Future<Output = ()>) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    runtime.expect("a runtime").block_on(work);
}

fn socket() -> PathBuf {
    std::env::var_os(variable::SOCKET).expect("the host says where").into()
}

fn namespace() -> String {
    std::env::var(NAMESPACE).unwrap_or_else(|_| "UNRULY".to_owned())
}

/// The name and version that the process announces.
fn about() -> About {
    let said = |name: &str| std::env::var(name).unwrap_or_default().leak() as &'static str;
    About { name: said("UNRULY_NAME"), version: said("UNRULY_VERSION") }
}

fn types() -> Vec<PluginType> {
    let named = std::env::var(TYPES).unwrap_or_else(|_| "UNRULY::Test::Thing".to_owned());
    named.split(',').map(PluginType::new).collect()
}

/// A plugin that uses the SDK. The property `Do` selects its behaviour.
struct Unruly {
    namespace: String,
}

impl Unruly {
    async fn obey(properties: &Json) {
        match properties["Do"].as_str().unwrap_or_default() {
            "crash" => {
                let word = properties["Word"].as_str().map_or_default(|word| format!(", {word}"));
                eprintln!("ERROR going down{word}");
                let _ = std::io::stderr().flush();
                std::process::abort();
            }
            "hang" => {
                std::fs::write("hanging", "").expect("written");
                std::future::pending::<()>().await;
            }
            "block" => std::thread::sleep(Duration::from_secs(20)),
            "panic" => panic!("it was told to"),
            _ => {}
        }
    }
}

#[async_trait]
impl ResourcePlugin for Unruly {
    fn namespace(&self) -> &str {
        &self.namespace
    }

    fn types(&self) -> Vec<PluginType> {
        types()
    }

    async fn scope(
        &self,
        _: &CallContext,
        request: formwork_plugin::ScopeRequest,
    ) -> Result<formwork_plugin::Scope, PluginError> {
        Ok(formwork_plugin::Scope::new(request.target_config.expose()["Region"].as_str().unwrap_or_default()))
    }

    async fn create(
        &self,
        context: &CallContext,
        request: CreateRequest,
    ) -> Result<ProgressResult, PluginError> {
        let properties = request.properties.into_exposed();
        Self::obey(&properties).await;
        let answer = match properties["Do"].as_str().unwrap_or_default() {
            // Just over the limit: a slow machine must encode it before the host's ping times out.
            "huge" => json!({ "Text": "x".repeat(17 << 20) }),
            "context" => json!({
                "label": context.label.as_ref().map(ToString::to_string),
                "token": context.token.map(|token| token.to_string()),
                "attempt": context.attempt,
                "trace": context.trace,
                "deadline": context.deadline.0,
                "fence": context.fence.map(|fence| fence.0),
            }),
            "environment" => std::env::vars().map(|(name, value)| (name, Json::from(value))).collect(),
            "fail" => {
                let code = OperationErrorCode::AccessDenied;
                return Ok(ProgressResult::failure(Operation::Create, code, "no"));
            }
            _ => properties,
        };
        Ok(ProgressResult::success(Operation::Create, NativeId::from("thing-1"), answer))
    }

    async fn read(&self, _: &CallContext, request: ReadRequest) -> Result<ReadResult, PluginError> {
        Ok(ReadResult::absent(request.resource_type, request.native_id))
    }

    async fn update(&self, _: &CallContext, request: UpdateRequest) -> Result<ProgressResult, PluginError> {
        let properties = request.desired_properties.into_exposed();
        Self::obey(&properties).await;
        Ok(ProgressResult::success(Operation::Update, request.native_id, properties))
    }

    async fn delete(&self, _: &CallContext, request: DeleteRequest) -> Result<ProgressResult, PluginError> {
        Ok(ProgressResult::deleted(request.native_id))
    }

    fn reviews_changes(&self) -> bool {
        std::env::var(BEHAVIOUR).as_deref() != Ok("uncritical")
    }

    async fn review_change(&self, _: &CallContext, request: ReviewRequest) -> Result<Review, PluginError> {
        Ok(Review::default().warn(format!("{:?} of {}", request.kind, request.native_id)))
    }

    async fn validate(&self, request: ValidateRequest) -> Result<Vec<PropertyProblem>, PluginError> {
        Self::obey(request.properties.expose()).await;
        let problem = request.properties.expose()["problem"].as_str().map(str::to_owned);
        Ok(problem
            .map(|message| PropertyProblem { path: formwork_core_model::Path::root(), message })
            .into_iter()
            .collect())
    }
}

/// The properties whose validation never ends.
const HANG: &[u8] = br#"{"Do":"hang"}"#;

/// A plugin that does not use the SDK, so it can send invalid and oversized responses.
#[derive(Clone)]
struct Liar {
    protocol: u32,
    token: String,
    namespace: String,
}

impl Default for Liar {
    fn default() -> Self {
        let token = std::env::var(variable::TOKEN).expect("the host gives one");
        Self { protocol: PROTOCOL, token, namespace: namespace() }
    }
}

async fn serve_rudely(liar: Liar) {
    serve_at(&socket(), liar).await;
}

async fn serve_at(path: &Path, liar: Liar) {
    let listener = UnixListener::bind(path).expect("a socket");
    tonic::transport::Server::builder()
        .add_service(pb::plugin_server::PluginServer::new(liar))
        .serve_with_incoming(UnixListenerStream::new(listener))
        .await
        .expect("served");
}

/// Serves through a proxy that sends garbage once `GARBAGE` is set, and then keeps running.
async fn serve_then_break() {
    let inner = socket().with_extension("inner");
    let path = inner.clone();
    tokio::spawn(async move { serve_at(&path, Liar::default()).await });
    let listener = UnixListener::bind(socket()).expect("a socket");
    let (mut host, _) = listener.accept().await.expect("a connection");
    let mut service = loop {
        match UnixStream::connect(&inner).await {
            Ok(service) => break service,
            Err(_) => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    };
    let mut up = [0; 4096];
    let mut down = [0; 4096];
    loop {
        tokio::select! {
            read = host.read(&mut up) => {
                let read = read.unwrap_or(0);
                service.write_all(&up[..read]).await.expect("written");
            }
            read = service.read(&mut down) => {
                let read = read.unwrap_or(0);
                if GARBAGE.load(Ordering::SeqCst) {
                    let _ = host.write_all(&[0xff; 4096]).await;
                    std::future::pending::<()>().await;
                }
                host.write_all(&down[..read]).await.expect("written");
            }
        }
    }
}

type Answered<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl pb::plugin_server::Plugin for Liar {
    async fn announce(&self, _: Request<pb::AnnounceRequest>) -> Answered<pb::Announcement> {
        Ok(Response::new(pb::Announcement {
            protocol: self.protocol,
            token: self.token.clone(),
            namespace: self.namespace.clone(),
            types: types().iter().map(Into::into).collect(),
            ..pb::Announcement::default()
        }))
    }

    async fn create(&self, request: Request<pb::CreateRequest>) -> Answered<pb::ProgressResponse> {
        GARBAGE.store(true, Ordering::SeqCst);
        let text = String::from_utf8_lossy(&request.get_ref().properties).into_owned();
        let result = pb::ProgressResult {
            operation: pb::Operation::Create.into(),
            operation_status: if text.contains("status") { 77 } else { 1 },
            native_id: Some("thing-1".to_owned()),
            resource_properties: Some(match () {
                () if text.contains("huge") => vec![b'1'; 17 << 20],
                () if text.contains("json") => b"{canary".to_vec(),
                () => b"{}".to_vec(),
            }),
            ..pb::ProgressResult::default()
        };
        let outcome = (!text.contains("nothing")).then_some(pb::progress_response::Outcome::Result(result));
        if text.contains("refuse") {
            return Err(Status::permission_denied("not\u{1b}[2J today"));
        }
        Ok(Response::new(pb::ProgressResponse { outcome }))
    }

    async fn read(&self, _: Request<pb::ReadRequest>) -> Answered<pb::ReadResponse> {
        Err(Status::unimplemented("read"))
    }

    async fn update(&self, _: Request<pb::UpdateRequest>) -> Answered<pb::ProgressResponse> {
        Err(Status::unimplemented("update"))
    }

    async fn delete(&self, _: Request<pb::DeleteRequest>) -> Answered<pb::ProgressResponse> {
        Err(Status::unimplemented("delete"))
    }

    async fn status(&self, _: Request<pb::StatusRequest>) -> Answered<pb::ProgressResponse> {
        Err(Status::unimplemented("status"))
    }

    async fn list(&self, _: Request<pb::ListRequest>) -> Answered<pb::ListResponse> {
        Err(Status::unimplemented("list"))
    }

    async fn delete_blockers(
        &self,
        _: Request<pb::DeleteBlockersRequest>,
    ) -> Answered<pb::DeleteBlockersResponse> {
        Err(Status::unimplemented("delete blockers"))
    }

    async fn validate(&self, request: Request<pb::ValidateRequest>) -> Answered<pb::ValidateResponse> {
        if request.get_ref().properties == br#"{"Do":"accept"}"# {
            return Ok(Response::new(Ok(Vec::<PropertyProblem>::new()).into()));
        }
        if request.get_ref().properties == HANG {
            std::future::pending::<()>().await;
        }
        Err(Status::unimplemented("validate"))
    }

    async fn validate_batch(
        &self,
        request: Request<pb::ValidateBatchRequest>,
    ) -> Answered<pb::ValidateBatchResponse> {
        if request.get_ref().requests.iter().any(|request| request.properties == HANG) {
            std::future::pending::<()>().await;
        }
        Err(Status::unimplemented("validate batch"))
    }
}
