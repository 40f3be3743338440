//! Rewrites the calls of those template functions whose results differ between renderings.
//!
//! A placeholder is a template that returns a fixed value in place of a random one.
//! Helm takes no functions from outside, so each call becomes an `include` of a placeholder: `randAlpha 8` becomes
//! `list 8 | include "formwork.randAlpha"`. That also works for a call whose last argument comes through a pipe.

use super::copies::{IN_YAML, PREFIX};
use crate::helm::{inspections, lookups};
use std::fmt::Write as _;

/// The text with which a [probe](Run::Probe) fails.
pub(crate) const DOUBT: &str = "formwork-probe-is-in-doubt";

/// The definitions of the placeholders.
const PLACEHOLDERS: &str = include_str!("placeholders.tpl");
/// The placeholder of `tpl`, which rewrites the calls in its string.
const OF_TPL: &str = include_str!("strings.tpl");
/// Takes the place of a function's name in the rewriting of unlisted functions.
const ANY_NAME: &str = "ANY-NAME";
/// The characters with which a function's name can begin.
const INITIALS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_";
/// The random and time-dependent functions that return a string.
const STRINGS: [&str; 16] = [
    "ago",
    "bcrypt",
    "date",
    "dateInZone",
    "date_in_zone",
    "encryptAES",
    "genPrivateKey",
    "htmlDate",
    "htmlDateInZone",
    "htpasswd",
    "randAlpha",
    "randAlphaNum",
    "randAscii",
    "randBytes",
    "randNumeric",
    "shuffle",
];
/// Those that return a certificate with its key.
const CERTIFICATES: [&str; 7] = [
    "buildCustomCert",
    "genCA",
    "genCAWithKey",
    "genSelfSignedCert",
    "genSelfSignedCertWithKey",
    "genSignedCert",
    "genSignedCertWithKey",
];

/// The calls to rewrite.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Only those whose order is random, so that the output is one that Helm could print.
    Order,
    /// All whose results are random or depend on the time.
    All,
    /// `lookup`, and the functions that would hide or inspect the placeholders of its values.
    Lookups { with_fail: bool, has_placeholders: bool },
}

impl Scope {
    /// The start of the names of its placeholders. A view for lookups can be inside another view.
    pub(super) fn prefix(self) -> &'static str {
        if matches!(self, Self::Lookups { .. }) { "formwork.lookups." } else { "formwork." }
    }
}

/// The placeholders of one rendering.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Run {
    First,
    /// They differ from the first ones in every character and in every part of a date.
    Second,
    /// The first ones, but it fails at a call whose real result may equal its placeholder, such as a day of the week.
    Probe,
}

/// The rewriting of one function's calls. A `#` in its texts stands for the number of open parentheses.
struct Call {
    name: &'static str,
    /// The text in place of the name.
    start: String,
    /// The text after the arguments.
    end: String,
}

/// The rewriter of templates.
pub(super) struct Rewriter {
    pub(super) scope: Scope,
    calls: Vec<Call>,
    /// The rewriting of any other function that is not harmless, if looked-up values have placeholders.
    unlisted: Option<Call>,
}

