//! When a TTL policy destroys a stack, and the warning for one that is overdue as soon as it is applied.

use crate::apply::phases::ApplyPlanner;
use super::NamedStack;
use super::policies::effective;
use super::settings::SettingChange;
use formwork_core_model::{Diagnostic, ErrorCode, Json, Path, ProjectId, Timestamp};
use formwork_forma_model::{Forma, Lifetime, PolicyView};
use formwork_services::error::ControlError;

/// 2000-01-01, in milliseconds since 1970. An earlier expiry time is assumed to be an error and ignored.
const EARLIEST: i64 = 946_684_800_000;

/// When and how a TTL policy destroys a stack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The time of expiry.
    pub at: Timestamp,
    /// Whether dependents in other stacks are destroyed too.
    pub cascade: bool,
}

/// The earliest expiry among a stack's TTL policies. A TTL counts from the stack's creation, so applying the stack
/// again never extends it.
pub fn end(policies: &[&Json], created_at: Timestamp) -> Option<Expiry> {
    let ends = policies.iter().copied().map(PolicyView).filter_map(|policy| {
        let at = match policy.lifetime()? {
            Lifetime::Seconds(seconds) => created_at.plus(seconds.saturating_mul(1000)),
            Lifetime::Until(text) => parse_expiry_time(text)?,
        };
        Some(Expiry { at, cascade: policy.cascades() })
    });
    // On a tie, prefer the policy that does not cascade.
    ends.min_by_key(|end| (end.at, end.cascade))
}

fn parse_expiry_time(text: &str) -> Option<Timestamp> {
    let millis = text.parse::<jiff::Timestamp>().ok()?.as_millisecond();
    (millis >= EARLIEST).then_some(Timestamp(millis))
}

impl ApplyPlanner {
    /// A warning for each stack that gets a TTL which has already run out.
    pub(crate) async fn overdue_stacks(
        &self,
        project: &ProjectId,
        forma: &Forma,
        stacks: &[NamedStack],
        settings: &[SettingChange],
    ) -> Result<Vec<Diagnostic>, ControlError> {
        let changes: Vec<_> = settings.iter().filter(|change| change.kind == "policy").collect();
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let mut shared = self.stacks.named_policies(project).await?;
        shared.extend(forma.policies.iter().map(|policy| (policy.label.to_string(), policy.config.clone())));
        let now = self.clock.now();
        let overdue = changes.into_iter().filter_map(|change| {
            let stack = stacks.iter().find(|stack| Some(&stack.label) == change.stack.as_ref())?;
            let created_at = stack.created_at().unwrap_or(now);
            let policies = effective(std::slice::from_ref(change.after.as_ref()?), &shared);
            end(&policies, created_at).filter(|end| end.at <= now)?;
            let message = format!(
                "The TTL of stack `{}` has already run out, so an agent will destroy the stack as soon as this is applied",
                stack.label
            );
            let warning = Diagnostic::warning(ErrorCode::InvalidValue, Path::of(["Stacks"]), message)
                .refined(ErrorCode::TtlExpired);
            Some(warning.at(change.place.clone()).hint("a TTL counts from the stack's creation: set a longer one"))
        });
        Ok(overdue.collect())
    }
}
