//! The sweep: handwritten scenarios with a fault at every point, and the checks that it would find
//! each protection missing.

mod every_point;
mod mutation;
mod random;
mod scenarios;

/// The binary's allocator. With the system's, these tests take a tenth longer.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
