//! Chooses the server and the token that a command uses.

use crate::{ConfigError, Environment, Profiles, name};
use formwork_secret::Secret;
use std::path::PathBuf;

/// The server that a command talks to.
#[derive(Clone, Debug)]
pub enum Connection {
    /// The agent (long-running server) of the data directory. If none is running, the command serves itself.
    Local {
        /// The token to send in place of the admin token.
        token: Option<Secret<String>>,
    },
    /// A server elsewhere.
    Remote {
        /// Its URL.
        base_url: String,
        /// The token to send. Without one, the server refuses requests that need authentication.
        token: Option<Secret<String>>,
        /// The file of the certificate authorities to trust; `None` for the system's.
        ca_cert: Option<PathBuf>,
    },
}

impl Connection {
    /// Resolves a connection from the first of these that applies:
    ///
    /// 1. The environment, if it has both a URL and a token.
    /// 2. The profile that the command line or the environment names, or else `default`. A URL in the environment
    ///    replaces the profile's.
    /// 3. The URL in the environment, without a token.
    /// 4. The agent of the command's own data directory.
    ///
    /// Each `FORMWORK_…` variable overrides its `SOAT_…` alias.
    ///
    /// # Errors
    /// [`ConfigError::ProfileNotFound`] when a profile was asked for by name and no file has it,
    /// [`ConfigError::ProfileWithoutUrl`], [`ConfigError::IdTokenWithoutUrl`], [`ConfigError::NotText`].
    pub fn resolve(
        profile: Option<&str>,
        environment: &Environment,
        profiles: &Profiles,
    ) -> Result<Self, ConfigError> {
        let url = either(environment, name::URL, name::SOAT_BASE_URL)?;
        let token = either(environment, name::TOKEN, name::SOAT_TOKEN)?;
        let token = token.map(|token| Secret::new(token.to_owned()));
        let ca_cert = environment.path(name::CA_CERT);
        if let (Some(url), Some(_)) = (url, &token) {
            return Ok(Self::Remote { base_url: url.to_owned(), token, ca_cert });
        }
        let named = match profile {
            Some(name) => Some(name),
            None => either(environment, name::PROFILE, name::SOAT_PROFILE)?,
        };
        match (profiles.get(named.unwrap_or("default")), named, url) {
            (Some(profile), _, url) => {
                let base_url = url.map(str::to_owned).or_else(|| profile.base_url.clone());
                let name = || named.unwrap_or("default").to_owned();
                let base_url = base_url.ok_or_else(|| ConfigError::ProfileWithoutUrl { name: name() })?;
                let ca_cert = ca_cert.or_else(|| profile.ca_cert.clone());
                // The profile's token wins, unless it is a saved login of another server.
                Ok(Self::Remote { token: profile.token_for(&base_url).or(token), base_url, ca_cert })
            }
            (None, Some(name), None) => Err(ConfigError::ProfileNotFound {
                name: name.to_owned(),
                files: profiles.searched_files().to_vec(),
            }),
            (None, _, Some(url)) => Ok(Self::Remote { base_url: url.to_owned(), token, ca_cert }),
            // A CI job with an OIDC token would otherwise run against a new, empty state on its runner.
            (None, None, None) if environment.is_set(name::ID_TOKEN) => Err(ConfigError::IdTokenWithoutUrl),
            (None, None, None) => Ok(Self::Local { token }),
        }
    }
}

