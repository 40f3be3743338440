//! Checks the links of the built site.

use super::{Files, text};
use crate::TaskError;
use crate::conventions::{has_extension, resolve};
use std::collections::BTreeSet;

/// Fails with each link, script, style sheet and image whose file or anchor is not in the site.
pub(super) fn check(site: &Files) -> Result<(), TaskError> {
    let mut targets: BTreeSet<String> = site.keys().cloned().collect();
    let mut links = Vec::new();
    for page in site.keys().filter(|path| has_extension(path, &["html"])) {
        for (name, value) in attributes(&text(site, page)) {
            match name {
                "id" => _ = targets.insert(format!("{page}#{value}")),
                "href" | "src" if !value.contains(':') => links.push((page, value.to_owned())),
                _ => {}
            }
        }
    }
    let mut broken = Vec::new();
    for (page, link) in links {
        let target = if link.starts_with('#') { format!("{page}{link}") } else { resolve(page, &link) };
        // The site is not always at the root of its server.
        if link.starts_with('/') || !targets.contains(&target) {
            broken.push(format!("{page}: the link `{link}` is broken"));
        }
    }
    if broken.is_empty() { Ok(()) } else { Err(TaskError::Site(broken)) }
}

/// The names and values of the attributes of all tags. The generator writes every value in double quotes.
fn attributes(html: &str) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    for (mut tag, _) in html.split('<').filter_map(|rest| rest.split_once('>')) {
        while let Some((before, rest)) = tag.split_once("=\"") {
            let (value, after) = rest.split_once('"').unwrap_or((rest, ""));
            found.push((before.rsplit(' ').next().unwrap_or(before), value));
            tag = after;
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::site::files;

    fn accepts(html: &str) -> bool {
        check(&files(&[("how-to/a.html", html), ("b.html", r#"<h2 class="c" id="there">"#)])).is_ok()
    }

    #[test]
    fn a_link_needs_its_file_and_its_anchor() {
        assert!(accepts(r##"<a id="here" href="#here"><a href="../b.html#there">"##));
        for link in ["b.html", "../b.html#gone", "#there", "../../b.html", "/a.html"] {
            assert!(!accepts(&format!(r#"<a href="{link}">"#)), "{link}");
        }
        assert!(!accepts(r#"<img src="gone.png">"#));
    }

    #[test]
    fn other_sites_and_quoted_html_are_not_checked() {
        assert!(accepts(r#"<a href="https://example.com"><code>&lt;a href="gone.html"&gt;</code>"#));
    }
}
