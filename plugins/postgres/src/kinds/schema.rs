//! The resource type `POSTGRES::Database::Schema`: a schema with its owner and comment.

use super::common::{set_comment, set_owner};
use super::{Kind, irreplaceable, with_lookup_by};
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::{Name, Text};
use async_trait::async_trait;
use formwork_model::{Json, TypeCapabilities};
use serde::Deserialize;

pub(crate) struct Schema;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    database: Name,
    name: Name,
    owner: Option<Name>,
    comment: Option<Text>,
}

impl Properties {
    /// The schema as SQL names it: `SCHEMA "name"`.
    fn object(&self) -> String {
        format!("SCHEMA {}", self.name.quoted())
    }

    /// Whether it is the `public` that every new database has, still empty and without an owner of its own.
    async fn is_unused_default(&self, session: &Session) -> Result<bool, Failure> {
        let sql = "SELECT FROM pg_namespace AS n \
            WHERE n.oid = 2200 AND nspname = $1 AND nspowner = 'pg_database_owner'::regrole \
            AND NOT EXISTS (SELECT FROM pg_depend WHERE refclassid = n.tableoid AND refobjid = n.oid)";
        session.any(sql, &[&self.name.as_str()]).await
    }
}

#[async_trait]
impl Kind for Schema {
    fn name(&self) -> &'static str {
        "POSTGRES::Database::Schema"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["database", "name"]
    }

    /// If the outcome of a create is unknown, the object is looked up by these properties.
    fn capabilities(&self) -> TypeCapabilities {
        irreplaceable(with_lookup_by(&["database", "name"]), "a schema")
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        read::<Properties>(desired).map(drop)
    }

    fn delete_warning(&self, id: &Id) -> Option<String> {
        Some(format!("drops the schema `{}`", id.part(1)))
    }

    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared: Properties = read(change.desired)?;
        if declared.is_unused_default(session).await? {
            set_owner(session, &declared.object(), change, declared.owner.as_ref()).await?;
        } else {
            let owner = declared.owner.as_ref().map(|owner| format!(" AUTHORIZATION {}", owner.quoted()));
            session.run(&format!("CREATE {}{}", declared.object(), owner.unwrap_or_default())).await?;
        }
        set_comment(session, &declared.object(), change, declared.comment.as_ref()).await?;
        Ok(Id::from_parts([declared.database.as_str(), declared.name.as_str()]))
    }

    async fn replaced_by(&self, session: &Session, change: &Change<'_>) -> Result<Option<Json>, Failure> {
        let declared: Properties = read(change.desired)?;
        Ok(declared.is_unused_default(session).await?.then_some(true.into()))
    }

    async fn read(&self, session: &Session, id: &Id, _known: &[&Json]) -> Result<Option<Json>, Failure> {
        let query = "SELECT json_build_object('database', current_database(), 'name', n.nspname, \
              'owner', pg_get_userbyid(n.nspowner), 'comment', obj_description(n.oid, 'pg_namespace'))::text \
            FROM pg_namespace AS n WHERE n.nspname = $1";
        session.json(query, &[&id.part(1)]).await
    }

    async fn update(&self, session: &Session, _id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        set_owner(session, &declared.object(), change, declared.owner.as_ref()).await?;
        set_comment(session, &declared.object(), change, declared.comment.as_ref()).await
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let name = parse_name(id.part(1))?;
        session.run(&format!("DROP SCHEMA IF EXISTS {}", name.quoted())).await
    }

    /// The query runs in each database. `parts` is the id without its first part, the database's name.
    fn list_query(&self) -> &'static str {
        // The schemas of temporary tables are left out, since they come and go.
        "SELECT ARRAY[nspname::text] AS parts, NULL AS parent FROM pg_namespace \
         WHERE nspname NOT LIKE 'pg\\_temp\\_%' AND nspname NOT LIKE 'pg\\_toast\\_temp\\_%'"
    }
}
