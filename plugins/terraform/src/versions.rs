//! The version of a provider that wrote a state. An older one would drop the parts that it does not know, and must not read it.

use crate::failure::Failure;
use crate::installed::Settings;
use crate::module::{self, short};
use crate::object::StoredObject;
use formwork_plugin::Private;
use semver::Version;

/// The version of a provider, such as `hashicorp/aws`, that wrote the private bytes of a resource or a module call. `None`
/// if they have no state of that provider, and empty for a call that an earlier release stored.
pub fn written_by(private: &[u8], address: &str) -> Option<String> {
    let private = Private::new(private.to_vec());
    match StoredObject::parse(&private) {
        Ok(stored) if !stored.address.is_empty() => {
            (short(&stored.address) == short(address)).then_some(stored.version)
        }
        _ => module::written_by(&private, address),
    }
}

/// Rejects a state that a newer version than the installed one wrote.
pub(crate) fn check_not_newer(writer: &str, installed: &Settings) -> Result<(), Failure> {
    let Settings { address, version, plugin, .. } = installed;
    match (Version::parse(writer), Version::parse(version)) {
        (Ok(theirs), Ok(ours)) if theirs.cmp_precedence(&ours).is_gt() => Err(Failure::rejected(format!(
            "version {writer} of `{}` has written its state, so the older version {version} must not read it. Run \
             `formwork provider upgrade {plugin}@{writer}`",
            short(address)
        ))),
        _ => Ok(()),
    }
}
