//! The listener, its threads, and the record of what it received.

use crate::connection::Stream;
use crate::{Connection, Request, Response};
use std::collections::VecDeque;
use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::thread::{self, JoinHandle};
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

type Handler = dyn Fn(&mut Connection<'_>) -> io::Result<()> + Send + Sync;

#[derive(Default)]
pub(crate) struct Log(Mutex<Received>);

#[derive(Default)]
pub(crate) struct Received {
    pub(crate) requests: Vec<Request>,
    connections: Vec<Weak<TcpStream>>,
    is_stopped: bool,
}

impl Log {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Received> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A server with a thread for each connection. Dropping it closes its port and its connections.
#[must_use = "it stops when it is dropped"]
pub struct Server {
    address: SocketAddr,
    url: String,
    log: Arc<Log>,
    accepting: Option<JoinHandle<()>>,
}

impl Server {
    /// Starts a server that answers one request on each connection.
    pub fn answering(answer: impl Fn(&Request) -> Response + Send + Sync + 'static) -> Self {
        Self::start(None, answering(Box::new(answer)))
    }

    /// Starts a server that answers one request on each connection, over TLS.
    pub fn answering_tls(
        certificate: &Certificate,
        answer: impl Fn(&Request) -> Response + Send + Sync + 'static,
    ) -> Self {
        Self::start(Some(certificate), answering(Box::new(answer)))
    }

    /// Starts a server that sends these responses in order, and status 500 after the last.
    pub fn scripted(responses: Vec<Response>) -> Self {
        let responses = Mutex::new(VecDeque::from(responses));
        Self::answering(move |_| {
            let next = responses.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
            next.unwrap_or_else(|| Response::new(500, "the script has ended"))
        })
    }

    /// Starts a server that accepts connections and never sends anything.
    #[expect(clippy::redundant_closure_for_method_calls, reason = "the method is tied to one lifetime")]
    pub fn silent() -> Self {
        Self::raw(None, |connection| connection.hold())
    }

    /// Starts a server that hands each connection to `handle`. An error only ends that connection.
    pub fn raw(
        certificate: Option<&Certificate>,
        handle: impl Fn(&mut Connection<'_>) -> io::Result<()> + Send + Sync + 'static,
    ) -> Self {
        Self::start(certificate, Arc::new(handle))
    }

    fn start(certificate: Option<&Certificate>, handler: Arc<Handler>) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
        let address = listener.local_addr().expect("a bound socket has an address");
        let origin = if certificate.is_some() { "https://localhost" } else { "http://127.0.0.1" };
        let log = Arc::<Log>::default();
        let service = Service { certificate: certificate.cloned(), handler, log: Arc::clone(&log) };
        let accepting = thread::spawn(move || service.accept(&listener));
        Self { address, url: format!("{origin}:{}", address.port()), log, accepting: Some(accepting) }
    }

    /// The address that it listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Its URL without a path: `http://127.0.0.1:PORT`, or `https://localhost:PORT` with TLS.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The URL of a path that starts with a slash.
    pub fn at(&self, path: &str) -> String {
        format!("{}{path}", self.url)
    }

    /// The requests so far, in order of arrival. Each is recorded before it is answered.
    pub fn requests(&self) -> Vec<Request> {
        self.log.lock().requests.clone()
    }

    /// The method and the target of each request so far.
    pub fn request_lines(&self) -> Vec<String> {
        self.log.lock().requests.iter().map(|request| request.line().to_owned()).collect()
    }

    /// Returns the requests so far, and forgets them.
    pub fn take_requests(&self) -> Vec<Request> {
        std::mem::take(&mut self.log.lock().requests)
    }

    /// The number of connections that it has accepted.
    pub fn connections(&self) -> usize {
        self.log.lock().connections.len()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let mut received = self.log.lock();
        received.is_stopped = true;
        for socket in received.connections.iter().filter_map(Weak::upgrade) {
            let _ = socket.shutdown(Shutdown::Both);
        }
        // The accepting thread wakes for a connection. The lock keeps it from giving up the port before that one.
        let woken = TcpStream::connect(self.address);
        drop(received);
        if let (Ok(_), Some(accepting)) = (woken, self.accepting.take()) {
            let _ = accepting.join();
        }
    }
}

fn answering(answer: Box<dyn Fn(&Request) -> Response + Send + Sync>) -> Arc<Handler> {
    Arc::new(move |connection| {
        let request = connection.request()?;
        connection.respond(&answer(&request).header("connection", "close"))
    })
}

/// The parts of a server that its threads share.
#[derive(Clone)]
struct Service {
    certificate: Option<Certificate>,
    handler: Arc<Handler>,
    log: Arc<Log>,
}

impl Service {
    fn accept(&self, listener: &TcpListener) {
        for socket in listener.incoming().flatten().map(Arc::new) {
            let mut received = self.log.lock();
            if received.is_stopped {
                return;
            }
            received.connections.push(Arc::downgrade(&socket));
            let service = self.clone();
            // A client that has gone needs no answer.
            thread::spawn(move || drop(service.serve(&socket)));
        }
    }

    fn serve(&self, socket: &TcpStream) -> io::Result<()> {
        socket.set_nodelay(true)?;
        let stream: Box<dyn Stream> = match &self.certificate {
            Some(certificate) => certificate.secure(socket)?,
            None => Box::new(socket),
        };
        (self.handler)(&mut Connection::new(stream, socket, &self.log))?;
        socket.shutdown(Shutdown::Write)
    }
}

/// A certificate with its private key.
#[derive(Clone, Debug)]
pub struct Certificate {
    config: Arc<ServerConfig>,
    pem: String,
}

impl Certificate {
    /// Issues a new self-signed certificate for the name `localhost`.
    pub fn for_localhost() -> Self {
        let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("the name is valid");
        Self::from_pem(&issued.cert.pem(), &issued.signing_key.serialize_pem())
    }

    /// Reads a certificate and its key. Panics unless they are valid and belong together.
    pub fn from_pem(certificate: &str, key: &str) -> Self {
        let chain = vec![CertificateDer::from_pem_slice(certificate.as_bytes()).expect("a PEM certificate")];
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).expect("a PEM key");
        #[expect(deprecated, reason = "ring has no post-quantum key exchange, but builds in seconds")]
        let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key))
            .expect("the key belongs to the certificate");
        Self { config: Arc::new(config), pem: certificate.to_owned() }
    }

    /// The certificate as PEM text, for a client to trust.
    pub fn pem(&self) -> &str {
        &self.pem
    }

    pub(crate) fn secure<'a>(&self, socket: &'a TcpStream) -> io::Result<Box<dyn Stream + 'a>> {
        let connection = ServerConnection::new(Arc::clone(&self.config)).map_err(io::Error::other)?;
        Ok(Box::new(StreamOwned::new(connection, socket)))
    }
}
