//! Masks the live values that contain a secret of the source. The server has masked those that it knows, but has only
//! the digests of most of these.

use crate::forma::host::FormaHost;
use formwork_absorb::Drifted;
use formwork_core_model::{ExprLeaf, Json, Part, Secret};
use formwork_engine::SecretIndex;
use formwork_forma::Forma;
use formwork_secret::for_each_text;

/// Masks each drifted property whose live value contains one of a forma's secrets. Returns whether there was one.
/// Only its `host` knows the secret variables that no resource or target has.
pub fn conceal_secrets(host: Option<&FormaHost>, forma: &Forma, drifted: &mut [Drifted]) -> bool {
    !drifted.is_empty() && conceal(&secrets_of(host, forma), drifted)
}

/// Like [`conceal_secrets`], for the `no_echo` parameters of a template. `given` has the values that were passed, by name.
pub fn conceal_parameters(template: &Json, given: &Json, drifted: &mut [Drifted]) -> bool {
    let mut secrets = Vec::new();
    for (name, parameter) in template["parameters"].as_object().into_iter().flatten() {
        if parameter["no_echo"] == true {
            let value = given.get(name).unwrap_or(&parameter["default"]);
            for_each_text(value, &mut |text| secrets.push(Secret::new(text.to_owned())));
        }
    }
    conceal(&secrets, drifted)
}

fn conceal(secrets: &[Secret<String>], drifted: &mut [Drifted]) -> bool {
    let mut has_masked = false;
    for resource in drifted {
        let mut index = SecretIndex::default().searching_keys();
        // A word that the resource declares in the clear, even as a key, is no secret there.
        index.add_public(&resource.declared.to_string().into());
        for secret in secrets {
            index.add_value(&secret.expose().as_str().into());
        }
        let found = resource.drift.clone();
        index.mask_amendments(&mut resource.drift);
        has_masked |= resource.drift != found;
    }
    has_masked
}

/// The values of a forma's secret variables, and the secrets in its resources and targets.
pub(in crate::forma) fn secrets_of(host: Option<&FormaHost>, forma: &Forma) -> Vec<Secret<String>> {
    let mut found = Vec::new();
    if let Some(host) = host
        && forma.has_secret_variables()
    {
        found.extend(host.findings().into_secrets());
    }
    let targets = forma.targets.iter().map(|target| &target.config);
    for value in forma.resources.iter().map(|resource| &resource.properties).chain(targets) {
        value.for_each_leaf(&mut |_, leaf| add_secrets(leaf, &mut found));
    }
    found
}

fn add_secrets(leaf: &ExprLeaf, found: &mut Vec<Secret<String>>) {
    let mut add = |secret: &Secret<Json>| {
        for_each_text(secret.expose(), &mut |text| found.push(Secret::new(text.to_owned())));
    };
    match leaf {
        ExprLeaf::Secret(secret) => add(secret),
        ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts) => {
            for part in parts {
                if let Part::Secret(secret) = part {
                    add(secret);
                }
            }
        }
        ExprLeaf::Once(inner) => inner.for_each_leaf(&mut |_, leaf| add_secrets(leaf, found)),
        ExprLeaf::Ref(_) | ExprLeaf::KeepPrevious => {}
    }
}
