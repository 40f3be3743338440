//! Warns of a target that gets another address while its objects stay.

use super::Checks;
use formwork_core_model::{Diagnostic, ErrorCode};

impl Checks<'_, '_> {
    /// Warns if objects are assumed to exist at a target's new address. A copy of a server may report the same
    /// scope (the id of the place behind a target) as its original, and the objects at the old address are
    /// then orphaned.
    pub(super) fn warn_of_other_addresses(&mut self) {
        let index = self.index;
        for ((old, new), keys) in &index.request.moves.other_addresses {
            // Two different targets are worth a warning only if a row moves between them.
            let crosses = |row: &usize| {
                index.request.rows[*row].target() == Some(old) && index.new_target(*row) == Some(new)
            };
            if old != new && !index.moved.iter().any(crosses) {
                continue;
            }
            let keys = keys.join("`, `");
            let change = if old == new {
                format!("Target `{new}` gets another address")
            } else {
                format!("Resources move from target `{old}` to `{new}`, which has another address")
            };
            let message = format!(
                "{change} (`{keys}`). Its plugin reports the same place, so nothing is created at the new address or deleted at the old one"
            );
            let mut declared = index.nodes.iter().map(|node| node.resource);
            let target =
                declared.find(|resource| resource.is_target() && resource.label.as_str() == new.as_str());
            let path = target.map_or_default(|resource| resource.path.clone());
            let place = target.and_then(|resource| index.request.desired.source_map.place(&resource.path));
            let settings = index.request.hints.clone_settings();
            let examples: Vec<String> =
                settings.map(|(namespace, setting)| format!("{namespace}: `{setting}`")).collect();
            let examples =
                if examples.is_empty() { String::new() } else { format!(" ({})", examples.join("; ")) };
            let hint = format!(
                "if the new address is a copy, such as a restored snapshot, say so in its configuration{examples}"
            );
            self.found.push(
                Diagnostic::warning(ErrorCode::AmbiguousName, path, message)
                    .refined(ErrorCode::SameScope)
                    .at(place)
                    .hint(hint),
            );
        }
    }
}
