//! One accepted connection, for servers that misbehave, relay, or do not use HTTP.

use crate::server::Log;
use crate::{Request, Response};
use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

/// How long a relay waits for one side before it turns to the other.
const TURN: Option<Duration> = Some(Duration::from_millis(2));

pub(crate) trait Stream: Read + Write {}

impl<S: Read + Write> Stream for S {}

/// The bytes of a connection, decrypted if the server uses TLS. It is closed when its handler returns.
pub struct Connection<'a> {
    stream: BufReader<Box<dyn Stream + 'a>>,
    socket: &'a TcpStream,
    log: &'a Log,
}

impl<'a> Connection<'a> {
    pub(crate) fn new(stream: Box<dyn Stream + 'a>, socket: &'a TcpStream, log: &'a Log) -> Self {
        Self { stream: BufReader::new(stream), socket, log }
    }

    /// Reads a request, and adds it to [`Server::requests`](crate::Server::requests).
    pub fn request(&mut self) -> io::Result<Request> {
        let request = Request::read(&mut self.stream)?;
        self.log.lock().requests.push(request.clone());
        Ok(request)
    }

    /// Sends a response.
    pub fn respond(&mut self, response: &Response) -> io::Result<()> {
        self.send(&response.to_bytes())
    }

    /// Sends bytes at once.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        let stream = self.stream.get_mut();
        stream.write_all(bytes)?;
        stream.flush()
    }

    /// Sends nothing more, and keeps the connection open until the client closes it or the server stops.
    pub fn hold(&mut self) -> io::Result<()> {
        io::copy(&mut self.stream, &mut io::sink()).map(drop)
    }

    /// Relays both directions to a port of loopback, until either side closes.
    pub fn relay_to_port(&mut self, port: u16) -> io::Result<()> {
        let mut upstream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
        upstream.set_read_timeout(TURN)?;
        self.relay(&mut upstream)
    }

    /// Relays both directions to a Unix socket, until either side closes.
    pub fn relay_to_socket(&mut self, path: &Path) -> io::Result<()> {
        let mut upstream = UnixStream::connect(path)?;
        upstream.set_read_timeout(TURN)?;
        self.relay(&mut upstream)
    }

    /// Serves the two directions in turns, because a TLS stream cannot be split between threads.
    fn relay(&mut self, upstream: &mut dyn Stream) -> io::Result<()> {
        self.socket.set_read_timeout(TURN)?;
        while pass_on(&mut self.stream, upstream)? && pass_on(upstream, self.stream.get_mut())? {}
        Ok(())
    }
}

impl Read for Connection<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.read(buffer)
    }
}

/// Copies the bytes that arrive within one turn. Returns whether the source is still open.
fn pass_on(from: &mut dyn Read, to: &mut dyn Write) -> io::Result<bool> {
    let mut buffer = [0; 16 << 10];
    match from.read(&mut buffer) {
        Ok(0) => Ok(false),
        Ok(length) => to.write_all(&buffer[..length]).and_then(|()| to.flush()).map(|()| true),
        Err(error) if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => Ok(true),
        Err(error) => Err(error),
    }
}
