//! Native ids: the names that lead to an object, with slashes between them.

use crate::failure::Failure;
use formwork_model::NativeId;
use percent_encoding::{percent_decode_str, percent_encode_byte};

/// The parts of a native id. Roles and databases have one, which is their name as it is; for all
/// others it is the database's name followed by the names within it, each percent-encoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Id(pub(crate) Vec<String>);

impl Id {
    pub(crate) fn from_parts<const N: usize>(parts: [&str; N]) -> Self {
        Self(parts.map(str::to_owned).to_vec())
    }

    /// Reads an id of so many parts.
    pub(crate) fn parse(id: &NativeId, parts: usize) -> Result<Self, Failure> {
        if parts == 1 {
            return Ok(Self::from_parts([id.as_str()]));
        }
        let found: Option<Vec<_>> = id.as_str().split('/').map(decode).collect();
        match found {
            Some(found) if found.len() == parts => Ok(Self(found)),
            _ => Err(Failure::invalid(format!("`{id}` is not a native id of this type"))),
        }
    }

    /// The id as Formwork stores it.
    pub(crate) fn native(&self) -> NativeId {
        match &self.0[..] {
            [name] => NativeId::new(name.as_str()),
            parts => NativeId::new(parts.iter().map(|part| encode(part)).collect::<Vec<_>>().join("/")),
        }
    }

    /// A part; empty if there is none.
    pub(crate) fn part(&self, at: usize) -> &str {
        self.0.get(at).map_or("", String::as_str)
    }
}

/// Percent-encodes a part. Characters beyond ASCII stay as they are, which no `AsciiSet` allows.
fn encode(part: &str) -> String {
    let mut encoded = String::with_capacity(part.len());
    for character in part.chars() {
        let plain = character.is_ascii_alphanumeric() || !character.is_ascii() || "-_.~".contains(character);
        if plain {
            encoded.push(character);
        } else {
            encoded.push_str(percent_encode_byte(character as u8));
        }
    }
    encoded
}

/// Decodes a part; `None` if it has a malformed escape, or is not UTF-8.
fn decode(part: &str) -> Option<String> {
    let bytes: Vec<u8> = percent_decode_str(part).collect();
    // Each escape saves two bytes; a `%` that begins none saves nothing.
    let is_proper = bytes.len() + 2 * part.matches('%').count() == part.len();
    if is_proper { String::from_utf8(bytes).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_come_back_as_they_were() {
        let id = Id::from_parts(["shop", "a/b%c", "f", "integer, \"Zürich\""]);
        assert_eq!(id.native().as_str(), "shop/a%2Fb%25c/f/integer%2C%20%22Zürich%22");
        assert_eq!(Id::parse(&id.native(), 4), Ok(id));
        let role = Id::from_parts(["a/b %41"]);
        assert_eq!((role.native().as_str(), Id::parse(&role.native(), 1)), ("a/b %41", Ok(role.clone())));
        let with_nothing = Id::from_parts(["d", "", "x"]);
        assert_eq!(Id::parse(&with_nothing.native(), 3), Ok(with_nothing));
    }

    #[test]
    fn what_is_no_id_is_refused() {
        for id in ["a", "a/b/c", "a/%4", "a/%zz", "a/%ff"] {
            assert!(Id::parse(&NativeId::new(id), 2).is_err(), "{id}");
        }
    }
}
