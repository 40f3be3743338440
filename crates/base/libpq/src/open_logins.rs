//! Finds out whether a program of this user could log in to a database without credentials.
//!
//! Such a program is not bound by the connection string. It can choose any of its hosts, another role or database, TLS
//! or none, and the other sockets and ports of a server on this machine. So each of those is tried.

use crate::connect::addresses;
use crate::error::Cause;
use crate::{ConnectError, Settings, Tls, TlsOptions, connect};
use futures_util::future::{BoxFuture, join_all};
use std::collections::BTreeSet;
use std::error::Error as _;
use std::fmt;
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio_postgres::Config;
use tokio_postgres::config::SslMode as Negotiate;
use tokio_postgres::error::SqlState;

/// How long one attempt may take.
const PATIENCE: Duration = Duration::from_secs(10);

/// The server's start, its addresses, and up to 32 roles that can use the data of the session's own role, which comes
/// first. A superuser is a member of every role.
const DESCRIBE: &str = "SELECT extract(epoch FROM pg_postmaster_start_time())::text, inet_server_addr(), \
    current_setting('port'), current_setting('listen_addresses'), \
    ARRAY(SELECT r.rolname::text FROM pg_catalog.pg_roles r WHERE r.rolcanlogin AND EXISTS ( \
        SELECT FROM pg_catalog.pg_roles g WHERE pg_has_role(r.oid, g.oid, 'MEMBER') AND g.rolname IN ( \
            current_user, 'pg_read_all_data', 'pg_write_all_data', 'pg_read_server_files', \
            'pg_write_server_files', 'pg_execute_server_program')) \
        ORDER BY r.rolname <> current_user, r.oid LIMIT 32)";
const START: &str = "SELECT extract(epoch FROM pg_postmaster_start_time())::text";

/// A login that needs no credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenLogin {
    /// The role.
    pub user: String,
    /// The address with its port, or the path of the socket.
    pub place: String,
}

/// The result of the attempts.
#[derive(Clone, Debug, Default)]
pub struct Logins {
    /// The first one that succeeded.
    pub open: Option<OpenLogin>,
    /// The hosts of the connection string that neither accepted nor refused one.
    pub unanswered: Vec<String>,
}

/// An endpoint's answer to a login.
enum Answer<T> {
    Accepted(T),
    Refused,
    /// It is down, starting or silent.
    Missing,
}

/// A place where a server listens.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Endpoint {
    Socket { directory: PathBuf, port: u16 },
    Network { name: String, address: SocketAddr },
}

/// A server's answer to [`DESCRIBE`].
struct Description {
    /// It tells this server from another one.
    started: String,
    /// Its end of the session, unless that is a Unix socket.
    address: Option<IpAddr>,
    /// Behind a pooler, it is not the port of the connection string.
    port: Option<u16>,
    listen_addresses: String,
    users: Vec<String>,
}

/// Looks for a login that needs no credentials and can use the data of `settings`. Unix sockets count only if
/// `can_reach` accepts their directory.
///
/// # Errors
/// The login with credentials fails, or the server has no room for an attempt.
pub fn find_open_login<'a>(
    settings: &'a Settings,
    can_reach: &'a (dyn Fn(&Path) -> bool + Sync),
) -> BoxFuture<'a, Result<Logins, ConnectError>> {
    Box::pin(async move {
        let failed = |place: String, cause| ConnectError {
            user: settings.user.clone(),
            database: settings.database.clone(),
            attempts: vec![(place, cause)],
            note: None,
        };
        let own = connect(settings).await?;
        let description = describe(&own.client, settings).await;
        drop(own);
        let description =
            description.map_err(|error| failed("its catalog".to_owned(), Cause::Driver(error)))?;

        let named = named_endpoints(settings).await;
        let mut all = named.clone();
        for endpoint in local_endpoints(&named, &description) {
            if !all.contains(&endpoint) {
                all.push(endpoint);
            }
        }
        all.retain(
            |endpoint| !matches!(endpoint, Endpoint::Socket { directory, .. } if !can_reach(directory)),
        );
        let attempts = all.iter().map(|endpoint| {
            // Only the connection string proves that an endpoint is this database's.
            let started = (!named.contains(endpoint)).then_some(description.started.as_str());
            admitted_user(endpoint, &description.users, &settings.database, started)
        });
        let mut logins = Logins::default();
        let mut answered = Vec::new();
        for (endpoint, outcome) in all.iter().zip(join_all(attempts).await) {
            let place = endpoint.to_string();
            match outcome {
                Ok(Answer::Accepted(user)) => {
                    return Ok(Logins { open: Some(OpenLogin { user, place }), unanswered: Vec::new() });
                }
                Ok(Answer::Refused) => answered.push(endpoint.host()),
                Ok(Answer::Missing) if named.contains(endpoint) => logins.unanswered.push(endpoint.host()),
                Ok(Answer::Missing) => {}
                Err(cause) => return Err(failed(place, cause)),
            }
        }
        // A host often listens on only one of its addresses, as `localhost` does without IPv6.
        logins.unanswered.retain(|host| !answered.contains(host));
        logins.unanswered.dedup();
        Ok(logins)
    })
}

