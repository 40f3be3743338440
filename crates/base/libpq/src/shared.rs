//! Connection strings that can be shared: they name a database, and nothing of the machine that connects to it.

use crate::SettingsError;
use crate::conninfo::Parameters;
use crate::keywords::KEYWORDS;

/// The parameters that say where the database is, and who connects.
const ADDRESS: [&str; 4] = ["host", "port", "dbname", "user"];
/// The other parameters that are neither secret nor the name of a file, a program or a service.
const HARMLESS: [&str; 7] = [
    "sslmode",
    "sslnegotiation",
    "channel_binding",
    "connect_timeout",
    "target_session_attrs",
    "load_balance_hosts",
    "application_name",
];

/// The reason that a connection string cannot be shared. It continues a sentence, and quotes no value.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum SharingError {
    #[error("must be a URL such as `postgres://user@host/database`")]
    NotUrl,
    #[error("is not a valid URL: {0}")]
    Malformed(SettingsError),
    #[error("must not contain a password")]
    Password,
    #[error("must not have the parameter `{0}`")]
    Local(&'static str),
    #[error("must name a host and a database before the `?`, and not a Unix socket")]
    NoAddress,
}

/// Checks that a connection string can be shared, and returns its [place](place_of).
///
/// # Errors
/// [`SharingError`].
pub fn check_shared(text: &str) -> Result<String, SharingError> {
    let is_url = ["postgres://", "postgresql://"].iter().any(|scheme| text.starts_with(scheme));
    if !is_url || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(SharingError::NotUrl);
    }
    let given = Parameters::parse(text).map_err(SharingError::Malformed)?;
    if given.get("password").or(given.get("sslpassword")).is_some() {
        return Err(SharingError::Password);
    }
    let is_allowed = |keyword: &str| {
        ADDRESS.contains(&keyword)
            || HARMLESS.contains(&keyword)
            || keyword == "sslrootcert" && given.get(keyword) == Some("system")
    };
    // An empty value counts too, since it hides the user's variable.
    if let Some((keyword, _)) = KEYWORDS.into_iter().find(|(name, _)| given.has(name) && !is_allowed(name)) {
        return Err(if keyword.ends_with("password") {
            SharingError::Password
        } else {
            SharingError::Local(keyword)
        });
    }
    // A parameter would override the address that a reader of the URL sees.
    let visible =
        Parameters::parse(text.split('?').next().unwrap_or(text)).map_err(SharingError::Malformed)?;
    let is_visible = ADDRESS.iter().all(|keyword| visible.get(keyword) == given.get(keyword));
    let is_remote = |host: &str| !host.is_empty() && !host.starts_with(['/', '@']);
    let has_hosts = given.get("host").is_some_and(|hosts| hosts.split(',').all(is_remote));
    if !is_visible || !has_hosts {
        return Err(SharingError::NoAddress);
    }
    place(&given).ok_or(SharingError::NoAddress)
}

/// The servers and the database that a connection string names, as `host:port/database`. `None` if it leaves one out.
pub fn place_of(text: &str) -> Option<String> {
    place(&Parameters::parse(text).ok()?)
}

/// Formats the servers and the database of parsed parameters as `host:port/database`.
fn place(given: &Parameters) -> Option<String> {
    let ports: Vec<&str> = given.get("port").unwrap_or_default().split(',').collect();
    let server = |(at, host): (usize, &str)| {
        let port = ports.get(at).or(ports.first()).copied().filter(|port| !port.is_empty());
        format!("{}:{}", host.to_ascii_lowercase(), port.unwrap_or("5432"))
    };
    let servers: Vec<String> = given.get("host")?.split(',').enumerate().map(server).collect();
    Some(format!("{}/{}", servers.join(","), given.get("dbname")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_of_a_database_has_one_place() {
        for text in
            ["postgres://DB/infra", "postgresql://u@db:5432/infra?sslrootcert=system&sslmode=verify-full"]
        {
            assert_eq!(check_shared(text).expect(text), "db:5432/infra");
        }
        assert_eq!(place_of("host=db dbname=infra password=p").as_deref(), Some("db:5432/infra"));
        assert_eq!(place_of("postgres://a,b:1/d").as_deref(), Some("a:5432,b:1/d"));
    }

    #[test]
    fn nothing_secret_or_local_is_shared_or_quoted() {
        for (text, expected) in [
            ("postgres://u:canary@h/d", "password"),
            ("postgres://h/d?pass%77ord=canary", "password"),
            ("postgres://h/d?sslpassword=canary", "password"),
            ("postgres://h/d?token=canary", "`token`"),
            ("postgres://h/d?passfile=/canary", "`passfile`"),
            ("postgres://h/d?service=canary", "`service`"),
            ("postgres://h/d?sslkey=canary", "`sslkey`"),
            ("postgres://h/d?sslcert=canary", "`sslcert`"),
            ("postgres://h/d?sslrootcert=canary", "`sslrootcert`"),
            ("postgres://h/d?sslrootcert=", "`sslrootcert`"),
            ("postgres://h/d?options=-csearch_path%3Dcanary", "`options`"),
            ("postgres://h/d?hostaddr=127.0.0.1", "`hostaddr`"),
            ("postgres://h/d?host=canary", "before the `?`"),
            ("postgres://%2Fcanary/d", "Unix socket"),
            ("postgres://h,/d", "a host"),
            ("postgres:///d", "a host"),
            ("postgres://h", "a database"),
            ("host=h dbname=d password=canary", "a URL"),
            ("canary.db", "a URL"),
        ] {
            let error = check_shared(text).expect_err(text).to_string();
            assert!(error.contains(expected) && !error.contains("canary"), "{text}: {error}");
        }
    }
}