impl Rewriter {
    /// Builds the table of replacements for the functions in `scope`.
    pub(super) fn new(scope: Scope) -> Self {
        let prefix = scope.prefix();
        let with_arguments = |(name, conversion): (&'static str, &str)| Call {
            name,
            start: "list".to_owned(),
            end: format!(" | include `{prefix}{name}`{conversion}"),
        };
        // These can be arguments themselves, without parentheses.
        let without_arguments = |(name, conversion): (&'static str, &str)| Call {
            name,
            start: format!("(include `{prefix}{name}` 0{conversion})"),
            end: String::new(),
        };
        // These return more than text, through a map that they get as their first argument.
        let with_result = |name: &'static str| Call {
            start: "list ($formwork# := dict)".to_owned(),
            ..with_arguments((name, " | get $formwork#"))
        };
        // `tpl` can hide any call.
        let mut calls = vec![with_arguments(("tpl", ""))];
        if let Scope::Lookups { with_fail, has_placeholders } = scope {
            calls.push(with_result("lookup"));
            if has_placeholders {
                calls.extend(
                    ["sha1sum", "sha256sum", "trunc", "urlquery"].map(|name| with_arguments((name, ""))),
                );
                calls.extend(["toYaml", "toYamlPretty", "mustToYaml"].map(|name| Call {
                    name,
                    start: name.to_owned(),
                    end: format!(" | replace `{PREFIX}` `{PREFIX}{IN_YAML}`"),
                }));
            }
            if with_fail {
                calls.push(with_arguments(("fail", "")));
            }
        } else {
            calls.extend([with_arguments(("keys", " | fromJsonArray | toStrings")), with_result("values")]);
        }
        if scope == Scope::All {
            calls.extend(STRINGS.map(|name| with_arguments((name, ""))));
            calls.extend(CERTIFICATES.map(|name| with_arguments((name, " | fromJson"))));
            calls.push(with_arguments(("randInt", " | atoi")));
            calls.extend(
                [("uuidv4", ""), ("now", " | toDate `2006-01-02T15:04:05Z07:00`")].map(without_arguments),
            );
        }
        let unlisted = matches!(scope, Scope::Lookups { has_placeholders: true, .. }).then(|| Call {
            name: ANY_NAME,
            start: format!("list ($formwork# := dict) `{ANY_NAME}`"),
            end: format!(" | include `{prefix}spread` | get $formwork#"),
        });
        Self { scope, calls, unlisted }
    }

    /// The template that defines the placeholders.
    pub(super) fn placeholders(&self, run: Run) -> String {
        let mut table = String::new();
        for Call { name, start, end } in &self.calls {
            _ = write!(table, " \"{name}\" (list \"{start}\" \"{end}\")");
        }
        let mut names: Vec<&str> = self.calls.iter().map(|call| call.name).collect();
        let mut unlisted = String::new();
        if let Some(Call { start, end, .. }) = &self.unlisted {
            names = vec![r"\w+"];
            unlisted = format!(
                "{{{{ if and (contains (substr 0 1 $token) `{INITIALS}`) (not (contains (print ` ` $token ` `) ` {} `)) }}}}\
                 {{{{ $call = list (replace `{ANY_NAME}` $token \"{start}\") \"{end}\" }}}}{{{{ end }}}}",
                inspections::HARMLESS
            );
        }
        let doubt = if run == Run::Probe { format!("fail `{DOUBT}`") } else { "``".to_owned() };
        let own = if matches!(self.scope, Scope::Lookups { .. }) {
            [include_str!("../inspections.tpl"), lookups::PLACEHOLDERS].concat()
        } else {
            PLACEHOLDERS.to_owned()
        };
        [own.as_str(), OF_TPL]
            .concat()
            .replace("formwork.", self.scope.prefix())
            .replace("<CALLS>", &table)
            .replace("<UNLISTED>", &unlisted)
            .replace("<NAMES>", &names.join("|"))
            .replace("<FIRST>", &(run != Run::Second).to_string())
            .replace("<DOUBT>", &doubt)
    }

    /// A template with its calls rewritten; `None` if it has none.
    pub(super) fn rewrite(&self, template: &str) -> Option<String> {
        let mut output = String::with_capacity(template.len());
        let mut rest = template;
        while let Some(start) = rest.find("{{") {
            output.push_str(&rest[..start]);
            rest = self.rewrite_action(&rest[start..], &mut output);
        }
        output.push_str(rest);
        (output.len() != template.len()).then_some(output)
    }

    /// The rewriting of a token, if that is the name of such a function.
    fn call_of(&self, token: &str) -> Option<&Call> {
        let is_unlisted = |_: &&Call| {
            token.starts_with(|first: char| INITIALS.contains(first))
                && !inspections::HARMLESS.split(' ').any(|name| name == token)
        };
        let listed = self.calls.iter().find(|call| call.name == token);
        listed.or_else(|| self.unlisted.as_ref().filter(is_unlisted))
    }

    /// Writes the action at the start of a text, and returns the text after it.
    fn rewrite_action<'t>(&self, mut text: &'t str, output: &mut String) -> &'t str {
        // The end of the current call, and of those outside each open parenthesis.
        let mut end = String::new();
        let mut outer = Vec::new();
        let mut is_piped = false;
        while !text.is_empty() {
            let (token, rest) = text.split_at(token_length(text));
            text = rest;
            let is_last = token.ends_with("}}");
            // The call's arguments end here, so the pipe into its placeholder follows.
            if is_last || token == "|" || token == ")" {
                output.push_str(&std::mem::take(&mut end));
            }
            let was_piped = is_piped;
            is_piped = token == "|" || is_piped && token.trim().is_empty();
            if let Some(call) = self.call_of(token) {
                let depth = outer.len().to_string();
                output.push_str(&call.start.replace('#', &depth).replace(ANY_NAME, token));
                let arguments =
                    if call.name == ANY_NAME { operands(text) + usize::from(was_piped) } else { 0 };
                if arguments > 0 {
                    // The check puts the arguments into a map, from which the function gets them.
                    let map = format!("$formwork{depth}");
                    end = format!(" | include `{}check` | get {map} | {token}", self.scope.prefix());
                    for at in 0..arguments - 1 {
                        _ = write!(end, " (get {map} `{at}`)");
                    }
                } else if !call.end.is_empty() {
                    end = call.end.replace('#', &depth);
                }
                continue;
            }
            output.push_str(token);
            match token {
                "(" => outer.push(std::mem::take(&mut end)),
                ")" => end = outer.pop().unwrap_or_default(),
                _ if is_last => break,
                _ => {}
            }
        }
        text
    }
}

