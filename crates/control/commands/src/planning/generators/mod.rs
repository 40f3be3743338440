//! Decides which generators draw in a plan, and adds the resources that use their values to that plan.
//!
//! A rotation is a draw together with the updates of all resources that use the value.

pub(crate) mod due;
mod keepers;
mod new_bindings;
pub(crate) mod obstacles;
mod own_login;
pub(super) mod patched_users;
mod readers;
mod replacements;
mod rotating;
mod secret_consumers;
mod secret_only_stores;
pub(crate) mod texts;
pub(crate) mod untracked;
mod versions;

pub(crate) use readers::check_readers_follow;
pub(crate) use replacements::lost_objects;
pub(crate) use secret_consumers::new_secret_consumers;
pub(crate) use secret_only_stores::{is_inner_secret_only, is_secret_only};

use super::{FormaPlanInput, FormaPlanner};
use due::{PendingRotation, PendingWork};
use formwork_core_model::generator::{self, GENERATION, ROTATION, is_generator};
use formwork_core_model::{
    Catalog as _, Certainty, Desired, Expr, Json, Label, Observation, Path, Ref, RefTarget, ResourceDesired,
    Row, RowId, SecretSlots, SourceRange, StackId, Stored, TypeName,
};
use formwork_deploy::shared::steps::ResourceKey;
use formwork_forma_model::stack_id;
use formwork_planner::{PlanOutput, key_of_row, matched_rows};
use formwork_services::error::ControlError;
use formwork_services::types::catalog::TypeCatalog;
use formwork_services::types::generator_type::Settings;
use readers::SecretReader;
use rotating::generated;
use std::collections::{BTreeMap, BTreeSet};
use texts::restore_texts;

/// The rotations in one planning.
#[derive(Debug, Default)]
pub struct Rotations {
    /// The generators that draw although their settings stay, each with the reason. It continues a sentence that begins
    /// with the label.
    pub(crate) draws: BTreeMap<RowId, String>,
    /// The rows that an earlier operation has left with an old value.
    pub(crate) behind: BTreeSet<RowId>,
    /// The undeclared rows that are in the plan because they use a generated value.
    pub(crate) secret_consumers: BTreeSet<RowId>,
    /// The secret consumers that hold only the secret.
    pub(crate) secret_only_stores: BTreeSet<RowId>,
    /// By generator that draws: the rows that have read its present value back.
    readers: BTreeMap<RowId, Vec<SecretReader>>,
    /// The slots with the [texts](formwork_core_model::Metadata::texts_slot) of the desired resources.
    pub(crate) texts: SecretSlots,
}

impl Rotations {
    fn add(&mut self, rotation: PendingRotation) {
        match rotation.work {
            PendingWork::Draw(since) => {
                self.draws.insert(rotation.generator, format!("is due for rotation since {since}"));
            }
            PendingWork::Finish(behind) => self.behind.extend(behind),
        }
    }
}

/// Rejects a complete plan whose draws, or the later ones of a schedule, cannot reach every bound property safely. Warns
/// of the properties that opt out.
///
/// # Errors
/// `VALIDATION_FAILED`, with the location of each such property.
pub(super) fn check(
    input: &FormaPlanInput,
    planning: &mut PlanOutput,
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    replacements::check_no_replacement(input, &planning.plan, catalog)?;
    versions::check_values_taken(input, &planning.plan, catalog)?;
    own_login::check_no_lockout(input, &planning.plan)?;
    planning.warnings.extend(keepers::keeper_warnings(&input.desired, &planning.plan));
    planning.warnings.extend(secret_only_stores::frequency_warnings(input, catalog));
    Ok(())
}

impl FormaPlanner {
    /// Gives each desired generator its generation and dummy value, and each desired resource its texts.
    pub(super) async fn prepare_generated(&self, input: &mut FormaPlanInput) -> Result<(), ControlError> {
        let has_texts = |row: &Row| row.declared_metadata().texts_slot().is_some();
        let is_concerned = input.rows.iter().any(|row| is_generator(&row.type_name) || has_texts(row))
            || input.desired.resources().any(|resource| {
                is_generator(&resource.type_name)
                    || resource.metadata.texts_slot().is_some()
                    || texts::has_secret_text(resource)
            });
        if !is_concerned {
            return Ok(());
        }
        let mut matched = matched_rows(&input.request(self));
        set_generations(input, &matched);
        if restore_texts(&self.services, input, &matched).await? {
            // The texts may refer to stacks that nothing else does.
            (input.rows, input.known) = self.stored_rows(input).await?;
            matched = matched_rows(&input.request(self));
        }
        secret_only_stores::prepare(input, &self.services.catalog);
        add_dummy_values(input, &matched, &self.services.catalog).await?;
        input.rotations.texts =
            texts::record(&mut input.desired, &input.rows, &self.services.catalog, &self.services.key);
        Ok(())
    }
}

