//! A relay in front of an HTTP server, which delays requests, counts them, and injects faults.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

/// The fate of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It is passed on, and so is its response.
    None,
    /// It gets this status, and never reaches the server.
    Refuse(u16),
    /// It takes effect, and then gets the status 500.
    FailAfter,
    /// It takes effect, and its connection is then closed without a response.
    LoseResponse,
    /// It reaches the server only after this time.
    Hold(Duration),
    /// It gets the status 200 in place of 412, as from a service that ignores `If-None-Match`.
    IgnoreCondition,
}

/// Chooses the fault from a request's first line, such as `PUT /state/log/1 HTTP/1.1`.
type Script = Box<dyn FnMut(&str) -> Fault + Send>;

struct State {
    script: Script,
    /// The first line of each request.
    requests: Vec<String>,
    /// The longest chain of finished requests in which each began after the end of the one before.
    serial: usize,
}

/// A relay on loopback, which runs until this process ends. It takes one request on each connection.
pub struct Front {
    port: u16,
    state: Arc<Mutex<State>>,
}

impl Front {
    /// Starts one for the server at a port of loopback. Each response is late by `latency`.
    pub fn start(server_port: u16, latency: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let state = State { script: Box::new(|_| Fault::None), requests: Vec::new(), serial: 0 };
        let state = Arc::new(Mutex::new(state));
        let front = Self { port: listener.local_addr()?.port(), state: Arc::clone(&state) };
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let state = Arc::clone(&state);
                // After an error the client sees a closed connection.
                thread::spawn(move || relay(&client, server_port, latency, &state));
            }
        });
        Ok(front)
    }

    /// Its port on loopback.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Has a function choose the fault of each later request from its first line.
    pub fn script(&self, script: impl FnMut(&str) -> Fault + Send + 'static) {
        lock(&self.state).script = Box::new(script);
    }

    /// The first line of each request since the last call, and the number of serial requests among them.
    pub fn take_requests(&self) -> (Vec<String>, usize) {
        let mut state = lock(&self.state);
        (std::mem::take(&mut state.requests), std::mem::take(&mut state.serial))
    }
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}

fn relay(
    mut client: &TcpStream,
    server_port: u16,
    latency: Duration,
    state: &Mutex<State>,
) -> io::Result<()> {
    let (line, request) = read_request(client)?;
    let (fault, before) = {
        let mut state = lock(state);
        state.requests.push(line.clone());
        ((state.script)(&line), state.serial)
    };
    let send = || -> io::Result<Vec<u8>> {
        let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port))?;
        // A server may refuse a request before it has read the body, and then resets the connection after its response.
        let sent = server.write_all(&request);
        let mut response = Vec::new();
        let read = server.read_to_end(&mut response);
        if response.is_empty() { sent.and(read).map(|_| response) } else { Ok(response) }
    };
    let response = match fault {
        Fault::None => send()?,
        Fault::Refuse(status) => empty_response(status),
        Fault::FailAfter => send().map(|_| empty_response(500))?,
        Fault::LoseResponse => send().map(|_| Vec::new())?,
        Fault::Hold(time) => {
            thread::sleep(time);
            send()?
        }
        Fault::IgnoreCondition => match send()? {
            refused if refused.starts_with(b"HTTP/1.1 412") => empty_response(200),
            response => response,
        },
    };
    thread::sleep(latency);
    let mut state = lock(state);
    state.serial = state.serial.max(before + 1);
    drop(state);
    client.write_all(&response)
}

/// Reads a request. Returns its first line, and its bytes with a header that makes the server close the connection.
fn read_request(mut client: &TcpStream) -> io::Result<(String, Vec<u8>)> {
    let mut reader = BufReader::new(client);
    let mut first = String::new();
    reader.read_line(&mut first)?;
    let mut head = format!("{first}Connection: close\r\n");
    let mut length = 0;
    loop {
        let mut header = String::new();
        if reader.read_line(&mut header)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        match header.trim_end().to_ascii_lowercase().split_once(": ") {
            Some(("content-length", value)) => length = value.parse().map_err(io::Error::other)?,
            Some(("expect", _)) => {
                client.write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
                continue;
            }
            _ => {}
        }
        head.push_str(&header);
        if header == "\r\n" {
            break;
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body)?;
    Ok((first.trim_end().to_owned(), [head.into_bytes(), body].concat()))
}

fn empty_response(status: u16) -> Vec<u8> {
    format!("HTTP/1.1 {status} Scripted\r\nETag: \"0\"\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        .into()
}
