//! Depends on every third-party crate of the workspace, with every feature that any member enables.
//!
//! Each member has this crate as a dev-dependency, so `cargo test -p NAME` and `cargo test --workspace` resolve the same
//! features and share their builds. It is no normal dependency of the product: release builds and plugin authors get only
//! the features that they ask for. `cargo xtask docs` writes the dependency list.
