//! Renders a kustomization with the user's `kubectl`.

use super::files::{shown, unreadable};
use super::program::{self, Failure};
use super::{Document, Rendered, Renderer, Request, error, objects, problem, unstable};
use crate::capabilities::Capabilities;
use crate::helm::RenderContext;
use crate::manifests::{self, Manifest};
use formwork_core_model::Diagnostic;
use std::collections::HashSet;
use std::path::Path;
use std::process::Command;

/// The names that Kustomize accepts for its file.
const NAMES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];

/// The phrases of Kustomize's messages that are shown. Any other text may quote a Secret.
const CAUSES: &[&str] = &[
    "cannot unmarshal",
    "could not find expected",
    "could not parse values file",
    "cycle detected",
    "did not find expected",
    "doc is missing path",
    "executable file not found",
    "execution error at",
    "failed to find unique target for patch",
    "found character that cannot start any token",
    "invalid Kustomization",
    "invalid literal source",
    "invalid map key",
    "invalid utf8",
    "is not a valid chart repository or cannot be reached",
    "is not a valid key name",
    "is not in or below",
    "key name or file path contains '='",
    "kustomization.yaml is empty",
    "loading KV pairs",
    "mapping values are not allowed",
    "may not add resource",
    "missing kind",
    "missing metadata.name",
    "no repo specified for pull",
    "no such file or directory",
    "permission denied",
    "this plugin requires helm V3",
    "unable to find one of 'kustomization.yaml'",
    "unable to parse SM or JSON patch",
    "unknown anchor",
    "unknown shorthand flag",
];

/// The phrases that are shown with their next word, which names a file, a line, a field or an object.
const BEFORE_NAME: &[&str] = &[
    "already registered id:",
    "json: unknown field",
    "lstat",
    "no matches for Id",
    "resources from",
    "trouble configuring builtin",
    "yaml: line",
];

/// The renderer of `sources.Kustomization`.
pub(super) struct Kustomize;

impl Renderer for Kustomize {
    fn render(
        &self,
        request: &Request<'_>,
        _: &Capabilities,
        _: &RenderContext,
    ) -> Result<Rendered, Vec<Diagnostic>> {
        render(request).map_err(|mistake| vec![mistake])
    }

    /// Checks the fields that differ between renderings, if Helm is enabled, and applies Helm's annotations.
    fn arrange(
        &self,
        request: &Request<'_>,
        mut documents: Vec<Document>,
    ) -> Result<Vec<Document>, Vec<Diagnostic>> {
        if request.is_set("enableHelm") {
            unstable::check(&mut documents)?;
        }
        objects::with_helms_annotations(documents)
    }
}

/// Checks the kustomization's folder, and builds it.
fn render(request: &Request<'_>) -> Result<Rendered, Diagnostic> {
    let path = request.text("path").ok_or_else(|| {
        error("path", "`path` cannot contain a secret or a reference").hint("write the folder's path itself")
    })?;
    let directory = request.directory.join(path);
    directory.metadata().map_err(|cause| unreadable(&directory, &cause))?;
    let name = shown(&directory);
    if !NAMES.iter().any(|file| directory.join(file).is_file()) {
        let mistake = error("path", format!("`{name}` is not a folder with a `{}`", NAMES[0]));
        return Err(mistake.hint("name that file's folder; for plain YAML, use `sources.Manifests`"));
    }
    let enables_helm = request.is_set("enableHelm");
    let mut objects = build(&directory, enables_helm)?;
    if enables_helm {
        // Charts may generate random values. A second build shows which fields differ.
        let again = build(&directory, enables_helm)?;
        if again.len() != objects.len() {
            let message = format!("The number of objects in `{name}` is different at each rendering");
            return Err(error("enableHelm", message)
                .hint("set the value that decides it in the chart's `valuesInline`"));
        }
        for (own, other) in objects.iter_mut().zip(&again) {
            unstable::flag(&mut own.object, &other.object);
        }
    }
    Ok(Rendered { documents: objects.into_iter().map(Document::rendered).collect(), ..Rendered::default() })
}

