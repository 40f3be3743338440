//! Errors about a project's `formwork.json`, its environments and the place of its state.

use crate::named_state::{NamedServer, NamedState};
use formwork_config::SharedDatabase;
use formwork_core_model::Suggest;
use formwork_core_model::wording::backticked;
use std::path::PathBuf;

/// The reason that a project's environment or state cannot be used. `path` is its `formwork.json`.
#[derive(Clone, Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants and their fields")]
pub enum ProjectError {
    #[error("cannot use `{}`: {problem}", path.display())]
    Invalid { path: PathBuf, problem: String },
    #[error("there is no environment `{environment}`: no `formwork.json` was found")]
    NoProject { environment: String },
    #[error("there is no environment `{name}`: `{}` has {}", path.display(), quoted_list(known))]
    UnknownEnvironment { name: String, path: PathBuf, known: Vec<String> },
    #[error("this command needs an environment: `{}` has {}", path.display(), quoted_list(known))]
    NoEnvironment { path: PathBuf, known: Vec<String> },
    #[error("`{}` names the server `{server}`, which you have not confirmed, so nothing was sent", path.display())]
    UnconfirmedServer { path: PathBuf, server: Box<NamedServer> },
    #[error("`{}` names the database `{database}`, which you have not confirmed, so nothing was sent", path.display())]
    UnconfirmedDatabase { path: PathBuf, database: SharedDatabase },
    #[error("several profiles are for the project's server: {}", quoted_list(names))]
    SeveralProfiles { names: Vec<String> },
    #[error("the project's database has no Formwork state")]
    NoState(LocalFiles),
    #[error("{place}, which overrides the project's state, has no Formwork state")]
    EmptyOverride { place: String },
    /// `name` is such as "the stack `site`".
    #[error(
        "this machine's own state has {name}, and {state} does not, so its resources would be created again"
    )]
    LeftBehind { name: String, state: Box<NamedState>, local: LocalFiles },
}

/// The files of this machine's own state.
#[derive(Clone, Debug)]
pub struct LocalFiles {
    pub(crate) database: PathBuf,
    pub(crate) key: PathBuf,
}

fn quoted_list(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { backticked(names) }
}

impl LocalFiles {
    /// The start of a command that uses the local database in place of the project's state.
    fn program(&self) -> String {
        format!("FORMWORK_DATABASE_URL='{}' formwork", self.database.display())
    }

    /// The advice to copy the local state into an empty one. `there` says where to run the restore.
    fn how_to_move(&self, there: &str) -> String {
        format!(
            "run `{} admin backup state.backup`, then{there} `formwork admin restore state.backup --key-file '{}'`",
            self.program(),
            self.key.display()
        )
    }
}

impl ProjectError {
    /// Whether the command line is at fault.
    pub fn is_usage(&self) -> bool {
        matches!(self, Self::NoProject { .. } | Self::UnknownEnvironment { .. } | Self::NoEnvironment { .. })
    }

    /// The next step for the user.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Invalid { .. } => return None,
            Self::NoProject { .. } => {
                "run the command in the project, or leave out `--environment` and `FORMWORK_ENVIRONMENT`"
                    .to_owned()
            }
            Self::UnknownEnvironment { name, known, .. } => {
                match Suggest::default().nearest(name, known.iter().map(String::as_str)) {
                    Some(near) => format!("did you mean `{near}`?"),
                    None => format!(
                        "add it to `environments` there, as `\"{name}\": {{\"varFiles\": […]}}`, or correct \
                         `--environment` or `FORMWORK_ENVIRONMENT`"
                    ),
                }
            }
            Self::NoEnvironment { .. } => {
                "start the command with `formwork --environment NAME`, or set `FORMWORK_ENVIRONMENT`"
                    .to_owned()
            }
            Self::UnconfirmedServer { server, .. } => {
                let flags = format!("--profile {} --base-url '{server}'", server.profile_name());
                format!(
                    "anybody who can edit that file can change the address, so check it first. Then run `formwork login \
                     {flags}`, or `formwork configure {flags} --token -`. In CI, set `FORMWORK_URL`"
                )
            }
            Self::UnconfirmedDatabase { database, .. } => format!(
                "anybody who can edit that file can change the address, so check it first. Then run `formwork configure \
                 --database '{database}'`. In CI, set `FORMWORK_DATABASE_URL`"
            ),
            Self::SeveralProfiles { .. } => "choose one with `--profile` or `FORMWORK_PROFILE`".to_owned(),
            Self::NoState(local) => {
                let create = "check its name in `formwork.json`. To start with an empty state, run `formwork init \
                              --create-state`";
                if !local.database.exists() {
                    return Some(create.to_owned());
                }
                format!(
                    "{create}. To move all of this machine's state there instead, {}",
                    local.how_to_move("")
                )
            }
            Self::EmptyOverride { .. } => {
                "correct or unset `FORMWORK_DATABASE_URL`, or the profile. To start with an empty state there, run \
                 `formwork init --create-state`"
                    .to_owned()
            }
            Self::LeftBehind { state, local, .. } => {
                let there = if matches!(**state, NamedState::Server(_)) { " on the server" } else { "" };
                format!(
                    "to move all of this machine's state into an empty one, {}.\n\
                     To move it into one that is in use, import each resource with the id that `{} inventory resources` \
                     shows.\n\
                     Before that import, or if this machine's copy is outdated, run `formwork init --ignore-local-state`",
                    local.how_to_move(there),
                    local.program()
                )
            }
        })
    }
}
