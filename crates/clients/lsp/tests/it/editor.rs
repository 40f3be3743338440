//! The editor's end of a connection. The tests of the binary use it too.

use serde_json::{Value, json};
use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::path::Path;

pub(crate) struct Editor {
    input: Box<dyn Write>,
    output: BufReader<Box<dyn Read>>,
    version: i32,
    /// The last diagnostics of each URI.
    diagnostics: HashMap<String, Value>,
    /// The messages that were shown to the user.
    pub(crate) shown: Vec<String>,
}

/// Only the characters that the tests' paths have are escaped.
pub(crate) fn uri(path: &Path) -> String {
    format!("file://{}", path.display()).replace(' ', "%20").replace('é', "%C3%A9")
}

/// The position at which a part of a text begins.
pub(crate) fn position(text: &str, part: &str) -> Value {
    let before = &text[..text.find(part).expect(part)];
    let line = before.rsplit('\n').next().unwrap_or_default();
    json!({ "line": before.matches('\n').count(), "character": line.encode_utf16().count() })
}

impl Editor {
    pub(crate) fn start(input: impl Write + 'static, output: impl Read + 'static, settings: &Value) -> Self {
        let output: Box<dyn Read> = Box::new(output);
        let mut editor = Self {
            input: Box::new(input),
            output: BufReader::new(output),
            version: 0,
            diagnostics: HashMap::new(),
            shown: Vec::new(),
        };
        let capabilities = json!({
            "workspace": { "workspaceEdit": { "documentChanges": true } },
            "textDocument": { "completion": { "completionItem": { "documentationFormat": ["markdown"] } } },
        });
        editor.request(
            "initialize",
            &json!({ "capabilities": capabilities, "initializationOptions": settings }),
        );
        editor
    }

    pub(crate) fn send(&mut self, body: &str) {
        write!(self.input, "Content-Length: {}\r\n\r\n{body}", body.len()).expect("the server reads");
    }

    /// The next response.
    pub(crate) fn response(&mut self) -> Value {
        loop {
            let mut header = String::new();
            while !header.ends_with("\r\n\r\n") {
                assert_ne!(self.output.read_line(&mut header).expect("text"), 0, "the server has ended");
            }
            let mut body = vec![0; header["Content-Length:".len()..].trim().parse().expect("a length")];
            self.output.read_exact(&mut body).expect("a body");
            let message: Value = serde_json::from_slice(&body).expect("JSON");
            if message.get("method").is_none() {
                return message;
            }
            if message["method"] == "window/showMessage" {
                self.shown.extend(message["params"]["message"].as_str().map(str::to_owned));
            }
            if let Some(uri) = message["params"]["uri"].as_str() {
                self.diagnostics.insert(uri.to_owned(), message["params"]["diagnostics"].clone());
            }
        }
    }

    pub(crate) fn request(&mut self, method: &str, params: &Value) -> Value {
        self.send(&json!({ "id": 1, "method": method, "params": params }).to_string());
        let mut response = self.response();
        assert!(response.get("error").is_none(), "{method}: {response}");
        response["result"].take()
    }

    /// Opens a document, or gives it another text.
    pub(crate) fn edit(&mut self, path: &Path, text: &str) {
        self.version += 1;
        let document =
            json!({ "uri": uri(path), "languageId": "pkl", "version": self.version, "text": text });
        self.send(
            &json!({ "method": "textDocument/didOpen", "params": { "textDocument": document } }).to_string(),
        );
    }

    /// The diagnostics of a file, once the check has ended.
    pub(crate) fn checked(&mut self, path: &Path) -> Vec<Value> {
        self.request("formwork/checked", &Value::Null);
        self.diagnostics.get(&uri(path)).and_then(Value::as_array).cloned().unwrap_or_default()
    }

    /// The answer to a request about a position.
    pub(crate) fn at(&mut self, method: &str, path: &Path, position: &Value) -> Value {
        let params = json!({
            "textDocument": { "uri": uri(path) },
            "position": position,
            "range": { "start": position, "end": position },
            "context": { "diagnostics": [] },
        });
        self.request(&format!("textDocument/{method}"), &params)
    }
}
