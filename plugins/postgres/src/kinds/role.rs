//! The resource type `POSTGRES::Server::Role`: a user or a group, with its password, memberships and settings.

use super::Kind;
use super::common::set_comment;
use super::membership;
use super::settings::{self, Settings};
use crate::call::Call;
use crate::failure::Failure;
use crate::id::Id;
use crate::properties::{Change, parse_name, read};
use crate::session::Session;
use crate::sql::{Name, Text, add, literal};
use crate::target::take_password;
use async_trait::async_trait;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use formwork_model::{ImmutableRule, Json, LookupRule, Path, Secret, TypeCapabilities};
use formwork_plugin::{Review, ReviewRequest};
use postgres_protocol::password::scram_sha_256;
use serde::Deserialize;

pub(crate) struct Role;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Properties {
    name: Name,
    login: Option<bool>,
    superuser: Option<bool>,
    inherit: Option<bool>,
    create_role: Option<bool>,
    create_database: Option<bool>,
    replication: Option<bool>,
    bypass_rls: Option<bool>,
    connection_limit: Option<i32>,
    valid_until: Option<Text>,
    member_of: Option<Vec<Name>>,
    settings: Option<Settings>,
    comment: Option<Text>,
}

/// A declared role. Its password is kept apart, so that no error can quote it.
struct DeclaredRole {
    properties: Properties,
    password: Option<Secret<String>>,
}

impl DeclaredRole {
    /// Parses the declared properties, after taking the password out of them.
    fn read(desired: &Json) -> Result<Self, Failure> {
        let mut desired = desired.clone();
        let password = take_password(&mut desired, "password")
            .map_err(|problem| Failure::invalid(format!("`password` {problem}")))?;
        Ok(Self { properties: read(&desired)?, password })
    }

    /// The options of CREATE ROLE or ALTER ROLE that differ from the current ones. PostgreSQL requires more
    /// privileges for some options, even if their values are unchanged.
    fn options(&self, session: &Session, change: &Change<'_>) -> String {
        let of = &self.properties;
        let flags = [
            ("login", "LOGIN", of.login, false),
            ("superuser", "SUPERUSER", of.superuser, false),
            ("inherit", "INHERIT", of.inherit, true),
            ("createRole", "CREATEROLE", of.create_role, false),
            ("createDatabase", "CREATEDB", of.create_database, false),
            ("replication", "REPLICATION", of.replication, false),
            ("bypassRls", "BYPASSRLS", of.bypass_rls, false),
        ];
        let now = |name: &str, default: Json| change.current.get(name).cloned().unwrap_or(default);
        // `change.wanted` gives the declared value, or the default if the declaration was removed. A property that was
        // never declared is left alone.
        let mut options = String::new();
        for (name, keyword, declared, default) in flags {
            let Some(wanted) = change.wanted(name, declared, default) else { continue };
            if now(name, default.into()) != wanted {
                options.push_str(if wanted { " " } else { " NO" });
                options.push_str(keyword);
            }
        }
        if let Some(limit) = change.wanted("connectionLimit", of.connection_limit, -1)
            && now("connectionLimit", (-1).into()) != limit
        {
            add(&mut options, format_args!(" CONNECTION LIMIT {limit}"));
        }
        let forever = || "infinity".to_owned();
        let until = of.valid_until.as_ref().map(|until| until.as_str().to_owned());
        if let Some(until) = change.wanted("validUntil", until, forever())
            && now("validUntil", forever().into()) != until
        {
            add(&mut options, format_args!(" VALID UNTIL {}", literal(&until)));
        }
        // The password cannot be read back, so it is sent whenever it is given. Removing it sets it to NULL.
        let is_plain = session.pool().target.plaintext_passwords;
        let sent = self
            .password
            .as_ref()
            .map(|password| if is_plain { password.expose().clone() } else { verifier(password) });
        if let Some(sent) = change.wanted("password", sent, String::new()) {
            let password = if sent.is_empty() { "NULL".to_owned() } else { literal(&sent) };
            add(&mut options, format_args!(" PASSWORD {password}"));
        }
        options
    }

