//! One role's entry in one access list, which is what a `Grant` and `DefaultPrivileges` manage.

use super::acl::{GrantTarget, PrivilegeSet};
use crate::borrow;
use crate::failure::Failure;
use crate::session::{Param, Session};
use crate::sql::Name;
use formwork_model::Json;
use formwork_plugin::REPLACED;

/// An entry, as found in the catalog.
pub(super) struct AclEntry {
    pub(super) granting: GrantTarget,
    /// The letter by which `acldefault` knows the type of object.
    pub(super) letter: char,
    /// Whether the role is the owner, which never loses a privilege.
    pub(super) is_of_owner: bool,
    /// The query for the role's privileges, and its parameters.
    pub(super) query: (String, Vec<u32>),
    /// The role whose privileges a change needs, unless the call has borrowed it already.
    pub(super) lender: Option<u32>,
    /// The database, if the access list is its own.
    pub(super) database: Option<Name>,
}

impl AclEntry {
    /// The privileges that the role currently has.
    pub(super) async fn held(&self, session: &Session) -> Result<PrivilegeSet, Failure> {
        let (sql, oids) = &self.query;
        let params: Vec<Param<'_>> = oids.iter().map(|oid| oid as Param<'_>).collect();
        PrivilegeSet::query(session, sql, &params).await
    }

    /// Gets the right to change the access list, and waits until no other call of ours changes it.
    pub(super) async fn prepare(&self, session: &Session) -> Result<(), Failure> {
        borrow::roles(session, self.lender.as_slice()).await?;
        session.advisory_lock(&format!("{}{}", self.granting.before, self.granting.object)).await
    }

    /// Grants and revokes until the role has the wanted privileges. An owner only gains some.
    pub(super) async fn change(&self, session: &Session, wanted: PrivilegeSet) -> Result<(), Failure> {
        let held = self.held(session).await?;
        let wanted = wanted.expanded(session, self.letter).await?;
        if self.is_of_owner && wanted.is_empty() {
            let role = self.granting.grantee.as_str();
            return Err(Failure::invalid(format!(
                "`privileges` is empty, but `{role}` is the owner and keeps its privileges. Remove the grant, or change the owner"
            )));
        }
        let wanted = if self.is_of_owner { held.of_owner(&wanted) } else { wanted };
        self.granting.change(session, &held, &wanted).await?;
        self.granting.check(&self.held(session).await?, &wanted)?;
        // Revoking `CONNECT` must not lock the target's user out.
        if let Some(database) = &self.database {
            borrow::keep_access(session, database).await?;
        }
        Ok(())
    }

    /// The record of the privileges that a create is about to replace, or `false` if there are none.
    pub(super) async fn replaced(&self, session: &Session) -> Result<Json, Failure> {
        let held = self.held(session).await?;
        Ok(if held.is_empty() || self.is_of_owner { false.into() } else { held.record() })
    }

    /// Undoes the grant whose last `response` has the record of what it replaced.
    pub(super) async fn put_back(&self, session: &Session, response: &Json) -> Result<(), Failure> {
        self.prepare(session).await?;
        let held = self.held(session).await?;
        let written = PrivilegeSet::of_model(response).expanded(session, self.letter).await?;
        self.change(session, PrivilegeSet::of_record(&response[REPLACED]).after_undo(&written, &held)).await
    }

    /// Revokes the role's privileges, unless it is the owner.
    pub(super) async fn revoke(&self, session: &Session) -> Result<(), Failure> {
        if self.is_of_owner {
            return Ok(());
        }
        self.prepare(session).await?;
        self.change(session, PrivilegeSet::default()).await
    }
}
