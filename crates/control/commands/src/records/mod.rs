//! The stored side of stacks and formations: their records, outputs and policies, and the declarations that rows give.
//! Nothing here plans.

pub(crate) mod address;
pub(crate) mod effects;
mod formation_outputs;
pub mod formations;
pub mod from_rows;
pub(crate) mod lookups;
pub(crate) mod misspelt_stacks;
pub mod reaped;
pub mod selection;
pub mod stacks;
pub mod unmanaged;
pub mod upstream;
