//! The tool that judges `drift`: `kubectl diff` for Kubernetes, and otherwise `tofu plan -refresh-only`.

use super::kinds::Declaration;
use super::server::{Access, Server};
use super::{Object, Side, manifests};
use crate::Error;
use crate::versus::tofu::Tofu;
use formwork_rig::Cluster;
use std::path::PathBuf;

pub(super) enum Peer<'a> {
    Tofu(Tofu),
    Kubectl { cluster: &'a Cluster, file: PathBuf },
}

impl<'a> Peer<'a> {
    /// Creates the peer's own copy of each object that it can manage.
    pub(super) fn apply(server: &'a Server, access: &Access, objects: &[Object]) -> Result<Self, Error> {
        if let Server::Kubernetes(cluster) = server {
            let file = cluster.directory().join("peer.yaml");
            std::fs::write(&file, manifests(objects, Side::Peer))?;
            cluster.kubectl(&["apply", "--filename", &file.display().to_string()])?;
            return Ok(Self::Kubectl { cluster, file });
        }
        let Access { provider, settings, variables, .. } = access;
        let source = format!("{provider} = {{ source = \"registry.terraform.io/hashicorp/{provider}\" }}");
        let mut blocks = vec![
            format!("terraform {{\nrequired_providers {{\n{source}\n}}\n}}"),
            format!("provider \"{provider}\" {{\n{settings}\n}}"),
        ];
        for object in objects {
            if let Declaration::Provider((type_name, attributes))
            | Declaration::BuiltIn(_, _, Some((type_name, attributes))) = object.kind.declaration
            {
                let block =
                    format!("resource \"{type_name}\" \"NAME\" {{\n{}\n}}", attributes.replace("; ", "\n"));
                blocks.push(object.named(&block, Side::Peer));
            }
        }
        let mut tofu = Tofu::new(std::iter::once(*provider))?;
        tofu.variables.clone_from(variables);
        tofu.declare(&server.located(&blocks.join("\n")))?;
        let errors = tofu.apply(|_| false)?.errors;
        if !errors.is_empty() {
            return Err(format!("OpenTofu failed: {errors:?}").into());
        }
        // The first read of an object often differs from the answer to its create.
        tofu.refresh(&["apply", "-refresh-only", "-auto-approve"])?;
        Ok(Self::Tofu(tofu))
    }

    /// A line with the name of each object that it finds changed.
    pub(super) fn changed(&self) -> Result<Vec<String>, Error> {
        match self {
            Self::Tofu(tofu) => tofu.refresh(&["plan", "-refresh-only"]),
            Self::Kubectl { cluster, file } => {
                let output = cluster.kubectl_command().args(["diff", "--filename"]).arg(file).output()?;
                if !matches!(output.status.code(), Some(0 | 1)) {
                    return Err(String::from_utf8_lossy(&output.stderr).into_owned().into());
                }
                let printed = String::from_utf8(output.stdout)?;
                Ok(printed.lines().filter(|line| line.starts_with("diff ")).map(str::to_owned).collect())
            }
        }
    }
}
