//! Planning rules through the binary: moves, replacements, adoption, patches, safeguards and changed targets.

mod becoming;
mod co_owned;
mod containment;
mod documents;
mod followed_hints;
mod in_the_way;
mod lifecycle;
mod moves;
mod new_labels;
mod nobodys_change;
mod overwriting;
mod patches;
mod places;
pub(crate) mod reach;
mod released_hashes;
mod safeguards;
mod undeclarable;
