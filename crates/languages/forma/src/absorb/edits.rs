//! Converts a change of properties to source edits, by descending the value, its source map, its types and
//! its syntax together. A change is one drifted property, whose live value is to be written into the Pkl source.

use super::Modules;
use super::documents::DocumentEditor;
use super::syntax::{BodyMember, Syntax, bytes};
use crate::extract::write::fragment::{Fragment, Fragments, Slot, multiline};
use formwork_absorb::{Change, Edit, Obstacle, Step, indentation, steps};
use formwork_core_model::{Json, Path, Segment, SourceNode, has_mask};
use pkl_parser::ast::{Body, ExprKind, MemberValue};
use std::collections::HashSet;

/// Makes the edits of one change.
pub(super) struct Editor<'a> {
    pub(super) modules: &'a Modules<'a>,
    pub(super) fragments: Fragments<'a>,
    pub(super) change: Change<'a>,
    /// Whether a value that is defined elsewhere is amended in the resource, and not edited there, and a computed one is
    /// edited at its [`origin`].
    pub(super) overrides: bool,
}

/// A value that is written with a body.
pub(super) struct Object<'a> {
    /// Its path in the resource's properties.
    pub(super) path: Path,
    pub(super) node: &'a SourceNode,
    pub(super) slot: Slot<'a>,
    pub(super) syntax: &'a Syntax,
    pub(super) body: &'a Body,
    /// Whether its items are written without their class.
    pub(super) infers: bool,
}

/// A member or an element of an object.
struct ChildValue<'a, 'o> {
    of: &'o Object<'a>,
    segment: &'o Segment,
    path: Path,
    slot: Slot<'a>,
}

impl<'a> Editor<'a> {
    /// Returns the edits inside an object.
    pub(super) fn within(&self, object: &Object<'a>) -> Result<Vec<Edit>, Obstacle> {
        let mut edits = Vec::new();
        for (segment, step) in steps(self.change.amendments(), &object.path) {
            let mut path = object.path.clone();
            path.push(segment.clone());
            let slot = self.fragments.within(object.slot, self.declared(&object.path), segment);
            edits.extend(self.step(&ChildValue { of: object, segment, path, slot }, step)?);
        }
        Ok(edits)
    }

