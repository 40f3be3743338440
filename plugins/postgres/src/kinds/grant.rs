//! `POSTGRES::Database::Grant`: a role's privileges on one object.
//!
//! The grantee with the oid 0 is PUBLIC.

use super::acl::{GrantTarget, Privilege, PrivilegeSet, expects_nothing, grantee_oid, has_no_model};
use super::acl_entry::AclEntry;
use super::securable::ObjectType;
use super::{Kind, with_lookup_by};
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::{Name, Text, qualified};
use async_trait::async_trait;
use formwork_model::{Json, TypeCapabilities};
use formwork_plugin::OperationErrorCode;
use serde::Deserialize;
use serde_json::json;

pub(crate) struct Grant;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    database: Name,
    object_type: ObjectType,
    schema: Option<Name>,
    object: Name,
    arguments: Option<Text>,
    role: Name,
    privileges: Vec<Privilege>,
    grantable: Option<Vec<Privilege>>,
}

/// The object and the role of a grant, as found in the catalog.
struct ResolvedGrant {
    kind: ObjectType,
    oid: u32,
    grantee: u32,
    /// A function's arguments in PostgreSQL's spelling.
    arguments: String,
    entry: AclEntry,
}

/// The names that identify a grant.
struct Key<'a> {
    kind: ObjectType,
    schema: &'a str,
    object: &'a str,
    arguments: &'a str,
    role: &'a str,
}

impl<'a> Key<'a> {
    fn of_id(id: &'a Id) -> Result<Self, Failure> {
        let kind = ObjectType::from_keyword(id.part(1))?;
        Ok(Self { kind, schema: id.part(2), object: id.part(3), arguments: id.part(4), role: id.part(5) })
    }

    /// Names the object for a message.
    fn description(&self) -> String {
        let dot = if self.schema.is_empty() { "" } else { "." };
        format!("the {} `{}{dot}{}`", self.kind.keyword().to_lowercase(), self.schema, self.object)
    }

    /// Looks up the object and the role. The inner error names the one that does not exist.
    async fn find(&self, session: &Session) -> Result<Result<ResolvedGrant, String>, Failure> {
        let Key { kind, schema, object, arguments, role } = *self;
        let rows = session.rows(kind.lookup(), &[&schema, &object, &arguments]).await?;
        let Some(row) = rows.first() else { return Ok(Err(self.description())) };
        let oid: u32 = row.try_get(0)?;
        let arguments: String = row.try_get(1)?;
        let Some(grantee) = grantee_oid(session, role).await? else {
            return Ok(Err(format!("the role `{role}`")));
        };
        let place = if kind == ObjectType::Function {
            // Spelled by PostgreSQL, with quotes where they are needed.
            session.text("SELECT $1::oid::regprocedure::text", &[&oid]).await?.unwrap_or_default()
        } else if kind.is_in_schema() {
            qualified(&parse_name(schema)?, &parse_name(object)?)
        } else {
            parse_name(object)?.quoted()
        };
        let granting = GrantTarget {
            before: String::new(),
            object: format!("{} {place}", kind.keyword()),
            grantee: parse_name(role)?,
        };
        let (table, acl, owner, _) = kind.catalog();
        let letter = kind.letter();
        // Without an access list, the object has the defaults.
        let held = format!(
            "SELECT a.privilege_type, bool_or(a.is_grantable) \
             FROM {table} AS o, aclexplode(coalesce(o.{acl}, acldefault('{letter}', o.{owner}))) AS a \
             WHERE o.oid = $1 AND a.grantee = $2 GROUP BY 1"
        );
        let owner =
            session.first::<u32>(&format!("SELECT {owner} FROM {table} WHERE oid = $1"), &[&oid]).await?;
        let Some(owner) = owner else { return Ok(Err(self.description())) };
        let entry = AclEntry {
            granting,
            letter,
            is_of_owner: grantee == owner,
            query: (held, vec![oid, grantee]),
            lender: Some(owner),
            database: (kind == ObjectType::Database).then_some(parse_name(object)?),
        };
        Ok(Ok(ResolvedGrant { kind, oid, grantee, arguments, entry }))
    }
}

impl ResolvedGrant {
    /// Whether a new grant may replace what the role holds, because nobody granted it on this object by hand.
    async fn may_take_over(&self, session: &Session) -> Result<bool, Failure> {
        let held = self.entry.held(session).await?;
        if held.is_empty() || self.entry.is_of_owner {
            return Ok(true);
        }
        // The plugin itself grants the target's user `CONNECT`, in `borrow::keep_access`. `initdb` leaves that to PUBLIC on
        // `template1`.
        let is_kept_access = held == PrivilegeSet::of_model(&json!({ "privileges": ["CONNECT"] }))
            && (session.pool().target.user == self.entry.granting.grantee.as_str()
                || self.grantee == 0
                    && self.entry.database.as_ref().is_some_and(|name| name.as_str() == "template1"));
        let defaults = self.kind.defaults(session, self.oid, self.grantee).await?;
        Ok(is_kept_access || defaults.values().any(|default| *default == held))
    }
}

