//! The outputs of a stack. Its record keeps them as they are declared, and they are resolved against the state when
//! they are read, so they are never out of date and hold nothing that the state does not hold in the clear. Those
//! with secrets are kept encrypted: see `secret_outputs.rs`.

use super::secret_outputs::{is_sealed, is_storable};
use super::stack_labels;
use crate::records::address::Address;
use crate::records::misspelt_stacks::StackLabels;
use formwork_access::authorise;
use formwork_access::stacks::{LIST, stack_request};
use formwork_core_model::group::secret_marks_property;
use formwork_core_model::{
    Diagnostic, DiagnosticDetail, Diagnostics, ErrorCode, Expr, ExprLeaf, Formula, Json, Operand, Part, Path,
    ProjectId, Ref, RefPath, RefTarget, Row, Tree, Visibility, references_in,
};
use formwork_engine_core::shown_by;
use formwork_forma_model::{Forma, Output, stack_id, wire};
use formwork_identity::Principal;
use formwork_planner::{ReferenceNames, referred_operand};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use formwork_store_core::Reader;
use indexmap::IndexMap;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;

/// Declared outputs by name, in the wire format of a forma.
pub(crate) type OutputDeclarations = IndexMap<String, Json>;

/// The outputs that a forma declares for a stack and that are not secret.
pub(crate) fn declared(forma: &Forma, stack: &str) -> OutputDeclarations {
    let public = forma.all_outputs().filter(|output| output.stack == Some(stack) && !is_secret(output.value));
    public.map(|output| (output.name.to_owned(), wire::write_value(output.value))).collect()
}

/// Whether a declared value contains a secret, or a reference that is marked as opaque.
pub(crate) fn is_secret(value: &Expr) -> bool {
    let is_opaque = |reference: &Ref| reference.visibility == Visibility::Opaque;
    value.leaves().any(|leaf| match leaf {
        ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => true,
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => parts.iter().any(|part| match part {
            Part::Secret(_) => true,
            Part::Ref(reference) => is_opaque(reference),
            Part::Text(_) => false,
        }),
        ExprLeaf::Once(inner) => is_secret(inner),
        ExprLeaf::Ref(reference) => is_opaque(reference),
    })
}

/// Replaces each reference in a value using `resolve`. `None` if one is unresolved or the value holds a secret.
pub(crate) fn resolved(value: &Expr, resolve: &dyn Fn(&Ref) -> Operand) -> Option<Json> {
    let plain = value.try_map::<Infallible, ()>(&mut |_, leaf| {
        let value = match leaf {
            ExprLeaf::Ref(reference) => match resolve(reference) {
                Operand::Known(value) => Some(value),
                Operand::Missing | Operand::Pending => None,
            },
            ExprLeaf::Template(_) | ExprLeaf::Formula(..) => leaf.computed(resolve),
            ExprLeaf::Once(inner) => resolved(inner, resolve),
            ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => None,
        };
        value.map(|value| Some(Tree::Plain(value))).ok_or(())
    });
    plain.ok()??.into_plain()
}

/// A stored output as a plan shows it, with references written `${stack/label.property}`.
pub(crate) fn readable(stored: &Json, names: &ReferenceNames<'_>) -> Json {
    if is_sealed(stored) {
        return formwork_core_model::mask();
    }
    let value = wire::read_value(stored.clone(), &ProjectId::from("")).ok();
    let marked = |name: &str| format!("${{{name}}}");
    let value = value.map(|value| with_previews(&value, names, &marked));
    value
        .and_then(|value| {
            resolved(&value, &|reference| Operand::Known(marked(&names.name(reference)).into()))
        })
        .unwrap_or_default()
}

/// A value in which each formula is replaced by its known text.
fn with_previews(value: &Expr, names: &ReferenceNames<'_>, mark: &dyn Fn(&str) -> String) -> Expr {
    let preview = |formula: &Formula, operands: &[Part]| {
        let name = |at: usize| match operands.get(at) {
            Some(Part::Ref(reference)) => names.name(reference),
            _ => String::new(),
        };
        Expr::Plain(formula.preview(&vec![Operand::Pending; operands.len()], &name, mark))
    };
    value.map_leaves(|_, leaf| {
        let shown = match leaf {
            ExprLeaf::Formula(formula, operands) => Some(preview(formula, operands)),
            ExprLeaf::Once(inner) => Some(with_previews(inner, names, mark)),
            _ => None,
        };
        shown.unwrap_or_else(|| Expr::Leaf(leaf.clone()))
    })
}

