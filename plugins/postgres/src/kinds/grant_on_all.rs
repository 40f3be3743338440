//! `POSTGRES::Database::GrantOnAll`: a role's privileges on all tables, sequences or functions of a schema.

use super::Kind;
use super::acl::{GrantTarget, Privilege, PrivilegeSet, expects_nothing, grantee_oid};
use super::securable::ObjectType;
use crate::borrow;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::Name;
use async_trait::async_trait;
use formwork_model::{Json, LookupRule, TypeCapabilities};
use formwork_plugin::{OperationErrorCode, REPLACED};
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeMap;

/// The output with the highest OID when all objects last had the privileges. Later objects have higher ones.
const NEWEST: &str = "$newest";
/// The most objects that a read names.
const MAX_NAMED: usize = 10;

pub(crate) struct GrantOnAll;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    database: Name,
    schema: Name,
    object_type: String,
    role: Name,
    privileges: Vec<Privilege>,
    grantable: Option<Vec<Privilege>>,
}

impl Properties {
    fn id(&self) -> Id {
        let Self { database, schema, object_type, role, .. } = self;
        Id::from_parts([database.as_str(), schema.as_str(), object_type, role.as_str()])
    }

    /// The declared privileges, checked against the type of object.
    fn privilege_set(&self) -> Result<PrivilegeSet, Failure> {
        PrivilegeSet::declared(
            object_type(&self.object_type)?.letter(),
            &self.privileges,
            self.grantable.as_deref(),
        )
    }
}

fn object_type(plural: &str) -> Result<ObjectType, Failure> {
    match plural {
        "TABLES" => Ok(ObjectType::Table),
        "SEQUENCES" => Ok(ObjectType::Sequence),
        "FUNCTIONS" => Ok(ObjectType::Function),
        _ => Err(Failure::invalid("`objectType` must be `TABLES`, `SEQUENCES` or `FUNCTIONS`")),
    }
}

/// The schema and the role of a grant, as found in the catalog.
struct ResolvedSchemaGrant {
    kind: ObjectType,
    schema: u32,
    grantee: u32,
    role: Name,
}

/// An object of the schema, and what the role holds on it.
struct Object {
    oid: u32,
    /// Its qualified name, quoted by PostgreSQL.
    name: String,
    owner: u32,
    /// Whether nothing was ever granted or revoked on it.
    is_untouched: bool,
    /// Whether its privileges are the initial ones again, which only a revoke brings about.
    is_reverted: bool,
    held: PrivilegeSet,
}

impl ResolvedSchemaGrant {
    /// Looks up the schema and the role of an id. The inner error names the one that does not exist.
    async fn find(session: &Session, id: &Id) -> Result<Result<Self, String>, Failure> {
        let schema = id.part(1);
        let kind = object_type(id.part(2))?;
        let role = id.part(3);
        let schemas = session.column("SELECT oid FROM pg_namespace WHERE nspname = $1", &[&schema]).await?;
        let Some(&schema) = schemas.first() else { return Ok(Err(format!("the schema `{schema}`"))) };
        let Some(grantee) = grantee_oid(session, role).await? else {
            return Ok(Err(format!("the role `{role}`")));
        };
        let role = parse_name(role)?;
        Ok(Ok(Self { kind, schema, grantee, role }))
    }

