//! The two forms of a connection string: `postgres://user@host/database?key=value` and `key=value key='a value'`.

use crate::SettingsError::{self, Malformed};
use crate::keywords::{is_keyword, keyword};
use formwork_secret::Secret;
use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;

const BAD_ESCAPE: &str = "a `%` must be followed by two hexadecimal digits; write `%` itself as `%25`";
const SPLIT_PASSWORD: &str =
    "the password is followed by something that is not a parameter; quote it, or percent-encode it in a URL";

/// Parameters by keyword. An empty value hides the parameter's variable, and otherwise counts as none.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parameters(BTreeMap<&'static str, Secret<String>>);

impl Parameters {
    pub(crate) fn parse(text: &str) -> Result<Self, SettingsError> {
        if text.contains('\0') {
            return Err(Malformed("it contains the character U+0000"));
        }
        let mut parser = Parser::default();
        match ["postgresql://", "postgres://"].iter().find_map(|scheme| text.strip_prefix(scheme)) {
            Some(rest) => parser.url(rest)?,
            None => parser.pairs(text)?,
        }
        Ok(parser.found)
    }

    pub(crate) fn get(&self, keyword: &str) -> Option<&str> {
        self.0.get(keyword).map(|value| value.expose().as_str()).filter(|value| !value.is_empty())
    }

    /// Whether a parameter is set, even to an empty value.
    pub(crate) fn has(&self, keyword: &str) -> bool {
        self.0.contains_key(keyword)
    }

    /// Sets a parameter that nothing has set yet.
    pub(crate) fn fall_back(&mut self, keyword: &'static str, value: &str) {
        self.0.entry(keyword).or_insert_with(|| Secret::new(value.to_owned()));
    }
}

#[derive(Default)]
struct Parser {
    found: Parameters,
    /// The last parameter was a password, of which the next word may be a part.
    after_password: bool,
}

impl Parser {
    /// Stores a parameter, and translates the legacy spellings of `sslmode`. An unknown word is quoted in the error
    /// only if it looks like a name and does not follow a password.
    fn set(&mut self, word: &str, value: String) -> Result<(), SettingsError> {
        let (word, value) = match (word, value.as_str()) {
            ("requiressl", "1") | ("ssl", "true") => ("sslmode", "require".to_owned()),
            ("requiressl", _) => ("sslmode", "prefer".to_owned()),
            _ => (word, value),
        };
        let is_name = (1..=40).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'_');
        match keyword(word) {
            Some(keyword) => {
                self.after_password = keyword.ends_with("password");
                self.found.0.insert(keyword, Secret::new(value));
                Ok(())
            }
            None if self.after_password => Err(Malformed(SPLIT_PASSWORD)),
            None if is_name => Err(SettingsError::Unknown(word.to_owned())),
            None => Err(Malformed("it is neither `postgres://…` nor a list of `parameter=value`")),
        }
    }

    /// The error for a word without `=`.
    fn no_equals(&self) -> SettingsError {
        Malformed(if self.after_password { SPLIT_PASSWORD } else { "a parameter has no `=`" })
    }

    /// Parses the form `key=value key='a value'`.
    fn pairs(&mut self, text: &str) -> Result<(), SettingsError> {
        let mut rest = text.trim_ascii_start();
        while !rest.is_empty() {
            let end = rest
                .find(|character: char| character == '=' || character.is_ascii_whitespace())
                .unwrap_or(rest.len());
            let (word, after) = rest.split_at(end);
            let after = after.trim_ascii_start().strip_prefix('=').ok_or_else(|| self.no_equals())?;
            let (value, after) = value(after.trim_ascii_start())?;
            self.set(word, value)?;
            rest = after.trim_ascii_start();
        }
        Ok(())
    }

    /// Parses the URL form, without its scheme.
    fn url(&mut self, text: &str) -> Result<(), SettingsError> {
        let (credentials, rest) = split_credentials(text);
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
        if servers.contains('@') || !password.is_empty() && database.contains('@') {
            return Err(Malformed("it has more than one `@`; write `@` in a name or password as `%40`"));
        }
        let servers: Vec<_> = servers.split(',').map(host_and_port).collect::<Result<_, _>>()?;
        let (hosts, ports): (Vec<_>, Vec<_>) = servers.into_iter().unzip();
        let hosts = hosts.join(",");
        let ports = ports.join(",");
        let parts = [
            ("user", user),
            ("password", password),
            ("host", &hosts),
            ("port", &ports),
            ("dbname", database),
        ];
        for (keyword, part) in parts.into_iter().filter(|(_, part)| !part.is_empty()) {
            self.set(keyword, decoded(part)?)?;
        }
        self.after_password = false;
        for pair in query.split_terminator('&') {
            let (word, value) = pair.split_once('=').ok_or_else(|| self.no_equals())?;
            self.set(&decoded(word)?, decoded(value)?)?;
        }
        Ok(())
    }
}

/// The value at the start of a text, and the rest.
fn value(text: &str) -> Result<(String, &str), SettingsError> {
    let quoted = text.strip_prefix('\'');
    let mut characters = quoted.unwrap_or(text).chars();
    let mut value = String::new();
    loop {
        match characters.next() {
            None if quoted.is_some() => return Err(Malformed("a quoted value has no closing `'`")),
            None => break,
            Some('\\') => value.extend(characters.next()),
            Some('\'') if quoted.is_some() => break,
            Some(space) if quoted.is_none() && space.is_ascii_whitespace() => break,
            Some(other) => value.push(other),
        }
    }
    Ok((value, characters.as_str()))
}

