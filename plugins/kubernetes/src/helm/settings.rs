//! Reads and checks the properties of a `Chart`, and turns them into arguments of `helm template`.

use super::release::Crds;
use super::store::Remote;
use crate::capabilities::Capabilities;
use crate::sources::{Request, error};
use formwork_core_model::{Diagnostic, Path, Segment};
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::PathBuf;

/// Helm's limit, which leaves room for the suffixes in the names of objects.
const LONGEST_NAME: usize = 53;

/// The place of a chart.
pub(super) enum Origin {
    Local(PathBuf),
    Remote(Remote),
}

/// The checked properties of a `Chart`, other than its `values` and `rules`.
pub(super) struct Settings {
    pub(super) origin: Origin,
    pub(super) version: Option<String>,
    pub(super) release: String,
    pub(super) namespace: String,
    pub(super) values_files: Vec<PathBuf>,
    pub(super) kube_version: Option<String>,
    pub(super) api_versions: Vec<String>,
    pub(super) crds: Crds,
    pub(super) has_hooks: bool,
    pub(super) timeout_seconds: u64,
    pub(super) adopts: bool,
    pub(super) rerun: String,
    pub(super) regenerate: BTreeMap<String, String>,
}

/// A property that must be plain; its type's default if it is not set.
fn setting<T: DeserializeOwned + Default>(request: &Request<'_>, name: &str) -> Result<T, Diagnostic> {
    let Some(value) = request.settings.child(&Segment::Key(name.into())) else { return Ok(T::default()) };
    let Some(plain) = value.into_plain() else {
        let (reason, hint) = match name {
            "repoURL" | "chart" => (
                "formwork.lock and Helm's command line show it",
                "log in with `helm registry login HOST`, or run `helm repo add REPO URL` and set `chart = \"REPO/NAME\"`",
            ),
            _ => {
                ("it is used in the clear", "write the value itself; only `values` and `rules` take secrets")
            }
        };
        return Err(
            error(name, format!("`{name}` cannot contain a secret or a reference: {reason}")).hint(hint)
        );
    };
    let read = serde_json::from_value(plain).ok();
    read.ok_or_else(|| error(name, format!("`{}` must be a plain value", Path::of([name]))))
}

impl Settings {
    /// Reads and checks the settings. The release is named after the chart's label unless `releaseName` is set.
    pub(super) fn from_request(request: &Request<'_>) -> Result<Self, Diagnostic> {
        let named: Option<String> = setting(request, "releaseName")?;
        let release = named.clone().unwrap_or_else(|| request.label.to_owned());
        if !is_release_name(&release) {
            let message = format!("`{release}` cannot be the name of a release");
            return Err(error(if named.is_some() { "releaseName" } else { "" }, message).hint(format!(
                "set `releaseName` to at most {LONGEST_NAME} lower-case letters, digits, dots and hyphens"
            )));
        }
        let files: Vec<String> = setting(request, "valuesFiles")?;
        if let Some(missing) = files.iter().find(|file| !request.directory.join(file).is_file()) {
            let hint = "a path is relative to the project's directory";
            return Err(error("valuesFiles", format!("There is no file `{missing}`")).hint(hint));
        }
        let version: Option<String> = setting(request, "version")?;
        Ok(Self {
            origin: origin(request, version.clone())?,
            version,
            release,
            namespace: request.namespace.unwrap_or("default").to_owned(),
            values_files: files.iter().map(|file| request.directory.join(file)).collect(),
            kube_version: setting(request, "kubeVersion")?,
            api_versions: api_versions(request)?,
            crds: setting(request, "crds")?,
            has_hooks: !setting::<bool>(request, "disableHooks")?,
            timeout_seconds: setting(request, "timeoutSeconds")?,
            adopts: setting(request, "adopt")?,
            rerun: setting(request, "rerun")?,
            regenerate: setting(request, "regenerate")?,
        })
    }

    /// The arguments of `helm template`. The values come last, from the standard input.
    pub(super) fn arguments(&self, chart: &std::path::Path, capabilities: &Capabilities) -> Vec<OsString> {
        let mut arguments = vec![
            "template".to_owned(),
            format!("--namespace={}", self.namespace),
            format!("--kube-version={}", capabilities.version),
        ];
        arguments.extend(capabilities.apis.iter().map(|entry| format!("--api-versions={entry}")));
        // Helm reads this flag as comma-separated values.
        let quoted = |file: &PathBuf| format!("--values=\"{}\"", file.to_string_lossy().replace('"', "\"\""));
        arguments.extend(self.values_files.iter().map(quoted));
        arguments.extend(["--values=-".to_owned(), self.release.clone()]);
        arguments.into_iter().map(OsString::from).chain([chart.into()]).collect()
    }
}

