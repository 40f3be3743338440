//! The option `holdsOnlySecret`, with which a forma lets a rotation replace an object.

use serde::{Deserialize, Serialize};

/// The objects of a resource that hold only a secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum SecretHolders {
    /// All of them or none, whatever their types say.
    All(bool),
    /// The objects of a group at these addresses, besides those whose types say so. An address without a key stands for
    /// all of its instances.
    At(Vec<String>),
}

impl SecretHolders {
    /// Whether the resource's own object, or else its inner one at an address, is among them. `None` leaves that to its type.
    pub fn includes(&self, address: Option<&str>) -> Option<bool> {
        match self {
            Self::All(all) => Some(*all),
            Self::At(listed) => {
                let address = address?;
                let mut rests = listed.iter().filter_map(|listed| address.strip_prefix(listed.as_str()));
                rests.any(|rest| rest.is_empty() || rest.starts_with('[')).then_some(true)
            }
        }
    }
}
