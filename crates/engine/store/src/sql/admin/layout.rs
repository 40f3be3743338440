//! The tables of a format, and how to read and fill any of them in bounded memory.

use super::AdminError;
use crate::sql::schema::creation;
use crate::sql::{Param, SqlRow, SqlTables, fault};
use formwork_core_model::Json;
use formwork_store_core::backend::StoreResult;

/// The most records and bytes that are read at a time. One record is read whatever its size.
const PAGE: usize = 1_000;
const PAGE_BYTES: u64 = 8 << 20;

/// A table.
#[derive(Clone, Debug)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
    /// The positions of the columns of its primary key, in the key's order.
    pub(super) key: Vec<usize>,
}

/// A column, which holds text or whole numbers.
#[derive(Clone, Debug)]
pub(super) struct Column {
    pub(super) name: String,
    pub(super) is_text: bool,
}

/// The values of a record's columns: strings, whole numbers and nulls.
pub(super) type Record = Vec<Json>;

/// The tables of a format, by name. They are found by creating them in an empty database in memory.
pub(super) fn tables_of(format: u32) -> StoreResult<Vec<Table>> {
    let find = || {
        let database = rusqlite::Connection::open_in_memory()?;
        for statement in creation(format, crate::sqlite::DIALECT) {
            database.execute_batch(&statement)?;
        }
        let mut names =
            database.prepare("SELECT name FROM sqlite_master WHERE type = 'table' ORDER BY name")?;
        let mut columns = database.prepare("SELECT name, type FROM pragma_table_info($1) ORDER BY cid")?;
        let mut key = database.prepare("SELECT cid FROM pragma_table_info($1) WHERE pk > 0 ORDER BY pk")?;
        let mut tables = Vec::new();
        for name in names.query_map([], |row| row.get::<_, String>(0))? {
            let name = name?;
            let columns = columns.query_map([&name], |row| {
                Ok(Column { name: row.get(0)?, is_text: row.get::<_, String>(1)? == "TEXT" })
            })?;
            let columns = columns.collect::<Result<_, _>>()?;
            let key = key.query_map([&name], |row| row.get::<_, u16>(0).map(usize::from))?;
            let key = key.collect::<Result<_, _>>()?;
            tables.push(Table { name, columns, key });
        }
        Ok(tables)
    };
    find().map_err(|error: rusqlite::Error| fault("listing its tables", error))
}

/// A value of a record as a parameter.
fn param(value: &Json) -> Param<'_> {
    match value {
        Json::String(text) => Param::Text(text),
        other => other.as_i64().map_or(Param::Null, Param::Int),
    }
}

/// A list of `count` SQL placeholders: `$first, $first+1, …`
fn places(first: usize, count: usize) -> String {
    (first..first + count).map(|place| format!("${place}")).collect::<Vec<_>>().join(", ")
}

impl Table {
    pub(super) fn column_names(&self) -> Vec<&str> {
        self.columns.iter().map(|column| column.name.as_str()).collect()
    }

    /// The columns of the primary key, as a list in SQL.
    fn key_list(&self) -> String {
        self.key.iter().map(|at| self.columns[*at].name.as_str()).collect::<Vec<_>>().join(", ")
    }

