//! The Kubernetes operators that are tested (sets), and the objects that Helm or kubectl installs for each
//! (references).

use super::Error;
use super::site::Site;
use formwork_edits::kubernetes::objects::{self, Objects};
use formwork_rig::output_of;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

/// An operator in two releases. Its forma is `NAME.pkl`, beside this file.
pub(super) struct Set {
    /// The name of its repository.
    pub(super) name: &'static str,
    /// The tags of an earlier and a later release.
    pub(super) releases: [&'static str; 2],
    /// The folder of a checkout that has all that the source needs.
    folder: &'static str,
    namespace: &'static str,
    pub(super) tool: Tool,
    /// Whether its CRDs are marked to stay, by the chart or by the forma.
    keeps_definitions: bool,
}

/// How a set is installed without Formwork.
#[derive(Clone, Copy)]
pub(super) enum Tool {
    /// With these further arguments.
    Helm(&'static [&'static str]),
    /// From the kustomization in this subfolder.
    Kustomize(&'static str),
    /// From the subfolder `setup`, and then from the folder itself.
    Files,
}

pub(super) static SETS: [Set; 4] = [
    Set {
        name: "cert-manager",
        releases: ["v1.19.0", "v1.20.0"],
        folder: "deploy/charts/cert-manager",
        namespace: "cert-manager",
        tool: Tool::Helm(&["--set", "crds.enabled=true"]),
        keeps_definitions: true,
    },
    Set {
        name: "ingress-nginx",
        releases: ["helm-chart-4.13.0", "helm-chart-4.14.0"],
        folder: "charts/ingress-nginx",
        namespace: "ingress-nginx",
        tool: Tool::Helm(&[]),
        keeps_definitions: false,
    },
    Set {
        name: "argo-cd",
        releases: ["v3.2.0", "v3.3.0"],
        folder: "manifests",
        namespace: "argocd",
        tool: Tool::Kustomize("cluster-install"),
        keeps_definitions: true,
    },
    Set {
        name: "kube-prometheus",
        releases: ["v0.16.0", "v0.17.0"],
        folder: "manifests",
        namespace: "monitoring",
        tool: Tool::Files,
        keeps_definitions: false,
    },
];

/// The options that choose the sets and say where their files are.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Choice<'a> {
    checkouts: &'a str,
    only: Option<&'a str>,
    /// A directory that keeps the tools' objects for the next run.
    references: Option<&'a str>,
}

impl<'a> Choice<'a> {
    pub(super) fn new(checkouts: &'a str) -> Self {
        Self { checkouts, only: None, references: None }
    }

    /// Takes a flag with its value, or rejects it.
    pub(super) fn take(&mut self, flag: &str, value: &'a str) -> Option<()> {
        match flag {
            "--set" if SETS.iter().any(|set| set.name == value) => self.only = Some(value),
            "--references" => self.references = Some(value),
            _ => return None,
        }
        Some(())
    }

    /// The chosen sets: all, unless `--set` names one.
    pub(super) fn sets(&self) -> Vec<&'static Set> {
        SETS.iter().filter(|set| self.only.is_none_or(|name| name == set.name)).collect()
    }

    /// Copies a release to a new folder with its name, in a directory.
    pub(super) fn copy(&self, set: &Set, release: &str, directory: &Path) -> Result<PathBuf, Error> {
        let from = Path::new(self.checkouts).join(set.name).join(release).join(set.folder);
        let to = directory.join(release);
        output_of(Command::new("cp").arg("-R").arg(from).arg(&to))?;
        // cert-manager's release process writes this file.
        if let Ok(template) = fs::read_to_string(to.join("Chart.template.yaml")) {
            fs::write(
                to.join("Chart.yaml"),
                template.replace("v0.0.0", release).replace("{{IS_PRERELEASE}}", "false"),
            )?;
        }
        Ok(to)
    }

    /// The objects of each release, as its own tool installs them in an empty cluster.
    pub(super) fn references(&self, set: &Set) -> Result<[Objects; 2], Error> {
        let of = |release: &str| -> Result<Objects, Error> {
            let file = self
                .references
                .map(|directory| Path::new(directory).join(format!("{}-{release}.json", set.name)));
            // Reuse the objects of an earlier run, if they were saved.
            if let Some(kept) = file.as_ref().and_then(|file| fs::read(file).ok()) {
                return Ok(objects::keyed(serde_json::from_slice(&kept)?));
            }
            let site = Site::start()?;
            set.install(&site, &self.copy(set, release, site.directory())?)?;
            let installed = site.objects()?;
            if let Some(file) = file {
                fs::write(file, serde_json::to_vec(&installed.values().collect::<Vec<_>>())?)?;
            }
            Ok(installed)
        };
        Ok([of(set.releases[0])?, of(set.releases[1])?])
    }
}

impl Tool {
    pub(super) fn name(self) -> &'static str {
        if matches!(self, Self::Helm(_)) { "helm" } else { "kubectl" }
    }
}

impl Set {
    /// The objects that a destroy must leave.
    pub(super) fn staying(&self, objects: &Objects) -> Objects {
        let mut staying = objects.clone();
        staying.retain(|key, _| self.keeps_definitions && key.kind == "CustomResourceDefinition");
        staying
    }

    /// Installs the release in `folder` with the set's own tool.
    fn install(&self, site: &Site, folder: &Path) -> Result<(), Error> {
        let kubectl =
            |line: &str, path: &Path| output_of(site.command("kubectl").args(line.split(' ')).arg(path));
        match self.tool {
            Tool::Helm(more) => {
                site.kubectl(&format!("create namespace {}", self.namespace))?;
                let mut helm = site.command("helm");
                helm.args(["install", self.name])
                    .arg(folder)
                    .args(["--namespace", self.namespace])
                    .args(more);
                output_of(helm.arg("--post-renderer").arg(post_renderer(site)?))?;
            }
            Tool::Kustomize(subfolder) => {
                site.kubectl(&format!("create namespace {}", self.namespace))?;
                let apply = format!("apply --server-side --namespace {} --kustomize", self.namespace);
                kubectl(&apply, &folder.join(subfolder))?;
            }
            Tool::Files => {
                // This manifest would make the API server forward requests to a pod, and none runs.
                fs::remove_file(folder.join("prometheusAdapter-apiService.yaml"))?;
                kubectl("apply --server-side --filename", &folder.join("setup"))?;
                site.kubectl(
                    "wait --for=condition=Established --all --timeout=120s customresourcedefinitions",
                )?;
                kubectl("apply --filename", folder)?;
            }
        }
        Ok(())
    }
}

/// Writes a program that points a chart's webhooks at the site's own server.
fn post_renderer(site: &Site) -> Result<PathBuf, Error> {
    let (url, authority) = site.webhook();
    let client = json!({"url": url, "caBundle": authority});
    let patch = json!([{"op": "replace", "path": "/webhooks/0/clientConfig", "value": client}]).to_string();
    let of_kind = |kind: &str| json!({"target": {"kind": kind}, "patch": patch});
    let patches: [Value; 2] = ["MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"].map(of_kind);
    let kustomization = json!({"resources": ["rendered.yaml"], "patches": patches});
    fs::write(site.directory().join("kustomization.yaml"), kustomization.to_string())?;
    let program = site.directory().join("post-renderer");
    fs::write(&program, "#!/bin/sh\ncat > rendered.yaml && exec kubectl kustomize .\n")?;
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755))?;
    Ok(program)
}
