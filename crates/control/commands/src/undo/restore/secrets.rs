//! The secrets in a restore. The history has only their digests, so their plaintexts are collected before the apply.

use super::Restorer;
use crate::planning::generators::texts::properties_with_texts;
use crate::planning::local_files::{LocalFiles, Resend};
use crate::records::from_rows::{by_id, rebuild_declaration};
use formwork_core_model::restore::LastSteps;
use formwork_core_model::{
    Action, Catalog as _, Digest, Expr, ExprLeaf, InstanceKey, Json, Observation, Path, Planned, PlannedLeaf,
    ProjectId, Row, RowId, Secret, Step, StepId, Stored, digest_of, omitted_secrets,
};
use formwork_deploy::authorise::AuthorisedCaller;
use formwork_deploy::prepare::PreparedPlan;
use formwork_deploy::shared::secrets::kept_secrecy::own_digest;
use formwork_forma_model::wire;
use formwork_planner::is_placeholder;
use formwork_services::error::ControlError;
use std::collections::{BTreeMap, HashMap};

/// The secrets that an apply is about to replace.
#[derive(Default)]
pub(super) struct EarlierSecrets {
    /// The plaintexts, by the hexadecimal form of their digests.
    pub(super) found: BTreeMap<String, Secret<Json>>,
    /// The declarations of the strings that are built from references, by the same digests.
    pub(super) texts: BTreeMap<String, Secret<Json>>,
    /// For each step, a clause for each secret or file that could not be sent again.
    pub(super) lost: BTreeMap<StepId, Vec<String>>,
}

impl Restorer {
    /// Collects the secrets that a plan's updates and early deletes replace: from the request, the state or a read.
    pub(super) async fn earlier_secrets(
        &self,
        caller: &AuthorisedCaller,
        prepared: &PreparedPlan,
    ) -> Result<EarlierSecrets, ControlError> {
        let plan = &*prepared.plan;
        let last = LastSteps::from_plan(plan);
        let rows: HashMap<&RowId, &Row> = prepared.rows.iter().map(|row| (&row.id, row)).collect();
        let declared: BTreeMap<String, &Secret<Json>> = prepared
            .secrets
            .values()
            .map(|value| (digest_of(&self.services.key, value.expose()).hex(), value))
            .collect();
        let mut known = by_id(&prepared.rows);
        let mut secrets = EarlierSecrets::default();
        let mut resends = Vec::new();
        for step in &plan.steps {
            if last.contains(step) || !matches!(step.action, Action::Update | Action::Delete { .. }) {
                continue;
            }
            let Some(row) = step.row.existing().and_then(|id| rows.get(id).copied()) else { continue };
            let Some(object) = &row.current else { continue };
            resends.push(Resend { step, earlier: row, later: step.after.as_ref().map(Planned::masked) });
            let Some(resource) = rebuild_declaration(&self.services, &plan.project, row, &mut known).await?
            else {
                continue;
            };
            let mut replaced = own_secrets(&resource.properties, &object.sent);
            let kept_texts = row.texts_kept_by(&step.metadata);
            replaced.retain(|(path, _)| !kept_texts.contains(path));
            if let Some(Observation::Present { properties, .. }) = prepared.observed.get(&row.id) {
                let drifted: Vec<Digest> = replaced
                    .iter()
                    .filter_map(|(path, _)| drifted_secret(&object.echo, properties, path))
                    .collect();
                secrets.add_all(self.read_secrets(caller, &plan.project, row, drifted).await);
            }
            if row.declared_metadata().texts_slot().is_some() {
                let with_texts =
                    properties_with_texts(&self.services, &plan.project, row, &resource.properties).await?;
                for (path, digest) in &replaced {
                    if let Some(text @ Expr::Leaf(ExprLeaf::Template(_) | ExprLeaf::Formula(..))) =
                        with_texts.at(path)
                    {
                        secrets.texts.insert(digest.hex(), Secret::new(wire::write_value(&text)));
                    }
                }
                replaced.retain(|(_, digest)| !secrets.texts.contains_key(&digest.hex()));
            }
            // The request may still declare the same value.
            for (_, digest) in &replaced {
                if let Some(value) = declared.get(&digest.hex()) {
                    secrets.add(*digest, Secret::clone(value));
                }
            }
            replaced.retain(|(path, digest)| {
                !secrets.found.contains_key(&digest.hex())
                    && !is_unchanged(step.after.as_ref(), path, *digest, &self.services.key)
            });
            // Look for the other changed secrets in the state, or read them from the provider.
            let wanted: Vec<Digest> = replaced.iter().map(|(_, digest)| *digest).collect();
            secrets.add_all(self.read_secrets(caller, &plan.project, row, wanted).await);
            replaced.retain(|(_, digest)| !secrets.found.contains_key(&digest.hex()));
            let mut lost: Vec<Path> = replaced.into_iter().map(|(path, _)| path).collect();
            lost.extend(self.added_write_only(step, &object.sent));
            let clause = |path: &Path| {
                format!(
                    "the present value of the secret `{path}` cannot be read, so it could not be sent again"
                )
            };
            secrets.lost.insert(step.id, lost.iter().map(clause).collect());
        }
        let files = LocalFiles::new(&self.planner, plan, &prepared.rows);
        for (resend, file) in files.changed(&resends).await {
            let clause = format!("`{}` has changed, and its earlier content is not stored", file.name);
            secrets.lost.entry(resend.step.id).or_default().push(clause);
        }
        Ok(secrets)
    }