    /// A record's value in a column; null if the table has no such column.
    pub(super) fn value<'r>(&self, record: &'r Record, name: &str) -> &'r Json {
        self.columns.iter().position(|column| column.name == name).map_or(&Json::Null, |at| &record[at])
    }

    /// Replaces the text in one column of a stored record.
    pub(super) fn set_text(
        &self,
        tables: &mut SqlTables<'_>,
        record: &Record,
        column: &str,
        text: &str,
    ) -> StoreResult<()> {
        let wanted = places(2, self.key.len());
        let sql = format!("UPDATE {} SET {column} = $1 WHERE ({}) = ({wanted})", self.name, self.key_list());
        let key = self.key.iter().map(|at| param(&record[*at]));
        tables.execute(&sql, &[Param::Text(text)].into_iter().chain(key).collect::<Vec<_>>())
    }

    /// Whether a record has a value of the right type for each column.
    pub(super) fn fits(&self, record: &Record) -> bool {
        let fits = |(column, value): (&Column, &Json)| {
            value.is_null() || if column.is_text { value.is_string() } else { value.is_i64() }
        };
        record.len() == self.columns.len() && self.columns.iter().zip(record).all(fits)
    }

    /// Converts a row of a result that has all of the table's columns to a record.
    fn read(&self, row: &dyn SqlRow) -> StoreResult<Record> {
        let value = |(at, column): (usize, &Column)| {
            if column.is_text {
                row.maybe_text(at).map(Json::from)
            } else {
                row.maybe_int(at).map(Json::from)
            }
        };
        self.columns.iter().enumerate().map(value).collect()
    }

    /// Passes each record, in the order of the key. `each` may change records, but not their keys.
    pub(super) fn scan(
        &self,
        tables: &mut SqlTables<'_>,
        mut each: impl FnMut(&mut SqlTables<'_>, &Record) -> Result<(), AdminError>,
    ) -> Result<(), AdminError> {
        let name = &self.name;
        let key = self.key_list();
        let columns = self.column_names().join(", ");
        let texts = self.columns.iter().filter(|column| column.is_text);
        let lengths = texts.map(|column| format!("COALESCE(octet_length({}), 0)", column.name));
        let bytes = lengths.chain(["0".to_owned()]).collect::<Vec<_>>().join(" + ");
        let mut last = Record::new();
        loop {
            let after = match last.len() {
                0 => String::new(),
                count => format!("WHERE ({key}) > ({})", places(1, count)),
            };
            let rest = format!("FROM {name} {after} ORDER BY {key} LIMIT ${}", last.len() + 1);
            let params = |limit: usize| last.iter().map(param).chain([limit.into()]).collect::<Vec<_>>();
            // Read the sizes of the next records first, to find how many fit into a page.
            let sql = format!("SELECT CAST({bytes} AS BIGINT) {rest}");
            let mut total = 0;
            let fitting =
                tables.all(&sql, &params(PAGE), |row| row.number(0))?.into_iter().take_while(|size| {
                    total += size;
                    total <= PAGE_BYTES
                });
            let params = params(fitting.count().max(1));
            let page = tables.all(&format!("SELECT {columns} {rest}"), &params, |row| self.read(row))?;
            let Some(end) = page.last() else { return Ok(()) };
            last = self.key.iter().map(|at| end[*at].clone()).collect();
            page.iter().try_for_each(|record| each(tables, record))?;
        }
    }

    /// Inserts records with one statement.
    pub(super) fn insert_all(&self, tables: &mut SqlTables<'_>, records: &[Record]) -> StoreResult<()> {
        if records.is_empty() {
            return Ok(());
        }
        let width = self.columns.len();
        let rows: Vec<_> =
            (0..records.len()).map(|at| format!("({})", places(at * width + 1, width))).collect();
        let name = &self.name;
        let columns = self.column_names().join(", ");
        let params: Vec<_> = records.iter().flatten().map(param).collect();
        tables.execute(&format!("INSERT INTO {name} ({columns}) VALUES {}", rows.join(", ")), &params)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sql::schema::{KNOWN_FORMAT, creation};

    #[test]
    fn every_table_of_every_format_has_a_key_and_only_columns_that_a_backup_can_hold() {
        for format in 1..=KNOWN_FORMAT {
            let database = rusqlite::Connection::open_in_memory().unwrap();
            creation(format, crate::sqlite::DIALECT).for_each(|sql| database.execute_batch(&sql).unwrap());
            for table in tables_of(format).unwrap() {
                assert!(!table.key.is_empty(), "`{}` has no primary key", table.name);
                let sql = "SELECT COUNT(*) FROM pragma_table_info($1) WHERE type NOT IN ('TEXT', 'BIGINT', 'INTEGER')";
                let others: i64 = database.query_row(sql, [&table.name], |row| row.get(0)).unwrap();
                assert_eq!(others, 0, "`{}`", table.name);
            }
        }
    }
}
