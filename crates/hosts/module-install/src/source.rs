//! The address of a module, in Terraform's notation.

use crate::ModuleError;
use formwork_http::{Url, parse_url};
use formwork_provider_install::DEFAULT_HOST;
use percent_encoding::percent_decode_str;
use std::str::FromStr;

/// The hosts whose addresses without a scheme name a git repository.
const GIT_HOSTS: [&str; 2] = ["github.com/", "bitbucket.org/"];
/// The parameters of a source that are known not to be credentials.
const PUBLIC_PARAMETERS: [&str; 6] = ["ref", "depth", "archive", "checksum", "sha", "version"];
/// The values that make any parameter a switch, as in `download=1`.
const SWITCHES: [&str; 4] = ["0", "1", "false", "true"];
/// The longest name of a module in a project.
const LONGEST_NAME: usize = 56;

/// A package, and the module's directory in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The package.
    pub origin: Origin,
    /// The part after `//`, or an empty string.
    pub subdirectory: String,
}

/// Where a package is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// A directory on this machine.
    Local(String),
    /// A registry.
    Registry {
        /// Its host, with any port.
        host: String,
        /// `NAMESPACE/NAME/SYSTEM`.
        module: String,
    },
    /// A git repository.
    Git {
        /// Its address.
        url: String,
        /// A tag, a branch or a commit.
        reference: Option<String>,
    },
    /// An archive on a web server.
    Archive(Url),
}

/// Splits `SOURCE[@VERSION]`. The `@` of a login, as in `git@host:path`, is part of the source.
pub fn split_version(text: &str) -> (&str, Option<&str>) {
    match text.rsplit_once('@') {
        Some((source, version)) if !is_path(text) && !version.contains(['/', ':']) => (source, Some(version)),
        _ => (text, None),
    }
}

/// Whether a source is a relative path, which must begin with `.` or `..`.
pub(crate) fn is_relative(text: &str) -> bool {
    text.starts_with("./") || text.starts_with("../") || text == "." || text == ".."
}

fn is_path(text: &str) -> bool {
    is_relative(text) || text.starts_with('/')
}

/// A relative path without `.` and `..`, resolved below a directory; `None` if it leaves that directory's first part.
pub(crate) fn join(directory: &str, path: &str) -> Option<String> {
    let mut parts: Vec<&str> = directory.split('/').collect();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.len() == 1 => return None,
            ".." => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

impl Source {
    /// A name for the module in a project, such as `vpc` or `iam_role`.
    pub fn default_name(&self) -> String {
        let path = match &self.origin {
            _ if !self.subdirectory.is_empty() => self.subdirectory.as_str(),
            Origin::Registry { module, .. } => module.split('/').nth(1).unwrap_or_default(),
            Origin::Local(path) | Origin::Git { url: path, .. } => path.as_str(),
            Origin::Archive(url) => url.path(),
        };
        let last =
            path.rsplit(['/', ':']).find_map(|part| part.split('.').next().filter(|stem| !stem.is_empty()));
        let last = last.unwrap_or_default().to_ascii_lowercase();
        // Repositories of modules are called `terraform-PROVIDER-NAME`.
        let short =
            last.strip_prefix("terraform-").and_then(|rest| rest.split_once('-')).map(|(_, name)| name);
        let words = short.unwrap_or(&last).split(|letter: char| !letter.is_ascii_alphanumeric());
        let mut name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("_");
        name.truncate(LONGEST_NAME);
        if pkl_data::identifier::is_identifier(&name) && name != "formae" {
            name
        } else {
            format!("module_{name}")
        }
    }

    /// Whether it is fetched from this machine's own files.
    pub(crate) fn is_on_this_machine(&self) -> bool {
        match &self.origin {
            Origin::Local(_) => true,
            Origin::Git { url, .. } => url.starts_with("file:") || is_path(url),
            Origin::Registry { .. } | Origin::Archive(_) => false,
        }
    }
}

/// Whether git could take an address for a path: it has neither a host nor a scheme, or the scheme `file`.
fn may_be_path(url: &str) -> bool {
    url.split_once(':').is_none_or(|(start, _)| start.contains('/') || start.eq_ignore_ascii_case("file"))
}

impl FromStr for Source {
    type Err = ModuleError;

    fn from_str(text: &str) -> Result<Self, ModuleError> {
        if may_hold_credentials(text) { Err(ModuleError::Credentials) } else { Self::of_download(text) }
    }
}

/// Whether a source has a part that can be a credential. A token may be the user name of a web address, or any parameter.
fn may_hold_credentials(text: &str) -> bool {
    let (address, query) = text.split_once('?').unwrap_or((text, ""));
    let has_login = match address.split_once("://") {
        Some((scheme, rest)) => match rest.split('/').next().unwrap_or_default().rsplit_once('@') {
            Some((login, _)) => {
                login.contains(':') || !(scheme.ends_with("ssh") || is_public_user(login, rest))
            }
            // A password with a slash, or one whose `@HOST` was taken for a version, looks like a malformed port.
            None => rest
                .split('/')
                .next()
                .and_then(|authority| authority.split_once(':'))
                .is_some_and(|(host, port)| !host.starts_with('[') && port.parse::<u16>().is_err()),
        },
        None => {
            address.trim_start_matches("git::").split_once('@').is_some_and(|(login, _)| login.contains(':'))
        }
    };
    let is_public = |parameter: &str| {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        parameter.is_empty() || PUBLIC_PARAMETERS.contains(&name) || SWITCHES.contains(&value)
    };
    !is_path(text) && (has_login || !query.split('&').all(is_public))
}

/// Whether a user name is `git`, or begins the path anyway, as in Azure DevOps's `ORG@dev.azure.com/ORG/…`. `address` is
/// the part after the scheme.
fn is_public_user(user: &str, address: &str) -> bool {
    user == "git" || address.split('/').nth(1).is_some_and(|first| first.eq_ignore_ascii_case(user))
}

/// A text without the logins of its URLs, which may be tokens.
pub(crate) fn without_logins(text: &str) -> String {
    let mut parts = text.split("://");
    let mut shown = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let authority = part.split(|letter: char| letter == '/' || letter.is_whitespace()).next();
        shown.push_str("://");
        shown.push_str(&part[authority.and_then(|authority| authority.rfind('@')).map_or(0, |at| at + 1)..]);
    }
    shown
}

