//! [`Whole`], a non-negative integer in stored properties.

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};

/// A whole number of 0 or more. The platform also accepts one that is written as `20.0`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Whole(pub(crate) u64);

impl Whole {
    pub(crate) fn size(self) -> usize {
        usize::try_from(self.0).unwrap_or(usize::MAX)
    }
}

impl<'de> Deserialize<'de> for Whole {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let number = serde_json::Number::deserialize(from)?;
        let whole = number.as_u64().or_else(|| number.as_f64()?.to_string().parse().ok());
        whole.map(Self).ok_or_else(|| D::Error::custom("it is not a whole number of 0 or more"))
    }
}
