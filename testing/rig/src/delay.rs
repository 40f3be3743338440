//! A relay in front of the emulator that delays each response.
//!
//! The emulator's own latency rises with every further call, which keeps Formwork's concurrency low.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

/// A relay on loopback, which runs until this process ends. Its server must close each connection after one response.
pub(crate) struct Delay {
    port: u16,
    in_flight: Arc<AtomicUsize>,
}

impl Delay {
    pub(crate) fn start(server_port: u16, latency: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let in_flight = Arc::new(AtomicUsize::new(0));
        let delay = Self { port: listener.local_addr()?.port(), in_flight: Arc::clone(&in_flight) };
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let in_flight = Arc::clone(&in_flight);
                thread::spawn(move || {
                    // A client may open a connection long before it has a request for it.
                    if let Ok(1) = client.peek(&mut [0]) {
                        in_flight.fetch_add(1, Ordering::Relaxed);
                        // The client sees a closed connection.
                        let _ = relay(&client, server_port, latency);
                        in_flight.fetch_sub(1, Ordering::Relaxed);
                    }
                });
            }
        });
        Ok(delay)
    }

    pub(crate) fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// The number of requests that have no response yet.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.load(Ordering::Relaxed)
    }
}

fn relay(mut client: &TcpStream, server_port: u16, latency: Duration) -> io::Result<()> {
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port))?;
    let mut from_client = client.try_clone()?;
    let mut to_server = server.try_clone()?;
    thread::spawn(move || {
        let _ = io::copy(&mut from_client, &mut to_server);
        to_server.shutdown(Shutdown::Write)
    });
    // The request takes effect at once, so a kill during the delay leaves an object that Formwork has not heard of.
    thread::sleep(latency);
    let copied = io::copy(&mut server, &mut client);
    client.shutdown(Shutdown::Both).and(copied).map(drop)
}
