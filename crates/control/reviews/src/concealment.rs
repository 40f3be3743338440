//! Masks, in the plan of a review, the values that have become secret since.
//!
//! A review keeps its plan as the API sent it. It is shown whole until it is closed, or its stacks have an operation.

use crate::Reviews;
use formwork_commands::records::stacks::secret_outputs::secret_output_names;
use formwork_core_model::reserved::SECRET_PLACEHOLDER;
use formwork_core_model::{Json, Path, Segment, StackId, mask, target_stack};
use formwork_deploy::approval::ReviewRecord;
use formwork_deploy::shared::secrets::later_secrets::{LaterSecrets, Moment, secrets_since};
use formwork_forma_model::stack_id;
use formwork_services::error::ControlError;
use serde_json::json;

/// The members that hold the whole properties of a resource.
const PROPERTIES: [&str; 2] = ["desired", "current"];
/// The members that hold a value of the property that their object names.
const VALUES: [&str; 5] = ["before", "after", "value", "was", "is"];
/// The first number for a secret among the values of a changed property. The plan's own numbers count from 0.
const FIRST_SECRET: usize = 1_000_000;

/// A value in a plan.
struct ShownValue<'a> {
    value: &'a mut Json,
    /// Its path among its resource's properties.
    at: Path,
    /// The paths of that resource's secrets.
    places: Vec<Path>,
    /// Whether it is a side of a changed property, in which equal secrets have equal numbers.
    is_numbered: bool,
}

impl Reviews {
    /// Masks the outputs and the properties in a review's stored plan that have become secret since its submission.
    pub(crate) async fn conceal_later_secrets(
        &self,
        record: &ReviewRecord,
        plan: &mut Json,
    ) -> Result<(), ControlError> {
        let ReviewRecord { project, doc, .. } = record;
        let mut stacks: Vec<StackId> = match &doc.formation {
            Some(formation) => vec![formation.clone()],
            None => {
                doc.stacks.iter().map(|name| stack_id(project, name)).chain([target_stack(project)]).collect()
            }
        };
        // A new formation gets its id when it is deployed.
        if let Some(operation) = &doc.operation {
            stacks.extend(
                self.services.reader.operation(operation).await?.into_iter().flat_map(|record| record.stacks),
            );
        }
        let outputs = secret_output_names(&*self.services.reader, &stacks).await?;
        let settings = plan.pointer_mut("/plan/settings").and_then(Json::as_array_mut);
        for setting in settings.into_iter().flatten().filter(|setting| setting["kind"] == "output") {
            if outputs.iter().any(|name| setting["name"] == *name) {
                for side in ["before", "after"] {
                    if let Some(value) = setting.get_mut(side) {
                        *value = json!({ SECRET_PLACEHOLDER: null });
                    }
                }
            }
        }
        let mut secrets =
            secrets_since(&self.services, &stacks, Moment { operation: None, at: record.created_at }).await?;
        if !secrets.is_empty() {
            conceal(plan, &mut secrets);
        }
        Ok(())
    }
}

/// Masks the secrets in a rendered plan: the property values first, then any copies in other strings.
fn conceal(plan: &mut Json, secrets: &mut LaterSecrets) {
    let mut values = Vec::new();
    collect(plan, &[], secrets, &mut values);
    for shown in &values {
        secrets.index.learn(shown.value, &shown.at, &shown.places);
    }
    let mut numbered: Vec<Json> = Vec::new();
    for ShownValue { value, at, places, is_numbered } in values {
        for path in secrets.index.find(value, &at, &places) {
            let Some(secret) = path.get_mut(value) else { continue };
            if !numbered.contains(secret) && is_numbered {
                numbered.push(secret.clone());
            }
            let number = numbered.iter().position(|known| known == secret).filter(|_| is_numbered);
            *secret = number.map_or_else(mask, |number| json!({ SECRET_PLACEHOLDER: FIRST_SECRET + number }));
        }
    }
    secrets.index.redact_all(plan);
}

/// Finds the values of properties in a part of a plan. `places` are the paths of the secrets of the resource that it is
/// about.
fn collect<'a>(part: &'a mut Json, places: &[Path], secrets: &LaterSecrets, found: &mut Vec<ShownValue<'a>>) {
    let own = part["logical_id"].as_str().map(|label| secrets.of_label(None, label));
    let places = own.as_deref().unwrap_or(places);
    let name = part["name"].as_str().map(|name| Path::of([name]));
    let property = name.clone().or_else(|| property_path(&part["path"]));
    match part {
        Json::Array(items) => items.iter_mut().for_each(|item| collect(item, places, secrets, found)),
        Json::Object(members) => {
            // The known parts of a text are its literals.
            if name.as_ref().is_some_and(|name| places.iter().any(|place| name.contains(place))) {
                members.shift_remove("partial_texts");
            }
            for (key, value) in members {
                let at = match &property {
                    Some(at) if VALUES.contains(&key.as_str()) => at.clone(),
                    _ if PROPERTIES.contains(&key.as_str()) => Path::root(),
                    _ => {
                        collect(value, places, secrets, found);
                        continue;
                    }
                };
                found.push(ShownValue { value, at, places: places.to_vec(), is_numbered: name.is_some() });
            }
        }
        _ => {}
    }
}

/// A path as drift has it: as a list of segments, or as a JSON pointer.
fn property_path(path: &Json) -> Option<Path> {
    let Some(pointer) = path.as_str() else { return serde_json::from_value(path.clone()).ok() };
    let segment = |text: &str| match text.parse() {
        Ok(index) => Segment::Index(index),
        Err(_) => Segment::Key(text.replace("~1", "/").replace("~0", "~").into()),
    };
    Some(pointer.split('/').skip(1).map(segment).collect())
}
