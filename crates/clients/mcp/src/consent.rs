//! Asks the person who uses the assistant for consent to apply a plan, in both revisions of the MCP protocol.
//!
//! The question is written from the plan. Names are the only text in it that come from the forma, which the assistant
//! may have written. Each is reduced to one short word, so that it cannot pass for a sentence of Formwork's.

use crate::Failure;
use crate::plans::{self, KeptPlan, Stage};
use formwork_api::view::Change;
use formwork_api::{SettingChange, ShownAction};
use formwork_core_model::shortened;
use formwork_model::{ErrorCode, TARGET_STACK};
use rmcp::RoleServer;
use rmcp::model::{
    CallToolRequestParams, ElicitRequest, ElicitRequestParams, ElicitResult, ElicitationAction, InputRequest,
    InputRequiredResult, RequestStateCodec, SealOptions,
};
use rmcp::service::RequestContext;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::time::Duration;

/// The most lines about resources in a question.
const MAX_LINES: usize = 25;
/// The most stacks that a question names.
const MAX_NAMES: usize = 10;
/// How long a question can be answered.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3_600);
/// The name of the question among a result's input requests.
const KEY: &str = "consent";

/// The outcome of asking.
pub(crate) enum ConsentAnswer {
    Yes,
    /// Nothing may be applied, for this reason.
    No(&'static str),
    /// The client cannot ask.
    Unasked,
    /// The client must ask, and call again.
    Pending(InputRequiredResult),
}

/// Signs the state that a client returns with an answer.
pub(crate) struct Consent(RequestStateCodec);

impl Consent {
    pub(crate) fn new() -> Self {
        Self(RequestStateCodec::new_unchecked(formwork_secret::random_bytes::<32>()))
    }

    /// The person's answer, if this call repeats an earlier one with it.
    ///
    /// # Errors
    /// The answer is to another question, or was used before.
    pub(crate) fn answer_from_call(
        &self,
        call: &CallToolRequestParams,
        plan: &KeptPlan,
        stage: &mut Stage,
    ) -> Result<Option<ConsentAnswer>, Failure> {
        let Some(state) = &call.request_state else { return Ok(None) };
        // The returned state must be signed by this server for this plan, and hold the id of the open question.
        let opened = self.0.open_with(state, binding(plan).as_bytes());
        if !matches!((&*stage, opened), (Stage::Asked(id), Ok(opened)) if id.as_bytes() == opened) {
            let message = "The answer is not to the open question about this plan, so nothing was applied.";
            return Err(Failure::new(ErrorCode::Forbidden, message).hint("call `apply` again"));
        }
        // A question can be answered only once.
        *stage = Stage::Planned;
        let response = call.input_responses.as_ref().and_then(|all| all.get(KEY));
        let response = response.and_then(|value| ElicitResult::deserialize(value).ok());
        Ok(Some(Question::from_plan(plan).judge(response.as_ref())))
    }

