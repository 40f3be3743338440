//! `--on-drift keep`: plans as if the source had the patches that it lacks. They keep their marks, and so stay drift.

use super::FormaPlanInput;
use super::forced::by_names;
use crate::forma::FormaPlanner;
use formwork_core_model::{
    Amend, Amendment, Desired, Diagnostic, DiagnosticCode, Expr, Json, Path, Segment, amend, mask,
};
use formwork_deploy::assess::overwrite::patches::{MissingPatch, missing_patches};
use formwork_deploy::authorise::Clearance;
use formwork_deploy::shared::steps::key_of;
use formwork_forma_model::Forma;
use formwork_planner::PatchMark;
use indexmap::IndexMap;

/// Keeps the patches that a plan of the input would undo, and returns a warning for each. One that conflicts with an
/// edit, or concerns a secret or a reference, stops the plan as usual.
pub(super) async fn keep(
    planner: &FormaPlanner,
    clearance: &Clearance,
    forma: &Forma,
    input: &mut FormaPlanInput,
) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    if input.rows.iter().all(|row| PatchMark::of(row.declared_metadata()).is_none()) {
        return warnings;
    }
    // A provider may refuse to undo a patch. The schemas then decide. The real plan reports any other error.
    let consulted = planner.consulted_plan(clearance, input).await;
    let Ok(trial) = consulted.or_else(|_| planner.forma_plan(input)) else { return warnings };
    let Ok(consent) = by_names(&forma.resources, &trial.plan, &forma.selection.force, &[]) else {
        return warnings;
    };
    for missing in missing_patches(&trial.plan, &input.rows).into_values() {
        if consent.forced.contains(&key_of(missing.step)) {
            continue;
        }
        if missing.is_deleted() && missing.mark.is_created {
            input.observed.remove(&missing.row.id);
            input.exclusion.add(missing.row.clone());
        } else if declare(&missing, &mut input.desired).is_none() {
            continue;
        }
        let message = format!(
            "`{}` has a patch that the source lacks; `--on-drift keep` leaves it so",
            missing.row.label
        );
        let warning = Diagnostic::warning(DiagnosticCode::Drifted, Path::of(["Selection"]), message);
        warnings.push(warning.hint("`formwork drift` shows the change"));
    }
    input.exclusion.set_aside(&mut input.rows);
    warnings
}

/// Gives a resource's declaration its patches; `None` if it cannot have all of them.
fn declare(missing: &MissingPatch<'_>, desired: &mut Desired) -> Option<()> {
    let step = missing.step;
    let stack = desired.stacks.iter_mut().find(|stack| stack.id == step.stack)?;
    let resource =
        stack.resources.iter_mut().find(|own| own.label == step.label && own.type_name == step.type_name)?;
    let mut properties = resource.properties.clone();
    for edit in &missing.edits {
        if edit.conflict || edit.amendments.iter().any(|amendment| amendment.op == Amend::Replace(mask())) {
            return None;
        }
        properties = amended(&properties, &edit.amendments)?;
    }
    resource.properties = properties;
    missing.mark.write_to(&mut resource.metadata);
    Some(())
}

/// An object with amendments; `None` if one concerns a reference, a secret, or a list that has one.
fn amended(object: &Expr, amendments: &[Amendment]) -> Option<Expr> {
    let mut literals = Json::Object(serde_json::Map::new());
    let mut members = IndexMap::new();
    for (name, member) in object.members()? {
        if let Expr::Plain(value) = member {
            literals[&*name] = value;
            continue;
        }
        let mut inner = Vec::new();
        for Amendment { path, op } in amendments {
            match path.segments().strip_prefix(&[Segment::Key(name.clone())]) {
                Some([]) => return None,
                Some(rest) => inner.push(Amendment { path: rest.iter().cloned().collect(), op: op.clone() }),
                None => {}
            }
        }
        members.insert(name, if inner.is_empty() { member } else { amended(&member, &inner)? });
    }
    amend(&mut literals, amendments);
    members.extend(Expr::Plain(literals).members()?);
    Some(Expr::object(members))
}
