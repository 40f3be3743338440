//! Plugins that are processes, through the binary. The plugins' processes are this test program, started again.

use crate::common;

mod adopted;
mod author;
mod becoming;
mod bridged;
mod built_in;
mod cancel_after_crash;
mod co_owned;
mod commands;
mod containment;
mod contents_on_agent;
#[cfg(feature = "terraform")]
mod credentials;
mod deployed;
mod documents;
mod drift;
mod effects;
mod environments;
mod extract;
pub(crate) mod formae;
mod formae_scripts;
mod go;
mod hints;
mod host;
mod imports_on_new_targets;
mod init;
mod install;
mod kubernetes_schema;
mod kubernetes_versions;
mod library;
mod lifecycle;
mod live_secrets;
mod locks;
#[cfg(feature = "terraform")]
mod lookups;
mod manual;
mod masks;
mod matrix;
mod mixed;
#[cfg(feature = "terraform")]
mod module_commands;
#[cfg(feature = "terraform")]
mod module_runs;
mod moves;
pub(crate) mod named_environments;
#[cfg(feature = "terraform")]
mod opinions;
mod overlaps;
mod overwriting;
mod parallelism;
mod patches;
mod places;
mod plan_files;
mod plan_text;
mod policies;
mod previews;
pub(crate) mod processes;
mod projects;
#[cfg(feature = "terraform")]
mod provider_validation;
#[cfg(feature = "terraform")]
mod provider_versions;
#[cfg(feature = "terraform")]
mod providers;
pub(crate) mod reach;
pub(crate) mod real;
mod refresh;
mod round_trips;
mod rules;
mod safeguards;
mod secrets;
mod sent_values;
mod shown_values;
mod stopped;
mod storm;
mod talkative;
#[cfg(feature = "terraform")]
mod terraform_import;
mod tried;
mod types;
mod unattended;
mod unread;
mod unruly;
mod upkeep;
mod variables;
mod verbs;
mod versioned;
mod write_only;
