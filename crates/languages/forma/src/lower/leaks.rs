//! Keeps the encoding of a reference out of everything that is sent or stored.
//!
//! During evaluation a reference in a string is only a frame (encoded JSON between two control characters), so a
//! string operation sees the frame and not the value. An operation that destroys a frame, or cannot have the intended
//! effect, fails where it is called. Operations that leave the encoding recognisable, such as renderers, are found in
//! the final value, since their result may still be parsed again.

use super::Walk;
use formwork_core_model::{Diagnostic, ErrorCode, Expr, ExprLeaf, Json, Part, Path, Span};
use formwork_forma_model::Forma;
use formwork_forma_model::references::{CLOSING, OPENING, has_frame};
use pkl_core::{GuardedCall, StringGuard};
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// How the JSON of a frame begins.
const TOKENS: [&str; 2] = [r#"{"$res":true"#, r#"{"$call":"#];
/// The same in base64.
const SIGNATURES: [&str; 2] = ["eyIkcmVzIjp0cnVl", "eyIkY2FsbCI6"];

const RENDERED: &str = "A reference or a secret was rendered or encoded before its value is known: build the \
    document with `formae.json(…)`, `formae.yaml(…)` or `formae.base64(…)`, and any other string with `formae.embed(…)`";

const UNESCAPED: &str = "The renderer cannot escape the value of a reference, so it is inserted as it is. \
    `formae.json(…)` and `formae.yaml(…)` escape it";

/// The kinds of guarded members.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Its result is wrong for any string with a reference.
    Converts,
    /// It changes the first character.
    Capitalizes,
    /// It takes part of a string, or pads it.
    Cuts,
    /// It takes a string apart, or parses it.
    Reads,
    /// It counts characters.
    Measures,
    Replaces,
    Splits,
    Renders,
}

#[rustfmt::skip]
const MEMBERS: [(Kind, &[&str]); 8] = [
    (Kind::Converts, &["base64", "encodeToBytes", "md5", "sha1", "sha256", "sha256Int", "toUpperCase",
        "toLowerCase", "reverse"]),
    (Kind::Capitalizes, &["capitalize", "decapitalize"]),
    (Kind::Cuts, &["substring", "substringOrNull", "getOrNull", "take", "takeWhile", "takeLast", "takeLastWhile",
        "drop", "dropWhile", "dropLast", "dropLastWhile", "replaceRange", "trim", "trimStart", "trimEnd", "padStart",
        "padEnd", "[]"]),
    (Kind::Reads, &["chars", "codePoints", "toIntOrNull", "toFloatOrNull", "toBooleanOrNull"]),
    (Kind::Measures, &["length", "lastIndex"]),
    (Kind::Replaces, &["replaceAll", "replaceFirst", "replaceLast", "replaceAllMapped", "replaceFirstMapped",
        "replaceLastMapped"]),
    (Kind::Splits, &["split", "splitLimit"]),
    (Kind::Renders, &["renderValue", "renderDocument"]),
];

/// The findings of the guard, which it shares with the walk.
#[derive(Clone, Default)]
pub(super) struct Leaks(Rc<Findings>);

#[derive(Default)]
struct Findings {
    /// Whether a renderer has written the members of a reference or a `formae.Value`.
    has_rendered: Cell<bool>,
    /// The warnings that no value has been blamed for yet.
    warnings: RefCell<Vec<String>>,
}

/// Whether a text contains the base64 that a frame begins with.
fn has_signature(text: &str) -> bool {
    text.contains("eyIk") && SIGNATURES.iter().any(|signature| text.contains(signature))
}

/// Whether a text has the members of a reference or a `formae.Value`.
fn has_members(text: &str) -> bool {
    text.contains("$visibility") && (text.contains("$res") || text.contains("$strategy"))
}

