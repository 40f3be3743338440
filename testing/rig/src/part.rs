//! The programs, their pinned versions, and their installation from conda-forge, PyPI and npm.

use crate::{RigError, WITHOUT_RIG, output_of};
use std::fmt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The Kubernetes minor versions that can be installed.
pub const KUBERNETES_MINORS: std::ops::RangeInclusive<u8> = 29..=34;

const KUBERNETES_RELEASES: [&str; 6] = ["1.29.4", "1.30.3", "1.31.4", "1.32.3", "1.33.4", "1.34.3"];
const TERRAFORM_PACKAGES: [&str; 7] = [
    "opentofu=1.11.5",
    "terraform-provider-aws=6.46.0",
    "terraform-provider-kubernetes=3.1.0",
    "terraform-provider-local=2.9.0",
    "terraform-provider-postgresql=1.26.0",
    "terraform-provider-random=3.9.0",
    "terraform-provider-tls=4.3.0",
];
const HASHICORP_TERRAFORM: &str = "terraform=1.15.5";
const TERRAGRUNT: &str = "terragrunt=1.0.6";
const VAULT_PACKAGES: [&str; 3] =
    ["vault=2.0.1", "terraform-provider-vault=5.9.0", "terraform-provider-time=0.14.0"];
const DNS_PROVIDER: &str = "terraform-provider-dns=3.5.0";
const ARCHIVE_2_7: &str = "terraform-provider-archive=2.7.1";
const ARCHIVE_2_8: &str = "terraform-provider-archive=2.8.0";
const HELM_3: &str = "kubernetes-helm=3.19.0";
const HELM_4: &str = "kubernetes-helm=4.2.0";
const MINIO: &str = "minio-server=2025.01.20.14.49.07";
const MOTO: &str = "moto[server]==5.2.7";
const SIGN_ON_PACKAGES: [&str; 4] =
    ["oidc-provider@9.17.0", "playwright-core@1.66.1", "@actions/core@3.0.1", "oxlint@1.101.0"];
const CONSOLE_PACKAGES: [&str; 4] =
    ["playwright-core@1.66.1", "axe-core@4.14.2", "typescript@7.1.2", "@types/node@26.6.13"];
const MCP_FOR_PYTHON: &str = "mcp==2.4.1";
const MCP_FOR_NODE: &str = "@modelcontextprotocol/sdk@1.32.3";
const ZIG: &str = "zig=0.15.2";
/// Written last, so that an interrupted installation is repeated. It lists the packages, so that a new pin is installed.
const MARKER: &str = ".installed";

/// Programs that are installed together, in one directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// OpenTofu and the aws, kubernetes, local, postgresql, random and tls providers.
    Terraform,
    /// HashiCorp's Terraform, which uses the providers beside OpenTofu.
    HashicorpTerraform,
    /// Terragrunt, for a benchmark.
    Terragrunt,
    /// Vault, its provider, and the time provider for slow steps.
    Vault,
    /// The dns provider.
    Dns,
    /// The archive provider in a minor version, 7 or 8, so that it can be upgraded.
    Archive(u8),
    /// The AWS emulator.
    Moto,
    /// A server with the API of S3, for a state in a bucket.
    Minio,
    /// An OpenID provider, a driver of browsers, GitHub's client of its runner, and the linter of the scripts that use them.
    SignOn,
    /// A driver of browsers, a checker of accessibility, and the type checker of the console.
    Console,
    /// The official MCP clients for Python and TypeScript.
    Mcp,
    /// Zig, which compiles C for macOS.
    Zig,
    /// etcd, the control plane and kubectl of a minor version, such as 34.
    Kubernetes(u8),
    /// Helm of a major version: 3 or 4.
    Helm(u8),
}

impl Part {
    /// What the tests need.
    pub const FOR_TESTS: [Self; 14] = [
        Self::Terraform,
        Self::HashicorpTerraform,
        Self::Vault,
        Self::Dns,
        Self::Archive(7),
        Self::Archive(8),
        Self::Moto,
        Self::Minio,
        Self::SignOn,
        Self::Console,
        Self::Kubernetes(30),
        Self::Kubernetes(34),
        Self::Helm(3),
        Self::Helm(4),
    ];

    /// Every part.
    pub fn all() -> impl Iterator<Item = Self> {
        [Self::Terraform, Self::HashicorpTerraform, Self::Moto, Self::SignOn, Self::Console, Self::Mcp]
            .into_iter()
            .chain([Self::Vault, Self::Dns, Self::Minio, Self::Zig, Self::Terragrunt])
            .chain([7, 8].map(Self::Archive))
            .chain([3, 4].map(Self::Helm))
            .chain(KUBERNETES_MINORS.map(Self::Kubernetes))
    }

    /// The directory that it is installed in.
    pub fn locate(self) -> Result<PathBuf, RigError> {
        if std::env::var_os(WITHOUT_RIG).is_some() {
            return Err(RigError::LeftOut(self));
        }
        self.installed()
    }

    fn installed(self) -> Result<PathBuf, RigError> {
        let prefix = self.prefix();
        let installed = std::fs::read_to_string(prefix.join(MARKER));
        if installed.is_ok_and(|packages| packages == self.packages().join(" ")) {
            Ok(prefix)
        } else {
            Err(RigError::NotInstalled(self))
        }
    }

