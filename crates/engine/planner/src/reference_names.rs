//! The names that a plan shows for references. Labels are unique only by type, so some names need one.

use formwork_core_model::{Cause, Label, PlannedLeaf, Ref, RefTarget, Step};
use rustc_hash::{FxHashMap, FxHashSet};

/// Names the references to the resources of one plan.
#[derive(Debug, Default)]
pub struct ReferenceNames<'a> {
    /// The labels that resources of several types have in one stack.
    shared: FxHashSet<&'a Label>,
}

impl<'a> ReferenceNames<'a> {
    /// The names for a plan with these steps.
    pub fn from_steps(steps: &'a [Step]) -> Self {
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

    /// Gives the references in the cause of one of these steps their names. The plan keeps the short ones, since its hash
    /// covers them.
    pub fn qualify(&self, cause: &mut Cause, step: &Step, steps: &[Step]) {
        if self.shared.is_empty() {
            return;
        }
        // A cause ends with links of the step that it follows.
        let upstream = step.after_steps.iter().filter_map(|id| steps.get(id.index()));
        for source in std::iter::once(step).chain(upstream) {
            for (path, reference) in awaited(source) {
                for link in &mut cause.0 {
                    let Some(subject) = link.text.strip_suffix(&format!("` follows `{reference}`")) else {
                        continue;
                    };
                    let property = subject.strip_prefix(&format!("`{}.", source.label));
                    if property.is_some_and(|property| is_within(&path, property)) {
                        link.text = format!("{subject}` follows `{}`", self.name(&reference));
                    }
                }
            }
        }
    }
}

/// The references that a step waits for, each with the path of its value.
fn awaited(step: &Step) -> Vec<(String, Ref)> {
    let mut found = Vec::new();
    if let Some(after) = &step.after {
        after.for_each_leaf(&mut |path, leaf| {
            if let PlannedLeaf::Unknown { from, .. } = leaf {
                found.extend(from.iter().map(|reference| (path.to_string(), reference.clone())));
            }
        });
    }
    found
}

/// Whether a written path is another one, or lies below it.
fn is_within(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}
