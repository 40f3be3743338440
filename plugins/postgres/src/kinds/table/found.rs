//! Reads a table from the catalog, and gives its types and expressions the declared spelling where they mean the same.

use super::declared::{Part, Properties};
use crate::align::align;
use crate::failure::Failure;
use crate::properties::read;
use crate::session::Session;
use formwork_model::Json;

/// The query for all properties; `$1` is the table's oid.
const TABLE: &str = "SELECT json_build_object('database', current_database(), 'schema', n.nspname, \
   'name', c.relname, 'owner', pg_get_userbyid(c.relowner), \
   'columns', (SELECT json_agg(json_build_object('name', a.attname, \
       'type', format_type(a.atttypid, a.atttypmod), 'nullable', NOT a.attnotnull, \
       'default', CASE WHEN a.attgenerated = '' THEN pg_get_expr(d.adbin, d.adrelid) END, \
       'identity', CASE a.attidentity WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' END, \
       'generated', CASE WHEN a.attgenerated <> '' THEN pg_get_expr(d.adbin, d.adrelid) END, \
       'comment', col_description(a.attrelid, a.attnum)) ORDER BY a.attnum) \
     FROM pg_attribute AS a LEFT JOIN pg_attrdef AS d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
     WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped), \
   'primaryKey', (SELECT json_build_object('name', k.conname, 'columns', k.names) FROM keys AS k \
     WHERE k.contype = 'p'), \
   'uniqueKeys', (SELECT json_agg(json_build_object('name', k.conname, 'columns', k.names, \
       'nullsNotDistinct', i.indnullsnotdistinct, 'deferrable', k.condeferrable, \
       'initiallyDeferred', k.condeferred) ORDER BY k.conname) \
     FROM keys AS k JOIN pg_index AS i ON i.indexrelid = k.conindid WHERE k.contype = 'u'), \
   'foreignKeys', (SELECT json_agg(json_build_object('name', k.conname, 'columns', k.names, \
       'referencedSchema', fn.nspname, 'referencedTable', fc.relname, 'referencedColumns', k.referenced, \
       'onDelete', actions.name_of ->> k.confdeltype::text, 'onUpdate', actions.name_of ->> k.confupdtype::text, \
       'deferrable', k.condeferrable, 'initiallyDeferred', k.condeferred) ORDER BY k.conname) \
     FROM keys AS k JOIN pg_class AS fc ON fc.oid = k.confrelid \
     JOIN pg_namespace AS fn ON fn.oid = fc.relnamespace WHERE k.contype = 'f'), \
   'checks', (SELECT json_agg(json_build_object('name', k.conname, \
       'expression', pg_get_expr(k.conbin, k.conrelid)) ORDER BY k.conname) \
     FROM keys AS k WHERE k.contype = 'c'), \
   'indexes', (SELECT json_agg(json_build_object('name', ic.relname, 'keys', (SELECT json_agg(json_build_object( \
         'name', (SELECT a.attname FROM pg_attribute AS a WHERE a.attrelid = c.oid \
           AND a.attnum = i.indkey[p] AND a.attnum <> 0), \
         'expression', CASE WHEN i.indkey[p] = 0 THEN pg_get_indexdef(i.indexrelid, p + 1, false) END, \
         'descending', i.indoption[p] & 1 = 1, \
         'nullsFirst', CASE i.indoption[p] WHEN 1 THEN false WHEN 2 THEN true END) ORDER BY p) \
         FROM generate_series(0, i.indnkeyatts - 1) AS g(p)), \
       'unique', i.indisunique, 'method', am.amname, \
       'include', (SELECT json_agg(a.attname ORDER BY p) FROM generate_series(i.indnkeyatts, i.indnatts - 1) AS g(p) \
         JOIN pg_attribute AS a ON a.attrelid = c.oid AND a.attnum = i.indkey[p]), \
       'nullsNotDistinct', i.indnullsnotdistinct, \
       'where', pg_get_expr(i.indpred, i.indrelid)) ORDER BY ic.relname) \
     FROM pg_index AS i JOIN pg_class AS ic ON ic.oid = i.indexrelid JOIN pg_am AS am ON am.oid = ic.relam \
     WHERE i.indrelid = c.oid AND NOT EXISTS (SELECT FROM keys AS k WHERE k.conindid = i.indexrelid \
       AND k.contype IN ('p', 'u', 'x'))), \
   'unlogged', c.relpersistence = 'u', 'rowLevelSecurity', c.relrowsecurity, \
   'comment', obj_description(c.oid, 'pg_class'))::text \
 FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace, \
   (SELECT '{\"a\": \"NO ACTION\", \"r\": \"RESTRICT\", \"c\": \"CASCADE\", \"n\": \"SET NULL\", \
      \"d\": \"SET DEFAULT\"}'::json AS name_of) AS actions \
 WHERE c.oid = $1";

