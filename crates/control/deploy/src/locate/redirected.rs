//! The error for targets that lead to another place than the one that has their resources.

use super::places::{PlaceFinding, Places};
use formwork_core_model::{Diagnostic, ErrorCode, Path};
use formwork_engine::Misplaced;
use formwork_services::error::ControlError;

const ADDRESS_NOTE: &str =
    "its address has changed, in its settings or in a variable of its provider such as `VAULT_ADDR`";

/// Rejects the targets that lead elsewhere without permission.
pub(crate) fn check_none_redirected(places: &Places) -> Result<(), ControlError> {
    let mut found = Vec::new();
    for (name, finding) in &places.found {
        let PlaceFinding::Redirected { recorded, now, may_readdress } = finding else { continue };
        let hint = if now.is_empty() {
            "switch back, or grant that permission. If this is the right place, apply once with `--take-over`"
                .to_owned()
        } else if recorded.is_empty() {
            let readdress = if *may_readdress {
                format!("`--readdress {name}` if the resources are at the new address, or ")
            } else {
                String::new()
            };
            format!(
                "switch back, or give the other server its own target and resources. Pass {readdress}`--take-over` to \
                 leave the resources behind"
            )
        } else if *may_readdress {
            format!(
                "check the target's new configuration and the current context. Pass `--readdress {name}` if the \
                 resources are at the new place, or `--take-over` to leave them behind"
            )
        } else {
            "switch back to the earlier context, profile or server, or pass `--take-over` if this one replaces it"
                .to_owned()
        };
        let message = format!("The target `{name}` {}", Misplaced::words(now));
        let mut error = Diagnostic::error(ErrorCode::AmbiguousName, Path::root(), message).hint(hint);
        if recorded.is_empty() {
            error.notes.push(ADDRESS_NOTE.to_owned());
        } else {
            error.notes.push(format!("its resources are in `{recorded}`"));
            error.notes.extend((!now.is_empty()).then(|| format!("it leads to `{now}`")));
        }
        found.push(error.refined(ErrorCode::WrongCluster));
    }
    reject(found)
}

/// Fails with these errors, if there are any.
pub(crate) fn reject(found: Vec<Diagnostic>) -> Result<(), ControlError> {
    if found.is_empty() {
        return Ok(());
    }
    Err(ControlError::validation("Nothing was changed.").with_diagnostics(found))
}
