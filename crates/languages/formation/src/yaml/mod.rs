//! Reads YAML 1.2 (core schema) from the parser's events, without recursion.
//!
//! Anchors, aliases and merge keys are expanded within the limits; tags beyond the core schema,
//! several documents with content and keys that are no text are refused.

mod place;
mod scalar;

use crate::Limits;
use crate::builder::{Builder, Built, Closed, LimitExceeded, NUL, Problem};
use crate::report::Report;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, Json, Path, Span};
use formwork_rules::pasted_text_hint;
use place::Positions;
use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, Tag};
use scalar::Scalar;
use std::borrow::Cow;
use std::collections::HashMap;

/// An unrecoverable error, which has been reported.
struct Stop;

/// Reads one YAML document. Whether the text was right is in the report.
pub(crate) fn read(text: &str, limits: &Limits, report: &mut Report<'_>) -> Option<Built> {
    let mut reader = Reader {
        positions: Positions::new(text),
        builder: Builder::new(*limits),
        report,
        anchors: HashMap::new(),
        open: Vec::new(),
        anchored_nodes: 0,
        copied_bytes: 0,
        limits: *limits,
        document: None,
        document_start: Span::default(),
        has_content: false,
    };
    let spaced = without_tabs_after_colons(text);
    let mut parser = Parser::new_from_str(&spaced);
    while let Some(next) = parser.next_event() {
        let done = match next {
            Ok((event, span)) => reader.event(event, span),
            Err(error) => Err(reader.scan_error(&error)),
        };
        done.ok()?;
    }
    Some(reader.document.unwrap_or_else(|| Built::scalar(Json::Null, Span::default())))
}

/// The parser's number of an anchor; 0 is none.
type AnchorId = usize;

struct Reader<'t, 'r, 's> {
    positions: Positions<'t>,
    builder: Builder,
    report: &'r mut Report<'s>,
    /// The value of each anchor, once it is complete.
    anchors: HashMap<AnchorId, Built>,
    open: Vec<Open>,
    /// Values copied so that an alias can repeat them: bounded like the values themselves.
    anchored_nodes: usize,
    /// The bytes of the keys and strings that anchors and aliases have copied.
    copied_bytes: usize,
    limits: Limits,
    document: Option<Built>,
    document_start: Span,
    /// Whether a document that is not empty has begun.
    has_content: bool,
}

struct Open {
    anchor: AnchorId,
    /// Whether it is written with brackets, so that its end has a place.
    flow: bool,
}