/// Whether the object of a grant is one that a `GrantOnAll` for its role would cover.
pub(crate) async fn is_coverable(session: &Session, id: &Id) -> Result<bool, Failure> {
    let Ok(found) = Key::of_id(id)?.find(session).await? else { return Ok(false) };
    let (table, ..) = found.kind.catalog();
    let in_extension =
        format!("SELECT FROM pg_depend WHERE classid = '{table}'::regclass AND objid = $1 AND deptype = 'e'");
    Ok(!found.entry.is_of_owner && !session.any(&in_extension, &[&found.oid]).await?)
}

impl Properties {
    /// Checks that the declared names fit the type of object, and returns them.
    fn key(&self) -> Result<Key<'_>, Failure> {
        let kind = self.object_type;
        let schema = self.schema.as_ref().map_or("", Name::as_str);
        let arguments = self.arguments.as_ref().map_or("", Text::as_str);
        if kind.is_in_schema() == schema.is_empty() {
            let only = if kind.is_in_schema() { "must be given" } else { "must not be given" };
            return Err(Failure::invalid(format!("`schema` {only} for a `{}`", kind.keyword())));
        }
        if kind == ObjectType::Database && self.object != self.database {
            return Err(Failure::invalid("`object` must be the `database` itself"));
        }
        if kind != ObjectType::Function && !arguments.is_empty() {
            return Err(Failure::invalid("`arguments` are for a `FUNCTION` only"));
        }
        Ok(Key { kind, schema, object: self.object.as_str(), arguments, role: self.role.as_str() })
    }

    /// The declared privileges, checked against the type of object.
    fn privilege_set(&self) -> Result<PrivilegeSet, Failure> {
        PrivilegeSet::declared(self.object_type.letter(), &self.privileges, self.grantable.as_deref())
    }
}

