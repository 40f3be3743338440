//! The lines at which the parts of a YAML text begin.

use super::read::documents;
use super::yaml;

/// A value, and the line at which it or its key begins.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    pub(crate) line: usize,
    /// The members by key, or the elements by `[INDEX]`.
    pub(super) parts: Vec<(String, Lines)>,
}

impl Lines {
    /// The documents of a text that are valid and not empty, as the parts of one value.
    pub(crate) fn from_text(text: &str) -> Self {
        let part = |(lines_before, document)| {
            let parsed = yaml::parse(document, lines_before, true).ok()?;
            (!parsed.value.is_null()).then(|| (String::new(), parsed.lines))
        };
        Self { line: 0, parts: documents(text).into_iter().filter_map(part).collect() }
    }

    /// The items of the list of objects that the first document is.
    pub(crate) fn items(&self) -> impl Iterator<Item = &Self> {
        let members = self.parts.iter().take(1).flat_map(|(_, document)| &document.parts);
        members
            .filter(|(key, _)| key == "items")
            .flat_map(|(_, items)| items.parts.iter().map(|(_, item)| item))
    }

    /// The document or list item that begins at a line.
    pub(crate) fn object_at(&self, line: usize) -> Option<&Self> {
        let documents = || self.parts.iter().map(|(_, document)| document);
        let members = documents().flat_map(|document| &document.parts);
        let items = members.filter(|(key, _)| key == "items").flat_map(|(_, items)| &items.parts);
        items.map(|(_, item)| item).chain(documents()).find(|object| object.line == line)
    }

    /// The line of a path such as `spec.ports[0].name`, or of as much of it as exists. Keys may have dots.
    pub(crate) fn line_of(&self, path: &str) -> usize {
        let below = |(key, part): &(String, Self)| {
            let rest = path.strip_prefix(key.as_str())?;
            let is_whole = rest.is_empty() || rest.starts_with(['.', '[']);
            is_whole.then(|| (key.len(), part.line_of(rest.strip_prefix('.').unwrap_or(rest))))
        };
        // Several keys may match the start of the path, and the longest wins.
        self.parts.iter().filter_map(below).max().map_or(self.line, |(_, line)| line)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_leads_to_its_line_or_to_that_of_its_nearest_ancestor() {
        let lines =
            Lines::from_text("a: 1\n---\nkind: X\nspec:\n  a.b: 1\n  ports:\n  - x: 1\n  - x: 2\n    w: 3\n");
        let object = lines.object_at(3).expect("the second document");
        let found =
            ["spec.a.b", "spec.ports[1].w", "spec.ports[1].z", "other"].map(|path| object.line_of(path));
        assert_eq!(found, [5, 9, 8, 3]);
    }
}
