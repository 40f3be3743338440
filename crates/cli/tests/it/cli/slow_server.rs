//! A server that is far away or busy.

use crate::common::{Home, many};
use std::net::{Shutdown, TcpListener};
use std::os::unix::net::UnixStream;
use std::time::Duration;
use std::{fs, io, thread};

/// Passes connections on to the agent of a home, each after a delay. Returns its URL.
fn relay(home: &Home, delay: Duration) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    let socket = home.data().join("agent.sock");
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let socket = socket.clone();
            thread::spawn(move || {
                thread::sleep(delay);
                let Ok(server) = UnixStream::connect(socket) else { return };
                thread::scope(|scope| {
                    scope.spawn(|| {
                        let _ = io::copy(&mut &client, &mut &server);
                        let _ = server.shutdown(Shutdown::Both);
                    });
                    let _ = io::copy(&mut &server, &mut &client);
                    let _ = client.shutdown(Shutdown::Both);
                });
            });
        }
    });
    url
}

#[test]
fn an_operation_is_followed_although_connecting_takes_longer_than_a_redraw() {
    let home = Home::new();
    let _agent = home.agent();
    home.write("a.json", many(2));
    let url = relay(&home, Duration::from_millis(1_200));
    let token = fs::read_to_string(home.data().join("admin.token")).expect("a token");
    let arguments = ["create-formation", "--name", "s", "--template-file", "a.json", "--progress", "plain"];
    let ran = home.run_with(&arguments, &[("FORMWORK_URL", url.as_str()), ("FORMWORK_TOKEN", token.trim())]);
    assert_eq!(ran.ok().json()["status"], "active");
}
