//! Making a plan: the request indexed once, the graph over it, then one pass in dependency order
//! that decides each resource knowing what becomes of those it refers to.

mod adopt;
mod ahead;
mod amend;
mod cause;
mod cleanup;
mod declare;
mod draft;
mod edges;
mod identity;
mod inputs;
mod leaving;
mod links;
mod make;
mod matching;
mod move_step;
mod previous;
mod removal;
mod renamed;
mod replace;
mod requested;
mod resolve;
mod world;

pub(crate) use make::make;
pub(crate) use matching::possible_moves;
pub use requested::request_replacement;
pub(crate) use resolve::select_part;
