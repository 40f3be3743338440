//! A bridge lends its processes to the runs of modules, which belong to another plugin of the same host.
//!
//! A loan is one connection to the bridge's socket. It begins with a key and a [`LoanRequest`], and goes on with the
//! provider's gRPC calls.
//!
//! **Architecture invariant:** the socket's directory has the key, and no confined program can read that directory.

use super::SocketDirectory;
use super::caller::{CommonDirectory, HostOperation};
use super::connection::Connection;
use super::orphans;
use super::pool::digest;
use super::usage::Usage;
use crate::installed::Settings;
use formwork_model::{Json, OperationId, Secret};
use formwork_secret::{hex, random_bytes};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use prost::bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};
use tonic::transport::Server;
use tonic::{Code, Status};

const SOCKET: &str = "loans";
/// The calls for [`Usage::stop`] and [`Usage::end`]. Their answers have only a status.
const STOP_PATH: &str = "/formwork.Loan/Stop";
const END_PATH: &str = "/formwork.Loan/End";
/// The length of a key, in hexadecimal digits.
const KEY_LENGTH: usize = 64;
/// How long a borrower may take to send its request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Names the process to lend.
#[derive(Serialize, Deserialize)]
pub(crate) struct LoanRequest {
    pub(crate) operation: OperationId,
    /// The target's configuration, with its secrets.
    pub(crate) config: Json,
    /// The directory in which the process must run.
    pub(crate) directory: PathBuf,
    /// The command's `--parallelism`.
    pub(crate) parallelism: Option<u64>,
}

/// Finds or starts the process for a request; `None` refuses the loan.
pub(crate) type Supply = Arc<dyn Fn(LoanRequest) -> BoxFuture<'static, Option<Usage>> + Send + Sync>;

/// The name of the file with the key. It differs for another host, whose providers may have other credentials.
fn key_file(settings: &Settings) -> String {
    let host = std::os::unix::process::parent_id().to_le_bytes();
    hex(&digest(&[host.as_slice(), settings.plugin.as_bytes(), settings.version.as_bytes()]))
}

/// The bridge's side. It stops listening when it is dropped.
pub(crate) struct Lender {
    listening: JoinSet<()>,
    /// Each loan that has not ended holds a receiver.
    open: watch::Sender<()>,
    _sockets: SocketDirectory,
}

impl Lender {
    pub(crate) fn start(common: &CommonDirectory, settings: &Settings, supply: Supply) -> io::Result<Self> {
        let sockets = SocketDirectory::create(Some(&common.lenders()))?;
        let listener = UnixListener::bind(sockets.path().join(SOCKET))?;
        let key = Secret::new(hex(&random_bytes::<32>()));
        fs::write(sockets.path().join(key_file(settings)), key.expose())?;
        let (open, receiver) = watch::channel(());
        let mut listening = JoinSet::new();
        listening.spawn(async move {
            let mut greetings = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                while greetings.try_join_next().is_some() {}
                greetings.spawn(lend(stream, key.clone(), Arc::clone(&supply), receiver.clone()));
            }
        });
        Ok(Self { listening, open, _sockets: sockets })
    }

    /// Refuses new loans, and waits for the others to end. A run goes on after its host has died.
    pub(crate) async fn finish(mut self) {
        self.listening.abort_all();
        self.open.closed().await;
    }
}

/// Answers a request with one byte and starts to serve the loan, or else closes the connection.
async fn lend(mut stream: UnixStream, key: Secret<String>, supply: Supply, open: watch::Receiver<()>) {
    let Ok(Ok(request)) = tokio::time::timeout(REQUEST_TIMEOUT, read_request(&mut stream, &key)).await else {
        return;
    };
    let Some(usage) = supply(request).await else { return };
    if stream.write_u8(1).await.is_ok() {
        let lent = Arc::new(LentProcess { usage, open: Mutex::new(Some(open)) });
        let service = tower::service_fn(move |request: Request<Body>| Arc::clone(&lent).answer(request));
        let only = futures_util::stream::iter([Ok::<_, Infallible>(stream)]);
        tokio::spawn(Server::builder().serve_with_incoming(service, only));
    }
}

