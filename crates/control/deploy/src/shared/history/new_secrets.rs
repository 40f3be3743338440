//! The digests of the secrets that an operation brings into a stack. They show whether an older error message quotes a
//! value that has since become secret, without reading any row.

use super::ChangedRow;
use formwork_core_model::{Digest, PlannedLeaf, StackId, digests_in};
use serde::{Deserialize, Serialize};

/// The digests of the declared secrets that their rows did not have.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NewSecrets {
    pub(crate) digests: Vec<Digest>,
    /// Those of the live strings that its plan has concealed, since a secret may have been pasted into them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) pasted: Vec<Digest>,
}

impl NewSecrets {
    /// Collects the secrets that the steps in `stack` declare, apart from those already sent to the same resource.
    pub(crate) fn new(stack: &StackId, touched: &[ChangedRow<'_>]) -> Self {
        let mut digests = Vec::new();
        for ChangedRow { row, steps, .. } in touched {
            let object = row.and_then(|row| row.current.as_ref());
            let known: Vec<Digest> = object.into_iter().flat_map(|object| digests_in(&object.sent)).collect();
            for declared in
                steps.iter().filter(|step| step.stack == *stack).filter_map(|step| step.after.as_ref())
            {
                declared.for_each_leaf(&mut |_, leaf| {
                    if let PlannedLeaf::Secret(digest) | PlannedLeaf::Kept(digest) = leaf
                        && !known.contains(digest)
                    {
                        digests.push(*digest);
                    }
                });
            }
        }
        Self { digests, pasted: Vec::new() }
    }
}
