//! The resource type `POSTGRES::Server::Database`. PostgreSQL creates, moves and drops a database only outside a
//! transaction, so this type has its own care for interrupted calls.

use super::common::{set_comment, set_owner};
use super::settings::{self, Settings};
use super::{Kind, irreplaceable};
use crate::borrow;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::{Name, Text, add};
use async_trait::async_trait;
use formwork_model::{Json, LookupRule, Path, TypeCapabilities, sha256_hex};
use formwork_plugin::OperationErrorCode;
use serde::Deserialize;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// How often to check whether an earlier call's statement has ended.
const POLL: Duration = Duration::from_millis(100);

pub(crate) struct Database;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    name: Name,
    owner: Option<Name>,
    template: Option<Name>,
    encoding: Option<Text>,
    collation: Option<Text>,
    character_type: Option<Text>,
    tablespace: Option<Name>,
    connection_limit: Option<i32>,
    allow_connections: Option<bool>,
    is_template: Option<bool>,
    settings: Option<Settings>,
    comment: Option<Text>,
}

impl Properties {
    /// The database as SQL names it: `DATABASE "name"`.
    fn object(&self) -> String {
        format!("DATABASE {}", self.name.quoted())
    }

    /// `CREATE DATABASE` under `name`, with the options that can only be given then.
    fn create_as(&self, name: &Name) -> String {
        let mut sql = format!("CREATE DATABASE {}", name.quoted());
        for (keyword, name) in [("TEMPLATE", &self.template), ("TABLESPACE", &self.tablespace)] {
            if let Some(name) = name {
                add(&mut sql, format_args!(" {keyword} {}", name.quoted()));
            }
        }
        let texts = [
            ("ENCODING", &self.encoding),
            ("LC_COLLATE", &self.collation),
            ("LC_CTYPE", &self.character_type),
        ];
        for (keyword, text) in texts {
            if let Some(text) = text {
                add(&mut sql, format_args!(" {keyword} {}", text.literal()));
            }
        }
        sql
    }

    /// Whether one `CREATE DATABASE` of the target's user gives the database all its properties.
    async fn is_one_statement(&self, session: &Session) -> Result<bool, Failure> {
        let has_more = self.comment.is_some() || self.settings.iter().flatten().next().is_some();
        Ok(!has_more && !borrow::is_needed(session, &self.owner_oid(session).await?).await?)
    }

    /// The oid of the declared owner; empty if none is declared or the role does not exist.
    async fn owner_oid(&self, session: &Session) -> Result<Vec<u32>, Failure> {
        let owner = self.owner.as_ref().map(Name::as_str);
        session.column("SELECT oid FROM pg_roles WHERE rolname = $1", &[&owner]).await
    }

    /// Creates the database under a temporary name, closed to connections. One transaction then completes and renames
    /// it, so that no failure or kill leaves an unfinished database under the declared name.
    async fn create_staged(&self, session: &Session, change: &Change<'_>) -> Result<(), Failure> {
        if exists(session, self.name.as_str()).await? {
            let message = format!("database \"{}\" already exists", self.name.as_str());
            return Err(Failure::new(OperationErrorCode::AlreadyExists, message));
        }
        let nanos = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let staged = format!("{}{nanos:x}", staging_prefix(self.name.as_str()));
        let staged = parse_name(&staged)?;
        session
            .run_outside_transaction(&format!("{} ALLOW_CONNECTIONS false", self.create_as(&staged)))
            .await?;
        let finish = async {
            let object = self.object();
            borrow::roles(session, &self.owner_oid(session).await?).await?;
            session
                .run(&format!("ALTER DATABASE {} RENAME TO {}", staged.quoted(), self.name.quoted()))
                .await?;
            let open = if self.allow_connections.is_none() { " ALLOW_CONNECTIONS true" } else { "" };
            session.run(&format!("ALTER {object} WITH{open}{}", self.options(change))).await?;
            self.complete(session, change).await?;
            set_owner(session, &object, change, self.owner.as_ref()).await
        };
        let outcome = finish.await;
        // Roll back, and drop the temporary database.
        if outcome.is_err() && session.restart().await.is_ok() {
            // If this fails too, the next create or delete of the database drops it.
            let _ = session.run_outside_transaction(&drop_statement(&staged)).await;
        }
        outcome
    }

