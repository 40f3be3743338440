//! An image in a user's message.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use formwork_http::Url;
use serde::{Deserialize, Serialize};

/// The most bytes of one image.
const LARGEST: usize = 20 << 20;

const PDF: &str = "application/pdf";

/// An image. Formwork never downloads one: the provider gets its bytes or its URL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Image {
    /// The image itself.
    Data {
        /// Such as `image/png`.
        media_type: String,
        /// The bytes, in base64.
        data: String,
    },
    /// An address that the provider reads.
    Url {
        /// An http or https URL.
        url: String,
    },
}

impl Image {
    /// Reads an http(s) URL, a `data:` URL or bare base64. The error completes "The image ...".
    pub fn parse(text: &str) -> Result<Self, &'static str> {
        if Url::parse(text).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
            return Ok(Self::Url { url: text.to_owned() });
        }
        let data = text.strip_prefix("data:").and_then(|rest| rest.split_once(";base64,"));
        let bytes = STANDARD.decode(data.map_or(text, |(_, data)| data));
        Self::from_bytes(&bytes.map_err(|_| "must be an http or https URL, a base64 `data:` URL, or base64")?)
    }

    /// An image from its bytes, which say what its type is. The error completes "The image ...".
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, &'static str> {
        let media_type = match bytes {
            _ if bytes.len() > LARGEST => return Err("is larger than 20 MiB"),
            [0x89, b'P', b'N', b'G', ..] => "image/png",
            [0xff, 0xd8, ..] => "image/jpeg",
            [b'G', b'I', b'F', ..] => "image/gif",
            [b'R', b'I', b'F', b'F', _, _, _, _, b'W', b'E', b'B', b'P', ..] => "image/webp",
            _ => return Err("must be a PNG, JPEG, GIF or WebP file"),
        };
        Ok(Self::Data { media_type: media_type.to_owned(), data: STANDARD.encode(bytes) })
    }

    /// A PDF, whose pages a model sees as images.
    pub fn pdf(bytes: &[u8]) -> Self {
        Self::Data { media_type: PDF.to_owned(), data: STANDARD.encode(bytes) }
    }

    /// Whether it is a PDF, for which most protocols have a part of their own.
    pub fn is_pdf(&self) -> bool {
        matches!(self, Self::Data { media_type, .. } if media_type == PDF)
    }

    /// Its URL, which is a `data:` URL for bytes.
    pub fn url(&self) -> String {
        match self {
            Self::Data { media_type, data } => format!("data:{media_type};base64,{data}"),
            Self::Url { url } => url.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bytes_decide_the_type_and_only_web_addresses_are_passed_on() {
        let png = "data:image/png;base64,iVBORw0KGgo=";
        for text in [png, "data:image/jpeg;base64,iVBORw0KGgo=", "iVBORw0KGgo="] {
            assert_eq!(Image::parse(text).expect(text).url(), png);
        }
        assert_eq!(Image::parse("https://h/a.png"), Ok(Image::Url { url: "https://h/a.png".to_owned() }));
        for text in ["file:///a.png", "s3://bucket/a.png", "data:image/png;base64,aGk=", ""] {
            assert!(Image::parse(text).is_err(), "{text}");
        }
    }
}
