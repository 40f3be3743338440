//! The names by which the plugins that run providers learn whom they work for. The plugin protocol does not say.

/// The directory, beside those of the plugins' receipts, in which each running operation keeps a file with its id locked.
pub const RUNNING_OPERATIONS: &str = ".operations";
/// The variable that is set for the plugins of a server.
pub const ON_SERVER: &str = "FORMWORK_PLUGIN_ON_SERVER";
/// The actor of scheduled syncs.
pub const SYNC_ACTOR: &str = "agent:sync";
/// The actor of scheduled discovery.
pub const DISCOVERY_ACTOR: &str = "agent:discovery";
