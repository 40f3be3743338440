//! Gathers the manual's pages from all over the repository into one book, and rewrites their links to match.
//!
//! A chapter is a page that the navigation lists, or an error page. An attachment is any other file or folder that a
//! chapter links to. The attachments' own links add nothing more, or the book would hold most of the repository.

use super::{Files, text};
use crate::TaskError;
use crate::conventions::{has_extension, resolve};
use crate::manual::prose;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

const NAVIGATION: &str = "docs/SUMMARY.md";
const CONFIGURATION: &str = "docs/site/";
const ERROR_PAGES: &str = "crates/cli/explain/";
/// The link in the navigation below which the error pages are listed.
const ERROR_INDEX: &str = "(reference/errors.md)";
/// A file with more bytes, unless it is Markdown, is copied instead of being shown as a page.
const LONGEST_LISTING: usize = 100_000;

/// The path in the book, by the path in the repository.
type Places = BTreeMap<String, String>;

/// The folder that `mdbook` builds. Fails if the navigation and the pages in `docs/` disagree.
pub(super) fn assemble(repository: &Files) -> Result<Files, TaskError> {
    let mut navigation = with_error_pages(&text(repository, NAVIGATION), repository);
    let chapters = linked_paths(NAVIGATION, &navigation);
    check_navigation(&chapters, repository)?;

    let mut places: Places = chapters.iter().map(|path| (path.clone(), chapter_place(path))).collect();
    let linked: BTreeSet<String> =
        chapters.iter().flat_map(|path| linked_paths(path, &text(repository, path))).collect();
    navigation.push_str("- [Linked source files]()\n");
    for path in linked.difference(&chapters).filter(|path| exists(path, repository)) {
        let place = attachment_place(path, repository);
        if is_markdown(&place) {
            let _ = writeln!(navigation, "  - [{path}](../{path})");
        }
        places.insert(path.clone(), place);
    }

    let mut book = Files::new();
    for (path, content) in repository {
        if let Some(name) = path.strip_prefix(CONFIGURATION) {
            book.insert(name.to_owned(), content.clone());
        }
    }
    let relinker = Relinker { repository, places: &places };
    book.insert(
        "src/SUMMARY.md".to_owned(),
        relinker.page(NAVIGATION, "SUMMARY.md", &navigation).into_bytes(),
    );
    for (path, place) in &places {
        let content = if path == NAVIGATION {
            relinker.page(path, place, &as_page(&text(repository, path))).into_bytes()
        } else if is_markdown(path) {
            relinker.page(path, place, &text(repository, path)).into_bytes()
        } else if is_markdown(place) {
            listing(path, repository).into_bytes()
        } else {
            repository[path].clone()
        };
        book.insert(format!("src/{place}"), content);
    }
    Ok(book)
}

/// Adds a line for each error page to the navigation.
fn with_error_pages(navigation: &str, repository: &Files) -> String {
    let mut extended = String::new();
    for line in navigation.lines() {
        let _ = writeln!(extended, "{line}");
        if line.ends_with(ERROR_INDEX) {
            let indent = line.split('-').next().unwrap_or_default();
            let codes =
                repository.keys().filter_map(|path| path.strip_prefix(ERROR_PAGES)?.strip_suffix(".md"));
            for code in codes {
                let _ = writeln!(extended, "{indent}  - [{code}](../{ERROR_PAGES}{code}.md)");
            }
        }
    }
    extended
}

/// The navigation as an ordinary page, in which the titles of groups are not links.
fn as_page(navigation: &str) -> String {
    let mut page = String::new();
    for line in navigation.replace("\n# ", "\n## ").lines() {
        let group = line.strip_suffix("]()").map(|group| group.replacen('[', "", 1));
        let _ = writeln!(page, "{}", group.as_deref().unwrap_or(line));
    }
    page
}

fn check_navigation(chapters: &BTreeSet<String>, repository: &Files) -> Result<(), TaskError> {
    let mut faults = Vec::new();
    for path in repository.keys().filter(|path| path.starts_with("docs/") || path.starts_with(ERROR_PAGES)) {
        if is_markdown(path) && path != NAVIGATION && !chapters.contains(path) {
            faults.push(format!("`{path}` is not in the navigation: add it to {NAVIGATION}"));
        }
    }
    for path in chapters.iter().filter(|path| !repository.contains_key(*path)) {
        faults.push(format!("`{path}` does not exist: remove it from {NAVIGATION}"));
    }
    if faults.is_empty() { Ok(()) } else { Err(TaskError::Site(faults)) }
}

fn chapter_place(path: &str) -> String {
    path.trim_start_matches("docs/").replace(ERROR_PAGES, "errors/").replace("README.md", "index.md")
}

fn attachment_place(path: &str, repository: &Files) -> String {
    // Hosts of static sites leave out hidden folders, such as `.github`.
    let place = format!("source/{path}").replace("/.", "/");
    let is_copied = |content: &Vec<u8>| content.len() > LONGEST_LISTING || str::from_utf8(content).is_err();
    if is_markdown(path) || repository.get(path).is_some_and(is_copied) { place } else { place + ".md" }
}

