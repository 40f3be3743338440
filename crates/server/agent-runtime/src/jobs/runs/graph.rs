//! An orchestration's graph, and which edges a run follows.
//!
//! A node's artifact is its result. A `condition` node's artifact has a `label`, which an edge's `condition` can match.

use super::spec::Node;
use super::state::StateSchema;
use crate::logic;
use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
pub(super) struct Graph {
    pub(super) nodes: Vec<Node>,
    edges: Vec<Edge>,
    /// `None` if the run's state is not checked.
    #[serde(skip)]
    pub(super) schema: Option<StateSchema>,
}

#[derive(Deserialize)]
struct Edge {
    from: String,
    to: String,
    condition: Option<Json>,
    activation_group: Option<Json>,
    activation_condition: Option<Activation>,
}

/// Whether a node waits for all edges of an activation group, or for any one.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Activation {
    All,
    Any,
}

/// The decision of a person or a guardrail on a node. It is the label of the edges to follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Decision {
    Approved,
    Rejected,
    Expired,
    Blocked,
    Tripwire,
}

impl Edge {
    /// Whether it is followed from a node that ended with this artifact and decision.
    fn is_followed(&self, artifact: &Json, decision: Option<Decision>) -> bool {
        // A refused node follows only the edges whose condition names its decision.
        let has_run = decision.is_none_or(|decision| decision == Decision::Approved);
        let Some(wanted) = &self.condition else { return has_run };
        let is_labelled =
            || artifact.get("label").is_some_and(|label| logic::text(label) == logic::text(wanted));
        decision.is_some_and(|decision| serde_json::json!(decision) == *wanted) || (has_run && is_labelled())
    }
}

impl Graph {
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

    /// Whether a decision on a node is a refusal that no outgoing edge handles.
    pub(super) fn ends_branch(&self, node: &str, decision: Decision) -> bool {
        let is_meant = |edge: &Edge| edge.from == node && edge.is_followed(&Json::Null, Some(decision));
        decision != Decision::Approved && !self.edges.iter().any(is_meant)
    }

    /// The nodes that a completed node activates. `artifacts` has those of all completed nodes, by id.
    pub(super) fn successors(
        &self,
        from: &str,
        artifacts: &Json,
        decisions: &BTreeMap<String, Decision>,
    ) -> Vec<&str> {
        let is_followed = |edge: &Edge| {
            let decision = decisions.get(&edge.from).copied();
            artifacts.get(&edge.from).is_some_and(|artifact| edge.is_followed(artifact, decision))
        };
        // The edges of one `activation_group` into a node form a join, which by default waits for all of its sources.
        let is_joined = |edge: &Edge| {
            let is_member =
                |other: &&Edge| other.to == edge.to && other.activation_group == edge.activation_group;
            let group = || self.edges.iter().filter(is_member);
            let is_any = match edge.activation_condition {
                Some(own) => own == Activation::Any,
                None => group().any(|other| other.activation_condition == Some(Activation::Any)),
            };
            // A source with an edge for each of its labels needs only one of them.
            let arrived: BTreeSet<&str> =
                group().filter(|member| is_followed(member)).map(|member| &*member.from).collect();
            edge.activation_group.is_none() || is_any || group().all(|member| arrived.contains(&*member.from))
        };
        let followed =
            self.edges.iter().filter(|edge| edge.from == from && is_followed(edge) && is_joined(edge));
        followed.map(|edge| &*edge.to).collect()
    }
}
