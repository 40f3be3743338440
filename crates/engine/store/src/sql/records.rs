//! Objects, events and audit in SQL.
//!
//! An object is a JSON document with unique keys and links to other objects. The traits [`ObjectTables`] and
//! [`RecordTables`] document each query.

use super::blobs::is_packed;
use super::history::numbered;
use super::{Cipher, Param, SqlRow, SqlTables, decode, encode, params};
use crate::{AuditRecord, ENCRYPTED_MEMBERS, Link, ListQuery, Page, StoredObject, UniqueKey};
use formwork_core_model::{ClientToken, Event, JournalEntry, Json, OperationId, ProjectId};
use formwork_store_core::backend::{DUMPED, ObjectTables, RecordTables, StoreResult};

/// A project as a column; empty for a global record.
fn place(project: Option<&ProjectId>) -> &str {
    project.map_or("", ProjectId::as_str)
}

fn project(column: &str) -> Option<ProjectId> {
    (!column.is_empty()).then(|| column.into())
}

pub(super) const OBJECT: &str = "id, type, project, doc, version, created_at, updated_at";

const KEY_OWNER: &str =
    "SELECT object FROM object_keys WHERE project = $1 AND type = $2 AND key = $3 AND value = $4";

pub(super) fn object(cipher: &Cipher, row: &dyn SqlRow) -> StoreResult<StoredObject> {
    let id = row.text(0)?;
    Ok(StoredObject {
        id: id.to_owned(),
        type_name: row.text(1)?.to_owned(),
        project: project(row.text(2)?),
        doc: cipher.decode_document(row.text(1)?, id, row.text(3)?)?,
        version: row.number(4)?,
        created_at: row.time(5)?,
        updated_at: row.time(6)?,
    })
}

/// The `FROM` and `WHERE` clauses of a list of objects, with their parameters.
fn wanted(query: &ListQuery) -> (String, Vec<Param<'_>>) {
    // SQLite joins these in their order, so it starts from the links.
    let tables = if query.linked.is_some() { "object_links l CROSS JOIN objects" } else { "objects" };
    let mut condition = format!("FROM {tables} WHERE type = $1");
    let mut params = vec![Param::from(&query.type_name)];
    if !query.projects.is_empty() {
        let first = params.len() + 1;
        params.extend(query.projects.iter().map(|project| Param::from(project.as_str())));
        let places: Vec<_> = (first..=params.len()).map(|place| format!("${place}")).collect();
        condition = format!("{condition} AND project IN ({})", places.join(", "));
    }
    if let Some(Link { field, to }) = &query.linked {
        let field_place = params.len() + 1;
        let to_place = params.len() + 2;
        params.extend([Param::from(field), Param::from(to)]);
        condition =
            format!("{condition} AND l.field = ${field_place} AND l.to_id = ${to_place} AND l.from_id = id");
    }
    (condition, params)
}

