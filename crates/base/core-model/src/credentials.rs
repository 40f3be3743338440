//! Finds the strings that nothing marks as secret, and that look like credentials by their names or their forms.

use crate::setting_names::{holds_headers, is_plain_header, is_sealed_in_targets, is_secret_in_objects};
use crate::{Json, Path, Segment, Tree};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use formwork_secret::has_secret_form;

/// The starts of the tokens that well-known services issue.
const TOKEN_PREFIXES: &[&str] = &["Bearer ", "ghp_", "github_pat_", "glpat-", "hvs.", "sk_live_", "xoxb-"];
/// The values with which a setting such as `http_tokens` or `authorization` chooses a method, in lower case.
const METHODS: &[&str] = &[
    "aws_iam",
    "cognito_user_pools",
    "custom",
    "disabled",
    "enabled",
    "false",
    "none",
    "optional",
    "required",
    "true",
];

/// A plain string in a value.
struct NamedText {
    path: Path,
    /// Its key, or that of its list. The `value` of a pair such as `{name, value}` has the pair's name.
    name: String,
    /// The key of the object that has it, or of that object's list.
    parent: String,
    text: String,
}

/// The paths in a target's configuration of the values of headers, of the pairs that are named like credentials, and of the
/// strings with a password or a private key in them.
pub fn in_settings<L: Clone>(config: &Tree<L>) -> Vec<Path> {
    let is_secret = |found: &NamedText| {
        let is_header = holds_headers(&found.parent) || holds_headers(&found.name);
        is_header && !is_plain_header(&found.name)
            || is_pair_value(&found.path) && is_sealed_in_targets(&found.name)
            || has_secret_form(&found.text)
    };
    named_texts(config).into_iter().filter(is_secret).map(|found| found.path).collect()
}

/// The paths of the credentials in an existing object's properties.
pub fn in_object<L: Clone>(properties: &Tree<L>) -> Vec<Path> {
    let is_secret =
        |found: &NamedText| is_credential(&found.name, &found.text) || has_credential(&found.text);
    named_texts(properties).into_iter().filter(is_secret).map(|found| found.path).collect()
}

fn is_credential(name: &str, text: &str) -> bool {
    let is_public = text.starts_with("arn:") || METHODS.contains(&text.to_ascii_lowercase().as_str());
    let is_count = name.to_ascii_lowercase().ends_with("tokens") && text.parse::<u32>().is_ok();
    is_secret_in_objects(name) && !is_public && !is_count
}

/// Whether a text is a credential by its form, or is a document or a script that sets one, also in base64.
fn has_credential(text: &str) -> bool {
    if let Ok(document @ (Json::Object(_) | Json::Array(_))) = serde_json::from_str(text) {
        return !in_object(&Tree::<()>::Plain(document)).is_empty();
    }
    has_secret_form(text)
        || TOKEN_PREFIXES.iter().any(|prefix| text.starts_with(prefix))
        || text.lines().any(sets_credential)
        || BASE64_STANDARD.decode(text).is_ok_and(|bytes| {
            str::from_utf8(&bytes).is_ok_and(|text| !text.is_empty() && has_credential(text))
        })
}

/// Whether a line gives a credential a literal value, as `password: sunshine` and `run -e DB_PASSWORD=sunshine app` do.
fn sets_credential(line: &str) -> bool {
    let whole = line.split_once(['=', ':']).filter(|(name, _)| !name.trim().contains(' '));
    let words = line.split_whitespace().filter_map(|word| word.split_once('='));
    whole.into_iter().chain(words).any(|(name, value)| {
        let value = value.trim();
        let literal = match value.strip_prefix(['"', '\'']) {
            Some(quoted) => quoted.split(['"', '\'']).next(),
            None => (!value.ends_with([')', ',', ';'])).then_some(value),
        };
        literal.is_some_and(|text| {
            !text.is_empty() && !text.starts_with(['$', '{']) && is_credential(name.trim(), text)
        })
    })
}

fn is_pair_value(path: &Path) -> bool {
    matches!(path.segments().last(), Some(Segment::Key(key)) if is_value_key(key))
}

fn is_value_key(key: &str) -> bool {
    matches!(key, "value" | "Value" | "insecure_value")
}

