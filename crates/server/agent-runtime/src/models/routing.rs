//! Chooses the model to call, with retries and fallbacks.
//!
//! A model route is an ordered list of targets, each a provider and a model. A target that fails repeatedly is skipped
//! for a cooldown period (a circuit breaker).

use super::provider::{Class, Endpoint, FailureFacts};
use super::{Binding, Completion, OnText, Prompt};
use crate::usage::{self, Attribution, ModelUse};
use crate::whole::Whole;
use crate::{Code, Error, Result, Runtime};
use formwork_model::{ErrorCode, Json, ProjectId};
use formwork_rules::Backoff;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::json;
use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long one request may take, unless its target says otherwise. A local model can be this slow.
const TIMEOUT: Duration = Duration::from_secs(600);
/// How often a provider is asked again without a route.
const RETRIES: u64 = 2;
const MOST_ATTEMPTS: usize = 10;
const BACKOFF: Backoff = Backoff::from_millis(250, 20_000);

/// For each provider and model of a route: its failures in a row, and the time of the last.
#[derive(Debug, Default)]
struct State(Mutex<HashMap<(String, String), (u64, Instant)>>);

struct Target {
    endpoint: Endpoint,
    timeout: Duration,
    retries: u64,
}

impl Target {
    /// The provider's id and the model, under which failures are counted.
    fn key(&self) -> (String, String) {
        (self.endpoint.settings.id.clone(), self.endpoint.settings.model.clone())
    }
}

/// The properties of a `model_route`.
#[derive(Deserialize)]
struct RouteProperties {
    targets: Vec<DeclaredTarget>,
    #[serde(default)]
    retry_on: Vec<Class>,
    failure_threshold: Option<Whole>,
    cooldown_seconds: Option<Whole>,
}

#[derive(Deserialize)]
struct DeclaredTarget {
    ai_provider_id: String,
    model: Option<String>,
    timeout_seconds: Option<f64>,
    max_retries: Option<Whole>,
}

struct Route {
    id: String,
    retry_on: Vec<Class>,
    failure_threshold: u64,
    cooldown: Duration,
}

/// The models of a binding.
pub(crate) struct Models {
    targets: Vec<Target>,
    route: Option<Route>,
}

/// A model's answer, and how it came about.
pub(crate) struct RoutedAnswer {
    pub(crate) completion: Completion,
    pub(crate) used: ModelUse,
    /// The route's decisions; null without a route.
    pub(crate) routing: Json,
}

/// Loads a provider, and checks its settings for a model.
async fn endpoint(runtime: &Runtime, project: &ProjectId, id: &str, model: Option<&str>) -> Result<Endpoint> {
    let missing = || Error::wire(ErrorCode::AiProviderNotFound, format!("AI provider '{id}' not found."));
    Endpoint::from_record(
        runtime,
        &runtime.find(project, "ai_provider", id).await?.ok_or_else(missing)?,
        model,
    )
}

impl Models {
    /// Looks up the route or provider, and checks its settings.
    pub(crate) async fn from_binding(
        runtime: &Runtime,
        project: &ProjectId,
        binding: &Binding,
    ) -> Result<Self> {
        // A route takes precedence over a provider. With neither, the project's default route is used.
        let id = match (&binding.model_route_id, &binding.ai_provider_id) {
            (Some(route), _) => route.clone(),
            (None, Some(provider)) => {
                let endpoint = endpoint(runtime, project, provider, binding.model.as_deref()).await?;
                let targets = vec![Target { endpoint, timeout: TIMEOUT, retries: RETRIES }];
                return Ok(Self { targets, route: None });
            }
            (None, None) => runtime.settings(project).await?.default_model_route_id.ok_or_else(|| {
                let message = "There is no model to ask: name an `ai_provider_id` or a `model_route_id`, or set the \
                               project's `default_model_route_id`";
                Error::new(Code::AiProviderMisconfigured, message)
            })?,
        };
        if binding.model.is_some() {
            return Err(Error::invalid(
                "`model` cannot be used with a model route: each target names its own",
            ));
        }
        let missing = || Error::wire(ErrorCode::ModelRouteNotFound, format!("Model route '{id}' not found."));
        let record = runtime.find(project, "model_route", &id).await?.ok_or_else(missing)?;
        let route: RouteProperties = runtime.open_as(&record)?;
        let mut targets = Vec::new();
        for target in route.targets {
            let seconds = target.timeout_seconds.map(|seconds| seconds.clamp(0.001, 3600.0));
            targets.push(Target {
                endpoint: endpoint(runtime, project, &target.ai_provider_id, target.model.as_deref()).await?,
                timeout: seconds.map_or(TIMEOUT, Duration::from_secs_f64),
                retries: target.max_retries.map_or(0, |number| number.0),
            });
        }
        let route = Route {
            id,
            retry_on: route.retry_on,
            failure_threshold: route.failure_threshold.map_or(3, |number| number.0),
            cooldown: Duration::from_secs(route.cooldown_seconds.map_or(60, |number| number.0)),
        };
        Ok(Self { targets, route: Some(route) })
    }

    /// The first target's model, which is asked first unless it is cooling down.
    pub(crate) fn first_model(&self) -> &str {
        self.targets.first().map_or("", |target| &target.endpoint.settings.model)
    }

