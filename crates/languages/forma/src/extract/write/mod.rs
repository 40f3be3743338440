//! Writes existing resources as a forma.
//!
//! [`write`] builds a syntax tree from the observed values, guided by the shapes of the classes, and formats
//! it. It reads and writes no files. A property that cannot be written is reported and noted in the text. A
//! managed resource then keeps the stored value; an unmanaged resource that requires the property is left
//! out, and the others are still written. [`write_checked`] also evaluates the text and compares it with its
//! source.

mod aliases;
mod check;
mod config;
mod declare;
mod differences;
mod document;
mod files;
mod formulas;
pub(crate) mod fragment;
mod index;
mod inputs;
mod labels;
mod names;
mod objects;
mod policies;
mod print;
mod references;
mod resources;
mod slots;
mod symbols;
mod tree;
mod values;

pub use check::{SCHEME, write_checked};
pub use document::{declarable, document};
pub use formwork_forma_model::extract::{
    ExtractRequest, Extracted, ExtractedFile, FoundPolicy, FoundResource, FoundStack, FoundTarget, ImportIds,
    Imports, LinkContext, Loss, Observed, ObservedLeaf, ObservedPart, PackageShapes, Parents, Report,
    SecretsAs, Split, TerraformInstance, UNMANAGED, deletions, from_declared, from_stored,
};
pub use slots::link;

use declare::DeclarationSet;

/// Writes existing resources as a forma.
///
/// The same request gives the same text, whatever order its parts come in.
pub fn write(request: &ExtractRequest<'_>) -> Extracted {
    attempt(request, &declare::MismatchedPaths::new())
}

/// Writes the files once. `mismatched_paths` has the values that an earlier attempt got wrong.
fn attempt(request: &ExtractRequest<'_>, mismatched_paths: &declare::MismatchedPaths) -> Extracted {
    let DeclarationSet { symbols, declarations, mut reports } = declare::declared(request, mismatched_paths);
    let files = files::laid_out(request, &symbols, &declarations, &mut reports);
    Extracted { files, reports }
}
