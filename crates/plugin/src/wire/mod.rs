//! The gRPC protocol between a plugin's process and its host (`proto/plugin.proto`): converts requests and results to
//! and from protobuf messages.
//!
//! Values travel as the text of JSON, so that 64-bit integers, and the difference between `1` and `1.0`, survive.
//! A value that is secret on one side is a [`Secret`](formwork_model::Secret) on the other. A call's lease is not sent:
//! it is checked in the host's own transactions, which a plugin's process has no part in.
//!
//! **Architecture invariant:** messages from the other side are not trusted. An invalid one is a [`WireError`], and
//! nothing here panics or prints a message's content.

mod announcement;
mod contents;
mod context;
mod description;
pub mod findings;
mod identity;
mod import;
mod opinion;
mod outcome;
mod path;
#[allow(missing_docs, clippy::pedantic, unused_qualifications, reason = "written by a program")]
#[rustfmt::skip]
#[path = "generated/formwork.plugin.v1.rs"]
pub mod pb;
mod private;
mod receipts;
mod redacted;
mod request;
mod review;
mod scope;
#[cfg(test)]
mod tests;
mod value;

pub use announcement::Announcement;
pub use description::Description;
pub use value::WireError;

/// The version of the protocol.
pub const PROTOCOL: u32 = 1;

/// The most bytes of one message, in both directions.
pub const LARGEST_MESSAGE: usize = 16 * 1024 * 1024;

/// The host writes this to a process's standard input before closing it. Input that ends without it means the host died.
pub const FAREWELL: &[u8] = b"stop\n";

/// The name of the metadata in which every call carries the value of [`variable::KEY`].
pub const KEY: &str = "formwork-key";
/// The name of the metadata with which a response to `Announce` says that calls without the key are refused.
pub const CHECKS_KEY: &str = "formwork-checks-key";
/// The name of the metadata that carries the W3C trace context.
pub const TRACEPARENT: &str = "traceparent";
/// The name of the metadata with which a response to `ReviewChange` says that the plugin never has an objection.
pub const NO_REVIEWS: &str = "formwork-no-reviews";
/// The name of the metadata in which a `ValidateBatch` call gives each of its validations a time limit, in milliseconds.
pub const TIMEOUT_OF_EACH: &str = "formwork-timeout-of-each";
/// The name of the metadata with which a response to `Describe` lists the types whose resources are groups.
pub const GROUP_TYPES: &str = "formwork-group-types";

/// The names of the variables by which a host tells a plugin's process what it needs.
pub mod variable {
    /// The version of the protocol.
    pub const PROTOCOL: &str = "FORMWORK_PLUGIN_PROTOCOL";
    /// Where the process listens.
    pub const SOCKET: &str = "FORMWORK_PLUGIN_SOCKET";
    /// The token that the process returns in the handshake, to prove that it is the one that was started.
    pub const TOKEN: &str = "FORMWORK_PLUGIN_TOKEN";
    /// The secret that proves that a call comes from the host. Do not pass it on to a program that you distrust.
    pub const KEY: &str = "FORMWORK_PLUGIN_KEY";
    /// The plugin's settings, as a JSON object; unset if there are none.
    pub const SETTINGS: &str = "FORMWORK_PLUGIN_SETTINGS";
}
