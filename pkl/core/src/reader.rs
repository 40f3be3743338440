//! Where modules and resources are found: URIs, the readers of a host, and what it allows.

mod builtin;
mod encoding;
mod glob;
mod uri;

pub(crate) use builtin::LibraryReader;
pub use builtin::{
    EnvReader, FileReader, FileView, ModulePathReader, PropertyReader, file_path, file_uri, percent_decode,
    percent_decode_strict,
};
pub use uri::scheme;
pub(crate) use uri::{has_scheme, resolve};

use std::time::Instant;

use crate::detail::Detail;
use crate::error::{ErrorCode, Failure, Raised};
use crate::host::{Dependencies, ModuleReader, ReadError, Resource, ResourceReader};

pub use pkl_regex::SyntaxError as PatternError;

/// The result of reading something.
type Result<T, E = Failure> = std::result::Result<T, E>;

/// Which URIs a program may read. The library is part of the language: `pkl:` is always allowed.
#[derive(Clone, Debug, Default)]
pub enum Allowed {
    /// Everything that has a reader.
    #[default]
    All,
    /// The URIs that begin with one of these.
    Prefixes(Vec<String>),
    /// The URIs whose beginning one of these matches; see [`Allowed::patterns`].
    Patterns(Vec<Pattern>),
}

/// A regular expression that a URI must match at its beginning.
#[derive(Clone, Debug)]
pub struct Pattern(pkl_regex::Regex);

impl Allowed {
    /// Allows the URIs whose beginning one of these regular expressions matches, like the official command line.
    ///
    /// # Errors
    /// One of them is not a valid regular expression.
    ///
    /// ```
    /// use pkl_core::reader::Allowed;
    ///
    /// let allowed = Allowed::patterns(["file:", r"https://(www\.)?example\.com/"]).unwrap();
    /// assert!(allowed.permits("https://example.com/bird.pkl"));
    /// assert!(!allowed.permits("https://example.org/bird.pkl"));
    /// assert!(Allowed::patterns(["file:["]).is_err());
    /// ```
    pub fn patterns<P: AsRef<str>>(patterns: impl IntoIterator<Item = P>) -> Result<Self, PatternError> {
        let pattern = |pattern: P| pkl_regex::Regex::new(pattern.as_ref()).map(Pattern);
        patterns.into_iter().map(pattern).collect::<Result<_, _>>().map(Self::Patterns)
    }

    /// Whether a URI may be read. A pattern that exceeds its step budget counts as not matching.
    pub fn permits(&self, uri: &str) -> bool {
        let matches = |pattern: &Pattern| {
            let found = pattern.0.match_start(uri, &mut pkl_regex::Budget::default());
            matches!(found, Ok(Some(_)))
        };
        match self {
            Self::All => true,
            _ if uri.starts_with("pkl:") => true,
            Self::Prefixes(prefixes) => prefixes.iter().any(|prefix| uri.starts_with(prefix.as_str())),
            Self::Patterns(patterns) => patterns.iter().any(matches),
        }
    }
}

/// A pattern of paths, as in `import*`.
#[derive(Debug)]
pub struct PathPattern(glob::Glob);

impl PathPattern {
    /// Reads a pattern.
    ///
    /// # Errors
    /// The reason why the pattern is invalid.
    ///
    /// ```
    /// use pkl_core::reader::PathPattern;
    ///
    /// let pattern = PathPattern::new("*.{pkl,json}").unwrap();
    /// assert!(pattern.matches("bird.pkl") && !pattern.matches("birds/bird.pkl"));
    /// assert!(PathPattern::new("[a").is_err());
    /// ```
    pub fn new(pattern: &str) -> Result<Self, String> {
        let parsed =
            glob::Glob::parse(pattern, pattern).map_err(|raised| raised.hint.unwrap_or(raised.message))?;
        Ok(Self(parsed))
    }

    /// Whether all of a path matches.
    pub fn matches(&self, path: &str) -> bool {
        self.0.matches(path)
    }
}

