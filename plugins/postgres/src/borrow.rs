//! Borrowed roles. An admin that is not a superuser needs an owner's privileges to create, change or drop that owner's
//! objects. It grants itself the role inside the call's transaction and revokes it before the commit, so no other
//! session sees the membership and a crash leaves none behind.

use crate::failure::Failure;
use crate::session::Session;
use crate::sql::Name;
use formwork_model::Json;

/// Borrows those of these roles that the target's user lacks and may grant itself, until the transaction ends.
pub(crate) async fn roles(session: &Session, oids: &[u32]) -> Result<(), Failure> {
    session.add_revocations(grant(session, oids).await?);
    Ok(())
}

/// Whether [`roles`] would borrow anything.
pub(crate) async fn is_needed(session: &Session, oids: &[u32]) -> Result<bool, Failure> {
    Ok(!lacking(session, oids).await?.is_empty())
}

/// The roles whose privileges a change of an object with these properties may need: its owner, the owners of the
/// tables it refers to, and the owners of its schemas and its database unless the user may create objects there.
pub(crate) async fn involved(session: &Session, models: &[&Json]) -> Result<Vec<u32>, Failure> {
    if session.server.is_superuser {
        return Ok(Vec::new());
    }
    let mut owners = Vec::new();
    let mut schemas = Vec::new();
    let mut tables = Vec::new();
    // Collect the names of the owners, schemas and tables that the properties mention.
    for model in models {
        let elements = |list: &str| model.get(list).and_then(Json::as_array).into_iter().flatten();
        let keys = elements("foreignKeys").map(|key| (&key["referencedSchema"], &key["referencedTable"]));
        let published = elements("tables").map(|table| (&table["schema"], &table["name"]));
        tables.extend(keys.chain(published).filter_map(|(schema, name)| schema.as_str().zip(name.as_str())));
        owners.extend(model["owner"].as_str());
        schemas.extend(model["schema"].as_str());
    }
    let (table_schemas, table_names): (Vec<&str>, Vec<&str>) = tables.into_iter().unzip();
    let database = models.iter().find_map(|model| model["database"].as_str());
    let sql = "SELECT oid FROM pg_roles WHERE rolname::text = ANY ($1) \
        UNION SELECT nspowner FROM pg_namespace WHERE nspname::text = ANY ($2 || $3) \
          AND NOT (has_schema_privilege(oid, 'USAGE') AND has_schema_privilege(oid, 'CREATE')) \
        UNION SELECT c.relowner FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace \
          JOIN unnest($3, $4) AS t(schema, name) ON n.nspname = t.schema AND c.relname = t.name \
        UNION SELECT datdba FROM pg_database WHERE datname = $5 \
          AND NOT (has_database_privilege(oid, 'CREATE') AND has_database_privilege(oid, 'TEMPORARY'))";
    session.column(sql, &[&owners, &schemas, &table_schemas, &table_names, &database]).await
}

/// Grants the target's user `CONNECT` on a database if only a borrowed role lets it connect. No later call could reach
/// the database otherwise, since a role can only be borrowed after connecting.
pub(crate) async fn keep_access(session: &Session, database: &Name) -> Result<(), Failure> {
    if !session.has_revocations() {
        return Ok(());
    }
    let direct = "SELECT FROM pg_database, aclexplode(coalesce(datacl, acldefault('d', datdba))) AS a \
        WHERE datname = $1 AND a.privilege_type = 'CONNECT' \
        AND (a.grantee = 0 OR pg_get_userbyid(a.grantee) = current_user)";
    if session.any(direct, &[&database.as_str()]).await? {
        return Ok(());
    }
    session.run(&format!("GRANT CONNECT ON DATABASE {} TO CURRENT_USER", database.quoted())).await
}

/// Grants the target's user the roles it lacks, and returns the statements that undo that.
pub(crate) async fn grant(session: &Session, oids: &[u32]) -> Result<Vec<String>, Failure> {
    let lacking = lacking(session, oids).await?;
    let mut undo = Vec::new();
    if !lacking.is_empty() {
        // Two calls that borrow the same roles in different orders would deadlock.
        session.advisory_lock("borrowed roles").await?;
    }
    for role in lacking {
        let quoted = role.quoted();
        if !session.server.has_membership_options {
            session.run(&format!("GRANT {quoted} TO CURRENT_USER")).await?;
            undo.push(format!("REVOKE {quoted} FROM CURRENT_USER"));
            continue;
        }
        // Since PostgreSQL 16 a membership has a grantor and options. Comparing them before and after the grant shows
        // exactly what to undo: a new membership is revoked, and a changed one gets its options back.
        let before = memberships(session, &role).await?;
        session.run(&format!("GRANT {quoted} TO CURRENT_USER WITH INHERIT TRUE, SET TRUE")).await?;
        for (grantor, options) in memberships(session, &role).await? {
            match before.iter().find(|(earlier, _)| *earlier == grantor) {
                None => undo.push(format!("REVOKE {quoted} FROM CURRENT_USER GRANTED BY {grantor}")),
                Some((_, earlier)) if *earlier != options => {
                    undo.push(format!("GRANT {quoted} TO CURRENT_USER WITH {earlier} GRANTED BY {grantor}"));
                }
                Some(_) => {}
            }
        }
    }
    Ok(undo)
}

/// The memberships of the target's user in a role: the quoted grantor and the options of each, as SQL.
async fn memberships(session: &Session, role: &Name) -> Result<Vec<(String, String)>, Failure> {
    let sql = "SELECT grantor::regrole::text, 'INHERIT ' || inherit_option || ', SET ' || set_option \
        FROM pg_auth_members WHERE pg_get_userbyid(roleid) = $1 AND pg_get_userbyid(member) = current_user";
    let rows = session.rows(sql, &[&role.as_str()]).await?;
    rows.iter().map(|row| Ok((row.try_get(0)?, row.try_get(1)?))).collect()
}

/// Those of these roles whose privileges the target's user lacks and may grant itself.
async fn lacking(session: &Session, oids: &[u32]) -> Result<Vec<Name>, Failure> {
    if session.server.is_superuser || oids.is_empty() {
        return Ok(Vec::new());
    }
    let may_and_must = if session.server.has_membership_options {
        "pg_has_role(r.oid, 'MEMBER WITH ADMIN OPTION') AND NOT (pg_has_role(r.oid, 'USAGE') AND pg_has_role(r.oid, 'SET'))"
    } else {
        "me.rolcreaterole AND NOT pg_has_role(r.oid, 'MEMBER')"
    };
    // Memberships cannot form a cycle, so a member of the user's own role cannot be borrowed.
    let sql = format!(
        "SELECT r.rolname::text FROM pg_roles AS r, pg_roles AS me WHERE me.rolname = current_user \
         AND r.oid IN (SELECT CASE WHEN o = 'pg_database_owner'::regrole THEN d.datdba ELSE o END \
           FROM unnest($1) AS u(o), pg_database AS d WHERE d.datname = current_database()) \
         AND NOT r.rolsuper AND r.rolname NOT LIKE 'pg\\_%' AND NOT pg_has_role(r.oid, me.oid, 'MEMBER') \
         AND {may_and_must} ORDER BY r.oid"
    );
    let names: Vec<String> = session.column(&sql, &[&oids]).await?;
    names.into_iter().map(|name| Name::try_from(name).map_err(Failure::invalid)).collect()
}
