//! Selects the modules of a package to read.

use super::is_version;
use std::collections::BTreeSet;

/// A selection of a package's modules: all of them, or those of one version plus the shared ones.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Narrowing {
    version: Option<String>,
    types: Option<BTreeSet<String>>,
    modules: Option<BTreeSet<String>>,
}

impl Narrowing {
    /// Every module.
    pub const fn none() -> Self {
        Self { version: None, types: None, modules: None }
    }

    /// The modules in the package's root, and those of the version's tree.
    pub fn to(version: impl Into<String>) -> Self {
        Self { version: Some(version.into()), ..Self::none() }
    }

    /// The modules in the package's root, and those that these paths or patterns name.
    pub fn to_modules(modules: impl IntoIterator<Item = String>) -> Self {
        Self { modules: Some(modules.into_iter().collect()), ..Self::none() }
    }

    /// The same, where only these types are needed. A package that knows each type's module reads no other.
    #[must_use]
    pub fn of_types<'a>(self, types: impl IntoIterator<Item = &'a str>) -> Self {
        Self { types: Some(types.into_iter().map(str::to_owned).collect()), ..self }
    }

    /// Whether a type is needed.
    pub fn needs(&self, type_name: &str) -> bool {
        self.types.as_ref().is_none_or(|types| types.contains(type_name))
    }

    /// The version, if only one is selected.
    pub fn version(&self) -> Option<&str> {
        self.version.as_deref()
    }

    /// The patterns that find the modules, relative to the package.
    ///
    /// A version's tree needs two patterns, because `**` does not match files in the directory where it starts.
    pub fn globs(&self) -> Vec<String> {
        let root = "*.pkl".to_owned();
        if let Some(modules) = &self.modules {
            return std::iter::once(root).chain(modules.iter().cloned()).collect();
        }
        match &self.version {
            Some(version) => vec![root, format!("{version}/*.pkl"), format!("{version}/**/*.pkl")],
            None => vec![root, "**/*.pkl".to_owned()],
        }
    }

    /// The patterns for the directories that are not a version's tree, such as `helm/`: all versions share their types.
    pub fn shared_globs(&self) -> Vec<String> {
        let directories = if self.version.is_some() { &["[!v]*", "v[!0-9]*"][..] } else { &[] };
        directories
            .iter()
            .flat_map(|directory| [format!("{directory}/*.pkl"), format!("{directory}/**/*.pkl")])
            .collect()
    }

    /// Returns the version that a module belongs to, if any.
    pub fn version_of(module: &str) -> Option<&str> {
        module.split('/').find(|segment| is_version(segment))
    }
}
