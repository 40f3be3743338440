//! The rules of `--mode patch`: a patch changes only what it writes, and is drift until the stack's source has it.

mod configured;
mod defaults;
mod mark;
mod merge;

pub(crate) use configured::as_configured;
pub use defaults::without_defaults;
pub use mark::{PatchMark, PatchedProperty};
