//! The integration tests of this crate, linked as one program.

mod change_rule;
mod check;
mod common;
mod dangling;
mod edges;
mod golden_plans;
mod graph;
mod nested_hints;
mod new_labels;
mod properties;
mod readings;
mod skips;
mod stack_order;
mod stacks;
mod tiers;
mod undeclared;
