//! The features that a model accepts, by its name. They come from the model catalogues of
//! `@ai-sdk/anthropic` and `@ai-sdk/openai` 4.0.

/// A model's major and minor version.
type Version = (u32, u32);

/// A Claude or Gemini model without a version in its name is treated as a future one.
const FUTURE: Version = (u32::MAX, 0);

/// An effort of reasoning, as one of Google's models takes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Thinking<'a> {
    /// A number of tokens.
    Budget(u32),
    /// The name of a level.
    Level(&'a str),
}

/// The features that a model accepts. One that is not known here accepts everything.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModelFacts(String);

impl ModelFacts {
    /// The facts of a model, under any prefix or suffix that a provider gives its name.
    pub fn from_model(model: &str) -> Self {
        Self(model.to_ascii_lowercase())
    }

    /// The first number of at most two digits after a word, with the one that follows it.
    fn version_after(&self, word: &str) -> Option<Version> {
        let (_, rest) = self.0.split_once(word)?;
        let numbers = rest
            .split(['-', '.', '@', ':'])
            .map(|part| if part.len() <= 2 { part.parse().ok() } else { None });
        let mut numbers = numbers.take(3).skip_while(Option::is_none);
        Some((numbers.next()??, numbers.next().flatten().unwrap_or(0)))
    }

    /// The version, if it is a Claude model.
    fn claude(&self) -> Option<Version> {
        self.0.contains("claude-").then(|| self.version_after("claude-").unwrap_or(FUTURE))
    }

    /// Whether it is one of OpenAI's reasoning models.
    pub fn is_openai_reasoner(&self) -> bool {
        // Strips a gateway's prefix, such as `openai/` or `openai.`.
        let name = self.0.rsplit('/').next().unwrap_or_default();
        let name = name.rsplit("openai.").next().unwrap_or_default();
        let is_new_gpt = matches!(name.as_bytes(), [b'g', b'p', b't', b'-', b'5'..=b'9', ..]);
        let is_o = matches!(name.as_bytes(), [b'o', b'1'..=b'9'] | [b'o', b'1'..=b'9', b'-', ..]);
        is_o || (is_new_gpt && !name.starts_with("gpt-5-chat"))
    }

    /// Whether it is one of Anthropic's.
    pub fn is_claude(&self) -> bool {
        self.claude().is_some()
    }

    /// Whether it takes `temperature` and `top_p` at this effort of reasoning.
    pub fn takes_sampling(&self, effort: Option<&str>) -> bool {
        match self.claude() {
            Some(version) => version < (4, 7),
            None => !self.is_openai_reasoner() || effort == Some("none"),
        }
    }

    /// Whether a request can force it to call a tool.
    pub fn takes_forced_tool(&self) -> bool {
        self.claude()
            .is_none_or(|version| version < (5, 1) || (version == (5, 5) && self.0.contains("haiku")))
    }

    /// Whether it is a Claude model that takes a schema in `output_config`.
    pub fn takes_output_config(&self) -> bool {
        self.claude().is_some_and(|version| version >= (4, 1))
    }

    /// Whether a conversation may end with the model's own turn.
    pub fn takes_prefill(&self) -> bool {
        self.claude().is_none_or(|version| version < (4, 6))
    }

    /// The version, if it is a Gemini model.
    fn gemini(&self) -> Option<Version> {
        self.0.contains("gemini-").then(|| self.version_after("gemini-").unwrap_or(FUTURE))
    }

    /// Whether each of its turns with calls must have a thought signature, as from Gemini 3 on.
    pub fn requires_signature(&self) -> bool {
        self.gemini().is_some_and(|version| version >= (3, 0))
    }

    /// Whether Vertex serves it at the location `global` and not in every region, as from Gemini 3 on.
    pub fn is_global_at_vertex(&self) -> bool {
        self.gemini().is_some_and(|version| version >= (3, 0))
    }

