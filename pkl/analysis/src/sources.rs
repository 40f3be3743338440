//! The trait by which the host, such as a language server, supplies imported modules, and a cache of parsed modules.

use crate::Module;
use std::collections::HashMap;
use std::rc::Rc;

/// The host's access to modules.
pub trait Sources {
    /// The module that the one at `base` imports as `address`.
    fn import(&self, base: &str, address: &str) -> Option<Rc<Module>>;

    /// Lists a directory, given as an address that is empty or ends with `/` or `:`. The names of subdirectories in the
    /// result end with `/` or `:` too.
    fn list(&self, base: &str, directory: &str) -> Vec<String>;

    /// For each package that the module at `base` depends on, the addresses of its modules. None of them is read.
    fn packages(&self, base: &str) -> Rc<Vec<Vec<String>>>;

    /// Selects the addresses that match a typed word, the likeliest first. The host may know synonyms of their names.
    fn search<'a>(&self, _word: &str, _addresses: &[&'a str]) -> Vec<&'a str> {
        Vec::new()
    }
}

/// The most source text whose trees are kept.
const MAX_BYTES: usize = 8 << 20;

/// A cache of parsed modules by URI, which evicts the least recently used. A stamp identifies a version of a text,
/// as a modification time does: a module is read again when its stamp changes.
pub struct Cache<Stamp> {
    /// Each module with its stamp and the time of its last use.
    modules: HashMap<String, (Rc<Module>, Stamp, u64)>,
    /// The number of lookups so far, which serves as the clock.
    uses: u64,
}

impl<Stamp> Default for Cache<Stamp> {
    fn default() -> Self {
        Self { modules: HashMap::new(), uses: 0 }
    }
}

impl<Stamp: PartialEq> Cache<Stamp> {
    /// The module at a URI. It is read unless it was last read with an equal stamp.
    pub fn get(
        &mut self,
        uri: &str,
        stamp: Stamp,
        read: impl FnOnce() -> Option<String>,
    ) -> Option<Rc<Module>> {
        self.uses += 1;
        if let Some((module, _, used)) = self.modules.get_mut(uri).filter(|(_, kept, _)| *kept == stamp) {
            *used = self.uses;
            return Some(Rc::clone(module));
        }
        self.modules.remove(uri);
        let module = Module::parse(uri, read()?);
        let size = |module: &Module| module.text().as_str().len();
        let mut total = size(&module) + self.modules.values().map(|(module, ..)| size(module)).sum::<usize>();
        // Make room before inserting, so that the new module is kept even if it alone exceeds the limit.
        while total > MAX_BYTES
            && let Some(oldest) =
                self.modules.iter().min_by_key(|(_, (.., used))| *used).map(|(uri, _)| uri.clone())
        {
            total -= self.modules.remove(&oldest).map_or(0, |(evicted, ..)| size(&evicted));
        }
        self.modules.insert(uri.to_owned(), (Rc::clone(&module), stamp, self.uses));
        Some(module)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_is_read_again_only_after_a_change_or_an_eviction() {
        let mut cache = Cache::default();
        let mut text = |uri: &str, stamp: u8, text: &str| {
            cache.get(uri, stamp, || Some(text.to_owned())).map(|module| module.text().as_str().len())
        };
        assert_eq!([text("a", 1, " "), text("a", 1, "  "), text("a", 2, "   ")], [1, 1, 3].map(Some));
        text("large", 1, &" ".repeat(MAX_BYTES));
        assert_eq!(text("a", 2, "    "), Some(4));
    }
}
