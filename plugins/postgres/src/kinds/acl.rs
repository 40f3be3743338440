//! The privileges of one role on one object, and the statements that change them. All types of grant share this.

use crate::failure::Failure;
use crate::session::{Param, Session};
use crate::sql::Name;
use formwork_model::Json;
use formwork_plugin::OperationErrorCode;
use serde::Deserialize;
use std::collections::BTreeSet;

/// The name that stands for all roles, as in PostgreSQL. No role can have it.
pub(super) const PUBLIC: &str = "public";

/// Every privilege that the server has for a type of object.
const ALL: &str = "ALL";

/// A privilege, as PostgreSQL spells it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Privilege(String);

impl TryFrom<String> for Privilege {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        const KNOWN: [&str; 15] = [
            ALL,
            "CONNECT",
            "CREATE",
            "DELETE",
            "EXECUTE",
            "INSERT",
            "MAINTAIN",
            "REFERENCES",
            "SELECT",
            "TEMPORARY",
            "TRIGGER",
            "TRUNCATE",
            "UPDATE",
            "USAGE",
            "SET",
        ];
        if KNOWN.contains(&text.as_str()) {
            return Ok(Self(text));
        }
        Err(format!("`{text}` is not a privilege; use one of `{}`", KNOWN.join("`, `")))
    }
}

/// A role's privileges, and those of them that it may grant to others.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PrivilegeSet {
    all: BTreeSet<Privilege>,
    grantable: BTreeSet<Privilege>,
}

/// The privileges that exist for a type of object, which is named by its letter in `acldefault`.
fn applicable(letter: char) -> &'static [&'static str] {
    match letter {
        'd' => &["CONNECT", "CREATE", "TEMPORARY"],
        'n' => &["CREATE", "USAGE"],
        's' => &["SELECT", "UPDATE", "USAGE"],
        'f' => &["EXECUTE"],
        'T' => &["USAGE"],
        _ => &["DELETE", "INSERT", "MAINTAIN", "REFERENCES", "SELECT", "TRIGGER", "TRUNCATE", "UPDATE"],
    }
}

impl PrivilegeSet {
    /// The declared privileges on a type of object, with `ALL` not yet expanded.
    pub(super) fn declared(
        letter: char,
        all: &[Privilege],
        grantable: Option<&[Privilege]>,
    ) -> Result<Self, Failure> {
        let all: BTreeSet<_> = all.iter().cloned().collect();
        let grantable: BTreeSet<_> = grantable.unwrap_or_default().iter().cloned().collect();
        let known = applicable(letter);
        let is_wrong = |privilege: &&Privilege| privilege.0 != ALL && !known.contains(&privilege.0.as_str());
        if let Some(Privilege(wrong)) = all.union(&grantable).find(is_wrong) {
            let known = known.join("`, `");
            return Err(Failure::invalid(format!(
                "`privileges`: `{wrong}` does not apply to this type of object; use `{known}` or `ALL`"
            )));
        }
        match grantable.difference(&all).next() {
            Some(Privilege(other)) if !has_all(&all) => {
                Err(Failure::invalid(format!("`grantable` has `{other}`, which is not in `privileges`")))
            }
            _ => Ok(Self { all, grantable }),
        }
    }

    /// The privileges in a caller's model of a grant.
    pub(super) fn of_model(model: &Json) -> Self {
        let set = |name: &str| {
            let texts =
                model.get(name).and_then(Json::as_array).into_iter().flatten().filter_map(Json::as_str);
            texts.map(|text| Privilege(text.to_owned())).collect()
        };
        Self { all: set("privileges"), grantable: set("grantable") }
    }

    /// The form in which an undo gets them back.
    pub(super) fn record(&self) -> Json {
        serde_json::json!({ "privileges": texts(&self.all), "grantable": texts(&self.grantable) })
    }

    /// Reads a [record](Self::record). Its words become SQL, so only known privileges count.
    pub(super) fn of_record(record: &Json) -> Self {
        let set = |name: &str| BTreeSet::<Privilege>::deserialize(&record[name]).unwrap_or_default();
        Self { all: set("privileges"), grantable: set("grantable") }
    }

    /// The privileges that are left when a grant of `written` is undone. The role had `self` before it, and has `held` now.
    ///
    /// Only those that the grant has revoked are granted again. Another may be missing since an overlapping grant was undone.
    pub(super) fn after_undo(&self, written: &Self, held: &Self) -> Self {
        let all = &(&self.all & &held.all) | &(&self.all - &written.all);
        let grantable = &(&self.grantable & &held.grantable) | &(&self.grantable - &written.grantable);
        Self { grantable: &grantable & &all, all }
    }

    /// The same privileges, with `ALL` replaced by those that this server has for the type of object.
    pub(super) async fn expanded(mut self, session: &Session, letter: char) -> Result<Self, Failure> {
        if has_all(&self.all) || has_all(&self.grantable) {
            // An owner has every privilege by default, so ask for the defaults of an object that role 10 owns.
            let sql = format!(
                "SELECT privilege_type, false FROM aclexplode(acldefault('{letter}', 10)) WHERE grantee = 10"
            );
            let everything = Self::query(session, &sql, &[]).await?.all;
            for set in [&mut self.all, &mut self.grantable].into_iter().filter(|set| has_all(set)) {
                set.clone_from(&everything);
            }
        }
        Ok(self)
    }

