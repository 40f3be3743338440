//! Text for terminals: [`clean`] makes untrusted text safe to print, [`width`] measures characters, and
//! [`render_human`] renders a diagnostic with its source line.

mod excerpt;
mod render;
mod text;

pub use render::{Color, render_human};
pub use text::{clean, width};
