//! Frozen copies of the types that the core now defines for itself, in `formwork-core-model`.
//!
//! They stay as they were released, and the crate's root exports them. A new field or variant belongs in the core's type.

pub(crate) mod desired;
pub(crate) mod diagnostic;
pub(crate) mod journal;
pub(crate) mod lifecycle;
pub(crate) mod moves;
mod pinned_schema;
pub(crate) mod plan;
pub(crate) mod row;
mod step_inputs;
pub(crate) mod type_rules;
pub(crate) mod unknown_type;
pub(crate) mod value;
