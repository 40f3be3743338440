//! Drift written into source text, whatever its language.
//!
//! ```text
//! plan ──► Drifted ──► Source::edits ──► edited text ──► Source::verify ──► Absorbed
//! ```
//!
//! The planner says what a declaration must change in. A front end, as a [`Source`], says which bytes that concerns;
//! [`absorb`] changes those and no others.
//!
//! **Architecture invariant:** no edit is trusted. One counts only if the edited text declares what it declared before,
//! but for exactly the change that was asked for. Nothing here reads or writes a file.

mod change;
mod edit;
mod obstacle;
mod search;

pub use change::{Change, Drifted, Step, difference, has_mask, steps};
pub use edit::{Edit, List, Separator, indentation, line_end};
pub use obstacle::Obstacle;
pub use search::{Absorbed, EditedFile, Guard, Outcome, Refusal, Source, absorb};