/// The strings in a value, except for empty ones and the names of pairs.
fn named_texts<L: Clone>(value: &Tree<L>) -> Vec<NamedText> {
    let mut found = Vec::new();
    collect_texts(value, &Path::root(), "", "", &mut found);
    found
}

fn collect_texts<L: Clone>(
    value: &Tree<L>,
    path: &Path,
    parent: &str,
    name: &str,
    found: &mut Vec<NamedText>,
) {
    if let Tree::Plain(Json::String(text)) = value
        && !text.is_empty()
    {
        let text = text.clone();
        found.push(NamedText { path: path.clone(), name: name.to_owned(), parent: parent.to_owned(), text });
    }
    for (index, item) in (0..).map_while(|index| value.child(&Segment::Index(index))).enumerate() {
        collect_texts(&item, &path.index(index), parent, name, found);
    }
    let members = value.members().unwrap_or_default();
    let is_pair = members.iter().any(|(key, _)| is_value_key(key));
    let label = members.iter().find(|(key, _)| is_pair && matches!(&**key, "name" | "Name" | "key" | "Key"));
    let pair_name = label.and_then(|(_, label)| label.as_plain()?.as_str());
    for (key, member) in members.iter().filter(|(key, _)| label.is_none_or(|(label, _)| label != key)) {
        let own = pair_name.filter(|_| is_value_key(key)).unwrap_or(key);
        collect_texts(member, &path.key(key.clone()), name, own, found);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn found(find: fn(&Tree<()>) -> Vec<Path>, value: Json) -> Vec<String> {
        find(&Tree::Plain(value)).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn the_values_of_headers_are_secret_and_their_names_and_the_address_are_not() {
        let config = json!({
            "address": "https://consul.example", "region": "eu", "profile": "prod", "assume_role": [{ "role_arn": "arn:a" }],
            "header": [{ "name": "Authorization", "value": "Basic a" }, { "name": "Accept", "value": "text/plain" }],
            "http_headers": { "Cookie": "b", "Content-Type": "text/plain" },
            "env": [{ "name": "API_TOKEN", "value": "c" }, { "name": "ZONE", "value": "d" }],
            "proxy": "http://ada:pin@proxy.example",
        });
        assert_eq!(
            found(in_settings, config),
            ["header[0].value", "http_headers.Cookie", "env[0].value", "proxy"]
        );
    }

    #[test]
    fn a_credential_of_an_object_is_found_by_its_name_or_its_form() {
        for properties in [
            json!({ "variables": { "DB_PASSWORD": "sunshine", "TABLE": "orders" } }),
            json!({ "variables": { "STRIPE_KEY": "a1", "KMS_KEY_ID": "b2", "SECRET_ARN": "c3" } }),
            json!({ "env": [{ "name": "API_TOKEN", "value": "a1" }] }),
            json!({ "name": "/shop/db-password", "insecure_value": "a1" }),
            json!({ "url": "postgres://app:a1@db/shop" }),
            json!({ "user_data": "#!/bin/sh\nexport DB_PASSWORD='a1'\n" }),
            json!({ "user_data": "docker run -e TABLE=orders -e DB_PASSWORD=a1 shop" }),
            json!({ "user_data": BASE64_STANDARD.encode("#!/bin/sh\nexport API_TOKEN=a1\n") }),
            json!({ "content": "user = 'app';\npassword = 'a1';\n" }),
            json!({ "containers": r#"[{"environment": [{"name": "API_TOKEN", "value": "a1"}]}]"# }),
        ] {
            assert_eq!(found(in_object, properties.clone()).len(), 1, "{properties}");
        }
    }

    #[test]
    fn ordinary_properties_of_an_object_are_no_credentials() {
        let properties = json!({
            "key": "index.html", "hash_key": "id", "http_tokens": "required", "authorization": "NONE", "password": "",
            "secret": "arn:aws:secretsmanager:eu:1:secret:db", "allowed_headers": ["*"], "secretName": "db",
            "policy": r#"{"Action": ["secretsmanager:GetSecretValue", "sts:GetSessionToken"]}"#,
            "body": "UPDATE users SET\n password = crypt($1),\n token = $2", "user_data": "DB_PASSWORD=$(cat /run/db)",
            "MAX_TOKENS": "4096", "content": "max_tokens: 4096", "user_data_base64": BASE64_STANDARD.encode("TABLE=orders"),
        });
        assert_eq!(found(in_object, properties), [""; 0]);
    }
}
