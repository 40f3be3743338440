//! Builds the expander, which turns the Kubernetes manifests and Helm charts that a forma includes into resources.

use crate::ui::activity::{self, Phase};
use formwork_client::context::Context;
use formwork_client::project::added_versions;
use formwork_forma::expansion::{Expander, Expansion, SourceCall};
use std::path::Path;
use std::sync::Arc;

/// The expander for one forma, whose project is in `directory`.
pub(crate) fn expander(_context: &Context, directory: &Path, command: &str) -> Arc<dyn Expander> {
    // Loading the project reports a directory that cannot be read.
    let added = added_versions::versions(directory, "k8s").unwrap_or_default();
    let sources =
        formwork_plugin_kubernetes::sources::Sources::new(directory, command).with_added_versions(&added);
    Arc::new(Timed(sources.with("helm", Box::new(crate::charts::renderer(directory)))))
}

/// An expander whose work is a phase of the command.
#[derive(Debug)]
struct Timed<E>(E);

impl<E: Expander> Expander for Timed<E> {
    fn expand(&self, call: &SourceCall<'_>) -> Expansion {
        activity::during(Phase::Expanding, || self.0.expand(call))
    }
}
