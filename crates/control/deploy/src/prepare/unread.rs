//! Reports the objects that a plan has not read because of `--refresh`, with the drift that the last sync found in
//! them.

use crate::consult::ProviderPlanCache;
use crate::observe::drift::known_drift::KnownDrift;
use crate::observe::drift::{DriftFound, recorded_drift};
use crate::prepare::{PreparedPlan, Preparer};
use crate::shared::request::Refresh;
use crate::shared::steps::stack_name;
use formwork_core_model::{
    Diagnostic, ErrorCode, Label, Path, Plan, Row, Timestamp, TypeName, is_target_stack,
};
use formwork_rules::shell_word;
use formwork_services::error::ControlError;
use serde::{Deserialize, Serialize};

/// The most resources with known drift that get a warning each.
const MAX_WARNINGS: usize = 20;

/// The resources that a plan has not read.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RefreshReport {
    /// The mode that left them out.
    pub mode: Refresh,
    /// Their number.
    pub unread: usize,
    /// The earliest and the latest of the times at which an apply or a sync last read each.
    pub last_read: Option<(Timestamp, Timestamp)>,
    /// The number of those for which no such time is recorded.
    pub last_read_unknown: usize,
    /// Those in which the last sync found drift.
    pub known_drift: Vec<KnownChange>,
}

/// The drift that the last sync found in an object.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KnownChange {
    /// The name of the resource's stack or formation.
    pub stack: String,
    /// Its label.
    pub label: Label,
    /// Its type.
    pub type_name: TypeName,
    /// Whether the object was deleted.
    pub is_gone: bool,
    /// The declared properties that were changed.
    pub paths: Vec<Path>,
    /// When a sync first saw that.
    pub since: Timestamp,
}

impl RefreshReport {
    /// The warnings of the known drift. They name the stacks if the plan has several.
    pub(crate) fn warnings(&self, plan: &Plan) -> Vec<Diagnostic> {
        let names_stack = plan.stacks.iter().filter(|stack| !is_target_stack(&stack.id)).count() > 1;
        let shown = self.known_drift.iter().take(MAX_WARNINGS);
        let mut warnings: Vec<_> = shown.map(|change| change.warning(names_stack)).collect();
        if self.known_drift.len() > MAX_WARNINGS {
            let more = self.known_drift.len() - MAX_WARNINGS;
            let message =
                format!("The last sync found drift in {more} more resource(s) that this plan does not read");
            let warning = Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::of(["resources"]), message);
            warnings.push(warning.hint("`formwork drift` lists them"));
        }
        warnings
    }

    /// Counts one skipped resource, which was last read at `read_at` if that is known.
    fn add_read(&mut self, read_at: Option<Timestamp>) {
        self.unread += 1;
        match (read_at, self.last_read) {
            (None, _) => self.last_read_unknown += 1,
            (Some(at), None) => self.last_read = Some((at, at)),
            (Some(at), Some((earliest, latest))) => self.last_read = Some((earliest.min(at), latest.max(at))),
        }
    }
}

impl KnownChange {
    /// The warning about this drift. With `names_stack`, the resource's name includes its stack.
    fn warning(&self, names_stack: bool) -> Diagnostic {
        let label = self.label.as_str();
        let name = if names_stack { format!("{}/{label}", self.stack) } else { label.to_owned() };
        let paths: Vec<String> = self.paths.iter().map(|path| format!("`{path}`")).collect();
        let change = if self.is_gone {
            "it was deleted".to_owned()
        } else if paths.is_empty() {
            "it was changed".to_owned()
        } else {
            format!("{} changed", paths.join(", "))
        };
        let message = format!(
            "The last sync found drift in `{name}`, which this plan does not read: {change} outside Formwork"
        );
        let hint = format!(
            "`--refresh all` compares it with the source, `--force={}` overwrites it, `formwork sync` checks it again",
            shell_word(&name)
        );
        Diagnostic::warning(ErrorCode::DriftedDiagnostic, Path::of(["resources", label]), message).hint(hint)
    }
}

impl Preparer {
    /// Adds the reads that are still deferred to a finished plan.
    ///
    /// # Errors
    /// The store fails.
    pub async fn report_unread(
        &self,
        provider_plan_cache: &mut ProviderPlanCache,
        prepared: &mut PreparedPlan,
    ) -> Result<(), ControlError> {
        prepared.may_connect = !provider_plan_cache.opinions.restricted;
        let deferred = std::mem::take(&mut provider_plan_cache.deferred);
        if deferred.mode == Refresh::All {
            return Ok(());
        }
        let mut report = RefreshReport { mode: deferred.mode, ..RefreshReport::default() };
        for (stack, log) in &deferred.logs {
            let known = KnownDrift::load(&*self.services.reader, stack).await?;
            let name = stack_name(&prepared.plan, stack);
            for row in
                prepared.rows.iter().filter(|row| row.stack == *stack && deferred.rows.contains(&row.id))
            {
                let synced_at = row.current.as_ref().and_then(|object| Some(object.observed.as_ref()?.1));
                report.add_read(log.read_at(&row.id).max(synced_at).max(known.gone_since(row)));
                report.known_drift.extend(self.known_change(name, row, &known));
            }
        }
        prepared.unread = deferred.rows;
        prepared.refresh = Some(report);
        Ok(())
    }

    /// The drift that the last sync recorded for a resource, if any.
    fn known_change(&self, stack: &str, row: &Row, known: &KnownDrift) -> Option<KnownChange> {
        let gone_since = known.gone_since(row);
        let since = gone_since.or(row.current.as_ref()?.drifted_since)?;
        let paths = match recorded_drift(&self.services, row).map(|drift| drift.found) {
            Some(DriftFound::Changed(changes)) if gone_since.is_none() => {
                changes.into_iter().map(|change| change.path).collect()
            }
            _ => Vec::new(),
        };
        Some(KnownChange {
            stack: stack.to_owned(),
            label: row.label.clone(),
            type_name: row.type_name.clone(),
            is_gone: gone_since.is_some(),
            paths,
            since,
        })
    }
}