/// Splits a URL without its scheme into `user:password` and the rest. Unlike in libpq, the password may contain a `/`:
/// it would otherwise be taken for a port and a database, and be shown in errors.
fn split_credentials(text: &str) -> (&str, &str) {
    let Some((before, after)) = text.split_once('@') else { return ("", text) };
    let is_in_path = before.split_once('/').is_some_and(|(server, _)| !server.contains(':'));
    let first_parameter = before.split_once('?').and_then(|(_, query)| query.split_once('='));
    let is_in_query = first_parameter.is_some_and(|(word, _)| is_keyword(word));
    if is_in_path || is_in_query { ("", text) } else { (before, after) }
}

fn host_and_port(server: &str) -> Result<(&str, &str), SettingsError> {
    let Some(bracketed) = server.strip_prefix('[') else {
        return Ok(server.split_once(':').unwrap_or((server, "")));
    };
    let parts = bracketed.split_once(']').filter(|(host, _)| !host.is_empty());
    let parts = parts
        .and_then(|(host, rest)| Some((host, rest.strip_prefix(':').or(rest.is_empty().then_some(""))?)));
    parts.ok_or(Malformed("an IPv6 address must be written `[address]` or `[address]:port`"))
}

/// Percent-decodes a part of a URL. A malformed escape, invalid UTF-8 and `%00` are errors.
fn decoded(text: &str) -> Result<String, SettingsError> {
    let is_escape =
        |rest: &str| rest.get(..2).is_some_and(|two| two.bytes().all(|byte| byte.is_ascii_hexdigit()));
    if !text.split('%').skip(1).all(is_escape) {
        return Err(Malformed(BAD_ESCAPE));
    }
    match percent_decode_str(text).decode_utf8() {
        Ok(text) if !text.contains('\0') => Ok(text.into_owned()),
        _ => Err(Malformed("a percent-encoded value is not UTF-8, or contains `%00`")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> String {
        let found = Parameters::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let pairs: Vec<_> = found.0.iter().map(|(key, value)| format!("{key}={}", value.expose())).collect();
        pairs.join("|")
    }

    #[test]
    fn both_forms_give_their_parameters() {
        for (text, expected) in [
            ("", ""),
            ("postgres://", ""),
            ("postgresql://u:p@h:1/d", "dbname=d|host=h|password=p|port=1|user=u"),
            ("postgres://@h:/?", "host=h"),
            ("postgres://:7", "port=7"),
            ("postgres://u@/d?host=/run/pg&", "dbname=d|host=/run/pg|user=u"),
            ("postgres://%2Frun%2Fpg/a%20b", "dbname=a b|host=/run/pg"),
            ("postgres://[::1]:2,b,[::2]/d", "dbname=d|host=::1,b,::2|port=2,,"),
            ("postgres://a@h?u%73er=b&ssl=true", "host=h|sslmode=require|user=b"),
            ("postgres://h:1/d?user=me@corp", "dbname=d|host=h|port=1|user=me@corp"),
            ("postgres://h/d@e", "dbname=d@e|host=h"),
            ("postgres://u:a/b?c+d:e@h", "host=h|password=a/b?c+d:e|user=u"),
            ("postgres://h?options=-c%20a=b", "host=h|options=-c a=b"),
            (" host = h\tport=1 host=i ", "host=i|port=1"),
            (r"password='a \'b\\' user=c\ d dbname=''", r"dbname=|password=a 'b\|user=c d"),
            ("user='a'dbname=b", "dbname=b|user=a"),
            ("user= dbname=b", "user=dbname=b"),
            ("requiressl=1 keepalives_retries=2", "keepalives_count=2|sslmode=require"),
        ] {
            assert_eq!(parsed(text), expected, "{text}");
        }
    }

    #[test]
    fn a_mistake_is_explained_without_any_part_of_the_password() {
        for (text, expected) in [
            ("password=my canary", "quote it"),
            ("password=my canary=1", "quote it"),
            ("password='canary", "closing"),
            ("password=canary host=h sslmod=require", "`sslmod`"),
            ("postgres:/u:canary@h?a=b", "neither"),
            ("host", "no `=`"),
            ("postgres://u:my@canary@h/d", "%40"),
            ("postgres://u:my@canary/x@h/d", "%40"),
            ("postgres://u:canary%@h", "%25"),
            ("postgres://u:canary%00@h", "%00"),
            ("postgres://h?password=my&canary", "percent-encode"),
            ("postgres://u:canary@h?pgbouncer=true", "`pgbouncer`"),
            ("postgres://u:canary@[::1", "IPv6"),
            ("postgres://[]", "IPv6"),
            ("postgres://[::1]x", "IPv6"),
        ] {
            let error = Parameters::parse(text).expect_err(text);
            assert!(error.to_string().contains(expected), "{text}: {error}");
            assert!(!format!("{error} {error:?}").contains("canary"), "{text}: {error}");
        }
    }
}