/// The readers of a host.
#[derive(Default)]
pub(crate) struct Readers {
    pub(crate) modules: Vec<Box<dyn ModuleReader>>,
    pub(crate) resources: Vec<Box<dyn ResourceReader>>,
    pub(crate) allowed_modules: Allowed,
    pub(crate) allowed_resources: Allowed,
    /// Schemes of resources each read of which may give another value.
    pub(crate) volatile: Vec<String>,
    /// Resolves dependency notation (`@name/path`), if there is a project or a reader of packages.
    pub(crate) dependencies: Option<Box<dyn Dependencies>>,
}

impl Readers {
    /// The module reader for a URI's scheme.
    pub(crate) fn module_reader(&self, uri: &str) -> Option<&dyn ModuleReader> {
        let scheme = scheme(uri)?;
        self.modules.iter().map(|reader| &**reader).find(|reader| reader.scheme() == scheme)
    }

    fn resource_reader(&self, uri: &str) -> Option<&dyn ResourceReader> {
        let scheme = scheme(uri)?;
        self.resources.iter().map(|reader| &**reader).find(|reader| reader.scheme() == scheme)
    }

    /// The absolute form of a module's URI as written in the module `base`.
    pub(crate) fn resolve_module(&self, base: &str, uri: &str) -> Result<String> {
        check_import(uri, false)?;
        if has_scheme(uri) {
            return Ok(uri.to_owned());
        }
        if let Some(notation) = uri.strip_prefix('@') {
            return self.resolve_dependency(base, notation);
        }
        if let Some(rest) = uri.strip_prefix("...") {
            let exists = |uri: &str| self.module_reader(uri).is_some_and(|reader| reader.read(uri).is_ok());
            let missing = || read_failure("module", uri, &ReadError::NotFound);
            return resolve_triple_dot(base, rest, exists).ok_or_else(missing);
        }
        resolve(base, uri).ok_or_else(|| no_relative(base, "import"))
    }

    /// Resolves dependency notation, `@name/path`, to a package URI. `notation` lacks the `@`.
    fn resolve_dependency(&self, base: &str, notation: &str) -> Result<String> {
        let Some(dependencies) = &self.dependencies else {
            return Err(read_failure("module", base, &ReadError::no_project()));
        };
        let (name, path) = notation.split_once('/').unwrap_or((notation, ""));
        let package =
            dependencies.locate(base, name).map_err(|error| read_failure("module", base, &error))?;
        Ok(format!("{package}{}", uri::normalise(&format!("/{path}"))))
    }

    /// Fails unless the allowlist permits the module, even if its text is given directly.
    pub(crate) fn check_module(&self, uri: &str) -> Result<()> {
        if self.allowed_modules.permits(uri) {
            return Ok(());
        }
        let message = format!(
            "Refusing to load module `{uri}` because it does not match any entry in the module allowlist (`--allowed-modules`)."
        );
        Err(Raised::new(ErrorCode::NotAllowed, message))
    }

    /// The text of a module.
    pub(crate) fn read_module(&self, uri: &str) -> Result<String> {
        self.check_module(uri)?;
        let Some(reader) = self.module_reader(uri) else {
            return Err(Raised::new(ErrorCode::NotFound, no_reader("module", uri)));
        };
        reader.read(uri).map_err(|error| read_failure("module", uri, &error))
    }

    /// Reads a module for prefetching; `None` unless it is allowed, readable, and its reader has no side effects.
    pub(crate) fn read_ahead(&self, uri: &str) -> Option<String> {
        let reader = self.module_reader(uri).filter(|reader| reader.is_local())?;
        if self.allowed_modules.permits(uri) { reader.read(uri).ok() } else { None }
    }

    /// The URI by which another reader has the very same module, if one does.
    pub(crate) fn other_uri(&self, uri: &str) -> Option<String> {
        self.module_reader(uri)?.other_uri(uri)
    }

