//! Ports on which no server of this crate listens.

use std::hash::{BuildHasher as _, RandomState};
use std::net::{Ipv4Addr, TcpListener};
use tokio::net::TcpSocket;

/// A port that refuses connections, and that nothing else can take until this is dropped.
pub struct ClosedPort(TcpSocket);

impl ClosedPort {
    /// Binds a port without listening on it.
    pub fn reserve() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("loopback has a free port");
        Self(socket)
    }

    /// Its `http:` URL without a path.
    pub fn url(&self) -> String {
        format!("http://{}", self.0.local_addr().expect("a bound socket has an address"))
    }
}

/// Picks a port for another program that cannot listen on port 0.
///
/// The port is below the range from which the system assigns ports. So no other test's listener or outgoing connection
/// takes it before the program starts, or while it restarts.
pub fn free_port() -> u16 {
    let random = |_| u16::try_from(20_000 + RandomState::new().hash_one(()) % 10_000).ok();
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    (0..100).filter_map(random).find(is_free).expect("loopback has a free port")
}
