//! Descriptions of the types in a schema package, and the input and result of writing existing resources as a forma.

mod descriptor;
mod fields;
mod links;
mod observed;
mod request;
mod shape;
mod terraform;
#[cfg(test)]
mod tests;
mod tidy;
mod writer;

pub use descriptor::{
    CoOwnership, ConfigDescriptor, ConfigField, ConfigHint, ConfigSchema, FieldHint, ParentMapping,
    ResourceDescriptor, Schema,
};
pub use fields::Fields;
pub use links::{
    DEPENDS_ON, Imports, LinkContext, Linkable, Linker, Origin, Outline, Unfollowed, frames, link_resources,
};
pub use observed::{Observed, ObservedLeaf, ObservedPart, from_declared, from_stored};
pub use request::{
    ExtractRequest, Extracted, ExtractedFile, FoundPolicy, FoundResource, FoundStack, FoundTarget, ImportIds,
    Loss, PackageShapes, Report, SecretsAs, Split, UNMANAGED, deletions,
};
pub use shape::{
    Alternative, ClassShape, Kind, MemberShape, ReferenceKind, ReferenceShape, SourceShape, TypeShape,
};
pub use terraform::{PUBLIC_WORDS_KEY, TerraformInstance};
pub use tidy::{ManagedObject, declare_parts_once, note_unread};
pub use writer::{ExtractWriter, Parents};
