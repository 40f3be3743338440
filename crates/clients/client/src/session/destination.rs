//! Chooses the state that a command uses. Every connection to a server or a store starts here.
//!
//! The user's own choice comes first: `FORMWORK_URL`, a profile that is asked for by name, `FORMWORK_DATABASE_URL`. Then
//! comes the project's, if a profile or the list of databases confirms it, and then the default profile. A project that
//! names a state never falls back to this machine's.

use crate::context::Context;
use crate::error::{ProjectError, SessionError};
use crate::named_state::NamedState;
use crate::project_file::Project;
use formwork_api::ServerUrl;
use formwork_config::{
    ConfirmedDatabases, Connection, DataDir, Database, Environment, Profiles, Settings, SharedDatabase, name,
};
use formwork_core_model::Secret;
use std::path::PathBuf;

const DEFAULT_PROFILE: &str = "default";

/// The place of the state, with the credentials for it.
pub enum Destination {
    /// A server.
    Server {
        /// Its address, as the user has given it.
        url: String,
        /// The token to send.
        token: Option<Secret<String>>,
        /// The file of the certificate authorities to trust.
        ca_cert: Option<PathBuf>,
    },
    /// A store that a process of this machine serves.
    Store {
        /// The token to send in place of the admin token.
        token: Option<Secret<String>>,
        /// The project's database, and the user's connection string for it. `None` leaves it to the environment.
        database: Option<(SharedDatabase, Database)>,
    },
}

/// The user's configuration.
struct UserConfig {
    environment: Environment,
    profiles: Profiles,
    /// The profile that was asked for by name.
    profile: Option<String>,
    url: Option<String>,
}

impl UserConfig {
    fn read(context: &Context) -> Result<Self, SessionError> {
        let environment = Environment::from_process();
        let either = |first, second| -> Result<Option<String>, SessionError> {
            Ok(environment.text(first)?.or(environment.text(second)?).map(str::to_owned))
        };
        let profile = context.profile.clone().or(either(name::PROFILE, name::SOAT_PROFILE)?);
        let url = either(name::URL, name::SOAT_BASE_URL)?;
        Ok(Self { profiles: Profiles::read(&environment)?, environment, profile, url })
    }

    /// The destination that the environment and a profile give. `None` stands for the default profile.
    fn connect(&self, profile: Option<&str>) -> Result<Destination, SessionError> {
        Ok(match Connection::resolve(profile, &self.environment, &self.profiles)? {
            Connection::Remote { base_url, token, ca_cert } => {
                Destination::Server { url: base_url, token, ca_cert }
            }
            Connection::Local { token } => Destination::Store { token, database: None },
        })
    }

    /// A store on this machine or in this database, with the token from the environment.
    fn store(&self, database: Option<(SharedDatabase, Database)>) -> Destination {
        let token =
            self.environment.secret(name::TOKEN).or_else(|| self.environment.secret(name::SOAT_TOKEN));
        Destination::Store { token, database }
    }

    /// The profile for exactly this server.
    fn profile_for(&self, state: &NamedState) -> Result<Option<&str>, ProjectError> {
        let matching = self
            .profiles
            .iter()
            .filter(|(_, profile)| profile.base_url.as_ref().is_some_and(|url| state.is_server(url)));
        let names: Vec<&str> = matching.map(|(name, _)| name).collect();
        match names[..] {
            [] => Ok(None),
            [only] => Ok(Some(only)),
            _ if names.contains(&DEFAULT_PROFILE) => Ok(Some(DEFAULT_PROFILE)),
            _ => Err(ProjectError::SeveralProfiles { names: names.into_iter().map(str::to_owned).collect() }),
        }
    }