    /// The result of a query for privileges and whether they can be granted.
    pub(super) async fn query(session: &Session, sql: &str, params: &[Param<'_>]) -> Result<Self, Failure> {
        let mut held = Self::default();
        for row in session.rows(sql, params).await? {
            held.add(row.try_get(0)?, row.try_get(1)?);
        }
        Ok(held)
    }

    pub(super) fn add(&mut self, privilege: String, is_grantable: bool) {
        if is_grantable {
            self.grantable.insert(Privilege(privilege.clone()));
        }
        self.all.insert(Privilege(privilege));
    }

    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    /// Whether `other` has all these privileges and grant options.
    pub(super) fn is_within(&self, other: &Self) -> bool {
        self.all.is_subset(&other.all) && self.grantable.is_subset(&other.grantable)
    }

    /// The privileges of an owner that holds `self` after a grant of `wanted`. A grant never takes any from an owner.
    pub(super) fn of_owner(&self, wanted: &Self) -> Self {
        Self { all: &self.all | &wanted.all, grantable: self.grantable.clone() }
    }

    /// Adds the privileges to a grant's properties. `ALL` stays `ALL` while it is true. Of an owner's privileges only
    /// the declared ones are shown; it may always pass them on.
    pub(super) async fn describe(
        mut self,
        session: &Session,
        letter: char,
        is_owner: bool,
        model: Option<&Json>,
        into: &mut Json,
    ) -> Result<(), Failure> {
        if let Some(spelled) = model.map(Self::of_model) {
            let meant = spelled.clone().expanded(session, letter).await?;
            if is_owner {
                self = Self { all: &meant.all & &self.all, grantable: &meant.grantable & &self.all };
            }
            // Where the privileges are what the model means, keep its spelling, such as `ALL`.
            if self.all == meant.all {
                self.all = spelled.all;
            }
            if self.grantable == meant.grantable {
                self.grantable = spelled.grantable;
            }
        }
        into["privileges"] = texts(&self.all);
        if !self.grantable.is_empty() {
            into["grantable"] = texts(&self.grantable);
        }
        Ok(())
    }
}

fn texts(privileges: &BTreeSet<Privilege>) -> Json {
    privileges.iter().map(|privilege| Json::from(privilege.0.as_str())).collect()
}

fn has_all(privileges: &BTreeSet<Privilege>) -> bool {
    privileges.iter().any(|privilege| privilege.0 == ALL)
}

/// Whether the caller does not know the privileges yet, as in a scan, an extract or an import.
pub(super) fn has_no_model(known: &[&Json]) -> bool {
    known.iter().all(|model| model.get("privileges").is_none())
}

/// Whether one of the caller's models is a grant of nothing.
pub(super) fn expects_nothing(known: &[&Json]) -> bool {
    known.iter().any(|model| model.get("privileges").and_then(Json::as_array).is_some_and(Vec::is_empty))
}

/// The object and the grantee of GRANT and REVOKE statements.
pub(super) struct GrantTarget {
    /// The SQL before GRANT and REVOKE.
    pub(super) before: String,
    /// The SQL after ON: `TABLE "a"."b"`.
    pub(super) object: String,
    /// Who has the privileges.
    pub(super) grantee: Name,
}

impl GrantTarget {
    /// Grants and revokes the difference between two sets of privileges.
    pub(super) async fn change(
        &self,
        session: &Session,
        from: &PrivilegeSet,
        to: &PrivilegeSet,
    ) -> Result<(), Failure> {
        let Self { before, object, grantee } = self;
        let grantee = if grantee.as_str() == PUBLIC { "PUBLIC".to_owned() } else { grantee.quoted() };
        // Revoking a privilege revokes its grant option too, so only the privileges that stay need that done apart.
        let kept = &from.grantable & &to.all;
        let steps = [
            ("REVOKE", &from.all - &to.all, "FROM", ""),
            ("REVOKE GRANT OPTION FOR", &kept - &to.grantable, "FROM", ""),
            ("GRANT", &(&to.all - &from.all) - &to.grantable, "TO", ""),
            ("GRANT", &to.grantable - &from.grantable, "TO", " WITH GRANT OPTION"),
        ];
        for (verb, privileges, preposition, option) in steps {
            if privileges.is_empty() {
                continue;
            }
            let privileges: Vec<_> = privileges.iter().map(|privilege| privilege.0.as_str()).collect();
            let privileges = privileges.join(", ");
            session
                .run(&format!("{before}{verb} {privileges} ON {object} {preposition} {grantee}{option}"))
                .await?;
        }
        Ok(())
    }

    /// Checks that a change took effect. PostgreSQL only warns a user who may not grant, and a privilege can be
    /// revoked only by the role that granted it.
    pub(super) fn check(&self, now: &PrivilegeSet, wanted: &PrivilegeSet) -> Result<(), Failure> {
        if now == wanted {
            return Ok(());
        }
        let object = &self.object;
        let grantee = self.grantee.as_str();
        let words = |set: &BTreeSet<Privilege>| match set.len() {
            0 => "nothing".to_owned(),
            _ => set.iter().map(|privilege| privilege.0.as_str()).collect::<Vec<_>>().join(", "),
        };
        let message = format!(
            "`{grantee}` would have {} on {object}, not {}: the target's user may not grant all of it, or \
             another role granted some of it",
            words(&now.all),
            words(&wanted.all)
        );
        Err(Failure::new(OperationErrorCode::AccessDenied, message))
    }
}

/// The oid by which an access list names a role, which is 0 for `public`; `None` if there is no such role.
pub(super) async fn grantee_oid(session: &Session, role: &str) -> Result<Option<u32>, Failure> {
    if role == PUBLIC {
        return Ok(Some(0));
    }
    session.first("SELECT oid FROM pg_roles WHERE rolname = $1", &[&role]).await
}
