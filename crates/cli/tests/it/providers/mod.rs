//! Terraform providers and modules, and `import terraform`, through the binary.

#[cfg(feature = "terraform")]
mod addresses;
mod bridged;
#[cfg(feature = "terraform")]
mod credentials;
#[cfg(feature = "terraform")]
mod discovery;
#[cfg(feature = "terraform")]
mod estates;
#[cfg(feature = "terraform")]
mod existing;
#[cfg(feature = "terraform")]
mod global_types;
#[cfg(feature = "terraform")]
mod local_files;
mod lookups;
#[cfg(feature = "terraform")]
mod module_commands;
#[cfg(feature = "terraform")]
mod module_runs;
#[cfg(feature = "terraform")]
mod one_process;
#[cfg(feature = "terraform")]
mod opinions;
mod overlaps;
#[cfg(feature = "terraform")]
mod provider_commands;
#[cfg(feature = "terraform")]
mod provider_validation;
#[cfg(feature = "terraform")]
mod provider_versions;
#[cfg(feature = "terraform")]
mod rate_limits;
#[cfg(feature = "terraform")]
mod real_servers;
mod same_name;
#[cfg(feature = "terraform")]
mod shared_places;
#[cfg(feature = "terraform")]
mod strict_front;
#[cfg(feature = "terraform")]
mod terraform_import;
#[cfg(feature = "terraform")]
mod uploads;