impl ObjectTables for SqlTables<'_> {
    fn object(&mut self, id: &str) -> StoreResult<Option<StoredObject>> {
        let cipher = self.cipher.clone();
        self.one(
            "SELECT id, type, project, doc, version, created_at, updated_at FROM objects WHERE id = $1",
            params![id],
            |row| object(&cipher, row),
        )
    }

    fn insert_object(&mut self, object: &StoredObject) -> StoreResult<()> {
        self.execute(
            "INSERT INTO objects (id, number, type, project, doc, version, created_at, updated_at) \
             VALUES ($1, (SELECT COALESCE(MAX(number), 0) + 1 FROM objects), $2, $3, $4, $5, $6, $7)",
            params![
                &object.id,
                &object.type_name,
                place(object.project.as_ref()),
                &self.cipher.encode_document(object)?,
                object.version,
                object.created_at,
                object.updated_at,
            ],
        )
    }

    fn update_object(&mut self, object: &StoredObject) -> StoreResult<()> {
        self.execute(
            "UPDATE objects SET doc = $1, version = $2, updated_at = $3 WHERE id = $4",
            params![&self.cipher.encode_document(object)?, object.version, object.updated_at, &object.id],
        )
    }

    fn delete_object(&mut self, id: &str) -> StoreResult<()> {
        self.execute("DELETE FROM object_keys WHERE object = $1", params![id])?;
        self.execute("DELETE FROM object_links WHERE from_id = $1", params![id])?;
        self.execute("DELETE FROM objects WHERE id = $1", params![id])
    }

    fn key_owner(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> StoreResult<Option<String>> {
        Ok(self.texts(KEY_OWNER, params![place(project), type_name, &key.key, &key.value])?.pop())
    }

    fn find_object(
        &mut self,
        project: Option<&ProjectId>,
        type_name: &str,
        key: &UniqueKey,
    ) -> StoreResult<Option<StoredObject>> {
        let sql = format!("SELECT {OBJECT} FROM objects WHERE id = ({KEY_OWNER})");
        let cipher = self.cipher.clone();
        self.one(&sql, params![place(project), type_name, &key.key, &key.value], |row| object(&cipher, row))
    }

    fn set_keys(&mut self, object: &StoredObject, keys: &[UniqueKey]) -> StoreResult<()> {
        self.execute("DELETE FROM object_keys WHERE object = $1", params![&object.id])?;
        for UniqueKey { key, value } in keys {
            self.execute(
                "INSERT INTO object_keys (project, type, key, value, object) VALUES ($1, $2, $3, $4, $5)",
                params![place(object.project.as_ref()), &object.type_name, key, value, &object.id],
            )?;
        }
        Ok(())
    }

    fn set_links(&mut self, id: &str, links: &[Link]) -> StoreResult<()> {
        self.execute("DELETE FROM object_links WHERE from_id = $1", params![id])?;
        for Link { field, to } in links {
            self.execute(
                "INSERT INTO object_links (from_id, field, to_id) VALUES ($1, $2, $3)",
                params![id, field, to],
            )?;
        }
        Ok(())
    }

    fn links_to(&mut self, id: &str, most: usize) -> StoreResult<Vec<(String, String, String)>> {
        self.all(
            "SELECT l.from_id, o.type, l.field FROM object_links l JOIN objects o ON o.id = l.from_id \
             WHERE l.to_id = $1 ORDER BY l.from_id, l.field LIMIT $2",
            params![id, most],
            |row| Ok((row.text(0)?.to_owned(), row.text(1)?.to_owned(), row.text(2)?.to_owned())),
        )
    }

    fn objects(&mut self, query: &ListQuery) -> StoreResult<Page<StoredObject>> {
        let (condition, mut params) = wanted(query);
        let is_whole = query.limit == usize::MAX && query.offset == 0;
        let total =
            if is_whole { None } else { Some(self.count(&format!("SELECT COUNT(*) {condition}"), &params)?) };
        let limit = params.len() + 1;
        let offset = params.len() + 2;
        params.extend([Param::from(query.limit), Param::from(query.offset)]);
        let cipher = self.cipher.clone();
        let items = self.all(
            &format!("SELECT {OBJECT} {condition} ORDER BY number LIMIT ${limit} OFFSET ${offset}"),
            &params,
            |row| object(&cipher, row),
        )?;
        Ok(Page { total: total.unwrap_or(items.len()), items })
    }

    /// The outcome of the job that ran under an idempotency token, if one did.
    fn effect(&mut self, token: &ClientToken) -> StoreResult<Option<Json>> {
        let id = token.to_string();
        self.one("SELECT outcome FROM object_effects WHERE token = $1", params![&id], |row| {
            decode("effect", &id, row.text(0)?)
        })
    }

    fn put_effect(&mut self, token: &ClientToken, outcome: &Json) -> StoreResult<()> {
        let id = token.to_string();
        self.execute(
            "INSERT INTO object_effects (token, outcome) VALUES ($1, $2)",
            params![&id, &encode("effect", &id, outcome)?],
        )
    }
}

/// The digest's queries, in the order of [`DUMPED`], with their numbers of columns.
const DUMP: [(usize, &str); DUMPED.len()] = [
    (3, "SELECT stack, CAST(fence AS TEXT), COALESCE(operation, '') FROM leases ORDER BY stack"),
    (1, "SELECT body FROM operations ORDER BY number"),
    (2, "SELECT operation, body FROM plans ORDER BY operation"),
    (1, "SELECT body FROM journal ORDER BY operation, sequence"),
    (3, "SELECT operation, slot, sealed FROM slots ORDER BY operation, slot"),
    (1, "SELECT body FROM rows ORDER BY id"),
    (2, "SELECT from_row, to_row FROM row_refs ORDER BY from_row, to_row"),
    (3, "SELECT row_id, slot, sealed FROM row_slots ORDER BY row_id, slot"),
    (2, "SELECT CAST(sequence AS TEXT), body FROM events ORDER BY sequence"),
    (
        7,
        "SELECT id, type, project, doc, CAST(version AS TEXT), CAST(created_at AS TEXT), \
         CAST(updated_at AS TEXT) FROM objects ORDER BY id",
    ),
    (5, "SELECT project, type, key, value, object FROM object_keys ORDER BY project, type, key, value"),
    (3, "SELECT to_id, from_id, field FROM object_links ORDER BY to_id, from_id, field"),
    (2, "SELECT token, outcome FROM object_effects ORDER BY token"),
    (2, "SELECT stack, operation FROM operation_stacks ORDER BY stack, number"),
];

