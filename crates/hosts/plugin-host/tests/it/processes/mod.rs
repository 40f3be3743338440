//! Tests with real plugin processes, both well-behaved and misbehaving.

mod authentication;
mod checks;
mod misbehaviour;
mod serving;
mod unruly;
mod world;

/// The entry point of the plugin process that the other tests start.
#[test]
#[ignore = "it is the process of a plugin, which the other tests start"]
fn serves() {
    unruly::main();
}
