//! The interface through which `control` writes an extract: existing resources as a forma.

use super::{
    ExtractRequest, Extracted, FoundResource, LinkContext, PackageShapes, Report, ResourceDescriptor,
};
use formwork_core_model::{Json, Parent, TypeName};
use std::collections::BTreeMap;

/// The parent of each resource type that has one.
pub type Parents = BTreeMap<TypeName, Parent>;

/// Writes existing resources as a forma. Its methods may evaluate Pkl, so call them where blocking is allowed.
pub trait ExtractWriter: Send + Sync {
    /// Returns the classes of the platform's types, which are part of `@formae` and not of a plugin.
    ///
    /// # Errors
    /// A message if their module cannot be evaluated.
    fn platform_shapes(&self) -> Result<PackageShapes, String>;

    /// Returns the descriptors of the platform's types.
    ///
    /// # Errors
    /// A message if their module cannot be evaluated.
    fn platform_types(&self) -> Result<Vec<ResourceDescriptor>, String>;

    /// In each unmanaged resource, replaces the values that name other `resources` with references, where its class
    /// accepts them.
    fn link(&self, resources: &mut [FoundResource], packages: &[PackageShapes], context: &LinkContext<'_>);

    /// Writes the request as Pkl, evaluates the text, and reports where it differs from the request.
    fn pkl(&self, request: &ExtractRequest<'_>) -> Extracted;

    /// Returns the resources whose types can be extracted, without read-only properties, and reports the others.
    fn declarable(
        &self,
        resources: Vec<FoundResource>,
        types: &[ResourceDescriptor],
        reports: &mut Vec<Report>,
    ) -> Vec<FoundResource>;

    /// Writes the request as a forma in JSON. Its resources must come from [`declarable`](Self::declarable).
    fn document(
        &self,
        request: &ExtractRequest<'_>,
        types: &[ResourceDescriptor],
        reports: &mut Vec<Report>,
    ) -> Json;

    /// Renders a document as YAML.
    ///
    /// # Errors
    /// The renderer's message if it rejects the document.
    fn yaml(&self, document: &Json) -> Result<String, String>;
}
