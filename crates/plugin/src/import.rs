//! Importing an object that exists already.

use crate::Private;
use formwork_model::{Json, NativeId, Path, Secret, TypeName};

/// How the object of an [`ImportRequest`] is named.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum ImportSource {
    /// The provider's import id, as a user types it.
    Id(String),
    /// The provider's identity of the object, as a JSON object.
    Identity(Json),
    /// One element of `resources[].instances[]` of a Terraform state file of version 4.
    TerraformState(Secret<Json>),
    /// An object that Formwork already knows, imported again to get its declaration. The native id does not change.
    Known {
        /// Its native id.
        native_id: NativeId,
        /// Its private bytes, if it has any.
        private: Option<Private>,
    },
}

/// A request for everything that is needed to manage an existing object. Answering must change nothing.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ImportRequest {
    /// The type.
    pub resource_type: TypeName,
    /// Credentials and endpoint.
    pub target_config: Secret<Json>,
    /// Which object.
    pub source: ImportSource,
    /// Whether a [declaration](Imported::declaration) is wanted. Finding one may take many calls.
    pub wants_declaration: bool,
}

impl ImportRequest {
    /// A request without a declaration.
    pub fn new(resource_type: TypeName, target_config: Secret<Json>, source: ImportSource) -> Self {
        Self { resource_type, target_config, source, wants_declaration: false }
    }

    /// Asks for a declaration too.
    #[must_use]
    pub fn with_declaration(mut self) -> Self {
        self.wants_declaration = true;
        self
    }
}

/// An imported object.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Imported {
    /// Its native id, fixed for the rest of its life.
    pub native_id: NativeId,
    /// Its properties, without secrets.
    pub properties: Json,
    /// Its private bytes.
    pub private: Option<Private>,
    /// Properties that, when declared, plan no change.
    pub declaration: Option<Secret<Json>>,
    /// The secrets in the declaration. They must not be written to source files.
    pub secret_paths: Vec<Path>,
    /// Warnings for the user, such as a property that still differs.
    pub warnings: Vec<String>,
}

impl Imported {
    /// An object without a declaration.
    pub fn new(native_id: NativeId, properties: Json, private: Option<Private>) -> Self {
        Self {
            native_id,
            properties,
            private,
            declaration: None,
            secret_paths: Vec::new(),
            warnings: Vec::new(),
        }
    }

    /// Sets the declaration and the paths of its secrets.
    #[must_use]
    pub fn with_declaration(mut self, declaration: Secret<Json>, secret_paths: Vec<Path>) -> Self {
        self.declaration = Some(declaration);
        self.secret_paths = secret_paths;
        self
    }
}
