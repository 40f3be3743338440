//! Binds Unix and TCP sockets, serves their connections, and shuts down gracefully.

use crate::listening::Listening;
use crate::options::ServerOptions;
use crate::peer::Peer;
use crate::protocol_errors::{ErrorBodyStream, ResponseTurn};
use crate::router::router;
use crate::shutdown::Shutdown;
use crate::tls::Tls;
use axum::Router;
use formwork_control::Control;
use futures_util::future::BoxFuture;
use hyper::server::conn::http1;
use hyper::service::{Service as _, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream, UnixListener, UnixStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;

/// How long a client may take to send a request's head.
const HEAD_TIMEOUT: Duration = Duration::from_secs(15);
/// The most connections at once; more of them wait to be accepted.
const MAX_CONNECTIONS: usize = 2048;
/// The most bytes of a request's head.
const MAX_HEAD: usize = 64 << 10;
/// How long a connection that was just made may take to send its first request when the server stops.
const FIRST_REQUEST: Duration = Duration::from_millis(500);
/// How long the server, when it stops, looks for connections that were on their way.
const BACKLOG: Duration = Duration::from_millis(5);
/// The pause after a failed accept: the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Why the server cannot listen.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// The address is reachable from the network, but no user exists yet to control access.
    #[error(
        "refusing to listen on `{address}`: it can be reached from other machines, and there are no users"
    )]
    NotLoopback {
        /// The address.
        address: SocketAddr,
    },
    /// Another server listens there.
    #[error("another server already listens on `{place}`")]
    InUse {
        /// The address or path.
        place: String,
    },
    /// Something else is where the socket should be.
    #[error("`{path}` is not a socket")]
    NotASocket {
        /// The path.
        path: PathBuf,
    },
    /// The operating system refuses.
    #[error("cannot listen on `{place}`")]
    Io {
        /// The address or path.
        place: String,
        /// The operating system's error.
        source: io::Error,
    },
}

impl ListenError {
    /// The remedy, to print after `hint:`.
    pub fn hint(&self) -> Option<&'static str> {
        match self {
            Self::NotLoopback { .. } => Some(
                "create a user first (`create-user --role admin`), or listen on `127.0.0.1`; on a network, \
                 also pass `--tls-cert` and `--tls-key`",
            ),
            Self::InUse { .. } => Some("stop the other server, or listen elsewhere"),
            Self::NotASocket { .. } | Self::Io { .. } => None,
        }
    }
}

/// Who may be able to reach a TCP address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// This machine only.
    Loopback,
    /// Anyone: there are users or identity providers, and permissions say what each may do.
    Network,
}

/// Where a server listens.
#[derive(Debug, Default)]
pub struct Listeners {
    unix: Vec<(UnixListener, PathBuf)>,
    tcp: Vec<(TcpListener, Option<Tls>)>,
}

