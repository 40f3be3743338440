//! The CLI configuration of Terraform and OpenTofu, such as `.terraformrc`: its mirrors and its tokens.

use crate::terraform_lock::{string, value};
use crate::{Address, DEFAULT_HOST, HASHICORP_HOST, InstallError, OciMirror, Source};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_http::parse_url;
use formwork_secret::Secret;
use hcl::{Block, Body, Expression, TemplateExpr};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The largest file, in bytes.
const MAX_FILE_BYTES: u64 = 1 << 20;
/// The deepest nesting of brackets. The parser recurses without a limit.
const MAX_DEPTH: usize = 16;

/// The parts of the file that say where providers come from.
#[derive(Debug, Default)]
pub struct CliConfig {
    /// The tokens of its `credentials` blocks, by host.
    pub tokens: BTreeMap<String, Secret<String>>,
    /// The logins of its `oci_credentials` blocks, as in [`Web::oci_logins`](crate::Web::oci_logins).
    pub oci_logins: BTreeMap<String, Secret<String>>,
    /// The contents of its `provider_installation` block, if it has one.
    rules: Option<Vec<InstallationRule>>,
}

/// A way to install providers.
#[derive(Clone, Debug)]
pub enum Method {
    /// From a filesystem, network or OCI mirror.
    Mirror(Source),
    /// From the provider's own registry.
    Direct,
}

/// One block inside `provider_installation`: a method, and the patterns of the providers that it applies to.
#[derive(Debug)]
struct InstallationRule {
    method: Method,
    include: Vec<String>,
    exclude: Vec<String>,
}

impl CliConfig {
    /// Reads the file. One without `provider_installation` need not be well formed.
    ///
    /// # Errors
    /// It cannot be read or understood. The error quotes none of it.
    pub fn read(path: &Path) -> Result<Self, InstallError> {
        let invalid = |reason: String| InstallError::CliConfig { path: path.to_owned(), reason };
        let found = fs::metadata(path).map_err(InstallError::io("read", path))?;
        if !found.is_file() || found.len() > MAX_FILE_BYTES {
            return Err(invalid("it is not a file of at most 1 MiB".to_owned()));
        }
        let bytes = Secret::new(fs::read(path).map_err(InstallError::io("read", path))?);
        let text = String::from_utf8_lossy(bytes.expose());
        match Self::parse(text.trim_start_matches('\u{feff}')) {
            Err(_) if !text.contains("provider_installation") => Ok(Self::default()),
            parsed => parsed.map_err(invalid),
        }
    }

    /// Parses the file's text. Blocks other than credentials and `provider_installation` are ignored.
    fn parse(text: &str) -> Result<Self, String> {
        let text = text.lines().map(without_override).collect::<Vec<_>>().join("\n") + "\n";
        // Check the nesting first, since the parser recurses without a limit.
        let mut depth = 0_usize;
        for byte in text.bytes() {
            depth = (depth + usize::from(b"{[(".contains(&byte)))
                .saturating_sub(usize::from(b"}])".contains(&byte)));
            if depth > MAX_DEPTH {
                return Err("it is nested too deeply".to_owned());
            }
        }
        let body = hcl::edit::parser::parse_body(&text)
            .map_err(|error| format!("line {}: {}", error.location().line(), error.message()))?;
        let mut config = Self::default();
        for block in Body::from(body).blocks() {
            match (block.identifier(), block.labels()) {
                ("credentials", [host]) => {
                    let token =
                        value(block, "token").and_then(string).map(|secret| Secret::new(secret.to_owned()));
                    config.tokens.extend(token.map(|token| (host.as_str().to_ascii_lowercase(), token)));
                }
                ("oci_credentials", [repository]) => {
                    let user = value(block, "username").and_then(string);
                    let password = value(block, "password").and_then(string);
                    let login = user
                        .zip(password)
                        .map(|(user, password)| STANDARD.encode(format!("{user}:{password}")));
                    config
                        .oci_logins
                        .extend(login.map(|encoded| (repository.as_str().to_owned(), Secret::new(encoded))));
                }
                ("provider_installation", _) => {
                    let methods =
                        block.body().blocks().filter(|method| method.identifier() != "dev_overrides");
                    config.rules = Some(methods.map(rule).collect::<Result<_, _>>()?);
                }
                _ => {}
            }
        }
        Ok(config)
    }