/// The value of a reference, if the state shows it.
pub(crate) fn shown(rows: &StackRows, reference: &Ref) -> Operand {
    let Some(row) = row_of(rows, reference) else { return Operand::Pending };
    match shown_by(row, reference) {
        Some(value) => Operand::Known(value),
        None if held_by(row, reference) == Operand::Missing => Operand::Missing,
        None => Operand::Pending,
    }
}

/// The value of a reference in a row; pending if it is secret. A call's response has only a mark for a secret output.
fn held_by(row: &Row, reference: &Ref) -> Operand {
    if let RefPath::Property(path) = &reference.path
        && let Some(object) = &row.current
        && let [_, output, ..] = path.segments()
        && let Some(marks) = object.echo.at(&Path::of([secret_marks_property(&object.type_name)]))
        && marks.child(output).is_some()
    {
        return Operand::Pending;
    }
    referred_operand(row, reference)
}

/// Whether a value refers to a property that the state holds as a secret. The reference need not be marked as opaque: a
/// property can be secret by its value alone, and can become so after the output was declared.
pub(crate) fn refers_to_secret(rows: &StackRows, value: &Expr) -> bool {
    references_in(value).any(|reference| {
        matches!(reference.path, RefPath::Property(_))
            && shown(rows, reference) == Operand::Pending
            && row_of(rows, reference).is_some_and(|row| held_by(row, reference) == Operand::Pending)
    })
}

/// Points the references to a resource that moves at its new address. Returns whether there were any.
pub(crate) fn follow(
    outputs: &mut OutputDeclarations,
    project: &ProjectId,
    [from, to]: [Address<'_>; 2],
) -> bool {
    let relabel = |reference: &mut Ref| {
        if let RefTarget::Resource { stack: Some(stack), type_name, label } = &mut reference.to
            && (&*stack.name, label.as_str()) == (from.stack, from.label)
            && type_name.as_ref().is_none_or(|name| name.as_str() == from.type_name)
        {
            stack.name = to.stack.into();
            *label = to.label.into();
        }
    };
    let mut has_changed = false;
    for stored in outputs.values_mut() {
        let Ok(before) = wire::read_value(stored.clone(), project) else { continue };
        let after = with_references(&before, &relabel);
        if references_in(&after).ne(references_in(&before)) {
            *stored = wire::write_value(&after);
            has_changed = true;
        }
    }
    has_changed
}

/// Applies `change` to each reference in a value.
pub(super) fn with_references(value: &Expr, change: &dyn Fn(&mut Ref)) -> Expr {
    value.map_leaves(|_, leaf| {
        let mut leaf = leaf.clone();
        match &mut leaf {
            ExprLeaf::Ref(reference) => change(reference),
            ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
                for part in parts {
                    if let Part::Ref(reference) = part {
                        change(reference);
                    }
                }
            }
            ExprLeaf::Once(inner) => **inner = with_references(inner, change),
            ExprLeaf::Secret(_) | ExprLeaf::KeepPrevious => {}
        }
        Expr::Leaf(leaf)
    })
}

/// The rows of stacks, by the stack's label.
pub(crate) type StackRows = BTreeMap<String, Vec<Row>>;

/// The row that a reference names, if it is loaded and has an object.
pub(crate) fn row_of<'r>(rows: &'r StackRows, reference: &Ref) -> Option<&'r Row> {
    let RefTarget::Resource { stack: Some(stack), type_name, label } = &reference.to else { return None };
    let is_referred =
        |row: &&Row| row.label == *label && type_name.as_ref().is_none_or(|name| *name == row.type_name);
    rows.get(&*stack.name)?.iter().filter(|row| row.current.is_some()).find(is_referred)
}

/// Adds the rows of a stack, unless they are loaded.
pub(crate) async fn load_stack(
    reader: &dyn Reader,
    project: &ProjectId,
    label: &str,
    rows: &mut StackRows,
) -> Result<(), ControlError> {
    if !rows.contains_key(label) {
        rows.insert(label.to_owned(), reader.rows(&stack_id(project, label)).await?);
    }
    Ok(())
}