    /// Installs it unless it is there. The emulator needs `python3`, sign-on and the console `npm` with Node 26 or later, the
    /// MCP clients both, and the others `micromamba`.
    pub fn install(self) -> Result<PathBuf, RigError> {
        if let Ok(prefix) = self.installed() {
            return Ok(prefix);
        }
        let prefix = self.prefix();
        let packages = self.packages();
        if prefix.exists() {
            std::fs::remove_dir_all(&prefix)?;
        }
        if self == Self::Moto {
            install_with_pip(&prefix, &packages)?;
        } else if self == Self::Mcp {
            install_with_pip(&prefix, &packages[..1])?;
            install_with_npm(&prefix, &packages[1..])?;
        } else if matches!(self, Self::SignOn | Self::Console) {
            install_with_npm(&prefix, &packages)?;
        } else {
            let create = ["create", "--yes", "--channel", "conda-forge", "--prefix"];
            output_of(Command::new("micromamba").args(create).arg(&prefix).args(&packages))?;
        }
        std::fs::write(prefix.join(MARKER), packages.join(" "))?;
        Ok(prefix)
    }

    /// Below `FORMWORK_TEST_RIG`, or else `~/.cache/formwork-rig`.
    fn prefix(self) -> PathBuf {
        let in_home = || std::env::home_dir().unwrap_or_default().join(".cache/formwork-rig");
        std::env::var_os("FORMWORK_TEST_RIG").map_or_else(in_home, PathBuf::from).join(self.to_string())
    }

    fn packages(self) -> Vec<String> {
        match self {
            Self::Terraform => TERRAFORM_PACKAGES.map(str::to_owned).to_vec(),
            Self::HashicorpTerraform => vec![HASHICORP_TERRAFORM.to_owned()],
            Self::Terragrunt => vec![TERRAGRUNT.to_owned()],
            Self::Helm(major) => vec![if major == 3 { HELM_3 } else { HELM_4 }.to_owned()],
            Self::Zig => vec![ZIG.to_owned()],
            Self::Vault => VAULT_PACKAGES.map(str::to_owned).to_vec(),
            Self::Dns => vec![DNS_PROVIDER.to_owned()],
            Self::Archive(minor) => vec![if minor == 7 { ARCHIVE_2_7 } else { ARCHIVE_2_8 }.to_owned()],
            Self::Moto => vec![MOTO.to_owned()],
            Self::Minio => vec![MINIO.to_owned()],
            Self::Mcp => vec![MCP_FOR_PYTHON.to_owned(), MCP_FOR_NODE.to_owned()],
            Self::Console => CONSOLE_PACKAGES.map(str::to_owned).to_vec(),
            Self::SignOn => SIGN_ON_PACKAGES.map(str::to_owned).to_vec(),
            Self::Kubernetes(minor) => {
                let series = format!("1.{minor}.");
                let pinned = KUBERNETES_RELEASES.into_iter().find(|release| release.starts_with(&series));
                let release = pinned.map_or_else(|| format!("{series}*"), str::to_owned);
                let programs =
                    ["kubernetes-server", "kubernetes-client"].map(|name| format!("{name}={release}"));
                programs.into_iter().chain(["etcd=3.4.16".to_owned()]).collect()
            }
        }
    }
}

fn install_with_pip(prefix: &Path, packages: &[String]) -> Result<(), RigError> {
    output_of(Command::new("python3").args(["-m", "venv"]).arg(prefix))?;
    output_of(Command::new(prefix.join("bin/pip")).args(["install", "--no-compile"]).args(packages)).map(drop)
}

fn install_with_npm(prefix: &Path, packages: &[String]) -> Result<(), RigError> {
    std::fs::create_dir_all(prefix.join("bin"))?;
    let install = ["install", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix"];
    output_of(Command::new("npm").args(install).arg(prefix).args(packages))?;
    // Tests run it with a closed `PATH`.
    let node = output_of(Command::new("node").args(["--print", "process.execPath"]))?;
    Ok(std::os::unix::fs::symlink(node.trim(), prefix.join("bin/node"))?)
}

impl fmt::Display for Part {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Terraform => formatter.write_str("terraform"),
            Self::HashicorpTerraform => formatter.write_str("hashicorp-terraform"),
            Self::Terragrunt => formatter.write_str("terragrunt"),
            Self::Vault => formatter.write_str("vault"),
            Self::Dns => formatter.write_str("dns"),
            Self::Moto => formatter.write_str("moto"),
            Self::Minio => formatter.write_str("minio"),
            Self::Zig => formatter.write_str("zig"),
            Self::Mcp => formatter.write_str("mcp"),
            Self::Console => formatter.write_str("console"),
            Self::SignOn => formatter.write_str("sign-on"),
            Self::Archive(minor) => write!(formatter, "archive-2.{minor}"),
            Self::Helm(major) => write!(formatter, "helm-{major}"),
            Self::Kubernetes(minor) => write!(formatter, "kubernetes-1.{minor}"),
        }
    }
}