    /// The absolute form of a resource's URI as written in the module `base`; `None` if `...` finds nothing.
    pub(crate) fn resolve_resource(&self, base: &str, uri: &str) -> Result<Option<String>> {
        check_form("Resource", uri)?;
        if has_scheme(uri) {
            check_syntax(uri)?;
            return Ok(Some(uri.to_owned()));
        }
        if let Some(notation) = uri.strip_prefix('@') {
            return self.resolve_dependency(base, notation).map(Some);
        }
        if let Some(rest) = uri.strip_prefix("...") {
            return Ok(resolve_triple_dot(base, rest, |uri| matches!(self.read_resource(uri), Ok(Some(_)))));
        }
        resolve(base, uri).ok_or_else(|| no_relative(base, "resource")).map(Some)
    }

    /// A resource, or `None` if there is none.
    pub(crate) fn read_resource(&self, uri: &str) -> Result<Option<Resource>> {
        if !self.allowed_resources.permits(uri) {
            let message = format!(
                "Refusing to read resource `{uri}` because it does not match any entry in the resource allowlist (`--allowed-resources`)."
            );
            return Err(Raised::new(ErrorCode::NotAllowed, message));
        }
        let Some(reader) = self.resource_reader(uri) else {
            return Err(Raised::new(ErrorCode::NotFound, no_reader("resource", uri)));
        };
        match reader.read(uri) {
            Ok(resource) => Ok(resource),
            Err(ReadError::NotFound) => Ok(None),
            Err(error) => Err(read_failure("resource", uri, &error)),
        }
    }

    /// Whether a resource is read once per evaluation.
    pub(crate) fn is_memoised(&self, uri: &str) -> bool {
        scheme(uri).is_none_or(|scheme| !self.volatile.iter().any(|volatile| volatile == scheme))
    }

    /// Names and URIs of the modules that match a pattern.
    pub(crate) fn glob_modules(
        &self,
        base: &str,
        pattern: &str,
        deadline: Option<Instant>,
    ) -> Result<Vec<(String, String)>> {
        check_import(pattern, true)?;
        let absolute = self.resolve_pattern(base, pattern, || no_relative(base, "import"))?;
        let Some(reader) = self.module_reader(&absolute) else {
            return Err(glob::refused(&absolute, &ReadError::NotGlobbable));
        };
        let hierarchical = reader.is_hierarchical();
        let request =
            glob::Request { pattern, absolute: &absolute, hierarchical, directories: false, deadline };
        glob::expand(&request, &|uri| reader.list(uri))
    }

    /// Names and URIs of the resources that match a pattern.
    pub(crate) fn glob_resources(
        &self,
        base: &str,
        pattern: &str,
        deadline: Option<Instant>,
    ) -> Result<Vec<(String, String)>> {
        if is_opaque_file(pattern) {
            return Err(glob::invalid(pattern, "The path after `file:` must begin with `/`."));
        }
        check_pattern("Resource", pattern)?;
        // A pattern that cannot be made absolute has no scheme, which the message calls `null`.
        let absolute = self.resolve_pattern(base, pattern, || {
            Raised::new(ErrorCode::NotFound, "No resource reader is registered for scheme `null`.")
        })?;
        let Some(reader) = self.resource_reader(&absolute) else {
            return Err(glob::refused(&absolute, &ReadError::NotGlobbable));
        };
        let hierarchical = reader.is_hierarchical();
        if !hierarchical {
            check_syntax(pattern)?;
        }
        let request =
            glob::Request { pattern, absolute: &absolute, hierarchical, directories: true, deadline };
        glob::expand(&request, &|uri| reader.list(uri))
    }

    /// Makes a glob pattern absolute. `unresolved` is the error if `base` has no path to resolve it against.
    fn resolve_pattern(
        &self,
        base: &str,
        pattern: &str,
        unresolved: impl FnOnce() -> Failure,
    ) -> Result<String> {
        if has_scheme(pattern) {
            return Ok(pattern.to_owned());
        }
        if let Some(notation) = pattern.strip_prefix('@') {
            return self.resolve_dependency(base, notation);
        }
        resolve(base, pattern).ok_or_else(unresolved)
    }
}

