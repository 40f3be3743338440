//! A connection's parameters, completed from their fallbacks and checked.

use crate::conninfo::Parameters;
use crate::keywords::KEYWORDS;
use crate::tls::TlsFiles;
use crate::{ClientDefaults, SettingsError, service};
use formwork_secret::Secret;
use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslNegotiation, TargetSessionAttrs};

const PORT: u16 = 5432;
/// The defaults of four time limits. libpq leaves them to the system, which waits for a silent server for minutes or
/// hours.
const CONNECT_SECONDS: u64 = 10;
const KEEPALIVE_IDLE_SECONDS: u64 = 15;
const KEEPALIVE_INTERVAL_SECONDS: u64 = 5;
const UNACKNOWLEDGED_MILLIS: u64 = 30_000;

/// Parameters that would restrict or change the connection, and are not implemented.
const UNSUPPORTED: [&str; 5] = ["replication", "require_auth", "requirepeer", "sslcrldir", "sslpassword"];

/// Everything that is needed to connect. Passwords and certificates in files are read at each connection, so that they
/// can be replaced while a process runs.
#[derive(Clone, Debug)]
pub struct Settings {
    pub(crate) servers: Vec<Server>,
    pub(crate) shuffles: bool,
    pub(crate) user: String,
    pub(crate) database: String,
    pub(crate) password: Option<Secret<String>>,
    pub(crate) passfile: Option<PathBuf>,
    pub(crate) mode: SslMode,
    pub(crate) tls: TlsFiles,
    /// The driver settings that all servers share. It has no password.
    pub(crate) common: Config,
    timeout: Option<Duration>,
}

/// One entry of the list of hosts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Server {
    /// A name, an address, or the absolute path of a directory of sockets.
    pub(crate) host: String,
    /// The address to use without looking the name up.
    pub(crate) address: Option<IpAddr>,
    pub(crate) port: u16,
    /// The host's name in the password file.
    pub(crate) in_passfile: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SslMode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

impl Settings {
    /// Reads a connection string of either form. A parameter that it leaves out comes from the service file, then from
    /// its variable, then from its default.
    ///
    /// # Errors
    /// [`SettingsError`], which never has a password.
    pub fn resolve(text: &str, client_defaults: &ClientDefaults) -> Result<Self, SettingsError> {
        let given = with_fallbacks(Parameters::parse(text)?, client_defaults)?;
        if let Some(keyword) = UNSUPPORTED.into_iter().find(|keyword| given.get(keyword).is_some()) {
            return Err(SettingsError::Unsupported(keyword));
        }
        let expected = "`disable` or `prefer`, since GSSAPI is not supported";
        given.choice("gssencmode", &[("disable", ()), ("prefer", ())], expected)?;
        let user = given.get("user").or(client_defaults.user.as_deref());
        let user = user.ok_or(invalid("user", "given, since this process's user has no name"))?.to_owned();
        let mode = ssl_mode(&given)?;
        let balance = [("disable", false), ("random", true)];
        let seconds = given.number("connect_timeout")?.unwrap_or(CONNECT_SECONDS);
        let database = given.get("dbname").unwrap_or(&user).to_owned();
        let mut common = common(&given, mode)?;
        common.user(&user).dbname(&database);
        Ok(Self {
            servers: servers(&given, &client_defaults.sockets)?,
            shuffles: given.choice("load_balance_hosts", &balance, "`disable` or `random`")?.unwrap_or(false),
            password: given.get("password").map(|password| Secret::new(password.to_owned())),
            passfile: client_defaults.file(given.get("passfile"), ".pgpass"),
            tls: TlsFiles::from_parameters(&given, client_defaults)?,
            timeout: (seconds > 0).then(|| Duration::from_secs(seconds)),
            user,
            database,
            mode,
            common,
        })
    }

    /// The files that may hold its credentials. They need not exist.
    pub fn credential_files(&self, client_defaults: &ClientDefaults) -> Vec<PathBuf> {
        self.passfile.iter().chain(&self.tls.key).cloned().chain(service::files(client_defaults)).collect()
    }

    /// Whether it logs in with this password, other than from a password file.
    pub fn has_password(&self, password: &Secret<String>) -> bool {
        self.password.as_ref().is_some_and(|own| own.same_as(password))
    }

    /// The same settings with neither a password nor a client certificate.
    #[must_use]
    pub fn without_credentials(mut self) -> Self {
        self.password = None;
        self.passfile = None;
        self.tls.certificate = None;
        self
    }

    /// How long one address may take until its session answers; `None` is for ever.
    pub fn connect_timeout(&self) -> Option<Duration> {
        self.timeout
    }
}

/// Fills in missing parameters from the service file, then from the variables.
fn with_fallbacks(
    mut given: Parameters,
    client_defaults: &ClientDefaults,
) -> Result<Parameters, SettingsError> {
    if let Some(name) = given.get("service").or(client_defaults.variable("PGSERVICE")).map(str::to_owned) {
        service::fill(&mut given, &name, client_defaults)?;
    }
    for (keyword, variable) in KEYWORDS {
        if let Some(value) = client_defaults.variable(variable) {
            given.fall_back(keyword, value);
        }
    }
    if client_defaults.variable("PGREQUIRESSL").is_some_and(|value| value.starts_with('1')) {
        given.fall_back("sslmode", "require");
    }
    Ok(given)
}

