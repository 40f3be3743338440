//! The implementation of [`ExtractWriter`] that the CLI gives to `control`.

use super::write::{self, ExtractRequest, Extracted, FoundResource, LinkContext, PackageShapes, Report};
use super::{ExtractWriter, ResourceDescriptor, platform};
use formwork_core_model::Json;
use pkl_core::EvaluatorBuilder;
use std::fmt;

type EvaluatorFactory = dyn Fn(&[String]) -> EvaluatorBuilder + Send + Sync;

/// Writes extracts, and checks those in Pkl by evaluating them.
pub struct PklWriter {
    evaluator: Box<EvaluatorFactory>,
}

impl PklWriter {
    /// Creates a writer. Given the names of schema packages, `evaluator` must return an evaluator in which modules
    /// under [`SCHEME`](write::SCHEME) can import those packages and `@formae`.
    pub fn new(evaluator: impl Fn(&[String]) -> EvaluatorBuilder + Send + Sync + 'static) -> Self {
        Self { evaluator: Box::new(evaluator) }
    }
}

impl fmt::Debug for PklWriter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PklWriter").finish_non_exhaustive()
    }
}

impl ExtractWriter for PklWriter {
    /// Evaluates the built-in `@formae` package for the classes of the agent platform's types.
    fn platform_shapes(&self) -> Result<PackageShapes, String> {
        platform::shapes().map_err(|error| error.to_string())
    }

    /// Evaluates the built-in `@formae` package for the descriptors of the agent platform's types.
    fn platform_types(&self) -> Result<Vec<ResourceDescriptor>, String> {
        platform::types().map_err(|error| error.to_string())
    }

    /// Replaces the values by which unmanaged resources name others with references.
    fn link(&self, resources: &mut [FoundResource], packages: &[PackageShapes], context: &LinkContext<'_>) {
        write::link(resources, packages, context);
    }

    /// Writes the request as Pkl, evaluates the text, and reports where it differs from the request.
    fn pkl(&self, request: &ExtractRequest<'_>) -> Extracted {
        let packages = PackageShapes::plugin_names(request.packages);
        write::write_checked(request, &|| (self.evaluator)(&packages))
    }

    /// Keeps the resources of extractable types, with only their settable properties, and reports the others.
    fn declarable(
        &self,
        resources: Vec<FoundResource>,
        types: &[ResourceDescriptor],
        reports: &mut Vec<Report>,
    ) -> Vec<FoundResource> {
        write::declarable(resources, types, reports)
    }

    /// Writes the request as the JSON form of a forma.
    fn document(
        &self,
        request: &ExtractRequest<'_>,
        types: &[ResourceDescriptor],
        reports: &mut Vec<Report>,
    ) -> Json {
        write::document(request, types, reports)
    }

    fn yaml(&self, document: &Json) -> Result<String, String> {
        crate::wire::yaml(document)
    }
}
