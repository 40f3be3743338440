//! The settings of one version of an agent, and the rules of its loop. No I/O.

use crate::models::{Binding, ToolChoice};
use crate::tools::Offer;
use crate::whole::Whole;
use crate::{Record, Result};
use formwork_model::{Json, Secret};
use formwork_secret::Wipe;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// How many follow-up generations one request may lead to, unless `maxChainGenerations` says otherwise.
const FOLLOW_UPS: u64 = 20;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Properties {
    pub(super) instructions: String,
    pub(super) temperature: Option<f64>,
    pub(super) guardrail_ids: Vec<String>,
    /// A policy document, or null.
    pub(super) boundary_policy: Json,
    /// The settings for the knowledge search, or null.
    pub(super) knowledge_config: Json,
    /// A JSON Schema.
    pub(super) output_schema: Option<Json>,
    ai_provider_id: Option<String>,
    model_route_id: Option<String>,
    model: Option<String>,
    max_steps: Option<Whole>,
    pub(super) tool_bindings: Vec<ToolBinding>,
    tool_choice: Option<Choice>,
    active_tool_ids: Vec<String>,
    step_rules: Vec<StepRule>,
    stop_conditions: Vec<StopCondition>,
}

impl Wipe for Properties {
    fn wipe(&mut self) {
        self.instructions.wipe();
        for binding in &mut self.tool_bindings {
            binding.tool.wipe();
        }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ToolBinding {
    pub(super) tool_id: Option<String>,
    /// The properties of an inline tool, or null.
    pub(super) tool: Json,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Choice {
    Mode(Mode),
    Tool { tool_name: String },
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Mode {
    Auto,
    None,
    Required,
}

/// Overrides the tool choice or the active tools for one step.
#[derive(Deserialize)]
struct StepRule {
    step: Whole,
    tool_choice: Option<Choice>,
    active_tool_ids: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "camelCase")]
enum StopCondition {
    #[serde(alias = "has_tool_call")]
    HasToolCall { tool_name: String },
    #[serde(alias = "max_chain_generations")]
    MaxChainGenerations { max_generations: Whole },
}

/// An agent's current version and active release, from the server-maintained (`system`) part of its record.
#[derive(Deserialize)]
pub(crate) struct Versions {
    pub(crate) version: Option<u64>,
    pub(crate) active_release: Option<Release>,
}

/// A canary release, which splits requests between two versions of an agent.
#[derive(Serialize, Deserialize)]
pub(crate) struct Release {
    pub(crate) stable_version: u64,
    pub(crate) canary_version: u64,
    pub(crate) canary_percent: u64,
    pub(crate) promotion_gate: Option<String>,
}

impl Release {
    /// Picks the stable or the canary version. One `subject` always gets the same; without one the choice is random.
    pub(super) fn pick(&self, agent_id: &str, subject: Option<&str>) -> u64 {
        let drawn: [u8; 32] = match subject {
            Some(subject) => Sha256::digest(format!("{agent_id}:{subject}")).into(),
            None => formwork_secret::random_bytes(),
        };
        let percentile = u32::from_be_bytes([drawn[0], drawn[1], drawn[2], drawn[3]]) % 100;
        if u64::from(percentile) < self.canary_percent { self.canary_version } else { self.stable_version }
    }
}

/// How many messages the current version of an agent is shown.
pub(crate) fn context_size(agent: &Record) -> Option<usize> {
    #[derive(Deserialize)]
    struct Limit {
        max_context_messages: Whole,
    }
    agent.properties::<Limit>().ok().map(|limit| limit.max_context_messages.size())
}

/// One version of an agent, with its properties decrypted.
pub(super) struct Agent {
    /// The decrypted properties as JSON, which the `knowledge` module reads.
    pub(super) opened: Secret<Json>,
    properties: Secret<Properties>,
}

impl Agent {
    pub(super) fn from_record(record: &Record, opened: Secret<Json>) -> Result<Self> {
        Ok(Self { properties: Secret::new(record.parse(opened.expose())?), opened })
    }

    pub(super) fn properties(&self) -> &Properties {
        self.properties.expose()
    }

    /// The provider or route, and the model, to call. `model` overrides the agent's own.
    pub(super) fn binding(&self, model: Option<&String>) -> Binding {
        let own = self.properties();
        Binding {
            ai_provider_id: own.ai_provider_id.clone(),
            model_route_id: own.model_route_id.clone(),
            model: model.or(own.model.as_ref()).cloned(),
        }
    }

    /// The id of the memory to which the agent writes facts, if it has one.
    pub(super) fn memory_id(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Knowledge {
            write_memory_id: String,
        }
        Knowledge::deserialize(&self.properties().knowledge_config)
            .ok()
            .map(|knowledge| knowledge.write_memory_id)
    }

    pub(super) fn max_steps(&self) -> usize {
        self.properties().max_steps.map_or(20, Whole::size)
    }

    /// How many follow-up generations one request may lead to.
    pub(super) fn follow_ups(&self) -> u64 {
        let limits = self.properties().stop_conditions.iter().filter_map(|condition| match condition {
            StopCondition::MaxChainGenerations { max_generations } => Some(max_generations.0),
            StopCondition::HasToolCall { .. } => None,
        });
        // The declared limit includes the first generation.
        limits.min().map_or(FOLLOW_UPS, |generations| generations.saturating_sub(1))
    }

    /// The names of the tools whose call ends the loop.
    fn stops(&self) -> impl Iterator<Item = &str> {
        self.properties().stop_conditions.iter().filter_map(|condition| match condition {
            StopCondition::HasToolCall { tool_name } => Some(tool_name.as_str()),
            StopCondition::MaxChainGenerations { .. } => None,
        })
    }

    /// Whether calling this tool ends the loop.
    pub(super) fn stops_at(&self, offer: &Offer) -> bool {
        self.stops().any(|name| offer.is(name))
    }

    /// The rules of a step, counted from 1. Step 0 has none.
    fn rules(&self, step: usize) -> impl Iterator<Item = &StepRule> {
        self.properties().step_rules.iter().filter(move |rule| rule.step.size() == step)
    }

    /// The tool choice for a step: that of a step rule, or else the agent's. Without a stop condition, the agent's
    /// forced choice applies only to the first step; otherwise the model could never answer.
    fn declared_choice(&self, step: usize) -> Option<&Choice> {
        let holds = |choice: &&Choice| {
            matches!(choice, Choice::Mode(Mode::None)) || step == 1 || self.stops().next().is_some()
        };
        let own = self.properties().tool_choice.as_ref().filter(holds);
        self.rules(step).find_map(|rule| rule.tool_choice.as_ref()).or(own)
    }

    /// The tool choice to send to the model at a step. `none` becomes `Auto`, since [`Self::active`] then offers no
    /// tools.
    pub(super) fn choice(&self, step: usize) -> ToolChoice {
        match self.declared_choice(step) {
            Some(Choice::Tool { tool_name }) => ToolChoice::Named(tool_name.clone()),
            Some(Choice::Mode(Mode::Required)) => ToolChoice::Required,
            Some(Choice::Mode(Mode::Auto | Mode::None)) | None => ToolChoice::Auto,
        }
    }

    /// The offers that are active at a step.
    pub(super) fn active<'o>(&self, step: usize, offers: &'o [Offer]) -> Vec<&'o Offer> {
        if matches!(self.declared_choice(step), Some(Choice::Mode(Mode::None))) {
            return Vec::new();
        }
        let ruled =
            self.rules(step).filter_map(|rule| rule.active_tool_ids.as_ref()).find(|ids| !ids.is_empty());
        let ids = ruled.unwrap_or(&self.properties().active_tool_ids);
        // An empty list activates every tool. Inline tools have no id, and are always active.
        let is_active = |offer: &&Offer| ids.is_empty() || offer.tool_id().is_none_or(|id| ids.contains(id));
        offers.iter().filter(is_active).collect()
    }

    /// The bound tools that some step can use, each once.
    pub(super) fn tools(&self) -> Vec<&ToolBinding> {
        let Properties { active_tool_ids: always, step_rules, tool_bindings, .. } = self.properties();
        let in_rules =
            |id| step_rules.iter().flat_map(|rule| &rule.active_tool_ids).any(|ids| ids.contains(id));
        let mut used: Vec<&ToolBinding> = Vec::new();
        for binding in tool_bindings {
            let is_wanted = binding.tool_id.as_ref().is_none_or(|id| {
                (always.is_empty() || always.contains(id) || in_rules(id))
                    && used.iter().all(|other| other.tool_id != binding.tool_id)
            });
            if is_wanted {
                used.push(binding);
            }
        }
        used
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_splits_subjects_by_its_percentage_and_keeps_each_on_its_side() {
        let canaries = |canary_percent: u64| {
            let release =
                Release { stable_version: 1, canary_version: 2, canary_percent, promotion_gate: None };
            (0..1000)
                .filter(|n| release.pick("agent_1", Some(&format!("actor_{n}"))) == 2)
                .collect::<Vec<_>>()
        };
        assert_eq!((canaries(0).len(), canaries(100).len()), (0, 1000));
        let few = canaries(20);
        let more = canaries(50);
        assert!((150..250).contains(&few.len()), "{}", few.len());
        assert!(few.iter().all(|actor| more.contains(actor)));
    }
}
