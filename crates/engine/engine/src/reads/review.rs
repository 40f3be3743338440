//! Asks plugins to review the updates, replacements and deletes of a plan before it is applied.

use crate::calls::answer::RawResponse;
use crate::calls::bounded;
use crate::concurrency::Requester;
use crate::reads::observe::Observer;
use crate::secrets::inject::{FilledProperties, without_secrets};
use crate::secrets::redact::OperationRedactor;
use crate::targets::Config;
use formwork_core_model::{
    Action, ActorId, Condition, DeletionPolicy, InputLeaf, Inputs, Json, Object, Observation, Plan, Planned,
    Row, RowId, Secret, SecretSlots, Step, StepId, Stored, TargetName, Tree, TypeName,
};
use formwork_planner::IgnoredChanges;
use formwork_plugin::{CallContext, ChangeKind, Review, ReviewRequest};
use futures_util::future::join_all;
use std::collections::{BTreeMap, HashMap};

/// The number of concurrent reviews. They are not rate-limited, because most plugins answer without calling their
/// provider.
const PARALLEL: usize = 8;
/// How long one review may take, in milliseconds.
const TIMEOUT_MILLIS: u64 = 30_000;
/// The maximum number of warnings, and of rejections, kept from one review.
const MAX_MESSAGES: usize = 100;

/// A plan to be reviewed.
#[derive(Clone, Copy, Debug)]
pub struct ReviewPlan<'a> {
    /// The caller.
    pub actor: &'a ActorId,
    /// The caller's W3C trace context.
    pub trace: Option<&'a str>,
    /// The plan.
    pub plan: &'a Plan,
    /// The steps to review; those that change no existing object are skipped.
    pub steps: &'a [&'a Step],
    /// The rows of the steps and of their targets.
    pub rows: &'a [Row],
    /// The reads that the plan was made from.
    pub observed: &'a BTreeMap<RowId, Observation>,
    /// The plaintexts of the plan's secrets.
    pub secrets: &'a SecretSlots,
}

/// A step with the object that it changes.
struct ReviewedChange<'a> {
    step: &'a Step,
    row: &'a Row,
    object: &'a Object,
    kind: ChangeKind,
}

impl<'a> ReviewedChange<'a> {
    /// The change that a step makes to an existing object; `None` if it makes none that needs a review.
    fn from_step(step: &'a Step, rows: &HashMap<&RowId, &'a Row>) -> Option<Self> {
        let id = step.row.existing()?;
        let row = *rows.get(id)?;
        let deletes = step.deletion_policy == DeletionPolicy::Delete;
        let (kind, object) = match (&step.action, &step.when) {
            (_, Condition::Collided(_)) => return None,
            (Action::Update, _) => (ChangeKind::Update, row.current.as_ref()?),
            (Action::Replace, _) if deletes => {
                let object = row.current.as_ref()?;
                // The properties of another type mean nothing to this object's plugin.
                let is_retyped = object.type_name != step.type_name;
                (if is_retyped { ChangeKind::Delete } else { ChangeKind::Replace }, object)
            }
            (Action::Delete { replacing: false }, _) => (ChangeKind::Delete, row.current.as_ref()?),
            (Action::Cleanup { native_id: Some(id) }, Condition::Always) if deletes => {
                (ChangeKind::Delete, formwork_engine_core::object_for_step(row, step, id)?)
            }
            _ => return None,
        };
        Some(Self { step, row, object, kind })
    }

    /// Builds the plugin's request: the object's prior properties and, unless it is deleted, the planned ones.
    fn request(&self, config: Secret<Json>, plan: ReviewPlan<'_>) -> ReviewRequest {
        let Self { step, object, kind, .. } = *self;
        let is_delete = kind == ChangeKind::Delete;
        let prior = if is_delete { &object.echo } else { step.before.as_ref().unwrap_or(&object.echo) };
        let live = self.with_live_values(plan);
        let (prior, after) =
            live.as_ref().map_or((prior, step.after.as_ref()), |(live, after)| (*live, Some(after)));
        let mut request =
            ReviewRequest::new(kind, object.type_name.clone(), object.native_id.clone(), config)
                .with_prior(without_secrets(prior));
        if !is_delete && let Some(after) = after {
            set_desired(&mut request, after, step.inputs.as_ref(), plan.secrets);
        }
        request
    }

    /// For an update with `ignoreChanges`, the live object and the properties that will be sent. The step has neither: at
    /// the ignored paths it keeps the values of the last apply.
    fn with_live_values<'p>(&'p self, plan: ReviewPlan<'p>) -> Option<(&'p Stored, Planned)> {
        if self.kind != ChangeKind::Update {
            return None;
        }
        let ignored = IgnoredChanges::from_metadata(&self.step.metadata)?;
        let schema = &plan.plan.types.get(&self.step.type_name)?.schema;
        let live = match plan.observed.get(&self.row.id) {
            Some(Observation::Present { properties, .. }) => properties,
            _ => &self.object.echo,
        };
        Some((live, ignored.planned_with_live(schema, self.step.after.as_ref()?, live)))
    }
}