    /// The nearest setting to an effort of reasoning that it takes from Google's API; `None` if it does not think.
    pub fn thinking<'a>(&self, effort: &'a str) -> Option<Thinking<'a>> {
        let is_pro = self.0.contains("-pro");
        let Some(version) = self.gemini() else {
            return Some(if effort == "none" { Thinking::Budget(0) } else { Thinking::Level(effort) });
        };
        if version < (2, 5) {
            return None;
        }
        // Gemini 2.5 takes a budget of tokens, and later versions take a level.
        if version < (3, 0) {
            return Some(match effort {
                "none" if is_pro => Thinking::Budget(128),
                "none" => Thinking::Budget(0),
                "minimal" | "low" => Thinking::Budget(1024),
                "medium" => Thinking::Budget(8192),
                "high" | "xhigh" | "max" => Thinking::Budget(24_576),
                // The provider's error names a misspelt effort.
                unknown => Thinking::Level(unknown),
            });
        }
        Some(Thinking::Level(match effort {
            "none" | "minimal" if is_pro || (version >= (3, 7) && !self.0.contains("-lite")) => "low",
            "none" => "minimal",
            "medium" if is_pro && version == (3, 0) => "high",
            "xhigh" | "max" => "high",
            level => level,
        }))
    }

    /// Whether each of its turns must have a `reasoning_content` while tools are on offer.
    pub fn requires_reasoning_content(&self) -> bool {
        self.0.contains("deepseek")
    }

    /// Whether the id of a call must be nine letters or digits, as for Mistral's models.
    pub fn requires_short_ids(&self) -> bool {
        ["mistral", "mixtral", "ministral", "magistral", "codestral", "devstral", "pixtral"]
            .iter()
            .any(|name| self.0.contains(name))
    }

    /// Its own limit of output tokens, for an API that demands one.
    pub fn most_tokens(&self) -> u64 {
        match self.claude() {
            Some((5.., _) | (4, 6..)) => 128_000,
            Some((4, ..=4)) if self.0.contains("opus") => 32_000,
            Some((4, _) | (3, 7..)) => 64_000,
            Some((3, 5..)) => 8192,
            _ => 4096,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_claude_model_is_known_under_every_providers_name() {
        for (model, sampling, forced, most) in [
            ("claude-3-haiku-20240307", true, true, 4096),
            ("anthropic.claude-3-5-sonnet-20241022-v2:0", true, true, 8192),
            ("claude-opus-4-20250514", true, true, 32_000),
            ("us.anthropic.claude-sonnet-4-20250514-v1:0", true, true, 64_000),
            ("anthropic/claude-sonnet-4.5", true, true, 64_000),
            ("claude-opus-4-5@20251101", true, true, 64_000),
            ("global.anthropic.claude-opus-4-6-v1", true, true, 128_000),
            ("claude-opus-4-7", false, true, 128_000),
            ("claude-sonnet-5", false, true, 128_000),
            ("claude-haiku-5-5", false, true, 128_000),
            ("claude-fable-5-1", false, false, 128_000),
            ("claude-sonnet-5-5", false, false, 128_000),
            ("claude-next", false, false, 128_000),
            ("kimi-k2", true, true, 4096),
        ] {
            let facts = ModelFacts::from_model(model);
            let found = (facts.takes_sampling(None), facts.takes_forced_tool(), facts.most_tokens());
            assert_eq!(found, (sampling, forced, most), "{model}");
        }
    }

    #[test]
    fn a_gemini_model_gets_the_nearest_effort_that_it_takes() {
        use Thinking::{Budget, Level};
        for (model, effort, expected) in [
            ("gemini-2.0-flash", "low", None),
            ("gemini-2.5-flash", "none", Some(Budget(0))),
            ("models/gemini-2.5-flash-lite", "low", Some(Budget(1024))),
            ("gemini-2.5-pro", "none", Some(Budget(128))),
            ("gemini-2.5-pro", "xhigh", Some(Budget(24_576))),
            ("gemini-3-pro-preview", "none", Some(Level("low"))),
            ("gemini-3-pro-preview", "medium", Some(Level("high"))),
            ("gemini-3.1-pro-preview", "medium", Some(Level("medium"))),
            ("gemini-3-flash-preview", "none", Some(Level("minimal"))),
            ("gemini-3.7-flash", "none", Some(Level("low"))),
            ("gemini-pro-latest", "minimal", Some(Level("low"))),
            ("endpoints/123", "high", Some(Level("high"))),
        ] {
            assert_eq!(ModelFacts::from_model(model).thinking(effort), expected, "{model} {effort}");
        }
    }

    #[test]
    fn a_reasoning_model_of_openai_takes_a_temperature_only_without_reasoning() {
        for model in ["gpt-5.6", "openai/gpt-5-mini", "us.openai.gpt-6-sol", "o3", "o4-mini"] {
            let facts = ModelFacts::from_model(model);
            assert!(!facts.takes_sampling(Some("low")) && facts.takes_sampling(Some("none")), "{model}");
        }
        for model in ["gpt-4o", "gpt-35-turbo", "gpt-5-chat-latest", "openai/gpt-oss-120b", "olmo2"] {
            assert!(ModelFacts::from_model(model).takes_sampling(None), "{model}");
        }
    }
}
