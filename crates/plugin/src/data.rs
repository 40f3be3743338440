//! Reading a data source.

use crate::PropertyProblem;
use formwork_model::{Json, Path, Secret, TypeName};

/// Reads a data source. All its inputs are known. Answering must change nothing.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DataRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// The declared properties.
    pub properties: Secret<Json>,
    /// The secrets in `properties`.
    pub secret_paths: Vec<Path>,
}

impl DataRequest {
    /// A request whose properties have no secrets.
    pub fn new(resource_type: TypeName, target_config: Secret<Json>, properties: Secret<Json>) -> Self {
        Self { resource_type, target_config, properties, secret_paths: Vec::new() }
    }
}

/// The result of reading a data source.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct DataResult {
    /// Its values, secrets included.
    pub properties: Secret<Json>,
    /// The secrets in `properties`.
    pub secret_paths: Vec<Path>,
    /// Why it could not be read. With any, the properties are ignored.
    pub problems: Vec<PropertyProblem>,
    /// Warnings that the plan shows below the data source.
    pub warnings: Vec<String>,
}

impl DataResult {
    /// These values, with secrets at these paths.
    pub fn new(properties: Secret<Json>, secret_paths: Vec<Path>) -> Self {
        Self { properties, secret_paths, problems: Vec::new(), warnings: Vec::new() }
    }

    /// The result for a data source that could not be read.
    pub fn rejected(problems: Vec<PropertyProblem>) -> Self {
        Self { problems, ..Self::new(Secret::new(Json::Null), Vec::new()) }
    }
}
