//! The stacks of a plan, with their outputs and metadata.

use super::inputs::Binder;
use super::links::{explain_undeclared, missing_in_stack, several, target_text};
use super::request_index::{Referent, RequestIndex};
use super::resolve::{SecretSource, is_never_reported};
use crate::graph::unknown_reference;
use formwork_core_model::{
    Diagnostic, Diagnostics, ErrorCode, Expr, Inputs, Path, PlannedStack, Ref, SecretSlots, Visibility,
    references_in,
};
use indexmap::IndexMap;

/// The stacks in id order, with their outputs and metadata.
pub(super) fn planned_stacks(index: &RequestIndex<'_>, slots: &mut SecretSlots) -> Vec<PlannedStack> {
    let mut stacks: Vec<PlannedStack> = Vec::with_capacity(index.request.desired.stacks.len());
    for (at, stack) in index.request.desired.stacks.iter().enumerate() {
        let mut bind = |expr: &Expr| -> Inputs {
            let mut binder = Binder {
                index,
                stack: at,
                slots,
                previous: None,
                secret_source: SecretSource::Lost,
                secrecy: None,
            };
            binder.bind(expr)
        };
        let outputs: IndexMap<_, _> =
            stack.outputs.iter().map(|(name, expr)| (name.clone(), bind(expr))).collect();
        stacks.push(PlannedStack {
            id: stack.id.clone(),
            key: stack.key.clone(),
            on_failure: stack.on_failure,
            ownership: stack.ownership,
            outputs,
            metadata: stack.metadata.as_ref().map(&mut bind),
        });
    }
    stacks.extend(source_stacks(index));
    stacks.sort_by(|left, right| left.id.cmp(&right.id));
    stacks
}

/// The undeclared stacks that rows move out of. The operation must lock them too.
fn source_stacks(index: &RequestIndex<'_>) -> Vec<PlannedStack> {
    let mut moved: Vec<usize> = index.moved.iter().copied().collect();
    moved.sort_unstable();
    let sources = index.request.known.iter().filter_map(|(key, id)| {
        let row = moved.iter().find(|at| index.request.rows[**at].stack == *id)?;
        let destination = index.stack(index.row_stacks[*row]?);
        Some(PlannedStack {
            id: id.clone(),
            key: key.clone(),
            on_failure: destination.on_failure,
            ownership: destination.ownership,
            outputs: IndexMap::new(),
            metadata: None,
        })
    });
    sources.collect()
}

/// Reports unknown, ambiguous and secret references in outputs and metadata.
pub(super) fn report_outputs(index: &RequestIndex<'_>, found: &mut Diagnostics) {
    let source = &index.request.desired.source_map;
    for (at, stack) in index.request.desired.stacks.iter().enumerate() {
        let outputs = stack.outputs.iter().map(|(name, expr)| (Path::of(["outputs", name]), expr));
        let metadata = stack.metadata.iter().map(|expr| (Path::of(["metadata"]), expr));
        for (path, expr) in outputs.chain(metadata) {
            for reference in references_in(expr) {
                let to = target_text(&reference.to);
                match index.find(at, &reference.to) {
                    Referent::Node(_) | Referent::Row(_) if is_withheld(index, at, reference) => {
                        let message = format!(
                            "`{path}` refers to `{reference}`, which is secret, so it will be left out"
                        );
                        let warning =
                            Diagnostic::warning(ErrorCode::ExposedCredential, path.clone(), message);
                        found.push(
                            warning
                                .at(source.place(&path))
                                .hint("remove it, or refer to a value that is not secret"),
                        );
                    }
                    Referent::Node(_) | Referent::Row(_) => {}
                    Referent::Several => found.push(several(&to, &path).at(source.place(&path))),
                    Referent::Nothing => {
                        let nodes = index.nodes.iter().filter(|node| node.stack == at);
                        let labels = nodes.map(|node| node.resource.label.as_str());
                        let detail = missing_in_stack(&reference.to);
                        let error = Diagnostic { detail, ..unknown_reference(&to, labels, &path, source) };
                        found.push(explain_undeclared(error, &to, index.request.desired, at));
                    }
                }
            }
        }
    }
}

/// Whether a reference in an output or in metadata will have no value because it is secret. An opaque one is masked instead.
fn is_withheld(index: &RequestIndex<'_>, stack: usize, reference: &Ref) -> bool {
    reference.visibility == Visibility::Clear
        && (is_never_reported(index, stack, reference)
            || index.leads_to_secret(stack, std::slice::from_ref(reference)))
}
