//! Names the parts of an object that its type cannot declare, so that an extract can say what its code lacks.
//!
//! Each query takes the parts of an id as `$1`, and returns one phrase for each such part. A column that not all supported
//! servers have is read through `to_jsonb`. No phrase has an expression or a setting's value, which may be secret.

use crate::call::Call;
use crate::failure::Failure;
use crate::id::Id;
use crate::kinds::Kind;
use crate::listing::databases;
use formwork_model::Json;
use formwork_plugin::OperationErrorCode;

/// The member of a read's result that has the phrases.
pub(crate) const MEMBER: &str = "$undeclarable";

/// The most parts that are named for one object. More are only counted.
const MAX_NAMED: usize = 100;

/// The phrases for any object. `o` is its row in the catalog `class`, with its `acl`, its `owner` and `acldefault`'s `letter`.
const COMMON: &str = "
    SELECT format('its security label of `%s`', l.provider) FROM o JOIN (
        SELECT classoid, objoid, provider FROM pg_seclabel UNION ALL SELECT classoid, objoid, provider FROM pg_shseclabel
      ) AS l ON l.classoid = o.class AND l.objoid = o.oid
    UNION SELECT format('the revocation of `%s` from its owner', d.privilege_type)
      FROM o, aclexplode(acldefault(o.letter::\"char\", o.owner)) AS d
      WHERE o.acl IS NOT NULL AND d.grantee = o.owner AND NOT EXISTS (
        SELECT FROM aclexplode(o.acl) AS a WHERE a.grantee = o.owner AND a.privilege_type = d.privilege_type)
    UNION SELECT format('`%s` as the grantor of privileges on it', pg_get_userbyid(a.grantor))
      FROM o, aclexplode(o.acl) AS a WHERE a.grantor <> o.owner
    UNION SELECT format('its dependency on the extension `%s`', e.extname)
      FROM o JOIN pg_depend AS d ON d.classid = o.class AND d.objid = o.oid AND d.deptype = 'x'
      JOIN pg_extension AS e ON e.oid = d.refobjid";

/// The options and attached objects of a table, then the details of its columns, sequences, constraints and indexes.
const TABLE: &str = "
    WITH o AS (SELECT c.*, c.tableoid AS class, c.relacl AS acl, c.relowner AS owner, 'r' AS letter
      FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace WHERE n.nspname = $1[2] AND c.relname = $1[3]),
    columns AS (SELECT a.* FROM o JOIN pg_attribute AS a ON a.attrelid = o.oid WHERE a.attnum > 0 AND NOT a.attisdropped),
    owned AS (SELECT d.objid AS id, d.refobjsubid AS attnum FROM o JOIN pg_depend AS d ON d.refobjid = o.oid
      WHERE d.refclassid = o.class AND d.classid = o.class AND d.deptype IN ('a', 'i')),
    used AS (SELECT d.refobjid AS id, f.adnum AS attnum,
        pg_get_expr(f.adbin, f.adrelid) = format('nextval(%L::regclass)', d.refobjid::regclass) AS is_serial
      FROM o JOIN pg_attrdef AS f ON f.adrelid = o.oid
      JOIN pg_depend AS d ON d.classid = f.tableoid AND d.objid = f.oid AND d.refclassid = o.class),
    indexes AS (SELECT i.*, c.relname, c.reloptions, c.reltablespace, pg_get_indexdef(i.indexrelid) AS definition
      FROM o JOIN pg_index AS i ON i.indrelid = o.oid JOIN pg_class AS c ON c.oid = i.indexrelid
      WHERE NOT i.indisexclusion OR i.indisunique)
    SELECT unnest(ARRAY[
        'its storage parameters `' || array_to_string(o.reloptions, ', ') || '`',
        (SELECT 'its TOAST parameters `' || array_to_string(reloptions, ', ') || '`' FROM pg_class WHERE oid = o.reltoastrelid),
        (SELECT format('its tablespace `%s`', spcname) FROM pg_tablespace WHERE oid = o.reltablespace),
        (SELECT format('its access method `%s`', amname) FROM pg_am WHERE oid = o.relam AND amname <> 'heap'),
        CASE WHEN o.reloftype <> 0 THEN format('its type `%s`', o.reloftype::regtype) END,
        CASE WHEN o.relforcerowsecurity THEN '`FORCE ROW LEVEL SECURITY`' END,
        '`REPLICA IDENTITY ' || CASE o.relreplident WHEN 'f' THEN 'FULL' WHEN 'n' THEN 'NOTHING'
          WHEN 'i' THEN (SELECT 'USING INDEX ' || relname FROM indexes WHERE indisreplident) END || '`'
      ]) FROM o
    UNION SELECT format('its inheritance from `%s`', inhparent::regclass) FROM o JOIN pg_inherits ON inhrelid = o.oid
    UNION SELECT format('the trigger `%s`', tgname) FROM o JOIN pg_trigger ON tgrelid = o.oid WHERE NOT tgisinternal
    UNION SELECT 'the disabling of the triggers of its foreign keys' FROM o JOIN pg_trigger ON tgrelid = o.oid
      WHERE tgisinternal AND tgenabled = 'D'
    UNION SELECT format('the row security policy `%s`', polname) FROM o JOIN pg_policy ON polrelid = o.oid
    UNION SELECT format('the rule `%s`', rulename) FROM o JOIN pg_rewrite ON ev_class = o.oid
    UNION SELECT format('the statistics object `%s`', stxname) FROM o JOIN pg_statistic_ext ON stxrelid = o.oid
    UNION SELECT part || format(' of the column `%s`', a.attname)
      FROM columns AS a JOIN pg_type AS t ON t.oid = a.atttypid, unnest(ARRAY[
        CASE WHEN a.attcollation <> t.typcollation THEN format('the collation `%s`', a.attcollation::regcollation) END,
        CASE WHEN a.attgenerated = 'v' THEN 'the `VIRTUAL` generation' END,
        CASE WHEN a.attstorage <> t.typstorage THEN format('the storage `%s`',
          CASE a.attstorage WHEN 'p' THEN 'PLAIN' WHEN 'e' THEN 'EXTERNAL' WHEN 'm' THEN 'MAIN' ELSE 'EXTENDED' END) END,
        'the compression `' || CASE a.attcompression WHEN 'p' THEN 'pglz' WHEN 'l' THEN 'lz4' END || '`',
        'the statistics target ' || nullif(a.attstattarget, -1),
        'the options `' || array_to_string(a.attoptions, ', ') || '`'
      ]) AS part
    UNION SELECT format('the grant of `%s` on the column `%s` to `%s`', string_agg(DISTINCT g.privilege_type, ', '),
        a.attname, CASE g.grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(g.grantee) END)
      FROM columns AS a, aclexplode(a.attacl) AS g GROUP BY a.attname, g.grantee
    UNION SELECT part || format(' of the sequence `%s` of the column `%s`', c.relname, a.attname)
      FROM (SELECT id, attnum, owned.id IS NOT NULL AS is_owned, used.is_serial FROM owned FULL JOIN used USING (id, attnum)) AS u
      JOIN pg_sequence AS s ON s.seqrelid = u.id JOIN pg_class AS c ON c.oid = u.id JOIN columns AS a USING (attnum), o,
      unnest(ARRAY[
        'the options `' || nullif(concat_ws(' ',
          'AS ' || nullif(s.seqtypid, a.atttypid)::regtype, 'START WITH ' || nullif(s.seqstart, 1),
          'INCREMENT BY ' || nullif(s.seqincrement, 1), 'MINVALUE ' || nullif(s.seqmin, 1),
          'MAXVALUE ' || nullif(s.seqmax, CASE s.seqtypid WHEN 'int2'::regtype THEN 32767
            WHEN 'int4'::regtype THEN 2147483647 ELSE 9223372036854775807 END),
          'CACHE ' || nullif(s.seqcache, 1), CASE WHEN s.seqcycle THEN 'CYCLE' END,
          CASE WHEN c.relpersistence = 'u' AND a.attidentity = '' THEN 'UNLOGGED' END), '') || '`',
        CASE WHEN a.attidentity <> '' AND c.relname <> format('%s_%s_seq', o.relname, a.attname) THEN 'the name' END,
        CASE WHEN a.attidentity = '' AND u.is_serial IS NOT TRUE THEN 'the definition'
          WHEN NOT u.is_owned THEN 'the `OWNED BY` setting' END,
        CASE WHEN obj_description(c.oid, 'pg_class') IS NOT NULL THEN 'the comment' END
      ]) AS part
    UNION SELECT format('the exclusion constraint `%s`', conname) FROM o JOIN pg_constraint ON conrelid = o.oid WHERE contype = 'x'
    UNION SELECT part || format(' of the constraint `%s`', k.conname)
      FROM o JOIN pg_constraint AS k ON k.conrelid = o.oid AND k.contype NOT IN ('x', 't'), unnest(ARRAY[
        CASE WHEN to_jsonb(k) ->> 'conenforced' = 'false' THEN '`NOT ENFORCED`' WHEN NOT k.convalidated THEN '`NOT VALID`' END,
        CASE WHEN k.contype IN ('c', 'n') AND k.connoinherit THEN '`NO INHERIT`' END,
        CASE WHEN k.contype = 'p' AND k.condeferrable THEN '`DEFERRABLE`' END,
        CASE WHEN k.confmatchtype = 'f' THEN '`MATCH FULL`' END,
        CASE WHEN k.confdelsetcols IS NOT NULL THEN 'the `ON DELETE` columns' END,
        CASE WHEN to_jsonb(k) ->> 'conperiod' = 'true' THEN 'the period' END,
        (SELECT 'the `INCLUDE` columns' FROM indexes
          WHERE indexrelid = k.conindid AND k.contype IN ('p', 'u') AND indnatts > indnkeyatts),
        (SELECT 'the name' FROM columns AS a WHERE k.contype = 'n' AND k.conislocal AND a.attnum = k.conkey[1]
          AND k.conname <> format('%s_%s_not_null', o.relname, a.attname)),
        CASE WHEN obj_description(k.oid, 'pg_constraint') IS NOT NULL THEN 'the comment' END
      ]) AS part
    UNION SELECT part || format(' of the index `%s`', i.relname) FROM indexes AS i, unnest(ARRAY[
        'the storage parameters `' || array_to_string(i.reloptions, ', ') || '`',
        (SELECT format('the tablespace `%s`', spcname) FROM pg_tablespace WHERE oid = i.reltablespace),
        CASE WHEN i.indisclustered THEN 'the `CLUSTER` mark' END,
        CASE WHEN NOT i.indisvalid THEN 'the invalid state' END,
        CASE WHEN obj_description(i.indexrelid, 'pg_class') IS NOT NULL THEN 'the comment' END
      ]) AS part
    UNION SELECT part || format(' of key %s of the index `%s`', p + 1, i.relname)
      FROM indexes AS i CROSS JOIN generate_series(0, i.indnkeyatts - 1) AS p
      JOIN pg_opclass AS c ON c.oid = i.indclass[p]
      JOIN pg_attribute AS k ON k.attrelid = i.indexrelid AND k.attnum = p + 1
      LEFT JOIN columns AS a ON a.attnum = i.indkey[p], unnest(ARRAY[
        CASE WHEN NOT c.opcdefault OR strpos(i.definition, ' ' || c.opcname) > 0
          THEN format('the operator class `%s`', c.opcname) END,
        'the options `' || array_to_string(k.attoptions, ', ') || '`',
        CASE WHEN i.indcollation[p] NOT IN (0, coalesce(a.attcollation, 100)) AND strpos(i.definition, ' COLLATE ') > 0
          THEN format('the collation `%s`', i.indcollation[p]::regcollation) END,
        'the statistics target ' || nullif(k.attstattarget, -1)
      ]) AS part";

/// The read of a role has its `ADMIN OPTION`s already.
const ROLE: &str = "
    WITH o AS (SELECT *, 'pg_authid'::regclass AS class, NULL::aclitem[] AS acl, oid AS owner, 'r' AS letter
      FROM pg_roles WHERE rolname = $1[1])
    SELECT format('its setting `%s` in the database `%s`', split_part(setting, '=', 1), d.datname)
      FROM o JOIN pg_db_role_setting AS s ON s.setrole = o.oid JOIN pg_database AS d ON d.oid = s.setdatabase,
      unnest(s.setconfig) AS setting
    UNION SELECT part || format(' of its membership in `%s`', pg_get_userbyid(m.roleid))
      FROM o JOIN pg_auth_members AS m ON m.member = o.oid, to_jsonb(m) AS j, unnest(ARRAY[
        CASE WHEN (j ->> 'inherit_option')::boolean <> o.rolinherit
          THEN format('`INHERIT %s`', upper(j ->> 'inherit_option')) END,
        CASE WHEN j ->> 'set_option' = 'false' THEN '`SET FALSE`' END,
        CASE WHEN m.admin_option AND j ->> 'inherit_option' = 'false' AND j ->> 'set_option' = 'false'
          THEN '`ADMIN TRUE`' END
      ]) AS part
    UNION SELECT format('its privileges on the parameter `%s`', p.parname)
      FROM o, pg_parameter_acl AS p, aclexplode(p.paracl) AS a WHERE a.grantee = o.oid
    UNION SELECT format('its privileges on the tablespace `%s`', t.spcname)
      FROM o, pg_tablespace AS t, aclexplode(coalesce(t.spcacl, acldefault('t', t.spcowner))) AS a WHERE a.grantee = o.oid";

const DATABASE: &str = "
    WITH o AS (SELECT *, tableoid AS class, datacl AS acl, datdba AS owner, 'd' AS letter
      FROM pg_database WHERE datname = $1[1])
    SELECT unnest(ARRAY[
        CASE WHEN o.datlocprovider <> 'c' THEN format('its locale `%s` of the provider `%s`',
          coalesce(j ->> 'datlocale', j ->> 'daticulocale'), CASE o.datlocprovider WHEN 'i' THEN 'icu' ELSE 'builtin' END) END,
        CASE WHEN j ->> 'daticurules' IS NOT NULL THEN 'its ICU rules' END
      ]) FROM o, to_jsonb(o) AS j";

/// The changes to the `public` that a database began with. While its owner is built in, no resource declares that schema.
const PUBLIC_SCHEMA: &str = "
    SELECT 'the removal of the schema `public`' WHERE to_regnamespace('public') IS NULL
    UNION ALL SELECT unnest(ARRAY[
        CASE WHEN nspowner = 10 THEN format('the owner `%s` of the schema `public`', pg_get_userbyid(nspowner)) END,
        CASE WHEN obj_description(oid, 'pg_namespace') IS DISTINCT FROM 'standard public schema'
          THEN 'the changed comment of the schema `public`' END
      ]) FROM pg_namespace WHERE oid = 2200 AND nspname = 'public' AND nspowner IN (10, 'pg_database_owner'::regrole::oid)";

/// A schema has only the [`COMMON`] phrases.
const SCHEMA: &str = "
    WITH o AS (SELECT oid, tableoid AS class, nspacl AS acl, nspowner AS owner, 'n' AS letter
      FROM pg_namespace WHERE nspname = $1[2])
    SELECT NULL::text";

const FUNCTION: &str = "
    WITH o AS (SELECT p.*, p.tableoid AS class, p.proacl AS acl, p.proowner AS owner, 'f' AS letter
      FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = p.pronamespace
      WHERE n.nspname = $1[2] AND p.proname = $1[3] AND oidvectortypes(p.proargtypes) = $1[4])
    SELECT format('its support function `%s`', prosupport) FROM o WHERE prosupport::oid <> 0
    UNION SELECT format('its transform for `%s`', id::regtype) FROM o, unnest(protrftypes) AS id";

const EXTENSION: &str = "
    WITH o AS (SELECT *, tableoid AS class, NULL::aclitem[] AS acl, extowner AS owner, 'r' AS letter
      FROM pg_extension WHERE extname = $1[2])
    SELECT format('its owner `%s`', pg_get_userbyid(extowner)) FROM o
      WHERE extowner <> 10 AND pg_get_userbyid(extowner) <> session_user
    UNION SELECT format('the changed privileges on its %s', pg_describe_object(d.classid, d.objid, 0))
      FROM o JOIN pg_depend AS d ON d.refclassid = o.class AND d.refobjid = o.oid AND d.deptype = 'e'
      LEFT JOIN pg_class AS c ON d.classid = c.tableoid AND c.oid = d.objid
      LEFT JOIN pg_proc AS p ON d.classid = p.tableoid AND p.oid = d.objid
      LEFT JOIN pg_init_privs AS i ON i.classoid = d.classid AND i.objoid = d.objid AND i.objsubid = 0
      WHERE coalesce(c.relacl, p.proacl) <> coalesce(i.initprivs, CASE WHEN p.oid IS NOT NULL
        THEN acldefault('f', p.proowner) ELSE acldefault('r', c.relowner) END)";

const PUBLICATION: &str = "
    WITH o AS (SELECT *, tableoid AS class, NULL::aclitem[] AS acl, pubowner AS owner, 'r' AS letter
      FROM pg_publication WHERE pubname = $1[2])
    SELECT 'its option `publish_generated_columns`' FROM o WHERE to_jsonb(o) ->> 'pubgencols' = 's'";

/// Adds the phrases to the properties that were `found` of an object. Without any, the properties stay as they are.
pub(crate) async fn add(call: &Call, kind: &dyn Kind, id: &Id, found: &mut Json) -> Result<(), Failure> {
    let short_name = kind.name().rsplit("::").next().unwrap_or_default();
    let query = match short_name {
        "Table" => TABLE,
        "Role" => ROLE,
        "Database" => DATABASE,
        "Schema" => SCHEMA,
        "Function" => FUNCTION,
        "Extension" => EXTENSION,
        "Publication" => PUBLICATION,
        // The details of a grant are named with its object.
        _ => return Ok(()),
    };
    let database = if kind.id_parts().len() == 1 { call.pool.target.database.as_str() } else { id.part(0) };
    let mut parts = phrases(call, database, &format!("{query} UNION {COMMON}"), id).await?;
    if short_name == "Database" && !databases(call, "", Some(id.part(0))).await?.is_empty() {
        parts.extend(phrases(call, id.part(0), PUBLIC_SCHEMA, id).await?);
    }
    parts.extend(found[MEMBER].as_array().into_iter().flatten().filter_map(Json::as_str).map(str::to_owned));
    parts.sort();
    if parts.len() > MAX_NAMED {
        let others = parts.len() - MAX_NAMED;
        parts.truncate(MAX_NAMED);
        parts.push(format!("{others} more parts"));
    }
    if !parts.is_empty() {
        found[MEMBER] = parts.into();
    }
    Ok(())
}

/// Runs a query in a database, and skips the nulls that stand for parts which the object does not have.
async fn phrases(call: &Call, database: &str, query: &str, id: &Id) -> Result<Vec<String>, Failure> {
    let session = match call.begin_read(database).await {
        // It was dropped in the meantime.
        Err(failure) if failure.is(OperationErrorCode::NotFound) => return Ok(Vec::new()),
        session => session?,
    };
    // The server overestimates the rows of these queries, and compiling them takes longer than running them.
    session.run("SET LOCAL jit TO off").await?;
    let id_parts = Some(id.0.clone());
    let rows: Vec<Option<String>> = session.column(query, &[&id_parts]).await?;
    session.roll_back().await?;
    Ok(rows.into_iter().flatten().collect())
}
