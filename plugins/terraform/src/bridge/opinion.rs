//! Has the provider plan a declaration. The result is an [`Opinion`]: the changed properties, the paths that force a
//! replacement, and warnings.

use super::existing::{Found, Lookup};
use super::report::report;
use super::{Bridge, expiry};
use crate::calls::{Planned, ProviderSession};
use crate::declared::CheckedDeclaration;
use crate::failure::Failure;
use crate::naming::DEPENDS_ON_KEY;
use crate::object::Object;
use crate::schema::{AttributeKind, Block, Type};
use crate::type_facts::{ExistenceProbe, FACTS};
use crate::value::Value;
use crate::value::changes::{Change, changes, same};
use crate::value::paths::{SecretPatterns, is_write_only};
use formwork_core_model::reserved::{AS_SHOWN, FIND_EXISTING, REPORT};
use formwork_model::{Json, Path};
use formwork_plugin::{Finding, FindingCode, Opinion, PlanChangeRequest, PropertyChange};

const WRITE_ONLY_IGNORED: &str =
    "does not send the new write-only value; to send it, also change the attribute that holds its version";

impl Bridge {
    /// Plans a create or an update with the provider, and changes nothing. A data source is only validated.
    pub(super) async fn opinion(&self, request: &PlanChangeRequest) -> Result<Opinion, Failure> {
        let PlanChangeRequest { resource_type, target_config, unknown_paths, secret_paths, .. } = request;
        let properties = request.properties.expose();
        let (mut session, declared) =
            self.session_for(resource_type, target_config, properties, unknown_paths, secret_paths).await?;
        let mut opinion = Opinion::default();
        if session.kind.is_data_source {
            session.validate(&declared.config).await?;
            opinion.warnings = session.warnings;
            return Ok(opinion);
        }
        let seen = request.prior_properties.as_ref();
        let waits = request.pending_dependencies
            || properties[DEPENDS_ON_KEY].as_array().is_some_and(|all| !all.is_empty());
        if seen.is_some_and(|seen| seen[FIND_EXISTING] == true) {
            let finding = Box::pin(self.find_existing(&mut session, &declared, request, waits)).await?;
            opinion.findings.extend(finding);
            return Ok(opinion);
        }
        let prior = match &request.native_id {
            Some(native_id) => session.find(native_id, request.private.as_ref()).await?.unwrap_or_default(),
            None => Object::default(),
        };
        let (mut planned, replace_paths) = plan_with_guesses(&mut session, &prior, &declared).await?;
        mark_dynamic_outputs_unknown(&session.kind.schema.block, &mut planned);
        opinion.replace_paths = replace_paths;
        let mut hidden = declared.notes(&planned.object.state).hidden;
        hidden.extend(&prior.notes.hidden);
        opinion.changes = shown_changes(&session, &prior, &planned, &hidden, &opinion.replace_paths);
        drop_default_tags(&mut opinion.changes, seen.filter(|_| request.native_id.is_some()));
        let report = seen
            .is_some_and(|seen| seen[REPORT] == true)
            .then(|| report(&session.kind.schema, &prior, &planned, &hidden, &opinion.replace_paths));
        let has_new_write_only = planned.has_new_write_only;
        // The apply can reuse the plan of a create whose values are all known and that waits for nothing.
        if request.native_id.is_none() && !waits && declared.config.is_known() {
            self.0.recent_plans.keep(&session, &declared, planned);
        }
        opinion.warnings = session.warnings;
        if opinion.changes.is_empty() && has_new_write_only {
            opinion.warnings.push(WRITE_ONLY_IGNORED.to_owned());
        }
        opinion.changes.extend(report);
        Ok(opinion)
    }