/// The number of operands in the rest of a command. Each follows white space.
fn operands(mut text: &str) -> usize {
    let (mut count, mut depth, mut follows_space) = (0, 0_usize, false);
    while !text.is_empty() {
        let (token, rest) = text.split_at(token_length(text));
        text = rest;
        if token.ends_with("}}") || depth == 0 && matches!(token, "|" | ")") {
            break;
        }
        let is_space = token.trim().is_empty();
        count += usize::from(depth == 0 && follows_space && !is_space);
        follows_space = is_space;
        depth = depth + usize::from(token == "(") - usize::from(token == ")");
    }
    count
}

/// The length of the first token in an action. A field or a variable includes its `.` or `$`, so it is not a
/// function's name.
pub(crate) fn token_length(text: &str) -> usize {
    let through =
        |start: usize, end: &str| text[start..].find(end).map_or(text.len(), |at| start + at + end.len());
    let is_name = |letter: char| letter.is_alphanumeric() || letter == '_';
    let Some(first) = text.chars().next() else { return 0 };
    let rest = &text[first.len_utf8()..];
    let length = match first {
        '}' if rest.starts_with('}') => 1,
        '/' if rest.starts_with('*') => return through(2, "*/"),
        '`' => return through(1, "`"),
        '"' | '\'' => {
            // A quoted literal ends at the first matching quote that is not escaped.
            let mut is_escaped = false;
            let is_end = |letter: char| {
                let is_closing = letter == first && !is_escaped;
                is_escaped = letter == '\\' && !is_escaped;
                is_closing
            };
            rest.find(is_end).map_or(rest.len(), |at| at + 1)
        }
        _ if first.is_whitespace() && rest.starts_with("-}}") => "-}}".len(),
        _ if first == '.' || first == '$' || is_name(first) => {
            rest.find(|letter| !is_name(letter)).unwrap_or(rest.len())
        }
        _ => 0,
    };
    first.len_utf8() + length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_is_rewritten_wherever_it_stands() {
        let rewriter = Rewriter::new(Scope::All);
        let rewritten =
            |template: &str| rewriter.rewrite(template).unwrap().replace("include `formwork.", "`");
        assert_eq!(rewritten("a {{- 8 | randAlpha -}} b"), "a {{- 8 | list | `randAlpha` -}} b");
        assert_eq!(
            rewritten(r#"{{ htpasswd "}}|\")" (randAlpha (int .n))| quote }}"#),
            r#"{{ list "}}|\")" (list (int .n) | `randAlpha`) | `htpasswd`| quote }}"#
        );
        assert_eq!(rewritten("{{ bcrypt uuidv4}}"), "{{ list (`uuidv4` 0) | `bcrypt`}}");
    }

    #[test]
    fn a_function_that_is_not_known_to_be_harmless_is_checked() {
        let rewriter = Rewriter::new(Scope::Lookups { with_fail: false, has_placeholders: true });
        assert_eq!(rewriter.rewrite("{{ if not nil }}{{ default 1e3 $a.b | quote }}{{ end }}"), None);
        assert_eq!(
            rewriter.rewrite("{{ .a | later -1 (list `| )` 2).b -}}").unwrap().replace("$formwork0", "$m"),
            "{{ .a | list ($m := dict) `later` -1 (list `| )` 2).b | include `formwork.lookups.check` | get $m \
             | later (get $m `0`) (get $m `1`) -}}"
        );
    }

    #[test]
    fn only_calls_are_rewritten() {
        let template = r#"now {{ .now $date .Values.keys "{{ now }}" `now` }} {{- /* it's now }} */}} keys"#;
        assert_eq!(Rewriter::new(Scope::All).rewrite(template), None);
        assert_eq!(Rewriter::new(Scope::Order).rewrite("{{ now }}"), None);
    }
}
