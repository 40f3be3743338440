//! Binds the references in a row to the ids of other rows, which no rename or move changes.

use crate::{BoundRef, RefTarget, Row, RowId, Step};

impl Row {
    /// The row that one of its references meant when it was sent, if that is recorded.
    pub fn referent(&self, to: &RefTarget) -> Option<&RowId> {
        self.referents.get(&name_of(to)?).filter(|id| self.references.contains(id))
    }

    /// Records the rows that a step's inputs refer to. Other names stay while the row depends on their rows, since an undo
    /// may record a reference that it does not send.
    pub fn bind_references(&mut self, step: &Step, minted: &[RowId]) {
        self.referents.retain(|_, id| self.references.contains(id));
        let Some(inputs) = &step.inputs else { return };
        let mut bind = |bound: &BoundRef| {
            if let (Some(name), Some(id)) = (name_of(&bound.reference.to), bound.row.id(minted)) {
                self.referents.insert(name, id.clone());
            }
        };
        inputs.for_each_leaf(&mut |_, leaf| leaf.for_each_ref(&mut bind));
    }
}

/// `STACK/TYPE/LABEL`; `None` for a template's reference, from which no declaration is rebuilt.
fn name_of(to: &RefTarget) -> Option<String> {
    let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = to else {
        return None;
    };
    Some(format!("{}/{type_name}/{label}", stack.name))
}
