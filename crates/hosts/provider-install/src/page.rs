//! Finds the source that a web page names in `<meta name="terraform-get" content="…">`.

/// The most bytes of a page that are searched.
const MAX_PAGE_BYTES: usize = 1 << 20;
/// The references to characters that an address needs. `&amp;` is last, so that nothing is decoded twice.
const REFERENCES: [(&str, &str); 6] =
    [("&#43;", "+"), ("&#47;", "/"), ("&#x2F;", "/"), ("&#x3D;", "="), ("&#38;", "&"), ("&amp;", "&")];

/// The source in a page's head. Its body may have been written by anyone who can comment there.
pub(crate) fn source(page: &[u8]) -> Option<String> {
    let page = String::from_utf8_lossy(&page[..page.len().min(MAX_PAGE_BYTES)]);
    let mut rest: &str = &page;
    loop {
        rest = rest.split_once('<')?.1;
        if let Some(comment) = rest.strip_prefix("!--") {
            rest = comment.split_once("-->")?.1;
            continue;
        }
        let (tag, after) =
            rest.split_at(rest.find(|letter: char| letter.is_whitespace() || "<>".contains(letter))?);
        rest = after;
        match tag.to_ascii_lowercase().as_str() {
            "body" | "/head" => return None,
            "meta" => {
                let attributes = attributes(&mut rest)?;
                let value = |wanted: &str| {
                    attributes
                        .iter()
                        .find(|(name, _)| name.eq_ignore_ascii_case(wanted))
                        .map(|(_, value)| *value)
                };
                if let (Some("terraform-get"), Some(content)) = (value("name"), value("content"))
                    && !content.is_empty()
                {
                    let mut address = content.trim().to_owned();
                    for (reference, letter) in REFERENCES {
                        address = address.replace(reference, letter);
                    }
                    return Some(address);
                }
            }
            _ => {}
        }
    }
}

/// Reads the names and values up to the end of a tag; `None` if it has no end.
fn attributes<'a>(rest: &mut &'a str) -> Option<Vec<(&'a str, &'a str)>> {
    let ends_word = |letter: char| letter.is_whitespace() || letter == '>';
    let mut found = Vec::new();
    loop {
        let text: &'a str = rest.trim_start();
        if let Some(after) = text.strip_prefix('>') {
            *rest = after;
            return Some(found);
        }
        let (name, after) = text.split_at(text.find(|letter| letter == '=' || ends_word(letter))?);
        let Some(value) = after.trim_start().strip_prefix('=').map(str::trim_start) else {
            *rest = after;
            continue;
        };
        let (value, after) = match value.chars().next()? {
            quote @ ('"' | '\'') => value[1..].split_once(quote)?,
            _ => value.split_at(value.find(ends_word)?),
        };
        found.push((name, value));
        *rest = after;
    }
}