pub(crate) fn invalid(keyword: &'static str, expected: &'static str) -> SettingsError {
    SettingsError::Invalid { keyword, expected }
}

impl Parameters {
    /// The meaning of a parameter that is one of some words.
    pub(crate) fn choice<T: Copy>(
        &self,
        keyword: &'static str,
        words: &[(&str, T)],
        expected: &'static str,
    ) -> Result<Option<T>, SettingsError> {
        let meaning = |value| words.iter().find(|(word, _)| *word == value).map(|(_, meaning)| *meaning);
        self.get(keyword).map(|value| meaning(value).ok_or(invalid(keyword, expected))).transpose()
    }

    /// The value of an integer parameter. A negative number means the same as 0.
    pub(crate) fn number(&self, keyword: &'static str) -> Result<Option<u64>, SettingsError> {
        let number = self.get(keyword).map(|value| value.trim().parse::<i32>()).transpose();
        let number = number.map_err(|_| invalid(keyword, "a whole number"))?;
        Ok(number.map(|number| u64::try_from(number).unwrap_or(0)))
    }

    fn list(&self, keyword: &str) -> Vec<&str> {
        self.get(keyword).map_or_default(|value| value.split(',').collect())
    }
}

/// The TLS mode: `prefer` by default, and always `verify-full` with the system's authorities.
fn ssl_mode(given: &Parameters) -> Result<SslMode, SettingsError> {
    let modes = [
        ("disable", SslMode::Disable),
        ("allow", SslMode::Allow),
        ("prefer", SslMode::Prefer),
        ("require", SslMode::Require),
        ("verify-ca", SslMode::VerifyCa),
        ("verify-full", SslMode::VerifyFull),
    ];
    let expected = "`disable`, `allow`, `prefer`, `require`, `verify-ca` or `verify-full`";
    match (given.choice("sslmode", &modes, expected)?, given.get("sslrootcert")) {
        (None | Some(SslMode::VerifyFull), Some("system")) => Ok(SslMode::VerifyFull),
        // Anybody can get a certificate from a public authority, so without checking the host name it proves nothing.
        (Some(_), Some("system")) => Err(invalid("sslmode", "`verify-full` with `sslrootcert=system`")),
        (mode, _) => Ok(mode.unwrap_or(SslMode::Prefer)),
    }
}

/// Pairs up the lists `host`, `hostaddr` and `port`. An entry without a host uses the socket directory `sockets`.
fn servers(given: &Parameters, sockets: &str) -> Result<Vec<Server>, SettingsError> {
    let hosts = given.list("host");
    let addresses = given.list("hostaddr");
    let ports = given.list("port");
    let count = hosts.len().max(addresses.len()).max(1);
    if [&hosts, &addresses].iter().any(|list| !list.is_empty() && list.len() != count) {
        return Err(invalid("hostaddr", "one address for each host"));
    }
    if ports.len() > 1 && ports.len() != count {
        return Err(invalid("port", "one number, or one for each host"));
    }
    let server = |at: usize| {
        let [host, address, port] = [hosts.get(at), addresses.get(at), ports.get(at).or(ports.first())]
            .map(|entry| entry.copied().filter(|entry| !entry.is_empty()));
        let host = host.or(address).unwrap_or(sockets);
        if host.starts_with('@') {
            return Err(invalid(
                "host",
                "a name, an address or a directory; abstract sockets are not supported",
            ));
        }
        let port = port.map_or(Some(PORT), |port| port.trim().parse().ok()).filter(|port| *port != 0);
        let address = address.map(str::parse).transpose();
        Ok(Server {
            host: host.to_owned(),
            address: address.map_err(|_| invalid("hostaddr", "a numeric IP address"))?,
            port: port.ok_or(invalid("port", "a number from 1 to 65535"))?,
            in_passfile: if host == sockets { "localhost" } else { host }.to_owned(),
        })
    };
    (0..count).map(server).collect()
}

