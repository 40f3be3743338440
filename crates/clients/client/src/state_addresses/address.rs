//! The [address](RootState::address) of a Terraform state, which is the same in every clone of a repository.

use formwork_core_model::{Json, sha256_hex};
use formwork_forma::RootState;
use formwork_hcl::{Configuration, Inputs, StateConfig, StateLocation, lexical};
use std::path::Path;

/// The top of the git repository around a directory.
pub(super) fn repository_of(directory: &Path) -> Option<&Path> {
    directory.ancestors().find(|above| above.join(".git").exists())
}

/// The address of a state that the root in a directory writes or reads. It is a digest, since a key may come from a variable.
pub(crate) fn address_of(backend: &str, location: &StateLocation, root: &Path) -> String {
    let place = match location {
        StateLocation::Remote(place) => place.clone(),
        StateLocation::File(path) => {
            let path = lexical(&root.join(path));
            let within = repository_of(root).and_then(|top| path.strip_prefix(top).ok());
            within.unwrap_or(&path).display().to_string()
        }
    };
    sha256_hex(format!("{backend}\n{place}").as_bytes())
}

fn state(backend: String, config: Option<&StateConfig>, root: &Path) -> RootState {
    let address =
        config.and_then(StateConfig::location).map(|location| address_of(&backend, &location, root));
    RootState { backend, address, ..RootState::default() }
}

/// The state that the code of the root in a directory names, without a stack and a label.
pub(crate) fn own_state(code: &Configuration, inputs: &Inputs, root: &Path, workspace: &str) -> RootState {
    let (backend, config) = code.own_state(inputs, workspace);
    state(backend, config.as_ref(), root)
}

/// Completes the state of the root in a directory from the record of `terraform init`, which has the values of
/// `-backend-config`. Only an import may trust that: later, the directory may be initialised for another environment.
pub fn initialised_state(declared: &mut RootState, root: &Path, workspace: &str) {
    let text = std::fs::read(root.join(".terraform/terraform.tfstate")).unwrap_or_default();
    let record: Json = serde_json::from_slice(&text).unwrap_or_default();
    let kind = record["backend"]["type"].as_str().map(|kind| if kind == "cloud" { "remote" } else { kind });
    if kind != Some(declared.backend.as_str()) {
        return;
    }
    let config = StateConfig::new(&declared.backend, workspace, |name| {
        Some(record["backend"]["config"][name].clone())
    });
    if let Some(address) = state(declared.backend.clone(), config.as_ref(), root).address {
        declared.is_overridden = declared.address.as_ref() != Some(&address);
        declared.address = Some(address);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    fn code(text: &str) -> Configuration {
        Configuration::parse(&[("main.tf".to_owned(), text.to_owned())].into()).expect("it parses")
    }

    #[test]
    fn a_file_has_one_address_in_all_clones() {
        let top = tempfile::tempdir().expect("a directory");
        for clone in ["a", "b"] {
            fs::create_dir_all(top.path().join(clone).join(".git")).expect("created");
        }
        let written = own_state(&code(""), &Inputs::new(), &top.path().join("a/net"), "prod").address;
        let read = |path: &str| {
            Some(address_of("local", &StateLocation::File(path.into()), &top.path().join("b/app")))
        };
        assert_eq!(read("./../net/terraform.tfstate.d/prod/terraform.tfstate"), written);
        assert_ne!(read("../net/terraform.tfstate"), written);
    }

    #[test]
    fn an_import_takes_the_key_that_init_was_given() {
        let root = tempfile::tempdir().expect("a directory");
        let state_of = |body: &str| {
            let text = format!("terraform {{\n backend \"s3\" {{\n{body}\n}}\n}}");
            own_state(&code(&text), &Inputs::new(), root.path(), "default")
        };
        let mut partial = state_of("bucket = \"b\"");
        assert_eq!(partial.address, None);
        fs::create_dir(root.path().join(".terraform")).expect("created");
        let record = r#"{"backend": {"type": "s3", "config": {"bucket": "b", "key": "k", "workspace_key_prefix": null}}}"#;
        fs::write(root.path().join(".terraform/terraform.tfstate"), record).expect("written");
        initialised_state(&mut partial, root.path(), "default");
        assert_eq!(partial, RootState { is_overridden: true, ..state_of("bucket = \"b\"\nkey = \"k\"") });
    }
}
