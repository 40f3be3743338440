//! Reads the objects of a root whose applied code no longer plans, as when a data source finds nothing any more.
//!
//! The state gets a copy of each object in a module that the code lacks. A refresh that targets this module evaluates
//! only the `provider` blocks and their dependencies.

use super::addresses::elements;
use super::reading::{refreshed, state_in};
use crate::failure::Failure;
use crate::module::CALL;
use crate::module::call::Call;
use crate::module::runner::{QUIET, ResolvedCall, Runner};
use crate::module::workspace::{PLAN, Workspace};
use formwork_model::Json;
use serde_json::json;

/// The module with the copies.
const COPIES: &str = "module.this.module.formwork-read";

impl Runner {
    /// Reads a root's objects even if its applied code fails, so that the edit which repairs that can be planned.
    pub(in crate::module) async fn refresh_root(
        &self,
        resolved: &mut ResolvedCall,
        call: &Call,
    ) -> Result<(), Failure> {
        let checkout = resolved.checkout.clone();
        match Box::pin(self.read_root(resolved, call)).await {
            Err(failure @ Failure::Rejected(_)) => {
                resolved.checkout = checkout;
                Box::pin(self.read_copies(resolved, call)).await.map_err(|_| failure)
            }
            outcome => outcome,
        }
    }

    async fn read_copies(&self, resolved: &mut ResolvedCall, call: &Call) -> Result<(), Failure> {
        let module = self.module(resolved, call)?.read_by(self.host(resolved).await?)?;
        let checked_path = self.fileset_check(resolved, &module)?;
        let mut root = self.root(resolved, Some((module, call))).await?;
        root.checked_path = checked_path;

        let mut state = resolved.stored.document();
        let copies = relocated(state.clone(), CALL, COPIES);
        if let Some(resources) = state["resources"].as_array_mut() {
            resources.extend(copies);
        }
        let mut workspace = Workspace::new(self.journal()?.directory(), &root, &state.to_string(), &[])?;
        let target = format!("-target={COPIES}");
        let out = format!("-out={PLAN}");
        let arguments = [&["plan", "-refresh-only", target.as_str(), out.as_str()][..], &QUIET].concat();
        let ran = self.run_read_only(resolved, &root, &workspace, &arguments, drop).await;
        if let Some(alarm) = workspace.alarm.take() {
            alarm.check(ran.as_ref().err())?;
        }
        ran?;

        let resources = relocated(state_in(&workspace.plan()?)?, COPIES, CALL);
        let stored = &mut resolved.stored;
        stored.state =
            refreshed(stored.document(), json!({ "resources": resources }), &stored.edited).to_string();
        Ok(())
    }
}

/// The managed resources of a state that are below the module `from`, moved below `to`.
fn relocated(mut state: Json, from: &str, to: &str) -> Vec<Json> {
    let mut found = Vec::new();
    for resource in elements(&mut state, "/resources").filter(|resource| resource["mode"] == "managed") {
        let Some(inner) = resource["module"].as_str().and_then(|module| module.strip_prefix(from)) else {
            continue;
        };
        let module = format!("{to}{inner}");
        resource["module"] = module.into();
        found.push(resource.take());
    }
    found
}
