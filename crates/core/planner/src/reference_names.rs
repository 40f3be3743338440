//! The names that a plan shows for references. Labels are unique only by type, so some names need one.

use formwork_core_model::{Label, Ref, RefTarget, Step};
use rustc_hash::{FxHashMap, FxHashSet};

/// Names the references to the resources of one plan.
#[derive(Debug)]
pub struct ReferenceNames<'a> {
    /// The labels that resources of several types have in one stack.
    shared: FxHashSet<&'a Label>,
}

impl<'a> ReferenceNames<'a> {
    /// The names for a plan with these steps.
    pub fn of(steps: &'a [Step]) -> Self {
        let mut types = FxHashMap::default();
        let mut shared = FxHashSet::default();
        for step in steps {
            if **types.entry((&step.stack, &step.label)).or_insert(&step.type_name) != step.type_name {
                shared.insert(&step.label);
            }
        }
        Self { shared }
    }

    /// `STACK/LABEL.PROPERTY`, or `STACK/TYPE/LABEL.PROPERTY` if the label is ambiguous.
    pub fn name(&self, reference: &Ref) -> String {
        let mut shown = reference.clone();
        if let RefTarget::Resource { type_name: Some(type_name), label, .. } = &mut shown.to
            && self.shared.contains(&*label)
        {
            *label = format!("{type_name}/{label}").as_str().into();
        }
        shown.to_string()
    }
}
