//! The language server's main loop. It handles the editor's messages, and the reports of the checks that evaluate Pkl
//! files on another thread.

mod checks;

use crate::Settings;
use crate::check::Report;
use crate::documents::{Documents, offset, path_of};
use crate::published::Published;
use crate::requests::{self, Requests, document_of, parse};
use crate::settings::EditorCapabilities;
use crate::wire::{self, Failure, Incoming, Output};
use crate::workspace::Workspace;
use checks::Checks;
use formwork_client::context::Context;
use gen_lsp_types::{
    DidChangeTextDocumentParams, DidOpenTextDocumentParams, TextDocumentContentChangeEvent, Uri,
};
use lsp_server::{ErrorCode, Notification, Request};
use pkl_analysis::Text;
use serde_json::{Value, json};
use std::io::{self, BufReader, Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;

/// The parser and the resolver recurse as deep as their limits allow. Only what is used takes memory.
const STACK_BYTES: usize = 256 << 20;

/// The files whose changes start a check: modules, variable files and a project's own.
const WATCHED: [&str; 3] =
    ["**/*.{pkl,yaml,yml,json,tfvars,env}", "**/.env.*", "**/{.env,PklProject,formwork.lock}"];

/// How the server ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The editor asked it to shut down.
    ShutDown,
    /// The editor left without asking.
    Abandoned,
}

enum Event {
    Received(Incoming),
    InputEnded,
    Reported(Report),
    /// The check has ended, with a panic or not.
    Checked {
        has_panicked: bool,
    },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Running,
    ShutDown,
}

struct Server {
    output: Output,
    events: SyncSender<Event>,
    phase: Phase,
    context: Context,
    /// The settings of the command line.
    given: Settings,
    settings: Settings,
    abilities: EditorCapabilities,
    documents: Documents,
    workspace: Workspace,
    published: Published,
    checks: Checks,
}

/// Serves one editor until it exits or closes the input.
///
/// # Errors
/// A thread cannot be started, or the output cannot be written.
pub fn serve(
    context: Context,
    settings: Settings,
    input: impl Read + Send + 'static,
    output: impl Write + Send + 'static,
) -> io::Result<Ending> {
    let (events, received) = mpsc::sync_channel(8);
    let sender = events.clone();
    thread::Builder::new().name("lsp-input".to_owned()).spawn(move || {
        // An input that fails has ended too.
        let _ =
            wire::read_all(BufReader::new(input), |message| sender.send(Event::Received(message)).is_ok());
        let _ = sender.send(Event::InputEnded);
    })?;
    let run = move || {
        let mut server = Server {
            output: Output(Box::new(output)),
            events,
            phase: Phase::Starting,
            workspace: Workspace::new(context.clone()),
            context,
            given: settings.clone(),
            settings,
            abilities: EditorCapabilities::default(),
            documents: Documents::default(),
            published: Published::default(),
            checks: Checks::default(),
        };
        let ended = server.run(&received);
        drop(received);
        server.checks.stop();
        ended.map(|()| if server.phase == Phase::ShutDown { Ending::ShutDown } else { Ending::Abandoned })
    };
    let running = thread::Builder::new().name("lsp".to_owned()).stack_size(STACK_BYTES).spawn(run)?;
    running.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Whether a document is Pkl, by its language or its name. Any other is read from disk when it is needed.
fn is_pkl(document: &Value) -> bool {
    let path = document["uri"].as_str().and_then(path_of).unwrap_or_default();
    document["languageId"].as_str().is_none_or(|language| language.eq_ignore_ascii_case("pkl"))
        || path.extension().is_some_and(|extension| extension == "pkl")
        || path.ends_with("PklProject")
}

/// Turns a panic into the failure of one message.
fn guarded<T>(work: impl FnOnce() -> Result<T, Failure>) -> Result<T, Failure> {
    let message = "Formwork has a bug here. The server's log has the details; please report it.";
    catch_unwind(AssertUnwindSafe(work))
        .unwrap_or_else(|_| Err(Failure(ErrorCode::InternalError, message.to_owned())))
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self(ErrorCode::InternalError, error.to_string())
    }
}

impl Server {
    /// Handles events until the editor exits or closes the input. After each event, a check starts if one is due.
    fn run(&mut self, events: &Receiver<Event>) -> io::Result<()> {
        loop {
            let handled = match events.recv_timeout(self.checks.wait_time()) {
                Err(RecvTimeoutError::Disconnected) | Ok(Event::InputEnded) => return Ok(()),
                Ok(Event::Received(Incoming::Notification(notification)))
                    if notification.method == "exit" =>
                {
                    return Ok(());
                }
                Ok(Event::Received(Incoming::Notification(notification))) => {
                    // A notification that failed may have been a change of a document.
                    guarded(|| self.notification(notification))
                        .inspect_err(|_| self.documents.mark_all_out_of_sync())
                }
                Ok(Event::Received(Incoming::Request(request))) => Ok(self.request(request)?),
                Ok(Event::Received(Incoming::Unreadable(id, failure))) => {
                    // Without an id, the lost message may have been a change of a document.
                    if id.is_null() {
                        self.documents.mark_all_out_of_sync();
                    }
                    Ok(self.output.respond(id, Err(failure))?)
                }
                Ok(Event::Reported(report)) => guarded(|| Ok(self.reported(report)?)),
                Ok(Event::Checked { has_panicked }) => Ok(self.checked(has_panicked)?),
                Err(RecvTimeoutError::Timeout) => Ok(()),
            };
            if let Err(Failure(_, message)) = handled.and(guarded(|| Ok(self.check_if_due()?))) {
                self.output.notify("window/logMessage", json!({ "type": 1, "message": message }))?;
            }
        }
    }

