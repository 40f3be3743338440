//! The files of certificates and keys that libpq looks for, and what their presence means.

use super::{Authorities, TlsOptions, Trust};
use crate::client_defaults::read;
use crate::conninfo::Parameters;
use crate::settings::{SslMode, invalid};
use crate::{ClientDefaults, SettingsError};
use formwork_secret::Secret;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

const ROOT: &str = ".postgresql/root.crt";
const VERSIONS: [(&str, u8); 4] = [("TLSv1", 0), ("TLSv1.1", 1), ("TLSv1.2", 2), ("TLSv1.3", 3)];

/// A connection's TLS settings before their files are read.
#[derive(Clone, Debug)]
pub(crate) struct TlsFiles {
    root: Option<PathBuf>,
    revoked: Option<PathBuf>,
    pub(crate) certificate: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    rest: TlsOptions,
}

impl TlsFiles {
    /// Reads the TLS parameters, and fills in the default paths below `~/.postgresql`. No file is opened yet.
    pub(crate) fn from_parameters(
        given: &Parameters,
        client_defaults: &ClientDefaults,
    ) -> Result<Self, SettingsError> {
        let oldest =
            given.choice("ssl_min_protocol_version", &VERSIONS, "from `TLSv1` to `TLSv1.3`")?.unwrap_or(2);
        let newest =
            given.choice("ssl_max_protocol_version", &VERSIONS[2..], "`TLSv1.2` or `TLSv1.3`")?.unwrap_or(3);
        if newest < oldest {
            return Err(invalid("ssl_max_protocol_version", "at least `ssl_min_protocol_version`"));
        }
        let sends =
            given.choice("sslcertmode", &[("disable", false), ("allow", true)], "`disable` or `allow`")?;
        let file = |keyword, usual| client_defaults.file(given.get(keyword), usual);
        Ok(Self {
            root: file("sslrootcert", ROOT),
            revoked: file("sslcrl", ".postgresql/root.crl"),
            certificate: if sends == Some(false) {
                None
            } else {
                file("sslcert", ".postgresql/postgresql.crt")
            },
            key: file("sslkey", ".postgresql/postgresql.key"),
            rest: TlsOptions {
                versions: oldest..=newest,
                sends_name: given.number("sslsni")? != Some(0),
                names_protocol: given.get("sslnegotiation") == Some("direct"),
                ..TlsOptions::default()
            },
        })
    }

    /// Reads the files. If there is a root certificate, the server's chain is checked in every mode.
    pub(crate) fn read(&self, mode: SslMode) -> Result<TlsOptions, SettingsError> {
        let authorities = match self.root.as_deref() {
            Some(root) if root == Path::new("system") => Some(Authorities::System),
            root => read_public(root)?.map(Authorities::Pem),
        };
        let trust = match authorities {
            Some(authorities) => Some(Trust {
                authorities,
                checks_name: mode == SslMode::VerifyFull,
                accepts_legacy: true,
                revoked: read_public(self.revoked.as_deref())?,
            }),
            None if mode < SslMode::VerifyCa => None,
            None => {
                let path = self.root.clone().unwrap_or_else(|| Path::new("~").join(ROOT));
                return Err(SettingsError::NoRootCertificate(path));
            }
        };
        let identity = match read_public(self.certificate.as_deref())? {
            Some(chain) => Some((chain, self.private_key()?)),
            None => None,
        };
        Ok(TlsOptions { trust, identity, ..self.rest.clone() })
    }

    /// Reads the client's private key, and rejects one that other users can access.
    fn private_key(&self) -> Result<Secret<String>, SettingsError> {
        let path = self.key.as_deref().ok_or(invalid("sslkey", "given with `sslcert`"))?;
        let unreadable = |reason| SettingsError::File { path: path.to_owned(), reason };
        let metadata = std::fs::metadata(path).map_err(unreadable)?;
        // A key of root's may be readable by a group, as mounted secrets are.
        let forbidden = if metadata.uid() == 0 { 0o037 } else { 0o077 };
        if metadata.mode() & forbidden != 0 {
            return Err(SettingsError::ExposedKey(path.to_owned()));
        }
        read(path)?.ok_or_else(|| unreadable(io::ErrorKind::NotFound.into()))
    }
}

/// Reads a file that holds no secret. `None` if there is no path or no such file.
fn read_public(path: Option<&Path>) -> Result<Option<String>, SettingsError> {
    Ok(path.map(read).transpose()?.flatten().map(Secret::into_exposed))
}
