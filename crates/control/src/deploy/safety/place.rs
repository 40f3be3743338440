//! Finds targets whose unchanged configuration now leads somewhere else, as a kubeconfig's current context can. An update
//! or a delete would then reach another object of the same name.
//!
//! Only types with dry runs are checked. Their plans contact the target anyway, and for other plugins a new scope behind
//! the same address is routine: a restored PostgreSQL server has one.

use crate::ControlError;
use crate::deploy::scopes::{ScopeSource, Scopes, is_target_named};
use crate::deploy::{Consent, Deployer, PreparedPlan};
use formwork_model::{Action, Catalog as _, Diagnostic, DiagnosticCode, ErrorCode, Path, Row, RowId, RowRef};
use std::collections::{BTreeMap, BTreeSet};

impl Deployer {
    /// Warnings for the redirected targets at which a plan changes existing objects.
    ///
    /// # Errors
    /// The same findings, without `--take-over`.
    pub(super) async fn check_place(
        &self,
        prepared: &mut PreparedPlan,
        consent: &Consent,
    ) -> Result<(), ControlError> {
        let mut scopes = Scopes::new(self, ScopeSource::Plugins);
        let mut found = Vec::new();
        for target in self.targets_with_changes(prepared) {
            // A redirected target has two scopes: the recorded one and a different current one.
            if scopes.scopes(&prepared.plan.project, target).await?.len() < 2 {
                continue;
            }
            let message = format!(
                "The target `{}` now leads to another cluster or server than the one where its resources were created",
                target.label
            );
            let (code, path) = (DiagnosticCode::AmbiguousName, Path::root());
            let diagnostic = if consent.take_over {
                Diagnostic::warning(code, path, message)
            } else {
                Diagnostic::error(code, path, message).hint(
                    "switch back, as with `kubectl config use-context`, or pass `--take-over` if it replaces the old one",
                )
            };
            found.push(diagnostic.refined(ErrorCode::WrongCluster));
        }
        if !consent.take_over && !found.is_empty() {
            return Err(ControlError::validation("Nothing was changed.").with_diagnostics(found));
        }
        prepared.warnings.extend(found);
        Ok(())
    }

    /// Records where those targets lead now, so that a user has to accept it only once.
    pub(crate) async fn accept_redirection(&self, prepared: &PreparedPlan) -> Result<(), ControlError> {
        let mut scopes = Scopes::new(self, ScopeSource::Plugins);
        for target in self.targets_with_changes(prepared) {
            scopes.scopes(&prepared.plan.project, target).await?;
        }
        scopes.record().await
    }

    /// The targets of the existing objects that a plan changes, unless it also reconfigures the target.
    fn targets_with_changes<'p>(&self, prepared: &'p PreparedPlan) -> Vec<&'p Row> {
        let changed: BTreeMap<&RowId, &Action> = (prepared.plan.steps.iter())
            .filter(|step| matches!(step.action, Action::Update | Action::Replace | Action::Delete { .. }))
            .filter_map(
                |step| if let RowRef::Existing(id) = &step.row { Some((id, &step.action)) } else { None },
            )
            .collect();
        let dry_runs =
            |row: &&Row| self.catalog.get(&row.type_name).is_some_and(|it| it.abilities().dry_runs);
        let rows = prepared.rows.iter().filter(|row| changed.contains_key(&row.id)).filter(dry_runs);
        let names: BTreeSet<&str> = rows.filter_map(|row| Some(row.target()?.as_str())).collect();
        let targets =
            names.into_iter().filter_map(|name| prepared.rows.iter().find(|row| is_target_named(row, name)));
        targets.filter(|target| !matches!(changed.get(&target.id), Some(Action::Update))).collect()
    }
}