impl Reader<'_, '_, '_> {
    /// Handles one event of the parser.
    fn event(&mut self, event: Event<'_>, span: saphyr_parser::Span) -> Result<(), Stop> {
        let span = self.positions.span(span);
        let is_node = matches!(
            event,
            Event::Alias(_) | Event::Scalar(..) | Event::SequenceStart(..) | Event::MappingStart(..)
        );
        // A document begins. Only one may have content; empty ones are ignored.
        if is_node && self.builder.is_root() {
            let is_empty = matches!(&event, Event::Scalar(text, ScalarStyle::Plain, 0, None) if matches!(&**text, "" | "~"));
            match (self.has_content, is_empty) {
                (true, true) => return Ok(()),
                (true, false) => {
                    let message = "A template is one YAML document; a second one begins here";
                    return Err(self.unsupported(self.document_start, message));
                }
                (false, _) => self.has_content = !is_empty,
            }
        }
        match event {
            Event::DocumentStart(_) => {
                self.document_start = span;
                Ok(())
            }
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentEnd => Ok(()),
            Event::Alias(anchor) => self.alias(anchor, span),
            Event::Scalar(text, style, anchor, tag) => {
                self.scalar(&text, style, anchor, tag.as_deref(), span)
            }
            Event::SequenceStart(anchor, tag) => self.begin(false, anchor, tag.as_deref(), span),
            Event::MappingStart(anchor, tag) => self.begin(true, anchor, tag.as_deref(), span),
            Event::SequenceEnd | Event::MappingEnd => self.end(span),
        }
    }

    /// Opens a mapping or a sequence.
    fn begin(&mut self, mapping: bool, anchor: AnchorId, tag: Option<&Tag>, span: Span) -> Result<(), Stop> {
        if self.builder.expects_key() {
            return Err(self.unsupported(span, "A key must be a string, not a list or a mapping"));
        }
        let tagged = span;
        let span = self.positions.after_properties(span);
        if let Some(tag) = tag {
            let wanted = if mapping { "map" } else { "seq" };
            if scalar::core_suffix(tag).is_none_or(|suffix| suffix != wanted) {
                self.unsupported_tag(tag, tagged);
            }
        }
        let opened = self.builder.open(span, mapping);
        self.check_limit(opened, span)?;
        self.open.push(Open { anchor, flow: self.positions.is_bracket(span) });
        Ok(())
    }

    /// Closes the innermost collection, reports its problems, and adds it to its parent.
    fn end(&mut self, span: Span) -> Result<(), Stop> {
        let Some(Open { anchor, flow }) = self.open.pop() else { return Err(Stop) };
        let Some(Closed { built, problems }) = self.builder.close(flow.then_some(span)) else {
            return Err(Stop);
        };
        for problem in problems {
            self.problem(problem);
        }
        self.store_anchor(anchor, &built, span)?;
        self.attach(built);
        Ok(())
    }

    /// Reads a scalar as the next key or value.
    fn scalar(
        &mut self,
        text: &str,
        style: ScalarStyle,
        anchor: AnchorId,
        tag: Option<&Tag>,
        span: Span,
    ) -> Result<(), Stop> {
        let tagged = span;
        let span = self.positions.scalar(span, style);
        if text.contains('\0') {
            let path = self.builder.path();
            self.report.push(span, Diagnostic::error(ErrorCode::SyntaxError, path, NUL));
        }
        if self.builder.expects_key() {
            let merge = text == "<<" && style == ScalarStyle::Plain && tag.is_none();
            self.store_anchor(anchor, &Built::scalar(Json::from(text), span), span)?;
            self.builder.key(text, span, merge);
            return Ok(());
        }
        let counted = self.builder.count(1);
        self.check_limit(counted, span)?;
        let built = Built::scalar(self.scalar_value(text, style, tag, tagged, span), span);
        self.store_anchor(anchor, &built, span)?;
        self.attach(built);
        Ok(())
    }

    /// Resolves a scalar by its text and tag. An invalid one is reported, and becomes null. `tagged` includes the tag.
    fn scalar_value(
        &mut self,
        text: &str,
        style: ScalarStyle,
        tag: Option<&Tag>,
        tagged: Span,
        span: Span,
    ) -> Json {
        let path = self.builder.path();
        let error = |message: String| Diagnostic::error(ErrorCode::WrongType, path, message);
        let quote = "quote it to keep it as a string";
        let diagnostic = match scalar::resolve(text, style == ScalarStyle::Plain, tag) {
            Scalar::Value(value) => return value,
            Scalar::UnknownTag => {
                if let Some(tag) = tag {
                    self.unsupported_tag(tag, tagged);
                }
                return Json::Null;
            }
            Scalar::Mismatch { wanted } => {
                error(format!("`{text}` is not a valid {wanted}, which its tag requires"))
            }
            Scalar::Number(bad) => error(bad.message(text)).hint(quote),
            Scalar::NotFinite => {
                error(format!("`{text}` is not a number that JSON can represent")).hint(quote)
            }
        };
        self.report.push(span, diagnostic);
        Json::Null
    }

    /// Inserts a copy of an anchor's value, and counts it against the limits.
    fn alias(&mut self, anchor: AnchorId, span: Span) -> Result<(), Stop> {
        let Some(target) = self.anchors.get(&anchor) else {
            return Err(self.unsupported(span, "This alias is inside the value that it refers to"));
        };
        let nodes = target.nodes;
        let height = target.height;
        let bytes = text_bytes(&target.value);
        let room = self.builder.count(nodes).and_then(|()| self.builder.check_height(height));
        self.check_limit(room, span)?;
        self.count_copy(bytes, span)?;
        let Some(target) = self.anchors.get(&anchor) else { return Err(Stop) };
        if self.builder.expects_key() {
            let Json::String(text) = &target.value else {
                return Err(self.unsupported(span, "A key must be a string"));
            };
            self.builder.key(text, span, false);
            return Ok(());
        }
        let mut copy = target.clone();
        copy.node.span = span;
        self.attach(copy);
        Ok(())
    }

    /// Adds a complete value to the open collection, or makes it the document.
    fn attach(&mut self, built: Built) {
        if self.builder.is_root() {
            self.document = Some(built);
        } else {
            self.builder.attach(built);
        }
    }

    /// Reports what is wrong with a member of the mapping that was closed last.
    fn problem(&mut self, problem: Problem) {
        let path = self.builder.path();
        match problem {
            Problem::Duplicate { key, first, second } => {
                self.report.duplicate_key(&path, &key, first, second);
            }
            Problem::NotMergeable(span) => {
                let message = "`<<` takes a mapping or a list of mappings";
                self.report.push(span, Diagnostic::error(ErrorCode::WrongType, path.key("<<"), message));
            }
        }
    }

    /// Keeps a copy of a value for later aliases, if it has an anchor.
    fn store_anchor(&mut self, anchor: AnchorId, built: &Built, span: Span) -> Result<(), Stop> {
        if anchor == 0 {
            return Ok(());
        }
        self.anchored_nodes = self.anchored_nodes.saturating_add(built.nodes);
        if self.anchored_nodes > self.limits.max_nodes {
            return self.check_limit(Err(LimitExceeded::Nodes(self.limits.max_nodes)), span);
        }
        self.count_copy(text_bytes(&built.value), span)?;
        self.anchors.insert(anchor, built.clone());
        Ok(())
    }

    /// Counts the bytes of a copy against the limit, before it is made.
    fn count_copy(&mut self, bytes: usize, span: Span) -> Result<(), Stop> {
        self.copied_bytes += bytes;
        if self.copied_bytes > self.limits.max_bytes {
            return self.check_limit(Err(LimitExceeded::CopiedBytes(self.limits.max_bytes)), span);
        }
        Ok(())
    }

    /// Reports YAML that templates do not support, and stops.
    fn unsupported(&mut self, span: Span, message: &str) -> Stop {
        let path = self.builder.path();
        self.report.push(span, Diagnostic::error(ErrorCode::UnsupportedYaml, path, message));
        Stop
    }

    /// Reports an unsupported tag, and continues. The hint for a CloudFormation tag gives its equivalent.
    fn unsupported_tag(&mut self, tag: &Tag, span: Span) {
        let message = format!("Templates do not support the tag `{}`", scalar::tag_text(tag));
        let mut diagnostic = Diagnostic::error(ErrorCode::UnsupportedYaml, self.builder.path(), message)
            .detail(DiagnosticDetail::YamlTag);
        diagnostic.hint = match tag.suffix.as_str() {
            "Ref" => Some("write `{ ref: LogicalId }` or `{ param: Name }`".to_owned()),
            "Sub" => Some("write `{ sub: \"… ${Name}\" }`".to_owned()),
            "GetAtt" => Some("write `{ ref_attr: LogicalId.attribute }`, in `outputs`".to_owned()),
            _ => None,
        };
        self.report.push(span, diagnostic);
    }

    /// Reports an exceeded size limit, and stops.
    fn check_limit(&mut self, outcome: Result<(), LimitExceeded>, span: Span) -> Result<(), Stop> {
        outcome.map_err(|over| {
            self.report.push(span, Diagnostic::error(ErrorCode::InputTooLarge, Path::root(), over.message()));
            Stop
        })
    }

    /// Reports a syntax error of the parser, and stops.
    fn scan_error(&mut self, error: &ScanError) -> Stop {
        let span = self.positions.character(error.marker());
        let (code, message) = if error.info().contains("recursion limit") {
            (ErrorCode::InputTooLarge, LimitExceeded::Depth(self.limits.max_depth).message())
        } else {
            (ErrorCode::SyntaxError, format!("This is not YAML: {}", error.info()))
        };
        let hint = self.positions.before(span).and_then(pasted_text_hint);
        self.report.push(span, Diagnostic { hint, ..Diagnostic::error(code, Path::root(), message) });
        Stop
    }
}

