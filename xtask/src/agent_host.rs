//! A Formwork server on loopback with a project of its own, for the tasks that run deployed AI agents.

use crate::TaskError;
use crate::k8s_project::file_error;
use crate::process::Process;
use serde_json::{Value, json};
use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const PASSWORD: &str = "only-on-loopback-1";
/// How long a server may take to start, and a request to be answered.
const PATIENCE: Duration = Duration::from_secs(600);

/// Starts a server, and waits until `GET /health` succeeds at its address.
pub(crate) fn start_server(command: &mut Command, address: SocketAddr) -> Result<Process, TaskError> {
    let name = command.get_program().to_string_lossy().into_owned();
    let started = Process::start_quietly(command);
    let mut process = started.map_err(|source| TaskError::Run { command: name.clone(), source })?;
    let began = Instant::now();
    while request(address, "GET /health", "", &Value::Null).is_err() {
        if began.elapsed() > PATIENCE || !matches!(process.is_running(), Ok(true)) {
            return Err(failed(&name, "it did not start"));
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(process)
}

/// A running Formwork server, and an admin's token for it.
pub(crate) struct AgentHost {
    pub(crate) process: Process,
    pub(crate) address: SocketAddr,
    pub(crate) token: String,
    pub(crate) project: String,
    pub(crate) home: tempfile::TempDir,
}

impl AgentHost {
    /// Starts a server whose tools and model providers may reach loopback, logs in and creates a project.
    pub(crate) fn start(binary: &Path, variables: &[(&str, String)]) -> Result<Self, TaskError> {
        let home = tempfile::tempdir().map_err(|source| file_error(&std::env::temp_dir(), source))?;
        let address = free_address();
        let mut command = Command::new(binary);
        command.args(["agent", "start", "--listen", &address.to_string()]).env_clear();
        command.env("HOME", home.path()).env("TOOL_EGRESS_ALLOWED_HOSTS", "127.0.0.1");
        command.env("SOAT_ADMIN_USERNAME", "admin").env("SOAT_ADMIN_PASSWORD", PASSWORD);
        let process = start_server(command.envs(variables.iter().cloned()), address)?;
        let mut host = Self { process, address, token: String::new(), project: String::new(), home };
        let login = json!({ "username": "admin", "password": PASSWORD });
        host.token = text(&host.post("/users/login", &login)?["token"]);
        host.project = text(&host.post("/projects", &json!({ "name": "task" }))?["id"]);
        Ok(host)
    }

    /// Sends a request that must succeed.
    pub(crate) fn post(&self, path: &str, body: &Value) -> Result<Value, TaskError> {
        request(self.address, &format!("POST /api/v1{path}"), &self.token, body)
    }

    /// Deploys a template as a formation (a named deployment) that must become active, and returns the formation.
    pub(crate) fn deploy(
        &self,
        name: &str,
        template: &Value,
        parameters: &Value,
    ) -> Result<Value, TaskError> {
        let body = json!({ "project_id": self.project, "name": name, "template": template, "parameters": parameters });
        let formation = self.post("/formations", &body)?;
        if formation["status"] == "active" { Ok(formation) } else { Err(failed(name, &formation["error"])) }
    }
}

/// An address of loopback for a server that is about to start.
pub(crate) fn free_address() -> SocketAddr {
    (Ipv4Addr::LOCALHOST, formwork_test_server::free_port()).into()
}

/// Sends a request such as `GET /health`, and parses the JSON of a 2xx response. It uses HTTP/1.0, so that the response
/// ends with the connection.
fn request(address: SocketAddr, line: &str, token: &str, body: &Value) -> Result<Value, TaskError> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let bearer = if token.is_empty() { String::new() } else { format!("authorization: Bearer {token}\r\n") };
    let sent = format!(
        "{line} HTTP/1.0\r\nhost: {address}\r\n{bearer}content-type: application/json\r\nconnection: close\r\n\
         content-length: {}\r\n\r\n{body}",
        body.len()
    );
    let exchange = || {
        let mut stream = TcpStream::connect(address)?;
        let mut answer = String::new();
        stream.set_read_timeout(Some(PATIENCE))?;
        stream.write_all(sent.as_bytes())?;
        stream.read_to_string(&mut answer).map(|_| answer)
    };
    let answer = exchange().map_err(|error| failed(line, &error))?;
    let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
    if !head.split(' ').nth(1).is_some_and(|status| status.starts_with('2')) {
        return Err(failed(line, &format!("{} {body}", head.lines().next().unwrap_or_default())));
    }
    serde_json::from_str(body).map_err(|error| failed(line, &error))
}

/// A JSON string's content; empty for any other value.
pub(crate) fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

pub(crate) fn failed(what: &str, why: &(impl ToString + ?Sized)) -> TaskError {
    TaskError::Failed { command: what.to_owned(), stderr: why.to_string() }
}
