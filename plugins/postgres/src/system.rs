//! System objects: those that come with the server rather than from its users. Discovery leaves them out.

use crate::failure::Failure;
use crate::id::Id;
use crate::session::Session;

/// The databases that managed services keep for themselves.
const SERVICE_DATABASES: [&str; 6] =
    ["rdsadmin", "cloudsqladmin", "alloydbadmin", "alloydbmetadata", "azure_maintenance", "azure_sys"];

/// The roles of managed services, as a regular expression.
const SERVICE_ROLES: &str = "^(rds_.*|rds(admin|repladmin|topmgr|proxyadmin)|cloudsql.*|alloydb.*|azure_pg_admin|azure_superuser|azuresu|neon_superuser|supabase_.*)$";

/// The roles and schemas of services that use ordinary names. They count only on a server with the service's own role.
const MANAGED_SERVICES: [ManagedService; 2] = [
    ManagedService {
        marker: "neon_superuser",
        roles: &["cloud_admin", "neon_service"],
        schemas: &["neon", "neon_migration"],
    },
    ManagedService {
        marker: "supabase_admin",
        roles: &[
            "anon",
            "authenticated",
            "authenticator",
            "dashboard_user",
            "pgbouncer",
            "pgsodium_keyholder",
            "pgsodium_keyiduser",
            "pgsodium_keymaker",
            "pgtle_admin",
            "postgres",
            "service_role",
        ],
        schemas: &[
            "_analytics",
            "_realtime",
            "_supavisor",
            "auth",
            "cron",
            "dbdev",
            "extensions",
            "graphql",
            "graphql_public",
            "net",
            "pgbouncer",
            "pgmq",
            "pgsodium",
            "pgsodium_masks",
            "pgtle",
            "realtime",
            "repack",
            "storage",
            "supabase_functions",
            "supabase_migrations",
            "tiger",
            "tiger_data",
            "topology",
            "vault",
        ],
    },
];

/// The roles and schemas of a managed service, which is recognised by the role `marker`.
struct ManagedService {
    marker: &'static str,
    roles: &'static [&'static str],
    schemas: &'static [&'static str],
}

/// Whether an object is a system object. The session is in the object's database.
pub(crate) async fn is_system(session: &Session, type_name: &str, id: &Id) -> Result<bool, Failure> {
    let kind = type_name.rsplit("::").next().unwrap_or_default();
    // An ordinary name, such as `auth`, is a system object only on a server of the service that uses it.
    let service = MANAGED_SERVICES.iter().find(|service| match kind {
        "Role" => service.roles.contains(&id.part(0)),
        "Schema" | "Table" | "Function" => service.schemas.contains(&id.part(1)),
        _ => false,
    });
    if let Some(service) = service
        && session.any("SELECT FROM pg_roles WHERE rolname = $1", &[&service.marker]).await?
    {
        return Ok(true);
    }
    match kind {
        "Role" => {
            // 10 is the role that initialised the server.
            let sql = "SELECT FROM pg_roles WHERE rolname = $1 \
                AND (oid = 10 OR rolname = session_user OR rolname LIKE 'pg\\_%' OR rolname ~ $2)";
            return session.any(sql, &[&id.part(0), &SERVICE_ROLES]).await;
        }
        "Database" if id.part(0) == "postgres" => return Ok(true),
        "Extension" if id.part(1) == "plpgsql" => return Ok(true),
        // The administrator may have changed what everybody can do with the default template, or in its copies.
        "Grant" if id.part(0) == "template1" && id.part(5) == "public" => match (id.part(1), id.part(3)) {
            ("SCHEMA", "public") => return Ok(false),
            ("DATABASE", _) => {
                let is_original = "SELECT FROM pg_database WHERE datname = 'template1' \
                    AND ARRAY(SELECT DISTINCT privilege_type FROM aclexplode(datacl) WHERE grantee = 0) = ARRAY['CONNECT']";
                return session.any(is_original, &[]).await;
            }
            _ => {}
        },
        "Schema" => {
            // 2200 is the `public` that every new database has; once it has another owner, it is that owner's.
            let sql = "SELECT FROM pg_namespace WHERE nspname = $1 AND (nspname LIKE 'pg\\_%' \
                OR nspname = 'information_schema' \
                OR oid = 2200 AND nspname = 'public' AND nspowner IN (10, 'pg_database_owner'::regrole::oid))";
            if session.any(sql, &[&id.part(1)]).await? {
                return Ok(true);
            }
        }
        _ => {}
    }
    // Every other id begins with the name of a database. All objects of a service's database or a template count.
    let template = "SELECT FROM pg_database WHERE datname = $1 AND datistemplate";
    Ok(SERVICE_DATABASES.contains(&id.part(0)) || session.any(template, &[&id.part(0)]).await?)
}
