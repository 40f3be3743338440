//! The integration tests of this crate, linked as one program.

mod documents;
mod engine;
mod extract;
mod formae;
mod hints;
mod library;
mod lowering;
mod mistakes;
mod packages;
mod schemas;
mod shapes;
mod variables;