    /// Looks for the object of a create, and keeps the result for the apply that follows.
    async fn find_existing(
        &self,
        session: &mut ProviderSession,
        declared: &CheckedDeclaration,
        request: &PlanChangeRequest,
        waits: bool,
    ) -> Result<Option<Finding>, Failure> {
        let Some(lookup) = Lookup::from_config(session, &declared.config) else { return Ok(None) };
        let recent = &self.0.recent_plans;
        let planned = match recent.get(session, declared) {
            Some(planned) => planned,
            None => plan_with_guesses(session, &Object::default(), declared).await?.0,
        };
        let name = lookup.name(session, &planned);
        let is_shown = request.prior_properties.as_ref().is_some_and(|seen| seen[AS_SHOWN] == true);
        let found = match recent.take_found(session, &name).filter(|_| is_shown) {
            Some(found) => found,
            None => self.look(&lookup, session, &planned, &request.target_config).await,
        };
        let finding = match &found {
            Found::Nothing { .. } => None,
            Found::Unknown | Found::Expected => Some(Finding::new(FindingCode::MayOverwrite)),
            Found::Equal => Some(Finding::new(FindingCode::AlreadyAsDeclared)),
            Found::Other { import_id: Some(id), .. } => {
                Some(Finding::new(FindingCode::AlreadyExists).about(id))
            }
            Found::Other { import_id: None, .. } => Some(Finding::new(FindingCode::AlreadyExists)),
        };
        let is_shared = match found {
            // A file costs no request, so the create looks again.
            _ if matches!(lookup, Lookup::Probe(ExistenceProbe::File)) => false,
            // An earlier step may delete the object, or create the parent whose absence has failed the lookup.
            Found::Other { .. } => false,
            Found::Unknown => !waits && declared.config.is_known(),
            Found::Nothing { .. } | Found::Expected | Found::Equal => true,
        };
        if is_shared {
            recent.keep_found(session, &name, found);
        }
        Ok(finding)
    }
}

/// Like [`plan_or_replace`], but first guesses that unknown values inside dynamic attributes are strings.
///
/// Terraform knows the type of each unknown value, and some providers rely on that. Formwork's references have no type.
async fn plan_with_guesses(
    session: &mut ProviderSession,
    prior: &Object,
    declared: &CheckedDeclaration,
) -> Result<(Planned, Vec<Path>), Failure> {
    if !declared.config.is_known() && session.kind.value_type.has_dynamic() {
        match plan_or_replace(session, prior, declared, Some(&Type::String)).await {
            Err(Failure::Rejected(_)) => {}
            other => return other,
        }
    }
    plan_or_replace(session, prior, declared, None).await
}

/// Marks the dynamic outputs as unknown while a dynamic input is partly unknown. A provider may plan their old values,
/// which the plan with final values would then contradict.
fn mark_dynamic_outputs_unknown(block: &Block, planned: &mut Planned) {
    let dynamic =
        || block.attributes.iter().filter(|(_, found)| found.kind == AttributeKind::Plain(Type::Dynamic));
    if let Value::Map(state) = &mut planned.object.state
        && dynamic().any(|(name, _)| !planned.config.get(name).is_known())
    {
        let outputs = dynamic().filter(|(name, found)| found.computed && planned.config.get(name).is_null());
        state.extend(outputs.map(|(name, _)| (name.clone(), Value::Unknown)));
    }
}

/// The plan, and the paths that force a replacement. The new object of a replacement is planned like any create.
async fn plan_or_replace(
    session: &mut ProviderSession,
    prior: &Object,
    declared: &CheckedDeclaration,
    guess: Option<&Type>,
) -> Result<(Planned, Vec<Path>), Failure> {
    let mut planned = plan(session, prior, declared, guess).await?;
    let mut replace_paths = without_id(std::mem::take(&mut planned.replace_paths), &declared.config);
    if replace_paths.is_empty()
        && !prior.state.is_null()
        && let Some(replacing) = FACTS.replacing_values.for_type(&session.kind.name)
    {
        let unknown = replacing.attributes.iter().filter(|name| !planned.config.get(name).is_known());
        replace_paths.extend(unknown.map(|name| Path::of([name.as_str()])));
    }
    if !replace_paths.is_empty() {
        planned = plan(session, &Object::default(), declared, guess).await?;
    }
    Ok((planned, replace_paths))
}

