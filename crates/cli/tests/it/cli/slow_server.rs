//! A server that is far away or busy.

use crate::common::{Home, many};
use formwork_test_server::Server;
use std::time::Duration;
use std::{fs, thread};

/// Passes connections on to the agent of a home, each after a delay.
fn relay(home: &Home, delay: Duration) -> Server {
    let socket = home.data().join("agent.sock");
    Server::raw(None, move |connection| {
        thread::sleep(delay);
        connection.relay_to_socket(&socket)
    })
}

#[test]
fn an_operation_is_followed_although_connecting_takes_longer_than_a_redraw() {
    let home = Home::new();
    let _agent = home.agent();
    home.write("a.json", many(2));
    let slow = relay(&home, Duration::from_millis(1_200));
    let token = fs::read_to_string(home.data().join("admin.token")).expect("a token");
    let arguments = ["create-formation", "--name", "s", "--template-file", "a.json", "--progress", "plain"];
    let ran = home.run_with(&arguments, &[("FORMWORK_URL", slow.url()), ("FORMWORK_TOKEN", token.trim())]);
    assert_eq!(ran.ok().json()["status"], "active");
}
