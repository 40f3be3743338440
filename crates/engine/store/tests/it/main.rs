//! The integration tests of this crate, linked as one program.

mod admin;
mod bucket;
mod distant;
mod encryption;
mod mem;
mod migration;
mod model;
mod packing;
mod pooled;
mod postgres;
mod sigkill;
mod sqlite;

/// The binary's allocator. With the system's, these tests take a tenth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
