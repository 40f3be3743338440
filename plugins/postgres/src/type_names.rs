//! Declared type names, checked and spelled by PostgreSQL.

use crate::expression::TypeText;
use crate::failure::Failure;
use crate::session::Session;
use tokio_postgres::types::Type;

/// PostgreSQL's names for these types without their limits, which a function's arguments don't have.
pub(crate) async fn without_limits(session: &Session, types: &[&TypeText]) -> Result<Vec<String>, Failure> {
    let oids = oids(session, types).await?;
    named(session, &oids, &vec![-1; oids.len()]).await
}

/// These types, looked up in the current search path, as texts that can be part of a statement: PostgreSQL has read
/// each as one type name. Built-in types get PostgreSQL's spelling; others keep the declared one.
pub(crate) async fn canonical_types(session: &Session, types: &[&TypeText]) -> Result<Vec<String>, Failure> {
    let oids = oids(session, types).await?;
    let is_built_in = |oid: &u32| Type::from_oid(*oid).is_some();
    // Select a null of each built-in type, so that the result's columns show the modifiers, such as a length. Each text
    // is a type name and nothing else, or the previous query would have failed.
    let null = |(text, oid): (&&TypeText, &u32)| {
        if is_built_in(oid) { format!("NULL::{}", text.as_str()) } else { "NULL".to_owned() }
    };
    let nulls: Vec<_> = types.iter().zip(&oids).map(null).collect();
    let described = session.rows(&format!("SELECT {}", nulls.join(", ")), &[]).await?;
    let columns = described.iter().flat_map(tokio_postgres::Row::columns);
    let modifiers: Vec<i32> = columns.map(tokio_postgres::Column::type_modifier).collect();
    let mut names = named(session, &oids, &modifiers).await?;
    for ((name, text), oid) in names.iter_mut().zip(types).zip(&oids) {
        if !is_built_in(oid) {
            text.as_str().clone_into(name);
        }
    }
    Ok(names)
}

/// Resolves type names in the current search path. Fails if a text is not exactly the name of an existing type.
async fn oids(session: &Session, types: &[&TypeText]) -> Result<Vec<u32>, Failure> {
    let texts: Vec<&str> = types.iter().map(|text| text.as_str()).collect();
    session
        .column("SELECT t::regtype::oid FROM unnest($1) WITH ORDINALITY AS g(t, n) ORDER BY n", &[&texts])
        .await
}

/// The names of types, with their schema unless it is `pg_catalog`.
async fn named(session: &Session, oids: &[u32], modifiers: &[i32]) -> Result<Vec<String>, Failure> {
    // `format_type` leaves out a schema that is in the search path, so the path is reset and then restored.
    let path = session.text("SELECT current_setting('search_path')", &[]).await?.unwrap_or_default();
    session.reset_search_path().await?;
    let named =
        "SELECT format_type(o, nullif(m, -1)) FROM unnest($1, $2) WITH ORDINALITY AS g(o, m, n) ORDER BY n";
    let names = session.column(named, &[&oids, &modifiers]).await?;
    session.rows("SELECT set_config('search_path', $1, true)", &[&path.as_str()]).await?;
    Ok(names)
}
