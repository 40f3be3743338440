//! Describes a plugin's schema package by evaluating it and using reflection.

pub mod platform;
pub mod write;
mod writer;

pub(crate) use formwork_forma_model::extract::Fields;
pub use formwork_forma_model::extract::{
    Alternative, ClassShape, ConfigDescriptor, ConfigField, ConfigHint, ConfigSchema, ExtractWriter,
    FieldHint, Kind, MemberShape, ParentMapping, ReferenceKind, ReferenceShape, ResourceDescriptor, Schema,
    SourceShape, TypeShape,
};
pub use writer::PklWriter;

use crate::versions::Narrowing;
use indexmap::IndexMap;
use pkl_core::{DeserializeError, Evaluator, ModuleSource, Session, from_tree};
use serde::de::DeserializeOwned;
use std::fmt::Write as _;

/// A schema package.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SchemaPackage {
    /// The URI of its directory, with a slash at its end.
    pub directory: String,
    /// The prefix with which the package's modules import `formae.pkl`, such as `@formae/`.
    ///
    /// The extractor must import the same module as the package, since each copy of a module has distinct
    /// classes.
    pub formae: String,
}

/// The declarations of a schema package.
#[derive(Clone, Debug, PartialEq)]
pub struct PackageDescriptor {
    /// Its resource types, by module and class.
    pub resources: Vec<ResourceDescriptor>,
    /// Its targets' configurations, by module and class.
    pub configs: Vec<ConfigDescriptor>,
}

/// Why a package can't be described.
#[derive(Debug, thiserror::Error)]
pub enum ExtractError {
    /// A module of it can't be evaluated.
    #[error("the schema package can't be evaluated")]
    Evaluate(#[source] Box<pkl_core::Error>),
    /// The extractor's output does not have the expected structure.
    #[error("the `{member}` that the package declares can't be read")]
    Shape {
        /// The part of the description.
        member: &'static str,
        /// The cause.
        #[source]
        source: DeserializeError,
    },
}

/// The Pkl program that describes a package. Its only member is `modules`, which imports the package's
/// modules.
pub fn program(package: &SchemaPackage) -> ModuleSource {
    program_for(package, "extractor", &Narrowing::none())
}

/// A program that amends `module` of `@formae`, and lists the package's modules that `narrowing` selects.
fn program_for(package: &SchemaPackage, module: &str, narrowing: &Narrowing) -> ModuleSource {
    let globs = narrowing.globs().into_iter().chain(narrowing.shared_globs());
    let globs = globs.fold(String::new(), |mut globs, glob| {
        _ = writeln!(globs, "  ...import*(\"{glob}\")");
        globs
    });
    program_with(package, module, "", &format!("modules {{\n{globs}}}\n"))
}

/// A program in the package's directory that amends `module` of `@formae`, with these imports and this body.
fn program_with(package: &SchemaPackage, module: &str, imports: &str, body: &str) -> ModuleSource {
    let SchemaPackage { directory, formae } = package;
    ModuleSource::Text {
        uri: format!("{directory}formae-{module}.pkl"),
        text: format!("amends \"{formae}{module}.pkl\"\n{imports}\n{body}"),
    }
}

/// A class that can be instantiated.
#[derive(serde::Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DeclaredClass {
    module: String,
    class: String,
    resource: bool,
}

/// Returns the shapes of the classes in the modules that `narrowing` selects. No other module is read.
///
/// # Errors
/// If one of those modules can't be evaluated.
pub fn shapes(
    evaluator: &Evaluator,
    package: &SchemaPackage,
    narrowing: &Narrowing,
) -> Result<Vec<ClassShape>, ExtractError> {
    evaluated(evaluator, &writer_program(evaluator, package, narrowing)?, "Classes")
}

/// Evaluates and deserialises one member of a program.
fn evaluated<T: DeserializeOwned + Send>(
    evaluator: &Evaluator,
    program: &ModuleSource,
    name: &'static str,
) -> Result<T, ExtractError> {
    let read = evaluator.session(program, |session| member(session, name));
    shaped(name, read.map_err(|error| ExtractError::Evaluate(Box::new(error)))?)
}

