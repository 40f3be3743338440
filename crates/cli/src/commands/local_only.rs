//! A notice for commands that act on this machine even when a server is configured, which users may not expect.

use crate::args::{Agent, Command, Plugin, Provider, Static};
use crate::context::context;
use crate::ui::say;
use formwork_client::session::remote::Remote;

/// Prints the notice if the command is local and a server is configured.
pub(super) fn note(command: &Command) {
    let Command::Static(command) = command else { return };
    let advice = match command {
        Static::Plugin(Plugin::List(list)) if !list.server => "for its plugins, pass `--server`",
        Static::Plugin(Plugin::Info(info)) if !info.server => "for its plugin, pass `--server`",
        Static::Provider(Provider::List(_)) => "for its plugins, run `formwork plugin list --server`",
        Static::Plugin(Plugin::Install(_) | Plugin::Uninstall(_)) | Static::Provider(_) => {
            "to change its plugins, run the command there and restart it"
        }
        Static::Module(_) => {
            "it runs a module only after `formwork module install` there, unless it accepts code that is sent"
        }
        Static::Agent(Agent::Status(_) | Agent::Stop) => "its `/ready` route shows whether it is running",
        _ => return,
    };
    if let Ok(Some(Remote { url, .. })) = Remote::configured(&context()) {
        let advice = crate::ui::hint::with_profile(advice);
        say(format_args!("note: this command acts on this machine, not on the server `{url}`; {advice}"));
    }
}