async fn describe(
    client: &tokio_postgres::Client,
    settings: &Settings,
) -> Result<Description, tokio_postgres::Error> {
    let row = client.query_typed_one(DESCRIBE, &[]).await?;
    let mut users: Vec<String> = row.try_get(4)?;
    // A pooler, or the option `role`, may give the session another role than the one that logs in.
    if !users.contains(&settings.user) {
        users.insert(0, settings.user.clone());
    }
    Ok(Description {
        started: row.try_get(0)?,
        address: row.try_get(1)?,
        port: row.try_get::<_, &str>(2)?.parse().ok(),
        listen_addresses: row.try_get(3)?,
        users,
    })
}

/// The endpoints of all hosts in the connection string.
async fn named_endpoints(settings: &Settings) -> Vec<Endpoint> {
    let mut all = Vec::new();
    for server in &settings.servers {
        let is_directory = server.host.starts_with('/');
        if is_directory && server.address.is_none() {
            all.push(Endpoint::Socket { directory: server.host.clone().into(), port: server.port });
            continue;
        }
        for address in addresses(server).await.unwrap_or_default() {
            let name = if is_directory { address.to_string() } else { server.host.clone() };
            all.push(Endpoint::Network { name, address: SocketAddr::new(address, server.port) });
        }
    }
    all
}

/// The further endpoints of a server or a pooler on this machine. None is guessed: the server or the kernel names each.
fn local_endpoints(named: &[Endpoint], server: &Description) -> Vec<Endpoint> {
    let mut is_near = false;
    let mut ports = Vec::new();
    for endpoint in named {
        match endpoint {
            // The same rules apply to all Unix sockets of a server.
            Endpoint::Socket { .. } => is_near = true,
            Endpoint::Network { address, .. } if is_local(address.ip()) => {
                is_near = true;
                ports.push(address.port());
            }
            Endpoint::Network { .. } => {}
        }
    }
    let mut all = Vec::new();
    if let Some(port) = server.port.filter(|_| is_near && server.address.is_none_or(is_local)) {
        if !named
            .iter()
            .any(|endpoint| matches!(endpoint, Endpoint::Socket { port: own, .. } if *own == port))
        {
            ports.push(port);
        }
        for address in server.listen_addresses.split(',').flat_map(listening_addresses) {
            all.push(Endpoint::Network {
                name: address.to_string(),
                address: SocketAddr::new(address, port),
            });
        }
    }
    // Only a superuser may read the setting `unix_socket_directories`.
    let table = std::fs::read("/proc/net/unix").unwrap_or_default();
    let table = String::from_utf8_lossy(&table);
    for port in ports {
        all.extend(socket_directories(&table, port).map(|directory| Endpoint::Socket { directory, port }));
    }
    all
}

/// The addresses of this machine that an entry of `listen_addresses` stands for.
fn listening_addresses(entry: &str) -> Vec<IpAddr> {
    let loopback = [IpAddr::from(Ipv4Addr::LOCALHOST), IpAddr::from(Ipv6Addr::LOCALHOST)];
    let mut all = loopback.to_vec();
    let entry = entry.trim();
    if matches!(entry, "*" | "0.0.0.0" | "::") {
        let read = |file: &str| std::fs::read_to_string(file).unwrap_or_default();
        all.extend(interface_addresses(&read("/proc/net/fib_trie"), &read("/proc/net/if_inet6")));
        all.retain(|address| entry == "*" || address.is_ipv6() == (entry == "::"));
    } else if entry != "localhost" {
        all = entry.parse().into_iter().collect();
    }
    all.retain(|address| is_local(*address));
    all
}

/// The addresses of the interfaces, from the kernel's table of IPv4 routes and its list of IPv6 addresses.
fn interface_addresses(routes: &str, addresses: &str) -> BTreeSet<IpAddr> {
    let mut all = BTreeSet::new();
    let mut last = None;
    for line in routes.lines().map(str::trim) {
        if let Some(address) = line.strip_prefix("|-- ") {
            last = address.parse::<IpAddr>().ok();
        } else if line == "/32 host LOCAL" {
            all.extend(last);
        }
    }
    for line in addresses.lines() {
        let bits = line.get(..32).and_then(|digits| u128::from_str_radix(digits, 16).ok());
        all.extend(bits.map(|bits| IpAddr::from(Ipv6Addr::from(bits))));
    }
    all
}

/// Whether an address is one of this machine's. Only those can be bound, and nothing is sent.
fn is_local(address: IpAddr) -> bool {
    UdpSocket::bind((address, 0)).is_ok()
}

