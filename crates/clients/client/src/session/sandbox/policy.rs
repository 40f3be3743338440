//! Lists the files that a server keeps from providers and modules.

use super::{LIST, caches, create_private};
use crate::error::SessionError;
use crate::session::plugins;
use formwork_config::{Environment, Settings, name};
use formwork_core_model::sha256_hex;
use formwork_libpq::ClientDefaults;
use formwork_sandbox::Policy;
use std::path::{Path, PathBuf};

/// The file of variables in the manual's unit for systemd.
const USUAL_VARIABLES: &str = "/etc/formwork/env";

/// The files in a home directory that name programs to run, which would not be confined.
const STARTS_PROGRAMS: [&str; 7] =
    [".bash_profile", ".bashrc", ".config/systemd", ".kube", ".profile", ".ssh", ".zshrc"];

/// The longest directory below which a provider's socket still has a valid path, in bytes.
const LONGEST_RUNS: usize = 64;

/// The policy of a server whose data directory is at the absolute path `data`.
pub(super) fn of_server(
    settings: &Settings,
    data: &Path,
    database: Option<&formwork_libpq::Settings>,
) -> Result<Policy, SessionError> {
    let environment = Environment::from_process();
    let mut private = settings.private_paths(&environment);
    // Programs need their own part of `/proc`, and the kernel keeps them from that of the server.
    private.retain(|path| path != Path::new("/proc"));
    private.extend(
        database.iter().flat_map(|database| database.credential_files(&ClientDefaults::of_process())),
    );
    if Path::new(USUAL_VARIABLES).exists() {
        private.push(USUAL_VARIABLES.into());
    }
    let list = settings.data_dir.root().join(LIST);
    let runs = runs_of(data);
    create_private(&runs)?;
    let input_copies = settings.data_dir.input_copies();
    create_private(&input_copies)?;
    let mut policy = Policy {
        private: absolute(private),
        list: std::path::absolute(&list).unwrap_or(list),
        read_only: absolute(read_only(settings, &environment)),
        providers: absolute(plugins::directories(&settings.data_dir)?),
        homes: absolute(environment.path(name::HOME).into_iter().chain(std::env::current_dir())),
        runs,
        input_copies: Some(input_copies),
        version_limit: settings.confinement.landlock_limit,
        ..Policy::default()
    };
    let home = absolute(environment.path(name::HOME)).pop();
    caches::open(&mut policy, data, home.as_deref())?;
    Ok(policy)
}

/// The programs that the server or its user run, and the files that choose such programs.
fn read_only(settings: &Settings, environment: &Environment) -> Vec<PathBuf> {
    let mut paths = settings.allowed_on_host.kubeconfigs.clone();
    for list in ["PATH", "KUBECONFIG"].into_iter().filter_map(|variable| environment.path(variable)) {
        paths.extend(std::env::split_paths(&list));
    }
    paths.retain(|path| path.is_absolute());
    paths.extend(environment.path(name::TERRAFORM).filter(|path| path.components().count() > 1));
    paths.extend(std::env::current_exe());
    paths.extend(settings.tls_cert.clone());
    paths.extend(environment.path(name::CONSOLE_DIR));
    paths.extend(crate::settings::cache_directory().filter(|path| path.exists()));
    if let Some(home) = environment.path(name::HOME) {
        paths.extend(STARTS_PROGRAMS.map(|file| home.join(file)));
    }
    paths
}

/// The directory for sockets. It is the same after a restart, when earlier runs may still go on.
pub(super) fn runs_of(data: &Path) -> PathBuf {
    let runs = data.join("run");
    if runs.as_os_str().len() <= LONGEST_RUNS {
        return runs;
    }
    format!("/tmp/formwork-{:.16}", sha256_hex(data.as_os_str().as_encoded_bytes())).into()
}

fn absolute(paths: impl IntoIterator<Item = PathBuf>) -> Vec<PathBuf> {
    paths.into_iter().filter_map(|path| std::path::absolute(path).ok()).collect()
}
