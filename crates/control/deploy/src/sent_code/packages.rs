//! Stores and reads packages. Each has a small record, and another with its encrypted content.

use super::CodeUse;
use super::permission::SEND;
use super::uses::stored_checksums;
use crate::sent_code::SentCode;
use formwork_access::authorise::{self, Permit};
use formwork_core_model::{Json, ProjectId, Row, Timestamp};
use formwork_identity::Principal;
use formwork_secret::{Sealed, Secret};
use formwork_services::error::ControlError;
use formwork_services::host::host_access::CheckPackage;
use formwork_services::host::is_limited;
use formwork_services::services::blocking;
use formwork_store_core::{DomainError, DomainTx, Record};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The facts about a package.
#[derive(Serialize, Deserialize)]
pub(super) struct PackageDoc {
    pub(super) checksum: String,
    /// The labels of the targets at which it was applied.
    pub(super) applied_at: BTreeSet<String>,
    /// When a saved plan, a review or a resource last had it; `None` if it was only previewed.
    pub(super) last_used: Option<Timestamp>,
}

impl Record for PackageDoc {
    const TYPE: &'static str = "code_package";
}

impl PackageDoc {
    pub(super) fn id(project: &ProjectId, checksum: &str) -> String {
        format!("code_{project}_{checksum}")
    }
}

/// A package's bytes, encrypted for its id.
#[derive(Serialize, Deserialize)]
struct ContentDoc {
    sealed: Sealed,
}

impl Record for ContentDoc {
    const TYPE: &'static str = "code_content";
}

fn content_id(package: &str) -> String {
    format!("{package}_content")
}

/// The permission to store one package.
pub struct Upload {
    project: ProjectId,
    checksum: String,
    target: String,
    permit: Permit,
    check: CheckPackage,
}

/// The contents of packages, by checksum.
type Archives = BTreeMap<String, Secret<Vec<u8>>>;