/// The directories that have PostgreSQL's socket for a port, in the text of `/proc/net/unix`.
fn socket_directories(table: &str, port: u16) -> impl Iterator<Item = PathBuf> {
    let name = format!("/.s.PGSQL.{port}");
    table.lines().filter_map(move |line| {
        let directory = line.strip_suffix(&name)?.get(line.find(['/', '@'])?..)?;
        // The name of an abstract socket begins with a zero byte.
        Some(directory.strip_prefix('@').map_or_else(|| directory.into(), |rest| format!("\0{rest}").into()))
    })
}

/// The first of the users who gets in at an endpoint. With `started`, only the server that started then counts.
async fn admitted_user(
    endpoint: &Endpoint,
    users: &[String],
    database: &str,
    started: Option<&str>,
) -> Result<Answer<String>, Cause> {
    let mut config = Config::new();
    config.application_name("formwork");
    let ways: &[Negotiate] = match endpoint {
        Endpoint::Socket { directory, port } => {
            config.host_path(directory).port(*port);
            &[Negotiate::Disable]
        }
        Endpoint::Network { name, address } => {
            config.host(name).hostaddr(address.ip()).port(address.port());
            &[Negotiate::Disable, Negotiate::Require]
        }
    };
    for user in users {
        // In any database, a role can change its own password.
        for database in [database, "postgres"] {
            for way in ways {
                config.user(user).dbname(database).ssl_mode(*way);
                let answer = tokio::time::timeout(PATIENCE, start_of_server(&config)).await;
                match answer.unwrap_or(Ok(Answer::Missing))? {
                    Answer::Accepted(found) if started.is_none_or(|started| started == found) => {
                        return Ok(Answer::Accepted(user.clone()));
                    }
                    Answer::Accepted(_) | Answer::Missing => return Ok(Answer::Missing),
                    Answer::Refused => {}
                }
            }
        }
    }
    Ok(Answer::Refused)
}

/// Logs in, and asks when the server started.
async fn start_of_server(config: &Config) -> Result<Answer<String>, Cause> {
    let tls = Tls::new(&TlsOptions::default()).map_err(|error| Cause::Settings(error.into()))?;
    let (client, connection) = match config.connect(tls).await {
        Ok(session) => session,
        // Class 53 is a lack of connections or memory, which says nothing about the login.
        Err(error) if error.code().is_some_and(|state| state.code().starts_with("53")) => {
            return Err(Cause::Driver(error));
        }
        Err(error) if is_down(&error) => return Ok(Answer::Missing),
        Err(_) => return Ok(Answer::Refused),
    };
    tokio::spawn(async move { drop(connection.await) });
    let row = client.query_typed_one(START, &[]).await.map_err(Cause::Driver)?;
    row.try_get(0).map(Answer::Accepted).map_err(Cause::Driver)
}

/// Whether a login failed because no server is ready there.
fn is_down(error: &tokio_postgres::Error) -> bool {
    let kind = error.source().and_then(|cause| cause.downcast_ref::<io::Error>()).map(io::Error::kind);
    error.code() == Some(&SqlState::CANNOT_CONNECT_NOW)
        || matches!(
            kind,
            Some(
                ErrorKind::ConnectionRefused
                    | ErrorKind::HostUnreachable
                    | ErrorKind::NetworkUnreachable
                    | ErrorKind::NotFound
                    | ErrorKind::TimedOut
            )
        )
}

impl Endpoint {
    /// Its host and port, as the connection string has them.
    fn host(&self) -> String {
        match self {
            Self::Socket { .. } => self.to_string(),
            Self::Network { name, address } => format!("{name}:{}", address.port()),
        }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Socket { directory, port } => {
                write!(f, "{}/.s.PGSQL.{port}", directory.to_string_lossy().replace('\0', "@"))
            }
            Self::Network { address, .. } => address.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kernels_tables_name_the_addresses_of_the_interfaces() {
        let routes = "Main:\n |-- 10.0.0.0\n  /24 link UNICAST\n |-- 10.0.0.5\n  /32 host LOCAL\n \
            |-- 10.0.0.255\n  /32 link BROADCAST\n";
        let found = interface_addresses(routes, "fd000000000000000000000000000005 02 40 00 80 eth0\n");
        assert_eq!(found.iter().map(IpAddr::to_string).collect::<Vec<_>>(), ["10.0.0.5", "fd00::5"]);
    }

    #[test]
    fn the_kernels_table_names_the_directories_of_a_port() {
        let table = "Num RefCount Protocol Flags Type St Inode Path\n\
            0: 2 0 10000 1 01 7 /run/a b/.s.PGSQL.543\n\
            0: 2 0 10000 1 01 8 /tmp/.s.PGSQL.5432\n\
            0: 2 0 10000 1 01 9 @pg/.s.PGSQL.543\n\
            0: 3 0 0 1 03 10\n";
        let found: Vec<PathBuf> = socket_directories(table, 543).collect();
        assert_eq!(found, ["/run/a b", "\0pg"].map(PathBuf::from));
    }
}
