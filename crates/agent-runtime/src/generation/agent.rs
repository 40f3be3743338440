//! The settings of one version of an agent, and the rules of its loop. No I/O.

use crate::models::{ToolChoice, items};
use crate::tools::Offer;
use crate::{Error, Result};
use formwork_model::{Json, Secret};
use sha2::{Digest as _, Sha256};

/// How many follow-up generations one request may lead to, unless `maxChainGenerations` says otherwise.
const FOLLOW_UPS: u64 = 20;

/// The decrypted properties of a version.
pub(super) struct Agent(pub(super) Secret<Json>);

/// The version that an active release gives. One `subject` always gets the same; without one it is chance.
pub(super) fn released(agent_id: &str, release: &Json, subject: Option<&str>) -> Option<u64> {
    let drawn: [u8; 32] = match subject {
        Some(subject) => Sha256::digest(format!("{agent_id}:{subject}")).into(),
        None => formwork_secret::random_bytes(),
    };
    let percentile = u32::from_be_bytes([drawn[0], drawn[1], drawn[2], drawn[3]]) % 100;
    let is_canary = f64::from(percentile) < release["canary_percent"].as_f64()?;
    release[if is_canary { "canary_version" } else { "stable_version" }].as_u64()
}

fn choice(declared: &Json) -> ToolChoice {
    match (declared["tool_name"].as_str(), declared.as_str()) {
        (Some(name), _) => ToolChoice::Named(name.to_owned()),
        (None, Some("required")) => ToolChoice::Required,
        _ => ToolChoice::Auto,
    }
}

impl Agent {
    pub(super) fn get(&self, name: &str) -> &Json {
        &self.0.expose()[name]
    }

    pub(super) fn max_steps(&self) -> usize {
        self.get("max_steps").as_u64().and_then(|most| usize::try_from(most).ok()).unwrap_or(20)
    }

    fn stop_conditions(&self, kind: &'static str) -> impl Iterator<Item = &Json> {
        items(self.get("stop_conditions")).iter().filter(move |condition| condition["type"] == kind)
    }

    pub(super) fn follow_ups(&self) -> u64 {
        let limits =
            self.stop_conditions("maxChainGenerations").filter_map(|it| it["max_generations"].as_u64());
        limits.min().map_or(FOLLOW_UPS, |generations| generations.saturating_sub(1))
    }

    /// Whether a call of this offer ends the loop.
    pub(super) fn stops_at(&self, offer: &Offer) -> bool {
        self.stop_conditions("hasToolCall")
            .any(|it| it["tool_name"].as_str().is_some_and(|name| offer.is(name)))
    }

    pub(super) fn check(&self) -> Result<()> {
        if choice(self.get("tool_choice")) == ToolChoice::Auto
            || self.stop_conditions("hasToolCall").next().is_some()
        {
            return Ok(());
        }
        let message = "The agent's `tool_choice` forces a tool call at every step, so it could never answer. Add a \
                       `hasToolCall` entry to `stop_conditions`, or force single steps with `step_rules`.";
        Err(Error::new(400, "FORCED_TOOL_CHOICE_CANNOT_STOP", message))
    }

    /// A setting for a step, counted from 1. Step 0 has no rule.
    fn at(&self, step: usize, name: &str) -> &Json {
        let rules = items(self.get("step_rules")).iter().filter(|rule| rule["step"] == step);
        let mut stated = rules.map(|rule| &rule[name]);
        stated
            .find(|value| !value.is_null() && value.as_array().is_none_or(|list| !list.is_empty()))
            .unwrap_or(self.get(name))
    }

    pub(super) fn choice(&self, step: usize) -> ToolChoice {
        choice(self.at(step, "tool_choice"))
    }

    /// The offers that are active at a step.
    pub(super) fn active<'o>(&self, step: usize, offers: &'o [Offer]) -> Vec<&'o Offer> {
        let ids = items(self.at(step, "active_tool_ids"));
        let is_active = |offer: &&Offer| {
            let id = offer.tool.as_ref().and_then(|tool| tool.id.as_deref());
            ids.is_empty() || id.is_none_or(|id| ids.iter().any(|active| active == id))
        };
        offers.iter().filter(is_active).collect()
    }

    /// The ids of the bound tools that some step can use.
    pub(super) fn tool_ids(&self) -> Vec<&str> {
        let always = items(self.get("active_tool_ids"));
        let in_rules = items(self.get("step_rules")).iter().flat_map(|rule| items(&rule["active_tool_ids"]));
        let named: Vec<&Json> = always.iter().chain(in_rules).collect();
        let mut ids = Vec::new();
        for id in items(self.get("tool_bindings")).iter().map(|binding| &binding["tool_id"]) {
            let is_used = always.is_empty() || named.contains(&id);
            ids.extend(id.as_str().filter(|id| is_used && !ids.contains(id)));
        }
        ids
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_release_splits_subjects_by_its_percentage_and_keeps_each_on_its_side() {
        let canaries = |percent: u32| {
            let release = json!({ "stable_version": 1, "canary_version": 2, "canary_percent": percent });
            let on_canary = |n: &u32| released("agent_1", &release, Some(&format!("actor_{n}"))) == Some(2);
            (0..1000).filter(on_canary).collect::<Vec<_>>()
        };
        assert_eq!((canaries(0).len(), canaries(100).len()), (0, 1000));
        let (few, more) = (canaries(20), canaries(50));
        assert!((150..250).contains(&few.len()), "{}", few.len());
        assert!(few.iter().all(|actor| more.contains(actor)));
        assert_eq!(released("agent_1", &Json::Null, None), None);
    }
}
