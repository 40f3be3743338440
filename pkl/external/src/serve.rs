//! The reader's side of the protocol: answers an evaluator's requests from readers in this process.

use crate::message::{Kind, MessageError, Request, Response, Spec, ToReader, read_request};
use pkl_core::host::{ModuleReader, ReadError, Resource, ResourceReader};
use std::io::{self, Read, Write};

/// Why serving stopped.
#[derive(Debug, thiserror::Error)]
pub enum ServeError {
    /// The evaluator sent an invalid request.
    #[error("the evaluator does not keep to the protocol: {0}")]
    Message(#[from] MessageError),
    /// Writing a response failed.
    #[error("the evaluator does not take answers: {0}")]
    Output(#[from] io::Error),
}

/// The readers that [`serve()`] offers to an evaluator.
#[derive(Default)]
pub struct Served {
    modules: Vec<Box<dyn ModuleReader>>,
    resources: Vec<Box<dyn ResourceReader>>,
}

impl Served {
    /// Answers for the modules of this reader's scheme too.
    #[must_use]
    pub fn module_reader(mut self, reader: impl ModuleReader + 'static) -> Self {
        self.modules.push(Box::new(reader));
        self
    }

    /// Answers for the resources of this reader's scheme too.
    #[must_use]
    pub fn resource_reader(mut self, reader: impl ResourceReader + 'static) -> Self {
        self.resources.push(Box::new(reader));
        self
    }

    /// The module reader for a URI's scheme.
    fn module(&self, uri: &str) -> Option<&dyn ModuleReader> {
        let scheme = scheme(uri);
        self.modules.iter().map(|reader| &**reader).find(|reader| reader.scheme() == scheme)
    }

    /// The resource reader for a URI's scheme.
    fn resource(&self, uri: &str) -> Option<&dyn ResourceReader> {
        let scheme = scheme(uri);
        self.resources.iter().map(|reader| &**reader).find(|reader| reader.scheme() == scheme)
    }

    /// The capabilities of a scheme's reader; `None` if no reader has that scheme.
    fn spec(&self, kind: Kind, scheme: &str) -> Option<Spec> {
        let is_hierarchical = match kind {
            Kind::Module => self.module(scheme)?.is_hierarchical(),
            Kind::Resource => self.resource(scheme)?.is_hierarchical(),
        };
        // Always claim to be globbable: a reader that cannot list returns an error when asked to.
        Some(Spec { scheme: scheme.to_owned(), is_hierarchical, is_globbable: true })
    }

    /// Passes a request to the reader of its scheme. A failure becomes an error message in the response.
    fn answer(&self, request: &Request) -> Response {
        match request {
            Request::Describe { kind, scheme } => {
                Response::Described { kind: *kind, spec: self.spec(*kind, scheme) }
            }
            Request::Read { kind: Kind::Module, uri } => {
                let text = self.module(uri).ok_or(ReadError::NotFound).and_then(|reader| reader.read(uri));
                Response::Text(text.map_err(|error| error_message(&error)))
            }
            Request::Read { kind: Kind::Resource, uri } => {
                let read = self.resource(uri).ok_or(ReadError::NotFound).and_then(|reader| reader.read(uri));
                let bytes = read.and_then(|resource| match resource {
                    Some(Resource::Text(text)) => Ok(text.as_bytes().to_vec()),
                    Some(Resource::Bytes(bytes) | Resource::Found { bytes, .. }) => Ok(bytes.to_vec()),
                    None => Err(ReadError::NotFound),
                });
                Response::Bytes(bytes.map_err(|error| error_message(&error)))
            }
            Request::List { kind, uri } => {
                let elements = match kind {
                    Kind::Module => self.module(uri).map(|reader| reader.list(uri)),
                    Kind::Resource => self.resource(uri).map(|reader| reader.list(uri)),
                };
                let elements = elements.unwrap_or(Err(ReadError::NotFound));
                Response::Elements { kind: *kind, elements: elements.map_err(|error| error_message(&error)) }
            }
        }
    }
}

/// The part of a URI before its first colon. A bare scheme is returned as it is.
fn scheme(uri: &str) -> &str {
    uri.split(':').next().unwrap_or(uri)
}

fn error_message(error: &ReadError) -> String {
    error.to_string()
}

/// Answers an evaluator until it says that it is done, or ends.
///
/// # Errors
/// The evaluator sends an invalid request, or a response cannot be written.
pub fn serve(served: &Served, input: &mut impl Read, output: &mut impl Write) -> Result<(), ServeError> {
    while let Some(ToReader::Request { id, request }) = read_request(input)? {
        served.answer(&request).write(id, output)?;
    }
    Ok(())
}
