//! The integration tests of this crate, linked as one program.

mod mem;
mod migration;
mod model;
mod pooled;
mod postgres;
mod sigkill;
mod sqlite;
