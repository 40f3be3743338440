//! Reads and writes the protocol's messages with their `Content-Length` headers. The reader of the `lsp-server` crate
//! is not used: it stops at the first malformed message, and allocates whatever length it is told.

use lsp_server::{ErrorCode, Notification, Request};
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::io::{self, BufRead, Read as _, Write};

/// The size of the largest message that is read.
pub const MAX_MESSAGE_BYTES: usize = 16 << 20;
/// How much of the end of a line is kept in the search for a header.
const MAX_LINE_BYTES: usize = 1024;
const LENGTH: &str = "content-length:";

/// A message from the editor.
#[derive(Debug)]
pub(crate) enum Incoming {
    Request(Request),
    Notification(Notification),
    /// Something that is no message, with its id if it has one.
    Unreadable(Value, Failure),
}

/// The error in a response.
#[derive(Debug)]
pub(crate) struct Failure(pub(crate) ErrorCode, pub(crate) String);

/// A message without an id that could not be read.
fn unreadable(code: ErrorCode, message: impl Into<String>) -> Incoming {
    Incoming::Unreadable(Value::Null, Failure(code, message.into()))
}

/// Passes on messages until the input ends, or `receive` returns false.
///
/// After a fault it searches for the next header, and does not trust the length that was announced. JSON has no line end
/// within a string, so no body can be taken for a header.
pub(crate) fn read_all(mut input: impl BufRead, mut receive: impl FnMut(Incoming) -> bool) -> io::Result<()> {
    let mut length = None::<usize>;
    // Set from a fault until the next message is parsed, so that a run of garbage is reported only once.
    let mut is_lost = false;
    while let Some(line) = end_of_line(&mut input)? {
        let line = String::from_utf8_lossy(&line).trim().to_ascii_lowercase();
        let mut fault = None;
        if let Some((before, number)) = line.rsplit_once(LENGTH) {
            length = number.trim().parse().ok();
            if !before.is_empty() || length.is_none() {
                fault = Some(unreadable(ErrorCode::ParseError, "The header is malformed."));
            }
            if length.take_if(|length| *length > MAX_MESSAGE_BYTES).is_some() {
                let message = format!("The message is larger than the limit of {MAX_MESSAGE_BYTES} bytes.");
                fault = Some(unreadable(ErrorCode::InvalidRequest, message));
                is_lost = false;
            }
        } else if let Some(length) = length.take_if(|_| line.is_empty()) {
            let mut body = vec![0; length];
            input.read_exact(&mut body)?;
            let message = parse(&body);
            // If the body is not JSON, its announced length may have been wrong, and the rest of it follows.
            is_lost = matches!(message, Some(Incoming::Unreadable(_, Failure(ErrorCode::ParseError, _))));
            if message.is_some_and(|incoming| !receive(incoming)) {
                break;
            }
        } else if length.is_none() && !line.is_empty() && !line.starts_with("content-type:") {
            fault = Some(unreadable(ErrorCode::ParseError, "Expected the header `Content-Length`."));
        }
        if let Some(incoming) = fault {
            let was_lost = std::mem::replace(&mut is_lost, true);
            if !was_lost && !receive(incoming) {
                break;
            }
        }
    }
    Ok(())
}

/// The last bytes of the next line; `None` at the end of the input.
fn end_of_line(input: &mut impl BufRead) -> io::Result<Option<Vec<u8>>> {
    let mut line = Vec::new();
    while !line.ends_with(b"\n") {
        line.drain(..line.len().saturating_sub(MAX_LINE_BYTES));
        if input.by_ref().take(1 << 16).read_until(b'\n', &mut line)? == 0 {
            return Ok(None);
        }
    }
    Ok(Some(line))
}

