//! A PostgreSQL server whose answers arrive late, with a count of the round trips to it.

use super::NetworkPostgres;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

/// A server behind a relay on loopback. The relay runs until this process ends.
#[derive(Debug)]
pub struct DistantPostgres {
    server: NetworkPostgres,
    port: u16,
    round_trips: Arc<AtomicU64>,
}

impl DistantPostgres {
    /// Starts a server whose round trips take `latency`; `None`, with the reason printed, if there can't be one.
    ///
    /// # Errors
    /// It does not start.
    pub fn start(latency: Duration) -> io::Result<Option<Self>> {
        let Some(mut server) = NetworkPostgres::create() else { return Ok(None) };
        server.configure("host all postgres 127.0.0.1/32 trust", None, None)?;
        server.start()?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let port = listener.local_addr()?.port();
        let round_trips = Arc::new(AtomicU64::new(0));
        let (server_port, count) = (server.port(), round_trips.clone());
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let count = count.clone();
                // After a failure, the client sees a closed connection.
                thread::spawn(move || relay(&client, server_port, latency, &count));
            }
        });
        Ok(Some(Self { server, port, round_trips }))
    }

    /// The server itself, which answers at once.
    pub fn server(&self) -> &NetworkPostgres {
        &self.server
    }

    /// The URL of a database, through the relay.
    pub fn url(&self, database: &str) -> String {
        format!("postgres://postgres@127.0.0.1:{}/{database}?sslmode=disable", self.port)
    }

    /// The longest chain of requests so far in which each was sent after the answer to the last, on any connection.
    /// Requests that overlap count once.
    pub fn round_trips(&self) -> u64 {
        self.round_trips.load(Ordering::SeqCst)
    }
}

fn relay(client: &TcpStream, server_port: u16, latency: Duration, count: &AtomicU64) -> io::Result<()> {
    let server = &TcpStream::connect((Ipv4Addr::LOCALHOST, server_port))?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    // The place of this connection's latest request in the chain.
    let place = &AtomicU64::new(0);
    let (answers, delayed) = mpsc::channel();
    thread::scope(|scope| {
        scope.spawn(move || {
            let _ = read_all(client, |request| {
                place.store(count.load(Ordering::SeqCst) + 1, Ordering::SeqCst);
                { server }.write_all(request)
            });
            server.shutdown(Shutdown::Write)
        });
        scope.spawn(move || {
            read_all(server, |answer| {
                let due = Instant::now() + latency;
                answers.send((due, place.load(Ordering::SeqCst), answer.to_vec())).map_err(io::Error::other)
            })
        });
        for (due, place, answer) in delayed {
            thread::sleep(due.saturating_duration_since(Instant::now()));
            count.fetch_max(place, Ordering::SeqCst);
            { client }.write_all(&answer)?;
        }
        client.shutdown(Shutdown::Both)
    })
}

/// Passes each piece that arrives to `each`, until the stream ends.
fn read_all(mut stream: &TcpStream, mut each: impl FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
    let mut buffer = vec![0; 1 << 20];
    loop {
        match stream.read(&mut buffer)? {
            0 => return Ok(()),
            length => each(&buffer[..length])?,
        }
    }
}
