//! Recognises a target whose working directory is the same one in another checkout of its project.
//!
//! Providers need an absolute path, which the state must keep up to date. If that counted as a change, no plan of a
//! colleague or of CI would ever be empty. Objects that differ between checkouts still have changes of their own.

use super::ChangeDetails;
use formwork_core_model::target::CONFIG;
use formwork_core_model::{Json, Planned, Step, Stored};

/// Formwork's own key in that configuration.
const WORKING_DIRECTORY: &str = "workingDirectory";
/// The key that only a target for roots and module calls has.
const NESTED_TARGETS: &str = "Targets";
/// Ends the checkout's part of a path from `paths.inCheckout`.
const END_OF_CHECKOUT: &str = "/./";

/// Whether a step changes nothing but the checkout in a target's working directory.
pub(super) fn is_only_change(step: &Step, details: &ChangeDetails) -> bool {
    if !step.is_target() || !details.settings.is_empty() {
        return false;
    }
    let Some([property]) = details.properties.as_deref() else { return false };
    let before = property.before.as_ref().map(Stored::comparable).and_then(without_checkout);
    let after = property.after.as_ref().and_then(Planned::comparable).and_then(without_checkout);
    &*property.name == CONFIG && before.is_some() && before == after
}

/// The sentence that tells users of such a step. There is none for the target of a root, which runs in the command's checkout.
pub(in crate::describe) fn note(step: &Step) -> Option<String> {
    let properties = step.after.as_ref().map_or_default(Planned::masked);
    let directory = properties[CONFIG][WORKING_DIRECTORY].as_str().unwrap_or_default();
    properties[CONFIG].get(NESTED_TARGETS).is_none().then(|| {
        format!(
            "The target `{}` was applied from another checkout. Its providers run in `{directory}`.",
            step.label.as_str()
        )
    })
}

/// A configuration without the checkout's part of its working directory; `None` if it has no such part.
fn without_checkout(mut config: Json) -> Option<Json> {
    let directory = config.get_mut(WORKING_DIRECTORY)?;
    let relative = directory.as_str()?.split_once(END_OF_CHECKOUT)?.1.to_owned();
    *directory = relative.into();
    Some(config)
}

#[cfg(test)]
mod tests {
    use super::without_checkout;
    use serde_json::json;

    #[test]
    fn only_the_marked_part_of_the_working_directory_is_ignored() {
        let config = |directory: &str, region: &str| {
            without_checkout(json!({"workingDirectory": directory, "region": region}))
        };
        assert_eq!(config("/a/./../tf", "west"), config("/b/c/./../tf", "west"));
        assert_ne!(config("/a/./../tf", "west"), config("/a/./../other", "west"));
        assert_ne!(config("/a/./../tf", "west"), config("/b/./../tf", "east"));
        assert_eq!(config("/a/tf", "west"), None);
    }
}
