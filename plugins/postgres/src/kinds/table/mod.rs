//! The resource type `POSTGRES::Database::Table`: an ordinary table with its columns, constraints and indexes.

mod change;
mod data;
mod declared;
mod found;
mod review;
mod serial;
mod widening;

pub(crate) use data::has_rows;

use super::common::{set_comment, set_owner};
use super::{Kind, irreplaceable, with_lookup_by};
use crate::call::Call;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::qualified;
use async_trait::async_trait;
use declared::Properties;
use formwork_model::{Json, Replacement, TypeCapabilities};
use formwork_plugin::{Review, ReviewRequest};

pub(crate) struct Table;

#[async_trait]
impl Kind for Table {
    fn name(&self) -> &'static str {
        "POSTGRES::Database::Table"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["database", "schema", "name"]
    }

    fn immutable_properties(&self) -> &'static [&'static str] {
        &["database", "schema"]
    }

    /// If the outcome of a create is unknown, the object is looked up by these properties.
    fn capabilities(&self) -> TypeCapabilities {
        let capabilities = TypeCapabilities {
            // An index of a large table takes its time.
            timeout_millis: 300_000,
            // A rename returns another id.
            replacement: Replacement::Discovered,
            ..with_lookup_by(&["database", "schema", "name"])
        };
        irreplaceable(capabilities, "a table")
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        read::<Properties>(desired)?.check()
    }

    /// Warns of the data that an update would lose, and rejects one that would fail.
    async fn review_update(&self, call: &Call, id: &Id, request: &ReviewRequest) -> Result<Review, Failure> {
        review::update(call, id, request).await
    }

    fn delete_warning(&self, id: &Id) -> Option<String> {
        Some(format!("drops the table `{}.{}` and all its rows", id.part(1), id.part(2)))
    }

    /// A table that a view uses cannot be dropped.
    async fn delete_obstacle(&self, session: &Session, id: &Id) -> Result<Option<String>, Failure> {
        let Some(oid) = found::oid_of(session, id.part(1), id.part(2)).await? else { return Ok(None) };
        let views = review::views_on(session, oid, None).await?;
        Ok(views.map(|views| format!("the table is used by {views}. Drop or change that first")))
    }

    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared: Properties = read(change.desired)?;
        declared.check()?;
        let table = declared.table();
        // Types and expressions are resolved in the table's schema.
        session.set_search_path(&declared.schema).await?;
        let types = declared.types(session).await?;
        let sequences = serial::create_missing(session, &declared, &types, &Json::Null).await?;
        let unlogged = if declared.unlogged == Some(true) { "UNLOGGED " } else { "" };
        session.run(&format!("CREATE {unlogged}{}", declared.create(&table, &types))).await?;
        session.reset_search_path().await?;
        serial::attach(session, &table, &sequences).await?;
        // Keys, indexes, options and column comments need statements of their own.
        change::complete(session, &declared, change).await?;
        let object = format!("TABLE {table}");
        set_owner(session, &object, change, declared.owner.as_ref()).await?;
        set_comment(session, &object, change, declared.comment.as_ref()).await?;
        Ok(Id::from_parts([declared.database.as_str(), declared.schema.as_str(), declared.name.as_str()]))
    }

    async fn read(&self, session: &Session, id: &Id, _known: &[&Json]) -> Result<Option<Json>, Failure> {
        match found::oid_of(session, id.part(1), id.part(2)).await? {
            Some(oid) => found::by_oid(session, oid).await,
            None => Ok(None),
        }
    }

    /// Takes the declared spelling of types and expressions, where they mean the same.
    async fn respell(&self, session: &Session, found: &mut Json, declared: &Json) -> Result<(), Failure> {
        found::respell(session, found, declared).await
    }

    async fn rename(&self, session: &Session, id: &Id, desired: &Json) -> Result<Option<Id>, Failure> {
        let Properties { schema, name, .. } = read(desired)?;
        if name.as_str() == id.part(2) {
            return Ok(None);
        }
        let old = parse_name(id.part(2))?;
        session.run(&format!("ALTER TABLE {} RENAME TO {}", qualified(&schema, &old), name.quoted())).await?;
        Ok(Some(Id::from_parts([id.part(0), id.part(1), name.as_str()])))
    }

    async fn update(&self, session: &Session, _id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        declared.check()?;
        change::change(session, &declared, change).await?;
        let object = format!("TABLE {}", declared.table());
        set_owner(session, &object, change, declared.owner.as_ref()).await?;
        set_comment(session, &object, change, declared.comment.as_ref()).await
    }

    async fn ensure_empty(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        data::ensure_empty(session, id).await
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let Some(table) = data::existing(session, id.part(1), id.part(2)).await? else { return Ok(()) };
        session.run(&format!("DROP TABLE IF EXISTS {table}")).await
    }

    /// The query runs in each database. `parts` is the id without its first part, the database's name.
    fn list_query(&self) -> &'static str {
        // Ordinary tables that somebody made: not those of PostgreSQL, of extensions, or of partitions.
        "SELECT ARRAY[n.nspname::text, c.relname::text] AS parts, n.nspname::text AS parent \
         FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace \
         WHERE c.relkind = 'r' AND NOT c.relispartition AND n.nspname NOT LIKE 'pg\\_%' \
         AND n.nspname <> 'information_schema' AND NOT EXISTS (SELECT FROM pg_depend AS d \
           WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e')"
    }
}
