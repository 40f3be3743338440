//! Executes one node of an orchestration run, according to its type.

mod agent;
mod approval;
mod children;
mod execution;
mod memory;
mod tool;

pub(super) use execution::{Effects, Execution};

use super::progress::{Outcome, WaitKind};
use super::spec::Kind;
use crate::{Result, logic};
use serde_json::json;

impl Execution<'_> {
    pub(super) async fn execute(&self, effects: &mut Effects) -> Result<Outcome> {
        let node = self.node;
        let awaiting = |kind, prompt| Outcome::Await(self.action(kind, &node.prompt, prompt), Vec::new());
        Ok(match node.kind {
            Kind::Transform => Outcome::Done(json!({ "result": self.value(&node.expression)? })),
            Kind::Condition => Outcome::Done(json!({ "label": logic::text(&self.value(&node.expression)?) })),
            Kind::Human => awaiting(WaitKind::HumanInput, "Human input required."),
            Kind::Webhook => awaiting(WaitKind::WebhookReceive, "Waiting for webhook callback."),
            Kind::Delay if self.task.sleeps == 0 => Outcome::Sleep(self.after("duration", &node.duration)?),
            Kind::Delay => Outcome::Done(json!({ "waited": node.duration })),
            Kind::Agent => Box::pin(self.agent(effects)).await?,
            Kind::Tool => Box::pin(self.tool(effects)).await?,
            Kind::Poll => Box::pin(self.poll()).await?,
            Kind::Approval => Box::pin(self.approval(effects)).await?,
            Kind::Knowledge => Outcome::Done(Box::pin(self.search()).await?),
            Kind::MemoryWrite => Outcome::Done(Box::pin(self.remember()).await?),
            Kind::EmitEvent => {
                self.caller().await?;
                effects.event = Some((node.event_type.clone(), self.task.input.clone()));
                Outcome::Done(json!({ "emitted": true, "eventType": node.event_type }))
            }
            Kind::SubOrchestration => Box::pin(self.child(0, self.task.input.clone())).await?,
            Kind::Loop => Box::pin(self.each_item()).await?,
        })
    }
}
