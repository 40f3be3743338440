//! The places to search for a provider, from the flags and the environment.

use super::tokens;
use crate::args::ProviderSources;
use crate::error::ProviderError;
use crate::ui::say;
use formwork_config::{Environment, name};
use formwork_diagnostics::clean;
use formwork_http::{Client, Roots, parse_url, with_causes};
use formwork_provider_install::{Address, CliConfig, Method, Notice, Source, Web};
use std::path::{Path, PathBuf};

/// The directory in which `terraform init` and `tofu init` put a configuration's providers.
const TERRAFORM_PROVIDERS: &str = ".terraform/providers";

/// The mirrors that the user names.
pub(super) fn mirrors(flags: &ProviderSources) -> Result<Vec<Source>, ProviderError> {
    let source = |text: &String| match parse_url(text) {
        Some(url) => Ok(Source::Mirror(url)),
        None if Path::new(text).is_dir() => Ok(Source::Directory(text.into())),
        None => Err(ProviderError::Source {
            flag: "--mirror",
            value: text.clone(),
            expected: "a directory or a URL",
        }),
    };
    flags.mirror.iter().map(source).collect()
}

/// The directories in which Terraform keeps the providers that it has downloaded. Its plugin cache holds whatever any
/// project once used, so it counts only if a lock file has the checksums of the wanted version.
pub(super) fn caches(directory: &Path, environment: &Environment, is_locked: bool) -> Vec<Source> {
    let shared = if is_locked { environment.path(name::TF_PLUGIN_CACHE_DIR) } else { None };
    let paths = [Some(directory.join(TERRAFORM_PROVIDERS)), shared];
    paths.into_iter().flatten().filter(|path| path.is_dir()).map(Source::Directory).collect()
}

/// Terraform's or OpenTofu's CLI configuration file, if there is one.
pub(super) fn cli_config_file(environment: &Environment) -> Option<PathBuf> {
    let usual =
        [(name::HOME, ".tofurc"), (name::HOME, ".terraformrc"), (name::XDG_CONFIG_HOME, "opentofu/tofurc")];
    let mut usual =
        usual.into_iter().filter_map(|(variable, file)| Some(environment.path(variable)?.join(file)));
    // As for Terraform, a named file that is missing or is `/dev/null` means that there is none.
    environment
        .path(name::TF_CLI_CONFIG_FILE)
        .or_else(|| usual.find(|path| path.is_file()))
        .filter(|path| path.is_file())
}

/// The mirrors and the registry that the CLI configuration has for a provider, unless `--registry` overrides it.
/// The error, if there is one, is for the case that none of them has the provider.
pub(super) fn configured(
    flags: &ProviderSources,
    address: &Address,
    environment: &Environment,
    may_use_registry: bool,
) -> Result<(Vec<Source>, Option<ProviderError>), ProviderError> {
    let file = if flags.registry.is_none() { cli_config_file(environment) } else { None };
    let methods = file.as_deref().map(CliConfig::read).transpose()?.unwrap_or_default().methods(address);
    let excluded = || {
        let file = file.as_deref().map_or_default(|path| path.display().to_string());
        ProviderError::NoMethod { provider: address.to_string(), file }
    };
    let mut sources = Vec::new();
    for method in &methods {
        match method {
            Method::Mirror(source) => sources.push(source.clone()),
            Method::Direct if may_use_registry => sources.push(registry(flags, address)?),
            Method::Direct => {}
        }
    }
    Ok((sources, methods.is_empty().then(excluded)))
}

/// A provider's registry.
fn registry(flags: &ProviderSources, address: &Address) -> Result<Source, ProviderError> {
    let text = flags.registry.clone().unwrap_or_else(|| format!("https://{}", address.host()));
    let url =
        parse_url(&text).ok_or(ProviderError::Source { flag: "--registry", value: text, expected: "a URL" });
    url.map(Source::Registry)
}

/// The HTTP client for these sources, with the user's tokens.
pub(crate) fn web(sources: &[Source], environment: &Environment) -> Web {
    let client =
        Client::new(formwork_client::settings::proxies(environment).except_loopback(), Roots::default());
    let tokens = tokens::all(sources, environment);
    let oci_logins = tokens::oci_logins(sources, environment);
    Web { client, tokens, oci_logins, listener: Some(print_notice), ..Web::default() }
}

fn print_notice(notice: Notice<'_>) {
    let line = match notice {
        Notice::Retry { error, pause } => {
            format!("{}; trying again in {} s", with_causes(error), pause.as_secs_f32())
        }
        Notice::Progress { file, received, total } => {
            let total = total.map_or_default(|total| format!(" of {}", total.div_ceil(1_000_000)));
            return say(format_args!("downloading {}: {}{total} MB", clean(file), received / 1_000_000));
        }
        Notice::Warning { provider, text } => format!("the registry says of {provider}: {text}"),
    };
    say(format_args!("warning: {}", clean(&line)));
}