    async fn read_secrets(
        &self,
        caller: &AuthorisedCaller,
        project: &ProjectId,
        row: &Row,
        wanted: Vec<Digest>,
    ) -> Vec<(Digest, Secret<Json>)> {
        if wanted.is_empty() {
            return Vec::new();
        }
        self.pipeline.observer.sent_secrets(caller, project, row, wanted).await
    }

    /// The write-only secrets that an update adds. No declaration from the past takes one away.
    fn added_write_only(&self, step: &Step, sent: &Stored) -> Vec<Path> {
        let Some(rules) = self.services.catalog.get(&step.type_name) else { return Vec::new() };
        let mut added = Vec::new();
        for (name, value) in step.after.as_ref().and_then(Planned::members).unwrap_or_default() {
            let path = Path::of([&name]);
            if rules.schema().property(&name).is_some_and(|property| property.hint.write_only)
                && matches!(value, Planned::Leaf(PlannedLeaf::Secret(_)))
                && sent.at(&path).is_none()
            {
                added.push(path);
            }
        }
        added
    }
}

impl EarlierSecrets {
    fn add_all(&mut self, found: Vec<(Digest, Secret<Json>)>) {
        for (digest, value) in found {
            self.add(digest, value);
        }
    }

    fn add(&mut self, digest: Digest, value: Secret<Json>) {
        self.found.insert(digest.hex(), value);
    }
}

/// The secrets of a declaration that was rebuilt from `sent`, and that therefore keeps their present values.
pub(super) fn own_secrets(declared: &Expr, sent: &Stored) -> Vec<(Path, Digest)> {
    let with_digest = |path: Path| {
        let Stored::Leaf(leaf) = sent.at(&path)? else { return None };
        Some((path, own_digest(&leaf)?))
    };
    kept_paths(declared).into_iter().filter_map(with_digest).collect()
}

/// The paths at which a declaration keeps the present value.
pub(super) fn kept_paths(declared: &Expr) -> Vec<Path> {
    let mut paths = Vec::new();
    declared.for_each_leaf(&mut |path, leaf| {
        if is_placeholder(leaf) {
            paths.push(path.clone());
        }
    });
    paths
}

/// Whether the properties that a step sends have the secret with this digest at this path.
pub(super) fn is_unchanged(after: Option<&Planned>, path: &Path, digest: Digest, key: &InstanceKey) -> bool {
    match after.and_then(|after| after.at(path)) {
        Some(Planned::Leaf(PlannedLeaf::Secret(sent) | PlannedLeaf::Kept(sent))) => sent == digest,
        Some(Planned::Plain(sent)) => digest_of(key, &sent) == digest,
        _ => false,
    }
}

/// The digest of the secret that a read has at a path, if it is not the one of the last write.
pub(super) fn drifted_secret(echo: &Stored, live: &Stored, path: &Path) -> Option<Digest> {
    read_digest(live, path).filter(|digest| Some(*digest) != read_digest(echo, path))
}

/// The digest by which a response shows the secret at a path, if it does.
pub(super) fn read_digest(response: &Stored, path: &Path) -> Option<Digest> {
    let digest_in = |properties: &Stored| match properties.at(path)? {
        Stored::Leaf(leaf) => leaf.digest(),
        _ => None,
    };
    digest_in(response).or_else(|| digest_in(&omitted_secrets(response)?))
}
