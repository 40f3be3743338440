//! Builds the list of a server's extensions, with the checks that let their routes share one router.

use crate::endpoint::Endpoint;
use crate::extension::{Admission, Extension, Extensions, RouteSpec};
use crate::extension_routes;
use crate::routes::table::table;
use axum::http::Method;
use std::sync::Arc;

/// The reason that an extension's route cannot be served.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum RouteError {
    /// Two routes claim the same requests, or name the parameters of one path differently.
    #[error("the route `{route}` of {owner} conflicts with `{other_route}` of {other_owner}")]
    Conflict {
        /// The method and path.
        route: String,
        /// The extension that adds the route.
        owner: String,
        /// The method and path of the earlier route.
        other_route: String,
        /// The server, or the extension that added the earlier route.
        other_owner: String,
    },
    /// A route breaks a rule for added routes.
    #[error("the route `{route}` of {owner} is invalid: {problem}")]
    Invalid {
        /// The method and path.
        route: String,
        /// The extension that adds the route.
        owner: String,
        /// The rule that it breaks.
        problem: &'static str,
    },
}

impl Extensions {
    /// Checks the routes of a list of extensions.
    ///
    /// # Errors
    /// A route is invalid, or conflicts with another.
    pub fn new(list: impl IntoIterator<Item = Arc<dyn Extension>>) -> Result<Self, RouteError> {
        let list: Vec<_> = list.into_iter().collect();
        let mut claims: Vec<Claim> = table().iter().map(Claim::of_server).collect();
        // Replaced routes of the server are removed first, so that they cause no conflicts in the second pass.
        let mut added = Vec::new();
        for extension in &list {
            for spec in extension.routes() {
                let claim = Claim::of_extension(extension.name(), spec)?;
                remove_replaced(&mut claims, &claim)?;
                added.push(claim);
            }
        }
        for claim in added {
            if let Some(other) = claims.iter().find(|known| claim.conflicts_with(known)) {
                return Err(claim.conflict(other));
            }
            claims.push(claim);
        }
        Ok(Self(list))
    }

    /// One extension whose fixed routes a test checks with [`new`](Self::new). That check is too slow for every command.
    pub fn unchecked(extension: Arc<dyn Extension>) -> Self {
        Self(vec![extension])
    }

    /// Appends an extension.
    ///
    /// # Errors
    /// As of [`new`](Self::new).
    pub fn with(self, extension: Arc<dyn Extension>) -> Result<Self, RouteError> {
        Self::new(self.0.into_iter().chain([extension]))
    }
}

/// A method and a path that the server or an extension serves.
struct Claim {
    /// The extension's name; `None` for the server.
    extension: Option<&'static str>,
    method: Method,
    path: String,
    /// The length of the path before its first parameter.
    literal: usize,
    is_public: bool,
}

impl Claim {
    fn new(extension: Option<&'static str>, method: &Method, path: String, is_public: bool) -> Self {
        let literal = path.find('{').unwrap_or(path.len());
        Self { extension, method: method.clone(), path, literal, is_public }
    }

    fn of_server(endpoint: &Endpoint) -> Self {
        Self::new(None, &endpoint.method, endpoint.full_path(), endpoint.open)
    }

    /// The claim of an added route, if the route is valid by itself.
    fn of_extension(name: &'static str, spec: &RouteSpec) -> Result<Self, RouteError> {
        let prefix = if spec.admission.is_versioned() { "/api/v1" } else { "" };
        let path = format!("{prefix}{}", spec.path);
        let claim = Self::new(Some(name), &spec.method, path, spec.admission.is_public());
        match problem(spec) {
            Some(problem) => Err(claim.invalid(problem)),
            None => Ok(claim),
        }
    }

    fn route(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    fn owner(&self) -> String {
        self.extension.map_or_else(|| "the server".to_owned(), |name| format!("the extension `{name}`"))
    }

    fn invalid(&self, problem: &'static str) -> RouteError {
        RouteError::Invalid { route: self.route(), owner: self.owner(), problem }
    }

    fn conflict(&self, other: &Self) -> RouteError {
        RouteError::Conflict {
            route: self.route(),
            owner: self.owner(),
            other_route: other.route(),
            other_owner: other.owner(),
        }
    }

    /// Whether both paths are the same up to their first parameter.
    fn has_prefix_of(&self, other: &Self) -> bool {
        self.path[..self.literal] == other.path[..other.literal]
    }

    /// Whether both have the same method and path, apart from the names of parameters.
    fn replaces(&self, other: &Self) -> bool {
        self.method == other.method
            && self.has_prefix_of(other)
            && extension_routes::same_path(&self.path, &other.path)
    }

    /// Returns whether one router cannot hold both.
    fn conflicts_with(&self, other: &Self) -> bool {
        if !self.has_prefix_of(other) {
            return false;
        }
        if self.path == other.path {
            return self.method == other.method;
        }
        // The paths conflict if a wildcard meets a parameter, or if they differ only in their parameters' names.
        for (ours, theirs) in self.path.split('/').zip(other.path.split('/')) {
            let are_parameters = ours.starts_with('{') && theirs.starts_with('{');
            if are_parameters && (ours.starts_with("{*") || theirs.starts_with("{*")) {
                return true;
            }
            if !are_parameters && ours != theirs {
                return false;
            }
        }
        extension_routes::same_path(&self.path, &other.path)
    }
}

/// Removes the server's route that an added one replaces, if any.
fn remove_replaced(of_server: &mut Vec<Claim>, claim: &Claim) -> Result<(), RouteError> {
    let Some(position) = of_server.iter().position(|known| claim.replaces(known)) else { return Ok(()) };
    let replaced = of_server.swap_remove(position);
    if claim.is_public && !replaced.is_public {
        return Err(claim.invalid("a public route cannot replace one that requires a token"));
    }
    Ok(())
}

/// Returns the rule that a route breaks on its own.
fn problem(spec: &RouteSpec) -> Option<&'static str> {
    let Some(path) = spec.path.strip_prefix('/') else { return Some("its path must begin with `/`") };
    let first = path.split('/').next().unwrap_or_default();
    let last = path.matches('/').count();
    let is_file = spec.admission.is_file();
    if !path.split('/').enumerate().all(|(index, segment)| is_segment(segment, is_file && index == last)) {
        Some("each segment must be literal or `{name}`; only a file route may end in `{*name}`")
    } else if first.starts_with('{') {
        Some("its path must begin with a literal segment")
    } else if !spec.admission.is_versioned() && first == "api" {
        Some("a path outside `/api/v1` must not begin with `/api`")
    } else if is_file && spec.method != Method::GET {
        Some("a file route must use `GET`")
    } else if spec.admission == Admission::PublicFile && spec.permission.is_some() {
        Some("a public file has no caller, so it cannot require a permission")
    } else {
        None
    }
}

/// Whether a path segment is a literal or `{name}`, or `{*name}` where that is allowed.
fn is_segment(segment: &str, may_be_wildcard: bool) -> bool {
    let Some(name) = segment.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) else {
        return !segment.starts_with([':', '*']) && !segment.contains(['{', '}']);
    };
    let name = if may_be_wildcard { name.strip_prefix('*').unwrap_or(name) } else { name };
    !name.is_empty() && !name.contains(['{', '}', '*'])
}
