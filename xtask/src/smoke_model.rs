//! Runs `examples/support-bot` against `llama-server` with a real model, through `formwork chat`.
//!
//! A small model does not know when to call a tool. So the first question is asked without tools, and the second with
//! a step rule that forces the call. The model still has to find the ticket's number in the question.

use crate::agent_host::{AgentHost, failed, free_address, start_server, text};
use crate::k8s_project::file_error;
use crate::process::Process;
use crate::{TaskError, root};
use formwork_test_server::{Response, Server};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};

const BINDINGS: &str =
    "      tool_bindings:\n        - tool_id: { ref: FindTicket }\n        - tool_id: { ref: AskCustomer }\n";
const TEMPERATURE: &str = "      temperature: 0\n";
const FORCED_CALL: &str = "      tool_bindings: [{ tool_id: { ref: FindTicket } }]\n      step_rules: [{ step: 1, tool_choice: { type: tool, tool_name: find-ticket } }]\n";

/// Starts the model and a Formwork server, and checks the agent's answers to two questions.
pub(crate) fn run(arguments: &[&str]) -> Result<(), TaskError> {
    let mut model = None;
    let mut embedder = None;
    let mut template = None;
    let mut bin = None;
    let mut server = "llama-server";
    for pair in arguments.chunks(2) {
        match *pair {
            ["--model", file] => model = Some(file),
            ["--embedding-model", file] => embedder = Some(file),
            ["--chat-template", file] => template = Some(file),
            ["--llama-server", program] => server = program,
            ["--bin", directory] => bin = Some(directory),
            _ => return Err(TaskError::Usage),
        }
    }
    let model = model.ok_or_else(|| failed("smoke-model", "name a GGUF file with `--model FILE`"))?;
    let formwork = crate::cargo::formwork(bin, "quick")?;
    let mut options = vec!["-c", "2048", "-n", "256", "-np", "1"];
    options.extend(template.into_iter().flat_map(|file| ["--chat-template-file", file]));
    let (_model, model_address) = llama(server, model, &options)?;
    let embedder = embedder.map(|file| llama(server, file, &["--embeddings"])).transpose()?;
    let variables = embedder.iter().flat_map(|(_, address)| {
        [
            ("EMBEDDING_PROVIDER", "openai".to_owned()),
            ("EMBEDDING_MODEL", "local".to_owned()),
            ("EMBEDDING_BASE_URL", format!("http://{address}/v1")),
        ]
    });
    let host = AgentHost::start(&formwork, &variables.collect::<Vec<_>>())?;
    let tickets = ticket_system()?;
    let parameters = json!({
        "ApiKey": "none", "Model": "local", "ModelUrl": format!("http://{model_address}/v1"),
        "TicketsUrl": tickets.url(), "TicketsToken": "demo-token",
    });
    let example = read("formation.yaml")?;
    // Each question deploys its own copy of the example, with `settings` in place of the tool bindings.
    let ask = |name: &str, settings: &str, question: &str| {
        let template = example.replace(BINDINGS, &format!("{TEMPERATURE}{settings}"));
        let formation =
            host.deploy(name, &json!(template.replace("/support/", &format!("/{name}/"))), &parameters)?;
        chat(&formwork, &host, &text(&formation["outputs"]["agent_id"]), question)
    };

    let answer = ask("memory", "", "Within how many days of delivery are refunds possible?")?;
    if !answer.contains("30") {
        return Err(failed("smoke-model", "the answer does not use the handbook's 30 days"));
    }
    ask("tool", FORCED_CALL, "What is the status of ticket number 42?")?;
    // The second answer is judged by the request that the tool sent, and not by its text.
    let requests: Vec<String> = tickets.requests().into_iter().map(|request| request.head).collect();
    if !requests
        .iter()
        .any(|head| head.starts_with("GET /api/tickets/42 ") && head.contains("Bearer demo-token"))
    {
        return Err(failed(
            "smoke-model",
            &format!("ticket 42 was not fetched with the token: {requests:?}"),
        ));
    }
    println!("The agent answered from its memory, and called its tool with the secret.");
    Ok(())
}

/// Reads a file of the example.
fn read(name: &str) -> Result<String, TaskError> {
    let path = root().join("examples/support-bot").join(name);
    std::fs::read_to_string(&path).map_err(|source| file_error(&path, source))
}

/// Starts `llama-server` with a model on a free loopback port.
fn llama(program: &str, model: &str, options: &[&str]) -> Result<(Process, SocketAddr), TaskError> {
    let address = free_address();
    let mut command = Command::new(program);
    command.args(["-m", model, "--host", "127.0.0.1", "--port", &address.port().to_string()]);
    command.args(["--offline", "-t", "1", "--poll", "0"]).args(options);
    Ok((start_server(&mut command, address)?, address))
}

/// A server that answers every request with the example's ticket.
fn ticket_system() -> Result<Server, TaskError> {
    let ticket = read("tickets/api/tickets/42")?;
    let ticket: Value = serde_json::from_str(&ticket).map_err(|error| failed("ticket 42", &error))?;
    Ok(Server::answering(move |_| Response::json(ticket.to_string())))
}

/// Asks one question, shows the exchange, and returns the answer.
fn chat(formwork: &Path, host: &AgentHost, agent: &str, question: &str) -> Result<String, TaskError> {
    println!("> {question}");
    let mut command = Command::new(formwork);
    command.args(["chat", agent, question]).env_clear().env("HOME", host.home.path());
    command.env("FORMWORK_URL", format!("http://{}", host.address)).env("FORMWORK_TOKEN", &host.token);
    let ran = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output();
    let ran = ran.map_err(|source| TaskError::Run { command: "formwork chat".to_owned(), source })?;
    let answer = String::from_utf8_lossy(&ran.stdout).into_owned();
    println!("{answer}");
    if ran.status.success() { Ok(answer) } else { Err(failed("formwork chat", &ran.status)) }
}
