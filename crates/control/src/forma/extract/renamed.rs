//! References to what was renamed since they were sent: they have its old label, and only the row knows what they mean.

use crate::{Control, ControlError};
use formwork_forma::extract::write::{Observed, ObservedLeaf, ObservedPart};
use formwork_forma::{Annotations, stack_id};
use formwork_model::{Json, ProjectId, Ref, RefPath, RefTarget, Row, RowId};
use std::borrow::Cow;
use std::collections::HashMap;
use std::convert::Infallible;

/// Rows that were read already.
pub(super) type Rows<'r> = HashMap<&'r RowId, Cow<'r, Row>>;

impl Control {
    /// A row's properties as they were declared, with the labels that what they refer to has now.
    pub(super) async fn properties_of<'r>(
        &self,
        project: &ProjectId,
        row: &'r Row,
        known: &mut Rows<'r>,
    ) -> Result<Observed, ControlError> {
        let Some(object) = &row.current else { return Ok(Observed::default()) };
        for id in &row.references {
            if !known.contains_key(id) {
                known.extend(self.reader.row(id).await?.map(|found| (id, Cow::Owned(found))));
            }
        }
        let referred: Vec<&Row> = row.references.iter().filter_map(|id| Some(&**known.get(id)?)).collect();
        let declared = Annotations::of_row(row).restored(&object.sent, project);
        let Ok(current) = declared.try_map(&mut |_, leaf| {
            Ok::<_, Infallible>(Some(Observed::Leaf(relabelled(leaf.clone(), &referred))))
        });
        Ok(current.unwrap_or_default())
    }
}

fn relabelled(mut leaf: ObservedLeaf, referred: &[&Row]) -> ObservedLeaf {
    match &mut leaf {
        ObservedLeaf::Reference { to, gave } => relabel(to, gave.as_ref(), referred),
        ObservedLeaf::Template { parts, .. } => {
            for part in parts {
                if let ObservedPart::Reference(to) = part {
                    relabel(to, None, referred);
                }
            }
        }
        ObservedLeaf::Secret | ObservedLeaf::Once(_) => {}
    }
    leaf
}

/// Where none of the rows has a reference's label, gives it that of the only one that it can mean.
fn relabel(reference: &mut Ref, gave: Option<&Json>, referred: &[&Row]) {
    let RefTarget::Resource { stack: Some(stack), type_name: Some(type_name), label } = &mut reference.to
    else {
        return;
    };
    let stack = stack_id(&stack.project, &stack.name);
    let alike = || referred.iter().filter(|row| row.stack == stack && row.type_name == *type_name);
    if alike().any(|row| row.label == *label) {
        return;
    }
    let mut meant = alike().filter(|row| gave.is_none() || gives(row, &reference.path).as_ref() == gave);
    if let (Some(row), None) = (meant.next(), meant.next()) {
        label.clone_from(&row.label);
    }
}

fn gives(row: &Row, part: &RefPath) -> Option<Json> {
    let object = row.current.as_ref()?;
    match part {
        RefPath::NativeId => Some(object.native_id.as_str().into()),
        RefPath::Property(path) => Some(object.echo.at(path).or_else(|| object.sent.at(path))?.comparable()),
        RefPath::Output(_) => None,
    }
}
