//! Asks providers the planner's questions, in parallel. Secrets are decrypted for each question and redacted from
//! its answer.

mod report;
mod secrets;

use crate::calls::answer::{QueryError, response_or_error};
use crate::calls::rate::Share;
use crate::concurrency::{Purpose, Requester};
use crate::private::{FreshPrivate, send_reads, with_requests};
use crate::progress::{self, CallKind};
use crate::reads::observe::Observer;
use crate::reads::scope;
use crate::secrets::data::{DataSecrecy, add_declared};
use crate::secrets::inject::without_secrets;
use crate::secrets::redact::OperationRedactor;
use crate::secrets::to_digests::{SecretPlaces, is_listed, secret_places};
use crate::targets::Config;
use crate::terraform::config::is_confinable;
use crate::terraform::roots::share_root;
use formwork_core_model::reserved::{ANNOUNCED_HOOKS, CODE_CHANGE, PUBLIC_TEXTS, REPORT};
use formwork_core_model::{
    ActorId, Catalog, Desired, ErrorCode, Failure, INPUT_DEPTH, Json, Path, ProjectId, ResourceKind, Row,
    Secret, Segment, TargetName, depth, group,
};
use formwork_planner::{GroupReads, Opinion, ProviderChange, Question, QuestionKey, SecretOutputs, data_id};
use formwork_plugin::{
    CallContext, DataRequest, Finding, PlanChangeRequest, PropertyChange, PropertyProblem, ResourcePlugin,
};
use futures_util::FutureExt as _;
use parking_lot::Mutex;
use secrets::SecretResolver;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The maximum number of problems, and of warnings, kept from one answer.
const MAX_MESSAGES: usize = 100;

/// A batch of the planner's questions.
#[derive(Clone, Copy)]
pub struct AskRequest<'a> {
    /// The project.
    pub project: &'a ProjectId,
    /// The caller.
    pub actor: &'a ActorId,
    /// The caller's W3C trace context.
    pub trace: Option<&'a str>,
    /// The questions.
    pub questions: &'a [Question],
    /// The source that is planned, if there is one. A data source may return its secrets.
    pub desired: Option<&'a Desired>,
    /// The rows that the questions name, and the rows of their targets.
    pub rows: &'a [Row],
    /// The types' schemas and capabilities.
    pub types: &'a dyn Catalog,
    /// The private bytes read during this planning. The values of data sources are added to it.
    pub fresh: &'a FreshPrivate,
    /// Whether the Terraform plugins are asked for their [reports](formwork_core_model::report).
    pub wants_reports: bool,
    /// The [reserved members](formwork_core_model::reserved) that make each question a special one.
    pub members: &'a [&'a str],
}

impl Observer {
    /// Answers every question. If one could not be asked, its opinion has a failure.
    pub(crate) async fn ask(&self, request: AskRequest<'_>) -> Vec<(QuestionKey, Opinion)> {
        let _batch =
            progress::batch(CallKind::Question, request.questions.iter().map(|asked| &asked.target.name));
        let resolver = SecretResolver::new(self, request);
        // After a timeout, skip the other questions for that type and target, or each would wait for its deadline.
        let timed_out = Mutex::new(HashMap::new());
        let ask = |index: usize| {
            let question = &request.questions[index];
            let resolver = &resolver;
            let timed_out = &timed_out;
            let key = (&question.type_name, &question.target.name);
            let asked = async move {
                let earlier: Option<Failure> = timed_out.lock().get(&key).cloned();
                let answer = if let Some(failure) = earlier {
                    Err(failure)
                } else {
                    let choice = self.shared.versions().for_reading(&question.stack).await;
                    choice.scope(Box::pin(self.ask_with_dummy_values(resolver, question))).await
                };
                let opinion = answer.unwrap_or_else(|failure| {
                    if failure.code == ErrorCode::RequestTimeout.as_str() {
                        timed_out.lock().insert(key, failure.clone());
                    }
                    Opinion { failure: Some(failure.message), ..Opinion::default() }
                });
                (question.key, opinion)
            };
            asked.boxed()
        };
        let mut indices: BTreeMap<TargetName, Vec<usize>> = BTreeMap::new();
        for (index, question) in request.questions.iter().enumerate() {
            indices.entry(question.target.name.clone()).or_default().push(index);
        }
        self.shared.rates.gates.query_all(request.project, indices, &ask).await
    }

