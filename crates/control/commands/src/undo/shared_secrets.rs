//! The secrets on which two resources agree, such as a role's password and the one in its URL. An undo that leaves one of the two
//! alone must not give the other another secret.

use formwork_core_model::{Row, RowId, StoredLeaf};
use formwork_deploy::shared::secrets::kept_secrecy::sent;

/// The resources from which both rows take a secret. One of the two must have it as a whole value, since a text may refer to a
/// resource for something else.
pub(crate) fn shared_sources(left: &Row, right: &Row) -> Vec<RowId> {
    let mut sources = [left, right].map(held_sources).concat();
    sources.retain(|source| may_take_secret(left, source) && may_take_secret(right, source));
    sources
}

/// Whether a row has a secret of `source` as a whole value, or refers to `source` and has a secret text.
pub(crate) fn may_take_secret(row: &Row, source: &RowId) -> bool {
    let Some(properties) = sent(row) else { return false };
    let mut has_text = false;
    properties.for_each_leaf(&mut |_, leaf| has_text |= matches!(leaf, StoredLeaf::Digest(_)));
    has_text && row.references.contains(source) || held_sources(row).contains(source)
}

/// The resources whose secrets a row has as whole values.
fn held_sources(row: &Row) -> Vec<RowId> {
    let mut sources = Vec::new();
    if let Some(properties) = sent(row) {
        properties.for_each_leaf(&mut |_, leaf| {
            if let StoredLeaf::Held { row: source, .. } = leaf {
                sources.push(source.clone());
            }
        });
    }
    sources
}
