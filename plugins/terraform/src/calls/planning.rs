//! The calls that lead to a change: validate, plan and apply.

use super::{CAPABILITIES, ProviderSession};
use crate::failure::Failure;
use crate::object::{Notes, Object};
use crate::value::Value;
use crate::value::changes::same;
use crate::value::dummy_values::with_dummy_values;
use crate::value::ignore::Ignored;
use crate::value::paths::{declared_path, literal_path, value_at};
use crate::value::proposed::proposed;
use crate::value::write_only::{Novelty, SentDigests, WriteOnly};
use crate::wire::Method;
use crate::wire::messages::{
    ApplyRequest, ApplyResponse, AttributePath, DiagnosticsResponse, PlanRequest, PlanResponse,
    ValidateRequest,
};
use formwork_model::Path;
use formwork_plugin::PropertyProblem;

/// A provider's plan for one object. All of it goes to the apply unchanged.
#[derive(Clone)]
pub(crate) struct Planned {
    pub(crate) config: Value,
    pub(crate) object: Object,
    /// The changed values that force a replacement.
    pub(crate) replace_paths: Vec<Path>,
    /// Whether the provider's results may differ from its plans, as with the older SDK.
    pub(crate) is_legacy: bool,
    /// Whether a write-only value differs from the one that the object was sent.
    pub(crate) has_new_write_only: bool,
}

impl Planned {
    /// A delete for a provider that does not plan them.
    pub(crate) fn deletion(prior: &Object) -> Self {
        let object = Object { state: Value::Null, ..prior.clone() };
        Self {
            config: Value::Null,
            object,
            replace_paths: Vec::new(),
            is_legacy: false,
            has_new_write_only: false,
        }
    }
}

/// The answer to an apply. An error may come with a state.
pub(crate) struct Applied {
    pub(crate) object: Object,
    pub(crate) errors: Vec<PropertyProblem>,
}

impl ProviderSession {
    /// Has the provider validate the configuration of a resource or data source.
    pub(crate) async fn validate(&mut self, config: &Value) -> Result<(), Failure> {
        let (method, capabilities) = if self.kind.is_data_source {
            (Method::ValidateDataSource, None)
        } else {
            (Method::ValidateResource, CAPABILITIES)
        };
        let request = ValidateRequest {
            type_name: self.kind.name.clone(),
            config: Some(self.send(config)),
            capabilities,
        };
        let response: DiagnosticsResponse = self.call(method, request).await?;
        self.answers().check(&response.diagnostics)
    }

    /// Validates the configuration of an existing object. If it is valid only with write-only values that it lacks, their
    /// names are returned: such a configuration describes the object, but must not change it.
    pub(crate) async fn validate_existing(&mut self, config: &Value) -> Result<Vec<String>, Failure> {
        let mut missing = Vec::new();
        let completed = with_dummy_values(&self.kind.schema.block, config, &mut missing);
        match self.validate(config).await {
            Err(Failure::Rejected(_)) if !missing.is_empty() => {
                self.validate(&completed).await.map(|()| missing)
            }
            other => other.map(|()| Vec::new()),
        }
    }

    /// Plans a create if the prior state is null, and a delete if the configuration is.
    pub(crate) async fn plan(&mut self, prior: &Object, config: Value) -> Result<Planned, Failure> {
        self.plan_ignoring(prior, config, &Ignored::default()).await
    }