/// The driver settings that all servers share: the application's name, channel binding, keepalives and the like.
fn common(given: &Parameters, mode: SslMode) -> Result<Config, SettingsError> {
    let mut config = Config::new();
    let name = given.get("application_name").or(given.get("fallback_application_name"));
    config.application_name(name.unwrap_or("formwork"));
    if let Some(options) = given.get("options") {
        config.options(options);
    }
    let bindings = [
        ("disable", ChannelBinding::Disable),
        ("prefer", ChannelBinding::Prefer),
        ("require", ChannelBinding::Require),
    ];
    let binding = given.choice("channel_binding", &bindings, "`disable`, `prefer` or `require`")?;
    config.channel_binding(binding.unwrap_or(ChannelBinding::Prefer));
    let ways = [("postgres", false), ("direct", true)];
    if given.choice("sslnegotiation", &ways, "`postgres` or `direct`")? == Some(true) {
        if mode < SslMode::Require {
            return Err(invalid("sslmode", "`require` or stricter with `sslnegotiation=direct`"));
        }
        config.ssl_negotiation(SslNegotiation::Direct);
    }
    // The callers of this library write, so a standby in a list of hosts is skipped unless `any` is asked for.
    let kinds = [("any", false), ("read-write", true), ("primary", true)];
    if given.choice("target_session_attrs", &kinds, "`any`, `read-write` or `primary`")? != Some(false) {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    }
    let positive = |keyword| Ok::<_, SettingsError>(given.number(keyword)?.filter(|number| *number > 0));
    config.keepalives(given.number("keepalives")? != Some(0));
    config
        .keepalives_idle(Duration::from_secs(positive("keepalives_idle")?.unwrap_or(KEEPALIVE_IDLE_SECONDS)));
    let interval = positive("keepalives_interval")?.unwrap_or(KEEPALIVE_INTERVAL_SECONDS);
    config.keepalives_interval(Duration::from_secs(interval));
    if let Some(count) = positive("keepalives_count")?.and_then(|count| u32::try_from(count).ok()) {
        config.keepalives_retries(count);
    }
    let millis = given.number("tcp_user_timeout")?.unwrap_or(UNACKNOWLEDGED_MILLIS);
    if millis > 0 {
        config.tcp_user_timeout(Duration::from_millis(millis));
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolved(text: &str, variables: &[(&str, &str)]) -> Result<Settings, SettingsError> {
        let variables =
            variables.iter().map(|&(name, value)| (name.to_owned(), Secret::new(value.to_owned())));
        let user = Some("ana".to_owned());
        let sockets = "/sockets".to_owned();
        Settings::resolve(text, &ClientDefaults { variables: variables.collect(), home: None, user, sockets })
    }

    fn places(text: &str, variables: &[(&str, &str)]) -> Vec<String> {
        let servers = resolved(text, variables).unwrap().servers;
        servers
            .iter()
            .map(|server| format!("{}:{} {}", server.host, server.port, server.in_passfile))
            .collect()
    }

    #[test]
    fn the_defaults_are_the_local_socket_and_the_own_name() {
        let settings = resolved("postgres://", &[]).unwrap();
        assert_eq!((&*settings.user, &*settings.database, settings.mode), ("ana", "ana", SslMode::Prefer));
        assert_eq!(settings.connect_timeout(), Some(Duration::from_secs(10)));
        assert_eq!(places("", &[]), ["/sockets:5432 localhost"]);
        assert_eq!(resolved("connect_timeout=-1", &[]).unwrap().connect_timeout(), None);
        assert_eq!(resolved("sslrootcert=system", &[]).unwrap().mode, SslMode::VerifyFull);
    }

    #[test]
    fn the_string_comes_before_the_variables() {
        let variables = [("PGHOST", "v"), ("PGPORT", "7"), ("PGUSER", "bo"), ("PGREQUIRESSL", "1")];
        assert_eq!(places("postgres://h", &variables), ["h:7 h"]);
        assert_eq!(places("host='' port=1", &variables), ["/sockets:1 localhost"]);
        assert_eq!(places("host=a,/b", &variables), ["a:7 a", "/b:7 /b"]);
        assert_eq!(places("postgres://a:1,b", &variables), ["a:1 a", "b:5432 b"]);
        assert_eq!(places("hostaddr=::1", &[]), ["::1:5432 ::1"]);
        let settings = resolved("", &variables).unwrap();
        assert_eq!((&*settings.database, settings.mode), ("bo", SslMode::Require));
    }

    #[test]
    fn a_wrong_or_unsupported_setting_is_named_without_its_value() {
        for (text, named) in [
            ("port=canary", "`port`"),
            ("port=0", "`port`"),
            ("host=a,b,c port=1,2", "`port`"),
            ("host=a,b hostaddr=::1", "`hostaddr`"),
            ("hostaddr=canary", "`hostaddr`"),
            ("sslmode=canary", "`sslmode`"),
            ("sslmode=require sslrootcert=system", "`verify-full`"),
            ("sslnegotiation=direct", "`sslmode`"),
            ("connect_timeout=canary", "`connect_timeout`"),
            ("gssencmode=require", "GSSAPI"),
            ("require_auth=canary", "`require_auth` is not supported"),
            ("sslpassword=canary", "`sslpassword` is not supported"),
            ("target_session_attrs=standby", "`target_session_attrs`"),
            ("ssl_max_protocol_version=TLSv1.1", "`ssl_max_protocol_version`"),
            ("service=none", "`none` is not defined"),
        ] {
            let message = resolved(text, &[]).expect_err(text).to_string();
            assert!(message.contains(named) && !message.contains("canary"), "{text}: {message}");
        }
        assert!(!format!("{:?}", resolved("password=canary", &[])).contains("canary"));
    }
}
