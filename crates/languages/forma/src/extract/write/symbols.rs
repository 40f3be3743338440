//! The symbol table of generated Pkl. A symbol stands for an import or a declaration whose name is chosen later.

use super::PackageShapes;
use super::tree::Symbol;
use std::collections::HashMap;

/// The import or declaration that a symbol represents.
#[derive(Clone, Debug)]
pub(super) enum SymbolKind {
    /// A module.
    Import(Import),
    /// A declaration: its label, and a fallback name in case the label cannot be converted to one.
    Declared { label: String, otherwise: String },
}

/// A module that is imported.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Import {
    /// The path from which its alias is derived: `@aws/s3/bucket.pkl`.
    pub(super) path: String,
    /// The URI as written in the import clause.
    pub(super) written: String,
}

/// All symbols.
pub(super) struct Symbols {
    all: Vec<SymbolKind>,
    imports: HashMap<Import, Symbol>,
}

impl Symbols {
    pub(super) fn new(formae: &str) -> Self {
        let mut symbols = Self { all: Vec::new(), imports: HashMap::new() };
        let path = "@formae/formae.pkl".to_owned();
        // The first symbol is `FORMAE`.
        symbols.import(Import { path, written: format!("{formae}formae.pkl") });
        symbols
    }

    /// Returns the symbol of an import, adding it if it is new.
    pub(super) fn import(&mut self, import: Import) -> Symbol {
        *self.imports.entry(import).or_insert_with_key(|import| {
            self.all.push(SymbolKind::Import(import.clone()));
            Symbol(self.all.len() - 1)
        })
    }

    /// A module of a schema package.
    pub(super) fn module(&mut self, package: &PackageShapes, module: &str) -> Symbol {
        self.import(Import {
            path: format!("@{}/{module}", package.name),
            written: format!("{}{module}", package.prefix),
        })
    }

    /// Adds a symbol for a declaration. It is named after `otherwise` if its label makes no usable name.
    pub(super) fn declare(&mut self, label: &str, otherwise: &str) -> Symbol {
        let symbol = Symbol(self.all.len());
        self.all.push(SymbolKind::Declared { label: label.to_owned(), otherwise: otherwise.to_owned() });
        symbol
    }

    /// The import or declaration that a symbol stands for.
    pub(super) fn meaning(&self, symbol: Symbol) -> &SymbolKind {
        &self.all[symbol.0]
    }
}
