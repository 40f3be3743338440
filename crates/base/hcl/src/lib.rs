//! Reads the declarations of a Terraform or OpenTofu configuration.
//!
//! [`Configuration::read`] parses the files of one directory. Its methods list the variables, the outputs, the calls of
//! other modules and the required providers.
//!
//! **Architecture invariant:** this crate evaluates only the constants that say which modules are called and where states
//! are, and reads no file for them. Any other expression that is not a literal stays an expression.

mod configuration;
mod constants;
mod dependencies;
mod interface;
mod json;
mod left_out;
mod literal;
mod output_uses;
mod package;
mod paths;
mod private_files;
mod remote_states;
mod state_config;
mod syntax;
mod tokens;
mod traversal;
mod types;
mod variable_file;

pub use configuration::{Configuration, Dialect, TopLevelBlock};
pub use constants::Inputs;
pub use dependencies::dependencies;
pub use hcl;
pub use interface::{Call, Output, Requirement, Variable};
pub use left_out::{INCLUDE_FILE, LeftOut, leave_out_private};
pub use literal::{literal, literal_text, to_json};
pub use output_uses::{Steps, steps_of};
pub use package::{File, Links, Package, is_leftover};
pub use paths::{NamedPath, lexical};
pub use private_files::{PrivateFile, ignored_by_git, is_state_or_plan, tracked_by_git};
pub use remote_states::{ModuleCode, REMOTE_STATE, StateRead, state_reads};
pub use state_config::{LOCAL_BACKEND, StateConfig, StateLocation, locating_settings};
pub use syntax::parse_file;
pub use tokens::{Step, TOO_MANY_TOKENS, Token, Within, has_too_many_tokens, tokens};
pub use traversal::path_text;
pub use types::{Member, Type, key_name};
pub use variable_file::{SplitFile, is_shallow, split_variable_file};

/// Why a configuration cannot be read. Strings may come from its files, so a terminal must escape them.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{file}`{}: {reason}", line.map_or_default(|line| format!(", line {line}")))]
pub struct HclError {
    /// The file, or the directory.
    pub file: String,
    /// The line, counted from 1.
    pub line: Option<usize>,
    /// The description of the problem.
    pub reason: String,
}
