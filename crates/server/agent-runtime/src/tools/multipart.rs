//! Arguments as a `multipart/form-data` body (RFC 7578). No I/O.

use super::Arguments;
use crate::models::as_text;
use crate::{Error, Result};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use serde::Deserialize;

/// An argument that is sent as a file.
#[derive(Deserialize)]
struct File {
    #[serde(alias = "dataBase64")]
    data_base64: String,
    filename: Option<String>,
    #[serde(alias = "contentType")]
    content_type: Option<String>,
}

/// A name between quotes, escaped as browsers do it. A backslash would escape the closing quote for some servers.
fn quoted(name: &str) -> String {
    name.replace('"', "%22").replace('\\', "%5C").replace('\r', "%0D").replace('\n', "%0A")
}

/// The body. Null is left out, and a value that is not a string or a file is sent as JSON.
pub(super) fn body(arguments: &Arguments, boundary: &str) -> Result<Vec<u8>> {
    let mut body = Vec::new();
    for (name, value) in arguments.iter().filter(|(_, value)| !value.is_null()) {
        let file = if value.is_object() { File::deserialize(value).ok() } else { None };
        let (more, bytes) = match file {
            Some(file) => file.part(name)?,
            None => (String::new(), as_text(value).into_bytes()),
        };
        let name = quoted(name);
        body.extend(
            format!("--{boundary}\r\nContent-Disposition: form-data; name=\"{name}\"{more}\r\n\r\n").bytes(),
        );
        body.extend(bytes);
        body.extend(b"\r\n");
    }
    body.extend(format!("--{boundary}--\r\n").bytes());
    Ok(body)
}

impl File {
    /// The rest of its headers, and its bytes.
    fn part(self, name: &str) -> Result<(String, Vec<u8>)> {
        let or = |text: Option<String>, default: &str| {
            text.filter(|text| !text.is_empty()).unwrap_or(default.to_owned())
        };
        let filename = or(self.filename, "file");
        let kind = or(self.content_type, "application/octet-stream");
        if !kind.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) {
            return Err(Error::invalid(format!("`{name}.content_type` must be a media type")));
        }
        let bytes = STANDARD_PAD_INDIFFERENT.decode(self.data_base64.replace(['\r', '\n'], ""));
        let bytes = bytes.map_err(|_| Error::invalid(format!("`{name}.data_base64` must be base64")))?;
        Ok((format!("; filename=\"{}\"\r\nContent-Type: {kind}", quoted(&filename)), bytes))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    fn body(arguments: &Value) -> Result<String, String> {
        let body =
            super::body(arguments.as_object().expect("an object"), "B").map_err(|error| error.message)?;
        Ok(String::from_utf8_lossy(&body).replace("\r\n", "|"))
    }

    #[test]
    fn no_name_or_type_can_add_a_header() {
        let file = json!({ "data_base64": "aGk", "filename": "a\"\r\nX: y" });
        assert_eq!(
            body(&json!({ "n\"": ["aGk", "b", "c"], "none": null, "f": file })).expect("a body"),
            "--B|Content-Disposition: form-data; name=\"n%22\"||[\"aGk\",\"b\",\"c\"]|\
             --B|Content-Disposition: form-data; name=\"f\"; filename=\"a%22%0D%0AX: y\"|\
             Content-Type: application/octet-stream||hi|--B--|"
        );
        let typed = json!({ "f": { "data_base64": "", "content_type": "a/b\r\nX: y" } });
        assert_eq!(body(&typed), Err("`f.content_type` must be a media type".to_owned()));
        assert_eq!(
            body(&json!({ "f": { "data_base64": "?" } })),
            Err("`f.data_base64` must be base64".to_owned())
        );
    }
}