    /// Asks a question, and asks it again with its dummy values if it has any.
    async fn ask_with_dummy_values(
        &self,
        resolver: &SecretResolver<'_>,
        question: &Question,
    ) -> Result<Opinion, Failure> {
        let _call = progress::call(CallKind::Question, &question.target.name);
        let mut opinion = self.ask_one(resolver, question).await?;
        if let Some(properties) = question.dummy_value.as_deref()
            && opinion.problems.is_empty()
        {
            let again = Question { properties: properties.clone(), ..question.clone() };
            let plans =
                resolver.request.types.get(&question.type_name).is_some_and(|rules| rules.abilities().plans);
            opinion.add_dummy_value(self.ask_one(resolver, &again).await?, plans);
        }
        Ok(opinion)
    }

    /// Reads a data source, or asks a provider to plan one change. The answer has no secrets in plaintext, apart from
    /// those that a group hands over.
    async fn ask_one(&self, resolver: &SecretResolver<'_>, question: &Question) -> Result<Opinion, Failure> {
        let Question { type_name, target, .. } = question;
        let plugin = self.shared.registry.require(type_name)?;
        let mut config = resolver.config(&question.stack, target).await?;
        // Settings that are marked themselves are the caller's, and are never used outside the sandbox.
        if question.is_confined && !config.is_confined && is_confinable(&*plugin) {
            config.is_confined = true;
            let context = CallContext {
                deadline: self.shared.clock.now().plus(scope::TIMEOUT_MILLIS),
                ..resolver.context()
            };
            check_place_when_confined(&*plugin, &context, &config).await?;
        }
        let (opened, mut known) = resolver.open(&question.properties).await?;
        let row = question.properties.row.as_ref();
        // The redactor must know every secret that the answer could quote: declared, of the target, or sent earlier.
        known.extend(config.secrets.clone());
        if question.object.is_some() {
            known.extend(resolver.sent_secrets(row).await?);
        }
        let redactor = OperationRedactor::new(&known).with_public([&question.properties.planned]);
        // An object that is being adopted has no row, even if its label had one before.
        let adopts =
            question.object.is_some() && resolver.row(row).is_some_and(|stored| stored.current.is_none());
        let context = CallContext {
            stack: Some(question.stack.clone()),
            row: if adopts { None } else { row.cloned() },
            label: Some(question.label.clone()),
            ..resolver.context()
        };
        let client = self.client(&*plugin, &target.name, context, resolver.timeout(type_name), Share::Whole);
        let plugin = &*plugin;
        let kind = ResourceKind::from_type(type_name, plugin.abilities(type_name));
        if kind == ResourceKind::DataSource {
            let mut request = DataRequest::new(type_name.clone(), config.for_plugin(plugin), opened.value);
            request.secret_paths = opened.secret_paths;
            let ask = |context: CallContext| {
                let request = request.clone();
                async move { plugin.read_data(&context, request).await }
            };
            let has_problems = |result: &formwork_plugin::DataResult| !result.problems.is_empty();
            let result = client
                .call_with_problems(type_name, Purpose::Read, ask, response_or_error, has_problems)
                .await;
            let result = result.map_err(|error| query_failure(&error, &redactor))?;
            let mut opinion = messages(&result.problems, &result.warnings, &redactor);
            if result.problems.is_empty() {
                let mut redactor = redactor;
                if let Some(desired) = resolver.request.desired {
                    add_declared(desired, &mut redactor);
                }
                let secrecy = DataSecrecy {
                    shared: &self.shared,
                    redactor,
                    declared: Some(&question.properties.planned),
                    row,
                    dependencies: &question.dependencies,
                };
                let (values, private) = secrecy.conceal(&result).await?;
                resolver.request.fresh.insert(type_name, &target.name, &data_id(&values), private);
                opinion.values = Some(values);
            }
            return Ok(opinion);
        }
        let mut places: SecretPlaces = opened.secret_paths.iter().cloned().collect();
        let config = with_requests(config.for_plugin(plugin), question.requested.as_deref());
        let mut request = PlanChangeRequest::new(type_name.clone(), config, opened.value);
        request.unknown_paths = opened.unknown_paths;
        request.secret_paths = opened.secret_paths;
        request.pending_dependencies = question.pending_dependencies;
        let is_group = kind == ResourceKind::Group;
        if is_group {
            let shown = resolver.request.fresh.shown_reads(question.key);
            send_reads(&mut request.target_config, shown.as_ref().map(|reads| &reads.0));
            share_root(&mut request, question, resolver.request.desired.is_some(), shown.as_ref());
        }
        if let Some((native_id, prior)) = &question.object {
            let private = resolver.private(plugin, row, type_name, &target.name, native_id).await?;
            request = request.with_object(native_id.clone(), private);
            request.prior_properties = Some(without_secrets(prior));
            places.extend(
                resolver.row(row).map_or_default(|row| secret_places(row, self.shared.registry.hints())),
            );
        }
        let wants_report = resolver.request.wants_reports && self.shared.registry.gives_reports(type_name);
        if wants_report {
            ask_for(&mut request, REPORT);
        }
        for member in resolver.request.members {
            ask_for(&mut request, member);
        }
        let ask = |context: CallContext| {
            let request = request.clone();
            async move { plugin.plan_change(&context, request).await }
        };
        let has_problems = |answer: &formwork_plugin::Opinion| !answer.problems.is_empty();
        let answer = client
            .call_with_problems(type_name, Purpose::Question, ask, response_or_error, has_problems)
            .await;
        let answer = answer.map_err(|error| query_failure(&error, &redactor))?;
        let mut changes = answer.changes;
        let report = if wants_report { report::take(&mut changes, &places, &redactor) } else { None };
        if !is_group && question.object.is_none() {
            keep_informative_changes(&mut changes, question, kind == ResourceKind::ProviderPlanned);
        }
        // A group's plugin returns its reads and its secret outputs as changes with reserved names.
        let mut take = |name| if is_group { take_secret(&mut changes, name) } else { None };
        let reads = take(group::READS).map(GroupReads);
        let secret_outputs = take(group::secret_marks_property(type_name)).map(SecretOutputs);
        let code = take(CODE_CHANGE).and_then(|code| serde_json::from_value(code.into_exposed()).ok());
        let public = take(PUBLIC_TEXTS);
        let is_secret =
            |text: &str| redactor.finds(text) && !is_listed(public.as_ref().map(Secret::expose), text);
        let shown = |change: PropertyChange| {
            // The safety check reads the actions, so a secret that spells one must not hide it.
            let is_action = is_group && group::is_action(&change.path);
            if is_action { action(change) } else { concealed(change, &places, &is_secret) }
        };
        let texts = answer.problems.iter().map(|problem| problem.message.as_str());
        let texts = texts.chain(answer.warnings.iter().map(String::as_str)).take(MAX_MESSAGES);
        let texts = texts.chain(answer.findings.iter().filter_map(|finding| finding.subject.as_deref()));
        let of_source = resolver
            .request
            .desired
            .map(|desired| redactor.with_names(desired, resolver.request.rows, texts));
        let of_messages = of_source.as_deref().unwrap_or(&redactor);
        let mut opinion = Opinion {
            changes: changes.into_iter().map(shown).collect(),
            replace_paths: answer.replace_paths,
            unless_changed: answer.unless_changed,
            reads,
            secret_outputs,
            report,
            code: code.map(Arc::new),
            ..messages(&answer.problems, &answer.warnings, of_messages)
        };
        add_findings(&mut opinion, &answer.findings, of_messages);
        Ok(opinion)
    }
}