    /// Handles a request according to the protocol's phase, and sends the response.
    fn request(&mut self, Request { id, method, params }: Request) -> io::Result<()> {
        let refused = |code, message: &str| Err(Failure(code, message.to_owned()));
        let result = match (self.phase, method.as_str()) {
            (Phase::Starting, "initialize") => {
                self.phase = Phase::Running;
                self.abilities = EditorCapabilities::from_json(&params["capabilities"]);
                self.configure(&params["initializationOptions"])?;
                let about = json!({ "name": "formwork", "version": env!("CARGO_PKG_VERSION") });
                Ok(json!({ "capabilities": requests::capabilities(), "serverInfo": about }))
            }
            (Phase::Starting, _) => refused(ErrorCode::ServerNotInitialized, "Send `initialize` first."),
            (Phase::Running, "initialize") => {
                refused(ErrorCode::InvalidRequest, "The server is initialised already.")
            }
            (Phase::ShutDown, _) => refused(ErrorCode::InvalidRequest, "The server is shut down."),
            (Phase::Running, "shutdown") => {
                self.phase = Phase::ShutDown;
                self.checks.cancel();
                Ok(Value::Null)
            }
            (Phase::Running, "formwork/checked") => {
                // `check_if_due` responds once no check is running or due.
                self.checks.waiting.push(json!(id));
                return Ok(());
            }
            (Phase::Running, _) => {
                let Self { documents, workspace, published, abilities, .. } = &*self;
                guarded(|| {
                    Requests { documents, workspace, published, abilities: *abilities }
                        .answer(&method, params)
                })
            }
        };
        self.output.respond(json!(id), result)
    }

    /// Handles a notification: a document that is opened, changed, saved or closed, or new settings.
    fn notification(&mut self, Notification { method, params }: Notification) -> Result<(), Failure> {
        match method.as_str() {
            _ if self.phase != Phase::Running => {}
            "initialized" if self.abilities.watches_files => {
                let watchers = WATCHED.map(|glob| json!({ "globPattern": glob }));
                let method = "workspace/didChangeWatchedFiles";
                let watching =
                    json!({ "id": "files", "method": method, "registerOptions": { "watchers": watchers } });
                let params = json!({ "registrations": [watching] });
                self.output.send(
                    json!({ "id": "files", "method": "client/registerCapability", "params": params }),
                )?;
            }
            "textDocument/didOpen" if is_pkl(&params["textDocument"]) => {
                let opened = parse::<DidOpenTextDocumentParams>(params)?.text_document;
                self.set_text(&opened.uri, opened.version, opened.text)?;
            }
            "textDocument/didChange" => self.change(parse(params)?)?,
            "textDocument/didClose" => {
                let Some(closed) = self.documents.close(&document_of(params)?) else { return Ok(()) };
                self.published.outdate(closed.path.as_deref());
                self.output.notify(
                    "textDocument/publishDiagnostics",
                    json!({ "uri": closed.uri, "diagnostics": [] }),
                )?;
                self.checks.schedule();
            }
            "textDocument/didSave" | "workspace/didChangeWatchedFiles" => {
                self.published.outdate(None);
                self.checks.schedule();
            }
            "workspace/didChangeConfiguration" if params["settings"].get("formwork").is_some() => {
                self.configure(&params["settings"])?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Applies the settings that the editor has sent, and schedules a check. Invalid ones are ignored with a warning.
    fn configure(&mut self, sent: &Value) -> io::Result<()> {
        self.published.outdate(None);
        self.checks.forget_failure();
        self.checks.schedule();
        match self.given.overridden_by(sent) {
            Ok(settings) => self.settings = settings,
            Err(error) => self
                .output
                .warn(&format!("Formwork ignores its settings, because one is invalid: {error}"))?,
        }
        Ok(())
    }

    /// Applies the changes of a document. The server asks for whole texts, but some editors send parts all the same.
    fn change(&mut self, params: DidChangeTextDocumentParams) -> io::Result<()> {
        let uri = params.text_document.text_document_identifier.uri;
        let Some(document) = self.documents.get(&uri) else { return Ok(()) };
        let mut text = document.module.text().as_str().to_owned();
        let mut may_be_out_of_sync = document.may_be_out_of_sync;
        for change in params.content_changes {
            match change {
                TextDocumentContentChangeEvent::TextDocumentContentChangeWholeDocument(whole) => {
                    text = whole.text;
                    may_be_out_of_sync = false;
                }
                TextDocumentContentChangeEvent::TextDocumentContentChangePartial(part) => {
                    let before = Text::new(text.as_str());
                    let [start, end] =
                        [part.range.start, part.range.end].map(|position| offset(&before, position) as usize);
                    text.replace_range(start..end.max(start), &part.text);
                }
            }
        }
        self.set_text(&uri, params.text_document.version, text)?;
        if may_be_out_of_sync {
            self.documents.mark_all_out_of_sync();
        }
        Ok(())
    }

    /// Stores a document's new text, publishes its syntax errors at once, and schedules a check.
    fn set_text(&mut self, uri: &Uri, version: i32, text: String) -> io::Result<()> {
        let path = path_of(&uri.0);
        self.published.outdate(path.as_deref());
        self.checks.schedule();
        self.documents.set(uri.clone(), version, text, path.and_then(|path| self.workspace.origin(&path)));
        let Some(document) = self.documents.get(uri) else { return Ok(()) };
        self.published.send_document(&mut self.output, &self.documents, document)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_fails_only_its_request() {
        let failed = guarded::<()>(|| panic!("a bug"));
        assert!(matches!(failed, Err(Failure(ErrorCode::InternalError, _))));
    }
}
