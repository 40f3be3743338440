//! The evaluator of the Pkl language.
//!
//! [`Evaluator`] is the way in. How it works inside is described in `ARCHITECTURE.md`.
//!
//! # Terms
//!
//! - A *host* is a program that embeds the evaluator.
//! - To *lower* is to translate from syntax to IR.
//! - A *native* is the Rust implementation of an `external` library member.
//! - A `Referent` is a declared type with its aliases expanded and its constraints left out.

#![expect(
    clippy::inline_always,
    reason = "measured: in the machine's loop a call costs more than these bodies"
)]
#![allow(clippy::unnecessary_box_returns, reason = "errors travel boxed, so that every result is small")]
#![allow(clippy::single_match_else, reason = "both cases of a value stand side by side")]

/// The version of the language that is implemented.
pub const LANGUAGE_VERSION: &str = "0.32.1";

mod ahead;
pub mod command;
mod convert;
mod de;
mod detail;
pub mod error;
mod evaluator;
mod export;
mod guard;
mod heap;
pub mod host;
mod imports;
mod inspect;
mod ir;
mod items;
mod lower;
pub mod mutants;
mod native;
pub mod reader;
mod session;
pub mod stdlib;
mod store;
mod value;
mod view;
mod vm;

pub use de::{DeserializeError, from_tree};
pub use detail::{Detail, DetailedError, MemberKind, Owner};
pub use error::{Error, ErrorCode, SourcePlace, TraceFrame};
pub use evaluator::{Evaluator, EvaluatorBuilder, ModuleSource, TraceSink};
pub use guard::{GuardedCall, StringGuard};
pub use host::{Cancellation, Limits};
pub use inspect::{Definition, Identity, PropertyRead};
pub use items::Item;
pub use session::{DetailedSession, Handle, MemberPlaces, Session};
pub use view::{ClassHandle, CodeSpan, Key, Member, ObjectView, SourceId, View};
pub use vm::amend::ObjectKind;
pub use vm::operands::Operand;
