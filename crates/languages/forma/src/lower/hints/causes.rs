//! Finds the cause of a syntax error that Pkl reports at another place. That takes the whole file, not just one line.

use super::merged_items::{MERGED, merged_items};
use super::scopes::Module;
use super::syntax::MISSING_NEW;
use formwork_core_model::{Diagnostic, DiagnosticDetail, ErrorCode, SourceFile};
use pkl_parser::ast::{BodyId, ModifierKind, ObjectMemberKind};
use pkl_parser::{Span, Token, TokenKind, tokenize};
use std::sync::Arc;

/// The code to change, and how.
struct Cause {
    span: Span,
    message: String,
    hint: String,
    note: Option<String>,
}

/// A syntax error in `file`, at its cause if that is known. Any other diagnostic is unchanged.
pub(in crate::lower) fn at_cause(error: Diagnostic, file: &SourceFile) -> Diagnostic {
    let Some(place) = error.place.as_ref().filter(|_| is_about_code(&error)) else {
        return error;
    };
    let module = Module::parse(Arc::clone(&file.text));
    let offset = module.offset(place.line, place.column);
    let (mut tokens, lexer_errors) = tokenize(&module.text);
    if !lexer_errors.is_empty() {
        return error;
    }
    tokens.retain(|token| !token.kind.is_trivia());
    let cause = unclosed_brace(file, &tokens, offset)
        .or_else(|| member_of_loop(&module, offset))
        .or_else(|| merged_item(&module, offset))
        .or_else(|| {
            keyword_as_name(&module, &tokens, offset).filter(|_| error.code == ErrorCode::SyntaxError)
        });
    let Some(Cause { span, message, hint, note }) = cause else { return error };
    let place = Some(file.range(span.start, span.end));
    Diagnostic { message, place, hint: Some(hint), notes: note.into_iter().collect(), ..error }
}

/// Whether an error is of a kind that keeps a module from being loaded.
pub(in crate::lower) fn is_about_code(error: &Diagnostic) -> bool {
    error.code == ErrorCode::SyntaxError || error.detail == Some(DiagnosticDetail::InvalidCode)
}

/// The first brace whose block ends by its indentation without being closed, unless the error is before that end.
fn unclosed_brace(file: &SourceFile, tokens: &[Token], offset: u32) -> Option<Cause> {
    let count = |kind| tokens.iter().filter(|token| token.kind == kind).count();
    if count(TokenKind::LeftBrace) <= count(TokenKind::RightBrace) {
        return None;
    }
    // The open braces and parentheses, each with the indentation of its line.
    let mut open: Vec<(Token, usize)> = Vec::new();
    let mut indentation = 0;
    let mut previous_end = 0;
    for token in tokens {
        // A line break in a string is a token, so it is never in this gap.
        let gap = Span::new(previous_end, token.span.start).text(&file.text);
        let margin = gap.rsplit_once('\n').map(|(_, margin)| margin.len());
        if let Some((brace, outer)) = open.last().filter(|(last, _)| last.kind == TokenKind::LeftBrace) {
            let has_ended = match token.kind {
                TokenKind::End => true,
                TokenKind::RightBrace => margin.is_some_and(|margin| margin < *outer),
                _ => margin.is_some_and(|margin| margin <= *outer),
            };
            if has_ended {
                let (line, _) = file.line_column(previous_end);
                return (previous_end <= offset).then(|| Cause {
                    span: brace.span,
                    message: "This `{` is never closed".to_owned(),
                    hint: format!("add `}}`; by the indentation, it belongs after line {line}"),
                    note: None,
                });
            }
        }
        indentation = margin.unwrap_or(indentation);
        match token.kind {
            TokenKind::LeftBrace | TokenKind::LeftParen => open.push((*token, indentation)),
            // After a condition of several lines, a block is indented from the first of them.
            TokenKind::RightBrace | TokenKind::RightParen => indentation = open.pop()?.1,
            _ => {}
        }
        previous_end = token.span.end;
    }
    None
}

/// The block without `new` that follows the item at `offset`, whose class Pkl then cannot infer.
fn merged_item(module: &Module, offset: u32) -> Option<Cause> {
    let (_, start) = merged_items(module).find(|(item, _)| *item == offset)?;
    Some(Cause {
        span: Span::new(start, start + 1),
        message: MERGED.to_owned(),
        hint: MISSING_NEW.to_owned(),
        note: None,
    })
}

/// The property or function in the `for` that begins at `offset`.
fn member_of_loop(module: &Module, offset: u32) -> Option<Cause> {
    let mut members = module.ast.bodies().iter().flat_map(|body| &module.ast[body.members]);
    members.find_map(|member| match member.kind {
        ObjectMemberKind::For { body, .. } if member.span.start == offset => named_member(module, body),
        _ => None,
    })
}

/// The first property or function of a loop's body, or of a `when` in it.
fn named_member(module: &Module, body: BodyId) -> Option<Cause> {
    let ast = &module.ast;
    ast[ast[body].members].iter().find_map(|member| {
        let (name, hint, note) = match member.kind {
            ObjectMemberKind::Property(id) => {
                let property = &ast[id];
                let name = module.name(property.name);
                if ast.modifier_set(property.modifiers).contains(ModifierKind::Local) {
                    let hint = format!("write `let ({name} = …)` directly before the value that uses it");
                    let note =
                        format!("to use it in several items, put them in `for ({name} in List(…)) {{ … }}`");
                    (property.name, hint, note)
                } else {
                    let hint = format!(
                        "for a list of blocks, put the loop inside: `{name} {{ for (…) {{ new {{ … }} }} }}`"
                    );
                    (property.name, hint, "a loop adds items, or entries such as `[key] = value`".to_owned())
                }
            }
            ObjectMemberKind::Method(id) => {
                let note = "pass the loop's variables as arguments".to_owned();
                (ast[id].name, "move the function out of the loop".to_owned(), note)
            }
            ObjectMemberKind::When { then, otherwise, .. } => {
                return named_member(module, then).or_else(|| named_member(module, otherwise?));
            }
            _ => return None,
        };
        let message = format!("`{}` cannot be declared directly inside a `for`", module.name(name));
        Some(Cause { span: name.span, message, hint, note: Some(note) })
    })
}

/// The keyword at the error or just before it, if it is meant as the name of an import or of a property.
fn keyword_as_name(module: &Module, tokens: &[Token], offset: u32) -> Option<Cause> {
    let at = tokens.iter().position(|token| token.span.end > offset)?;
    [at, at.saturating_sub(1)].into_iter().find_map(|index| {
        let token = tokens.get(index).filter(|token| token.kind.is_keyword())?;
        let word = token.span.text(&module.text);
        let next = tokens.get(index + 1)?.kind;
        let is_called = matches!(next, TokenKind::Dot | TokenKind::LeftBrace | TokenKind::RightParen);
        let hint = if is_called && module.imports().any(|name| name == word) {
            format!("add `as {word}Module` to its import, and write `{word}Module` here")
        } else if matches!(next, TokenKind::Assign | TokenKind::Colon) {
            "choose another name, or enclose this one in backticks".to_owned()
        } else {
            return None;
        };
        let message = format!("`{word}` is a keyword of Pkl, so it cannot be a name");
        Some(Cause { span: token.span, message, hint, note: None })
    })
}