    /// The options that CREATE and ALTER DATABASE have in common, except those that are unchanged.
    fn options(&self, change: &Change<'_>) -> String {
        let options = [
            ("connectionLimit", "CONNECTION LIMIT", self.connection_limit.map(|limit| limit.to_string())),
            ("allowConnections", "ALLOW_CONNECTIONS", self.allow_connections.map(|allow| allow.to_string())),
            ("isTemplate", "IS_TEMPLATE", self.is_template.map(|is| is.to_string())),
        ];
        let new =
            options.into_iter().filter(|(name, ..)| change.desired.get(*name) != change.current.get(*name));
        new.filter_map(|(_, keyword, value)| Some(format!(" {keyword} {}", value?))).collect()
    }

    /// Sets the settings and the comment, which needs separate statements.
    async fn complete(&self, session: &Session, change: &Change<'_>) -> Result<(), Failure> {
        let object = self.object();
        settings::set(session, &object, change, self.settings.as_ref()).await?;
        set_comment(session, &object, change, self.comment.as_ref()).await
    }
}

async fn exists(session: &Session, name: &str) -> Result<bool, Failure> {
    session.any("SELECT FROM pg_database WHERE datname = $1", &[&name]).await
}

fn drop_statement(name: &Name) -> String {
    format!("DROP DATABASE IF EXISTS {}", name.quoted())
}

/// The start of the temporary names under which a database is created.
fn staging_prefix(name: &str) -> String {
    format!("formwork_new_{}_", &sha256_hex(name.as_bytes())[..16])
}

/// Drops the temporary databases that interrupted creates left. These never accepted connections, so they hold no data.
async fn drop_staged(session: &Session, name: &str) -> Result<(), Failure> {
    let left = "SELECT datname::text FROM pg_database \
        WHERE starts_with(datname::text, $1) AND NOT datallowconn AND pg_has_role(datdba, 'USAGE')";
    for staged in session.column::<String>(left, &[&staging_prefix(name).as_str()]).await? {
        session.run_outside_transaction(&drop_statement(&parse_name(&staged)?)).await?;
    }
    Ok(())
}

