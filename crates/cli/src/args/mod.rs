//! The command line: clap types and the spelling of flags.

mod access;
mod all_commands;
mod all_formae;
mod chart;
mod chat;
mod command;
mod command_paths;
mod common_flags;
mod completion;
mod console;
mod drift;
mod emergency;
mod eval_limits;
mod export;
mod family;
mod files;
mod flag_groups;
mod forma;
mod formae_habits;
mod formation;
mod global;
mod graph;
mod help;
mod history;
mod import;
mod import_terraform;
#[cfg(feature = "agents")]
mod listen;
mod lock_timeout;
#[cfg(feature = "lsp")]
mod lsp;
#[cfg(feature = "mcp")]
mod mcp;
mod module;
mod object_ids;
mod only_pkl;
mod operator;
mod other_tools;
mod parallelism;
mod parsing;
mod pkl;
mod plugin;
mod project;
mod properties;
mod provider;
mod records;
#[cfg(test)]
mod reference;
mod resource;
mod review;
mod review_source;
mod routed;
mod rules;
mod scan;
mod soat_names;
mod spelling;
mod state;
mod subjects;
mod terraform_flags;
mod timings;
mod types;
mod user;
mod verbs;

use operator::secret;

pub(crate) use access::{Access, Login, ProviderClient, RuleGrant};
pub(crate) use all_commands::{Command, Completions, Explain, Static};
pub(crate) use all_formae::{AllFlags, all_flags, reject_flags_of_roots};
pub(crate) use chart::Chart;
pub(crate) use chat::Chat;
pub(crate) use command::{
    Cancel, CommandList, CommandStatus, Commands, Layout, RecentCommands, Status, Watch,
};
pub(crate) use completion::visible_tree;
pub(crate) use console::Console;
pub(crate) use drift::Drift;
pub(crate) use eval_limits::scan_eval_limits;
pub(crate) use export::{Export, ExportTerraform};
pub(crate) use family::{called_as_soat, program};
pub(crate) use files::{
    DownloadFile, NewFile, ProjectPrices, UpdateProjectPrices, UploadFile, UploadFileBase64,
    ValidateOrchestration,
};
pub(crate) use forma::{
    Consumer, ExtractAs, FormaApply, FormaDecisions, FormaDestroy, FormaDiscover, FormaEval, FormaExtract,
    FormaOutput, FormaSync, Inventory, InventoryList, Machine, MaybeForma,
};
pub(crate) use formation::{
    ApplyPlan, CreateFormation, Decisions, DeleteFormation, DiffFormationRevisions, FormationId,
    FormationRevision, ListFormations, ParameterArgs, PlanFormation, PlanHash, TemplateArgs, UpdateFormation,
    ValidateFormation,
};
pub(crate) use formwork_client::forma::Parameter;
pub(crate) use formwork_client::settings::Assignment;
pub(crate) use global::{Global, Progress, When};
pub(crate) use graph::{Graph, GraphFormat};
pub(crate) use history::{Blame, History, Rollback, Rotate};
#[cfg(feature = "kubernetes")]
pub(crate) use import::ManifestFiles;
pub(crate) use import::{Import, ImportManifests, SchemaAdd, SchemaFromCrd};
pub(crate) use import_terraform::ImportTerraform;
#[cfg(feature = "agents")]
pub(crate) use listen::Listen;
#[cfg(feature = "lsp")]
pub(crate) use lsp::Lsp;
#[cfg(feature = "mcp")]
pub(crate) use mcp::Mcp;
pub(crate) use module::Module;
#[cfg(feature = "terraform")]
pub(crate) use module::{ModuleAdd, ModuleInstall, ModuleOptions, ModuleUpgrade};
pub(crate) use object_ids::{FileId, OperationId, ProjectId, TokenId, UserId};
pub(crate) use only_pkl::calls_pkl;
pub(crate) use operator::{Admin, Agent, AgentStart, Configure, PruneHistory};
pub(crate) use parsing::{Invocation, command_tree, parse};
pub(crate) use pkl::{
    OMITTED, Pkl, PklAnalyze, PklDownload, PklEval, PklFormat, PklHost, PklImports, PklPackage, PklProject,
    PklProjects, PklReports, PklResolve, PklRun, PklTest, TestReporter, TraceMode,
};
pub(crate) use plugin::{
    Plugin, PluginGoSdk, PluginInfo, PluginInit, PluginInstall, PluginLanguage, PluginList, PluginPack,
    PluginTest, PluginUninstall, PluginVerify, Schema, SchemaDiff,
};
pub(crate) use project::{Init, Project};
pub(crate) use properties::UncheckedFlags;
pub(crate) use provider::Provider;
#[cfg(feature = "terraform")]
pub(crate) use provider::{ProviderAdd, ProviderInstall, ProviderRemove, ProviderSources, ProviderUpgrade};
pub(crate) use records::{CancelOperation, CreateProject, CreateToken, FormationEvents, Page, UpdateProject};
pub(crate) use resource::{ResourceAction, ResourceCall};
pub(crate) use review::{Review, ReviewId, Verdict};
pub(crate) use routed::RoutedCall;
pub(crate) use rules::Rules;
pub(crate) use scan::scan_flag;
pub(crate) use soat_names::{asks_for_whole_history, list_of};
pub(crate) use spelling::kebab;
pub(crate) use state::{ShowOutput, State, StateApproval, StateScope};
pub(crate) use types::Types;
pub(crate) use user::{AttachUserPolicies, CreateUser, Credentials, ListAuditEntries, Role};
pub(crate) use verbs::{DEFAULT_FORMA, Fmt, PlanFormat, Validate, VarFiles};