    /// Chooses the destination, in the order that the module's documentation gives.
    fn destination(&self, project: Option<&Project>) -> Result<Destination, SessionError> {
        let project = project.filter(|project| self.profile.is_none() && project.states().next().is_some());
        let Some(project) = project else { return self.connect(self.profile.as_deref()) };
        // `FORMWORK_URL` wins. If it is one of the project's servers, that server's profile is used with it.
        if let Some(url) = &self.url {
            let named = project.states().find(|state| state.is_server(url));
            return self.connect(named.and_then(|state| self.profile_for(state).ok().flatten()));
        }
        // Then `FORMWORK_DATABASE_URL`, which may be one of the project's databases.
        if let Some(url) = self.environment.text(name::DATABASE_URL)? {
            let given = Database::parse(Some(url), &DataDir::locate(&self.environment)?)?;
            let same = project.states().find_map(|state| match state {
                NamedState::Database(named) if given.place().as_deref() == Some(named.place()) => {
                    Some(named.clone())
                }
                _ => None,
            });
            return Ok(self.store(same.map(|named| (named, given))));
        }
        // Then the project's own state, if the user has confirmed its address.
        let path = project.path().to_owned();
        let unconfirmed = match project.state()? {
            None => None,
            Some(state @ NamedState::Server(server)) => match self.profile_for(state)? {
                Some(profile) => return self.connect(Some(profile)),
                None => Some(ProjectError::UnconfirmedServer { path, server: Box::new(server.clone()) }),
            },
            Some(NamedState::Database(named)) => {
                let file = ConfirmedDatabases::file(&self.environment);
                let confirmed =
                    file.as_deref().map(ConfirmedDatabases::read).transpose()?.unwrap_or_default();
                match confirmed.open(named) {
                    Some(database) => return Ok(self.store(Some((named.clone(), database)))),
                    None => Some(ProjectError::UnconfirmedDatabase { path, database: named.clone() }),
                }
            }
        };
        // Last comes the default profile. It is ignored if it is for one of the project's servers, since that
        // server then belongs to another environment.
        let default = self.profiles.get(DEFAULT_PROFILE).and_then(|profile| profile.base_url.as_deref());
        match (default.map(|url| project.states().any(|state| state.is_server(url))), unconfirmed) {
            (None | Some(true), Some(error)) => Err(error.into()),
            (Some(true), None) => Ok(self.store(None)),
            (Some(false), _) | (None, None) => self.connect(None),
        }
    }
}

impl Destination {
    /// The destination of a context's commands. Nothing is sent yet.
    ///
    /// # Errors
    /// The configuration or the project's file cannot be used, or the user has not confirmed the project's address.
    pub fn from_context(context: &Context) -> Result<Self, SessionError> {
        UserConfig::read(context)?.destination(context.project()?)
    }

    /// The settings for serving it; for a server, those of this machine.
    ///
    /// # Errors
    /// A variable cannot be used.
    pub fn settings(&self) -> Result<Settings, SessionError> {
        let mut settings = Settings::from_environment(&Environment::from_process())?;
        if let Self::Store { database: Some((named, database)), .. } = self {
            settings.data_dir = settings.data_dir.for_database(named);
            settings.database = database.clone();
        }
        Ok(settings)
    }

    /// Whether it is the state that a project names.
    pub fn is(&self, state: &NamedState) -> bool {
        match (self, state) {
            (Self::Server { url, .. }, _) => state.is_server(url),
            (Self::Store { database: Some((own, _)), .. }, NamedState::Database(named)) => {
                own.place() == named.place()
            }
            (Self::Store { .. }, _) => false,
        }
    }

    /// Its address without any credential, the same on every machine; `None` for a file of this machine.
    pub(super) fn address(&self) -> Result<Option<String>, SessionError> {
        if let Self::Server { url, .. } = self {
            return Ok(Some(url.parse::<ServerUrl>()?.to_string()));
        }
        Ok(self.settings()?.database.address())
    }
}

/// The profile that the user has asked for, or else the one for the project's server. `None` means the default.
///
/// # Errors
/// The configuration cannot be used, or the project does not decide on one profile.
pub fn profile(context: &Context) -> Result<Option<String>, SessionError> {
    let choices = UserConfig::read(context)?;
    if choices.profile.is_some() {
        return Ok(choices.profile);
    }
    let Some(project) = context.project()? else { return Ok(None) };
    let state = match &choices.url {
        Some(url) => project.states().find(|state| state.is_server(url)),
        None => project.state()?,
    };
    Ok(state.map(|state| choices.profile_for(state)).transpose()?.flatten().map(str::to_owned))
}

/// The settings of this machine's agent. In a project with a database, the agent serves that database.
///
/// # Errors
/// As [`Destination::from_context`].
pub fn agent_settings(context: &Context) -> Result<Settings, SessionError> {
    if names_database(context)? {
        Destination::from_context(context)?.settings()
    } else {
        Ok(Settings::from_environment(&Environment::from_process())?)
    }
}

/// Whether the context's project keeps its state in a database.
pub(super) fn names_database(context: &Context) -> Result<bool, SessionError> {
    names(context, |state| matches!(state, NamedState::Database(_)))
}