/// `.../path`: the first that exists among `../path`, `../../path` and so on. `...` alone has the name of `base`.
fn resolve_triple_dot(base: &str, rest: &str, exists: impl Fn(&str) -> bool) -> Option<String> {
    let rest = rest.strip_prefix('/').unwrap_or_else(|| base.rsplit('/').next().unwrap_or_default());
    let candidates = (1..).map_while(|levels| resolve(base, &format!("{}{rest}", "../".repeat(levels))));
    // There is nothing above the root.
    candidates.take_while(|uri| !uri.contains("/../")).find(|uri| uri != base && exists(uri))
}

/// Whether a text is a valid glob pattern.
pub(crate) fn is_glob(pattern: &str) -> bool {
    glob::Glob::parse(pattern, pattern).is_ok()
}

/// Fails if the URI or pattern of an import is malformed. Imports are checked even if they are never used.
pub(crate) fn check_import(uri: &str, is_pattern: bool) -> Result<()> {
    if is_pattern {
        check_pattern("Module", uri)?;
    } else if let Some(rest) = uri.strip_prefix("package:") {
        check_package(uri, rest)?;
    } else if uri.starts_with("file:/") {
        check_uri("Module", uri)?;
    }
    check_form("Module", uri)
}

/// Whether a `file:` URI lacks the slash that starts its path.
fn is_opaque_file(uri: &str) -> bool {
    uri.strip_prefix("file:").is_some_and(|path| !path.starts_with('/'))
}

/// Rejects a malformed triple-dot URI, and a `file:` URI without a slash. `what` starts the message.
fn check_form(what: &str, uri: &str) -> Result<()> {
    let hint = match uri.strip_prefix("...") {
        Some(rest) if !rest.is_empty() && rest.strip_prefix('/').is_none_or(str::is_empty) => {
            "Write `...` alone, or `.../` and a path."
        }
        _ if is_opaque_file(uri) => {
            "File URIs must have a path that starts with `/` (e.g. file:/path/to/my_module.pkl).\nTo resolve relative paths, remove the scheme prefix (remove \"file:\")."
        }
        _ => return Ok(()),
    };
    Err(Raised::new(ErrorCode::InvalidUri, format!("{what} URI `{uri}` has invalid syntax.")).with_hint(hint))
}

/// The error for a relative URI in a module whose own URI has no path.
fn no_relative(base: &str, what: &str) -> Failure {
    Raised::new(ErrorCode::NotFound, format!("Module `{base}` cannot have a relative {what} URI."))
}

/// Fails unless a package URI has a version, as in `//host/path@1.2.3`. `rest` follows the scheme.
fn check_package(uri: &str, rest: &str) -> Result<()> {
    let address = rest.split('#').next().unwrap_or(rest).trim_start_matches("//");
    let path = address.find('/').map_or("", |start| &address[start..]);
    if path.split_once('@').is_some_and(|(_, version)| !version.is_empty()) {
        return Ok(());
    }
    let message = format!("Module URI `{uri}` has invalid syntax.");
    let hint = format!(
        "Invalid path `{path}`.\n\nA package URI must have its path suffixed by its version (e.g. `package://example.com/my/package@1.0.0`)."
    );
    Err(Raised::new(ErrorCode::InvalidUri, message).with_hint(hint))
}