/// Whether a text has Pkl's printout of a reference or a `formae.Value`, which a document may have escaped.
fn has_printout(text: &str) -> bool {
    text.split("$visibility = ").skip(1).any(|rest| {
        let value = rest.trim_start_matches(['\\', '"']);
        ["Clear", "Opaque", "?"].iter().any(|visibility| value.starts_with(visibility))
    })
}

/// A string's text outside its frames, and its frames; `None` if one is incomplete.
fn pieces(text: &str) -> Option<(Vec<&str>, Vec<&str>)> {
    let mut sections = text.split(OPENING);
    let mut literals = vec![sections.next()?];
    let mut frames = Vec::new();
    for section in sections {
        let (frame, rest) = section.split_once(CLOSING)?;
        frames.push(frame);
        literals.push(rest);
    }
    (!literals.iter().any(|literal| literal.contains(CLOSING))).then_some((literals, frames))
}

/// Whether a pattern looks like the placeholder of a text template, such as `{{host}}` or `HOST`.
fn is_placeholder(pattern: &str) -> bool {
    let has_mark =
        pattern.trim_end_matches('$').contains(['{', '$', '%', '@', '<']) || pattern.contains("__");
    let has_capitals = pattern.as_bytes().windows(2).any(|pair| pair.iter().all(u8::is_ascii_uppercase));
    pattern.len() > 1 && (has_mark || has_capitals)
}

/// The right way to get the effect of a member.
fn advice(member: &str) -> String {
    match member {
        "base64" | "encodeToBytes" => "use `formae.base64(…)`".to_owned(),
        "toUpperCase" | "toLowerCase" | "md5" | "sha1" | "sha256" => {
            format!("call `.{member}()` on the reference itself, or on `formae.embed(…)`")
        }
        "split" | "splitLimit" => {
            "call `.split(…)` on the reference itself, or on `formae.embed(…)`".to_owned()
        }
        "sha256Int" => "hash only known text, and pass the reference itself or `formae.embed(…)`".to_owned(),
        _ if member.starts_with("replace") => {
            "call `.replaceAll(…)` on the reference itself, or on `formae.embed(…)`".to_owned()
        }
        _ => "use a method of the reference itself, such as `.take(…)`, `.drop(…)`, `.split(…)` or \
              `.replaceAll(…)`"
            .to_owned(),
    }
}

/// How a call on a string with references is judged.
enum CallVerdict {
    Right,
    /// It is right only if it was not meant for the value of a reference.
    Doubtful,
    Wrong,
}

/// Judges a string operation on `receiver` by whether its frames survive, and whether it can have the intended effect.
fn verdict(kind: Kind, receiver: &str, call: &GuardedCall<'_>) -> CallVerdict {
    let pattern = call.argument.unwrap_or_default();
    let Some((literals, frames)) = pieces(receiver).filter(|(_, frames)| !frames.is_empty()) else {
        return CallVerdict::Right;
    };
    // A bare string consists only of references.
    let is_bare = literals.iter().all(|literal| literal.is_empty());
    let is_unchanged = call.results == [receiver];
    let kept = || {
        call.results.iter().map(|result| pieces(result).map(|(_, frames)| frames)).collect::<Option<Vec<_>>>()
    };
    match kind {
        Kind::Capitalizes if receiver.starts_with(OPENING) => CallVerdict::Wrong,
        Kind::Reads if is_bare => CallVerdict::Wrong,
        Kind::Cuts if is_unchanged && is_bare => CallVerdict::Doubtful,
        Kind::Cuts => {
            // A result without separators may still come from the middle of a frame.
            let is_inside = |result: &&str| {
                frames.iter().any(|frame| frame.contains(result))
                    && !literals.iter().any(|literal| literal.contains(result))
            };
            if is_bare || kept().is_none() || call.results.iter().any(is_inside) {
                CallVerdict::Wrong
            } else {
                CallVerdict::Right
            }
        }
        // Such a pattern is about the frames themselves.
        Kind::Replaces | Kind::Splits if has_frame(pattern) => CallVerdict::Right,
        Kind::Replaces | Kind::Splits => {
            let kept = kept().unwrap_or_default().concat();
            let mut rest = kept.iter();
            let is_intact = frames.iter().all(|frame| rest.any(|other| other == frame));
            let is_layout = ["\\n", "\\r", "\\s"].iter().any(|escape| pattern.contains(escape))
                || pattern.trim().is_empty();
            // Filling in a placeholder around intact references is right. Other patterns may be meant for their values.
            match (is_intact, is_bare) {
                (true, false) if is_placeholder(pattern) => CallVerdict::Right,
                (true, true) if is_placeholder(pattern) => CallVerdict::Doubtful,
                (true, false) if is_layout || !is_unchanged => CallVerdict::Doubtful,
                _ => CallVerdict::Wrong,
            }
        }
        _ => CallVerdict::Right,
    }
}