/// The value of the variable `first`, or else of its alias `second`.
fn either<'e>(
    environment: &'e Environment,
    first: &'static str,
    second: &'static str,
) -> Result<Option<&'e str>, ConfigError> {
    match environment.text(first)? {
        Some(value) => Ok(Some(value)),
        None => environment.text(second),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    const FILE: &str = r#"{
        "default": {"baseUrl": "http://default", "token": "default-token"},
        "prod": {"baseUrl": "http://prod", "token": "prod-token"},
        "bare": {"token": "bare-token"}
    }"#;

    fn resolved(profile: Option<&str>, pairs: &[(&'static str, &'static str)], file: &str) -> String {
        let mut profiles = Profiles::default();
        profiles.add(Path::new("/home/.soat/config.json"), file).expect("valid");
        let environment = pairs.iter().copied().collect();
        let shown = |token: Option<Secret<String>>| {
            token.map_or_else(|| "no token".to_owned(), |token| token.expose().clone())
        };
        match Connection::resolve(profile, &environment, &profiles) {
            Ok(Connection::Local { token }) => format!("local, {}", shown(token)),
            Ok(Connection::Remote { base_url, token, .. }) => format!("{base_url}, {}", shown(token)),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn a_job_token_needs_a_server() {
        let token = ("FORMWORK_ID_TOKEN", "a.b.c");
        assert_eq!(resolved(None, &[token], "{}"), "`FORMWORK_ID_TOKEN` is set, but no server is");
        assert_eq!(resolved(None, &[token, ("FORMWORK_URL", "http://env")], "{}"), "http://env, no token");
    }

    #[test]
    fn both_variables_are_used_as_they_are() {
        let pairs = [("SOAT_BASE_URL", "http://env"), ("SOAT_TOKEN", "env-token"), ("SOAT_PROFILE", "nope")];
        assert_eq!(resolved(None, &pairs, FILE), "http://env, env-token");
        assert_eq!(resolved(Some("prod"), &pairs, FILE), "http://env, env-token");
    }

    #[test]
    fn our_names_win_over_the_older_ones_each_on_its_own() {
        let pairs =
            [("SOAT_BASE_URL", "http://old"), ("FORMWORK_URL", "http://new"), ("SOAT_TOKEN", "old-token")];
        assert_eq!(resolved(None, &pairs, "{}"), "http://new, old-token");
    }

    #[test]
    fn the_argument_wins_over_the_variable_which_wins_over_default() {
        assert_eq!(resolved(None, &[], FILE), "http://default, default-token");
        assert_eq!(resolved(None, &[("SOAT_PROFILE", "prod")], FILE), "http://prod, prod-token");
        let pairs = [("SOAT_PROFILE", "default")];
        assert_eq!(resolved(Some("prod"), &pairs, FILE), "http://prod, prod-token");
    }

    #[test]
    fn a_url_variable_replaces_the_one_of_the_profile() {
        let pairs = [("SOAT_BASE_URL", "http://env")];
        assert_eq!(resolved(None, &pairs, FILE), "http://env, default-token");
    }

    #[test]
    fn a_saved_login_goes_only_to_its_own_server() {
        let file = r#"{"default": {"baseUrl": "https://own/", "token": "fwl_1"}}"#;
        assert_eq!(resolved(None, &[("FORMWORK_URL", "https://OWN:443")], file), "https://OWN:443, fwl_1");
        for url in ["https://other", "http://own", "https://own/other"] {
            assert_eq!(resolved(None, &[("FORMWORK_URL", url)], file), format!("{url}, no token"));
        }
    }

    #[test]
    fn a_url_alone_is_an_anonymous_client() {
        let pairs = [("SOAT_BASE_URL", "http://env")];
        assert_eq!(resolved(None, &pairs, "{}"), "http://env, no token");
    }

    #[test]
    fn a_named_profile_that_is_nowhere_is_an_error() {
        assert_eq!(
            resolved(Some("x"), &[], FILE),
            "Profile \"x\" not found. Run: soat configure --profile x"
        );
        assert_eq!(
            resolved(None, &[("SOAT_PROFILE", "x")], FILE),
            "Profile \"x\" not found. Run: soat configure --profile x"
        );
    }

    #[test]
    fn a_profile_without_a_server_is_an_error() {
        assert_eq!(resolved(Some("bare"), &[], FILE), "the profile `bare` has no `baseUrl`");
    }

    #[test]
    fn nothing_configured_means_the_agent_of_the_data_directory() {
        assert_eq!(resolved(None, &[], "{}"), "local, no token");
        assert_eq!(resolved(None, &[("FORMWORK_TOKEN", "t")], "{}"), "local, t");
    }
}
