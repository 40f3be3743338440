//! A web server that is also a proxy, with or without TLS.

use formwork_http::Roots;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, copy_bidirectional};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::PrivateKeyDer;
use tokio_rustls::rustls::{ServerConfig, crypto::ring};

/// A self-signed certificate for `localhost`.
pub(crate) struct Certificate {
    acceptor: TlsAcceptor,
    pub(crate) roots: Roots,
}

impl Certificate {
    pub(crate) fn new() -> Self {
        let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let key = PrivateKeyDer::Pkcs8(issued.signing_key.serialize_der().into());
        let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![issued.cert.der().clone()], key)
            .unwrap();
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("ca.pem"), issued.cert.pem()).unwrap();
        let roots = Roots::read(&[directory.path().to_owned()]).unwrap();
        Self { acceptor: TlsAcceptor::from(Arc::new(config)), roots }
    }
}

/// A server whose response depends on the request's path: see [`respond`].
pub(crate) struct Server {
    pub(crate) url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl Server {
    pub(crate) async fn start(certificate: Option<&Certificate>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let origin = if certificate.is_some() { "https://localhost" } else { "http://127.0.0.1" };
        let url = format!("{origin}:{}", listener.local_addr().unwrap().port());
        let tls = certificate.map(|certificate| certificate.acceptor.clone());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let log = Arc::clone(&requests);
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let (tls, log) = (tls.clone(), Arc::clone(&log));
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => serve(tls.accept(stream).await?, &log).await,
                        None => serve(stream, &log).await,
                    }
                });
            }
        });
        Self { url, requests }
    }

    pub(crate) fn at(&self, path: &str) -> String {
        format!("{}{path}", self.url)
    }

    /// The head of each request so far.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }

    /// The method and target of each request so far.
    pub(crate) fn request_lines(&self) -> Vec<String> {
        self.requests().iter().map(|head| head.split(" HTTP/").next().unwrap().to_owned()).collect()
    }
}

/// A port that refuses connections for as long as the socket lives.
pub(crate) fn closed_port() -> (TcpSocket, String) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let url = format!("http://{}", socket.local_addr().unwrap());
    (socket, url)
}

/// Serves one request. The connection then stays open, so a client with a pool would reuse it and hang.
pub(crate) async fn serve(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    log: &Mutex<Vec<String>>,
) -> io::Result<()> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await?.into());
    }
    if head.starts_with("POST") {
        stream.read_exact(&mut [0; 2]).await?;
    }
    log.lock().unwrap().push(head.clone());
    let target = head.split(' ').nth(1).unwrap();
    if head.starts_with("CONNECT") {
        return tunnel(stream, target, &head).await;
    }
    // A proxy gets the whole URL. This one responds itself.
    let path = target.strip_prefix("http://").map_or(target, |rest| &rest[rest.find('/').unwrap()..]);
    if path == "/hang-up" {
        return Ok(());
    }
    respond(&mut stream, path).await?;
    stream.flush().await?;
    stream.read_to_end(&mut Vec::new()).await.map(drop)
}

async fn tunnel(mut stream: impl AsyncRead + AsyncWrite + Unpin, target: &str, head: &str) -> io::Result<()> {
    // The login `ada:p@ss`.
    if !head.contains("Basic YWRhOnBAc3M=") {
        return stream.write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n").await;
    }
    let port: u16 = target.strip_prefix("localhost:").unwrap().parse().unwrap();
    let mut server = TcpStream::connect(("127.0.0.1", port)).await?;
    stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    copy_bidirectional(&mut stream, &mut server).await.map(drop)
}

async fn respond(stream: &mut (impl AsyncWrite + Unpin), path: &str) -> io::Result<()> {
    let response = |status: u16, header: &str, body: &str| {
        format!("HTTP/1.1 {status} X\r\n{header}content-length: {}\r\n\r\n{body}", body.len())
    };
    let text = match path.split_once('=').unwrap_or((path, "")) {
        ("/a/b/redirect?to", location) => response(307, &format!("location: {location}\r\n"), ""),
        ("/loop", _) => response(302, "location: /loop\r\n", ""),
        ("/missing", _) => response(404, "", "no"),
        ("/encoded?as", encoding) => response(200, &format!("content-encoding: {encoding}\r\n"), "fine"),
        ("/sized?bytes", count) => response(200, "", &"x".repeat(count.parse().unwrap())),
        ("/announces-too-much", _) => "HTTP/1.1 200 OK\r\ncontent-length: 99999999999\r\n\r\n".to_owned(),
        ("/not-http", _) => "what?\r\n\r\n".to_owned(),
        ("/silent", _) => String::new(),
        ("/endless?pause", millis) => {
            stream.write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n").await?;
            loop {
                stream.write_all(b"4\r\nmore\r\n").await?;
                tokio::time::sleep(Duration::from_millis(millis.parse().unwrap())).await;
            }
        }
        _ => response(200, "", "fine"),
    };
    stream.write_all(text.as_bytes()).await
}