    /// Calls the models as [`Self::ask`] does, and records the usage. The answer may be cut off or empty.
    pub(crate) async fn complete(
        &self,
        runtime: &Runtime,
        attribution: &Attribution,
        prompt: &Prompt,
        on_text: Option<OnText<'_>>,
    ) -> Result<Completion> {
        let RoutedAnswer { completion, used, .. } = Box::pin(self.ask(runtime, prompt, on_text)).await?;
        let attribution = attribution.clone();
        runtime.write(move |tx| usage::record(tx, &attribution, &used)).await?;
        Ok(completion)
    }

    /// The indexes of the targets that are not cooling down, or the first target if all are.
    fn available_targets(&self, state: &State) -> Vec<usize> {
        let failures = state.0.lock();
        let rests = |target: &Target| {
            let known = self.route.as_ref().zip(failures.get(&target.key()));
            known.is_some_and(|(route, (count, last))| {
                *count >= route.failure_threshold && last.elapsed() < route.cooldown
            })
        };
        let available_targets: Vec<usize> =
            (0..self.targets.len()).filter(|index| !rests(&self.targets[*index])).collect();
        if available_targets.is_empty() {
            (0..self.targets.len()).take(1).collect()
        } else {
            available_targets
        }
    }

    /// Updates a target's count of failures, and returns whether another attempt may follow. `class` is `None` after a
    /// success, or a failure that is not worth retrying. Such a failure may be the request's fault, so it leaves the
    /// count as it is.
    fn record_attempt(&self, state: &State, target: &Target, succeeded: bool, class: Option<Class>) -> bool {
        let Some(route) = &self.route else { return class.is_some() };
        if succeeded {
            state.0.lock().remove(&target.key());
        } else if class.is_some() {
            let mut failures = state.0.lock();
            let (count, last) = failures.entry(target.key()).or_insert((0, Instant::now()));
            *count += 1;
            *last = Instant::now();
        }
        class.is_some_and(|class| route.retry_on.contains(&class))
    }

    /// Tries each target in order, with its retries, until one answers. A stream that has delivered text is not tried
    /// again.
    pub(crate) async fn ask(
        &self,
        runtime: &Runtime,
        prompt: &Prompt,
        on_text: Option<OnText<'_>>,
    ) -> Result<RoutedAnswer> {
        // Track whether any text has reached the client, since another attempt would repeat it.
        let spoke = AtomicBool::new(false);
        let tell = |text: &str| {
            spoke.store(true, Ordering::Relaxed);
            if let Some(on_text) = on_text {
                on_text(text);
            }
        };
        let tell: Option<OnText<'_>> = if on_text.is_some() { Some(&tell) } else { None };
        let mut attempts = Vec::new();
        let mut last = Error::new(Code::AiProviderError, "The model route has no targets");
        'targets: for (fallbacks, index) in self.available_targets(runtime.state()).into_iter().enumerate() {
            let target = &self.targets[index];
            let (ai_provider_id, model) = target.key();
            for retry in 0..=target.retries {
                if retry > 0 {
                    tokio::time::sleep(pause(retry, &last)).await;
                }
                let answered = target.endpoint.ask(runtime, prompt, tell, target.timeout).await;
                let class =
                    answered.as_ref().err().and_then(|error| FailureFacts::from_error(error).error_class);
                let goes_on = self.record_attempt(runtime.state(), target, answered.is_ok(), class);
                attempts.push(json!({
                    "target_index": index, "ai_provider_id": ai_provider_id, "model": model, "error_class": class,
                }));
                match answered {
                    Ok(completion) => {
                        let provider = target.endpoint.settings.kind.as_str().to_owned();
                        let tokens = completion.tokens;
                        let used = ModelUse { ai_provider_id, provider, model, tokens };
                        let routing = self.routing(Some(index), fallbacks, &attempts);
                        return Ok(RoutedAnswer { completion, used, routing });
                    }
                    Err(error) if self.route.is_some() => {
                        last = error.with("routing", self.routing(None, fallbacks, &attempts));
                    }
                    Err(error) => last = error,
                }
                // A failure that is not retryable also rules out the remaining targets.
                if !goes_on || spoke.load(Ordering::Relaxed) || attempts.len() >= MOST_ATTEMPTS {
                    break 'targets;
                }
            }
        }
        Err(last)
    }

    /// The record of a route's attempts, or null without a route. `index` is the target that answered.
    fn routing(&self, index: Option<usize>, fallbacks: usize, attempts: &[Json]) -> Json {
        let Some(route) = &self.route else { return Json::Null };
        json!({ "route_id": route.id, "target_index": index, "fallbacks": fallbacks, "attempts": attempts })
    }
}

/// The pause before a retry, counted from 1: what the provider asked for, else twice the one before.
fn pause(retry: u64, last: &Error) -> Duration {
    let asked = FailureFacts::from_error(last).retry_after_seconds.map(Duration::from_secs);
    let doublings = u32::try_from(retry - 1).unwrap_or(u32::MAX);
    asked.unwrap_or(BACKOFF.delay(doublings)).min(BACKOFF.max)
}
