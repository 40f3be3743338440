//! Parses and validates templates, and converts them to the planner's desired state. A template is a YAML or JSON
//! document that declares resources, and a formation is one named deployment of it.
//!
//! ```text
//! bytes ── parse ──► Document ── check ──► Template ── lower ──► Desired
//! ```
//!
//! The language is described in `docs/reference/templates.md`. Every step reports all errors together, each with its
//! JSON path and source location.
//!
//! **Architecture invariant:** nothing here applies anything, calls out or does I/O. Dependency
//! cycles are the planner's to report; [`Template::graph`] is what it needs for that.

mod absorb;
mod builder;
mod check;
mod constraint;
mod document;
mod expression;
mod fill;
mod item;
mod json;
mod limits;
mod lost_digits;
mod lower;
mod metadata;
mod number;
mod parameters;
mod redacted_source;
mod report;
mod schema;
mod template;
mod walk;
mod yaml;

pub use absorb::{absorb, data_edits};
pub use check::{Checked, attributes, check, is_required};
pub use constraint::{Constraints, Pattern};
pub use document::{Document, document_from_json, parse, text_only};
pub use expression::{expression_kind, literal};
pub use fill::fill_references;
pub use formwork_diagnostics::{Color, clean, render_human, width};
pub use limits::Limits;
pub use lost_digits::lost_digits;
pub use lower::{LowerRequest, lower};
pub use metadata::check_static_metadata;
pub use parameters::{
    Supplied, invalid_parameters, missing_parameters, resolved_parameters, unknown_parameters,
};
pub use redacted_source::redacted_source;
pub use schema::template_schema;
pub use template::{GraphNode, Parameter, Template};