/// Checks the key, and only then reads the request.
async fn read_request(stream: &mut UnixStream, key: &Secret<String>) -> io::Result<LoanRequest> {
    let mut given = [0; KEY_LENGTH];
    stream.read_exact(&mut given).await?;
    if !Secret::new(String::from_utf8_lossy(&given).into_owned()).same_as(key) {
        return Err(io::ErrorKind::PermissionDenied.into());
    }
    let length = usize::try_from(stream.read_u32().await?).map_err(io::Error::other)?;
    if length > super::LARGEST_MESSAGE {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut request = vec![0; length];
    stream.read_exact(&mut request).await?;
    Ok(serde_json::from_slice(&request)?)
}

/// A loan as the bridge serves it. It is dropped when its connection closes.
struct LentProcess {
    usage: Usage,
    open: Mutex<Option<watch::Receiver<()>>>,
}

impl LentProcess {
    fn answer(
        self: Arc<Self>,
        request: Request<Body>,
    ) -> BoxFuture<'static, Result<Response<Body>, Infallible>> {
        Box::pin(async move { Ok(self.dispatch(request).await) })
    }

    async fn dispatch(&self, request: Request<Body>) -> Response<Body> {
        let path = request.uri().path().to_owned();
        match path.as_str() {
            STOP_PATH => self.usage.stop(),
            END_PATH => {
                self.usage.end().await;
                *self.open.lock() = None;
            }
            _ => return self.usage.forward(request).await.unwrap_or_else(Status::into_http),
        }
        Status::ok("").into_http()
    }
}

/// The run's side, with the methods of a [`Usage`].
pub(crate) struct Loan(Connection);

impl Loan {
    /// Borrows the operation's process for a target; `None` if the host runs no such bridge, or that has no such process.
    pub(crate) async fn take(
        operation: &HostOperation,
        settings: &Settings,
        config: &Secret<Json>,
        directory: &Path,
        parallelism: Option<u64>,
    ) -> Option<Self> {
        let request = LoanRequest {
            operation: operation.id.clone(),
            config: config.expose().clone(),
            directory: directory.to_owned(),
            parallelism,
        };
        for sockets in orphans::recorded(&operation.directory.lenders()) {
            let Ok(key) = fs::read(sockets.join(key_file(settings))) else { continue };
            match Self::ask(&sockets.join(SOCKET), &key, &request).await {
                Ok(loan) => return Some(loan),
                Err(error) => tracing::debug!("a module's run cannot borrow a provider's process: {error}"),
            }
        }
        None
    }

    async fn ask(socket: &Path, key: &[u8], request: &LoanRequest) -> io::Result<Self> {
        let request = serde_json::to_vec(request)?;
        let length = u32::try_from(request.len()).map_err(io::Error::other)?;
        let mut stream = UnixStream::connect(socket).await?;
        stream.write_all(key).await?;
        stream.write_u32(length).await?;
        stream.write_all(&request).await?;
        stream.read_u8().await?;
        Connection::over(stream).await.map(Self).map_err(io::Error::other)
    }

    /// Fails if the bridge or its provider has died.
    pub(crate) async fn forward(&self, request: Request<Body>) -> Result<Response<Body>, Status> {
        let response =
            self.0.forward(request).await.map_err(|error| Status::unavailable(error.to_string()))?;
        match Status::from_header_map(response.headers()) {
            Some(status) if status.code() == Code::Unavailable => Err(Status::unavailable(status.message())),
            _ => Ok(response),
        }
    }

    pub(crate) async fn exchange(&self, path: &str, message: Bytes) -> Result<Bytes, Status> {
        self.0.exchange(path, message).await
    }

    pub(crate) async fn stop(&self) {
        let _ = self.0.exchange(STOP_PATH, Bytes::new()).await;
    }

    pub(crate) async fn end(&self) {
        let _ = self.0.exchange(END_PATH, Bytes::new()).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_request_without_the_key_is_not_read() {
        let (mut ours, mut theirs) = UnixStream::pair().unwrap();
        theirs.write_all(&[b'b'; KEY_LENGTH]).await.unwrap();
        let refusal = read_request(&mut ours, &Secret::new("a".repeat(KEY_LENGTH))).await.err().unwrap();
        assert_eq!(refusal.kind(), io::ErrorKind::PermissionDenied);
    }
}
