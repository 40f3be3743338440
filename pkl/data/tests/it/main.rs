//! The integration tests of this crate, linked as one program.

mod fuzz;
mod numbers;
mod readers;
mod regex;
mod renderers;
mod support;
mod textproto;