impl SqlTables<'_> {
    /// The number of the newest event of all.
    pub(super) fn newest_event(&mut self) -> StoreResult<u64> {
        self.number("SELECT COALESCE(MAX(sequence), 0) FROM events", &[])
    }
}

impl RecordTables for SqlTables<'_> {
    fn append_events(&mut self, events: &[Event]) -> StoreResult<()> {
        self.insert_events(events)
    }

    fn events(&mut self, operation: &OperationId, after: u64, limit: usize) -> StoreResult<Vec<Event>> {
        self.read_events(operation, after, limit)
    }

    fn append_audit(&mut self, record: &AuditRecord) -> StoreResult<()> {
        self.execute(
            "INSERT INTO audit (project, at, actor, action, subject, allowed, detail, number) \
             VALUES ($1, $2, $3, $4, $5, $6, $7, (SELECT COALESCE(MAX(number), 0) + 1 FROM audit))",
            params![
                place(record.project.as_ref()),
                record.at,
                &record.actor,
                &record.action,
                &record.subject,
                record.allowed,
                &encode("audit of", &record.subject, &record.detail)?,
            ],
        )
    }

    fn audit_log(
        &mut self,
        project: Option<&ProjectId>,
        limit: usize,
        offset: usize,
    ) -> StoreResult<Page<AuditRecord>> {
        let Some(project) = project else {
            let total = self.count("SELECT COUNT(*) FROM audit", &[])?;
            let items = self.all(
                "SELECT project, at, actor, action, subject, allowed, detail FROM audit \
                 ORDER BY number DESC LIMIT $1 OFFSET $2",
                params![limit, offset],
                audit,
            )?;
            return Ok(Page { items, total });
        };
        let id = project.as_str();
        let total = self.count("SELECT COUNT(*) FROM audit WHERE project = $1", params![id])?;
        let items = self.all(
            "SELECT project, at, actor, action, subject, allowed, detail FROM audit \
             WHERE project = $1 ORDER BY number DESC LIMIT $2 OFFSET $3",
            params![id, limit, offset],
            audit,
        )?;
        Ok(Page { items, total })
    }

    /// Calls `each` with the fields of every record that the logical digest covers, in order of table and key.
    fn dump(&mut self, each: &mut dyn FnMut(&str, &[&str])) -> StoreResult<()> {
        for (table, (columns, sql)) in DUMPED.into_iter().zip(DUMP) {
            let records = self.all(sql, &[], |row| {
                (0..columns)
                    .map(|column| row.text(column).map(str::to_owned))
                    .collect::<StoreResult<Vec<_>>>()
            })?;
            for record in &records {
                let fields: Vec<_> = record.iter().map(String::as_str).collect();
                // The digest does not depend on how records are packed.
                match (table, fields.as_slice()) {
                    ("row", [body]) if is_packed(body) => each(table, &[&self.expand(table, "", body)?]),
                    ("plan", [id, body]) if is_packed(body) => {
                        each(table, &[id, &self.expand(table, id, body)?]);
                    }
                    ("journal", [body]) if is_packed(body) => {
                        for entry in self.unpack_run::<JournalEntry>(table, "", body)? {
                            each(table, &[&encode(table, "", &entry)?]);
                        }
                    }
                    ("event", [last, body]) if is_packed(body) => {
                        let run = self.unpack_run::<Event>(table, last, body)?;
                        for (sequence, event) in numbered(run, last.parse().unwrap_or_default()) {
                            each(table, &[&sequence.to_string(), &encode(table, last, &event)?]);
                        }
                    }
                    ("object", [id, type_name, project, doc, rest @ ..])
                        if doc.contains(ENCRYPTED_MEMBERS) =>
                    {
                        let doc = self.cipher.decode_document(type_name, id, doc)?.to_string();
                        each(table, &[&[*id, *type_name, *project, doc.as_str()], rest].concat());
                    }
                    _ => each(table, &fields),
                }
            }
        }
        Ok(())
    }
}

fn audit(row: &dyn SqlRow) -> StoreResult<AuditRecord> {
    let subject = row.text(4)?;
    Ok(AuditRecord {
        project: project(row.text(0)?),
        at: row.time(1)?,
        actor: row.text(2)?.to_owned(),
        action: row.text(3)?.to_owned(),
        subject: subject.to_owned(),
        allowed: row.flag(5)?,
        detail: decode("audit of", subject, row.text(6)?)?,
    })
}
