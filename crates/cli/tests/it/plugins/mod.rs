//! Plugins that are processes, through the binary: the host, the SDKs, installing and authoring. The plugins'
//! processes are this test program, started again.

mod author;
mod built_in;
mod contents_on_agent;
pub(crate) mod deployed;
mod go;
mod host;
mod install;
mod matrix;
pub(crate) mod processes;
mod published;
pub(crate) mod real;
mod talkative;
#[cfg(target_os = "linux")]
mod terminal;
mod tried;
mod unruly;
mod versioned;
