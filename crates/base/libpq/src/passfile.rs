//! The password file: lines of `host:port:database:user:password`.

use crate::client_defaults::read;
use formwork_secret::Secret;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

/// The password for a host, a port, a database and a user, or why the file was ignored.
pub(crate) fn password(path: &Path, wanted: [&str; 4]) -> Result<Option<Secret<String>>, String> {
    let Ok(metadata) = std::fs::metadata(path) else { return Ok(None) };
    let shown = path.display();
    if !metadata.is_file() {
        return Err(format!("the password file `{shown}` was ignored, since it is not a regular file"));
    }
    if metadata.permissions().mode() & 0o077 != 0 {
        return Err(format!(
            "the password file `{shown}` was ignored, since other users can access it: run `chmod 600 {shown}`"
        ));
    }
    let text = read(path).map_err(|error| error.to_string())?;
    Ok(text.and_then(|text| find(text.expose(), wanted)))
}

/// The password of the first line that matches.
fn find(text: &str, wanted: [&str; 4]) -> Option<Secret<String>> {
    let matching = |line: &str| {
        let mut rest = line;
        for wanted in wanted {
            rest = match rest.strip_prefix("*:") {
                Some(rest) => rest,
                None => strip_field(rest, wanted)?,
            };
        }
        Some(Secret::new(field(rest)))
    };
    text.lines().filter(|line| !line.starts_with('#')).find_map(matching)
}

/// The rest of the line, if its first field has this value. As in libpq, the colons of an IPv6 address need no
/// backslash.
fn strip_field<'l>(line: &'l str, value: &str) -> Option<&'l str> {
    let mut rest = line;
    for character in value.chars() {
        rest = rest.strip_prefix('\\').unwrap_or(rest).strip_prefix(character)?;
    }
    rest.strip_prefix(':')
}

/// The text up to the first colon that has no backslash.
fn field(text: &str) -> String {
    let mut characters = text.chars();
    let mut value = String::new();
    while let Some(character) = characters.next().filter(|character| *character != ':') {
        value.push(if character == '\\' { characters.next().unwrap_or('\\') } else { character });
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_line_counts() {
        let text = "#h:*:*:*:no\nshort:1\nh:1:d:u:a\\:b\\\\:more\r\n\\:\\:1:*:*:*:six\n\\*:*:*:*:star\n*:*:*:u:any\n";
        for (wanted, expected) in [
            (["h", "1", "d", "u"], Some("a:b\\")),
            (["h", "2", "d", "u"], Some("any")),
            (["::1", "1", "d", "v"], Some("six")),
            (["*", "1", "d", "v"], Some("star")),
            (["#h", "1", "d", "v"], None),
            (["h", "1", "d", "uu"], None),
        ] {
            assert_eq!(
                find(text, wanted).as_ref().map(|password| password.expose().as_str()),
                expected,
                "{wanted:?}"
            );
        }
    }
}