/// The entries of `apiVersions`. As on Helm's command line, commas separate them too.
fn api_versions(request: &Request<'_>) -> Result<Vec<String>, Diagnostic> {
    let listed: Vec<String> = setting(request, "apiVersions")?;
    let entries = listed.iter().flat_map(|text| text.split(',')).filter(|entry| !entry.is_empty());
    Ok(entries.map(str::to_owned).collect())
}

/// Whether Helm accepts a name for a release: lower-case DNS labels, separated by dots.
fn is_release_name(name: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_label = |part: &str| {
        part.starts_with(is_plain)
            && part.ends_with(is_plain)
            && part.chars().all(|letter| is_plain(letter) || letter == '-')
    };
    name.len() <= LONGEST_NAME && name.split('.').all(is_label)
}

/// Decides from `chart` and `repoURL` where a chart comes from. `constraint` is its version or range of versions.
fn origin(request: &Request<'_>, constraint: Option<String>) -> Result<Origin, Diagnostic> {
    let chart: String = setting(request, "chart")?;
    let repository: Option<String> = setting(request, "repoURL")?;
    let (name, url) = repository.as_ref().map_or(("chart", &chart), |url| ("repoURL", url));
    // Without a URL, the chart is a local path, or `REPO/NAME` in a repository that was added to Helm.
    let Some((scheme, rest)) = url.split_once("://") else {
        let path = std::path::absolute(request.directory.join(&chart)).ok().filter(|path| path.exists());
        return match (path, &repository) {
            (_, Some(_)) => Err(error(name, "`repoURL` must begin with `https://`, `http://` or `oci://`")),
            (Some(path), None) => Ok(Origin::Local(path)),
            (None, None) if chart.matches('/').count() == 1 && !chart.starts_with(['.', '/']) => {
                Ok(Origin::Remote(Remote { chart, repository, constraint, plain_http: false }))
            }
            (None, None) => Err(error(name, format!("There is no chart at `{chart}`")).hint(
                "a path is relative to the project's directory; for a chart in a repository, set `repoURL`",
            )),
        };
    };
    if rest.split('/').next().is_some_and(|host| host.contains('@')) || rest.contains('?') {
        return Err(error(
            name,
            "A chart's URL cannot have credentials or a query, since formwork.lock records it",
        )
        .hint("log in with `helm registry login`, or with `helm repo add` and `chart = \"REPO/NAME\"`"));
    }
    if repository.is_some() && chart.contains("://") {
        return Err(error("chart", "With `repoURL`, `chart` must be only the chart's name"));
    }
    let plain_http = scheme == "oci" && setting::<bool>(request, "plainHttp")?;
    Ok(Origin::Remote(Remote { chart, repository, constraint, plain_http }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_core_model::{Expr, ExprLeaf, Secret};
    use serde_json::json;

    #[test]
    fn a_secret_setting_is_refused_with_a_way_out() {
        for (name, advice) in [
            ("repoURL", "helm repo add"),
            ("chart", "helm repo add"),
            ("version", "`values`"),
            ("releaseName", "`values`"),
        ] {
            let mut settings = Expr::from(
                json!({"repoURL": "https://a.test/canary", "chart": "canary", "version": "canary", "releaseName": "canary"}),
            );
            settings.replace_plain(&Path::of([name]), |value| ExprLeaf::Secret(Secret::new(value)));
            let request = Request {
                label: "shop",
                stack: "s",
                settings: &settings,
                secret_settings: &[],
                namespace: None,
                minor: 34,
                directory: std::path::Path::new("."),
                command: "apply",
                target_config: None,
            };
            let Err(refusal) = Settings::from_request(&request) else { panic!("`{name}` was accepted") };
            assert!(refusal.message.starts_with(&format!("`{name}` cannot contain a secret")), "{refusal:?}");
            let shown = format!("{refusal:?}");
            assert!(shown.contains(advice) && !shown.contains("canary"), "{shown}");
        }
    }
}
