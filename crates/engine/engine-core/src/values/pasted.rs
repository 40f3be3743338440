//! Keeps a secret that somebody has pasted into an object out of the state, when a step sends that value as it is.

use super::Values;
use crate::step_properties::ResolvedProperties;
use crate::{SecretFill, SecretPiece};
use formwork_core_model::{Json, Object, Segment, Step, Stored, StoredLeaf, digest_of, with_value};

impl Values<'_> {
    /// Makes the pasted strings secrets of the call, so that its intent and its response have only their digests.
    pub(crate) fn conceal_pasted(&self, step: &Step, prepared: &mut ResolvedProperties) {
        for path in step.pasted() {
            if let Some(Stored::Plain(Json::String(text))) = prepared.sent.at(path) {
                prepared.sent.replace_plain(path, |value| StoredLeaf::Digest(digest_of(self.key, &value)));
                prepared.fills.push(SecretFill { path: path.clone(), pieces: vec![SecretPiece::Text(text)] });
            }
        }
    }

    /// Gives an object's record its earlier values at the pasted paths. A digest would make the property secret for good, so that
    /// no later update could send its live value again.
    pub(super) fn forget_pasted(&self, step: &Step, object: &mut Object) {
        let earlier = self.progress.current(&step.row);
        let (sent, echo) = earlier.map(|earlier| (&earlier.sent, &earlier.echo)).unzip();
        for (record, earlier) in [(&mut object.sent, sent), (&mut object.echo, echo)] {
            for path in step.pasted() {
                let value = earlier.and_then(|earlier| earlier.at(path));
                // Removing an element would move the others.
                if value.is_some() || matches!(path.segments().last(), Some(Segment::Key(_))) {
                    *record = with_value(record, path, value);
                }
            }
        }
    }
}
