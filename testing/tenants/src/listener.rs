//! An address on loopback that counts its connections.

use std::io;
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;

/// Forwards to a database until it is [closed](Self::close), and hangs up from then on.
pub(crate) struct Listener {
    pub(crate) port: u16,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    is_closed: AtomicBool,
    is_dropped: AtomicBool,
    connections: AtomicUsize,
    forwarded: Mutex<Vec<TcpStream>>,
}

impl Listener {
    pub(crate) fn forwarding_to(socket: &Path) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let made = Self { port: listener.local_addr()?.port(), shared: Arc::default() };
        let shared = Arc::clone(&made.shared);
        let socket = socket.to_owned();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if shared.is_dropped.load(Ordering::SeqCst) {
                    return;
                }
                shared.connections.fetch_add(1, Ordering::SeqCst);
                if !shared.is_closed.load(Ordering::SeqCst) {
                    // The client sees a closed connection.
                    let _ = shared.forward(client, &socket);
                }
            }
        });
        Ok(made)
    }

    /// Also ends the open connections, so that a pool cannot use one unnoticed.
    pub(crate) fn close(&self) {
        self.shared.is_closed.store(true, Ordering::SeqCst);
        for client in self.shared.forwarded.lock().unwrap_or_else(PoisonError::into_inner).drain(..) {
            let _ = client.shutdown(Shutdown::Both);
        }
    }

    /// The number of connections since the last call.
    pub(crate) fn take_connections(&self) -> usize {
        self.shared.connections.swap(0, Ordering::SeqCst)
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.close();
        self.shared.is_dropped.store(true, Ordering::SeqCst);
        // Wakes the thread, which then ends.
        let _ = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port));
    }
}

impl Shared {
    fn forward(&self, mut client: TcpStream, socket: &Path) -> io::Result<()> {
        client.set_nodelay(true)?;
        let mut server = UnixStream::connect(socket)?;
        let mut to_client = client.try_clone()?;
        let mut from_server = server.try_clone()?;
        self.forwarded.lock().unwrap_or_else(PoisonError::into_inner).push(client.try_clone()?);
        thread::spawn(move || {
            let _ = io::copy(&mut client, &mut server);
            server.shutdown(Shutdown::Both)
        });
        thread::spawn(move || io::copy(&mut from_server, &mut to_client));
        Ok(())
    }
}