/// Adds the planned properties to a request, with the secrets whose plaintexts the plan has.
fn set_desired(request: &mut ReviewRequest, after: &Planned, inputs: Option<&Inputs>, secrets: &SecretSlots) {
    let desired = FilledProperties::new(after, |path, _| match inputs?.at(path)? {
        Tree::Leaf(InputLeaf::Secret { slot, .. }) => {
            secrets.get(&slot).map(|secret| secret.expose().clone())
        }
        other => other.into_plain(),
    });
    request.secret_paths = desired.secret_paths;
    request.unknown_paths = desired.unknown_paths;
    request.desired_properties = Some(desired.value);
}

impl Observer {
    /// The reviews that have a warning or a rejection, by step.
    pub(crate) async fn review(&self, request: ReviewPlan<'_>) -> BTreeMap<StepId, Review> {
        let rows: HashMap<&RowId, &Row> = request.rows.iter().map(|row| (&row.id, row)).collect();
        let changes: Vec<ReviewedChange<'_>> =
            request.steps.iter().filter_map(|step| ReviewedChange::from_step(step, &rows)).collect();
        // One row for each target in use is enough to find its configuration.
        let samples: BTreeMap<_, _> =
            changes.iter().map(|change| ((&change.row.stack, &change.object.target), change)).collect();
        let sample =
            |change: &ReviewedChange<'_>| Row { current: Some(change.object.clone()), ..change.row.clone() };
        let samples: Vec<Row> = samples.into_values().map(sample).collect();
        let targets: Vec<Row> = request.rows.iter().filter(|row| row.is_target()).cloned().collect();
        let configs = self.configs(&samples, &targets, &SecretSlots::new()).await;
        let declarations = changes.iter().filter_map(|change| change.step.after.as_ref());
        let redactor = OperationRedactor::new(request.secrets).with_public(declarations);

        let mut reviews = BTreeMap::new();
        // After a failure, skip the other reviews for that type and target, or each would wait for its deadline.
        let mut failures: BTreeMap<(&TypeName, &TargetName), String> = BTreeMap::new();
        let no_target = Ok(Config::default());
        for chunk in changes.chunks(PARALLEL) {
            let mut calls = Vec::with_capacity(chunk.len());
            for change in chunk {
                let earlier = failures.get(&(&change.object.type_name, &change.object.target.name)).cloned();
                let config = configs.get(&(change.row.stack.clone(), change.object.target.clone()));
                let config = config.unwrap_or(&no_target);
                let redactor = &redactor;
                calls.push(async move {
                    match (earlier, config) {
                        (Some(reason), _) => Err(reason),
                        (None, Err(failure)) => Err(failure.message.clone()),
                        (None, Ok(config)) => {
                            let choice = self.shared.versions().for_reading(&change.row.stack).await;
                            choice.scope(self.review_one(request, change, config, redactor)).await
                        }
                    }
                });
            }
            for (change, answer) in chunk.iter().zip(join_all(calls).await) {
                let review = answer.unwrap_or_else(|reason| {
                    let warning = format!("the plugin could not check this change: {reason}");
                    failures.insert((&change.object.type_name, &change.object.target.name), reason);
                    Review::default().warn(warning)
                });
                if review != Review::default() {
                    reviews.insert(change.step.id, review);
                }
            }
        }
        reviews
    }

    /// Requests one review and redacts its messages. The error is the reason that the plugin gave no review.
    async fn review_one(
        &self,
        request: ReviewPlan<'_>,
        change: &ReviewedChange<'_>,
        config: &Config,
        redactor: &OperationRedactor,
    ) -> Result<Review, String> {
        // A missing plugin is reported by the planner.
        let Some(plugin) = self.shared.registry.plugin(&change.object.type_name) else {
            return Ok(Review::default());
        };
        let _turn = Requester::turn().await;
        let context = CallContext {
            stack: Some(change.row.stack.clone()),
            row: Some(change.row.id.clone()),
            label: Some(change.step.label.clone()),
            trace: request.trace.map(str::to_owned),
            ..self.context(TIMEOUT_MILLIS)
        };
        let call = plugin.review_change(&context, change.request(config.for_plugin(&*plugin), request));
        let redacted = |text: &str| {
            let of_target = OperationRedactor::clone(&config.redactor).with_public(&change.step.after);
            redactor.text(&of_target.text(text))
        };
        let mut review = match bounded(plugin.namespace(), TIMEOUT_MILLIS, call).await {
            RawResponse::Answer(answer) => answer.map_err(|error| redacted(&error.to_string()))?,
            RawResponse::Deadline => return Err(format!("no response within {} s", TIMEOUT_MILLIS / 1000)),
        };
        let left_out = review.warnings.len().saturating_sub(MAX_MESSAGES);
        review.warnings.truncate(MAX_MESSAGES);
        review.rejections.truncate(MAX_MESSAGES);
        for text in review
            .warnings
            .iter_mut()
            .chain(review.rejections.iter_mut().map(|rejection| &mut rejection.message))
        {
            *text = redacted(text);
        }
        if left_out > 0 {
            review.warnings.push(format!("{left_out} more warnings"));
        }
        Ok(review)
    }
}