/// The constraints of the table, with the names of their columns.
const KEYS: &str = "WITH keys AS (SELECT con.*, \
   (SELECT json_agg(a.attname ORDER BY k.n) FROM unnest(con.conkey) WITH ORDINALITY AS k(num, n) \
     JOIN pg_attribute AS a ON a.attrelid = con.conrelid AND a.attnum = k.num) AS names, \
   (SELECT json_agg(a.attname ORDER BY k.n) FROM unnest(con.confkey) WITH ORDINALITY AS k(num, n) \
     JOIN pg_attribute AS a ON a.attrelid = con.confrelid AND a.attnum = k.num) AS referenced \
   FROM pg_constraint AS con WHERE con.conrelid = $1) ";

/// The temporary table in which a declaration is tried out. A transaction that has it never commits it.
const SHADOW: &str = "pg_temp.formwork_shadow";

/// The properties of the table with this oid.
pub(super) async fn by_oid(session: &Session, oid: u32) -> Result<Option<Json>, Failure> {
    session.json(&format!("{KEYS}{TABLE}"), &[&oid]).await
}

/// The oid of an ordinary table.
pub(super) async fn oid_of(session: &Session, schema: &str, name: &str) -> Result<Option<u32>, Failure> {
    let sql = "SELECT c.oid FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace \
        WHERE n.nspname = $1 AND c.relname = $2 AND c.relkind = 'r'";
    session.first(sql, &[&schema, &name]).await
}

/// Takes the declared spelling of types and expressions wherever it means the same as the live one. To find out, it
/// creates a temporary table from the declaration and reads that back. The caller rolls it back.
pub(super) async fn respell(session: &Session, found: &mut Json, declared: &Json) -> Result<(), Failure> {
    without_chosen_names(found, declared);
    nullable_as_declared(found, declared);
    deferrable_as_declared(found, declared);
    // The temporary table is needed only if some text still differs.
    if !differs(found, declared) {
        return Ok(());
    }
    let declared = &completed(declared, found);
    let mut properties: Properties = read(declared)?;
    // The default of a new column is compared with nothing, and its sequence may not exist yet.
    for column in &mut properties.columns {
        if !elements(found, "columns").any(|now| now["name"] == column.name.as_str()) {
            column.default = None;
        }
    }
    session.set_search_path(&properties.schema).await?;
    let types = properties.types(session).await?;
    session.run(&format!("CREATE TEMPORARY {}", properties.create(SHADOW, &types))).await?;
    for index in properties.indexes.iter().flatten() {
        session.run(&index.create(SHADOW)).await?;
    }
    session.reset_search_path().await?;
    let Some(oid) = session.first("SELECT to_regclass($1)::oid", &[&SHADOW]).await? else { return Ok(()) };
    if let Some(mut shadow) = by_oid(session, oid).await? {
        align(&mut shadow, declared);
        for (list, fields) in SPELLED {
            spell(found, declared, &shadow, list, fields);
        }
    }
    Ok(())
}

/// The declared properties, with any missing text that a table cannot be made without taken from `found`. Prior
/// properties lack the texts that are secret, and completing them lets the other texts keep their spelling.
fn completed(declared: &Json, found: &Json) -> Json {
    let mut completed = declared.clone();
    if completed["columns"].is_null() {
        completed["columns"] = found["columns"].clone();
    }
    for (list, field) in [("columns", "type"), ("checks", "expression"), ("indexes", "keys")] {
        for wanted in completed.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten() {
            let Some(element) = named(found, list, wanted) else { continue };
            if wanted[field].is_null() {
                wanted[field] = element[field].clone();
            }
            let keys = wanted.get_mut("keys").and_then(Json::as_array_mut).into_iter().flatten();
            for (key, found_key) in keys.zip(elements(element, "keys")) {
                if key["name"].is_null() && key["expression"].is_null() {
                    key.clone_from(found_key);
                }
            }
        }
    }
    completed
}