    /// The objects of the schema, except those of extensions and those that the role owns.
    async fn objects(&self, session: &Session) -> Result<Vec<Object>, Failure> {
        let (table, acl, owner, schema) = self.kind.catalog();
        let letter = self.kind.letter();
        let (alias, filter) = match self.kind {
            ObjectType::Function => ("regprocedure", "prokind <> 'p'"),
            ObjectType::Sequence => ("regclass", "relkind = 'S'"),
            _ => ("regclass", "relkind IN ('r', 'p', 'v', 'm', 'f')"),
        };
        let sql = format!(
            "SELECT o.oid, o.oid::{alias}::text, {owner}, a.privilege_type, a.is_grantable, \
               {acl} IS NULL, ({acl} = acldefault('{letter}', {owner})) IS TRUE FROM {table} AS o \
             LEFT JOIN LATERAL aclexplode(coalesce({acl}, acldefault('{letter}', {owner}))) AS a ON a.grantee = $2 \
             WHERE {schema} = $1 AND {owner} <> $2 AND {filter} AND NOT EXISTS (SELECT FROM pg_depend \
               WHERE classid = '{table}'::regclass AND objid = o.oid AND deptype = 'e')"
        );
        // There is a row for each privilege, and one with nulls for an object on which the role has none.
        let mut objects = BTreeMap::new();
        for row in session.rows(&sql, &[&self.schema, &self.grantee]).await? {
            let oid: u32 = row.try_get(0)?;
            let name = row.try_get(1)?;
            let owner = row.try_get(2)?;
            let object = objects.entry(oid).or_insert(Object {
                oid,
                name,
                owner,
                is_untouched: row.try_get(5)?,
                is_reverted: row.try_get(6)?,
                held: PrivilegeSet::default(),
            });
            if let Some(privilege) = row.try_get::<_, Option<String>>(3)? {
                object.held.add(privilege, row.try_get(4)?);
            }
        }
        Ok(objects.into_values().collect())
    }

    /// Whether the last apply did not cover an object, and nobody has chosen the role's privileges on it since.
    async fn is_unwritten(
        &self,
        session: &Session,
        object: &Object,
        newest: Option<u64>,
        expected: &PrivilegeSet,
    ) -> Result<bool, Failure> {
        if object.is_untouched {
            return Ok(true);
        }
        if object.is_reverted || newest.is_none_or(|newest| u64::from(object.oid) <= newest) {
            return Ok(false);
        }
        // Default privileges that it lacks have been revoked.
        let given = self.kind.defaults(session, object.oid, self.grantee).await?.remove(&object.owner);
        Ok(object.held.is_within(expected) && given.is_none_or(|given| given.is_within(&object.held)))
    }

    /// The target of GRANT and REVOKE for some objects, whose quoted `names` are separated by commas.
    fn granting(&self, names: &str) -> GrantTarget {
        let object = format!("{} {names}", self.kind.keyword());
        GrantTarget { before: String::new(), object, grantee: self.role.clone() }
    }

    /// Fails if the change would revoke what somebody granted on a single object.
    async fn check_free(&self, session: &Session, wanted: &PrivilegeSet) -> Result<(), Failure> {
        for object in self.objects(session).await?.iter().filter(|object| !object.held.is_within(wanted)) {
            let defaults = self.kind.defaults(session, object.oid, self.grantee).await?;
            if !defaults.values().any(|default| *default == object.held) {
                let message = format!(
                    "`{}` has other privileges on {}, which this grant would revoke. Add them to `privileges`, or \
                     revoke them first",
                    self.role.as_str(),
                    object.name
                );
                return Err(Failure::new(OperationErrorCode::AlreadyExists, message));
            }
        }
        Ok(())
    }

    /// Grants and revokes until the role has the wanted privileges on every object.
    async fn change(&self, session: &Session, wanted: &PrivilegeSet) -> Result<(), Failure> {
        self.change_each(session, &|_| wanted.clone()).await
    }

    /// The same, with privileges that depend on the object. The statements name each object, since
    /// `ON ALL TABLES IN SCHEMA` would also revoke the role's privileges on those that it owns.
    async fn change_each(
        &self,
        session: &Session,
        wanted: &(dyn Fn(&Object) -> PrivilegeSet + Sync),
    ) -> Result<(), Failure> {
        let mut objects = self.objects(session).await?;
        objects.retain(|object| object.held != wanted(object));
        borrow::roles(session, &objects.iter().map(|object| object.owner).collect::<Vec<_>>()).await?;
        session.advisory_lock(&format!("ALL {} IN {}", self.kind.keyword(), self.schema)).await?;
        // Objects with the same change share their statements.
        let mut alike = BTreeMap::<(&PrivilegeSet, PrivilegeSet), Vec<&str>>::new();
        for object in &objects {
            alike.entry((&object.held, wanted(object))).or_default().push(&object.name);
        }
        for ((held, wanted), names) in alike {
            self.granting(&names.join(", ")).change(session, held, &wanted).await?;
        }
        // PostgreSQL only warns if a grant has no effect, so check the result.
        let now = self.objects(session).await?;
        now.iter().try_for_each(|object| self.granting(&object.name).check(&object.held, &wanted(object)))
    }

