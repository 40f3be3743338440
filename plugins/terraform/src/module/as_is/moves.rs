//! Chooses the provider configuration of an object that enters or leaves a root, whose own configurations only the program
//! can evaluate.

use crate::failure::Failure;
use crate::module::CALL;
use crate::module::instances::{Instance, address_from_root};
use crate::module::providers::{ConfiguredProvider, short};
use crate::state_file::{ProviderConfig, without_keys};
use formwork_model::Json;
use std::path::Path;

/// Gives an object that arrives at `to` the configuration of its new siblings, or else one that the root has. That lasts
/// until the root's code declares the object.
pub(in crate::module) fn enter(instance: &mut Instance, state: &Json, to: &str) {
    let Some(own) = instance.provider_config() else { return };
    let destination = without_keys(&format!("{CALL}.{to}"));
    let candidates = state["resources"].as_array().into_iter().flatten().filter_map(|resource| {
        let provider = resource["provider"].as_str()?;
        let config = ProviderConfig::parse(provider)?;
        let rank = (without_keys(&address_from_root(resource)) != destination, config.alias.is_some());
        (config.module.is_empty() && short(&config.source) == short(&own.source)).then_some((rank, provider))
    });
    instance.provider = match candidates.min() {
        Some((_, provider)) => provider.into(),
        None => format!("provider[\"{}\"]", own.source).into(),
    };
}

/// The first configuration whose account and region do not contradict those of an object that leaves a root.
pub(in crate::module) async fn leave<'c>(
    instance: &Instance,
    candidates: &[&'c ConfiguredProvider],
    directory: &Path,
) -> Result<&'c ConfiguredProvider, Failure> {
    for candidate in candidates.iter().copied() {
        if may_be_in(&instance.json["attributes"], candidate.scope(directory).await?.as_str()) {
            return Ok(candidate);
        }
    }
    Err(Failure::rejected(
        "the new target does not lead to the object's account and region. Declare one with the settings of the root's \
         `provider` block, and apply it first",
    ))
}

fn may_be_in(attributes: &Json, scope: &str) -> bool {
    let region_and_account = attributes["arn"].as_str().unwrap_or_default().split(':').skip(3).take(2);
    let mut named = region_and_account.chain(attributes["region"].as_str());
    !scope.starts_with("aws:") || named.all(|part| scope.contains(part))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_arn_rules_out_other_accounts_and_regions() {
        let queue = serde_json::json!({ "arn": "arn:aws:sqs:eu-west-1:111:jobs" });
        let scopes = ["aws:111/eu-west-1", "aws:222/eu-west-1", "aws:111/us-east-1", ""];
        assert_eq!(scopes.map(|scope| may_be_in(&queue, scope)), [true, false, false, true]);
    }
}
