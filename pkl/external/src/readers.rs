//! Adapts an external reader's [`Process`] to the evaluator's `ModuleReader` and `ResourceReader` traits.

use crate::message::{Kind, Request, Response, Spec};
use crate::process::{Process, ProcessError};
use pkl_core::ErrorCode;
use pkl_core::host::{Listed, ModuleReader, ReadError, Resource, ResourceReader};
use std::sync::Arc;

/// The modules or the resources of one scheme, read by a process.
#[derive(Clone)]
pub struct ExternalReader {
    scheme: String,
    process: Arc<Process>,
}

impl ExternalReader {
    /// Reads this scheme by this process.
    pub fn new(scheme: impl Into<String>, process: Arc<Process>) -> Self {
        Self { scheme: scheme.into(), process }
    }

    /// The capabilities that the process reports for the scheme. Fails if it does not support the scheme.
    fn spec(&self, kind: Kind) -> Result<Spec, ReadError> {
        let spec = self.process.spec(kind, &self.scheme).map_err(|error| process_error(&error))?;
        spec.ok_or_else(|| {
            let kind = if kind == Kind::Module { "module" } else { "resource" };
            let message = format!("External {kind} reader does not support scheme `{}`.", self.scheme);
            ReadError::Told { code: ErrorCode::Unreadable, message, hint: None }
        })
    }

    fn has_paths(&self, kind: Kind) -> bool {
        // The error can be dropped: reading fails for the same reason, and reports it.
        self.spec(kind).is_ok_and(|spec| spec.is_hierarchical)
    }

    /// Checks that the process supports the scheme, then sends the request and waits for the response.
    fn ask(&self, kind: Kind, request: &Request) -> Result<Response, ReadError> {
        self.spec(kind)?;
        self.process.ask(request).map_err(|error| process_error(&error))
    }

    fn entries(&self, kind: Kind, uri: &str) -> Result<Vec<Listed>, ReadError> {
        if !self.spec(kind)?.is_globbable {
            return Err(ReadError::NotGlobbable);
        }
        match self.ask(kind, &Request::List { kind, uri: uri.to_owned() })? {
            Response::Elements { kind: answered, elements } if answered == kind => {
                elements.map_err(|error| reported_error(&error))
            }
            _ => Err(mismatched_response()),
        }
    }
}

/// Wraps an error that the reader reported, worded as the official evaluator does.
fn reported_error(error: &str) -> ReadError {
    ReadError::Failed(format!("IOException: {error}"))
}

fn process_error(error: &ProcessError) -> ReadError {
    ReadError::Failed(error.to_string())
}

fn mismatched_response() -> ReadError {
    ReadError::Failed("The external reader answered another request.".to_owned())
}

impl ModuleReader for ExternalReader {
    fn scheme(&self) -> &str {
        &self.scheme
    }

    fn is_hierarchical(&self) -> bool {
        self.has_paths(Kind::Module)
    }

    fn read(&self, uri: &str) -> Result<String, ReadError> {
        match self.ask(Kind::Module, &Request::Read { kind: Kind::Module, uri: uri.to_owned() })? {
            Response::Text(text) => text.map_err(|error| reported_error(&error)),
            _ => Err(mismatched_response()),
        }
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.entries(Kind::Module, uri)
    }
}

impl ResourceReader for ExternalReader {
    fn scheme(&self) -> &str {
        &self.scheme
    }

    fn is_hierarchical(&self) -> bool {
        self.has_paths(Kind::Resource)
    }

    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        match self.ask(Kind::Resource, &Request::Read { kind: Kind::Resource, uri: uri.to_owned() })? {
            Response::Bytes(bytes) => {
                bytes.map(|bytes| Some(Resource::Bytes(bytes.into()))).map_err(|error| reported_error(&error))
            }
            _ => Err(mismatched_response()),
        }
    }

    fn list(&self, uri: &str) -> Result<Vec<Listed>, ReadError> {
        self.entries(Kind::Resource, uri)
    }
}
