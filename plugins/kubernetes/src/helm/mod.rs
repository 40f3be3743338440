//! Helm charts as sources: their rendering on the client, and Helm's conventions. The cluster's side is in
//! `calls::helm`.
//!
//! | file | job |
//! |---|---|
//! | `renderer.rs`, `runs.rs`, `settings.rs`, `values.rs` | from a `Chart` of a forma to its renderings |
//! | `program.rs`, `store.rs` | run `helm`; download charts and keep them by their digests |
//! | `metadata.rs` | a chart's name and version |
//! | `release.rs` | from the renderings to the objects to declare |
//! | `annotations.rs`, `phase.rs` | hooks, and the resources that run them |
//! | `planned/` | the hooks that a plan names |
//! | `generated_values/` | random values and timestamps |
//! | `needs.rs`, `overlay.rs`, `whole_version.rs` | whether a chart reads `.Capabilities`, and the template that sets them |
//! | `render_context.rs`, `lookups.rs`, `concealed.rs` | a chart's revision, and the objects that its `lookup` finds |
//! | `inspections.rs`, `derived.rs` | the calls that need a looked-up value itself, and the rendering with that |
//! | `texts.rs` | the texts of a chart's files |

pub(crate) mod annotations;
pub(crate) mod concealed;
mod derived;
pub(crate) mod generated_values;
pub(crate) mod inspections;
mod lookups;
mod metadata;
mod needs;
mod overlay;
pub(crate) mod phase;
pub(crate) mod planned;
mod program;
mod release;
pub(crate) mod render_context;
mod renderer;
mod runs;
mod settings;
mod store;
mod texts;
mod values;
mod whole_version;

pub use planned::{hooks as step_hooks, restore_group};
pub use program::{Helm, HelmError};
pub use render_context::{Outcome, RenderContext};
pub use renderer::{Charts, Pins};
pub use store::{Pin, Remote, Store};

/// The Pkl modules: each one's path in the package, and its text.
pub(crate) fn modules(versions: &[String]) -> Vec<(String, String)> {
    let shared = [
        ("helm.pkl", include_str!("../../schema/pkl/helm.pkl")),
        ("helm/HelmChart.pkl", include_str!("../../schema/pkl/helm/HelmChart.pkl")),
        ("helm/Release.pkl", include_str!("../../schema/pkl/helm/Release.pkl")),
    ];
    let of_version = |version: &String| {
        let text =
            "/// A chart. It is rendered for the version of its target.\nextends \"../HelmChart.pkl\"\n";
        (format!("helm/{version}/HelmChart.pkl"), text.to_owned())
    };
    let shared = shared.into_iter().map(|(path, text)| (path.to_owned(), text.to_owned()));
    shared.chain(versions.iter().map(of_version)).collect()
}
