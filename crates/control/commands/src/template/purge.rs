//! Removes credentials from stored outputs. An output that refers to a credential is rejected, but a record can predate
//! that rule, or the marking of the attribute as a credential. Such outputs are never shown; this module deletes them
//! from the store.

use super::Formations;
use crate::records::formations::{FormationDoc, FormationRecord};
use formwork_access::authorise::{self, AccessRequest};
use formwork_access::stacks::FORMATION_SRN_TYPE;
use formwork_api::{PurgedFormation, SecretOutputPurge};
use formwork_core_model::{Diagnostic, Diagnostics, ErrorCode, Json, Path};
use formwork_iam::Srn;
use formwork_identity::Principal;
use formwork_services::error::ControlError;
use formwork_services::request::input::TemplateInput;
use formwork_store_core::{DomainError, DomainTx, Record as _};
use futures_util::future::BoxFuture;
use std::collections::BTreeSet;

/// How many records are read at a time.
const BATCH: usize = 100;

impl Formations {
    /// Removes credentials from the stored outputs of all formations, including deleted ones. Each formation's own
    /// template determines the outputs to remove, so a second purge finds nothing. Admins only.
    ///
    /// # Errors
    /// `FORBIDDEN`, `SECRET_NOT_DECRYPTABLE`.
    pub fn purge_secret_outputs<'a>(
        &'a self,
        principal: &'a Principal,
        dry_run: bool,
    ) -> BoxFuture<'a, Result<SecretOutputPurge, ControlError>> {
        Box::pin(async move {
            let question =
                AccessRequest::global("formations:PurgeSecretOutputs", Srn::any_global(FORMATION_SRN_TYPE));
            if dry_run {
                authorise::check_allowed(principal, &question)?;
                return Ok(SecretOutputPurge { dry_run, formations: self.formations_to_purge().await? });
            }
            let permit = self.authoriser.permit(principal, &question, "").await?;
            let mut formations = self.formations_to_purge().await?;
            for formation in &mut formations {
                formation.purged = !formation.busy;
            }
            let to_purge: Vec<_> = formations.iter().filter(|formation| formation.purged).cloned().collect();
            let detail: Vec<Json> = to_purge
                .iter()
                .map(
                    |formation| serde_json::json!({ "formation_id": formation.formation_id, "outputs": formation.outputs }),
                )
                .collect();
            let record = permit.record("", serde_json::json!({ "purged": detail }));
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                for formation in &to_purge {
                    purge(tx, formation)?;
                }
                tx.audit(record).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(SecretOutputPurge { dry_run, formations })
        })
    }

    /// The formations whose outputs hold credentials.
    async fn formations_to_purge(&self) -> Result<Vec<PurgedFormation>, ControlError> {
        let mut found = Vec::new();
        for offset in (0..).step_by(BATCH) {
            let page = self.services.reader.objects(&FormationDoc::query().page(BATCH, offset)).await?;
            let last = page.items.len() < BATCH;
            for object in page.items {
                found.extend(self.exposed(FormationRecord::decode(object)?)?);
            }
            if last {
                break;
            }
        }
        Ok(found)
    }

    /// The formation's stored outputs that its template shows to be credentials; `None` if there are none.
    fn exposed(&self, record: FormationRecord) -> Result<Option<PurgedFormation>, ControlError> {
        let Some(kept) = record.doc.outputs.as_ref() else { return Ok(None) };
        let (_, found) =
            self.templates.check_template(&TemplateInput::Json(record.template(&self.services.key)?));
        let outputs = credential_outputs(&found, kept).into_iter().collect();
        let busy = record.doc.pending.is_some();
        let exposed = PurgedFormation {
            formation_id: record.id.to_string(),
            name: record.doc.name,
            outputs,
            purged: false,
            busy,
        };
        Ok((!exposed.outputs.is_empty()).then_some(exposed))
    }
}

/// The stored outputs that the template's diagnostics flag as credentials. If the diagnostics were truncated, all
/// outputs count as credentials.
pub(super) fn credential_outputs(found: &Diagnostics, kept: &Json) -> BTreeSet<String> {
    let kept = kept.as_object().into_iter().flat_map(serde_json::Map::keys);
    if found.left_out() > 0 {
        return kept.cloned().collect();
    }
    let is_exposed = |found: &&Diagnostic| found.code == ErrorCode::ExposedCredential;
    let exposed: BTreeSet<_> =
        found.errors().filter(is_exposed).filter_map(|found| output_at(&found.path)).collect();
    kept.filter(|name| exposed.contains(*name)).cloned().collect()
}

/// The name of the output that a path in a template is in.
fn output_at(path: &Path) -> Option<String> {
    use formwork_core_model::Segment::Key;
    match path.segments() {
        [Key(section), Key(name), ..] if **section == *"outputs" => Some(name.to_string()),
        _ => None,
    }
}

/// Removes the named outputs.
pub(super) fn without(outputs: Json, names: &BTreeSet<String>) -> Json {
    match outputs {
        Json::Object(mut outputs) => {
            outputs.retain(|name, _| !names.contains(name));
            Json::Object(outputs)
        }
        other => other,
    }
}

/// Removes outputs from a record, unless a deploy has started since and will rewrite them.
fn purge(tx: &mut dyn DomainTx, formation: &PurgedFormation) -> Result<(), DomainError> {
    let Some(mut record) = FormationDoc::load_in(tx, &formation.formation_id)? else { return Ok(()) };
    if record.doc.pending.is_some() {
        return Ok(());
    }
    let names = formation.outputs.iter().cloned().collect();
    record.doc.outputs = record.doc.outputs.map(|outputs| without(outputs, &names));
    record.update(tx)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(count: usize) -> Diagnostics {
        let exposed = |number: usize| {
            let path = Path::of(["outputs", &format!("Out{number}")]);
            Diagnostic::error(ErrorCode::ExposedCredential, path, "exposed")
        };
        let mut found = Diagnostics::default();
        found.extend((0..count).map(exposed));
        found
    }

    #[test]
    fn an_output_is_a_credential_where_the_template_says_so_or_may_say_so() {
        let kept = serde_json::json!({ "Out0": "a", "Fine": "b" });
        assert_eq!(credential_outputs(&found(2), &kept), ["Out0".to_owned()].into());
        let all = credential_outputs(&found(Diagnostics::MOST + 1), &kept);
        assert_eq!(all, ["Fine".to_owned(), "Out0".to_owned()].into());
    }
}
