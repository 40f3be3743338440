//! Builds a plan: indexes the request, builds the dependency graph, then plans each resource in dependency
//! order, so that the outcomes of its dependencies are known.
//!
//! # Terms
//!
//! - `world` is the indexed plan request, and `case` is the resource that is being planned.
//! - A *node* is a declared resource, or its index.
//! - A *deposed* object has been replaced, but not yet deleted.
//! - An *open intent* is an earlier provider call whose outcome is unknown.
//! - A *parting* is a declaration that matching by name has separated from the row with its label.
//! - *Marking* is a change of secrecy: a value becomes secret, or ceases to be.

mod adopt;
mod ambiguity;
mod amend;
mod by_name;
mod case;
mod cause;
mod cleanup;
mod consult;
mod containment;
mod coverage;
mod data;
mod declare;
mod delete_order;
mod draft;
mod draws;
mod dropped_defaults;
mod early_deletes;
mod edges;
mod hooks;
mod identity;
mod ignoring;
mod in_place;
mod in_the_way;
mod inputs;
mod links;
mod live_secrets;
mod login;
mod make;
mod marking;
mod matching;
mod move_step;
mod new_labels;
pub(crate) mod previous;
mod removal;
mod renamed;
mod replace;
mod request_index;
mod requested;
mod reread;
mod resolve;
mod row_edit;
mod row_move;
mod safeguards;
mod shifted_list;
mod tiers;
mod unread;

pub use adopt::adopted_certainty;

pub use containment::{refers_to_replaced, replaced_in_group};
pub use hooks::name_hooks_again;
pub use in_place::{can_rename, renames_object};
pub use live_secrets::conceal_like;
pub(crate) use make::make;
pub(crate) use matching::{matched_rows, possible_moves};
pub(crate) use new_labels::decide_new_labels;
pub use requested::request_replacement;
pub(crate) use resolve::select_part;
pub use row_edit::{RowEdit, add_edit};
pub use row_move::{RowMove, plan_move};