/// Like [`shapes`], for a list of modules given by their import URIs, relative to the package's directory.
pub(crate) fn shapes_of(
    evaluator: &Evaluator,
    package: &SchemaPackage,
    modules: &[&str],
) -> Result<Vec<ClassShape>, ExtractError> {
    let listed: Vec<String> = modules.iter().map(|uri| format!("[\"{uri}\"] = import(\"{uri}\")")).collect();
    let program = program_with(package, "writer", "", &format!("modules {{ {} }}", listed.join("; ")));
    evaluated(evaluator, &instantiated(evaluator, package, &program)?, "Classes")
}

/// The Pkl program that computes the shapes of the classes in the modules that `narrowing` selects.
///
/// # Errors
/// If one of those modules can't be evaluated.
pub fn writer_program(
    evaluator: &Evaluator,
    package: &SchemaPackage,
    narrowing: &Narrowing,
) -> Result<ModuleSource, ExtractError> {
    instantiated(evaluator, package, &program_for(package, "writer", narrowing))
}

/// Evaluates a writer program to list its classes, and returns a second one that instantiates each of them.
fn instantiated(
    evaluator: &Evaluator,
    package: &SchemaPackage,
    program: &ModuleSource,
) -> Result<ModuleSource, ExtractError> {
    Ok(with_objects(package, &evaluated::<Vec<DeclaredClass>>(evaluator, program, "Declared")?))
}

/// The Pkl program that computes the shapes of these classes, from an instance of each.
fn with_objects(package: &SchemaPackage, classes: &[DeclaredClass]) -> ModuleSource {
    let mut modules: IndexMap<&str, usize> = IndexMap::new();
    let mut objects = String::new();
    for DeclaredClass { module, class, resource } in classes {
        let next = modules.len();
        let number = *modules.entry(module).or_insert(next);
        let name = pkl_data::identifier::in_source(class);
        let body = if *resource { "label = \"x\"" } else { "" };
        _ = writeln!(objects, "  [\"{module}#{class}\"] = new module{number}.{name} {{ {body} }}");
    }
    let mut imports = String::new();
    let mut listed = String::new();
    for (module, number) in &modules {
        _ = writeln!(imports, "import \"{module}\" as module{number}");
        _ = writeln!(listed, "  [\"{module}\"] = module{number}");
    }
    program_with(package, "writer", &imports, &format!("modules {{\n{listed}}}\n\nobjects {{\n{objects}}}\n"))
}

/// Describes a package's resource types and target configurations.
///
/// # Errors
/// If one of its modules can't be evaluated.
pub fn describe(evaluator: &Evaluator, package: &SchemaPackage) -> Result<PackageDescriptor, ExtractError> {
    describe_within(evaluator, package, &Narrowing::none())
}

/// Like [`describe`], but only for the modules that `narrowing` selects. No other module is read.
///
/// # Errors
/// If one of those modules can't be evaluated.
pub fn describe_within(
    evaluator: &Evaluator,
    package: &SchemaPackage,
    narrowing: &Narrowing,
) -> Result<PackageDescriptor, ExtractError> {
    let evaluated = |error| ExtractError::Evaluate(Box::new(error));
    let read = evaluator.session(&program_for(package, "extractor", narrowing), |session| {
        Ok((member(session, "Resources")?, member(session, "Configs")?))
    });
    let (resources, configs) = read.map_err(evaluated)?;
    Ok(PackageDescriptor { resources: shaped("Resources", resources)?, configs: shaped("Configs", configs)? })
}

type Member<T> = Result<T, DeserializeError>;

/// Evaluates a property of the session's module. The outer error is from evaluation, the inner from deserialising.
fn member<T: DeserializeOwned>(
    session: &mut Session<'_, '_>,
    name: &str,
) -> Result<Member<T>, pkl_core::Error> {
    let module = session.module();
    let value = session.property(module, name)?;
    Ok(from_tree(&session.export(value)?))
}

/// Converts a deserialisation error to one that names the member.
fn shaped<T>(member: &'static str, value: Member<T>) -> Result<T, ExtractError> {
    value.map_err(|source| ExtractError::Shape { member, source })
}
