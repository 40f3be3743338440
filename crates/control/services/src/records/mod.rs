//! Helpers for the records that use cases keep in the store.

pub mod damaged;
pub mod ids;
pub mod stack_users;
pub mod texts;
pub mod writes;
