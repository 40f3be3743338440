//! Reads and writes references in the wire format, the JSON form of a forma. Those that are embedded in strings are in
//! `frames`.

pub use crate::frames::{CLOSING, OPENING, has_frame, parts};

use crate::platform;
use formwork_core_model::{
    Json, Part, Path, ProjectId, Ref, RefPath, RefTarget, Segment, StackKey, Visibility,
};
use std::sync::Arc;

/// A reference as its author wrote it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Envelope {
    /// The label of the resource, stack, target or policy.
    pub label: Option<Arc<str>>,
    /// Its type.
    pub type_name: Option<Arc<str>>,
    /// Its stack, if the reference names one.
    pub stack: Option<Arc<str>>,
    /// The dotted path of the property.
    pub property: Option<Arc<str>>,
    /// A dotted path into the JSON that the property holds.
    pub json: Option<Arc<str>>,
    /// Whether the value is secret.
    pub is_opaque: bool,
}

/// The pseudo-types in references to a stack, a target or a policy.
pub(crate) const STACK: &str = "Formae::Stack";
pub(crate) const TARGET: &str = "Formae::Target";
pub(crate) const POLICY: &str = "Formae::Policy";

impl Envelope {
    /// Parses a reference in wire format; `None` if the value is not one.
    pub(crate) fn read(json: &Json) -> Option<Self> {
        let members = json.as_object()?;
        if members.get("$res") != Some(&Json::Bool(true)) {
            return None;
        }
        let text = |key| members.get(key).and_then(Json::as_str).map(Arc::from);
        Some(Self {
            label: text("$label"),
            type_name: text("$type"),
            stack: text("$stack"),
            property: text("$property"),
            json: text("$json"),
            is_opaque: members.get("$visibility").and_then(Json::as_str) == Some("Opaque"),
        })
    }

    /// Whether it refers to a property of a resource.
    pub fn is_of_resource(&self) -> bool {
        !matches!(self.type_name.as_deref(), Some(STACK | TARGET | POLICY))
    }

    /// The reference to the whole resource; `None` unless it names a resource and its type.
    pub fn of_whole_resource(self) -> Option<Self> {
        let is_platforms = platform::is_platform_type(platform::type_name(self.type_name.as_deref()?));
        let property = is_platforms.then(|| platform::ID.into());
        (self.is_of_resource() && self.label.is_some()).then_some(Self {
            property,
            json: None,
            is_opaque: false,
            ..self
        })
    }

    /// Converts it to a [`Ref`]. Set the stack of its resource first.
    ///
    /// # Errors
    /// A message if the label is missing or the property cannot be referred to.
    pub fn resolved(&self, project: &ProjectId) -> Result<Ref, String> {
        let property = self.property.as_deref().unwrap_or_default();
        let type_name = platform::type_name(self.type_name.as_deref().unwrap_or_default());
        let Some(label) = self.label.clone() else {
            return Err(format!("A reference to `{property}` of a `{type_name}` has no label"));
        };
        let to = match type_name {
            STACK => RefTarget::Stack(StackKey { project: project.clone(), name: label }),
            TARGET => RefTarget::Target(label.as_ref().into()),
            POLICY => RefTarget::Policy(label),
            _ => RefTarget::Resource {
                stack: self.stack.clone().map(|name| StackKey { project: project.clone(), name }),
                type_name: self.type_name.is_some().then(|| type_name.into()),
                label: label.as_ref().into(),
            },
        };
        let part = match (platform::is_platform_type(type_name), property) {
            // No property means `.res` itself, as in `dependsOn { bucket.res }`.
            (false, "") | (true, platform::ID) => RefPath::NativeId,
            (false, _) => RefPath::Property(path(property)),
            // Only a platform object's id can be referred to. This keeps the platform's credentials from other
            // providers.
            (true, _) => {
                return Err(format!("Only the id of the `{type_name}` can be referred to: write `.res.id`"));
            }
        };
        Ok(Ref {
            to,
            path: part,
            json: self.json.as_deref().map(path),
            visibility: if self.is_opaque { Visibility::Opaque } else { Visibility::Clear },
        })
    }
}