/// Parses the body of a message. `None` for a response, since the server waits for none.
fn parse(body: &[u8]) -> Option<Incoming> {
    let Ok(value) =
        serde_json::from_slice::<Value>(body).or_else(|_| serde_json::from_slice(&repaired(body)))
    else {
        return Some(unreadable(ErrorCode::ParseError, "The message is not JSON, or is nested too deeply."));
    };
    let has = |member: &str| value.get(member).is_some();
    if !has("method") && (has("result") || has("error")) {
        return None;
    }
    let id = value.get("id").filter(|id| id.is_number() || id.is_string()).cloned().unwrap_or_default();
    let message = match (value.is_object(), has("id")) {
        (false, _) => None,
        (true, true) => Request::deserialize(value).ok().map(Incoming::Request),
        (true, false) => Notification::deserialize(value).ok().map(Incoming::Notification),
    };
    let invalid =
        || Failure(ErrorCode::InvalidRequest, "The message is not a request or a notification.".to_owned());
    Some(message.unwrap_or_else(|| Incoming::Unreadable(id, invalid())))
}

/// A body with U+FFFD in place of invalid bytes and lone surrogates. Editors send whatever a buffer holds.
fn repaired(body: &[u8]) -> Vec<u8> {
    /// The UTF-16 code unit of the `\uXXXX` escape at an offset, if there is one.
    fn unit(bytes: &[u8], at: usize) -> Option<u16> {
        let digits = bytes.get(at..at + 6)?.strip_prefix(br"\u")?;
        u16::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()
    }
    let mut bytes = String::from_utf8_lossy(body).into_owned().into_bytes();
    let mut at = 0;
    while at < bytes.len() {
        let length = match (unit(&bytes, at), unit(&bytes, at + 6)) {
            (Some(0xD800..=0xDBFF), Some(0xDC00..=0xDFFF)) => 12,
            (Some(0xD800..=0xDFFF), _) => {
                bytes[at..at + 6].copy_from_slice(br"\ufffd");
                6
            }
            _ if bytes[at] == b'\\' => 2,
            _ => 1,
        };
        at += length;
    }
    bytes
}

/// The stream of messages to the editor.
pub(crate) struct Output(pub(crate) Box<dyn Write + Send>);

impl Output {
    pub(crate) fn send(&mut self, mut message: Value) -> io::Result<()> {
        message["jsonrpc"] = "2.0".into();
        let body = message.to_string();
        self.0.write_all(format!("Content-Length: {}\r\n\r\n{body}", body.len()).as_bytes())?;
        self.0.flush()
    }

    pub(crate) fn respond(&mut self, id: Value, result: Result<Value, Failure>) -> io::Result<()> {
        let outcome = match result {
            Ok(result) => ("result", result),
            Err(Failure(code, message)) => ("error", json!({ "code": code as i32, "message": message })),
        };
        self.send([("id", id), outcome].into_iter().collect())
    }

    pub(crate) fn notify(&mut self, method: &str, params: Value) -> io::Result<()> {
        self.send([("method", method.into()), ("params", params)].into_iter().collect())
    }

    /// Shows a warning to the user.
    pub(crate) fn warn(&mut self, message: &str) -> io::Result<()> {
        self.notify("window/showMessage", json!({ "type": 2, "message": message }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn framed(body: &str) -> String {
        format!("Content-Length: {}\r\n\r\n{body}", body.len())
    }

    #[test]
    fn each_fault_gets_one_error_and_the_next_message_is_read() {
        let next = framed(r#"{"id": 1, "method": "next"}"#);
        let large = format!("\"{}\"", "Content-Length: 1".repeat(MAX_MESSAGE_BYTES / 16));
        for (fault, expected) in [
            (framed("{"), -32700),
            (framed(&"[".repeat(100_000)), -32700),
            (framed("[1, \"x\"]"), -32600),
            (framed(r#"{"id": 1.5, "method": "x"}"#), -32600),
            (framed(&large), -32600),
            ("Content-Length: 99999999999\r\n\r\n{}".to_owned(), -32600),
            ("Content-Length: many\r\n\r\n{}".to_owned(), -32700),
            ("Content-Length: 2\r\n\r\n{\"a\": 1}".to_owned(), -32700),
            ("hello\nworld".to_owned(), -32700),
        ] {
            let mut found = Vec::new();
            let receive = |incoming| {
                found.push(if let Incoming::Unreadable(_, Failure(code, _)) = incoming {
                    code as i32
                } else {
                    0
                });
                true
            };
            read_all(format!("{fault}{next}").as_bytes(), receive).expect("it reads");
            assert_eq!(found, [expected, 0], "{fault:.40}");
        }
    }
}
