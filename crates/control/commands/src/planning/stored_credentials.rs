//! Lets people plan a guarded stack without the passwords of its targets.
//!
//! A target keeps the secrets that it leaves out, unless it gets another address or another kind of login. It is then
//! taken as it is written.

use formwork_core_model::target::TargetView;
use formwork_core_model::{Catalog as _, Expr, ExprLeaf, Json, Path, ProjectId, Row, Stored, StoredLeaf};
use formwork_deploy::approval::Requirements;
use formwork_deploy::authorise::{AuthorisedCaller, Effect};
use formwork_deploy::shared::targets::replacement::changed_keys;
use formwork_forma_model::{Forma, stack_id};
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeSet;

/// The forma with placeholders for the secrets that it leaves out; `None` if there are none. `targets` has the
/// stored ones.
pub(crate) async fn with_stored_credentials(
    services: &Services,
    caller: &AuthorisedCaller,
    project: &ProjectId,
    forma: &Forma,
    targets: &[Row],
) -> Result<Option<Forma>, ControlError> {
    let mut completed = Vec::new();
    for (index, target) in forma.targets.iter().enumerate() {
        let row = targets.iter().find(|row| row.label.as_str() == target.label.as_str());
        let Some(object) = row.and_then(|row| row.current.as_ref()) else { continue };
        let stored = TargetView::new(&object.sent).config().unwrap_or_default();
        let Some(config) = with_placeholders(&target.config, &stored) else { continue };
        let view = TargetView::new(&object.sent);
        let namespace = view.namespace().unwrap_or_default();
        let changed = changed_keys(&config, &stored, &services.key);
        let is_adjustment = |key: &String| {
            services.catalog.config_may_change(namespace, key) && is_simple_setting(&config, &stored, key)
        };
        if changed.iter().all(is_adjustment) && !hides_known_setting(&config, &stored) {
            completed.push((index, config, !changed.is_empty()));
        }
    }
    if completed.is_empty() {
        return Ok(None);
    }
    let guarded = targets_of_guarded_stacks(services, project).await?;
    let mut forma = forma.clone();
    for (index, config, is_changed) in completed {
        let target = &mut forma.targets[index];
        if guarded.contains(target.label.as_str()) {
            target.config = config;
            // A setting such as a proxy could give the secrets away before anybody has approved it.
            if is_changed && !caller.would_allow(Effect::MoveSecrets(target.label.to_string())).await? {
                caller.forgo_connecting();
            }
        }
    }
    Ok(Some(forma))
}

async fn targets_of_guarded_stacks(
    services: &Services,
    project: &ProjectId,
) -> Result<BTreeSet<String>, ControlError> {
    let required = Requirements::load(&*services.reader, project).await?;
    let mut labels = BTreeSet::new();
    for name in required.stacks.keys() {
        let rows = services.reader.rows(&stack_id(project, name)).await?;
        labels.extend(rows.iter().filter_map(|row| Some(row.target()?.to_string())));
    }
    Ok(labels)
}

/// An object with a placeholder for each stored secret that it lacks; `None` if it lacks none.
fn with_placeholders(declared: &Expr, stored: &Stored) -> Option<Expr> {
    let mut members = declared.members()?;
    let mut is_completed = false;
    for (key, before) in stored.members()? {
        let position = members.iter().position(|(name, _)| *name == key);
        let is_secret = matches!(before, Stored::Leaf(StoredLeaf::Sealed { .. }));
        let completed = match position.map(|position| &members[position].1) {
            None | Some(Expr::Plain(Json::Null)) => is_secret.then_some(Expr::Leaf(ExprLeaf::KeepPrevious)),
            Some(value) => with_placeholders(value, &before),
        };
        let Some(value) = completed else { continue };
        is_completed = true;
        match position {
            Some(position) => members[position].1 = value,
            None => members.push((key, value)),
        }
    }
    is_completed.then(|| Expr::Object(members.into_iter().collect()))
}

/// Whether a reference has taken the place of a plain setting, such as the host. Its value may differ.
fn hides_known_setting(declared: &Expr, stored: &Stored) -> bool {
    let mut hides = false;
    declared.for_each_leaf(&mut |path, leaf| {
        let is_computed = matches!(leaf, ExprLeaf::Ref(_) | ExprLeaf::Template(_) | ExprLeaf::Formula(..));
        hides |= is_computed && matches!(stored.at(path), Some(Stored::Plain(_)));
    });
    hides
}

/// Whether a changed setting is neither a block nor a further secret, either of which may be another kind of login.
fn is_simple_setting(declared: &Expr, stored: &Stored, key: &str) -> bool {
    let path = Path::of([key]);
    match declared.at(&path) {
        None => true,
        Some(Expr::Plain(value)) => !value.is_object(),
        Some(Expr::Leaf(_)) => matches!(stored.at(&path), Some(Stored::Leaf(_))),
        Some(_) => false,
    }
}