impl Listeners {
    /// Nowhere yet.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a Unix socket that only its owner can use. What a dead server left is replaced; the
    /// caller holds the data directory's lock, so nobody else does the same.
    ///
    /// # Errors
    /// [`ListenError::InUse`], [`ListenError::NotASocket`], [`ListenError::Io`].
    pub async fn unix(&mut self, path: &Path) -> Result<(), ListenError> {
        let place = || path.display().to_string();
        let failed = |source| ListenError::Io { place: place(), source };
        // A socket that accepts no connection was left by a dead server, and is replaced.
        match std::fs::symlink_metadata(path) {
            Ok(found) if !found.file_type().is_socket() => {
                return Err(ListenError::NotASocket { path: path.to_owned() });
            }
            Ok(_) if UnixStream::connect(path).await.is_ok() => {
                return Err(ListenError::InUse { place: place() });
            }
            Ok(_) => std::fs::remove_file(path).map_err(failed)?,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(failed(error)),
        }
        let listener = UnixListener::bind(path).map_err(failed)?;
        // Between the two calls the directory's mode alone protects the socket.
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).map_err(failed)?;
        self.unix.push((listener, path.to_owned()));
        Ok(())
    }

    /// Adds a TCP address of this machine, and says which one it became (port 0 is any). With a certificate, it
    /// serves only HTTPS.
    ///
    /// # Errors
    /// [`ListenError::NotLoopback`], [`ListenError::InUse`], [`ListenError::Io`].
    pub async fn tcp(
        &mut self,
        address: SocketAddr,
        exposure: Exposure,
        tls: Option<Tls>,
    ) -> Result<SocketAddr, ListenError> {
        if exposure == Exposure::Loopback && !address.ip().to_canonical().is_loopback() {
            return Err(ListenError::NotLoopback { address });
        }
        let failed = |source: io::Error| match source.kind() {
            io::ErrorKind::AddrInUse => ListenError::InUse { place: address.to_string() },
            _ => ListenError::Io { place: address.to_string(), source },
        };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let bound = listener.local_addr().map_err(failed)?;
        self.tcp.push((listener, tls));
        Ok(bound)
    }

    /// The URL of the first TCP address.
    pub fn url(&self) -> Option<String> {
        let (listener, tls) = self.tcp.first()?;
        Some(format!("{}://{}", if tls.is_some() { "https" } else { "http" }, listener.local_addr().ok()?))
    }
}

/// Serves the use cases until the signal in the options is given; then stops accepting, lets what
/// is in flight finish within `grace`, and stops the use cases.
pub async fn run(control: Arc<Control>, listeners: Listeners, options: ServerOptions, grace: Duration) {
    let shutdown = options.shutdown.clone();
    let listening = listeners.tcp.first().and_then(|(listener, tls)| {
        Some(Listening { address: listener.local_addr().ok()?, is_tls: tls.is_some() })
    });
    let router = router(control.clone(), ServerOptions { listening, ..options });
    let stopping = async {
        shutdown.triggered().await;
        // This runs while the connections drain, because requests wait for the operations that it stops.
        control.instance.shutdown(grace).await;
    };
    tokio::join!(serve(listeners, router, shutdown.clone(), grace), stopping);
}

/// Serves a router until the signal is given. Then no connection is accepted any more, those that
/// are idle close, and those in flight may finish within `grace`.
pub fn serve(
    listeners: Listeners,
    router: Router,
    shutdown: Shutdown,
    grace: Duration,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let permits = Arc::new(Semaphore::new(MAX_CONNECTIONS));
        let serving = ConnectionServer { router, shutdown, grace, permits };
        let mut accepting = JoinSet::new();
        for (listener, path) in listeners.unix {
            let serving = serving.clone();
            accepting.spawn(async move {
                let accept = || async { listener.accept().await.map(|(stream, _)| (stream, Peer::Owner)) };
                // The socket file is removed first, so that no new client waits for an answer.
                let close = || drop(std::fs::remove_file(path));
                serving.accept(accept, ConnectionServer::connection, close).await;
            });
        }
        for (listener, tls) in listeners.tcp {
            let serving = serving.clone();
            accepting.spawn(async move {
                let accept = || async {
                    let (stream, address) = listener.accept().await?;
                    // Events are small and each must leave at once.
                    stream.set_nodelay(true)?;
                    Ok((stream, Peer::Address(address.ip())))
                };
                let Some(tls) = tls else {
                    return serving.accept(accept, ConnectionServer::connection, || {}).await;
                };
                let secured = |serving: ConnectionServer, stream, peer, place| {
                    serving.secured(tls.clone(), stream, peer, place)
                };
                tokio::select! {
                    () = serving.accept(accept, secured, || {}) => {}
                    // This never ends: it reloads the certificate for as long as the listener accepts.
                    () = tls.keep_current() => {}
                }
            });
        }
        while accepting.join_next().await.is_some() {}
    })
}

/// The state that the accept loops and their connections share.
#[derive(Clone)]
struct ConnectionServer {
    router: Router,
    shutdown: Shutdown,
    grace: Duration,
    permits: Arc<Semaphore>,
}

