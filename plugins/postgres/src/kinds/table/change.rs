//! Alters a table to match its declaration. A change that would lose data is rejected unless `allowDataLoss` is set.

use super::declared::{Column, Part, Properties};
use super::found::{elements, named};
use super::widening::is_widening;
use super::{data, serial};
use crate::failure::Failure;
use crate::kinds::common::replace_comment;
use crate::properties::{Change, parse_name};
use crate::session::Session;
use crate::sql::{Name, qualified};
use formwork_model::{Json, same};

/// Alters a table, except for its owner and comment.
pub(super) async fn change(
    session: &Session,
    declared: &Properties,
    change: &Change<'_>,
) -> Result<(), Failure> {
    let table = declared.table();
    let parts = Parts { declared, change };
    // Drop the old constraints and indexes, then alter the columns, and then add the new ones.
    for sql in parts.drops(&table, &declared.schema)? {
        session.run(&sql).await?;
    }
    session.set_search_path(&declared.schema).await?;
    // Types and expressions are resolved in the table's schema.
    let types = declared.types(session).await?;
    let (columns, losses) = column_actions(declared, &types, change)?;
    if !losses.is_empty() && declared.allow_data_loss != Some(true) {
        data::lock(session, &table).await?;
        if let Some(message) = refusal(&data::with_data(session, &table, &losses).await?) {
            return Err(Failure::invalid(message));
        }
    }
    if !columns.is_empty() {
        let sequences = serial::create_missing(session, declared, &types, change.current).await?;
        session.run(&format!("ALTER TABLE {table} {}", columns.join(", "))).await?;
        serial::attach(session, &table, &sequences).await?;
    }
    for column in parts.freed_columns() {
        let name = column.name.quoted();
        session.run(&format!("ALTER TABLE {table} ALTER COLUMN {name} DROP NOT NULL")).await?;
    }
    for (_, sql) in parts.additions(&table) {
        session.run(&sql).await?;
    }
    session.reset_search_path().await?;
    set_options(session, declared, change).await?;
    set_column_comments(session, declared, change.current).await
}

/// Adds the keys, indexes, options and column comments of a table that was just created.
pub(super) async fn complete(
    session: &Session,
    declared: &Properties,
    change: &Change<'_>,
) -> Result<(), Failure> {
    let table = declared.table();
    session.set_search_path(&declared.schema).await?;
    for (list, sql) in (Parts { declared, change }).additions(&table) {
        // The checks are in the statement that makes the table.
        if list != "checks" {
            session.run(&sql).await?;
        }
    }
    session.reset_search_path().await?;
    set_options(session, declared, change).await?;
    set_column_comments(session, declared, change.current).await
}

/// The current and the declared constraints and indexes of a table.
pub(super) struct Parts<'a> {
    pub(super) declared: &'a Properties,
    pub(super) change: &'a Change<'a>,
}

impl<'a> Parts<'a> {
    /// The declared parts of a list with their JSON; `None` where the list is not to be touched.
    fn wanted(&self, list: &str) -> Option<Vec<(&'a dyn Part, &'a Json)>> {
        fn parts<P: Part>(parts: &[P]) -> Vec<&dyn Part> {
            parts.iter().map(|part| part as &dyn Part).collect()
        }
        let of = self.declared;
        let declared = match list {
            "uniqueKeys" => of.unique_keys.as_deref().map(parts),
            "foreignKeys" => of.foreign_keys.as_deref().map(parts),
            "checks" => of.checks.as_deref().map(parts),
            _ => of.indexes.as_deref().map(parts),
        };
        let wanted = self.change.wanted(list, declared, Vec::new())?;
        Some(wanted.into_iter().zip(elements(self.change.desired, list)).collect())
    }

    /// The statements that drop the parts that are removed or changed. Foreign keys come first, since they depend on
    /// keys.
    pub(super) fn drops(&self, table: &str, schema: &Name) -> Result<Vec<String>, Failure> {
        let mut sql = Vec::new();
        for list in ["foreignKeys", "checks", "uniqueKeys", "indexes"] {
            let Some(wanted) = self.wanted(list) else { continue };
            for element in elements(self.change.current, list) {
                let kept = wanted.iter().any(|(_, wanted)| same(wanted, element));
                if !kept {
                    let name = name_of(element)?;
                    sql.push(if list == "indexes" {
                        format!("DROP INDEX {}", qualified(schema, &name))
                    } else {
                        format!("ALTER TABLE {table} DROP CONSTRAINT {}", name.quoted())
                    });
                }
            }
        }
        // A changed primary key is dropped by its name, which `current` lacks if the declaration has none.
        let now = self.change.current.get("primaryKey");
        let wanted = self.primary_key();
        if let (Some(now), Some(wanted)) = (now, wanted)
            && !same(wanted, now)
        {
            if now.get("name").is_none() {
                return Err(Failure::invalid("`primaryKey`: to change it, declare its current `name` first"));
            }
            let name = name_of(now)?;
            sql.push(format!("ALTER TABLE {table} DROP CONSTRAINT {}", name.quoted()));
        }
        Ok(sql)
    }