/// The lists, and their members, whose text PostgreSQL normalises.
const SPELLED: [(&str, &[&str]); 3] = [
    ("columns", &["type", "default", "generated"]),
    ("checks", &["expression"]),
    ("indexes", &["where", "keys"]),
];

/// Whether any of the [`SPELLED`] members differs between an element and its declaration.
fn differs(found: &Json, declared: &Json) -> bool {
    SPELLED.iter().any(|(list, fields)| {
        elements(declared, list).any(|wanted| {
            let Some(element) = named(found, list, wanted) else { return false };
            fields.iter().any(|field| wanted.get(field).is_some_and(|text| element.get(field) != Some(text)))
        })
    })
}

/// Copies the declared text of each of a list's `fields` into `found`, if the real table and the temporary `shadow`
/// table agree on it.
fn spell(found: &mut Json, declared: &Json, shadow: &Json, list: &str, fields: &[&str]) {
    for wanted in elements(declared, list) {
        let Some(tried) = named(shadow, list, wanted).cloned() else { continue };
        let Some(element) = named_mut(found, list, wanted) else { continue };
        for field in fields {
            match wanted.get(field) {
                Some(text) if element.get(field) == tried.get(field) => element[*field] = text.clone(),
                _ => {}
            }
        }
    }
}

/// Removes the primary key's name from `found` if none was declared, since PostgreSQL has then chosen it.
fn without_chosen_names(found: &mut Json, declared: &Json) {
    let chosen = declared.get("primaryKey").is_some_and(|key| key.get("name").is_none_or(Json::is_null));
    if chosen && let Some(key) = found.get_mut("primaryKey").and_then(Json::as_object_mut) {
        key.shift_remove("name");
    }
}

/// Gives primary-key and identity columns their declared `nullable`. They are never null, whatever they declare.
fn nullable_as_declared(found: &mut Json, declared: &Json) {
    let key: Vec<Json> =
        found.pointer("/primaryKey/columns").and_then(Json::as_array).cloned().unwrap_or_default();
    for wanted in elements(declared, "columns") {
        let Some(column) = named_mut(found, "columns", wanted) else { continue };
        let is_never_null =
            column.get("identity").is_some() || column.get("name").is_some_and(|name| key.contains(name));
        if is_never_null && let Some(column) = column.as_object_mut() {
            match wanted.get("nullable") {
                Some(nullable) => column.insert("nullable".to_owned(), nullable.clone()),
                None => column.shift_remove("nullable"),
            };
        }
    }
}

/// Gives an initially deferred key its declared `deferrable`. It is deferrable, whatever it declares.
fn deferrable_as_declared(found: &mut Json, declared: &Json) {
    for list in ["uniqueKeys", "foreignKeys"] {
        for wanted in elements(declared, list).filter(|key| key["initiallyDeferred"] == true) {
            let key = named_mut(found, list, wanted).filter(|key| key["initiallyDeferred"] == true);
            let Some(key) = key.and_then(Json::as_object_mut) else { continue };
            match wanted.get("deferrable") {
                Some(deferrable) => key.insert("deferrable".to_owned(), deferrable.clone()),
                None => key.shift_remove("deferrable"),
            };
        }
    }
}

/// The elements of a list.
pub(super) fn elements<'a>(of: &'a Json, list: &str) -> impl Iterator<Item = &'a Json> {
    of.get(list).and_then(Json::as_array).into_iter().flatten()
}

/// The element of a list that has the name of another.
pub(super) fn named<'a>(of: &'a Json, list: &str, other: &Json) -> Option<&'a Json> {
    elements(of, list).find(|element| element.get("name") == other.get("name"))
}

fn named_mut<'a>(of: &'a mut Json, list: &str, other: &Json) -> Option<&'a mut Json> {
    let elements = of.get_mut(list)?.as_array_mut()?;
    elements.iter_mut().find(|element| element.get("name") == other.get("name"))
}
