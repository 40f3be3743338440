//! The messages of the plugin protocol as Rust, made from `plugin.proto`. The result is kept with the sources, so that
//! whoever builds Formwork needs no compiler of protocol buffers.

use crate::{GenerateError, root};
use std::fs;

/// The file that defines the protocol.
pub(crate) const PROTO: &str = "plugin.proto";
/// The directory of that file.
pub(crate) const DIRECTORY: &str = "crates/plugin/proto";
const FILE: &str = "formwork.plugin.v1.rs";

/// Messages that may hold secrets: `wire/redacted.rs` says how they are printed.
const SECRET: &[&str] = &[
    "CreateRequest",
    "ReadRequest",
    "UpdateRequest",
    "DeleteRequest",
    "ReviewRequest",
    "StatusRequest",
    "ListRequest",
    "ValidateRequest",
    "ProgressResult",
    "ReadResult",
    "Announcement",
    "ScopeRequest",
    "PrivateApplyRequest",
    "PrivateProgressResponse",
    "PrivateReadRequest",
    "PrivateReadResponse",
    "PlanChangeRequest",
    "ImportRequest",
    "ImportResult",
    "DataRequest",
    "DataResult",
    "AttachReceiptsRequest",
    "CancelRequest",
    "ContentsRequest",
    "DeleteReplacedRequest",
];

/// The file's path in the workspace, and its text.
pub(crate) fn generated() -> Result<(String, String), GenerateError> {
    let mut descriptors = protox::compile([PROTO], [root().join(DIRECTORY)])?;
    // A new public field would break Rust code that builds this message, so it keeps its two released fields. The host
    // sends the others, which a Rust plugin does not need, with a type of its own.
    let messages = descriptors.file.iter_mut().flat_map(|file| &mut file.message_type);
    for message in messages.filter(|message| message.name() == "AnnounceRequest") {
        message.field.truncate(2);
    }
    let scratch = tempfile::tempdir().map_err(|source| file("a temporary directory", source))?;
    tonic_prost_build::configure()
        .build_transport(false)
        // A call that is added to the protocol must not break those who implement the service.
        .generate_default_stubs(true)
        .skip_debug(SECRET.iter().map(|message| format!(".formwork.plugin.v1.{message}")))
        .out_dir(scratch.path())
        .compile_fds(descriptors)
        .map_err(|source| file(PROTO, source))?;
    let text = fs::read_to_string(scratch.path().join(FILE)).map_err(|source| file(FILE, source))?;
    Ok((format!("crates/plugin/src/wire/generated/{FILE}"), text))
}

/// An I/O error with its path.
fn file(path: &str, source: std::io::Error) -> GenerateError {
    GenerateError::File { path: path.to_owned(), source }
}