/// Whether the context's project names such a state. If no environment is selected, each one counts.
pub(super) fn names(context: &Context, is_match: fn(&NamedState) -> bool) -> Result<bool, SessionError> {
    Ok(context.project()?.is_some_and(|project| {
        project.state().map_or_else(|_| project.states().any(is_match), |state| state.is_some_and(is_match))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::path::Path;

    const PROJECT: &str = r#"{"project": "a", "environments": {"local": {}, "dev": {"server": "https://dev"},
        "prod": {"server": "https://prod"}, "db": {"database": "postgres://db/d?sslmode=require"}}}"#;

    /// The destination of an environment, for a user with these variables and profiles.
    fn chosen(environment: &str, variables: &[(&str, &str)], profiles: &[(&str, &str)]) -> String {
        let home = tempfile::tempdir().expect("a directory");
        fs::write(home.path().join("formwork.json"), PROJECT).expect("written");
        let project = Project::select(Some(home.path()), Some(environment)).expect("valid");
        let variable =
            |name| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        let home_variable = [("HOME", home.path().to_str().expect("UTF-8"))];
        let mut choices = UserConfig {
            environment: variables.iter().chain(&home_variable).copied().collect(),
            profiles: Profiles::default(),
            profile: variable(name::PROFILE),
            url: variable(name::URL),
        };
        for (name, url) in profiles {
            let text = serde_json::json!({ *name: { "baseUrl": url, "token": name } }).to_string();
            choices.profiles.add(Path::new("config.json"), &text).expect("valid");
        }
        if let Some(url) = variable("confirmed") {
            let file = ConfirmedDatabases::file(&choices.environment).expect("a home");
            ConfirmedDatabases::add(&file, &SharedDatabase::parse(&url).expect("valid")).expect("written");
        }
        match choices.destination(project.as_ref()) {
            Ok(Destination::Server { url, token, .. }) => {
                format!("{url} {}", token.expect("a token").expose())
            }
            Ok(Destination::Store { database: Some((named, _)), .. }) => named.place().to_owned(),
            Ok(Destination::Store { database: None, .. }) => "this machine".to_owned(),
            Err(error) if error.to_string().contains("have not confirmed") => "unconfirmed".to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn only_the_user_confirms_an_address() {
        for credential in [name::TOKEN, name::ID_TOKEN, name::ACTIONS_TOKEN, "PGPASSWORD"] {
            for environment in ["prod", "db"] {
                assert_eq!(
                    chosen(environment, &[(credential, "x")], &[("dev", "https://dev")]),
                    "unconfirmed"
                );
            }
        }
        for similar in ["http://prod", "https://prod:444", "https://prod/other", "https://prod.example"] {
            assert_eq!(chosen("prod", &[], &[("team", similar)]), "unconfirmed", "{similar}");
        }
        assert_eq!(chosen("prod", &[], &[("team", "https://prod:443/")]), "https://prod:443/ team");
        assert_eq!(chosen("db", &[("confirmed", "postgres://db/d")], &[]), "unconfirmed");
        assert_eq!(chosen("db", &[("confirmed", "postgres://db/d?sslmode=require")], &[]), "db:5432/d");
    }

    #[test]
    fn the_users_own_choice_wins() {
        let profiles = [("default", "https://usual"), ("team", "https://prod"), ("other", "https://other")];
        for (variable, expected) in [
            ((name::PROFILE, "other"), "https://other other"),
            ((name::URL, "https://given"), "https://given default"),
            ((name::URL, "https://prod"), "https://prod team"),
            ((name::DATABASE_URL, "state.db"), "this machine"),
            ((name::DATABASE_URL, "host=db dbname=d password=p"), "db:5432/d"),
            (("unrelated", "x"), "https://prod team"),
        ] {
            assert_eq!(chosen("prod", &[variable], &profiles), expected, "{variable:?}");
        }
        assert_eq!(chosen("dev", &[], &profiles), "https://usual default");
    }

    #[test]
    fn a_login_for_one_environment_does_not_redirect_the_others() {
        let profiles = [("default", "https://dev")];
        assert_eq!(chosen("prod", &[], &profiles), "unconfirmed");
        assert_eq!(chosen("local", &[], &profiles), "this machine");
        let two = [("a", "https://prod"), ("b", "https://prod")];
        assert_eq!(chosen("prod", &[], &two), "several profiles are for the project's server: `a`, `b`");
    }
}