    /// The wanted primary key, null for none; `None` where it is not to be touched.
    fn primary_key(&self) -> Option<&'a Json> {
        let declared = self.change.desired.get("primaryKey").filter(|key| !key.is_null());
        self.change.wanted("primaryKey", declared, &Json::Null)
    }

    /// The nullable columns that leave the primary key. Dropping a key does not drop the `NOT NULL` that it has set.
    fn freed_columns(&self) -> Vec<&'a Column> {
        let Some(wanted) = self.primary_key() else { return Vec::new() };
        let is_freed = |column: &&Column| {
            let is_in = |key: &Json| elements(key, "columns").any(|name| name == column.name.as_str());
            column.is_nullable() && is_in(&self.change.current["primaryKey"]) && !is_in(wanted)
        };
        self.declared.columns.iter().filter(is_freed).collect()
    }

    /// The statements that add the parts that are new or changed, each with the name of its property.
    fn additions(&self, table: &str) -> Vec<(&'static str, String)> {
        let mut sql = Vec::new();
        // The primary key and the unique keys come before the foreign keys, which may refer to them.
        if let (Some(wanted), Some(key)) = (self.primary_key(), &self.declared.primary_key)
            && !self.change.current.get("primaryKey").is_some_and(|now| same(wanted, now))
        {
            sql.push(("primaryKey", key.create(table)));
        }
        // A changed part counts as new, since `drops` has removed its old version.
        let is_new = |list: &str, wanted: &Json| {
            !named(self.change.current, list, wanted).is_some_and(|element| same(wanted, element))
        };
        for list in ["uniqueKeys", "checks", "foreignKeys", "indexes"] {
            for (part, wanted) in self.wanted(list).unwrap_or_default() {
                if is_new(list, wanted) {
                    sql.push((list, part.create(table)));
                }
            }
        }
        sql
    }
}

/// The `name` of a column, a constraint or an index.
fn name_of(element: &Json) -> Result<Name, Failure> {
    let name = element.get("name").and_then(Json::as_str).unwrap_or_default();
    parse_name(name)
}

/// A change of a column that may lose data.
pub(super) enum Loss {
    Dropped { column: String },
    Converted { column: String, from: String, to: String },
}

/// Why an update with these losses is rejected without `allowDataLoss`.
pub(super) fn refusal(losses: &[&Loss]) -> Option<String> {
    if losses.is_empty() {
        return None;
    }
    let words = |loss: &Loss| match loss {
        Loss::Dropped { column } => format!("the column `{column}` would be dropped"),
        Loss::Converted { column, from, to } => {
            format!("the column `{column}` would change from `{from}` to `{to}`")
        }
    };
    let renaming = if losses.iter().any(|loss| matches!(loss, Loss::Dropped { .. })) {
        ". To rename a column, run `ALTER TABLE … RENAME COLUMN` yourself, and then apply"
    } else {
        ""
    };
    let losses: Vec<_> = losses.iter().copied().map(words).collect();
    Some(format!(
        "data would be lost: {}. Set `allowDataLoss` to true if that is intended{renaming}",
        losses.join("; ")
    ))
}

/// The actions of ALTER TABLE that change the columns to the declared ones, and the data that they may lose.
pub(super) fn column_actions(
    declared: &Properties,
    types: &[String],
    change: &Change<'_>,
) -> Result<(Vec<String>, Vec<Loss>), Failure> {
    let Change { current, desired, .. } = change;
    let mut actions = Vec::new();
    let mut lost = Vec::new();
    for element in elements(current, "columns") {
        if named(desired, "columns", element).is_none() {
            let name = name_of(element)?;
            lost.push(Loss::Dropped { column: name.as_str().to_owned() });
            actions.push(format!("DROP COLUMN {}", name.quoted()));
        }
    }
    for ((column, kind), wanted) in declared.columns.iter().zip(types).zip(elements(desired, "columns")) {
        match named(current, "columns", wanted) {
            None => actions.push(format!("ADD COLUMN {}", column.definition(kind))),
            Some(now) => ColumnChange { column, kind, now, wanted }.actions(&mut actions, &mut lost)?,
        }
    }
    Ok((actions, lost))
}

