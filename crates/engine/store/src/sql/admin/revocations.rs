//! Keeps a restore from bringing back the credentials that a later backup of the same ledger no longer has.
//!
//! It only takes access away. Permissions are not copied: they may name a policy that the restored ledger lacks, and a
//! missing policy denies nothing.

use super::AdminError;
use super::file::Reader;
use super::layout::{Record, Table};
use super::lineage::Lineage;
use super::restrictions::{LostRestriction, Restrictions};
use crate::sql::SqlTables;
use crate::{ListQuery, StoredObject};
use formwork_core_model::{Json, Timestamp};
use formwork_store_core::backend::ObjectTables as _;
use std::collections::BTreeMap;
use std::io::Read;

const USER: &str = "user";
const SIGN_ON_RULE: &str = "sign_on_rule";
const TOKEN: &str = "token";
/// The record by which an API key is found.
const KEY_DIGEST: &str = "api_key_digest";
/// The types of the objects that are revoked by deleting them.
const CREDENTIALS: [&str; 5] = [USER, TOKEN, "api_key", KEY_DIGEST, "login"];
/// The types of the objects that grant permissions.
const GRANTS: [&str; 3] = ["policy", SIGN_ON_RULE, "identity_provider"];
/// The type of the marks that keep a data directory from registering a revoked token again.
const MARK: &str = "revoked_token";

/// The credentials and permissions that a backup has.
pub struct LaterAccess {
    lineage: Lineage,
    restrictions: Restrictions,
    taken_at: Timestamp,
    /// The documents, by type and id.
    objects: BTreeMap<(String, String), Json>,
}

/// The revocations that a restore took from a later backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Revocations {
    /// The ids of the users, tokens, keys and logins that stay revoked.
    pub revoked: Vec<String>,
    /// The ids of the users, keys, policies, rules and providers whose later changes are lost. A user's has their name too.
    pub changed: Vec<String>,
    /// The other restrictions that are lost or weaker.
    pub lost: Vec<LostRestriction>,
}

impl LaterAccess {
    /// Reads a backup.
    ///
    /// # Errors
    /// It is damaged or cannot be read.
    pub fn read(backup: impl Read) -> Result<Self, AdminError> {
        let mut lineage = Lineage::default();
        let mut restrictions = Restrictions::default();
        let mut objects = BTreeMap::new();
        let summary = Reader::new(backup)?.records(|table, record| {
            if let Some((record, _)) = record {
                lineage.note(table, &record);
                restrictions.note(table, &record);
                objects.extend(access_object(table, &record)?);
            }
            Ok(())
        })?;
        Ok(Self { lineage, restrictions, taken_at: summary.header.created_at, objects })
    }

    /// Applies its revocations to a ledger that was just filled from a backup of `taken_at`.
    pub(super) fn revoke(
        &self,
        tables: &mut SqlTables<'_>,
        taken_at: Timestamp,
        restored: &Restrictions,
    ) -> Result<Revocations, AdminError> {
        if self.taken_at < taken_at || self.lineage.loss(&Lineage::of_ledger(tables)?, taken_at).is_some() {
            return Err(AdminError::NotLater);
        }
        let mut done = Revocations { lost: self.restrictions.lost_in(restored), ..Revocations::default() };
        for type_name in CREDENTIALS.into_iter().chain(GRANTS) {
            for object in tables.objects(&ListQuery::of_type(type_name))?.items {
                let later = self.objects.get(&(type_name.to_owned(), object.id.clone()));
                // A data directory's new token may have the id of its old one.
                let later = later.filter(|doc| type_name != TOKEN || doc["digest"] == object.doc["digest"]);
                // A credential that the later backup lacks is deleted, and a user gets the later password. Other
                // differences are only reported.
                match later {
                    None if CREDENTIALS.contains(&type_name) => {
                        tables.delete_object(&object.id)?;
                        done.revoked.extend((type_name != KEY_DIGEST).then_some(object.id));
                    }
                    Some(later) if type_name == USER => {
                        // A user's CI accounts keep them from approving their own jobs' plans.
                        let has_changed = ["policy_ids", "ci_accounts"]
                            .into_iter()
                            .any(|name| later[name] != object.doc[name]);
                        if has_changed {
                            done.changed.push(match object.names().username {
                                Some(name) => format!("{} ({name})", object.id),
                                None => object.id.clone(),
                            });
                        }
                        tables.update_object(&with_later_password(object, later))?;
                    }
                    Some(later) if type_name == TOKEN || *later == object.doc => {}
                    _ => done.changed.push(object.id),
                }
            }
        }
        // A newer sign-on rule may attach a policy that denies.
        for (_, id) in self.objects.keys().filter(|(type_name, _)| type_name == SIGN_ON_RULE) {
            if tables.object(id)?.is_none() {
                done.changed.push(id.clone());
            }
        }
        // Copy the marks of revoked tokens, so that no data directory registers such a token again.
        for ((type_name, id), doc) in self.objects.iter().filter(|((type_name, _), _)| type_name == MARK) {
            tables.delete_object(id)?;
            tables.insert_object(&StoredObject {
                id: id.clone(),
                type_name: type_name.clone(),
                project: None,
                doc: doc.clone(),
                version: 1,
                created_at: self.taken_at,
                updated_at: self.taken_at,
            })?;
        }
        Ok(done)
    }
}

type Entry = ((String, String), Json);

/// The type, id and document of a record that is a credential, a grant or a mark.
fn access_object(table: &Table, record: &Record) -> Result<Option<Entry>, AdminError> {
    let text = |name: &str| table.value(record, name).as_str();
    let matters = |name: &&str| CREDENTIALS.contains(name) || GRANTS.contains(name) || *name == MARK;
    if table.name != "objects" {
        return Ok(None);
    }
    let (Some(type_name), Some(id)) = (text("type").filter(matters), text("id")) else { return Ok(None) };
    let doc = text("doc").and_then(|doc| serde_json::from_str(doc).ok());
    let doc = doc.ok_or_else(|| AdminError::Damaged(format!("the record `{id}` cannot be read")))?;
    Ok(Some(((type_name.to_owned(), id.to_owned()), doc)))
}

/// A user with the later password, and without an admin role that was taken away.
fn with_later_password(mut user: StoredObject, later: &Json) -> StoredObject {
    let is_demoted = later["role"] == "user";
    if let Some(members) = user.doc.as_object_mut() {
        for name in std::iter::once("password").chain(is_demoted.then_some("role")) {
            members.extend(later.get(name).map(|value| (name.to_owned(), value.clone())));
        }
    }
    user
}
