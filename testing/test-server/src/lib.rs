//! Servers for tests. Each listens on a port of loopback that the system chooses, and stops when it is dropped.
//!
//! A [`Server`] runs on threads of its own, so blocking and asynchronous tests use it alike. It shares no code with
//! Formwork's client or server. Everything here panics if the machine has no port or thread to give.

mod connection;
mod message;
mod ports;
mod router;
mod server;

pub use connection::Connection;
pub use message::{Request, Response};
pub use ports::{ClosedPort, free_port};
pub use router::RouterServer;
pub use server::{Certificate, Server};
