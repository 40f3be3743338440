//! Random formae over the fake cloud, and the laws that hold whatever they declare.
//!
//! ```text
//! seed ──► generate ──► Pair of declarations ──► pkl: their text ──► forma, control, engine ──► the cloud
//!                                                                                  laws ◄─────────┘
//! ```
//!
//! Everything but the transport is the real thing: Pkl is evaluated, lowered, sent as JSON, planned over a store and
//! carried out by the engine; the cloud is `formwork-plugin-fake-cloud` without its process. Time is what the runtime says
//! it is, so that under a paused one waiting costs nothing.
//!
//! **Architecture invariant:** what must come of a forma is never worked out from the program under test, but from
//! another run of it that must come to the same.

mod declared;
mod drift;
mod effects;
mod generate;
mod laws;
mod order;
mod pkl;
mod refactor;
mod run;
mod stage;
mod view;
mod world;

pub use declared::{Declaration, Declared, Key, Pair, Rule, Service, Settings, Sort, Text, Value};
pub use drift::{Tally, drift_sequence};
pub use generate::{declared, pair};
pub use pkl::{Shuffle, Site, text};
pub use refactor::{Refactorings, refactor_sequence};
pub use run::{Broken, run, shrink};
pub use stage::{Lives, Stage, StageError};
pub use world::Violation;
