//! Plugins that are processes, through the binary. The plugins' processes are this test program, started again.

use crate::common;

mod adopted;
mod author;
mod becoming;
mod commands;
mod deployed;
mod drift;
mod extract;
mod formae;
mod formae_scripts;
mod go;
mod install;
mod library;
mod masks;
mod matrix;
mod mixed;
mod moves;
mod patches;
mod plan_files;
mod plan_text;
mod policies;
mod processes;
mod projects;
mod reach;
mod real;
mod round_trips;
mod safeguards;
mod secrets;
mod storm;
mod talkative;
mod tried;
mod unruly;
mod upkeep;
mod versioned;
mod write_only;