impl SentCode {
    /// Authorises sending a package for a target. `None` if the server has that code, or takes none.
    ///
    /// # Errors
    /// `FORBIDDEN`; `RESOURCE_NOT_FOUND` for a malformed checksum.
    pub fn offer<'a>(
        &'a self,
        caller: &'a Principal,
        project: Option<&'a ProjectId>,
        checksum: &'a str,
        target: &'a str,
    ) -> BoxFuture<'a, Result<Option<Upload>, ControlError>> {
        Box::pin(async move {
            let project = authorise::project_of(caller, project)?;
            if checksum.len() != 64 || !checksum.bytes().all(|digit| digit.is_ascii_hexdigit()) {
                return Err(ControlError::not_found("Module", checksum));
            }
            let Some(access) = &self.access else { return Ok(None) };
            if self.is_accepted(checksum) || (self.is_unaccepted(checksum) && !is_limited(caller)) {
                return Ok(None);
            }
            // A stranger must not learn which code a project has.
            if formwork_access::membership::is_member(caller, &project)
                && self.services.reader.object(&PackageDoc::id(&project, checksum)).await?.is_some()
            {
                return Ok(None);
            }
            let permit = self.permit(caller, &project, SEND, target).await?;
            self.check_terms(access).await?;
            Ok(Some(Upload {
                project,
                checksum: checksum.to_owned(),
                target: target.to_owned(),
                permit,
                check: access.check,
            }))
        })
    }

    /// Checks and stores a package. One that is stored already is never replaced.
    ///
    /// # Errors
    /// `VALIDATION_FAILED` if it is not the module with the offered checksum.
    pub fn store(&self, upload: Upload, package: Secret<Vec<u8>>) -> BoxFuture<'_, Result<(), ControlError>> {
        Box::pin(async move {
            let Upload { project, checksum, target, permit, check } = upload;
            let id = PackageDoc::id(&project, &checksum);
            let audit = permit.record(&target, serde_json::json!({ "checksum": checksum }));
            let doc = PackageDoc { checksum: checksum.clone(), applied_at: BTreeSet::new(), last_used: None };
            let checked = blocking::spawn(move || check(package.expose(), &checksum)).await?;
            let bytes = checked
                .map_err(|reason| ControlError::validation(format!("Cannot store the module: {reason}.")))?;
            let content = ContentDoc { sealed: self.services.key.seal(id.as_bytes(), &bytes) };
            let job = Box::new(move |tx: &mut dyn DomainTx| {
                authorise::check_project_exists(tx, &project)?;
                if tx.get(&id)?.is_none() {
                    doc.insert(tx, &id, Some(&project))?;
                    content.insert(tx, &content_id(&id), Some(&project))?;
                }
                tx.audit(audit).map(|()| Json::Null)
            });
            self.store.domain(None, None, job).await?;
            Ok(())
        })
    }

    /// The bytes of a package, for the plugin that runs it.
    ///
    /// # Errors
    /// The store fails, or the package is damaged.
    pub fn open<'a>(
        &'a self,
        project: &'a ProjectId,
        checksum: &'a str,
    ) -> BoxFuture<'a, Result<Option<Secret<Vec<u8>>>, ControlError>> {
        Box::pin(async move {
            let id = PackageDoc::id(project, checksum);
            let Some(content) = ContentDoc::load(&*self.services.reader, &content_id(&id)).await? else {
                return Ok(None);
            };
            self.services.key.open(id.as_bytes(), &content.doc.sealed).map(Some).map_err(|_| {
                let message = format!(
                    "The stored module {checksum} is damaged. Run `formwork module install` on the server."
                );
                ControlError::new(formwork_core_model::ErrorCode::SecretNotDecryptable, message)
            })
        })
    }

    /// The packages that some rows use, by checksum.
    ///
    /// # Errors
    /// Those of [`open`](Self::open).
    pub fn of_rows<'a>(
        &'a self,
        project: &'a ProjectId,
        rows: &'a [Row],
    ) -> BoxFuture<'a, Result<Archives, ControlError>> {
        Box::pin(async move {
            let mut packages = BTreeMap::new();
            for checksum in BTreeSet::from_iter(stored_checksums(rows)) {
                if let Some(package) = self.open(project, &checksum).await? {
                    packages.insert(checksum, package);
                }
            }
            Ok(packages)
        })
    }

    /// Records that a plan with these uses is kept, or `is_applied`.
    pub(crate) async fn record_uses(
        &self,
        project: &ProjectId,
        uses: &[CodeUse<'_>],
        is_applied: bool,
    ) -> Result<(), ControlError> {
        let named = |code: &CodeUse<'_>| {
            Some((PackageDoc::id(project, code.checksum.as_ref()?), code.target.to_owned()))
        };
        let uses: BTreeSet<(String, String)> = uses.iter().filter_map(named).collect();
        if uses.is_empty() {
            return Ok(());
        }
        let now = self.services.clock.now();
        let job = Box::new(move |tx: &mut dyn DomainTx| {
            for (id, target) in uses {
                let Some(mut package) = PackageDoc::load_in(tx, &id)? else { continue };
                package.doc.last_used = Some(now);
                if is_applied {
                    package.doc.applied_at.insert(target);
                }
                package.update(tx)?;
            }
            Ok(Json::Null)
        });
        self.store.domain(None, None, job).await?;
        Ok(())
    }
}

pub(super) fn delete(tx: &mut dyn DomainTx, id: &str) -> Result<(), DomainError> {
    tx.delete(&content_id(id))?;
    tx.delete(id).map(drop)
}

/// Deletes the packages of a project.
pub fn delete_all(tx: &mut dyn DomainTx, project: &ProjectId) -> Result<(), DomainError> {
    let all = tx.list(&PackageDoc::query().in_project(project))?.items;
    all.iter().try_for_each(|package| delete(tx, &package.id))
}