    /// Asks the person whether to apply a plan. Depending on the protocol's revision, it waits for the answer, or
    /// returns the question for the client to ask before it calls again.
    pub(crate) async fn ask(
        &self,
        context: &RequestContext<RoleServer>,
        plan: &KeptPlan,
        stage: &mut Stage,
    ) -> Result<ConsentAnswer, Failure> {
        let modes = context.client_capabilities().and_then(|capabilities| capabilities.elicitation);
        // A client that names no mode supports forms.
        if !modes.is_some_and(|modes| modes.form.is_some() || modes.url.is_none()) {
            return Ok(ConsentAnswer::Unasked);
        }
        let question = Question::from_plan(plan);
        let request = question.request()?;
        // In the revision without `initialize`, the question is the call's result, and the answer comes with the next
        // call.
        if context.protocol_version().is_some_and(|version| !version.has_initialize()) {
            let id = formwork_secret::hex(&formwork_secret::random_bytes::<16>());
            let binding = binding(plan);
            let options = SealOptions::new().associated_data(binding.as_bytes()).ttl(ANSWER_TIMEOUT);
            let state = self.0.seal_with(id.as_bytes(), &options);
            *stage = Stage::Asked(id);
            let requests = [(KEY.to_owned(), InputRequest::Elicitation(ElicitRequest::new(request)))];
            return Ok(ConsentAnswer::Pending(InputRequiredResult::new(Some(requests.into()), Some(state))));
        }
        tokio::select! {
            biased;
            () = context.ct.cancelled() => Ok(ConsentAnswer::No("The call was cancelled.")),
            response = context.peer.create_elicitation_with_timeout(request, Some(ANSWER_TIMEOUT)) => {
                Ok(question.judge(response.as_ref().ok()))
            }
        }
    }
}

/// The data that ties a signed question to one plan: its id and its hash.
fn binding(plan: &KeptPlan) -> String {
    format!("apply:{}:{}", plan.id, plan.result.plan.plan_hash.as_deref().unwrap_or_default())
}

struct Question {
    message: String,
    /// The names that the person must type, if the plan destroys anything.
    names: Option<String>,
}

impl Question {
    /// Writes the question for a plan: its stacks, its counts, and a line for each change, with the risky ones first.
    fn from_plan(KeptPlan { result, command, .. }: &KeptPlan) -> Self {
        let changes = plans::changes(result);
        let settings = &result.plan.settings;
        let is_risky = |change: &Change| {
            change.effect.destroys
                || change.details.overwrites_drift
                || change.effect.new_deletion_policy.is_some()
        };
        let (risky, harmless): (Vec<&Change>, Vec<&Change>) =
            changes.into_iter().partition(|change| is_risky(change));
        let (created, updated): (Vec<&Change>, Vec<&Change>) =
            harmless.into_iter().partition(|change| plans::is_create(change));
        let risky_settings: Vec<_> = settings.iter().filter(|setting| plans::is_risky(setting)).collect();

        // Settings come first, since the counts do not include them.
        let mut lines: Vec<String> = risky_settings.iter().map(|setting| setting_line(setting)).collect();
        lines.extend(risky.iter().map(|change| line(change)));
        lines.extend(updated.iter().map(|change| line(change)));
        let mut types = BTreeMap::new();
        for change in created {
            *types.entry(sanitized_name(&change.resource_type)).or_insert(0_usize) += 1;
        }
        lines.extend(types.iter().map(|(name, count)| format!("create {count} {name}")));
        let harmless_settings = settings.iter().filter(|setting| !plans::is_risky(setting));
        lines.extend(harmless_settings.map(setting_line).collect::<BTreeSet<_>>());

        // Assemble the message. If lines are cut off, it says how many of them are risky.
        let counts: Vec<String> =
            plans::counts(result).iter().map(|(action, n)| format!("{n} to {action}")).collect();
        let stacks = plans::stacks(result);
        let mut message = "Apply this Formwork plan?\n".to_owned();
        let mut shown_stacks = listed(&stacks);
        if stacks.len() > MAX_NAMES {
            let _ = write!(shown_stacks, " and {} more", stacks.len() - MAX_NAMES);
        }
        for (name, value) in [("Stacks", shown_stacks), ("Changes", counts.join(", "))] {
            if !value.is_empty() {
                let _ = write!(message, "\n{name}: {value}");
            }
        }
        message.push('\n');
        for line in lines.iter().take(MAX_LINES) {
            let _ = write!(message, "\n  {line}");
        }
        if lines.len() > MAX_LINES {
            let _ = write!(message, "\n  and {} more", lines.len() - MAX_LINES);
            let hidden = (risky_settings.len() + risky.len()).saturating_sub(MAX_LINES);
            if hidden > 0 {
                let _ = write!(message, ", of which {hidden} can destroy data");
            }
        }
        if let Some(command) = command {
            let _ = write!(message, "\n\nTo see every value, run: {command} --dry-run");
        }

        // For a risky plan, the person must type the names of the stacks at risk, or else of all its stacks.
        let at_stake = risky
            .iter()
            .map(|change| change.stack.as_deref())
            .chain(risky_settings.iter().map(|setting| setting.stack.as_deref()));
        let at_stake: BTreeSet<&str> = at_stake.flatten().filter(|stack| *stack != TARGET_STACK).collect();
        let names = [listed(&at_stake), listed(&stacks), "apply".to_owned()]
            .into_iter()
            .find(|candidate| !candidate.is_empty());
        let must_type_names = !risky.is_empty() || !risky_settings.is_empty() || !result.drift.is_empty();
        let names = if must_type_names { names } else { None };
        if let Some(names) = &names {
            let is_dangerous = !result.drift.is_empty()
                || risky.iter().any(|change| {
                    change.effect.destroys || protection(change).is_some_and(|(_, is_lost)| is_lost)
                })
                || risky_settings.iter().any(|setting| endangers(setting));
            let warning =
                if is_dangerous { "This plan can destroy data. To apply it" } else { "To apply this plan" };
            let _ = write!(message, "\n\n{warning}, type: {names}");
        }
        Self { message, names }
    }

    /// The form. It always has a field, since some clients accept an empty one without asking.
    fn request(&self) -> Result<ElicitRequestParams, Failure> {
        let (name, field) = match &self.names {
            Some(_) => ("stack", json!({ "type": "string", "title": "The stack's name" })),
            None => ("apply", json!({ "type": "boolean", "title": "Apply this plan" })),
        };
        let schema = json!({ "type": "object", "properties": { name: field }, "required": [name] });
        let request = json!({ "mode": "form", "message": self.message, "requestedSchema": schema });
        serde_json::from_value(request).map_err(|_| Failure::unexpected())
    }

