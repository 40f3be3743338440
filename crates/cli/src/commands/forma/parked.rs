//! Moves a large forma's resources to disk while the server works on its own copy.
//!
//! A request may have to be sent again after a confirmation or a rejection. The resources may hold secrets, so they are
//! stored in an unnamed file, encrypted with a key that only this process has.

use formwork_core_model::{InstanceKey, Sealed, read_stored, string_bytes};
use serde_json::Value;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, BufWriter, Seek as _, Write as _};

/// The member of a forma that is parked.
const RESOURCES: &str = "Resources";

/// The total size of strings, in bytes, at which parking becomes worthwhile.
const MIN_BYTES: usize = 8 << 20;

/// Resources in a temporary file, one on each line.
pub(super) struct Parked {
    file: File,
    key: InstanceKey,
}

impl Parked {
    /// Takes the resources out of a large forma. If they cannot be written, they stay in it.
    pub(super) fn take(forma: &mut Value) -> Option<Self> {
        let resources = forma.get_mut(RESOURCES).filter(|resources| string_bytes(resources) >= MIN_BYTES)?;
        let parked = Self::write(resources.as_array()?).ok()?;
        *resources = Value::Null;
        Some(parked)
    }

    /// Encrypts each resource with a fresh key, and writes it as one line of an unnamed temporary file.
    fn write(resources: &[Value]) -> io::Result<Self> {
        let mut file = BufWriter::new(tempfile::tempfile()?);
        let key = InstanceKey::generate();
        for resource in resources {
            writeln!(file, "{}", key.seal(b"", &serde_json::to_vec(resource)?).as_str())?;
        }
        Ok(Self { file: file.into_inner().map_err(io::IntoInnerError::into_error)?, key })
    }

    /// Restores the resources to the forma that they were taken from.
    pub(super) fn put_back(&self, forma: &mut Value) -> io::Result<()> {
        (&self.file).rewind()?;
        let read = |line: io::Result<String>| {
            let opened = Sealed::parse(line?).and_then(|sealed| self.key.open(b"", &sealed));
            let opened = opened.map_err(io::Error::other)?;
            read_stored::<Value>(str::from_utf8(opened.expose()).map_err(io::Error::other)?)
                .map_err(io::Error::other)
        };
        forma[RESOURCES] = BufReader::new(&self.file).lines().map(read).collect::<io::Result<_>>()?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_large_forma_comes_back_whole_each_time_and_a_small_one_stays() {
        let mut small = json!({ "Resources": [{ "Label": "a" }] });
        assert!(Parked::take(&mut small).is_none() && small[RESOURCES].is_array());
        let whole =
            json!({ "Resources": [{ "content": "x".repeat(MIN_BYTES) }, { "n": 1.5 }], "Selection": {} });
        let mut forma = whole.clone();
        let parked = Parked::take(&mut forma).expect("large");
        assert_eq!(forma, json!({ "Resources": null, "Selection": {} }));
        for _ in 0..2 {
            let mut again = forma.clone();
            parked.put_back(&mut again).expect("readable");
            assert_eq!(again, whole);
        }
    }
}
