//! Runs a user's root module as it is, in place of the one that Formwork writes around a call.
//!
//! **Architecture invariant:** the program never sees the root's backend, and only the program sees its own addresses.
//! Everywhere else its states, plans and events have the form of a call's.

pub(super) mod addresses;
mod backend;
pub(super) mod checkout;
pub(super) mod declared;
pub(super) mod files;
mod kept_code;
pub(super) mod layout;
pub(super) mod linked_states;
pub(super) mod moves;
pub(super) mod other_state;
mod reading;
pub(super) mod unmasking;
pub(super) mod variables;

use super::call::Call;
use super::providers::HOSTS;
use super::root::{Module, RootInputs};
use crate::failure::Failure;
use files::PackageCopy;
use formwork_hcl::Dialect;
use std::collections::BTreeSet;
use std::path::PathBuf;
use variables::{DeclaredVariables, Variables};

/// The workspace that always exists.
const DEFAULT_WORKSPACE: &str = "default";

/// The parts of a run that only a user's root has.
pub(super) struct AsIs {
    workspace: String,
    pub(super) variables: Variables,
    /// Whether its code may remove the program's mark from a stored secret.
    pub(super) may_unmask: bool,
    /// The variables that it declares, if its caller's environment may set any.
    pub(super) variable_names: BTreeSet<String>,
    /// The stacks whose outputs it gets in place of other states.
    links: Vec<linked_states::LinkedState>,
    /// The program's choice of configuration files.
    dialect: Dialect,
    /// Set unless it works in its checkout.
    copy: Option<PackageCopy>,
}

impl AsIs {
    pub(super) fn new(parts: &RootInputs<'_>, module: &Module, call: &Call) -> Result<Self, Failure> {
        let workspace = call.workspace().unwrap_or(DEFAULT_WORKSPACE);
        if matches!(workspace, "" | "." | "..")
            || workspace.contains(|letter: char| letter == '/' || letter.is_whitespace())
        {
            return Err(Failure::rejected(
                "its `workspace` is not a valid name. Use letters, digits, `-` and `_`",
            ));
        }
        let declared = if super::caller::has_inputs() {
            // The program reports code that cannot be parsed.
            DeclaredVariables::from_module(module).or_else(|_| DeclaredVariables::secret_ones(module))?
        } else {
            DeclaredVariables::secret_ones(module)?
        };
        let ephemeral = declared.ephemeral_values(call, parts.ephemeral, parts.sent.map(AsRef::as_ref))?;
        let mut variables = Variables::from_call(call, &declared.sensitive, ephemeral)?;
        let may_unmask = crate::confinement::policy().is_some()
            && unmasking::keep_secrets(&mut variables, module, call, parts);
        Ok(Self {
            workspace: workspace.to_owned(),
            variables,
            may_unmask,
            variable_names: declared.names,
            links: linked_states::of_call(call, parts.stored),
            dialect: if parts.host == HOSTS[0] { Dialect::OpenTofu } else { Dialect::Terraform },
            copy: (!parts.is_checkout).then(|| PackageCopy::new(parts, module)),
        })
    }

    /// The root's directory in its copy, if it works in one.
    pub(super) fn copied_directory(&self, module: &Module) -> Option<PathBuf> {
        self.copy.as_ref().map(|copy| copy.path.join(&module.manifest.directory))
    }

    pub(super) fn state_file(&self) -> String {
        state_file(&self.workspace)
    }
}

/// The path of a workspace's state in a root without a backend.
pub(super) fn state_file(workspace: &str) -> String {
    if workspace == DEFAULT_WORKSPACE {
        "terraform.tfstate".to_owned()
    } else {
        format!("terraform.tfstate.d/{workspace}/terraform.tfstate")
    }
}
