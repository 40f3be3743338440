//! A declaration as the provider sees it: without `depends_on` and `lifecycle`, and with its secrets located.

use crate::failure::Failure;
use crate::kinds::LoadedType;
use crate::naming::{DEPENDS_ON_KEY, LIFECYCLE_KEY};
use crate::object::Notes;
use crate::secrets::Secrets;
use crate::value::config::from_declaration;
use crate::value::dummy_values::with_dummy_values;
use crate::value::ignore::Ignored;
use crate::value::paths::SecretPatterns;
use crate::value::{Value, msgpack};
use formwork_model::{Json, Path};
use formwork_plugin::PropertyProblem;
use formwork_secret::{MIN_SECRET_BYTES, for_each_text, hex};
use sha2::{Digest, Sha256};

/// A checked declaration.
pub(crate) struct CheckedDeclaration {
    pub(crate) config: Value,
    pub(crate) ignored: Ignored,
    hidden: SecretPatterns,
    /// The declared secrets whose copies in other attributes are hidden too.
    traced: Secrets,
    /// The digest of the encoded configuration, and its size in bytes.
    pub(crate) digest: String,
    pub(crate) size: usize,
    /// Whether it has the version of a write-only value, but not the value.
    pub(crate) lacks_write_only: bool,
}

impl CheckedDeclaration {
    /// Checks properties against a type's schema, and converts them to the provider's configuration. The values at
    /// `unknown` are not known yet.
    pub(crate) fn new(
        kind: &LoadedType,
        properties: &Json,
        unknown: &[Path],
        secret_paths: &[Path],
    ) -> Result<Self, Failure> {
        let block = &kind.schema.block;
        let ours = |key: &str| key == DEPENDS_ON_KEY || key == LIFECYCLE_KEY;
        let config = from_declaration(block, properties, unknown, &ours).map_err(Failure::Rejected)?;
        let encoded = msgpack::encode(&config, &kind.value_type);
        // Only the names of the missing write-only values are needed here, not the completed configuration.
        let mut missing = Vec::new();
        with_dummy_values(block, &config, &mut missing);
        Ok(Self {
            lacks_write_only: !missing.is_empty(),
            ignored: ignored(kind, properties)?,
            hidden: SecretPatterns::from_paths(secret_paths),
            traced: traced(properties, secret_paths),
            digest: hex(&Sha256::digest(&encoded)),
            size: encoded.len(),
            config,
        })
    }

    /// Whether the provider has validated this very configuration before.
    pub(crate) fn was_validated(&self, notes: &Notes) -> bool {
        notes.config.as_ref() == Some(&self.digest)
    }

    /// Formwork's notes for an object with this declaration and state: its secret paths, including copies of declared
    /// secrets, and the digest of the validated configuration.
    pub(crate) fn notes(&self, state: &Value) -> Notes {
        let mut hidden = self.hidden.clone();
        hidden.add_copies(state, &self.traced.texts().collect::<Vec<_>>());
        Notes { hidden, config: Some(self.digest.clone()), ..Notes::default() }
    }
}

/// The paths of `ignoreChanges`. There are none if the provider has its own member with that key.
fn ignored(kind: &LoadedType, properties: &Json) -> Result<Ignored, Failure> {
    let mut ignored = Ignored::default();
    let problem = |path, message| Failure::Rejected(vec![PropertyProblem { path, message }]);
    let block = &kind.schema.block;
    let is_providers = block.has_member(LIFECYCLE_KEY);
    match &properties[LIFECYCLE_KEY] {
        _ if is_providers => {}
        Json::Null => {}
        Json::Array(paths) => {
            for (index, path) in paths.iter().enumerate() {
                let added = path
                    .as_str()
                    .ok_or_else(|| "must be a string".to_owned())
                    .and_then(|path| ignored.add(block, path));
                added.map_err(|message| problem(Path::of([LIFECYCLE_KEY]).index(index), message))?;
            }
        }
        _ => return Err(problem(Path::of([LIFECYCLE_KEY]), "must be a list of paths".to_owned())),
    }
    Ok(ignored)
}

/// The declared secrets that are long enough to recognise, and that the declaration does not also state in the clear. A
/// password that equals a role's name must not hide the name.
fn traced(properties: &Json, secret_paths: &[Path]) -> Secrets {
    let mut traced = Secrets::default();
    if secret_paths.is_empty() {
        return traced;
    }
    let mut public = properties.clone();
    let secrets: Vec<Json> =
        secret_paths.iter().filter_map(|path| path.get_mut(&mut public).map(Json::take)).collect();
    for_each_text(&Json::Array(secrets), &mut |secret| {
        let mut is_public = secret.len() < MIN_SECRET_BYTES;
        for_each_text(&public, &mut |text| is_public |= text.contains(secret));
        if !is_public {
            traced.add(secret);
        }
    });
    traced
}
