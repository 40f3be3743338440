//! Generating a forma from a Terraform state, and a Terraform configuration from a stack.

use formwork_model::Json;
use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// A request for the forma that declares the objects of a Terraform state. Nothing is stored.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TerraformExtract {
    /// The project; the default one if not given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project_id: Option<String>,
    /// The stack in which the objects are declared. It must have no other resources.
    pub stack: String,
    /// The targets that the forma declares. Any other target of a resource must exist.
    #[serde(default)]
    pub targets: Vec<TerraformTarget>,
    /// The objects.
    pub resources: Vec<TerraformResource>,
    /// The values of the outputs, by name.
    #[serde(default)]
    #[schema(value_type = Object)]
    pub outputs: serde_json::Map<String, Json>,
}

/// A new target for one provider configuration.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TerraformTarget {
    /// Its label.
    pub label: String,
    /// The namespace of its plugin.
    pub namespace: String,
    /// Its configuration. It is written into the forma, so it must have no secret.
    #[schema(value_type = Object)]
    pub config: Json,
}

/// One object of a Terraform state.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TerraformResource {
    /// Its label.
    pub label: String,
    /// Its Formwork type.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The label of its target.
    pub target: String,
    /// The name of its group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The Terraform resources that it depends on, each as the positions of its objects in `resources`.
    #[serde(default)]
    pub dependencies: Vec<Vec<usize>>,
    /// Its element of `instances` in a state file of version 4.
    #[schema(value_type = Object)]
    pub instance: Json,
}

/// The instance holds secrets.
impl fmt::Debug for TerraformResource {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("TerraformResource").field("label", &self.label).finish_non_exhaustive()
    }
}

/// The member that the result of a command has if `terraform_plan` was asked for. It is sent in the same object.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TerraformPlan {
    /// The plan in the format of `terraform show -json`, without secrets. Its member `formwork` lists what it leaves out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub terraform_plan: Option<Json>,
}

/// A stack as a Terraform configuration with its state.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TerraformExport {
    /// The files to write.
    pub files: Vec<ExportFile>,
    /// The files and directories that the configuration names by relative paths. The server does not read them.
    #[serde(default)]
    pub copies: Vec<ExportCopy>,
    /// Everything that is left out or has changed its meaning.
    #[serde(default)]
    pub notes: Vec<String>,
    /// The number of exported resources, data sources and module calls.
    #[serde(default)]
    pub resources: u64,
}

/// A file of an export.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExportFile {
    /// Its relative path.
    pub path: String,
    /// Its bytes, in base64.
    pub content: String,
    /// Whether it holds secrets, and so must be readable only by its owner.
    #[serde(default)]
    pub secret: bool,
    /// Whether it is a program.
    #[serde(default)]
    pub executable: bool,
}

/// The content may hold secrets.
impl fmt::Debug for ExportFile {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("ExportFile").field("path", &self.path).finish_non_exhaustive()
    }
}

/// A file or directory to copy into an export.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ExportCopy {
    /// Its path, which may be relative to the directory in which the stack is applied.
    pub from: String,
    /// Its path relative to the export.
    pub to: String,
    /// Whether the resource that names it has secrets.
    #[serde(default)]
    pub secret: bool,
    /// Whether it goes into an archive, whose checksum covers the modes of its files.
    #[serde(default)]
    pub archived: bool,
    /// Whether it is certainly a path. Any other only looks like one.
    #[serde(default)]
    pub needed: bool,
}
