//! Compares the stored and the declared configurations of targets. No I/O.

pub(crate) mod adjustment;
pub(crate) mod endpoints;
pub mod replacement;

use formwork_core_model::Row;

/// Whether a row is the existing target of this name.
pub fn is_target_named(row: &Row, name: &str) -> bool {
    row.is_target() && row.label.as_str() == name && row.current.is_some()
}
