//! The types of object that privileges are granted on, and where the catalog has them.

use super::acl::PrivilegeSet;
use crate::failure::Failure;
use crate::session::Session;
use serde::Deserialize;
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum ObjectType {
    Database,
    Schema,
    Table,
    Sequence,
    Function,
    Type,
}

impl ObjectType {
    const ALL: [Self; 6] =
        [Self::Database, Self::Schema, Self::Table, Self::Sequence, Self::Function, Self::Type];

    pub(super) fn keyword(self) -> &'static str {
        match self {
            Self::Database => "DATABASE",
            Self::Schema => "SCHEMA",
            Self::Table => "TABLE",
            Self::Sequence => "SEQUENCE",
            Self::Function => "FUNCTION",
            Self::Type => "TYPE",
        }
    }

    pub(super) fn from_keyword(keyword: &str) -> Result<Self, Failure> {
        let found = Self::ALL.into_iter().find(|kind| kind.keyword() == keyword);
        found.ok_or_else(|| Failure::invalid(format!("grants on a `{keyword}` are not supported")))
    }

    pub(super) fn is_in_schema(self) -> bool {
        !matches!(self, Self::Database | Self::Schema)
    }

    /// The catalog: its table, and its columns for the access list, the owner and the schema (`NULL` if there is none).
    pub(super) fn catalog(self) -> (&'static str, &'static str, &'static str, &'static str) {
        match self {
            Self::Database => ("pg_database", "datacl", "datdba", "NULL"),
            Self::Schema => ("pg_namespace", "nspacl", "nspowner", "NULL"),
            Self::Table | Self::Sequence => ("pg_class", "relacl", "relowner", "relnamespace"),
            Self::Function => ("pg_proc", "proacl", "proowner", "pronamespace"),
            Self::Type => ("pg_type", "typacl", "typowner", "typnamespace"),
        }
    }

    /// The letter by which `acldefault` knows the type.
    pub(super) fn letter(self) -> char {
        match self {
            Self::Database => 'd',
            Self::Schema => 'n',
            Self::Table => 'r',
            Self::Sequence => 's',
            Self::Function => 'f',
            Self::Type => 'T',
        }
    }

    /// The privileges that a role may hold on an object without an explicit grant. The key is 0 for PostgreSQL's own
    /// default, and otherwise the role whose default privileges would give it.
    pub(super) async fn defaults(
        self,
        session: &Session,
        object: u32,
        grantee: u32,
    ) -> Result<BTreeMap<u32, PrivilegeSet>, Failure> {
        let (table, _, owner, schema) = self.catalog();
        let letter = self.letter();
        // `pg_default_acl` has another letter for sequences than `acldefault`.
        let stored = if self == Self::Sequence { 'S' } else { letter };
        let sql = format!(
            "WITH o(owner, schema) AS (SELECT {owner}, {schema}::oid FROM {table} WHERE oid = $1), \
             d AS (SELECT * FROM pg_default_acl WHERE defaclobjtype = '{stored}' AND defaclrole <> $2), \
             sources(maker, acl) AS ( \
               SELECT 0::oid, coalesce((SELECT initprivs FROM pg_init_privs WHERE objoid = $1 \
                 AND classoid = '{table}'::regclass AND objsubid = 0), acldefault('{letter}', owner)) FROM o \
               UNION ALL SELECT m.defaclrole, coalesce((SELECT defaclacl FROM d WHERE defaclrole = m.defaclrole \
                 AND defaclnamespace = 0), acldefault('{letter}', m.defaclrole)) FROM d AS m \
               UNION ALL SELECT defaclrole, defaclacl FROM d, o WHERE defaclnamespace = o.schema) \
             SELECT maker, privilege_type, is_grantable FROM sources, aclexplode(acl) WHERE grantee = $2"
        );
        let mut defaults = BTreeMap::<u32, PrivilegeSet>::new();
        for row in session.rows(&sql, &[&object, &grantee]).await? {
            defaults.entry(row.try_get(0)?).or_default().add(row.try_get(1)?, row.try_get(2)?);
        }
        Ok(defaults)
    }

    /// The query that finds an object by schema (`$1`), name (`$2`) and arguments (`$3`). It returns the oid and, for a
    /// function, the argument types in PostgreSQL's spelling.
    pub(super) fn lookup(self) -> &'static str {
        match self {
            Self::Database => {
                "SELECT oid, '' FROM pg_database WHERE datname = $2 AND $1::text || $3::text = ''"
            }
            Self::Schema => {
                "SELECT oid, '' FROM pg_namespace WHERE nspname = $2 AND $1::text || $3::text = ''"
            }
            Self::Table => {
                "SELECT c.oid, '' FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace \
                 WHERE n.nspname = $1 AND c.relname = $2 AND c.relkind IN ('r', 'p', 'v', 'm', 'f') AND $3 = ''"
            }
            Self::Sequence => {
                "SELECT c.oid, '' FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace \
                 WHERE n.nspname = $1 AND c.relname = $2 AND c.relkind = 'S' AND $3 = ''"
            }
            Self::Function => {
                // Resolving a name needs `USAGE` on the schema; PostgreSQL's own spelling is found without it.
                "SELECT p.oid, oidvectortypes(p.proargtypes) FROM pg_proc AS p WHERE p.oid = (SELECT coalesce( \
                   (SELECT f.oid FROM pg_proc AS f WHERE f.pronamespace = n.oid AND f.proname = $2 \
                     AND oidvectortypes(f.proargtypes) = $3), \
                   to_regprocedure(quote_ident(n.nspname) || '.' || quote_ident($2) || '(' || $3 || ')')::oid) \
                 FROM pg_namespace AS n WHERE n.nspname = $1 \
                   AND EXISTS (SELECT FROM pg_proc WHERE pronamespace = n.oid AND proname = $2))"
            }
            Self::Type => {
                "SELECT t.oid, '' FROM pg_type AS t JOIN pg_namespace AS n ON n.oid = t.typnamespace \
                 WHERE n.nspname = $1 AND t.typname = $2 AND $3 = ''"
            }
        }
    }
}
