//! Text from files and for terminals: [`text`] reads input files in the encodings that editors write, [`json_mistake`]
//! names a common mistake in JSON, [`clean`] makes untrusted text safe to print, [`width`] measures characters, and
//! [`render_human`] renders a diagnostic with its source line.

mod excerpt;
mod json_mistake;
mod render;
mod terminal;
pub mod text;

pub use formwork_rules::{FENCE_HINT, pasted_text_hint};
pub use json_mistake::{is_pasted_json_mistake, json_mistake};
pub use render::{Color, render_human};
pub use terminal::{clean, width};
