//! Counts the objects that no type of this plugin can manage, so that discovery can report them.

use crate::call::Call;
use crate::failure::Failure;
use crate::id::Id;
use crate::listing::databases;
use crate::system::is_system;
use formwork_model::{Json, NativeId};
use formwork_plugin::{ListRequest, ListResult, OperationErrorCode};
use serde_json::json;
use std::collections::BTreeMap;

/// The type under which the host asks for them.
pub(crate) const TYPE: &str = "$unsupported";

/// The most names that are reported for one kind.
const MAX_NAMES: usize = 100;

/// The schema, kind and name of each. It skips the members of extensions, and the objects that come with another, such
/// as the sequence of a column.
const QUERY: &str = "SELECT ARRAY[n.nspname::text, o.kind, o.name] FROM ( \
      SELECT CASE WHEN relkind = 'v' THEN 'view' WHEN relkind = 'm' THEN 'materialized view' \
          WHEN relkind = 'S' THEN 'sequence' WHEN relispartition THEN 'partition' \
          WHEN relkind = 'p' THEN 'partitioned table' ELSE 'foreign table' END, relnamespace, relname::text, tableoid, oid \
        FROM pg_class WHERE relkind IN ('v', 'm', 'S', 'p', 'f') OR relkind = 'r' AND relispartition \
      UNION ALL SELECT 'trigger', c.relnamespace, c.relname || '.' || t.tgname, c.tableoid, c.oid \
        FROM pg_trigger AS t JOIN pg_class AS c ON c.oid = t.tgrelid WHERE NOT t.tgisinternal AND t.tgparentid = 0 \
      UNION ALL SELECT 'row security rule', c.relnamespace, c.relname || '.' || p.polname, c.tableoid, c.oid \
        FROM pg_policy AS p JOIN pg_class AS c ON c.oid = p.polrelid \
      UNION ALL SELECT 'data type', t.typnamespace, t.typname::text, t.tableoid, t.oid \
        FROM pg_type AS t LEFT JOIN pg_class AS c ON c.oid = t.typrelid WHERE t.typtype IN ('d', 'e', 'r') OR c.relkind = 'c' \
      UNION ALL SELECT CASE p.prokind WHEN 'p' THEN 'procedure' WHEN 'a' THEN 'aggregate' ELSE 'function' END, \
          p.pronamespace, p.proname::text, p.tableoid, p.oid \
        FROM pg_proc AS p JOIN pg_language AS l ON l.oid = p.prolang \
        WHERE p.prokind <> 'f' OR p.prosqlbody IS NOT NULL OR l.lanname IN ('c', 'internal') \
    ) AS o(kind, schema, name, class, id) JOIN pg_namespace AS n ON n.oid = o.schema \
    WHERE n.nspname NOT LIKE 'pg\\_%' AND n.nspname <> 'information_schema' \
    AND NOT EXISTS (SELECT FROM pg_depend AS d WHERE d.classid = o.class AND d.objid = o.id AND d.objsubid = 0 \
      AND (d.deptype IN ('e', 'i') OR d.deptype = 'a' AND o.kind = 'sequence')) \
    ORDER BY 1";

/// One entry for each kind of which the server, or the requested database, has any.
pub(crate) async fn list(call: &Call, request: &ListRequest) -> Result<ListResult, Failure> {
    let only = request.list_parameters.get("database").and_then(Json::as_str);
    let mut by_kind = BTreeMap::new();
    for database in databases(call, "", only).await? {
        match add_database(call, &database, &mut by_kind).await {
            // It was dropped in the meantime.
            Err(failure) if failure.is(OperationErrorCode::NotFound) => {}
            result => result?,
        }
    }
    let mut entries = Vec::new();
    for (kind, mut names) in by_kind {
        let count = names.len();
        names.truncate(MAX_NAMES);
        entries.push((NativeId::new(kind.as_str()), json!({ "kind": kind, "count": count, "names": names })));
    }
    Ok(ListResult::detailed_page(entries, None))
}

async fn add_database(
    call: &Call,
    database: &str,
    by_kind: &mut BTreeMap<String, Vec<String>>,
) -> Result<(), Failure> {
    let session = call.begin_read(database).await?;
    let rows: Vec<Vec<String>> = session.column(QUERY, &[]).await?;
    let mut last_schema = "";
    let mut is_skipped = false;
    for row in &rows {
        let [schema, kind, name] = row.as_slice() else { continue };
        if schema != last_schema {
            last_schema = schema.as_str();
            // An object belongs to a managed service if a table in its place would.
            is_skipped = is_system(&session, "Table", &Id::from_parts([database, last_schema])).await?;
        }
        if !is_skipped {
            by_kind.entry(kind.clone()).or_default().push(format!("{database}.{schema}.{name}"));
        }
    }
    session.roll_back().await?;
    Ok(())
}
