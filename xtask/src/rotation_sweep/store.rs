//! The places in which the sweep publishes the password, and from which applications would read it.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_rig::{Cluster, Moto};
use std::process::Command;
use std::{fs, io};

const MINOR: u8 = 34;
const SECRET_IMPORTS: &str = "import \"@k8s/v1.34/k8s.pkl\"\nimport \"@k8s/v1.34/core/Secret.pkl\"\n";
const SECRET: &str = r#"new formae.Target { label = "cluster"; config = new k8s.Config { kubernetesVersion = "1.34" } }
  new Secret.Secret {
    label = "login"
    metadata { name = "login"; namespace = "default" }
    stringData { ["password"] = secret.gen.value; ["url"] = url }
  }"#;
const FILE_IMPORTS: &str = "import \"@local/target.pkl\" as files\nimport \"@local/fs.pkl\"\n";
const FILE: &str = r#"new formae.Target { label = "files"; config = new files.Config { root = "ROOT" } }
  new fs.File { label = "login"; path = "url"; secretContent = url }"#;
const VERSION_IMPORTS: &str = r#"import "@tfaws/secretsmanager/secret.pkl" as secrets
import "@tfaws/secretsmanager/secret_version.pkl" as versions
import "@tfaws/tfaws.pkl"
"#;
const VERSIONS: &str = r#"new formae.Target { label = "aws"; config = new tfaws.Config { region = "us-east-1" } }
  local plain = new secrets.Secret { label = "plain"; name = "plain" }
  local writeOnly = new secrets.Secret { label = "write-only"; name = "write-only" }
  plain
  writeOnly
  new versions.SecretVersion { label = "login"; secretId = plain.res.id; secretString = url }
  new versions.SecretVersion {
    label = "write-only-login"
    secretId = writeOnly.res.id
    secretStringWo = secret.gen.value
    secretStringWoVersion = secret.gen.generation
    versionStages { "AWSCURRENT"; "live" }
  }"#;
const READ_VERSIONS: &str = "manager = aws('secretsmanager')
for name in ['plain', 'write-only']: print(manager.get_secret_value(SecretId=name)['SecretString'])";

pub(super) enum Store {
    /// A Kubernetes Secret, with the password and a connection string.
    Cluster(Cluster),
    /// A file in this directory, with a connection string.
    File(tempfile::TempDir),
    /// Two versions in Secrets Manager, which each rotation replaces. One is write-only.
    SecretsManager(Moto),
}

impl Store {
    /// Starts the store with this name; `None` if there is none.
    pub(super) fn start(name: &str) -> Option<io::Result<Self>> {
        Some(match name {
            "cluster" => Cluster::start(MINOR).map(Self::Cluster).map_err(io::Error::other),
            "file" => tempfile::tempdir().map(Self::File),
            "secrets-manager" => Moto::throttled().map(Self::SecretsManager).map_err(io::Error::other),
            _ => return None,
        })
    }

    pub(super) fn plugin(&self) -> &'static str {
        match self {
            Self::Cluster(_) => "k8s",
            Self::File(_) => "local",
            Self::SecretsManager(_) => "tfaws",
        }
    }

    /// The imports and the entries that it adds to the forma.
    pub(super) fn source(&self) -> (&'static str, String) {
        match self {
            Self::Cluster(_) => (SECRET_IMPORTS, SECRET.to_owned()),
            Self::File(root) => (FILE_IMPORTS, FILE.replace("ROOT", &root.path().to_string_lossy())),
            Self::SecretsManager(_) => (VERSION_IMPORTS, VERSIONS.to_owned()),
        }
    }

    /// The number of a rotation's steps, with those of the generator and the role.
    pub(super) fn steps(&self) -> u64 {
        match self {
            Self::Cluster(_) | Self::File(_) => 3,
            Self::SecretsManager(_) => 6,
        }
    }

    /// Points a command at it.
    pub(super) fn connect(&self, command: &mut Command) {
        match self {
            Self::Cluster(cluster) => _ = command.env("KUBECONFIG", cluster.kubeconfig()),
            Self::File(_) => {}
            Self::SecretsManager(moto) => _ = command.envs(moto.variables()),
        }
    }

    /// The password in each of its objects.
    pub(super) fn passwords(&self) -> io::Result<Vec<String>> {
        match self {
            Self::Cluster(cluster) => {
                let secret = cluster.get("default", "secret/login").map_err(io::Error::other)?;
                let member = |key: &str| {
                    let bytes =
                        STANDARD.decode(secret["data"][key].as_str().unwrap_or_default()).unwrap_or_default();
                    String::from_utf8_lossy(&bytes).into_owned()
                };
                if password_in(&member("url"))? != member("password") {
                    return Err(io::Error::other("the Secret has two different passwords"));
                }
                Ok(vec![member("password")])
            }
            Self::File(root) => Ok(vec![password_in(&fs::read_to_string(root.path().join("url"))?)?]),
            Self::SecretsManager(moto) => {
                let printed = moto.python(READ_VERSIONS).map_err(io::Error::other)?;
                let (url, write_only) = printed.trim().split_once('\n').unwrap_or_default();
                Ok(vec![password_in(url)?, write_only.to_owned()])
            }
        }
    }
}

fn password_in(url: &str) -> io::Result<String> {
    let password = url.strip_prefix("postgres://app:").and_then(|rest| rest.strip_suffix("@db/shop"));
    password
        .map(str::to_owned)
        .ok_or_else(|| io::Error::other("the connection string does not have a password"))
}
