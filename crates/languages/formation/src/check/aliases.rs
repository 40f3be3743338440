//! Checks `alias`: the logical id that a resource had before it was renamed.

use super::{Checker, Labels};
use crate::item::Item;
use formwork_core_model::{Diagnostic, ErrorCode, Path, TARGET_TYPE};
use std::collections::BTreeSet;

impl Checker<'_> {
    /// An alias must be a name that no resource of the template has as its logical id or its alias.
    pub(super) fn aliases(&mut self, resources: Item<'_>, labels: &Labels) {
        let mut claimed = BTreeSet::new();
        for (name, resource) in resources.members().into_iter().flatten() {
            let Some(declared) = resource.get("alias") else { continue };
            let path = Path::of(["resources", name.as_str(), "alias"]);
            let error = match declared.value.as_str() {
                None | Some("") => {
                    let message = "`alias` must be a string: the previous logical id of this resource";
                    Diagnostic::error(ErrorCode::WrongType, path, message)
                }
                // Objects name their target, so its state entry cannot be renamed while they use it.
                Some(_) if resource.value["type"] == TARGET_TYPE => {
                    Diagnostic::error(ErrorCode::InvalidValue, path, "A target cannot have an `alias`")
                        .hint("remove it: resources move to a renamed target that leads to the same place")
                }
                Some(alias) if labels.contains_key(alias) || !claimed.insert(alias) => {
                    let message = format!(
                        "The alias `{alias}` is already the logical id or alias of a resource of this template"
                    );
                    Diagnostic::error(ErrorCode::ConflictingProperties, path, message)
                        .refined(ErrorCode::AliasConflict)
                }
                Some(_) => continue,
            };
            self.report.push(declared.span(), error);
        }
    }
}
