//! Queries the catalog for the objects that belong to an object, and for those that refer to it.

use super::address::{Address, ObjectName};
use crate::call::{Call, if_database_exists};
use crate::failure::Failure;
use crate::id::Id;

/// The objects of a database that users made, with the extension and the table that each belongs to.
const OBJECTS: &str = "WITH s AS (SELECT oid, nspname::text FROM pg_namespace \
      WHERE nspname NOT LIKE 'pg\\_%' AND nspname <> 'information_schema'), \
    o(keyword, schema, name, arguments, home, class, oid) AS ( \
      SELECT CASE c.relkind WHEN 'S' THEN 'SEQUENCE' ELSE 'TABLE' END, s.nspname, c.relname::text, '', s.nspname, \
          'pg_class'::regclass::oid, c.oid \
        FROM pg_class AS c JOIN s ON s.oid = c.relnamespace WHERE c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S') \
      UNION ALL SELECT 'FUNCTION', s.nspname, p.proname::text, oidvectortypes(p.proargtypes), s.nspname, \
          'pg_proc'::regclass::oid, p.oid FROM pg_proc AS p JOIN s ON s.oid = p.pronamespace \
      UNION ALL SELECT 'TYPE', s.nspname, t.typname::text, '', s.nspname, 'pg_type'::regclass::oid, t.oid \
        FROM pg_type AS t JOIN s ON s.oid = t.typnamespace WHERE t.typtype IN ('d', 'e') \
      UNION ALL SELECT 'SCHEMA', '', nspname, '', '', 'pg_namespace'::regclass::oid, oid FROM s WHERE nspname <> 'public' \
      UNION ALL SELECT 'EXTENSION', '', e.extname::text, '', s.nspname, 'pg_extension'::regclass::oid, e.oid \
        FROM pg_extension AS e JOIN s ON s.oid = e.extnamespace \
      UNION ALL SELECT 'PUBLICATION', '', pubname::text, '', '', 'pg_publication'::regclass::oid, oid FROM pg_publication), \
    found AS (SELECT o.*, \
      (SELECT e.extname::text FROM pg_depend AS d JOIN pg_extension AS e ON e.oid = d.refobjid \
        WHERE d.classid = o.class AND d.objid = o.oid AND d.deptype = 'e' LIMIT 1) AS extension, \
      (SELECT c.relname::text FROM pg_depend AS d JOIN pg_class AS c ON c.oid = d.refobjid \
        WHERE o.keyword = 'SEQUENCE' AND d.classid = o.class AND d.objid = o.oid \
        AND d.refclassid = 'pg_class'::regclass AND d.deptype IN ('a', 'i') LIMIT 1) AS owning_table FROM o) \
    SELECT keyword, schema, name, arguments FROM found WHERE ";

/// The maximum number of objects that are read for one delete.
const MAX_OBJECTS: usize = 100_000;

/// The objects that are in a database or a schema, or that belong to a table or an extension. Tables come first.
/// `None` if the database does not exist.
pub(super) async fn members(call: &Call, of: &Address) -> Result<Option<Vec<ObjectName>>, Failure> {
    let (database, condition) = match of.kind.as_str() {
        "Database" => (&of.object.name, "extension IS NULL AND owning_table IS NULL"),
        "Schema" => (&of.database, "extension IS NULL AND owning_table IS NULL AND home = $2"),
        "Table" => (&of.database, "schema = $1 AND owning_table = $2"),
        _ => (&of.database, "extension = $2"),
    };
    let Some(session) = if_database_exists(call.begin_read(database).await)? else { return Ok(None) };
    let sql = format!("{OBJECTS}{condition} ORDER BY keyword <> 'TABLE', 1, 2, 3, 4 LIMIT {MAX_OBJECTS}");
    let mut members = Vec::new();
    for row in session.rows(&sql, &[&of.object.schema.as_str(), &of.object.name.as_str()]).await? {
        let keyword = row.try_get(0)?;
        let schema = row.try_get(1)?;
        members.push(ObjectName { keyword, schema, name: row.try_get(2)?, arguments: row.try_get(3)? });
    }
    if of.kind == "Database" {
        // Any connection would keep the database from being dropped.
        session.disconnect();
    } else {
        session.roll_back().await?;
    }
    Ok(Some(members))
}

/// The names of the members of a role, or of the publications that list a table or a schema.
pub(super) async fn users(call: &Call, of: &Address) -> Result<Vec<String>, Failure> {
    let (database, sql) = match of.kind.as_str() {
        // The option to administer a role, which its creator gets, is not a membership.
        "Role" => (
            &call.pool.target.database,
            "SELECT pg_get_userbyid(m.member)::text FROM pg_auth_members AS m JOIN pg_roles AS r ON r.oid = m.roleid \
             WHERE r.rolname = $2 AND NOT to_jsonb(m) \
             @> '{\"inherit_option\": false, \"set_option\": false, \"admin_option\": true}'",
        ),
        "Schema" => (
            &of.database,
            "SELECT p.pubname::text FROM pg_publication AS p JOIN pg_publication_namespace AS l ON l.pnpubid = p.oid \
             JOIN pg_namespace AS n ON n.oid = l.pnnspid WHERE n.nspname = $2",
        ),
        _ => (
            &of.database,
            "SELECT p.pubname::text FROM pg_publication AS p JOIN pg_publication_rel AS l ON l.prpubid = p.oid \
             JOIN pg_class AS c ON c.oid = l.prrelid JOIN pg_namespace AS n ON n.oid = c.relnamespace \
             WHERE n.nspname = $1 AND c.relname = $2",
        ),
    };
    let Some(session) = if_database_exists(call.begin_read(database).await)? else { return Ok(Vec::new()) };
    let names = session.column(sql, &[&of.object.schema.as_str(), &of.object.name.as_str()]).await?;
    session.roll_back().await?;
    Ok(names)
}

/// Whether a table may have a row.
pub(super) async fn has_rows(call: &Call, table: &Address) -> Result<bool, Failure> {
    let Some(session) = if_database_exists(call.begin_read(&table.database).await)? else { return Ok(false) };
    let has_rows = crate::kinds::has_rows(&session, &table.object.schema, &table.object.name).await?;
    session.roll_back().await?;
    Ok(has_rows)
}

/// Whether a `GrantOnAll` would cover the object of a grant.
pub(super) async fn is_coverable(call: &Call, grant: &Address) -> Result<bool, Failure> {
    let Some(role) = grant.roles.first() else { return Ok(false) };
    let Some(session) = if_database_exists(call.begin_read(&grant.database).await)? else { return Ok(false) };
    let ObjectName { keyword, schema, name, arguments } = &grant.object;
    let id = Id::from_parts([&grant.database, keyword, schema, name, arguments, role].map(String::as_str));
    let is_coverable = crate::kinds::is_coverable(&session, &id).await?;
    session.roll_back().await?;
    Ok(is_coverable)
}