    /// The value that the resource declares at a path; null if there is none.
    fn declared(&self, path: &Path) -> &'a Json {
        path.get(&self.change.resource.declared).unwrap_or(&Json::Null)
    }

    /// Returns the edits that add, replace or remove one child, or that change something inside it.
    fn step(&self, part: &ChildValue<'a, '_>, step: Step<'_>) -> Result<Vec<Edit>, Obstacle> {
        let site = self.site(part).filter(|site| !self.overrides || std::ptr::eq(site.body, part.of.body));
        if let Some(site) = site
            && let Some(argument) = site.value().and_then(|value| site.syntax.document(value))
            && let Some(change) = self.change.document(&part.path)
        {
            return DocumentEditor { syntax: site.syntax, change }.within(argument, &Path::root());
        }
        let has_body =
            |site: BodyMember<'_>| site.value().is_some_and(|value| site.syntax.body(value).is_some());
        let edit = match (step, site) {
            (Step::Enter, Some(site)) if self.overrides && !has_body(site) => self.amended(part, site),
            (Step::Replace(new), None) if self.overrides => self.added(part, None, new),
            // The member exists in the source, with the value `null`.
            (Step::Add(new), Some(site)) if !site.is_element() => self.replaced(part, site, new),
            (Step::Add(new), next) => self.added(part, next, new),
            (Step::Replace(new), Some(site)) => self.replaced(part, site, new),
            (Step::Remove, Some(site)) => Self::removed(part, site),
            (Step::Enter, Some(site)) => match entered(part, site) {
                Some(object) => return self.within(&object),
                None => self.replaced(part, site, &self.whole(part)?),
            },
            // The value is inherited from its class or from a package, so override it in this object.
            (_, None) if matches!(part.slot, Slot::Property(_)) => self.added(part, None, &self.whole(part)?),
            (_, None) => Err(Obstacle::Generated),
        };
        Ok(vec![edit?])
    }

    /// Finds the member that defines a part.
    fn site(&self, part: &ChildValue<'a, '_>) -> Option<BodyMember<'a>> {
        let Object { node, syntax, body, .. } = *part.of;
        let node = node.child(part.segment);
        match part.segment {
            Segment::Key(key) => {
                let named = node.and_then(|node| self.modules.site(node.key?));
                named.or_else(|| match part.slot {
                    Slot::Property(member) => {
                        syntax.sites(body).find(|site| site.name() == Some(&member.name))
                    }
                    _ => syntax.sites(body).find(|site| site.key() == Some(key)),
                })
            }
            Segment::Index(index) => {
                let elements = || syntax.sites(body).filter(|site| site.is_element());
                // If the counts differ, a spread or a loop has shifted the indices, so match by source
                // location instead.
                if self.declared(&part.of.path).as_array()?.len() == elements().count() {
                    return elements().nth(*index);
                }
                let span = node.map(|node| node.span).filter(|span| span.file == syntax.file)?;
                elements().find(|site| site.member().span.contains(span.start))
            }
        }
    }

    /// The new value of a whole part, if all of it can be written as plain data.
    fn whole(&self, part: &ChildValue<'a, '_>) -> Result<Json, Obstacle> {
        self.modules.ensure_plain_data(self.change, |leaf| part.path.contains(leaf))?;
        let wanted = self.change.wanted(&part.path).unwrap_or_default();
        if has_mask(&wanted) { Err(Obstacle::Secret) } else { Ok(wanted) }
    }

    /// Writes a new value as Pkl code of the part's type.
    fn written(&self, part: &ChildValue<'a, '_>, new: &Json) -> Result<Fragment, Obstacle> {
        self.fragments.write(part.slot, part.segment, new, part.of.infers).map_err(Obstacle::Unwritable)
    }

    /// The edit that adds a member before `next`, or at the end of the body.
    fn added(
        &self,
        part: &ChildValue<'a, '_>,
        next: Option<BodyMember<'_>>,
        new: &Json,
    ) -> Result<Edit, Obstacle> {
        Ok(insertion(part.of.syntax, part.of.body, next, &self.written(part, new)?.member))
    }

    /// The edit that amends an expression with the new members, as in `tags = (commonTags) { ["owner"] = "ops" }`.
    fn amended(&self, part: &ChildValue<'a, '_>, site: BodyMember<'_>) -> Result<Edit, Obstacle> {
        let old = site.value().ok_or(Obstacle::Generated)?;
        let mut members = Vec::new();
        for (segment, step) in steps(self.change.amendments(), &part.path) {
            let ((_, Step::Add(new)) | (Segment::Key(_), Step::Replace(new))) = (segment, step) else {
                return Err(Obstacle::Computed);
            };
            let slot = self.fragments.within(part.slot, self.declared(&part.path), segment);
            let code = self.fragments.write(slot, segment, new, true).map_err(Obstacle::Unwritable)?;
            members.push(one_line(&code.member));
        }
        let parent = site.syntax.span(old).text(&site.syntax.text);
        // The edit is shown unmasked, so it repeats no literal.
        if parent.contains('"') {
            return Err(Obstacle::Computed);
        }
        Ok(put(site.syntax, old, &format!("({parent}) {{ {} }}", members.join("; "))))
    }

    /// The edit that removes a literal member, or sets it to `null` where it would otherwise inherit a value.
    fn removed(part: &ChildValue<'a, '_>, site: BodyMember<'_>) -> Result<Edit, Obstacle> {
        let value = site.value().ok_or(Obstacle::Generated)?;
        site.syntax.ensure_literal(site.syntax.followed(value))?;
        match part.slot {
            // Without the member, the property would have the value that it inherits.
            Slot::Property(member) if member.valued || site.syntax.amends(site.body) => {
                Ok(put(site.syntax, value, "null"))
            }
            _ => Ok(site.removal()),
        }
    }

    /// The edit that overwrites a literal value, keeping its style of quotes and its use of one line or several.
    fn replaced(
        &self,
        part: &ChildValue<'a, '_>,
        site: BodyMember<'a>,
        new: &Json,
    ) -> Result<Edit, Obstacle> {
        let mut syntax = site.syntax;
        let mut old = syntax.followed(site.value().ok_or(Obstacle::Generated)?);
        if let Err(obstacle) = syntax.ensure_literal(old) {
            if !self.overrides {
                return Err(obstacle);
            }
            let declared = self.written(part, self.declared(&part.path))?.value;
            (syntax, old) =
                origin(&self.modules.editable_modules(), (syntax, old), &declared).ok_or(obstacle)?;
        }
        let span = syntax.span(old);
        if syntax.has_comment(span) {
            return Err(Obstacle::Commented);
        }
        let code = self.written(part, new)?.value;
        let new_text = if code.starts_with('"') { new.as_str() } else { None };
        let code = match new_text.and_then(|text| requoted(syntax, old, text)) {
            Some(code) => code,
            None if span.text(&syntax.text).contains('\n') => {
                indented(&code, indentation(&syntax.text, span.start as usize))
            }
            None => one_line(&code),
        };
        Ok(put(syntax, old, &code))
    }
}

/// Views a part as an object whose members are sent unchanged; `None` if it has no body or is transformed.
fn entered<'a>(part: &ChildValue<'a, '_>, site: BodyMember<'a>) -> Option<Object<'a>> {
    if matches!(part.slot, Slot::Property(member) if member.sent != "same") {
        return None;
    }
    let syntax = site.syntax;
    let value = syntax.followed(site.value()?);
    let body = syntax.body(value)?;
    let infers =
        !syntax.sites(body).filter_map(BodyMember::value).chain([value]).any(|item| syntax.names_class(item));
    let node = part.of.node.child(part.segment)?;
    Some(Object { path: part.path.clone(), node, slot: part.slot, syntax, body, infers })
}