/// A page that shows a file, or each file of a folder.
fn listing(path: &str, repository: &Files) -> String {
    let mut page = format!("# `{path}`\n");
    for file in repository.keys().filter(|file| is_within(file, path)) {
        if let Some(name) = file[path.len()..].strip_prefix('/') {
            let _ = writeln!(page, "\n## `{name}`");
        }
        let language = file.rsplit_once('.').map_or("text", |(_, extension)| extension);
        // The fence is longer than those that the file may have.
        let _ = writeln!(page, "\n``````{language}\n{}\n``````", text(repository, file).trim_end());
    }
    page
}

/// Rewrites links between paths of the repository as links between places in the book.
struct Relinker<'a> {
    repository: &'a Files,
    places: &'a Places,
}

impl Relinker<'_> {
    /// A link to a file outside the book becomes plain text. A broken link stays, for the check of the site to report.
    fn page(&self, path: &str, place: &str, markdown: &str) -> String {
        let to_top = "../".repeat(place.matches('/').count());
        let mut page = String::new();
        let mut copied = 0;
        for link in links(markdown) {
            let target = resolve(path, link.file);
            page.push_str(&markdown[copied..link.start]);
            copied = link.end;
            if let Some(place) = self.places.get(&target) {
                let _ = write!(page, "]({to_top}{place}{})", link.anchor);
            } else if let Some(bracket) = page.rfind('[').filter(|_| exists(&target, self.repository)) {
                page.remove(bracket);
            } else {
                page.push_str(&markdown[link.start..link.end]);
            }
        }
        page + &markdown[copied..]
    }
}

/// The end of a relative link, `](file#anchor)`, and its range of bytes in the page.
struct Link<'a> {
    start: usize,
    end: usize,
    file: &'a str,
    /// Empty, or with its `#`.
    anchor: &'a str,
}

/// The links to other files, outside code blocks and comments.
fn links(markdown: &str) -> Vec<Link<'_>> {
    let mut line_starts = vec![0];
    line_starts.extend(markdown.match_indices('\n').map(|(offset, _)| offset + 1));
    let mut found = Vec::new();
    for (number, line) in prose(markdown) {
        for (column, opening) in line.match_indices("](") {
            let Some((target, _)) = line[column + opening.len()..].split_once(')') else { continue };
            let (file, anchor) = target.split_at(target.find('#').unwrap_or(target.len()));
            if !file.is_empty() && !target.contains([':', ']']) {
                let start = line_starts[number - 1] + column;
                found.push(Link { start, end: start + opening.len() + target.len() + 1, file, anchor });
            }
        }
    }
    found
}

fn linked_paths(page: &str, markdown: &str) -> BTreeSet<String> {
    links(markdown).iter().map(|link| resolve(page, link.file)).collect()
}

/// Whether the repository has this file or folder.
fn exists(path: &str, repository: &Files) -> bool {
    repository.keys().any(|file| is_within(file, path))
}

fn is_within(file: &str, path: &str) -> bool {
    file.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

fn is_markdown(path: &str) -> bool {
    has_extension(path, &["md"])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::files;

    fn book_with(front_page: &str) -> Files {
        let repository = files(&[
            (NAVIGATION, "- [Start](README.md)\n- [Errors](reference/errors.md)\n"),
            ("docs/README.md", front_page),
            ("docs/reference/errors.md", ""),
            ("crates/cli/explain/cycle.md", "[a](../../../docs/README.md#top)"),
            ("ARCHITECTURE.md", "[a](docs/README.md), [the shop](examples/shop), [b](gone.md)"),
            ("examples/shop/main.pkl", "port = 80\n"),
        ]);
        assemble(&repository).unwrap()
    }

    #[test]
    fn links_follow_their_pages_except_in_code_blocks() {
        let book = book_with("```\n[a](README.md)\n```\n[b](../crates/cli/explain/cycle.md)");
        assert_eq!(text(&book, "src/index.md"), "```\n[a](README.md)\n```\n[b](errors/cycle.md)");
        assert_eq!(text(&book, "src/errors/cycle.md"), "[a](../index.md#top)");
        assert!(text(&book, "src/SUMMARY.md").contains("errors.md)\n  - [cycle](errors/cycle.md)\n"));
    }

    #[test]
    fn a_linked_folder_becomes_a_page_with_its_files() {
        let book = book_with("[a](../examples/shop/)");
        assert_eq!(text(&book, "src/index.md"), "[a](source/examples/shop.md)");
        assert!(
            text(&book, "src/source/examples/shop.md").contains("## `main.pkl`\n\n``````pkl\nport = 80\n")
        );
    }

    #[test]
    fn an_attachment_brings_in_no_further_files() {
        let book = book_with("[a](../ARCHITECTURE.md)");
        assert_eq!(text(&book, "src/source/ARCHITECTURE.md"), "[a](../index.md), the shop, [b](gone.md)");
    }

    #[test]
    fn the_navigation_must_list_exactly_the_pages_that_exist() {
        let repository = files(&[(NAVIGATION, "- [Old](old.md)"), ("docs/new.md", "")]);
        let error = assemble(&repository).unwrap_err().to_string();
        assert!(error.contains("`docs/new.md` is not in the navigation"), "{error}");
        assert!(error.contains("`docs/old.md` does not exist"), "{error}");
    }
}
