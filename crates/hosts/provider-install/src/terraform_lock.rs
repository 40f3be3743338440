//! Reads Terraform's `.terraform.lock.hcl`, so that a project that moves to Formwork keeps its providers' versions.

use crate::{Address, Constraint, InstallError};
use hcl::{Block, Expression};
use semver::Version;
use std::path::Path;
use std::{fs, io};

/// The name of the file.
pub const TERRAFORM_LOCK: &str = ".terraform.lock.hcl";

/// The largest file, in bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The providers that a lock file pins.
#[derive(Clone, Debug, Default)]
pub struct TerraformLock(pub Vec<TerraformPin>);

/// One provider of a lock file.
#[derive(Clone, Debug)]
pub struct TerraformPin {
    /// Its full address.
    pub address: Address,
    /// The selected version.
    pub version: Version,
    /// The versions that the configuration accepts.
    pub constraint: Constraint,
    /// The checksums of its packages.
    pub hashes: Vec<String>,
}

impl TerraformLock {
    /// Reads the file. A missing one pins nothing.
    ///
    /// # Errors
    /// It cannot be read or parsed.
    pub fn read(path: &Path) -> Result<Self, InstallError> {
        let invalid = |reason: String| InstallError::TerraformLock { path: path.to_owned(), reason };
        let found = match fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Self::default()),
            found => found.map_err(InstallError::io("read", path))?,
        };
        if !found.is_file() || found.len() > MAX_FILE_BYTES {
            return Err(invalid("it is not a file of at most 1 MiB".to_owned()));
        }
        let text = fs::read_to_string(path).map_err(InstallError::io("read", path))?;
        check_flat(&text).map_err(invalid)?;
        let body = hcl::parse(text.trim_start_matches('\u{feff}'))
            .map_err(|error| invalid(error.to_string().trim_end().to_owned()))?;
        let pins = body.blocks().filter(|block| block.identifier() == "provider").map(pin);
        pins.collect::<Result<_, _>>().map(Self).map_err(invalid)
    }

    /// The entry of a provider.
    pub fn find(&self, address: &Address) -> Option<&TerraformPin> {
        address.spellings().iter().find_map(|address| self.0.iter().find(|pin| pin.address == *address))
    }
}

/// Fails unless the text has only strings and shallow lists, as a lock file does. The parser recurses without a limit.
fn check_flat(text: &str) -> Result<(), String> {
    let mut depth = 0_usize;
    for (index, line) in text.lines().enumerate() {
        if line.trim_start().starts_with('#') || line.trim_start().starts_with("//") {
            continue;
        }
        // The parts of the line that are outside quotes.
        let code = line.split('"').step_by(2).collect::<String>();
        depth += code.matches(['{', '[']).count();
        let has_expression =
            line.contains(['\\', '$', '%']) || code.contains(['(', '!', '-', '?', '*', '+', '<']);
        if depth > 4 || has_expression {
            return Err(format!("line {} has more than plain values", index + 1));
        }
        depth = depth
            .saturating_sub(code.split(['#', '/']).next().unwrap_or_default().matches(['}', ']']).count());
    }
    Ok(())
}

/// Parses one `provider` block.
fn pin(block: &Block) -> Result<TerraformPin, String> {
    let label = block.labels().first().map_or("", |label| label.as_str());
    let address: Address = label.parse().map_err(|error: InstallError| error.to_string())?;
    let version = value(block, "version").and_then(string).and_then(|text| Version::parse(text).ok());
    let version = version.ok_or_else(|| format!("`{address}` has no valid `version`"))?;
    let constraint = value(block, "constraints").and_then(string).and_then(|text| text.parse().ok());
    let hashes = match value(block, "hashes") {
        Some(Expression::Array(items)) => items.iter().filter_map(string).map(str::to_owned).collect(),
        _ => Vec::new(),
    };
    Ok(TerraformPin { address, version, constraint: constraint.unwrap_or_default(), hashes })
}

/// The value of a block's argument.
pub(crate) fn value<'a>(block: &'a Block, key: &str) -> Option<&'a Expression> {
    block.body().attributes().find(|attribute| attribute.key() == key).map(hcl::Attribute::expr)
}

/// The text of an expression, if it is a plain string.
pub(crate) fn string(expression: &Expression) -> Option<&str> {
    match expression {
        Expression::String(text) => Some(text),
        _ => None,
    }
}