/// The bytes of the keys and strings in a value.
fn text_bytes(value: &Json) -> usize {
    match value {
        Json::String(text) => text.len(),
        Json::Array(items) => items.iter().map(text_bytes).sum(),
        Json::Object(members) => members.iter().map(|(key, member)| key.len() + text_bytes(member)).sum(),
        _ => 0,
    }
}

const TABBED: &str = ":\t";
const SPACED: &str = ": ";

/// Replaces the tab after each key's colon with a space, which moves no position. Strings keep their tabs.
fn without_tabs_after_colons(text: &str) -> Cow<'_, str> {
    if !text.contains(TABBED) {
        return Cow::Borrowed(text);
    }
    // Only the parser knows where strings are, so it first reads a copy in which all such tabs are replaced.
    let everywhere = text.replace(TABBED, SPACED);
    let positions = Positions::new(&everywhere);
    let mut parser = Parser::new_from_str(&everywhere);
    let mut result = String::with_capacity(text.len());
    while let Some(Ok((event, span))) = parser.next_event() {
        if let Event::Scalar(_, style, ..) = event
            && style != ScalarStyle::Plain
        {
            let span = positions.span(span);
            let is_quoted = matches!(style, ScalarStyle::SingleQuoted | ScalarStyle::DoubleQuoted);
            let span = if is_quoted { positions.scalar(span, style) } else { span };
            let start = (span.start as usize).max(result.len());
            result.push_str(&everywhere[result.len()..start]);
            result.push_str(&text[start..(span.end as usize).max(start)]);
        }
    }
    result.push_str(&everywhere[result.len()..]);
    Cow::Owned(result)
}