/// The declaration in a stored output, unless it is secret or cannot be read.
pub(crate) fn public_declaration(stored: &Json, project: &ProjectId) -> Option<Expr> {
    if is_sealed(stored) { None } else { wire::read_value(stored.clone(), project).ok() }
}

/// Loads the rows of the stacks that a value refers to, skipping those that the caller may not read.
pub(crate) async fn load_referred(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
    value: &Expr,
    rows: &mut StackRows,
) -> Result<(), ControlError> {
    for reference in references_in(value) {
        if let RefTarget::Resource { stack: Some(stack), .. } = &reference.to
            && !rows.contains_key(&*stack.name)
            && authorise::may(principal, &stack_request(LIST, project, &stack.name))
        {
            load_stack(&*services.reader, project, &stack.name, rows).await?;
        }
    }
    Ok(())
}

/// Checks the outputs of a forma. Returns a warning for each secret one that is left out.
///
/// # Errors
/// `VALIDATION_FAILED` for a reference to a resource that is neither declared nor in the state.
pub(crate) async fn check_outputs(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
    forma: &Forma,
) -> Result<Vec<Diagnostic>, ControlError> {
    let is_declared = |reference: &Ref| {
        let RefTarget::Resource { stack: Some(stack), type_name, label } = &reference.to else {
            return false;
        };
        let mut of_label = forma
            .resources
            .iter()
            .filter(|resource| resource.label == *label && resource.stack == stack.name);
        of_label.any(|resource| type_name.as_ref().is_none_or(|name| *name == resource.type_name))
    };
    let mut found = Diagnostics::default();
    let mut rows = StackRows::new();
    let mut referred = BTreeSet::new();
    for Output { name, value, path, .. } in forma.all_outputs() {
        let place = forma.source_map.place(&path);
        if is_secret(value) && !is_storable(value) {
            let message =
                format!("The output `{name}` is left out, because it holds a secret that is set only once");
            let warning = Diagnostic::warning(ErrorCode::ExposedCredential, path, message);
            found.push(warning.at(place).hint("refer to the resource's property instead, with `.opaque`"));
            continue;
        }
        let elsewhere: Vec<Ref> =
            references_in(value).filter(|reference| !is_declared(reference)).cloned().collect();
        if !elsewhere.is_empty() {
            load_referred(services, principal, project, value, &mut rows).await?;
        }
        if let Some(missing) = elsewhere.iter().find(|reference| row_of(&rows, reference).is_none()) {
            let message = format!("The output `{name}` refers to `{missing}`, which does not exist");
            let mut diagnostic = Diagnostic::error(ErrorCode::UnknownReference, path, message).at(place);
            if let RefTarget::Resource { stack: Some(stack), .. } = &missing.to {
                referred.insert(stack.name.to_string());
                diagnostic.detail =
                    Some(DiagnosticDetail::MissingInStack { stack: stack.name.to_string().into() });
            }
            found.push(diagnostic);
        }
    }
    if !found.has_errors() {
        return Ok(found.iter().cloned().collect());
    }
    let mut error = ControlError::invalid_template(&found);
    if !referred.is_empty() {
        let labels = StackLabels { declared: stack_labels(forma), referred };
        labels.suggest(services, principal, project, &mut error.diagnostics).await?;
    }
    Err(error)
}

/// The stored outputs that a forma of the caller could declare again, and the names of the others.
pub async fn declarable_outputs(
    services: &Services,
    principal: &Principal,
    project: &ProjectId,
    stored: OutputDeclarations,
) -> Result<(Vec<(Arc<str>, Expr)>, Vec<String>), ControlError> {
    let mut outputs = Vec::new();
    let mut others = Vec::new();
    let mut rows = StackRows::new();
    for (name, value) in stored {
        let value = public_declaration(&value, project);
        if let Some(value) = &value {
            load_referred(services, principal, project, value, &mut rows).await?;
        }
        match value.filter(|value| references_in(value).all(|reference| row_of(&rows, reference).is_some())) {
            Some(value) => outputs.push((name.into(), value)),
            None => others.push(name),
        }
    }
    Ok((outputs, others))
}
