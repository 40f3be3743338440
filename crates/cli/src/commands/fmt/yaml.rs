//! Formats YAML: two spaces per level, no trailing spaces, at most one blank line in a row. Comments, quotes and key
//! order are preserved.
//!
//! It works on lines, not on a syntax tree. The caller must check that the result has the same value.

/// A column before and after formatting.
#[derive(Clone, Copy)]
struct Level {
    old: usize,
    new: usize,
}

/// A block scalar (`|` or `>`) whose lines are being copied.
struct Block {
    /// The column of its key or dash.
    parent: Level,
    /// The old indentation of its first line.
    first: Option<usize>,
}

pub(super) fn format(text: &str) -> String {
    let mut formatted = String::new();
    let mut levels = Vec::new();
    let mut block: Option<Block> = None;
    let mut blank_lines = 0;
    for line in text.lines() {
        let content = line.trim_start_matches(' ');
        let indent = line.len() - content.len();
        // Blank lines are only counted, and written before the next line. But in a block scalar, spaces beyond its
        // indentation are content.
        let is_in_text = block.as_ref().and_then(|block| block.first).is_some_and(|first| indent > first);
        if content.is_empty() && !is_in_text {
            blank_lines += 1;
            continue;
        }
        let blanks = std::mem::take(&mut blank_lines);
        // Inside a block scalar, whitespace is content: only the common indentation changes.
        if let Some(Block { parent, first }) = &mut block
            && indent >= first.unwrap_or(parent.old + 1)
        {
            let rest = &line[*first.get_or_insert(indent)..];
            formatted.extend(["\n".repeat(blanks).as_str(), &" ".repeat(parent.new + 2), rest, "\n"]);
            continue;
        }
        if blanks > 0 && !formatted.is_empty() {
            formatted.push('\n');
        }
        let content = content.trim_end_matches([' ', '\t']);
        block = if content.starts_with('#') {
            // A comment may have any indentation, so it must not open or close a level.
            write_line(&mut formatted, &mut levels.clone(), indent, content);
            None
        } else {
            write_line(&mut formatted, &mut levels, indent, content)
        };
    }
    formatted
}

/// Writes a line at its level. Returns the block scalar that it opens, if any.
fn write_line(
    formatted: &mut String,
    levels: &mut Vec<Level>,
    indent: usize,
    content: &str,
) -> Option<Block> {
    // `levels` is the stack of open indentations. Close the deeper ones, then reuse or open the level of this line.
    levels.retain(|level| level.old <= indent);
    let mut level = match levels.last() {
        Some(level) if level.old == indent => *level,
        outer => Level { old: indent, new: outer.map_or(0, |outer| outer.new + 2) },
    };
    levels.retain(|level| level.old < indent);
    levels.push(level);
    formatted.push_str(&" ".repeat(level.new));
    let mut rest = content;
    let mut dash = level;
    // Each `- ` opens a level at the column of its item.
    while let Some(item) = rest.strip_prefix("- ").map(|item| item.trim_start_matches(' ')) {
        dash = level;
        level = Level { old: dash.old + rest.len() - item.len(), new: dash.new + 2 };
        levels.push(level);
        formatted.push_str("- ");
        rest = item;
    }
    formatted.extend([rest, "\n"]);
    // A block scalar's header is `|` or `>`, perhaps followed by `+` or `-` and a comment.
    let code = rest.split(" #").next().unwrap_or(rest).trim_end().trim_end_matches(['+', '-']);
    let before = code.strip_suffix(['|', '>'])?;
    if before.is_empty() {
        return Some(Block { parent: dash, first: None });
    }
    before.trim_end().ends_with(':').then_some(Block { parent: level, first: None })
}

#[cfg(test)]
mod tests {
    use super::format;

    #[test]
    fn levels_get_two_spaces_and_comments_stay() {
        let text = "\n# top\r\na:   \n    b: 1 # why\n\n\n    # next\n    c:\n        -   d: 1\n            e: 2\n        - f\ng: 'x'";
        let expected = "# top\na:\n  b: 1 # why\n\n  # next\n  c:\n    - d: 1\n      e: 2\n    - f\ng: 'x'\n";
        assert_eq!(format(text), expected);
        assert_eq!(format(expected), expected);
    }

    #[test]
    fn a_block_scalar_moves_as_a_whole() {
        let text = "a:\n    b: |-\n        one  \n\n\n           # two\n    c:\n     - >\n         three\n";
        assert_eq!(format(text), "a:\n  b: |-\n    one  \n\n\n       # two\n  c:\n    - >\n      three\n");
    }
}