/// Runs `kubectl kustomize` once.
fn build(directory: &Path, enables_helm: bool) -> Result<Vec<Manifest>, Diagnostic> {
    let name = shown(directory);
    let mut command = Command::new("kubectl");
    command.env_remove(formwork_plugin::wire::variable::KEY);
    command.arg("kustomize");
    if enables_helm {
        // Helm gets no cluster, and the same time zone on every machine, as it does for a chart.
        command.arg("--enable-helm").env("KUBECONFIG", "/dev/null").env("TZ", "UTC");
    }
    command.arg("--").arg(directory);
    let output = program::run(command, None).map_err(|failure| {
        let mistake = error("path", format!("Cannot render the kustomization `{name}`: `kubectl` {failure}"));
        match failure {
            Failure::Missing => mistake.hint("install it: https://kubernetes.io/docs/tasks/tools/"),
            Failure::Failed { stderr } if !enables_helm && stderr.contains("--enable-helm") => {
                error("path", format!("The kustomization `{name}` has `helmCharts`, which need `enableHelm = true`"))
                    .hint("set that only if you trust the kustomization and its bases")
            }
            Failure::Failed { stderr } => {
                let message = format!("{}: {}", mistake.message, without_input(&stderr));
                let hint = if enables_helm {
                    format!(
                        "`kubectl kustomize --enable-helm {name}` shows all of it. It needs `helm` on the `PATH`, and \
                         Kustomize up to 5.7 needs Helm 3"
                    )
                } else {
                    format!("`kubectl kustomize {name}` shows all of it")
                };
                Diagnostic { message, ..mistake }.hint(hint)
            }
            _ => mistake,
        }
    })?;
    manifests::read(&format!("the output of `kubectl kustomize {name}`"), &output)
        .map_err(|mistake| problem(&mistake, false))
}

/// The parts of Kustomize's error that are known not to be its input, in their order.
fn without_input(stderr: &str) -> String {
    let mut parts: Vec<(usize, String)> =
        CAUSES.iter().filter_map(|&words| Some((stderr.find(words)?, words.to_owned()))).collect();
    // The missing file of a generator may be a value that was meant for `literals`.
    for &words in
        BEFORE_NAME.iter().filter(|words| **words != "lstat" || !stderr.contains("loading KV pairs"))
    {
        for (at, _) in stderr.match_indices(words) {
            parts.extend(name_at(&stderr[at + words.len()..]).map(|name| (at, format!("{words} `{name}`"))));
        }
    }
    if parts.is_empty() {
        return "its message is not shown, since it may quote a Secret".to_owned();
    }
    parts.sort_unstable();
    let mut seen = HashSet::new();
    let kept: Vec<&str> =
        parts.iter().map(|(_, part)| part.as_str()).filter(|part| seen.insert(*part)).collect();
    kept.join(": ")
}

/// The word after the space that a text begins with, if it has only the characters of a name.
fn name_at(text: &str) -> Option<&str> {
    const QUOTES: [char; 3] = ['\'', '"', '\\'];
    let word = text.strip_prefix(' ')?.split_whitespace().next()?;
    let name = word.trim_end_matches([':', ';']).trim_matches(QUOTES);
    let is_plain = name.chars().all(|character| character.is_alphanumeric() || "._-/[]".contains(character));
    (is_plain && !name.is_empty()).then_some(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_cause_and_loses_its_input() {
        for (printed, expected) in [
            (
                "error: loading KV pairs: literal sources [canary]: invalid literal source canary\n",
                "loading KV pairs: invalid literal source",
            ),
            (
                "# Warning: old\nerror: trouble configuring builtin PatchTransformer with config: `\npatch: |\n  \
                 a: canary\n`: unable to parse SM or JSON patch from [patch: \"a: canary\"]\n",
                "trouble configuring builtin `PatchTransformer`: unable to parse SM or JSON patch",
            ),
            (
                "error: accumulating resources from 't.yaml': yaml: line 4: unknown anchor 'canary'\n",
                "resources from `t.yaml`: yaml: line `4`: unknown anchor",
            ),
            (
                "error: lstat a.yaml: no such file or directory: lstat a.yaml: no such file or directory\n",
                "lstat `a.yaml`: no such file or directory",
            ),
            (
                "error: loading KV pairs: file sources: [a=canary]: lstat /app/canary: no such file or directory\n",
                "loading KV pairs: no such file or directory",
            ),
            (
                "error: accumulating resources from 'https://canary@a.test/b': permission denied\n",
                "permission denied",
            ),
            (
                "error: a new complaint about canary\n",
                "its message is not shown, since it may quote a Secret",
            ),
        ] {
            assert_eq!(without_input(printed), expected);
        }
    }
}
