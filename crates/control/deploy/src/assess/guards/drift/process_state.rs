//! Names a cause of drift that returns after every apply: a plugin that keeps objects or connections in its process.

use crate::assess::overwrite::Overwrite;
use crate::observe::drift::DriftFound;
use crate::prepare::PreparedPlan;
use formwork_core_model::{Catalog as _, Diagnostic, ErrorCode, Path, Row};
use formwork_services::types::catalog::TypeCatalog;
use std::collections::{BTreeMap, BTreeSet};

/// A warning for each installed plugin whose drift may have that cause. No sync has seen its object since it was written,
/// and it is gone, or the plugin has several targets to confuse.
pub(super) fn warnings(
    catalog: &TypeCatalog,
    prepared: &PreparedPlan,
    overwrites: &[Overwrite],
) -> Vec<Diagnostic> {
    // For each suspect namespace: whether one of its objects is gone.
    let mut causes = BTreeMap::new();
    for Overwrite { drift, .. } in overwrites
        .iter()
        .filter(|overwrite| overwrite.drift.changed_after.is_none() && overwrite.drift.patch.is_none())
    {
        let Some(rules) = catalog.get(&drift.resource_type) else { continue };
        let Some(namespace) = rules.target_namespace() else { continue };
        // The built-in plugins and providers keep nothing there.
        if rules.abilities().plans || catalog.hints().is_confined(namespace) {
            continue;
        }
        let is_gone = matches!(drift.found, DriftFound::Gone);
        if is_gone || matches!(drift.found, DriftFound::Changed(_)) {
            *causes.entry(namespace.to_owned()).or_insert(false) |= is_gone;
        }
    }
    let warning = |(namespace, is_gone): (String, bool)| {
        let hint = match (is_gone, has_several_targets(prepared, &namespace)) {
            (_, true) => {
                "a plugin must connect for each target, not once, and keep no objects in memory. Report it to its authors"
            }
            (true, false) => {
                "without a server, each command starts the plugin anew. Keep it running with `formwork server start`, \
                 or make it store its objects elsewhere"
            }
            (false, false) => return None,
        };
        let message = format!(
            "If this drift returns after every apply, the plugin {namespace} keeps state in its process"
        );
        Some(Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::root(), message).hint(hint))
    };
    causes.into_iter().filter_map(warning).collect()
}

fn has_several_targets(prepared: &PreparedPlan, namespace: &str) -> bool {
    let is_in_namespace =
        |type_name: &str| type_name.split("::").next().is_some_and(|own| own.eq_ignore_ascii_case(namespace));
    let rows = prepared.rows.iter().filter(|row| is_in_namespace(row.type_name.as_str()));
    rows.filter_map(Row::target).collect::<BTreeSet<_>>().len() > 1
}
