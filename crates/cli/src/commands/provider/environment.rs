//! The environment variables that a provider gets.

use crate::error::ProviderError;
use formwork_config::is_private_variable;

/// The variables that every provider gets, besides the `PATH`, `HOME`, `TMPDIR` and `LANG` that all plugins get.
#[rustfmt::skip]
pub(super) const COMMON: &[&str] = &[
    "USER", "XDG_CONFIG_HOME", "SSL_CERT_FILE", "SSL_CERT_DIR", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY",
    "http_proxy", "https_proxy", "all_proxy", "no_proxy",
];

/// Providers that read variables which are not named after them.
const CONVENTIONS: &[(&[&str], &[&str])] = &[
    (&["alicloud"], &["ALIBABA_CLOUD_*"]),
    (&["awscc"], &["AWS_*"]),
    (&["azapi", "azuread", "azurerm"], &["ARM_*", "AZURE_*"]),
    (&["datadog"], &["DD_*"]),
    (&["digitalocean"], &["SPACES_*"]),
    (&["github"], &["GH_*"]),
    (&["google", "google-beta"], &["GOOGLE_*", "GCLOUD_*", "CLOUDSDK_*"]),
    (&["helm", "kubectl", "kubernetes"], &["KUBE_*", "KUBECONFIG", "KUBERNETES_*"]),
    (&["newrelic"], &["NEW_RELIC_*"]),
    (&["openstack"], &["OS_*"]),
    (&["postgresql"], &["PG*"]),
    (&["scaleway"], &["SCW_*"]),
];

/// The variables that are specific to a provider, with those that the user adds.
pub(super) fn specific(provider: &str, added: &[String]) -> Vec<String> {
    let own = format!("{}_*", provider.to_ascii_uppercase().replace('-', "_"));
    let usual = CONVENTIONS.iter().filter(|(providers, _)| providers.contains(&provider)).flat_map(|it| it.1);
    let mut all = Vec::new();
    for name in std::iter::once(own).chain(usual.map(|&name| name.to_owned())).chain(added.iter().cloned()) {
        if !all.contains(&name) {
            all.push(name);
        }
    }
    all
}

/// All variables of a provider.
pub(super) fn all(provider: &str, added: &[String]) -> Vec<String> {
    specific(provider, added).into_iter().chain(COMMON.iter().map(|&name| name.to_owned())).collect()
}

/// Checks a name, or a prefix followed by `*`, that the user adds.
pub(super) fn check(pattern: &str) -> Result<(), ProviderError> {
    let name = pattern.split('=').next().unwrap_or_default();
    let stem = name.strip_suffix('*').unwrap_or(name);
    let why = if name != pattern {
        "pass only its name, and set its value in the environment"
    } else if stem.is_empty() || !stem.chars().all(|it| it.is_ascii_alphanumeric() || it == '_') {
        "it is neither a name nor a prefix followed by `*`"
    } else if is_private_variable(stem) {
        "it is reserved for Formwork"
    } else {
        return Ok(());
    };
    Err(ProviderError::Variable { name: name.to_owned(), why })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_gets_its_own_prefix_and_those_of_its_conventions() {
        assert_eq!(specific("aws", &[]), ["AWS_*"]);
        assert_eq!(specific("postgresql", &["PG*".to_owned(), "X".to_owned()]), ["POSTGRESQL_*", "PG*", "X"]);
    }

    #[test]
    fn only_names_and_prefixes_can_be_added_and_no_value_is_repeated() {
        assert!(check("VAULT_TOKEN").is_ok() && check("MY_*").is_ok());
        for pattern in ["*", "", "A B", "FORMWORK_*", "JWT_SECRET", "TOKEN=canary"] {
            let error = check(pattern).expect_err(pattern).to_string();
            assert!(!error.contains("canary"), "{error}");
        }
    }
}
