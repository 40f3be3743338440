//! Starts the handler's program as the tutorial does, but on a free port.

use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::process::{ChildStdout, Command, Stdio};

/// The response to `GET /control`, at the address that the program prints.
fn control(printed: ChildStdout) -> io::Result<String> {
    let mut line = String::new();
    BufReader::new(printed).read_line(&mut line)?;
    let mut connection = TcpStream::connect(line.trim().trim_start_matches("listening on http://"))?;
    connection.write_all(b"GET /control HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")?;
    let mut response = String::new();
    connection.read_to_string(&mut response)?;
    Ok(response)
}

#[test]
fn it_prints_its_address_and_serves_the_control_route() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_formwork-example-handler"));
    command.args(["--control", "--listen", "127.0.0.1:0"]).env("FORMATION_HANDLER_SECRET", "s3cret");
    let mut handler = command.stdout(Stdio::piped()).spawn().expect("it starts");
    let response = control(handler.stdout.take().expect("it is piped"));
    handler.kill().expect("it is stopped");
    handler.wait().expect("it ends");
    let response = response.expect("a response");
    assert!(response.starts_with("HTTP/1.1 200") && response.contains("\"channels\""), "{response}");
}
