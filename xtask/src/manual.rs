//! Checks that the links of all Markdown pages lead somewhere.

use crate::conventions::resolve;
use crate::{TaskError, root};
use std::collections::BTreeMap;
use std::path::Path;

/// The text of each page, by its path from the repository's root.
type Pages<'a> = BTreeMap<&'a str, String>;

/// Finds the faults of the Markdown pages among `files`.
pub(crate) fn violations(files: &[&str]) -> Result<Vec<String>, TaskError> {
    let mut pages = Pages::new();
    for &file in
        files.iter().filter(|file| Path::new(file).extension().is_some_and(|extension| extension == "md"))
    {
        let text = std::fs::read_to_string(root().join(file));
        pages.insert(file, text.map_err(|source| TaskError::File { path: file.to_owned(), source })?);
    }
    Ok(broken_links(&pages, |path| root().join(path).exists()))
}

/// A message for each relative link whose file or heading is missing. `exists` checks targets that are not pages.
fn broken_links(pages: &Pages<'_>, exists: impl Fn(&str) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    for (&page, text) in pages {
        for (number, line) in prose(text) {
            // Drop the code spans, which are every second piece between backticks.
            let outside_code: String = line.split('`').step_by(2).collect();
            let links = outside_code.split("](").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
            for link in links.filter(|link| !link.contains(':')) {
                let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
                let path = if file.is_empty() { page.to_owned() } else { resolve(page, file) };
                let leads_somewhere = match pages.get(path.as_str()) {
                    Some(target) => anchor.is_empty() || anchors(target).any(|found| found == anchor),
                    None => exists(&path),
                };
                if !leads_somewhere {
                    found.push(format!("{page}:{number}: the link `{link}` is broken"));
                }
            }
        }
    }
    found
}

/// The numbered lines outside code blocks, and outside the comments that tell the tests how to run them.
pub(crate) fn prose(text: &str) -> Vec<(usize, &str)> {
    let mut lines = Vec::new();
    let mut in_code = false;
    let mut in_comment = false;
    for (number, line) in (1..).zip(text.lines()) {
        if in_comment || (!in_code && line.trim_start().starts_with("<!--")) {
            in_comment = !line.contains("-->");
        } else if is_fence(line) {
            in_code = !in_code;
        } else if !in_code {
            lines.push((number, line));
        }
    }
    lines
}

fn is_fence(line: &str) -> bool {
    line.trim_start().starts_with("```")
}

/// The anchors that GitHub gives to a page's headings.
fn anchors(text: &str) -> impl Iterator<Item = String> {
    prose(text).into_iter().filter(|(_, line)| line.starts_with('#')).map(|(_, line)| {
        let title = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|letter| letter.is_alphanumeric() || "-_".contains(*letter)).collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_link_needs_its_file_and_its_heading() {
        let links = "[a](b.md#use-formworkjson) [b](../src) [c](https://example.com) `[d](code)`\n\
                     [e](b.md#in-code)\n[f](gone.md)\n```\n[g](block.md)\n```\n";
        let target = "## Use `formwork.json`\n```sh\n# in code\n```\n";
        let pages = Pages::from([("docs/a.md", links.to_owned()), ("docs/b.md", target.to_owned())]);
        assert_eq!(
            broken_links(&pages, |path| path == "src"),
            ["docs/a.md:2: the link `b.md#in-code` is broken", "docs/a.md:3: the link `gone.md` is broken"]
        );
    }
}
