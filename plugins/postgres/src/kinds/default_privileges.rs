//! `POSTGRES::Database::DefaultPrivileges`: a role's privileges on the objects that another role creates later.

use super::acl::{GrantTarget, PUBLIC, Privilege, PrivilegeSet, expects_nothing, grantee_oid, has_no_model};
use super::acl_entry::AclEntry;
use super::{Kind, with_lookup_by};
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::{Name, add};
use async_trait::async_trait;
use formwork_model::{Json, TypeCapabilities};
use formwork_plugin::OperationErrorCode;
use serde::Deserialize;
use serde_json::json;

pub(crate) struct DefaultPrivileges;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    database: Name,
    owner: Name,
    schema: Option<Name>,
    object_type: ObjectType,
    role: Name,
    privileges: Vec<Privilege>,
    grantable: Option<Vec<Privilege>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
enum ObjectType {
    Tables,
    Sequences,
    Functions,
    Types,
    Schemas,
}

impl ObjectType {
    const ALL: [Self; 5] = [Self::Tables, Self::Sequences, Self::Functions, Self::Types, Self::Schemas];

    fn keyword(self) -> &'static str {
        match self {
            Self::Tables => "TABLES",
            Self::Sequences => "SEQUENCES",
            Self::Functions => "FUNCTIONS",
            Self::Types => "TYPES",
            Self::Schemas => "SCHEMAS",
        }
    }

    /// The letters by which `pg_default_acl` and `acldefault` know the type.
    fn letters(self) -> (char, char) {
        match self {
            Self::Tables => ('r', 'r'),
            Self::Sequences => ('S', 's'),
            Self::Functions => ('f', 'f'),
            Self::Types => ('T', 'T'),
            Self::Schemas => ('n', 'n'),
        }
    }

    fn from_keyword(keyword: &str) -> Result<Self, Failure> {
        let found = Self::ALL.into_iter().find(|kind| kind.keyword() == keyword);
        found.ok_or_else(|| Failure::invalid(format!("there are no default privileges for `{keyword}`")))
    }
}

/// The roles and the schema of an id, as oids.
struct ResolvedDefaults {
    owner: u32,
    /// 0 for all schemas.
    schema: u32,
    grantee: u32,
    entry: AclEntry,
}

impl ResolvedDefaults {
    /// Looks up the parts of an id. The inner error names the part that does not exist.
    async fn find(session: &Session, id: &Id) -> Result<Result<Self, String>, Failure> {
        let owner_name = id.part(1);
        let schema_name = id.part(2);
        let role = id.part(4);
        let kind = ObjectType::from_keyword(id.part(3))?;
        if owner_name == PUBLIC {
            return Err(Failure::invalid("`owner` must be a role"));
        }
        let Some(owner) = grantee_oid(session, owner_name).await? else {
            return Ok(Err(format!("the role `{owner_name}`")));
        };
        let Some(grantee) = grantee_oid(session, role).await? else {
            return Ok(Err(format!("the role `{role}`")));
        };
        let mut before = format!("ALTER DEFAULT PRIVILEGES FOR ROLE {} ", parse_name(owner_name)?.quoted());
        // Without a schema, the defaults apply in all schemas, which the catalog records as the oid 0.
        let mut schema = 0;
        if !schema_name.is_empty() {
            let rows =
                session.rows("SELECT oid FROM pg_namespace WHERE nspname = $1", &[&schema_name]).await?;
            let Some(row) = rows.first() else { return Ok(Err(format!("the schema `{schema_name}`"))) };
            schema = row.try_get(0)?;
            add(&mut before, format_args!("IN SCHEMA {} ", parse_name(schema_name)?.quoted()));
        }
        let granting = GrantTarget { before, object: kind.keyword().to_owned(), grantee: parse_name(role)? };
        let (stored, letter) = kind.letters();
        let held = format!(
            "SELECT a.privilege_type, bool_or(a.is_grantable) FROM aclexplode(coalesce( \
               (SELECT d.defaclacl FROM pg_default_acl AS d WHERE d.defaclrole = $1 AND d.defaclnamespace = $2 \
                 AND d.defaclobjtype = '{stored}'), \
               CASE WHEN $2 = 0 THEN acldefault('{letter}', $1) END)) AS a \
             WHERE a.grantee = $3 GROUP BY 1"
        );
        // These are the privileges that the owner will have on its own objects.
        let is_of_owner = schema == 0 && grantee == owner;
        let query = (held, vec![owner, schema, grantee]);
        let entry = AclEntry { granting, letter, is_of_owner, query, lender: None, database: None };
        Ok(Ok(Self { owner, schema, grantee, entry }))
    }

    /// The role's privileges if the defaults were never altered. For a single schema there are none, since its defaults
    /// only add to the global ones.
    async fn held_by_default(&self, session: &Session) -> Result<PrivilegeSet, Failure> {
        if self.schema != 0 {
            return Ok(PrivilegeSet::default());
        }
        let sql = format!(
            "SELECT privilege_type, is_grantable FROM aclexplode(acldefault('{}', $1)) WHERE grantee = $2",
            self.entry.letter
        );
        PrivilegeSet::query(session, &sql, &[&self.owner, &self.grantee]).await
    }
}

impl Properties {
    /// The id: database, owner, schema (empty for all schemas), object type and role.
    fn id(&self) -> Id {
        let schema = self.schema.as_ref().map_or("", Name::as_str);
        let Self { database, owner, object_type, role, .. } = self;
        Id::from_parts([database.as_str(), owner.as_str(), schema, object_type.keyword(), role.as_str()])
    }

