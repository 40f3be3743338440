//! Small utilities that many crates share: back-off, wildcards, shell quoting, and the syntax of ids and
//! addresses.
//!
//! Despite its name, this crate has nothing to do with plan rules. The name is released, and so cannot change.
//!
//! **Architecture invariant:** this crate has no dependencies, does no I/O and reads no clock. Nearly every crate is
//! rebuilt when it changes, so a utility that only one crate needs stays in that crate.

mod backoff;
mod invisible;
mod law;
mod object_address;
mod object_id;
mod pasted;
mod shell;
mod wildcard;

pub use backoff::Backoff;
pub use invisible::{is_invisible, is_joiner};
pub use law::Law;
pub use object_address::{AddressKey, AddressPart, ObjectAddress};
pub use object_id::{ID_SUFFIX_DIGITS, ends_id, is_in_id, is_place_key, without_id_suffix};
pub use pasted::{FENCE_HINT, is_pasted_space, pasted_text_hint};
pub use shell::shell_word;
pub use wildcard::{Wildcards, matches_parts};
