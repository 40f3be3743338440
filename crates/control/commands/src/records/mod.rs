//! The stored side of stacks and formations: their records, outputs and policies, and the declarations that rows give.
//! Nothing here plans.

pub mod address;
pub mod effects;
pub mod formations;
pub mod former_addresses;
pub mod from_rows;
pub mod lookups;
pub mod misspelt_stacks;
pub mod reaped;
pub mod selection;
pub mod stacks;
pub mod unmanaged;
pub mod unmanaged_content;
pub mod upstream;
pub(crate) mod values;
