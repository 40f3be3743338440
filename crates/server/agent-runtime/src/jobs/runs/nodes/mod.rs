//! Executes one node of an orchestration run, according to its type.

mod agent;
mod approval;
mod children;
mod execution;
mod memory;
mod tool;

pub(super) use execution::{Effects, Execution};

use super::progress::{NodeOutcome, WaitKind};
use super::spec::Kind;
use crate::{Result, logic};
use serde_json::json;

impl Execution<'_> {
    /// Executes the node, or continues it after a sleep or a wait. `effects` collects data that is stored with the
    /// result.
    pub(super) async fn execute(&self, effects: &mut Effects) -> Result<NodeOutcome> {
        let node = self.node;
        let awaiting = |kind, prompt| NodeOutcome::Await(self.action(kind, &node.prompt, prompt), Vec::new());
        Ok(match node.kind {
            Kind::Transform => NodeOutcome::Done(json!({ "result": self.value(&node.expression)? })),
            Kind::Condition => {
                NodeOutcome::Done(json!({ "label": logic::text(&self.value(&node.expression)?) }))
            }
            Kind::Human => awaiting(WaitKind::HumanInput, "Human input required."),
            Kind::Webhook => awaiting(WaitKind::WebhookReceive, "Waiting for webhook callback."),
            Kind::Delay if self.task.sleeps == 0 => {
                NodeOutcome::Sleep(self.after("duration", &node.duration)?)
            }
            Kind::Delay => NodeOutcome::Done(json!({ "waited": node.duration })),
            Kind::Agent => Box::pin(self.agent(effects)).await?,
            Kind::Tool => Box::pin(self.tool(effects)).await?,
            Kind::Poll => Box::pin(self.poll()).await?,
            Kind::Approval => Box::pin(self.approval(effects)).await?,
            Kind::Knowledge => NodeOutcome::Done(Box::pin(self.search()).await?),
            Kind::MemoryWrite => NodeOutcome::Done(Box::pin(self.remember()).await?),
            Kind::EmitEvent => {
                // Fails if the run's starter has lost access.
                self.caller().await?;
                effects.event = Some((node.event_type.clone(), self.task.input.clone()));
                NodeOutcome::Done(json!({ "emitted": true, "eventType": node.event_type }))
            }
            Kind::SubOrchestration => Box::pin(self.child(0, self.task.input.clone())).await?,
            Kind::Loop => Box::pin(self.each_item()).await?,
        })
    }
}
