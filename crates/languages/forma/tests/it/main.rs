//! The integration tests of this crate, linked as one program.

mod correct_formae;
mod documents;
mod engine;
mod extract;
mod following_hints;
mod formae;
mod functions;
mod hint_cases;
mod hints;
mod library;
mod lowering;
mod mistakes;
mod packages;
mod schemas;
mod shapes;
mod variables;
