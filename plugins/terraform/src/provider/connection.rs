//! The handshake line that a provider prints, and the gRPC connection to its socket.

use super::LARGEST_MESSAGE;
use super::tls::ClientIdentity;
use crate::wire::Protocol;
use crate::wire::SHUTDOWN_PATH;
use crate::wire::messages::Empty;
use crate::wire::opaque::Opaque;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use prost::Message;
use prost::bytes::Bytes;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::UnixStream;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codegen::http;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status, Streaming};
use tonic_prost::ProstCodec;
use tower::ServiceExt as _;

/// How much of an answer may be in flight, for one call and for all, in bytes.
const STREAM_WINDOW: u32 = 4 * 1024 * 1024;
const CONNECTION_WINDOW: u32 = 16 * 1024 * 1024;

/// The contents of a provider's handshake line.
#[derive(Clone)]
pub(super) struct Handshake {
    pub(super) protocol: Protocol,
    pub(super) socket: PathBuf,
    /// Its certificate in DER; `None` if it does not offer TLS.
    pub(super) certificate: Option<Vec<u8>>,
}

/// Parses `1|5|unix|/path|grpc|CERTIFICATE`. The error completes "cannot start the provider:".
pub(super) fn parse_handshake(line: &str) -> Result<Handshake, String> {
    let fields: Vec<&str> = line.trim_end().split('|').collect();
    let ["1", version, network, address, rest @ ..] = fields.as_slice() else {
        let start: String = line.trim_end().chars().take(80).collect();
        return Err(format!(
            "it printed {start:?} instead of a handshake; check that the program is a provider"
        ));
    };
    let protocol = match *version {
        "5" => Protocol::V5,
        "6" => Protocol::V6,
        other => return Err(format!("it uses protocol {other:.8}, and only 5 and 6 are supported")),
    };
    if *network != "unix" {
        return Err(format!("it offers a {network:.8} connection, and only Unix sockets are accepted"));
    }
    if rest.first() != Some(&"grpc") {
        return Err("it does not offer gRPC".to_owned());
    }
    let encoded = rest.get(1).filter(|encoded| !encoded.is_empty());
    let certificate = encoded
        .map(|encoded| STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')))
        .transpose()
        .map_err(|_| "the certificate in its handshake is not valid Base64".to_owned())?;
    Ok(Handshake { protocol, socket: PathBuf::from(address), certificate })
}

/// A gRPC client over one connection. It never reconnects, so no call is sent twice.
#[derive(Clone)]
pub(crate) struct Connection(Channel);

impl Connection {
    /// Connects to the socket of a handshake, with TLS if the provider offers it.
    pub(super) async fn open(handshake: Handshake, identity: &ClientIdentity) -> io::Result<Self> {
        let stream = UnixStream::connect(&handshake.socket).await?;
        let connection = match handshake.certificate {
            Some(certificate) => {
                let encrypted = Box::new(identity.connect(stream, certificate).await?);
                Self::over(encrypted).await
            }
            None => Self::over(stream).await,
        };
        connection.map_err(io::Error::other)
    }

    /// A client over a connected socket. Its connector hands out that socket once, and fails after that.
    pub(super) async fn over<S>(stream: S) -> Result<Self, tonic::transport::Error>
    where
        S: AsyncRead + AsyncWrite + Send + Unpin + 'static,
    {
        let only = Arc::new(Mutex::new(Some(stream)));
        let connector = tower::service_fn(move |_| {
            let stream = only.lock().take();
            std::future::ready(
                stream.map(TokioIo::new).ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected)),
            )
        });
        // No keep-alive: Go's gRPC server closes a connection that pings more than once in five minutes.
        let channel = Endpoint::from_static("http://provider.invalid")
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .connect_with_connector(connector)
            .await?;
        Ok(Self(channel))
    }

    /// Makes a call that has one response.
    pub(super) async fn unary<Q, A>(&self, path: &str, request: Q) -> Result<A, Status>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let (mut client, path) = self.ready(path).await?;
        Ok(client.unary(Request::new(request), path, ProstCodec::default()).await?.into_inner())
    }

    /// Makes a call that has a stream of responses.
    pub(super) async fn stream<Q, A>(&self, path: &str, request: Q) -> Result<Streaming<A>, Status>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let (mut client, path) = self.ready(path).await?;
        Ok(client.server_streaming(Request::new(request), path, ProstCodec::default()).await?.into_inner())
    }

    /// Makes a call with an encoded message, and returns the encoded answer.
    pub(crate) async fn exchange(&self, path: &str, message: Bytes) -> Result<Bytes, Status> {
        let (mut client, path) = self.ready(path).await?;
        Ok(client.unary(Request::new(message), path, Opaque).await?.into_inner())
    }

    /// Passes on another client's call of any kind.
    pub(crate) async fn forward(
        &self,
        request: http::Request<Body>,
    ) -> Result<http::Response<Body>, tonic::transport::Error> {
        self.0.clone().oneshot(request).await
    }

    /// Asks the process to exit. It usually does so without answering.
    pub(super) async fn request_shutdown(&self) {
        let _: Result<Empty, Status> = self.unary(SHUTDOWN_PATH, Empty {}).await;
    }

    /// A client that is ready for a call, with the limits on message size, and the parsed path of the method.
    async fn ready(&self, path: &str) -> Result<(Grpc<Channel>, PathAndQuery), Status> {
        let client = Grpc::new(self.0.clone());
        let mut client =
            client.max_decoding_message_size(LARGEST_MESSAGE).max_encoding_message_size(LARGEST_MESSAGE);
        Grpc::ready(&mut client).await.map_err(|error| Status::from_error(error.into()))?;
        Ok((client, PathAndQuery::try_from(path).map_err(|error| Status::internal(error.to_string()))?))
    }
}