/// Sets each generator's generation, which counts its draws: the stored one, or the next if it must draw. The
/// declaration's is ignored, so a rollback keeps the present value. `matched` has the index of each resource's
/// row.
fn set_generations(input: &mut FormaPlanInput, matched: &[Option<usize>]) {
    let FormaPlanInput { desired, rows, observed, rotations, view, .. } = input;
    for (resource, position) in desired.resources_mut().zip(matched) {
        if !is_generator(&resource.type_name) {
            continue;
        }
        let Expr::Plain(declared @ Json::Object(_)) = &mut resource.properties else { continue };
        let row = position.map(|position| &rows[position]);
        let Some((row, object)) = row.and_then(|row| Some((row, row.current.as_ref()?))) else {
            declared[GENERATION] = 1.into();
            continue;
        };
        let sent = object.sent.comparable();
        let has_other_settings = settings_differ(&row.type_name, declared, &sent);
        // A restore never draws for a schedule. With other settings it counts as a draw, so that no generation has two values.
        if view.is_some() && !has_other_settings {
            declared[GENERATION] = sent[GENERATION].clone();
            continue;
        }
        let stored = generator::generation(&object.sent).unwrap_or_default();
        let attempted = row.intent.as_ref().and_then(|intent| generator::generation(&intent.sent));
        let seen = observed.get(&row.id).and_then(Observation::properties).and_then(generator::generation);
        // An interrupted draw may have got further than the state says, and its generation must not be reused.
        let latest = stored.max(attempted.unwrap_or_default()).max(seen.unwrap_or_default());
        let reason = if let Some(reason) = rotations.draws.get(&row.id) {
            Some(reason.as_str())
        } else if has_other_settings {
            Some("draws a value for its new settings")
        } else if latest != stored || seen.is_none() && object.certainty != Certainty::Certain {
            Some("draws again, since its last draw was interrupted")
        } else {
            None
        };
        // A replacement counts too, or a version that is bound to the generation would stay.
        let draws = reason.is_some() || resource.handling.fixed.iter().any(Path::is_root);
        declared[GENERATION] = Json::from(if draws { latest + 1 } else { stored });
        resource.handling.draw_reason = reason.map(Into::into);
    }
}

/// Whether two versions of a generator's properties allow other values.
pub(crate) fn settings_differ(type_name: &TypeName, one: &Json, other: &Json) -> bool {
    Settings::read(type_name, one).ok() != Settings::read(type_name, other).ok()
}

/// Gives a generator's earlier declaration the `present` settings, since the earlier ones would draw another value. Its
/// schedule stays the earlier one. Returns whether the settings differed.
pub(crate) fn keep_settings(earlier: &mut ResourceDesired, present: &Stored) -> bool {
    let ResourceDesired { type_name, properties: Expr::Plain(declared), .. } = earlier else { return false };
    if !is_generator(type_name) {
        return false;
    }
    let mut kept = present.comparable();
    if !settings_differ(type_name, declared, &kept) {
        return false;
    }
    if let Some(members) = kept.as_object_mut() {
        members.shift_remove(ROTATION);
        members.extend(declared.get(ROTATION).map(|schedule| (ROTATION.to_owned(), schedule.clone())));
    }
    *declared = kept;
    true
}

/// The path and the place of a property in the source. A resource that the source does not declare has only its label.
fn locate(desired: &Desired, resource: &ResourceDesired, path: &Path) -> (Path, Option<SourceRange>) {
    if resource.handling.follows.is_some() {
        return (Path::of([resource.label.as_str()]).join(path), None);
    }
    let full = resource.properties_path.join(path);
    let place = desired.source_map.place(&full);
    (full, place)
}

/// The resource that a reference in a stack names.
pub(crate) fn referent(within: &StackId, reference: &Ref) -> Option<ResourceKey> {
    let RefTarget::Resource { stack, type_name: Some(type_name), label } = &reference.to else { return None };
    let stack = stack.as_ref().map_or_else(|| within.clone(), |key| stack_id(&key.project, &key.name));
    Some((stack, type_name.clone(), label.clone()))
}

/// Adds the dummy values that a provider will be asked about; a key pair can take seconds. `matched` has the index of each
/// resource's row.
///
/// Providers plan with dummy values before the real ones exist.
async fn add_dummy_values(
    input: &mut FormaPlanInput,
    matched: &[Option<usize>],
    catalog: &TypeCatalog,
) -> Result<(), ControlError> {
    let wanted = asked_about(input, catalog);
    let resources: Vec<_> = input.desired.resources_mut().collect();
    for (resource, position) in resources.into_iter().zip(matched) {
        if !is_generator(&resource.type_name) || resource.handling.dummy_value.is_some() {
            continue;
        }
        let object = position.and_then(|position| input.rows[position].current.as_ref());
        let draws = object.and_then(|object| generator::generation(&object.sent))
            != generator::generation(&resource.properties);
        let Some(declared) = resource.properties.as_plain() else { continue };
        let Ok(settings) = Settings::read(&resource.type_name, declared) else { continue };
        if draws && (matches!(settings, Settings::Password(_)) || wanted.contains(&resource.label)) {
            resource.handling.dummy_value = Some(settings.dummy_value().await?);
        }
    }
    Ok(())
}

/// The generators whose values reach a resource whose provider takes part in planning.
fn asked_about(input: &FormaPlanInput, catalog: &TypeCatalog) -> BTreeSet<Label> {
    let mut generators = BTreeSet::new();
    for ((_, type_name, _), paths) in generated(input) {
        let abilities = catalog.abilities_of(&type_name);
        if abilities.plans || abilities.dry_runs {
            generators.extend(paths.into_values());
        }
    }
    generators
}