/// An existing column and its declaration.
struct ColumnChange<'a> {
    column: &'a Column,
    /// Its type as PostgreSQL will call it.
    kind: &'a str,
    now: &'a Json,
    wanted: &'a Json,
}

impl ColumnChange<'_> {
    /// Whether a member of the column differs from its declaration.
    fn differs(&self, member: &str) -> bool {
        let now = self.now.get(member);
        let wanted = self.wanted.get(member).filter(|value| !value.is_null());
        now != wanted
    }

    /// Adds the `ALTER COLUMN` actions that turn the column into the declared one, and notes a lossy conversion.
    fn actions(&self, actions: &mut Vec<String>, lost: &mut Vec<Loss>) -> Result<(), Failure> {
        let name = self.column.name.quoted();
        let mut alter = |action: String| actions.push(format!("ALTER COLUMN {name} {action}"));
        // A generation expression can be dropped, but neither added nor changed.
        if self.differs("generated") {
            if self.column.generated.is_some() {
                let name = self.column.name.as_str();
                let message = format!(
                    "`columns`: PostgreSQL cannot change the generation expression of `{name}` in place: \
                     remove the column and add it again"
                );
                return Err(Failure::invalid(message));
            }
            alter("DROP EXPRESSION".to_owned());
        }
        let default = self.differs("default");
        // The old default may not be valid for the new type.
        if default && self.now.get("default").is_some() {
            alter("DROP DEFAULT".to_owned());
        }
        let from = self.now.get("type").and_then(Json::as_str).unwrap_or_default();
        if self.differs("type") && from != self.kind {
            if !is_widening(from, self.kind) {
                let column = self.column.name.as_str().to_owned();
                lost.push(Loss::Converted { column, from: from.to_owned(), to: self.kind.to_owned() });
            }
            alter(format!("TYPE {}", self.kind));
        }
        if default && let Some(default) = &self.column.default {
            alter(format!("SET DEFAULT {}", default.sql()));
        }
        let is = self.now.get("nullable");
        let should = self.wanted.get("nullable");
        let is_nullable = is.and_then(Json::as_bool).unwrap_or(true);
        if is != should && is_nullable != self.column.is_nullable() {
            alter(format!("{} NOT NULL", if self.column.is_nullable() { "DROP" } else { "SET" }));
        }
        match (self.now.get("identity"), self.column.identity) {
            (Some(now), Some(wanted)) if now != wanted.keyword() => {
                alter(format!("SET GENERATED {}", wanted.keyword()));
            }
            (Some(_), None) => alter("DROP IDENTITY".to_owned()),
            (None, Some(wanted)) => {
                // PostgreSQL makes a column an identity only if it is `NOT NULL`.
                if is_nullable {
                    alter("SET NOT NULL".to_owned());
                }
                alter(format!("ADD GENERATED {} AS IDENTITY", wanted.keyword()));
            }
            _ => {}
        }
        Ok(())
    }
}

/// Sets the comments of the columns, where they differ.
async fn set_column_comments(
    session: &Session,
    declared: &Properties,
    current: &Json,
) -> Result<(), Failure> {
    for column in &declared.columns {
        let now = elements(current, "columns").find(|now| now["name"] == column.name.as_str());
        let object = format!("COLUMN {}.{}", declared.table(), column.name.quoted());
        replace_comment(session, &object, now.unwrap_or(&Json::Null), column.comment.as_ref()).await?;
    }
    Ok(())
}

/// Sets `unlogged` and `rowLevelSecurity`, where they differ.
async fn set_options(session: &Session, declared: &Properties, change: &Change<'_>) -> Result<(), Failure> {
    let options = [
        ("unlogged", declared.unlogged, "SET UNLOGGED", "SET LOGGED"),
        (
            "rowLevelSecurity",
            declared.row_level_security,
            "ENABLE ROW LEVEL SECURITY",
            "DISABLE ROW LEVEL SECURITY",
        ),
    ];
    let table = declared.table();
    for (name, declared, yes, no) in options {
        let Some(wanted) = change.wanted(name, declared, false) else { continue };
        if change.current[name].as_bool().unwrap_or(false) != wanted {
            session.run(&format!("ALTER TABLE {table} {}", if wanted { yes } else { no })).await?;
        }
    }
    Ok(())
}