    /// The role's privileges on each object without this grant. On an object that is newer than the record, those are the
    /// default privileges that it still has.
    async fn earlier(
        &self,
        session: &Session,
        record: &Json,
    ) -> Result<BTreeMap<u64, PrivilegeSet>, Failure> {
        let mut earlier = BTreeMap::new();
        for group in record["groups"].as_array().into_iter().flatten() {
            let held = PrivilegeSet::of_record(&group["held"]);
            let objects = group["objects"].as_array().into_iter().flatten().filter_map(Json::as_u64);
            earlier.extend(objects.map(|oid| (oid, held.clone())));
        }
        let newest = record["newest"].as_u64().unwrap_or(u64::MAX);
        for object in self.objects(session).await? {
            if u64::from(object.oid) > newest {
                let mut defaults = self.kind.defaults(session, object.oid, self.grantee).await?;
                let given =
                    defaults.remove(&object.owner).or_else(|| defaults.remove(&0)).unwrap_or_default();
                earlier.insert(u64::from(object.oid), given.after_undo(&given, &object.held));
            }
        }
        Ok(earlier)
    }
}

#[async_trait]
impl Kind for GrantOnAll {
    fn name(&self) -> &'static str {
        "POSTGRES::Database::GrantOnAll"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["database", "schema", "objectType", "role"]
    }

    /// If the outcome of a create is unknown, the create is repeated.
    fn capabilities(&self) -> TypeCapabilities {
        // A repeated create changes nothing and gives the same answer, which is all that a token promises.
        TypeCapabilities { lookup: LookupRule::Token, ..TypeCapabilities::of_plugin() }
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        read::<Properties>(desired)?.privilege_set().map(drop)
    }

    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared: Properties = read(change.desired)?;
        let id = declared.id();
        let found = ResolvedSchemaGrant::find(session, &id).await?.map_err(|what| Failure::gone(&what))?;
        let wanted = declared.privilege_set()?.expanded(session, found.kind.letter()).await?;
        found.check_free(session, &wanted).await?;
        found.change(session, &wanted).await?;
        Ok(id)
    }

    /// Lists the objects on which the role has privileges, grouped by those.
    async fn replaced_by(&self, session: &Session, change: &Change<'_>) -> Result<Option<Json>, Failure> {
        let declared: Properties = read(change.desired)?;
        let Ok(found) = ResolvedSchemaGrant::find(session, &declared.id()).await? else {
            return Ok(Some(false.into()));
        };
        let objects = found.objects(session).await?;
        let wanted = declared.privilege_set()?.expanded(session, found.kind.letter()).await?;
        // These privileges may be the work of an earlier attempt, whose record is lost.
        if change.is_repeat && !objects.is_empty() && objects.iter().all(|object| object.held == wanted) {
            return Ok(Some("unknown".into()));
        }
        let mut alike = BTreeMap::<&PrivilegeSet, Vec<u32>>::new();
        for object in objects.iter().filter(|object| !object.held.is_empty()) {
            alike.entry(&object.held).or_default().push(object.oid);
        }
        let by_default = "SELECT FROM pg_default_acl, aclexplode(defaclacl) WHERE grantee = $1";
        if alike.is_empty() && !session.any(by_default, &[&found.grantee]).await? {
            return Ok(Some(false.into()));
        }
        let groups: Vec<Json> = alike
            .iter()
            .map(|(held, objects)| json!({ "held": held.record(), "objects": objects }))
            .collect();
        let newest = objects.iter().map(|object| object.oid).max().unwrap_or(0);
        Ok(Some(json!({ "groups": groups, "newest": newest })))
    }

    async fn put_back(&self, session: &Session, id: &Id, response: &Json) -> Result<(), Failure> {
        let Ok(found) = ResolvedSchemaGrant::find(session, id).await? else { return Ok(()) };
        let written = PrivilegeSet::of_model(response).expanded(session, found.kind.letter()).await?;
        let earlier = found.earlier(session, &response[REPLACED]).await?;
        let left = |object: &Object| match earlier.get(&u64::from(object.oid)) {
            Some(earlier) => earlier.after_undo(&written, &object.held),
            None => PrivilegeSet::default(),
        };
        found.change_each(session, &left).await
    }

    /// Shows the privileges on the first object that differs from the caller's model, so that an apply repairs it.
    async fn read(&self, session: &Session, id: &Id, known: &[&Json]) -> Result<Option<Json>, Failure> {
        let Ok(found) = ResolvedSchemaGrant::find(session, id).await? else { return Ok(None) };
        let model = known.first().copied();
        let letter = found.kind.letter();
        let objects = found.objects(session).await?;
        let expected = model.map_or_default(PrivilegeSet::of_model).expanded(session, letter).await?;
        let highest = objects.iter().map(|object| u64::from(object.oid)).max().unwrap_or(0);
        // Only a response has an `id`. Any other model is the declaration that is being written.
        let newest = match model {
            Some(response) if response.get("id").is_some() => response[NEWEST].as_u64(),
            Some(_) => Some(highest),
            None => None,
        };
        let mut changed = Vec::new();
        let mut unwritten = Vec::new();
        for object in objects.iter().filter(|object| object.held != expected) {
            if found.is_unwritten(session, object, newest, &expected).await? {
                unwritten.push(object);
            } else {
                changed.push(object);
            }
        }
        // The grant still exists if all objects are newer than it.
        let holds_vacuously = changed.is_empty() && model.is_some();
        if objects.iter().all(|object| object.held.is_empty()) && !holds_vacuously && !expects_nothing(known)
        {
            return Ok(None);
        }
        let mut properties = json!({ "database": id.part(0), "schema": id.part(1), "objectType": id.part(2), "role": id.part(3) });
        let shown = changed.first().or(unwritten.first()).map_or(expected, |object| object.held.clone());
        if let Some(newest) = newest {
            let covers_all = changed.is_empty() && unwritten.is_empty();
            let reached = if covers_all { newest.max(highest) } else { newest };
            properties[NEWEST] = reached.into();
        }
        if model.is_some() && changed.is_empty() && !unwritten.is_empty() {
            properties["$unwritten"] = true.into();
        } else if model.is_some() && objects.iter().any(|object| object.held != shown) {
            properties["$mixed"] =
                changed.iter().take(MAX_NAMED).map(|object| object.name.as_str()).collect();
        }
        shown.describe(session, letter, false, model, &mut properties).await?;
        Ok(Some(properties))
    }

    /// A read may find nothing of the grant, since all objects of the schema may be newer than it.
    fn update_creates(&self) -> bool {
        true
    }

    async fn update(&self, session: &Session, id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        let found = ResolvedSchemaGrant::find(session, id).await?.map_err(|what| Failure::gone(&what))?;
        let wanted = declared.privilege_set()?.expanded(session, found.kind.letter()).await?;
        found.change(session, &wanted).await
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let Ok(found) = ResolvedSchemaGrant::find(session, id).await? else { return Ok(()) };
        found.change(session, &PrivilegeSet::default()).await
    }

    /// The query runs in each database. `parts` is the id without its first part, the database's name.
    fn list_query(&self) -> &'static str {
        // The roles that were granted something on an object of the schema.
        "SELECT DISTINCT ARRAY[n.nspname::text, o.kind, coalesce(r.rolname::text, 'public')] AS parts, \
           n.nspname::text AS parent \
         FROM (SELECT CASE relkind WHEN 'S' THEN 'SEQUENCES' ELSE 'TABLES' END, relnamespace, relowner, relacl \
             FROM pg_class UNION ALL SELECT 'FUNCTIONS', pronamespace, proowner, proacl FROM pg_proc \
             WHERE prokind <> 'p') AS o(kind, schema, owner, acl) \
         JOIN pg_namespace AS n ON n.oid = o.schema CROSS JOIN LATERAL aclexplode(o.acl) AS a \
         LEFT JOIN pg_roles AS r ON r.oid = a.grantee \
         WHERE a.grantee <> o.owner AND n.nspname NOT LIKE 'pg\\_%' AND n.nspname <> 'information_schema'"
    }
}
