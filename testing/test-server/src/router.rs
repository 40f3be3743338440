//! A server for an axum router, such as the example handler's.

use axum::Router;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use tokio::runtime::{Builder, Runtime};

/// A router on a runtime of its own. Dropping it stops the runtime.
#[must_use = "it stops when it is dropped"]
pub struct RouterServer {
    address: SocketAddr,
    runtime: Option<Runtime>,
}

impl RouterServer {
    /// Starts to serve a router.
    pub fn start(router: Router) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("loopback has a free port");
        listener.set_nonblocking(true).expect("the socket is open");
        let address = listener.local_addr().expect("a bound socket has an address");
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().expect("a runtime");
        runtime.spawn(async move { axum::serve(tokio::net::TcpListener::from_std(listener)?, router).await });
        Self { address, runtime: Some(runtime) }
    }

    /// The address that it listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Its URL without a path.
    pub fn url(&self) -> String {
        format!("http://{}", self.address)
    }
}

impl Drop for RouterServer {
    fn drop(&mut self) {
        // Waiting for the runtime would panic in an asynchronous test.
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