/// Rejects a triple-dot glob, and an absolute glob with a path that is not a valid URI. Relative globs are exempt.
fn check_pattern(what: &str, pattern: &str) -> Result<()> {
    if pattern.starts_with("...") {
        return Err(Raised::new(
            ErrorCode::InvalidUri,
            "Cannot combine glob imports with triple-dot module URIs.",
        ));
    }
    let Some(scheme) = scheme(pattern) else { return Ok(()) };
    let is_hierarchical = pattern[scheme.len() + 1..].starts_with('/');
    let path = pattern.split('#').next().unwrap_or(pattern);
    if is_hierarchical && path.contains(['[', ']']) {
        let message = format!("{what} URI `{pattern}` has invalid syntax.");
        return Err(Raised::new(ErrorCode::InvalidUri, message).with_hint("Illegal character in path"));
    }
    if is_hierarchical { check_uri(what, pattern) } else { Ok(()) }
}

/// Fails if a resource's absolute URI is malformed.
fn check_syntax(uri: &str) -> Result<()> {
    check_uri("Resource", uri)
}

/// Fails if a URI has an illegal character, or nothing after its scheme. `what` starts the message.
pub(crate) fn check_uri(what: &str, uri: &str) -> Result<()> {
    let invalid = |why: &str| {
        let message = format!("{what} URI `{uri}` has invalid syntax.");
        Err(Raised::new(ErrorCode::InvalidUri, message).with_hint(why))
    };
    if uri.ends_with(':') && scheme(uri).is_some_and(|scheme| scheme.len() + 1 == uri.len()) {
        return invalid("Expected scheme-specific part");
    }
    let illegal = |character: char| " {}|\\^<>\"`".contains(character) || character.is_control();
    match uri.find(illegal) {
        Some(position) if uri[..position].contains('#') => invalid("Illegal character in fragment"),
        Some(position) if uri[..position].contains('/') => invalid("Illegal character in path"),
        Some(_) => invalid("Illegal character in opaque part"),
        None => Ok(()),
    }
}

/// The message for a scheme without a reader. `what` is `module` or `resource`.
fn no_reader(what: &str, uri: &str) -> String {
    match what {
        "module" => format!("No module loader is registered for module `{uri}`."),
        _ => format!("No resource reader is registered for resource `{uri}`."),
    }
}

/// Turns a reader's error into an evaluation error with hint and detail. `what` is `module` or `resource`.
fn read_failure(what: &str, uri: &str, error: &ReadError) -> Failure {
    if let (ReadError::NotFound, Some(_)) = (error, uri.strip_prefix("pkl:")) {
        let mut names: Vec<&str> = crate::stdlib::names().collect();
        names.sort_by_key(|name| name.to_lowercase());
        let hint = format!("Available standard library modules:\npkl:{}", names.join("\npkl:"));
        let message = format!("Cannot find standard library module `{uri}`.");
        return Raised::new(ErrorCode::NotFound, message).with_hint(hint);
    }
    let message = match error {
        ReadError::OutsideRoot => format!(
            "Refusing to {} {what} `{uri}` because it is not within the root directory (`--root-dir`).",
            if what == "module" { "load" } else { "read" }
        ),
        ReadError::NotFound => format!("Cannot find {what} `{uri}`."),
        ReadError::NotGlobbable => return glob::refused(uri, error),
        ReadError::Failed(reason) => format!(
            "I/O error {} {what} `{uri}`.\n{reason}",
            if what == "module" { "loading" } else { "reading" }
        ),
        ReadError::InvalidUri(_) => {
            let what = if what == "module" { "Module" } else { "Resource" };
            format!("{what} URI `{uri}` has invalid syntax.")
        }
        ReadError::Told { message, .. } | ReadError::Detailed { message, .. } => message.clone(),
    };
    let raised = Raised::new(error.code(), message);
    match error {
        ReadError::InvalidUri(hint) | ReadError::Told { hint: Some(hint), .. } => {
            raised.with_hint(hint.clone())
        }
        ReadError::OutsideRoot => raised.with_detail(Detail::Refused { uri: uri.into() }),
        ReadError::NotFound if what == "module" => {
            raised.with_detail(Detail::UnknownModule { uri: uri.into() })
        }
        ReadError::Detailed { detail, .. } => raised.with_detail(Detail::clone(detail)),
        _ => raised,
    }
}
