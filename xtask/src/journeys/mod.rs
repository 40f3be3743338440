//! `cargo xtask test --suite journey NAME`: a whole job from its start to its end, as its users would do it.
//!
//! This starts the servers. The journey is the script of its name, and `jobs.py` has the conditions that all share.

use crate::{TaskError, cargo, process, root};
use formwork_rig::{Minio, Moto, NetworkPostgres, Part, Terraform, TestPostgres, Vault, close_environment};
use std::io;
use std::process::Command;

/// A script, and the numbers of empty servers that it needs.
struct Journey {
    name: &'static str,
    postgres_servers: usize,
    /// `--quick` starts none, since the AWS provider alone takes half a minute to install.
    emulators: usize,
    /// `--quick` starts half of them. A journey with these runs Terraform code.
    vault_servers: usize,
    /// The parts with the providers that it needs beyond those beside OpenTofu.
    providers: &'static [Part],
}

const OF_ROOTS: &[Part] = &[Part::Vault, Part::Archive(7), Part::Archive(8)];

const JOURNEYS: [Journey; 8] = [
    Journey { name: "adopt", postgres_servers: 2, emulators: 2, vault_servers: 0, providers: &[] },
    Journey { name: "terraform", postgres_servers: 0, emulators: 0, vault_servers: 4, providers: OF_ROOTS },
    Journey {
        name: "terraform-server",
        postgres_servers: 0,
        emulators: 0,
        vault_servers: 4,
        providers: OF_ROOTS,
    },
    Journey { name: "busy-week", postgres_servers: 0, emulators: 0, vault_servers: 2, providers: OF_ROOTS },
    Journey {
        name: "bad-release",
        postgres_servers: 2,
        emulators: 2,
        vault_servers: 0,
        providers: &[Part::Archive(8)],
    },
    Journey {
        name: "estate",
        postgres_servers: 2,
        emulators: 0,
        vault_servers: 2,
        providers: &[Part::Vault],
    },
    Journey {
        name: "estate-bucket",
        postgres_servers: 2,
        emulators: 0,
        vault_servers: 2,
        providers: &[Part::Vault],
    },
    Journey {
        name: "untouched-bucket",
        postgres_servers: 0,
        emulators: 0,
        vault_servers: 2,
        providers: &[Part::Vault],
    },
];

/// The names of all journeys.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    JOURNEYS.iter().map(|journey| journey.name)
}

/// Runs a journey in a closed environment. Its script gets the options other than `--bin`.
pub(crate) fn run(name: &str, arguments: &[&str]) -> Result<(), TaskError> {
    let journey = JOURNEYS.iter().find(|journey| journey.name == name).ok_or(TaskError::Usage)?;
    let (directory, options) = cargo::split_bin(arguments);
    let is_quick = options.contains(&"--quick");
    let formwork = cargo::formwork(directory, if is_quick { "dev" } else { cargo::FAST })?;
    let home = tempfile::tempdir().map_err(TaskError::file("temporary directory"))?;

    // The emulator's Python has the AWS SDK.
    let mut python = Command::new(Part::Moto.locate()?.join("bin/python"));
    close_environment(&mut python, home.path());
    let script = format!("xtask/src/journeys/{}.py", name.replace('-', "_"));
    python.arg("-B").arg(root().join(script));
    python.arg("--formwork").arg(formwork);

    let minio;
    let postgres;
    let state_port = if name.ends_with("-bucket") {
        minio = Minio::start()?;
        let [(_, key), (_, secret), _] = Minio::VARIABLES;
        python.args(["--bucket", Minio::BUCKET, key, secret]);
        minio.port()
    } else {
        postgres =
            state_server().map_err(|source| TaskError::Run { command: "postgres".to_owned(), source })?;
        postgres.port()
    };
    python.arg("--state-port").arg(state_port.to_string());
    let servers: Result<Vec<_>, _> = (0..journey.postgres_servers).map(|_| TestPostgres::start()).collect();
    let servers = servers
        .map_err(|reason| TaskError::Failed { command: "postgres".to_owned(), stderr: reason.to_string() })?;
    for server in &servers {
        python.arg("--postgres").arg(server.directory());
    }
    python.arg("--mirror").arg(Terraform::locate()?.mirror());
    for part in journey.providers {
        python.arg("--providers").arg(part.locate()?.join("plugins"));
    }
    let mut emulators = Vec::new();
    if !is_quick {
        for _ in 0..journey.emulators {
            emulators.push(Moto::throttled()?);
        }
    }
    for emulator in &emulators {
        python.arg("--emulator").arg(emulator.url());
    }
    let count = if is_quick { journey.vault_servers / 2 } else { journey.vault_servers };
    let vaults = (0..count).map(|_| Vault::start()).collect::<Result<Vec<_>, _>>()?;
    add_vaults(&mut python, &vaults)?;
    process::run(python.args(options))
}

/// Gives a script its Vault servers, if it has any, with the program that runs its Terraform code.
fn add_vaults(python: &mut Command, vaults: &[Vault]) -> Result<(), TaskError> {
    let Some(first) = vaults.first() else { return Ok(()) };
    let [_, (_, token)] = first.variables();
    python.arg("--vault-token").arg(token);
    for vault in vaults {
        python.arg("--vault").arg(vault.url());
    }
    python.arg("--program").arg(Terraform::locate()?.program());
    Ok(())
}

/// A server for shared states. It has a port, since a `formwork.json` cannot name a socket.
fn state_server() -> io::Result<NetworkPostgres> {
    let mut server = NetworkPostgres::create().ok_or(io::ErrorKind::NotFound)?;
    server.configure("host all postgres 127.0.0.1/32 trust", None, None)?;
    server.start()?;
    Ok(server)
}
