//! Decodes plain text files, and extracts the visible text of HTML files.

use super::Pages;
use crate::{Code, Error, Result};
use encoding_rs::{Encoding, UTF_8};
use std::io::{self, Read};
use std::time::Instant;

/// So wide that paragraphs stay on one line.
const WIDTH: usize = 1 << 20;

/// The encoding after the first `charset=` in a text.
fn charset(text: &str) -> Option<&'static Encoding> {
    let text = text.to_ascii_lowercase();
    let value =
        text.split_once("charset")?.1.trim_start().strip_prefix('=')?.trim_start_matches([' ', '"', '\'']);
    Encoding::for_label(value.split([' ', '"', '\'', ';', '>', '/']).next()?.as_bytes())
}

/// Decodes by the byte order mark, else by the `charset` of the content type, else as UTF-8.
pub(crate) fn decode(bytes: &[u8], content_type: &str) -> Result<String> {
    decode_as(bytes, charset(content_type))
}

/// Decodes by the byte order mark, else as `declared`, else as UTF-8. Fails for malformed or binary data.
fn decode_as(bytes: &[u8], declared: Option<&'static Encoding>) -> Result<String> {
    let (text, encoding, is_malformed) = declared.unwrap_or(UTF_8).decode(bytes);
    if is_malformed || text.contains('\0') {
        let message = format!(
            "The file is not {} text. Save it as UTF-8, or upload it with a content type such as \
             `text/plain; charset=windows-1252`.",
            encoding.name()
        );
        return Err(Error::new(Code::FileParseFailed, message));
    }
    Ok(text.into_owned())
}

/// A reader that fails after a deadline. It stops the HTML parser, whose time is quadratic in a page's nesting.
struct Timed<'a>(&'a [u8], Instant);

impl Read for Timed<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if Instant::now() > self.1 { Err(io::ErrorKind::TimedOut.into()) } else { self.0.read(buffer) }
    }
}

/// The visible text of a page, without scripts, styles and the addresses of links.
pub(super) fn of_html(bytes: &[u8], content_type: &str, deadline: Instant) -> Result<Pages> {
    // A page that declares its encoding in ASCII is not UTF-16, whatever it says.
    let own =
        charset(&String::from_utf8_lossy(&bytes[..bytes.len().min(4096)])).map(Encoding::output_encoding);
    let html = decode_as(bytes, charset(content_type).or(own))?;
    let config = html2text::config::with_decorator(html2text::render::TrivialDecorator::new());
    let text = config
        .raw_mode(true)
        .allow_width_overflow()
        .string_from_read(Timed(html.as_bytes(), deadline), WIDTH);
    let failed = |_| Error::new(Code::FileParseFailed, "The HTML cannot be read: it is nested too deeply.");
    Pages::new([text.map_err(failed)?])
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn an_encoding_is_declared_and_never_guessed() {
        for (bytes, content_type) in [
            ("\u{feff}é".as_bytes(), "text/plain"),
            (b"\xff\xfe\xe9\0", "text/plain; charset=utf-8"),
            (b"\xe9", "text/plain; Charset=\"ISO-8859-1\""),
        ] {
            assert_eq!(decode(bytes, content_type).as_deref(), Ok("é"), "{content_type}");
        }
        for bytes in [b"caf\xe9", b"a\0b\0"] {
            assert!(decode(bytes, "text/plain").is_err_and(|error| error.is(Code::FileParseFailed)));
        }
    }

    #[test]
    fn html_gives_the_words_that_a_reader_sees() {
        let page = b"<meta charset=windows-1252><style>p{}</style><script>hidden()</script><h1>Caf\xe9 &amp; bar</h1>\
                     <table><tr><td>Tea<td>3</table><p>See <a href=/menu>the menu</a>.";
        let text =
            of_html(page, "text/html", Instant::now() + Duration::from_secs(60)).expect("text").joined();
        assert_eq!(text.split_whitespace().collect::<Vec<_>>().join(" "), "Café & bar Tea 3 See the menu.");
        let past = Instant::now().checked_sub(Duration::from_millis(1)).expect("a time");
        assert!(of_html(page, "text/html", past).is_err());
    }
}
