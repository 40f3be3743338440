//! The integration tests of this crate, linked as one program.

mod adopting;
mod barriers;
mod contents;
mod doubts;
mod edits;
mod needed;
mod one_owner;
mod replacing;
mod replay;
mod restored;
mod runs;
mod scheduling;
mod support;
mod undoing;
mod unready;
mod wind_down;
