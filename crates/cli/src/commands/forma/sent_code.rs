//! Sends a server the code of the modules that a forma calls, unless it has that code.

use crate::error::{CommandError, ModuleError};
use crate::session::Session;
use formwork_api::{ClientError, HttpMethod};
use formwork_client::project::modules;
use formwork_forma::Forma;
use formwork_model::module_call::is_module;
use formwork_module_install::{Bundle, Store};
use formwork_plugin_terraform::module::packed;
use std::collections::BTreeSet;

/// Sends the modules that the server asks for. The plan reports any that it lacks afterwards.
pub(crate) async fn send(
    session: &Session,
    forma: &Forma,
    project_id: Option<&str>,
) -> Result<(), CommandError> {
    if session.is_embedded() {
        return Ok(());
    }
    let client = session.client().clone().with_timeout(None);
    for (checksum, target) in called_modules(forma) {
        let path = format!("/module-code/{checksum}");
        let mut query = vec![("target", target)];
        query.extend(project_id.map(|id| ("project_id", id)));
        let answer = match client.request(HttpMethod::Get, &path, &query, None).await {
            // The plan may leave this call out. Otherwise it is refused for the same reason.
            Err(ClientError::Api(error)) if error.status == 403 => continue,
            answer => answer?,
        };
        if answer.body.unwrap_or_default()["needed"] == true
            && let Some(bundle) = Store::new(modules::store()?, modules::CLASS_FILE).intact(&checksum)
        {
            let package = packed::pack(&bundle.manifest, &bundle.files);
            match client.request(HttpMethod::Put, &path, &query, Some(&package)).await {
                Err(ClientError::Api(error)) if error.status == 413 => return Err(too_large(&bundle).into()),
                answer => answer?,
            };
        }
    }
    Ok(())
}

/// Sends the code for a command that runs only that of root modules. Returns whether the forma has one.
pub(crate) async fn send_roots(
    session: &Session,
    forma: &Forma,
    project_id: Option<&str>,
) -> Result<bool, CommandError> {
    let mut calls = forma.resources.iter().filter(|resource| is_module(&resource.type_name));
    let has_root = calls.any(|call| formwork_core_model::group::CallView::new(&call.properties).is_root());
    if has_root {
        send(session, forma, project_id).await?;
    }
    Ok(has_root)
}

/// The checksum of each called module, with each of its targets.
fn called_modules(forma: &Forma) -> BTreeSet<(String, &str)> {
    let mut called = BTreeSet::new();
    for call in forma.resources.iter().filter(|resource| is_module(&resource.type_name)) {
        let checksum = crate::commands::root::property(call, "checksum");
        if let Some(checksum) = checksum.filter(|text| text.bytes().all(|digit| digit.is_ascii_hexdigit())) {
            called.insert((checksum, call.target.as_str()));
        }
    }
    called
}

fn too_large(bundle: &Bundle) -> ModuleError {
    let largest = bundle.files.files.iter().max_by_key(|(_, file)| file.content.len());
    // A path starts with the name of its package.
    let largest = largest.and_then(|(path, _)| path.split_once('/')).map_or("", |(_, name)| name);
    ModuleError::TooLarge { module: bundle.manifest.source.clone(), largest: largest.to_owned() }
}
