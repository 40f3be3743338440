//! Terminal output. Messages and progress go to stderr; stdout is reserved for a command's result.

pub(crate) mod absorb;
pub(crate) mod activity;
pub(crate) mod chat;
pub(crate) mod command;
mod condensed;
mod crd;
pub(crate) mod declared_values;
pub(crate) mod diff;
pub(crate) mod drift;
pub(crate) mod error;
pub(crate) mod excerpt;
pub(crate) mod graph;
pub(crate) mod hint;
pub(crate) mod history;
mod hooks;
pub(crate) mod inventory;
pub(crate) mod json;
pub(crate) mod literal;
pub(crate) mod long_line;
mod lookups;
pub(crate) mod machine;
pub(crate) mod notice;
pub(crate) mod object_id;
mod output_references;
pub(crate) mod outputs;
pub(crate) mod partial_text;
pub(crate) mod plan;
mod plan_change;
mod plan_order;
pub(crate) mod plan_report;
pub(crate) mod plan_stacks;
mod plan_summary;
mod plan_targets;
mod plan_text;
pub(crate) mod progress;
pub(crate) mod prompt;
mod releases;
pub(crate) mod restore;
pub(crate) mod review;
pub(crate) mod server_name;
pub(crate) mod style;
pub(crate) mod sync;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod types;
mod unread;
pub(crate) mod unscanned;
pub(crate) mod value_diff;
mod wrap;
pub(crate) mod yaml;

use std::fmt;
use std::io::Write as _;

/// Prints a line on stderr. The command continues even if stderr is closed.
pub(crate) fn say(line: fmt::Arguments<'_>) {
    write(format_args!("{line}\n"));
}

/// Writes text to stderr in one piece.
pub(crate) fn write(text: fmt::Arguments<'_>) {
    let text = text.to_string();
    // `anstream::stderr()` would make a write of each part between two styles.
    let text =
        if style::stderr_is_coloured() { text } else { anstream::adapter::strip_str(&text).to_string() };
    let mut stderr = activity::clear_stderr();
    // If this write fails, there is nowhere to report it.
    let _ = stderr.write_all(text.as_bytes()).and_then(|()| stderr.flush());
}

/// Whether a type's name is that of a data source. Lists, steps and events have no other sign of one.
pub(crate) fn is_data_source(type_name: &str) -> bool {
    type_name.contains("::DataSource::")
}

/// Decodes a plan that a test has written without the effects of its changes.
#[cfg(test)]
fn sample_plan(plan: &serde_json::Value) -> formwork_api::view::Plan {
    let mut plan = plan.clone();
    formwork_api::stored_plans::complete(&mut plan);
    formwork_api::view::decode(&plan).expect("a plan")
}