/// A reference as the wire has it.
pub(crate) fn envelope(reference: &Ref) -> Json {
    let (type_name, stack, label) = match &reference.to {
        RefTarget::Resource { stack, type_name, label } => (
            type_name.as_ref().map_or("", |name| name.as_str()),
            stack.as_ref().map(|stack| &*stack.name),
            label.as_str(),
        ),
        RefTarget::Stack(stack) => (STACK, None, &*stack.name),
        RefTarget::Target(target) => (TARGET, None, target.as_str()),
        RefTarget::Policy(policy) => (POLICY, None, &**policy),
    };
    let mut members = serde_json::Map::new();
    let mut put = |key: &str, value: Json| _ = members.insert(key.to_owned(), value);
    put("$res", true.into());
    put("$label", label.into());
    put("$type", type_name.into());
    if let Some(stack) = stack {
        put("$stack", stack.into());
    }
    match &reference.path {
        RefPath::Property(path) => put("$property", dotted(path).into()),
        RefPath::NativeId if platform::is_platform_type(type_name) => put("$property", platform::ID.into()),
        RefPath::NativeId | RefPath::Output(_) => {}
    }
    put("$visibility", if reference.visibility == Visibility::Opaque { "Opaque" } else { "Clear" }.into());
    if let Some(json) = &reference.json {
        put("$json", dotted(json).into());
    }
    Json::Object(members)
}

/// Formats a path with dots, as on the wire.
pub fn dotted(path: &Path) -> String {
    let segment = |segment: &Segment| match segment {
        Segment::Key(key) => {
            let mut escaped = String::with_capacity(key.len());
            for letter in key.chars() {
                if matches!(letter, '.' | ':' | '\\') {
                    escaped.push('\\');
                }
                escaped.push(letter);
            }
            escaped
        }
        Segment::Index(index) => index.to_string(),
    };
    path.segments().iter().map(segment).collect::<Vec<_>>().join(".")
}

/// Parses a dotted path. A backslash escapes the next character.
pub fn path(text: &str) -> Path {
    let mut segments = Vec::new();
    let mut segment = String::new();
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => segment.extend(letters.next()),
            '.' => segments.push(Segment::Key(std::mem::take(&mut segment).into())),
            letter => segment.push(letter),
        }
    }
    segments.push(Segment::Key(segment.into()));
    segments.into_iter().collect()
}

/// Marks a reference in a template as secret. Other parts are unchanged.
pub(crate) fn secret_part(part: Part) -> Part {
    match part {
        Part::Ref(mut reference) => {
            reference.visibility = Visibility::Opaque;
            Part::Ref(reference)
        }
        part => part,
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

    use super::*;
    use base64::Engine as _;
    use formwork_core_model::{Expr, ExprLeaf};

    #[test]
    fn a_backslash_takes_the_meaning_of_a_dot() {
        assert_eq!(path("a.b"), Path::of(["a", "b"]));
        assert_eq!(path(r"ports.svc\:80\.x"), Path::of(["ports", "svc:80.x"]));
        assert_eq!(path("items.0.uri"), Path::of(["items", "0", "uri"]));
        assert_eq!(path(r"a\\.b"), Path::of([r"a\", "b"]));
    }

    #[test]
    fn a_text_is_cut_at_its_references() {
        let frame = base64::engine::general_purpose::STANDARD
            .encode(r#"{"$res":true,"$label":"db","$type":"A::B::C","$stack":"s","$property":"Host"}"#);
        let project = ProjectId::from("p");
        let mut resolve = |envelope: Envelope| envelope.resolved(&project);
        let value = parts(&format!("pg://{OPENING}{frame}{CLOSING}/app"), &mut resolve).unwrap();
        let Expr::Leaf(ExprLeaf::Template(found)) = value else { panic!("{value:?}") };
        assert!(matches!(&found[..], [Part::Text(before), Part::Ref(reference), Part::Text(after)]
            if &**before == "pg://" && &**after == "/app" && reference.to_string() == "s/db.Host"));
        assert!(matches!(parts("plain", &mut resolve), Ok(Expr::Plain(_))));
    }

    #[test]
    fn a_broken_frame_is_refused() {
        let project = ProjectId::from("p");
        let mut resolve = |envelope: Envelope| envelope.resolved(&project);
        for text in ["\u{1e}abc", "\u{1f}", "\u{1e}!\u{1f}", "\u{1e}e30=\u{1f}", "x\u{1e}e30=\u{1f}\u{1f}"] {
            assert!(parts(text, &mut resolve).is_err(), "{text:?}");
        }
    }
}
