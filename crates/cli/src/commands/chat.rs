//! `chat`: a conversation with a deployed AI agent. Answers go to stdout; prompts and tool calls go to stderr.

use super::answer::{project_query, read_all};
use super::routed::next_frame;
use crate::args::Chat;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui;
use crate::ui::chat::Transcript;
use formwork_api::Client;
use formwork_client::error::FileError;
use serde_json::{Value, json};
use std::io::{self, BufRead as _, IsTerminal as _, Read as _};

/// The size limit of an input line, in bytes.
const LONGEST_LINE: u64 = 1 << 20;

pub(crate) async fn run(session: &Session, arguments: &Chat) -> Result<Exit, CommandError> {
    converse(session, arguments).await.map_err(as_readable_error)
}

/// Makes a server error print as a sentence. The platform's other commands print it as JSON.
fn as_readable_error(error: CommandError) -> CommandError {
    match error {
        CommandError::Api { error, .. } => CommandError::Refused { error, map: std::sync::Arc::default() },
        other => other,
    }
}

/// Sends the message in the arguments, or else each line of standard input, and prints the replies.
async fn converse(session: &Session, arguments: &Chat) -> Result<Exit, CommandError> {
    if arguments.message.as_ref().is_some_and(|message| message.trim().is_empty()) {
        let problem = "the message is empty; give a text, or leave it out to read standard input";
        return Err(CommandError::Argument(problem.to_owned()));
    }
    let id = agent_id(session.client(), arguments).await?;
    let mut conversation = Conversation {
        client: session.client().clone().with_timeout(None),
        path: format!("/agents/{}/generate", Client::segment(&id)),
        messages: Vec::new(),
        is_interactive: io::stdin().is_terminal(),
    };
    if let Some(message) = &arguments.message {
        return conversation.turn(message).await.map(|()| Exit::Done);
    }
    if conversation.is_interactive {
        ui::say(format_args!("Type a message and press Enter. Ctrl-D ends the chat."));
    }
    while let Some(line) = conversation.read("> ").await? {
        if line.is_empty() {
            continue;
        }
        match conversation.turn(&line).await {
            // An interactive user can retry without losing the conversation.
            Err(error) if conversation.is_interactive => ui::error::print(&as_readable_error(error)),
            other => other?,
        }
    }
    Ok(Exit::Done)
}

/// The id of the agent that the arguments name.
async fn agent_id(client: &Client, arguments: &Chat) -> Result<String, CommandError> {
    let name = arguments.agent.as_str();
    // An argument in the form of an id needs no lookup. Any other is searched for in each page of agents.
    let is_id = |rest: &str| rest.len() >= 16 && rest.chars().all(|letter| letter.is_ascii_alphanumeric());
    if name.strip_prefix("agent_").is_some_and(is_id) {
        return Ok(name.to_owned());
    }
    let agents: Vec<Value> =
        read_all(client, "/agents", &project_query(arguments.project_id.as_deref())).await?;
    let named = agents.iter().filter(|agent| agent["name"] == name || agent["id"] == name);
    let found: Vec<&str> = named.filter_map(|agent| agent["id"].as_str()).collect();
    match found.as_slice() {
        [one] => Ok((*one).to_owned()),
        [] => Err(CommandError::Unavailable(format!(
            "no agent is named `{name}`; run `{} list-agents`",
            ui::hint::program()
        ))),
        _ => Err(CommandError::Argument(format!(
            "several agents are named `{name}`; use one of {}",
            found.join(", ")
        ))),
    }
}

/// The conversation so far. It is held only in this process.
struct Conversation {
    client: Client,
    path: String,
    messages: Vec<Value>,
    is_interactive: bool,
}

impl Conversation {
    /// The next line of standard input, trimmed; `None` at its end.
    async fn read(&self, prompt: &str) -> Result<Option<String>, CommandError> {
        if self.is_interactive {
            ui::write(format_args!("{prompt}"));
        }
        let reading = tokio::task::spawn_blocking(|| {
            let mut line = Vec::new();
            io::stdin().lock().take(LONGEST_LINE).read_until(b'\n', &mut line).map(|_| line)
        });
        let line = reading.await.map_err(io::Error::other).and_then(|read| read);
        let line = line.map_err(CommandError::reading("<stdin>"))?;
        if line.len() as u64 >= LONGEST_LINE {
            return Err(FileError::TooLarge { path: "<stdin>".into(), limit: LONGEST_LINE }.into());
        }
        Ok((!line.is_empty()).then(|| String::from_utf8_lossy(&line).trim().to_owned()))
    }

    /// Sends a message and prints the reply. A failed turn is not added to the history.
    async fn turn(&mut self, message: &str) -> Result<(), CommandError> {
        let mut messages = self.messages.clone();
        messages.push(json!({ "role": "user", "content": message }));
        let mut transcript = Transcript::default();
        // The transcript is finished before an error is returned, so that a partial reply is closed properly.
        let streamed = self.stream_reply(&messages, &mut transcript).await;
        let answer = transcript.finish()?;
        streamed?;
        if !answer.is_empty() {
            messages.push(json!({ "role": "assistant", "content": answer }));
        }
        self.messages = messages;
        Ok(())
    }

    /// Streams the agent's reply to `messages` into the transcript.
    async fn stream_reply(
        &self,
        messages: &[Value],
        transcript: &mut Transcript,
    ) -> Result<(), CommandError> {
        let mut path = self.path.clone();
        let mut body = json!({ "messages": messages, "stream": true });
        loop {
            let mut events = self.client.post_for_events(&path, &[], &body).await?;
            let mut generation = Value::Null;
            while let Some(mut frame) = next_frame(&mut events).await? {
                transcript.show(&frame)?;
                if let Some(last) = frame.get_mut("generation") {
                    generation = last.take();
                }
            }
            // A generation pauses when it calls client tools. Sending their results resumes it.
            let Some(calls) = generation["required_action"]["tool_calls"].as_array() else { return Ok(()) };
            let id = generation["id"].as_str().unwrap_or_default();
            path = format!("{}/{}/tool-outputs", self.path, Client::segment(id));
            body =
                json!({ "tool_outputs": self.read_tool_outputs(calls, transcript).await?, "stream": true });
        }
    }

    /// Prompts for the results of client tools, one line each.
    async fn read_tool_outputs(
        &self,
        calls: &[Value],
        transcript: &mut Transcript,
    ) -> Result<Vec<Value>, CommandError> {
        transcript.end_line()?;
        let mut outputs = Vec::new();
        for call in calls {
            let name = formwork_diagnostics::clean(call["tool_name"].as_str().unwrap_or_default());
            let output = self.read(&format!("Result of {name}> ")).await?.ok_or_else(|| {
                CommandError::Argument(format!(
                    "the agent waits for the result of its client tool `{name}`, but standard input has ended"
                ))
            })?;
            outputs.push(json!({ "tool_call_id": call["id"], "output": output }));
        }
        Ok(outputs)
    }
}
