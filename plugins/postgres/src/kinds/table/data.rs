//! Finds out whether a table or a column holds data. Where the target's user cannot see all rows, it counts as holding some.

use super::change::Loss;
use super::found;
use crate::borrow;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::parse_name;
use crate::session::Session;
use crate::sql::qualified;

/// Keeps other sessions from using a table until the transaction ends, so that it is still empty when it is changed.
pub(super) async fn lock(session: &Session, table: &str) -> Result<(), Failure> {
    session.run(&format!("LOCK TABLE {table} IN ACCESS EXCLUSIVE MODE")).await
}

/// The quoted name of a table; `None` if it does not exist.
pub(super) async fn existing(session: &Session, schema: &str, name: &str) -> Result<Option<String>, Failure> {
    let table = qualified(&parse_name(schema)?, &parse_name(name)?);
    Ok(found::oid_of(session, schema, name).await?.map(|_| table))
}

/// Whether a table exists and may have a row.
pub(crate) async fn has_rows(session: &Session, schema: &str, name: &str) -> Result<bool, Failure> {
    let Some(table) = existing(session, schema, name).await? else { return Ok(false) };
    may_have_row(session, &table, "true").await
}

/// Locks a table, and fails if it has a row.
pub(super) async fn ensure_empty(session: &Session, id: &Id) -> Result<(), Failure> {
    let Some(table) = existing(session, id.part(1), id.part(2)).await? else { return Ok(()) };
    lock(session, &table).await?;
    if may_have_row(session, &table, "true").await? {
        return Err(Failure::invalid("the table has rows, so an undo keeps it"));
    }
    Ok(())
}

/// The losses whose columns may have a value in some row.
pub(super) async fn with_data<'a>(
    session: &Session,
    table: &str,
    losses: &'a [Loss],
) -> Result<Vec<&'a Loss>, Failure> {
    let mut filled = Vec::new();
    for loss in losses {
        let (Loss::Dropped { column } | Loss::Converted { column, .. }) = loss;
        let column = parse_name(column)?.quoted();
        // `IS NOT NULL` is false for a composite value that has a null field.
        if may_have_row(session, table, &format!("pg_catalog.num_nonnulls({column}) > 0")).await? {
            filled.push(loss);
        }
    }
    Ok(filled)
}

async fn may_have_row(session: &Session, table: &str, condition: &str) -> Result<bool, Failure> {
    let scan = async {
        if !session.server.is_superuser {
            let owners = "SELECT unnest(ARRAY[c.relowner, n.nspowner]) FROM pg_class AS c \
                JOIN pg_namespace AS n ON n.oid = c.relnamespace WHERE ARRAY[n.nspname, c.relname]::text[] = parse_ident($1)";
            let owners: Vec<u32> = session.column(owners, &[&table]).await?;
            // The trial's rollback gives the roles back.
            borrow::grant(session, &owners).await?;
        }
        // A policy that would hide rows then fails the query.
        session.run("SET LOCAL row_security TO off").await?;
        session.any(&format!("SELECT FROM {table} WHERE {condition} LIMIT 1"), &[]).await
    };
    Ok(session.try_out(scan).await?.unwrap_or(true))
}
