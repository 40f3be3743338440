//! An orchestration's graph, as a run reads it. The platform checked it when it was written.

use formwork_model::Json;
use formwork_rules::Backoff;
use std::collections::BTreeSet;
use std::time::Duration;

pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    edges: Vec<Edge>,
}

pub(super) struct Node {
    pub(super) id: String,
    pub(super) kind: String,
    /// All its fields.
    pub(super) spec: Json,
}

struct Edge {
    from: String,
    to: String,
    condition: Option<String>,
    group: Option<String>,
    is_any: bool,
}

/// A value as a label or a name: a string as it is, anything else as JSON.
pub(super) fn label(value: &Json) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

impl Graph {
    /// The graph in the properties of an orchestration.
    pub(super) fn of(properties: &Json) -> Self {
        let all = |name: &str| properties[name].as_array().into_iter().flatten();
        let optional = |value: &Json| (!value.is_null()).then(|| label(value));
        let node =
            |spec: &Json| Node { id: label(&spec["id"]), kind: label(&spec["type"]), spec: spec.clone() };
        let edge = |spec: &Json| Edge {
            from: label(&spec["from"]),
            to: label(&spec["to"]),
            condition: optional(&spec["condition"]),
            group: optional(&spec["activation_group"]),
            is_any: spec["activation_condition"] == "any",
        };
        Self { nodes: all("nodes").map(node).collect(), edges: all("edges").map(edge).collect() }
    }

    pub(super) fn node(&self, id: &str) -> Option<&Node> {
        self.nodes.iter().find(|node| node.id == id)
    }

    /// The nodes without incoming edges.
    pub(super) fn starts(&self) -> impl Iterator<Item = &Node> {
        let targets: BTreeSet<&str> = self.edges.iter().map(|edge| &*edge.to).collect();
        self.nodes.iter().filter(move |node| !targets.contains(&*node.id))
    }

    /// The nodes without outgoing edges.
    pub(super) fn ends(&self) -> impl Iterator<Item = &Node> {
        let sources: BTreeSet<&str> = self.edges.iter().map(|edge| &*edge.from).collect();
        self.nodes.iter().filter(move |node| !sources.contains(&*node.id))
    }

    /// The nodes that a completed node activates. `artifacts` has those of all completed nodes, by id.
    pub(super) fn successors(&self, from: &str, artifacts: &Json) -> Vec<&str> {
        let is_followed = |edge: &Edge| {
            artifacts.get(&edge.from).is_some_and(|artifact| {
                edge.condition
                    .as_ref()
                    .is_none_or(|wanted| artifact.get("label").is_some_and(|it| label(it) == *wanted))
            })
        };
        let is_joined = |edge: &Edge| {
            let mut group =
                self.edges.iter().filter(|other| other.to == edge.to && other.group == edge.group);
            edge.group.is_none() || group.clone().any(|other| other.is_any) || group.all(is_followed)
        };
        let followed =
            self.edges.iter().filter(|edge| edge.from == from && is_followed(edge) && is_joined(edge));
        followed.map(|edge| &*edge.to).collect()
    }
}

impl Node {
    pub(super) fn text(&self, name: &str) -> &str {
        self.spec[name].as_str().unwrap_or_default()
    }

    /// Whether it only computes, so that running it again after a crash changes nothing outside the run.
    pub(super) fn is_pure(&self) -> bool {
        matches!(&*self.kind, "transform" | "condition" | "delay" | "human" | "webhook")
    }

    /// The pause after a failed attempt; `None` if it was the last.
    pub(super) fn pause_after(&self, attempt: u32) -> Option<Duration> {
        let retry = &self.spec["retry"];
        if u64::from(attempt) >= retry["max_attempts"].as_u64().unwrap_or(1) {
            return None;
        }
        let backoff = &retry["backoff"];
        let doublings = if backoff["strategy"] == "exponential" { attempt - 1 } else { 0 };
        let first = backoff["delay_ms"].as_u64().unwrap_or(1000);
        let max = backoff["max_delay_ms"].as_u64().unwrap_or(300_000);
        Some(Backoff::from_millis(first, max).delay(doublings))
    }
}

/// Reads `500ms`, `5s`, `2h`, `1d` or ISO 8601 (`PT5S`). A day has 24 hours; months and years have no fixed length.
pub(super) fn duration(text: &str) -> Option<Duration> {
    let span: jiff::Span = text.trim().parse().ok()?;
    let length = span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?;
    length.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn durations_are_short_or_iso() {
        for (text, millis) in
            [("500ms", 500), ("5s", 5000), ("2m", 120_000), ("1d", 86_400_000), ("PT1M5S", 65_000)]
        {
            assert_eq!(duration(text), Some(Duration::from_millis(millis)), "{text}");
        }
        for wrong in ["", "5", "soon", "-5s", "P1M"] {
            assert_eq!(duration(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn an_exponential_backoff_doubles_up_to_its_cap() {
        let backoff = json!({ "strategy": "exponential", "delay_ms": 100, "max_delay_ms": 300 });
        let spec = json!({ "retry": { "max_attempts": 4, "backoff": backoff } });
        let node = Node { id: "a".into(), kind: "tool".into(), spec };
        let pauses = [1, 2, 3, 4].map(|attempt| node.pause_after(attempt).map(|pause| pause.as_millis()));
        assert_eq!(pauses, [Some(100), Some(200), Some(300), None]);
    }
}