    /// Sets the memberships, the settings and the comment, which need statements of their own.
    async fn complete(&self, session: &Session, change: &Change<'_>) -> Result<(), Failure> {
        let of = &self.properties;
        if let Some(wanted) = change.wanted("memberOf", of.member_of.clone(), Vec::new()) {
            membership::set(session, &of.name, &wanted).await?;
        }
        let object = format!("ROLE {}", of.name.quoted());
        settings::set(session, &object, change, of.settings.as_ref()).await?;
        set_comment(session, &object, change, of.comment.as_ref()).await
    }
}

/// The hash that PostgreSQL stores for a password. It is computed here, so that the password is in no statement, and so
/// in no log of the server. A value that is already such a hash is used as it is, as PostgreSQL does.
fn verifier(password: &Secret<String>) -> String {
    let text = password.expose();
    if is_md5(text) || is_scram(text) {
        return text.clone();
    }
    scram_sha_256(text.as_bytes())
}

/// Whether PostgreSQL takes a text to be the MD5 of a password: its digits are lower-case.
fn is_md5(text: &str) -> bool {
    let is_digit = |digit: u8| digit.is_ascii_digit() || (b'a'..=b'f').contains(&digit);
    text.strip_prefix("md5").is_some_and(|hex| hex.len() == 32 && hex.bytes().all(is_digit))
}

/// Whether a text is `SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>`. PostgreSQL treats anything
/// else as a password, even with that prefix.
fn is_scram(text: &str) -> bool {
    let decoded = |part: &str| BASE64_STANDARD.decode(part).ok();
    let is_key = |part: &str| decoded(part).is_some_and(|key| key.len() == 32);
    let parts = || {
        let (costs, keys) = text.strip_prefix("SCRAM-SHA-256$")?.split_once('$')?;
        Some((costs.split_once(':')?, keys.split_once(':')?))
    };
    parts().is_some_and(|((iterations, salt), (stored, server))| {
        let is_count = iterations.bytes().all(|digit| digit.is_ascii_digit());
        let counts = is_count && iterations.parse::<i32>().is_ok_and(|count| count > 0);
        counts && decoded(salt).is_some() && is_key(stored) && is_key(server)
    })
}

