//! Rewrites the templates that use `.Capabilities.KubeVersion` as a whole.
//!
//! The overlay's version is a map. Helm's own prints as its text, but only while it is a field of Helm's
//! `.Capabilities`.

use super::generated_values::calls::token_length;

const FIELD: &str = ".KubeVersion";

/// A template that gets the version as it would from Helm; `None` if it uses only the version's members.
/// `uses_helms_version` says whether Helm's own version, which the overlay has under `.Capabilities.Helm`, is the
/// right one.
pub(super) fn rewrite(template: &str, uses_helms_version: bool) -> Option<String> {
    if template.split(FIELD).skip(1).all(|rest| rest.starts_with('.')) {
        return None;
    }
    let mut output = String::new();
    let mut rest = template;
    // Copy the text between the `{{ … }}` actions, and rewrite each action from its tokens.
    while let Some(start) = rest.find("{{") {
        let opening = if rest[start..].starts_with("{{- ") { "{{- " } else { "{{" };
        let (before, action) = rest.split_at(start + opening.len());
        output.push_str(before);
        rest = action;
        let mut tokens = Vec::new();
        let mut closing = "";
        while !rest.is_empty() && closing.is_empty() {
            let (token, after) = rest.split_at(token_length(rest));
            rest = after;
            if token.ends_with("}}") {
                closing = token;
            } else {
                tokens.push(token);
            }
        }
        output.push_str(&rewrite_action(&tokens, uses_helms_version));
        output.push_str(closing);
    }
    output.push_str(rest);
    (output != template).then_some(output)
}

/// Rewrites one action, so that it prints the version as text and not as a map.
fn rewrite_action(tokens: &[&str], uses_helms_version: bool) -> String {
    let is_field = |token: &&str| token.starts_with('.');
    let mut action = String::new();
    for (position, token) in tokens.iter().enumerate() {
        let mut chain = tokens[..position].iter().copied().rev().take_while(is_field);
        // A chain that ends in `.Capabilities.KubeVersion`, and is not below `.Values`, gets Helm's own version.
        if uses_helms_version
            && *token == FIELD
            && !tokens.get(position + 1).is_some_and(is_field)
            && chain.next() == Some(".Capabilities")
            && chain.all(|field| field != ".Values")
        {
            action.push_str(".Helm");
        }
        action.push_str(token);
    }
    // An action that only prints a variable or a field may print the map, so it gets a check at render time.
    let value = action.trim();
    let is_operand = value.starts_with(['.', '$'])
        && value.chars().all(|letter| letter.is_alphanumeric() || "._$".contains(letter));
    let may_be_version = value == "." || !value.contains('.') || value.ends_with(FIELD);
    if !(is_operand && may_be_version) {
        return action;
    }
    // Any other value is printed as it is.
    format!(" or (and (kindIs `map` {value}) (index {value} `GitVersion`) (index {value} `String`)) {value} ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_use_of_the_whole_version_is_rewritten() {
        let members = "{{ .Capabilities.KubeVersion.Minor }} {{ $a }}";
        assert_eq!(rewrite(members, true), None);
        let others =
            r#"{{ "{{ .Capabilities.KubeVersion }}" }} {{ toJson .Values.a.Capabilities.KubeVersion }}"#;
        assert_eq!(rewrite(others, true), None);
        let whole = "{{- toJson $.Capabilities.KubeVersion -}}";
        assert_eq!(rewrite(whole, true).unwrap(), "{{- toJson $.Capabilities.Helm.KubeVersion -}}");
        assert_eq!(rewrite(whole, false), None);
    }
}
