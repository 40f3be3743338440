//! The privileges that a role loses by becoming an owner.
//!
//! PostgreSQL merges them with the owner's own, and hands them all to the next owner. An undo grants them again.
//!
//! An object's record lists its changes of owner in `owners`, from the first that has merged any privileges.

use super::acl::{GrantTarget, PrivilegeSet};
use crate::borrow;
use crate::failure::Failure;
use crate::session::Session;
use crate::sql::Name;
use formwork_model::Json;
use formwork_plugin::{REPLACED, UNDO};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// All objects whose owner the plugin changes, and that have privileges.
const OBJECTS: &str = "(SELECT CASE relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, tableoid, oid, relowner, relacl \
      FROM pg_class \
    UNION ALL SELECT 'SCHEMA', tableoid, oid, nspowner, nspacl FROM pg_namespace \
    UNION ALL SELECT 'FUNCTION', tableoid, oid, proowner, proacl FROM pg_proc \
    UNION ALL SELECT 'DATABASE', tableoid, oid, datdba, datacl FROM pg_database) AS o(kind, catalog, object, owner, acl)";

/// An update that gives an object another owner.
pub(crate) struct OwnerChange {
    from: Name,
    to: Name,
    /// The new owner's privileges before the update, by the catalog and the oid of each object that it did not own.
    granted: BTreeMap<(u32, u32), PrivilegeSet>,
}

impl OwnerChange {
    /// Reads the new owner's privileges before an update; `None` if the owner stays.
    pub(crate) async fn before(
        session: &Session,
        current: &Json,
        desired: &Json,
    ) -> Result<Option<Self>, Failure> {
        let owner = |properties: &Json| Name::try_from(properties["owner"].as_str()?.to_owned()).ok();
        let Some((from, to)) = owner(current).zip(owner(desired)).filter(|(from, to)| from != to) else {
            return Ok(None);
        };
        let sql = format!(
            "SELECT catalog, object, privilege_type, is_grantable FROM {OBJECTS}, aclexplode(acl), pg_roles AS r \
             WHERE r.rolname = $1 AND grantee = r.oid AND owner <> r.oid"
        );
        let mut granted = BTreeMap::<(u32, u32), PrivilegeSet>::new();
        for row in session.rows(&sql, &[&to.as_str()]).await? {
            granted
                .entry((row.try_get(0)?, row.try_get(1)?))
                .or_default()
                .add(row.try_get(2)?, row.try_get(3)?);
        }
        Ok(Some(Self { from, to, granted }))
    }

    /// Adds the update to the record in an object's last response, and returns the new record. An undo first puts back what the
    /// changes that it undoes have merged.
    pub(crate) async fn finish(
        &self,
        session: &Session,
        response: &Json,
        is_undo: bool,
    ) -> Result<Option<Json>, Failure> {
        let mut changes = response[REPLACED]["owners"].as_array().cloned().unwrap_or_default();
        // Somebody may have changed the owner by hand since.
        if is_undo && changes.last().is_some_and(|last| last["to"] == self.from.as_str()) {
            let first = self.first_undone(&changes, response.get(UNDO));
            let mut roles = BTreeSet::new();
            for change in changes.split_off(first) {
                // A role that became the owner twice gets what it had before the first time.
                if roles.insert(change["to"].to_string()) {
                    self.put_back(session, &change).await?;
                }
            }
        }
        let merged = self.merged(session).await?;
        let is_as_recorded = changes.last().is_none_or(|last| last["to"] == self.to.as_str());
        if !is_as_recorded || !merged.is_empty() {
            changes.push(json!({ "from": self.from.as_str(), "to": self.to.as_str(), "merged": merged }));
        }
        Ok((!changes.is_empty()).then(|| json!({ "owners": changes })))
    }

    /// The position of the first change to undo: the one after those of the `earlier` record, or else the last that left the owner.
    fn first_undone(&self, changes: &[Json], earlier: Option<&Json>) -> usize {
        let kept = earlier.map(|record| record["owners"].as_array().map_or(&[][..], Vec::as_slice));
        match kept {
            Some(kept) if changes.starts_with(kept) => kept.len(),
            _ => changes.iter().rposition(|change| change["from"] == self.to.as_str()).unwrap_or(0),
        }
    }

    /// The privileges that the update has merged. A table's sequences follow it.
    async fn merged(&self, session: &Session) -> Result<Vec<Json>, Failure> {
        let sql = format!("SELECT catalog, object FROM {OBJECTS} WHERE pg_get_userbyid(owner) = $1");
        let mut merged = Vec::new();
        for row in session.rows(&sql, &[&self.to.as_str()]).await? {
            let (catalog, object): (u32, u32) = (row.try_get(0)?, row.try_get(1)?);
            if let Some(held) = self.granted.get(&(catalog, object)) {
                merged.push(json!({ "catalog": catalog, "object": object, "held": held.record() }));
            }
        }
        Ok(merged)
    }

    /// Grants a former owner, if it still exists, the privileges that it had before a recorded change.
    async fn put_back(&self, session: &Session, change: &Json) -> Result<(), Failure> {
        let Some(role) = change["to"].as_str().and_then(|role| Name::try_from(role.to_owned()).ok()) else {
            return Ok(());
        };
        let sql = format!(
            "SELECT kind || ' ' || (pg_identify_object(catalog, object, 0)).identity, owner FROM {OBJECTS} \
             WHERE catalog = $1 AND object = $2 AND pg_get_userbyid(owner) = $3 \
             AND EXISTS (SELECT FROM pg_roles WHERE rolname = $4)"
        );
        for merged in change["merged"].as_array().into_iter().flatten() {
            let oid = |name: &str| merged[name].as_u64().and_then(|oid| u32::try_from(oid).ok());
            let Some((catalog, object)) = oid("catalog").zip(oid("object")) else { continue };
            let rows = session.rows(&sql, &[&catalog, &object, &self.to.as_str(), &role.as_str()]).await?;
            let Some(row) = rows.first() else { continue };
            borrow::roles(session, &[row.try_get(1)?]).await?;
            let granting =
                GrantTarget { before: String::new(), object: row.try_get(0)?, grantee: role.clone() };
            granting
                .change(session, &PrivilegeSet::default(), &PrivilegeSet::of_record(&merged["held"]))
                .await?;
        }
        Ok(())
    }
}
