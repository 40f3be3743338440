//! Runs the program's `validate` on a root, which needs no state, no variable and no credential.

use super::as_is::variables::ephemeral_names;
use super::call::Call;
use super::proxy::Sharing;
use super::runner::Runner;
use super::stored::CallState;
use super::workspace::Workspace;
use crate::failure::Failure;
use formwork_core_model::reserved::{TARGET, WARNING};
use formwork_model::{Json, Path, Secret};
use formwork_plugin::PropertyProblem;

impl Runner {
    /// Validates the root that these properties name, and returns its warnings. They have its target's configuration under
    /// [`TARGET`]. Only an invalid root is [rejected](Failure::Rejected).
    pub(super) async fn validate_root(&self, properties: &Json) -> Result<Vec<PropertyProblem>, Failure> {
        let mut call = Call::new(properties, &[], &[]);
        let config = Secret::new(properties[TARGET].clone());
        let resolved = self.resolve_call(CallState::new(), Some(&call), &config, Sharing::Alone).await?;
        if resolved.checkout.is_none() {
            return Err(Failure::Unavailable("its target names no checkout on this machine".to_owned()));
        }
        self.host(&resolved).await.map_err(|failure| Failure::Unavailable(failure.to_string()))?;
        let module = self.module(&resolved, &call)?;
        // Any other run needs their values.
        call.properties["nullInputs"] = ephemeral_names(&module)?.into();
        let root = self.root(&resolved, Some((module, &call))).await?;
        let workspace = Workspace::new(self.journal()?.directory(), &root, "", &[])?;
        let arguments = ["validate", "-json", "-no-tests"];
        let warnings = self.run_read_only(&resolved, &root, &workspace, &arguments, drop).await?;
        Ok(warnings
            .into_iter()
            .map(|message| PropertyProblem { path: Path::of([WARNING]), message })
            .collect())
    }
}