impl ConnectionServer {
    /// Accepts connections until the signal is given. Those that were on their way by then are
    /// served too.
    async fn accept<S, F, C>(
        self,
        accept: impl Fn() -> F,
        connection: impl Fn(Self, S, Peer, OwnedSemaphorePermit) -> C,
        close: impl FnOnce(),
    ) where
        F: Future<Output = io::Result<(S, Peer)>>,
        C: Future<Output = ()> + Send + 'static,
    {
        let mut connections = JoinSet::new();
        loop {
            let next = async {
                // The permit comes first, so that connections beyond the limit wait in the listener's
                // backlog.
                let place = self.permits.clone().acquire_owned().await;
                (accept().await, place)
            };
            tokio::select! {
                () = self.shutdown.triggered() => break,
                Some(_) = connections.join_next() => {}
                (stream, place) = next => match (stream, place) {
                    (Ok((stream, peer)), Ok(place)) => {
                        connections.spawn(connection(self.clone(), stream, peer, place));
                    }
                    (Err(error), _) => {
                        tracing::warn!(error = &error as &dyn std::error::Error, "accept failed");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                    (_, Err(_)) => break,
                },
            }
        }
        close();
        // Connections that are already in the listener's backlog are still served.
        while let Ok(Ok((stream, peer))) = tokio::time::timeout(BACKLOG, accept()).await {
            let Ok(place) = self.permits.clone().try_acquire_owned() else { break };
            connections.spawn(connection(self.clone(), stream, peer, place));
        }
        let finished = async { while connections.join_next().await.is_some() {} };
        if tokio::time::timeout(self.grace, finished).await.is_err() {
            tracing::warn!("connections were cut off when the server stopped");
        }
    }

    /// Serves a connection after its handshake, which runs in the connection's own task and so delays no other.
    async fn secured(self, tls: Tls, stream: TcpStream, peer: Peer, place: OwnedSemaphorePermit) {
        let stopping = async {
            self.shutdown.triggered().await;
            tokio::time::sleep(FIRST_REQUEST).await;
        };
        let handshake = tokio::select! {
            handshake = tls.accept(stream) => handshake,
            () = stopping => return,
        };
        match handshake {
            Ok(stream) => self.connection(stream, peer, place).await,
            Err(error) => tracing::debug!(error = &error as &dyn std::error::Error, "a TLS handshake failed"),
        }
    }

    /// Serves HTTP/1 on one connection, and holds its permit until it closes. At shutdown a running request may finish.
    async fn connection<S>(self, stream: S, peer: Peer, place: OwnedSemaphorePermit)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let _place = place;
        let mut builder = http1::Builder::new();
        builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(MAX_HEAD);
        let asked = AtomicBool::new(false);
        // Tracks whether a handler is responding, so that the stream can give hyper's own errors the API's body.
        let turn = ResponseTurn::default();
        let router = TowerToHyperService::new(self.router);
        let service = service_fn(|mut request: hyper::Request<hyper::body::Incoming>| {
            request.extensions_mut().insert(peer);
            asked.store(true, Ordering::Relaxed);
            turn.begin();
            let answer = router.call(request);
            let turn = turn.clone();
            async move { answer.await.map(|response| turn.ending_with(response)) }
        });
        let stream = ErrorBodyStream::new(stream, turn.clone());
        let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
        let ended = tokio::select! {
            ended = connection.as_mut() => ended,
            () = self.shutdown.triggered() => {
                // The first request of a connection may be on its way, and it shall be answered.
                let first = if asked.load(Ordering::Relaxed) { Duration::ZERO } else { FIRST_REQUEST };
                if let Ok(ended) = tokio::time::timeout(first, connection.as_mut()).await {
                    ended
                } else {
                    connection.as_mut().graceful_shutdown();
                    connection.await
                }
            }
        };
        if let Err(error) = ended {
            // Clients come and go; nothing is wrong with the server.
            tracing::debug!(error = &error as &dyn std::error::Error, "a connection broke");
        }
    }
}
