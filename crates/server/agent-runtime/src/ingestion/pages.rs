//! The text of a file by page, and the forms in which a converter returns it.

use crate::{Code, Error, Result};
use formwork_model::Json;
use serde::{Deserialize, Serialize};

pub(super) const MOST_PAGES: usize = 10_000;
pub(super) const MOST_TEXT_BYTES: usize = 8 << 20;
const FORM_FEED: char = '\u{c}';

/// The text of each page, in order. A page without text is empty.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pages(Vec<String>);

pub(super) fn too_large() -> Error {
    let message = format!("The file has more than {MOST_PAGES} pages or 8 MiB of text. Split it.");
    Error::new(Code::FileParseFailed, message)
}

/// A page with Unix line ends, and without terminal codes, control characters or space around it.
fn tidy(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let first = parts.next();
    let rest = parts.map(|part| {
        let code = part.trim_start_matches(|character: char| character.is_ascii_digit() || character == ';');
        code.strip_prefix(|character: char| character.is_ascii_alphabetic()).unwrap_or(part)
    });
    let text: String = first.into_iter().chain(rest).collect();
    let text = text.replace("\r\n", "\n").replace(['\r', FORM_FEED], "\n");
    text.replace(|character: char| character.is_control() && character != '\n' && character != '\t', "")
        .trim()
        .to_owned()
}

impl Pages {
    /// Tidies each page, and fails if there are too many pages or too much text.
    pub(super) fn new<T: AsRef<str>>(pages: impl IntoIterator<Item = T>) -> Result<Self> {
        let pages: Vec<String> =
            pages.into_iter().take(MOST_PAGES + 1).map(|page| tidy(page.as_ref())).collect();
        if pages.len() > MOST_PAGES || pages.iter().map(String::len).sum::<usize>() > MOST_TEXT_BYTES {
            return Err(too_large());
        }
        Ok(Self(pages))
    }

    /// Splits a text into pages at form feeds.
    pub(crate) fn of_text(text: &str) -> Result<Self> {
        Self::new(text.trim_end().split(FORM_FEED))
    }

    /// How many pages have text.
    pub(crate) fn count(&self) -> usize {
        self.0.iter().filter(|page| !page.is_empty()).count()
    }

    /// The numbers, from 1, of the pages without text.
    pub(super) fn skipped(&self) -> Vec<usize> {
        (1..).zip(&self.0).filter(|(_, page)| page.is_empty()).map(|(number, _)| number).collect()
    }

    /// All pages, with a form feed between two.
    pub(super) fn joined(&self) -> String {
        self.0.join(&FORM_FEED.to_string())
    }
}

/// The response of a converter, which is a tool or agent that turns a file into text.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Converted {
    Ready(Pages),
    /// It will send the text to the callback.
    Pending,
}

#[derive(Deserialize)]
struct Output {
    status: Option<Json>,
    pages: Option<Vec<Page>>,
    text: Option<String>,
}

#[derive(Deserialize)]
struct Page {
    text: Option<String>,
    #[serde(rename = "page_number", alias = "pageNumber")]
    number: Option<Json>,
}

impl Converted {
    /// Parses a converter's output: a string, `{text}`, `{pages}` or `{status: "pending"}`.
    pub(crate) fn parse(output: &Json) -> Result<Self> {
        let invalid =
            |why: &str| Error::new(Code::ConverterOutputInvalid, format!("The converter's output {why}."));
        let forms = "must be a string, `{text}`, `{pages: [{text, page_number}]}` or `{status: \"pending\"}`";
        let pages = match (output, Output::deserialize(output)) {
            (Json::String(text), _) => Pages::of_text(text)?,
            (Json::Object(_), Ok(Output { status: Some(status), .. })) if status == "pending" => {
                return Ok(Self::Pending);
            }
            (Json::Object(_), Ok(Output { pages: Some(pages), .. })) => {
                let mut texts: Vec<String> = Vec::new();
                for (place, Page { text, number }) in (1..).zip(pages) {
                    let number = number
                        .map_or(Some(place), |number| formwork_model::as_text(&number).parse::<usize>().ok());
                    let Some(number) = number.filter(|number| (1..=MOST_PAGES).contains(number)) else {
                        return Err(invalid(&format!(
                            "has a `page_number` that is not from 1 to {MOST_PAGES}"
                        )));
                    };
                    // Pages may come in any order. Gaps stay empty, and entries with the same number are joined.
                    texts.resize(texts.len().max(number), String::new());
                    texts[number - 1].extend(["\n", text.as_deref().unwrap_or_default()]);
                }
                Pages::new(texts)?
            }
            (Json::Object(_), Ok(Output { text: Some(text), .. })) => Pages::of_text(&text)?,
            _ => return Err(invalid(forms)),
        };
        Ok(Self::Ready(pages))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn each_form_of_output_keeps_its_page_numbers() {
        let numbered = json!({ "pages": [{ "text": "c", "page_number": 3 }, { "text": "b\0" }, { "text": "d", "pageNumber": "3" }] });
        for (output, text) in [
            (json!(" a\r\n\u{1b}[1;32mb\u{1b}[0m "), "a\nb"),
            (json!({ "text": "a" }), "a"),
            (numbered, "\u{c}b\u{c}c\nd"),
        ] {
            let Ok(Converted::Ready(pages)) = Converted::parse(&output) else { panic!("{output}") };
            assert_eq!(pages.joined(), text);
        }
        assert_eq!(Converted::parse(&json!({ "status": "pending" })), Ok(Converted::Pending));
        let far = json!({ "pages": [{ "text": "a", "page_number": 4_000_000_000_u64 }] });
        for output in [json!(null), json!(["a"]), json!({ "result": "a" }), json!({ "pages": ["a"] }), far] {
            assert!(
                Converted::parse(&output).is_err_and(|error| error.is(Code::ConverterOutputInvalid)),
                "{output}"
            );
        }
    }
}