impl Leaks {
    /// Whether a string holds an encoded reference or secret, other than as a frame.
    fn is_in(&self, text: &str) -> bool {
        has_signature(text) || self.has_rendered(text)
    }

    /// Whether a text has a rendered or printed reference. A file that only looks like one, such as a forma in JSON, is
    /// ordinary text.
    fn has_rendered(&self, text: &str) -> bool {
        has_members(text) && (self.0.has_rendered.get() || has_printout(text))
    }

    /// Queues a warning, which is reported at the next value that is read.
    fn warn(&self, message: String) {
        let mut warnings = self.0.warnings.borrow_mut();
        if !warnings.contains(&message) {
            warnings.push(message);
        }
    }
}

impl StringGuard for Leaks {
    /// The names of the string and renderer members whose calls are checked.
    fn members(&self) -> Vec<&'static str> {
        MEMBERS.iter().flat_map(|(_, names)| names.iter().copied()).collect()
    }

    /// Whether a text may hold an encoded reference or secret, so that a call with it must be checked.
    fn concerns(&self, text: &str) -> bool {
        // `@formae` renders and encodes the JSON of each frame.
        !TOKENS.iter().any(|token| text.starts_with(token)) && (has_signature(text) || has_members(text))
    }

    /// Fails a call that would corrupt a reference, and queues a warning for a doubtful one.
    fn check(&self, call: &GuardedCall<'_>) -> Result<(), String> {
        let member = call.member;
        let Some((kind, _)) = MEMBERS.iter().find(|(_, names)| names.contains(&member)) else {
            return Ok(());
        };
        // There is no receiver if the call is on an object. Of those calls, only a renderer's results are judged.
        let Some(receiver) = call.receiver else {
            if *kind != Kind::Renders {
                return Ok(());
            }
            for result in &call.results {
                self.0.has_rendered.set(self.0.has_rendered.get() || has_members(result));
                let frames = pieces(result).map_or_default(|(_, frames)| frames);
                if frames.iter().any(|frame| frame.contains('\\')) {
                    return Err(RENDERED.to_owned());
                }
                if !frames.is_empty() {
                    self.warn(UNESCAPED.to_owned());
                }
            }
            return Ok(());
        };
        let verdict = match kind {
            Kind::Converts if has_frame(receiver) => CallVerdict::Wrong,
            Kind::Converts if self.is_in(receiver) => return Err(RENDERED.to_owned()),
            // A warning, since the caller may be a schema that the user cannot change.
            Kind::Measures if has_frame(receiver) => {
                self.warn(format!(
                    "`{member}` counts the characters of a reference's placeholder, because its value is not known \
                     yet. Measure only known text"
                ));
                CallVerdict::Right
            }
            kind => verdict(*kind, receiver, call),
        };
        match verdict {
            CallVerdict::Right => {}
            CallVerdict::Doubtful => self.warn(format!(
                "`{member}` affects only the text around a reference, not its value. For the value, {}",
                advice(member)
            )),
            CallVerdict::Wrong => {
                return Err(format!(
                    "`{member}` is applied to a string with a reference, whose value is not known yet: {}",
                    advice(member)
                ));
            }
        }
        Ok(())
    }
}