#[async_trait]
impl Kind for Database {
    fn name(&self) -> &'static str {
        "POSTGRES::Server::Database"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["name"]
    }

    fn immutable_properties(&self) -> &'static [&'static str] {
        &["name", "encoding", "collation", "characterType"]
    }

    /// If the outcome of a create is unknown, the object is looked up by its name.
    fn capabilities(&self) -> TypeCapabilities {
        let lookup = LookupRule::ByNativeId(Path::of(["name"]));
        // Copying a template may take its time.
        let by_name = TypeCapabilities { lookup, timeout_millis: 300_000, ..TypeCapabilities::of_plugin() };
        irreplaceable(by_name, "a database")
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        read::<Properties>(desired).map(drop)
    }

    /// Warns that the delete loses all data.
    fn delete_warning(&self, id: &Id) -> Option<String> {
        Some(format!("drops the database `{}` and all data in it", id.part(0)))
    }

    /// A template database cannot be dropped.
    async fn delete_obstacle(&self, session: &Session, id: &Id) -> Result<Option<String>, Failure> {
        let is_template = "SELECT FROM pg_database WHERE datname = $1 AND datistemplate";
        let obstacle = "PostgreSQL does not drop a template database. Apply `isTemplate = false` first";
        Ok(session.any(is_template, &[&id.part(0)]).await?.then(|| obstacle.to_owned()))
    }

    /// Creates the database in one statement if that is enough, and otherwise under a temporary name.
    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let mut declared: Properties = read(change.desired)?;
        let id = Id::from_parts([declared.name.as_str()]);
        // An interrupted create may still be running, or may have left a temporary database.
        self.wait_for_earlier_statements(session, &id).await?;
        drop_staged(session, id.part(0)).await?;
        // Nobody may be connected to the template, and our own idle connections needn't be.
        let template = declared.template.as_ref().map_or("template1", Name::as_str);
        session.pool().close_idle(template);
        // Naming a tablespace needs a privilege on it, and getting the template's does not.
        let sql = "SELECT spcname::text FROM pg_database JOIN pg_tablespace AS t ON t.oid = dattablespace WHERE datname = $1";
        let inherited = session.text(sql, &[&template]).await?;
        declared.tablespace.take_if(|name| Some(name.as_str()) == inherited.as_deref());
        if declared.is_one_statement(session).await? {
            let owner = declared.owner.as_ref().map(|owner| format!(" OWNER {}", owner.quoted()));
            let create = declared.create_as(&declared.name);
            let options = declared.options(change);
            session
                .create_outside_transaction(&format!("{create}{}{options}", owner.unwrap_or_default()))
                .await?;
        } else {
            declared.create_staged(session, change).await?;
        }
        Ok(id)
    }

    async fn read(&self, session: &Session, id: &Id, _known: &[&Json]) -> Result<Option<Json>, Failure> {
        let query = format!(
            "SELECT json_build_object('name', d.datname, 'owner', pg_get_userbyid(d.datdba), \
               'encoding', pg_encoding_to_char(d.encoding), 'collation', d.datcollate, \
               'characterType', d.datctype, 'connectionLimit', d.datconnlimit, \
               'tablespace', (SELECT t.spcname FROM pg_tablespace AS t WHERE t.oid = d.dattablespace), \
               'allowConnections', d.datallowconn, 'isTemplate', d.datistemplate, \
               'settings', {}, \
               'comment', shobj_description(d.oid, 'pg_database'))::text \
             FROM pg_database AS d WHERE d.datname = $1",
            settings::query("0", "d.oid")
        );
        session.json(&query, &[&id.part(0)]).await
    }

    /// Takes the declared spelling of the settings, and of the encoding if it is an alias of the stored one.
    async fn respell(&self, session: &Session, found: &mut Json, declared: &Json) -> Result<(), Failure> {
        settings::respell(found, declared);
        let other = declared["encoding"].as_str().map(str::to_owned);
        let same = "SELECT WHERE pg_char_to_encoding($1::text::name) = pg_char_to_encoding($2::text::name)";
        if let (Some(one), Some(other)) = (found["encoding"].as_str(), other)
            && session.any(same, &[&one, &other.as_str()]).await?
        {
            found["encoding"] = other.into();
        }
        Ok(())
    }

    async fn update(&self, session: &Session, id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared: Properties = read(change.desired)?;
        let options = declared.options(change);
        if !options.is_empty() {
            session.run(&format!("ALTER {} WITH{options}", declared.object())).await?;
        }
        set_owner(session, &declared.object(), change, declared.owner.as_ref()).await?;
        declared.complete(session, change).await?;
        // The target's user must still be able to connect once it has given its borrowed roles back.
        borrow::keep_access(session, &declared.name).await?;
        // A move to another tablespace comes last, since it commits the transaction. It allows no connections.
        match &declared.tablespace {
            Some(tablespace) if change.current["tablespace"] != tablespace.as_str() => {
                session.pool().close_idle(id.part(0));
                let sql = format!("ALTER {} SET TABLESPACE {}", declared.object(), tablespace.quoted());
                session.run_outside_transaction(&sql).await
            }
            _ => Ok(()),
        }
    }

    /// True for a delete, and for an update that moves the database to another tablespace.
    fn leaves_transaction(&self, update: Option<(&Json, &Json)>) -> bool {
        update.is_none_or(|(prior, desired)| {
            desired["tablespace"].as_str().is_some_and(|to| prior["tablespace"].as_str() != Some(to))
        })
    }

    /// Waits for an earlier call's `CREATE`, `DROP` or move of this database. A statement outside a transaction runs to
    /// its end even if its client is killed. Until then the catalog does not show whether the database will exist.
    async fn wait_for_earlier_statements(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let Ok(name) = Name::try_from(id.part(0).to_owned()) else { return Ok(()) };
        let starts = [
            format!("CREATE DATABASE {} ", name.quoted()),
            format!("CREATE DATABASE \"{}", staging_prefix(name.as_str())),
            format!("ALTER DATABASE {} SET TABLESPACE ", name.quoted()),
            format!("{} ", drop_statement(&name)),
        ];
        let starts: Vec<&str> = starts.iter().map(String::as_str).collect();
        let running = "SELECT pid::text FROM pg_stat_activity, unnest($1) AS s(start) \
            WHERE application_name = 'formwork' AND state = 'active' AND starts_with(query || ' ', start)";
        while let Some(process) = session.text(running, &[&starts]).await? {
            if session.left() < POLL * 5 {
                let name = name.as_str();
                let reason = format!(
                    "an earlier statement on the database `{name}` is still running (server process {process})"
                );
                return Err(Failure::InDoubt { reason });
            }
            tracing::debug!(target: "formwork::wait", wait_ms = POLL.as_millis(), "an earlier statement still runs");
            tokio::time::sleep(POLL).await;
            // Within a transaction, `pg_stat_activity` would otherwise keep showing the same snapshot.
            session.run("SELECT pg_stat_clear_snapshot()").await?;
        }
        Ok(())
    }

    /// Drops the database, and any temporary ones that interrupted creates have left.
    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        if exists(session, id.part(0)).await? {
            let name = parse_name(id.part(0))?;
            session.pool().close_idle(id.part(0));
            session.run_outside_transaction(&drop_statement(&name)).await?;
        }
        drop_staged(session, id.part(0)).await
    }

    fn list_query(&self) -> &'static str {
        "SELECT ARRAY[datname::text] AS parts, NULL AS parent FROM pg_database"
    }
}
