//! Creates the sequences of `serial` columns.
//!
//! A read shows such a column as an integer with the default `nextval('NAME'::regclass)`. Its sequence is dropped with it, so
//! a declaration that was absorbed or imported can be applied again only if the sequence is created with it too.

use super::declared::Properties;
use super::found::elements;
use crate::expression::Expression;
use crate::failure::Failure;
use crate::session::Session;
use formwork_model::Json;

/// The quoted name of the sequence `$1`, if it would be in the schema `$2` and does not exist.
const MISSING: &str = "SELECT format('%I.%I', $2, parts[cardinality(parts)]) FROM parse_ident($1) AS parts \
    WHERE to_regclass($1) IS NULL AND (cardinality(parts) = 1 OR parts[1] = $2)";
const OWNER: &str = "SELECT relowner::regrole::text FROM pg_class WHERE oid = to_regclass($1)";

/// A sequence that does not belong to its column yet. Both names are quoted.
pub(super) struct NewSequence {
    name: String,
    column: String,
}

/// Creates the missing sequences of the columns that `current` lacks. An existing column gets none, since a new sequence
/// would repeat its values.
pub(super) async fn create_missing(
    session: &Session,
    declared: &Properties,
    types: &[String],
    current: &Json,
) -> Result<Vec<NewSequence>, Failure> {
    let mut created = Vec::new();
    for (column, kind) in declared.columns.iter().zip(types) {
        let Some(sequence) = column.default.as_ref().and_then(Expression::sequence) else { continue };
        let exists = elements(current, "columns").any(|now| now["name"] == column.name.as_str());
        if exists || !matches!(kind.as_str(), "smallint" | "integer" | "bigint") {
            continue;
        }
        if let Some(name) = session.text(MISSING, &[&sequence, &declared.schema.as_str()]).await? {
            session.run(&format!("CREATE SEQUENCE {name} AS {kind}")).await?;
            created.push(NewSequence { name, column: column.name.quoted() });
        }
    }
    Ok(created)
}

/// Makes the sequences belong to their columns, which requires that they have the table's owner.
pub(super) async fn attach(session: &Session, table: &str, sequences: &[NewSequence]) -> Result<(), Failure> {
    for NewSequence { name, column } in sequences {
        let owner = session.text(OWNER, &[&table]).await?.ok_or_else(|| Failure::gone("the table"))?;
        session.run(&format!("ALTER SEQUENCE {name} OWNER TO {owner}")).await?;
        session.run(&format!("ALTER SEQUENCE {name} OWNED BY {table}.{column}")).await?;
    }
    Ok(())
}
