//! The commands for Kubernetes: `chart`, `import manifests`, `schema add` and `schema from-crd`.

#[cfg(feature = "kubernetes")]
mod add;
#[cfg(feature = "kubernetes")]
mod chart;
#[cfg(feature = "kubernetes")]
mod files;
#[cfg(feature = "kubernetes")]
mod from_crd;
#[cfg(feature = "kubernetes")]
mod generated;
#[cfg(feature = "kubernetes")]
mod import;
#[cfg(feature = "kubernetes")]
mod kept;

#[cfg(not(feature = "kubernetes"))]
pub(super) use absent::{add, chart, from_crd, import_manifests};
#[cfg(feature = "kubernetes")]
pub(super) use {add::add, chart::chart, from_crd::from_crd, import::import_manifests};

#[cfg(not(feature = "kubernetes"))]
mod absent {
    use crate::args::{Chart, ImportManifests, SchemaAdd, SchemaFromCrd};
    use crate::error::CommandError;
    use crate::exit::Exit;
    use std::future::{Ready, ready};

    fn error() -> CommandError {
        CommandError::Unavailable(
            "this build has no K8S plugin: build with `--features kubernetes`".to_owned(),
        )
    }

    pub(crate) fn add(_: &SchemaAdd) -> Ready<Result<Exit, CommandError>> {
        ready(Err(error()))
    }

    pub(crate) fn chart(_: &Chart) -> Result<Exit, CommandError> {
        Err(error())
    }

    pub(crate) fn from_crd(_: &SchemaFromCrd) -> Result<Exit, CommandError> {
        Err(error())
    }

    pub(crate) fn import_manifests(_: &ImportManifests) -> Ready<Result<Exit, CommandError>> {
        ready(Err(error()))
    }
}