impl Walk<'_, '_, '_> {
    /// Reports a plain string that holds an encoded reference, and returns whether it does.
    pub(super) fn report_leak(&mut self, text: &str, span: Span) -> bool {
        self.report_doubts(span);
        let is_leak = self.leaks.is_in(text);
        if is_leak {
            self.report(span, ErrorCode::MisplacedExpression, RENDERED);
        }
        is_leak
    }

    /// Checks the literal text of an embedded string.
    pub(super) fn check_embedded(&mut self, value: &Expr, span: Span) {
        let mut check = |value: &Json| {
            formwork_secret::for_each_text(value, &mut |text| {
                self.check_interpolated(text, span);
                self.report_leak(text, span);
            });
        };
        match value {
            Expr::Plain(plain) => check(plain),
            Expr::Leaf(ExprLeaf::Secret(secret)) => check(secret.expose()),
            Expr::Leaf(ExprLeaf::Once(inner)) => self.check_embedded(inner, span),
            Expr::Leaf(leaf @ (ExprLeaf::Template(parts) | ExprLeaf::Formula(_, parts))) => {
                if let ExprLeaf::Formula(formula, _) = leaf {
                    check(&Json::from(&**formula.program()));
                }
                for part in parts {
                    match part {
                        Part::Text(text) => check(&Json::from(&**text)),
                        Part::Secret(secret) => check(secret.expose()),
                        Part::Ref(_) => {}
                    }
                }
            }
            _ => {}
        }
        self.report_doubts(span);
    }

    /// Warns of the doubtful calls that were made to evaluate the value at `span`.
    fn report_doubts(&mut self, span: Span) {
        for message in self.leaks.0.warnings.take() {
            let place = self.place(span);
            self.push(Diagnostic::warning(ErrorCode::MisplacedExpression, Path::root(), message).at(place));
        }
    }

    /// The message for a name that holds a reference, if it does.
    pub(super) fn reference_in_name_error(&self, what: &str, name: &str) -> Option<String> {
        let has_reference = self.leaks.is_in(name);
        has_reference
            .then(|| format!("{what} can't contain a reference, because it must be known before the apply"))
    }

    /// Checks the labels and the other strings of a forma that are not values.
    pub(super) fn check_names(&mut self, forma: &Forma) {
        let mut names: Vec<(&str, Option<&str>, &Path, &str)> = Vec::new();
        for stack in &forma.stacks {
            names.push(("A label", Some(&stack.label), &stack.path, "Label"));
            names.push(("An alias", stack.alias.as_deref(), &stack.path, "Alias"));
            names.push(("A description", stack.description.as_deref(), &stack.path, "Description"));
        }
        for target in &forma.targets {
            names.push(("A label", Some(target.label.as_str()), &target.path, "Label"));
        }
        for policy in &forma.policies {
            names.push(("A label", Some(&policy.label), &policy.path, "Label"));
        }
        for resource in &forma.resources {
            names.push(("A label", Some(resource.label.as_str()), &resource.path, "Label"));
            let alias = resource.alias.as_ref().map(formwork_core_model::Label::as_str);
            names.push(("An alias", alias, &resource.path, "Alias"));
            names.push(("A group", resource.group.as_deref(), &resource.path, "Group"));
            let id = resource.import_id.as_ref().map(formwork_core_model::NativeId::as_str);
            names.push(("An `importId`", id, &resource.path, "import"));
        }
        for (what, name, path, key) in names {
            if let Some(message) = name.and_then(|name| self.reference_in_name_error(what, name)) {
                self.push_at(Diagnostic::error(ErrorCode::MisplacedExpression, path.key(key), message));
            }
        }
    }
}
