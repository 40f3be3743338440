//! Drift of formae: reading it, absorbing it, and the syncs and policies of an agent.

mod absorb;
mod behind;
mod environments;
pub(crate) mod policies;
#[cfg(feature = "terraform")]
mod providers;
mod refresh;
mod storm;
mod unread;
mod upkeep;
