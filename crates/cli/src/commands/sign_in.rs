//! `login` through a browser, and `logout`. They save the login in the profile and remove it.

use super::configure::{ca_cert_path, file, read, write};
use crate::args::Login;
use crate::context::context;
use crate::error::CommandError;
use crate::exit::Exit;
use crate::session::Session;
use crate::ui::{json, notice, say};
use formwork_api::ServerUrl;
use formwork_client::session::DeviceSignIn;
use formwork_client::session::destination::{self, Destination};
use formwork_client::session::remote::Remote;
use formwork_config::{Environment, Profiles, name};
use formwork_diagnostics::clean;
use serde_json::{Value, json};

/// The configuration of this process, and the name of the profile that it selects.
struct Configuration {
    environment: Environment,
    profiles: Profiles,
    profile: String,
}

impl Configuration {
    fn read() -> Result<Self, CommandError> {
        let environment = Environment::from_process();
        let profile = destination::profile(&context())?.unwrap_or_else(|| "default".to_owned());
        Ok(Self { profiles: Profiles::read(&environment)?, environment, profile })
    }

    /// The server that the profile names.
    fn saved_url(&self) -> Option<&str> {
        self.profiles.get(&self.profile)?.base_url.as_deref()
    }

    /// The server to sign in to. A login is never saved in the profile of another server.
    fn server<'a>(&'a self, flag: Option<&'a str>) -> Result<&'a str, CommandError> {
        let variable = self.environment.text(name::URL)?.or(self.environment.text(name::SOAT_BASE_URL)?);
        let message = match (flag.or(variable), self.saved_url()) {
            (Some(url), Some(saved)) if !is_same_server(url, saved) => format!(
                "the profile `{}` is for another server: to save this login in a profile of its own, pass `--profile NAME`",
                clean(&self.profile)
            ),
            (Some(url), _) | (None, Some(url)) => return Ok(url),
            (None, None) => {
                "there is no server to sign in to: pass `--base-url URL`, or `--username NAME` to log in \
                             with a password"
                    .to_owned()
            }
        };
        Err(CommandError::Argument(message))
    }
}

fn is_same_server(one: &str, other: &str) -> bool {
    let canonical = |url: &str| url.parse::<ServerUrl>().map(|url| url.to_string()).ok();
    canonical(one) == canonical(other)
}

/// Signs in through a browser, and saves the login. Its token is never printed.
pub(super) async fn login(arguments: &Login) -> Result<Exit, CommandError> {
    let configuration = Configuration::read()?;
    let Configuration { environment, profile, .. } = &configuration;
    let url = configuration.server(arguments.base_url.as_deref())?;
    let ca_cert =
        environment.path(name::CA_CERT).or_else(|| configuration.profiles.get(profile)?.ca_cert.clone());
    let saved_ca_cert = ca_cert.as_deref().map(ca_cert_path).transpose()?;
    let path = file(environment)?;
    let server = Remote::new(&context(), url, None, ca_cert.as_deref(), environment)?;
    let sign_in = DeviceSignIn::start(&server).await?;
    say(format_args!(
        "Open this address in a browser, on any machine:\n\n  {}\n\nSign in there, and type this code:\n\n  {}\n",
        clean(&sign_in.address),
        clean(&sign_in.user_code)
    ));
    let Some(login) = sign_in.finish().await? else {
        return Err(CommandError::Unavailable("the code has expired: run the command again".to_owned()));
    };
    // Read only now, since the file may have changed while the person was signing in.
    let mut profiles = read(&path)?;
    let entry = profiles.entry(profile.as_str()).or_insert_with(|| json!({}));
    entry["baseUrl"] = url.into();
    entry["token"] = login.access_token.into();
    if let Some(ca_cert) = saved_ca_cert
        && (environment.is_set(name::CA_CERT) || entry["caCert"].is_null())
    {
        entry["caCert"] = ca_cert.into();
    }
    write(&path, &Value::Object(profiles))?;
    let is_set = |names: [&str; 2]| names.iter().any(|name| environment.is_set(name));
    if is_set([name::URL, name::SOAT_BASE_URL]) && is_set([name::TOKEN, name::SOAT_TOKEN]) {
        notice::warn(
            "the token in the environment overrides this login: unset `FORMWORK_TOKEN` and `SOAT_TOKEN`",
        );
    }
    json::print(&json!({
        "name": login.name,
        "login_id": login.login_id,
        "expires_in": login.expires_in,
        "profile": profile,
        "base_url": url,
        "file": path,
    }))?;
    Ok(Exit::Done)
}

/// Ends the login at the server, and then removes it from the profile. If the server cannot be reached, the profile
/// keeps it, so that the command can be repeated.
pub(super) async fn logout(session: &Session) -> Result<Exit, CommandError> {
    let configuration = Configuration::read()?;
    let Configuration { environment, profile, .. } = &configuration;
    let destination = Destination::from_context(&context())?;
    let (url, token) = match &destination {
        Destination::Server { url, token, .. } => (Some(url.as_str()), token.as_ref()),
        Destination::Store { token, .. } => (None, token.as_ref()),
    };
    let Some(token) = token else {
        say(format_args!("You are not logged in."));
        json::print(&json!({ "success": true }))?;
        return Ok(Exit::Done);
    };
    // The file is absent if there is no home directory.
    let path = file(environment).ok();
    let mut saved = path.as_deref().map(read).transpose()?.unwrap_or_default();
    // The profile is changed only if it holds the token that is in use.
    let entry = saved.get_mut(profile).and_then(Value::as_object_mut);
    let entry =
        entry.filter(|entry| entry.get("token").and_then(Value::as_str) == Some(token.expose().as_str()));
    let is_its_server =
        url.zip(configuration.saved_url()).is_none_or(|(url, saved)| is_same_server(url, saved));
    match session.client().delete_login("current").await {
        // The login has ended already, unless the profile's token went to a server that never knew it.
        Err(error)
            if error.api().is_some_and(|error| error.status == 401) && (entry.is_none() || is_its_server) => {
        }
        ended => ended?,
    }
    if let (Some(entry), Some(path)) = (entry, &path) {
        entry.shift_remove("token");
        write(path, &Value::Object(saved))?;
    }
    json::print(&json!({ "success": true }))?;
    Ok(Exit::Done)
}