impl Source {
    /// Parses the address that a registry or a page gives for the module `text`. It is not recorded, so it may be signed
    /// or have a login.
    pub(crate) fn of_pointer(text: &str, address: &str) -> Result<Self, ModuleError> {
        let source = Self::of_download(address)?;
        if source.is_on_this_machine()
            || matches!(&source.origin, Origin::Git { url, .. } if may_be_path(url))
        {
            return Err(ModuleError::unusable(text, "its server names a path on this machine"));
        }
        Ok(source)
    }

    /// Parses a source without checking it for credentials.
    fn of_download(text: &str) -> Result<Self, ModuleError> {
        let (address, query) =
            if is_path(text) { (text, "") } else { text.split_once('?').unwrap_or((text, "")) };
        let parameters: Vec<&str> = query.split('&').filter(|pair| !pair.is_empty()).collect();
        let parameter =
            |name: &str| parameters.iter().find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        let invalid = |reason| ModuleError::Source { text: without_logins(address), reason };
        if parameter("sshkey").is_some() {
            return Err(invalid("`sshkey=` is not supported; use an SSH agent"));
        }
        // `//` separates the package from the subdirectory, except for the one after the scheme.
        let start = address.find("://").map_or(0, |at| at + 3);
        let (package, subdirectory) = match address[start..].find("//") {
            Some(at) => (&address[..start + at], address[start + at + 2..].trim_matches('/')),
            None => (address, ""),
        };
        let mut subdirectory = subdirectory.to_owned();
        let git = |url: &str| {
            let reference =
                parameter("ref").map(|escaped| percent_decode_str(escaped).decode_utf8_lossy().into_owned());
            Origin::Git { url: url.to_owned(), reference }
        };
        // Git's short form of an SSH address: `git@host:path`.
        let is_scp = start == 0 && package.split_once(':').is_some_and(|(user, _)| user.contains('@'));
        let origin = if text.contains(char::is_control) {
            return Err(invalid("it has a control character"));
        } else if is_path(package) {
            Origin::Local(package.to_owned())
        } else if let Some(host) =
            GIT_HOSTS.iter().find(|host| package.trim_start_matches("git::").starts_with(**host))
        {
            let parts: Vec<&str> = package.splitn(4, '/').collect();
            let [_, owner, name, inner @ ..] = parts.as_slice() else {
                return Err(invalid("it names no repository"));
            };
            if let Some(inner) = inner.first() {
                format!("{inner}/{subdirectory}").trim_matches('/').clone_into(&mut subdirectory);
            }
            git(&format!("https://{host}{owner}/{}.git", name.trim_end_matches(".git")))
        } else if let Some(url) = package.strip_prefix("git::") {
            if url.is_empty() || url.starts_with('-') || is_relative(url) {
                return Err(invalid("`git::` needs a URL or an absolute path"));
            }
            git(url)
        } else if is_scp || start > 0 && package.strip_suffix(".git").is_some() && !package.contains("::") {
            git(package)
        } else if let Some(mut url) =
            parse_url(package.trim_start_matches("https::").trim_start_matches("http::"))
        {
            if parameter("checksum").is_some() {
                return Err(invalid("`checksum=` is not supported; the lock file has the checksum"));
            }
            let kept: Vec<&str> =
                parameters.iter().copied().filter(|pair| !pair.starts_with("archive=")).collect();
            url.set_query(Some(kept.join("&")).filter(|joined| !joined.is_empty()).as_deref());
            Origin::Archive(url)
        } else if start > 0 || package.contains("::") {
            return Err(invalid("only registries, git, archives over HTTPS and local paths are supported"));
        } else {
            let found = if query.is_empty() { registry(package) } else { None };
            found
                .ok_or_else(|| invalid("a path begins with `./`, and a registry's address has three parts"))?
        };
        // `join` fails if `..` climbs above its first argument, whose name does not matter.
        if join("top", &subdirectory).is_none() {
            return Err(invalid("the part after `//` leads out of the package"));
        }
        Ok(Self { origin, subdirectory })
    }
}

/// Parses `[HOST/]NAMESPACE/NAME/SYSTEM`.
fn registry(text: &str) -> Option<Origin> {
    let parts: Vec<&str> = text.split('/').collect();
    let (host, names) = match parts.as_slice() {
        [_, _, _] => (DEFAULT_HOST, &parts[..]),
        [host, _, _, _] if host.contains(['.', ':']) => (*host, &parts[1..]),
        _ => return None,
    };
    let has_only = |word: &str, more: &str| {
        !word.is_empty() && word.chars().all(|letter| letter.is_ascii_alphanumeric() || more.contains(letter))
    };
    (has_only(host, "-.:") && names.iter().all(|name| has_only(name, "-_")))
        .then(|| Origin::Registry { host: host.to_ascii_lowercase(), module: names.join("/") })
}
