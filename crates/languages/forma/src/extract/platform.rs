//! The agent platform's types and the generators as a schema package, with the type names that the state uses.

use super::write::PackageShapes;
use super::{
    ClassShape, ExtractError, ResourceDescriptor, SchemaPackage, evaluated, instantiated, program_with,
};
use crate::package::{PackageReader, SCHEME};
pub use crate::platform::PACKAGE;
use crate::platform::type_name;
use pkl_core::host::{Dependencies, ReadError};
use pkl_core::{Evaluator, EvaluatorBuilder, ModuleSource};

/// Returns the shapes of the platform's classes.
///
/// # Errors
/// The module can't be evaluated.
pub fn shapes() -> Result<PackageShapes, ExtractError> {
    let evaluator = evaluator();
    let program = instantiated(&evaluator, &package(), &program("writer"))?;
    let mut classes: Vec<ClassShape> = evaluated(&evaluator, &program, "Classes")?;
    for class in &mut classes {
        class.type_name = class.type_name.as_deref().map(|name| type_name(name).to_owned());
    }
    Ok(PackageShapes { name: PACKAGE.to_owned(), prefix: format!("@{PACKAGE}/"), classes })
}

/// Returns the descriptors of the platform's types.
///
/// # Errors
/// The module can't be evaluated.
pub fn types() -> Result<Vec<ResourceDescriptor>, ExtractError> {
    let types: Vec<ResourceDescriptor> = evaluated(&evaluator(), &program("extractor"), "Resources")?;
    let renamed = |descriptor: ResourceDescriptor| ResourceDescriptor {
        type_name: type_name(&descriptor.type_name).to_owned(),
        ..descriptor
    };
    Ok(types.into_iter().map(renamed).collect())
}

/// An evaluator for modules that import nothing but `@formae`.
pub fn builder() -> EvaluatorBuilder {
    crate::library::add_to(Evaluator::builder().module_reader(PackageReader).dependencies(OnlyFormae))
}

/// Resolves `@formae` to the built-in package, and no other dependency.
struct OnlyFormae;

impl Dependencies for OnlyFormae {
    fn locate(&self, _base: &str, name: &str) -> Result<String, ReadError> {
        (name == PACKAGE).then(|| format!("{SCHEME}:")).ok_or(ReadError::NotFound)
    }
}

fn evaluator() -> Evaluator {
    builder().build()
}

fn package() -> SchemaPackage {
    SchemaPackage { directory: "formae:/".to_owned(), formae: "formae:/".to_owned() }
}

/// A program that runs `module` of `@formae` (`writer` or `extractor`) on the modules that declare these types.
fn program(module: &str) -> ModuleSource {
    let modules =
        r#"modules { ["platform.pkl"] = import("platform.pkl"); ["formae.pkl"] = import("formae.pkl") }"#;
    program_with(&package(), module, "", modules)
}
