//! Orchestration runs. `progress` is the state machine, `nodes` executes one node, and `driver` joins the two.

mod driver;
mod graph;
mod nodes;
mod progress;
mod record;
mod routes;
mod spec;
mod start;
mod state;

pub(super) use driver::advance;
pub(super) use routes::routes;
pub(crate) use routes::{approval_decided, go_on};
pub(super) use start::{NewRun, START, check_input, start};