/// Asks a Terraform plugin for an optional part of its answer.
fn ask_for(request: &mut PlanChangeRequest, part: &str) {
    if let Json::Object(members) = request.prior_properties.get_or_insert_with(|| serde_json::json!({})) {
        members.insert(part.to_owned(), true.into());
    }
}

/// Fails if a confined provider, which has only its target's grant, reaches another place than the usual one. Its answers
/// would be those of another account.
async fn check_place_when_confined(
    plugin: &dyn ResourcePlugin,
    context: &CallContext,
    confined: &Config,
) -> Result<(), Failure> {
    let mut unconfined = confined.clone();
    unconfined.is_confined = false;
    let _turn = Requester::turn().await;
    let usual = scope::ask(plugin, context, &unconfined).await?;
    if usual.is_empty() || scope::ask(plugin, context, confined).await?.as_str() == usual.as_str() {
        return Ok(());
    }
    let message = format!("its target leads to `{usual}`, but the credentials of its grant do not");
    Err(Failure::new(ErrorCode::Forbidden, message))
}

/// Keeps the changes that say something about a new object: its hooks and, if its plugin plans, the provider's defaults.
fn keep_informative_changes(changes: &mut Vec<PropertyChange>, question: &Question, plans: bool) {
    let hooks = Path::of([ANNOUNCED_HOOKS]);
    // A set is reported whole, with the defaults of its elements.
    let adds = |change: &PropertyChange| match &change.after {
        Some(Json::Array(items)) if items.iter().any(Json::is_object) => true,
        Some(_) => question.properties.planned.at(&change.path).is_none(),
        None => false,
    };
    changes.retain(|change| change.path == hooks || plans && adds(change));
}

/// The change in which a group's plugin names the action of a member.
fn action(change: PropertyChange) -> ProviderChange {
    let PropertyChange { path, after, .. } = change;
    ProviderChange { path, before: None, after, unknown: false, secret: false }
}

