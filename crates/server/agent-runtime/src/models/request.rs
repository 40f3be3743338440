//! A prompt, fitted to what one model takes in one protocol. No I/O.

use super::reasoning::Block;
use super::settings::{Api, Kind, Settings};
use super::transcript::{self, Ids, Style, Turn};
use super::{Options, Prompt, ToolChoice, ToolSpec, schemas};
use formwork_model::{Json, sha256_hex};
use formwork_platform::models::ModelFacts;

/// The tool whose arguments are the answer, where a protocol has no better way to take its schema.
const ANSWER: &str = "answer";
/// The Responses API rejects a lower limit of tokens.
const FEWEST_TOKENS: u64 = 16;
/// The efforts of reasoning that some model takes. Any other is a mistake, which the provider's error should report.
const EFFORTS: [&str; 7] = ["none", "minimal", "low", "medium", "high", "xhigh", "max"];

/// A request feature that is dropped after a provider has refused it. A model's name does not always say what it
/// accepts: it may be new, or the name of a deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Concession {
    /// The chat completions protocol. The Responses API is used instead.
    ChatCompletions,
    /// `temperature` and `top_p`.
    Sampling,
    /// A forced tool choice. The instructions ask for the tool instead.
    ForcedTool,
    /// The output schema's own field. A forced tool or the instructions carry the schema instead.
    Schema,
    /// `reasoning_effort`. The model reasons as it does by default.
    Effort,
    /// Earlier reasoning, which Claude refuses once the instructions, tools or history before it have changed.
    Reasoning,
}

/// A prompt after it has been adapted, ready for a protocol to encode.
pub(super) struct Request<'a> {
    pub(super) settings: &'a Settings,
    pub(super) facts: ModelFacts,
    pub(super) api: Api,
    pub(super) stream: bool,
    /// A digest of the provider, its address, the protocol and the model. Reasoning is sent back only to the same
    /// origin.
    pub(super) origin: String,
    pub(super) instructions: Option<String>,
    pub(super) turns: Vec<Turn>,
    pub(super) tools: Vec<ToolSpec>,
    pub(super) tool_choice: ToolChoice,
    /// The answer's schema, as the protocol takes it.
    pub(super) schema: Option<Json>,
    /// Whether the output schema is sent as a forced tool, whose arguments are the answer.
    pub(super) answers_by_tool: bool,
    pub(super) temperature: Option<f64>,
    pub(super) options: Options,
}

impl<'a> Request<'a> {
    /// Adapts a prompt to the model and protocol, without the `conceded` features. `host` is the origin of the
    /// provider's URL.
    pub(super) fn new(
        settings: &'a Settings,
        host: &str,
        api: Api,
        prompt: &Prompt,
        stream: bool,
        conceded: &[Concession],
    ) -> Self {
        let Settings { id, model, config, .. } = settings;
        let facts = ModelFacts::from_model(model);
        let origin = sha256_hex(format!("{id} {host} {api:?} {model}").as_bytes())[..16].to_owned();
        let style = Style {
            origin: if conceded.contains(&Concession::Reasoning) { None } else { Some(origin.as_str()) },
            ids: match api {
                _ if facts.requires_short_ids() => Ids::Short,
                Api::ChatCompletions if !facts.is_claude() => Ids::Free,
                _ => Ids::Plain,
            },
            calls_as_text: prompt.tools.is_empty() && matches!(api, Api::Messages | Api::Converse),
        };
        let turns = transcript::turns(&prompt.messages, style);
        let tools = prompt.tools.iter();
        let given = prompt.options.clone();
        let mut request = Self {
            settings,
            facts,
            api,
            stream,
            origin,
            instructions: prompt.instructions.clone().filter(|text| !text.trim().is_empty()),
            turns,
            tools: tools
                .map(|tool| ToolSpec { parameters: schemas::of_tool(&tool.parameters), ..tool.clone() })
                .collect(),
            tool_choice: if prompt.tools.is_empty() { ToolChoice::Auto } else { prompt.tool_choice.clone() },
            schema: None,
            answers_by_tool: false,
            temperature: prompt.temperature.or(config.temperature),
            options: Options {
                max_tokens: given.max_tokens.into_iter().chain(config.max_tokens).min(),
                top_p: given.top_p.or(config.top_p),
                reasoning_effort: given.reasoning_effort.clone().or_else(|| config.reasoning_effort.clone()),
                ..given
            },
        };
        if api == Api::Responses {
            request.options.max_tokens = request.options.max_tokens.map(|most| most.max(FEWEST_TOKENS));
        }
        if conceded.contains(&Concession::Effort) {
            request.options.reasoning_effort = None;
        }
        request.fit_ends();
        request.fit_sampling(conceded.contains(&Concession::Sampling));
        // Claude cannot be forced to call a tool while extended thinking is enabled.
        let may_force = !conceded.contains(&Concession::ForcedTool)
            && request.facts.takes_forced_tool()
            && request.thinking() != Some("enabled");
        if !may_force {
            request.request_tool_in_instructions();
        }
        if let Some(schema) = &prompt.schema {
            request.fit_schema(schema, !conceded.contains(&Concession::Schema), may_force);
        }
        request
    }

