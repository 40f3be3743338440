//! Makes the debug binary start sooner, and the test program, which also runs as a plugin. The tests start both thousands of
//! times.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    // Unoptimised code has nearly a million relocations, which the loader applies at each start of a position-independent
    // program. Every profile that inherits from `release` stays position-independent, so its addresses are randomised.
    let is_debug = env::var("PROFILE").is_ok_and(|profile| profile == "debug");
    let is_linux = env::var("TARGET").is_ok_and(|target| target == "x86_64-unknown-linux-gnu");
    if is_debug && is_linux {
        println!("cargo::rustc-link-arg-bins=-no-pie");
        println!("cargo::rustc-link-arg-tests=-no-pie");
    }
}