    /// The declared privileges, checked against the type of object.
    fn privilege_set(&self) -> Result<PrivilegeSet, Failure> {
        PrivilegeSet::declared(self.object_type.letters().1, &self.privileges, self.grantable.as_deref())
    }
}

#[async_trait]
impl Kind for DefaultPrivileges {
    fn name(&self) -> &'static str {
        "POSTGRES::Database::DefaultPrivileges"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["database", "owner", "schema", "objectType", "role"]
    }

    /// If the outcome of a create is unknown, the object is looked up by these properties.
    fn capabilities(&self) -> TypeCapabilities {
        with_lookup_by(&["database", "owner", "objectType", "role"])
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        read::<Properties>(desired)?.privilege_set().map(drop)
    }

    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared: Properties = read(change.desired)?;
        let id = declared.id();
        let wanted = declared.privilege_set()?;
        let found = ResolvedDefaults::find(session, &id).await?.map_err(|what| Failure::gone(&what))?;
        found.entry.prepare(session).await?;
        let held = found.entry.held(session).await?;
        // Privileges other than PostgreSQL's own defaults were granted by someone, and a create must not replace them.
        if !held.is_empty() && !found.entry.is_of_owner && held != found.held_by_default(session).await? {
            let message = format!("`{}` already has such default privileges", declared.role.as_str());
            return Err(Failure::new(OperationErrorCode::AlreadyExists, message));
        }
        found.entry.change(session, wanted).await?;
        Ok(id)
    }

    async fn replaced_by(&self, session: &Session, change: &Change<'_>) -> Result<Option<Json>, Failure> {
        let declared: Properties = read(change.desired)?;
        let Ok(found) = ResolvedDefaults::find(session, &declared.id()).await? else {
            return Ok(Some(false.into()));
        };
        found.entry.replaced(session).await.map(Some)
    }

    async fn put_back(&self, session: &Session, id: &Id, response: &Json) -> Result<(), Failure> {
        let Ok(found) = ResolvedDefaults::find(session, id).await? else { return Ok(()) };
        found.entry.put_back(session, response).await
    }

    async fn read(&self, session: &Session, id: &Id, known: &[&Json]) -> Result<Option<Json>, Failure> {
        let Ok(found) = ResolvedDefaults::find(session, id).await? else { return Ok(None) };
        let held = found.entry.held(session).await?;
        if held.is_empty() {
            // Holding nothing counts as an object only if the caller expects that, or a default of PUBLIC was revoked.
            let is_revoked = has_no_model(known)
                && found.grantee == 0
                && !found.held_by_default(session).await?.is_empty();
            if !is_revoked && !expects_nothing(known) {
                return Ok(None);
            }
        }
        let mut properties = json!({
            "database": id.part(0),
            "owner": id.part(1),
            "objectType": id.part(3),
            "role": id.part(4),
        });
        if !id.part(2).is_empty() {
            properties["schema"] = id.part(2).into();
        }
        let AclEntry { letter, is_of_owner, .. } = found.entry;
        held.describe(session, letter, is_of_owner, known.first().copied(), &mut properties).await?;
        Ok(Some(properties))
    }

    async fn update(&self, session: &Session, id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        let wanted = declared.privilege_set()?;
        let found = ResolvedDefaults::find(session, id).await?.map_err(|what| Failure::gone(&what))?;
        found.entry.prepare(session).await?;
        found.entry.change(session, wanted).await
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let Ok(found) = ResolvedDefaults::find(session, id).await? else { return Ok(()) };
        found.entry.revoke(session).await
    }

    /// Lists the default privileges, other than the owner's, that differ from PostgreSQL's own.
    /// The query runs in each database. `parts` is the id without its first part, the database's name.
    fn list_query(&self) -> &'static str {
        "SELECT ARRAY[o.rolname::text, coalesce(n.nspname::text, ''), \
             CASE d.defaclobjtype WHEN 'r' THEN 'TABLES' WHEN 'S' THEN 'SEQUENCES' WHEN 'f' THEN 'FUNCTIONS' \
               WHEN 'T' THEN 'TYPES' ELSE 'SCHEMAS' END, coalesce(r.rolname::text, 'public')] AS parts, \
           n.nspname::text AS parent \
         FROM pg_default_acl AS d JOIN pg_roles AS o ON o.oid = d.defaclrole \
         LEFT JOIN pg_namespace AS n ON n.oid = d.defaclnamespace \
         CROSS JOIN LATERAL (SELECT CASE WHEN d.defaclnamespace = 0 THEN \
           acldefault(CASE d.defaclobjtype WHEN 'S' THEN 's' ELSE d.defaclobjtype END, d.defaclrole) END) AS i(acl) \
         CROSS JOIN LATERAL (SELECT grantee FROM aclexplode(d.defaclacl) UNION SELECT 0) AS g \
         LEFT JOIN pg_roles AS r ON r.oid = g.grantee \
         WHERE d.defaclobjtype IN ('r', 'S', 'f', 'T', 'n') AND g.grantee <> d.defaclrole \
         AND ARRAY(SELECT DISTINCT privilege_type FROM aclexplode(d.defaclacl) WHERE grantee = g.grantee ORDER BY 1) \
           <> ARRAY(SELECT DISTINCT privilege_type FROM aclexplode(i.acl) WHERE grantee = g.grantee ORDER BY 1)"
    }
}
