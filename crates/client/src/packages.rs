//! Where packages come from.

use super::settings::Effective;
use super::user_settings::Person;
use super::{PklError, environment};
use crate::args::PklHost;
use crate::commands::project::addresses::NeverOwnHost;
use crate::session::proxies;
use crate::ui::{say, text};
use formwork_config::Environment;
use formwork_forma::mirror::FormaeMirror;
use formwork_http::Proxies;
use formwork_pkl_http::{HttpClient, Options};
use formwork_plugin_host::PackageSource;
use pkl_project::{Cache, Client, FetchError, Note, Packages, Rewriting};
use std::path::Path;
use std::sync::{Arc, OnceLock};

/// Packages as the settings say. What happens is said on stderr, if somebody wants to know.
///
/// # Errors
/// The proxy isn't one.
pub(super) fn packages(settings: &Effective, verbose: bool) -> Result<Packages, PklError> {
    let mut packages = Packages::new(client(settings)?, settings.cache.clone().map(Cache::new));
    if settings.mirrors {
        packages = packages.mirror(Arc::new(FormaeMirror::new()));
    }
    Ok(packages.notes(Arc::new(move |note| tell(note, verbose))))
}

/// The packages that plugins' schemas depend on: from the user's Pkl cache, or downloaded into it.
pub(crate) fn for_schemas() -> PackageSource {
    let cache = environment::shared("cache").map(Cache::new);
    PackageSource::new(Packages::new(Arc::new(UserClient(OnceLock::new())), cache))
}

/// A client with the user's Pkl settings, which are read at the first download.
struct UserClient(OnceLock<Result<Arc<dyn Client>, String>>);

impl Client for UserClient {
    fn get(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError> {
        let made = || {
            let directory = Path::new("/");
            client(&Effective::new(&PklHost::default(), directory, None, &Person::load(None, directory)?))
        };
        match self.0.get_or_init(|| made().map_err(|error: PklError| error.to_string())) {
            Ok(client) => client.get(url, limit),
            Err(reason) => Err(FetchError::Failed { url: url.to_owned(), reason: reason.clone() }),
        }
    }
}

fn client(settings: &Effective) -> Result<Arc<dyn Client>, PklError> {
    let proxies = match &settings.proxy {
        Some(address) => Proxies::fixed(address, &settings.no_proxy)?,
        None => proxies(&Environment::from_process()).except(settings.no_proxy.iter().map(String::as_str)),
    };
    let options = Options {
        authorities: settings.authorities.clone(),
        proxies,
        timeout: None,
        headers: settings.headers.checked()?,
    };
    let client = Arc::new(NeverOwnHost(Arc::new(HttpClient::new(options))));
    Ok(Arc::new(Rewriting::new(client, settings.rewrites.clone())))
}

fn tell(note: &Note, verbose: bool) {
    match note {
        Note::Mirrored(id) if verbose => {
            say(format_args!(
                "pkl: package `{}` is served from a mirror, without verification",
                text::lines(&id.to_string())
            ));
        }
        Note::Mirrored(_) => {}
        Note::Replaced(path) => say(format_args!(
            "pkl: `{}` in the package cache was damaged and has been downloaded again",
            text::lines(&path.display().to_string())
        )),
    }
}
