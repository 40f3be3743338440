//! The SQLite copy of a bucket's state, and the two forms in which its changes travel: rows, and an image of its file.

use super::error::{BucketError, BucketResult};
use super::object::Kind;
use rusqlite::backup::Backup;
use rusqlite::config::DbConfig;
use rusqlite::{Connection, MAIN_DB};
use std::fmt::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

/// The pages of a deleted record are zeroed, so that an image has no remains of it. Reading the schema opens the log.
const SETTINGS: &str = "PRAGMA journal_mode = wal; PRAGMA synchronous = off; PRAGMA secure_delete = on; \
    PRAGMA temp_store = memory; PRAGMA cache_size = -16384; SELECT COUNT(*) FROM sqlite_master";

/// The bytes of SQLite's header that say whether a file has a write-ahead log, which a database in memory cannot have.
const JOURNAL_VERSIONS: std::ops::Range<usize> = 18..20;

/// Creates an empty copy with its connections. Its files lose their names before they hold anything, so no other process
/// can open them, and a kill leaves nothing behind.
pub(super) fn create<const N: usize>() -> BucketResult<[Connection; N]> {
    let directory = tempfile::Builder::new().permissions(std::fs::Permissions::from_mode(0o700)).tempdir()?;
    let mut connections = Vec::new();
    for _ in 0..N {
        let connection = Connection::open(directory.path().join("state.db"))?;
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
        crate::sqlite::cache_statements(&connection)?;
        connection.execute_batch(SETTINGS)?;
        connections.push(connection);
    }
    directory.close()?;
    Ok(connections.try_into().expect("the loop makes N connections"))
}

/// The bytes of the database, with the changes of the connection's open transaction.
pub(super) fn image(copy: &mut Connection) -> BucketResult<Vec<u8>> {
    let mut image = copy.serialize(MAIN_DB)?.to_vec();
    image[JOURNAL_VERSIONS].fill(1);
    Ok(image)
}

/// Replaces the database with an image, in one transaction.
pub(super) fn load_image(copy: &mut Connection, image: &[u8]) -> BucketResult<()> {
    let mut source = Connection::open_in_memory()?;
    source.deserialize_read_exact(MAIN_DB, image, image.len(), true)?;
    Ok(Backup::new(&source, copy)?.run_to_completion(i32::MAX, Duration::from_millis(1), None)?)
}

/// Applies the rows that [`Tracker::changes`] has collected, in one transaction.
pub(super) fn apply_rows(copy: &mut Connection, changes: &[u8]) -> BucketResult<()> {
    let changes = str::from_utf8(changes).map_err(|error| BucketError::Io(std::io::Error::other(error)))?;
    let lines: Vec<&str> = changes.lines().collect();
    let transaction = copy.transaction()?;
    for [name, keys, rows] in lines.as_chunks().0 {
        let Table { key, columns } = Table::read(&transaction, name)?;
        let delete = format!(
            "DELETE FROM {name} WHERE ({}) IN (SELECT {} FROM json_each($1))",
            key.join(", "),
            elements(key.len())
        );
        transaction.prepare_cached(&delete)?.execute([keys])?;
        let insert = format!("INSERT INTO {name} SELECT {} FROM json_each($1)", elements(columns.len()));
        transaction.prepare_cached(&insert)?.execute([rows])?;
    }
    Ok(transaction.commit()?)
}

/// The SQL for the first elements of the JSON array in the column `value`.
fn elements(count: usize) -> String {
    (0..count).map(|index| format!("value ->> {index}")).collect::<Vec<_>>().join(", ")
}

/// The names of a table's columns, and of those of its primary key.
struct Table {
    columns: Vec<String>,
    key: Vec<String>,
}

impl Table {
    fn read(copy: &Connection, name: &str) -> rusqlite::Result<Self> {
        Ok(Self {
            columns: texts(copy, "SELECT name FROM pragma_table_info($1) ORDER BY cid", [name])?,
            key: texts(copy, "SELECT name FROM pragma_table_info($1) WHERE pk > 0 ORDER BY pk", [name])?,
        })
    }
}

/// Runs a query that has one column of text.
pub(super) fn texts(
    copy: &Connection,
    sql: &str,
    params: impl rusqlite::Params,
) -> rusqlite::Result<Vec<String>> {
    copy.prepare_cached(sql)?.query_map(params, |row| row.get(0))?.collect()
}

pub(super) fn table_names(copy: &Connection) -> rusqlite::Result<Vec<String>> {
    texts(copy, "SELECT name FROM main.sqlite_master WHERE type = 'table'", [])
}

fn schema_version(copy: &Connection) -> rusqlite::Result<i64> {
    copy.pragma_query_value(None, "schema_version", |row| row.get(0))
}

/// Collects the changes of one connection's transactions. Temporary triggers note the key of each changed row in a
/// temporary table, so a rollback to a savepoint takes those notes back too.
#[derive(Default)]
pub(super) struct Tracker {
    /// The version of the schema that the triggers were made for.
    schema_version: Option<i64>,
}

impl Tracker {
    /// Prepares for the next transaction.
    pub(super) fn reset(&mut self, copy: &Connection) -> BucketResult<()> {
        let version = Some(schema_version(copy)?);
        if self.schema_version != version {
            let mut sql = "CREATE TEMP TABLE IF NOT EXISTS changed (name TEXT, value TEXT);".to_owned();
            for name in table_names(copy)? {
                let key = Table::read(copy, &name)?.key;
                for (event, row) in
                    [("INSERT", "new"), ("UPDATE", "old"), ("UPDATE", "new"), ("DELETE", "old")]
                {
                    let values: Vec<_> = key.iter().map(|column| format!("{row}.{column}")).collect();
                    let _ = write!(
                        sql,
                        "CREATE TEMP TRIGGER IF NOT EXISTS {name}_{event}_{row} AFTER {event} ON main.{name} \
                         BEGIN INSERT INTO changed VALUES ('{name}', json_array({})); END;",
                        values.join(", ")
                    );
                }
            }
            copy.execute_batch(&sql)?;
            self.schema_version = version;
        }
        Ok(copy.execute_batch("DELETE FROM changed")?)
    }

    /// The entry for the open transaction. Rows take three lines for each table: its name, the keys of the changed rows,
    /// and those rows that exist now.
    pub(super) fn changes(&self, copy: &mut Connection) -> BucketResult<(Kind, Vec<u8>)> {
        if self.schema_version != Some(schema_version(copy)?) {
            return Ok((Kind::Image, image(copy)?));
        }
        let mut lines = Vec::new();
        for name in texts(copy, "SELECT DISTINCT name FROM changed", [])? {
            let Table { key, columns } = Table::read(copy, &name)?;
            let keys = "SELECT '[' || group_concat(DISTINCT value) || ']' FROM changed WHERE name = $1";
            let rows = format!(
                "SELECT json_group_array(json_array({})) FROM {name} \
                 WHERE ({}) IN (SELECT {} FROM changed WHERE name = $1)",
                columns.join(", "),
                key.join(", "),
                elements(key.len())
            );
            let found = [texts(copy, keys, [&name])?, texts(copy, &rows, [&name])?];
            lines.push(name);
            lines.extend(found.into_iter().flatten());
        }
        Ok((if lines.is_empty() { Kind::Fence } else { Kind::Rows }, lines.join("\n").into_bytes()))
    }
}
