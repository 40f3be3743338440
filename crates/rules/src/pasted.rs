//! The marks that copying from a web page, a chat or a word processor leaves in a file.

/// The advice for a file that is still inside its Markdown code block.
pub const FENCE_HINT: &str = "remove the Markdown code fence";

/// Returns whether a character looks like a space, or like nothing, but is not white space to a parser.
pub fn is_pasted_space(character: char) -> bool {
    matches!(character, '\u{a0}' | '\u{2007}' | '\u{202f}' | '\u{3000}' | '\u{200b}' | '\u{feff}')
}

/// Names the likely cause if a text of any format could not be read. It quotes nothing of the text, which may hold
/// secrets.
pub fn pasted_text_hint(text: &str) -> Option<String> {
    let text = text.trim_start_matches('\u{feff}');
    if text.trim_start().starts_with('`') || text.lines().any(|line| line.starts_with("```")) {
        return Some(FENCE_HINT.to_owned());
    }
    let mut lines = (1..).zip(text.lines()).filter(|(_, line)| !line.trim_start().starts_with('#'));
    lines.find_map(|(number, line)| {
        if let Some(space) = misplaced_space(line) {
            let (name, fix) = match space {
                '\u{200b}' | '\u{feff}' => ("an invisible character", "remove it"),
                '\u{3000}' => ("a wide space", "replace it with a normal space"),
                _ => ("a no-break space", "replace it with a normal space"),
            };
            return Some(format!("line {number} has {name} (U+{:04X}); {fix}", u32::from(space)));
        }
        has_typographic_quote(line)
            .then(|| format!("line {number} has a typographic quote; replace it with a straight one"))
    })
}

/// A pasted space in the indentation or next to punctuation. Between words it is probably meant.
fn misplaced_space(line: &str) -> Option<char> {
    line.char_indices().filter(|(_, character)| is_pasted_space(*character)).find_map(|(at, space)| {
        let before = line[..at].trim_end();
        let after = line[at..].trim_start_matches(is_pasted_space);
        let is_syntax = matches!(before.trim_start(), "" | "-")
            || before.ends_with([':', '=', ',', '[', '{'])
            || after.trim_start().starts_with('=');
        is_syntax.then_some(space)
    })
}

/// Whether a key or an assigned value begins with a typographic quote. After a YAML key, such a value is valid.
fn has_typographic_quote(line: &str) -> bool {
    line.match_indices(['“', '‘', '„']).any(|(at, _)| {
        let before = line[..at].trim();
        before.ends_with(['=', '{', '[']) || before.ends_with("\":")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_mark_is_named_with_its_line() {
        let no_break = "line 2 has a no-break space (U+00A0); replace it with a normal space";
        for (text, expected) in [
            ("```json\n{}\n```", FENCE_HINT),
            ("Here is the file:\n```yaml\na: 1\n```", FENCE_HINT),
            ("a: 1\nb:\u{a0}2", no_break),
            ("a:\n\u{a0}\u{a0}b: 2", no_break),
            ("a:\n-\u{a0}b", no_break),
            ("a = 1\nb\u{a0}= 2", no_break),
            ("a = 1\nb = \u{a0}2", no_break),
            ("\u{200b}a = 1", "line 1 has an invisible character (U+200B); remove it"),
            ("a = “b”", "line 1 has a typographic quote; replace it with a straight one"),
        ] {
            assert_eq!(pasted_text_hint(text).as_deref(), Some(expected), "{text:?}");
        }
    }

    #[test]
    fn ordinary_text_gets_no_hint() {
        for text in ["\u{feff}a: 1", "a: 10\u{a0}km", "a: |\n  ```\n  x\n  ```", "# a:\u{a0}b", "a: “b”"]
        {
            assert_eq!(pasted_text_hint(text), None, "{text:?}");
        }
    }
}
