//! Reviewing a plan before it runs: its text, its file, its values and the rules that check it.

mod plan_files;
mod plan_text;
mod previews;
mod roles;
mod rules;
mod sent_values;
mod shown_values;