#[async_trait]
impl Kind for Role {
    fn name(&self) -> &'static str {
        "POSTGRES::Server::Role"
    }

    fn id_parts(&self) -> &'static [&'static str] {
        &["name"]
    }

    /// If the outcome of a create is unknown, the object is looked up by its name.
    fn capabilities(&self) -> TypeCapabilities {
        let lookup = LookupRule::ByNativeId(Path::of(["name"]));
        // A role cannot be dropped while it owns or may use anything, so a renamed role is created first.
        TypeCapabilities { lookup, on_immutable: ImmutableRule::Replace, ..TypeCapabilities::of_plugin() }
    }

    fn check(&self, desired: &Json) -> Result<(), Failure> {
        DeclaredRole::read(desired).map(drop)
    }

    async fn review_update(&self, call: &Call, id: &Id, request: &ReviewRequest) -> Result<Review, Failure> {
        membership::review(call, id.part(0), request).await
    }

    async fn create(&self, session: &Session, change: &Change<'_>) -> Result<Id, Failure> {
        let declared = DeclaredRole::read(change.desired)?;
        let name = &declared.properties.name;
        let options = declared.options(session, change);
        session.run(&format!("CREATE ROLE {}{options}", name.quoted())).await?;
        declared.complete(session, change).await?;
        Ok(Id::from_parts([name.as_str()]))
    }

    async fn read(&self, session: &Session, id: &Id, _known: &[&Json]) -> Result<Option<Json>, Failure> {
        let query = format!(
            "SELECT json_build_object('name', r.rolname, 'login', r.rolcanlogin, 'superuser', r.rolsuper, \
               'inherit', r.rolinherit, 'createRole', r.rolcreaterole, 'createDatabase', r.rolcreatedb, \
               'replication', r.rolreplication, 'bypassRls', r.rolbypassrls, \
               'connectionLimit', r.rolconnlimit, \
               'validUntil', CASE WHEN isfinite(r.rolvaliduntil) \
                 THEN to_char(r.rolvaliduntil AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"') \
                 ELSE r.rolvaliduntil::text END, \
               'memberOf', (SELECT json_agg(DISTINCT g.rolname ORDER BY g.rolname) FROM pg_auth_members AS m \
                 JOIN pg_roles AS g ON g.oid = m.roleid WHERE m.member = r.oid AND {counts}), \
             '$undeclarable', (SELECT json_agg(DISTINCT 'its `ADMIN OPTION` for `' || pg_get_userbyid(m.roleid) || '`') \
               FROM pg_auth_members AS m WHERE m.member = r.oid AND m.admin_option AND {counts}), \
               'settings', {}, \
               'comment', shobj_description(r.oid, 'pg_authid'))::text \
             FROM pg_roles AS r WHERE r.rolname = $1",
            settings::query("r.oid", "0"),
            counts = membership::counts(session)
        );
        session.json(&query, &[&id.part(0)]).await
    }

    /// Takes the declared spelling of the settings, and of `validUntil` if it is the same instant.
    async fn respell(&self, session: &Session, found: &mut Json, declared: &Json) -> Result<(), Failure> {
        settings::respell(found, declared);
        // A role without an expiry is valid for ever.
        if found.get("validUntil").is_none()
            && declared.get("validUntil").is_some_and(|until| until == "infinity")
        {
            found["validUntil"] = "infinity".into();
        }
        let one = found.get("validUntil");
        let other = declared.get("validUntil").and_then(Json::as_str);
        if let (Some(one), Some(other)) = (one.and_then(Json::as_str), other)
            && one != other
            && session
                .any("SELECT WHERE $1::text::timestamptz = $2::text::timestamptz", &[&one, &other])
                .await?
        {
            found["validUntil"] = other.into();
        }
        Ok(())
    }

    async fn update(&self, session: &Session, _id: &Id, change: &Change<'_>) -> Result<(), Failure> {
        let declared = DeclaredRole::read(change.desired)?;
        let options = declared.options(session, change);
        if !options.is_empty() {
            session.run(&format!("ALTER ROLE {}{options}", declared.properties.name.quoted())).await?;
        }
        declared.complete(session, change).await
    }

    async fn delete(&self, session: &Session, id: &Id) -> Result<(), Failure> {
        let name = parse_name(id.part(0))?;
        session.run(&format!("DROP ROLE IF EXISTS {}", name.quoted())).await
    }

    fn list_query(&self) -> &'static str {
        "SELECT ARRAY[rolname::text] AS parts, NULL AS parent FROM pg_roles"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_becomes_a_verifier_and_a_verifier_stays() {
        let made = verifier(&Secret::new("hunter2".to_owned()));
        assert!(made.starts_with("SCRAM-SHA-256$4096:") && !made.contains("hunter2"));
        assert_eq!(verifier(&Secret::new(made.clone())), made);
        let md5 = format!("md5{}", "0a".repeat(16));
        assert_eq!(verifier(&Secret::new(md5.clone())), md5);
        for password in [
            "md5 is weak",
            "SCRAM-SHA-256$my-plain-passphrase",
            "SCRAM-SHA-256$4096:c2FsdA==$c2hvcnQ=:c2hvcnQ=",
            &format!("{made}x"),
            &made.replacen("4096", "-1", 1),
            &md5.to_uppercase().replacen("MD5", "md5", 1),
        ] {
            let verifier = verifier(&Secret::new(password.to_owned()));
            assert!(is_scram(&verifier) && verifier != password, "{password}");
        }
    }
}