/// Removes the change in which a group's plugin hands over a secret under this name, and returns that.
fn take_secret(changes: &mut Vec<PropertyChange>, name: &str) -> Option<Secret<Json>> {
    let path = Path::of([name]);
    let index = changes.iter().position(|change| change.path == path)?;
    changes.remove(index).after.map(Secret::new)
}

/// Converts an error to a failure. A deadline that the plugin reports becomes a timeout, like the engine's own.
fn query_failure(why: &QueryError, redactor: &OperationRedactor) -> Failure {
    match why {
        QueryError::Failed(formwork_plugin::PluginError::Deadline { .. }) => {
            QueryError::Deadline.failure(redactor)
        }
        _ => why.failure(redactor),
    }
}

/// An opinion with these problems and warnings, redacted.
fn messages(problems: &[PropertyProblem], warnings: &[String], redactor: &OperationRedactor) -> Opinion {
    let problems = problems
        .iter()
        .take(MAX_MESSAGES)
        .map(|problem| (problem.path.clone(), redactor.text(&problem.message)));
    let warnings = warnings.iter().take(MAX_MESSAGES).map(|text| redactor.text(text));
    Opinion { problems: problems.collect(), warnings: warnings.collect(), ..Opinion::default() }
}

/// Adds the codes of findings, and a warning for each. Only their subjects are redacted: a gap in a fixed sentence would
/// reveal the secret that spells the missing word.
fn add_findings(opinion: &mut Opinion, findings: &[Finding], redactor: &OperationRedactor) {
    for finding in findings {
        if let Entry::Vacant(entry) = opinion.findings.entry(finding.code) {
            let subject = entry.insert(finding.subject.as_deref().map(|subject| redactor.text(subject)));
            opinion.warnings.push(finding.code.message(subject.as_deref()));
        }
    }
}

/// Drops both values of a change if either may contain a secret, even one that the provider does not mark.
fn concealed(
    change: PropertyChange,
    places: &SecretPlaces,
    is_secret: &dyn Fn(&str) -> bool,
) -> ProviderChange {
    let PropertyChange { path, before, after, unknown, secret, .. } = change;
    let holds_secret = |value: &Json| {
        // A value that is nested too deeply is hidden too.
        let mut found = depth(value) > INPUT_DEPTH;
        formwork_secret::for_each_text(value, &mut |text| found = found || is_secret(text));
        found
    };
    let secret = secret
        || places.iter().any(|place| may_overlap(place, &path))
        || before.iter().chain(&after).any(holds_secret);
    ProviderChange {
        path,
        before: if secret { None } else { before },
        after: if secret { None } else { after },
        unknown,
        secret,
    }
}

/// Whether one path may be a prefix of the other. Indices are ignored, because a provider sorts sets and may have
/// an object where a one-item list was declared.
fn may_overlap(left: &Path, right: &Path) -> bool {
    let is_key = |segment: &&Segment| matches!(segment, Segment::Key(_));
    left.segments()
        .iter()
        .filter(is_key)
        .zip(right.segments().iter().filter(is_key))
        .all(|(left, right)| left == right)
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::FindingCode;
    use serde_json::json;

    #[test]
    fn only_the_subject_of_a_finding_is_redacted() {
        let redactor = OperationRedactor::new(&[("s".into(), Secret::new(json!("checkout")))].into());
        let mut opinion = Opinion::default();
        add_findings(
            &mut opinion,
            &[Finding::new(FindingCode::CheckoutDiffers).about("checkout")],
            &redactor,
        );
        assert!(opinion.findings.contains_key(&FindingCode::CheckoutDiffers));
        assert_eq!(
            opinion.warnings,
            ["the root reads its checkout, which has another version of `(secret)`"]
        );
    }

    #[test]
    fn a_change_is_secret_by_its_place_or_by_its_text() {
        let redactor = OperationRedactor::new(&[("s".into(), Secret::new(json!("hunter2hunter2")))].into());
        let places = [Path::of(["user"]).index(1).key("password")].into();
        let shown = |path: Path, after: Json| {
            concealed(PropertyChange::new(path, Some(json!("old")), Some(after)), &places, &|text| {
                redactor.finds(text)
            })
            .after
        };
        assert_eq!(shown(Path::of(["user"]).index(0).key("password"), json!("x")), None);
        assert_eq!(shown(Path::of(["user"]), json!([])), None);
        assert_eq!(shown(Path::of(["url"]), json!({ "of": "db://u:hunter2hunter2@h" })), None);
        assert_eq!(shown(Path::of(["user"]).index(1).key("name"), json!("ada")), Some(json!("ada")));
    }
}
