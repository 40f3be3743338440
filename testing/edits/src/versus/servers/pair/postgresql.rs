//! The roles, memberships, databases, grants and schemas of a PostgreSQL server.

use super::Server;
use crate::Error;
use crate::backend::Variables;
use crate::versus::judge::{Listing, Object};
use crate::versus::servers::config::{Attributes, Expression, text};
use formwork_rig::NetworkPostgres;
use postgres::{Client, NoTls};

const PASSWORD: &str = "superuser-of-the-test";

/// Each row has a name, a value and an id. Users' objects have ids from 16384.
const SHARED_OBJECTS: &str = "
    SELECT 'role ' || rolname, concat_ws(' ', rolcanlogin, rolconnlimit, rolpassword), oid::text
        FROM pg_authid WHERE oid >= 16384
    UNION ALL SELECT format('membership of %s in %s', member::regrole, roleid::regrole), admin_option::text, NULL
        FROM pg_auth_members WHERE roleid >= 16384
    UNION ALL SELECT 'database ' || datname, datconnlimit::text, oid::text
        FROM pg_database WHERE oid >= 16384
    UNION ALL SELECT format('grant of %s on %s to %s', privilege_type, datname, grantee::regrole), '', NULL
        FROM pg_database, aclexplode(datacl) WHERE grantee >= 16384";
const SCHEMAS: &str = "
    SELECT format('schema %s.%s', current_database(), nspname), nspowner::regrole::text, oid::text
        FROM pg_namespace WHERE oid >= 16384";
const DATABASES: &str = "SELECT datname::text FROM pg_database WHERE oid >= 16384";

pub(super) fn start() -> Result<NetworkPostgres, Error> {
    let mut server = NetworkPostgres::create().ok_or("PostgreSQL cannot run here")?;
    server.configure("host all postgres 127.0.0.1/32 md5", None, None)?;
    server.start()?;
    // MD5 has no random salt, so the passwords that the tools set can be compared.
    server.execute("postgres", "ALTER ROLE postgres SET password_encryption = md5")?;
    server.execute("postgres", &format!("ALTER ROLE postgres PASSWORD '{PASSWORD}'"))?;
    Ok(server)
}

impl Server for NetworkPostgres {
    fn variables(&self) -> Variables {
        vec![
            ("PGHOST", "127.0.0.1".to_owned()),
            ("PGPORT", self.port().to_string()),
            ("PGUSER", "postgres".to_owned()),
            ("PGPASSWORD", PASSWORD.to_owned()),
            ("PGSSLMODE", "disable".to_owned()),
        ]
    }

    fn settings(&self) -> Attributes {
        vec![("host", text("127.0.0.1")), ("port", Expression::Number(self.port().into()))]
    }

    fn list(&self) -> Result<Listing, Error> {
        let mut client = connect(self, "postgres")?;
        let mut rows = client.query(SHARED_OBJECTS, &[])?;
        for database in client.query(DATABASES, &[])? {
            rows.extend(connect(self, database.get(0))?.query(SCHEMAS, &[])?);
        }
        let mut listing = Listing::new();
        for row in rows {
            let id: Option<String> = row.get(2);
            listing
                .insert(row.get(0), Object { value: row.get(1), identity: id.unwrap_or_else(|| row.get(0)) });
        }
        Ok(listing)
    }

    fn wipe(&mut self) -> Result<(), Error> {
        let listing = self.list()?;
        for kind in ["database ", "role "] {
            for object in listing.keys().filter(|name| name.starts_with(kind)) {
                self.execute("postgres", &format!("DROP {object}"))?;
            }
        }
        Ok(())
    }
}

fn connect(server: &NetworkPostgres, database: &str) -> Result<Client, Error> {
    let mut config = Client::configure();
    config.host("127.0.0.1").port(server.port()).user("postgres").password(PASSWORD).dbname(database);
    Ok(config.connect(NoTls)?)
}