    /// The string at a JSON pointer in the part of `config` that is passed through to the provider.
    fn passthrough_text(&self, pointer: &str) -> Option<&'a str> {
        self.settings.config.rest.expose().pointer(pointer)?.as_str()
    }

    /// The limit of tokens for Converse, which stops Claude at 4,096 unless it gets one. Bedrock reserves the limit from the
    /// account's quota when a request starts, so the default is far below the model's own.
    pub(super) fn converse_max_tokens(&self) -> Option<u64> {
        const ANSWER_TOKENS: u64 = 16_000;
        let passed = |pointer| self.settings.config.rest.expose().pointer(pointer);
        let needs_default = self.facts.is_claude() && passed("/inferenceConfig/maxTokens").is_none();
        // The limit includes the thinking, and must exceed its budget.
        let budget = passed("/additionalModelRequestFields/thinking/budget_tokens")
            .and_then(serde_json::Value::as_u64);
        let default = ANSWER_TOKENS.saturating_add(budget.unwrap_or(0)).min(self.facts.most_tokens());
        self.options.max_tokens.or(needs_default.then_some(default))
    }

    /// The type of thinking that `config` asks of Claude.
    fn thinking(&self) -> Option<&'a str> {
        let kind = self.passthrough_text("/thinking/type");
        let kind = kind.or_else(|| self.passthrough_text("/additionalModelRequestFields/thinking/type"));
        kind.filter(|kind| self.facts.is_claude() && *kind != "disabled")
    }

    /// Appends a paragraph to the instructions.
    fn instruct(&mut self, more: &str) {
        let before = self.instructions.take().map(|text| text + "\n\n");
        self.instructions = Some(before.unwrap_or_default() + more);
    }

    /// Adds filler user turns for models that require a user to begin or end the conversation. A shortened history may
    /// do neither.
    fn fit_ends(&mut self) {
        let is_strict = matches!(self.api, Api::Gemini | Api::Converse);
        if is_strict && matches!(self.turns.first(), Some(Turn::Model(_))) {
            self.turns.insert(0, Turn::user("Begin."));
        }
        if (is_strict || !self.facts.takes_prefill()) && matches!(self.turns.last(), Some(Turn::Model(_))) {
            self.turns.push(Turn::user("Continue."));
        }
    }

    /// Drops or clamps `temperature` and `top_p` to what the model accepts.
    fn fit_sampling(&mut self, is_refused: bool) {
        let effort =
            self.options.reasoning_effort.as_deref().or_else(|| self.passthrough_text("/reasoning/effort"));
        if is_refused || !self.facts.takes_sampling(effort) || self.thinking().is_some() {
            self.temperature = None;
            self.options.top_p = None;
        }
        if self.facts.is_claude() || self.api == Api::Converse {
            self.temperature = self.temperature.map(|temperature| temperature.clamp(0.0, 1.0));
        }
        if self.facts.is_claude() && self.temperature.is_some() {
            self.options.top_p = None;
        }
    }

    /// Replaces a forced tool choice with a sentence in the instructions.
    fn request_tool_in_instructions(&mut self) {
        match std::mem::take(&mut self.tool_choice) {
            ToolChoice::Auto => {}
            ToolChoice::Required => self.instruct("Answer by calling one of the tools."),
            ToolChoice::Named(name) => {
                self.tools.retain(|tool| tool.name == name);
                self.instruct(&format!("Answer by calling the tool `{name}`."));
            }
        }
    }

    /// Gives the schema in the protocol's own field, or else as a forced tool, or else in words.
    fn fit_schema(&mut self, schema: &Json, may_send: bool, may_force: bool) {
        self.schema = match self.api {
            _ if !may_send => None,
            Api::ChatCompletions | Api::Responses => Some(schema.clone()),
            Api::Messages if self.facts.takes_output_config() => schemas::for_claude(schema),
            Api::Gemini if self.tools.is_empty() => Some(schemas::for_gemini(schema)),
            Api::Messages | Api::Gemini | Api::Converse => None,
        };
        if self.schema.is_some() {
            return;
        }
        let has_tools = self.api == Api::Messages || (self.api == Api::Converse && self.facts.is_claude());
        let is_object = schema.get("type").is_none_or(|kind| kind == "object");
        if has_tools && may_force && is_object && self.tools.is_empty() {
            let name = ANSWER.to_owned();
            let description = "Gives the answer.".to_owned();
            self.tools.push(ToolSpec { name, description, parameters: schemas::of_tool(schema) });
            self.tool_choice = ToolChoice::Named(ANSWER.to_owned());
            self.answers_by_tool = true;
        } else {
            self.instruct(&format!(
                "Answer with only JSON, without a code fence, in this JSON Schema:\n{schema}"
            ));
        }
    }

    /// The feature to drop after a refusal with this status and text. It is always something that this request has.
    pub(super) fn concession(&self, status: u64, said: &str) -> Option<Concession> {
        let said = said.to_ascii_lowercase();
        // Providers name the rejected feature only in their message, so look for known phrases.
        let says = |words: &[&str]| words.iter().any(|word| said.contains(word));
        let is_unsupported = says(&["support", "deprecated", "unavailable", "not permitted", "not allowed"]);
        let is_vendors = matches!(self.settings.kind, Kind::Openai | Kind::Xai);
        let may_switch = self.api == Api::ChatCompletions && self.settings.config.api.is_none();
        let has_reasoning = self.turns.iter().any(|turn| match turn {
            Turn::Model(blocks) => blocks.iter().map(Block::opaque).any(|data| !data.is_null()),
            _ => false,
        });
        let is_stale =
            says(&["bound to a different", "cannot be modified", "encrypted content", "encrypted_content"])
                || (says(&["signature"]) && says(&["invalid", "not valid", "corrupted"]))
                || (is_unsupported && says(&["reasoning"]));
        let is_sampled = self.temperature.or(self.options.top_p).is_some();
        let has_effort =
            self.options.reasoning_effort.as_deref().is_some_and(|effort| EFFORTS.contains(&effort));
        let names_effort = says(&["effort", "thinking level", "thinking_level"]);
        let is_forced = self.tool_choice != ToolChoice::Auto;
        let is_shaped = self.schema.is_some() && !self.options.strict_schema;
        [
            (
                may_switch && (says(&["v1/responses"]) || (is_vendors && status == 404)),
                Concession::ChatCompletions,
            ),
            (is_sampled && is_unsupported && says(&["temperature", "top_p", "topp"]), Concession::Sampling),
            (is_forced && says(&["tool_choice", "toolchoice", "tool choice"]), Concession::ForcedTool),
            (
                is_shaped && says(&["response_format", "output_config.format", "json_schema"]),
                Concession::Schema,
            ),
            (has_effort && is_unsupported && names_effort, Concession::Effort),
            (has_reasoning && is_stale, Concession::Reasoning),
        ]
        .into_iter()
        .find_map(|(applies, concession)| {
            (applies && matches!(status, 400 | 404 | 422)).then_some(concession)
        })
    }
}
