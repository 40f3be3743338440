//! Absorbs drift: writes changes that were made outside Formwork into source text, whatever its language.
//!
//! ```text
//! plan ──► Drifted ──► Source::edits ──► edited text ──► Source::verify ──► Absorbed
//! ```
//!
//! The planner says how a declaration must change. A front end, as a [`Source`], maps that to bytes; [`absorb`]
//! changes those and no others.
//!
//! **Architecture invariant:** no edit is trusted. One is accepted only if the edited text declares the same as
//! before, except for exactly the requested change. Nothing here reads or writes a file.

mod change;
mod document;
mod edit;
mod obstacle;
mod search;

pub use change::{Change, Drifted, Step, difference, steps};
pub use document::DocumentChange;
pub use edit::{Edit, List, Separator, indentation, line_end};
pub use obstacle::Obstacle;
pub use search::{Absorbed, ChangeOutcome, EditedFile, Guard, Refusal, Source, absorb, absorb_changes};