    /// Decides whether a response is consent: the box is ticked, or exactly the required names are typed, in any order.
    fn judge(&self, response: Option<&ElicitResult>) -> ConsentAnswer {
        let Some(response) = response else { return ConsentAnswer::No("The person did not answer.") };
        let content =
            if response.action == ElicitationAction::Accept { response.content.as_ref() } else { None };
        let words = |text: &str| -> BTreeSet<String> {
            text.split([',', ' ']).filter(|part| !part.is_empty()).map(str::to_owned).collect()
        };
        match (content, &self.names) {
            (Some(content), None) if content["apply"] == true => ConsentAnswer::Yes,
            (Some(content), Some(names)) if content["stack"].as_str().map(words) == Some(words(names)) => {
                ConsentAnswer::Yes
            }
            (Some(_), Some(_)) => ConsentAnswer::No("The person did not type the stack's name."),
            _ => ConsentAnswer::No("The person declined."),
        }
    }
}

/// Describes one change in the question: its action, its address and its side effects.
fn line(change: &Change) -> String {
    let names = [change.stack.as_deref().unwrap_or_default(), &change.resource_type, &change.logical_id];
    let mut line = format!(
        "{} {}",
        sanitized_name(change.effect.shown_action.as_str()),
        names.map(sanitized_name).join("/")
    );
    if let Some(stack) = change.details.moved_from.get("stack") {
        let _ = write!(line, ", out of the stack {}", sanitized_name(stack));
    }
    for what in ["label", "target"] {
        if let Some(old) = change.details.moved_from.get(what) {
            let _ = write!(line, ", from the {what} {}", sanitized_name(old));
        }
    }
    if change.effect.shown_action == ShownAction::Overwrite {
        line.push_str(", adopting an existing object and changing it");
    }
    let is_gone = |inner: &&formwork_api::InnerChange| matches!(inner.action.as_str(), "delete" | "replace");
    let inner = change.details.inner_changes.iter().filter(is_gone).count();
    if inner > 0 {
        let _ = write!(line, ", deleting or replacing {inner} of its objects");
    }
    if let Some((effect, _)) = protection(change) {
        let _ = write!(line, ", {effect}");
    }
    if change.details.overwrites_drift {
        line.push_str(", overwriting changes made outside Formwork");
    }
    line
}

/// The change of a resource's deletion policy, and whether it loses a safeguard.
fn protection(change: &Change) -> Option<(&'static str, bool)> {
    Some(match change.effect.new_deletion_policy.as_deref()? {
        "protect" => ("protecting it from deletion", false),
        "retain" => ("keeping its object if it is removed", false),
        _ => ("removing its protection", true),
    })
}

/// Whether a risky setting adds a danger. An unknown kind, from a newer server, counts as one.
fn endangers(SettingChange { kind, change, .. }: &SettingChange) -> bool {
    match kind.as_str() {
        "policy" => change.after.is_some(),
        "safeguard" => change.after != Some(Value::Bool(true)),
        "parameter" => false,
        _ => true,
    }
}

/// Describes the effect of a changed stack setting. A policy's name alone would not do, since the forma chooses it.
fn setting_line(SettingChange { kind, stack, change, .. }: &SettingChange) -> String {
    let name = sanitized_name(&change.name);
    let stack = stack.as_deref().map_or_else(
        || format!("each stack with the policy {name}"),
        |stack| format!("the stack {}", sanitized_name(stack)),
    );
    let text = |value: Option<&Value>| sanitized_name(value.and_then(Value::as_str).unwrap_or_default());
    match (kind.as_str(), &change.after) {
        ("policy", None) if change.before.as_ref().is_some_and(|policy| policy["Type"] == "ttl") => {
            format!("remove the TTL that would destroy {stack}")
        }
        ("output", None) => format!("remove an output of {stack}"),
        ("project", _) => format!("record that this project owns {stack}"),
        ("policy", None) => format!("remove the policy {name} from {stack}"),
        ("policy", Some(policy)) if policy["Type"] == "ttl" => {
            let when = policy["TTLSeconds"].as_u64().map_or_else(
                || format!("at {}", text(policy.get("ExpiresAt"))),
                |seconds| format!("{seconds} s after its creation"),
            );
            let more = if policy["OnDependents"] == "cascade" {
                ", with its dependents in other stacks"
            } else {
                ""
            };
            format!("destroy {stack} {when}{more}")
        }
        ("policy", Some(policy)) if policy["Type"] == "auto-reconcile" => {
            format!("keep overwriting changes made outside Formwork in {stack}")
        }
        ("policy", Some(_)) => {
            format!("put {stack} under the policy {name}, which may destroy it or overwrite changes")
        }
        ("safeguard", Some(Value::Bool(true))) => format!("turn on `{name}` for {stack}"),
        ("safeguard", _) => format!("turn off `{name}` for {stack}"),
        ("label", after) => {
            format!("rename the stack {} to {}", text(change.before.as_ref()), text(after.as_ref()))
        }
        ("parameter", _) => format!("change the parameter {name} of {stack}"),
        _ => format!("set the {} of {stack}", sanitized_name(kind)),
    }
}

/// The first few names. The person could not type hundreds.
fn listed(names: &BTreeSet<&str>) -> String {
    names.iter().take(MAX_NAMES).map(|name| sanitized_name(name)).collect::<Vec<_>>().join(", ")
}

/// Shortens a name, and replaces every character that is not a letter, a digit or one of `-_.:$` with `_`.
fn sanitized_name(name: &str) -> String {
    let plain =
        |letter: char| if letter.is_ascii_alphanumeric() || "-_.:$".contains(letter) { letter } else { '_' };
    shortened(name, 60).chars().map(plain).collect()
}
