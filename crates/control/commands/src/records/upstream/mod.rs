//! The values that one stack takes from another, its upstream: outputs that it looks up, and properties that it refers to.
//!
//! A stack is behind if such a value has changed since it was applied.
//!
//! | file | job |
//! |---|---|
//! | `outputs.rs`, `references.rs` | the values that a stack has taken, and their present ones |
//! | `planned.rs` | a step's effect on a referenced value |
//! | `users.rs` | the stacks that a plan leaves behind |
//! | `behind.rs` | whether a stack is behind |
//! | `catch_up.rs` | the record that an apply has brought a stack up to date |

mod behind;
pub(crate) mod catch_up;
mod outputs;
mod planned;
mod references;
mod users;

pub use behind::{ChangedUpstream, Upstreams};
pub(crate) use catch_up::{TakenValues, catch_up, confirm, declared_stacks};
pub(crate) use users::stack_users;
