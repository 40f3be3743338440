//! Custom resource types over the REST routes, against a handler that listens on a socket.

#![allow(clippy::format_push_string, reason = "goldens are built line by line")]

mod api;
mod decisions;
mod matrix;
mod meanwhile;
mod protocol;
mod replacement;
mod rollback;
mod unregistered;
mod validation;
mod wire;
mod world;

use formwork_core_model::Json;

/// A member that must be a string.
#[track_caller]
fn text<'j>(object: &'j Json, key: &str) -> &'j str {
    object[key].as_str().unwrap_or_else(|| panic!("no string `{key}` in {object}"))
}

/// Compares with a golden, in which random ids are masked.
fn golden(name: &str, text: &str) {
    insta::with_settings!({
        filters => vec![(r"\b(form|mem)_[A-Za-z0-9]{16}\b", "${1}_[id]")],
        prepend_module_to_snapshot => false,
        omit_expression => true,
    }, { insta::assert_snapshot!(name, text) });
}
