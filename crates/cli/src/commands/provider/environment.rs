//! Chooses the environment variables that are passed to a Terraform provider's process.

use crate::error::ProviderError;
use formwork_config::is_private_variable;

/// The variables that every provider gets, besides the `PATH`, `HOME`, `TMPDIR` and `LANG` that all plugins get.
#[rustfmt::skip]
pub(super) const COMMON: &[&str] = &[
    "USER", "XDG_CONFIG_HOME", "SSL_CERT_FILE", "SSL_CERT_DIR", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY",
    "http_proxy", "https_proxy", "all_proxy", "no_proxy",
];

/// The variables with which a job of GitHub Actions or Azure Pipelines requests its identity token. Their holder can act
/// as the job anywhere, so only providers that document them get them by name.
const JOB_TOKEN: &[&str] =
    &[GITHUB_BEARER, "ACTIONS_ID_TOKEN_REQUEST_URL", "SYSTEM_OIDCREQUESTURI", "SYSTEM_ACCESSTOKEN"];
/// The GitHub Actions variable that Formwork also logs in with. No pattern with `*` selects it.
const GITHUB_BEARER: &str = "ACTIONS_ID_TOKEN_REQUEST_TOKEN";
/// Every variable but Formwork's own. A kubeconfig's credential program may read any, as it does under kubectl.
const EVERYTHING: &str = "*";

/// Providers that read variables which are not named after them.
const CONVENTIONS: &[(&[&str], &[&str])] = &[
    (&["alicloud"], &["ALIBABA_CLOUD_*"]),
    (&["aws"], &["TF_AWS_*"]),
    (&["awscc"], &["AWS_*"]),
    (&["azapi", "azuread", "azuredevops", "azurerm"], &["ARM_*", "AZURE_*"]),
    (&["azapi", "azuread", "azuredevops", "azurerm"], JOB_TOKEN),
    (&["azapi", "azuredevops"], &["AZURESUBSCRIPTION_SERVICE_CONNECTION_ID"]),
    (&["azuredevops"], &["AZDO_*"]),
    (&["datadog"], &["DD_*"]),
    (&["digitalocean"], &["SPACES_*"]),
    (&["github"], &["GH_*"]),
    (&["google", "google-beta"], &["GOOGLE_*", "GCLOUD_*", "CLOUDSDK_*", "USER_PROJECT_OVERRIDE"]),
    (&["helm", "kubectl", "kubernetes"], &[EVERYTHING]),
    (&["ibm"], &["IC_*", "IBMCLOUD_*", "IAAS_CLASSIC_*"]),
    (&["mongodbatlas"], &["MONGODB_ATLAS_*", "MCLI_*"]),
    (&["newrelic"], &["NEW_RELIC_*"]),
    (&["openstack"], &["OS_*"]),
    (&["postgresql"], &["PG*"]),
    (&["proxmox"], &["PM_*", "SSH_AUTH_SOCK"]),
    (&["rancher2"], &["RANCHER_*"]),
    (&["scaleway"], &["SCW_*"]),
    (&["yandex"], &["YC_*"]),
];

/// The variables that are specific to a provider, with those that the user adds.
pub(super) fn specific(provider: &str, added: &[String]) -> Vec<String> {
    let prefix = format!("{}_", provider.to_ascii_uppercase().replace('-', "_"));
    // A provider gets `NAME_*`, unless that prefix would cover a variable of the CI job's token.
    let own = (!JOB_TOKEN.iter().any(|name| name.starts_with(&prefix))).then(|| format!("{prefix}*"));
    let usual = CONVENTIONS
        .iter()
        .filter(|(providers, _)| providers.contains(&provider))
        .flat_map(|(_, variables)| *variables);
    let mut all = Vec::new();
    for name in own.into_iter().chain(usual.map(|&name| name.to_owned())).chain(added.iter().cloned()) {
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
    } else if stem.is_empty() || !stem.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
        "it is neither a name nor a prefix followed by `*`"
    } else if name == GITHUB_BEARER {
        "it also logs in to Formwork, so only the providers of Azure get it; copy its value to another variable"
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
        assert_eq!(specific("aws", &[]), ["AWS_*", "TF_AWS_*"]);
        assert_eq!(specific("postgresql", &["PG*".to_owned(), "X".to_owned()]), ["POSTGRESQL_*", "PG*", "X"]);
    }

    #[test]
    fn a_jobs_token_goes_only_to_providers_that_document_it() {
        let count = |provider: &str, added: &[String]| {
            let patterns = all(provider, added);
            let matches = |name: &str, pattern: &str| {
                pattern.strip_suffix('*').map_or(pattern == name, |stem| name.starts_with(stem))
            };
            JOB_TOKEN.iter().filter(|name| patterns.iter().any(|pattern| matches(name, pattern))).count()
        };
        let azure = ["azapi", "azuread", "azuredevops", "azurerm"];
        let known = CONVENTIONS
            .iter()
            .filter(|(_, variables)| !variables.contains(&EVERYTHING))
            .flat_map(|(providers, _)| *providers)
            .copied();
        for provider in known.chain(["aws", "external", "actions", "system"]) {
            assert_eq!(count(provider, &[]), if azure.contains(&provider) { 4 } else { 0 }, "{provider}");
        }
        assert_eq!(count("system", &["SYSTEM_*".to_owned()]), 2);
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
