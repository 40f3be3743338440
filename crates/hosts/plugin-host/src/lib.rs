//! Hosts plugins as child processes: finds the installed ones, reads their schemas, and starts and calls
//! them.
//!
//! ```text
//! <directory>/<name>/v<version>/ ── installed ──► inspect ──► types    the declarable types (a Catalog)
//!                                                    │ cache
//!                                     supervise ─────┴──────► hosted   one ResourcePlugin per process
//!                                         └─► launch ─► process
//! ```
//!
//! No process is started before it is needed. A plugin's announcement is requested once, and cached until its
//! executable or its schema changes.
//!
//! **Architecture invariant:** a process is never trusted. If it dies, hangs, or sends invalid or oversized
//! responses, the affected call fails with one error within its deadline, and nothing else is affected. This
//! crate does not decide which calls are made or retried, and reads no environment variable.
//!
//! # Terms
//!
//! - An *indexed* plugin is generated for a Terraform provider. Its types are read on demand.
//! - A *descriptor* is the evaluated Pkl schema of one type.
//! - A *host setting* is a setting of a target that names a part of the server's machine.
//! - A *receipt* is a plugin's local record of a call, from which it recovers the outcome after a crash.

mod built_in;
mod error;
mod escape;
mod hints;
mod hosted;
mod identity;
mod indexed;
mod inspect;
mod install;
mod installed;
mod launch;
mod layout;
mod manifest;
mod native_id;
mod options;
mod output;
mod packages;
mod pkl;
mod plugins;
mod process;
mod receipts;
mod redact;
mod schemas;
mod sent_code;
mod staged;
mod supervise;
mod tree;
mod types;
mod verify;

pub use built_in::{AddedTree, BuiltInPlugin, BuiltInPlugins, GeneratedSchema, TypeHooks};
pub use error::{Fault, InstallError, LaunchError};
pub use formwork_plugin::ResourcePlugin;
pub use indexed::{GeneratedPlugin, IndexedProgram, IndexedServer, PluginIndex, indexed_plugins};
pub use install::{
    PLATFORMS, Packed, PackedArchive, PluginOrigin, PreparedPlugin, PublishedArchive, PublishedArchives,
    Release, SetupError, installed_versions, pack, schema_digest, this_platform, uninstall,
    version_directory,
};
pub use installed::chosen_below_highest;
pub use layout::schema_directory;
pub use manifest::{Manifest, PluginKind};
pub use options::{ChosenVersions, Hearing, HostLimits, HostOptions, OutputObserver, PluginOptions};
pub use packages::PackageSource;
pub use plugins::{IndexedVersion, Plugin, Plugins};
pub use schemas::{InstalledSchema, SchemaDiffError, SchemaPackages, schema_diff};
pub use sent_code::{CodeRequest, CodeSupply, Delivery, DeliveryFuture};
pub use staged::{StageError, Staged};
pub use types::PluginTypeRules;
pub use verify::{Mistake, Verified, VerifyError, verify};
