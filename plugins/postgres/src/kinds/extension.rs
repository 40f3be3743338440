//! The resource type `POSTGRES::Database::Extension`: an installed extension, with its version and schema.

use super::Kind;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::{Name, Text, add};
use async_trait::async_trait;
use formwork_model::Json;
use serde::Deserialize;

pub(crate) struct Extension;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    database: Name,
    name: Name,
    schema: Option<Name>,
    version: Option<Text>,
    cascade: Option<bool>,
}

#[async_trait]
impl Kind for Extension {
    fn name(&self) -> &'static str {
        "POSTGRES::Database::Extension"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["database", "name"]
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        read::<Properties>(desired).map(drop)
    }

    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared: Properties = read(change.desired)?;
        let mut sql = format!("CREATE EXTENSION {}", declared.name.quoted());
        // The default schema is `public`, as usual. It must be named, since this session searches only `pg_catalog`.
        let schema = declared.schema.as_ref().map_or_else(|| "public".to_owned(), Name::quoted);
        // An extension that fixes its own schema gets no `SCHEMA` clause unless one is declared.
        let fixed = "SELECT FROM pg_available_extension_versions WHERE name = $1 AND schema IS NOT NULL";
        if declared.schema.is_some() || !session.any(fixed, &[&declared.name.as_str()]).await? {
            add(&mut sql, format_args!(" SCHEMA {schema}"));
        }
        if let Some(version) = &declared.version {
            add(&mut sql, format_args!(" VERSION {}", version.literal()));
        }
        if declared.cascade == Some(true) {
            sql.push_str(" CASCADE");
        }
        session.run(&sql).await?;
        Ok(Id::from_parts([declared.database.as_str(), declared.name.as_str()]))
    }

    async fn read(&self, session: &Session, id: &Id, known: &[&Json]) -> Result<Option<Json>, Failure> {
        // Only a scan gets `$requires`, by which an extract orders the extensions.
        let query = "SELECT json_build_object('database', current_database(), 'name', e.extname, \
              'schema', (SELECT n.nspname FROM pg_namespace AS n WHERE n.oid = e.extnamespace), \
              '$requires', (SELECT json_agg(r.extname) FROM pg_depend AS d JOIN pg_extension AS r ON r.oid = d.refobjid \
                WHERE $2::bigint = 0 AND d.classid = e.tableoid AND d.objid = e.oid AND d.refclassid = e.tableoid), \
              'version', e.extversion)::text \
            FROM pg_extension AS e WHERE e.extname = $1";
        session.json(query, &[&id.part(1), &i64::from(!known.is_empty())]).await
    }

    /// Updates the extension to the declared version, and moves it to the declared schema.
    async fn update(&self, session: &Session, _id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        let name = declared.name.quoted();
        match &declared.version {
            Some(version) if change.current["version"] != version.as_str() => {
                session.run(&format!("ALTER EXTENSION {name} UPDATE TO {}", version.literal())).await?;
            }
            _ => {}
        }
        match &declared.schema {
            Some(schema) if change.current["schema"] != schema.as_str() => {
                session.run(&format!("ALTER EXTENSION {name} SET SCHEMA {}", schema.quoted())).await
            }
            _ => Ok(()),
        }
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let name = parse_name(id.part(1))?;
        session.run(&format!("DROP EXTENSION IF EXISTS {}", name.quoted())).await
    }

    /// The query runs in each database. `parts` is the id without its first part, the database's name.
    fn list_query(&self) -> &'static str {
        "SELECT ARRAY[extname::text] AS parts, NULL AS parent FROM pg_extension"
    }
}