/// Validates a declaration and plans it: as an update of `prior`, or as a create if that is null. `guess` is the type of
/// unknown values inside dynamic ones.
pub(super) async fn plan(
    session: &mut ProviderSession,
    prior: &Object,
    declared: &CheckedDeclaration,
    guess: Option<&Type>,
) -> Result<Planned, Failure> {
    let config = guess.map_or_else(|| declared.config.clone(), |guess| declared.config.guessing(guess));
    // An existing object may lack its write-only values, as after an import, as long as nothing changes.
    let mut missing = Vec::new();
    if !prior.state.is_null() && declared.lacks_write_only {
        missing = session.validate_existing(&config).await?;
    } else if !declared.was_validated(&prior.notes) {
        session.validate(&config).await?;
    }
    let mut planned = session.plan_ignoring(prior, config, &declared.ignored).await?;
    if let Some(name) = missing.first()
        && !same(&prior.state, &planned.object.state)
    {
        return Err(Failure::rejected(format!(
            "the object cannot be changed without the write-only value `{name}`, which no state holds; declare it"
        )));
    }
    let end =
        expiry::expiry_replace_path(session, prior).await?.filter(|end| !planned.replace_paths.contains(end));
    planned.replace_paths.extend(end);
    Ok(planned)
}

/// Removes an undeclared `id` from several paths that force a replacement. The older SDK names it with every
/// replacement, although it is the effect and not the cause.
fn without_id(mut paths: Vec<Path>, config: &Value) -> Vec<Path> {
    if paths.len() > 1 && config.get("id").is_null() {
        paths.retain(|path| *path != Path::of(["id"]));
    }
    paths
}

/// The changes that the plan shows.
///
/// The older SDK also turns nulls into zero values whenever it plans anything. That is noise beside a real change.
fn shown_changes(
    session: &ProviderSession,
    prior: &Object,
    planned: &Planned,
    hidden: &SecretPatterns,
    replace_paths: &[Path],
) -> Vec<PropertyChange> {
    let mut found = changes(&session.kind.schema.block, &prior.state, &planned.object.state, hidden);
    let is_noise = |Change { change, is_respelling }: &Change| {
        *is_respelling
            && !replace_paths.iter().any(|path| path.contains(&change.path) || change.path.contains(path))
    };
    if planned.is_legacy && !prior.state.is_null() && !found.iter().all(is_noise) {
        found.retain(|change| !is_noise(change));
    }
    // A write-only value is null in both states.
    let rotated = replace_paths.iter().filter(|path| is_write_only(&session.kind.schema.block, path));
    let rotated = rotated.map(|path| PropertyChange::new(path.clone(), None, None).into_secret());
    found.into_iter().map(|found| found.change).chain(rotated).collect()
}

/// Removes the changes of `tags` that only a changed default tag causes.
///
/// The provider reads the old default tag into `tags`, and plans to remove it there. The properties that Formwork has
/// `seen` never had it, and the change of `tags_all` already shows all that happens.
fn drop_default_tags(changes: &mut Vec<PropertyChange>, seen: Option<&Json>) {
    let own = Path::of(["tags"]);
    let all = Path::of(["tags_all"]);
    let Some(seen) = seen else { return };
    if !changes.iter().any(|change| all.contains(&change.path)) {
        return;
    }
    let is_set =
        |value: &&Json| !value.is_null() && value.as_object().is_none_or(|members| !members.is_empty());
    changes.retain(|change| {
        !own.contains(&change.path)
            || change.secret
            || change.unknown
            || change.path.get(seen).filter(is_set) != change.after.as_ref().filter(is_set)
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_old_default_tag_is_not_removed_from_tags_that_never_had_it() {
        let seen = json!({"tags": {"Name": "logs"}});
        let kept = |paths: &[[&str; 2]]| {
            let removal = |path: &[&str; 2]| PropertyChange::new(Path::of(*path), Some(json!("1")), None);
            let mut changes: Vec<_> = paths.iter().map(removal).collect();
            drop_default_tags(&mut changes, Some(&seen));
            changes.iter().map(|change| change.path.to_string()).collect::<Vec<_>>().join(" ")
        };
        let all = [["tags", "release"], ["tags", "Name"], ["tags_all", "release"]];
        assert_eq!(kept(&all), "tags.Name tags_all.release");
        assert_eq!(kept(&all[..1]), "tags.release", "a plan must not become empty");
    }
}