    /// Like [`plan`](Self::plan), but an existing object keeps its values at the ignored paths.
    pub(crate) async fn plan_ignoring(
        &mut self,
        prior: &Object,
        mut config: Value,
        ignored: &Ignored,
    ) -> Result<Planned, Failure> {
        let is_update = !prior.state.is_null() && !config.is_null();
        // No state has write-only values, so a change of one is found by the digests of those that were sent.
        let (sent, is_jointly_new) =
            sent_before(prior, &WriteOnly::from_config(&self.kind.schema.block, &config));
        if is_update {
            config = ignored.apply(&self.kind.schema.block, &prior.state, &config);
        }
        // An ignored value is null by now, so it neither counts as new nor is recorded.
        let write_only = WriteOnly::from_config(&self.kind.schema.block, &config);
        let proposed = proposed(&self.kind.schema.block, &prior.state, &config);
        let request = PlanRequest {
            type_name: self.kind.name.clone(),
            prior: Some(self.send(&prior.state)),
            proposed: Some(self.send(&proposed)),
            config: Some(self.send(&config)),
            private: prior.private.clone(),
            capabilities: CAPABILITIES,
            identity: self.send_identity(&prior.identity),
        };
        let response: PlanResponse = self.call(Method::Plan, request).await?;
        self.answers().check(&response.diagnostics)?;
        let mut state = self.receive(Method::Plan, response.planned.as_ref())?;
        // Applying a null plan deletes the object.
        if state.is_null() != config.is_null() || state == Value::Unknown {
            let error = self.process.invalid(Method::Plan, "the planned state does not fit the request");
            return Err(self.answers().broken(&error));
        }
        if is_update && response.legacy_type_system {
            ignored.restore_in_plan(&self.kind.schema.block, &prior.state, &mut state);
        }
        let mut replace_paths: Vec<Path> = Vec::new();
        if !prior.state.is_null() {
            for path in &response.requires_replace {
                let novelty = write_only.novelty_at(&literal_path(path), &sent);
                replace_paths.extend(self.path_forcing_replacement(path, &prior.state, &state, novelty));
            }
        }
        // Keep only the outermost paths.
        replace_paths.sort();
        replace_paths.dedup_by(|later, earlier| earlier.contains(later));
        let identity = self.receive_identity(Method::Plan, response.identity.as_ref(), &prior.identity)?;
        let has_new_write_only = is_update && (is_jointly_new || write_only.has_changed(&sent));
        let notes = Notes { sent: write_only.added_to(sent), ..prior.notes.clone() };
        let object = Object { state, private: response.private, identity, notes };
        Ok(Planned {
            config,
            object,
            replace_paths,
            is_legacy: response.legacy_type_system,
            has_new_write_only,
        })
    }

    /// A path for which the provider asks for a replacement, if its value changes: providers also name values that stay
    /// the same. `novelty` is set for a write-only value.
    fn path_forcing_replacement(
        &mut self,
        path: &AttributePath,
        before: &Value,
        after: &Value,
        novelty: Option<Novelty>,
    ) -> Option<Path> {
        let declared = declared_path(&self.kind.schema.block, path);
        if novelty == Some(Novelty::Unrecorded) {
            let warning = format!(
                "changing `{declared}` replaces the object, but Formwork does not know its current value, so it stays. \
                 Pass `--replace` if the value is new, or add it to `ignoreChanges`"
            );
            if !self.warnings.contains(&warning) {
                self.warnings.push(warning);
            }
        }
        (novelty == Some(Novelty::New) || !same(value_at(before, path), value_at(after, path)))
            .then_some(declared)
    }

    /// Applies a plan, without a deadline: a provider that loses its client also loses the id of what it created. After an
    /// `Err` the outcome is unknown.
    pub(crate) async fn apply(&mut self, prior: &Object, planned: &Planned) -> Result<Applied, Failure> {
        let request = ApplyRequest {
            type_name: self.kind.name.clone(),
            prior: Some(self.send(&prior.state)),
            planned: Some(self.send(&planned.object.state)),
            config: Some(self.send(&planned.config)),
            private: planned.object.private.clone(),
            identity: self.send_identity(&planned.object.identity),
        };
        let response: ApplyResponse = self.call(Method::Apply, request).await?;
        let state = self.receive(Method::Apply, response.state.as_ref())?.without_unknowns();
        let errors = self.answers().errors(&response.diagnostics);
        if errors.is_empty() && !response.legacy_type_system && !state.is_null() {
            let differs = planned
                .object
                .state
                .members()
                .filter(|(name, value)| value.is_known() && !same(value, state.get(name)));
            self.warnings.extend(
                differs.map(|(name, _)| format!("the provider's result for `{name}` differs from its plan")),
            );
        }
        // The state is worth keeping even if the identity is unusable; the next read gives another.
        let identity = self.receive_identity(Method::Apply, response.identity.as_ref(), &prior.identity);
        let identity = identity.unwrap_or_default().without_unknowns();
        let object =
            Object { state, private: response.private, identity, notes: planned.object.notes.clone() };
        Ok(Applied { object, errors })
    }
}

/// The digests of the write-only values that an object was sent.
///
/// Earlier releases stored one joint digest of all values. The flag is set if the object has such a digest, and the
/// `declared` values do not match it.
fn sent_before(prior: &Object, declared: &WriteOnly) -> (SentDigests, bool) {
    if prior.state.is_null() {
        return (SentDigests::nothing(), false);
    }
    match prior.notes.write_only.as_ref().and_then(|before| Some(*before == declared.joint_digest()?)) {
        Some(true) => (declared.added_to(SentDigests::nothing()), false),
        is_same => (prior.notes.sent.clone(), is_same.is_some()),
    }
}
