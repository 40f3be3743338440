//! `import`: generates formae from other tools' files.

use super::kubernetes;
use crate::args::{Global, Import};
use crate::error::CommandError;
use crate::exit::Exit;

pub(super) async fn run(global: &Global, command: Import) -> Result<Exit, CommandError> {
    match command {
        Import::Manifests(arguments) => kubernetes::import_manifests(&arguments).await,
        #[cfg(feature = "terraform")]
        Import::Terraform(arguments) => super::forma::import_terraform(global, &arguments).await,
        #[cfg(not(feature = "terraform"))]
        Import::Terraform(arguments) => {
            let _ = (global, arguments);
            let message =
                "this `formwork` was built without the feature `terraform`, so it cannot import a state";
            Err(CommandError::Argument(message.to_owned()))
        }
    }
}
