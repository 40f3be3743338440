//! Tries the servers of a connection string in turn, each with and without TLS as `sslmode` says.

use crate::error::Cause;
use crate::settings::{Server, SslMode};
use crate::{ConnectError, Settings, Tls, TlsOptions, passfile};
use formwork_secret::{Secret, random_bytes};
use futures_util::future::BoxFuture;
use std::net::{IpAddr, SocketAddr};
use tokio::task::JoinHandle;
use tokio_postgres::config::{SslMode as Negotiate, TargetSessionAttrs};
use tokio_postgres::error::SqlState;
use tokio_postgres::{Client, Config};

/// A session that has answered a query.
#[derive(Debug)]
pub struct Connected {
    /// Its client.
    pub client: Client,
    /// The task that does its I/O. It ends after the client is dropped.
    pub task: JoinHandle<()>,
}

/// Connects to the first server that accepts. `connect_timeout` applies to each address, and covers TLS, authentication
/// and a first query: a pooler accepts a login even if its server is gone.
///
/// # Errors
/// [`ConnectError`], which never has a password.
pub fn connect(settings: &Settings) -> BoxFuture<'_, Result<Connected, ConnectError>> {
    Box::pin(async move {
        let mut dialer = Dialer { settings, attempts: Vec::new(), note: None, is_rejected: false };
        for server in ordered(settings, settings.servers.iter().collect()) {
            if let Some(connected) = dialer.try_server(server).await {
                return Ok(connected);
            }
            if dialer.is_rejected {
                break;
            }
        }
        let Dialer { attempts, note, .. } = dialer;
        Err(ConnectError { user: settings.user.clone(), database: settings.database.clone(), attempts, note })
    })
}

/// Shuffles the items if `load_balance_hosts` asks for it.
fn ordered<T>(settings: &Settings, mut items: Vec<T>) -> Vec<T> {
    if settings.shuffles {
        items.sort_by_cached_key(|_| random_bytes::<8>());
    }
    items
}

/// Tries servers one after another, and collects the failures for the error.
struct Dialer<'s> {
    settings: &'s Settings,
    attempts: Vec<(String, Cause)>,
    /// The reason that the password file was ignored.
    note: Option<String>,
    /// A server rejected the login. As in libpq, no other is tried then.
    is_rejected: bool,
}