#[async_trait]
impl Kind for Grant {
    fn name(&self) -> &'static str {
        "POSTGRES::Database::Grant"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["database", "objectType", "schema", "object", "arguments", "role"]
    }

    fn update_creates(&self) -> bool {
        true
    }

    /// If the outcome of a create is unknown, the object is looked up by these properties.
    fn capabilities(&self) -> TypeCapabilities {
        with_lookup_by(&["database", "objectType", "object", "role"])
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        let declared: Properties = read(desired)?;
        declared.key()?;
        declared.privilege_set().map(drop)
    }

    /// Grants the privileges. Fails with `ALREADY_EXISTS` if someone has granted the role others on this object.
    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared: Properties = read(change.desired)?;
        let key = declared.key()?;
        let wanted = declared.privilege_set()?;
        let found = key.find(session).await?.map_err(|what| Failure::gone(&what))?;
        found.entry.prepare(session).await?;
        let is_put_back = change.is_undo
            && found
                .entry
                .held(session)
                .await?
                .is_within(&wanted.clone().expanded(session, key.kind.letter()).await?);
        if !is_put_back && !found.may_take_over(session).await? {
            let message = format!("`{}` already has privileges on {}", key.role, key.description());
            return Err(Failure::new(OperationErrorCode::AlreadyExists, message));
        }
        found.entry.change(session, wanted).await?;
        let database = declared.database.as_str();
        Ok(Id::from_parts([database, key.kind.keyword(), key.schema, key.object, &found.arguments, key.role]))
    }

    async fn replaced_by(&self, session: &Session, change: &Change<'_>) -> Result<Option<Json>, Failure> {
        let declared: Properties = read(change.desired)?;
        let Ok(found) = declared.key()?.find(session).await? else { return Ok(Some(false.into())) };
        found.entry.replaced(session).await.map(Some)
    }

    async fn put_back(&self, session: &Session, id: &Id, response: &Json) -> Result<(), Failure> {
        let Ok(found) = Key::of_id(id)?.find(session).await? else { return Ok(()) };
        if found.entry.is_of_owner {
            return Ok(());
        }
        found.entry.put_back(session, response).await
    }

    async fn read(&self, session: &Session, id: &Id, known: &[&Json]) -> Result<Option<Json>, Failure> {
        let key = Key::of_id(id)?;
        let Ok(found) = key.find(session).await? else { return Ok(None) };
        let held = found.entry.held(session).await?;
        if held.is_empty() {
            // Without a model, a revoked default of PUBLIC is the one grant of nothing that can be seen.
            let is_revoked = has_no_model(known)
                && found.grantee == 0
                && key.kind.defaults(session, found.oid, 0).await?.contains_key(&0);
            if !is_revoked && !expects_nothing(known) {
                return Ok(None);
            }
        }
        let mut properties = json!({
            "database": id.part(0),
            "objectType": key.kind.keyword(),
            "object": key.object,
            "role": key.role,
        });
        if !key.schema.is_empty() {
            properties["schema"] = key.schema.into();
        }
        if key.kind == ObjectType::Function {
            properties["arguments"] = found.arguments.as_str().into();
        }
        let AclEntry { letter, is_of_owner, .. } = found.entry;
        held.describe(session, letter, is_of_owner, known.first().copied(), &mut properties).await?;
        Ok(Some(properties))
    }

    /// Takes the declared spelling of a function's arguments, if it names the same function.
    async fn respell(&self, session: &Session, found: &mut Json, declared: &Json) -> Result<(), Failure> {
        let Some(other) = declared.get("arguments").and_then(Json::as_str) else { return Ok(()) };
        let part = |name: &str| found[name].as_str().unwrap_or_default();
        let kind = ObjectType::from_keyword(part("objectType"))?;
        let key = Key {
            kind,
            schema: part("schema"),
            object: part("object"),
            arguments: other,
            role: part("role"),
        };
        if key.find(session).await?.is_ok_and(|same| same.arguments == part("arguments")) {
            found["arguments"] = other.into();
        }
        Ok(())
    }

    async fn update(&self, session: &Session, id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        let wanted = declared.privilege_set()?;
        let found = Key::of_id(id)?.find(session).await?.map_err(|what| Failure::gone(&what))?;
        found.entry.prepare(session).await?;
        found.entry.change(session, wanted).await
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let Ok(found) = Key::of_id(id)?.find(session).await? else { return Ok(()) };
        found.entry.revoke(session).await
    }

    /// The query runs in each database. `parts` is the id without its first part, the database's name.
    fn list_query(&self) -> &'static str {
        // Not those that come with every new object, nor those within what PostgreSQL and extensions bring.
        "WITH s AS (SELECT oid, nspname FROM pg_namespace \
            WHERE nspname NOT LIKE 'pg\\_%' AND nspname <> 'information_schema'), \
         e AS (SELECT classid, objid FROM pg_depend WHERE deptype = 'e'), \
         o(kind, schema, name, arguments, acl, owner, initial) AS ( \
           SELECT 'DATABASE', '', datname, '', datacl, datdba, acldefault('d', datdba) FROM pg_database \
             WHERE datname = current_database() \
           UNION ALL SELECT 'SCHEMA', '', n.nspname, '', n.nspacl, n.nspowner, coalesce((SELECT initprivs \
               FROM pg_init_privs WHERE objoid = n.oid AND classoid = 'pg_namespace'::regclass), \
               acldefault('n', n.nspowner)) \
             FROM pg_namespace AS n JOIN s ON s.oid = n.oid \
           UNION ALL SELECT CASE c.relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, s.nspname, c.relname, '', \
             c.relacl, c.relowner, acldefault(CASE c.relkind WHEN 'S' THEN 's' ELSE 'r' END::\"char\", c.relowner) \
             FROM pg_class AS c JOIN s ON s.oid = c.relnamespace \
             WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S') \
             AND ('pg_class'::regclass, c.oid) NOT IN (SELECT classid, objid FROM e) \
           UNION ALL SELECT 'FUNCTION', s.nspname, p.proname, oidvectortypes(p.proargtypes), p.proacl, p.proowner, \
             acldefault('f', p.proowner) FROM pg_proc AS p JOIN s ON s.oid = p.pronamespace \
             WHERE p.prokind = 'f' AND ('pg_proc'::regclass, p.oid) NOT IN (SELECT classid, objid FROM e) \
           UNION ALL SELECT 'TYPE', s.nspname, t.typname, '', t.typacl, t.typowner, acldefault('T', t.typowner) \
             FROM pg_type AS t JOIN s ON s.oid = t.typnamespace \
             WHERE ('pg_type'::regclass, t.oid) NOT IN (SELECT classid, objid FROM e)) \
         SELECT ARRAY[o.kind, o.schema, o.name::text, o.arguments, coalesce(r.rolname::text, 'public')] AS parts, \
           o.schema AS parent \
         FROM o CROSS JOIN LATERAL (SELECT grantee FROM aclexplode(o.acl) UNION SELECT 0) AS g \
         LEFT JOIN pg_roles AS r ON r.oid = g.grantee \
         WHERE o.acl IS NOT NULL AND g.grantee <> o.owner \
         AND ARRAY(SELECT DISTINCT privilege_type FROM aclexplode(o.acl) WHERE grantee = g.grantee ORDER BY 1) \
           <> ARRAY(SELECT DISTINCT privilege_type FROM aclexplode(o.initial) WHERE grantee = g.grantee ORDER BY 1)"
    }
}