/// An edit that adds a member before `next`, or at the end of a body. It takes several lines only if the others do.
pub(super) fn insertion(syntax: &Syntax, body: &Body, next: Option<BodyMember<'_>>, code: &str) -> Edit {
    let list = syntax.list(body);
    let code = if list.is_multiline(&syntax.text) { indented(code, "") } else { one_line(code) };
    let index = next.map_or(list.items.len(), |site| site.index);
    Edit::Add(list, index, code)
}

/// An edit that replaces a value with an expression.
pub(super) fn put(syntax: &Syntax, old: MemberValue, code: &str) -> Edit {
    let text = match (old, code.strip_prefix("new {")) {
        (MemberValue::Expr(_), _) => code.to_owned(),
        (MemberValue::Bodies(_), Some(body)) => format!("{{{body}"),
        (MemberValue::Bodies(_), None) => format!("= {code}"),
    };
    Edit::Replace { file: syntax.file, range: bytes(syntax.span(old)), text }
}

/// Quotes a string with the same multi-line or `#` delimiters as the literal that it replaces. Returns `None`
/// if that literal has ordinary quotes, or if its delimiters cannot hold the string.
fn requoted(syntax: &Syntax, old: MemberValue, text: &str) -> Option<String> {
    let MemberValue::Expr(expr) = old else { return None };
    let ExprKind::String(literal) = syntax.ast[expr].kind else { return None };
    let literal = &syntax.ast[literal];
    if literal.delimiter.multiline {
        let margin = indentation(&syntax.text, literal.span.end as usize);
        let line =
            |line: &str| if line.is_empty() { String::new() } else { format!("{margin}{}", multiline(line)) };
        let lines: Vec<String> = text.split('\n').map(line).collect();
        return Some(format!("\"\"\"\n{}\n{margin}\"\"\"", lines.join("\n")));
    }
    let is_raw = multiline(text) == text && !text.contains("\"#") && !text.starts_with('"');
    (literal.delimiter.pounds > 0 && is_raw).then(|| format!("#\"{text}\"#"))
}

/// Indents each line of a fragment, except the first, by `margin` plus its nesting depth.
pub(super) fn indented(code: &str, margin: &str) -> String {
    let mut out = String::new();
    let mut depth = 0_usize;
    for line in code.lines() {
        depth = depth.saturating_sub(usize::from(line.starts_with('}')));
        if !out.is_empty() {
            out.extend(["\n", margin, &"  ".repeat(depth)]);
        }
        out.push_str(line);
        depth += usize::from(line.ends_with('{'));
    }
    out
}

/// Joins a fragment into one line. This is safe because line breaks inside its strings are escaped.
pub(super) fn one_line(code: &str) -> String {
    code.replace("{\n", "{ ").replace("\n}", " }").replace('\n', "; ")
}

/// A value in a module.
type Located<'s> = (&'s Syntax, MemberValue);

/// The only literal with the code `declared` that `start` may stand for. `None` if there is none, or if there are several.
///
/// The search follows the branches of `if` and the arguments of modules, by names and text alone. An edit of its result counts
/// only once an evaluation has verified it.
fn origin<'s>(modules: &[&'s Syntax], start: Located<'s>, declared: &str) -> Option<Located<'s>> {
    let mut open = vec![start];
    let mut names = HashSet::new();
    let mut seen = HashSet::new();
    let mut found = Vec::new();
    while let Some((syntax, value)) = open.pop() {
        let value = syntax.followed(value);
        let MemberValue::Expr(expr) = value else { continue };
        let span = syntax.span(value);
        if !seen.insert((syntax.file, span.start, span.end)) {
            continue;
        }
        let code = span.text(&syntax.text);
        let within = |inner| (syntax, MemberValue::Expr(inner));
        match syntax.ast[expr].kind {
            _ if code == declared => found.push((syntax, value)),
            ExprKind::Parenthesized(inner) => open.push(within(inner)),
            ExprKind::If { then, otherwise, .. } => open.extend([within(then), within(otherwise)]),
            // A variable of the forma is set outside the code.
            _ if code.starts_with("properties.") => {}
            ExprKind::Name(name) | ExprKind::Member { name, args: None, .. } => {
                let name = name.span.text(&syntax.text).trim_matches('`');
                if names.insert(name) {
                    open.extend(modules.iter().copied().flat_map(|module| arguments(module, name)));
                }
            }
            _ => {}
        }
    }
    let [only] = found[..] else { return None };
    Some(only)
}

/// The values that a module's objects give to a property. The default of a class is none of them.
fn arguments<'s>(module: &'s Syntax, name: &str) -> Vec<Located<'s>> {
    let sites = module.ast.bodies().iter().flat_map(|body| module.sites(body));
    sites.filter(|site| site.name() == Some(name)).filter_map(|site| Some((module, site.value()?))).collect()
}
