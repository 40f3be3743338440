//! Random everyday edits of a forma, applied by the real binary to real back ends.
//!
//! A seed gives a sequence of edits and commands, and the oracle predicts how each command ends. After each command the
//! judge compares that prediction with the back end's own listing, in which every object carries a marker that the test
//! put there. Formwork's state is never read, and this crate depends on none of the product's.
//!
//! `model`, `edit`, `oracle`, `sequence`, `episode`, `failing`, `refresh` and the judges are pure. `testing/README.md`
//! describes the method.
//!
//! The oracle shares the assumptions of those who wrote the product, so [`versus`] lets OpenTofu judge instead, and
//! [`versus_helm`] Helm.

mod aws_client;
mod backend;
mod campaign;
mod dice;
mod edit;
mod episode;
mod failing;
mod forma;
mod judge;
pub mod kubernetes;
mod model;
mod oracle;
mod play;
mod project;
mod prompt;
mod refresh;
mod restore_judge;
mod restore_report;
mod sequence;
mod undo;
pub mod versus;
pub mod versus_helm;

pub use backend::Servers;
pub use campaign::Campaign;
pub use dice::Dice;
pub use model::Backend;
pub use play::{Report, RestoreCounts};
pub use undo::Undos;

/// A failure of the test itself, such as a server that does not answer. A fault of the product is in a [`Report`].
pub type Error = Box<dyn std::error::Error + Send + Sync>;
