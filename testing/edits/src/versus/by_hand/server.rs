//! The back ends: how each tool reaches one, and how an edit is made without either.

use super::kinds::{self, Kind};
use crate::Error;
use crate::backend::Variables;
use formwork_rig::{Cluster, Moto, NetworkPostgres, Vault, output_of};
use std::process::Command;

/// The version of the cluster and of the schema.
const MINOR: u8 = 34;

/// The names of the back ends.
pub const BACK_ENDS: [&str; 5] = ["local", "postgres", "vault", "kubernetes", "aws"];

pub(super) enum Server {
    Local(tempfile::TempDir),
    Postgres(NetworkPostgres),
    Vault(Vault),
    Kubernetes(Cluster),
    Aws(Moto),
}

/// The settings with which the tools reach a server.
#[derive(Default)]
pub(super) struct Access {
    pub(super) plugin: &'static str,
    pub(super) imports: Vec<String>,
    /// The target's configuration, in Pkl.
    pub(super) config: String,
    /// OpenTofu's provider, and the body of its block.
    pub(super) provider: &'static str,
    pub(super) settings: String,
    pub(super) variables: Variables,
}

impl Server {
    pub(super) fn start(back_end: &str) -> Result<Self, Error> {
        Ok(match back_end {
            "local" => Self::Local(tempfile::tempdir()?),
            "postgres" => {
                let mut server = NetworkPostgres::create().ok_or("PostgreSQL cannot run here")?;
                server.configure("host all postgres 127.0.0.1/32 trust", None, None)?;
                server.start()?;
                server.execute("postgres", "CREATE ROLE other")?;
                Self::Postgres(server)
            }
            "vault" => Self::Vault(Vault::start()?),
            "kubernetes" => Self::Kubernetes(Cluster::start(MINOR)?),
            "aws" => Self::Aws(Moto::throttled()?),
            _ => return Err(format!("there is no back end `{back_end}`").into()),
        })
    }

    pub(super) fn kinds(&self) -> &'static [Kind] {
        match self {
            Self::Local(_) => kinds::LOCAL,
            Self::Postgres(_) => kinds::POSTGRES,
            Self::Vault(_) => kinds::VAULT,
            Self::Kubernetes(_) => kinds::KUBERNETES,
            Self::Aws(_) => kinds::AWS,
        }
    }

    /// A source with the directory of the files in place of `ROOT`.
    pub(super) fn located(&self, source: &str) -> String {
        match self {
            Self::Local(root) => source.replace("ROOT", &root.path().display().to_string()),
            _ => source.to_owned(),
        }
    }

    pub(super) fn access(&self) -> Access {
        let imports = |modules: &[&str]| modules.iter().map(|module| format!("import {module}")).collect();
        match self {
            Self::Local(_) => Access {
                plugin: "local",
                imports: imports(&[r#""@local/fs.pkl""#, r#""@local/target.pkl" as files"#]),
                config: r#"new files.Config { root = "ROOT" }"#.to_owned(),
                provider: "local",
                ..Access::default()
            },
            Self::Postgres(server) => {
                let address = format!("host = \"127.0.0.1\"\nport = {}", server.port());
                Access {
                    plugin: "postgres",
                    imports: imports(&[
                        r#""@postgres/postgres.pkl""#,
                        r#""@postgres/server.pkl""#,
                        r#""@postgres/database.pkl" as db"#,
                    ]),
                    config: format!(
                        r#"new postgres.Config {{ {address}; user = "postgres"; sslMode = "disable" }}"#
                    ),
                    provider: "postgresql",
                    settings: format!("{address}\nusername = \"postgres\"\nsslmode = \"disable\""),
                    variables: Variables::new(),
                }
            }
            Self::Vault(vault) => Access {
                plugin: "tfvault",
                imports: imports(&[r#""@tfvault/tfvault.pkl""#]),
                config: format!(r#"new tfvault.Config {{ address = "{}" }}"#, vault.url()),
                provider: "vault",
                settings: format!(r#"address = "{}""#, vault.url()),
                variables: vault.variables().into(),
            },
            Self::Kubernetes(cluster) => Access {
                plugin: "k8s",
                imports: imports(&[r#""@k8s/sources.pkl""#, &format!(r#""@k8s/v1.{MINOR}/k8s.pkl""#)]),
                config: "new k8s.Config {}".to_owned(),
                variables: vec![("KUBECONFIG", cluster.kubeconfig().display().to_string())],
                ..Access::default()
            },
            Self::Aws(moto) => {
                let services = ["ec2", "ecr", "iam", "logs", "s3", "s3control", "sns", "ssm", "sts"];
                let endpoints = services.map(|service| format!(r#"{service} = "{}""#, moto.url())).join("\n");
                Access {
                    plugin: "tfaws",
                    imports: imports(&[r#""@tfaws/tfaws.pkl""#]),
                    config: format!(
                        r#"new tfaws.Config {{ s3UsePathStyle = true; skipMetadataApiCheck = "true"; endpoints {{ new {{ {endpoints} }} }} }}"#
                    ),
                    provider: "aws",
                    settings: format!(
                        "s3_use_path_style = true\nskip_metadata_api_check = true\nendpoints {{\n{endpoints}\n}}"
                    ),
                    variables: moto.variables().into(),
                }
            }
        }
    }

    pub(super) fn edit(&self, edits: &[String]) -> Result<(), Error> {
        match self {
            Self::Local(root) => {
                output_of(Command::new("sh").args(["-ec", &edits.join("\n")]).current_dir(root.path()))?;
            }
            Self::Postgres(server) => server.execute("postgres", &edits.join(";\n"))?,
            Self::Vault(vault) => {
                for (path, document) in edits.iter().filter_map(|edit| edit.split_once(' ')) {
                    vault.write(path, &serde_json::from_str(document)?)?;
                }
            }
            Self::Kubernetes(cluster) => {
                for edit in edits {
                    cluster.kubectl(&edit.split(' ').collect::<Vec<_>>())?;
                }
            }
            Self::Aws(moto) => {
                moto.python(&format!("{}{}", kinds::AWS_PRELUDE, edits.join("\n")))?;
            }
        }
        Ok(())
    }
}
