//! Plans as if the source had the patches that an apply leaves in place. They keep their marks, and so stay drift.

use crate::planning::forced::{by_names, declaration};
use crate::planning::{FormaPlanInput, FormaPlanner};
use formwork_core_model::{
    Amend, Amendment, Desired, Diagnostic, ErrorCode, Expr, Json, Observation, Path, Segment, Stored, amend,
    mask,
};
use formwork_deploy::assess::overwrite::patches::{MissingPatch, missing_patches};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_forma_model::Forma;
use formwork_planner::{PatchMark, observed_as_declared};
use formwork_rules::shell_word;
use indexmap::IndexMap;

/// Keeps the patches that a plan of the input would leave alone and, with `--on-drift keep`, those that it would undo.
/// Returns a warning for each. Undoing one that conflicts with an edit, or concerns a secret, stops the
/// plan as usual.
pub(super) async fn keep(
    planner: &FormaPlanner,
    caller: &AuthorisedCaller,
    forma: &Forma,
    input: &mut FormaPlanInput,
) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    if input.rows.iter().all(|row| PatchMark::from_metadata(row.declared_metadata()).is_none()) {
        return warnings;
    }
    // A provider may refuse to undo a patch. The schemas then decide. The real plan reports any other error.
    let consulted = planner.consulted_plan(caller, input).await;
    let Ok(trial) = consulted.or_else(|_| planner.forma_plan(input)) else { return warnings };
    let Ok(consent) = by_names(&forma.resources, &trial.plan, &forma.selection.force, &[]) else {
        return warnings;
    };
    for missing in missing_patches(&trial.plan, &input.rows).into_values() {
        if consent.forced.contains(&missing.step.key()) {
            continue;
        }
        if !missing.is_undone() {
            let seen = input.observed.get(&missing.row.id);
            warnings.extend(keep_omitted(&missing, seen, &mut input.desired));
            continue;
        }
        if !forma.selection.keep_drift {
            continue;
        }
        if missing.is_deleted() && missing.mark.is_created {
            input.observed.remove(&missing.row.id);
            input.skips.hide(missing.row);
        } else if declare(&missing, &mut input.desired).is_none() {
            continue;
        }
        let message = format!(
            "`{}` has a patch that the source lacks; `--on-drift keep` leaves it so",
            missing.row.label
        );
        let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::root(), message);
        warnings.push(warning.hint("`formwork drift` shows the change"));
    }
    input.skips.remove_hidden(&mut input.rows);
    warnings
}

/// Declares the patched values that stay although the source omits them, and returns the warning if there are any.
fn keep_omitted(
    missing: &MissingPatch<'_>,
    seen: Option<&Observation>,
    desired: &mut Desired,
) -> Option<Diagnostic> {
    let object = missing.row.current.as_ref()?;
    let resource = declaration(desired, &missing.step.key())?;
    let mut members: IndexMap<_, _> = resource.properties.members()?.into_iter().collect();
    let live =
        seen.and_then(Observation::properties).map(|properties| observed_as_declared(object, properties));
    let mut kept = Vec::new();
    for edit in &missing.edits {
        let path = Path::of([&edit.name]);
        let mut value = object.sent.at(&path);
        // Declaring the patch's value would overwrite a later change, so that change is kept in its place.
        if let Some(live) = live.as_ref().map(|live| live.at(&path))
            && live != object.echo.at(&path)
        {
            value = live;
        }
        if let Some(value) = value.and_then(Stored::into_plain) {
            members.insert(edit.name.clone(), Expr::Plain(value));
            kept.push(path);
        }
    }
    if kept.is_empty() {
        return None;
    }
    resource.properties = Expr::object(members);
    let mut mark = missing.mark.clone();
    mark.narrow_to(&kept);
    mark.write_to(&mut resource.metadata);

    let message = format!("`{}` keeps patched values that the source omits", resource.label);
    let hint = format!(
        "`formwork drift --absorb --file FILE` writes them into the source; `--force={}` leaves them and ends the drift",
        shell_word(resource.label.as_str())
    );
    Some(Diagnostic::warning(ErrorCode::DriftedDiagnostic, resource.path.clone(), message).hint(hint))
}

/// Gives a resource's declaration its patches; `None` if it cannot have all of them.
fn declare(missing: &MissingPatch<'_>, desired: &mut Desired) -> Option<()> {
    let resource = declaration(desired, &missing.step.key())?;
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

/// An object with amendments; `None` if one concerns a collection that has a reference or a secret.
fn amended(object: &Expr, amendments: &[Amendment]) -> Option<Expr> {
    let mut literals = Json::Object(serde_json::Map::new());
    let mut members = IndexMap::new();
    for (name, member) in object.members()? {
        if let Expr::Plain(value) = member {
            literals[&*name] = value;
            continue;
        }
        // A patch has put a literal in the place of a reference.
        let own = Path::of([&name]);
        if matches!(member, Expr::Leaf(_)) && amendments.iter().any(|amendment| amendment.path == own) {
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
