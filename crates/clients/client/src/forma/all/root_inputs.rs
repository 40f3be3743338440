//! The values that roots take from other stacks by reference. Terraform cannot plan a root while one of them is unknown.

use formwork_core_model::group::{CallView, is_module_call};
use formwork_core_model::{Expr, ExprLeaf, Ref, RefTarget, references_in};
use formwork_forma::Forma;

/// A reference in a root's properties to a resource of another stack.
#[derive(Clone)]
pub(super) struct RootInput {
    pub(super) stack: String,
    reference: Ref,
}

impl RootInput {
    /// Those of a forma's roots.
    pub(super) fn all(forma: &Forma) -> Vec<Self> {
        let mut found = Vec::new();
        for call in forma.resources.iter().filter(|resource| is_module_call(&resource.type_name)) {
            if CallView::new(&call.properties).is_root() {
                for reference in references_in(&call.properties) {
                    if let RefTarget::Resource { stack: Some(key), .. } = &reference.to {
                        found.push(Self { stack: key.name.to_string(), reference: reference.clone() });
                    }
                }
            }
        }
        found
    }

    /// Its name among [`Forma::root_inputs`], such as `database/main.port`.
    pub(super) fn name(&self) -> String {
        self.reference.to_string()
    }

    pub(super) fn value(&self) -> Expr {
        Expr::Leaf(ExprLeaf::Ref(self.reference.clone()))
    }
}
