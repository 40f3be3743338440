//! Moves: a row changes its stack or target, and its object stays as it is.
//!
//! A move is a step with [`Action::Rename`] whose patch names the old stack or target. The step's own stack, label and
//! target are the new ones.

use crate::{
    Action, Digest, InstanceKey, Metadata, Patch, PatchOp, Path, Planned, Row, Step, Stored, TargetRev,
};

const STACK: &str = "stack";
const TARGET: &str = "target";

/// Where a moved row comes from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MoveSource<'a> {
    /// The name of the old stack, if the stack changes.
    pub stack: Option<&'a str>,
    /// The name of the old target, if the target changes.
    pub target: Option<&'a str>,
}

impl Patch {
    /// The patch of a move, from the old and new names of the stack and of the target.
    pub fn of_move(stack: (&str, &str), target: (&str, &str)) -> Self {
        let changed = [(STACK, stack), (TARGET, target)].into_iter().filter(|(_, (old, new))| old != new);
        let operation = |(key, (old, new)): (&str, (&str, &str))| PatchOp {
            path: Path::of([key]),
            before: Some(Stored::Plain(old.into())),
            after: Some(Planned::Plain(new.into())),
            drift: false,
            immutable: false,
            place: None,
        };
        Self::Final(changed.map(operation).collect())
    }
}

impl Step {
    /// Where the row comes from, if this step moves it to another stack or target.
    pub fn move_source(&self) -> Option<MoveSource<'_>> {
        let Action::Rename { .. } = &self.action else { return None };
        let Patch::Final(patch) = &self.patch else { return None };
        let old = |key: &str| {
            let operation = patch.iter().find(|operation| operation.path == Path::of([key]))?;
            operation.before.as_ref()?.as_plain()?.as_str()
        };
        Some(MoveSource { stack: old(STACK), target: old(TARGET) })
    }
}

impl Row {
    /// Points all objects of the row that are on the target `from` at the target `to`.
    pub fn retarget(&mut self, from: &str, to: &TargetRev) {
        let objects = self.current.iter_mut().chain(&mut self.deposed).map(|object| &mut object.target);
        for target in objects.chain(self.intent.iter_mut().map(|intent| &mut intent.target)) {
            if target.name.as_str() == from {
                target.clone_from(to);
            }
        }
        // Remember the target from before the first move, from which `secret_fingerprint` is computed.
        self.metadata.first_target.get_or_insert_with(|| from.into());
    }

    /// [`Object::secret_fingerprint`](crate::Object::secret_fingerprint) of the current object. It stays the same when the row moves
    /// to another target, so resources that use the secret see no change.
    pub fn secret_fingerprint(&self, key: &InstanceKey, path: &Path) -> Option<Digest> {
        let object = self.current.as_ref()?;
        let Some(first) = &self.metadata.first_target else {
            return Some(object.secret_fingerprint(key, path));
        };
        let mut before = object.clone();
        before.target.name.clone_from(first);
        Some(before.secret_fingerprint(key, path))
    }

    /// The metadata as it was declared, without what a move added.
    pub fn declared_metadata(&self) -> &Metadata {
        &self.metadata.declared
    }

    /// Replaces the declared metadata, and keeps what a move added. The row is then no longer provisional.
    pub fn declare_metadata(&mut self, declared: Metadata) {
        self.metadata.declared = declared;
        self.metadata.is_provisional = false;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Certainty, DeletionPolicy, Object};
    use serde_json::json;

    fn target(name: &str) -> TargetRev {
        TargetRev { name: name.into(), revision: 0 }
    }

    #[test]
    fn moves_keep_the_secret_fingerprint_and_the_declared_metadata() {
        let object = Object {
            native_id: "id".into(),
            type_name: "thing".into(),
            target: target("old"),
            deletion_policy: DeletionPolicy::Delete,
            sent: Stored::empty_object(),
            echo: Stored::empty_object(),
            observed: None,
            drifted_since: None,
            kept_marks: std::collections::BTreeMap::new(),
            unset: Vec::new(),
            dropped: Vec::new(),
            certainty: Certainty::Certain,
        };
        let key = InstanceKey::from_bytes([7; 32]);
        let path = Path::of(["secret"]);
        let mark = Some(object.secret_fingerprint(&key, &path));
        let mut row = Row::new("row".into(), "stack".into(), "a".into(), "thing".into(), 0);
        row.current = Some(object);

        row.retarget("old", &target("new"));
        assert_eq!(row.target(), Some(&"new".into()));
        assert_eq!(
            (row.secret_fingerprint(&key, &path), row.declared_metadata()),
            (mark, &Metadata::default())
        );

        let declared = Metadata::from(Some(json!({ "Group": "g" })));
        row.declare_metadata(declared.clone());
        row.retarget("new", &target("newer"));
        assert_eq!((row.secret_fingerprint(&key, &path), row.declared_metadata()), (mark, &declared));
    }
}
