//! The sources of Pkl packages: the cache, downloads and the built-in mirror.

use crate::addresses::NeverOwnHost;
use crate::confinement::NoNetwork;
use crate::context::{Context, Notice};
use crate::error::EvalError;
use crate::settings::effective::Effective;
use crate::settings::user_settings::UserSettings;
use crate::settings::{EvalOptions, environment, proxies};
use formwork_config::Environment;
use formwork_forma::mirror::FormaeMirror;
use formwork_http::Proxies;
use formwork_pkl_http::{HttpClient, Options};
use formwork_plugin_host::PackageSource;
use pkl_project::{Cache, Client, FetchError, Note, Packages, Rewriting};
use std::path::Path;
use std::sync::{Arc, OnceLock};

/// Creates the package source for these settings. With `verbose`, each use of a mirror is reported.
///
/// # Errors
/// The proxy's address or an HTTP header is invalid.
pub(crate) fn packages(
    context: &Context,
    settings: &Effective,
    verbose: bool,
) -> Result<Packages, EvalError> {
    let client: Arc<dyn Client> =
        if context.confinement.is_some() { Arc::new(NoNetwork) } else { client(settings)? };
    let mut packages = Packages::new(client, settings.cache.clone().map(Cache::new));
    if settings.mirrors {
        packages = packages.mirror(Arc::new(FormaeMirror::new()));
    }
    let context = context.clone();
    Ok(packages.notes(Arc::new(move |note| report(&context, note, verbose))))
}

/// The packages that plugins' schemas depend on: from the user's Pkl cache, or downloaded into it.
pub fn for_schemas() -> PackageSource {
    let cache = environment::shared("cache").map(Cache::new);
    PackageSource::new(Packages::new(Arc::new(UserClient(OnceLock::new())), cache))
}

/// The same packages, as far as the cache has them.
pub(crate) fn cached_for_schemas() -> PackageSource {
    PackageSource::new(Packages::new(Arc::new(NoNetwork), environment::shared("cache").map(Cache::new)))
}

/// A client with the user's Pkl settings, which are read at the first download.
struct UserClient(OnceLock<Result<Arc<dyn Client>, String>>);

impl Client for UserClient {
    fn get(&self, url: &str, limit: u64) -> Result<Vec<u8>, FetchError> {
        let create = || {
            let directory = Path::new("/");
            client(&Effective::new(
                &EvalOptions::default(),
                directory,
                None,
                &UserSettings::load(None, directory)?,
            ))
        };
        match self.0.get_or_init(|| create().map_err(|error: EvalError| error.to_string())) {
            Ok(client) => client.get(url, limit),
            Err(reason) => Err(FetchError::Failed { url: url.to_owned(), reason: reason.clone() }),
        }
    }
}

/// Creates the HTTP client for downloading packages, with the proxy, headers and URL rewrites of the settings.
fn client(settings: &Effective) -> Result<Arc<dyn Client>, EvalError> {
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

/// Tells the observer that a package was taken from the mirror, or was damaged and downloaded again.
fn report(context: &Context, note: &Note, verbose: bool) {
    match note {
        Note::Mirrored(id) if verbose => context.notify(Notice::MirroredPackage(id)),
        Note::Mirrored(_) => {}
        Note::Replaced(path) => context.notify(Notice::DamagedPackage(path)),
    }
}
