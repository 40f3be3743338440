//! Limits how much of a value is printed. The rest is counted and has a checksum, so that different values never read
//! the same. Secrets are masked before, so the checksum tells nothing about them.

use super::value_diff::{Line, Tone};
use formwork_core_model::sha256_hex;

/// How much of a long value is shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    /// The parts around the differences, within the limits of this module.
    Excerpt,
    /// Every line that differs, in full.
    Whole,
}

/// A limit on the lines and bytes that are shown.
#[derive(Clone, Copy)]
pub(super) struct SizeLimit {
    pub(super) lines: usize,
    bytes: usize,
}

/// The limit for a top-level property.
pub(super) const PROPERTY: SizeLimit = SizeLimit { lines: 400, bytes: 16_000 };
/// The limit for one value in it. It is smaller, so that a large difference does not hide those after it.
pub(super) const VALUE: SizeLimit = SizeLimit { lines: 300, bytes: 12_000 };
/// The limit for the old or the new side of a difference that has both.
pub(super) const SIDE: SizeLimit = SizeLimit { lines: 140, bytes: 5_500 };
/// The limit for an object in a condensed plan.
pub(super) const OBJECT: SizeLimit = SizeLimit { lines: 16, bytes: 4_000 };

/// The most characters of a line that differs.
const CHANGED_LINE: usize = 1000;
/// The most characters of a line that is only context.
const CONTEXT_LINE: usize = 200;
/// Ends the count in a note about a part of a difference. No value has the note's first character.
const LEFT_OUT: &str = " left out, checksum ";

/// A line with its middle left out, if it is too long.
pub(super) fn shortened(line: Line) -> Line {
    let most = if line.tone == Tone::Unchanged { CONTEXT_LINE } else { CHANGED_LINE };
    let length = line.text.chars().count();
    if length <= most {
        return line;
    }
    let head = most / 2;
    let tail = most / 4;
    let offset = |index| line.text.char_indices().nth(index).map_or(line.text.len(), |(at, _)| at);
    let from = offset(head);
    let to = offset(length - tail);
    let count = length - head - tail;
    let note = match line.tone {
        Tone::Unchanged => format!("‹{count} unchanged characters›"),
        _ => note(&format!("{count} characters"), &line.text[from..to]),
    };
    Line::new(line.tone, format!("{}{note}{}", &line.text[..from], &line.text[to..]))
}

/// Replaces the lines from the index `first` on that do not fit with a note.
pub(super) fn limit(lines: &mut Vec<Line>, first: usize, room: SizeLimit) {
    let mut bytes = 0;
    let fitting = lines[first..].iter().take(room.lines).take_while(|line| {
        bytes += line.text.len();
        bytes <= room.bytes
    });
    let kept = first + fitting.count().max(1);
    // A note in place of a single line would save nothing.
    if kept + 1 >= lines.len() {
        return;
    }
    let rest = lines.split_off(kept);
    let count: usize = rest.iter().map(|line| line.count).sum();
    let of_tone = |tone| rest.iter().filter(|line| line.tone == tone).map(|line| line.count).sum::<usize>();
    let what = match [Tone::Removed, Tone::Added].map(of_tone) {
        [removed, added] if removed > 0 && added > 0 => {
            format!("{count} more lines ({removed} removed, {added} added)")
        }
        _ => format!("{count} more lines"),
    };
    let hidden = rest.iter().map(|line| line.text.as_str()).collect::<Vec<_>>().join("\n");
    let has_one_tone = rest.iter().all(|line| line.tone == rest[0].tone);
    let tone = if has_one_tone { rest[0].tone } else { Tone::Plain };
    let sign = match tone {
        Tone::Removed => "- ",
        Tone::Added => "+ ",
        Tone::Plain | Tone::Unchanged => "",
    };
    let indent = hidden.len() - hidden.trim_start_matches(' ').len();
    lines.push(Line { count, ..Line::new(tone, format!("{:indent$}{sign}{}", "", note(&what, &hidden))) });
}

/// The note that stands for hidden text.
pub(super) fn note(what: &str, hidden: &str) -> String {
    format!("‹{what}{LEFT_OUT}{}›", &sha256_hex(hidden.as_bytes())[..16])
}

/// Whether a line has a note about a part of a difference that is left out.
pub(super) fn is_cut(line: &Line) -> bool {
    line.text.split('‹').skip(1).any(|rest| rest.contains(LEFT_OUT))
}
