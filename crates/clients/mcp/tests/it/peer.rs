//! A client that writes lines, and a backend with the real schemas and given plans.

use formwork_mcp::{Backend, Failure, Job, Options, Reply, SavedPlan, Schemas};
use serde_json::{Value, json};
use std::io::{BufRead as _, BufReader, PipeReader, PipeWriter, Write as _};
use std::path::Path;
use std::sync::{Arc, Mutex};

/// The plan of a source is the JSON in its variable `plan`.
#[derive(Default)]
pub(crate) struct Recorder {
    /// The client and the text of each plan that was started.
    pub(crate) started: Mutex<Vec<(String, String)>>,
    /// `explain` waits while this is locked.
    pub(crate) gate: Mutex<()>,
}

impl Backend for Recorder {
    fn run(&self, client: &str, job: Job) -> Result<Reply, Failure> {
        let repository = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..");
        let empty = json!({ "command_id": "op_1", "changes_required": true, "plan": { "changes": [] } });
        let body = match job {
            Job::Schemas => {
                let packages = [
                    ("formae", "crates/languages/forma/pkl"),
                    ("local", "plugins/local/schema/pkl"),
                    ("postgres", "plugins/postgres/schema/pkl"),
                ];
                json!(Schemas {
                    packages: packages.map(|(name, at)| (name.to_owned(), Some(repository.join(at)))).into()
                })
            }
            Job::Plan(job) => {
                let answer = serde_json::from_str(&job.source.variables[0].1).unwrap();
                json!(SavedPlan {
                    answer,
                    text: Some(job.id),
                    command: Some("formwork apply".to_owned()),
                    submission: None
                })
            }
            Job::Explain(code) => {
                drop(self.gate.lock().unwrap());
                code.into()
            }
            Job::Preview(_) => empty,
            Job::Start(text) => {
                self.started.lock().unwrap().push((client.to_owned(), text));
                empty
            }
            _ => return Err(Failure::default()),
        };
        Ok(Reply { body, warnings: Vec::new() })
    }
}

pub(crate) struct Peer {
    pub(crate) backend: Arc<Recorder>,
    input: PipeWriter,
    output: BufReader<PipeReader>,
    /// The `_meta` of each request, in the revision that has no handshake.
    meta: Option<Value>,
}

impl Peer {
    /// Starts a server, and sends nothing.
    pub(crate) fn start(options: Options) -> Self {
        let (reads, input) = std::io::pipe().unwrap();
        let (output, writes) = std::io::pipe().unwrap();
        let backend = Arc::new(Recorder::default());
        let served = Arc::clone(&backend);
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(formwork_mcp::serve(served, options, reads, writes))
        });
        Self { backend, input, output: BufReader::new(output), meta: None }
    }

    /// A client of the revision 2026-07-28 that can ask the person.
    pub(crate) fn modern(options: Options) -> Self {
        let meta = json!({
            "io.modelcontextprotocol/protocolVersion": "2026-07-28",
            "io.modelcontextprotocol/clientInfo": { "name": "editor", "version": "1" },
            "io.modelcontextprotocol/clientCapabilities": { "elicitation": { "form": {} } },
        });
        Self { meta: Some(meta), ..Self::start(options) }
    }

    pub(crate) fn send(&mut self, line: &[u8]) {
        self.input.write_all(&[line, b"\n"].concat()).unwrap();
    }

    pub(crate) fn receive(&mut self) -> Value {
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        assert!(line.len() < 16_000, "{} bytes", line.len());
        serde_json::from_str(&line).unwrap()
    }

    /// Sends a request, and returns the next message.
    pub(crate) fn request(&mut self, method: &str, mut params: Value) -> Value {
        for (name, value) in self.meta.iter().filter_map(Value::as_object).flatten() {
            params["_meta"][name] = value.clone();
        }
        self.send(
            json!({ "jsonrpc": "2.0", "id": 1, "method": method, "params": params }).to_string().as_bytes(),
        );
        self.receive()
    }

    /// The document of a tool's result or error.
    pub(crate) fn call(&mut self, name: &str, arguments: &Value) -> Value {
        document(&self.request("tools/call", json!({ "name": name, "arguments": arguments })))
    }
}

pub(crate) fn document(response: &Value) -> Value {
    let text = response["result"]["content"][0]["text"].as_str();
    serde_json::from_str(text.unwrap_or_else(|| panic!("{response}"))).unwrap()
}

pub(crate) fn applying(stacks: &[&str]) -> Options {
    Options {
        root: "/project".into(),
        allow_apply: true,
        stacks: stacks.iter().map(|stack| (*stack).to_owned()).collect(),
    }
}
