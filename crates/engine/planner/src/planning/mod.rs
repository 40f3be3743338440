//! Builds a plan: indexes the request, builds the dependency graph, then plans each resource in dependency
//! order, so that the outcomes of its dependencies are known. `make.rs` has the phases in order.
//!
//! # Terms
//!
//! - `index` is the indexed plan request, and `case` is the resource that is being planned.
//! - A *node* is a declared resource, or its index.
//! - An open intent is an earlier provider call whose outcome is unknown.
//! - A *separation* is a declaration that matching by name has separated from the row with its label.
//! - *Marking* is a change of secrecy: a value becomes secret, or ceases to be.

mod ambiguity;
mod by_name;
mod case;
mod cause;
mod checks;
mod consult;
mod containment;
mod coverage;
mod draft;
mod draws;
mod early_deletes;
mod edges;
mod hooks;
mod ignoring;
mod in_place;
mod in_the_way;
mod inputs;
mod links;
mod live_secrets;
mod make;
mod matching;
mod new_labels;
mod publishing;
mod removal;
mod request_index;
mod requested;
mod resolve;
mod resource;
mod row_edit;
mod row_move;
mod safeguards;
mod secret_values;
mod shifted_list;
mod skips;
mod stack_order;
mod stacks;
mod tiers;

pub use checks::is_placeholder;
pub use containment::{refers_to_replaced, replaced_in_group};
pub use hooks::name_hooks_again;
pub use in_place::{can_rename, renames_object};
pub use live_secrets::{conceal_like, follow_moved};
pub(crate) use make::make;
pub use matching::{matched_rows, possible_moves};
pub use new_labels::decide_new_labels;
pub use requested::request_replacement;
pub use resolve::select_part;
pub use resource::adopted_certainty;
pub use row_edit::{RowEdit, add_edit};
pub use row_move::{RowMove, plan_move};
pub use skips::{
    KeptDrift, ResourceKey, RowSkip, SkipReason, Skips, dropped_rows, key_of_row, with_dependents,
};
pub use stack_order::{Upstreams, order_stacks};
