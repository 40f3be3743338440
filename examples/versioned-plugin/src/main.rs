//! The plugin's process.

use formwork_plugin_queues::QueuesPlugin;
use std::process::ExitCode;

fn main() -> ExitCode {
    formwork_plugin::run(formwork_plugin::about!(), QueuesPlugin)
}