impl Dialer<'_> {
    /// Tries each address of one server.
    async fn try_server(&mut self, server: &Server) -> Option<Connected> {
        let Server { host, port, .. } = server;
        let mut config = self.settings.common.clone();
        config.port(*port);
        if let Some(password) = self.password(server) {
            config.password(password.expose());
        }
        if host.starts_with('/') && server.address.is_none() {
            config.host(host);
            // PostgreSQL has no TLS on sockets, and libpq ignores `sslmode` there.
            return self.try_address(config, SslMode::Disable, &format!("{host}/.s.PGSQL.{port}")).await;
        }
        let addresses = match self.with_timeout(addresses(server)).await {
            Ok(addresses) => addresses,
            Err(cause) => return self.failed(format!("{host}:{port}"), cause),
        };
        for address in ordered(self.settings, addresses) {
            let mut config = config.clone();
            let name = if host.starts_with('/') { address.to_string() } else { host.clone() };
            let socket = SocketAddr::new(address, *port);
            let place =
                if name.parse() == Ok(address) { socket.to_string() } else { format!("{name} ({socket})") };
            config.host(name).hostaddr(address);
            let connected = self.try_address(config, self.settings.mode, &place).await;
            if connected.is_some() || self.is_rejected {
                return connected;
            }
        }
        None
    }

    /// The password for a server: that of the settings, or else that of the password file. If the file must be ignored,
    /// the reason is kept for the error.
    fn password(&mut self, server: &Server) -> Option<Secret<String>> {
        let Settings { password, passfile, database, user, .. } = self.settings;
        if password.is_some() {
            return password.clone();
        }
        let found = passfile::password(
            passfile.as_ref()?,
            [&server.in_passfile, &server.port.to_string(), database, user],
        );
        found.map_err(|why| self.note = Some(why)).ok()?
    }

    /// Tries one address. If `sslmode` allows connections both with and without TLS, the second kind is tried after the
    /// first is rejected. `place` names the address in errors.
    async fn try_address(&mut self, mut config: Config, mode: SslMode, place: &str) -> Option<Connected> {
        let ways: &[Negotiate] = match mode {
            SslMode::Disable => &[Negotiate::Disable],
            SslMode::Allow => &[Negotiate::Disable, Negotiate::Require],
            SslMode::Prefer => &[Negotiate::Prefer, Negotiate::Disable],
            SslMode::Require | SslMode::VerifyCa | SslMode::VerifyFull => &[Negotiate::Require],
        };
        for (at, way) in ways.iter().copied().enumerate() {
            let place = match (at, way) {
                (0, _) => place.to_owned(),
                (_, Negotiate::Disable) => format!("{place} without TLS"),
                _ => format!("{place} with TLS"),
            };
            let options = if way == Negotiate::Disable {
                Ok(TlsOptions::default())
            } else {
                self.settings.tls.read(mode)
            };
            let tls = match options.and_then(|options| Ok(Tls::new(&options)?)) {
                Ok(tls) => tls,
                Err(error) => {
                    self.attempts.push((place, Cause::Settings(error)));
                    continue;
                }
            };
            config.ssl_mode(way);
            let cause = match self.with_timeout(open_session(&config, tls.clone())).await {
                Ok(connected) => return Some(connected),
                Err(cause) => cause,
            };
            let Cause::Driver(error) = &cause else { return self.failed(place, cause) };
            // A server that is starting or stopping has not rejected the login, so other servers are still tried.
            let is_starting = error.code() == Some(&SqlState::CANNOT_CONNECT_NOW);
            let is_refusal = error.code().is_some() && !is_starting;
            self.is_rejected |= is_refusal;
            // Try TLS only if the server refused a plain login, and plain only if TLS was actually attempted.
            let tries_other_way =
                if way == Negotiate::Disable { is_refusal } else { tls.was_used() && !is_starting };
            self.attempts.push((place, cause));
            if !tries_other_way {
                break;
            }
        }
        None
    }

    /// Records a failed attempt. Always returns `None`, for the caller to return.
    fn failed(&mut self, place: String, cause: Cause) -> Option<Connected> {
        self.attempts.push((place, cause));
        None
    }

    async fn with_timeout<T>(&self, work: impl Future<Output = Result<T, Cause>>) -> Result<T, Cause> {
        let Some(limit) = self.settings.connect_timeout() else { return work.await };
        tokio::time::timeout(limit, work).await.unwrap_or(Err(Cause::Silent(limit)))
    }
}

/// The IP addresses of a server: its `hostaddr`, or else those that its name resolves to.
pub(crate) async fn addresses(server: &Server) -> Result<Vec<IpAddr>, Cause> {
    if let Some(address) = server.address {
        return Ok(vec![address]);
    }
    let found = tokio::net::lookup_host((server.host.as_str(), server.port)).await.map_err(Cause::Io)?;
    Ok(found.map(|address| address.ip()).collect())
}

/// Logs in, and runs a first query.
async fn open_session(config: &Config, tls: Tls) -> Result<Connected, Cause> {
    let (client, mut connection) = config.connect(tls).await.map_err(Cause::Driver)?;
    // Otherwise the driver has run one, to ask whether the server accepts writes.
    if config.get_target_session_attrs() == TargetSessionAttrs::Any {
        // The connection gets its task only afterwards, so that a time-out here closes the socket.
        tokio::select! {
            biased;
            answer = client.batch_execute("SELECT 1") => answer.map_err(Cause::Driver)?,
            ended = &mut connection => {
                let closed = |()| Cause::Io(std::io::ErrorKind::ConnectionAborted.into());
                return Err(ended.map_or_else(Cause::Driver, closed));
            }
        }
    }
    // Whoever uses the client learns of a failure of the connection.
    let task = tokio::spawn(async move { drop(connection.await) });
    Ok(Connected { client, task })
}
