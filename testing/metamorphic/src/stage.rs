//! What all runs share: the vocabulary, the schema of the fake cloud, its types.

use formwork_core_model::{Catalog, Json, ProjectId, TypeName, TypeRules};
use formwork_forma::extract::{self, ExtractError, PackageDescriptor, SchemaPackage};
use formwork_forma::package::PackageReader;
use formwork_forma::{Drafts, Forma, FormaError, FormaRequest, evaluate, wire};
use formwork_plugin_fake_cloud::{NAMESPACE, kinds};
use formwork_plugin_host::PluginTypeRules;
use pkl_core::host::{Dependencies, ReadError};
use pkl_core::reader::{FileReader, file_uri};
use pkl_core::{ErrorCode, Evaluator, ModuleSource};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::runtime::Runtime;

/// Makes the runtime of one life of the program.
pub type Lives = fn() -> std::io::Result<Runtime>;

/// Why there is no stage.
#[derive(Debug)]
pub enum StageError {
    /// Files can't be read.
    File(std::io::Error),
    /// The schema can't be described.
    Schema(ExtractError),
}

impl std::fmt::Display for StageError {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(error) => write!(formatter, "the stage can't be set: {error}"),
            Self::Schema(error) => write!(formatter, "the schema of the fake cloud can't be read: {error}"),
        }
    }
}

impl std::error::Error for StageError {}

/// What all runs share.
pub struct Stage {
    pub(crate) evaluator: Evaluator,
    pub(crate) drafts: Drafts,
    pub(crate) catalog: Arc<dyn Catalog>,
    pub(crate) lives: Lives,
}

impl Stage {
    /// A stage whose runs live in such runtimes.
    ///
    /// # Errors
    /// [`StageError`] if the schema of the fake cloud can't be read.
    pub fn set(lives: Lives) -> Result<Self, StageError> {
        let schema = schema_directory();
        let directory = format!("{}/", file_uri(&schema).map_err(StageError::File)?.trim_end_matches('/'));
        let dependencies = Packages { schema: directory.clone() };
        let drafts = Drafts::default();
        let builder = Evaluator::builder()
            .module_reader(drafts.over(FileReader::new()))
            .module_reader(PackageReader)
            .dependencies(dependencies);
        let evaluator = formwork_forma::library::add_to(builder).build();
        let package = SchemaPackage { directory, formae: "formae:/".to_owned() };
        let described = extract::describe(&evaluator, &package).map_err(StageError::Schema)?;
        Ok(Self { evaluator, drafts, catalog: Arc::new(FakeTypes::from_descriptor(described)), lives })
    }

    /// A forma as `control` is given it: evaluated, and sent as JSON.
    ///
    /// # Errors
    /// What is wrong with it, in words.
    pub(crate) fn forma(&self, text: String, project: &ProjectId) -> Result<Forma, String> {
        let module = ModuleSource::Text { uri: "formae:/main.pkl".to_owned(), text };
        let request = FormaRequest { module: &module, base: None, project, drawn: None, expander: None };
        let (forma, _) = evaluate(&self.evaluator, &request).map_err(|error| told(&error))?;
        let mut sent = wire::from_json(wire::write(&forma), project).map_err(|error| error.to_string())?;
        sent.source_map = forma.source_map;
        Ok(sent)
    }
}

fn told(error: &FormaError) -> String {
    match error {
        FormaError::Invalid(invalid) => {
            invalid.found.iter().map(|error| error.message.clone()).collect::<Vec<_>>().join("; ")
        }
        error => format!("{error:?}"),
    }
}

fn schema_directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/fake-cloud/schema/pkl")
}

/// `@formae`, and the schema of the fake cloud.
struct Packages {
    schema: String,
}

impl Dependencies for Packages {
    fn locate(&self, _base: &str, name: &str) -> Result<String, ReadError> {
        match name {
            "formae" => Ok("formae:".to_owned()),
            "fake-cloud" => Ok(self.schema.trim_end_matches('/').to_owned()),
            _ => Err(ReadError::Told {
                code: ErrorCode::NotFound,
                message: format!("There is no package `{name}`."),
                hint: None,
            }),
        }
    }
}

/// The types of the fake cloud, as its schema and its process declare them.
struct FakeTypes {
    types: Vec<Arc<PluginTypeRules>>,
    /// The keys of a target's configuration that can change in place.
    mutable: Vec<String>,
}

impl FakeTypes {
    fn from_descriptor(described: PackageDescriptor) -> Self {
        let configs = described.configs.into_iter().flat_map(|config| config.schema.hints);
        let mutable = configs.filter(|(_, hint)| !hint.create_only).map(|(key, _)| key).collect();
        let rules = |descriptor: extract::ResourceDescriptor| {
            let kind = kinds().into_iter().find(|kind| kind.name == descriptor.type_name)?;
            let rules = PluginTypeRules::new(Arc::new(descriptor), kind.capabilities(), None, None);
            Some(Arc::new(rules.expect("the fake cloud's hints are known words")))
        };
        Self { types: described.resources.into_iter().filter_map(rules).collect(), mutable }
    }
}

impl Catalog for FakeTypes {
    fn get(&self, name: &TypeName) -> Option<Arc<dyn TypeRules>> {
        let found = self.types.iter().find(|rules| rules.schema().type_name == *name)?;
        Some(Arc::clone(found) as Arc<dyn TypeRules>)
    }

    fn names(&self) -> Vec<TypeName> {
        self.types.iter().map(|rules| rules.schema().type_name.clone()).collect()
    }

    fn config_may_change(&self, namespace: &str, key: &str) -> bool {
        namespace == NAMESPACE && self.mutable.iter().any(|known| known == key)
    }
}

/// A document of a plan, as bytes that can be compared.
pub(crate) fn bytes(value: &impl serde::Serialize) -> Json {
    serde_json::to_value(value).unwrap_or(Json::Null)
}
