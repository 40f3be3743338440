//! A Vault server that keeps its data in memory.

use crate::server::{Servers, free_ports, with_retry};
use crate::{Part, RigError};
use serde_json::Value;
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};

const PROGRAM: &str = "vault";
const TOKEN: &str = "rig-root-token";

/// An unsealed server. It stops when this is dropped.
#[derive(Debug)]
pub struct Vault {
    _servers: Servers,
    port: u16,
}

impl Vault {
    /// Starts one.
    pub fn start() -> Result<Self, RigError> {
        let prefix = Part::Vault.locate()?;
        with_retry(|| {
            let [port] = free_ports()?;
            let mut servers = Servers::new()?;
            let arguments = format!(
                "server -dev -dev-no-store-token -dev-root-token-id={TOKEN} -dev-listen-address=127.0.0.1:{port}"
            );
            // One of its libraries would start a session bus.
            servers.start_with(&prefix, PROGRAM, &arguments, &[("DBUS_SESSION_BUS_ADDRESS", "disabled:")])?;
            // Mounting `secret` is the last step of its start.
            servers.wait_until(|| request(port, "GET", "secret/config").is_ok_and(|data| !data.is_null()))?;
            Ok(Self { _servers: servers, port })
        })
    }

    /// Its address, such as `http://127.0.0.1:41234`.
    pub fn url(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    /// The variables that point the provider `vault` at it.
    pub fn variables(&self) -> [(&'static str, String); 2] {
        [("VAULT_ADDR", self.url()), ("VAULT_TOKEN", TOKEN.to_owned())]
    }

    /// The data at a path, such as `sys/auth`; null if there is none.
    pub fn read(&self, path: &str) -> Result<Value, RigError> {
        request(self.port, "GET", path)
    }

    /// The names below a path, such as `auth/approle/role`.
    pub fn list(&self, path: &str) -> Result<Vec<String>, RigError> {
        let data = request(self.port, "LIST", path)?;
        Ok(data["keys"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .map(str::to_owned)
            .collect())
    }

    /// Deletes the object at a path.
    pub fn delete(&self, path: &str) -> Result<(), RigError> {
        request(self.port, "DELETE", path).map(drop)
    }

    /// Writes a document to a path.
    pub fn write(&self, path: &str, document: &Value) -> Result<(), RigError> {
        request_with_body(self.port, "POST", path, &document.to_string()).map(drop)
    }
}

fn request(port: u16, method: &str, path: &str) -> Result<Value, RigError> {
    request_with_body(port, method, path, "")
}

fn request_with_body(port: u16, method: &str, path: &str, body: &str) -> Result<Value, RigError> {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    let message = format!(
        "{method} /v1/{path} HTTP/1.0\r\nX-Vault-Token: {TOKEN}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    stream.write_all(message.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    match (head.split(' ').nth(1), serde_json::from_str::<Value>(body)) {
        (Some("204" | "404"), _) => Ok(Value::Null),
        (Some("200"), Ok(mut document)) => Ok(document["data"].take()),
        _ => Err(RigError::Failed {
            program: PROGRAM.to_owned(),
            output: format!("{method} {path}: {response}"),
        }),
    }
}