    /// The ways to install a provider, in order. Without a `provider_installation` block that is its registry.
    pub fn methods(&self, address: &Address) -> Vec<Method> {
        let Some(rules) = &self.rules else { return vec![Method::Direct] };
        let has = |patterns: &[String]| patterns.iter().any(|pattern| matches(pattern, address));
        let applies =
            |rule: &&InstallationRule| (rule.include.is_empty() || has(&rule.include)) && !has(&rule.exclude);
        rules.iter().filter(applies).map(|rule| rule.method.clone()).collect()
    }
}

/// Drops an entry of `dev_overrides`. Its quoted key is valid only in the file's older dialect of HCL.
fn without_override(line: &str) -> &str {
    let code = line.trim();
    let after_key =
        code.strip_prefix('"').and_then(|rest| rest.split_once('"')).map(|(_, rest)| rest.trim_start());
    let is_entry = after_key.is_some_and(|rest| rest.starts_with('='));
    if is_entry || code.starts_with("dev_overrides") && code.ends_with('}') { "" } else { line }
}

/// A string's text, with its interpolations as they are written.
fn template(expression: &Expression) -> Option<&str> {
    let Expression::TemplateExpr(template) = expression else { return string(expression) };
    let TemplateExpr::QuotedString(text) = &**template else { return None };
    Some(text)
}

/// Parses one block inside `provider_installation`.
fn rule(block: &Block) -> Result<InstallationRule, String> {
    let kind = block.identifier();
    let text =
        |key: &str| value(block, key).and_then(string).ok_or_else(|| format!("`{kind}` needs a `{key}`"));
    let method = match kind {
        "direct" => Method::Direct,
        "oci_mirror" => {
            let mirror = value(block, "repository_template").and_then(template).and_then(OciMirror::new);
            Method::Mirror(Source::Oci(mirror.ok_or(
                "`oci_mirror` needs a `repository_template` such as `example.com/providers/${namespace}/${type}`",
            )?))
        }
        "filesystem_mirror" => Method::Mirror(Source::Directory(text("path")?.into())),
        "network_mirror" => Method::Mirror(Source::Mirror(
            parse_url(text("url")?).ok_or("the `url` of `network_mirror` is not a URL")?,
        )),
        _ => return Err(format!("`{kind}` is not a way to install providers")),
    };
    let patterns = |key: &str| {
        let is_pattern = |pattern: &&str| (2..=3).contains(&pattern.split('/').count());
        let patterns = match value(block, key) {
            None => Some(Vec::new()),
            Some(Expression::Array(items)) => items
                .iter()
                .map(|item| string(item).filter(is_pattern).map(str::to_ascii_lowercase))
                .collect(),
            Some(_) => None,
        };
        patterns
            .ok_or_else(|| format!("`{key}` of `{kind}` must be a list of patterns such as `hashicorp/*`"))
    };
    Ok(InstallationRule { method, include: patterns("include")?, exclude: patterns("exclude")? })
}

/// Whether `[HOST/]NAMESPACE/TYPE`, in which a part may be `*`, matches. A missing host is either public registry.
fn matches(pattern: &str, address: &Address) -> bool {
    let mut parts = pattern.rsplit('/');
    let fits = |part: Option<&str>, own: &str| part == Some("*") || part == Some(own);
    let name = parts.next();
    let namespace = parts.next();
    let host = parts.next();
    let has_host = |spelling: &Address| {
        fits(host, spelling.host())
            || host.is_none() && [DEFAULT_HOST, HASHICORP_HOST].contains(&spelling.host())
    };
    fits(name, address.name())
        && fits(namespace, address.namespace())
        && address.spellings().iter().any(has_host)
}
