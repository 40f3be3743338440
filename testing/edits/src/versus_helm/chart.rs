//! A copy of a chart, and Helm's commands on it.

use super::hooks::is_hook;
use super::side::{Side, normalised};
use super::values::{Editor, Values};
use super::{Failure, MINOR};
use crate::Error;
use crate::kubernetes::objects::Objects;
use formwork_rig::{Part, close_environment, output_of};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub(super) const RELEASE: &str = "demo";
/// The kinds that neither tool installs, since they would send the API server to a pod.
const LEFT_OUT: [&str; 3] = ["APIService", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"];
/// Helm's post-renderer, which drops the documents of those kinds.
const POST_RENDERER: &str = r#"#!/bin/sh
exec awk '
  /^---/ { if (!dropped) printf "%s", document; document = ""; dropped = 0 }
  /^kind: *"?(APIService|(Mutating|Validating)WebhookConfiguration)/ { dropped = 1 }
  { document = document $0 "\n" }
  END { if (!dropped) printf "%s", document }'
"#;
/// Helm 4 runs a post-renderer only as a plugin.
const PLUGIN: &str = "apiVersion: v1
type: postrenderer/v1
name: post-renderer
version: 1.0.0
runtime: subprocess
runtimeConfig: {platformCommand: [{command: ./post-renderer}]}
";
/// Parts of the names of functions that generate values. They only steer the choice of edits.
const GENERATORS: [&str; 6] =
    ["randAlpha", "genCA", "genSelfSigned", "genSigned", "htpasswd", "passwords.manage"];

/// The output of `helm template`.
pub(super) struct Rendering {
    pub(super) objects: Objects,
    /// The kinds of [`LEFT_OUT`] that it had.
    pub(super) left_out: BTreeSet<String>,
}

/// The end of a command of Helm.
pub(super) struct Outcome {
    pub(super) succeeded: bool,
    pub(super) output: String,
}

pub(super) struct Chart {
    directory: PathBuf,
    /// Helm's major version.
    helm_version: u8,
    /// Helm's home, which also has the values.
    home: tempfile::TempDir,
    /// A `PATH` with the rig's `helm` and `kubectl`.
    pub(super) path: String,
}

impl Chart {
    pub(super) fn copy(from: &Path, to: PathBuf, helm_version: u8) -> Result<Self, Error> {
        output_of(Command::new("cp").arg("-RL").arg(from).arg(&to))?;
        let path = format!(
            "{}/bin:{}/bin:/usr/bin:/bin",
            Part::Helm(helm_version).locate()?.display(),
            Part::Kubernetes(MINOR).locate()?.display()
        );
        let home = tempfile::tempdir()?;
        // Another thread's child could inherit a file that this process has open for writing, and it could then not run.
        let written = home.path().join("post-renderer.txt");
        let program = home.path().join("post-renderer");
        fs::write(&written, POST_RENDERER)?;
        output_of(Command::new("cp").arg(written).arg(&program))?;
        fs::set_permissions(program, fs::Permissions::from_mode(0o755))?;
        if helm_version > 3 {
            let plugin = home.path().join("plugins/post-renderer");
            fs::create_dir_all(&plugin)?;
            fs::write(plugin.join("plugin.yaml"), PLUGIN)?;
        }
        Ok(Self { directory: to, helm_version, home, path })
    }

    /// Makes it a copy of another version.
    pub(super) fn replace(&self, from: &Path) -> Result<(), Error> {
        fs::remove_dir_all(&self.directory)?;
        output_of(Command::new("cp").arg("-RL").arg(from).arg(&self.directory))?;
        Ok(())
    }

    /// Its name and version.
    pub(super) fn title(&self) -> Result<String, Error> {
        let metadata = self.read_yaml(&self.directory.join("Chart.yaml"))?;
        Ok(["name", "version"].map(|key| metadata[key].as_str().unwrap_or_default()).join(" "))
    }

    pub(super) fn editor(&self, seed: u64) -> Result<Editor, Error> {
        let mut generating = Vec::new();
        let mut directories = vec![self.directory.join("templates")];
        while let Some(directory) = directories.pop() {
            for entry in fs::read_dir(directory)? {
                let path = entry?.path();
                if !path.is_dir() {
                    generating.push(fs::read_to_string(path)?);
                } else if !path.ends_with("tests") {
                    directories.push(path);
                }
            }
        }
        generating.retain(|template| GENERATORS.iter().any(|name| template.contains(*name)));
        Ok(Editor::new(seed, self.read_yaml(&self.directory.join("values.yaml"))?, generating))
    }

    /// Adds the objects of `failure.yaml`: those of the installation, or those of an upgrade that fails.
    pub(super) fn add_failure(&self, failure: Option<Failure>) -> Result<(), Error> {
        let name = failure.map_or_default(Failure::name);
        let template = format!("{{{{- $failure := \"{name}\" }}}}\n{}", include_str!("failure.yaml"));
        Ok(fs::write(self.failure_file(), template)?)
    }

    pub(super) fn remove_failure(&self) -> Result<(), Error> {
        Ok(fs::remove_file(self.failure_file())?)
    }

    fn failure_file(&self) -> PathBuf {
        self.directory.join("templates/versus-failure.yaml")
    }

    /// Renders it without a cluster. An error means that Helm rejects the values, or renders no valid objects.
    pub(super) fn render(&self, values: &Values, namespace: &str) -> Result<Rendering, Error> {
        let mut helm = self.helm("template", values, namespace)?;
        let manifest = output_of(helm.arg("--skip-tests").arg(format!("--kube-version=1.{MINOR}.0")))?;
        let mut objects = normalised(self.parse(&manifest)?.into_iter(), namespace);
        let mut left_out = BTreeSet::new();
        for (key, object) in &objects {
            if LEFT_OUT.contains(&key.kind.as_str()) {
                if is_hook(object) {
                    return Err(format!("{key} is a hook, which a post-renderer cannot leave out").into());
                }
                left_out.insert(key.kind.clone());
            }
        }
        objects.retain(|key, _| !left_out.contains(&key.kind));
        Ok(Rendering { objects, left_out })
    }

    /// Installs or upgrades the release, with further flags that are separated by spaces.
    pub(super) fn upgrade(&self, side: &Side<'_>, values: &Values, flags: &str) -> Result<Outcome, Error> {
        let mut helm = self.helm("upgrade", values, side.namespace)?;
        helm.args(["--install", "--history-max=0", "--hide-notes", "--create-namespace"]);
        helm.args([
            "--post-renderer",
            if self.helm_version > 3 { "post-renderer" } else { "./post-renderer" },
        ]);
        // An upgrade without any values would otherwise reuse the previous ones.
        helm.arg("--reset-values");
        run(helm.args(flags.split(' ')), side)
    }

    pub(super) fn uninstall(&self, side: &Side<'_>) -> Result<Outcome, Error> {
        run(self.command("helm").args(["uninstall", RELEASE, "--wait", "--namespace", side.namespace]), side)
    }

    pub(super) fn roll_back(&self, side: &Side<'_>, revision: &str) -> Result<Outcome, Error> {
        let mut helm = self.command("helm");
        helm.args([
            "rollback",
            RELEASE,
            revision,
            "--no-hooks",
            "--history-max=0",
            "--namespace",
            side.namespace,
        ]);
        run(&mut helm, side)
    }

    /// The content of a YAML file, read as Helm reads it.
    pub(super) fn read_yaml(&self, file: &Path) -> Result<Value, Error> {
        let mut document = "apiVersion: v1\nkind: File\nmetadata: {name: file}\ncontent:\n".to_owned();
        for line in fs::read_to_string(file)?.lines().filter(|line| line.trim_end() != "---") {
            document.extend(["  ", line, "\n"]);
        }
        Ok(self.parse(&document)?.pop().unwrap_or_default()["content"].take())
    }

    /// The objects of a manifest. kubectl reads them, so that no parser of the product is trusted.
    fn parse(&self, manifest: &str) -> Result<Vec<Value>, Error> {
        fs::write(self.home.path().join("manifest.yaml"), manifest)?;
        let line = "patch --local --type=merge --patch={} --output=json --filename=manifest.yaml";
        let printed = output_of(self.command("kubectl").args(line.split(' ')))?;
        Ok(serde_json::Deserializer::from_str(&printed).into_iter::<Value>().collect::<Result<_, _>>()?)
    }

    fn helm(&self, verb: &str, values: &Values, namespace: &str) -> Result<Command, Error> {
        fs::write(self.home.path().join("values.json"), values.to_json().to_string())?;
        let mut helm = self.command("helm");
        helm.args([verb, RELEASE]).arg(&self.directory).args([
            "--values=values.json",
            "--namespace",
            namespace,
        ]);
        Ok(helm)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        close_environment(&mut command, self.home.path()).env("PATH", &self.path);
        // Helm and kubectl otherwise spend much of their short lives collecting garbage.
        command.env("GOGC", "400");
        command.env("HELM_PLUGINS", self.home.path().join("plugins"));
        command.current_dir(self.home.path()).stdin(Stdio::null());
        command
    }
}

/// The directory itself if it is a chart, and else the charts in it, ordered by the numbers in their names.
pub(super) fn versions(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    if directory.join("Chart.yaml").exists() {
        return Ok(vec![directory.to_owned()]);
    }
    let mut versions = Vec::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.join("Chart.yaml").exists() {
            versions.push(path);
        }
    }
    versions.sort_by_key(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let numbers = name.split(|letter: char| !letter.is_ascii_digit());
        numbers.filter_map(|number| number.parse().ok()).collect::<Vec<u64>>()
    });
    Ok(versions)
}

fn run(helm: &mut Command, side: &Side<'_>) -> Result<Outcome, Error> {
    let ran = helm.env("KUBECONFIG", side.cluster.kubeconfig()).output()?;
    let output = String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()).into_owned();
    Ok(Outcome { succeeded: ran.status.success(), output })
}
